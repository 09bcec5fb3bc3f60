// SPDX-License-Identifier: MPL-2.0

// Command stores measures one operation on a running cluster through the store's own Go client, and prints the
// throughput and p99 latency as JSON. All tasks share one client, and each waits for a reply before its next request.
// Any error, miss or failed comparison ends the program, because those are cheaper than real work.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"strings"
	"time"
)

const (
	name      = "bench" // Of the map or bucket
	members   = 3
	valueSize = 100
	patience  = 30 * time.Second // For a new cluster, and beyond the planned time of a measurement
	fillTasks = 100
)

type store interface {
	write(key, value string) error
	read(key string) (string, error)
}

// swap replaces a key's value, provided that the key is unchanged since the previous swap.
type swap func(value string) error

type swapper interface {
	// beginSwaps stores the first value of a key.
	beginSwaps(key, value string) (swap, error)
}

var (
	client    = flag.String("client", "zgrid", "zgrid, etcd, nats, olric, go-redis or rueidis")
	servers   = flag.String("servers", "", "the members, as HOST:PORT,...")
	replicas  = flag.Int("replicas", 3, "replicas of each key, including the primary (nats and olric only)")
	wait      = flag.String("wait", "", "WAIT or WAITAOF, to send with each write (go-redis and rueidis only)")
	operation = flag.String("operation", "write", "fill, write, read or swap; fill stores every key, and must run first")
	tasks     = flag.Int("tasks", 1, "goroutines that send requests")
	seconds   = flag.Float64("seconds", 1, "the length of the measurement")
	keyCount  = flag.Int("keys", 10000, "keys to write and read")

	background = context.Background()
	connectors = map[string]func(addresses []string) (store, error){
		"zgrid": connectZgrid, "etcd": connectEtcd, "nats": connectNATS, "olric": connectOlric,
		"go-redis": connectGoRedis, "rueidis": connectRueidis,
	}
)

func check(err error) {
	if err != nil {
		log.Fatalf("%s, %s: %v", *client, *operation, err)
	}
}

// connect retries, because a new cluster may accept connections before it can serve requests.
func connect() store {
	deadline := time.Now().Add(patience)
	for {
		connected, err := connectors[*client](strings.Split(*servers, ","))
		if err == nil {
			return connected
		}
		if time.Now().After(deadline) {
			check(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func valueOf(letter string) string { return strings.Repeat(letter, valueSize) }

// newTask returns a function that sends one request of this task.
func newTask(target store, keys []string, number int) func() error {
	value := valueOf("v")
	switch *operation {
	case "write":
		return func() error { return target.write(keys[rand.IntN(len(keys))], value) }
	case "read":
		return func() error {
			found, err := target.read(keys[rand.IntN(len(keys))])
			if err == nil && found != value {
				return fmt.Errorf("read the wrong value %q", found)
			}
			return err
		}
	case "swap":
		conditional, ok := target.(swapper)
		if !ok {
			log.Fatalf("%s has no compare-and-swap", *client)
		}
		// Each task has its own key, so every comparison must succeed.
		other := valueOf("w")
		replace, err := conditional.beginSwaps(fmt.Sprintf("s%015d", number), value)
		check(err)
		return func() error {
			value, other = other, value
			return replace(value)
		}
	}
	log.Fatalf("unknown operation %q; see -help", *operation)
	return nil
}

func main() {
	log.SetFlags(0)
	flag.Parse()
	if connectors[*client] == nil || *servers == "" || *tasks < 1 || *keyCount < 1 || !(*seconds > 0) {
		log.Fatal("-client must be a known client, -servers is required, and numbers must be positive; see -help")
	}
	if *wait != "" && *wait != "WAIT" && *wait != "WAITAOF" {
		log.Fatal("-wait must be WAIT or WAITAOF")
	}
	length := time.Duration(*seconds * float64(time.Second))
	// A deadline on each request would cost the clients different amounts, so one timer covers the whole run.
	time.AfterFunc(4*patience+2*length, func() { check(context.DeadlineExceeded) })

	keys := make([]string, *keyCount)
	for number := range keys {
		keys[number] = fmt.Sprintf("k%015d", number)
	}
	target := connect()
	if *operation == "fill" {
		inParallel(fillTasks, func(task int) {
			for number := task; number < len(keys); number += fillTasks {
				check(target.write(keys[number], valueOf("v")))
			}
		})
		return
	}
	requests := make([]func() error, *tasks)
	inParallel(*tasks, func(task int) { requests[task] = newTask(target, keys, task) })
	measure(requests, min(length/warmUpDivisor, maxWarmUp))
	fmt.Println(measure(requests, length))
}
