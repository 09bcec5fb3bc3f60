// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"math"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestTwoLeadersShareAQueue(t *testing.T) {
	ctx, grid, hour := patiently(t), connect(t, ""), Lease(time.Hour)
	jobs := QueueOf[int](grid, "go shared")
	first, second := must(grid.Election(ctx, "go first", hour)), must(grid.Lock(ctx, "go second", hour))
	push, nothing := func(tx *Tx) error { return jobs.In(tx).Push(1) }, func(*Tx) error { return nil }
	for _, fence := range []LockFence{first.Fence(), second.Fence(), {"elections", "go first", first.Token()}} {
		want(t, nil, nil, errors.Join(grid.TransactIfHeld(ctx, fence, push), grid.TransactIfHeld(ctx, fence, nothing)))
	}
	want(t, nil, nil, first.Resign(ctx))
	want(t, ErrFenced, nil, grid.TransactIfHeld(ctx, first.Fence(), push))
	want(t, ErrFenced, nil, grid.TransactIfHeld(ctx, first.Fence(), nothing))
	want(t, ErrFenced, nil, errorOf(grid.Commit(ctx, IfHeld(second.Fence()), IfHeld(first.Fence()), jobs.ThenPush(1))))
	want(t, ErrRefused, nil, grid.TransactIfHeld(ctx, (*Lock)(nil).Fence(), push))
	want(t, int64(3), must(jobs.Len(ctx)), nil)
}

func TestIncrementsInTransactions(t *testing.T) {
	ctx, grid := patiently(t), connect(t, "")
	m, attempts := MapOf[float64](grid, "go increments", Near(time.Minute)), 0
	want(t, nil, nil, grid.Transact(ctx, func(tx *Tx) error {
		attempts++
		m.In(tx).Add("blind", 2)
		must(m.Add(ctx, "blind", 1))
		must(m.Get(ctx, "blind"))
		return m.In(tx).Add("new", -1, Initial(10), InitialTTL(time.Hour))
	}))
	want(t, []any{1, 3.0, 9.0, true}, []any{attempts, must(m.Get(ctx, "blind")), must(m.Get(ctx, "new")), must(m.TTL(ctx, "new")) > 0}, nil)
	want(t, nil, nil, grid.Transact(ctx, func(tx *Tx) error {
		numbers := m.In(tx)
		want(t, ErrNotFound, nil, errorOf(numbers.Get("n")))
		numbers.Set("n", 5)
		numbers.Add("n", 1)
		want(t, 6.0, must(numbers.Get("n")), nil)
		numbers.Delete("n")
		numbers.AddFloat("n", 0.5)
		want(t, 0.5, must(numbers.Get("n")), nil)
		return nil
	}))
	for at, bad := range []Step{m.ThenAdd("new", math.MaxInt64), m.ThenAddFloat("new", math.NaN()), m.SetOf("new").ThenDo("SADD", 1),
		m.List("list").ThenDo("LSET", 3, 1), m.SetOf("set").ThenDo("SPOP"), m.SetOf("set").ThenDo("SCARD")} {
		if _, err := grid.Commit(ctx, m.ThenAddFloat("n", 1), bad); !errors.Is(err, ErrRefused) || errors.Is(err, ErrServerTooOld) {
			t.Errorf("bad step %d: %v", at, err)
		}
	}
	want(t, 0.5, must(m.Get(ctx, "n")), nil)
}

func TestHashAndListInTransactions(t *testing.T) {
	ctx, grid := patiently(t), connect(t, "")
	m := MapOf[int](grid, "go tx collections", TTL(time.Hour))
	must(m.List("list").PushBack(ctx, 0, 2))
	want(t, nil, nil, grid.Transact(ctx, func(tx *Tx) error {
		h, l := m.Hash("hash").In(tx), m.List("list").In(tx)
		want(t, ErrNotFound, nil, errorOf(h.Get("a")))
		err := errors.Join(h.Set("a", 1), h.SetIfAbsent("a", 9), h.SetMany(map[string]int{"b": 1}), h.Add("a", 1),
			h.AddFloat("a", 1), h.Delete("b"), h.Delete())
		want(t, []any{3, true, int64(1), []string{"a"}, []int{3}, must(h.GetAll())},
			[]any{must(h.Get("a")), must(h.Has("a")), must(h.Len()), must(h.Fields()), must(h.Values()), must(h.GetMany("a"))}, err)

		want(t, 0, must(l.PopFront()), nil)
		err = errors.Join(l.PushBack(3, 4, 5, 6), l.PushFront(1), l.Set(0, 9), l.Remove(3, 0), l.Trim(0, -2))
		want(t, []any{5, 9, int64(1), int64(3), []int{9, 2, 4}},
			[]any{must(l.PopBack()), must(l.Get(0)), must(l.Index(2)), must(l.Len()), must(l.Range(0, -1))}, err)
		want(t, ErrNotFound, nil, errorOf(m.List("empty").In(tx).PopBack()))
		want(t, []int{0, 2}, must(m.List("list").Range(ctx, 0, -1)), nil)
		return nil
	}))
	want(t, []any{map[string]int{"a": 3}, []int{9, 2, 4}, true},
		[]any{must(m.Hash("hash").GetAll(ctx)), must(m.List("list").Range(ctx, 0, -1)), must(m.TTL(ctx, "hash")) > 0}, nil)
}

