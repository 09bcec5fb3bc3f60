// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"cmp"
	"context"
	"time"
)

// Step is a condition or a write for Grid.Commit. The calls whose names start with If or Then create them.
type Step struct {
	op      string // The operation of a record, or empty for a version or a numeric fence
	name    nearKey
	version uint64
	value   any
	options []pair
	err     error
	fence   Fence
	job     *jobState // The job of an ACK
}

func (s Step) record(id int) []any {
	return []any{id, s.op, s.name.table, bin(s.name.key), s.value, s.options}
}

// overwrites reports whether the key's new value is independent of its old one.
func (s Step) overwrites() bool { return s.op == "PUT" || s.op == "DEL" }

func (s Step) usesQueue() bool { return s.op == "ACK" || optionOf(s.options, "queue") != nil }

// isEmptyPush reports whether the step is a push without values, which the server would reject.
func (s Step) isEmptyPush() bool {
	words, _ := s.value.([]any)
	return len(words) == 1 && s.usesQueue()
}

// IfVersion is the condition that an entry has the version that Entry returned. Version 0 means that there is no entry.
func (m *Map[V]) IfVersion(key string, version uint64) Step {
	return Step{name: nearKey{m.name, key}, version: version, err: m.checkTransactional()}
}

// ThenSet stores a value if the conditions hold. It takes the options TTL and KeepTTL.
func (m *Map[V]) ThenSet(key string, value V, options ...WriteOption) Step {
	pairs, optionErr := writingOf("a transaction", m.options, options, "px", "keepttl")
	data, codecErr := encodeWith(m.options.codec, value)
	return Step{op: "PUT", name: nearKey{m.name, key}, value: bytes.Clone(data), options: pairs,
		err: cmp.Or(m.checkTransactional(), optionErr, codecErr)}
}

// ThenDelete removes an entry, if there is one and the conditions hold.
func (m *Map[V]) ThenDelete(key string) Step {
	return Step{op: "DEL", name: nearKey{m.name, key}, err: m.checkTransactional()}
}

// ThenAdd adds to an integer, which may be absent, if the conditions hold. It takes the options TTL, Initial and InitialTTL.
func (m *Map[V]) ThenAdd(key string, amount int64, options ...WriteOption) Step {
	return m.thenIncrement("INCR", key, amount, options)
}

// ThenAddFloat is ThenAdd for decimal numbers.
func (m *Map[V]) ThenAddFloat(key string, amount float64, options ...WriteOption) Step {
	return m.thenIncrement("INCRBYFLOAT", key, amount, options)
}

func (m *Map[V]) thenIncrement(op, key string, amount any, options []WriteOption) Step {
	pairs, err := writingOf("an increment in a transaction", m.options, options, "px", "initial", "newttl")
	return Step{op: op, name: nearKey{m.name, key}, value: amount, options: pairs, err: cmp.Or(m.checkTransactional(), err)}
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
	return Step{op: "UPDATE", name: nearKey{q.source.name, q.key}, value: words,
		options: withDelay(pair{"queue", true}, delay), err: cmp.Or(q.source.checkTransactional(), q.err, err)}
}

// ThenAck acknowledges the job if the conditions hold. If its lease has ended, the commit fails with ErrLeaseLost.
func (j *Job[V]) ThenAck() Step {
	if j == nil || j.queue == nil {
		return Step{err: invalid("TRANSACT", "", "", "the job to acknowledge must come from Queue.Take or Queue.Job")}
	}
	q := j.queue
	return Step{op: "ACK", name: nearKey{q.source.name, q.key}, value: j.Receipt, job: j.state,
		err: cmp.Or(q.source.checkTransactional(), q.err)}
}

func (m *Map[V]) checkTransactional() error {
	if m.err == nil && m.options.fence != 0 {
		return invalid("TRANSACT", m.name, "", "a transaction cannot use a map from WithFence; use TransactIfHeld or IfHeld")
	}
	return m.err
}

// Commit applies all of the writes, atomically and exactly once, if all of the conditions hold. It reports whether they
// held. The keys may be in any maps.
func (g *Grid) Commit(ctx context.Context, steps ...Step) (bool, error) {
	return g.commit(ctx, steps, 0)
}

// commit takes the ticket under which the keys were claimed, or 0.
func (g *Grid) commit(ctx context.Context, steps []Step, ticket uint64) (committed bool, err error) {
	var conditions, records []any
	var options []pair
	for _, step := range steps {
		switch {
		case step.err != nil:
			return false, step.err
		case step.fence != 0 && options != nil:
			return false, invalid("TRANSACT", "", "", "a transaction can have only one fence")
		case step.fence != 0:
			options = []pair{{"fence", uint64(step.fence)}}
		case step.op == "":
			conditions = append(conditions, []any{step.name.table, bin(step.name.key), step.version})
		case !step.isEmptyPush():
			records = append(records, step.record(len(records)+1))
		}
	}
	if ticket != 0 {
		options = append(options, pair{"ticket", ticket})
	}
	jobs := beginAcks(steps)
	r, err := g.sendTransaction(ctx, conditions, records, ticket, StatusMismatch, options...)
	committed = err == nil && r.status == StatusOK
	endAcks(jobs, committed, err)
	return committed, err
}

func (g *Grid) sendTransaction(ctx context.Context, conditions, records []any, ticket uint64, allowed Status,
	options ...pair) (*request, error) {
	r, err := newRequest(read, -1, "TRANSACT", nil, nil, []any{conditions, records}, options)
	if err == nil {
		// Concurrent calls have no order, and transactions that are in flight together share disk syncs.
		r.optimistic, r.urgent = true, ticket != 0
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
		fields, _ := record.([]any)
		if len(fields) < 4 {
			continue
		}
		switch textOf(fields[1]) {
		case "HELD", "CLAIM": // They neither read nor write the entry
		case "GET", "EXISTS", "QUERY":
			r.keys = append(r.keys, note(fields[2], fields[3]))
		default:
			r.keys, r.kind = append(r.keys, note(fields[2], fields[3])), write
		}
	}
}
