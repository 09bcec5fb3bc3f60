//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.AbstractMap;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentMap;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * A map in the cluster, for any number of threads. Its calls throw {@link ZgridException}.
 *
 * <p>Iterators and streams read the cluster page by page: they return every entry that exists throughout. As in any
 * Map, equals and hashCode depend on the entries, so they read all of them. Keys and values must not be null.
 *
 * <p>A key that holds a collection, such as a queue, has no single value. It counts in size and keySet, but entrySet
 * and values skip it, and get throws {@link ZgridException.Refused}.
 *
 * @param <K> the keys
 * @param <V> the values
 */
public final class GridMap<K, V> extends AbstractMap<K, V> implements ConcurrentMap<K, V> {
    /** For {@link #expire}, and from {@link #ttl}: the entry stays. */
    public static final Duration FOREVER = Operations.FOREVER;

    final Operations<K, V> operations;
    private final Sockets sockets;

    GridMap(Operations<K, V> operations) {
        this.operations = operations;
        sockets = operations.grid().sockets;
    }

    //  ------------------------------------------------------------------------------------------------
    //  The same map, with other settings

    /** Entries that it writes live for so long. */
    public GridMap<K, V> withTtl(Duration ttl) {
        Operations<K, V> o = operations;
        return new GridMap<>(new Operations<>(o.grid(), o.name(), o.keys(), o.values(),
            Operations.milliseconds(ttl, "ttl"), o.fence(), o.near(), o.timeout()));
    }

    /**
     * It reads and writes keys as the holder of this lock, without the near cache. {@link ZgridException.Fenced} is
     * thrown if a later holder has read or written the key with its token. Iteration and clear are not fenced.
     */
    public GridMap<K, V> withFence(GridLock lock) {
        return withFence(lock.token());
    }

    /** Like {@link #withFence(GridLock)}, for the token of a lock or a {@link Leadership}. */
    public GridMap<K, V> withFence(long token) {
        Operations<K, V> o = operations;
        return new GridMap<>(new Operations<>(o.grid(), o.name(), o.keys(), o.values(), o.px(),
            token, o.near(), o.timeout()));
    }

    /** get keeps copies of what was read for so long at most. Servers tell when a key changes. */
    public GridMap<K, V> withNear(Duration oldest) {
        Operations<K, V> o = operations;
        o.grid().near.use();
        return new GridMap<>(new Operations<>(o.grid(), o.name(), o.keys(), o.values(), o.px(), o.fence(),
            Operations.milliseconds(oldest, "near"), o.timeout()));
    }

    /** Each of its requests has this timeout instead of the client's. Waits for locks and changes are not affected. */
    public GridMap<K, V> withTimeout(Duration timeout) {
        Operations<K, V> o = operations;
        return new GridMap<>(new Operations<>(o.grid(), o.name(), o.keys(), o.values(), o.px(), o.fence(), o.near(),
            Operations.milliseconds(timeout, "timeout")));
    }

    /** The same calls with futures. */
    public AsyncMap<K, V> async() {
        return new AsyncMap<>(operations);
    }

    /** Its name in the cluster. */
    public String name() {
        return operations.name();
    }

    //  ------------------------------------------------------------------------------------------------
    //  Map and ConcurrentMap

    /** Map's queries take keys of any type. One of the wrong type is absent, as in other maps. */
    @SuppressWarnings("unchecked") // The codec checks the type
    <T> T withKey(Object key, T absent, Function<K, T> query) {
        try {
            return query.apply((K) key);
        } catch (ZgridException.CodecError fault) {
            if (!(fault.getCause() instanceof ClassCastException) || accepts((K) key)) throw fault;
            return absent;
        }
    }

    private boolean accepts(K key) {
        try {
            operations.key(key);
            return true;
        } catch (ZgridException.CodecError fault) {
            return false;
        }
    }

    /** Values also match if they are stored alike, because JSON reads an Integer back as a Long. */
    @SuppressWarnings("unchecked") // The codec checks the type
    boolean matches(V stored, Object other) {
        if (Objects.deepEquals(stored, other)) return true;
        try {
            return stored != null && other != null && Arrays.equals(Operations.encode(operations.values(), stored),
                Operations.encode(operations.values(), (V) other));
        } catch (ZgridException.CodecError fault) {
            return false;
        }
    }

