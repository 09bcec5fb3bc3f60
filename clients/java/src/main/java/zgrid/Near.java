//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import zgrid.Request.Kind;

/**
 * Copies of values that were read, kept in the client until the owner of the key says that it has changed, and no
 * longer than the map allows.
 *
 * <p>Invalidations stop without notice if an owner hangs, is cut off, or its connection dies. A reply proves that none
 * was lost before its request, so copies are served only while their owner has answered a recent read. Otherwise one
 * read goes to the owner, and its reply confirms them all.
 */
final class Near {
    private static final int ROOM = 10000; // Copies; the oldest makes room
    private static final long BYTES = 64 << 20; // Of their values
    private static final int STAMPS = 1024;
    private static final int CONFIRM = 1900; // Milliseconds for which a reply confirms the copies of its owner
    //  They change more keys than the record names
    private static final Set<Object> MORE = Set.of("COPY", "EXEC", "RENAME", "RESTORE");

    record Name(String map, byte[] key) {
        @Override
        public boolean equals(Object other) {
            return other instanceof Name name && map.equals(name.map) && Arrays.equals(key, name.key);
        }

        @Override
        public int hashCode() {
            return 31 * map.hashCode() + Arrays.hashCode(key);
        }
    }

    private final Map<Name, Request> copies = new LinkedHashMap<>();
    private long bytes;
    private volatile boolean used; // Some map has such copies
    private long changes;
    private final long[] stamps = new long[STAMPS]; // By slot: changes of these keys

    void use() {
        used = true;
    }

    /** It is larger after each change of the key: a reply that was under way then may be old. */
    synchronized long stamp(byte[] key) {
        return changes + stamps[Wire.slotOf(key) % STAMPS];
    }

    /** What is kept, by key. */
    synchronized Map<String, Object> values() {
        Map<String, Object> found = new LinkedHashMap<>();
        copies.forEach((name, reply) -> found.put(new String(name.key, StandardCharsets.UTF_8), reply.value));
        return found;
    }

    /**
     * A program sees its own writes: a read that was under way together with a write may have found the older value,
     * and the push of the server comes later than the reply.
     */
    void done(Request request) {
        if (!used) return;
        Object[] record = Arrays.copyOf(request.record, 3);
        if ("TRANSACT".equals(record[0])) Step.invalidate(this, request.record);
        else if (request.kind == Kind.READ) {
            if (request.stamp >= 0) keep((String) record[1], (byte[]) record[2], request);
            else if (record[1] != null && record[2] != null) compare((String) record[1], (byte[]) record[2], request);
        } else if (MORE.contains(record[0]) || record[1] != null && record[2] == null) clear();
        else if (record[1] != null) forget((String) record[1], (byte[]) record[2]);
    }

    /** Keeps the reply to a GET, unless the key has changed since it was asked, or its server tells nothing. */
    private synchronized void keep(String map, byte[] key, Request reply) {
        if (reply.status < Status.OK || reply.status > Status.NOTFOUND) return;
        if (reply.link == null || !reply.link.tells) return;
        reply.link.confirmedAt = Math.max(reply.link.confirmedAt, reply.sentAt);
        if (reply.stamp != stamp(key)) return;
        Name name = new Name(map, key);
        drop(name);
        reply.settle();
        copies.put(name, reply);
        bytes += sizeOf(reply);
        while (copies.size() > ROOM || bytes > BYTES) drop(copies.keySet().iterator().next());
    }

    /** Reads do not go back in time: one that makes no copy may find what is newer than the copy. */
    private synchronized void compare(String map, byte[] key, Request reply) {
        Request kept = copies.get(new Name(map, key));
        if (kept != null && (reply.version > kept.version
            || reply.status == Status.NOTFOUND && kept.status == Status.OK)) forget(map, key);
    }

    private void drop(Name name) {
        Request reply = copies.remove(name);
        if (reply != null) bytes -= sizeOf(reply);
    }

    private static long sizeOf(Request reply) {
        return reply.value instanceof byte[] data ? data.length : 0;
    }

    /** A copy that is at most maxAge old, and still confirmed. */
    synchronized Request find(String map, byte[] key, long now, long maxAge) {
        Request kept = copies.isEmpty() ? null : copies.get(new Name(map, key));
        return kept != null && now - kept.sentAt <= maxAge && now - kept.link.confirmedAt <= CONFIRM ? kept : null;
    }

    void forget(String map, byte[] key) {
        if (!used) return;
        synchronized (this) {
            stamps[Wire.slotOf(key) % STAMPS]++;
            drop(new Name(map, key));
        }
    }

    synchronized void clear() {
        changes++;
        copies.clear();
        bytes = 0;
    }

    /** what: a map and keys of it. Partitions, or everything, cost all copies. */
    synchronized void invalidated(Object[] what) {
        if (what == null || what.length == 0 || what[0] == null
            || !Arrays.stream(what).skip(1).allMatch(key -> key instanceof byte[])) {
            clear();
            return;
        }
        String map = what[0] instanceof byte[] name ? new String(name, StandardCharsets.UTF_8)
            : what[0].toString();
        for (int at = 1; at < what.length; at++) forget(map, (byte[]) what[at]);
    }
}
