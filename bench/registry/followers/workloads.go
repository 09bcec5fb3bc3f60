// SPDX-License-Identifier: MPL-2.0

package main

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// figures are times in seconds, rates per second, or sizes in bytes.
type figures = map[string]float64

var workloads = map[string]func() figures{
	"small": small, "delay": delay, "changes": changes, "bulk": bulk, "snapshot": snapshot, "owned": owned,
}

func timed(work func()) float64 {
	began := time.Now()
	work()
	return time.Since(began).Seconds()
}

func median(samples []float64) float64 {
	slices.Sort(samples)
	return samples[len(samples)/2]
}

// follower is a table whose size can be awaited.
type follower struct {
	table
	changed chan struct{}
}

func newFollower(number int) follower {
	changed := make(chan struct{}, 1)
	return follower{connect(number).follow(func(string) {
		select {
		case changed <- struct{}{}:
		default:
		}
	}), changed}
}

func (f follower) awaitSize(size int) {
	for f.size() != size {
		<-f.changed
	}
}

// small lists a few rows with one client, and then follows them with new clients.
func small() figures {
	all := makeRows(*rowCount)
	reader := connect(0)
	reader.putAll(all)
	var listing, following []float64
	for range *repeats {
		var found rows
		listing = append(listing, timed(func() { found = reader.list() }))
		verify(found, all)
	}
	for number := range *repeats {
		var newcomer client
		var local table
		following = append(following, timed(func() {
			newcomer = connect(number)
			local = newcomer.follow(nil)
		}))
		verify(local.contents(), all)
		newcomer.close()
	}
	return figures{"list": median(listing), "follow": median(following)}
}

// delay writes one row at a time, and waits until the last follower has been told of it.
func delay() figures {
	all := makeRows(*rowCount)
	missing := map[string]*atomic.Int64{}
	for key := range all {
		missing[key] = new(atomic.Int64)
		missing[key].Store(int64(*followers))
	}
	arrived := make(chan time.Time, 1)
	var tables []table
	for number := range *followers {
		tables = append(tables, connect(number+1).follow(func(key string) {
			if missing[key].Add(-1) == 0 {
				arrived <- time.Now()
			}
		}))
	}
	writer := connectUsed(0)
	var samples []float64
	for key, value := range all {
		time.Sleep(*pause)
		began := time.Now()
		writer.put(key, value)
		samples = append(samples, (<-arrived).Sub(began).Seconds())
	}
	for _, local := range tables {
		verify(local.contents(), all)
	}
	return figures{"delay": median(samples)}
}

// changes writes each key only once, so that a store cannot skip a change that a later one has replaced.
func changes() figures {
	all := makeRows(*rowCount)
	var crowd []follower
	for number := range *followers {
		crowd = append(crowd, newFollower(number+1))
	}
	keys := make(chan string, len(all))
	for key := range all {
		keys <- key
	}
	close(keys)
	writer := connectUsed(0)
	seconds := timed(func() {
		var group sync.WaitGroup
		for range *tasks {
			group.Go(func() {
				for key := range keys {
					writer.put(key, all[key])
				}
			})
		}
		group.Wait()
		for _, one := range crowd {
			one.awaitSize(len(all))
		}
	})
	for _, one := range crowd {
		verify(one.contents(), all)
	}
	return figures{"rate": float64(len(all)) / seconds}
}

// bulk stores many rows, and then loads them into a new follower.
func bulk() figures {
	all := makeRows(*rowCount)
	writer, reader := connectUsed(0), connectUsed(1)
	var local table
	storing := timed(func() { writer.putAll(all) })
	following := timed(func() { local = reader.follow(nil) })
	verify(local.contents(), all)
	return figures{"store": storing, "follow": following}
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

// memory returns the size of the live heap. Pooled buffers survive one collection, so it takes two.
func memory() float64 {
	runtime.GC()
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// snapshot follows the rows that bulk has stored. Its figures are per row: the CPU time until the table is synced, the
// memory that the table then holds, and the memory of a plain map with the same rows.
func snapshot() figures {
	for range *warmups {
		earlier := connect(1)
		earlier.follow(nil)
		earlier.close()
	}
	reader, count := connectUsed(1), float64(*rowCount)
	before, began := memory(), cpuSeconds()
	local := reader.follow(nil)
	cpu, withTable := cpuSeconds()-began, memory()
	all := makeRows(*rowCount)
	withMap := memory()
	verify(local.contents(), all)
	return figures{"cpu": cpu / count, "memory": (withTable - before) / count, "map": (withMap - withTable) / count}
}

// owned adds rows that live as long as their owner, and then releases them, while another client follows.
func owned() figures {
	all := makeRows(*rowCount)
	owner, local := connectUsed(0), newFollower(1)
	var release func()
	owning := timed(func() {
		release = owner.own(all)
		local.awaitSize(len(all))
	})
	verify(local.contents(), all)
	releasing := timed(func() {
		release()
		local.awaitSize(0)
	})
	verify(local.contents(), nil)
	return figures{"own": owning, "release": releasing}
}
