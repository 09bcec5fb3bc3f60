// SPDX-License-Identifier: MPL-2.0

package zgrid

import "context"

// Set holds distinct members within one key. Members are compared by their encoded bytes. A missing key is an empty set.
type Set[V any] struct{ collection[V] }

// SetOf returns the set with this key. It uses the map's codec, TTL and fence.
func (m *Map[V]) SetOf(key string) *Set[V] {
	return &Set[V]{collection[V]{source: m, key: key}}
}

// Add adds members, and returns how many were new.
func (s *Set[V]) Add(ctx context.Context, members ...V) (int64, error) {
	return toInt(s.doEach(ctx, "SADD", listOf(members, asElement)))
}

// Remove removes members, and returns how many existed.
func (s *Set[V]) Remove(ctx context.Context, members ...V) (int64, error) {
	return toInt(s.doEach(ctx, "SREM", listOf(members, asElement)))
}

// Has reports whether a value is a member.
func (s *Set[V]) Has(ctx context.Context, member V) (bool, error) {
	return toBool(s.Do(ctx, "SISMEMBER", element{member}))
}

// HasMany reports for each value whether it is a member.
func (s *Set[V]) HasMany(ctx context.Context, members ...V) ([]bool, error) {
	result, err := s.doEach(ctx, "SMISMEMBER", listOf(members, asElement))
	return toSlice(result, err, func(flag any) (bool, error) { return toBool(flag, nil) })
}

// Members returns all members, in no particular order.
func (s *Set[V]) Members(ctx context.Context) ([]V, error) {
	return s.toValues(s.Do(ctx, "SMEMBERS"))
}

// Pop removes and returns a random member, or returns ErrNotFound.
func (s *Set[V]) Pop(ctx context.Context) (V, error) {
	return s.toValue(s.find(ctx, "SPOP"))
}

// Random returns up to count distinct random members.
func (s *Set[V]) Random(ctx context.Context, count int64) ([]V, error) {
	return s.toValues(s.Do(ctx, "SRANDMEMBER", count))
}

// Len returns the number of members.
func (s *Set[V]) Len(ctx context.Context) (int64, error) {
	return toInt(s.Do(ctx, "SCARD"))
}
