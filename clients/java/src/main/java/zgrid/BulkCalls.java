//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Hands the requests of large calls to the machine as earlier ones are answered. A request's timeout begins only then,
 * and other callers wait behind one window instead of the whole call. The caller must hold the machine's lock.
 */
final class BulkCalls {
    static final int WINDOW = 8192; // The most unanswered requests of one call
    static final int WINDOW_BYTES = 16 << 20; // The next request waits while this many bytes are unanswered
    private static final Set<Integer> OUTAGE = Set.of(Status.MAYBE, Status.TRYAGAIN, Status.BUSY, Status.UNAVAILABLE,
        Status.TIMEOUT, Status.CLUSTER_MISMATCH);

    /** The timeout of a call's requests begins again with each reply, because replies may be of any size. */
    static final class Progress {
        long answeredAt = Long.MIN_VALUE;

        void note(int status, long now) {
            if (status == Status.OK || status == Status.NOTFOUND) answeredAt = now;
        }
    }

    /** The requests of one call. */
    static final class Bulk {
        private final List<Request> requests = new ArrayList<>();
        private int first; // The window is the range from first to next.
        private int next;
        private long bytes;
        private Map<Integer, List<Request>> bySlot; // Built only if another request must stay behind this call

        private List<Request> rest() {
            return requests.subList(next, requests.size());
        }

        /** A thread that waits for its call cannot make a later request, so only futures need to keep an order. */
        private boolean isOrdered() {
            return !requests.get(0).blocking;
        }

        private List<Request> takeSlot(int slot) {
            if (bySlot == null) {
                Map<Integer, List<Request>> index = new HashMap<>();
                for (Request request : rest())
                    index.computeIfAbsent(request.slot, key -> new ArrayList<>()).add(request);
                bySlot = index;
            }
            List<Request> found = bySlot.remove(slot);
            return found == null ? List.of() : found;
        }
    }

    private final Deque<Bulk> calls = new ArrayDeque<>(); // Those with requests left to start, oldest first
    private final Consumer<Request> ask;

    BulkCalls(Consumer<Request> ask) {
        this.ask = ask;
    }

    /** Marks the requests as one call, which is paced unless it fits into a window. Any thread may call this. */
    static void mark(List<Request> requests) {
        long bytes = 0;
        Progress progress = new Progress();
        for (Request request : requests) {
            request.progress = progress;
            bytes += request.data.length;
        }
        if (requests.size() <= WINDOW && bytes <= WINDOW_BYTES) return;
        Bulk bulk = new Bulk();
        for (Request request : requests) request.bulk = bulk;
    }

    /** Keeps a request of a bulk call for later. Any other starts now, after those that it must not overtake. */
    void add(Request request) {
        Bulk bulk = request.bulk;
        if (bulk == null) {
            if (!calls.isEmpty() && !request.poll && !request.unordered) startEarlier(request);
            ask.accept(request);
            return;
        }
        request.bulk = null;
        bulk.requests.add(request);
        bulk.bySlot = null;
        if (calls.peekLast() != bulk) calls.add(bulk);
    }

    private void startEarlier(Request later) {
        boolean hasOneKey = later.slot >= 0 && !later.isTransaction();
        for (Bulk bulk : calls) {
            if (!bulk.isOrdered()) continue;
            if (hasOneKey) bulk.takeSlot(later.slot).forEach(this::start);
            else startRest(bulk);
        }
    }

    /** Starts the requests that have room. */
    void feed(Machine machine, long now) {
        for (Bulk bulk = calls.peek(); bulk != null; bulk = calls.peek()) {
            if (bulk.next == bulk.requests.size()) calls.remove();
            else if (bulk.first < bulk.next && bulk.requests.get(bulk.first).state == Request.State.DONE) {
                Request answered = bulk.requests.get(bulk.first++);
                bulk.bytes -= answered.data.length;
                if (OUTAGE.contains(answered.status)) endPacing(bulk, machine, now);
            } else if (bulk.next - bulk.first < WINDOW && bulk.bytes < WINDOW_BYTES) {
                Request request = bulk.requests.get(bulk.next);
                start(request);
                bulk.next++;
                bulk.bytes += request.data.length;
            } else return;
        }
    }

    /** During an outage, each window would take another timeout. Keys on reachable servers are still sent. */
    private void endPacing(Bulk failed, Machine machine, long now) {
        if (!machine.isConnected())
            for (Request request : failed.rest()) if (isWaiting(request)) machine.abandon(request, now);
        startAll();
    }

    void startAll() {
        calls.forEach(this::startRest);
        calls.clear();
    }

    private void startRest(Bulk bulk) {
        bulk.rest().forEach(this::start);
        bulk.next = bulk.requests.size();
    }

    private void start(Request request) {
        if (isWaiting(request)) ask.accept(request);
    }

    private static boolean isWaiting(Request request) {
        return request.id == 0 && request.state != Request.State.DONE;
    }

    /** Removes the requests that were never started, and adds them to a list. */
    void drainTo(List<Request> left) {
        for (Bulk bulk : calls) for (Request request : bulk.rest()) if (isWaiting(request)) left.add(request);
        calls.clear();
    }
}
