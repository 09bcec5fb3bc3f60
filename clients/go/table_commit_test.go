// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func putOf(key string, value any) []any { return []any{"put", bin(key), value, 1, -1, ""} }
func expiryOf(key string) []any         { return []any{"expire", bin(key), nil, 1, -1, ""} }

// rowsOf returns a change of rows. The flags are separated by spaces.
func rowsOf(key, flags string, rows ...any) []any {
	value := map[string]any{"rows": rows}
	for _, flag := range []string{"reset", "owned", "loading"} {
		value[flag] = strings.Contains(flags, flag)
	}
	return []any{"rows", bin(key), value, 1, -1, ""}
}

// endsAt returns the information of a reply that does not confirm the table.
func endsAt(ends ...any) map[string]any { return map[string]any{"ends": ends, "more": true} }

func describe(change TableChange[int]) string {
	text := change.Key
	if change.IsRow {
		text += "." + change.Field
	}
	switch {
	case change.Rows != nil && change.Deleted:
		text += fmt.Sprint(" deleted with ", change.Rows.Len())
	case change.Rows != nil:
		text += fmt.Sprint(" loading=", change.Rows.Loading())
	case change.Deleted:
		text += " deleted"
	case change.Err == nil:
		text += fmt.Sprint("=", change.Value)
	}
	if errors.Is(change.Err, ErrCodec) {
		text += " unreadable"
	}
	return text
}

// followCommits returns a table, and a function that waits for its next commit and returns the sorted changes.
func followCommits(t *testing.T, m *Map[int], options ...FollowOption) (*Table[int], func() string) {
	commits := make(chan string, 100)
	table := must(m.Follow("", nil, append(options, OnCommit(func(changes []TableChange[int]) {
		var texts []string
		for _, change := range changes {
			texts = append(texts, describe(change))
		}
		slices.Sort(texts)
		commits <- strings.Join(texts, ", ")
	}))...))
	return table, func() string { t.Helper(); return receive(t, commits) }
}

func rowsIn[V any](table *Table[V], key string) map[string]V {
	if rows, found := table.Rows(key); found {
		return maps.Collect(rows.All())
	}
	return nil
}

func TestCommitSpansReplies(t *testing.T) {
	s := newScript(t)
	table, next := followCommits(t, MapOf[int](s.grid, "m"))
	opening := s.expect("CHANGES")
	want(t, []string{"commits", "snapshot"}, opening.has("commits", "rows", "snapshot"), nil)
	opening.changes(map[string]any{"snapshot": true, "ends": []any{}}, putOf("a", "1"))
	rest := s.expect("CHANGES")
	want(t, 0, table.Len(), nil)
	rest.changes(endsAt(1), putOf("b", 2))
	want(t, "a=1, b=2", next(), nil)

	s.expect("CHANGES").changes(endsAt(1, 2), putOf("a", "3"), putOf("a", "3"), putOf("b", "4"))
	want(t, "a=3", next(), nil)
	s.expect("CHANGES").fail(StatusUnavailable)
	s.expect("CHANGES").changes(endsAt(), expiryOf("a"), putOf("b", "5"))
	rest = s.expect("CHANGES")
	want(t, map[string]int{"a": 3, "b": 2}, maps.Collect(table.All()), nil)
	rest.changes(endsAt(0), putOf("lost", "6"))
	want(t, "a deleted, b=4, b=5", next(), nil)

	s.expect("CHANGES").fail(StatusCursorExpired)
	s.expect("CHANGES").changes(endsAt(2), putOf("b", "5"), putOf("c", "7"))
	want(t, "c=7", next(), nil)
	s.expect("CHANGES").changes(map[string]any{"ends": []any{2}}, putOf("b", "8"), putOf("c", "9"))
	want(t, "b=8, c=9", next(), nil)
}

func TestSnapshotIsFetchedAheadAndItsEndSyncsTheTable(t *testing.T) {
	s, decoding, proceed := newScript(t), make(chan int, 1), make(chan struct{})
	table := must(MapOf[int](s.grid, "m", With(gatedCodec{decoding, proceed})).Follow("", nil))
	s.expect("CHANGES").changes(map[string]any{"snapshot": true, "more": true, "ends": []any{}}, putOf("a", "1"))
	receive(t, decoding)
	rest := s.expect("CHANGES")
	close(proceed)
	rest.changes(map[string]any{"reachable": true, "ends": []any{1}}, expiryOf("b"))
	s.expect("CHANGES")
	want(t, []any{false, 1}, []any{table.Stale(), table.Len()}, nil)
}

func TestSnapshotReplyOfSeveralBatchesIsOneCommit(t *testing.T) {
	s := newScript(t)
	table, next := followCommits(t, MapOf[int](s.grid, "m"), Rows)
	changes, expected := []any{rowsOf("h", "reset", "a", "1")}, map[string]int{}
	for number := range 2*snapshotBatch + 1 {
		changes, expected[fmt.Sprint(number)] = append(changes, putOf(fmt.Sprint(number), number)), number
	}
	changes = append(changes, rowsOf("h", "", "b", "2"))
	s.expect("CHANGES").changes(endsAt(len(changes)), changes...)
	want(t, len(expected)+3, len(strings.Split(next(), ", ")), nil) // The hash and its two rows are reported too
	want(t, expected, maps.Collect(table.All()), nil)
	want(t, map[string]int{"a": 1, "b": 2}, rowsIn(table, "h"), nil)
}

