// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"
)

// WatchOption is Key, Prefix, Cursor or Snapshot. Without Key or Prefix, a watch covers the whole map.
type WatchOption interface{ watchOption(*watchOptions) }

// Key limits a watch to one key.
type Key string

// Prefix limits a watch to the keys that start with it.
type Prefix string

// Cursor resumes a watch, with its key or prefix, from a position that Watch.Cursor returned. An empty Cursor opens a
// new watch, so a program can pass the same options on its first run and on later ones.
type Cursor string

type snapshotOption int

// Snapshot makes a new watch deliver the existing entries before the changes.
const Snapshot snapshotOption = 0

type watchOptions struct {
	key      any // A bin, or nil for the whole map
	prefix   bool
	snapshot bool
	cursor   string
}

func (o Key) watchOption(w *watchOptions)          { w.key, w.prefix = bin(o), false }
func (o Prefix) watchOption(w *watchOptions)       { w.key, w.prefix = bin(o), true }
func (o Cursor) watchOption(w *watchOptions)       { w.cursor = string(o) }
func (snapshotOption) watchOption(w *watchOptions) { w.snapshot = true }

// ChangeKind says what happened to an entry.
type ChangeKind string

// The kinds of change. A change of only the TTL is a ChangePut, and so is an entry that a snapshot finds. For a
// hash, list, set, sorted set or stream, ChangeCollection takes the place of ChangePut.
const (
	ChangePut        ChangeKind = "put"
	ChangeDelete     ChangeKind = "delete"
	ChangeExpire     ChangeKind = "expire"
	ChangeEvict      ChangeKind = "evict"
	ChangeCollection ChangeKind = "collection"
)

// Change is one committed change of an entry.
type Change[V any] struct {
	Kind    ChangeKind
	Key     string
	Value   V // The zero value unless Kind is ChangePut
	Version uint64
	TTL     time.Duration // The time that the entry has left, or 0 if it does not expire
	Type    string        // For ChangeCollection: "hash", "list", "set", "zset" or "stream"
}

// Watch delivers every committed change once, and in order for each key. It fetches changes only when the program asks
// for them, and it keeps retrying while the cluster is unreachable.
type Watch[V any] struct {
	source *Map[V]
	life   context.Context
	end    context.CancelFunc
	turn   chan struct{} // Held by the goroutine that is in Next. Unlike a mutex, it can be awaited with a context
	mutex  sync.Mutex    // Guards the fields below
	feed   feed
	poll   *request // The CHANGES in flight. It outlives a call whose context ends

	polledAt    time.Time // When that request was sent
	confirmedAt time.Time // When the last successful one was sent

	retrier *retrier  // Only an observer's watch has one, and then retries every failure that is not final
	retryAt time.Time // It belongs to the goroutine that has the turn
}

// Watch opens a watch. Every change that commits after it returns is delivered. The context limits only this call.
//
// With Snapshot, it also looks for the first entry, so that InSnapshot is false if there is none. If the context ends
// during that search, the watch is still returned, and Next continues the search.
func (m *Map[V]) Watch(ctx context.Context, options ...WatchOption) (*Watch[V], error) {
	w, err := m.openWatch(ctx, options...)
	if err != nil {
		return nil, err
	}
	for w.feed.inSnapshot && len(w.feed.changes) == 0 && endOf(ctx) == nil {
		if err := w.fetch(ctx); err != nil && endOf(ctx) == nil {
			w.Close()
			return nil, err
		}
	}
	return w, nil
}

func (m *Map[V]) openWatch(ctx context.Context, options ...WatchOption) (*Watch[V], error) {
	w := &Watch[V]{source: m, turn: make(chan struct{}, 1), feed: feed{table: m.name}, confirmedAt: time.Now()}
	for _, option := range options {
		option.watchOption(&w.feed.options)
	}
	if err := w.fetch(ctx); err != nil {
		return nil, err
	}
	w.life, w.end = context.WithCancel(context.Background())
	return w, nil
}

// fetch runs one CHANGES for a watch that the program has not received yet.
func (w *Watch[V]) fetch(ctx context.Context) error {
	r := w.feed.request()
	if err := w.source.run(ctx, r); err != nil {
		return err
	}
	return w.feed.accept(r)
}

// Next waits for the next change. If the context ends first, it returns the context's error, and the watch stays usable.
// After ErrCodec, the change has everything but its value, and the watch continues with the next one. ErrCursorExpired
// means that the changes after the cursor are gone, and the program must open a new watch with Snapshot.
func (w *Watch[V]) Next(ctx context.Context) (Change[V], error) {
	return w.next(ctx, false)
}

