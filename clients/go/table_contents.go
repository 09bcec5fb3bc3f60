// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"fmt"
	"iter"
)

type valueKind uint8

const (
	valueAbsent valueKind = iota
	valueReadable
	valueUndecodable
	valueCollection
)

// tableValue is an encoded value, or the type of a collection.
type tableValue struct {
	data string
	kind valueKind
}

// valueSet holds the plain entries of a table, or the rows of a hash.
type valueSet struct {
	readable   map[string]string
	unreadable map[string]tableValue // Remembered so that a new snapshot does not report them again
	bytes      int64
}

func (s *valueSet) find(name string) tableValue {
	if data, found := s.readable[name]; found {
		return tableValue{data, valueReadable}
	}
	return s.unreadable[name]
}

// exchange stores or removes a value, and returns the previous one.
func (s *valueSet) exchange(name string, value tableValue) tableValue {
	old := s.find(name)
	if old.kind != valueAbsent {
		s.bytes -= int64(len(name) + len(old.data))
	}
	if old.kind == valueReadable && value.kind != valueReadable {
		delete(s.readable, name)
	}
	delete(s.unreadable, name)
	switch value.kind {
	case valueAbsent:
		return old
	case valueReadable:
		put(&s.readable, name, value.data)
	default:
		put(&s.unreadable, name, value)
	}
	s.bytes += int64(len(name) + len(value.data))
	return old
}

// put adds to a map that is created on first use.
func put[T any](into *map[string]T, name string, value T) {
	if *into == nil {
		*into = map[string]T{}
	}
	(*into)[name] = value
}

func (s *valueSet) all() iter.Seq2[string, tableValue] {
	return func(yield func(string, tableValue) bool) {
		for name, value := range s.unreadable {
			if !yield(name, value) {
				return
			}
		}
		for name, data := range s.readable {
			if !yield(name, tableValue{data, valueReadable}) {
				return
			}
		}
	}
}

type hashFlags struct{ owned, loading bool }

type tableHash struct {
	rows  valueSet
	flags hashFlags
}

// tableEntry is what a key holds: a value, a hash or nothing.
type tableEntry struct {
	value tableValue
	hash  *tableHash
}

// tableContents is one state of a followed table.
type tableContents struct {
	values    valueSet
	hashes    map[string]*tableHash
	hashBytes int64
}

func (c *tableContents) find(key string) tableEntry {
	return tableEntry{c.values.find(key), c.hashes[key]}
}

// exchange replaces what a key holds, and returns what it held.
func (c *tableContents) exchange(key string, entry tableEntry) tableEntry {
	old := tableEntry{c.values.exchange(key, entry.value), c.hashes[key]}
	if old.hash != nil {
		c.hashBytes -= int64(len(key)) + old.hash.rows.bytes
		delete(c.hashes, key)
	}
	if entry.hash != nil {
		c.hashBytes += int64(len(key)) + entry.hash.rows.bytes
		put(&c.hashes, key, entry.hash)
	}
	return old
}

// exchangeRow stores or removes a row of a hash that is part of the contents, and returns the previous value.
func (c *tableContents) exchangeRow(hash *tableHash, field string, value tableValue) tableValue {
	before := hash.rows.bytes
	old := hash.rows.exchange(field, value)
	c.hashBytes += hash.rows.bytes - before
	return old
}

type tableLimits struct {
	entries int
	bytes   int64
}

func (l tableLimits) check(c *tableContents) error {
	if len(c.values.readable)+len(c.values.unreadable)+len(c.hashes) > l.entries {
		return fmt.Errorf("%w: it has more than %d entries; raise MaxEntries or use a longer prefix", ErrTableFull, l.entries)
	}
	return l.checkBytes(c.values.bytes + c.hashBytes)
}

func (l tableLimits) checkBytes(size int64) error {
	if size > l.bytes {
		return fmt.Errorf("%w: it has more than %d bytes; raise MaxBytes or use a longer prefix", ErrTableFull, l.bytes)
	}
	return nil
}
