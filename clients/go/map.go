// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"strconv"
	"time"
)

// The entries that a SCAN looks at. Later pages are larger, so that the router reads several partitions for each.
const (
	scanFirstPage = 1000
	scanPage      = 10000
)

// Map is a map in the cluster, with values of one type. Keys are strings of any bytes.
type Map[V any] struct {
	grid    *Grid
	name    string
	options mapOptions
	err     error // Of the options: each call returns it
}

// Entry is what All returns.
type Entry[V any] struct {
	Key   string
	Value V
}

// MapOf returns a map. []byte and string are stored as they are, all else as JSON, unless the URL or an option names
// another codec.
func MapOf[V any](grid *Grid, name string, options ...MapOption) *Map[V] {
	m := &Map[V]{grid: grid, name: name, options: mapOptions{codec: grid.codec}}
	if name == "" {
		m.err = errors.New("zgrid: the map name must not be empty")
	}
	for _, option := range options {
		m.err = errors.Join(m.err, option.mapOption(&m.options))
	}
	if reflect.TypeFor[V]().Kind() == reflect.Interface {
		m.options.codec = forInterfaces(m.options.codec)
	}
	if m.options.near != 0 {
		grid.near.used.Store(true)
	}
	return m
}

// WithFence returns the same map for the holder of a lock. Its reads and writes of keys carry the token, bypass the near
// cache, and fail with ErrFenced once a later holder has read or written the key with its own. All, Keys and Clear are not
// fenced.
func (m *Map[V]) WithFence(token uint64) *Map[V] {
	fenced := *m
	fenced.options.fence, fenced.options.near = Fence(token), 0
	fenced.err = errors.Join(m.err, Fence(token).check())
	return &fenced
}

// requestOf makes a request without a value. Its only option is the map's fence.
func (m *Map[V]) requestOf(kind kind, op, key string) (*request, error) {
	if m.options.fence == 0 {
		return newRequest(kind, slotOf(key), op, m.name, bin(key))
	}
	return newRequest(kind, slotOf(key), op, m.name, bin(key), nil, m.options.fencing())
}

// run executes requests for a key each.
func (m *Map[V]) run(ctx context.Context, requests ...*request) error {
	if m.err != nil {
		return m.err
	}
	return m.grid.sockets.run(ctx, requests...)
}

