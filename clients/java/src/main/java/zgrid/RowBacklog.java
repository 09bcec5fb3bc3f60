//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * The fields of an owned table that the server may not have in their present state. It divides them into requests, and
 * no call takes longer than one request's worth of rows, however large the table is. It does no I/O.
 */
final class RowBacklog {
    static final int ROWS_MAX = 10_000; // The protocol's limits for one OWN
    static final int BYTES_MAX = 8 << 20;
    private static final int PIECE_ROWS = 1000; // A piece of a load takes the server only a few milliseconds.
    private static final int PIECE_BYTES = 256 << 10;
    private static final int SLACK = 100_000; // How many more fields than the table has may wait

    /** The rows of one request: each field is followed by its value, or by null for a removal. */
    static final class Batch {
        final List<byte[]> pairs = new ArrayList<>();
        long bytes;
        boolean setsRows;
        boolean isAhead; // It has all removals that can go ahead, so the table is whole after it.

        int size() {
            return pairs.size() / 2;
        }

        /** Returns false if the row would exceed a limit. The first row may have any size. */
        private boolean add(byte[] field, byte[] value, int rowsMax, int bytesMax) {
            long total = bytes + sizeOf(field, value);
            if (size() >= rowsMax || total > bytesMax && !pairs.isEmpty()) return false;
            pairs.add(field);
            pairs.add(value);
            bytes = total;
            setsRows |= value != null;
            return true;
        }
    }

    private final Set<ByteBuffer> changed = new LinkedHashSet<>();
    private final Set<ByteBuffer> removed = new LinkedHashSet<>(); // No field is in both sets.
    private final Deque<Iterator<byte[]>> loads = new ArrayDeque<>(); // None of them is exhausted.
    private long loadFields; // How many fields those have left
    /** Unstored removals from updates that set no rows, which can go ahead of the rest. */
    private final Set<ByteBuffer> ahead = new LinkedHashSet<>();
    boolean isSplit; // A load has begun, and its last request has not been acknowledged.

    static long sizeOf(byte[] field, byte[] value) {
        return (long) field.length + (value == null ? 0 : value.length);
    }

    boolean isEmpty() {
        return changed.isEmpty() && removed.isEmpty() && loads.isEmpty();
    }

    private boolean isLoading() {
        return isSplit || !loads.isEmpty();
    }

    /** During a load, followers wait for its end anyway, so every removal can go first. */
    boolean canFreeMemory() {
        return !(isLoading() ? removed : ahead).isEmpty();
    }

    boolean hasRemovalsAhead() {
        return !ahead.isEmpty();
    }

    /** Whether so many removals wait, as in a long outage, that sending the whole table again is cheaper. */
    boolean hasOutgrown(Trie<byte[]> rows) {
        return removed.size() > (long) rows.size() + SLACK;
    }

    /** Adds the fields of one update, which the rows already include. Returns whether it only removes rows. */
    boolean addUpdate(List<byte[]> pairs, Trie<byte[]> rows) {
        add(pairs, rows);
        boolean setsRows = false;
        for (int at = 0; at < pairs.size(); at += 2) {
            if (pairs.get(at + 1) == null) continue;
            setsRows = true;
            //  If a removed row is set again, the remaining removals may be only a part of an update.
            if (ahead.contains(ByteBuffer.wrap(pairs.get(at)))) ahead.clear();
        }
        if (!setsRows) for (int at = 0; at < pairs.size(); at += 2) ahead.add(ByteBuffer.wrap(pairs.get(at)));
        return !setsRows;
    }

    /** Adds the fields of these pairs, as sets or removals according to the present rows. */
    void add(List<byte[]> pairs, Trie<byte[]> rows) {
        for (int at = 0; at < pairs.size(); at += 2) add(pairs.get(at), rows);
    }

