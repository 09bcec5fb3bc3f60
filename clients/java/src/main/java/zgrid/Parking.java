//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Lets a request wait at its primary while a transaction has locked its key. Later requests for the same map and slot
 * stay in the client meanwhile, because the primary would reject them, or execute them first.
 */
final class Parking {
    /** A write that is still parked at its deadline would end as MAYBE, so the last attempts do not park. */
    private static final int MARGIN = 400;

    private final Map<Object, Request> parked = new HashMap<>();

    private static Object nameOf(Request request) {
        return request.lane() < 0 || request.parks() ? request : new Runs.Place(request.record[1], request.slot);
    }

    /** Accepts an offer to park, unless the deadline is near. */
    static boolean accept(Request request, long now) {
        request.mayPark = now + MARGIN < request.deadline;
        return request.mayPark;
    }

    /** Only the first retry for each map and slot may park, because another could overtake a rejected one. */
    static void choose(List<Request> retries) {
        Set<Object> seen = new HashSet<>();
        for (Request request : retries)
            if (request.state == Request.State.LATER && !seen.add(nameOf(request))) request.mayPark = false;
    }

    /** Returns the bytes to send in place of data. */
    static byte[] encode(Request request, byte[] data) {
        return request.followers == null ? data : Pack.withOptions(request.data, request.record, Map.of("park", true));
    }

    /** Returns whether the request may be sent now. Otherwise land returns it later. */
    boolean admit(Request request) {
        if (!request.mayPark && parked.isEmpty()) return true;
        Request ahead = parked.get(nameOf(request));
        if (ahead != null) {
            request.state = Request.State.LATER;
            request.link = null;
            ahead.followers.add(request);
        } else if (request.mayPark) {
            request.followers = new ArrayList<>();
            parked.put(nameOf(request), request);
        }
        request.mayPark = false;
        return ahead == null;
    }

    /** Removes a parked request, and returns those that have waited for it. */
    List<Request> land(Request request) {
        List<Request> followers = request.followers;
        request.followers = null;
        parked.remove(nameOf(request));
        followers.removeIf(follower -> follower.state != Request.State.LATER);
        return followers;
    }
}
