// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"slices"
	"sync"
	"sync/atomic"
)

const (
	nearRoom    = 10000    // Copies; another one makes room
	nearBytes   = 64 << 20 // Of their values
	nearConfirm = 1900     // Milliseconds for which a reply confirms the copies of its owner
)

var nearMore = []string{"COPY", "EXEC", "RENAME", "RESTORE"} // They change more keys than the record names

type nearKey struct{ table, key string }

type nearCopy struct {
	status  Status
	data    []byte
	version uint64
	sentAt  int64
	source  *link
}

// near has copies of values that were read, kept in the client until the owner of the key says that it has changed, and
// no longer than the map allows.
//
// Invalidations stop without notice if an owner hangs, is cut off, or its connection dies. A reply proves that none was
// lost before its request, so copies are served only while their owner has answered a recent read. Otherwise one read
// goes to the owner, and its reply confirms them all.
type near struct {
	used    atomic.Bool // Some map has such copies
	mutex   sync.Mutex
	copies  map[nearKey]nearCopy
	bytes   int
	changes uint64
	stamps  [1024]uint64 // By slot: changes of these keys
}

// find returns a copy that is at most maxAge old, and still confirmed.
func (n *near) find(table, key string, now, maxAge int64) (nearCopy, bool) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	kept, ok := n.copies[nearKey{table, key}]
	return kept, ok && now-kept.sentAt <= maxAge && now-kept.source.confirmedAt <= nearConfirm
}

// stamp is larger after each change of the key: a reply that was under way then may be old.
func (n *near) stamp(key string) uint64 {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return 1 + n.changes + *n.stampOf(key)
}

func (n *near) stampOf(key string) *uint64 {
	return &n.stamps[slotOf(key)%len(n.stamps)]
}

// done: a program sees its own writes. A read that was under way together with a write may have found the older value,
// and the push of the server comes later than the reply.
func (n *near) done(r *request) {
	switch {
	case r.keys != nil:
		for _, name := range r.keys {
			n.forget(name.table, name.key)
		}
	case r.kind == read && r.stamp != 0:
		n.keep(r)
	case r.kind == read:
		n.compare(r)
	case r.table == "": // It changes no map
	case r.key == "" || slices.Contains(nearMore, r.op):
		n.clear()
	default:
		n.forget(r.table, r.key)
	}
}

// keep keeps the reply to a GET, unless the key has changed since it was asked, or its server tells nothing.
func (n *near) keep(r *request) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if r.status > StatusNotFound || !r.tells {
		return
	}
	r.source.confirmedAt = max(r.source.confirmedAt, r.sentAt)
	if r.stamp != 1+n.changes+*n.stampOf(r.key) {
		return
	}
	if n.copies == nil {
		n.copies = map[nearKey]nearCopy{}
	}
	name, data := nearKey{r.table, r.key}, dataOf(r.value)
	n.drop(name)
	for one := range n.copies {
		if len(n.copies) < nearRoom && n.bytes+len(data) <= nearBytes {
			break
		}
		n.drop(one)
	}
	if len(data) <= nearBytes {
		n.copies[name] = nearCopy{r.status, data, r.version, r.sentAt, r.source}
		n.bytes += len(data)
	}
}

// compare: reads do not go back in time. One that makes no copy may find what is newer than the copy.
func (n *near) compare(r *request) {
	if !n.used.Load() {
		return
	}
	n.mutex.Lock()
	kept, ok := n.copies[nearKey{r.table, r.key}]
	n.mutex.Unlock()
	if ok && (r.version > kept.version || r.status == StatusNotFound && kept.status == StatusOK) {
		n.forget(r.table, r.key)
	}
}

func (n *near) drop(name nearKey) {
	n.bytes -= len(n.copies[name].data)
	delete(n.copies, name)
}

func (n *near) forget(table, key string) {
	if n.used.Load() {
		n.mutex.Lock()
		defer n.mutex.Unlock()
		*n.stampOf(key)++
		n.drop(nearKey{table, key})
	}
}

func (n *near) clear() {
	if n.used.Load() {
		n.mutex.Lock()
		defer n.mutex.Unlock()
		n.changes++
		clear(n.copies)
		n.bytes = 0
	}
}

// invalidated: what is a map and keys of it. Partitions, or everything, cost all copies.
func (n *near) invalidated(what []any) {
	for at, one := range what {
		switch one.(type) {
		case string, []byte:
			if at > 0 {
				n.forget(textOf(what[0]), textOf(one))
			}
		default:
			what = nil
		}
	}
	if len(what) < 2 {
		n.clear()
	}
}
