// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"cmp"
	"context"
	"sync/atomic"
	"time"
)

// Step is a condition or a write for Grid.Commit. The calls whose names start with If or Then create them.
type Step struct {
	op        string // PUT, DEL, UPDATE, ACK, or empty for a condition
	name      nearKey
	version   uint64
	data      []byte
	options   []pair
	err       error
	fence     Fence
	words     []any        // The command of an UPDATE
	receipt   string       // The lease of an ACK
	committed *atomic.Bool // Set when an ACK has been committed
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

// IfFence makes the commit fail with ErrFenced if a later holder of the lock has used a key that the commit writes.
func IfFence(token uint64) Step {
	return Step{fence: Fence(token), err: Fence(token).check()}
}

// ThenPush appends jobs if the conditions hold.
func (q *Queue[V]) ThenPush(values ...V) Step {
	return q.ThenPushAfter(0, values...)
}

// ThenPushAfter is like ThenPush, but workers get the jobs only after the delay.
func (q *Queue[V]) ThenPushAfter(delay time.Duration, values ...V) Step {
	words, err := q.pushCommand(values)
	for at := 1; at < len(words); at++ {
		words[at] = bytes.Clone(words[at].([]byte)) // The program may reuse its buffer before the commit
	}
	return Step{op: "UPDATE", name: nearKey{q.source.name, q.key}, words: words,
		options: withDelay(pair{"queue", true}, delay), err: cmp.Or(q.source.checkTransactional(), q.err, err)}
}

// ThenAck acknowledges the job if the conditions hold. If its lease has ended, the commit fails with ErrLeaseLost.
func (j *Job[V]) ThenAck() Step {
	if j == nil || j.queue == nil {
		return Step{err: invalid("TRANSACT", "", "", "the job to acknowledge must come from Queue.Take or Queue.Job")}
	}
	q := j.queue
	return Step{op: "ACK", name: nearKey{q.source.name, q.key}, receipt: j.Receipt, committed: &j.committed,
		err: cmp.Or(q.source.checkTransactional(), q.err)}
}

func (m *Map[V]) checkTransactional() error {
	if m.err == nil && m.options.fence != 0 {
		return invalid("TRANSACT", m.name, "", "a transaction cannot use a map from WithFence; use TransactWithFence or IfFence")
	}
	return m.err
}

// Commit applies all of the writes, atomically and exactly once, if all of the conditions hold. It reports whether they
// held. The keys may be in any maps.
func (g *Grid) Commit(ctx context.Context, steps ...Step) (bool, error) {
	return g.commit(ctx, steps, false)
}

func (g *Grid) commit(ctx context.Context, steps []Step, optimistic bool) (bool, error) {
	var conditions, records []any
	var options []pair
	usesQueue := false
	for _, step := range steps {
		table, key := step.name.table, bin(step.name.key)
		switch {
		case step.err != nil:
			return false, step.err
		case step.fence != 0 && options != nil:
			return false, invalid("TRANSACT", "", "", "a transaction can have only one fence")
		case step.fence != 0:
			options = []pair{{"fence", uint64(step.fence)}}
		case step.op == "":
			conditions = append(conditions, []any{table, key, step.version})
		case step.op == "DEL":
			records = append(records, []any{len(records) + 1, step.op, table, key})
		case step.op == "ACK":
			records, usesQueue = append(records, []any{len(records) + 1, step.op, table, key, step.receipt}), true
		case step.op == "UPDATE":
			if len(step.words) > 1 { // The server rejects a push without values
				records, usesQueue = append(records, []any{len(records) + 1, step.op, table, key, step.words, step.options}), true
			}
		default:
			records = append(records, []any{len(records) + 1, step.op, table, key, step.data, step.options})
		}
	}
	if usesQueue || options != nil {
		options = append(options, needsRelease04)
	}
	r, err := g.sendTransaction(ctx, conditions, records, optimistic, StatusMismatch, options...)
	if err != nil || r.status != StatusOK {
		return false, explainOldServer(err, options)
	}
	for _, step := range steps {
		if step.committed != nil {
			step.committed.Store(true)
		}
	}
	return true, nil
}

func (g *Grid) sendTransaction(ctx context.Context, conditions, records []any, optimistic bool, allowed Status,
	options ...pair) (*request, error) {
	r, err := newRequest(read, -1, "TRANSACT", nil, nil, []any{conditions, records}, options)
	if err == nil {
		r.optimistic = optimistic
		err = g.sockets.run(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	return r, check(r, "TRANSACT", "", "", allowed)
}

// inspectTransaction finds the keys of a TRANSACT, and whether it writes. Only then does it need a session.
func (r *request) inspectTransaction(value any) {
	r.kind = read
	parts, _ := value.([]any)
	if len(parts) != 2 {
		return
	}
	seen := map[nearKey]bool{}
	note := func(table, key any) nearKey {
		name := nearKey{textOf(table), textOf(key)}
		if !seen[name] {
			seen[name], r.named = true, append(r.named, name)
		}
		return name
	}
	conditions, _ := parts[0].([]any)
	for _, condition := range conditions {
		if fields, _ := condition.([]any); len(fields) >= 2 {
			note(fields[0], fields[1])
		}
	}
	records, _ := parts[1].([]any)
	for _, record := range records {
		if fields, _ := record.([]any); len(fields) >= 4 {
			r.keys = append(r.keys, note(fields[2], fields[3]))
			if textOf(fields[1]) != "GET" {
				r.kind = write
			}
		}
	}
}
