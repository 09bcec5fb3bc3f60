// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	followStaleAfter = 4900 * time.Millisecond // Counted from the start of the last successful check
	followProofAge   = 1900 * time.Millisecond // A router notices a silent partition only after some time
	followQuietWait  = 1500 * time.Millisecond // How long the server holds a request while nothing changes
	followOverdue    = 750 * time.Millisecond  // How long after its wait a request is replaced
)

// snapshotBatch is how many changes of a snapshot are applied at a time. A whole reply would outgrow the buffer that a
// commit reuses, and allocating a new one for each reply keeps the garbage collector busy.
const snapshotBatch = 256

// follower applies the changes of a watch to a table. Its fields belong to the goroutine in run.
type follower[V any] struct {
	table    *Table[V]
	prefix   string
	limits   tableLimits
	withRows bool
	reporter tableReporter[V]
	life     context.Context

	feed     feed           // Only its cursor is used, because the changes go straight into commit
	commit   tableCommit[V] // The changes since the last end of a commit
	snapshot *tableContents // Not nil while a snapshot is being read
	ahead    *poll          // A request that was sent before the previous reply was applied, or nil
	round    syncRound
}

// syncRound is a series of requests that serves the calls of Sync which were waiting when it began. The server needs its
// ID to ignore later writes, or else a busy table might never catch up.
type syncRound struct {
	id     uint64 // 0 if there is no round
	covers uint64 // The value of syncsWanted when it began
	begun  time.Time
}

// poll is a CHANGES that has been sent.
type poll struct {
	*request
	sent time.Time // Or the start of its round
	wait int64
}

func (f *follower[V]) run() {
	defer f.table.end()
	defer f.release()
	defer f.dropAhead()
	f.restart()
	for f.life.Err() == nil {
		err := f.step()
		if err == nil {
			continue
		}
		f.dropAhead()
		switch {
		case errors.Is(err, ErrClosed) || f.life.Err() != nil:
			return
		case errors.Is(err, ErrCursorExpired):
			if failure, ok := err.(*Error); ok {
				failure.Detail = "some changes are no longer available, so the table is reading a new snapshot"
			}
			f.restart()
		case errors.Is(err, ErrTableFull) && f.snapshot == nil:
			// Additions can arrive before earlier removals in other partitions, so only a snapshot proves an excess.
			f.release()
			f.restart()
			err = &Error{Op: "Follow", Status: StatusTryAgain, kind: ErrUnavailable,
				Detail: "reading a new snapshot to check the table's size"}
		case classOf(err) == final:
			f.table.health.finish(TableStale, err)
			return
		}
		f.round = syncRound{}
		pause(f.life, f.table.health.fail(err, 0))
	}
}

func (f *follower[V]) restart() {
	f.feed = feed{table: f.table.source.name, options: watchOptions{key: bin(f.prefix), prefix: true, snapshot: true}}
	f.snapshot = &tableContents{}
	f.commit.reset()
}

// send starts the next CHANGES. When a check is due or Sync waits, it has no wait, because only then does the server ask
// every partition again.
func (f *follower[V]) send() *poll {
	f.planSync()
	next := &poll{sent: time.Now(), wait: min(max(0, f.table.health.timeLeft()-followQuietWait), followQuietWait).Milliseconds()}
	flags := append(make([]pair, 0, 3), pair{"commits", true})
	if f.withRows {
		flags = append(flags, pair{"rows", true})
	}
	if f.round.id != 0 {
		flags = append(flags, pair{"sync", f.round.id})
		next.sent, next.wait = f.round.begun, 0
	}
	next.request = f.feed.requestWithWait(next.wait, flags...)
	next.wantsRaw = true
	f.table.source.grid.sockets.start(next.request)
	return next
}

func (f *follower[V]) dropAhead() {
	if f.ahead != nil {
		f.table.source.grid.sockets.abandon(f.life, f.ahead.request)
		f.ahead = nil
	}
}

// await waits for the result of a CHANGES. It returns nil if a request that may wait is overdue, or Sync has interrupted it.
func (f *follower[V]) await(p *poll) *request {
	r, sockets := p.request, f.table.source.grid.sockets
	// The wait starts again whenever the client moves to another member, so the request could outlast the table's freshness.
	var overdue <-chan time.Time
	var interrupt <-chan struct{}
	if p.wait > 0 {
		overdue, interrupt = time.After(time.Duration(p.wait)*time.Millisecond+followOverdue), f.table.wake
	}
	for {
		select {
		case <-r.done:
			return r
		case <-overdue:
			if left := sockets.transferLeft(r); left > 0 { // A new request would fetch the same changes again
				overdue = time.After(left)
				continue
			}
			if len(r.done) > 0 {
				return r
			}
		case <-interrupt:
		case <-f.life.Done():
		}
		sockets.abandon(f.life, r)
		return nil
	}
}

