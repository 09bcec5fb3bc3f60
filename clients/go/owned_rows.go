// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
)

// rowLimit is the most that one OWN carries. The bytes are those of fields and values.
type rowLimit struct{ rows, bytes int }

var (
	commitLimit = rowLimit{10_000, 8 << 20}
	pieceLimit  = rowLimit{1000, 256 << 10} // A piece of a load takes the server a few milliseconds
)

// removalsMax is how many more removals than rows may be pending. Beyond that, the table is loaded again instead.
const removalsMax = 100_000

// ownedRows is the content of an owned table: the rows as the program wants them, and what the cluster may not have yet.
// It does no I/O.
type ownedRows struct {
	log   func(error)
	mutex sync.RWMutex // Guards the fields below
	rows  map[string]string

	changed    map[string]string // The rows that have to be sent
	removed    map[string]string // The fields whose removal has to be sent. It is empty while needsReset is true
	ahead      map[string]string // Unstored removals from updates that set no rows, which can go ahead of the rest
	needsReset bool
	isLoading  bool // Rows are sent in pieces until none is pending
	isSplit    bool // A load has begun, and its last request has not been acknowledged
	loads      int  // The calls of Load that are still adding rows
	isFull     bool // The server has no memory for new rows, so whatever frees memory is sent first
	pieceRows  int  // It is below pieceLimit.rows after the server has found a request too large
	step       uint64
	sent       sentRows

	revision  uint64 // Counts the program's writes and the reloads
	stored    uint64 // The cluster has had the whole table at this revision
	reloaded  uint64 // The revision at which the last reload began
	heldBack  uint64 // The removals up to this revision must wait for the other rows
	waiters   []*rowWaiter
	refusedBy error // Why a row was dropped, until the program writes again
}

// sentRows describes the OWN in flight.
type sentRows struct {
	rows           []row
	revision       uint64
	reset, loading bool
	isComplete     bool // It leaves nothing to send
	hasAllRemovals bool
	hasAllAhead    bool
}

// rowWaiter is a call that waits until its rows have been stored.
type rowWaiter struct {
	rows     []row
	setsRows bool
	revision uint64
	result   chan error
	dropped  error // Why the first of its rows was dropped. Further ones are logged
}

func newOwnedRows(log func(error)) *ownedRows {
	return &ownedRows{log: log, needsReset: true, pieceRows: pieceLimit.rows, revision: 1, reloaded: 1}
}

func isSet(r row) bool { return !r.isRemoval }

// update applies rows that belong into one commit.
func (o *ownedRows) update(rows []row) *rowWaiter {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	o.apply(rows)
	if !o.needsReset && !slices.ContainsFunc(rows, isSet) {
		for _, one := range rows {
			put(&o.ahead, one.field, "")
		}
	}
	if max(len(o.removed), len(o.ahead)) > len(o.rows)+removalsMax {
		o.reload()
	}
	return o.endWrite(o.addWaiter(rows))
}

// load applies rows a piece at a time, so that neither readers nor renewals wait for long. It calls wake after each piece.
func (o *ownedRows) load(rows []row, wake func()) *rowWaiter {
	o.reserve(len(rows))
	o.mutex.Lock()
	defer o.mutex.Unlock()
	waiter, rest := o.addWaiter(rows), rows
	for o.loads++; len(rest) > pieceLimit.rows; rest = rest[pieceLimit.rows:] {
		o.apply(rest[:pieceLimit.rows])
		o.isLoading = true
		o.mutex.Unlock()
		wake()
		o.mutex.Lock()
	}
	o.apply(rest)
	o.loads, o.isLoading = o.loads-1, true
	return o.endWrite(waiter)
}

// reserve gives an empty table room for a load, which saves rehashing its rows as the maps grow.
func (o *ownedRows) reserve(count int) {
	if o.count() > 0 {
		return
	}
	rows, changed := make(map[string]string, count), make(map[string]string, count)
	o.mutex.Lock()
	defer o.mutex.Unlock()
	if len(o.rows) == 0 {
		o.rows, o.changed = rows, changed
	}
}

func (o *ownedRows) count() int {
	o.mutex.RLock()
	defer o.mutex.RUnlock()
	return len(o.rows)
}

func (o *ownedRows) clear() *rowWaiter {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	o.rows, o.changed, o.removed, o.needsReset, o.isLoading = nil, nil, nil, true, false
	o.ahead, o.isSplit = nil, false
	return o.endWrite(o.addWaiter(nil))
}

