//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Gives the state machine its connections and its time.
 *
 * <p>Threads send their requests themselves; one that finds another at work leaves its request to that one, so that
 * they go into one message. One thread, the reader, reads the replies; {@link Callbacks} may replace it, and
 * {@link ReadTurn} lets a lone caller stand in for it.
 */
final class Sockets {
    private static final int BACKLOG_BYTES = 64 << 10;
    private static final int WATCH = 2; // Seconds between two checks for silence
    private static final int QUIET = 6; // Seconds of silence until a connection is probed
    private static final int DEAD = 12; // Seconds of silence until it is closed
    private static final int DRAINS = 64; // Rounds of reading what has arrived before a timeout is judged
    private static final long HEAP_PAUSE = 200_000_000; // Nanoseconds after an OutOfMemoryError
    private static final byte[] PING = {4, 7, 4, 'P', 'I', 'N', 'G', 0, 0}; // A ZMTP command; the server answers PONG

    /** The socket of a link. */
    private final class Wire {
        final Link link;
        final Connection connection;
        int silent; // Seconds without a sign of life

        Wire(Link link) {
            this.link = link;
            connection = new Connection(link.endpoint, machine.credentials, resolver, selector, this);
        }
    }

    volatile Machine machine; // It is replaced after an OutOfMemoryError
    final Resolver resolver;
    final StateFeed<ConnectionState> states;
    private final ReentrantLock lock = new ReentrantLock(); // Guards the machine and the wires
    private final Queue<Request> inbox = new ConcurrentLinkedQueue<>();
    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>(); // For the thread, with the lock
    private final ByteBuffer buffer = ByteBuffer.allocateDirect(1 << 16);
    private final List<SelectionKey> ready = new ArrayList<>();
    private final List<Wire> dialing = new ArrayList<>();
    private final Selector selector = openSelector();
    private final ReadTurn turn = new ReadTurn(selector);
    private final Callbacks callbacks = new Callbacks(this::read);
    private volatile Cause connectionFailure;
    private volatile boolean hasFailed;
    private volatile boolean damaged; // An OutOfMemoryError has interrupted the machine
    private final BulkCalls bulkCalls = new BulkCalls(this::admit);
    private Request admitting; // It has left the inbox, but the machine may not know it yet
    private Request asking; // Likewise, but it may come from a bulk call
    private long wakeAt; // When the thread looks at the clock by itself
    private long stepAt; // When the last step wanted the next one
    private volatile boolean idle; // No ordinary request is unanswered
    private volatile long busyBytes; // The size of all requests since it was last idle
    private long watchAt = now(); // When it next looks for dead connections
    private volatile boolean telling; // It wakes several threads, and sends what they ask for next in one message
    private volatile boolean closing;
    private volatile boolean closed;

    Sockets(Machine machine, Resolver resolver, Executor stateCallbacks) {
        this.machine = machine;
        this.resolver = resolver;
        states = new StateFeed<>(ConnectionState.DISCONNECTED, stateCallbacks);
        try {
            callbacks.startReader();
        } catch (ZgridException.Unavailable shortage) {
            end();
            throw shortage;
        }
    }

    static Selector openSelector() {
        try {
            return Selector.open();
        } catch (IOException fault) {
            throw new ZgridException.Unavailable("cannot open a selector: " + fault.getMessage(), -1);
        }
    }

    static long now() {
        return System.nanoTime() / 1_000_000;
    }

    /** It is told when it is done. */
    void run(Request request) {
        turn.recall();
        inbox.add(request);
        submit();
    }

    void run(List<Request> requests) {
        turn.recall();
        inbox.addAll(requests);
        submit();
    }

    /** Like run, but a large list is sent a window at a time. */
    void runBulk(List<Request> requests) {
        BulkCalls.mark(requests);
        run(requests);
    }

    /** Like run, but leaves the sending to the reader, which may first have many other requests to encode. */
    void post(Request request) {
        turn.recall();
        inbox.add(request);
        if (closed) refuseAll();
        else selector.wakeup();
    }

