// Times a request in the module zgrid, in go-redis and in rueidis, which take turns.
// harness/client_libraries.py starts it, and describes its environment and output.
// Usage: main ZGRID REDIS
//
// SPDX-License-Identifier: MPL-2.0
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"zgrid"
)

func setting(name string, usual int) int {
	if number, err := strconv.Atoi(os.Getenv(name)); err == nil {
		return number
	}
	return usual
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// cost is the microseconds for each request of so many goroutines.
func cost(run func(key string) error, tasks, count int) float64 {
	each := (count + tasks - 1) / tasks
	begin := time.Now()
	var all sync.WaitGroup
	for task := range tasks {
		all.Add(1)
		go func() {
			defer all.Done()
			for range each {
				must(run("key " + strconv.Itoa(task)))
			}
		}()
	}
	all.Wait()
	return float64(time.Since(begin).Nanoseconds()) / 1000 / float64(each*tasks)
}

var clients = []string{"zgrid", "go-redis", "rueidis"}

// compare takes a request for each of the clients, and prints what it costs in each round.
func compare(what string, tasks int, requests []func(key string) error) {
	took := map[string][]float64{}
	for round := range 1 + setting("ROUNDS", 5) {
		for at, request := range requests {
			spent := cost(request, tasks, setting("COUNT", 5000)*min(tasks, 4))
			if round > 0 { // The first one opens the connections
				took[clients[at]] = append(took[clients[at]], spent)
			}
		}
	}
	must(json.NewEncoder(os.Stdout).Encode(map[string]any{"what": what, "microseconds": took}))
}

func main() {
	ctx := context.Background()
	grid, err := zgrid.Connect(ctx, os.Args[1])
	must(err)
	entries := zgrid.MapOf[[]byte](grid, "bench")
	store := redis.NewClient(&redis.Options{Addr: os.Args[2]})
	pipelining, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: os.Args[2:3], DisableCache: true})
	must(err)
	value := bytes.Repeat([]byte("v"), 100)
	puts := []func(key string) error{
		func(key string) error { return entries.Set(ctx, key, value) },
		func(key string) error { return store.Set(ctx, key, value, 0).Err() },
		func(key string) error {
			return pipelining.Do(ctx, pipelining.B().Set().Key(key).Value(rueidis.BinaryString(value)).Build()).Error()
		},
	}
	gets := []func(key string) error{
		func(key string) error { _, err := entries.Get(ctx, key); return err },
		func(key string) error { return store.Get(ctx, key).Err() },
		func(key string) error { return pipelining.Do(ctx, pipelining.B().Get().Key(key).Build()).Error() },
	}
	compare("one PUT at a time", 1, puts)
	compare("one GET at a time", 1, gets)
	compare("50 tasks, PUT", 50, puts)
	compare("50 tasks, GET", 50, gets)
	pipelining.Close()
	must(store.Close())
	must(grid.Close())
}
