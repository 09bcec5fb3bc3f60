//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Builds a followed table's next contents from the changes of one commit, which may span many replies. Readers see
 * nothing of it until the follower publishes the result. It does no I/O.
 */
final class TableCommit<K, V> {
    private static final long HISTORY_MAX = 64 << 20; // Bytes of changes that are remembered for the callbacks
    private static final int CHANGE_COST = 200; // The heap that such a change needs beside its key and value

    private final Operations<K, V> operations;
    private final FollowOptions limits;
    private final TableCopy<K, V> before;
    private final boolean snapshot;
    private final Consumer<ZgridException> onUndecodable;
    private final Trie.Edit edit = new Trie.Edit();
    private Trie<Decoded<K, V>> values;
    private Trie<FollowedRows<K, V>> hashes;
    private long bytes;
    //  The history has every change of a plain value, in order. Keys that hold or held a hash are compared at the end
    //  instead, because a hash that is sent again mostly repeats its rows. So are all keys if the history is null.
    private List<TableChange<K, V>> history;
    private long historyBytes;
    private final Map<ByteBuffer, Touched<K, V>> touched = new LinkedHashMap<>();

    /** A key that is compared at the end, with the plain value that the history last gave it. */
    private static final class Touched<K, V> {
        final Decoded<K, V> value;
        TableChange<K, V> removal;

        Touched(Decoded<K, V> value) {
            this.value = value;
        }
    }

    /** A snapshot replaces the contents, and any other commit changes them. */
    TableCommit(Operations<K, V> operations, FollowOptions limits, TableCopy<K, V> before, boolean snapshot,
                Consumer<ZgridException> onUndecodable) {
        this.operations = operations;
        this.limits = limits;
        this.before = before;
        this.snapshot = snapshot;
        this.onUndecodable = onUndecodable;
        values = snapshot ? new Trie<>() : before.trie;
        hashes = snapshot ? new Trie<>() : before.hashTrie;
        bytes = snapshot ? 0 : before.bytes;
        history = snapshot ? null : new ArrayList<>();
    }

    boolean isSnapshot() {
        return snapshot;
    }

    /** Takes one change of a reply. After TableTooLarge, the commit must be dropped. */
    void apply(Object[] fields) {
        byte[] key = (byte[]) fields[1];
        long version = Pack.version(fields[3]);
        if ("rows".equals(fields[0])) {
            operations.grid().near.forget(operations.name(), key);
            applyRows(key, (Map<?, ?>) fields[2], version);
        } else {
            Change<K, V> change = decode(key, () -> Watch.decode(operations, fields));
            if (change != null && change.kind() == Change.Kind.COLLECTION) {
                onUndecodable.accept(new ZgridException.CodecError("the key " + Call.quote(key) + " holds a "
                    + change.type() + ", which a followed table cannot contain"
                    + ("hash".equals(change.type()) ? " unless it follows rows" : ""), null, change.key()));
                change = null;
            }
            if (change == null) remove(key, Change.Kind.DELETE, version);
            else if (change.isRemoval()) remove(key, change.kind(), version);
            else put(key, Decoded.of(operations.values(), change.key(), change.value(), (byte[]) fields[2], version,
                change.ttl()));
        }
        if ((long) values.size() + hashes.size() > limits.maxEntries)
            throw tooLarge(limits.maxEntries + " entries", "maxEntries");
        if (bytes > limits.maxBytes) throw tooLarge(limits.maxBytes + " bytes", "maxBytes");
    }

    private static ZgridException tooLarge(String limit, String option) {
        return new ZgridException.TableTooLarge("the followed table exceeds its limit of " + limit
            + "; follow a longer prefix, or raise FollowOptions." + option);
    }

    /** Returns null, and reports why, if the codec fails in a way that loading the value again would not cure. */
    private <T> T decode(byte[] key, Supplier<T> decoder) {
        try {
            return decoder.get();
        } catch (ZgridException.CodecError fault) {
            onUndecodable.accept(fault);
        } catch (StackOverflowError | AssertionError | LinkageError fault) {
            onUndecodable.accept(new ZgridException.CodecError("the codec cannot decode the entry " + Call.quote(key)
                + ": " + fault, fault, key));
        }
        return null;
    }

    private void put(byte[] key, Decoded<K, V> value) {
        Decoded<K, V> old = values.get(key);
        if (value.hasSameValue(old)) return;
        if (isComparedAtEnd(key)) touch(key);
        else if (history != null) remember(value.toPut(), sizeOf(key, value));
        store(key, old, value, null);
    }

    private void remove(byte[] key, Change.Kind kind, long version) {
        Decoded<K, V> old = values.get(key);
        K name = nameOf(old, hashes.get(key));
        if (old == null && hashes.get(key) == null) return;
        TableChange<K, V> removal = new TableChange<>(kind, name, null, null, version);
        if (isComparedAtEnd(key)) touch(key).removal = removal;
        else remember(removal, key.length);
        store(key, old, null, null);
    }

    private K nameOf(Decoded<K, V> value, FollowedRows<K, V> hash) {
        return value != null ? value.name() : hash != null ? hash.head.key() : null;
    }

