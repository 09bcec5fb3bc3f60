// SPDX-License-Identifier: MPL-2.0

package zgrid

import "context"

// LockFence identifies one acquisition of a lock, one term of a leader, or one owner of a kept entry. Unlike a numeric Fence
// it names its lock, so the holders of different locks can share keys. It is a plain value, which another process can
// rebuild from its fields.
type LockFence struct {
	Map   string
	Key   string
	Token uint64
}

// Fence returns the fence of this acquisition, for TransactIfHeld and IfHeld. It does not change when the lock is
// released or lost, but the server rejects it from then on.
func (l *Lock) Fence() LockFence {
	if l == nil {
		return LockFence{}
	}
	return LockFence{l.table, l.key, l.granted}
}

// Fence returns the fence of this term, for TransactIfHeld and IfHeld.
func (l *Leadership) Fence() LockFence { return l.lock.Fence() }

// IfHeld makes the commit fail with ErrFenced unless the lock is still held with the fence's token.
func IfHeld(fence LockFence) Step {
	if fence.Map == "" || fence.Token == 0 {
		return Step{err: invalid("TRANSACT", fence.Map, fence.Key,
			"the fence has no map or no token; get one from a Lock, a Leadership, or a kept entry that has been up")}
	}
	return Step{op: "HELD", name: nearKey{fence.Map, fence.Key}, value: fence.Token}
}

// TransactIfHeld is Transact for the holder of a lock, a leadership or a kept entry. It fails with ErrFenced, and changes
// nothing, unless that is still held when the transaction commits. That is checked even if fn writes nothing.
func (g *Grid) TransactIfHeld(ctx context.Context, fence LockFence, fn func(tx *Tx) error) error {
	held := IfHeld(fence)
	if held.err != nil {
		return held.err
	}
	return g.transact(ctx, fn, held)
}
