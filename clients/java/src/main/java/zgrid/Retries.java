//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;

/**
 * Classifies the failures of one piece of background work, paces its attempts, and reports each reason once. It
 * implements "Background work" in doc/dev/client-design.md, and does no I/O. Times are in milliseconds.
 */
final class Retries {
    /** The classes of failures. Only a final one ends the work. */
    enum Failure { OUTAGE, OBSTACLE, REJECTION, FINAL }

    static final long START_WAIT = 5000; // An outage is reported if the work has not started after this long.
    static final long OBSTACLE_PAUSE = 1000;

    private final Consumer<ZgridException> log;
    private final Consumer<ZgridException> onError;
    private final Set<String> reported = new HashSet<>();
    private volatile ZgridException error;
    private volatile ZgridException firstRejection;
    private boolean hasSucceeded;
    private boolean down;
    private int rejections;

    /** Outages go to the log, and all other reasons to onError. Neither may block. */
    Retries(Consumer<ZgridException> log, Consumer<ZgridException> onError) {
        this.log = log;
        this.onError = onError;
    }

    static Failure classify(ZgridException fault) {
        if (fault instanceof ZgridException.Closed || fault instanceof ZgridException.TableTooLarge
            || fault instanceof ZgridException.LockLost || fault instanceof ZgridException.LeaseLost
            || fault instanceof ZgridException.Fenced || fault instanceof ZgridException.NameTaken
            || fault.status == Status.REPLACED || fault.status == Status.MALFORMED) return Failure.FINAL;
        if (fault.status == Status.NOMEM || fault.status == Status.CLUSTER_MISMATCH || fault.getCause() != null)
            return Failure.OBSTACLE;
        if (!fault.isTransient()) return Failure.REJECTION;
        return fault.isObstructed() ? Failure.OBSTACLE : Failure.OUTAGE;
    }

    /** The error of a failed request. If it found no connection, the error says why. */
    static ZgridException reasonOf(Request reply) {
        ZgridException fault = Call.failure(reply);
        return fault.isTransient() && reply.connectionFailure != null
            ? unreachable(Call.describe(reply), reply.connectionFailure) : fault;
    }

    /** The error for anything that the work itself has thrown, such as an OutOfMemoryError. */
    static ZgridException reasonOf(Throwable thrown) {
        if (thrown instanceof ZgridException fault) return fault;
        ZgridException fault = new ZgridException.Unavailable("the client failed with " + thrown, Status.UNAVAILABLE);
        fault.initCause(thrown);
        return fault;
    }

    private static ZgridException unreachable(String what, Cause cause) {
        int status = switch (cause.kind()) {
            case WRONG_CLUSTER -> Status.CLUSTER_MISMATCH;
            case LOGIN_REFUSED -> Status.DENIED;
            case TOO_OLD -> Status.BADOP;
            default -> Status.UNAVAILABLE;
        };
        return ZgridException.from(status, what, cause);
    }

    /** The latest failure since the last success, or null. */
    ZgridException error() {
        return error;
    }

    /** The rejection that a wait for the first success must throw, or null. */
    ZgridException firstRejection() {
        return firstRejection;
    }

    /** A request was accepted, although the work is not up or synced yet. */
    synchronized void progressed() {
        firstRejection = null;
        rejections = 0;
    }

    synchronized void succeeded() {
        progressed();
        error = null;
        hasSucceeded = true;
        down = false;
        reported.clear();
    }

    /** Records a failure, and returns the pause before the next attempt. The lease is 0 unless one is still running. */
    synchronized long failed(ZgridException fault, long lease) {
        Failure kind = record(fault);
        long pause = kind == Failure.OUTAGE ? Call.RETRY_PAUSE : OBSTACLE_PAUSE;
        if (kind == Failure.REJECTION) {
            pause <<= rejections;
            pause += ThreadLocalRandom.current().nextLong(pause / 5);
            rejections = Math.min(rejections + 1, 2);
        }
        return lease > 0 ? Math.max(1, Math.min(pause, lease / 10)) : pause;
    }

    /** Sets a reason that needs no report, because the work repairs it at once or the program has caused it. */
    synchronized void note(ZgridException reason) {
        error = reason;
    }

    /**
     * The work has gone without a success for too long. Its request may still be open, so the reason is taken from the
     * connection if that has failed (otherwise pass null), then from the last failure, and then from the text.
     */
    synchronized ZgridException overdue(String what, String text, Cause connectionFailure) {
        down = true;
        if (connectionFailure != null) record(unreachable(what, connectionFailure));
        else if (error == null) record(ZgridException.of(Status.TIMEOUT, what, text));
        else if (classify(error) == Failure.OUTAGE) record(error);
        return error;
    }

    /** Explains why a lease has ended without a renewal. It reports nothing, because the loss will be reported. */
    synchronized ZgridException whyUnrenewed(String what, Cause connectionFailure) {
        if (connectionFailure != null) return unreachable(what, connectionFailure);
        return error != null ? error : ZgridException.of(Status.TIMEOUT, what, "no renewal was confirmed in time");
    }

    private Failure record(ZgridException fault) {
        Failure kind = classify(fault);
        error = fault;
        firstRejection = kind == Failure.REJECTION && !hasSucceeded ? fault : null;
        if ((kind != Failure.OUTAGE || down) && reported.add(kind + " " + fault.status))
            (kind == Failure.OUTAGE ? log : onError).accept(fault);
        return kind;
    }
}
