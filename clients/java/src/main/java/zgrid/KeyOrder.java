//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import zgrid.Request.State;

/**
 * Orders transactions with the client's other requests for the same keys, because the server does not. A transaction
 * waits for the replies to earlier requests, and later requests wait for its reply. Nothing is tracked unless a
 * transaction is open.
 */
final class KeyOrder {
    /** The unanswered requests for one key, oldest first. */
    private static final class Line {
        final Set<Request> requests = new LinkedHashSet<>();
        int transactions;

        Request first() {
            return requests.iterator().next();
        }
    }

    private final Consumer<Request> send;
    private Map<Near.Name, Line> lines = Map.of();
    private int transactions;

    /** The consumer receives each held request when its turn has come. */
    KeyOrder(Consumer<Request> send) {
        this.send = send;
    }

    /** Returns whether a new request may be sent now, given the earlier ones that are still unanswered. */
    boolean admit(Request request, Collection<Request> earlier) {
        if (request.isTransaction() && transactions++ == 0) {
            lines = new HashMap<>();
            earlier.forEach(this::track);
        }
        if (transactions == 0 || request.parks()) return true;
        track(request);
        return request.isTransaction() ? isFirst(request)
            : request.keys.stream().allMatch(key -> lines.get(key).transactions == 0);
    }

    private void track(Request request) {
        Object[] record = request.record;
        request.keys = request.isTransaction() ? Step.keysOf(record)
            : request.slot >= 0 && record[1] instanceof String map && record[2] instanceof byte[] key
            ? List.of(new Near.Name(map, key.clone())) : List.of();
        for (Near.Name key : request.keys) {
            Line line = lines.computeIfAbsent(key, absent -> new Line());
            line.requests.add(request);
            if (request.isTransaction()) line.transactions++;
        }
    }

    private boolean isFirst(Request transaction) {
        return transaction.keys.stream().allMatch(key -> lines.get(key).first() == transaction);
    }

    /** Removes a request that was answered or given up, and sends those that waited only for it. */
    void remove(Request request) {
        if (transactions == 0 || request.keys == null) return;
        for (Near.Name key : request.keys) {
            Line line = lines.get(key);
            line.requests.remove(request);
            if (request.isTransaction()) line.transactions--;
            if (line.requests.isEmpty()) lines.remove(key);
            else if (request.isTransaction() || line.first().isTransaction()) advance(line);
        }
        if (request.isTransaction() && --transactions == 0) lines = Map.of();
    }

    private void advance(Line line) {
        for (Request next : line.requests) {
            if (next.state == State.HELD && (!next.isTransaction() || isFirst(next))) send.accept(next);
            if (next.isTransaction()) return;
        }
    }
}
