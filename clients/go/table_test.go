// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// followAsText returns a table and a function that waits for a number of its changes, which it returns sorted.
func followAsText(t *testing.T, m *Map[int], prefix string) (*Table[int], func(count int) []string) {
	changes := make(chan string, 100)
	table := must(m.Follow(prefix, func(change TableChange[int]) {
		text := fmt.Sprint(change.Key, "=", change.Value)
		if change.Deleted {
			text = change.Key + " deleted"
		}
		if errors.Is(change.Err, ErrCodec) && strings.Contains(change.Err.Error(), change.Key) {
			text += " unreadable"
		}
		changes <- text
	}))
	return table, func(count int) (texts []string) {
		for range count {
			texts = append(texts, receive(t, changes))
		}
		slices.Sort(texts)
		return texts
	}
}

func TestTableReportsOnlyDifferences(t *testing.T) {
	ctx, m := patiently(t), MapOf[int](connect(t, ""), "go table")
	want(t, nil, nil, m.SetMany(ctx, map[string]int{"w/a": 1, "w/b": 2, "other": 3}))
	table, next := followAsText(t, m, "w/")
	want(t, nil, nil, table.WaitSynced(ctx))
	want(t, map[string]int{"w/a": 1, "w/b": 2}, maps.Collect(table.All()), nil)
	want(t, []string{"w/a=1", "w/b=2"}, next(2), nil)

	want(t, nil, nil, errors.Join(m.Set(ctx, "w/a", 1), m.Set(ctx, "w/a", 4)))
	want(t, []string{"w/a=4"}, next(1), nil)
	want(t, nil, nil, MapOf[string](m.grid, m.name).Set(ctx, "w/a", "not a number"))
	want(t, []string{"w/a deleted unreadable"}, next(1), nil)
	must(m.SetOf("w/set").Add(ctx, 1))
	must(m.Delete(ctx, "w/b"))
	want(t, []string{"w/b deleted", "w/set=0 unreadable"}, next(2), nil)
	want(t, 0, table.Len(), nil)
	must(m.Delete(ctx, "w/a"))
	want(t, nil, nil, m.Set(ctx, "w/a", 6))
	want(t, []string{"w/a=6"}, next(1), nil)

	table.Close()
	value, found := table.Get("w/a")
	want(t, []any{6, true, true}, []any{value, found, table.Stale()}, m.Clear(ctx))
	want(t, ErrClosed, nil, table.WaitSynced(ctx))
}

func TestTableSurvivesOutages(t *testing.T) {
	t.Parallel()
	grid, start := connectWhileDown(t)
	ctx, m := patiently(t), MapOf[int](grid, "m")
	table, next := followAsText(t, m, "")
	want(t, context.DeadlineExceeded, nil, table.WaitSynced(briefly(t)))
	stop := start()
	want(t, nil, nil, table.WaitSynced(ctx))
	want(t, nil, nil, m.SetMany(ctx, map[string]int{"same": 1, "changed": 2, "gone": 3}))
	next(3)

	// This table stays in its callback until the new server is filled, so that its next snapshot is predictable.
	changes, resume := make(chan TableChange[int], 100), make(chan struct{})
	held := must(m.Follow("", func(change TableChange[int]) {
		changes <- change
		<-resume
	}))
	receive(t, changes)
	stop()
	eventually(t, table.Stale)
	want(t, 3, table.Len(), nil)
	start()
	current := map[string]int{"same": 1, "changed": 4, "new": 5}
	eventually(t, func() bool { return m.SetMany(ctx, current) == nil })
	close(resume)
	want(t, nil, nil, held.WaitSynced(ctx))
	receive(t, changes)
	receive(t, changes)
	want(t, 3, len(changes), nil)
	differences := map[TableChange[int]]bool{receive(t, changes): true, receive(t, changes): true, receive(t, changes): true}
	want(t, map[TableChange[int]]bool{{Key: "gone", Deleted: true}: true, {Key: "changed", Value: 4}: true,
		{Key: "new", Value: 5}: true}, differences, nil)
	eventually(t, func() bool { return !table.Stale() && maps.Equal(current, maps.Collect(table.All())) })
	grid.Close()
	receive(t, table.Done())
	want(t, ErrClosed, nil, table.Err())
}

func TestBusyTableIsSynced(t *testing.T) {
	ctx, m := patiently(t), MapOf[int](connect(t, ""), "go busy table")
	want(t, nil, nil, m.Set(ctx, "k", 0))
	// Each change causes another one, so that no reply is ever empty.
	table := must(m.Follow("", func(change TableChange[int]) { m.Set(ctx, "k", change.Value+1) }))
	want(t, nil, nil, table.WaitSynced(ctx))
	table.Close()
}

func TestTableLimits(t *testing.T) {
	ctx, m := patiently(t), MapOf[string](connect(t, ""), "go table limits")
	want(t, ErrRefused, nil, errorOf(m.Follow("", nil, MaxEntries(0))))
	want(t, ErrRefused, nil, errorOf(m.Follow("", nil, MaxBytes(-1))))
	want(t, nil, nil, m.SetMany(ctx, map[string]string{"a": "1", "b": "2"}))
	want(t, ErrTableFull, nil, must(m.Follow("", nil, MaxEntries(1))).WaitSynced(ctx))
	table := must(m.Follow("", nil, MaxEntries(2), MaxBytes(4)))
	want(t, nil, nil, table.WaitSynced(ctx))
	want(t, nil, nil, errors.Join(m.Set(ctx, "a", "3"), table.Sync(ctx), m.Set(ctx, "a", "too long")))
	receive(t, table.Done())
	want(t, ErrTableFull, nil, table.Err())
	want(t, map[string]string{"a": "3", "b": "2"}, maps.Collect(table.All()), m.Clear(ctx))
}

func TestTableOutlivesPanicAndSeesKeptEntries(t *testing.T) {
	ctx, m := patiently(t), MapOf[int](connect(t, ""), "go table panic")
	table := must(m.Follow("", func(TableChange[int]) { panic("this test expects it") }))
	kept := mustKeep(t, m, "k", 1, TTL(time.Hour))
	eventually(t, func() bool { return table.Len() == 1 })
	want(t, nil, nil, kept.Close())
	eventually(t, func() bool { return table.Len() == 0 })
	want(t, nil, nil, table.WaitSynced(ctx))
}
