//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/** Tracks the locks, jobs, kept entries and tables that a client must give up when it is closed. */
final class Holdings {
    private static final long NOTICE = 100; // Milliseconds that callbacks of lost() get before their lock is released
    private static final long LAST_CHANCE = 200; // Milliseconds for the releases if other requests used up the timeout

    final Set<Renewal> renewals = ConcurrentHashMap.newKeySet();
    final Set<JobLease> jobs = ConcurrentHashMap.newKeySet();
    final Set<Follower<?, ?>> tables = ConcurrentHashMap.newKeySet();
    final Set<Keeper> kept = ConcurrentHashMap.newKeySet();
    final AtomicInteger acquiring = new AtomicInteger(); // Renewing locks that have no renewal yet
    final Set<Take<?>> takes = ConcurrentHashMap.newKeySet(); // Their TAKE may still bring a job
    final Set<Job<?>> unseen = ConcurrentHashMap.newKeySet(); // Iterators have fetched them, but not returned them

    /** Lets pending requests finish first, because a lock must outlast the writes that it protects. */
    void giveBack(Sockets sockets) {
        long deadline = Sockets.now() + sockets.machine.timeout;
        tables.forEach(Follower::close);
        kept.forEach(Keeper::beginClose);
        for (Job<?> job : unseen) if (unseen.remove(job)) job.releaseUnseen();
        await(deadline, () -> acquiring.get() == 0 && takes.stream().allMatch(Take::isDelivered)
            && kept.isEmpty() && sockets.isDrained());
        List<JobLease> leases = List.copyOf(jobs);
        leases.forEach(JobLease::giveBack);
        List<Renewal> held = List.copyOf(renewals);
        held.forEach(renewal -> renewal.finish(true));
        await(Sockets.now() + NOTICE, renewals::isEmpty);
        held.forEach(renewal -> renewal.lock.startUnlock());
        await(held.isEmpty() && leases.isEmpty() ? deadline : Math.max(deadline, Sockets.now() + LAST_CHANCE),
            sockets::isDrained);
    }

    /** Waits even on an interrupted thread, since an interrupt is often what starts a shutdown. */
    private static void await(long deadline, BooleanSupplier done) {
        boolean interrupted = false;
        while (!done.getAsBoolean() && Sockets.now() < deadline) {
            interrupted |= Thread.interrupted();
            LockSupport.parkNanos(1_000_000);
        }
        if (interrupted) Thread.currentThread().interrupt();
    }
}