// next is like Next. With untilCurrent, it returns the zero Change once the watch has caught up.
func (w *Watch[V]) next(ctx context.Context, untilCurrent bool) (change Change[V], err error) {
	if !tell(w.turn) {
		select {
		case w.turn <- struct{}{}:
		case <-ctx.Done():
			return change, ctx.Err()
		}
	}
	defer func() { <-w.turn }()
	for ctx.Err() != context.Canceled {
		w.mutex.Lock()
		if w.life.Err() != nil || w.source.grid.sockets.life.Err() != nil {
			w.mutex.Unlock()
			return change, ErrClosed
		}
		if w.feed.ready() || untilCurrent && !w.feed.inSnapshot && !w.feed.behind {
			fields := w.feed.take()
			w.mutex.Unlock()
			if fields != nil {
				change, err = w.decode(fields)
			}
			return change, err
		}
		if delay := time.Until(w.retryAt); delay > 0 {
			w.mutex.Unlock()
			select {
			case <-time.After(delay):
			case <-w.life.Done():
			case <-w.source.grid.sockets.life.Done():
			case <-ctx.Done():
				return change, ctx.Err()
			}
			continue
		}
		if w.poll == nil {
			wait := int64(changesWait)
			if w.retrier != nil && (w.retrier.lastError() != nil || time.Since(w.confirmedAt) >= observerStaleAfter/2) {
				wait = 0 // The reply ends or prevents an error, so it should not be held back
			}
			w.poll, w.polledAt = w.feed.requestWithWait(wait), time.Now()
			w.source.grid.sockets.start(w.poll)
		}
		poll := w.poll
		w.mutex.Unlock()
		if err := w.await(ctx, poll); err != nil {
			return change, err
		}
	}
	return change, context.Canceled
}

// await waits for the reply to a CHANGES, and returns an error unless the watch should continue.
func (w *Watch[V]) await(ctx context.Context, poll *request) error {
	if len(poll.done) > 0 { // A reply that has already arrived wins over a deadline that has passed
		<-poll.done
	} else {
		select {
		case <-poll.done:
		case <-ctx.Done():
			return ctx.Err()
		case <-w.life.Done():
			return ErrClosed
		}
	}
	w.mutex.Lock()
	w.poll = nil
	err := ErrClosed
	if poll.status >= 0 && w.life.Err() == nil {
		err = w.feed.accept(poll)
	}
	if err == nil {
		w.confirmedAt = w.polledAt
	}
	w.mutex.Unlock()
	switch {
	case w.retrier == nil:
		if isTransient(err) {
			return pause(ctx, retryPause)
		}
	case err == nil:
		w.retrier.succeeded()
	case classOf(err) != final && !errors.Is(err, ErrCursorExpired):
		w.retryAt = time.Now().Add(w.retrier.failed(err, 0))
		w.retrier.report(false)
		return nil
	}
	return err
}

func (w *Watch[V]) decode(fields []any) (change Change[V], err error) {
	change = Change[V]{Kind: ChangeKind(textOf(fields[0])), Key: textOf(fields[1]), Version: versionOf(fields[3]),
		TTL: time.Duration(max(0, numberOf(fields[4]))) * time.Millisecond}
	w.source.grid.near.forget(w.source.name, change.Key) // A read that follows must not return an older value
	if change.Kind == ChangePut {
		change.Value, err = w.source.decodeChanged(change.Key, fields[2])
	} else if change.Kind == ChangeCollection {
		change.Type = textOf(fields[2])
	}
	return change, err
}

// decodeChanged names the key in its error, because the program did not ask for that key and may log only the error.
func (m *Map[V]) decodeChanged(key string, value any) (V, error) {
	decoded, err := m.decode(value)
	if err != nil {
		err = fmt.Errorf("%w (key %.100q in %s)", err, key, m)
	}
	return decoded, err
}

// All yields changes until the watch is closed. It also ends after it has yielded an error other than ErrCodec.
func (w *Watch[V]) All(ctx context.Context) iter.Seq2[Change[V], error] {
	return func(yield func(Change[V], error) bool) {
		for ctx.Err() == nil {
			change, err := w.Next(ctx)
			if err == ErrClosed && w.life.Err() != nil || !yield(change, err) || err != nil && !errors.Is(err, ErrCodec) {
				return
			}
		}
		yield(Change[V]{}, ctx.Err())
	}
}

// Cursor returns the position after the last change that was delivered. It is valid at any member, and in any client.
// It also advances while Next waits and nothing changes, and another goroutine may read it meanwhile.
func (w *Watch[V]) Cursor() string {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	return w.feed.cursor
}

// InSnapshot reports whether Next has more of the snapshot to deliver. It turns false with the last entry, so a loop
// that calls Next while it is true reads the whole snapshot and then ends. For an empty snapshot, see Map.Watch.
func (w *Watch[V]) InSnapshot() bool {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	return w.feed.inSnapshot
}

// restart makes a watch that has failed begin again with a snapshot.
func (w *Watch[V]) restart() {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.feed.cursor, w.feed.inSnapshot, w.feed.changes = "", true, nil
}

// Close ends the watch. Its cursor stays valid.
func (w *Watch[V]) Close() error {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if w.life.Err() != nil {
		return nil
	}
	w.end()
	if w.poll != nil {
		w.source.grid.sockets.abandon(w.life, w.poll)
	}
	if w.feed.cursor != "" {
		w.source.grid.sockets.start(w.feed.release())
	}
	return nil
}
