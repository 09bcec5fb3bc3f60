//  SPDX-License-Identifier: MPL-2.0
package zgrid;

/** The base of all errors of zgrid. Each class says whether the cluster has done what it was asked for. */
public class ZgridException extends RuntimeException {
    static final String UPGRADE_ADVICE = "upgrade all members, then run `zgrid upgrade finish`";
    private static final long serialVersionUID = 1;

    /** The number of the protocol; -1 if no server was involved. */
    public final int status;

    private boolean obstructed;

    ZgridException(String text, int status) {
        super(text);
        this.status = status;
    }

    /** A write that may have been executed, or in part: an answer was lost. */
    public static class Maybe extends ZgridException {
        private static final long serialVersionUID = 1;

        Maybe(String text, int status) {
            super(text, status);
        }
    }

    /** No answer in time. Nothing was changed. */
    public static class Timeout extends ZgridException {
        private static final long serialVersionUID = 1;

        Timeout(String text, int status) {
            super(text, status);
        }
    }

    /** No member of the cluster could do it in time. Nothing was changed. */
    public static class Unavailable extends ZgridException {
        private static final long serialVersionUID = 1;

        Unavailable(String text, int status) {
            super(text, status);
        }
    }

    /** The client can reach only a cluster with another name, which it does not use. Nothing was changed. */
    public static class ClusterMismatch extends Unavailable {
        private static final long serialVersionUID = 1;

        ClusterMismatch(String text, int status) {
            super(text, status);
        }
    }

    /** The condition of a write does not hold. Nothing was changed. */
    public static class Conflict extends ZgridException {
        private static final long serialVersionUID = 1;

        Conflict(String text, int status) {
            super(text, status);
        }
    }

    /** The lock of a fence is no longer held, or has passed on to a later holder. Nothing was changed. */
    public static class Fenced extends Conflict {
        private static final long serialVersionUID = 1;

        Fenced(String text, int status) {
            super(text, status);
        }
    }

    /** A key that was wanted only if it is free is taken, or all names of a claim are. Nothing was changed. */
    public static class NameTaken extends Conflict {
        private static final long serialVersionUID = 1;

        NameTaken(String text) {
            super(text, Status.EXISTS);
        }
    }

    /** A newer owner or another write has replaced a kept entry. Nothing was changed. */
    public static class Replaced extends Refused {
        private static final long serialVersionUID = 1;

        Replaced(String text, int status) {
            super(text, status);
        }
    }

    /** Somebody else holds the lock. */
    public static class Locked extends ZgridException {
        private static final long serialVersionUID = 1;

        Locked(String text, int status) {
            super(text, status);
        }
    }

    /** The lock is not held any more: its lease had ended. */
    public static class LockLost extends ZgridException {
        private static final long serialVersionUID = 1;

        LockLost(String text, int status) {
            super(text, status);
        }
    }

    /** A transaction tried to acknowledge a job whose lease had ended. Nothing was changed. */
    public static class LeaseLost extends ZgridException {
        private static final long serialVersionUID = 1;

        LeaseLost(String text, int status) {
            super(text, status);
        }
    }

    /** The servers have no memory left for it. The old value stays. */
    public static class Full extends ZgridException {
        private static final long serialVersionUID = 1;

        Full(String text, int status) {
            super(text, status);
        }
    }

    /** The servers do not do this: a value of the wrong type or size, an operation that the map does not have. */
    public static class Refused extends ZgridException {
        private static final long serialVersionUID = 1;

        Refused(String text, int status) {
            super(text, status);
        }
    }

    /** The servers do not support this client or request, or an upgrade is unfinished. Nothing was changed. */
    public static class ServerTooOld extends Refused {
        private static final long serialVersionUID = 1;

        ServerTooOld(String text, int status) {
            super(text, status);
        }
    }

    /** A watch cannot continue from its cursor, for whatever reason. Open a new watch with a snapshot. */
    public static class SnapshotRequired extends Refused {
        private static final long serialVersionUID = 1;

        SnapshotRequired(String text, int status) {
            super(text, status);
        }
    }

    /** A watch's cursor is garbled, or belongs to another watch or cluster. */
    public static class InvalidCursor extends SnapshotRequired {
        private static final long serialVersionUID = 1;

        InvalidCursor(String text, int status) {
            super(text, status);
        }
    }

