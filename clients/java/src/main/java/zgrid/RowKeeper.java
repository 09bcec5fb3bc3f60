//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;

/**
 * Writes the rows of an {@link OwnedTable}. Every request has a higher step than the last, and either contains all rows
 * that the server has not acknowledged, only whole removals, or is marked as loading. So it does not matter
 * what became of earlier ones.
 */
final class RowKeeper extends Keeper {
    /** The OWN in flight. It covers the changes up to that number if it is complete. */
    private record Sent(RowBacklog.Batch batch, RowBacklog backlog, boolean reset, boolean isComplete, long changes) {
    }

    volatile Trie<byte[]> rows; // The rows as the program wants them
    private final Object writerLock = new Object(); // The program's threads build new rows under it, one at a time.
    private RowBacklog backlog; // Each new start from an empty table has a new one.
    private boolean needsReset = true;
    private boolean full; // The server has refused the last new rows for lack of memory.
    private int rowsMax = RowBacklog.ROWS_MAX; // It shrinks if the server's limit is lower than the protocol's.
    private long step;
    private Sent sent;
    private long changes = 1; // Counts the program's writes and the new starts
    private volatile long restartedAt = 1; // The number of the last new start
    private volatile long acknowledged; // The server has all changes up to this number.
    private CompletableFuture<Void> earlier; // For writes that a complete request has carried
    private CompletableFuture<Void> later; // For those since then
    /** The futures of updates that only remove rows, by the step of the last request before them. */
    private final NavigableMap<Long, CompletableFuture<Void>> removals = new TreeMap<>();

    /** The pairs are the first rows, with each field followed by its value. */
    RowKeeper(Operations<?, ?> operations, byte[] key, List<byte[]> pairs, KeepOptions options) {
        super(operations, key, options, "owned table", "OWN");
        checkSizes(pairs, true);
        rows = apply(new Trie<>(), pairs);
        backlog = RowBacklog.ofAll(rows);
    }

    /** Sets rows, or removes those whose value is null. The future completes once the server has them. */
    CompletableFuture<Void> change(List<byte[]> pairs, boolean inPieces) {
        checkOpen();
        checkSizes(pairs, inPieces);
        List<byte[]> fields = new ArrayList<>();
        if (inPieces) for (int at = 0; at < pairs.size(); at += 2) fields.add(pairs.get(at));
        synchronized (writerLock) {
            for (;;) {
                Trie<byte[]> base = rows;
                Trie<byte[]> next = apply(base, pairs); // This can take a second, so renewals must not wait for it.
                synchronized (this) {
                    checkOpen();
                    if (rows != base) continue; // A refused row was dropped meanwhile.
                    boolean onlyRemoves = false;
                    if (inPieces) backlog.addLoad(fields, next);
                    else onlyRemoves = backlog.addUpdate(pairs, next);
                    rows = next;
                    if (backlog.hasOutgrown(rows)) restart();
                    long lastStep = step; // The next call may send a request at once.
                    CompletableFuture<Void> allStored = changed();
                    if (!backlog.hasRemovalsAhead()) removals.clear(); // They now complete with the other writes.
                    else if (onlyRemoves) return futureOfRemoval(lastStep, allStored);
                    return allStored;
                }
            }
        }
    }

    /** On a full server, a removal is stored before earlier updates, and the program may wait for it to make room. */
    private CompletableFuture<Void> futureOfRemoval(long lastStep, CompletableFuture<Void> allStored) {
        CompletableFuture<Void> shared = removals.get(lastStep);
        if (shared != null && !shared.isDone()) return shared;
        CompletableFuture<Void> future = new CompletableFuture<>();
        allStored.whenComplete((nothing, fault) -> {
            if (fault == null) future.complete(null);
            else future.completeExceptionally(fault);
        });
        removals.put(lastStep, future);
        return future;
    }

    /** Changes one row, and returns its previous value or null. */
    byte[] exchange(byte[] field, byte[] value) {
        synchronized (writerLock) {
            byte[] old = rows.get(field);
            if (old == null && value == null) checkOpen();
            else change(Arrays.asList(field, value), false);
            return old;
        }
    }

    void clear() {
        synchronized (writerLock) {
            synchronized (this) {
                checkOpen();
                rows = new Trie<>();
                restart();
                changed();
            }
        }
    }

    /** The number of the latest change, for {@link #hasStored}. */
    synchronized long lastChange() {
        return changes;
    }

    /** Whether the server has the changes up to this one, and all rows that were sent again after a lapse. */
    boolean hasStored(long change) {
        return acknowledged >= Math.max(change, restartedAt);
    }

    private static Trie<byte[]> apply(Trie<byte[]> base, List<byte[]> pairs) {
        Trie.Edit edit = new Trie.Edit();
        Trie<byte[]> next = base;
        for (int at = 0; at < pairs.size(); at += 2) next = next.put(pairs.get(at), pairs.get(at + 1), edit);
        return next;
    }

