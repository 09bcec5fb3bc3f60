//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;

/**
 * A set that is ordered by score, and whose ranges include both ends, from {@link GridMap#sortedSet}.
 * Members are compared as bytes, so equal JSON objects whose keys are in a different order are different members.
 *
 * @param <V> the members
 */
public final class GridSortedSet<V> extends GridCollection<V> {
    GridSortedSet(Operations<?, V> map, byte[] key) {
        super(map, key);
    }

    @Override
    public long size() {
        return number("ZCARD");
    }

    /** Sets a member's score, and returns whether the member is new. */
    public boolean add(V member, double score) {
        return number("ZADD", score, encode(member)) > 0;
    }

    /** Sets several scores, and returns the number of new members. */
    public long addAll(Map<? extends V, ? extends Number> scores) {
        return scores.isEmpty() ? 0 : number("ZADD", encodeScores(scores));
    }

    Object[] encodeScores(Map<? extends V, ? extends Number> scores) {
        List<Object> words = new ArrayList<>();
        scores.forEach((member, score) -> Collections.addAll(words, score, encode(member)));
        return words.toArray();
    }

    /** Adds to a member's score, which starts at 0, and returns the sum. */
    public double increment(V member, double amount) {
        return (Double) call("ZINCRBY", amount, encode(member));
    }

    /** Removes a member, and returns whether it existed. */
    public boolean remove(V member) {
        return number("ZREM", encode(member)) > 0;
    }

    /** A member's score, or null if it is absent. */
    public Double score(V member) {
        return (Double) call("ZSCORE", encode(member));
    }

    /** A member's position, where the lowest score has 0, or null if it is absent. */
    public Long rank(V member) {
        return (Long) call("ZRANK", encode(member));
    }

    /** Like {@link #rank}, counted from the highest score. */
    public Long reverseRank(V member) {
        return (Long) call("ZREVRANK", encode(member));
    }

    /** The members between two ranks, lowest score first. Negative ranks count from the end. */
    public List<Scored<V>> range(long first, long last) {
        return pairs(call("ZRANGE", first, last, "WITHSCORES"));
    }

    /** Like {@link #range}, highest score first. */
    public List<Scored<V>> reverseRange(long first, long last) {
        return pairs(call("ZREVRANGE", first, last, "WITHSCORES"));
    }

    /** The members between two scores, which may be infinite. */
    public List<Scored<V>> rangeByScore(double min, double max) {
        return pairs(call("ZRANGEBYSCORE", min, max, "WITHSCORES"));
    }

    /** The number of members between two scores. */
    public long count(double min, double max) {
        return number("ZCOUNT", min, max);
    }

    /** Removes the members between two scores, and returns their number. */
    public long removeByScore(double min, double max) {
        return number("ZREMRANGEBYSCORE", min, max);
    }

    /** Removes and returns the member with the lowest score, or null if the set is empty. */
    public Scored<V> pollFirst() {
        return pair(call("ZPOPMIN"));
    }

    /** Removes and returns the member with the highest score, or null if the set is empty. */
    public Scored<V> pollLast() {
        return pair(call("ZPOPMAX"));
    }

    private Scored<V> pair(Object reply) {
        Object[] parts = (Object[]) reply;
        return parts.length == 0 ? null : new Scored<>(decode(parts[0]), (Double) parts[1]);
    }

    private List<Scored<V>> pairs(Object reply) {
        return Arrays.stream((Object[]) reply).map(this::pair).toList();
    }
}
