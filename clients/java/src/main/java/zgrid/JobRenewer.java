//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Schedules the renewals of all of a client's jobs on one thread, which ends while there are none. */
final class JobRenewer {
    final Set<JobLease> leases = ConcurrentHashMap.newKeySet();
    private final ScheduledThreadPoolExecutor timer =
        new ScheduledThreadPoolExecutor(1, work -> Callbacks.daemon(work, "zgrid job renewal"));

    JobRenewer() {
        timer.setRemoveOnCancelPolicy(true);
        timer.setKeepAliveTime(1, TimeUnit.SECONDS);
        timer.allowCoreThreadTimeOut(true);
    }

    /** Runs work that does not block at a time from {@link Sockets#now}. */
    Future<?> schedule(Runnable work, long at) {
        return timer.schedule(work, at - Sockets.now(), TimeUnit.MILLISECONDS);
    }
}
