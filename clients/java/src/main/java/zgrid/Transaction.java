//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import zgrid.Request.Kind;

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
    private final long deadline;
    private final Map<Near.Name, Versioned<byte[]>> fetched = new HashMap<>(); // All read at one moment
    private final Map<Near.Name, Versioned<byte[]>> reads = new LinkedHashMap<>();
    private final List<Step> writes = new ArrayList<>();
    private final Map<Near.Name, Integer> written = new HashMap<>(); // The index of each key's last PUT or DEL
    private final Set<Near.Name> queues = new HashSet<>();
    private boolean separate; // Some key was not in fetched, and was read at another moment
    private ZgridException failure; // A read has failed. This prevents the commit even if the function catches it
    private boolean over;

    private Transaction(Grid grid, UnaryOperator<Request> transport, long deadline) {
        this.grid = grid;
        this.transport = transport;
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
    static <T> T run(Grid grid, UnaryOperator<Request> ask, Long timeout, Long fence,
                     Function<Transaction, T> function) {
        long limit = timeout == null ? RETRY_LIMIT : timeout;
        long deadline = Sockets.now() + limit;
        long longest = (long) Math.min(PAUSE_MAX, Math.max(PAUSE_MIN, limit * 1e6 / 20));
        Collection<Near.Name> previous = List.of();
        for (long conflicts = 1, backoff = PAUSE_MIN;; conflicts++, backoff = Math.min(4 * backoff, longest)) {
            Transaction attempt = new Transaction(grid, ask,
                timeout == null ? Machine.NEVER : Math.max(deadline, Sockets.now() + ATTEMPT_MIN));
            attempt.fetch(previous);
            T result = null;
            boolean outdated = false;
            try {
                result = function.apply(attempt);
            } catch (RuntimeException | AssertionError fault) {
                outdated = attempt.isOutdated();
                if (!outdated) throw fault;
            }
            if (!outdated && attempt.commit(fence)) return result;
            if (Sockets.now() >= deadline)
                throw ZgridException.of(Status.MISMATCH, "TRANSACT",
                    "other clients kept changing the keys that the transaction read; nothing was changed");
            long pause = conflicts > PATIENT_CONFLICTS && conflicts % BURST != 0 ? PAUSE_MIN : backoff;
            LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(pause / 2, pause));
            previous = attempt.reads.keySet();
        }
    }

    private Request ask(Request request) {
        request.notAfter = deadline;
        request.optimistic = request.kind == Kind.READ || !reads.isEmpty();
        if (Sockets.now() < deadline) return transport.apply(request);
        request.status = Status.TIMEOUT;
        return request;
    }

    /** Reads keys at one moment, so that a transaction that only reads them cannot conflict. */
    private void fetch(Collection<Near.Name> names) {
        if (names.isEmpty()) return;
        Request reply = ask(Step.request(null, null, names.stream().map(Step::get).toList()));
        if (Call.check(reply, Status.TOOBIG).status != Status.OK) return; // Large values are read one by one
        int at = 0;
        for (Near.Name name : names) {
            Object[] fields = (Object[]) ((Object[]) reply.value)[at++];
            if ((Long) fields[1] <= Status.NOTFOUND)
                fetched.put(name, new Versioned<>((byte[]) fields[2], Pack.version(fields[3])));
        }
    }

    private synchronized boolean commit(Long fence) {
        over = true;
        if (failure != null) throw failure;
        if (writes.isEmpty() && isConsistent()) return true;
        return Step.conclude(send(writes, fence), writes);
    }

    /** Whether a function that has thrown may have done so because it saw an inconsistent state. */
    private synchronized boolean isOutdated() {
        over = true;
        return failure == null && !isConsistent() && send(List.of(), null).status == Status.MISMATCH;
    }

    private boolean isConsistent() {
        return !separate || reads.size() <= 1;
    }

    private Request send(Collection<Step> changes, Long fence) {
        List<Step> steps = new ArrayList<>();
        reads.forEach((name, read) -> steps.add(Step.condition(name, read.version())));
        steps.addAll(changes);
        return ask(Step.request(null, fence, steps));
    }

    /** The value that the transaction sees, or null if there is no entry. */
    synchronized byte[] read(Operations<?, ?> map, Near.Name name) {
        checkOpen();
        if (written.containsKey(name)) return (byte[]) writes.get(written.get(name)).data;
        Versioned<byte[]> found = reads.getOrDefault(name, fetched.get(name));
        if (found == null) {
            Request reply = ask(map.request(Kind.READ, Wire.slotOf(name.key()), "GET", name.map(), name.key(),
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
        if (step.usesQueue()) queues.add(step.name);
        else if (written.containsKey(step.name) && !queues.contains(step.name)) { // It must not move ahead of a push
            writes.set(written.get(step.name), step);
            return;
        } else written.put(step.name, writes.size());
        writes.add(step);
    }

    private void checkOpen() {
        if (over)
            throw new IllegalStateException("the transaction has ended; use it only inside the function that got it");
    }
}