    /** An entry can exist and still read as null, for example if another client has stored JSON's null. */
    private static boolean exists(Versioned<?> entry) {
        return entry.value() != null || entry.version() != 0;
    }

    boolean holds(Versioned<V> entry, Object value) {
        return exists(entry) && matches(entry.value(), value);
    }

    private boolean swap(K key, V value, Versioned<V> present) {
        return operations.swap(key, value, present.version()).get(sockets) != null;
    }

    Scan<K, V> scanner(String match, boolean withValues) {
        return new Scan<>(this, operations, match, withValues);
    }

    @Override
    public V get(Object key) {
        return withKey(key, null, typed -> operations.get(typed).get(sockets));
    }

    @Override
    public boolean containsKey(Object key) {
        return withKey(key, false, typed -> operations.contains(typed).get(sockets));
    }

    @Override
    public boolean containsValue(Object value) {
        for (V stored : values()) if (matches(stored, value)) return true;
        return false;
    }

    /** Stores a value and returns the one before. {@link #set} does not bring that back. */
    @Override
    public V put(K key, V value) {
        return operations.exchange(key, value).get(sockets);
    }

    /** Stores all, each on its own. */
    @Override
    public void putAll(Map<? extends K, ? extends V> entries) {
        List<Call<Void>> calls = new ArrayList<>(entries.size());
        entries.forEach((key, value) -> calls.add(operations.set(key, value)));
        Call.getAll(sockets, calls);
    }

    @Override
    public V putIfAbsent(K key, V value) {
        for (;;) {
            if (operations.add(key, value).get(sockets)) return null;
            Versioned<V> present = entry(key);
            if (present.value() != null) return present.value();
            if (exists(present) && swap(key, value, present)) return null;
        }
    }

    /** Removes an entry and returns its value. {@link #delete} does not bring that back. */
    @Override
    public V remove(Object key) {
        return withKey(key, null, typed -> operations.take(typed).get(sockets));
    }

    @Override
    public boolean remove(Object key, Object value) {
        return withKey(key, false, typed -> {
            for (;;) {
                Versioned<V> present = entry(typed);
                if (!holds(present, value)) return false;
                if (operations.remove(typed, present.version()).get(sockets)) return true;
            }
        });
    }

    @Override
    public boolean replace(K key, V old, V value) {
        Objects.requireNonNull(value, "the value must not be null");
        for (;;) {
            Versioned<V> present = entry(key);
            if (!holds(present, old)) return false;
            if (swap(key, value, present)) return true;
        }
    }

    @Override
    public V replace(K key, V value) {
        Objects.requireNonNull(value, "the value must not be null");
        for (;;) {
            Versioned<V> present = entry(key);
            if (!exists(present) || swap(key, value, present)) return present.value();
        }
    }

    /** The function runs here, and again if another program was faster. */
    @Override
    public V compute(K key, BiFunction<? super K, ? super V, ? extends V> function) {
        return compute(key, false, function);
    }

    private V compute(K key, boolean ifPresent, BiFunction<? super K, ? super V, ? extends V> function) {
        Objects.requireNonNull(function, "the function must not be null");
        for (;;) {
            Versioned<V> present = entry(key);
            if (ifPresent && present.value() == null) return null;
            V value = function.apply(key, present.value());
            if (value == null) {
                if (!exists(present) || operations.remove(key, present.version()).get(sockets)) return null;
            } else if (swap(key, value, present)) return value;
        }
    }

    @Override
    public V computeIfPresent(K key, BiFunction<? super K, ? super V, ? extends V> function) {
        return compute(key, true, function);
    }

    @Override
    public V merge(K key, V value, BiFunction<? super V, ? super V, ? extends V> function) {
        Objects.requireNonNull(value, "the value must not be null");
        Objects.requireNonNull(function, "the function must not be null");
        return compute(key, (same, present) -> present == null ? value : function.apply(present, value));
    }

