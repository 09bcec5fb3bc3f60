//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Map;

/** Under which the server executes each write once, and the record WITH that names it. */
final class Session {
    final byte[] name;
    private final byte[] head;
    private final int partitions;
    private final BitSet written = new BitSet(); // By partition
    private boolean canEnd = true;

    Session(Map<?, ?> hello) {
        name = (byte[]) hello.get("session");
        partitions = hello.get("partitions") instanceof Long count ? Math.clamp(count, 1, 1 << 14) : 1;
        head = Pack.record("WITH", null, null, null, Pack.options("session", name, "ack", 1L << 32));
        Pack.setId(head, 1);
    }

    /** The server may forget its results of requests before `ack`. */
    byte[] head(long ack) {
        byte[] data = head.clone();
        Pack.setLast(data, ack);
        return data;
    }

    /** The same with the cluster's time, so that AP maps can recognize a write that has been delayed. */
    byte[] datedHead(long ack, long sent) {
        byte[] data = Pack.record("WITH", null, null, null, Pack.options("session", name, "ack", ack, "sent", sent));
        Pack.setId(data, 1);
        return data;
    }

    void addWrite(int slot) {
        if (slot >= 0) written.set(slot * partitions >> 14);
    }

    void leaveToExpire() {
        canEnd = false;
    }

    /** Returns one record for each partition in which the session has written. */
    List<byte[]> byeRecords() {
        if (!canEnd) return List.of();
        return written.stream().mapToObj(index ->
            Pack.record("BYE", null, null, null, Pack.options("partition", (long) index, "session", name))).toList();
    }

    boolean is(Session other) {
        return this == other || other != null && Arrays.equals(name, other.name);
    }
}
