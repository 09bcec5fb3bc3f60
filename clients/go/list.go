// SPDX-License-Identifier: MPL-2.0

package zgrid

import "context"

// List is a sequence of values within one key. A missing key is an empty list. Negative indexes count from the end.
type List[V any] struct{ collection[V] }

// List returns the list with this key. It uses the map's codec, TTL and fence.
func (m *Map[V]) List(key string) *List[V] {
	return &List[V]{collection[V]{source: m, key: key}}
}

// PushBack appends values, and returns the new length.
func (l *List[V]) PushBack(ctx context.Context, values ...V) (int64, error) {
	return l.push(ctx, "RPUSH", values)
}

// PushFront inserts each value at the front in turn, and returns the new length.
func (l *List[V]) PushFront(ctx context.Context, values ...V) (int64, error) {
	return l.push(ctx, "LPUSH", values)
}

// PopBack removes and returns the last value, or returns ErrNotFound.
func (l *List[V]) PopBack(ctx context.Context) (V, error) {
	return l.toValue(l.find(ctx, "RPOP"))
}

// PopFront removes and returns the first value, or returns ErrNotFound.
func (l *List[V]) PopFront(ctx context.Context) (V, error) {
	return l.toValue(l.find(ctx, "LPOP"))
}

// Get returns the value at an index, or ErrNotFound.
func (l *List[V]) Get(ctx context.Context, index int64) (V, error) {
	return l.toValue(l.find(ctx, "LINDEX", index))
}

// Set replaces the value at an index. If there is none, the error is ErrConflict.
func (l *List[V]) Set(ctx context.Context, index int64, value V) error {
	_, err := l.Do(ctx, "LSET", index, element{value})
	return err
}

// Range returns the values from first to last, inclusive.
func (l *List[V]) Range(ctx context.Context, first, last int64) ([]V, error) {
	return l.toValues(l.Do(ctx, "LRANGE", first, last))
}

// Trim keeps only the values from first to last, inclusive.
func (l *List[V]) Trim(ctx context.Context, first, last int64) error {
	_, err := l.Do(ctx, "LTRIM", first, last)
	return err
}

// Index returns the index of a value's first occurrence, or ErrNotFound.
func (l *List[V]) Index(ctx context.Context, value V) (int64, error) {
	return toInt(l.find(ctx, "LPOS", element{value}))
}

// Remove removes up to count occurrences (all if 0, from the end if negative), and returns how many it removed.
func (l *List[V]) Remove(ctx context.Context, value V, count int64) (int64, error) {
	return toInt(l.Do(ctx, "LREM", count, element{value}))
}

// Len returns the number of values.
func (l *List[V]) Len(ctx context.Context) (int64, error) {
	return toInt(l.Do(ctx, "LLEN"))
}

func (l *List[V]) push(ctx context.Context, command string, values []V) (int64, error) {
	if len(values) == 0 {
		return l.Len(ctx)
	}
	return toInt(l.Do(ctx, command, listOf(values, asElement)...))
}
