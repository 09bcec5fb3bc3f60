// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"slices"
	"strings"
	"testing"
)

// Each word is a turn: p is a PUT, t is a transaction, and g and c are a GET and a commit that are optimistic.
func TestEachTurnWaitsForThePreviousOne(t *testing.T) {
	m := newMachine(nil, 1000)
	var turns [][]*request
	for _, word := range strings.Fields("cgc pg c t t cg p") {
		var turn []*request
		for _, letter := range word {
			r := &request{table: "m", key: "k"}
			if letter == 't' || letter == 'c' {
				r = &request{slot: -1, named: []nearKey{{"m", "k"}}}
			}
			r.optimistic = letter == 'g' || letter == 'c'
			m.ask(r, 0)
			turn = append(turn, r)
		}
		turns = append(turns, turn)
	}
	isHeld := func(r *request) bool { return r.state == held }
	for at, turn := range turns {
		for _, r := range slices.Backward(turn) {
			if slices.ContainsFunc(turn, isHeld) {
				t.Fatalf("turn %d is still held", at)
			}
			if early := slices.DeleteFunc(slices.Concat(turns[at+1:]...), isHeld); len(early) > 0 {
				t.Fatalf("request %d was sent during turn %d", early[0].id, at)
			}
			m.finish(r, StatusOK, nil, 0, nil)
		}
	}
	if len(m.chains) > 0 {
		t.Fatal("a chain has outlived its requests")
	}
}