func (o *ownedRows) apply(rows []row) {
	for _, one := range rows {
		if !one.isRemoval {
			put(&o.rows, one.field, one.data)
			put(&o.changed, one.field, one.data)
			delete(o.removed, one.field)
			if _, found := o.ahead[one.field]; found { // The remaining removals may be only a part of an update
				o.ahead, o.heldBack = nil, o.revision
			}
		} else if _, found := o.rows[one.field]; found {
			delete(o.rows, one.field)
			o.markPending(one.field)
		}
	}
}

// markPending makes a later request carry the current state of a field.
func (o *ownedRows) markPending(field string) {
	if data, found := o.rows[field]; found {
		put(&o.changed, field, data)
	} else if delete(o.changed, field); !o.needsReset {
		put(&o.removed, field, "")
	}
}

func (o *ownedRows) addWaiter(rows []row) *rowWaiter {
	waiter := &rowWaiter{rows: rows, setsRows: slices.ContainsFunc(rows, isSet), revision: math.MaxUint64,
		result: make(chan error, 1)}
	o.waiters, o.refusedBy = append(o.waiters, waiter), nil
	return waiter
}

// endWrite lets later requests answer a waiter, once all of its rows are pending.
func (o *ownedRows) endWrite(waiter *rowWaiter) *rowWaiter {
	o.revision++
	waiter.revision = o.revision
	return waiter
}

// leave ends a wait early. Afterwards, no result is sent to the waiter.
func (o *ownedRows) leave(waiter *rowWaiter) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	o.waiters = slices.DeleteFunc(o.waiters, func(other *rowWaiter) bool { return other == waiter })
}

// answer sends a result to the selected waiters, among those that wrote before the last request was made.
func (o *ownedRows) answer(err error, selects func(*rowWaiter) bool) {
	o.waiters = slices.DeleteFunc(o.waiters, func(waiter *rowWaiter) bool {
		if waiter.revision > o.sent.revision || !selects(waiter) {
			return false
		}
		waiter.result <- cmp.Or(waiter.dropped, err)
		return true
	})
}

func (o *ownedRows) reload() {
	o.revision++
	o.changed, o.removed, o.needsReset, o.isLoading, o.reloaded = maps.Clone(o.rows), nil, true, true, o.revision
	o.ahead = nil
}

func (o *ownedRows) lapse() {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	o.reload()
}

// progress returns the latest revision, and the one that the cluster is known to have. That is 0 during a reload.
func (o *ownedRows) progress() (latest, stored uint64) {
	o.mutex.RLock()
	defer o.mutex.RUnlock()
	if o.stored < o.reloaded {
		return o.revision, 0
	}
	return o.revision, o.stored
}

func (o *ownedRows) refusal() error {
	o.mutex.RLock()
	defer o.mutex.RUnlock()
	return o.refusedBy
}

func (o *ownedRows) pending() int { return len(o.changed) + len(o.removed) }

// firstRemovals returns the removals that a full cluster gets first. During a load, followers wait for its end anyway.
func (o *ownedRows) firstRemovals() map[string]string {
	if o.isLoading || o.isSplit {
		return o.removed
	}
	return o.ahead
}

func (o *ownedRows) canFreeMemory() bool { return o.needsReset || len(o.firstRemovals()) > 0 }

func (o *ownedRows) isDue() bool {
	o.mutex.RLock()
	defer o.mutex.RUnlock()
	return o.needsReset || o.pending() > 0 || o.stored < o.revision && o.loads == 0
}

// next moves all pending rows into a request if they fit into one commit, and otherwise one piece of them.
func (o *ownedRows) next() keptStore {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	o.sent = sentRows{rows: recycle(o.sent.rows), revision: o.revision, reset: o.needsReset}
	size := o.takeRows(o.isFull && o.canFreeMemory())
	o.sent.isComplete, o.sent.hasAllRemovals = o.pending() == 0 && o.loads == 0, len(o.removed) == 0
	o.isSplit = o.isSplit || o.isLoading || o.loads > 0
	o.sent.loading = o.isSplit && !o.sent.isComplete
	o.needsReset, o.isLoading = false, o.isLoading && o.sent.loading
	o.step++
	options := []pair{{"step", o.step}}
	if o.sent.reset {
		options = append(options, pair{"reset", true})
	}
	if o.sent.loading {
		options = append(options, pair{"loading", true})
	}
	return keptStore{value: o.sent.rows, size: size, options: options, creates: o.sent.reset}
}

