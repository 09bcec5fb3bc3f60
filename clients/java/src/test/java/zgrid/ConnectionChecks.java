//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import static zgrid.CasesTest.check;
import static zgrid.Features.result;
import static zgrid.Lifecycle.BRIEFLY;
import static zgrid.Lifecycle.HOUR;
import static zgrid.Lifecycle.PATIENCE;
import static zgrid.Lifecycle.eventually;
import static zgrid.Lifecycle.promptly;
import static zgrid.Lifecycle.server;
import static zgrid.Server.fails;
import static zgrid.Server.same;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.locks.Lock;
import javax.net.ssl.SSLContext;
import zgrid.Request.Kind;

/** The checks that {@link Lifecycle} runs with a server that is overloaded, frozen, or replaced. */
final class ConnectionChecks {
    static final List<Lifecycle.Check> ALL = List.of(ConnectionChecks::frozenServer, ConnectionChecks::expectedName,
        ConnectionChecks::otherCluster, ConnectionChecks::retriedReads, grid -> newConnectionIsChecked(),
        grid -> sendsShortServerName());

    private ConnectionChecks() {
    }

    /** The server chooses its certificate by the name in the ClientHello, which is sent in plaintext. */
    private static void sendsShortServerName() throws Exception {
        Sealed tls = new Safety(null, null, SSLContext.getDefault()).seal("tcp://short-name:3320");
        try (ServerSocket listener = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
            SocketChannel client = SocketChannel.open(listener.getLocalSocketAddress());
            Socket server = listener.accept()) {
            tls.write(client, ByteBuffer.allocate(1));
            client.shutdownOutput();
            String hello = new String(server.getInputStream().readAllBytes(), StandardCharsets.ISO_8859_1);
            check(hello.contains("short-name"), "the ClientHello has no server name");
        }
    }

    /** The replies exceed the window, so the server rejects some of the reads and the client sends them again. */
    private static void retriedReads(Grid grid) throws Exception {
        GridMap<String, byte[]> map = grid.map("retried", Codec.BYTES);
        int keys = 40;
        for (int key = 0; key < keys; key++) map.set("k" + key, new byte[1 << 20]);
        List<Future<byte[]>> reads = new ArrayList<>();
        server("pause");
        Lock frozen = Features.freeze(grid); // Collects the reads into one message
        result(CompletableFuture.runAsync(() -> {
            for (int key = 0; key < keys; key++) reads.add(map.async().get("k" + key));
        }));
        frozen.unlock();
        for (int key = 0; key < keys; key++) map.async().set("k" + key, new byte[1]);
        server("resume");
        for (Future<byte[]> read : reads) same(1 << 20, result(read).length);
        for (int key = 0; key < keys; key++) same(1, map.get("k" + key).length);
    }

    private static void frozenServer(Grid grid) throws Exception {
        GridQueue<Object> jobs = grid.queue("frozen").withLease(HOUR);
        jobs.push("x");
        grid.lock("frozen").close();
        List<Callable<?>> calls = List.of(() -> jobs.poll(HOUR, BRIEFLY),
            () -> grid.lock("frozen", HOUR, HOUR, BRIEFLY), () -> grid.renewingLock("frozen", HOUR, HOUR, BRIEFLY),
            () -> grid.election("frozen", new ElectionOptions().lease(HOUR).timeout(BRIEFLY)));
        server("pause");
        try {
            for (Callable<?> call : calls) promptly(() -> fails(ZgridException.Timeout.class, call));
        } finally {
            server("resume");
        }
        same(1L, jobs.poll(PATIENCE, HOUR).attempts());
        grid.lock("frozen", HOUR, PATIENCE, HOUR).close();
        grid.election("frozen", new ElectionOptions().waitAtMost(PATIENCE)).close();
        fails(IllegalArgumentException.class, () -> jobs.poll(HOUR, Duration.ZERO));
    }

    private static void mismatches(Callable<?> call) {
        String text = fails(ZgridException.ClusterMismatch.class, call).getMessage();
        check(text.contains("orders") && text.contains("staging"), text);
    }

    private static void expectedName(Grid grid) {
        String url = Lifecycle.url + PATIENCE.toSeconds() + "&cluster=staging";
        promptly(() -> mismatches(() -> Grid.connect(url)));
        Grid.connect(url, new ConnectOptions().cluster("orders")).close();
    }

    private static void otherCluster(Grid grid) throws Exception {
        GridMap<String, Object> map = grid.map("named").withTimeout(BRIEFLY);
        Subscription<String> news = grid.subscribe(Codec.TEXT, "news");
        server("become staging");
        try (Grid staging = Lifecycle.connect()) {
            staging.map("named").set("k", "staging");
            eventually(() -> grid.sockets.mismatch() != null);
            mismatches(() -> map.get("k"));
            mismatches(() -> map.put("k", "orders"));
            mismatches(Features.calling(map::clear));
            same(List.of("staging", 0L), List.of(staging.map("named").get("k"), staging.publish("news", "wrong")));
        } finally {
            server("become orders");
        }
        eventually(() -> grid.publish("news", "right") > 0);
        same("right", news.poll(PATIENCE).value());
    }

    /** A storage endpoint can be taken over while the client's router stays healthy. */
    private static void newConnectionIsChecked() {
        for (String name : List.of("orders", "staging")) {
            Machine machine = new Machine(List.of(), 5000, Credentials.NONE);
            machine.clusterName.require("orders");
            Link link = machine.link("tcp://a:4000");
            machine.router = link;
            Request read = new Request(Kind.READ, 0, "GET", "m", new byte[1]);
            machine.ask(read, 0);
            machine.flush(0);
            machine.receive(link, CasesTest.READY, 0);
            machine.flush(0);
            same(Request.State.QUEUED, read.state);
            byte[] hello = Pack.record(Status.OK, Map.of("cluster_name", name, "level", 7L));
            Pack.setId(hello, machine.lastId);
            machine.receive(link, Wire.frame(Wire.SIGNATURE, hello), 0);
            machine.flush(0);
            same(name.equals("orders"), read.state == Request.State.FLYING);
        }
    }
}
