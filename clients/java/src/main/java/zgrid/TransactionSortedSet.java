//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.List;
import java.util.Map;

/**
 * A sorted set inside a {@link Transaction}. See {@link TransactionCollection}.
 *
 * @param <V> the members
 */
public final class TransactionSortedSet<V> extends TransactionCollection<V> {
    private final GridSortedSet<V> set;

    TransactionSortedSet(Transaction transaction, GridSortedSet<V> set) {
        super(transaction, set);
        this.set = set;
    }

    /** Sets a member's score. */
    public void add(V member, double score) {
        update("ZADD", score, set.encode(member));
    }

    /** Sets several scores. */
    public void addAll(Map<? extends V, ? extends Number> scores) {
        if (!scores.isEmpty()) update("ZADD", set.encodeScores(scores));
    }

    /** Adds to a member's score, which starts at 0. */
    public void increment(V member, double amount) {
        update("ZINCRBY", amount, set.encode(member));
    }

    /** Removes a member. */
    public void remove(V member) {
        update("ZREM", set.encode(member));
    }

    /** Removes the members between two scores. */
    public void removeByScore(double min, double max) {
        update("ZREMRANGEBYSCORE", min, max);
    }

    /** Removes and returns the member with the lowest score, or null if the set is empty. */
    public Scored<V> pollFirst() {
        return set.pollFirst();
    }

    /** Removes and returns the member with the highest score, or null if the set is empty. */
    public Scored<V> pollLast() {
        return set.pollLast();
    }

    /** A member's score, or null if it is absent. */
    public Double score(V member) {
        return set.score(member);
    }

    /** A member's position, where the lowest score has 0, or null if it is absent. */
    public Long rank(V member) {
        return set.rank(member);
    }

    /** Like {@link #rank}, counted from the highest score. */
    public Long reverseRank(V member) {
        return set.reverseRank(member);
    }

    /** The members between two ranks, lowest score first. Negative ranks count from the end. */
    public List<Scored<V>> range(long first, long last) {
        return set.range(first, last);
    }

    /** Like {@link #range}, highest score first. */
    public List<Scored<V>> reverseRange(long first, long last) {
        return set.reverseRange(first, last);
    }

    /** The members between two scores, which may be infinite. */
    public List<Scored<V>> rangeByScore(double min, double max) {
        return set.rangeByScore(min, max);
    }

    /** The number of members between two scores. */
    public long count(double min, double max) {
        return set.count(min, max);
    }
}
