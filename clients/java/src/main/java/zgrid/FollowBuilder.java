//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;

/**
 * Chooses what a {@link FollowedTable} contains and reports; see {@link GridMap#follow()}. The callbacks run on the
 * table's thread, once the whole commit is visible, and get only real differences.
 *
 * @param <K> the keys and fields
 * @param <V> the values
 */
public final class FollowBuilder<K, V> {
    final Operations<K, V> operations;
    K prefix;
    boolean rows;
    Consumer<? super TableChange<K, V>> onChange;
    Consumer<? super List<TableChange<K, V>>> onCommit;
    FollowOptions options = new FollowOptions();

    FollowBuilder(Operations<K, V> operations) {
        this.operations = operations;
    }

    /** Limits the table to the keys whose encoded form starts with that of this one. null stands for the whole map. */
    public FollowBuilder<K, V> prefix(K start) {
        prefix = start;
        return this;
    }

    /** Also follows the rows of owned tables and other hashes. */
    public FollowBuilder<K, V> rows() {
        rows = true;
        return this;
    }

    /** Receives each change of a commit. */
    public FollowBuilder<K, V> onChange(Consumer<? super TableChange<K, V>> callback) {
        onChange = Objects.requireNonNull(callback, "the callback must not be null");
        return this;
    }

    /**
     * Receives all changes of a commit together, after onChange. A commit is a snapshot, or one or more whole writes
     * and transactions. One that changes nothing in the table is not reported.
     */
    public FollowBuilder<K, V> onCommit(Consumer<? super List<TableChange<K, V>>> callback) {
        onCommit = Objects.requireNonNull(callback, "the callback must not be null");
        return this;
    }

    /** Sets the size limits and the error callback. */
    public FollowBuilder<K, V> options(FollowOptions chosen) {
        options = Objects.requireNonNull(chosen, "the options must not be null");
        return this;
    }

    /** Starts to follow. It returns at once, and the table fills in the background. */
    public FollowedTable<K, V> open() {
        Follower<K, V> follower = new Follower<>(this);
        follower.start();
        return new FollowedTable<>(follower);
    }
}
