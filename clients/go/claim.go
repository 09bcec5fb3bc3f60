// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"
)

// A transaction that keeps losing claims the keys that it reads, so that other writers wait for its next attempt. Claims
// only make contention fair. Correctness rests on the commit's conditions, so a claim that fails is ignored.

const (
	claimConflicts = 2 // A transaction claims after this many conflicts, once it is claimAge old
	claimAge       = 250 * time.Millisecond
	claimKeysMax   = 1000
	claimMargin    = 100 * time.Millisecond // Added to twice the duration of the last attempt
	claimWaitMax   = 10 * time.Second
)

// randomID returns a positive number that the integers of every client language can hold.
func randomID() uint64 { return 1 + rand.Uint64N(1<<53-1) }

// claimant holds the claims of one call of Transact.
type claimant struct {
	grid     *Grid
	begin    time.Time
	deadline time.Time
	ticket   uint64    // 0 until the first claim
	keys     []nearKey // The keys that may be claimed at the moment
	denied   bool
}

func (c *claimant) isDue(conflicts int) bool {
	return conflicts >= claimConflicts && time.Since(c.begin) >= claimAge && !c.denied
}

// claim waits until the keys are reserved for an attempt of the given duration, and reports whether they are.
func (c *claimant) claim(ctx context.Context, keys []nearKey, attempt time.Duration) bool {
	if c.ticket == 0 {
		c.ticket = randomID()
	}
	c.keys = slices.Clone(keys[:min(len(keys), claimKeysMax)])
	r := c.request(time.Since(c.begin).Milliseconds(), pair{"px", (2*attempt + claimMargin).Milliseconds()})
	r.poll, r.wait = true, claimWaitMax.Milliseconds()
	limited, cancel := context.WithTimeout(ctx, min(claimWaitMax, time.Until(c.deadline)))
	defer cancel()
	if c.grid.sockets.run(limited, r) == nil && r.status == StatusOK {
		return true
	}
	c.denied = r.status == StatusDenied
	c.release(ctx)
	return false
}

// activeTicket returns the ticket for the next attempt, or 0 if nothing is claimed.
func (c *claimant) activeTicket() uint64 {
	if len(c.keys) == 0 {
		return 0
	}
	return c.ticket
}

// committed forgets the claims that a successful commit has ended.
func (c *claimant) committed(tx *Tx) {
	c.keys = slices.DeleteFunc(c.keys, func(name nearKey) bool {
		_, wasRead := tx.versions[name]
		return wasRead || tx.written[name] != nil
	})
}

// release ends the remaining claims. It waits briefly for the reply, so that the next claim does not overtake it.
func (c *claimant) release(ctx context.Context) {
	if len(c.keys) == 0 {
		return
	}
	r := c.request(nil, pair{"release", true})
	r.deadline, c.keys = c.grid.sockets.now()+releaseGrace.Milliseconds(), nil
	c.grid.sockets.start(r)
	select {
	case <-r.done:
	case <-ctx.Done():
	}
}

func (c *claimant) request(value any, option pair) *request {
	records := make([]any, len(c.keys))
	for at, name := range c.keys {
		records[at] = Step{op: "CLAIM", name: name, value: value, options: []pair{option}}.record(at + 1)
	}
	r, _ := newRequest(read, -1, "TRANSACT", nil, nil, []any{[]any{}, records}, []pair{{"ticket", c.ticket}})
	r.urgent = true
	return r
}
