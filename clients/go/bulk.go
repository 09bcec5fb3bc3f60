// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
)

const (
	bulkPart      = 1 << 14  // The most unanswered requests of one bulk call
	bulkPartBytes = 16 << 20 // A part ends when its requests have this many bytes
)

// bulkProgress is shared by the requests of a part. Their timeout begins again with each reply, because nobody knows
// beforehand how large the replies are. It belongs to the state machine.
type bulkProgress struct {
	answeredAt int64
}

// nextPart builds the requests that are sent together, from index from up to at most index end.
func nextPart(from, end int, build func(at int) (*request, error)) ([]*request, error) {
	var part []*request
	progress := &bulkProgress{}
	for size := 0; from+len(part) < end && len(part) < bulkPart && size < bulkPartBytes; {
		r, err := build(from + len(part))
		if err != nil {
			return nil, err
		}
		r.bulk, r.continues = progress, from > 0
		part, size = append(part, r), size+r.size()
	}
	return part, nil
}

// many executes a request for each key, a part at a time, and returns the first error. Up to that error, each gets the
// requests that have found an entry. It stops at an outage, because each further part would take another timeout.
func (m *Map[V]) many(ctx context.Context, op string, keys []string, build func(at int) (*request, error),
	each func(key string, r *request) error) (failure error) {
	if m.err != nil {
		return m.err
	}
	for from, outage := 0, false; from < len(keys) && !outage; {
		part, err := nextPart(from, len(keys), build)
		if err != nil {
			return err
		}
		if from == 0 && len(part) < len(keys) {
			m.grid.sockets.addBulkCalls(1)
			defer m.grid.sockets.addBulkCalls(-1)
		}
		if err := m.grid.sockets.run(ctx, part...); err != nil {
			return err
		}
		for at, r := range part {
			err := check(r, op, m.name, keys[from+at], StatusNotFound)
			outage = outage || r.misdirected || err != nil && isTransient(err)
			if failure == nil && err == nil && r.status == StatusOK {
				err = each(keys[from+at], r)
			}
			if failure == nil {
				failure = err
			}
			part[at] = nil // Its reply can be freed while the others are decoded
		}
		from += len(part)
	}
	return failure
}
