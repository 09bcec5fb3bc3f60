//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.io.IOException;

/** Why a connection or a request has failed. Only the kind may decide anything, because the text can quote the peer. */
record Cause(String text, Kind kind) {
    /** The failures that the client treats differently. An obstacle is a failed TLS handshake or a local shortage. */
    enum Kind { OTHER, LOGIN_REFUSED, WRONG_CLUSTER, TOO_OLD, OBSTACLE }

    static final Cause NONE = new Cause(null);

    /** A connection could not be made, because the process lacks a resource. */
    static final class Shortage extends IOException {
        private static final long serialVersionUID = 1;

        Shortage(String resource) {
            super(shortage(resource).text());
        }
    }

    Cause(String text) {
        this(text, Kind.OTHER);
    }

    static Cause shortage(String resource) {
        return new Cause("this process has run out of " + resource, Kind.OBSTACLE);
    }

    static Cause of(Exception fault) {
        return new Cause(fault.getMessage(),
            fault instanceof Wire.Broken broken ? broken.kind : fault instanceof Shortage ? Kind.OBSTACLE : Kind.OTHER);
    }
}
