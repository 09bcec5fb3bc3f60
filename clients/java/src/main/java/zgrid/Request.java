//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/** One record and its state. */
final class Request {
    /** UNGUARDED: no session covers it. WAITS: LOCK. */
    enum Kind { READ, WRITE, UNGUARDED, WAITS }

    /** HELD by {@link KeyOrder}, QUEUED at a link, FLYING once it is sent, LATER until another attempt. */
    enum State { HELD, QUEUED, FLYING, LATER, DONE }

    static final long WAIT_MAX = 2000; // The default and the limit for the wait of a WAIT, in milliseconds
    static final Map<String, Object> UNSEEN = Map.of("release", true, "unseen", true); // The options of an ACK
    private static final int POLL_SLOT = -2; // A separate queue, so that a retried CHANGES delays nothing else

    final Object[] record; // Without the id
    final byte[] data;
    final int slot;
    final Kind kind;
    final boolean poll; // It is a CHANGES, a WAIT or a claim
    long timeout; // In milliseconds, or 0 for the client's
    long notAfter = Machine.NEVER; // The deadline of the call that it is part of
    boolean upkeep; // It renews or releases something, so a client that is closing still sends it
    boolean optimistic; // It belongs to a transaction that needs no order with those of other threads
    boolean unordered; // It never waits for the client's other requests, and they never wait for it
    boolean blocking; // Its thread waits for it, and so makes no later request that it could be reordered with
    Integer readHash; // The hash of its map and key while KeyOrder counts it as an unanswered read
    boolean computes; // It previews or commits writes that only the server can evaluate
    CommitBatch.Contents combinable; // null unless it is a commit that may join a batch
    long sentAfter; // The requests up to this sequence number had been made before this commit was sent
    int batchMax = CommitBatch.MEMBERS_MAX; // The size limit of a batch that begins with it
    Request batch; // The unanswered request that carries this commit, or null
    List<Request> members; // The commits that this batch carries, or null
    BulkCalls.Bulk bulk; // The large call that it belongs to, until BulkCalls has taken it
    BulkCalls.Progress progress; // Shared by the requests of a call with several keys
    long id;
    long sequence; // Its first ID, which keeps its place in the order when a new session changes the ID
    State state = State.QUEUED;
    Link link;
    Session guard; // That it was sent under
    long askedAt;
    long deadline = Machine.NEVER;
    long sentAt;
    int losses;
    int moves;
    int refusals;
    boolean doubt; // An attempt without an answer may have been executed
    boolean mayPark; // Its primary has offered to keep it until a locked key is free
    List<Request> followers; // While it is parked for such a key: the requests that wait for it
    Request earlier; // Its neighbors among the writes in flight for its slot (Runs)
    Request later;
    boolean forsaken; // A LOCK or TAKE that nobody waits for any more
    boolean renew; // It needs another id, under another session
    int refused; // The last refusal,
    Cause cause = Cause.NONE; // and its cause
    Cause connectionFailure; // Why the client had no connection when it gave the request up, or null
    long stamp = -1; // Of the copy that is made of its reply; -1: none
    BiConsumer<Link, Request> then; // Of the client's own questions
    int status;
    Object value;
    long version;
    Map<?, ?> meta;

    Consumer<Request> listener; // Is told when it is done
    Consumer<Request> observer; // Sees the outcome before the program does, and must not block
    Thread asker; // The thread that set the listener
    private volatile Thread waiter;
    private volatile boolean told;

    Request(Kind kind, int slot, Object... record) {
        boolean changes = "CHANGES".equals(record[0]);
        poll = changes || "WAIT".equals(record[0]) || "TRANSACT".equals(record[0]) && Step.isClaim(record);
        this.kind = poll ? Kind.READ : "TRANSACT".equals(record[0]) ? Step.kindOf(record) : kind;
        this.slot = changes ? POLL_SLOT : slot;
        this.record = record;
        data = Pack.record(record);
    }

    /** A request with a timeout of its own, which the server also learns. null stands for the client's timeout. */
    static Request within(Long timeout, Kind kind, int slot, Object... record) {
        if (timeout == null) return new Request(kind, slot, record);
        Object[] whole = Arrays.copyOf(record, 5);
        Map<Object, Object> options = new LinkedHashMap<>(whole[4] == null ? Map.of() : (Map<?, ?>) whole[4]);
        options.put("deadline", timeout);
        whole[4] = options;
        Request request = new Request(kind, slot, whole);
        request.timeout = timeout;
        return request;
    }

    Request asUpkeep() {
        upkeep = true;
        return this;
    }

    /** Requests with the same lane wait for each other's retries. Ordered ones use their slot. */
    int lane() {
        return unordered ? Integer.MIN_VALUE / 2 + slot : slot;
    }

    boolean isTransaction() {
        return "TRANSACT".equals(record[0]);
    }

