// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"sync/atomic"
	"testing"
	"time"
)

func TestCallersShareALoad(t *testing.T) {
	const callers = 200
	ctx, m := patiently(t), MapOf[string](connect(t, ""), "go shared loads")
	var loads atomic.Int32
	results := make(chan error, callers)
	for range callers {
		go func() {
			results <- errorOf(m.GetOrLoad(ctx, "k", func(context.Context, string) (string, error) {
				if loads.Add(1) == 1 {
					want(t, "v", must(m.GetOrLoad(ctx, "other", constant("v"))), nil)
					time.Sleep(300 * time.Millisecond)
				}
				return "", errFromProgram
			}))
		}()
	}
	for range callers {
		want(t, errFromProgram, nil, <-results)
	}
	want(t, true, loads.Load() < callers/10, nil) // On a busy machine, some callers miss the first load
}

func TestCancelledLoadPassesOn(t *testing.T) {
	ctx, m, next := patiently(t), MapOf[string](connect(t, ""), "go cancelled load"), make(chan string)
	first, cancel := context.WithCancel(ctx)
	defer cancel()
	_, err := m.GetOrLoad(first, "k", func(context.Context, string) (string, error) {
		go func() { next <- must(m.GetOrLoad(ctx, "k", constant("next"))) }()
		want(t, context.DeadlineExceeded, nil, errorOf(m.GetOrLoad(briefly(t), "k", constant("impatient"))))
		cancel()
		return "", first.Err()
	})
	want(t, context.Canceled, nil, err)
	want(t, "next", <-next, nil)
}

func TestWriteDuringLoadWins(t *testing.T) {
	ctx, m := patiently(t), MapOf[string](connect(t, ""), "go raced load")
	value, err := m.GetOrLoad(ctx, "k", func(context.Context, string) (string, error) {
		return "stale", errorOf(m.Delete(ctx, "k"))
	})
	want(t, []any{"stale", false}, []any{value, must(m.Has(ctx, "k"))}, err)
	value, err = m.GetOrLoad(ctx, "k", func(context.Context, string) (string, error) { return "stale", m.Set(ctx, "k", "new") })
	want(t, "new", value, err)
}
