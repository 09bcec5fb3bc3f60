//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.function.Function;

/** Options for {@link Grid#transact(TransactionOptions, Function)}. Each method returns this object. */
public final class TransactionOptions {
    Long timeout; // In milliseconds
    Long fence;

    /** Limits the whole call, including retries and outages. An attempt of transact gets at least half a second. */
    public TransactionOptions timeout(Duration limit) {
        timeout = Operations.milliseconds(limit, "timeout");
        return this;
    }

    /**
     * Commits with the token of a lock or a {@link Leadership}. If a key that the transaction writes has seen a larger
     * token, nothing is changed and the call throws {@link ZgridException.Fenced}.
     */
    public TransactionOptions fence(long token) {
        fence = token;
        return this;
    }
}
