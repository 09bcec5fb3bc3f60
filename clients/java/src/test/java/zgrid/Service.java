//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.Map;

/** The worker of tests/system/check_client_service.py, which records scores while it leads. Usage: Service URL */
final class Service {
    private Service() {
    }

    public static void main(String[] arguments) throws InterruptedException {
        Grid grid = null;
        for (;;) {
            try {
                if (grid == null) grid = Grid.connect(arguments[0]);
                lead(grid);
            } catch (ZgridException fault) {
                if (!fault.isTransient() && !(fault instanceof ZgridException.Fenced)) throw fault;
            }
        }
    }

    private static void lead(Grid grid) throws InterruptedException {
        GridQueue<Object> jobs = grid.queue("results", Codec.JSON).withLease(Duration.ofSeconds(1)).withMaxAttempts(50)
            .withRenewal();
        try (Leadership leader = grid.election("shop", new ElectionOptions().lease(Duration.ofSeconds(2)))) {
            System.out.println("leading");
            for (Job<Object> job : jobs) {
                try (job) {
                    Map<?, ?> result = (Map<?, ?>) job.value();
                    Thread.sleep((Long) result.get("ms"));
                    grid.transact(new TransactionOptions().fence(leader.fence()), tx -> {
                        TransactionMap<String, Object> game = tx.map("game", Codec.JSON);
                        game.sortedSet("scores").increment(result.get("player"), (Long) result.get("points"));
                        game.add("played", 1);
                        tx.ack(job);
                        return null;
                    });
                } catch (ZgridException.LeaseLost fault) {
                    // The job will be delivered again.
                }
                if (leader.isLost()) return;
            }
        }
    }
}
