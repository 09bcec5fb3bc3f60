//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Arrays;
import java.util.Map;

/** Keeps a server older than release 0.4 from ignoring newer options, and recognizes its refusal. */
final class Release {
    private static final Object[] MARKER = {"delay"}; // No earlier release knows this option

    private Release() {
    }

    /** The value of the option "must", or null if any release can serve the request. */
    static Object[] requiredIf(boolean needed) {
        return needed ? MARKER : null;
    }

    static boolean isTooOldFor(Request reply) {
        boolean marked = reply.record.length > 4 && reply.record[4] instanceof Map<?, ?> options
            && options.get("must") instanceof Object[] names && Arrays.equals(names, MARKER);
        if (reply.status == Status.BADOP) return marked || "JOBS".equals(reply.record[0]);
        return marked && reply.status == Status.MALFORMED && reply.cause != null
            && reply.cause.contains("required option");
    }
}
