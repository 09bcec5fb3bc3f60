// SPDX-License-Identifier: MPL-2.0

package zgrid

const recycleMax = 4096 // A buffer for more elements is not kept for its next use

type editKind uint8

const (
	editEntry editKind = iota
	editRow
	editFlags
)

// tableEdit is one step of a commit. Once applied, it also has the previous state, to undo it or to report the difference.
type tableEdit[V any] struct {
	kind            editKind
	flags, oldFlags hashFlags
	key, field      string
	entry, old      tableEntry // For a row or flags, entry.hash is the hash that changes
	decoded         *V         // The new value, if checking it has decoded it
}

// tableCommit collects the changes of a commit, which may span replies, without touching the table. A hash that the
// commit replaces is built here, so the table is locked only briefly even for a million rows.
type tableCommit[V any] struct {
	codec    localCodec[V]
	edits    []tableEdit[V]
	replaced map[string]*tableHash // The keys that the commit has replaced, each with its new hash or nil
	bytes    int64
}

// check finds out whether the codec can read a value.
func (c *tableCommit[V]) check(data string) (tableValue, *V) {
	if c.codec.isVerbatim {
		return tableValue{data, valueReadable}, nil
	}
	decoded, err := c.codec.decode(data)
	if err != nil {
		return tableValue{data, valueUndecodable}, nil
	}
	return tableValue{data, valueReadable}, &decoded
}

// add takes one change of a reply. The contents are those to which the commit will be applied.
func (c *tableCommit[V]) add(contents *tableContents, change replyChange) {
	edit := tableEdit[V]{key: change.key}
	c.bytes += int64(1 + len(change.key) + len(change.data))
	switch change.kind {
	case changeRows:
		c.addRows(contents, change)
		return
	case ChangePut:
		edit.entry.value, edit.decoded = c.check(change.data)
	case ChangeCollection:
		edit.entry.value = tableValue{change.data, valueCollection}
	}
	if contents.hashes[change.key] != nil || c.replaced[change.key] != nil {
		put(&c.replaced, change.key, nil)
	}
	c.edits = append(c.edits, edit)
}

func (c *tableCommit[V]) addRows(contents *tableContents, change replyChange) {
	hash, isHidden := c.replaced[change.key]
	if !isHidden {
		hash = contents.hashes[change.key]
	}
	if change.reset || hash == nil {
		hash, isHidden = &tableHash{}, true
		put(&c.replaced, change.key, hash)
		c.edits = append(c.edits, tableEdit[V]{key: change.key, entry: tableEntry{hash: hash}})
	}
	for change.rowCount > 0 {
		next := change.nextRow()
		edit := tableEdit[V]{kind: editRow, key: change.key, field: next.field, entry: tableEntry{hash: hash}}
		if !next.isRemoval {
			edit.entry.value, edit.decoded = c.check(next.data)
		}
		if c.bytes += int64(next.size()); isHidden {
			hash.rows.exchange(next.field, edit.entry.value)
		} else {
			c.edits = append(c.edits, edit)
		}
	}
	if isHidden {
		hash.flags = change.flags
	} else {
		c.edits = append(c.edits, tableEdit[V]{kind: editFlags, key: change.key, flags: change.flags, entry: tableEntry{hash: hash}})
	}
}

// apply makes all of the changes, or none if the result would exceed a limit.
func (c *tableCommit[V]) apply(contents *tableContents, limits tableLimits) error {
	for at := range c.edits {
		edit := &c.edits[at]
		edit.old, edit.oldFlags = edit.exchange(contents, edit.entry, edit.flags)
	}
	err := limits.check(contents)
	for at := len(c.edits) - 1; err != nil && at >= 0; at-- {
		edit := &c.edits[at]
		edit.exchange(contents, edit.old, edit.oldFlags)
	}
	return err
}

// exchange writes a state to the place that the edit is about, and returns the previous one.
func (e *tableEdit[V]) exchange(contents *tableContents, entry tableEntry, flags hashFlags) (old tableEntry, oldFlags hashFlags) {
	switch hash := e.entry.hash; e.kind {
	case editEntry:
		old = contents.exchange(e.key, entry)
	case editRow:
		old.value = contents.exchangeRow(hash, e.field, entry.value)
	case editFlags:
		oldFlags, hash.flags = hash.flags, flags
	}
	return old, oldFlags
}

// reset prepares for the next commit.
func (c *tableCommit[V]) reset() {
	c.edits, c.replaced, c.bytes = recycle(c.edits), nil, 0
}

// recycle empties a buffer for its next use.
func recycle[T any](buffer []T) []T {
	if cap(buffer) > recycleMax {
		return nil
	}
	clear(buffer)
	return buffer[:0]
}
