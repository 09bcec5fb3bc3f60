// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// ThenDo runs a Redis command that changes this collection if the conditions hold. Its arguments are those of Do.
func (c collection[V]) ThenDo(command string, arguments ...any) Step {
	step := c.step(command, arguments)
	if step.op == "QUERY" {
		step.err = invalid(command, c.source.name, c.key, "a commit returns no results; use Transact to read")
	}
	return step
}

// step returns the QUERY or UPDATE for a command in a transaction.
func (c collection[V]) step(command string, arguments []any) Step {
	m, command := c.source, strings.ToUpper(command)
	words, err := c.wordsOf(command, arguments)
	for at, word := range words {
		if data, ok := word.([]byte); ok {
			words[at] = bytes.Clone(data) // The program may reuse its buffer before the commit
		}
	}
	step := Step{op: "UPDATE", name: nearKey{m.name, c.key}, value: words, err: cmp.Or(m.checkTransactional(), err)}
	if slices.Contains(queryCommands, command) {
		step.op = "QUERY"
	} else if m.options.ttl != 0 {
		step.options = []pair{{"px", m.options.ttl}}
	}
	return step
}

// txCollection is what the collections in a transaction have in common. Calls that return a result go through the
// ordinary handle, bound to the transaction, and all others are only buffered.
type txCollection[V any] struct {
	tx    *Tx
	bound collection[V]
}

func (c collection[V]) in(tx *Tx) txCollection[V] {
	c.tx = tx
	return txCollection[V]{tx, c}
}

// Do runs any Redis command for this collection except SPOP, without the codec. A command that writes is buffered, and
// its result is nil.
func (c txCollection[V]) Do(command string, arguments ...any) (any, error) {
	step := c.bound.step(command, arguments)
	if step.op == "QUERY" {
		return c.tx.query(step)
	}
	return nil, c.tx.write(step)
}

// Clear removes the whole collection.
func (c txCollection[V]) Clear() error {
	return c.tx.write(c.bound.source.ThenDelete(c.bound.key))
}

// write buffers a command, unless its list of arguments is empty.
func (c txCollection[V]) write(command string, arguments ...any) error {
	step := c.bound.step(command, arguments)
	if len(arguments) == 0 {
		step = Step{err: step.err}
	}
	return c.tx.write(step)
}
