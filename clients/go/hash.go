// SPDX-License-Identifier: MPL-2.0

package zgrid

import "context"

// Hash maps field names to values within one key. A missing key is an empty hash.
type Hash[V any] struct{ collection[V] }

// Hash returns the hash with this key. It uses the map's codec, TTL and fence.
func (m *Map[V]) Hash(key string) *Hash[V] {
	return &Hash[V]{collection[V]{source: m, key: key}}
}

// Get returns the value of a field, or ErrNotFound.
func (h *Hash[V]) Get(ctx context.Context, field string) (V, error) {
	return h.toValue(h.find(ctx, "HGET", field))
}

// GetMany returns the values of the fields that exist.
func (h *Hash[V]) GetMany(ctx context.Context, fields ...string) (map[string]V, error) {
	result, err := h.doEach(ctx, "HMGET", listOf(fields, asField))
	items, _ := result.([]any)
	var found []any
	for at, item := range items[:min(len(items), len(fields))] {
		if item != nil {
			found = append(found, fields[at], item)
		}
	}
	return h.toMap(found, err)
}

// GetAll returns all fields and their values.
func (h *Hash[V]) GetAll(ctx context.Context) (map[string]V, error) {
	return h.toMap(h.Do(ctx, "HGETALL"))
}

// Set stores a value, and reports whether the field is new.
func (h *Hash[V]) Set(ctx context.Context, field string, value V) (bool, error) {
	return toBool(h.Do(ctx, "HSET", field, element{value}))
}

// SetIfAbsent stores a value unless the field exists, and reports whether it did.
func (h *Hash[V]) SetIfAbsent(ctx context.Context, field string, value V) (bool, error) {
	return toBool(h.Do(ctx, "HSETNX", field, element{value}))
}

// SetMany stores values atomically, and returns the number of new fields.
func (h *Hash[V]) SetMany(ctx context.Context, values map[string]V) (int64, error) {
	return toInt(h.doEach(ctx, "HSET", fieldArguments(values)))
}

func fieldArguments[V any](values map[string]V) (arguments []any) {
	for field, value := range values {
		arguments = append(arguments, field, element{value})
	}
	return arguments
}

// Delete removes fields, and returns how many existed.
func (h *Hash[V]) Delete(ctx context.Context, fields ...string) (int64, error) {
	return toInt(h.doEach(ctx, "HDEL", listOf(fields, asField)))
}

// Has reports whether a field exists.
func (h *Hash[V]) Has(ctx context.Context, field string) (bool, error) {
	return toBool(h.Do(ctx, "HEXISTS", field))
}

// Len returns the number of fields.
func (h *Hash[V]) Len(ctx context.Context) (int64, error) {
	return toInt(h.Do(ctx, "HLEN"))
}

// Fields returns the names of all fields.
func (h *Hash[V]) Fields(ctx context.Context) ([]string, error) {
	result, err := h.Do(ctx, "HKEYS")
	return toSlice(result, err, func(name any) (string, error) { return textOf(name), nil })
}

// Values returns the values of all fields.
func (h *Hash[V]) Values(ctx context.Context) ([]V, error) {
	return h.toValues(h.Do(ctx, "HVALS"))
}

// Add adds to an integer field, which may be absent, and returns the sum.
func (h *Hash[V]) Add(ctx context.Context, field string, amount int64) (int64, error) {
	return toInt(h.Do(ctx, "HINCRBY", field, amount))
}

// AddFloat is Add for decimal numbers.
func (h *Hash[V]) AddFloat(ctx context.Context, field string, amount float64) (float64, error) {
	return toFloat(h.Do(ctx, "HINCRBYFLOAT", field, amount))
}

func (h *Hash[V]) toMap(result any, err error) (map[string]V, error) {
	items, _ := result.([]any)
	values := make(map[string]V, len(items)/2)
	for ; len(items) >= 2 && err == nil; items = items[2:] {
		values[textOf(items[0])], err = h.source.decode(items[1])
	}
	if err != nil {
		return nil, err
	}
	return values, nil
}