    private void applyRows(byte[] key, Map<?, ?> change, long version) {
        FollowedRows.Head<K> head = decode(key, () -> new FollowedRows.Head<>(decodeKey(key), version,
            Boolean.TRUE.equals(change.get("owned")), Boolean.TRUE.equals(change.get("loading"))));
        if (head == null) return;
        FollowedRows<K, V> old = Boolean.TRUE.equals(change.get("reset")) ? null : hashes.get(key);
        Trie<Decoded<K, V>> rows = old == null ? new Trie<>() : old.trie;
        long size = old == null ? key.length : old.bytes;
        Object[] pairs = (Object[]) change.get("rows");
        for (int at = 0; at < pairs.length; at += 2) {
            byte[] field = (byte[]) pairs[at];
            byte[] data = (byte[]) pairs[at + 1];
            Decoded<K, V> row = data == null ? null : decode(key, () -> decodeRow(key, head, field, data));
            size += sizeOf(field, row) - sizeOf(field, rows.get(field));
            rows = rows.put(field, row, edit);
        }
        touch(key);
        store(key, values.get(key), null, new FollowedRows<>(rows, operations.keys(), head, size));
    }

    private K decodeKey(byte[] key) {
        try {
            return Operations.decode(operations.keys(), key);
        } catch (ZgridException.CodecError fault) {
            throw new ZgridException.CodecError(fault.getMessage() + " (key " + Call.quote(key) + ")",
                fault.getCause(), key);
        }
    }

    private Decoded<K, V> decodeRow(byte[] key, FollowedRows.Head<K> head, byte[] field, byte[] data) {
        try {
            K name = Operations.decode(operations.keys(), field);
            if (name == null) throw new ZgridException.CodecError("a field must not decode to null", null);
            return Decoded.of(operations.values(), name, Operations.decode(operations.values(), data), data,
                head.version(), GridMap.FOREVER);
        } catch (ZgridException.CodecError fault) {
            throw new ZgridException.CodecError(fault.getMessage() + " (key " + Call.quote(key) + ", field "
                + Call.quote(field) + ")", fault.getCause(), head.key());
        }
    }

    private static long sizeOf(byte[] key, Decoded<?, ?> value) {
        return value == null ? 0 : (long) key.length + value.size();
    }

    private void store(byte[] key, Decoded<K, V> oldValue, Decoded<K, V> value, FollowedRows<K, V> hash) {
        FollowedRows<K, V> oldHash = hashes.get(key);
        bytes -= oldHash != null ? oldHash.bytes : sizeOf(key, oldValue);
        bytes += hash != null ? hash.bytes : sizeOf(key, value);
        values = values.put(key, value, edit);
        hashes = hashes.put(key, hash, edit);
    }

    private boolean isComparedAtEnd(byte[] key) {
        return hashes.get(key) != null || !touched.isEmpty() && touched.containsKey(ByteBuffer.wrap(key));
    }

    private Touched<K, V> touch(byte[] key) {
        if (history == null) return new Touched<>(null);
        Touched<K, V> found = touched.get(ByteBuffer.wrap(key));
        if (found != null) return found;
        found = new Touched<>(values.get(key));
        touched.put(ByteBuffer.wrap(key), found);
        charge(key.length);
        return found;
    }

    private void remember(TableChange<K, V> change, long size) {
        if (history == null) return;
        history.add(change);
        charge(size);
    }

    private void charge(long size) {
        historyBytes += size + CHANGE_COST;
        if (historyBytes <= HISTORY_MAX) return;
        history = null;
        touched.clear();
    }

    /** The new contents. No change may be applied afterward. */
    TableCopy<K, V> result() {
        return new TableCopy<>(values, hashes, operations.keys(), bytes);
    }

    /** How the result differs from the previous contents. */
    List<TableChange<K, V>> differences() {
        List<TableChange<K, V>> changes = new ArrayList<>();
        if (history != null) {
            changes.addAll(history);
            touched.forEach((key, one) -> compare(key.array(), one.value, one.removal, changes));
            return Collections.unmodifiableList(changes);
        }
        List<TableChange<K, V>> later = new ArrayList<>(); // Keys that are gone are reported first.
        Consumer<byte[]> compare = key -> compare(key, before.trie.get(key), null,
            values.get(key) == null && hashes.get(key) == null ? changes : later);
        before.trie.forEachDifferentKey(values, compare);
        before.hashTrie.forEachDifferentKey(hashes, key -> {
            if (before.trie.get(key) == null && values.get(key) == null) compare.accept(key);
        });
        changes.addAll(later);
        return Collections.unmodifiableList(changes);
    }

    private void compare(byte[] key, Decoded<K, V> oldValue, TableChange<K, V> removal,
                         List<TableChange<K, V>> changes) {
        FollowedRows<K, V> oldHash = before.hashTrie.get(key);
        Decoded<K, V> value = values.get(key);
        FollowedRows<K, V> hash = hashes.get(key);
        if (hash != null) compareRows(oldHash, hash, changes);
        else if (value != null) {
            if (!value.hasSameValue(oldValue)) changes.add(value.toPut());
        } else if (oldValue != null || oldHash != null)
            changes.add(removal != null ? removal
                : new TableChange<>(Change.Kind.DELETE, nameOf(oldValue, oldHash), null, null, 0));
    }

    private void compareRows(FollowedRows<K, V> old, FollowedRows<K, V> hash, List<TableChange<K, V>> changes) {
        FollowedRows.Head<K> head = hash.head;
        if (old == null || old.isLoading() != hash.isLoading() || old.isOwned() != hash.isOwned())
            changes.add(new TableChange<>(Change.Kind.COLLECTION, head.key(), null, null, head.version()));
        Trie<Decoded<K, V>> oldRows = old == null ? new Trie<>() : old.trie;
        oldRows.forEachDifferentKey(hash.trie, field -> {
            Decoded<K, V> was = oldRows.get(field);
            Decoded<K, V> row = hash.trie.get(field);
            if (row == null)
                changes.add(new TableChange<>(Change.Kind.DELETE, head.key(), was.name(), null, head.version()));
            else if (!row.hasSameValue(was)) changes.add(row.toRowPut(head.key()));
        });
    }
}
