//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.channels.Selector;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Decides which thread reads replies.
 *
 * <p>Waking a caller costs as much as the rest of its request. So while one blocking call follows another, the reader
 * thread lends the selector to the caller. It takes it back when calls overlap, are asynchronous or slow, or stop.
 */
final class ReadTurn {
    private static final int STREAK = 16; // Lone calls in a row until the selector is lent
    private static final long IDLE_NANOSECONDS = 2_000_000; // Pushed messages can wait twice this long for a reader

    private final Selector selector;
    private final ReentrantLock borrower = new ReentrantLock();
    private volatile Thread lender; // Null unless the selector is lent
    private volatile boolean used;
    private int streak;

    ReadTurn(Selector selector) {
        this.selector = selector;
    }

    /** The reader reports each delivery of replies. Returns true if it should lend the selector. */
    boolean shouldLend(boolean wasLoneCall) {
        streak = wasLoneCall ? streak + 1 : 0;
        return streak >= STREAK;
    }

    /** Blocks the reader until it has the selector back. */
    void lend() {
        streak = 0;
        lender = Thread.currentThread();
        do {
            used = false;
            LockSupport.parkNanos(this, IDLE_NANOSECONDS);
        } while (used && isLent());
        lender = null;
        selector.wakeup();
        borrower.lock(); // Waits until a caller that is still reading has noticed
        borrower.unlock();
    }

    boolean isLent() {
        return lender != null;
    }

    /** If this returns true, the caller may read as long as {@link #isLent}, and must then call {@link #giveBack}. */
    boolean borrow() {
        if (isLent() && borrower.tryLock()) {
            used = true;
            return true;
        }
        recall();
        return false;
    }

    void giveBack() {
        borrower.unlock();
    }

    /** Makes the reader resume at once. */
    void recall() {
        Thread reader = lender;
        if (reader == null) return;
        lender = null;
        LockSupport.unpark(reader);
    }
}
