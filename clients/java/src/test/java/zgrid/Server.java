//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import static zgrid.CasesTest.check;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.Spliterator;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;

/** The client against one server, with what goes wrong in programs. Usage: Server ENDPOINT */
final class Server {
    private static final Duration SOON = Duration.ofMillis(50);
    private static final Duration LEASE = Duration.ofSeconds(30);
    private final String endpoint;

    private Server(String endpoint) {
        this.endpoint = endpoint;
    }

    private interface Check {
        void run() throws Exception;
    }

    public static void main(String[] arguments) {
        Server server = new Server(arguments[0]);
        Map<String, Check> checks = new LinkedHashMap<>();
        checks.put("map", server::map);
        checks.put("only zgrid", server::onlyZgrid);
        checks.put("compute", server::compute);
        checks.put("codecs", server::codecs);
        checks.put("futures", server::futures);
        checks.put("blocking callbacks", server::blockingCallbacks);
        checks.put("paused reader", server::pausedReader);
        checks.put("views", server::views);
        checks.put("unusual values", server::unusualValues);
        checks.put("locks", server::locks);
        checks.put("lock misuse", server::lockMisuse);
        checks.put("distant subscriber", server::distantSubscriber);
        checks.put("unconfirmed gap", server::unconfirmedGap);
        checks.put("messages", server::messages);
        checks.put("slow reader", server::slowReader);
        checks.put("near", server::near);
        checks.put("large", server::large);
        checks.put("closing", server::closing);
        checks.put("interrupted", server::interrupted);
        checks.put("bad servers", server::badServers);
        int failed = 0;
        for (Map.Entry<String, Check> one : checks.entrySet()) {
            try {
                one.getValue().run();
            } catch (Exception | AssertionError fault) {
                failed++;
                System.out.println("FAILED: " + one.getKey() + ": " + fault);
                if (System.getenv("VERBOSE") != null) fault.printStackTrace(System.out);
            }
        }
        System.out.printf("server: %d passed, %d failed%n", checks.size() - failed, failed);
        System.exit(failed > 0 ? 1 : 0);
    }

    private Grid connect(String options) {
        return Grid.connect("zgrid://" + endpoint.replace("tcp://", "") + "/?" + options);
    }

    static void same(Object wanted, Object found) {
        check(Objects.deepEquals(wanted, found), "wanted " + wanted + ", found " + found);
    }

    static <T extends Throwable> T fails(Class<T> kind, Callable<?> call) {
        try {
            Object found = call.call();
            throw new AssertionError("no " + kind.getSimpleName() + ", but " + found);
        } catch (Exception fault) {
            check(kind.isInstance(fault), "no " + kind.getSimpleName() + ", but " + fault);
            return kind.cast(fault);
        }
    }

    private void map() {
        try (Grid grid = connect("codec=json")) {
            GridMap<String, Object> users = grid.map("java map");
            Map<String, Object> ann = Map.of("age", 41L);
            same(null, users.put("ann", ann));
            same(ann, users.get("ann"));
            same(null, users.get("nobody"));
            same(ann, users.putIfAbsent("ann", 1L));
            same(null, users.putIfAbsent("bob", 1L));
            same(true, users.replace("bob", 1L, 2L));
            same(false, users.replace("bob", 1L, 3L));
            same(2L, users.replace("bob", 3L));
            same(null, users.replace("nobody", 3L));
            same(false, users.remove("bob", 1L));
            same(true, users.remove("bob", 3L));
            same(null, users.remove("bob"));
            same(1, users.size());
            same(true, users.containsKey("ann"));
            same(true, users.containsValue(ann));
            same(true, users.keySet().remove("ann"));
            same(true, users.isEmpty());
            Map<String, Object> many = new HashMap<>();
            for (long number = 0; number < 3000; number++) many.put("key " + number, List.of(number));
            users.putAll(many);
            same(many, users.getAll(many.keySet()));
            same(many, new HashMap<>(users));
            same(many.keySet(), new HashSet<>(users.keySet()));
            same(1000, users.scan("key 1???").size());
            same(2, users.deleteAll(List.of("key 1", "key 2", "key x")));
            users.entrySet().removeIf(entry -> !entry.getKey().equals("key 7"));
            same(1, users.size());
            users.entrySet().iterator().next().setValue("seven");
            same("seven", users.get("key 7"));
            users.clear();
            same(0, users.size());
            fails(NullPointerException.class, () -> users.get(null));
            fails(NullPointerException.class, () -> users.put("x", null));
        }
    }

