//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Map;

/** Keeps a client away from another cluster that has taken over one of its addresses. */
final class ClusterName {
    private static final String MISMATCH = "the server belongs to ";

    private String name; // null until the program or a server has supplied one
    private boolean required;
    private Object id;

    /** Sets the name that the program expects, unless it is null. */
    synchronized void require(String expected) {
        name = expected;
        required = expected != null;
    }

    /** Whether there is a name that new connections must be checked against. */
    synchronized boolean isKnown() {
        return name != null;
    }

    /** Remembers the cluster that the client uses. Its name changes if an operator renames it. */
    synchronized void adopt(Map<?, ?> hello) {
        id = hello.get("cluster");
        if (!required && hello.get("cluster_name") instanceof String reported) name = reported;
    }

    /** Throws {@link Wire.Broken} if this HELLO comes from another cluster with another name. */
    synchronized void check(Map<?, ?> hello) {
        String found = hello.get("cluster_name") instanceof String reported ? reported : "";
        if (name == null || name.equals(found) || id != null && id.equals(hello.get("cluster"))) return;
        throw new Wire.Broken(MISMATCH + describe(found) + ", but this client expects " + describe(name)
            + "; check the address");
    }

    /** Whether the cause of a failure, which may be null, comes from {@link #check}. */
    static boolean isMismatch(String cause) {
        return cause != null && cause.startsWith(MISMATCH);
    }

    private static String describe(String cluster) {
        return cluster.isEmpty() ? "an unnamed cluster" : "the cluster " + Json.write(cluster);
    }
}
