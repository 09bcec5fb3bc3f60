//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Iterator;
import java.util.Map;
import java.util.NoSuchElementException;
import zgrid.Request.Kind;

/** Entries of a map, page by page. */
final class Scan<K, V> implements Iterator<Map.Entry<K, V>> {
    private static final long FIRST_PAGE = 1000; // Entries that a SCAN looks at
    private static final long PAGE = 10000; // Later pages are larger, so that the router reads several partitions

    private final GridMap<K, V> map;
    private final Operations<K, V> operations;
    private final String match;
    private final boolean withValues;
    private Object[] items = {};
    private int at;
    private Object cursor = 0L;
    private long count = FIRST_PAGE;
    private boolean last;
    private Entry current;

    Scan(GridMap<K, V> map, Operations<K, V> operations, String match, boolean withValues) {
        this.map = map;
        this.operations = operations;
        this.match = match;
        this.withValues = withValues;
    }

    /** setValue writes to the cluster. */
    private final class Entry extends java.util.AbstractMap.SimpleEntry<K, V> {
        private static final long serialVersionUID = 1;

        Entry(K key, V value) {
            super(key, value);
        }

        @Override
        public V setValue(V value) {
            map.set(getKey(), value);
            return super.setValue(value);
        }
    }

    @Override
    public boolean hasNext() {
        for (;;) {
            while (withValues && at < items.length && items[at + 1] == null) at += 2; // A collection has no value
            if (at < items.length || last) return at < items.length;
            page();
        }
    }

    private void page() {
        Map<String, Object> options = Pack.options("cursor", cursor, "count", count, "withvalues", withValues,
            "match", match);
        count = PAGE;
        Request request = operations.request(Kind.READ, -1, "SCAN", operations.name(), null, null, options);
        Request reply = new Call<>(request, Call::check).get(operations.grid().sockets);
        items = (Object[]) reply.value;
        at = 0;
        cursor = reply.meta == null ? null : reply.meta.get("cursor");
        last = cursor == null || cursor.equals(0L);
    }

    @Override
    public Map.Entry<K, V> next() {
        if (!hasNext()) throw new NoSuchElementException();
        int first = at;
        at += withValues ? 2 : 1; // Before decoding, so that a caller can skip an entry that the codec rejects
        current = null;
        K key = Operations.decode(operations.keys(), items[first]);
        V value = withValues ? Operations.decode(operations.values(), items[first + 1]) : null;
        current = new Entry(key, value);
        return current;
    }

    @Override
    public void remove() {
        if (current == null) throw new IllegalStateException("call next() before remove()");
        map.delete(current.getKey());
        current = null;
    }
}
