//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Selector;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import zgrid.Request.Kind;

/** Finds the members that one subscription can connect to, and checks that they belong to the client's cluster. */
final class Publishers implements Subscriber.Members {
    private static final int TICK = 50; // Milliseconds between checks of a connection attempt

    private final Sockets sockets;
    private final Settings settings;
    private List<String> routers = List.of();
    private List<String> endpoints = List.of(); // In the same order as routers

    Publishers(Sockets sockets, Settings settings) {
        this.sockets = sockets;
        this.settings = settings;
    }

    @Override
    public List<String> endpoints() {
        Map<?, ?> routes = (Map<?, ?>) ask("ROUTES");
        routers = tcpOnly(routes.get("routers"));
        //  Only the client ports support TLS.
        endpoints = settings.credentials().current().context() == null ? tcpOnly(routes.get("pubsub")) : routers;
        //  If some members have no subscriber port, the others cannot be matched with their client ports.
        if (sockets.machine.clusterName.isKnown() && routers.size() > 1 && endpoints.size() != routers.size())
            endpoints = routers;
        return endpoints;
    }

    /** A subscriber's connection cannot carry a HELLO, so this asks the same member's client port. */
    @Override
    public void verify(String endpoint) throws IOException {
        ClusterName name = sockets.machine.clusterName;
        if (!name.isKnown()) return;
        if (routers.size() <= 1) ask("PING"); // The client's own connection to the only server has been checked
        else name.check(hello(routers.get(endpoints.indexOf(endpoint))));
    }

    private Object ask(String op) {
        return Call.check(sockets.ask(new Request(Kind.READ, -1, op))).value;
    }

    private static List<String> tcpOnly(Object all) {
        return Arrays.stream((Object[]) all).map(String.class::cast).filter(one -> one.startsWith("tcp://")).toList();
    }

    private Map<?, ?> hello(String router) throws IOException {
        try (Selector selector = Sockets.openSelector()) {
            Connection connection = new Connection(router, settings.credentials(), sockets.resolver, selector, this);
            try {
                Object[] reply = exchange(connection, selector);
                if (reply.length > 2 && reply[2] instanceof Map<?, ?> hello) return hello;
                throw new IOException(router + " is not ready");
            } finally {
                connection.close();
            }
        }
    }

    private Object[] exchange(Connection connection, Selector selector) throws IOException {
        Wire.Frames frames = new Wire.Frames("DEALER", settings.credentials().current());
        ByteBuffer buffer = ByteBuffer.allocate(1 << 16);
        byte[] hello = Pack.record("HELLO");
        Pack.setId(hello, 1);
        connection.add(frames.begin());
        for (long end = Sockets.now() + Machine.CONNECT_MIN; Sockets.now() < end && !sockets.isClosed();) {
            connection.dial();
            connection.flush();
            selector.select(key -> { }, TICK);
            byte[] data = connection.isConnected() ? connection.read(buffer) : null;
            if (data == null) continue;
            boolean wasOpen = frames.open;
            for (List<byte[]> parts : frames.feed(data)) {
                byte[] body = parts.get(parts.size() - 1);
                if (Wire.isBody(body, 0)) return (Object[]) new Pack.Reader(body, 3, body.length).next();
            }
            byte[] answer = frames.answer();
            if (answer.length > 0) connection.add(answer);
            if (frames.open && !wasOpen) connection.add(Wire.frame(Wire.SIGNATURE, hello));
        }
        throw new IOException("not responding");
    }
}
