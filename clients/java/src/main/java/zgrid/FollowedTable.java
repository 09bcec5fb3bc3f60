//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.AbstractMap;
import java.util.Collection;
import java.util.Collections;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/**
 * A read-only local copy of part of a map; see {@link GridMap#follow}. Any thread may read it, without a round trip.
 * Reads are not linearizable. All readers share the keys and values, so do not modify them. The contents stay readable
 * during an outage and after the table has ended.
 *
 * <p>The table changes by whole commits, so it never shows part of a transaction. An iterator sees the state in which
 * it began, and {@link #copy} gives one state for any number of reads. Separate writes to different hash tags have no
 * order. As a Map, the table has only the plain values; {@link #rows} and {@link #hashes} have the hashes.
 *
 * @param <K> the keys
 * @param <V> the values
 */
public final class FollowedTable<K, V> extends AbstractMap<K, V> implements AutoCloseable {
    /** The state of a followed table. FAILED and CLOSED are final. */
    public enum State {
        /** The table is still loading, is catching up, is being denied, or cannot reach every partition. */
        STALE,
        /** The table has caught up, and every partition has replied within the last five seconds. */
        SYNCED,
        /** The table is no longer updated; {@link FollowedTable#error} says why. */
        FAILED,
        /** The table or its client has been closed. */
        CLOSED
    }

    private final Follower<K, V> follower;

    FollowedTable(Follower<K, V> follower) {
        this.follower = follower;
    }

    /** The current state. */
    public State state() {
        return follower.state();
    }

    /** Whether the contents may be out of date, which they may be in every state except SYNCED. */
    public boolean isStale() {
        return state() != State.SYNCED;
    }

    /** The error that has ended the table, or the latest failure since it was last synced, or null. */
    public ZgridException error() {
        follower.state();
        return follower.retries.error();
    }

    /** Like {@link KeptEntry#onState}. */
    public Runnable onState(Consumer<State> callback) {
        follower.state();
        return follower.states.add(callback);
    }

    /** Waits until it is SYNCED, and returns false if the time runs out. It throws like {@link KeptEntry#awaitUp}. */
    public boolean awaitSynced(Duration wait) throws InterruptedException {
        return follower.states.await(() -> usableState() == State.SYNCED, wait);
    }

    /**
     * Waits until the table has every write that was acknowledged, to any client, before this call. It returns false if
     * the time runs out, and throws like {@link #awaitSynced}. The table's own callbacks must not call it.
     */
    public boolean sync(Duration wait) throws InterruptedException {
        long ticket = follower.requestSync();
        return follower.states.await(() -> {
            usableState();
            return follower.hasSynced(ticket);
        }, wait);
    }

    private State usableState() {
        State state = state();
        if (state == State.CLOSED) throw new ZgridException.Closed("the followed table or its client is closed");
        ZgridException fault = state == State.FAILED ? error() : follower.retries.firstRejection();
        if (fault != null) throw fault;
        return state;
    }

    /** The present contents, which later commits do not change. It takes constant time, whatever their size. */
    public TableCopy<K, V> copy() {
        return follower.contents;
    }

    /** The present rows of the hash with this key, or null if there is none. It needs {@link FollowBuilder#rows}. */
    public FollowedRows<K, V> rows(K key) {
        return copy().rows(key);
    }

    /** The present hashes by key, which later commits do not change. It needs {@link FollowBuilder#rows}. */
    public Map<K, FollowedRows<K, V>> hashes() {
        return copy().hashes();
    }

    @Override
    public int size() {
        return copy().size();
    }

    @Override
    public V get(Object key) {
        return copy().get(key);
    }

    @Override
    public V getOrDefault(Object key, V fallback) {
        return copy().getOrDefault(key, fallback);
    }

    @Override
    public boolean containsKey(Object key) {
        return copy().containsKey(key);
    }

    @Override
    public Set<Map.Entry<K, V>> entrySet() {
        return Collections.unmodifiableSet(LocalViews.entries(this, () -> copy().entrySet().iterator()));
    }

    @Override
    public Set<K> keySet() {
        return Collections.unmodifiableSet(LocalViews.keys(this));
    }

    @Override
    public Collection<V> values() {
        return Collections.unmodifiableCollection(LocalViews.values(this));
    }

    /** Stops following. It does not wait for a callback that is in progress. */
    @Override
    public void close() {
        follower.close();
    }
}