    private void checkSizes(List<byte[]> pairs, boolean inPieces) {
        long total = 0;
        for (int at = 0; at < pairs.size(); at += 2) {
            long size = RowBacklog.sizeOf(pairs.get(at), pairs.get(at + 1));
            if (size > RowBacklog.BYTES_MAX)
                throw ZgridException.of(Status.TOOBIG, describeWrite(), "the row " + Call.quote(pairs.get(at)) + " has "
                    + size + " bytes, but the limit is 8 MiB, even for load; split it into several rows");
            total += size;
        }
        if (!inPieces && (pairs.size() / 2 > RowBacklog.ROWS_MAX || total > RowBacklog.BYTES_MAX))
            throw ZgridException.of(Status.TOOBIG, describeWrite(), "the update has " + pairs.size() / 2 + " rows and "
                + total + " bytes, but one commit holds at most 10,000 rows and 8 MiB; use load or smaller updates");
    }

    /** Starts again from an empty table on the server, which then needs all rows. */
    private void restart() {
        backlog = RowBacklog.ofAll(rows);
        removals.clear();
        needsReset = true;
        restartedAt = ++changes;
    }

    private CompletableFuture<Void> changed() {
        changes++;
        if (later == null || later.isDone()) later = new CompletableFuture<>();
        CompletableFuture<Void> result = later;
        writeSoon();
        return result;
    }

    @Override
    boolean needsWrite() {
        return acknowledged < changes;
    }

    /** A full server accepts what frees memory: removals, or a reset without rows. */
    @Override
    boolean canSkipPause() {
        return full && stored && (needsReset || backlog.canFreeMemory());
    }

    @Override
    void sendWrite() {
        RowBacklog.Batch batch = !canSkipPause() ? backlog.next(rows, rowsMax)
            : needsReset ? backlog.nextEmpty() : backlog.nextRemovals(rows, Math.max(1, rowsMax));
        boolean loading = backlog.remove(batch);
        sent = new Sent(batch, backlog, needsReset, backlog.isEmpty(), changes);
        try {
            write(batch.pairs.toArray(), batch.bytes,
                Pack.options("step", ++step, "reset", sent.reset ? true : null, "loading", loading ? true : null));
        } catch (OutOfMemoryError shortage) {
            restart(); // Otherwise these rows would never be sent.
            throw shortage;
        }
        if (sent.isComplete && earlier == null) {
            earlier = later;
            later = null;
        }
    }

    @Override
    void onWritten() {
        Sent done = sent;
        sent = null;
        stored |= done.reset; // Any other write may have been executed just before a lapse.
        if (done.reset && done.backlog == backlog) needsReset = false;
        done.backlog.acknowledge(done.batch, done.isComplete);
        if (done.batch.setsRows || done.isComplete) {
            full = false;
            writeFailed = false;
        }
        rowsMax = done.isComplete ? RowBacklog.ROWS_MAX : Math.min(RowBacklog.ROWS_MAX, rowsMax + rowsMax / 4 + 1);
        if (done.batch.isAhead || done.isComplete) {
            Map<Long, CompletableFuture<Void>> carried = removals.headMap(step);
            carried.values().forEach(future -> settle(future, null));
            carried.clear();
        }
        if (!done.isComplete) return;
        acknowledged = done.changes;
        states.signal();
        settle(earlier, null);
        earlier = null;
        if (needsWrite()) return;
        settle(later, null);
        later = null;
    }

    @Override
    boolean onWriteFailed(ZgridException fault) {
        Sent failed = sent;
        sent = null;
        if (failed.backlog == backlog) backlog.add(failed.batch.pairs, rows);
        //  The reset may have been stored with rows, which an empty one would undo.
        if (failed.reset && fault.status != Status.NOMEM) failed.backlog.isSplit = true;
        full = fault.status == Status.NOMEM && failed.batch.setsRows;
        if (fault.status == Status.NOTFOUND && !failed.reset) {
            lapse(fault.status, describeWrite());
            return true;
        }
        if (fault.status == Status.TOOBIG && shrink(failed)) return true;
        writeFailed = true;
        return false;
    }

    /** The operator has lowered limits.value_max. Returns false if the request cannot get any smaller. */
    private boolean shrink(Sent failed) {
        RowBacklog.Batch batch = failed.batch;
        //  A reset is also tried without rows, because its row is not to blame if the key is too long.
        if (batch.size() > 1 || batch.size() == 1 && failed.reset) {
            rowsMax = batch.size() / 2;
            return true;
        }
        if (!batch.setsRows) return false;
        byte[] field = batch.pairs.get(0);
        if (rows.get(field) != batch.pairs.get(1)) return true; // The program has changed the row since.
        List<byte[]> removal = Arrays.asList(field, null);
        rows = apply(rows, removal);
        backlog.add(removal, rows);
        rowsMax = RowBacklog.ROWS_MAX;
        rejected = ZgridException.of(Status.TOOBIG, describeWrite(), "the row " + Call.quote(field) + " was dropped, "
            + "because the server rejects its size; make it smaller, or raise limits.value_max");
        failWaiters(rejected);
        return true;
    }

    @Override
    void onFirstRejection(ZgridException fault) {
        failWaiters(fault);
    }

    @Override
    void failWaiters(ZgridException fault) {
        settle(earlier, fault);
        settle(later, fault);
        removals.clear();
        earlier = null;
        later = null;
    }

    @Override
    void onLapse() {
        restart();
    }

    @Override
    boolean isResetting() {
        return sent.reset;
    }

    @Override
    boolean mayCreate() {
        return sent.reset;
    }
}
