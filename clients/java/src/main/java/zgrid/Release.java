//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Arrays;
import java.util.Map;

/** Keeps an older server from ignoring newer options, and recognizes its refusal. */
final class Release {
    static final int LEVEL_5 = 5; // The format level of release 0.5
    static final String WITH_TABLES = "0.7"; // The first release with owned tables, rows and claims
    private static final Object[] MARKER = {"delay"}; // No earlier release knows this option

    /** The refusals that older members explain only in their text. */
    private enum OlderRefusal { NONE, NO_DELAY_IN_0_3, NO_KEEP_NX_IN_0_6 }

    private Release() {
    }

    /** The value of the option "must", or null if any release can serve the request. */
    static Object[] requiredIf(boolean needed) {
        return needed ? MARKER : null;
    }

    /** The release that a request needs if the server has rejected it for being older, or else null. */
    static String missingFor(Request reply) {
        if (lacksTables(reply)) return WITH_TABLES;
        if (reply.status == Status.BADOP && "KEEP".equals(reply.record[0])) return "0.6";
        if (reply.needsLevel5 && reply.level < LEVEL_5
            && (reply.status == Status.MALFORMED || reply.status == Status.BADOP)) return "0.5";
        return lacksLevel4(reply) ? "0.4" : null;
    }

    static ZgridException tooOld(String what, String release, int status) {
        return new ZgridException.ServerTooOld(what + ": this call needs zgrid release " + release + " or later; "
            + "upgrade all members, then run `zgrid upgrade finish` (" + Status.name(status) + ")", status);
    }

    private static boolean lacksTables(Request reply) {
        Object op = reply.record[0];
        Map<?, ?> options = reply.record.length > 4 && reply.record[4] instanceof Map<?, ?> given ? given : Map.of();
        boolean claims = "KEEP".equals(op) && options.containsKey("nx");
        if (reply.status == Status.BADOP)
            return claims || "OWN".equals(op) || "CHANGES".equals(op) && options.containsKey("rows");
        return claims && olderRefusalOf(reply) == OlderRefusal.NO_KEEP_NX_IN_0_6;
    }

    private static boolean lacksLevel4(Request reply) {
        boolean marked = reply.record.length > 4 && reply.record[4] instanceof Map<?, ?> options
            && options.get("must") instanceof Object[] names && Arrays.equals(names, MARKER);
        if (reply.status == Status.BADOP) return marked || "JOBS".equals(reply.record[0]);
        return marked && olderRefusalOf(reply) == OlderRefusal.NO_DELAY_IN_0_3;
    }

    /** Translates an older member's text into a reason. No other code may look at the wording of a refusal. */
    private static OlderRefusal olderRefusalOf(Request reply) {
        String text = reply.cause.text();
        if (reply.status != Status.MALFORMED || text == null) return OlderRefusal.NONE;
        if (text.contains("option nx")) return OlderRefusal.NO_KEEP_NX_IN_0_6;
        return text.contains("required option") ? OlderRefusal.NO_DELAY_IN_0_3 : OlderRefusal.NONE;
    }
}