    /** The changes after a watch's cursor are no longer kept. Open a new watch with a snapshot. */
    public static class CursorExpired extends SnapshotRequired {
        private static final long serialVersionUID = 1;

        CursorExpired(String text, int status) {
            super(text, status);
        }
    }

    /** The codec cannot store a value, or cannot read what is stored. */
    public static class CodecError extends ZgridException {
        private static final long serialVersionUID = 1;

        private final transient Object key;

        CodecError(String text, Throwable cause) {
            this(text, cause, null);
        }

        CodecError(String text, Throwable cause, Object key) {
            super(text, -1);
            this.key = key;
            initCause(cause);
        }

        /**
         * The entry's key if the error comes from a watch or a followed table, and otherwise null. It is a byte[] if
         * the key itself cannot be decoded.
         */
        public Object key() {
            return key;
        }
    }

    /** A followed table has exceeded a limit of its {@link FollowOptions}, and is no longer updated. */
    public static class TableTooLarge extends ZgridException {
        private static final long serialVersionUID = 1;

        TableTooLarge(String text) {
            super(text, -1);
        }
    }

    /** The handle was closed. A write that waited for its answer may have been executed. */
    public static class Closed extends ZgridException {
        private static final long serialVersionUID = 1;

        Closed(String text) {
            super(text, -1);
        }
    }

    /** Whether the call has failed only because the cluster did not answer in time. */
    boolean isTransient() {
        return this instanceof Timeout || this instanceof Unavailable || this instanceof Maybe;
    }

    /** Whether the cause is a failed TLS handshake or a local shortage. */
    boolean isObstructed() {
        return obstructed;
    }

    /** Like {@link #of}, but the error remembers whether its cause is an obstacle. */
    static ZgridException from(int status, String what, Cause cause) {
        ZgridException fault = of(status, what, cause.text());
        fault.obstructed = cause.kind() == Cause.Kind.OBSTACLE;
        return fault;
    }

    /** The error for a status. given: the server's own sentence, or null. */
    static ZgridException of(int status, String what, String given) {
        String text = what + ": " + (given != null ? given : text(status)) + " (" + Status.name(status) + ")";
        return switch (status) {
            case Status.EXISTS, Status.MISMATCH, Status.NOTFOUND -> new Conflict(text, status);
            case Status.NOSUCHLOCK -> new LockLost(text, status);
            case Status.FENCED -> new Fenced(text, status);
            case Status.MAYBE -> new Maybe(text, status);
            case Status.PARTIAL, Status.MOVED, Status.TRYAGAIN, Status.BUSY, Status.UNAVAILABLE,
                Status.SESSION_EXPIRED -> new Unavailable(text, status);
            case Status.CLUSTER_MISMATCH -> new ClusterMismatch(text, status);
            case Status.TIMEOUT -> new Timeout(text, status);
            case Status.NOMEM -> new Full(text, status);
            case Status.LOCKED -> new Locked(text, status);
            case Status.CURSOR_EXPIRED -> new CursorExpired(text, status);
            case Status.REPLACED -> new Replaced(text, status);
            case Status.BADOP -> new ServerTooOld(text, status);
            case Status.CLOSED -> new Closed(what + ": the client is closed");
            default -> new Refused(text, status);
        };
    }

    private static String text(int status) {
        return switch (status) {
            case Status.NOTFOUND -> "no such key";
            case Status.EXISTS -> "the key exists";
            case Status.MISMATCH -> "the entry has changed";
            case Status.NOSUCHLOCK -> "the lock is no longer held";
            case Status.FENCED -> "the lock or kept entry has expired, was released, or has a later holder";
            case Status.MAYBE -> "no reply; the request may have been executed";
            case Status.BUSY -> "the cluster is busy";
            case Status.UNAVAILABLE -> "no member can serve the request";
            case Status.PARTIAL -> "some partitions did not reply";
            case Status.TIMEOUT -> "timed out; nothing was changed";
            case Status.LOCKED -> "the lock is already held";
            case Status.CURSOR_EXPIRED -> "the changes after the cursor are no longer kept; open a new watch";
            case Status.REPLACED -> "a newer owner or another write has replaced the kept entry";
            case Status.BADOP -> "the server does not support this request; " + UPGRADE_ADVICE;
            default -> "refused by the server";
        };
    }
}