    private void onlyZgrid() {
        try (Grid grid = connect("codec=text")) {
            GridMap<String, String> words = grid.map("java words");
            same(1L, words.add("n", 1));
            same(-4L, words.add("n", -5));
            same(1.5, words.add("f", 1.5));
            words.set("word", "x");
            fails(ZgridException.Refused.class, () -> words.add("word", 1));
            same(GridMap.FOREVER, words.ttl("n"));
            same(null, words.ttl("nobody"));
            same(true, words.expire("n", Duration.ofSeconds(100)));
            check(words.ttl("n").toSeconds() > 90, "its time to live");
            same(true, words.expire("n", GridMap.FOREVER));
            same(false, words.expire("nobody", Duration.ofSeconds(1)));
            same(true, words.touch("n"));
            same(3L, words.append("word", new byte[] {'y', 'z'}));
            Versioned<String> entry = words.entry("word");
            same("xyz", entry.value());
            check(words.update("word", "a", entry.version()) > entry.version(), "versions grow");
            fails(ZgridException.Conflict.class, () -> words.update("word", "b", entry.version()));
            fails(ZgridException.Conflict.class, () -> words.update("nobody", "b", 1));
            fails(IllegalArgumentException.class, () -> words.withTtl(Duration.ZERO));
            fails(ZgridException.Refused.class, () -> words.put("k".repeat(70000), "x"));
            same(0, grid.request("GET", "java words", new byte[] {'n'}, null, null).status());
            words.clear();
        }
    }

    private void compute() throws Exception {
        try (Grid grid = connect("codec=json")) {
            GridMap<String, Long> numbers = grid.map("java compute");
            GridMap<String, Long> brief = numbers.withTtl(Duration.ofSeconds(100));
            same(1L, brief.merge("n", 1L, Long::sum));
            List<Thread> threads = new ArrayList<>();
            for (int task = 0; task < 8; task++)
                threads.add(new Thread(() -> {
                    for (int turn = 0; turn < 50; turn++) numbers.merge("n", 1L, Long::sum);
                }));
            threads.forEach(Thread::start);
            for (Thread thread : threads) thread.join();
            same(401L, numbers.get("n"));
            check(numbers.ttl("n").toSeconds() < 101, "a computed value keeps its time to live");
            same(5L, numbers.computeIfAbsent("m", key -> 5L));
            same(null, numbers.computeIfPresent("x", (key, value) -> 1L));
            numbers.replaceAll((key, value) -> 2 * value);
            same(10L, numbers.get("m"));
            same(null, numbers.compute("m", (key, value) -> null));
            same(false, numbers.containsKey("m"));
            numbers.clear();
        }
    }

    private void codecs() {
        try (Grid grid = connect("")) {
            GridMap<String, Object> json = grid.map("java codecs", Codec.JSON);
            List<Object> value = Arrays.asList("\"\u00e9\ud83d\ude00\n", null, true, -1L, 1.5, Map.of("a", List.of()));
            json.set("x", value);
            same(value, json.get("x"));
            fails(ZgridException.CodecError.class, () -> json.put("x", new Object()));
            fails(ZgridException.CodecError.class, () -> json.put("x", Double.NaN));
            fails(ZgridException.CodecError.class, () -> json.put("\ud83d", 1L));
            GridMap<byte[], byte[]> bytes = grid.map("java codecs", Codec.BYTES, Codec.BYTES);
            byte[] odd = {-1, '{', 0};
            bytes.set(odd, odd);
            same(odd, bytes.get(odd));
            fails(ZgridException.CodecError.class, () -> json.keySet().iterator().next() + json.entrySet().toString());
            GridMap<String, Object> java = grid.map("java codecs", Codec.JAVA);
            java.set("d", LEASE);
            same(LEASE, java.get("d"));
            fails(ZgridException.CodecError.class, () -> json.get("d"));
            fails(IllegalArgumentException.class, () -> connect("codec=yaml"));
            bytes.clear();
        }
    }

