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

    /** Whether the server that sent this HELLO knows the option. */
    static boolean areSupportedBy(Map<?, ?> hello) {
        return hello.get("server") instanceof String name && !name.matches("\\D*0\\.[0-3]\\..*");
    }

    /** Returns the bytes to send. open has the unanswered requests, in the order of their IDs. */
    byte[] send(Request request, Map<Long, Request> open) {
        Object op = request.record[0];
        if ("ACK".equals(op) || "LEASE".equals(op)) return request.data; // They concern a lease, not the contents
        Place place = new Place(request.record[1], request.slot);
        //  Any worker may get any job, so takes need no order among themselves
        Request before = request.guard == null || "TAKE".equals(op) ? lastWrites.get(place)
            : lastWrites.put(place, request);
        if (before == null || request.guard != null && !request.guard.is(before.guard)) return request.data;
        return Pack.withOptions(request.data, request.record,
            Map.of("after", before.id, "session", before.guard.name, "ack", open.keySet().iterator().next()));
    }

    void land(Request request) {
        if (request.guard != null) lastWrites.remove(new Place(request.record[1], request.slot), request);
    }
}
