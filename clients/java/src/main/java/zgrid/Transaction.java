//  SPDX-License-Identifier: MPL-2.0
package zgrid;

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

/** One attempt of {@link Grid#transact(Function)}. It is valid only inside the function that received it. */
public final class Transaction {
    private static final long RETRY_LIMIT = 30_000; // Milliseconds of conflicts, unless the call has a timeout
    //  A commit that is cut short has an unknown outcome, so even the last attempt gets this many milliseconds
    private static final long ATTEMPT_MIN = 500;
    private static final long PAUSE_MIN = 4_000_000; // Nanoseconds after a conflict
    private static final long PAUSE_MAX = 500_000_000;
    //  After this many conflicts, attempts come in bursts with only the shortest pause, so that no transaction
    //  keeps losing.
    private static final int PATIENT_CONFLICTS = 10;
    private static final int BURST = 5;

    private final Grid grid;
    private final UnaryOperator<Request> transport;
    private final Claim claim;
    private final long deadline;
    private final Map<Near.Name, Versioned<byte[]>> fetched = new HashMap<>(); // All read at one moment
    private final Map<Near.Name, Long> reads = new LinkedHashMap<>(); // The versions that become conditions
    private final Map<Near.Name, Versioned<byte[]>> entries = new LinkedHashMap<>(); // The results of plain reads
    private final WriteBuffer writes = new WriteBuffer();
    private boolean conflicted; // Two reads of one key have seen different versions
    private boolean separate; // Some key was not in fetched, and was read at another moment
    private ZgridException failure; // A read has failed. This prevents the commit even if the function catches it
    private boolean over;

    private Transaction(Grid grid, UnaryOperator<Request> transport, Claim claim, long deadline) {
        this.grid = grid;
        this.transport = transport;
        this.claim = claim;
        this.deadline = deadline;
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

    /** The queue with this key in the map "default", with the codec that the URL names. */
    public <V> TransactionQueue<V> queue(String key) {
        return queue(grid.<V>queue(key));
    }

    /** Like {@link #queue(String)}, with another codec. */
    public <V> TransactionQueue<V> queue(String key, Codec<V> values) {
        return queue(grid.queue(key, values));
    }

    /** A queue of any map as part of this transaction. */
    public <V> TransactionQueue<V> queue(GridQueue<V> queue) {
        return new TransactionQueue<>(this, queue);
    }

    /**
     * Acknowledges a job when the transaction commits, so that its writes happen exactly once for that job. If the
     * lease has ended, nothing is written and transact throws {@link ZgridException.LeaseLost}.
     */
    public void ack(Job<?> job) {
        write(job.thenAck());
    }

    /** Runs the function until an attempt has no conflict. ask sends a request and waits for its reply. */
    static <T> T run(Grid grid, UnaryOperator<Request> ask, TransactionOptions options,
                     Function<Transaction, T> function) {
        Claim claim = new Claim(ask);
        try {
            return retry(grid, ask, claim, options, function);
        } finally {
            claim.release();
        }
    }

    private static <T> T retry(Grid grid, UnaryOperator<Request> ask, Claim claim, TransactionOptions options,
                               Function<Transaction, T> function) {
        Long timeout = options.timeout;
        long limit = timeout == null ? RETRY_LIMIT : timeout;
        long deadline = Sockets.now() + limit;
        long longest = (long) Math.min(PAUSE_MAX, Math.max(PAUSE_MIN, limit * 1e6 / 20));
        Collection<Near.Name> previous = List.of();
        for (long conflicts = 1, backoff = PAUSE_MIN;; conflicts++, backoff = Math.min(4 * backoff, longest)) {
            long began = Sockets.now();
            Transaction attempt = new Transaction(grid, ask, claim,
                timeout == null ? Machine.NEVER : Math.max(deadline, began + ATTEMPT_MIN));
            attempt.fetch(previous);
            T result = null;
            boolean outdated = false;
            try {
                result = function.apply(attempt);
            } catch (RuntimeException | AssertionError fault) {
                outdated = attempt.isOutdated();
                if (!outdated) throw fault;
            }
            if (!outdated && attempt.commit(options)) return result;
            if (Sockets.now() >= deadline)
                throw ZgridException.of(Status.MISMATCH, "TRANSACT",
                    "other clients kept changing the keys that the transaction read; nothing was changed");
            long duration = Sockets.now() - began;
            previous = attempt.entries.keySet();
            claim.release();
            if (claim.isDue(conflicts) && claim.acquire(attempt.reads.keySet(), duration, deadline))
                continue;
            long pause = conflicts > PATIENT_CONFLICTS && conflicts % BURST != 0 ? PAUSE_MIN : backoff;
            LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(pause / 2, pause));
        }
    }

