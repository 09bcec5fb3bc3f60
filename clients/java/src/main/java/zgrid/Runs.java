//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.HashMap;
import java.util.Map;

/**
 * Keeps pipelined requests on one connection in order when a primary refuses one write and would execute the next, as
 * it does if a transaction locks the key for a moment. A request names the write in flight before it in the option
 * "after", and the primary refuses it unless that write has been executed.
 */
final class Runs {
    record Place(Object map, int slot) {
    }

    private final Map<Place, Request> lastWrites = new HashMap<>();

    /** Whether a write must wait for a reply, because "after" cannot name a write of another session. */
    boolean blocks(Request request) {
        if (request.guard == null || request.parks() || lastWrites.isEmpty()) return false;
        Request before = lastWrites.get(new Place(request.record[1], request.slot));
        return before != null && !request.guard.is(before.guard);
    }

    /** Returns the bytes to send. open has the unanswered requests, in the order of their IDs. */
    byte[] send(Request request, Map<Long, Request> open) {
        Object op = request.record[0];
        if ("ACK".equals(op) || "LEASE".equals(op)) return request.data; // They concern a lease, not the contents
        Place place = new Place(request.record[1], request.slot);
        //  Any worker may get any job, so takes need no order among themselves
        boolean joins = request.guard != null && !"TAKE".equals(op);
        Request before = joins ? lastWrites.put(place, request) : lastWrites.get(place);
        if (before == null) return request.data;
        if (joins) {
            request.earlier = before;
            before.later = request;
        }
        return Pack.withOptions(request.data, request.record,
            Map.of("after", before.id, "session", before.guard.name, "ack", open.keySet().iterator().next()));
    }

    /** If the last write is cancelled or times out, the next request must follow the one before it. */
    void land(Request request) {
        if (request.guard == null) return;
        if (request.earlier != null) request.earlier.later = request.later;
        if (request.later != null) request.later.earlier = request.earlier;
        else if (request.earlier != null) lastWrites.put(new Place(request.record[1], request.slot), request.earlier);
        else lastWrites.remove(new Place(request.record[1], request.slot), request);
        request.earlier = request.later = null;
    }
}
