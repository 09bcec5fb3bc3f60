// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"math"
	"testing"
	"time"
)

func TestHash(t *testing.T) {
	ctx, h := patiently(t), MapOf[int](connect(t, ""), "go game").Hash("hash")
	want(t, []bool{true, false, true}, []bool{must(h.Set(ctx, "a", 1)), must(h.SetIfAbsent(ctx, "a", 2)), must(h.Has(ctx, "a"))}, nil)
	want(t, []any{1, []string{"a"}, []int{1}}, []any{must(h.Get(ctx, "a")), must(h.Fields(ctx)), must(h.Values(ctx))}, nil)
	want(t, 0.5, must(h.AddFloat(ctx, "f", 0.5)), nil)
	want(t, ErrCodec, nil, errorOf(h.GetAll(ctx)))
	want(t, []int64{1, 5, 1, 0, 2}, []int64{must(h.SetMany(ctx, map[string]int{"b": 2})), must(h.Add(ctx, "b", 3)),
		must(h.Delete(ctx, "f", "x")), must(h.Delete(ctx)), must(h.Len(ctx))}, nil)
	want(t, map[string]int{"a": 1, "b": 5}, must(h.GetAll(ctx)), nil)
	want(t, map[string]int{"b": 5}, must(h.GetMany(ctx, "x", "b")), nil)
	want(t, int64(1), must(h.Do(ctx, "hstrlen", "a")), nil)
	want(t, ErrRefused, nil, errorOf(h.Do(ctx, "LLEN")))
	want(t, ErrCodec, nil, errorOf(h.Do(ctx, "HGET", nil)))
	want(t, nil, nil, h.Clear(ctx))
	want(t, ErrNotFound, nil, errorOf(h.Get(ctx, "a")))
}

func TestList(t *testing.T) {
	ctx, l := patiently(t), MapOf[int](connect(t, ""), "go game").List("list")
	want(t, ErrNotFound, nil, errorOf(l.PopFront(ctx)))
	want(t, []int64{5, 6, 2, 1, 5}, []int64{must(l.PushBack(ctx, 2, 3, 4, 5, 6)), must(l.PushFront(ctx, 1)),
		must(l.Index(ctx, 3)), must(l.Remove(ctx, 3, 0)), must(l.PushBack(ctx))}, nil)
	want(t, []int{1, 6, 5}, []int{must(l.PopFront(ctx)), must(l.PopBack(ctx)), must(l.Get(ctx, -1))}, l.Set(ctx, 0, 9))
	want(t, ErrConflict, nil, l.Set(ctx, 10, 9))
	want(t, nil, nil, l.Trim(ctx, 0, 1))
	want(t, []int{9, 4}, must(l.Range(ctx, 0, -1)), nil)
}

func TestSet(t *testing.T) {
	ctx, m := patiently(t), MapOf[int](connect(t, ""), "go game", TTL(time.Hour))
	s := m.WithFence(2).SetOf("set")
	want(t, []int64{2, 1, 1}, []int64{must(s.Add(ctx, 1, 2, 2)), must(s.Remove(ctx, 2)), must(s.Len(ctx))}, nil)
	want(t, true, must(m.TTL(ctx, "set")) > 0, nil)
	want(t, ErrFenced, nil, errorOf(m.WithFence(1).SetOf("set").Add(ctx, 3)))
	want(t, []any{true, []bool{true, false}, []int{1}, []int{1}, 1}, []any{must(s.Has(ctx, 1)), must(s.HasMany(ctx, 1, 2)),
		must(s.Members(ctx)), must(s.Random(ctx, 2)), must(s.Pop(ctx))}, nil)
}

func TestSortedSet(t *testing.T) {
	type ranking = []Scored[string]
	ctx, s := patiently(t), MapOf[string](connect(t, ""), "go game").SortedSet("scores")
	want(t, []any{true, ranking{{"ann", 42}}}, []any{must(s.Add(ctx, "ann", 42)), must(s.ReverseRange(ctx, 0, 9))}, nil)
	want(t, []int64{3, 2, 1, 3}, []int64{must(s.AddMany(ctx, ranking{{"bob", 1}, {"cy", 2}, {"di", 1e30}}...)),
		must(s.Rank(ctx, "ann")), must(s.ReverseRank(ctx, "ann")), must(s.Count(ctx, 2, math.Inf(1)))}, nil)
	want(t, []float64{1.5, 1.5}, []float64{must(s.Increment(ctx, "bob", 0.5)), must(s.Score(ctx, "bob"))}, nil)
	want(t, []ranking{{{"cy", 2}}, {{"bob", 1.5}}, {{"bob", 1.5}}, {{"di", 1e30}}}, []ranking{must(s.Range(ctx, 1, 1)),
		must(s.RangeByScore(ctx, math.Inf(-1), 1.5)), must(s.PopMin(ctx, 1)), must(s.PopMax(ctx, 1))}, nil)
	want(t, []int64{1, 1, 0}, []int64{must(s.Remove(ctx, "cy")), must(s.RemoveByScore(ctx, 0, 50)), must(s.Len(ctx))}, nil)
	want(t, ErrNotFound, nil, errorOf(s.Score(ctx, "ann")))
	want(t, ErrRefused, nil, errorOf(s.Add(ctx, "ann", math.NaN())))
}
