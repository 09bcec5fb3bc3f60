//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Map;

/** Keeps a client away from another cluster that has taken over one of its addresses. */
final class ClusterName {
    private static final int LEVEL_MIN = 7; // The lowest format level that has every feature of this client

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

    /** Throws {@link Wire.Broken} if this HELLO comes from a server that is too old, or from another cluster. */
    synchronized void check(Map<?, ?> hello) {
        //  Such a server would ignore the options that it does not know, and give wrong results.
        if (!(hello.get("level") instanceof Long level) || level < LEVEL_MIN)
            throw new Wire.Broken("the server is too old for this client; " + ZgridException.UPGRADE_ADVICE,
                Cause.Kind.TOO_OLD);
        String found = hello.get("cluster_name") instanceof String reported ? reported : "";
        if (name == null || name.equals(found) || id != null && id.equals(hello.get("cluster"))) return;
        throw new Wire.Broken("the server belongs to " + describe(found) + ", but this client expects "
            + describe(name) + "; check the address", Cause.Kind.WRONG_CLUSTER);
    }

    private static String describe(String cluster) {
        return cluster.isEmpty() ? "an unnamed cluster" : "the cluster " + Json.write(cluster);
    }
}
