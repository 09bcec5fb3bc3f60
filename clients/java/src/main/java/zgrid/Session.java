//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Arrays;

/** Under which the server executes each write once, and the record WITH that names it. */
final class Session {
    final byte[] name;
    private final byte[] head;

    Session(byte[] name) {
        this.name = name;
        head = Pack.record("WITH", null, null, null, Pack.options("session", name, "ack", 1L << 32));
        Pack.setId(head, 1);
    }

    /** The server may forget its results of requests before `ack`. */
    byte[] head(long ack) {
        byte[] data = head.clone();
        Pack.setLast(data, ack);
        return data;
    }

    boolean is(Session other) {
        return this == other || other != null && Arrays.equals(name, other.name);
    }
}
