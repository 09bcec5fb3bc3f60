// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"fmt"
)

// rawValue is the value of a reply in its MessagePack encoding. A follower reads it on its own goroutine, and copies only
// what it keeps. The general decoder would allocate four times for each row, while the connections are locked.
type rawValue []byte

// raw returns a copy of the next value without decoding it.
func (d *decoder) raw() rawValue {
	start := d.data
	d.skip(1)
	return bytes.Clone(start[:len(start)-len(d.data)])
}

// skip moves past a number of values.
func (d *decoder) skip(count int) {
	for ; count > 0 && d.err == nil; count-- {
		switch code := d.peek(); {
		case code&0xf0 == 0x90 || code == 0xdc || code == 0xdd:
			count += d.bounded(d.array())
		case code&0xf0 == 0x80 || code == 0xde || code == 0xdf:
			count += 2 * d.pairs()
		case code >= 0xcc && code <= 0xd3:
			d.take(1 + 1<<(code&3))
		case code < 0x80 || code >= 0xe0 || code == 0xc2 || code == 0xc3:
			d.take(1)
		default:
			d.view()
		}
	}
}

// peek returns the type byte of the next value.
func (d *decoder) peek() byte {
	if len(d.data) == 0 {
		d.err = errShort
		return 0xc0
	}
	return d.data[0]
}

// bounded returns a number of elements, unless the remaining data is too short for them.
func (d *decoder) bounded(count int) int {
	if count < 0 || count > len(d.data) {
		d.err = errShort
		return 0
	}
	return count
}

// pairs begins a map, and returns how many pairs it has.
func (d *decoder) pairs() int {
	switch code := byte(d.uint(1)); {
	case code&0xf0 == 0x80:
		return int(code & 15)
	case code == 0xde || code == 0xdf:
		return d.bounded(int(d.uint(2 << (code - 0xde))))
	default:
		d.err = fmt.Errorf("expected a map, got type byte %x", code)
		return 0
	}
}

// view returns the bytes of the next value as dataOf does, but without copying a string. The result is nil only for nil.
func (d *decoder) view() []byte {
	switch code := d.peek(); {
	case code&0xe0 == 0xa0:
		return d.take(int(d.uint(1) & 31))
	case code >= 0xc4 && code <= 0xc6:
		d.take(1)
		return d.take(int(d.uint(1 << (code - 0xc4))))
	case code >= 0xd9 && code <= 0xdb:
		d.take(1)
		return d.take(int(d.uint(1 << (code - 0xd9))))
	}
	return dataOf(d.next(0))
}