    /** Connects without waiting for a request. From then on, the machine reconnects by itself. */
    void connect() {
        tasks.add(() -> {
            machine.now = now();
            if (machine.router == null) machine.search.begin(true);
        });
        selector.wakeup();
    }

    boolean isConnected() {
        return states.current() == ConnectionState.CONNECTED;
    }

    /** Whether a new request would have no other one ahead of it. */
    boolean isIdle() {
        return inbox.isEmpty() && idle;
    }

    /** Whether so many bytes may be unanswered that they would delay a renewal. */
    boolean hasBacklog() {
        long bytes = busyBytes;
        for (Request request : inbox) {
            bytes += request.data.length;
            if (bytes > BACKLOG_BYTES) break;
        }
        return bytes > BACKLOG_BYTES;
    }

    /** Whether a whole round of connection attempts has failed. */
    boolean hasFailed() {
        return hasFailed;
    }

    /** Why there is no connection, or null if there is one. */
    Cause connectionFailure() {
        return connectionFailure;
    }

    private void submit() {
        if (closed) refuseAll();
        else if (!telling && !callbacks.isReader()) drive();
    }

    /** Nobody waits for it any more. */
    void abandon(Request request) {
        tasks.add(() -> machine.abandon(request, now()));
        turn.recall();
        selector.wakeup();
    }

    /** Sends a request and waits for its reply. */
    Request ask(Request request) {
        request.blocking = true;
        if (Thread.currentThread().isInterrupted()) interrupt(request);
        else {
            inbox.add(request);
            submit();
            if (!closed && turn.borrow()) readOwnReply(request);
            await(request, true);
        }
        return request;
    }

    /** The reader ends a long wait here by taking the selector back, and it also runs any callbacks. */
    private void readOwnReply(Request request) {
        try {
            while (turn.isLent() && !request.isTold() && !Thread.currentThread().isInterrupted()) {
                selector.select(ready::add);
                tellAll(advance());
            }
        } catch (IOException | OutOfMemoryError fault) {
            turn.recall(); // The reader meets the same fault, and deals with it
        } finally {
            turn.giveBack();
        }
        if (callbacks.isDue()) turn.recall();
    }

    /** Sends requests together and waits for all replies. */
    void askAll(List<Request> requests) {
        for (Request request : requests) request.blocking = true;
        if (Thread.currentThread().isInterrupted()) requests.forEach(Sockets::interrupt);
        else runBulk(requests);
        //  The last one is the one that wakes this thread
        for (int at = requests.size() - 1; at >= 0; at--) await(requests.get(at), true);
    }

    /** A thread that was interrupted before its call sends nothing, so the outcome is certain. */
    private static void interrupt(Request request) {
        request.status = Status.TIMEOUT;
        request.cause = new Cause("the thread was interrupted; nothing was changed");
        request.tell();
    }

    /** Waits for a reply and keeps the interrupt status. If interruptible, an interrupt gives the request up. */
    void await(Request request, boolean interruptible) {
        if (!request.isTold()) callbacks.beforeBlocking();
        boolean interrupted = false;
        for (request.await(); !request.isTold(); request.await()) {
            if (!Thread.interrupted()) continue;
            if (interruptible && !interrupted) abandon(request);
            interrupted = true;
        }
        if (interrupted) Thread.currentThread().interrupt();
    }

    /** Waits for a reply for a limited time. It may return early, as LockSupport.parkNanos does. */
    void park(Request request, long nanoseconds) {
        callbacks.beforeBlocking();
        request.park(nanoseconds);
    }

    /** Describes the other cluster that the client has found in place of its own, or returns null. */
    Cause mismatch() {
        lock.lock();
        try {
            return machine.search.mismatch();
        } finally {
            lock.unlock();
            drive(); // Sends what was submitted while the lock was held
        }
    }

    /** Returns the time until which a transfer explains that a request has no reply. It may be in the past. */
    long transferUntil(Request request) {
        lock.lock();
        try {
            if (request.state == Request.State.DONE) return now() + 1; // Its caller is about to be told
            return request.state == Request.State.FLYING ? request.link.transferUntil : Long.MIN_VALUE;
        } finally {
            lock.unlock();
            drive(); // Sends what was submitted while the lock was held
        }
    }

