//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** A connection to an endpoint, open or not. */
final class Link {
    private static final int LEARN_SILENCE = 250; // A router that ignores its probes for so long is silent
    private static final int SLOW_TRANSFER = 250; // A transfer is slow if it advances this long after a request
    private static final int CONGESTION = 1500; // How long after that the other connections may need to recover
    private static final int STARVED_MAX = 4000; // The longest silence that congestion explains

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
    long transferUntil = Long.MIN_VALUE; // Until then, a transfer here or between members explains missing replies
    long carriedAt = Long.MIN_VALUE; // When a transfer on this connection itself last advanced
    long congestedUntil = Long.MIN_VALUE; // Until then, a slow transfer on another connection may starve this one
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

    void noteProgress(boolean isCarrying, boolean isRelaying, long now) {
        if (isCarrying) carriedAt = now;
        if (isCarrying || isRelaying) transferUntil = now + Machine.SILENCE;
    }

    void forgetTransfers() {
        transferUntil = Long.MIN_VALUE;
        carriedAt = Long.MIN_VALUE;
    }

    /** A client's connections usually share a network link. If that is slow, TCP can starve some of them. */
    static void noteCongestion(Iterable<Link> links, Iterable<Request> requests) {
        Set<Link> slow = new HashSet<>();
        for (Request request : requests) {
            if (request.state == Request.State.FLYING && request.link.carriedAt >= request.sentAt + SLOW_TRANSFER)
                slow.add(request.link);
        }
        for (Link other : slow) {
            long until = other.carriedAt + CONGESTION;
            for (Link link : links) if (link != other) link.congestedUntil = Math.max(link.congestedUntil, until);
        }
    }

    /** Until then, congestion explains why there is no reply to what was sent at this time. */
    long starvedUntil(long sentAt) {
        long silentSince = Math.max(sentAt + Machine.SILENCE, transferUntil) - Machine.SILENCE;
        return Math.min(congestedUntil, silentSince + STARVED_MAX);
    }

    /** When probes that were sent at this time are overdue. They wait behind a transfer, like any other request. */
    long probesOverdueAt(long askedAt, Collection<Link> links) {
        //  During any transfer they get longer, because it takes time to tell whether it is slow.
        boolean hasTransfer = links.stream().anyMatch(link -> link.carriedAt > askedAt);
        long due = askedAt + (hasTransfer ? Machine.SILENCE : LEARN_SILENCE);
        return Math.max(due, Math.max(transferUntil, starvedUntil(askedAt)));
    }

    /** Whether one of these requests is part of a slow transfer here, so that a return to its owner would resend it. */
    boolean isCarrying(List<Request> requests, long now) {
        if (Math.max(transferUntil, congestedUntil) <= now) return false;
        return requests.stream().anyMatch(request -> request.slot >= 0 && !request.parks()
            && (request.sentAt + Machine.SILENCE <= now || request.data.length > Machine.BODY));
    }
}
