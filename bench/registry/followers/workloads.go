// SPDX-License-Identifier: MPL-2.0

package main

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// figures are times in seconds, or rates per second.
type figures = map[string]float64

var workloads = map[string]func(all rows) figures{
	"small": small, "delay": delay, "changes": changes, "bulk": bulk, "owned": owned,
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
func small(all rows) figures {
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
func delay(all rows) figures {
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
func changes(all rows) figures {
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
func bulk(all rows) figures {
	writer, reader := connectUsed(0), connectUsed(1)
	var local table
	storing := timed(func() { writer.putAll(all) })
	following := timed(func() { local = reader.follow(nil) })
	verify(local.contents(), all)
	return figures{"store": storing, "follow": following}
}

// owned adds rows that live as long as their owner, and then releases them, while another client follows.
func owned(all rows) figures {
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
