// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// inParallel runs a function on several goroutines, and waits for all of them.
func inParallel(count int, work func(number int)) {
	var running sync.WaitGroup
	for number := range count {
		running.Add(1)
		go func() {
			defer running.Done()
			work(number)
		}()
	}
	running.Wait()
}

func TestReadersSeeWholeTransactions(t *testing.T) {
	ctx, m := patiently(t), MapOf[int](connect(t, ""), "go whole")
	keys := []string{"a", "b", "c", "d"}
	table := must(m.Follow("", nil))
	defer table.Close()
	writing, stop := context.WithCancel(ctx)
	inParallel(2, func(number int) {
		for round := 0; number == 0 && round < 100; round++ {
			var steps []Step
			for _, key := range keys {
				steps = append(steps, m.ThenSet(key, round))
			}
			must(m.grid.Commit(ctx, steps...))
			if round%10 == 9 {
				err := table.Sync(ctx)
				value, _ := table.Get("d")
				want(t, round, value, err)
			}
		}
		if number == 0 {
			stop()
		}
		for pause(writing, 100*time.Microsecond) == nil {
			table.View(func(view *TableView[int]) {
				first, _ := view.Get(keys[0])
				last, _ := view.Get(keys[3])
				want(t, []int{first, 0}, []int{last, view.Len() % len(keys)}, nil)
			})
		}
	})
	stop()
	want(t, nil, nil, m.Clear(ctx))
}

func TestOwnedTableReachesFollowers(t *testing.T) {
	ctx, m := patiently(t), MapOf[int](connect(t, ""), "go owned")
	table, next := followCommits(t, m, Rows)
	defer table.Close()
	want(t, nil, nil, table.WaitSynced(ctx))
	synced := func(_ bool, err error) string {
		t.Helper()
		want(t, nil, nil, errors.Join(err, table.Sync(ctx)))
		return next()
	}
	owned := must(m.Own("w", TTL(time.Hour)))
	want(t, "w loading=false", synced(true, owned.WaitUp(ctx)), nil)
	want(t, "w.a=1, w.b=2", synced(owned.Update(ctx, map[string]int{"a": 1, "b": 2})), nil)
	want(t, "w.a deleted, w.c=3", synced(owned.Update(ctx, map[string]int{"b": 2, "c": 3}, "a")), nil)
	want(t, map[string]int{"b": 2, "c": 3}, must(m.Hash("w").GetAll(ctx)), nil)
	want(t, ErrRefused, nil, errorOf(m.Hash("w").Set(ctx, "foreign", 1)))
	want(t, "w deleted with 2, w loading=false", synced(owned.Clear(ctx)), nil)
	want(t, "w.d=4", synced(owned.Set(ctx, "d", 4)), nil)
	want(t, "w deleted with 1", synced(true, owned.Close()), nil)
	want(t, ErrClosed, nil, errorOf(owned.Delete(ctx, "d")))

	want(t, "plain loading=false, plain.f=5", synced(m.Hash("plain").Set(ctx, "f", 5)), nil)
	rows, _ := table.Rows("plain")
	want(t, false, rows.Owned(), m.Clear(ctx))
}

func TestOwnedTableReturnsAfterALapse(t *testing.T) {
	ctx, m := patiently(t), MapOf[string](connect(t, ""), "go reloaded")
	owned, table := must(m.Own("w", TTL(time.Hour), IfFree)), must(m.Follow("", nil, Rows))
	defer table.Close()
	rows := numberedRows(12_000, "value")
	want(t, true, must(owned.Load(ctx, rows)), table.Sync(ctx))
	want(t, true, maps.Equal(rows, rowsIn(table, "w")), nil)
	token := owned.Token()
	want(t, nil, nil, m.Clear(ctx))
	inParallel(8, func(number int) { must(owned.Set(ctx, fmt.Sprint("row", number), "new")) })
	maps.Copy(rows, numberedRows(8, "new"))
	want(t, nil, nil, errors.Join(owned.WaitUp(ctx), table.Sync(ctx)))
	want(t, []bool{true, true}, []bool{maps.Equal(rows, rowsIn(table, "w")), owned.Token() > token}, nil)

	want(t, ErrNameTaken, nil, must(m.Own("w", IfFree)).WaitUp(ctx))
	must(m.Delete(ctx, "w"))
	want(t, ErrReplaced, nil, errorOf(owned.Delete(ctx, "row0")))
}

func TestOwnedTableMeetsServerLimits(t *testing.T) {
	url, _ := startServer(t, os.Getenv("ZGRIDD"), "tcp://127.0.0.1:0", "--set", "limits.value_max=65536",
		"--set", "memory.limit=16777216")
	ctx, m := patiently(t), MapOf[string](connectTo(t, url), "m")
	owned, rows := must(m.Own("w", TTL(time.Hour))), numberedRows(500, strings.Repeat("x", 500))
	rows["large"] = strings.Repeat("x", 100_000)
	want(t, ErrTooBig, nil, errorOf(owned.Update(ctx, rows)))
	want(t, []any{500, int64(500)}, []any{owned.Len(), must(m.Hash("w").Len(ctx))}, nil)

	want(t, ErrFull, nil, errorOf(owned.Load(ctx, numberedRows(4000, strings.Repeat("x", 10_000)))))
	want(t, true, must(owned.Delete(ctx, "row0")), nil)
	want(t, true, must(owned.Clear(ctx)), nil)
	want(t, []any{KeptUp, int64(0)}, []any{owned.State(), must(m.Hash("w").Len(ctx))}, nil)
}

func TestClaimsGetDifferentNames(t *testing.T) {
	ctx, m := patiently(t), MapOf[int](connect(t, ""), "go claims")
	names := []string{"0", "1", "2", "3", "4", "5", "6", "7"}
	claims, keys := make([]*Kept[int], len(names)), make([]string, len(names))
	inParallel(len(names), func(number int) {
		claims[number] = must(m.Claim(ctx, names, number, TTL(time.Hour)))
		keys[number] = claims[number].Key()
	})
	want(t, names, slices.Sorted(slices.Values(keys)), nil)
	want(t, ErrNameTaken, nil, errorOf(m.Claim(ctx, names, 0)))
	want(t, ErrRefused, nil, errorOf(m.Claim(ctx, nil, 0)))
	late := must(m.Keep("0", 0, IfFree))
	want(t, ErrConflict, nil, late.WaitUp(ctx))
	want(t, []any{KeptReplaced, uint64(0)}, []any{late.State(), late.Token()}, late.Close())

	former, write := claims[0], m.ThenSet("result", 1)
	want(t, true, must(m.grid.Commit(ctx, IfHeld(former.Fence()), write)), former.Close())
	successor := must(m.Claim(ctx, names, 0))
	want(t, []any{former.Key(), true}, []any{successor.Key(), successor.Token() > former.Token()}, nil)
	want(t, ErrFenced, nil, errorOf(m.grid.Commit(ctx, IfHeld(former.Fence()), write)))
	must(m.Delete(ctx, "result"))
}
