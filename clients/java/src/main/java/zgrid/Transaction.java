//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import zgrid.Request.Kind;

/** One attempt of {@link Grid#transact(Function)}. It is valid only inside the function that received it. */
public final class Transaction {
    static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final long PAUSE_MIN = 4_000_000; // Nanoseconds after a conflict
    private static final long PAUSE_MAX = 500_000_000;

    private final Grid grid;
    private final UnaryOperator<Request> ask;
    private final Map<Near.Name, Versioned<byte[]>> fetched = new HashMap<>(); // All read at one moment
    private final Map<Near.Name, Versioned<byte[]>> reads = new LinkedHashMap<>();
    private final Map<Near.Name, Step> writes = new LinkedHashMap<>();
    private boolean separate; // Some key was not in fetched, and was read at another moment
    private ZgridException failure; // A read has failed. This prevents the commit even if the function catches it
    private boolean over;

    private Transaction(Grid grid, UnaryOperator<Request> ask) {
        this.grid = grid;
        this.ask = ask;
    }

    /** A map with the codec that the URL names. */
    public <V> TransactionMap<String, V> map(String name) {
        return map(grid.<V>map(name));
    }

    /** A map with keys of text. */
    public <V> TransactionMap<String, V> map(String name, Codec<V> values) {
        return map(grid.map(name, values));
    }

    /** A map as this transaction sees it, with the same codecs and TTL. It does not use the near cache. */
    public <K, V> TransactionMap<K, V> map(GridMap<K, V> map) {
        return new TransactionMap<>(this, map.operations);
    }

    /** Runs the function until an attempt has no conflict. ask sends a request and waits for its reply. */
    static <T> T run(Grid grid, UnaryOperator<Request> ask, Duration timeout, Function<Transaction, T> function) {
        long limit = Operations.milliseconds(timeout, "timeout");
        long deadline = Sockets.now() + limit;
        long longest = (long) Math.min(PAUSE_MAX, Math.max(PAUSE_MIN, limit * 1e6 / 20));
        Collection<Near.Name> previous = List.of();
        for (long pause = PAUSE_MIN;; pause = Math.min(4 * pause, longest)) {
            Transaction attempt = new Transaction(grid, ask);
            attempt.fetch(previous);
            T result = null;
            boolean outdated = false;
            try {
                result = function.apply(attempt);
            } catch (RuntimeException | AssertionError fault) {
                outdated = attempt.isOutdated();
                if (!outdated) throw fault;
            }
            if (!outdated && attempt.commit()) return result;
            if (Sockets.now() >= deadline)
                throw ZgridException.of(Status.MISMATCH, "TRANSACT",
                    "other clients kept changing the keys that the transaction read; nothing was changed");
            LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(pause / 2, pause));
            previous = attempt.reads.keySet();
        }
    }

    /** Reads keys at one moment, so that a transaction that only reads them cannot conflict. */
    private void fetch(Collection<Near.Name> names) {
        if (names.isEmpty()) return;
        Request reply = ask.apply(Step.request(null, names.stream().map(Step::get).toList()));
        if (Call.check(reply, Status.TOOBIG).status != Status.OK) return; // Large values are read one by one
        int at = 0;
        for (Near.Name name : names) {
            Object[] fields = (Object[]) ((Object[]) reply.value)[at++];
            if ((Long) fields[1] <= Status.NOTFOUND)
                fetched.put(name, new Versioned<>((byte[]) fields[2], Pack.version(fields[3])));
        }
    }

    private synchronized boolean commit() {
        over = true;
        if (failure != null) throw failure;
        if (writes.isEmpty() && isConsistent()) return true;
        return Call.check(send(writes.values()), Status.MISMATCH).status == Status.OK;
    }

    /** Whether a function that has thrown may have done so because it saw an inconsistent state. */
    private synchronized boolean isOutdated() {
        over = true;
        return failure == null && !isConsistent() && send(List.of()).status == Status.MISMATCH;
    }

    private boolean isConsistent() {
        return !separate || reads.size() <= 1;
    }

    private Request send(Collection<Step> changes) {
        List<Step> steps = new ArrayList<>();
        reads.forEach((name, read) -> steps.add(Step.condition(name, read.version())));
        steps.addAll(changes);
        return ask.apply(Step.request(null, steps));
    }

    /** The value that the transaction sees, or null if there is no entry. */
    synchronized byte[] read(Operations<?, ?> map, Near.Name name) {
        checkOpen();
        if (writes.containsKey(name)) return writes.get(name).data;
        Versioned<byte[]> found = reads.getOrDefault(name, fetched.get(name));
        if (found == null) {
            Request reply = ask.apply(map.request(Kind.READ, Wire.slotOf(name.key()), "GET", name.map(), name.key(),
                null, Map.of("watch", true)));
            if (reply.status != Status.OK && reply.status != Status.NOTFOUND) {
                failure = Call.failure(reply);
                throw failure;
            }
            found = new Versioned<>((byte[]) reply.value, reply.version);
            separate = true;
        }
        reads.put(name, found);
        return found.value();
    }

    synchronized void write(Step step) {
        checkOpen();
        writes.put(step.name, step);
    }

    private void checkOpen() {
        if (over)
            throw new IllegalStateException("the transaction has ended; use it only inside the function that got it");
    }
}
