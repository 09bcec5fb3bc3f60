// SPDX-License-Identifier: MPL-2.0

package zgrid

import "slices"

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
	changes    []any
	marked     string // The cursor that was sent, followed by the marks of all changes
	nextCursor string // The cursor and the snapshot state that apply once all changes are delivered
	nextIn     bool
}

// request returns the next CHANGES. The first one opens the watch or validates its cursor, and does not wait.
func (f *feed) request() *request {
	key, cursor, wait, options := any(nil), any(f.cursor), int64(changesWait), []pair{}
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
		return &Error{Op: "CHANGES", Map: f.table, Status: StatusMalformed, kind: ErrRefused, Detail: "malformed reply"}
	}
	if f.cursor == "" {
		f.cursor = f.options.cursor
	}
	marked := []byte(f.cursor)
	for _, change := range changes {
		marked = append(marked, textOf(change.([]any)[5])...)
	}
	f.changes, f.marked, f.behind = changes, string(marked), flags["more"] == true
	f.nextCursor, f.nextIn = textOf(parts[0]), flags["snapshot"] == true
	f.inSnapshot = f.inSnapshot || f.nextIn
	f.settle()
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
	fields := f.changes[0].([]any)
	f.changes[0], f.changes = nil, f.changes[1:]
	f.cursor = f.marked[:len(f.cursor)+len(textOf(fields[5]))]
	f.settle()
	return fields
}

func (f *feed) settle() {
	if len(f.changes) == 0 {
		f.cursor, f.inSnapshot = f.nextCursor, f.nextIn
	}
}