    /** Whether the client has stopped accepting calls. */
    boolean isClosed() {
        return closing || closed;
    }

    /** Sends what is asked for. Whoever has the lock does it for all. */
    private void drive() {
        while (!inbox.isEmpty() && lock.tryLock()) {
            boolean wake;
            try {
                if (closed || damaged) break;
                send();
                long due = machine.nextAt();
                wake = due < wakeAt || !machine.connects.isEmpty() || !machine.closes.isEmpty()
                    || !machine.finished.isEmpty();
                wakeAt = Math.min(wakeAt, due);
            } catch (OutOfMemoryError full) {
                damaged = wake = true;
            } finally {
                lock.unlock();
            }
            if (wake) selector.wakeup();
        }
        if (closed && !callbacks.isReader()) refuseAll();
    }

    private void send() {
        long now = now();
        if (damaged) return;
        if (!inbox.isEmpty()) idle = false;
        machine.now = now;
        for (admitting = inbox.poll(); admitting != null; admitting = inbox.poll()) bulkCalls.add(admitting);
        bulkCalls.feed(machine, now);
        idle = machine.open.isEmpty();
        if (idle) busyBytes = 0;
        machine.flush(now);
        if (machine.sends.isEmpty()) return;
        List<Link> links = machine.sends;
        machine.sends = new ArrayList<>();
        for (Link link : links) {
            if (!(link.transport instanceof Wire wire)) continue; // Its connection is being made, or has ended
            for (byte[] data : link.out) wire.connection.add(data);
            link.out.clear();
            write(wire);
        }
    }

    private void admit(Request request) {
        busyBytes += request.data.length;
        asking = request;
        machine.ask(request, machine.now);
        asking = null;
    }

    private void write(Wire wire) {
        if (wire.connection.flush() && !callbacks.isReader()) selector.wakeup();
    }

    //  ------------------------------------------------------------------------------------------------
    //  What the reader does

    /** Returns when the handle is closed, or another thread has become the reader. */
    private void read() {
        telling = false;
        try {
            for (stepAt = now(); !closed;) {
                try {
                    if (!readOnce()) return;
                } catch (OutOfMemoryError full) {
                    telling = false;
                    if (!callbacks.isReader()) return;
                    LockSupport.parkNanos(HEAP_PAUSE);
                }
            }
        } catch (IOException fault) {
            throw new UncheckedIOException(fault);
        } finally {
            if (callbacks.isReader()) end();
        }
    }

    /** Returns false if another thread has become the reader. */
    private boolean readOnce() throws IOException {
        long pause = inbox.isEmpty() && tasks.isEmpty() && !callbacks.isDue() && !damaged ? stepAt - now() : 0;
        if (pause > 0) selector.select(ready::add, Math.min(pause, 3_600_000));
        else selector.selectNow(ready::add);
        List<Request> finished = advance();
        boolean lone = finished.size() == 1 && finished.get(0).listener == null && idle;
        telling = finished.size() > 1;
        tellAll(finished);
        if (callbacks.isDue() && !callbacks.run()) return false;
        telling = false;
        Thread.interrupted(); // With the flag set, select would never wait again
        if (!finished.isEmpty() && turn.shouldLend(lone)) turn.lend();
        return true;
    }

    /** Uses no iterator, because nobody would ever tell these requests if its allocation failed. */
    private void tellAll(List<Request> finished) {
        for (int at = 0; at < finished.size(); at++) tell(finished.get(at));
    }

