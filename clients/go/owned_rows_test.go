// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// ownScripted returns a table that is up with the token 1.
func ownScripted(t *testing.T, options ...KeepOption) (*script, *Owned[string]) {
	s := newScript(t)
	owned := must(MapOf[string](s.grid, "m").Own("k", append([]KeepOption{TTL(time.Hour)}, options...)...))
	first := s.expect("OWN")
	want(t, []string{"reset", "instance", "step"}, first.has("reset", "loading", "owner", "instance", "step"), nil)
	first.grant(1)
	want(t, nil, nil, owned.WaitUp(patiently(t)))
	return s, owned
}

// inBackground starts a write, and returns a function that waits for its result.
func inBackground(t *testing.T, write func(context.Context) (bool, error)) func() (bool, error) {
	var stored bool
	ctx, result := patiently(t), make(chan error, 1)
	go func() {
		var err error
		stored, err = write(ctx)
		result <- err
	}()
	return func() (bool, error) {
		err := receive(t, result)
		return stored, err
	}
}

func startUpdate(t *testing.T, owned *Owned[string], rows map[string]string, remove ...string) func() (bool, error) {
	before, _ := owned.content.progress()
	result := inBackground(t, func(ctx context.Context) (bool, error) { return owned.Update(ctx, rows, remove...) })
	eventually(t, func() bool { latest, _ := owned.content.progress(); return latest > before })
	return result
}

// renewNow makes a client's entries renew immediately, as they do after a reconnection.
func (s *script) renewNow() *scripted {
	next := make(chan struct{})
	close(*s.grid.sockets.reconnected.Swap(&next))
	return s.expect("RENEW")
}

func numberedRows(count int, value string) map[string]string {
	rows := make(map[string]string, count)
	for number := range count {
		rows[fmt.Sprint("row", number)] = value
	}
	return rows
}

// acceptLoad grants requests until one completes the table, and returns their rows and how many requests there were.
func (s *script) acceptLoad() (rows map[string]string, pieces int) {
	rows = map[string]string{}
	for loading := true; loading; pieces++ {
		piece := s.expect("OWN")
		maps.Copy(rows, piece.rows())
		loading = piece.options["loading"] != nil
		piece.grant(1)
	}
	return rows, pieces
}

func TestUnansweredRowsAreSentAgain(t *testing.T) {
	s, owned := ownScripted(t)
	first := startUpdate(t, owned, map[string]string{"a": "1", "b": "2", "c": "3"})
	lost := s.expect("OWN")
	second := startUpdate(t, owned, map[string]string{"a": "4", "empty": ""}, "b", "never there")
	lost.fail(StatusMaybe)
	again := s.expect("OWN")
	want(t, map[string]string{"a": "4", "b": "-", "c": "3", "empty": ""}, again.rows(), nil)
	want(t, []any{int64(3), int64(1), int64(101), lost.options["instance"], []string{}}, []any{again.options["step"],
		again.options["owner"], again.options["stored"], again.options["instance"], again.has("reset", "loading")}, nil)
	again.grant(1)
	want(t, []bool{true, true}, []bool{must(first()), must(second())}, owned.Err())
	want(t, map[string]string{"a": "4", "c": "3", "empty": ""}, maps.Collect(owned.All()), nil)

	dismissed := startUpdate(t, owned, nil, "a")
	s.expect("OWN").fail(StatusReplaced)
	want(t, ErrReplaced, nil, errorOf(dismissed()))
	want(t, ErrReplaced, nil, errorOf(owned.Set(patiently(t), "late", "")))
	want(t, []any{KeptReplaced, 2}, []any{owned.State(), owned.Len()}, nil)
}

func TestLapsedTableIsLoadedAgain(t *testing.T) {
	s, owned := ownScripted(t)
	rows := numberedRows(2500, "v")
	loaded := inBackground(t, func(ctx context.Context) (bool, error) { return owned.Load(ctx, rows) })
	found, pieces := s.acceptLoad()
	want(t, []any{rows, 3, true}, []any{found, pieces, must(loaded())}, nil)

	// The update is executed just before the lapse, but its reply arrives after the renewal's.
	updated := startUpdate(t, owned, nil, "row0")
	late := s.expect("OWN")
	s.renewNow().fail(StatusNotFound)
	want(t, false, must(updated()), nil)
	late.grant(1)
	reset := s.expect("OWN")
	want(t, []any{KeptDown, []string{"reset", "loading", "owner"}}, []any{owned.State(), reset.has("reset", "loading", "owner")}, nil)
	reset.grant(1)
	want(t, context.DeadlineExceeded, nil, owned.WaitUp(briefly(t)))
	found, _ = s.acceptLoad()
	maps.Copy(found, reset.rows())
	delete(rows, "row0")
	want(t, rows, found, owned.WaitUp(patiently(t)))
}