// gatedCodec announces each value that it decodes, and waits for permission.
type gatedCodec struct {
	decoding chan<- int
	proceed  <-chan struct{}
}

func (gatedCodec) Name() string                { return "gated" }
func (gatedCodec) Marshal(any) ([]byte, error) { return nil, errors.ErrUnsupported }

func (c gatedCodec) Unmarshal(data []byte, _ any) error {
	c.decoding <- len(data)
	<-c.proceed
	return nil
}

func TestCommitsGoOnAfterACallbackEndsItsGoroutine(t *testing.T) {
	s, seen := newScript(t), make(chan string, 10)
	must(MapOf[int](s.grid, "m").Follow("", func(change TableChange[int]) {
		seen <- change.Key
		runtime.Goexit()
	}, OnCommit(func([]TableChange[int]) {
		seen <- "|"
		runtime.Goexit()
	})))
	s.expect("CHANGES").changes(endsAt(0, 2, 3), putOf("a", "1"), putOf("b", "2"), putOf("c", "3"))
	s.expect("CHANGES")
	want(t, "ab|c|", receive(t, seen)+receive(t, seen)+receive(t, seen)+receive(t, seen)+receive(t, seen), nil)
	want(t, 0, len(seen), nil)
}

func TestOnChangeSeesTheWholeCommit(t *testing.T) {
	s, seen := newScript(t), make(chan int, 10)
	var table *Table[int]
	table = must(MapOf[int](s.grid, "m").Follow("", func(change TableChange[int]) {
		seen <- table.Len()
		panic("this test expects it")
	}, OnCommit(func(changes []TableChange[int]) { seen <- -len(changes) })))
	s.expect("CHANGES").changes(endsAt(0, 2), putOf("a", "1"), putOf("b", "2"))
	want(t, []int{2, 2, -2}, []int{receive(t, seen), receive(t, seen), receive(t, seen)}, nil)
	want(t, ErrRefused, nil, errorOf(MapOf[int](s.grid, "m").Follow("", nil, OnCommit(func([]TableChange[string]) {}))))
}

func TestRowsReportOnlyDifferences(t *testing.T) {
	s := newScript(t)
	table, next := followCommits(t, MapOf[int](s.grid, "m"), Rows, MaxEntries(3))
	commit := func(changes ...any) string {
		s.expect("CHANGES").changes(endsAt(len(changes)), changes...)
		return next()
	}
	want(t, "empty loading=false, h loading=false, h.=1, h.b=2, h.c=3", commit(rowsOf("empty", "reset owned"),
		rowsOf("h", "reset", "", "1", "b", "2"), rowsOf("h", "", "c", "3")), nil)
	empty, _ := table.Rows("empty")
	want(t, []any{true, 0, 2}, []any{empty.Owned(), table.Len(), len(maps.Collect(table.Hashes()))}, nil)
	want(t, "h. deleted, h.b deleted unreadable, h.d=4", commit(rowsOf("h", "", "", nil, "b", "x", "c", "3", "d", "4", "none", nil)), nil)
	want(t, "h loading=true", commit(rowsOf("h", "loading")), nil)

	s.expect("CHANGES").changes(endsAt(), rowsOf("h", "reset", "b", "x", "c", "3"))
	s.expect("CHANGES")
	want(t, map[string]int{"c": 3, "d": 4}, rowsIn(table, "h"), nil)
	want(t, "h loading=false, h.d deleted, h.e=5", commit(rowsOf("h", "", "e", "5")), nil)
	want(t, "h deleted with 2, h loading=false, h.f=6", commit(expiryOf("h"), rowsOf("h", "", "f", "6")), nil)
	want(t, "h=7", commit(putOf("h", "7")), nil)
	want(t, "g loading=false, h loading=false, h.a=1", commit(rowsOf("h", "", "a", "1"), rowsOf("g", "")), nil)

	s.expect("CHANGES").fail(StatusCursorExpired)
	want(t, "empty deleted with 0, g deleted with 0 unreadable, h.b=2",
		commit(rowsOf("h", "reset", "a", "1", "b", "2"), []any{"collection", "g", "list", 1, -1, ""}), nil)
	want(t, false, empty.Owned(), nil)
}

