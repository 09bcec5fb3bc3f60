// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// MessagePack, as far as the protocol has it.

// bin is stored as bytes.
type bin string

// pair is an option of a record.
type pair struct {
	name  string
	value any
}

var big = binary.BigEndian

// appendHead begins a string, bytes, an array or a map. short: the code of one with up to most elements, if there is
// such; codes of lengths in one byte (0: none), two and four.
func appendHead(out []byte, size int, short byte, most int, one, two, four byte) []byte {
	switch {
	case size <= most:
		return append(out, short|byte(size))
	case size < 1<<8 && one != 0:
		return append(out, one, byte(size))
	case size < 1<<16:
		return big.AppendUint16(append(out, two), uint16(size))
	}
	return big.AppendUint32(append(out, four), uint32(size))
}

func appendText(out []byte, text string) []byte {
	return append(appendHead(out, len(text), 0xa0, 31, 0xd9, 0xda, 0xdb), text...)
}

func appendBytes[T bin | []byte](out []byte, data T) []byte {
	return append(appendHead(out, len(data), 0, -1, 0xc4, 0xc5, 0xc6), data...)
}

func appendUint(out []byte, number uint64) []byte {
	switch {
	case number < 1<<7:
		return append(out, byte(number))
	case number < 1<<8:
		return append(out, 0xcc, byte(number))
	case number < 1<<16:
		return big.AppendUint16(append(out, 0xcd), uint16(number))
	case number < 1<<32:
		return big.AppendUint32(append(out, 0xce), uint32(number))
	}
	return big.AppendUint64(append(out, 0xcf), number)
}

func appendInt(out []byte, number int64) []byte {
	if number >= 0 {
		return appendUint(out, uint64(number))
	}
	if number >= -32 {
		return append(out, byte(number))
	}
	return big.AppendUint64(append(out, 0xd3), uint64(number))
}

// appendAny encodes what a record may have; an error names a type that the protocol does not have.
func appendAny(out []byte, value any) ([]byte, error) {
	var err error
	switch value := value.(type) {
	case nil:
		return append(out, 0xc0), nil
	case string:
		return appendText(out, value), nil
	case bin:
		return appendBytes(out, value), nil
	case []byte:
		return appendBytes(out, value), nil
	case bool:
		if value {
			return append(out, 0xc3), nil
		}
		return append(out, 0xc2), nil
	case int:
		return appendInt(out, int64(value)), nil
	case int64:
		return appendInt(out, value), nil
	case uint64:
		return appendUint(out, value), nil
	case float64:
		return big.AppendUint64(append(out, 0xcb), math.Float64bits(value)), nil
	case []row:
		out = appendHead(out, 2*len(value), 0x90, 15, 0, 0xdc, 0xdd)
		for _, one := range value {
			if out = appendBytes(out, bin(one.field)); one.isRemoval {
				out = append(out, 0xc0)
			} else {
				out = appendBytes(out, bin(one.data))
			}
		}
		return out, nil
	case []pair:
		out = appendHead(out, len(value), 0x80, 15, 0, 0xde, 0xdf)
		for _, one := range value {
			if out, err = appendAny(appendText(out, one.name), one.value); err != nil {
				return nil, err
			}
		}
		return out, nil
	case map[string]any:
		out = appendHead(out, len(value), 0x80, 15, 0, 0xde, 0xdf)
		for name, one := range value {
			if out, err = appendAny(appendText(out, name), one); err != nil {
				return nil, err
			}
		}
		return out, nil
	case []any:
		out = appendHead(out, len(value), 0x90, 15, 0, 0xdc, 0xdd)
		for _, one := range value {
			if out, err = appendAny(out, one); err != nil {
				return nil, err
			}
		}
		return out, nil
	}
	return nil, fmt.Errorf("cannot encode type %T", value)
}

var (
	errShort = errors.New("truncated data")
	errDeep  = errors.New("data is nested too deeply")
)

// decoder takes a body apart. What it returns are copies.
type decoder struct {
	data []byte
	err  error // The first one; then all is zero
}

func (d *decoder) more() bool {
	return d.err == nil && len(d.data) > 0
}

// take returns the next bytes, and nil at the end.
func (d *decoder) take(size int) []byte {
	if size > len(d.data) || size < 0 {
		d.err, d.data = errShort, nil
		return nil
	}
	taken := d.data[:size]
	d.data = d.data[size:]
	return taken
}

