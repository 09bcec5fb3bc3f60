//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/**
 * Gives a transaction that keeps conflicting its turn, by making other writers of its keys wait during one attempt.
 * Failures are ignored, because correctness rests only on the transaction's conditions. Times are in milliseconds.
 */
final class Claim {
    static final long PATIENCE = 2500; // How long a reply may take before the claim is sent again
    private static final int CONFLICTS_MIN = 2;
    private static final long AGE_MIN = 250;
    private static final int KEYS_MAX = 1000;
    private static final long HOLD_MARGIN = 100;
    private static final long RELEASE_TIMEOUT = 250;

    private final UnaryOperator<Request> transport;
    private final long began = Sockets.now();
    private final long ticket = ThreadLocalRandom.current().nextLong(1, 1L << 53);
    private List<Near.Name> keys = List.of(); // The keys that may be claimed now
    private int status = Status.OK; // The outcome of the latest claim

    Claim(UnaryOperator<Request> transport) {
        this.transport = transport;
    }

    /** Whether the transaction has lost often and long enough. */
    boolean isDue(long conflicts) {
        return conflicts >= CONFLICTS_MIN && Sockets.now() - began >= AGE_MIN && status != Status.DENIED;
    }

    /** Waits for the keys that the previous attempt read, and returns whether it got them. */
    boolean acquire(Collection<Near.Name> read, long attemptDuration, long deadline) {
        keys = read.stream().limit(KEYS_MAX).toList();
        if (keys.isEmpty()) return false;
        long age = Sockets.now() - began;
        status = send(name -> Step.claim(name, age, 2 * attemptDuration + HOLD_MARGIN), deadline);
        if (status != Status.OK) release(); // It may have succeeded for some of the keys
        return status == Status.OK;
    }

    /** The ticket for the current attempt's commit, or null if it has no claim. */
    Long ticket() {
        return keys.isEmpty() ? null : ticket;
    }

    /** A successful commit has ended the claims on the keys that it named. */
    void committed(Set<Near.Name> named) {
        if (named.containsAll(keys)) keys = List.of();
    }

    /** Waits briefly for the reply, because a late release could end the next attempt's claim. */
    void release() {
        if (!keys.isEmpty()) send(Step::releaseClaim, Sockets.now() + RELEASE_TIMEOUT);
        keys = List.of();
    }

    private int send(Function<Near.Name, Step> step, long deadline) {
        Request request = Step.request(null, null, ticket, keys.stream().map(step).toList());
        request.unordered = true;
        request.upkeep = !request.poll;
        request.notAfter = deadline;
        return transport.apply(request).status;
    }
}