func (m *Map[V]) read(ctx context.Context, op, key string) (*request, error) {
	r, err := m.requestOf(read, op, key)
	if err == nil {
		err = m.run(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	return r, check(r, op, m.name, key)
}

// writeOf makes a request that changes an entry.
func (m *Map[V]) writeOf(op, key string, value any, pairs []pair) (*request, error) {
	if len(pairs) == 0 {
		return newRequest(write, slotOf(key), op, m.name, bin(key), value)
	}
	return newRequest(write, slotOf(key), op, m.name, bin(key), value, pairs)
}

func (m *Map[V]) write(ctx context.Context, op, key string, value any, options []WriteOption, taken ...string) (
	*request, error) {
	pairs, err := writingOf(op, m.options, options, taken...)
	if err != nil {
		return nil, err
	}
	r, err := m.writeOf(op, key, value, pairs)
	if err != nil {
		return nil, err
	}
	m.grid.near.forget(m.name, key)
	if err := m.run(ctx, r); err != nil {
		return nil, err
	}
	return r, check(r, op, m.name, key)
}

// decode also makes a value of what is no bytes: a number that Add has written.
func (m *Map[V]) decode(value any) (found V, err error) {
	err = decodeWith(m.options.codec, dataOf(value), &found)
	return found, err
}

// existed: an entry that does not exist is no error.
func existed(err error) (bool, error) {
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// Get returns the value of a key, or ErrNotFound. If the key holds a collection, the error is ErrRefused with
// StatusWrongType.
func (m *Map[V]) Get(ctx context.Context, key string) (V, error) {
	if m.options.near != 0 {
		return m.getNear(ctx, key)
	}
	value, _, err := m.Entry(ctx, key)
	return value, err
}

func (m *Map[V]) getNear(ctx context.Context, key string) (value V, err error) {
	near := &m.grid.near
	kept, ok := near.find(m.name, key, m.grid.sockets.now(), m.options.near)
	if !ok || ctx.Err() != nil {
		r, err := newRequest(read, slotOf(key), "GET", m.name, bin(key), nil, []pair{{"track", true}})
		if err == nil {
			r.stamp = near.stamp(key)
			err = m.run(ctx, r)
		}
		if err != nil {
			return value, err
		}
		if err := check(r, "GET", m.name, key, StatusNotFound); err != nil {
			return value, err
		}
		kept = nearCopy{status: r.status, data: dataOf(r.value)}
	}
	if kept.status == StatusNotFound {
		return value, check(&request{status: kept.status}, "GET", m.name, key)
	}
	return m.decode(bytes.Clone(kept.data)) // Whoever gets a []byte may change it
}

// Entry returns the value of a key and its version, for Replace and Delete; or ErrNotFound.
func (m *Map[V]) Entry(ctx context.Context, key string) (value V, version uint64, err error) {
	r, err := m.read(ctx, "GET", key)
	if err != nil {
		return value, 0, err
	}
	value, err = m.decode(r.value)
	return value, r.version, err
}

// Has tells whether there is an entry.
func (m *Map[V]) Has(ctx context.Context, key string) (bool, error) {
	_, err := m.read(ctx, "EXISTS", key)
	return existed(err)
}

// Set stores a value. ErrConflict: the condition of an option does not hold.
func (m *Map[V]) Set(ctx context.Context, key string, value V, options ...WriteOption) error {
	_, err := m.put(ctx, key, value, options)
	return err
}

// Replace stores a value if there is an entry, and returns its new version. With Version or Equals: if it is still that
// one. Else the error is ErrConflict.
func (m *Map[V]) Replace(ctx context.Context, key string, value V, options ...WriteOption) (uint64, error) {
	conditional := false
	for _, option := range options {
		switch option.(type) {
		case Version, equals:
			conditional = true
		}
	}
	if !conditional {
		options = append(options[:len(options):len(options)], IfPresent)
	}
	return m.put(ctx, key, value, options)
}

func (m *Map[V]) put(ctx context.Context, key string, value V, options []WriteOption) (uint64, error) {
	data, err := encodeWith(m.options.codec, value)
	if err != nil {
		return 0, err
	}
	r, err := m.write(ctx, "PUT", key, data, options, "px", "fence", "nx", "xx", "keepttl", "ifversion", "ifeq")
	if failure, ok := err.(*Error); ok && failure.Status == StatusNotFound {
		failure.kind = ErrConflict
		failure.Detail = ErrNotFound.Error()
	}
	if err != nil {
		return 0, err
	}
	return r.version, nil
}

// Delete removes an entry. false: there was none.
func (m *Map[V]) Delete(ctx context.Context, key string, options ...WriteOption) (bool, error) {
	_, err := m.write(ctx, "DEL", key, nil, options, "ifversion", "fence")
	return existed(err)
}

// Pop removes an entry and returns its value, or ErrNotFound.
func (m *Map[V]) Pop(ctx context.Context, key string, options ...WriteOption) (value V, err error) {
	r, err := m.write(ctx, "GETDEL", key, nil, options, "fence")
	if err != nil {
		return value, err
	}
	return m.decode(r.value)
}

// Exchange stores a value and returns the one before. false: there was none.
func (m *Map[V]) Exchange(ctx context.Context, key string, value V, options ...WriteOption) (old V, was bool, err error) {
	data, err := encodeWith(m.options.codec, value)
	if err != nil {
		return old, false, err
	}
	r, err := m.write(ctx, "GETPUT", key, data, options, "px", "fence")
	if err != nil || r.value == nil {
		return old, false, err
	}
	old, err = m.decode(r.value)
	return old, true, err
}

// Add adds to a number, which may be absent, and returns the sum. It counts once, whatever fails.
func (m *Map[V]) Add(ctx context.Context, key string, amount int64, options ...WriteOption) (int64, error) {
	r, err := m.write(ctx, "INCR", key, amount, options, "px", "fence", "initial", "newttl")
	if err != nil {
		return 0, err
	}
	return numberOf(r.value), nil
}

// AddFloat is Add for numbers that are not whole.
func (m *Map[V]) AddFloat(ctx context.Context, key string, amount float64, options ...WriteOption) (float64, error) {
	r, err := m.write(ctx, "INCRBYFLOAT", key, amount, options, "px", "fence", "initial", "newttl")
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(string(dataOf(r.value)), 64)
}

// Append adds bytes to the end of a value, without the codec, and returns the new length.
func (m *Map[V]) Append(ctx context.Context, key string, data []byte, options ...WriteOption) (int64, error) {
	r, err := m.write(ctx, "APPEND", key, append([]byte{}, data...), options, "fence")
	if err != nil {
		return 0, err
	}
	return numberOf(r.value), nil
}

// TTL returns how long an entry lives, 0 if it stays, or ErrNotFound.
func (m *Map[V]) TTL(ctx context.Context, key string) (time.Duration, error) {
	r, err := m.read(ctx, "TTL", key)
	if err != nil {
		return 0, err
	}
	left := numberOf(r.value)
	if left < 0 {
		return 0, nil
	}
	return time.Duration(max(1, left)) * time.Millisecond, nil
}

// Expire sets how long an entry lives; 0: it stays. false: there is none.
func (m *Map[V]) Expire(ctx context.Context, key string, ttl time.Duration, options ...WriteOption) (bool, error) {
	op, value := "PERSIST", any(nil)
	if ttl != 0 {
		px, err := milliseconds(ttl, "TTL")
		if err != nil {
			return false, err
		}
		op, value = "PEXPIRE", px
	}
	_, err := m.write(ctx, op, key, value, options, "fence")
	return existed(err)
}

// Touch marks an entry as used. false: there is none.
func (m *Map[V]) Touch(ctx context.Context, key string) (bool, error) {
	_, err := m.read(ctx, "TOUCH", key)
	return existed(err)
}

// GetMany returns those that exist.
func (m *Map[V]) GetMany(ctx context.Context, keys ...string) (map[string]V, error) {
	values := make(map[string]V, len(keys))
	err := m.many(ctx, "GET", keys, func(at int) (*request, error) {
		return m.requestOf(read, "GET", keys[at])
	}, func(key string, r *request) (err error) {
		values[key], err = m.decode(r.value)
		return err
	})
	if err != nil {
		return nil, err
	}
	return values, nil
}

// SetMany stores all, each on its own. After an error some may be stored.
func (m *Map[V]) SetMany(ctx context.Context, values map[string]V, options ...WriteOption) error {
	pairs, err := writingOf("SetMany", m.options, options, "px", "fence")
	if err != nil {
		return err
	}
	keys, encoded := make([]string, 0, len(values)), make([][]byte, 0, len(values))
	for key, value := range values {
		data, err := encodeWith(m.options.codec, value)
		if err != nil {
			return err // Nothing is sent if any value is invalid
		}
		keys, encoded = append(keys, key), append(encoded, data)
	}
	m.forget(keys)
	return m.many(ctx, "PUT", keys, func(at int) (*request, error) {
		data := encoded[at]
		encoded[at] = nil
		return m.writeOf("PUT", keys[at], data, pairs)
	}, func(string, *request) error { return nil })
}

// DeleteMany removes entries, and returns how many there were.
func (m *Map[V]) DeleteMany(ctx context.Context, keys ...string) (count int, err error) {
	m.forget(keys)
	err = m.many(ctx, "DEL", keys, func(at int) (*request, error) {
		return m.requestOf(write, "DEL", keys[at])
	}, func(string, *request) error {
		count++
		return nil
	})
	return count, err
}

func (m *Map[V]) forget(keys []string) {
	for _, key := range keys {
		m.grid.near.forget(m.name, key)
	}
}

// Size returns how many entries there are.
func (m *Map[V]) Size(ctx context.Context) (int64, error) {
	if m.err != nil {
		return 0, m.err
	}
	r, err := m.grid.call(ctx, read, "SIZE", m.name)
	if err != nil {
		return 0, err
	}
	return numberOf(r.value), nil
}

// Clear removes all entries.
func (m *Map[V]) Clear(ctx context.Context) error {
	if m.err != nil {
		return m.err
	}
	m.grid.near.clear()
	_, err := m.grid.call(ctx, unguarded, "DESTROY", m.name)
	return err
}

// All reads the whole map. match: a glob for keys, "" for all. After an error it ends. It skips collections, such as
// queues, because they have no single value.
func (m *Map[V]) All(ctx context.Context, match string) iter.Seq2[Entry[V], error] {
	return func(yield func(Entry[V], error) bool) {
		m.scan(ctx, match, true, func(key string, data any, err error) bool {
			if err == nil && data == nil {
				return true
			}
			one := Entry[V]{Key: key}
			if err == nil {
				one.Value, err = m.decode(data)
			}
			return yield(one, err) && err == nil
		})
	}
}

// Keys is like All, but reads only the keys, including those of collections.
func (m *Map[V]) Keys(ctx context.Context, match string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		m.scan(ctx, match, false, func(key string, _ any, err error) bool { return yield(key, err) })
	}
}

func (m *Map[V]) scan(ctx context.Context, match string, values bool, each func(string, any, error) bool) {
	if m.err != nil {
		each("", nil, m.err)
		return
	}
	for cursor, count := any(0), scanFirstPage; ; count = scanPage {
		options := []pair{{"cursor", cursor}, {"count", count}, {"withvalues", values}}
		if match != "" {
			options = append(options, pair{"match", bin(match)})
		}
		r, err := m.grid.call(ctx, read, "SCAN", m.name, nil, nil, options)
		if err != nil {
			each("", nil, err)
			return
		}
		items, _ := r.value.([]any)
		step := 1
		if values {
			step = 2
		}
		for at := 0; at+step <= len(items); at += step {
			if err := ctx.Err(); err != nil {
				each("", nil, &Error{Op: "SCAN", Map: m.name, Status: StatusTimeout, kind: ErrTimeout, ended: err})
				return
			}
			if !each(textOf(items[at]), items[at+step-1], nil) {
				return
			}
		}
		if cursor = r.meta["cursor"]; cursor == nil || cursor == int64(0) {
			return
		}
	}
}

// Lock locks one key of this map; see Grid.Lock.
func (m *Map[V]) Lock(ctx context.Context, key string, options ...LockOption) (*Lock, error) {
	if m.err != nil {
		return nil, m.err
	}
	return m.grid.lock(ctx, m.name, key, options)
}

// String names the map.
func (m *Map[V]) String() string {
	return fmt.Sprintf("map %q", m.name)
}
