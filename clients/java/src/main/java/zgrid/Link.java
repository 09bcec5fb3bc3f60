//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayList;
import java.util.List;

/** A connection to an endpoint, open or not. */
final class Link {
    enum State { IDLE, CONNECTING, OPEN }

    final String endpoint;
    final Runs runs = new Runs();
    State state = State.IDLE;
    Wire.Frames frames = new Wire.Frames("DEALER", Safety.NONE);
    List<Request> queue = new ArrayList<>();
    int flying; // Requests in flight, except for LOCK
    long bytes; // Theirs
    boolean unverified; // No HELLO has shown yet that this connection leads to the right cluster
    boolean dirty; // It is in Machine.busy
    List<byte[]> out = new ArrayList<>();
    long since; // When it began to connect
    long heardAt;
    long transferUntil = Long.MIN_VALUE; // Until then, a transfer on this connection explains missing replies
    long shunnedUntil;
    int shuns;
    long pushes; // Number of the last push INVALIDATE
    boolean tells; // It owns partitions, and tells when keys change
    long confirmedAt = Long.MIN_VALUE; // When the latest tracked read that it has answered was sent; guarded by Near
    Object transport; // The front end's

    Link(String endpoint) {
        this.endpoint = endpoint;
    }

    /** Whether something has arrived since then, other than a transfer that has stalled. */
    boolean isHeardSince(long time) {
        return heardAt > time && heardAt + Machine.SILENCE > transferUntil;
    }

    /** Whether one of these requests is part of a slow transfer here, so that a return to its owner would resend it. */
    boolean isCarrying(List<Request> requests, long now) {
        return transferUntil > now && requests.stream().anyMatch(request -> request.slot >= 0 && !request.parks()
            && (request.sentAt + Machine.SILENCE <= now || request.data.length > Machine.BODY));
    }
}