    private void futures() throws Exception {
        try (Grid grid = connect("codec=text")) {
            GridMap<String, String> blocking = grid.map("java futures");
            AsyncMap<String, String> words = blocking.async();
            List<CompletableFuture<Long>> sums = new ArrayList<>();
            for (int turn = 0; turn < 500; turn++) sums.add(words.add("n", 1));
            for (int turn = 0; turn < 500; turn++) same(turn + 1L, sums.get(turn).join()); // In this order
            same("a", words.set("x", "a").thenCompose(none -> words.get("x")).join());
            same(Map.of("x", "a"), words.getAll(List.of("x", "nobody")).join());
            same(false, words.setIfAbsent("x", "b").join());
            ExecutionException fault = fails(ExecutionException.class, () -> words.add("x", 1).get());
            check(fault.getCause() instanceof ZgridException.Refused, "the cause is " + fault.getCause());
            same("a", words.get("x").thenApplyAsync(blocking::get).thenApply(none -> "a").get(10, TimeUnit.SECONDS));
            blocking.clear();
        }
    }

    private static void until(String what, BooleanSupplier condition) throws InterruptedException {
        for (long end = Sockets.now() + 30000; !condition.getAsBoolean(); Thread.sleep(1))
            check(Sockets.now() < end, "timed out waiting until " + what);
    }

    private void blockingCallbacks() throws Exception {
        try (Grid grid = connect("codec=text&timeout=30")) {
            GridMap<String, String> blocking = grid.map("java callbacks");
            AsyncMap<String, String> words = blocking.async();
            blocking.set("x", "x");
            Thread main = Thread.currentThread();
            CountDownLatch stuck = new CountDownLatch(1);
            CompletableFuture<Void> gate = new CompletableFuture<>();
            while (!stuck.await(20, TimeUnit.MILLISECONDS)) // A future that is already done runs its callback here
                words.get("x").thenRun(() -> {
                    if (Thread.currentThread() == main) return;
                    stuck.countDown();
                    gate.join();
                });
            List<CompletableFuture<String>> nested = new ArrayList<>();
            for (int turn = 0; turn < 30; turn++)
                nested.add(words.get("x").thenApply(key -> words.get(key).thenApply(blocking::get).join()));
            for (CompletableFuture<String> one : nested) same("x", one.get(30, TimeUnit.SECONDS));
            blocking.clear();
            words.get("x").thenRun(grid::close).get(30, TimeUnit.SECONDS);
            gate.complete(null);
        }
        until("the displaced threads have ended", () -> !isRunning("zgrid") && !isRunning("zgrid watchdog"));
    }

    /** The reply to a LOCK arrives in time, but the reader stands still until after its deadline. */
    private void pausedReader() throws Exception {
        try (Grid holder = connect(""); GridLock lock = holder.lock("java paused"); Grid grid = connect("timeout=2")) {
            Callable<Object> attempt = () -> grid.lock("java paused", LEASE, Duration.ofMillis(200));
            fails(ZgridException.Locked.class, attempt);
            grid.sockets.machine.onDone = request -> {
                if (request.record[0].equals("PING")) sleep(2500);
            };
            FutureTask<Object> waits = new FutureTask<>(() -> fails(ZgridException.Locked.class, attempt));
            Thread thread = new Thread(waits);
            thread.start();
            until("it waits", () -> thread.getState() == Thread.State.WAITING || waits.isDone());
            grid.request("PING", null, null, null, null);
            waits.get();
            lock.renew();
        }
    }

    private static void sleep(long milliseconds) {
        try {
            Thread.sleep(milliseconds);
        } catch (InterruptedException stop) {
            throw new IllegalStateException(stop);
        }
    }

    private void views() {
        try (Grid grid = connect("codec=text")) {
            GridMap<String, String> words = grid.map("java views");
            Map<String, String> three = Map.of("a", "1", "b", "2", "c", "3");
            words.putAll(three);
            for (Collection<?> view : List.of(words.keySet(), words.values(), words.entrySet(), words.scan("*"))) {
                same(Spliterator.CONCURRENT, view.spliterator().characteristics()
                    & (Spliterator.CONCURRENT | Spliterator.SIZED));
                same(3, view.parallelStream().toList().size());
                same(false, view.contains(42) || view.remove(42));
            }
            check(words.equals(three) && three.equals(words) && words.hashCode() == three.hashCode(), "equality");
            same(null, words.get(42));
            same(false, words.entrySet().remove(Map.entry("a", "2")));
            same(false, words.scan("b*").remove(Map.entry("a", "1")));
            same(false, words.values().removeIf(value -> value.equals("1") && words.put("a", "new") != null));
            same("new", words.get("a"));
            fails(NullPointerException.class, () -> words.replace("nobody", null));
            fails(NullPointerException.class, () -> words.merge("nobody", "1", null));
            fails(NullPointerException.class, () -> {
                words.replaceAll((key, value) -> null);
                return null;
            });
            words.scan("a*").clear();
            same(true, words.values().remove("2"));
            same(Set.of("c"), words.keySet());
            words.values().clear();
            same(true, words.isEmpty());
        }
    }

