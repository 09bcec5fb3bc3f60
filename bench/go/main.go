// Times a request in the module zgrid, in go-redis and in rueidis, which take turns. bench/clients starts
// it with the servers. Prints lines of the table; exits with 1 if one misses its target.
// Usage: main ZGRID REDIS
//
// SPDX-License-Identifier: MPL-2.0
package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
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

func median(figures []float64) float64 {
	return slices.Sorted(slices.Values(figures))[len(figures)/2]
}

var clients = []string{"zgrid", "go-redis", "rueidis"}

// compare takes a request for each of the clients. It prints a line for the fastest Redis client, and returns the ratio.
func compare(what string, tasks int, requests []func(key string) error) float64 {
	took := make([][]float64, len(requests))
	for round := range 1 + setting("ROUNDS", 5) {
		for at, request := range requests {
			spent := cost(request, tasks, setting("COUNT", 5000)*min(tasks, 4))
			if round > 0 { // The first one opens the connections
				took[at] = append(took[at], spent)
			}
		}
	}
	best := 1
	for at := 2; at < len(took); at++ {
		if median(took[at]) < median(took[best]) {
			best = at
		}
	}
	var ratios []float64
	for round, ours := range took[0] {
		ratios = append(ratios, took[best][round]/ours)
	}
	ratio := median(ratios)
	fmt.Printf("%-20s %9.1f µs %9.1f µs %10.2f %8.1f  %s\n", what, median(took[0]), median(took[best]), ratio, 1.0, clients[best])
	return ratio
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
	lowest := min(compare("one PUT at a time", 1, puts), compare("one GET at a time", 1, gets),
		compare("50 goroutines, PUT", 50, puts), compare("50 goroutines, GET", 50, gets))
	pipelining.Close()
	must(store.Close())
	must(grid.Close())
	if lowest < 1 {
		os.Exit(1)
	}
}