// accept takes the result of a CHANGES, and moves the cursor past its changes.
func (f *follower[V]) accept(r *request) (reply tableReply, err error) {
	if r.status == statusClosed {
		return reply, ErrClosed
	}
	if err = check(r, "CHANGES", f.feed.table, ""); err == nil {
		value, _ := r.value.(rawValue)
		if reply, err = parseTableReply(value); err == nil {
			f.feed.cursor = reply.cursor
		}
	}
	return reply, err
}

func (f *follower[V]) release() {
	if f.feed.cursor != "" {
		f.table.source.grid.sockets.start(f.feed.release())
	}
}

// step fetches and applies one reply.
func (f *follower[V]) step() error {
	t, current := f.table, f.ahead
	if f.ahead = nil; current == nil {
		current = f.send()
	}
	r, sent, wait := f.await(current), current.sent, current.wait
	if r == nil {
		return nil
	}
	reply, err := f.accept(r)
	if err != nil {
		return err
	}
	received, wasInSnapshot := time.Now(), f.snapshot != nil
	if reply.inSnapshot { // The server prepares the next part of the snapshot while this one is applied
		f.ahead = f.send()
	}
	if err := f.apply(&reply); err != nil {
		return fmt.Errorf("zgrid: cannot follow %.100q in %s: %w", f.prefix, t.source, err)
	}
	// A request without a wait catches up with all earlier writes, even while it ends a snapshot.
	endsSynced := f.snapshot == nil && wait == 0 && reply.confirms()
	switch {
	case wasInSnapshot && !endsSynced || reply.behind || f.life.Err() != nil:
	case reply.confirms() && wait > 0 && received.Sub(sent) < followProofAge:
		f.confirm(received.Add(-followProofAge))
	case reply.confirms():
		f.confirm(sent) // The reply may have waited in the socket while the program was paused
		if f.round.id != 0 {
			t.syncsDone.Store(f.round.covers)
			f.round = syncRound{}
			t.health.wake()
		}
	}
	return nil
}

// planSync begins a round if a call of Sync needs one, and drops a round that no call waits for.
func (f *follower[V]) planSync() {
	t := f.table
	if len(t.wake) > 0 {
		<-t.wake // The counters below include that call
	}
	if wanted := t.syncsWanted.Load(); t.syncsActive.Load() == 0 {
		f.round = syncRound{}
	} else if f.round.id == 0 && wanted > t.syncsDone.Load() {
		f.round = syncRound{randomID(), wanted, time.Now()}
	}
}

// confirm marks the table as synced, given the time at which all partitions were asked.
func (f *follower[V]) confirm(askedAt time.Time) {
	f.table.health.confirm(askedAt.Add(followStaleAfter), false)
}

// apply makes each commit that ends in the reply visible, and keeps the remaining changes for the next reply.
func (f *follower[V]) apply(reply *tableReply) (err error) {
	start, ends := 0, reply.ends
	applyCommits := func() {
		for f.reporter.deliver(); len(ends) > 0; f.reporter.deliver() {
			if err = f.collect(reply, ends[0]-start); err != nil || f.life.Err() != nil {
				return
			}
			if err = f.endCommit(); err != nil {
				return
			}
			start, ends = ends[0], ends[1:]
		}
	}
	if len(ends) > 0 {
		f.reporter.guard(applyCommits)
	}
	if len(ends) > 0 {
		return err
	}
	if err := f.collect(reply, reply.count-start); err != nil {
		return err
	}
	return f.limits.checkBytes(f.commit.bytes)
}

// collect adds changes to the open commit. Those of a snapshot are applied immediately, because its contents are hidden.
func (f *follower[V]) collect(reply *tableReply, count int) error {
	source, contents := f.table.source, cmp.Or(f.snapshot, f.table.contents)
	for range count {
		change, err := reply.nextChange()
		if err != nil {
			return err
		}
		source.grid.near.forget(source.name, change.key) // A read that follows must not return an older value
		if f.commit.add(contents, change); f.snapshot != nil && len(f.commit.edits) >= snapshotBatch {
			if err := f.extendSnapshot(); err != nil {
				return err
			}
		}
	}
	if f.snapshot == nil {
		return nil
	}
	return f.extendSnapshot()
}

func (f *follower[V]) extendSnapshot() error {
	defer f.commit.reset()
	return f.commit.apply(f.snapshot, f.limits)
}

// endCommit shows the open commit or the complete snapshot in the table, and queues the differences for the callbacks.
func (f *follower[V]) endCommit() error {
	t := f.table
	if old := t.contents; f.snapshot != nil {
		t.mutex.Lock()
		t.contents, f.snapshot = f.snapshot, nil
		t.mutex.Unlock()
		f.reporter.reportSnapshot(old, t.contents)
		return nil
	}
	defer f.commit.reset()
	t.mutex.Lock()
	err := f.commit.apply(t.contents, f.limits)
	t.mutex.Unlock()
	if err == nil {
		f.reporter.reportCommit(f.commit.edits)
	}
	return err
}