func TestSetsInTransactions(t *testing.T) {
	type ranking = []Scored[int]
	ctx, grid := patiently(t), connect(t, "")
	m := MapOf[int](grid, "go tx collections")
	want(t, nil, nil, grid.Transact(ctx, func(tx *Tx) error {
		s, z := m.SetOf("set").In(tx), m.SortedSet("sorted").In(tx)
		err := errors.Join(s.Add(7), s.Clear(), s.Add(1, 2, 3), s.Remove(2), errorOf(s.Do("srem", 3)))
		want(t, []any{true, []int{1}, int64(1)}, []any{must(s.Has(1)), must(s.Members()), must(s.Do("SCARD"))}, err)
		err = errors.Join(z.Add(1, 1), z.AddMany(ranking{{2, 2}, {3, 3}, {4, 4}, {5, 5}}...), z.Increment(2, 0.5), z.Remove(3),
			z.RemoveByScore(4, 4))
		want(t, []any{2.5, int64(1), ranking{{1, 1}}, ranking{{5, 5}}},
			[]any{must(z.Score(2)), must(z.Rank(2)), must(z.PopMin(1)), must(z.PopMax(1))}, err)
		return nil
	}))
	want(t, []any{[]int{1}, ranking{{2, 2.5}}}, []any{must(m.SetOf("set").Members(ctx)), must(m.SortedSet("sorted").Range(ctx, 0, -1))}, nil)
}

func TestChangedCollectionIsAConflict(t *testing.T) {
	ctx, grid := patiently(t), connect(t, "")
	for name, then := range map[string]func(l TxList[int], length int64){
		"write":          func(l TxList[int], _ int64) { l.PushBack(1) },
		"second read":    func(l TxList[int], _ int64) { l.Len() },
		"failed write":   func(l TxList[int], length int64) { l.Set(length-1, 1) },
		"failed preview": func(l TxList[int], length int64) { l.Set(length-1, 1); must(l.Len()) },
	} {
		list, attempts := MapOf[int](grid, "go tx conflicts").List(name), 0
		must(list.PushBack(ctx, 1, 2))
		err := grid.Transact(ctx, func(tx *Tx) error {
			length := must(list.In(tx).Len())
			if attempts++; attempts == 1 {
				must(list.PopBack(ctx))
			}
			then(list.In(tx), length)
			return nil
		})
		want(t, []any{name, 2}, []any{name, attempts}, err)
	}
}

func TestSlowTransactionGetsItsTurn(t *testing.T) {
	slow := connect(t, "")
	for key, fast := range map[string]*Grid{"one client": slow, "two clients": connect(t, "")} {
		ctx, stop := context.WithCancel(patiently(t))
		numbers, attempts := MapOf[int](fast, "go fair"), 0
		increment := func(tx *Tx) error {
			value, _ := numbers.In(tx).Get(key)
			return numbers.In(tx).Set(key, value+1)
		}
		var rivals sync.WaitGroup
		for rival := range 4 {
			rivals.Add(1)
			go func() {
				defer rivals.Done()
				for pause(ctx, time.Millisecond) == nil {
					if rival == 0 {
						numbers.Add(ctx, key, 1)
					} else {
						fast.Transact(ctx, increment)
					}
				}
			}()
		}
		want(t, nil, nil, slow.Transact(ctx, func(tx *Tx) error {
			attempts++
			return errors.Join(increment(tx), pause(ctx, 200*time.Millisecond))
		}))
		t.Logf("%s: %d attempts", key, attempts)
		stop()
		rivals.Wait()
	}
}

func TestUnusedClaimIsReleased(t *testing.T) {
	grid := &Grid{codec: auto, sockets: newSockets(nil, 20*time.Second, &safety{})}
	defer grid.Close()
	var claims []*request
	grid.sockets.machine.onDone = func(r *request) {
		if strings.Contains(string(r.body), "CLAIM") {
			claims = append(claims, r)
		}
	}
	result := make(chan any, 1)
	go func() {
		result <- panicOf(func() {
			grid.Transact(context.Background(), func(tx *Tx) error {
				if tx.ticket != 0 {
					panic("claimed")
				}
				return errors.Join(tx.observe(nearKey{"m", "k"}, 1), tx.observe(nearKey{"m", "k"}, 2))
			})
		})
	}()
	eventually(t, func() bool { return answer(grid.sockets, []any{int64(StatusOK), nil, nil}) == nil && len(result) > 0 })
	want(t, []any{"claimed", 2, true}, []any{<-result, len(claims), strings.Contains(string(claims[1].body), "release")}, nil)
}
