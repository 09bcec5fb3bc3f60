//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.Objects;
import java.util.function.Function;

/** Options for {@link Grid#transact(TransactionOptions, Function)}. Each method returns this object. */
public final class TransactionOptions {
    Long timeout; // In milliseconds
    Long token;
    Fence fence;

    /** Limits the whole call, including retries and outages. An attempt of transact gets at least half a second. */
    public TransactionOptions timeout(Duration limit) {
        timeout = Operations.milliseconds(limit, "timeout");
        return this;
    }

    /**
     * Commits only while the lock, leadership or kept entry is still held. Otherwise nothing is changed and the
     * call throws {@link ZgridException.Fenced}, even if the transaction only reads. It needs the lock permission.
     */
    public TransactionOptions fence(Fence held) {
        fence = Objects.requireNonNull(held, "the fence must not be null");
        return this;
    }

    /**
     * Commits with the token of a lock or a {@link Leadership}. If a key that the transaction writes has seen a larger
     * token, nothing is changed and the call throws {@link ZgridException.Fenced}. Prefer {@link #fence(Fence)},
     * because a token stays with its keys and also rejects the holders of other locks.
     */
    public TransactionOptions fence(long token) {
        this.token = token;
        return this;
    }

    TransactionOptions copy() {
        TransactionOptions copy = new TransactionOptions();
        copy.timeout = timeout;
        copy.token = token;
        copy.fence = fence;
        return copy;
    }
}
