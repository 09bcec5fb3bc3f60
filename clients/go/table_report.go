// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"fmt"
	"log"
)

// tableReporter turns commits that have been applied into differences, and passes those to the program's callbacks.
type tableReporter[V any] struct {
	table    *Table[V]
	life     context.Context
	onChange func(TableChange[V])
	onCommit func([]TableChange[V])
	changes  []TableChange[V] // Queued for the callbacks
	given    int              // How many of those onChange has been called for
	running  callbackKind
}

type callbackKind uint8

const (
	noCallback callbackKind = iota
	changeCallback
	wholeCommitCallback
)

func (r *tableReporter[V]) hasCallback() bool { return r.onChange != nil || r.onCommit != nil }

// reportCommit queues the differences that a commit has made. The caller must then deliver them.
func (r *tableReporter[V]) reportCommit(edits []tableEdit[V]) {
	for at := range edits {
		switch edit := &edits[at]; edit.kind {
		case editEntry:
			r.compareEntries(edit.key, edit.old, edit.entry, edit.decoded)
		case editRow:
			r.compareValues(TableChange[V]{Key: edit.key, Field: edit.field, IsRow: true}, edit.old.value, edit.entry.value, edit.decoded)
		case editFlags:
			r.compareFlags(edit.key, edit.oldFlags, edit.flags)
		}
	}
}

// reportSnapshot queues the differences between the previous contents and a new snapshot as one commit.
func (r *tableReporter[V]) reportSnapshot(old, current *tableContents) {
	if !r.hasCallback() { // Only errors are logged
		old = &tableContents{values: valueSet{unreadable: old.values.unreadable}, hashes: old.hashes}
		current = &tableContents{values: valueSet{unreadable: current.values.unreadable}, hashes: current.hashes}
	}
	reportIfRemoved := func(key string) {
		if current.find(key) == (tableEntry{}) {
			r.compareEntries(key, old.find(key), tableEntry{}, nil)
		}
	}
	for key := range old.values.readable {
		reportIfRemoved(key)
	}
	for key := range old.hashes {
		reportIfRemoved(key)
	}
	for key, value := range current.values.all() {
		r.compareEntries(key, old.find(key), tableEntry{value: value}, nil)
	}
	for key, hash := range current.hashes {
		r.compareEntries(key, old.find(key), tableEntry{hash: hash}, nil)
	}
}

func (r *tableReporter[V]) compareEntries(key string, old, current tableEntry, decoded *V) {
	switch {
	case current.hash != nil && old.hash != nil:
		r.compareRows(key, &old.hash.rows, &current.hash.rows)
		r.compareFlags(key, old.hash.flags, current.hash.flags)
	case current.hash != nil:
		r.addHash(key)
		r.compareRows(key, &valueSet{}, &current.hash.rows)
	case old.hash != nil && current.value.kind != valueReadable:
		r.add(TableChange[V]{Key: key, Deleted: true, Rows: &TableRows[V]{view: &r.table.live, removed: old.hash}},
			current.value, nil)
	default:
		r.compareValues(TableChange[V]{Key: key}, old.value, current.value, decoded)
	}
}

func (r *tableReporter[V]) compareRows(key string, old, current *valueSet) {
	change := TableChange[V]{Key: key, IsRow: true}
	if !r.hasCallback() {
		current = &valueSet{unreadable: current.unreadable} // Only errors are logged
	} else {
		for field, data := range old.readable {
			if change.Field = field; current.find(field).kind == valueAbsent {
				r.compareValues(change, tableValue{data, valueReadable}, tableValue{}, nil)
			}
		}
	}
	for field, value := range current.all() {
		change.Field = field
		r.compareValues(change, old.find(field), value, nil)
	}
}

func (r *tableReporter[V]) compareFlags(key string, old, current hashFlags) {
	if old != current {
		r.addHash(key)
	}
}

func (r *tableReporter[V]) compareValues(change TableChange[V], old, current tableValue, decoded *V) {
	change.Deleted = old.kind == valueReadable && current.kind != valueReadable
	if change.Deleted || old != current && current.kind != valueAbsent {
		r.add(change, current, decoded)
	}
}

func (r *tableReporter[V]) addHash(key string) {
	r.add(TableChange[V]{Key: key, Rows: &TableRows[V]{view: &r.table.live, key: key}}, tableValue{}, nil)
}

// add completes a change with its value or its error, and queues it for the callbacks.
func (r *tableReporter[V]) add(change TableChange[V], value tableValue, decoded *V) {
	switch {
	case r.life.Err() != nil || value.kind == valueReadable && !r.hasCallback():
		return
	case decoded != nil:
		change.Value = *decoded
	case value.kind == valueCollection:
		change.Err = fmt.Errorf("zgrid: %w: it is a %s", ErrCodec, value.data)
	case value.kind != valueAbsent:
		change.Value, change.Err = r.table.codec.decode(value.data)
	}
	if change.Err != nil && change.IsRow {
		change.Err = fmt.Errorf("%w (field %.100q of key %.100q in %s)", change.Err, change.Field, change.Key, r.table.source)
	} else if change.Err != nil {
		change.Err = fmt.Errorf("%w (key %.100q in %s)", change.Err, change.Key, r.table.source)
	}
	if !r.hasCallback() {
		if change.Err != nil {
			log.Print(change.Err)
		}
		return
	}
	// Only OnCommit needs all changes of a commit in memory together.
	if r.changes = append(r.changes, change); r.onCommit == nil && len(r.changes) >= recycleMax/2 {
		r.guard(r.deliver)
	}
}

// guard runs work that calls deliver. If a callback panics or ends its goroutine, the work is run again, and must continue
// where it has stopped. Each run needs a goroutine, so the work should cover many commits.
func (r *tableReporter[V]) guard(work func()) {
	if !r.hasCallback() {
		work()
		return
	}
	for cause := runCallback(work); cause != nil; cause = runCallback(work) {
		switch r.running {
		case changeCallback:
			log.Printf("zgrid: the Follow callback panicked for the key %.100q: %v", r.changes[r.given-1].Key, cause)
		case wholeCommitCallback:
			log.Printf("zgrid: the OnCommit callback panicked: %v", cause)
		default:
			panic(cause)
		}
		r.running = noCallback
	}
}

// deliver makes the remaining calls of onChange for the queued changes, and then calls onCommit. It must run under guard.
func (r *tableReporter[V]) deliver() {
	for r.onChange != nil && r.given < len(r.changes) && r.life.Err() == nil {
		r.running, r.given = changeCallback, r.given+1
		r.onChange(r.changes[r.given-1])
	}
	changes := r.changes
	if r.given = 0; r.onCommit == nil {
		r.changes = recycle(changes)
	} else if r.changes = nil; len(changes) > 0 && r.life.Err() == nil { // The program may keep the slice
		r.running = wholeCommitCallback
		r.onCommit(changes)
	}
	r.running = noCallback
}