    private Request ask(Request request) {
        request.notAfter = deadline;
        request.optimistic = true;
        request.unordered = claim.ticket() != null; // The client's earlier requests may be waiting for this claim
        if (Sockets.now() < deadline) transport.apply(request);
        else {
            request.status = Status.TIMEOUT;
            request.tell();
        }
        return request;
    }

    /** Reads keys at one moment, so that a transaction that only reads them cannot conflict. */
    private void fetch(Collection<Near.Name> names) {
        if (names.isEmpty()) return;
        Request reply = ask(Step.request(null, null, null, names.stream().map(Step::get).toList()));
        if (Call.check(reply, Status.TOOBIG).status != Status.OK) return; // Large values are read one by one
        int at = 0;
        for (Near.Name name : names) {
            Object[] fields = (Object[]) ((Object[]) reply.value)[at++];
            if ((Long) fields[1] <= Status.NOTFOUND)
                fetched.put(name, new Versioned<>((byte[]) fields[2], Pack.version(fields[3])));
        }
    }

    private synchronized boolean commit(TransactionOptions options) {
        over = true;
        if (failure != null) throw failure;
        if (conflicted) return false;
        List<Step> changes = new ArrayList<>(writes.steps);
        if (options.fence != null) changes.add(Step.held(options.fence));
        return changes.isEmpty() && isConsistent() || Step.hasCommitted(send(changes, options.token));
    }

    /** Whether a function that has thrown may have done so because it saw an inconsistent state. */
    private synchronized boolean isOutdated() {
        over = true;
        return failure == null && (conflicted || !isConsistent() && send(List.of(), null).status == Status.MISMATCH);
    }

    private boolean isConsistent() {
        return !separate || reads.size() <= 1;
    }

    private Request send(Collection<Step> changes, Long token) {
        List<Step> steps = new ArrayList<>();
        reads.forEach((name, version) -> steps.add(Step.condition(name, version)));
        steps.addAll(changes);
        Request reply = ask(Step.request(null, token, claim.ticket(), steps));
        if (reply.status == Status.OK && claim.ticket() != null) claim.committed(Step.keysOf(reply.record));
        return reply;
    }

    /** The value that the transaction sees, or null if there is no entry. Its own pushes to queues do not count. */
    synchronized byte[] read(Operations<?, ?> map, Near.Name name) {
        checkOpen();
        List<Step> changes = writes.changesOf(name).stream().filter(step -> !step.usesQueue()).toList();
        if (!changes.isEmpty()) {
            Step last = changes.get(changes.size() - 1);
            return (byte[]) (last.overwrites() ? last.data : evaluate(map, Step.get(name)));
        }
        Versioned<byte[]> found = entries.getOrDefault(name, fetched.get(name));
        if (found == null) {
            Request reply = readAfter(List.of(), map, Step.get(name));
            found = new Versioned<>((byte[]) reply.value, reply.version);
        }
        entries.put(name, found);
        observe(name, found.version());
        return found.value();
    }

    /** The result that a step has after the transaction's writes so far. The key's version becomes a condition. */
    synchronized Object evaluate(Operations<?, ?> map, Step step) {
        checkOpen();
        Request reply = readAfter(writes.changesOf(step.name), map, step);
        observe(step.name, reply.version);
        return reply.value;
    }

    /** Buffers a write whose result the program needs, such as a pop. */
    synchronized Object evaluateAndWrite(Operations<?, ?> map, Step step) {
        Object result = evaluate(map, step);
        write(step);
        return result;
    }

    private Request readAfter(List<Step> changes, Operations<?, ?> map, Step step) {
        Request reply = ask(step.readAfter(changes, map));
        separate = true;
        if (reply.status == Status.OK || reply.status == Status.NOTFOUND && step.isGet()) return reply;
        ZgridException fault = Call.failure(reply);
        //  A buffered write, such as one to a list index, may fail only because what was read earlier has changed.
        if (reply.computes && !fault.isTransient() && !reads.isEmpty()
            && send(List.of(), null).status == Status.MISMATCH) conflicted = true;
        else failure = fault;
        throw fault;
    }

    private void observe(Near.Name name, long version) {
        Long first = reads.putIfAbsent(name, version);
        //  Version 0 and those with the highest bit set all mean that the key is missing.
        if (first == null || first == version || first <= 0 && version <= 0) return;
        conflicted = true;
        throw ZgridException.of(Status.MISMATCH, "TRANSACT", "a key changed between two reads; this attempt is over");
    }

    synchronized void write(Step step) {
        checkOpen();
        writes.add(step);
    }

    private void checkOpen() {
        if (over)
            throw new IllegalStateException("the transaction has ended; use it only inside the function that got it");
    }
}
