// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"slices"
)

// The reads and the buffered writes of one attempt of a transaction.

// fetch reads keys at one moment, so that a transaction that only reads them cannot conflict.
func (tx *Tx) fetch(keys []nearKey) error {
	if len(keys) == 0 {
		return nil
	}
	records := make([]any, len(keys))
	for at, name := range keys {
		records[at] = []any{at + 1, "GET", name.table, bin(name.key), nil, []pair{{"watch", true}}}
	}
	r, err := tx.grid.sendTransaction(tx.ctx, nil, records, tx.ticket, StatusTooBig)
	if err != nil || r.status == StatusTooBig { // Values that do not fit into one reply are read one by one
		return err
	}
	tx.fetched = map[nearKey]txRead{}
	replies, _ := r.value.([]any)
	for at, reply := range replies[:min(len(replies), len(keys))] {
		if fields, _ := reply.([]any); len(fields) >= 4 && Status(numberOf(fields[1])) <= StatusNotFound {
			tx.fetched[keys[at]] = txRead{dataOf(fields[2]), versionOf(fields[3])}
		}
	}
	return nil
}

// plainKeys returns the keys that the next attempt can fetch with GET.
func (tx *Tx) plainKeys() (keys []nearKey) {
	for _, name := range tx.order {
		if _, ok := tx.values[name]; ok {
			keys = append(keys, name)
		}
	}
	return keys
}

// read returns the value that the transaction sees, or nil if there is no entry.
func (tx *Tx) read(name nearKey, invalid error) ([]byte, error) {
	tx.mutex.Lock()
	defer tx.mutex.Unlock()
	if err := tx.admit(invalid); err != nil {
		return nil, err
	}
	switch last := tx.lastWrite(name); {
	case last == nil:
		return tx.readStored(name)
	case last.overwrites():
		return dataOf(last.value), nil
	case last.usesQueue():
		return nil, tx.admit(&Error{Op: "GET", Map: name.table, Key: name.key, Status: StatusWrongType, kind: ErrRefused,
			Detail: "the key is a queue that this transaction has pushed to"})
	}
	value, err := tx.evaluate(Step{op: "GET", name: name})
	return dataOf(value), err
}

func (tx *Tx) readStored(name nearKey) ([]byte, error) {
	if data, ok := tx.values[name]; ok {
		return data, nil
	}
	if found, ok := tx.fetched[name]; ok {
		tx.values[name] = found.data
		return found.data, tx.observe(name, found.version)
	}
	value, err := tx.evaluate(Step{op: "GET", name: name, options: []pair{{"watch", true}}})
	if err == nil {
		tx.values[name] = dataOf(value)
	}
	return tx.values[name], err
}

// query returns the result of a collection's command. If the command writes, as a pop does, it is also buffered.
func (tx *Tx) query(step Step) (any, error) {
	tx.mutex.Lock()
	defer tx.mutex.Unlock()
	if err := tx.admit(step.err); err != nil {
		return nil, err
	}
	result, err := tx.evaluate(step)
	if err == nil && step.op == "UPDATE" {
		tx.buffer(step)
	}
	return result, err
}

// evaluate has the server run a record as if the key's buffered writes had been applied. It changes nothing.
func (tx *Tx) evaluate(step Step) (any, error) {
	name, sent := step.name, step
	if tx.written[name] != nil || step.op == "UPDATE" {
		var records []any
		for _, at := range tx.written[name] {
			records = append(records, tx.writes[at].record(len(records)+1))
		}
		sent = Step{op: "PREVIEW", value: []any{[]any{}, append(records, step.record(len(records)+1))}}
	}
	r, _ := newRequest(read, slotOf(name.key), sent.op, name.table, bin(name.key), sent.value, sent.options)
	r.optimistic, r.urgent = true, tx.ticket != 0
	err := cmp.Or(tx.grid.sockets.run(tx.ctx, r), check(r, step.op, name.table, name.key, StatusNotFound))
	if err != nil {
		return nil, tx.admit(err)
	}
	tx.separate = true
	if err := tx.observe(name, r.version); err != nil {
		return nil, err
	}
	return r.value, nil
}

// observe makes the version that a read has seen a condition. It fails the attempt if an earlier read saw another one.
func (tx *Tx) observe(name nearKey, version uint64) error {
	isMissing := func(version uint64) bool { return version == 0 || version>>63 != 0 }
	if first, ok := tx.versions[name]; !ok {
		tx.versions[name], tx.order = version, append(tx.order, name)
	} else if first != version && !(isMissing(first) && isMissing(version)) {
		tx.conflicted = true
		return tx.admit(&Error{Op: "TRANSACT", Map: name.table, Key: name.key, Status: StatusMismatch, kind: ErrConflict,
			Detail: "the key has changed since this transaction first read it; return from the function to retry"})
	}
	return nil
}

// write buffers a write until the commit.
func (tx *Tx) write(step Step) error {
	tx.mutex.Lock()
	defer tx.mutex.Unlock()
	if err := tx.admit(step.err); err != nil || step.op == "" || step.isEmptyPush() {
		return err
	}
	if step.op != "ACK" {
		tx.buffer(step)
	} else if !slices.ContainsFunc(tx.writes, func(other Step) bool {
		return other.op == "ACK" && other.value == step.value && other.name == step.name
	}) {
		tx.writes = append(tx.writes, step)
	}
	return nil
}

// buffer keeps each key's writes in program order, except that a PUT or DEL replaces one that directly precedes it.
func (tx *Tx) buffer(step Step) {
	last := tx.lastWrite(step.name)
	if last == nil || !last.overwrites() || !step.overwrites() {
		tx.written[step.name] = append(tx.written[step.name], len(tx.writes))
		tx.writes = append(tx.writes, step)
		return
	}
	if optionOf(step.options, "keepttl") != nil {
		step.options = last.options // The TTL to keep is that of the earlier write
	}
	*last = step
}

func (tx *Tx) lastWrite(name nearKey) *Step {
	if indexes := tx.written[name]; len(indexes) > 0 {
		return &tx.writes[indexes[len(indexes)-1]]
	}
	return nil
}

// admit returns the error of a call, and remembers the first one.
func (tx *Tx) admit(err error) error {
	if tx.over {
		return errTxOver
	}
	tx.failure = cmp.Or(tx.failure, err)
	return err
}