    @Override
    public void replaceAll(BiFunction<? super K, ? super V, ? extends V> function) {
        Objects.requireNonNull(function, "the function must not be null");
        for (K key : keySet())
            computeIfPresent(key, (same, present) ->
                Objects.requireNonNull(function.apply(same, present), "the function returned null"));
    }

    @Override
    public int size() {
        return (int) Math.min(Integer.MAX_VALUE, operations.size().get(sockets));
    }

    /** Removes all entries, of all programs. */
    @Override
    public void clear() {
        operations.clear().get(sockets);
    }

    /** Entries, some of which may be read while others change. */
    @Override
    public Set<Map.Entry<K, V>> entrySet() {
        return scan(null);
    }

    @Override
    public Set<K> keySet() {
        return new Views.Keys<>(this);
    }

    @Override
    public Collection<V> values() {
        return new Views.Values<>(this);
    }

    /** Compares entries, as every Map does. This reads the whole map. */
    @Override
    public boolean equals(Object other) {
        return super.equals(other);
    }

    /** Depends on the entries, as in every Map. This reads the whole map. */
    @Override
    public int hashCode() {
        return super.hashCode();
    }

    @Override
    public String toString() {
        return operations.toString(); // Not its million entries
    }

    //  ------------------------------------------------------------------------------------------------
    //  What only zgrid has

    /** Stores a value. */
    public void set(K key, V value) {
        operations.set(key, value).get(sockets);
    }

    /**
     * Returns the value of a key. If there is none, one caller in the whole cluster runs its loader and stores the
     * result with this map's TTL, while the others wait for up to a minute. Callers of the same client share
     * the loader's result or exception. If it throws, returns null or dies, nothing is stored. A value that is stored
     * meanwhile is kept and returned. If the key is deleted meanwhile, the loaded value is returned but not stored.
     */
    public V getOrLoad(K key, Function<? super K, ? extends V> loader) {
        return getOrLoad(key, loader, Loader.defaultWait(operations));
    }

    /** Like {@link #getOrLoad(Object, Function)}. After waiting this long, it throws {@link ZgridException.Locked}. */
    public V getOrLoad(K key, Function<? super K, ? extends V> loader, Duration wait) {
        return new Loader<>(operations, key, loader, wait).get();
    }

    /** Prepares a watch of this map: {@code users.watch().prefix("eu:").snapshot().open()}. */
    public WatchBuilder<K, V> watch() {
        return new WatchBuilder<>(operations);
    }

    /** Like {@link #keep(Object, Object, Duration)}, with a TTL of 10 seconds. */
    public KeptEntry<V> keep(K key, V value) {
        return keep(key, value, new KeepOptions());
    }

    /**
     * Stores an entry that lives as long as this program renews it. It returns at once, and works in the background.
     * The TTL must be between 100 ms and one hour. The map's TTL and timeout do not apply, and it must have no fence.
     */
    public KeptEntry<V> keep(K key, V value, Duration ttl) {
        return keep(key, value, new KeepOptions().ttl(ttl));
    }

    /** Like {@link #keep(Object, Object, Duration)}, with options such as {@link KeepOptions#ifFree}. */
    public KeptEntry<V> keep(K key, V value, KeepOptions options) {
        return new KeptEntry<>(operations, key, value, options).start();
    }

    /**
     * Keeps the value under the first free name of the list, as with {@link KeepOptions#ifFree}, and waits until it is
     * stored, even through an outage. {@link KeptEntry#key} says which name that is. It throws
     * {@link ZgridException.NameTaken} if all are taken, and any rejection, such as a missing permission.
     */
    public KeptEntry<V> claim(List<? extends K> names, V value, Duration ttl) throws InterruptedException {
        return claim(names, value, ttl, FOREVER);
    }

    /** Like {@link #claim(List, Object, Duration)}. After this timeout, it throws {@link ZgridException.Timeout}. */
    public KeptEntry<V> claim(List<? extends K> names, V value, Duration ttl, Duration timeout)
        throws InterruptedException {
        return KeptEntry.claim(operations, names, value, ttl, timeout);
    }

