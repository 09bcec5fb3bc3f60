//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.io.IOException;
import java.time.Duration;

/** The Java client's part in tests/system/check_client_outage.py. Usage: Worker URL QUEUE */
final class Worker {
    private Worker() {
    }

    public static void main(String[] arguments) throws IOException, InterruptedException {
        String url = arguments[0] + "&codec=text";
        try (Grid watching = Grid.connect(url); Grid working = Grid.connect(url)) {
            GridMap<String, String> news = watching.map("news");
            GridQueue<String> queue = working.queue(arguments[1]);
            Watch<String, String> watch = news.watch().open();
            System.out.println("ready");
            Job<String> job = queue.withLease(Duration.ofMinutes(2)).take();
            System.out.println(job.value());
            if (System.in.read() < 0) return;
            System.out.println(job.ack() ? "acknowledged" : "too late");
            System.out.println(watch.poll(Duration.ofSeconds(60)).value());
        }
    }
}
