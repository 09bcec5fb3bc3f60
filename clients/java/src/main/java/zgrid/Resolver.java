//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Looks up host names for one handle, on background threads. A name keeps its last addresses until a later lookup
 * succeeds, so only its first connection waits for DNS.
 */
final class Resolver {
    private static final int REFRESH = 500; // Milliseconds after a lookup until a new connection starts the next one
    private static final int NAMES = 1024; // Beyond this, the oldest name is forgotten

    private static final class Name {
        List<InetAddress> addresses = List.of();
        long endedAt;
        CompletableFuture<List<InetAddress>> running; // null if no lookup is running
    }

    private final Map<String, Name> names = new LinkedHashMap<>();

    /** The addresses of a host; an empty list if it has none. The future fails if no thread can look it up. */
    synchronized CompletableFuture<List<InetAddress>> lookup(String host) {
        if (host.indexOf(':') >= 0 || host.matches("[0-9.]+")) return CompletableFuture.completedFuture(query(host));
        Name name = names.computeIfAbsent(host, unknown -> new Name());
        if (names.size() > NAMES) names.remove(names.keySet().iterator().next());
        if (name.running == null && (name.addresses.isEmpty() || Sockets.now() - name.endedAt >= REFRESH)) {
            CompletableFuture<List<InetAddress>> running = new CompletableFuture<>();
            //  Not the common pool: a silent name server would block the program's own tasks there
            Thread thread = new Thread(() -> running.complete(store(name, query(host))), "zgrid resolver");
            thread.setDaemon(true);
            if (Threads.tryStart(thread)) name.running = running;
            else if (name.addresses.isEmpty()) return CompletableFuture.failedFuture(new UnknownHostException(host));
        }
        return name.addresses.isEmpty() ? name.running : CompletableFuture.completedFuture(name.addresses);
    }

    private synchronized List<InetAddress> store(Name name, List<InetAddress> found) {
        if (!found.isEmpty()) name.addresses = found;
        name.endedAt = Sockets.now();
        name.running = null;
        return name.addresses;
    }

    private static List<InetAddress> query(String host) {
        try {
            return List.of(InetAddress.getAllByName(host));
        } catch (UnknownHostException | SecurityException fault) {
            return List.of();
        }
    }
}