    /** Like {@link #own(Object, Duration)}, with a TTL of 10 seconds. */
    public OwnedTable<K, V> own(K key) {
        return own(key, new KeepOptions());
    }

    /**
     * Creates a table whose rows live as long as this program renews it, and which replaces whatever the key held. To
     * others it is a read-only hash. The rules of {@link #keep(Object, Object, Duration)} apply.
     */
    public OwnedTable<K, V> own(K key, Duration ttl) {
        return own(key, new KeepOptions().ttl(ttl));
    }

    /** Like {@link #own(Object, Duration)}, with options such as {@link KeepOptions#ifFree}. */
    public OwnedTable<K, V> own(K key, KeepOptions options) {
        return own(key, Map.of(), options);
    }

    /** Like {@link #own(Object, KeepOptions)}, with any number of first rows. Followers see it loading until then. */
    public OwnedTable<K, V> own(K key, Map<? extends K, ? extends V> rows, KeepOptions options) {
        return new OwnedTable<>(operations, key, rows, options);
    }

    /** Prepares a followed table with rows or commits: {@code index.follow().prefix("worker/").rows().open()}. */
    public FollowBuilder<K, V> follow() {
        return new FollowBuilder<>(operations);
    }

    /** Like {@link #follow(Object, Consumer)}, without a callback. */
    public FollowedTable<K, V> follow(K prefix) {
        return follow().prefix(prefix).open();
    }

    /**
     * Maintains a local copy of the entries whose keys start with the prefix, or of the whole map if it is null. It
     * returns at once. The callback gets each difference on the table's thread, once its whole commit is visible.
     */
    public FollowedTable<K, V> follow(K prefix, Consumer<? super Change<K, V>> onChange) {
        return follow(prefix, onChange, new FollowOptions());
    }

    /** Like {@link #follow(Object, Consumer)}, with other size limits or an error callback. */
    public FollowedTable<K, V> follow(K prefix, Consumer<? super Change<K, V>> onChange, FollowOptions options) {
        Objects.requireNonNull(onChange, "the callback must not be null");
        return follow().prefix(prefix).options(options).onChange(change -> onChange.accept(change.toChange())).open();
    }

    /** The queue with this key. It uses the map's codec and timeout, but not its TTL or near cache. */
    public GridQueue<V> queue(K key) {
        return new GridQueue<>(operations, operations.key(key).clone());
    }

    /** The hash with this key. Its fields are encoded like the map's keys. */
    public GridHash<K, V> hash(K key) {
        return new GridHash<>(operations, operations.key(key));
    }

    /** The list with this key. */
    public GridList<V> list(K key) {
        return new GridList<>(operations, operations.key(key));
    }

    /** The set with this key. It is not named set, so that a forgotten value in {@link #set} does not compile. */
    public GridSet<V> setAt(K key) {
        return new GridSet<>(operations, operations.key(key));
    }

    /** The sorted set with this key. */
    public GridSortedSet<V> sortedSet(K key) {
        return new GridSortedSet<>(operations, operations.key(key));
    }

    /** For {@link Grid#commit(Step...)}: the entry must have this version, or be absent if it is 0. */
    public Step ifVersion(K key, long version) {
        return Step.condition(Step.nameOf(operations, key), version);
    }

    /** For {@link Grid#commit(Step...)}: stores a value if the conditions hold. */
    public Step thenSet(K key, V value) {
        return Step.put(operations, key, value);
    }

    /** For {@link Grid#commit(Step...)}: adds to a counter if the conditions hold. */
    public Step thenAdd(K key, long amount) {
        return Step.add(operations, key, amount, null);
    }

    /** Like {@link #thenAdd(Object, long)}, for fractions. */
    public Step thenAdd(K key, double amount) {
        return Step.add(operations, key, amount, null);
    }

    /** For {@link Grid#commit(Step...)}: removes an entry, if there is one and the conditions hold. */
    public Step thenDelete(K key) {
        return Step.delete(Step.nameOf(operations, key));
    }

    /** Removes an entry. false: there was none. */
    public boolean delete(K key) {
        return operations.remove(key).get(sockets);
    }

