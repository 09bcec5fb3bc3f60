// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"errors"
	"strings"
)

const changeRows ChangeKind = "rows"

var errMalformedChanges = invalid("CHANGES", "", "", "malformed reply")

// tableReply is the reply to a follower's CHANGES. Its changes are decoded one at a time.
type tableReply struct {
	cursor     string
	count      int
	changes    decoder
	ends       []int // A commit ends after each of these numbers of changes
	inSnapshot bool
	behind     bool // The server knows of changes that have not been fetched
	reachable  bool // Every partition has answered
}

// replyChange is one change of a reply.
type replyChange struct {
	kind ChangeKind
	key  string
	data string

	// These fields are for changeRows.
	reset    bool
	flags    hashFlags
	rowCount int
	rows     decoder
}

// row is the new value of a field, or its removal.
type row struct {
	field, data string
	isRemoval   bool
}

func (r row) size() int { return len(r.field) + len(r.data) }

func parseTableReply(value rawValue) (tableReply, error) {
	d := decoder{data: value}
	parts := d.array()
	reply := tableReply{cursor: string(d.view())}
	reply.count = d.bounded(d.array())
	reply.changes = d
	d.skip(reply.count)
	if parts > 2 && d.peek() != 0xc0 {
		reply.readInfo(&d)
	}
	previous := 0
	for _, end := range reply.ends {
		if end < previous || end > reply.count {
			return reply, errMalformedChanges
		}
		previous = end
	}
	if d.err != nil || parts < 2 || reply.cursor == "" {
		return reply, errMalformedChanges
	}
	return reply, nil
}

func (r *tableReply) readInfo(d *decoder) {
	for count := d.pairs(); count > 0 && d.err == nil; count-- {
		switch string(d.view()) {
		case "snapshot":
			r.inSnapshot = d.next(0) == true
		case "more":
			r.behind = d.next(0) == true
		case "reachable":
			r.reachable = d.next(0) == true
		case "ends":
			r.ends = make([]int, d.bounded(d.array()))
			for at := range r.ends {
				r.ends[at] = int(numberOf(d.next(0)))
			}
		default:
			d.skip(1)
		}
	}
}

// confirms reports whether the reply proves that the follower has caught up with every partition.
func (r *tableReply) confirms() bool {
	return !r.behind && (r.reachable || r.count == 0)
}

func (r *tableReply) nextChange() (change replyChange, err error) {
	d := &r.changes
	fields := d.array()
	switch string(d.view()) {
	case string(changeRows):
		change.kind, change.key = changeRows, string(d.view())
		change.readRows(d)
	case string(ChangePut):
		change.kind = ChangePut
		change.key, change.data = copyPair(d.view(), d.view())
	case string(ChangeCollection):
		change.kind = ChangeCollection
		change.key, change.data = copyPair(d.view(), d.view())
	default: // A table treats expiry and eviction like a deletion
		change.kind, change.key = ChangeDelete, string(d.view())
		d.skip(1)
	}
	if d.skip(fields - 3); d.err != nil || fields < 6 {
		return change, errMalformedChanges
	}
	return change, nil
}

func (c *replyChange) readRows(d *decoder) {
	for count := d.pairs(); count > 0 && d.err == nil; count-- {
		switch string(d.view()) {
		case "reset":
			c.reset = d.next(0) == true
		case "owned":
			c.flags.owned = d.next(0) == true
		case "loading":
			c.flags.loading = d.next(0) == true
		case "rows":
			elements := d.bounded(d.array())
			c.rowCount, c.rows = elements/2, *d
			if d.skip(elements); elements%2 != 0 {
				d.err = cmp.Or(d.err, errors.New("a field has no value"))
			}
		default:
			d.skip(1)
		}
	}
}

// nextRow cannot fail, because readRows has already walked over the rows.
func (c *replyChange) nextRow() (next row) {
	c.rowCount--
	field, data := c.rows.view(), c.rows.view()
	next.field, next.data = copyPair(field, data)
	next.isRemoval = data == nil
	return next
}

// copyPair copies a name and its value with one allocation. A Go map replaces the key along with the value, so a value
// that has been overwritten does not stay in memory.
func copyPair(name, data []byte) (string, string) {
	var both strings.Builder
	both.Grow(len(name) + len(data))
	both.Write(name)
	both.Write(data)
	return both.String()[:len(name)], both.String()[len(name):]
}
