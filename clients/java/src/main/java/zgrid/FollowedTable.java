//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.AbstractCollection;
import java.util.AbstractMap;
import java.util.AbstractSet;
import java.util.Collection;
import java.util.Collections;
import java.util.Iterator;
import java.util.Map;
import java.util.Set;
import java.util.Spliterator;
import java.util.Spliterators;
import java.util.function.Consumer;

/**
 * A read-only local copy of part of a map; see {@link GridMap#follow}. Any thread may read it, without a round trip.
 * Reads are not linearizable, and iterators are weakly consistent. All readers share the keys and values, so do not
 * modify them. The contents stay readable during an outage and after the table has ended.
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

    private final Operations<K, V> operations;
    private final Follower<K, V> follower;

    FollowedTable(Operations<K, V> operations, Follower<K, V> follower) {
        this.operations = operations;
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
        return follower.states.await(() -> {
            State state = state();
            if (state == State.CLOSED) throw new ZgridException.Closed("the followed table or its client is closed");
            ZgridException fault = state == State.FAILED ? error() : follower.retries.firstRejection();
            if (fault != null) throw fault;
            return state == State.SYNCED;
        }, wait);
    }

    @SuppressWarnings("unchecked") // The codec rejects a key of another type
    private TableRows.Row<K, V> find(Object key) {
        if (key == null) return null;
        try {
            return follower.rows.byKey.get(ByteBuffer.wrap(operations.key((K) key)));
        } catch (ZgridException.CodecError invalid) {
            return null;
        }
    }

    @Override
    public V get(Object key) {
        return getOrDefault(key, null);
    }

    @Override
    public V getOrDefault(Object key, V fallback) {
        TableRows.Row<K, V> row = find(key);
        return row == null ? fallback : row.change().value();
    }

    @Override
    public boolean containsKey(Object key) {
        return find(key) != null;
    }

    @Override
    public Set<Map.Entry<K, V>> entrySet() {
        return Collections.unmodifiableSet(new AbstractSet<>() {
            @Override
            public int size() {
                return follower.rows.byKey.size();
            }

            @Override
            public Iterator<Map.Entry<K, V>> iterator() {
                return follower.rows.byKey.values().stream().map(TableRows.Row::change)
                    .<Map.Entry<K, V>>map(put -> new SimpleImmutableEntry<>(put.key(), put.value())).iterator();
            }

            @Override
            public Spliterator<Map.Entry<K, V>> spliterator() {
                return concurrent(iterator());
            }
        });
    }

    @Override
    public Set<K> keySet() {
        return Collections.unmodifiableSet(new AbstractSet<>() {
            @Override
            public int size() {
                return FollowedTable.this.size();
            }

            @Override
            public boolean contains(Object key) {
                return containsKey(key);
            }

            @Override
            public Iterator<K> iterator() {
                return entrySet().stream().map(Map.Entry::getKey).iterator();
            }

            @Override
            public Spliterator<K> spliterator() {
                return concurrent(iterator());
            }
        });
    }

    @Override
    public Collection<V> values() {
        return Collections.unmodifiableCollection(new AbstractCollection<>() {
            @Override
            public int size() {
                return FollowedTable.this.size();
            }

            @Override
            public Iterator<V> iterator() {
                return entrySet().stream().map(Map.Entry::getValue).iterator();
            }

            @Override
            public Spliterator<V> spliterator() {
                return concurrent(iterator());
            }
        });
    }

    /** The default spliterator promises an exact size, so a stream would fail if the table changed under it. */
    private static <T> Spliterator<T> concurrent(Iterator<T> iterator) {
        return Spliterators.spliteratorUnknownSize(iterator, Spliterator.CONCURRENT);
    }

    /** Stops following. It does not wait for a callback that is in progress. */
    @Override
    public void close() {
        follower.close();
    }
}
