// SPDX-License-Identifier: MPL-2.0

package zgrid

import "context"

// SortedSet holds distinct members within one key, ordered by score. Members are compared by their encoded bytes.
// A missing key is an empty set. Ranges include both ends, and negative ranks count from the end.
type SortedSet[V any] struct{ collection[V] }

// SortedSet returns the sorted set with this key. It uses the map's codec, TTL and fence.
func (m *Map[V]) SortedSet(key string) *SortedSet[V] {
	return &SortedSet[V]{collection[V]{source: m, key: key}}
}

// Add sets a member's score, and reports whether the member is new.
func (s *SortedSet[V]) Add(ctx context.Context, member V, score float64) (bool, error) {
	return toBool(s.Do(ctx, "ZADD", score, element{member}))
}

// AddMany sets scores atomically, and returns the number of new members.
func (s *SortedSet[V]) AddMany(ctx context.Context, members ...Scored[V]) (int64, error) {
	return toInt(s.doEach(ctx, "ZADD", scoreArguments(members)))
}

func scoreArguments[V any](members []Scored[V]) (arguments []any) {
	for _, one := range members {
		arguments = append(arguments, one.Score, element{one.Member})
	}
	return arguments
}

// Increment adds to the score of a member, which may be absent, and returns the sum.
func (s *SortedSet[V]) Increment(ctx context.Context, member V, amount float64) (float64, error) {
	return toFloat(s.Do(ctx, "ZINCRBY", amount, element{member}))
}

// Score returns a member's score, or ErrNotFound.
func (s *SortedSet[V]) Score(ctx context.Context, member V) (float64, error) {
	return toFloat(s.find(ctx, "ZSCORE", element{member}))
}

// Rank returns a member's position, where 0 has the lowest score, or ErrNotFound.
func (s *SortedSet[V]) Rank(ctx context.Context, member V) (int64, error) {
	return toInt(s.find(ctx, "ZRANK", element{member}))
}

// ReverseRank is like Rank, but 0 has the highest score.
func (s *SortedSet[V]) ReverseRank(ctx context.Context, member V) (int64, error) {
	return toInt(s.find(ctx, "ZREVRANK", element{member}))
}

// Range returns the members with these ranks, lowest score first.
func (s *SortedSet[V]) Range(ctx context.Context, first, last int64) ([]Scored[V], error) {
	return s.toScored(s.Do(ctx, "ZRANGE", first, last, "WITHSCORES"))
}

// ReverseRange is like Range, but starts with the highest score.
func (s *SortedSet[V]) ReverseRange(ctx context.Context, first, last int64) ([]Scored[V], error) {
	return s.toScored(s.Do(ctx, "ZREVRANGE", first, last, "WITHSCORES"))
}

// RangeByScore returns the members with scores from low to high. Use math.Inf for an open end.
func (s *SortedSet[V]) RangeByScore(ctx context.Context, low, high float64) ([]Scored[V], error) {
	return s.toScored(s.Do(ctx, "ZRANGEBYSCORE", low, high, "WITHSCORES"))
}

// Count returns the number of members with scores from low to high.
func (s *SortedSet[V]) Count(ctx context.Context, low, high float64) (int64, error) {
	return toInt(s.Do(ctx, "ZCOUNT", low, high))
}

// Remove removes members, and returns how many existed.
func (s *SortedSet[V]) Remove(ctx context.Context, members ...V) (int64, error) {
	return toInt(s.doEach(ctx, "ZREM", listOf(members, asElement)))
}

// RemoveByScore removes the members with scores from low to high, and returns their number.
func (s *SortedSet[V]) RemoveByScore(ctx context.Context, low, high float64) (int64, error) {
	return toInt(s.Do(ctx, "ZREMRANGEBYSCORE", low, high))
}

// PopMin removes and returns up to count members with the lowest scores.
func (s *SortedSet[V]) PopMin(ctx context.Context, count int64) ([]Scored[V], error) {
	return s.toScored(s.Do(ctx, "ZPOPMIN", count))
}

// PopMax removes and returns up to count members with the highest scores.
func (s *SortedSet[V]) PopMax(ctx context.Context, count int64) ([]Scored[V], error) {
	return s.toScored(s.Do(ctx, "ZPOPMAX", count))
}

// Len returns the number of members.
func (s *SortedSet[V]) Len(ctx context.Context) (int64, error) {
	return toInt(s.Do(ctx, "ZCARD"))
}

// Scored is a member of a sorted set with its score.
type Scored[V any] struct {
	Member V
	Score  float64
}

func (s *SortedSet[V]) toScored(result any, err error) ([]Scored[V], error) {
	return toSlice(result, err, func(item any) (one Scored[V], err error) {
		fields, _ := item.([]any)
		if len(fields) != 2 {
			return one, invalid("SortedSet", s.source.name, s.key, "malformed reply")
		}
		one.Member, err = s.source.decode(fields[0])
		one.Score, err = toFloat(fields[1], err)
		return one, err
	})
}
