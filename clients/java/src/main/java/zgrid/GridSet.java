//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Arrays;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * An unordered set under one key, from {@link GridMap#setAt}.
 * Members are compared as bytes, so equal JSON objects whose keys are in a different order are different members.
 *
 * @param <V> the members
 */
public final class GridSet<V> extends GridCollection<V> {
    GridSet(Operations<?, V> map, byte[] key) {
        super(map, key);
    }

    @Override
    public long size() {
        return number("SCARD");
    }

    /** Adds a member, and returns whether it is new. */
    public boolean add(V member) {
        return number("SADD", encode(member)) > 0;
    }

    /** Adds several members, and returns how many are new. */
    public long addAll(Collection<? extends V> members) {
        return members.isEmpty() ? 0 : number("SADD", encodeAll(members));
    }

    /** Removes a member, and returns whether it existed. */
    public boolean remove(V member) {
        return number("SREM", encode(member)) > 0;
    }

    /** Removes several members, and returns how many existed. */
    public long removeAll(Collection<? extends V> members) {
        return members.isEmpty() ? 0 : number("SREM", encodeAll(members));
    }

    /** Whether a value is a member. */
    public boolean contains(V member) {
        return number("SISMEMBER", encode(member)) > 0;
    }

    /** Whether all of the values are members. */
    public boolean containsAll(Collection<? extends V> members) {
        if (members.isEmpty()) return true;
        return !Arrays.asList((Object[]) call("SMISMEMBER", encodeAll(members))).contains(0L);
    }

    /** Removes and returns a random member, or null if the set is empty. */
    public V poll() {
        return decode(call("SPOP"));
    }

    /** Removes and returns up to this many random members. */
    public List<V> poll(int count) {
        return decodeAll(call("SPOP", count));
    }

    /** A random member, or null if the set is empty. */
    public V random() {
        return decode(call("SRANDMEMBER"));
    }

    /** A copy of the whole set. */
    public Set<V> toSet() {
        return new LinkedHashSet<>(decodeAll(call("SMEMBERS")));
    }
}
