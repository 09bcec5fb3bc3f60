// SPDX-License-Identifier: MPL-2.0

package zgrid

// TxSortedSet is a sorted set inside a transaction. Calls that return a result read the key and see the transaction's own writes.
// The others cause no conflict. All writes take effect at the commit, and if one fails, so does the transaction.
type TxSortedSet[V any] struct{ txCollection[V] }

// In returns the sorted set as a transaction sees it.
func (s *SortedSet[V]) In(tx *Tx) TxSortedSet[V] {
	return TxSortedSet[V]{s.in(tx)}
}

func (s TxSortedSet[V]) reader() *SortedSet[V] { return &SortedSet[V]{s.bound} }

// Add sets a member's score.
func (s TxSortedSet[V]) Add(member V, score float64) error {
	return s.write("ZADD", score, element{member})
}

// AddMany sets scores.
func (s TxSortedSet[V]) AddMany(members ...Scored[V]) error {
	return s.write("ZADD", scoreArguments(members)...)
}

// Increment adds to the score of a member, which may be absent.
func (s TxSortedSet[V]) Increment(member V, amount float64) error {
	return s.write("ZINCRBY", amount, element{member})
}

// Score returns a member's score, or ErrNotFound.
func (s TxSortedSet[V]) Score(member V) (float64, error) {
	return s.reader().Score(s.tx.ctx, member)
}

// Rank returns a member's position, where 0 has the lowest score, or ErrNotFound.
func (s TxSortedSet[V]) Rank(member V) (int64, error) {
	return s.reader().Rank(s.tx.ctx, member)
}

// ReverseRank is like Rank, but 0 has the highest score.
func (s TxSortedSet[V]) ReverseRank(member V) (int64, error) {
	return s.reader().ReverseRank(s.tx.ctx, member)
}

// Range returns the members with these ranks, lowest score first.
func (s TxSortedSet[V]) Range(first, last int64) ([]Scored[V], error) {
	return s.reader().Range(s.tx.ctx, first, last)
}

// ReverseRange is like Range, but starts with the highest score.
func (s TxSortedSet[V]) ReverseRange(first, last int64) ([]Scored[V], error) {
	return s.reader().ReverseRange(s.tx.ctx, first, last)
}

// RangeByScore returns the members with scores from low to high. Use math.Inf for an open end.
func (s TxSortedSet[V]) RangeByScore(low, high float64) ([]Scored[V], error) {
	return s.reader().RangeByScore(s.tx.ctx, low, high)
}

// Count returns the number of members with scores from low to high.
func (s TxSortedSet[V]) Count(low, high float64) (int64, error) {
	return s.reader().Count(s.tx.ctx, low, high)
}

// Remove removes members.
func (s TxSortedSet[V]) Remove(members ...V) error {
	return s.write("ZREM", listOf(members, asElement)...)
}

// RemoveByScore removes the members with scores from low to high.
func (s TxSortedSet[V]) RemoveByScore(low, high float64) error {
	return s.write("ZREMRANGEBYSCORE", low, high)
}

// PopMin removes and returns up to count members with the lowest scores.
func (s TxSortedSet[V]) PopMin(count int64) ([]Scored[V], error) {
	return s.reader().PopMin(s.tx.ctx, count)
}

// PopMax removes and returns up to count members with the highest scores.
func (s TxSortedSet[V]) PopMax(count int64) ([]Scored[V], error) {
	return s.reader().PopMax(s.tx.ctx, count)
}

// Len returns the number of members.
func (s TxSortedSet[V]) Len() (int64, error) {
	return s.reader().Len(s.tx.ctx)
}
