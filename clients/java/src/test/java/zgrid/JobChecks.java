//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import static zgrid.CasesTest.check;
import static zgrid.Features.result;
import static zgrid.Lifecycle.HOUR;
import static zgrid.Lifecycle.PATIENCE;
import static zgrid.Lifecycle.eventually;
import static zgrid.Lifecycle.server;
import static zgrid.Server.fails;
import static zgrid.Server.same;

import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** The checks that {@link Lifecycle} runs for renewing jobs and dead letters. */
final class JobChecks {
    static final List<Lifecycle.Check> ALL = List.of(JobChecks::renewal, JobChecks::loss, JobChecks::ownAck,
        JobChecks::abandoned, JobChecks::deadLetters, JobChecks::undecodable, JobChecks::closing);
    private static final Duration SHORT_LEASE = Duration.ofMillis(600);

    private JobChecks() {
    }

    private static GridQueue<String> withOneJob(Grid grid, String name, Duration lease) {
        GridQueue<String> jobs = grid.queue(name, Codec.TEXT).withRenewal().withLease(lease);
        jobs.push("job");
        return jobs;
    }

    /** A machine that stalls loses a short lease for good reason, so the check continues with a longer one. */
    private static void renewal(Grid grid) throws Exception {
        for (Duration lease = SHORT_LEASE;; lease = lease.multipliedBy(2)) {
            check(lease.compareTo(PATIENCE) < 0, "the lease is not renewed");
            GridQueue<String> jobs = withOneJob(grid, "renewal " + lease, lease);
            Job<String> job = jobs.take();
            if (jobs.poll(lease.multipliedBy(3)) != null || job.isLost()) continue;
            same(true, grid.commit(job.thenAck()));
            same(false, job.isLost());
            return;
        }
    }

    private static void loss(Grid grid) throws Exception {
        GridQueue<String> jobs = withOneJob(grid, "loss", SHORT_LEASE);
        Job<String> removed = jobs.take();
        jobs.job(removed.receipt()).release();
        result(removed.lost());
        same(false, removed.ack());
        Job<String> unconfirmed = jobs.take();
        server("pause");
        try {
            result(unconfirmed.lost());
        } finally {
            server("resume");
        }
        same(List.of(true, true), List.of(removed.isLost(), unconfirmed.isLost()));
        fails(IllegalStateException.class, jobs.job("receipt")::lost);
    }

    /** A renewal fails while the reply to the job's own commit is still on its way. */
    private static void ownAck(Grid grid) throws Exception {
        GridQueue<String> jobs = withOneJob(grid, "own ack", SHORT_LEASE);
        Job<String> job = jobs.take();
        job.beginCommit();
        boolean stalled = job.isLost();
        jobs.job(job.receipt()).ack();
        jobs.withLease(HOUR).poll(SHORT_LEASE);
        job.endCommit(Status.OK, true);
        same(stalled, job.isLost());
    }

    private static void abandoned(Grid grid) throws Exception {
        GridQueue<String> jobs = withOneJob(grid, "abandoned", SHORT_LEASE).withMaxAttempts(2);
        jobs.take();
        eventually(() -> {
            System.gc();
            return jobs.size() == 1;
        });
        Exception thrown = fails(ArithmeticException.class,
            Features.calling(() -> jobs.withLease(HOUR).forEach(job -> Features.fail())));
        same(0, grid.holdings.jobs.size());
        same(thrown.toString(), jobs.dead().poll(PATIENCE).reason());
    }

    private static void deadLetters(Grid grid) throws Exception {
        GridQueue<String> jobs = withOneJob(grid, "letters", HOUR).withMaxAttempts(1);
        jobs.take().release(Duration.ZERO, "\u20ac".repeat(1000));
        try (Job<String> dead = jobs.dead().poll(PATIENCE)) {
            same("\u20ac".repeat(341), dead.reason());
        }
        jobs.dead().pushAll(Collections.nCopies(2500, "more"));
        fails(IllegalArgumentException.class, () -> jobs.requeueDead(-1));
        same(List.of(0L, 2L, 2499L, 0L),
            List.of(jobs.requeueDead(0), jobs.requeueDead(2), jobs.requeueDead(), jobs.requeueDead()));
        Job<String> again = jobs.take();
        same(Arrays.asList("job", 1L, null), Arrays.asList(again.value(), again.attempts(), again.reason()));
    }

    private static String reasonOfUndecodable(Grid grid) throws Exception {
        grid.queue("undecodable").pushAll(List.of("{", "7"));
        GridQueue<Object> jobs = grid.queue("undecodable", Codec.JSON).withMaxAttempts(3);
        same(7L, jobs.iterator().next().value());
        Job<Object> dead = jobs.dead().poll(PATIENCE);
        fails(ZgridException.CodecError.class, dead::value);
        return dead.reason();
    }

    private static void undecodable(Grid grid) throws Exception {
        check(reasonOfUndecodable(grid).startsWith("CodecError: "), "the reason is not the decoding error");
    }

    private static void closing(Grid grid) throws Exception {
        Grid leaving = Lifecycle.connect();
        for (Job<String> job : withOneJob(leaving, "leaving", HOUR)) {
            try (job) {
                result(CompletableFuture.runAsync(leaving::close));
                result(job.lost());
                same(false, job.ack());
            }
        }
        same(new QueueStats(1, 0, 0, 0), grid.queue("leaving").stats());
    }
}
