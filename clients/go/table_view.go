// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"iter"
	"maps"
	"slices"
	"sync/atomic"
)

// TableView reads one state of a table, for the duration of a call of Table.View. Afterwards it reads the current state.
type TableView[V any] struct {
	table    *Table[V]
	isPinned atomic.Bool // View holds the table's lock
}

// View calls fn with one state of the table, so that several reads see each transaction either completely or not at all.
// It copies nothing, and the table is not updated until fn returns. So fn should be brief, and must read only through the
// view: a method of the table itself could deadlock.
func (t *Table[V]) View(fn func(view *TableView[V])) {
	view := &TableView[V]{table: t}
	t.mutex.RLock()
	defer t.mutex.RUnlock()
	view.isPinned.Store(true)
	defer view.isPinned.Store(false)
	fn(view)
}

// read calls fn with the contents, which do not change meanwhile.
func (v *TableView[V]) read(fn func(contents *tableContents)) {
	if !v.isPinned.Load() {
		v.table.mutex.RLock()
		defer v.table.mutex.RUnlock()
	}
	fn(v.table.contents)
}

// stable returns values that stay the same after the call of read.
func (v *TableView[V]) stable(values map[string]string) map[string]string {
	if v.isPinned.Load() {
		return values
	}
	return maps.Clone(values)
}

// Get is like Table.Get.
func (v *TableView[V]) Get(key string) (value V, found bool) {
	var data string
	v.read(func(contents *tableContents) { data, found = contents.values.readable[key] })
	return v.table.codec.find(data, found)
}

// Len is like Table.Len.
func (v *TableView[V]) Len() (count int) {
	v.read(func(contents *tableContents) { count = len(contents.values.readable) })
	return count
}

// All is like Table.All.
func (v *TableView[V]) All() iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		var values map[string]string
		v.read(func(contents *tableContents) { values = v.stable(contents.values.readable) })
		v.table.codec.each(values, yield)
	}
}

// Rows is like Table.Rows, but the result reads the view's state.
func (v *TableView[V]) Rows(key string) (rows TableRows[V], found bool) {
	v.read(func(contents *tableContents) { found = contents.hashes[key] != nil })
	return TableRows[V]{view: v, key: key}, found
}

// Hashes is like Table.Hashes, but the results read the view's state.
func (v *TableView[V]) Hashes() iter.Seq2[string, TableRows[V]] {
	return func(yield func(string, TableRows[V]) bool) {
		var keys []string
		v.read(func(contents *tableContents) {
			keys = slices.AppendSeq(make([]string, 0, len(contents.hashes)), maps.Keys(contents.hashes))
		})
		for _, key := range keys {
			if !yield(key, TableRows[V]{view: v, key: key}) {
				return
			}
		}
	}
}

// TableRows reads the rows of a hash in a followed table. Each call reads what the key holds at that moment, and finds no
// rows if that is not a hash. Goroutines may share it.
type TableRows[V any] struct {
	view    *TableView[V]
	key     string
	removed *tableHash // The last state of a hash that has left the table. It is read in place of the key
}

func (r TableRows[V]) read(fn func(hash *tableHash)) {
	if r.removed != nil {
		fn(r.removed)
		return
	}
	r.view.read(func(contents *tableContents) {
		if hash := contents.hashes[r.key]; hash != nil {
			fn(hash)
		}
	})
}

// Get returns the value of a row, and whether the hash has it.
func (r TableRows[V]) Get(field string) (value V, found bool) {
	var data string
	r.read(func(hash *tableHash) { data, found = hash.rows.readable[field] })
	return r.view.table.codec.find(data, found)
}

// Len returns the number of rows.
func (r TableRows[V]) Len() (count int) {
	r.read(func(hash *tableHash) { count = len(hash.rows.readable) })
	return count
}

// All yields the rows that the hash has when the loop starts, in no particular order.
func (r TableRows[V]) All() iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		var rows map[string]string
		r.read(func(hash *tableHash) { rows = r.view.stable(hash.rows.readable) })
		r.view.table.codec.each(rows, yield)
	}
}

// Owned reports whether the hash is an owned table.
func (r TableRows[V]) Owned() (owned bool) {
	r.read(func(hash *tableHash) { owned = hash.flags.owned })
	return owned
}

// Loading reports whether the owner is loading rows in pieces. They all appear in one commit when it has finished.
func (r TableRows[V]) Loading() (loading bool) {
	r.read(func(hash *tableHash) { loading = hash.flags.loading })
	return loading
}