func TestRenewalDuringResetIsIgnored(t *testing.T) {
	s, owned := ownScripted(t)
	updated := startUpdate(t, owned, map[string]string{"a": "1"})
	lost, cleared := s.expect("OWN"), inBackground(t, owned.Clear)
	eventually(t, func() bool { return owned.Len() == 0 })
	lost.fail(StatusMaybe)
	reset := s.expect("OWN")
	want(t, []any{map[string]string{}, []string{"reset"}}, []any{reset.rows(), reset.has("reset", "loading")}, nil)
	s.renewNow().fail(StatusNotFound)
	reset.grant(1)
	want(t, []bool{true, true}, []bool{must(updated()), must(cleared())}, nil)
	want(t, false, owned.content.isDue(), owned.Err())
}

func TestFullClusterGetsWholeRemovalsFirst(t *testing.T) {
	s, owned := ownScripted(t)
	stored := startUpdate(t, owned, map[string]string{"old": "1", "swapped": "1"})
	s.expect("OWN").grant(1)
	must(stored())
	refused := startUpdate(t, owned, map[string]string{"new": "2"}, "swapped")
	s.expect("OWN").fail(StatusNoMem)
	want(t, ErrFull, nil, errorOf(refused()))
	retry := s.expect("OWN")
	deleted := startUpdate(t, owned, nil, "old")
	retry.fail(StatusNoMem)
	removal := s.expect("OWN")
	want(t, []any{map[string]string{"old": "-"}, nil}, []any{removal.rows(), removal.options["loading"]}, nil)
	removal.grant(1)
	want(t, true, must(deleted()), nil)
	rows, _ := s.acceptLoad()
	want(t, map[string]string{"new": "2", "swapped": "-"}, rows, owned.WaitUp(patiently(t)))
}

// wholeStates has the owner's rows after each of its calls, since the cluster last had all of them.
type wholeStates []struct {
	rows    map[string]string
	removed []row // Those of an update that sets no rows
}

func (w *wholeStates) add(rows map[string]string, update []row) {
	*w = append(*w, wholeStates{{rows: maps.Clone(rows)}}...)
	if !slices.ContainsFunc(update, isSet) {
		(*w)[len(*w)-1].removed = update
	}
}

// contains reports whether these are the rows after some call, less any of the later updates that only remove rows.
func (w *wholeStates) contains(stored map[string]string) bool {
	removed := map[string]bool{}
	for _, call := range slices.Backward(*w) {
		rows := maps.Clone(call.rows)
		maps.DeleteFunc(rows, func(field, _ string) bool { return removed[field] })
		if maps.Equal(rows, stored) {
			return true
		}
		if !slices.ContainsFunc(call.removed, func(one row) bool { return stored[one.field] != "" }) {
			for _, one := range call.removed {
				removed[one.field] = true
			}
		}
	}
	return false
}

func TestClusterIsLoadingOrHasWholeUpdates(t *testing.T) {
	random, owned, stored, ahead := rand.New(rand.NewPCG(1, 1)), newOwnedRows(nil), map[string]string{}, 0
	states := wholeStates{{}}
	for round := range 20_000 {
		owned.next()
		sent, isExecuted := owned.sent, random.IntN(3) > 0
		if isExecuted {
			maps.DeleteFunc(stored, func(string, string) bool { return sent.reset })
			for _, one := range sent.rows {
				if stored[one.field] = one.data; one.isRemoval {
					delete(stored, one.field)
				}
			}
			if sent.isComplete {
				states = wholeStates{{rows: maps.Clone(owned.rows)}}
			} else if !sent.loading {
				ahead++
			}
			if !sent.loading && !states.contains(stored) {
				t.Fatalf("round %d stores a part of an update", round)
			}
		}
		if random.IntN(20) == 0 {
			owned.leave(owned.clear())
			states.add(nil, nil)
		}
		for range random.IntN(3) {
			var update []row
			for _, field := range random.Perm(5)[:1+random.IntN(3)] {
				update = append(update, row{fmt.Sprint(field), fmt.Sprint(round), random.IntN(2) == 0})
			}
			owned.leave(owned.update(update))
			states.add(owned.rows, update)
		}
		if random.IntN(30) == 0 {
			clear(stored)
			owned.lapse()
		}
		switch {
		case !isExecuted:
			owned.finish(ErrFull)
		case random.IntN(4) == 0:
			owned.finish(ErrMaybe)
		default:
			owned.finish(nil)
		}
	}
	want(t, true, ahead > 500, nil)
}

