// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func mustKeep[V any](t *testing.T, m *Map[V], key string, value V, options ...KeepOption) *Kept[V] {
	t.Helper()
	kept := must(m.Keep(key, value, options...))
	if err := kept.WaitUp(patiently(t)); err != nil {
		t.Fatal(err)
	}
	return kept
}

func receive[T any](t *testing.T, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-patiently(t).Done():
		t.Fatal("nothing arrived on the channel")
	}
	return value
}

// connectWhileDown returns a client whose server has stopped, and a function that starts an empty server in its place.
func connectWhileDown(t *testing.T) (grid *Grid, start func() (stop func())) {
	url, stop := startServer(t, os.Getenv("ZGRIDD"), "tcp://127.0.0.1:0")
	stop()
	grid = must(ConnectWith(patiently(t), url, ConnectOptions{Lazy: true}))
	t.Cleanup(func() { grid.Close() })
	return grid, func() func() {
		_, stop := startServer(t, os.Getenv("ZGRIDD"), url)
		return stop
	}
}

func TestKeptEntryIsSetAndRemoved(t *testing.T) {
	ctx, m := patiently(t), MapOf[string](connect(t, ""), "go kept")
	kept, states := mustKeep(t, m, "k", "first", TTL(time.Hour)), make(chan KeptState, 8)
	kept.OnState(func(state KeptState) { states <- state })
	want(t, "first", must(m.Get(ctx, "k")), kept.Err())
	want(t, nil, nil, kept.Set(ctx, "second"))
	want(t, "second", must(m.Get(ctx, "k")), kept.Close())
	want(t, false, must(m.Has(ctx, "k")), kept.Close())
	want(t, []KeptState{KeptUp, KeptClosed}, []KeptState{receive(t, states), receive(t, states)}, nil)
	want(t, ErrClosed, nil, kept.Set(ctx, "third"))
	want(t, ErrClosed, nil, kept.WaitUp(ctx))
}

func TestKeptEntryIsRenewedWithoutWrites(t *testing.T) {
	ctx, m := patiently(t), MapOf[string](connect(t, ""), "go renewed")
	kept := mustKeep(t, m, "k", "v", TTL(3*time.Second))
	expiry := func() time.Time {
		kept.keeper.health.mutex.Lock()
		defer kept.keeper.health.mutex.Unlock()
		return kept.keeper.health.expires
	}
	first := expiry()
	_, before, _ := m.Entry(ctx, "k")
	eventually(t, func() bool { return expiry().After(first) })
	_, after, err := m.Entry(ctx, "k")
	want(t, before, after, err)
}

func TestReplacedOwnerStaysOut(t *testing.T) {
	ctx, m := patiently(t), MapOf[string](connect(t, ""), "go replaced")
	older := mustKeep(t, m, "k", "older", TTL(time.Second))
	newer := mustKeep(t, m, "k", "newer", TTL(time.Hour))
	receive(t, older.Done())
	want(t, KeptReplaced, older.State(), older.Close())
	want(t, ErrReplaced, nil, older.Set(ctx, "again"))
	want(t, ErrConflict, nil, older.Err())
	want(t, "newer", must(m.Get(ctx, "k")), m.Set(ctx, "k", "plain"))
	want(t, nil, nil, newer.Close()) // It has not noticed the write yet
	want(t, "plain", must(m.Pop(ctx, "k")), nil)
}

func TestClosingRemovesKeptEntries(t *testing.T) {
	ctx, owner, m := patiently(t), connect(t, "?timeout=30"), MapOf[int](connect(t, ""), "go owners")
	owned := MapOf[int](owner, m.name)
	first := mustKeep(t, owned, "first", 0, TTL(time.Hour))
	for number := range 200 { // Some of these are still being stored when the client closes
		must(owned.Keep(fmt.Sprint(number), number, TTL(time.Hour)))
	}
	owner.Close()
	receive(t, first.Done())
	want(t, []any{int64(0), KeptClosed}, []any{must(m.Size(ctx)), first.State()}, nil)
	want(t, ErrClosed, nil, errorOf(owned.Keep("late", 1)))
}

func TestKeptEntrySurvivesOutages(t *testing.T) {
	grid, start := connectWhileDown(t)
	ctx, m := patiently(t), MapOf[string](grid, "m")
	kept := must(m.Keep("k", "first", TTL(time.Second)))
	want(t, context.DeadlineExceeded, nil, kept.WaitUp(briefly(t)))
	want(t, nil, nil, must(m.Keep("never", "stored")).Close())
	for _, value := range []string{"second", "third"} {
		want(t, KeptDown, kept.State(), kept.Set(ctx, value))
		stop := start()
		want(t, nil, nil, kept.WaitUp(ctx))
		eventually(t, func() bool { found, _ := m.Get(ctx, "k"); return found == value })
		stop()
		eventually(t, func() bool { return kept.State() == KeptDown })
	}
	start() // Without a new value, only a renewal can find that the entry is gone
	eventually(t, func() bool { found, _ := m.Get(ctx, "k"); return found == "third" })
	want(t, false, must(m.Has(ctx, "never")), nil)
}

func TestKeepRejectsBadInput(t *testing.T) {
	url, _ := startServer(t, os.Getenv("ZGRIDD"), "tcp://127.0.0.1:0", "--set", "limits.value_max=1000")
	ctx, m, large := patiently(t), MapOf[any](connectTo(t, url), "m"), strings.Repeat("x", 2000)
	for _, ttl := range []time.Duration{-1, 0, 99 * time.Millisecond, time.Hour + 1} {
		want(t, ErrRefused, nil, errorOf(m.Keep("k", 1, TTL(ttl))))
	}
	want(t, ErrRefused, nil, errorOf(m.WithFence(1).Keep("k", 1)))
	want(t, ErrCodec, nil, errorOf(m.Keep("k", func() {})))
	want(t, ErrRefused, nil, must(m.Keep("k", large)).WaitUp(ctx))
	want(t, int64(0), must(m.Size(ctx)), nil)

	kept := mustKeep[any](t, m, "k", "small", TTL(time.Hour))
	want(t, ErrCodec, nil, kept.Set(ctx, func() {}))
	want(t, ErrRefused, nil, kept.Set(ctx, large))
	want(t, ErrRefused, nil, kept.Err())
	want(t, []any{KeptUp, "small"}, []any{kept.State(), must(m.Get(ctx, "k"))}, nil)
	want(t, nil, nil, kept.Set(ctx, "other"))
	want(t, nil, nil, kept.Err())
}

func TestKeepWaitsForMemory(t *testing.T) {
	url, _ := startServer(t, os.Getenv("ZGRIDD"), "tcp://127.0.0.1:0", "--set", "memory.limit=16777216")
	ctx, m, value := patiently(t), MapOf[[]byte](connectTo(t, url), "m"), make([]byte, 1<<20)
	small := mustKeep(t, m, "small", []byte("v"), TTL(time.Hour))
	var fillers []string
	for len(fillers) < 100 && m.Set(ctx, fmt.Sprint(len(fillers)), value) == nil {
		fillers = append(fillers, fmt.Sprint(len(fillers)))
	}
	want(t, ErrFull, nil, small.Set(ctx, value))
	kept := must(m.Keep("large", value))
	eventually(t, func() bool { return kept.Err() != nil })
	want(t, ErrFull, nil, kept.Err())
	must(m.DeleteMany(ctx, fillers...))
	want(t, nil, nil, kept.WaitUp(ctx))
	want(t, []byte("v"), must(m.Get(ctx, "small")), nil)
}
