// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"slices"
	"strings"
)

const (
	changesWait = 5000 // Milliseconds for which the server holds a CHANGES when nothing changes
	changesSlot = -2   // A separate queue, so that a CHANGES that has to be retried delays no other request
)

// feed is the position of a watch, and the changes that it has fetched but not yet delivered. It does no I/O.
type feed struct {
	table      string
	options    watchOptions
	cursor     string // Empty until the watch has opened
	inSnapshot bool
	behind     bool // The server knows of changes that have not been fetched
	changes    []fetchedChange
}

// fetchedChange is a change, and the state of the watch once it has been delivered.
type fetchedChange struct {
	fields     []any
	cursor     string
	inSnapshot bool
}

// end returns the cursor after all fetched changes.
func (f *feed) end() string {
	if len(f.changes) == 0 {
		return f.cursor
	}
	return f.changes[len(f.changes)-1].cursor
}

// ready reports whether a change can be delivered. A snapshot can end with an empty reply, so an entry is kept back
// until it is known whether another one follows. Otherwise InSnapshot could promise an entry that never comes.
func (f *feed) ready() bool {
	return len(f.changes) > 1 || len(f.changes) == 1 && !f.changes[0].inSnapshot
}

// request returns the next CHANGES. The first one opens the watch or validates its cursor, and does not wait.
func (f *feed) request() *request {
	return f.requestWithWait(changesWait)
}

// requestWithWait is like request, with the number of milliseconds for which the server may wait for a change.
func (f *feed) requestWithWait(wait int64, flags ...pair) *request {
	key, cursor, options := any(nil), any(f.end()), append([]pair{{"checkpoints", true}}, flags...)
	if f.cursor == "" {
		key, cursor, wait = f.options.key, nil, 0
		if f.options.prefix {
			options = append(options, pair{"prefix", true})
		}
		if f.options.cursor != "" {
			cursor = f.options.cursor
		} else if f.options.snapshot {
			options = append(options, pair{"snapshot", true})
		}
	}
	r, _ := newRequest(read, -1, "CHANGES", f.table, key, cursor, append(options, pair{"wait", wait}))
	r.wait = wait
	return r
}

// release returns the CHANGES that closes the watch, which the server would otherwise report as hung.
func (f *feed) release() *request {
	r, _ := newRequest(read, -1, "CHANGES", f.table, nil, f.cursor, []pair{{"release", true}})
	return r
}

// accept takes the reply to a CHANGES.
func (f *feed) accept(r *request) error {
	if err := check(r, "CHANGES", f.table, ""); err != nil {
		return err
	}
	parts, _ := r.value.([]any)
	parts = slices.Concat(parts, make([]any, 3))
	changes, _ := parts[1].([]any)
	flags, _ := parts[2].(map[string]any)
	if textOf(parts[0]) == "" || slices.ContainsFunc(changes, isTruncatedChange) {
		return invalid("CHANGES", f.table, "", "malformed reply")
	}
	if f.cursor == "" {
		f.cursor = f.options.cursor
	}
	cursor, inSnapshot := textOf(parts[0]), flags["snapshot"] == true
	f.inSnapshot, f.behind = f.inSnapshot || inSnapshot || flags["completes"] == true, flags["more"] == true
	var marked strings.Builder // The cursors share its memory
	marked.WriteString(f.end())
	for _, change := range changes {
		fields := change.([]any)
		if len(fields) > 6 && fields[6] != nil {
			marked.Reset()
			marked.WriteString(textOf(fields[6]))
		} else {
			marked.WriteString(textOf(fields[5]))
		}
		f.changes = append(f.changes, fetchedChange{fields, marked.String(), f.inSnapshot})
	}
	if last := len(f.changes) - 1; last >= 0 {
		f.changes[last].cursor, f.changes[last].inSnapshot = cursor, inSnapshot
	} else {
		f.cursor, f.inSnapshot = cursor, inSnapshot
	}
	return nil
}

func isTruncatedChange(change any) bool {
	fields, _ := change.([]any)
	return len(fields) < 6
}

// take returns the fields of the next change and moves the cursor past it. It returns nil if none has been fetched.
func (f *feed) take() []any {
	if len(f.changes) == 0 {
		return nil
	}
	change := f.changes[0]
	f.changes[0], f.changes = fetchedChange{}, f.changes[1:]
	f.cursor, f.inSnapshot = change.cursor, change.inSnapshot
	return change.fields
}