    private void add(byte[] field, Trie<byte[]> rows) {
        boolean exists = rows.get(field) != null;
        (exists ? removed : changed).remove(ByteBuffer.wrap(field));
        (exists ? changed : removed).add(ByteBuffer.wrap(field));
    }

    /** Adds any number of fields, which are sent in pieces. */
    void addLoad(List<byte[]> fields, Trie<byte[]> rows) {
        if (!fields.isEmpty()) ahead.clear();
        if (loadFields + fields.size() > 2L * rows.size() + SLACK) loadAll(rows); // The loads repeat each other.
        else if (!fields.isEmpty()) {
            loads.add(fields.iterator());
            loadFields += fields.size();
        }
    }

    private void loadAll(Trie<byte[]> rows) {
        loads.clear();
        loadFields = rows.size();
        if (rows.size() > 0) loads.add(rows.iterator((field, value) -> field));
    }

    /** A backlog for a server that has none of these rows. */
    static RowBacklog ofAll(Trie<byte[]> rows) {
        RowBacklog backlog = new RowBacklog();
        backlog.loadAll(rows);
        backlog.isSplit = rows.size() > 0;
        return backlog;
    }

    /** The next request has everything if that fits into one commit and no load is under way, and else one piece. */
    Batch next(Trie<byte[]> rows, int rowsMax) {
        Batch batch = new Batch();
        if (loads.isEmpty() && changed.size() + removed.size() <= rowsMax) {
            if (fill(batch, removed, rows, rowsMax, BYTES_MAX) && fill(batch, changed, rows, rowsMax, BYTES_MAX))
                return batch;
            batch = new Batch();
        }
        int pieceRows = Math.min(rowsMax, PIECE_ROWS);
        while (!loads.isEmpty() && batch.size() < pieceRows) {
            byte[] field = loads.peek().next();
            loadFields--;
            if (!loads.peek().hasNext()) loads.remove();
            if (batch.add(field, rows.get(field), pieceRows, PIECE_BYTES)) continue;
            add(field, rows);
            return batch;
        }
        if (fill(batch, removed, rows, pieceRows, PIECE_BYTES)) fill(batch, changed, rows, pieceRows, PIECE_BYTES);
        return batch;
    }

    /** A request with removals only, which a full server still accepts. */
    Batch nextRemovals(Trie<byte[]> rows, int rowsMax) {
        Batch batch = new Batch();
        boolean isLoading = isLoading();
        batch.isAhead = fill(batch, isLoading ? removed : ahead, rows, rowsMax, BYTES_MAX) && !isLoading;
        return batch;
    }

    /** A request without rows, for a reset on a full server. */
    Batch nextEmpty() {
        Batch batch = new Batch();
        batch.isAhead = !isLoading();
        return batch;
    }

    /**
     * Forgets the fields of a request that is being sent. If it fails, they must be added again. Returns whether the
     * request must be marked as loading.
     */
    boolean remove(Batch batch) {
        for (int at = 0; at < batch.pairs.size(); at += 2) {
            ByteBuffer field = ByteBuffer.wrap(batch.pairs.get(at));
            if (!changed.remove(field)) removed.remove(field);
        }
        boolean loading = !isEmpty() && !batch.isAhead;
        isSplit |= loading;
        return loading;
    }

    void acknowledge(Batch batch, boolean wasComplete) {
        isSplit &= !wasComplete;
        for (int at = 0; at < batch.pairs.size() && !ahead.isEmpty(); at += 2) {
            ByteBuffer field = ByteBuffer.wrap(batch.pairs.get(at));
            if (!removed.contains(field)) ahead.remove(field);
        }
    }

    /** Returns whether all of the fields have fitted. */
    private static boolean fill(Batch batch, Set<ByteBuffer> fields, Trie<byte[]> rows, int rowsMax, int bytesMax) {
        for (ByteBuffer field : fields)
            if (!batch.add(field.array(), rows.get(field.array()), rowsMax, bytesMax)) return false;
        return true;
    }
}
