// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"cmp"
	"context"
)

// Step is a condition or a write for Grid.Commit. Map.IfVersion, Map.ThenSet and Map.ThenDelete create them.
type Step struct {
	op      string // PUT, DEL, or empty for a condition
	name    nearKey
	version uint64
	data    []byte
	options []pair
	err     error
}

// IfVersion is the condition that an entry has the version that Entry returned. Version 0 means that there is no entry.
func (m *Map[V]) IfVersion(key string, version uint64) Step {
	return Step{name: nearKey{m.name, key}, version: version, err: m.checkTransactional()}
}

// ThenSet stores a value if the conditions hold. It takes the options TTL and KeepTTL.
func (m *Map[V]) ThenSet(key string, value V, options ...WriteOption) Step {
	pairs, optionErr := writingOf("a transaction", m.options, options, "px", "keepttl")
	data, codecErr := encodeWith(m.options.codec, value)
	return Step{op: "PUT", name: nearKey{m.name, key}, data: bytes.Clone(data), options: pairs,
		err: cmp.Or(m.checkTransactional(), optionErr, codecErr)}
}

// ThenDelete removes an entry, if there is one and the conditions hold.
func (m *Map[V]) ThenDelete(key string) Step {
	return Step{op: "DEL", name: nearKey{m.name, key}, err: m.checkTransactional()}
}

func (m *Map[V]) checkTransactional() error {
	if m.err == nil && m.options.fence != 0 {
		return &Error{Op: "TRANSACT", Map: m.name, Status: StatusMalformed, kind: ErrRefused,
			Detail: "a transaction cannot carry a fencing token; use the map without WithFence"}
	}
	return m.err
}

// Commit applies all of the writes, atomically and exactly once, if all of the conditions hold. It reports whether they
// held. The keys may be in any maps.
func (g *Grid) Commit(ctx context.Context, steps ...Step) (bool, error) {
	var conditions, records []any
	for _, step := range steps {
		table, key := step.name.table, bin(step.name.key)
		switch {
		case step.err != nil:
			return false, step.err
		case step.op == "":
			conditions = append(conditions, []any{table, key, step.version})
		case step.op == "DEL":
			records = append(records, []any{len(records) + 1, step.op, table, key})
		default:
			records = append(records, []any{len(records) + 1, step.op, table, key, step.data, step.options})
		}
	}
	r, err := g.sendTransaction(ctx, conditions, records, StatusMismatch)
	return err == nil && r.status == StatusOK, err
}

func (g *Grid) sendTransaction(ctx context.Context, conditions, records []any, allowed Status) (*request, error) {
	r, err := newRequest(read, -1, "TRANSACT", nil, nil, []any{conditions, records})
	if err == nil {
		err = g.sockets.run(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	return r, check(r, "TRANSACT", "", "", allowed)
}

// inspectTransaction finds the keys of a TRANSACT's records, and whether it writes. Only then does it need a session.
func (r *request) inspectTransaction(value any) {
	r.kind = read
	if parts, _ := value.([]any); len(parts) == 2 {
		records, _ := parts[1].([]any)
		for _, record := range records {
			if fields, _ := record.([]any); len(fields) >= 4 {
				r.keys = append(r.keys, nearKey{textOf(fields[2]), textOf(fields[3])})
				if textOf(fields[1]) != "GET" {
					r.kind = write
				}
			}
		}
	}
}
