//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Arrays;
import java.util.Map;
import zgrid.Request.Kind;

/** The position of a watch, and the changes that it has fetched but not yet delivered. It does no I/O. */
final class Feed {
    private static final long WAIT = 5000; // Milliseconds for which the server holds a CHANGES when nothing changes
    private static final int MARK = 5; // The index of the mark in a change
    private static final int CHECKPOINT = 6; // Some changes carry a whole cursor, which keeps ours short

    private final StringBuilder cursor = new StringBuilder();
    private boolean inSnapshot;
    private boolean behind; // The server knows of changes that have not been fetched
    private boolean reachable;
    private Object[] changes = {};
    private Object[] ends; // null unless the server marks the ends of commits
    private int delivered;
    private String nextCursor; // The cursor and the snapshot state that apply once all changes are delivered
    private boolean nextInSnapshot;

    Feed(String start, boolean inSnapshot) {
        cursor.append(start);
        this.inSnapshot = inSnapshot;
    }

    Request request(String map) {
        return request(map, WAIT, Map.of());
    }

    synchronized Request request(String map, long wait, Map<String, Object> flags) {
        Map<String, Object> options = Pack.options("wait", wait, "checkpoints", true);
        options.putAll(flags);
        return new Request(Kind.READ, -1, "CHANGES", map, null, cursor(), options);
    }

    /** Closes the watch, which the server would otherwise report as hung. */
    synchronized Request release(String map) {
        return new Request(Kind.READ, -1, "CHANGES", map, null, cursor(), Map.of("release", true));
    }

    /** Takes the value of the reply to a CHANGES. */
    synchronized void accept(Object reply) {
        Object[] parts = (Object[]) reply;
        Map<?, ?> flags = (Map<?, ?>) parts[2];
        nextCursor = (String) parts[0];
        changes = (Object[]) parts[1];
        ends = (Object[]) flags.get("ends");
        delivered = 0;
        nextInSnapshot = Boolean.TRUE.equals(flags.get("snapshot"));
        behind = Boolean.TRUE.equals(flags.get("more"));
        reachable = changes.length == 0 || Boolean.TRUE.equals(flags.get("reachable"));
        inSnapshot |= nextInSnapshot || Boolean.TRUE.equals(flags.get("completes"));
        settle();
    }

    /** Returns the fields of the next change and moves the cursor past it, or null if none has been fetched. */
    synchronized Object[] take() {
        if (delivered == changes.length) return null;
        Object[] fields = (Object[]) changes[delivered];
        changes[delivered++] = null;
        if (fields.length > CHECKPOINT && fields[CHECKPOINT] instanceof String whole)
            cursor.replace(0, cursor.length(), whole);
        else cursor.append((String) fields[MARK]);
        settle();
        return fields;
    }

    private void settle() {
        if (delivered < changes.length) return;
        cursor.replace(0, cursor.length(), nextCursor);
        inSnapshot = nextInSnapshot;
    }

    /** For each commit that ends in the last reply, how many of the reply's changes come before that end. */
    synchronized int[] commitEnds() {
        return Arrays.stream(ends).mapToInt(end -> Math.toIntExact((Long) end)).toArray();
    }

    synchronized String cursor() {
        return cursor.toString();
    }

    synchronized boolean inSnapshot() {
        return inSnapshot;
    }

    /** Whether the last reply proves that every partition has answered. */
    synchronized boolean isReachable() {
        return reachable;
    }

    /** Whether everything that the server knew of has been delivered. */
    synchronized boolean isCurrent() {
        return !inSnapshot && !behind && delivered == changes.length;
    }
}