    private void unusualValues() {
        try (Grid grid = connect("codec=json")) {
            GridMap<String, Object> json = grid.map("java unusual");
            GridMap<String, String> text = grid.map("java unusual", Codec.TEXT);
            text.putAll(Map.of("a", "null", "b", "null", "c", "null", "", ""));
            same("", text.remove(""));
            same(null, json.putIfAbsent("a", 1));
            same(true, json.replace("a", 1, 2)); // It reads back as a Long
            same(null, json.compute("b", (key, value) -> null));
            same(true, json.containsValue(null));
            same(true, json.entrySet().removeIf(entry -> entry.getValue() == null));
            same(Map.of("a", 2L), json);
            json.clear();
        }
    }

    private void lockMisuse() throws Exception {
        try (Grid grid = connect("codec=text")) {
            GridMap<String, String> words = grid.<String>map("java misuse").withNear(Duration.ofMinutes(1));
            GridLock former = grid.lock("java misuse", Duration.ofHours(1), LEASE);
            GridMap<String, String> stale = words.withFence(former);
            stale.set("x", "1");
            Thread.currentThread().interrupt();
            fails(ZgridException.Timeout.class, () -> words.put("x", "interrupted"));
            former.close();
            same(true, Thread.interrupted());
            try (GridLock lock = grid.lock("java misuse", LEASE, Duration.ZERO)) {
                former.close();
                fails(ZgridException.LockLost.class, () -> words.withFence(former));
                same("1", words.get("x")); // The fenced read must not be served from this copy
                same("1", words.withFence(lock).get("x"));
                fails(ZgridException.Fenced.class, () -> stale.put("x", "2"));
                fails(ZgridException.Fenced.class, () -> stale.containsKey("x"));
            }
            words.clear();
        }
    }

    /** Forwards connections to an endpoint, and passes whatever the server sends through edit. */
    private static void relay(ServerSocket listener, String to, Queue<Socket> accepted, UnaryOperator<String> edit) {
        CompletableFuture.runAsync(() -> {
            try (Socket near = listener.accept(); Socket far = new Socket(Url.hostOf(to), Url.portOf(to))) {
                accepted.add(near);
                relay(listener, to, accepted, edit);
                new Thread(new FutureTask<>(() -> near.getInputStream().transferTo(far.getOutputStream()))).start();
                byte[] data = new byte[1 << 16];
                for (int size; (size = far.getInputStream().read(data)) > 0;)
                    near.getOutputStream().write(Wire.latin(edit.apply(Wire.latin(data, 0, size))));
            } catch (IOException closed) {
                // The test is over
            }
        }, work -> new Thread(work).start());
    }

    /** One member is silent, and the round trip to the other takes longer than the wait for a confirmation. */
    private void distantSubscriber() throws Exception {
        InetAddress loopback = InetAddress.getByName("127.0.0.1");
        try (ServerSocket silent = new ServerSocket(0, 50, loopback);
             ServerSocket distant = new ServerSocket(0, 50, loopback)) {
            Queue<Socket> accepted = new ConcurrentLinkedQueue<>();
            relay(distant, endpoint, accepted, data -> {
                sleep(600);
                return data;
            });
            List<String> members = List.of("tcp://127.0.0.1:" + silent.getLocalPort(),
                "tcp://127.0.0.1:" + distant.getLocalPort());
            Settings settings = new Settings(members, Codec.TEXT, 60000, Credentials.NONE, null);
            fails(ZgridException.Unavailable.class, () -> new Subscription<>(Codec.TEXT, () -> members.subList(0, 1),
                settings, new Resolver(), "x").start(50));
            try (Subscription<String> news = new Subscription<>(Codec.TEXT, () -> members, settings, new Resolver(),
                "java distant").start(30000)) {
                same(0L, news.lost());
                for (Socket socket : accepted) socket.close();
                until("the reconnection is reported", () -> news.lost() == 1);
            }
        }
    }

