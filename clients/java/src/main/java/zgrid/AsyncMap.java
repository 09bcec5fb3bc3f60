//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * A map in the cluster, with futures. They fail with {@link ZgridException}; cancelling one gives its request up.
 *
 * <p>Callbacks run on the thread that reads replies. If one blocks, another thread takes over within about 20 ms, so
 * callbacks may run concurrently. Use thenApplyAsync and similar methods for long work.
 *
 * @param <K> the keys
 * @param <V> the values
 */
public final class AsyncMap<K, V> {
    private final Operations<K, V> operations;
    private final Sockets sockets;

    AsyncMap(Operations<K, V> operations) {
        this.operations = operations;
        sockets = operations.grid().sockets;
    }

    static <K, V> Map<K, V> join(List<K> keys, List<V> values, Map<K, V> found) {
        for (int at = 0; at < keys.size(); at++) if (values.get(at) != null) found.put(keys.get(at), values.get(at));
        return found;
    }

    /** null: there is no entry. */
    public CompletableFuture<V> get(K key) {
        return operations.get(key).start(sockets);
    }

    /** Like {@link GridMap#getOrLoad(Object, Function)}. The loader runs on one of the client's threads. */
    public CompletableFuture<V> getOrLoad(K key, Function<? super K, ? extends V> loader) {
        return new Loader<>(operations, key, loader, Loader.defaultWait(operations)).start();
    }

    /** Those that exist. */
    public CompletableFuture<Map<K, V>> getAll(Collection<? extends K> keys) {
        List<K> names = new ArrayList<>(keys);
        List<Call<V>> calls = new ArrayList<>(names.size());
        for (K key : names) calls.add(operations.get(key));
        return Call.startAll(sockets, calls, values -> join(names, values, new LinkedHashMap<>()));
    }

    /** Whether there is an entry. */
    public CompletableFuture<Boolean> containsKey(K key) {
        return operations.contains(key).start(sockets);
    }

    /** Value and version; null and 0 if there is none. */
    public CompletableFuture<Versioned<V>> entry(K key) {
        return operations.entry(key).start(sockets);
    }

    /** Stores a value. */
    public CompletableFuture<Void> set(K key, V value) {
        return operations.set(key, value).start(sockets);
    }

    /** Stores all, each on its own. */
    public CompletableFuture<Void> putAll(Map<? extends K, ? extends V> entries) {
        List<Call<Void>> calls = new ArrayList<>(entries.size());
        entries.forEach((key, value) -> calls.add(operations.set(key, value)));
        return Call.startAll(sockets, calls, none -> null);
    }

    /** Stores a value and gives the one before. */
    public CompletableFuture<V> put(K key, V value) {
        return operations.exchange(key, value).start(sockets);
    }

    /** Stores a value if there is none. false: there is one, and nothing has changed. */
    public CompletableFuture<Boolean> setIfAbsent(K key, V value) {
        return operations.add(key, value).start(sockets);
    }

    /** Stores a value if the entry still has this version (0: is absent); else fails with Conflict. */
    public CompletableFuture<Long> update(K key, V value, long version) {
        return operations.replace(key, value, version).start(sockets);
    }

    /** Removes an entry and gives its value. */
    public CompletableFuture<V> remove(K key) {
        return operations.take(key).start(sockets);
    }

    /** Removes an entry. false: there was none. */
    public CompletableFuture<Boolean> delete(K key) {
        return operations.remove(key).start(sockets);
    }

    /** Adds to a number, which may be absent. Counts once, whatever fails. */
    public CompletableFuture<Long> add(K key, long amount) {
        return operations.increment(key, amount, null).start(sockets);
    }

    /** Adds to a number, which may be absent. Counts once, whatever fails. */
    public CompletableFuture<Double> add(K key, double amount) {
        return operations.increment(key, amount, null).start(sockets);
    }

    /** Like add, with a TTL that applies only if this call creates the entry. */
    public CompletableFuture<Long> add(K key, long amount, Duration initialTtl) {
        return operations.increment(key, amount, initialTtl).start(sockets);
    }

    /** Like add, with a TTL that applies only if this call creates the entry. */
    public CompletableFuture<Double> add(K key, double amount, Duration initialTtl) {
        return operations.increment(key, amount, initialTtl).start(sockets);
    }

    /** The time that is left, or {@link GridMap#FOREVER}. null: there is no entry. */
    public CompletableFuture<Duration> ttl(K key) {
        return operations.ttl(key).start(sockets);
    }

    /** Sets the time that is left. false: there is no entry. */
    public CompletableFuture<Boolean> expire(K key, Duration ttl) {
        return operations.expire(key, ttl).start(sockets);
    }

    /** The number of entries. */
    public CompletableFuture<Long> size() {
        return operations.size().start(sockets);
    }
}
