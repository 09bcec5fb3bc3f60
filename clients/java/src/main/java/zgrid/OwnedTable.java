//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.AbstractMap;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * Rows that live as long as this program renews them; see {@link GridMap#own}. One renewal covers all of them, only
 * this object can change them, and they vanish together. It has the states and errors of a {@link KeptEntry}, and
 * stores its rows again after a lapse.
 *
 * <p>Reads are local, and an iterator sees the state in which it began. Writes change the local rows at once and reach
 * the cluster in the background, even after an outage; {@link #awaitUp} and the futures say when. They throw the
 * reason if the table has ended. Any thread may call any method, but compound ones such as merge are not atomic.
 *
 * @param <K> the fields, which are encoded like the map's keys
 * @param <V> the values
 */
public final class OwnedTable<K, V> extends AbstractMap<K, V> implements AutoCloseable {
    private final Operations<K, V> operations;
    private final K key;
    private final RowKeeper keeper;

    OwnedTable(Operations<K, V> operations, K key, Map<? extends K, ? extends V> rows, KeepOptions options) {
        this.operations = operations;
        this.key = key;
        keeper = new RowKeeper(operations, operations.key(key), encode(rows, List.of()), options);
        keeper.start();
    }

    /** The table's key in its map. */
    public K key() {
        return key;
    }

    /** Like {@link KeptEntry#state}. A table without rows is UP too, and holds its name. */
    public KeptEntry.State state() {
        return keeper.state();
    }

    /** Like {@link KeptEntry#error}. */
    public ZgridException error() {
        return keeper.error();
    }

    /** Like {@link KeptEntry#onState}. */
    public Runnable onState(Consumer<KeptEntry.State> callback) {
        return keeper.onState(callback);
    }

    /** Like {@link KeptEntry#awaitUp}, but it also waits until the cluster has all rows that were written before. */
    public boolean awaitUp(Duration wait) throws InterruptedException {
        long change = keeper.lastChange();
        return keeper.awaitUp(() -> keeper.hasStored(change), wait);
    }

    /** Like {@link KeptEntry#token}. */
    public long token() {
        return keeper.token();
    }

    /** Like {@link KeptEntry#fence}. */
    public Fence fence() {
        return keeper.fence();
    }

    /** Like {@link #update(Map, Collection)}, without removals. */
    public CompletableFuture<Void> update(Map<? extends K, ? extends V> rows) {
        return update(rows, List.of());
    }

    /**
     * Sets some rows and then removes others, in one commit. The future completes once that is stored, and fails
     * whenever {@link #awaitUp} would throw. Beyond 10,000 rows or 8 MiB, the call changes nothing and throws
     * {@link ZgridException.Refused} with the status TOOBIG.
     */
    public CompletableFuture<Void> update(Map<? extends K, ? extends V> rows, Collection<? extends K> removals) {
        return keeper.change(encode(rows, removals), false);
    }

    /**
     * Like {@link #update(Map)}, but for any number of rows, which are sent in pieces. Followers see the table as
     * loading until the last piece is stored, and then read all of it again, so prefer update where that is enough.
     */
    public CompletableFuture<Void> load(Map<? extends K, ? extends V> rows) {
        return keeper.change(encode(rows, List.of()), true);
    }

    /** Like {@link #update(Map)}. */
    @Override
    public void putAll(Map<? extends K, ? extends V> rows) {
        update(rows);
    }

    @Override
    public V put(K field, V value) {
        return decode(keeper.exchange(encodeField(field), encodeValue(value)));
    }

    @Override
    @SuppressWarnings("unchecked") // A field of another type is not found.
    public V remove(Object field) {
        if (containsKey(field)) return decode(keeper.exchange(encodeField((K) field), null));
        keeper.checkOpen();
        return null;
    }

    /** Removes all rows in one small commit. The table stays up. */
    @Override
    public void clear() {
        keeper.clear();
    }

    @Override
    public V get(Object field) {
        return decode(LocalViews.find(keeper.rows, operations.keys(), field));
    }

    @Override
    public boolean containsKey(Object field) {
        return LocalViews.find(keeper.rows, operations.keys(), field) != null;
    }

    @Override
    public int size() {
        return keeper.rows.size();
    }

    @Override
    public Set<Map.Entry<K, V>> entrySet() {
        return LocalViews.entries(this, Rows::new);
    }

    @Override
    public Set<K> keySet() {
        return LocalViews.keys(this);
    }

    @Override
    public Collection<V> values() {
        return LocalViews.values(this);
    }

    /** Like {@link KeptEntry#close}. All rows vanish in one commit, and those that were not sent yet are dropped. */
    @Override
    public void close() {
        keeper.close();
    }

    private List<byte[]> encode(Map<? extends K, ? extends V> rows, Collection<? extends K> removals) {
        List<byte[]> pairs = new ArrayList<>();
        rows.forEach((field, value) -> {
            pairs.add(encodeField(field));
            pairs.add(encodeValue(value));
        });
        for (K field : removals) {
            pairs.add(encodeField(field));
            pairs.add(null);
        }
        return pairs;
    }

    //  A codec may pass the program's own arrays through, so these copy them in both directions.
    private byte[] encodeField(K field) {
        return operations.key(field).clone();
    }

    private byte[] encodeValue(V value) {
        return Operations.encode(operations.values(), value).clone();
    }

    private V decode(byte[] data) {
        return data == null ? null : Operations.decode(operations.values(), data.clone());
    }

    /** An entry whose setValue writes to the table. */
    private final class Row extends SimpleEntry<K, V> {
        private static final long serialVersionUID = 1;

        Row(byte[] field, byte[] data) {
            super(Operations.decode(operations.keys(), field.clone()), decode(data));
        }

        @Override
        public V setValue(V value) {
            put(getKey(), value);
            return super.setValue(value);
        }
    }

    private final class Rows implements Iterator<Map.Entry<K, V>> {
        private final Iterator<Row> source = keeper.rows.iterator(Row::new);
        private Row last;

        @Override
        public boolean hasNext() {
            return source.hasNext();
        }

        @Override
        public Map.Entry<K, V> next() {
            last = source.next();
            return last;
        }

        @Override
        public void remove() {
            if (last == null) throw new IllegalStateException("call next before each remove");
            OwnedTable.this.remove(last.getKey());
            last = null;
        }
    }
}
