//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.Iterator;
import java.util.concurrent.TimeUnit;

/** Reports the current leader of an election, and then every change of leader, including {@link Leader#NONE}. */
public final class LeaderObserver implements Iterable<Leader>, AutoCloseable {
    private final WatchBuilder<String, String> builder;
    private final String name;
    private volatile Watch<String, String> watch;
    private volatile boolean closed;
    private boolean current; // The watch has delivered its snapshot
    private Leader last;

    LeaderObserver(GridMap<String, String> records, String name) {
        this.name = name;
        builder = records.watch().key(name).snapshot();
        watch = builder.open();
    }

    /** The next state, or null if the leader stays the same for so long or the observer is closed. */
    public synchronized Leader poll(Duration wait) throws InterruptedException {
        long begin = System.nanoTime();
        long most = Math.max(0, TimeUnit.NANOSECONDS.convert(wait));
        while (!closed) {
            Change<String, String> change;
            try {
                change = watch.poll(most - (System.nanoTime() - begin), () -> !current && watch.isCurrent());
            } catch (ZgridException.SnapshotRequired fault) { // Only the current leader matters, not the history
                if (fault.status == Status.MALFORMED) throw fault;
                reopen();
                continue;
            }
            if (change == null && (current || !watch.isCurrent())) break;
            current = true;
            Leader leader = Leader.parse(name, change == null ? null : change.value());
            if (!leader.equals(last)) {
                last = leader;
                return leader;
            }
        }
        return null;
    }

    /** If the cluster does not answer, the old watch stays, and its next poll leads here again. */
    private void reopen() {
        try {
            watch = builder.open();
            current = false;
        } catch (ZgridException fault) {
            if (!fault.isTransient()) throw fault;
        }
    }

    /** Waits for changes of leader. It ends when the observer is closed or the thread is interrupted. */
    @Override
    public Iterator<Leader> iterator() {
        return new PollingIterator<>(this::poll, () -> closed);
    }

    @Override
    public void close() {
        closed = true;
        watch.close();
    }
}