func TestCommitBeyondLimitIsUndone(t *testing.T) {
	s := newScript(t)
	table, next := followCommits(t, MapOf[int](s.grid, "m"), Rows, MaxBytes(10))
	snapshot := []any{putOf("a", "1"), rowsOf("h", "reset", "f", "2")}
	for _, overflow := range []map[string]any{endsAt(3), endsAt()} {
		opening := s.expect("CHANGES")
		want(t, true, opening.options["snapshot"], nil)
		opening.changes(endsAt(2), snapshot...)
		s.expect("CHANGES").changes(overflow, expiryOf("a"), rowsOf("h", "loading", "f", nil, "g", "123456789"), putOf("b", "3"))
	}
	want(t, "a=1, h loading=false, h.f=2", next(), nil)
	s.expect("CHANGES").changes(endsAt(1), rowsOf("h", "reset", "g", "123456789"))
	receive(t, table.Done())
	want(t, ErrTableFull, nil, table.Err())
	rows, _ := table.Rows("h")
	want(t, []any{map[string]int{"a": 1}, map[string]int{"f": 2}, false, int64(3)},
		[]any{maps.Collect(table.All()), rowsIn(table, "h"), rows.Loading(), table.contents.hashBytes}, nil)
}

func TestSyncNeedsALaterRequest(t *testing.T) {
	s, ctx, confirms := newScript(t), patiently(t), map[string]any{"ends": []any{}}
	table, results := must(MapOf[int](s.grid, "m").Follow("", nil)), make(chan error, 2)
	startSync := func() {
		before := table.syncsWanted.Load()
		go func() { results <- table.Sync(ctx) }()
		eventually(t, func() bool { return table.syncsWanted.Load() > before })
	}
	s.expect("CHANGES").changes(endsAt(0))
	s.expect("CHANGES").changes(confirms)
	want(t, true, numberOf(s.expect("CHANGES").options["wait"]) > 0, nil)
	startSync()
	eventually(t, func() bool { return s.expect("CHANGES").options["sync"] != nil })
	first := s.expect("CHANGES")
	startSync()
	first.changes(endsAt(1), putOf("a", "1"))
	second := s.expect("CHANGES")
	want(t, []any{first.options["sync"], int64(0), 0}, []any{second.options["sync"], second.options["wait"], len(results)}, nil)
	second.changes(map[string]any{"ends": []any{1}, "reachable": true}, putOf("b", "2"))
	want(t, nil, nil, receive(t, results))
	third := s.expect("CHANGES")
	want(t, []any{2, 0, true}, []any{table.Len(), len(results), third.options["sync"] != first.options["sync"]}, nil)
	third.changes(confirms)
	want(t, nil, nil, receive(t, results))

	want(t, context.DeadlineExceeded, nil, table.Sync(briefly(t)))
	table.Close()
	want(t, ErrClosed, nil, table.Sync(ctx))
}

// readReply does what a follower does with a reply, and returns the first error.
func readReply(value rawValue, commit *tableCommit[string], contents *tableContents) error {
	reply, err := parseTableReply(value)
	for count := reply.count; err == nil && count > 0; count-- {
		var change replyChange
		if change, err = reply.nextChange(); err == nil {
			commit.add(contents, change)
		}
	}
	defer commit.reset()
	return errors.Join(err, commit.apply(contents, tableLimits{1 << 30, 1 << 30}))
}

func verbatimCommit() *tableCommit[string] {
	return &tableCommit[string]{codec: localCodecOf(MapOf[string](&Grid{codec: auto}, "m"))}
}

func TestMalformedRepliesAreRejected(t *testing.T) {
	encode := func(info any, changes ...any) rawValue { return must(appendAny(nil, []any{"cursor", changes, info})) }
	whole := encode(endsAt(2), rowsOf("h", "reset", "f", "1", "g", nil), putOf("k", 1<<40))
	bad := []rawValue{encode(endsAt(2), putOf("k", "v")), encode(endsAt(1, 0), putOf("k", "v")), encode(nil, []any{"put", "k"}),
		encode(nil, rowsOf("h", "", "f")), encode(nil, []any{"rows", "h", "text", 1, -1, ""}), encode(7)}
	for size := range whole {
		bad = append(bad, whole[:size])
	}
	for _, value := range bad {
		want(t, ErrRefused, nil, readReply(value, verbatimCommit(), &tableContents{}))
	}
	want(t, nil, nil, readReply(whole, verbatimCommit(), &tableContents{}))
}

func TestRowsAllocateLittle(t *testing.T) {
	const count = 1000
	var elements []any
	var rows []row
	for number := range count {
		elements, rows = append(elements, fmt.Sprint("row", number), "value"), append(rows, row{field: fmt.Sprint(number), data: "value"})
	}
	value := rawValue(must(appendAny(nil, []any{"cursor", []any{rowsOf("h", "", elements...)}, endsAt(1)})))
	commit, contents, owned := verbatimCommit(), &tableContents{}, newOwnedRows(nil)
	followed := testing.AllocsPerRun(5, func() { readReply(value, commit, contents) })
	sent := testing.AllocsPerRun(5, func() {
		owned.update(rows)
		must(newRequest(write, 0, "OWN", "m", bin("h"), owned.next().value))
		owned.finish(nil)
	})
	if followed > 1.1*count || sent > 0.1*count {
		t.Errorf("%d rows took %v allocations in a follower, and %v in an owner", count, followed, sent)
	}
}