    /** A connection that has delivered messages leaves a gap when it breaks, even if it was never confirmed. */
    private void unconfirmedGap() throws Exception {
        try (Grid grid = connect("");
             ServerSocket listener = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"))) {
            Queue<Socket> accepted = new ConcurrentLinkedQueue<>();
            AtomicBoolean withhold = new AtomicBoolean();
            relay(listener, endpoint, accepted,
                data -> withhold.get() ? data.replaceAll("s([0-9a-f]{8,16}\0)", "x$1") : data);
            List<String> members = List.of("tcp://127.0.0.1:" + listener.getLocalPort());
            try (Subscription<String> news = new Subscription<>(Codec.TEXT, () -> members,
                new Settings(members, Codec.TEXT, 60000, Credentials.NONE, null), new Resolver(), "java gap").start(30000)) {
                withhold.set(true);
                accepted.remove().close();
                while (news.poll(SOON) == null) grid.publish("java gap", "1", Codec.TEXT);
                same(1L, news.lost());
                accepted.remove().close();
                until("the second gap is counted", () -> news.lost() == 2);
            }
        }
    }

    private void locks() throws Exception {
        try (Grid grid = connect(""); Grid other = connect("")) {
            GridMap<String, String> entries = grid.map("java locked", Codec.TEXT);
            FutureTask<GridLock> later = new FutureTask<>(() -> other.lock("java job"));
            GridLock first = grid.lock("java job");
            try (first) {
                fails(ZgridException.Locked.class, () -> other.lock("java job", LEASE, Duration.ZERO));
                fails(ZgridException.Locked.class, () -> other.lock("java job", LEASE, SOON));
                first.renew();
                entries.withFence(first).set("x", "1");
                new Thread(later).start();
            }
            GridMap<String, String> fenced = entries.withFence(later.get());
            fenced.set("x", "2");
            fails(ZgridException.LockLost.class, first::token);
            fails(ZgridException.Fenced.class,
                () -> Call.check(grid.sockets.ask(new Request(Request.Kind.WRITE, Wire.slotOf(new byte[] {'x'}), "PUT",
                    "java locked", new byte[] {'x'}, new byte[0], Map.of("fence", 1L)))));
            later.get().close();
            entries.lock("x").close();
            entries.clear();
        }
    }

    private void messages() throws Exception {
        try (Grid grid = connect("codec=json")) {
            Subscription<Object> news = grid.subscribe(Codec.JSON, "java.*", "java weather");
            same(1L, grid.publish("java.today", Map.of("a", 1L)));
            grid.publish("others", "?");
            grid.publish("java weather", "rain");
            List<Message<Object>> found = new ArrayList<>();
            for (Message<Object> message : news) {
                found.add(message);
                if (found.size() == 2) news.close();
            }
            same(List.of(new Message<>("java.today", Map.of("a", 1L)), new Message<>("java weather", "rain")), found);
            same(null, news.poll(Duration.ofSeconds(10)));
        }
        Grid grid = connect("");
        Subscription<byte[]> ends = grid.subscribe(Codec.BYTES, "java.*");
        grid.close();
        same(false, ends.iterator().hasNext());
    }

    /** A busy program keeps its messages up to a limit, and the rest are counted although no later one follows. */
    private void slowReader() throws Exception {
        try (Grid grid = connect("codec=text")) {
            Subscription<String> many = grid.subscribe(Codec.TEXT, "java many");
            many.room.set(100 * (128 + "java many".length() + "one".length()));
            for (int turn = 0; turn < 150; turn++) grid.publish("java many", "one");
            until("the dropped messages are counted", () -> many.lost() == 50);
            for (int count = 0; count < 100; count++) same("one", many.poll(LEASE).value());
            grid.publish("java many", "later");
            same("later", many.poll(GridMap.FOREVER).value());
            same(50L, many.lost());
        }
        until("the thread of the closed subscription has ended", () -> !isRunning("zgrid subscription"));
    }

