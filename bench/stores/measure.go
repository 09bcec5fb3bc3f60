// SPDX-License-Identifier: MPL-2.0

package main

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// The clients open their connections during a warm-up, which takes this fraction of the measurement's time, up to a limit.
const (
	warmUpDivisor = 4
	maxWarmUp     = 500 * time.Millisecond
)

// A measurement ends early once its tasks have recorded this many latencies.
const maxRequests = 1 << 25

type figures struct {
	requests int
	elapsed  time.Duration
	p99      time.Duration
}

func (f figures) String() string {
	return fmt.Sprintf(`{"requests": %d, "per_second": %.1f, "p99_us": %.1f}`,
		f.requests, float64(f.requests)/f.elapsed.Seconds(), f.p99.Seconds()*1e6)
}

func inParallel(count int, work func(task int)) {
	var group sync.WaitGroup
	for task := range count {
		group.Go(func() { work(task) })
	}
	group.Wait()
}

// measure repeats each request in its own goroutine. The requests that are in flight at the end still count, with
// the time that they take, because leaving them out would hide the slowest ones.
func measure(requests []func() error, length time.Duration) figures {
	latencies := make([][]time.Duration, len(requests))
	began := time.Now()
	inParallel(len(requests), func(task int) {
		var own []time.Duration
		for sent := time.Since(began); ; {
			check(requests[task]())
			answered := time.Since(began)
			own = append(own, answered-sent)
			if answered >= length || len(own) >= maxRequests/len(requests) {
				break
			}
			sent = answered
		}
		latencies[task] = own
	})
	elapsed := time.Since(began)
	all := slices.Concat(latencies...)
	slices.Sort(all)
	return figures{len(all), elapsed, all[(len(all)*99+99)/100-1]}
}