    /**
     * Replaces a machine whose state is unknown after an OutOfMemoryError. Its requests fail, but the client and its
     * background work continue. If the heap is still full, this is repeated.
     */
    private void replaceMachine() {
        for (SelectionKey key : selector.keys()) destroy((Wire) key.attachment());
        for (Link link : machine.links.values()) link.frames = null; // A huge reply may be what fills the heap
        dialing.clear();
        ready.clear();
        Set<Request> left = new LinkedHashSet<>(machine.finishing);
        for (Map<Long, Request> some : List.of(machine.open, machine.locks, machine.polls)) left.addAll(some.values());
        if (admitting != null) left.add(admitting);
        if (asking != null) left.add(asking);
        machine.finished.forEach(left::remove);
        for (Request request : left) {
            request.state = Request.State.DONE;
            request.status = request.kind == Request.Kind.READ ? Status.UNAVAILABLE : Status.MAYBE;
            request.cause = Cause.shortage("memory; give the JVM a larger heap");
        }
        Machine next = machine.sibling();
        next.finished.addAll(machine.finished);
        next.finished.addAll(left);
        next.onInvalidate.accept(null);
        next.now = now();
        next.search.begin(true);
        if (closing) next.beginClose(now());
        machine = next;
        admitting = asking = null;
        damaged = false;
    }

    /** Takes one step after a select, and returns the requests that have finished. */
    private List<Request> advance() throws IOException {
        List<Request> finished = List.of();
        lock.lock();
        try {
            if (damaged) replaceMachine();
            wakeAt = stepAt = step();
            if (!machine.finished.isEmpty()) {
                finished = machine.finished;
                machine.finished = new ArrayList<>();
            }
        } catch (OutOfMemoryError full) {
            damaged = true;
            throw full;
        } finally {
            lock.unlock();
        }
        drive(); // Sends what was submitted while the lock was held
        return finished;
    }

    /** Handles whatever has happened, and returns when to look at the clock next. */
    private long step() throws IOException {
        for (Runnable task = tasks.poll(); task != null; task = tasks.poll()) task.run();
        handleReady();
        long now = now();
        if (machine.nextAt() <= now) {
            //  This program may have been paused since it last looked, while the replies arrived in time
            for (int round = 0; round < DRAINS && selector.selectNow(ready::add) > 0; round++) handleReady();
            machine.tick(now);
        }
        if (watchAt <= now) watchForSilence();
        long dialAt = act();
        connectionFailure = machine.search.failure();
        hasFailed = machine.search.hasFoundNobody();
        states.set(machine.isConnected() ? ConnectionState.CONNECTED : ConnectionState.DISCONNECTED);
        return Math.min(machine.nextAt(), Math.min(watchAt, dialAt));
    }

    private void handleReady() {
        for (SelectionKey key : ready) handle(key);
        ready.clear();
    }

    /**
     * Closes connections that have gone dead. TCP keepalive is not enough: it pauses while data is unacknowledged, and
     * Java cannot set TCP_USER_TIMEOUT. Counts calls instead of reading the clock, because a paused JVM hears nothing.
     */
    private void watchForSilence() {
        watchAt = now() + WATCH * 1000;
        for (Link link : List.copyOf(machine.links.values())) {
            if (!(link.transport instanceof Wire wire)) continue;
            wire.silent += WATCH;
            if (wire.silent >= DEAD) failed(wire, new Cause("no response for " + DEAD + " seconds"));
            else if (wire.silent == QUIET && link.frames.open) {
                wire.connection.add(PING);
                write(wire);
            }
        }
    }

    private void tell(Request request) {
        request.tell();
        if (request.listener != null) callbacks.add(request);
    }

    /** Does what the machine wants. Returns when a connection attempt needs attention next. */
    private long act() {
        long dialAt;
        do {
            send();
            List<Link> closes = machine.closes;
            machine.closes = new ArrayList<>();
            for (Link link : closes) if (link.transport instanceof Wire wire) destroy(wire);
            List<Link> connects = machine.connects;
            machine.connects = new ArrayList<>();
            for (Link link : connects) connect(link);
            dialAt = dial();
        } while (!machine.busy.isEmpty() || !machine.closes.isEmpty() || !machine.connects.isEmpty());
        return dialAt;
    }

    private void destroy(Wire wire) {
        if (wire.link.transport == wire) wire.link.transport = null;
        wire.connection.close();
    }

    private void failed(Wire wire, Cause why) {
        boolean present = wire.link.transport == wire;
        destroy(wire);
        if (present) machine.closed(wire.link, why, now());
    }

    private void connect(Link link) {
        Wire wire = new Wire(link);
        link.transport = wire;
        for (byte[] data : link.out) wire.connection.add(data);
        link.out.clear();
        dialing.add(wire);
    }