// takeRows fills the request, and returns its size in bytes.
func (o *ownedRows) takeRows(onlyFrees bool) (size int) {
	if onlyFrees && !o.isLoading && !o.isSplit && fitsOneCommit(o.ahead, nil) {
		for field := range o.ahead {
			o.sent.rows, size = append(o.sent.rows, row{field: field, isRemoval: true}), size+len(field)
			delete(o.removed, field)
		}
		o.sent.hasAllAhead = true
		return size
	}
	limit := commitLimit
	if o.isLoading = o.isLoading || onlyFrees || !fitsOneCommit(o.removed, o.changed); o.isLoading {
		limit = rowLimit{o.pieceRows, pieceLimit.bytes}
	}
	if size = o.take(&o.removed, true, limit, 0); !onlyFrees {
		size = o.take(&o.changed, false, limit, size)
	}
	return size
}

func fitsOneCommit(removed, changed map[string]string) bool {
	if len(removed)+len(changed) > commitLimit.rows {
		return false
	}
	size := 0
	for _, fields := range []map[string]string{removed, changed} {
		for field, data := range fields {
			size += len(field) + len(data)
		}
	}
	return size <= commitLimit.bytes
}

// take moves fields into the request, which already has the given number of bytes, and returns its new size.
func (o *ownedRows) take(fields *map[string]string, isRemoval bool, limit rowLimit, size int) int {
	for field, data := range *fields {
		next, count := row{field, data, isRemoval}, len(o.sent.rows)
		if count >= limit.rows || count > 0 && size+next.size() > limit.bytes {
			return size
		}
		o.sent.rows, size = append(o.sent.rows, next), size+next.size()
		delete(*fields, field)
	}
	*fields = nil // An empty map keeps its memory, and iterating over it takes as long as before
	return size
}

func (o *ownedRows) canGoAhead(waiter *rowWaiter) bool {
	return !waiter.setsRows && waiter.revision > o.heldBack
}

func (o *ownedRows) acknowledge() {
	sent := &o.sent
	if o.isFull, o.pieceRows = false, min(max(1, 2*o.pieceRows), pieceLimit.rows); sent.isComplete {
		o.stored, o.isSplit = sent.revision, false
	}
	if sent.hasAllRemovals || sent.hasAllAhead {
		maps.DeleteFunc(o.ahead, func(field, _ string) bool { _, isPending := o.removed[field]; return !isPending })
	}
	if len(o.ahead) == 0 {
		o.ahead = nil // As in take
	}
	o.answer(nil, func(waiter *rowWaiter) bool {
		return sent.isComplete || sent.hasAllRemovals && !waiter.setsRows || sent.hasAllAhead && o.canGoAhead(waiter)
	})
}

// finish reports whether the next request can follow a failed one immediately, because it will be different.
func (o *ownedRows) finish(err error) bool {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	sent := &o.sent
	if err == nil {
		o.acknowledge()
		return true
	}
	if sent.reset {
		o.needsReset, o.removed, o.ahead = true, nil, nil
		o.isSplit = o.isSplit || !errors.Is(err, ErrFull) // It may have been stored with rows, which an empty reset would undo
	}
	for _, one := range sent.rows {
		o.markPending(one.field)
	}
	_, status := classify(err)
	switch setsRows := slices.ContainsFunc(sent.rows, isSet); {
	case errors.Is(err, ErrFull):
		o.isFull = true
		o.answer(err, func(waiter *rowWaiter) bool { return !o.canGoAhead(waiter) })
		return setsRows && o.canFreeMemory()
	case status != StatusTooBig:
		return false
	case len(sent.rows) > 1 || setsRows && sent.reset: // Only an accepted reset shows that the key is not the cause
		o.isLoading, o.pieceRows = true, min(len(sent.rows)/2, pieceLimit.rows)
		return true
	case setsRows:
		o.drop(sent.rows[0], fmt.Errorf("%w; the row %.100q was dropped", err, sent.rows[0].field))
		return true
	}
	return false
}

// drop removes a row that the server finds too large, unless the program has changed it again.
func (o *ownedRows) drop(refused row, err error) {
	if data, found := o.rows[refused.field]; found && data == refused.data {
		delete(o.rows, refused.field)
		o.markPending(refused.field)
	}
	isReported := false
	for _, waiter := range o.waiters {
		if waiter.dropped == nil && slices.Contains(waiter.rows, refused) {
			waiter.dropped, isReported = err, true
		}
	}
	if o.refusedBy = err; !isReported {
		o.log(err)
	}
}
