// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"
)

const (
	followStaleAfter = 4900 * time.Millisecond // Counted from the start of the last successful check
	followProofAge   = 1900 * time.Millisecond // A router notices a silent partition only after some time
	followQuietWait  = 1500 * time.Millisecond // How long the server holds a request while nothing changes
)

// follower applies the changes of a watch to a table. Its fields belong to the goroutine in run.
type follower[V any] struct {
	table    *Table[V]
	prefix   string
	limits   tableLimits
	onChange func(TableChange[V])
	life     context.Context

	feed      feed
	snapshot  *tableContents // Not nil while a snapshot is being read
	probe     chan time.Time // Receives the start time of the running probe, or zero if it fails
	reachedAt time.Time      // When all partitions were found reachable during the current check, or zero
}

func (f *follower[V]) run() {
	defer f.table.end()
	defer func() { f.release(&f.feed) }()
	f.restart()
	for f.life.Err() == nil {
		err := f.step()
		switch {
		case err == nil:
			continue
		case errors.Is(err, ErrClosed) || f.life.Err() != nil:
			return
		case errors.Is(err, ErrCursorExpired):
			if failure, ok := err.(*Error); ok {
				failure.Detail = "some changes are no longer available, so the table is reading a new snapshot"
			}
			f.restart()
		case errors.Is(err, ErrTableFull) && f.snapshot == nil:
			// Additions can arrive before earlier removals in other partitions, so only a snapshot proves an excess.
			f.release(&f.feed)
			f.restart()
			err = &Error{Op: "Follow", Status: StatusTryAgain, kind: ErrUnavailable, Detail: "reading a new snapshot to check the table's size"}
		case classOf(err) == final:
			f.table.health.finish(TableStale, err)
			return
		}
		f.reachedAt = time.Time{}
		pause(f.life, f.table.health.fail(err, 0))
	}
}

func (f *follower[V]) newFeed(snapshot bool) feed {
	return feed{table: f.table.source.name, options: watchOptions{key: bin(f.prefix), prefix: true, snapshot: snapshot}}
}

func (f *follower[V]) restart() {
	f.feed, f.snapshot = f.newFeed(true), newTableContents()
}

func (f *follower[V]) fetch(from *feed, wait int64) error {
	r := from.requestWithWait(wait)
	if err := f.table.source.run(f.life, r); err != nil {
		return err
	}
	return from.accept(r)
}

func (f *follower[V]) release(open *feed) {
	if open.cursor != "" {
		f.table.source.grid.sockets.start(open.release())
	}
}

// step fetches and applies one reply. When a check is due, the request has no wait, because only then does the server
// ask every partition again.
func (f *follower[V]) step() error {
	sent, wait := time.Now(), min(max(0, f.table.health.timeLeft()-followQuietWait), followQuietWait).Milliseconds()
	if err := f.fetch(&f.feed, wait); err != nil {
		return err
	}
	isEmpty, received := len(f.feed.changes) == 0, time.Now()
	for fields := f.feed.take(); fields != nil && f.life.Err() == nil; fields = f.feed.take() {
		if err := f.apply(ChangeKind(textOf(fields[0])), textOf(fields[1]), fields[2]); err != nil {
			return fmt.Errorf("zgrid: cannot follow %.100q in %s: %w", f.prefix, f.table.source, err)
		}
	}
	if f.snapshot != nil {
		if !f.feed.inSnapshot && f.life.Err() == nil {
			f.swap()
		}
		return nil
	}
	switch {
	case f.feed.behind:
	case (f.feed.reachable || isEmpty) && wait > 0 && received.Sub(sent) < followProofAge:
		f.confirm(received.Add(-followProofAge))
	case f.feed.reachable || isEmpty:
		f.confirm(sent) // The reply may have waited in the socket while the program was paused
	case wait == 0:
		f.checkByProbe()
	}
	return nil
}

// confirm marks the table as synced, given the time at which all partitions were asked.
func (f *follower[V]) confirm(askedAt time.Time) {
	f.table.health.confirm(askedAt.Add(followStaleAfter), false)
	f.probe, f.reachedAt = nil, time.Time{}
}

// checkByProbe is for servers before release 0.6, which never send the flag reachable, and may never send an empty
// reply on a busy map. Opening another watch also needs all partitions, so the table does that instead, and is synced
// when it has caught up once more. The probe has its own goroutine, so that it delays no changes in a partial outage.
func (f *follower[V]) checkByProbe() {
	switch {
	case !f.reachedAt.IsZero():
		f.confirm(f.reachedAt)
	case f.probe == nil:
		f.probe = make(chan time.Time, 1)
		go f.runProbe(f.probe)
	case len(f.probe) > 0:
		f.reachedAt, f.probe = <-f.probe, nil
	}
}

func (f *follower[V]) runProbe(result chan<- time.Time) {
	sent, probe := time.Now(), f.newFeed(false)
	defer f.release(&probe)
	if f.fetch(&probe, 0) != nil {
		sent = time.Time{}
		pause(f.life, retryPause)
	}
	result <- sent
}

// apply makes one change to the snapshot that is being read, or else to the table.
func (f *follower[V]) apply(kind ChangeKind, key string, data any) (err error) {
	t, target := f.table, f.snapshot
	t.source.grid.near.forget(t.source.name, key) // A read that follows must not return an older value
	if target == nil {
		target = t.contents
	}
	_, wasReadable := target.values[key]
	change, exists := TableChange[V]{Key: key}, kind == ChangePut || kind == ChangeCollection
	value := tableValue{string(dataOf(data)), kind == ChangeCollection}
	if exists {
		if old, found := target.find(key); found && old == value {
			return nil
		}
		change.Value, change.Err = t.decode(key, value)
	}
	t.mutex.Lock()
	if exists {
		err = target.put(key, value, change.Err == nil, f.limits)
	} else {
		target.remove(key)
	}
	t.mutex.Unlock()
	change.Deleted = wasReadable && (!exists || change.Err != nil)
	if err == nil && f.snapshot == nil && (exists || wasReadable) {
		f.report(change)
	}
	return err
}

// swap replaces the table's contents with the complete snapshot, and reports the differences.
func (f *follower[V]) swap() {
	t, old, current := f.table, f.table.contents, f.snapshot
	t.mutex.Lock()
	t.contents, f.snapshot = current, nil
	t.mutex.Unlock()
	for key := range old.values {
		if _, found := current.find(key); !found {
			f.report(TableChange[V]{Key: key, Deleted: true})
		}
	}
	reportIfChanged := func(key string, value tableValue) {
		if before, found := old.find(key); !found || before != value {
			_, wasReadable := old.values[key]
			decoded, err := t.decode(key, value)
			f.report(TableChange[V]{Key: key, Value: decoded, Deleted: wasReadable && err != nil, Err: err})
		}
	}
	for key, value := range current.unreadable {
		reportIfChanged(key, value)
	}
	if f.onChange != nil {
		for key, data := range current.values {
			reportIfChanged(key, tableValue{data: data})
		}
	}
}

func (f *follower[V]) report(change TableChange[V]) {
	if f.life.Err() != nil {
		return
	}
	if f.onChange != nil {
		if cause := runCallback(func() { f.onChange(change) }); cause != nil {
			log.Printf("zgrid: the Follow callback panicked for the key %.100q: %v", change.Key, cause)
		}
	} else if change.Err != nil {
		log.Print(change.Err)
	}
}