func TestOnlyTheRefusedRowIsDropped(t *testing.T) {
	s, owned := ownScripted(t)
	rows, stored := numberedRows(20, "v"), map[string]string{}
	rows["large"] = "too large"
	updated := startUpdate(t, owned, rows)
	for loading := true; loading; {
		if request := s.expect("OWN"); request.rows()["large"] == "too large" {
			request.fail(StatusTooBig)
		} else {
			maps.Copy(stored, request.rows())
			loading = request.options["loading"] != nil
			request.grant(1)
		}
	}
	want(t, ErrTooBig, nil, errorOf(updated()))
	want(t, ErrTooBig, nil, owned.Err())
	rows["large"] = "-"
	want(t, []any{rows, 20, KeptUp}, []any{stored, owned.Len(), owned.State()}, nil)
}

func TestOversizedUpdateChangesNothing(t *testing.T) {
	_, owned := ownScripted(t)
	ctx, half := patiently(t), strings.Repeat("x", 4<<20)
	for _, err := range []error{errorOf(owned.Update(ctx, numberedRows(10_000, ""), "one more")),
		errorOf(owned.Update(ctx, numberedRows(2, half))), errorOf(owned.Load(ctx, numberedRows(1, half+half)))} {
		want(t, ErrTooBig, nil, err)
		want(t, true, strings.Contains(fmt.Sprint(err), "Load"), nil)
	}
	want(t, []any{0, false}, []any{owned.Len(), owned.content.isDue()}, nil)
}

func TestPendingRemovalsAreBounded(t *testing.T) {
	owned := newOwnedRows(nil)
	owned.next()
	owned.finish(nil)
	for number := range 2 * removalsMax {
		field := fmt.Sprint(number)
		owned.leave(owned.update([]row{{field: field}, {field: field, isRemoval: true}}))
	}
	want(t, []any{0, true}, []any{owned.pending(), owned.next().creates}, nil)
}

func TestClaimStaysWithANameInDoubt(t *testing.T) {
	s := newScript(t)
	var kept *Kept[int]
	claimed := inBackground(t, func(ctx context.Context) (_ bool, err error) {
		kept, err = MapOf[int](s.grid, "m").Claim(ctx, []string{"a", "b", "c", "d"}, 1, TTL(time.Hour))
		return true, err
	})
	var keys []string
	for _, status := range []Status{StatusExists, StatusMaybe, StatusReplaced, StatusOK} {
		request := s.expect("KEEP")
		want(t, []string{"nx", "instance"}, request.has("nx", "instance", "owner"), nil)
		keys = append(keys, request.request.key)
		request.finish(status, int64(7), 1, nil)
	}
	must(claimed())
	want(t, []any{[]string{"a", "b", "b", "c"}, LockFence{"m", "c", 7}}, []any{keys, kept.Fence()}, nil)

	// A new value may have restored a lapsed entry under a new token, so the old token proves nothing.
	set := inBackground(t, func(ctx context.Context) (bool, error) { return true, kept.Set(ctx, 2) })
	request := s.expect("KEEP")
	s.renewNow().fail(StatusReplaced)
	request.grant(8)
	must(set())
	want(t, []any{KeptUp, uint64(8)}, []any{kept.State(), kept.Token()}, nil)
}

func TestOwnersReportUnsupportedRequests(t *testing.T) {
	s, ctx := newScript(t), patiently(t)
	m := MapOf[int](s.grid, "m")
	owned, kept := must(m.Own("k")), must(m.Keep("k", 1, IfFree))
	s.expect("OWN").fail(StatusBadOp)
	s.expect("KEEP").fail(StatusBadOp)
	for _, err := range []error{owned.WaitUp(ctx), kept.WaitUp(ctx)} {
		want(t, ErrServerTooOld, nil, err)
		want(t, true, strings.Contains(fmt.Sprint(err), "zgrid upgrade finish"), nil)
	}
}