    private void near() throws Exception {
        try (Grid grid = connect("codec=text"); Grid other = connect("codec=text")) {
            GridMap<String, String> far = other.map("java near");
            GridMap<String, String> near = grid.<String>map("java near").withNear(Duration.ofMinutes(1));
            far.set("x", "1");
            same("1", near.get("x"));
            check(!grid.near.values().isEmpty(), "no copy is kept");
            GridMap<String, byte[]> bytes = grid.map("java near", Codec.BYTES).withNear(Duration.ofMinutes(1));
            for (int turn = 0; turn < 3; turn++) {
                byte[] own = bytes.get("x");
                check(own[0] == '1', "the program has changed the copy");
                own[0] = '?';
            }
            far.set("x", "2");
            for (long end = Sockets.now() + 10000; !near.get("x").equals("2");)
                check(Sockets.now() < end, "an old copy stays");
            near.set("x", "3");
            same("3", near.get("x"));
            near.clear();
            same(null, near.get("x"));
        }
    }

    private void large() {
        try (Grid grid = connect("")) {
            GridMap<String, byte[]> large = grid.map("java large");
            Map<String, byte[]> values = new LinkedHashMap<>();
            for (byte number = 0; number < 6; number++) {
                byte[] value = new byte[1 << 20];
                Arrays.fill(value, number);
                values.put("key " + number, value);
            }
            values.put("largest", new byte[20 << 20]);
            large.putAll(values);
            Map<String, byte[]> found = large.getAll(values.keySet());
            values.forEach((key, value) -> check(Arrays.equals(value, found.get(key)), key));
            fails(ZgridException.Refused.class, () -> large.put("x", new byte[100 << 20]));
            large.clear();
        }
    }

    private static boolean isRunning(String name) {
        return Thread.getAllStackTraces().keySet().stream().anyMatch(one -> one.getName().equals(name));
    }

    private void closing() throws Exception {
        Grid grid = connect("");
        GridLock lock = grid.lock("java closing");
        Grid other = connect("");
        GridMap<String, byte[]> entries = other.map("x");
        FutureTask<Object> waits = new FutureTask<>(
            () -> fails(ZgridException.Closed.class, () -> other.lock("java closing")));
        Thread thread = new Thread(waits);
        thread.start();
        while (thread.getState() != Thread.State.WAITING) Thread.onSpinWait();
        other.close();
        waits.get(10, TimeUnit.SECONDS);
        fails(ZgridException.Closed.class, () -> entries.get("x"));
        lock.close();
        grid.close();
        grid.close();
        check(!isRunning("zgrid"), "a thread is left");
    }

    private void interrupted() throws Exception {
        try (Grid grid = connect(""); Grid other = connect("")) {
            GridLock lock = grid.lock("java interrupted");
            other.lock("java warm").close();
            FutureTask<Boolean> waits = new FutureTask<>(() -> {
                int status = fails(ZgridException.class, () -> other.lock("java interrupted")).status;
                check(status == Status.MAYBE || status == Status.TIMEOUT, "status " + status); // Sent already, or not
                return Thread.interrupted();
            });
            Thread thread = new Thread(waits);
            thread.start();
            while (thread.getState() != Thread.State.WAITING) Thread.onSpinWait();
            thread.interrupt();
            same(true, waits.get(10, TimeUnit.SECONDS));
            lock.close();
            grid.lock("java interrupted", LEASE, Duration.ofSeconds(10)).close(); // Nobody else keeps it
        }
    }

    private static String refusal(int port) {
        String url = "127.0.0.1:" + port + "?timeout=0.3";
        return fails(ZgridException.Unavailable.class, () -> Grid.connect(url)).getMessage();
    }

    private void badServers() throws IOException {
        try (ServerSocket server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            Thread answers = new Thread(() -> {
                for (;;) {
                    try (Socket socket = server.accept()) {
                        socket.getOutputStream().write(Wire.latin("-ERR unknown command\r\n"));
                        socket.shutdownOutput();
                        socket.getInputStream().readAllBytes();
                    } catch (IOException end) {
                        if (server.isClosed()) return;
                    }
                }
            });
            answers.start();
            String said = refusal(server.getLocalPort());
            check(said.contains("zgrid server"), said);
        }
        try (Socket silent = new Socket()) { // It has a port of its own, and does not listen
            silent.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
            String said = refusal(silent.getLocalPort());
            check(said.contains("refused"), said);
        }
        fails(IllegalArgumentException.class, () -> Grid.connect("127.0.0.1?timeout=0"));
        String said = fails(IllegalArgumentException.class, () -> Grid.connect("redis://127.0.0.1/")).getMessage();
        check(said.contains("must begin with zgrid://"), said);
    }
}