    /** Those that exist, asked for at once. */
    public Map<K, V> getAll(Collection<? extends K> keys) {
        List<K> names = new ArrayList<>(keys);
        List<Call<V>> calls = new ArrayList<>(names.size());
        for (K key : names) calls.add(operations.get(key));
        return AsyncMap.join(names, Call.getAll(sockets, calls), new LinkedHashMap<>());
    }

    /** Returns how many there were. */
    public int deleteAll(Collection<? extends K> keys) {
        List<Call<Boolean>> calls = new ArrayList<>(keys.size());
        for (K key : keys) calls.add(operations.remove(key));
        return (int) Call.getAll(sockets, calls).stream().filter(was -> was).count();
    }

    /** Value and version; null and 0 if there is none. */
    public Versioned<V> entry(K key) {
        return operations.entry(key).get(sockets);
    }

    /**
     * Stores a value if the entry still has this version (0: is absent), and returns the new one; else throws
     * {@link ZgridException.Conflict}.
     */
    public long update(K key, V value, long version) {
        return operations.replace(key, value, version).get(sockets);
    }

    /** Adds to a number, which may be absent, and returns the sum. Counts once, whatever fails. */
    public long add(K key, long amount) {
        return operations.increment(key, amount, null).get(sockets);
    }

    /** Adds to a number, which may be absent, and returns the sum. Counts once, whatever fails. */
    public double add(K key, double amount) {
        return operations.increment(key, amount, null).get(sockets);
    }

    /** Like add, with a TTL that applies only if this call creates the entry. */
    public long add(K key, long amount, Duration initialTtl) {
        return operations.increment(key, amount, initialTtl).get(sockets);
    }

    /** Like add, with a TTL that applies only if this call creates the entry. */
    public double add(K key, double amount, Duration initialTtl) {
        return operations.increment(key, amount, initialTtl).get(sockets);
    }

    /** Adds bytes to the end, without the codec; returns the new length. */
    public long append(K key, byte[] data) {
        return operations.append(key, data).get(sockets);
    }

    /** The time that is left, or {@link #FOREVER}. null: there is no entry. */
    public Duration ttl(K key) {
        return operations.ttl(key).get(sockets);
    }

    /** Sets the time that is left. false: there is no entry. */
    public boolean expire(K key, Duration ttl) {
        return operations.expire(key, ttl).get(sockets);
    }

    /** Marks an entry as used. false: there is none. */
    public boolean touch(K key) {
        return operations.touch(key).get(sockets);
    }

    /** Entries whose keys match a pattern with * ? and [...]. null: all. */
    public Set<Map.Entry<K, V>> scan(String match) {
        return new Views.Entries<>(this, match);
    }

    /** Waits for the lock of one key of this map, as long as it takes. Its lease is 30 seconds. */
    public GridLock lock(K key) {
        return lock(key, GridLock.LEASE, FOREVER);
    }

    /** The lock of one key of this map, as {@link Grid#lock(String, Duration, Duration)}. */
    public GridLock lock(K key, Duration lease, Duration wait) {
        return lock(key, lease, wait, FOREVER);
    }

    /** The lock of one key of this map, as {@link Grid#lock(String, Duration, Duration, Duration)}. */
    public GridLock lock(K key, Duration lease, Duration wait, Duration timeout) {
        return new GridLock(operations.grid(), name(), operations.key(key), lease)
            .withDeadline(Operations.deadlineAfter(timeout)).acquire(wait);
    }

    /** The lock of one key of this map, as {@link Grid#renewingLock(String, Duration, Duration)}. */
    public GridLock renewingLock(K key, Duration lease, Duration wait) {
        return renewingLock(key, lease, wait, FOREVER);
    }

    /** The lock of one key of this map, as {@link Grid#renewingLock(String, Duration, Duration, Duration)}. */
    public GridLock renewingLock(K key, Duration lease, Duration wait, Duration timeout) {
        return new GridLock(operations.grid(), name(), operations.key(key), lease)
            .withDeadline(Operations.deadlineAfter(timeout)).acquireRenewing(wait, null);
    }
}