    private long dial() {
        long due = Machine.NEVER;
        if (dialing.isEmpty()) return due;
        for (Wire wire : dialing) {
            try {
                if (wire.link.transport == wire) due = Math.min(due, wire.connection.dial());
            } catch (IOException fault) {
                failed(wire, Cause.of(fault));
            }
        }
        dialing.removeIf(wire -> wire.link.transport != wire || wire.connection.isConnected());
        return due;
    }

    private void handle(SelectionKey key) {
        Wire wire = (Wire) key.attachment();
        if (wire.link.transport != wire || !key.isValid() || !wire.connection.isConnected()) return;
        try {
            wire.silent = 0; // Room to write counts too, because a probe waits behind a large value
            if (key.isWritable()) write(wire);
            for (int turn = 0; turn < 16 && wire.link.transport == wire; turn++) { // Others wait, too
                byte[] data = wire.connection.read(buffer);
                if (data == null) return;
                machine.receive(wire.link, data, now());
                if (machine.closes.contains(wire.link)) destroy(wire);
                if (data.length < buffer.capacity()) return;
            }
        } catch (IOException fault) {
            boolean open = wire.link.frames.open;
            failed(wire, open ? Cause.of(fault) : wire.connection.failedToOpen(fault));
        }
    }

    //  ------------------------------------------------------------------------------------------------
    //  The end

    /** Stops accepting calls. Requests that were submitted earlier continue. */
    void beginClose() {
        callbacks.beforeBlocking();
        closing = true;
        lock.lock();
        try {
            if (closed) return;
            send();
            if (!damaged) {
                bulkCalls.startAll();
                machine.beginClose(now());
            }
        } finally {
            lock.unlock();
        }
        turn.recall();
        selector.wakeup();
    }

    /** Whether no reply is outstanding. */
    boolean isDrained() {
        lock.lock();
        try {
            return closed || inbox.isEmpty() && machine.open.isEmpty() && machine.locks.isEmpty();
        } finally {
            lock.unlock();
            drive(); // Sends what was submitted while the lock was held
        }
    }

    /** Returns when the connections are gone. */
    void close() {
        lock.lock();
        try {
            if (!closed && !damaged && inbox.isEmpty()) {
                machine.endSessions();
                send();
            }
        } finally {
            closed = true;
            lock.unlock();
        }
        turn.recall();
        selector.wakeup();
        callbacks.beforeBlocking();
        boolean interrupted = false;
        while (callbacks.reader().isAlive()) {
            try {
                callbacks.reader().join(10); // It may be replaced while it is stuck in a callback
            } catch (InterruptedException fault) {
                interrupted = true;
            }
        }
        if (interrupted) Thread.currentThread().interrupt();
    }

    /** Runs again on the next reader if a callback blocks here. */
    private void end() {
        closed = true;
        states.set(ConnectionState.CLOSED);
        lock.lock();
        try {
            for (Link link : machine.links.values()) if (link.transport instanceof Wire wire) destroy(wire);
            machine.finished.forEach(this::tell);
            machine.finished.clear();
            List<Request> left = new ArrayList<>(machine.open.values());
            left.addAll(machine.locks.values());
            left.addAll(machine.polls.values());
            machine.polls.clear();
            machine.open.clear();
            machine.locks.clear();
            bulkCalls.drainTo(left);
            for (Request request = inbox.poll(); request != null; request = inbox.poll()) left.add(request);
            for (Request request : left) {
                request.status = Status.CLOSED;
                tell(request);
            }
            if (selector.isOpen()) for (SelectionKey key : selector.keys()) destroy((Wire) key.attachment());
            selector.close();
        } catch (IOException fault) {
            // Nothing is left of it
        } finally {
            lock.unlock();
        }
        while (callbacks.isDue()) if (!callbacks.run()) return;
        callbacks.stop();
    }

    private void refuseAll() {
        for (Request request = inbox.poll(); request != null; request = inbox.poll()) {
            request.status = Status.CLOSED;
            request.tell();
            if (request.listener != null) request.listener.accept(request);
        }
    }
}
