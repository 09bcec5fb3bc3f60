// SPDX-License-Identifier: MPL-2.0

// Command followers times listing, following and owning rows, on zgrid or on etcd. It runs one workload against an empty
// map, checks that every reader has exactly the rows that were written, and prints its figures as JSON.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"strings"
	"time"
)

const (
	prefix    = "row/"
	valueSize = 100
	ttl       = 10 * time.Second
	patience  = 5 * time.Minute // For the whole workload
)

type rows = map[string]string

// client is what the workloads need from a store. Its methods end the program if they fail.
type client interface {
	ping()
	put(key, value string)
	putAll(all rows)
	list() rows
	own(all rows) (release func())
	follow(onChange func(key string)) table // Returns once the table is synced. onChange may be nil
	close()
}

// table is a follower's local copy, which includes owned rows.
type table interface {
	size() int
	contents() rows
}

var (
	store     = flag.String("store", "zgrid", "zgrid or etcd")
	servers   = flag.String("servers", "", "the members, as HOST:PORT,...")
	workload  = flag.String("workload", "", "small, delay, changes, bulk, snapshot or owned")
	mapName   = flag.String("map", "rows", "the map (zgrid)")
	rowCount  = flag.Int("rows", 10, "rows to write")
	repeats   = flag.Int("repeats", 1, "samples of each time (small)")
	followers = flag.Int("followers", 1, "clients that follow all rows (delay and changes)")
	tasks     = flag.Int("tasks", 1, "goroutines that write (changes)")
	warmups   = flag.Int("warmups", 0, "snapshots before the one that is measured (snapshot)")
	pause     = flag.Duration("pause", 0, "the time between writes (delay)")

	// With a deadline, zgrid's client does not apply its own timeout to bulk calls.
	background, cancel = context.WithTimeout(context.Background(), 2*patience)
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// connect spreads the clients over the members.
func connect(number int) client {
	addresses := strings.Split(*servers, ",")
	address := addresses[number%len(addresses)]
	if *store == "etcd" {
		return connectEtcd(address)
	}
	return connectZgrid(address)
}

// connectUsed returns a client that has already made a request, so that a measurement does not include connecting.
func connectUsed(number int) client {
	used := connect(number)
	used.ping()
	return used
}

func keyOf(number int) string   { return fmt.Sprintf("%s%012d", prefix, number) }
func valueOf(number int) string { return fmt.Sprintf("%0*d", valueSize, number) }

func makeRows(count int) rows {
	all := make(rows, count)
	for number := range count {
		all[keyOf(number)] = valueOf(number)
	}
	return all
}

func verify(found, wanted rows) {
	if !maps.Equal(found, wanted) {
		log.Fatalf("a reader's %d rows differ from the %d that it should have", len(found), len(wanted))
	}
}

func main() {
	flag.Parse()
	defer cancel()
	run := workloads[*workload]
	if run == nil {
		log.Fatalf("unknown workload %q", *workload)
	}
	time.AfterFunc(patience, func() { log.Fatal("the workload has not finished after ", patience) })
	check(json.NewEncoder(os.Stdout).Encode(run()))
}
