//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Collection;
import java.util.Set;

/**
 * A set inside a {@link Transaction}. See {@link TransactionCollection}.
 *
 * @param <V> the members
 */
public final class TransactionSet<V> extends TransactionCollection<V> {
    private final GridSet<V> set;

    TransactionSet(Transaction transaction, GridSet<V> set) {
        super(transaction, set);
        this.set = set;
    }

    /** Adds a member. */
    public void add(V member) {
        update("SADD", set.encode(member));
    }

    /** Adds several members. */
    public void addAll(Collection<? extends V> members) {
        if (!members.isEmpty()) update("SADD", set.encodeAll(members));
    }

    /** Removes a member. */
    public void remove(V member) {
        update("SREM", set.encode(member));
    }

    /** Removes several members. */
    public void removeAll(Collection<? extends V> members) {
        if (!members.isEmpty()) update("SREM", set.encodeAll(members));
    }

    /** Removes and returns a random member, or null if the set is empty. */
    public V poll() {
        Object member = query("SRANDMEMBER"); // SPOP would choose another member when the transaction commits
        if (member != null) update("SREM", member);
        return set.decode(member);
    }

    /** Whether a value is a member. */
    public boolean contains(V member) {
        return set.contains(member);
    }

    /** Whether all of the values are members. */
    public boolean containsAll(Collection<? extends V> members) {
        return set.containsAll(members);
    }

    /** A random member, or null if the set is empty. */
    public V random() {
        return set.random();
    }

    /** A copy of the whole set. */
    public Set<V> toSet() {
        return set.toSet();
    }
}