    /** Whether it extends the life of a kept entry, a lock or a job. */
    boolean isRenewal() {
        Object op = record[0];
        Map<?, ?> options = record.length > 4 && record[4] instanceof Map<?, ?> given ? given : Map.of();
        return "RENEW".equals(op) || "LEASE".equals(op) || "ACK".equals(op) && options.containsKey("px")
            || ("KEEP".equals(op) || "OWN".equals(op)) && options.containsKey("owner");
    }

    /** Whether the server may hold it. Such a request travels alone, and is outside the window. */
    boolean parks() {
        return kind == Kind.WAITS || poll;
    }

    /** The same request for another attempt, with a wait of at most 1 ms. No thread waits for it. */
    Request withoutWaiting() {
        Object[] shorter = record.clone();
        if (patience() > 1) {
            Map<Object, Object> options = new LinkedHashMap<>((Map<?, ?>) record[4]);
            options.put("wait", 1L);
            shorter[4] = options;
        }
        Request other = new Request(kind, slot, shorter);
        Pack.setId(other.data, id);
        other.id = id;
        other.sequence = sequence;
        other.guard = guard;
        other.doubt = true;
        other.renew = renew;
        return other;
    }

    /** Stores a final reply, and returns the status to report. */
    int acceptReply(int status, Object value, long version, Map<?, ?> meta) {
        this.value = value;
        this.version = version;
        this.meta = meta;
        if (meta != null && Boolean.TRUE.equals(meta.get("dropped")) && expectsValue(status)) {
            cause = new Cause("the request was executed, but the server no longer has its result");
            return Status.MAYBE; // Returning null would claim that there was no value.
        }
        cause = meta != null && meta.get("error") instanceof String text ? new Cause(text) : Cause.NONE;
        return status;
    }

    /** Whether the caller of this write needs the value of a reply with this status. */
    private boolean expectsValue(int status) {
        return switch ((String) record[0]) {
            case "PUT" -> (status == Status.OK || status == Status.EXISTS || status == Status.MISMATCH)
                && record.length > 4 && record[4] instanceof Map<?, ?> options
                && Boolean.TRUE.equals(options.get("get"));
            case "CAS" -> status == Status.MISMATCH;
            case "GETDEL", "GETPUT", "INCR", "DECR", "INCRBYFLOAT", "APPEND", "SETRANGE", "UPDATE", "EXEC",
                "TAKE", "REQUEUE", "LOCK", "TRYLOCK", "KEEP", "OWN" -> status == Status.OK;
            default -> false;
        };
    }

    /** The request that gives back what this LOCK or TAKE has obtained. */
    Request undo() {
        if (kind == Kind.WAITS) return new Request(Kind.WRITE, slot, "UNLOCK", record[1], record[2], value);
        return new Request(Kind.WRITE, slot, "ACK", record[1], record[2], ((Object[]) value)[0], UNSEEN);
    }

    /** How long the server may take to answer, in milliseconds. */
    long patience() {
        if (!parks()) return 0;
        if (isTransaction()) return Claim.PATIENCE;
        if (record[4] instanceof Map<?, ?> options && options.get("wait") instanceof Number wait)
            return wait.longValue();
        return "WAIT".equals(record[0]) ? WAIT_MAX : 0;
    }

    /** The earliest time at which the server can have executed this write, and so begun the lease that it grants. */
    long executedAfter() {
        return doubt ? askedAt : sentAt;
    }

    boolean isTold() {
        return told;
    }

    /** Its reply is complete. Others may read it before {@link #tell}. */
    void settle() {
        told = true;
    }

    /** Wakes the thread that waits for it. The caller must run the listener, if there is one. */
    void tell() {
        if (observer != null) observer.accept(this);
        told = true;
        Thread thread = waiter;
        if (thread != null) LockSupport.unpark(thread);
    }

    /** Returns when it is done, the time has passed, or this thread is unparked or interrupted. */
    void park(long nanoseconds) {
        waiter = Thread.currentThread();
        if (!told) LockSupport.parkNanos(this, nanoseconds);
        waiter = null;
    }

    /** Returns when it is done, or this thread is interrupted. */
    void await() {
        if (told) return;
        waiter = Thread.currentThread();
        while (!told && !Thread.currentThread().isInterrupted()) LockSupport.park(this);
        waiter = null;
    }

    /** Gives it more time if it is a CHANGES during a transfer, or if its bulk call is still getting replies. */
    void extendDeadline(long transferUntil, long clientTimeout) {
        if (poll && "CHANGES".equals(record[0])) // Its watch would ask for the same changes again
            deadline = Math.max(deadline, transferUntil);
        if (progress == null) return;
        long extended = progress.answeredAt + (timeout > 0 ? timeout : clientTimeout);
        deadline = Math.max(deadline, Math.min(notAfter, extended));
    }
}
