// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func putsOf(size int) func(int) (*request, error) {
	value := make([]byte, size)
	return func(int) (*request, error) { return newRequest(write, 1, "PUT", "m", bin("k"), value) }
}

func TestPartsAreLimitedByCountAndBytes(t *testing.T) {
	for size, length := range map[int]int{1: bulkPart, bulkPartBytes / 16: 16, 2 * bulkPartBytes: 1} {
		want(t, length, len(must(nextPart(5, 3*bulkPart, putsOf(size)))), nil)
	}
	want(t, 2, len(must(nextPart(5, 7, putsOf(1)))), nil)
}

func TestEachReplyRestartsTheTimeoutOfAPart(t *testing.T) {
	m, part := newMachine([]string{"tcp://a:1"}, 5000), must(nextPart(0, 2, putsOf(1)))
	for _, r := range part {
		m.ask(r, 0)
	}
	m.tick(4000)
	m.finish(part[0], StatusOK, nil, 0, nil)
	m.tick(8999)
	want(t, 1, len(m.finished), nil)
	m.tick(9000)
	want(t, 2, len(m.finished), nil)
}

func TestBulkCallsInSeveralParts(t *testing.T) {
	ctx, m := patiently(t), MapOf[any](connect(t, "?timeout=60"), "go parts")
	rows, keys := map[string]any{"invalid": make(chan int)}, []string{}
	for number := range 40 {
		keys = append(keys, fmt.Sprint(number))
		rows[keys[number]] = map[string]any{keys[number]: strings.Repeat("x", bulkPartBytes/32)}
	}
	want(t, ErrCodec, nil, m.SetMany(ctx, rows))
	want(t, int64(0), must(m.Size(ctx)), nil)
	delete(rows, "invalid")
	want(t, nil, nil, m.SetMany(ctx, rows))
	want(t, rows, must(m.GetMany(ctx, keys...)), nil)

	// The first key is too long, and the stored keys are in the second part.
	tooLong, missing := []string{strings.Repeat("k", 100000)}, slices.Repeat([]string{"none"}, bulkPart)
	_, err := m.DeleteMany(ctx, slices.Concat(tooLong, missing, keys)...)
	want(t, true, err != nil, nil)
	want(t, int64(0), must(m.Size(ctx)), nil)
}