// uint reads a number of 1, 2, 4 or 8 bytes.
func (d *decoder) uint(size int) uint64 {
	number := uint64(0)
	for _, one := range d.take(size) {
		number = number<<8 | uint64(one)
	}
	return number
}

// array begins an array, and returns how many elements it has.
func (d *decoder) array() int {
	code := d.take(1)
	switch {
	case code == nil:
	case code[0]&0xf0 == 0x90:
		return int(code[0] & 15)
	case code[0] == 0xdc:
		return int(d.uint(2))
	case code[0] == 0xdd:
		return int(d.uint(4))
	default:
		d.err = fmt.Errorf("expected an array, got type byte %x", code[0])
	}
	return 0
}

// next reads a value: nil, bool, int64, uint64 (above the others), float64, string, []byte, []any or map[string]any.
func (d *decoder) next(depth int) any {
	first := d.take(1)
	if first == nil {
		return nil
	}
	if depth > 32 {
		d.err = errDeep
		return nil
	}
	switch code := first[0]; {
	case code < 0x80:
		return int64(code)
	case code < 0x90:
		return d.dictionary(int(code&15), depth)
	case code < 0xa0:
		return d.list(int(code&15), depth)
	case code < 0xc0:
		return string(d.take(int(code & 31)))
	case code >= 0xe0:
		return int64(int8(code))
	case code >= 0xc4 && code <= 0xc6:
		return append([]byte{}, d.take(int(d.uint(1<<(code-0xc4))))...)
	case code >= 0xcc && code <= 0xcf:
		if number := d.uint(1 << (code - 0xcc)); number > math.MaxInt64 {
			return number
		} else {
			return int64(number)
		}
	case code >= 0xd0 && code <= 0xd3:
		size := 1 << (code - 0xd0)
		return int64(d.uint(size)<<(64-8*size)) >> (64 - 8*size)
	case code >= 0xd9 && code <= 0xdb:
		return string(d.take(int(d.uint(1 << (code - 0xd9)))))
	case code == 0xdc || code == 0xdd:
		return d.list(int(d.uint(2<<(code-0xdc))), depth)
	case code == 0xde || code == 0xdf:
		return d.dictionary(int(d.uint(2<<(code-0xde))), depth)
	default:
		return d.constant(code)
	}
}

func (d *decoder) constant(code byte) any {
	switch code {
	case 0xc0:
		return nil
	case 0xc2, 0xc3:
		return code == 0xc3
	case 0xca:
		return float64(math.Float32frombits(uint32(d.uint(4))))
	case 0xcb:
		return math.Float64frombits(d.uint(8))
	}
	d.err = fmt.Errorf("unexpected type byte %x", code)
	return nil
}

func (d *decoder) list(count, depth int) any {
	if count < 0 || count > len(d.data) {
		d.err = errShort
		return nil
	}
	values := make([]any, count)
	for at := range values {
		values[at] = d.next(depth + 1)
	}
	return values
}

func (d *decoder) dictionary(count, depth int) any {
	if count < 0 || count > len(d.data) {
		d.err = errShort
		return nil
	}
	values := make(map[string]any, count)
	for ; count > 0 && d.err == nil; count-- {
		name := d.next(depth + 1)
		values[textOf(name)] = d.next(depth + 1)
	}
	return values
}

// textOf is text that came as text or as bytes.
func textOf(value any) string {
	switch value := value.(type) {
	case string:
		return value
	case []byte:
		return string(value)
	case bin:
		return string(value)
	case nil:
		return ""
	}
	return fmt.Sprint(value)
}

// numberOf is 0 for what is no whole number.
func numberOf(value any) int64 {
	switch value := value.(type) {
	case int64:
		return value
	case uint64:
		return math.MaxInt64
	}
	return 0
}

// versionOf keeps all 64 bits, because the version of a missing key has the highest one set.
func versionOf(value any) uint64 {
	if large, ok := value.(uint64); ok {
		return large
	}
	return uint64(numberOf(value))
}

// dataOf are the bytes of a value.
func dataOf(value any) []byte {
	switch value := value.(type) {
	case []byte:
		return value
	case nil:
		return nil
	case int64, uint64, float64:
		return fmt.Append(nil, value)
	}
	return bytes.Clone([]byte(textOf(value)))
}
