//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import zgrid.Request.Kind;

/** The state machine does what clients/cases.json says, without a server. Usage: CasesTest [FILE] */
public final class CasesTest {
    static final byte[] READY = Wire.latin(
        Wire.latin(new Wire.Frames("DEALER", Safety.NONE).begin(), 0, 64) + "\4\6\5READY");

    private static final String SECRET = "5e".repeat(32);

    private int passed;
    private int failed;

    public static void main(String[] arguments) throws IOException {
        CasesTest test = new CasesTest();
        test.run(Path.of(arguments.length > 0 ? arguments[0] : "../cases.json"));
        System.out.printf("cases: %d passed, %d failed%n", test.passed, test.failed);
        System.exit(test.failed > 0 ? 1 : 0);
    }

    static void check(boolean condition, String text) {
        if (!condition) throw new AssertionError(text);
    }

    static void same(Object wanted, Object found, String what) {
        check(Objects.equals(wanted, found), what + ": wanted " + Json.write(wanted) + ", found " + Json.write(found));
    }

    private void each(List<?> some, java.util.function.Consumer<Object> test) {
        for (Object one : some) {
            try {
                test.accept(one);
                passed++;
            } catch (RuntimeException | AssertionError fault) {
                failed++;
                System.out.println("FAILED: " + fault);
                if (System.getenv("VERBOSE") != null) fault.printStackTrace(System.out);
            }
        }
    }

    static List<?> list(Object value) {
        return value == null ? List.of() : (List<?>) value;
    }

    private void run(Path file) throws IOException {
        Map<?, ?> cases = (Map<?, ?>) Json.parse(Files.readString(file));
        each(list(cases.get("slots")), one -> same(list(one).get(1),
            (long) Wire.slotOf(HexFormat.of().parseHex((String) list(one).get(0))), "slot of " + list(one).get(0)));
        each(list(cases.get("urls")), one -> url(list(one)));
        each(List.of(1), one -> near());
        each(List.of(1), one -> givenUp());
        each(List.of(1), one -> departedMembers());
        each(List.of(Wire.REFUSED, "the server belongs to ", "the TLS handshake failed: ", Cause.shortage("").text()),
            one -> peerTextDecidesNothing((String) one));
        each(List.of(1), one -> kindsDecide());
        each(List.of("RSA", "EC"), one -> traditionalKey((String) one));
        Path directory = Files.createTempDirectory("zgrid");
        Path key = Files.writeString(directory.resolve("app.key"),
            "\uFEFFuser app\r\nsecret " + SECRET + "\r\nserver 00\r\nendpoints tcp://k:1\r\n");
        each(List.of(1), one -> keyFile(key.toString()));
        Files.delete(key);
        Files.delete(directory);
        each(list(cases.get("streams")), one -> stream((Map<?, ?>) one));
        for (String prefix : List.of("", "feature_"))
            each((List<?>) cases.get(prefix + "errors"), one -> error(list(one)));
        for (String prefix : List.of("", "feature_", "queue_"))
            each((List<?>) cases.get(prefix + "scenarios"),
                one -> play((Map<?, ?>) one, list(cases.get("scenarios")), false));
        List<?> pipelines = list(cases.get("pipeline_scenarios"));
        each(pipelines, one -> play((Map<?, ?>) one, pipelines, true));
        for (String prefix : List.of("", "collection_"))
            each((List<?>) cases.get(prefix + "cursors"), one -> FeatureCases.cursor((Map<?, ?>) one));
        for (String prefix : List.of("", "queue_"))
            each((List<?>) cases.get(prefix + "transactions"), one -> FeatureCases.transaction((Map<?, ?>) one));
    }

    private static void url(List<?> one) {
        Url found = null;
        try {
            found = Url.parse((String) one.get(0), Map.of());
        } catch (IllegalArgumentException fault) {
            check(one.get(1) == null && !fault.getMessage().contains("secret"), fault.getMessage());
        }
        if (found == null) return;
        same(one.get(1), found.endpoints(), "endpoints of " + one.get(0));
        same(one.get(2), found.options(), "options of " + one.get(0));
    }

    /** OpenSSL's traditional formats are the inside of PKCS #8. */
    private static void traditionalKey(String algorithm) {
        try {
            KeyPairGenerator generator = KeyPairGenerator.getInstance(algorithm);
            generator.initialize(algorithm.equals("RSA") ? 1024 : 256);
            KeyPair pair = generator.generateKeyPair();
            byte[] whole = pair.getPrivate().getEncoded();
            byte[] inner = Arrays.copyOfRange(whole, algorithm.equals("RSA") ? 26 : 28, whole.length);
            byte[] file = Wire.latin("-----BEGIN " + algorithm + " PRIVATE KEY-----\r\n"
                + Base64.getMimeEncoder().encodeToString(inner) + "\r\n-----END " + algorithm + " PRIVATE KEY-----");
            check(pair.getPrivate().equals(Pem.privateKey(file, pair.getPublic())), "another " + algorithm + " key");
        } catch (GeneralSecurityException fault) {
            throw new AssertionError(fault);
        }
    }

    private static void keyFile(String key) {
        Map.of("", "[tcp://k:1] app", "zgrid://a", "[tcp://a:3320] null", "zgrids://a", "[tcp://a:3320] app",
            "zgrids://ann:" + SECRET + "%zz@a", "[tcp://a:3320] ann", "a?key=" + key, "[tcp://a:3320] app"
        ).forEach((url, wanted) -> {
            Settings found = Settings.of(url, Map.of(), Map.of("ZGRID_KEY", key));
            same(wanted, found.endpoints() + " " + found.credentials().current().user(), url);
            check(!found.toString().contains(SECRET), "toString shows the secret");
        });
        try {
            Settings.of(null, new ConnectOptions().key(Path.of(SECRET)).overrides, Map.of());
            check(false, "a missing key file is accepted");
        } catch (IllegalArgumentException fault) {
            check(!fault.getMessage().contains(SECRET) && fault.getCause() == null, fault.getMessage());
        }
    }

    private static Kind kind(String op) {
        return switch (op) {
            case "LOCK" -> Kind.WAITS;
            case "PUBLISH", "DESTROY" -> Kind.UNGUARDED;
            case "GET", "PING", "SIZE", "QUERY", "JOBS", "RENEW" -> Kind.READ;
            default -> Kind.WRITE;
        };
    }

    private static void error(List<?> one) {
        Request request = new Request(kind((String) one.get(0)), -1, one.get(0), "m");
        request.status = ((Long) one.get(1)).intValue();
        same(one.get(2), Call.failure(request).getClass().getSimpleName(), "error of " + one);
    }

    /** Copies have a limit of bytes, too. */
    private static void near() {
        Near copies = new Near();
        copies.use();
        for (byte number = 0; number < 100; number++) {
            byte[] key = {number};
            Request reply = new Request(Kind.READ, 0, "GET", "m", key);
            reply.stamp = copies.stamp(key);
            reply.value = new byte[1 << 20];
            reply.status = Status.OK;
            reply.link = new Link("tcp://a:1");
            reply.link.tells = true;
            copies.done(reply);
        }
        check(copies.values().size() == 64, copies.values().size() + " copies");
    }

    /** A thread may give up a request before another one hands it over. */
    private static void givenUp() {
        Machine machine = new Machine(List.of("tcp://a:1"), 5000, Credentials.NONE);
        Request request = new Request(Kind.WRITE, 0, "PUT", "m", new byte[] {1}, new byte[0]);
        machine.abandon(request, 0);
        machine.ask(request, 0);
        check(machine.open.isEmpty(), "it would be sent");
    }

    private static void stream(Map<?, ?> one) {
        HexFormat hex = HexFormat.of();
        List<?> user = one.get("user") == null ? null : list(one.get("user"));
        Wire.Frames frames = new Wire.Frames("DEALER",
            user == null ? Safety.NONE : new Safety((String) user.get(0), (String) user.get(1), null));
        List<Object> found = new ArrayList<>();
        StringBuilder answer = new StringBuilder(user == null ? "" : hex.formatHex(frames.begin()));
        try {
            for (Object piece : list(one.get("in"))) {
                for (List<byte[]> parts : frames.feed(hex.parseHex((String) piece)))
                    found.add(parts.stream().map(hex::formatHex).toList());
                answer.append(hex.formatHex(frames.answer()));
            }
        } catch (Wire.Broken fault) {
            found = null;
        }
        same(one.get("messages"), found, "messages of \"" + one.get("name") + "\"");
        same(one.get("out") == null ? "" : one.get("out"), answer.toString(), "answer to \"" + one.get("name") + "\"");
    }

    private static void departedMembers() {
        Machine machine = new Machine(List.of("tcp://a:3320"), 5000, Credentials.NONE);
        Subscription<String> subscription = new Subscription<>(null, List::of, null, null, "news");
        Subscriber subscriber = new Subscriber(subscription, Set.of("cnews"), List::of, null, null);
        for (int member = 0; member < 1500; member++) {
            machine.closed(machine.link("tcp://m" + member + ":3320"), new Cause("refused"), 0);
            machine.trim();
            byte[] message = Pack.record("news", 1L, "");
            Pack.setId(message, member);
            byte[] body = ByteBuffer.allocate(3 + message.length).put(Wire.SIGNATURE).put(message).array();
            subscriber.take(Wire.latin("cnews"), body);
        }
        same(0, machine.links.size() + machine.search.causes.size(), "endpoints that are remembered");
        same(1L, subscription.lost(), "times that the publishers were forgotten");
    }

    /** A server that ends an open connection can send any text, including the client's own messages. */
    private static void peerTextDecidesNothing(String text) {
        Machine machine = new Machine(List.of("tcp://a:3320"), 5000, Credentials.NONE);
        Link link = machine.link("tcp://a:3320");
        link.frames = new Wire.Frames("DEALER", Safety.NONE);
        machine.receive(link, READY, 0);
        machine.receive(link, Wire.latin("\4" + (char) (7 + text.length()) + "\5ERROR" + (char) text.length() + text), 0);
        check(!machine.search.denied() && machine.search.failure().text().contains(text), "the cause of " + text);
        classified(machine, Status.UNAVAILABLE, Retries.Failure.OUTAGE);
    }

    private static void kindsDecide() {
        Machine machine = new Machine(List.of("tcp://a:3320", "tcp://b:3320"), 5000, Credentials.NONE);
        machine.closed(machine.link("tcp://a:3320"), new Cause("any wording", Cause.Kind.OBSTACLE), 0);
        classified(machine, Status.UNAVAILABLE, Retries.Failure.OBSTACLE);
        machine.closed(machine.link("tcp://b:3320"), new Cause("any wording", Cause.Kind.LOGIN_REFUSED), 0);
        classified(machine, Status.DENIED, Retries.Failure.REJECTION);
        machine.closed(machine.link("tcp://a:3320"), new Cause("any wording", Cause.Kind.WRONG_CLUSTER), 0);
        classified(machine, Status.CLUSTER_MISMATCH, Retries.Failure.OBSTACLE);
    }

    private static void classified(Machine machine, int status, Retries.Failure failure) {
        ZgridException fault = new Retries(null, null).whyUnrenewed("LEASE", machine.search.failure());
        same(status + " " + failure, fault.status + " " + Retries.classify(fault), fault.getMessage());
    }

    /** Each scenario also runs with a clock and request IDs that start just below 2^31 and 2^32. */
    private static void play(Map<?, ?> scenario, List<?> all, boolean pipelines) {
        for (long start : new long[] {0, (1L << 31) - 7, (1L << 32) - 7}) play(scenario, all, start, pipelines);
    }

    private static void play(Map<?, ?> scenario, List<?> all, long start, boolean pipelines) {
        List<Object> steps = new ArrayList<>();
        for (Object one : all) {
            Map<?, ?> other = (Map<?, ?>) one;
            if (other.get("name").equals(scenario.get("after"))) steps.addAll(list(other.get("steps")));
        }
        steps.addAll(list(scenario.get("steps")));
        Player player = new Player();
        player.now = start;
        player.pipelines = pipelines;
        for (int at = 0; at < steps.size(); at++) {
            try {
                player.step((Map<?, ?>) steps.get(at));
            } catch (RuntimeException | AssertionError fault) {
                throw new AssertionError("step " + (at + 1) + " of \"" + scenario.get("name") + "\": "
                    + Json.write(steps.get(at)) + "\n  " + fault.getMessage(), fault);
            }
        }
    }

    /** As JSON has it. */
    static Object plain(Object value) {
        if (value instanceof byte[] data)
            return data.length > 1000 ? Map.of("bytes", (long) data.length) : new String(data, StandardCharsets.UTF_8);
        if (value instanceof Object[] values) return Arrays.stream(values).map(CasesTest::plain).toList();
        if (!(value instanceof Map<?, ?> pairs)) return value;
        Map<Object, Object> found = new LinkedHashMap<>();
        pairs.forEach((name, one) -> found.put(name, plain(one)));
        return found;
    }

    /** As a server or a program has it. */
    static Object real(Object value) {
        if (value instanceof String text && text.startsWith("session-")) return Wire.latin(text);
        if (value instanceof List<?> values) return values.stream().map(CasesTest::real).toArray();
        if (!(value instanceof Map<?, ?> pairs)) return value;
        if (pairs.get("bytes") instanceof Long size) return new byte[size.intValue()];
        if (pairs.get("owners") instanceof List<?> indexes) {
            byte[] data = new byte[2 * indexes.size()];
            ByteBuffer buffer = ByteBuffer.wrap(data);
            for (Object index : indexes) buffer.putShort(((Long) index).shortValue());
            return data;
        }
        Map<Object, Object> found = new LinkedHashMap<>();
        pairs.forEach((name, one) -> found.put(name, real(one)));
        return found;
    }

    /** A client without sockets, and its time. */
    private static final class Player {
        private long now;
        private boolean pipelines;
        private Machine machine;
        private List<String> servers = List.of("tcp://a:3320");
        private final Map<String, Object> ids = new LinkedHashMap<>();
        private final Map<Request, String> requests = new LinkedHashMap<>();
        private final Map<String, List<Object>> did = new LinkedHashMap<>();
        private final Near near = new Near();
        private final List<String> askedForProgress = new ArrayList<>();

        private void did(String what, Object one) {
            did.computeIfAbsent(what, name -> new ArrayList<>()).add(one);
        }

        private static <T> List<T> taken(List<T> some) {
            List<T> found = List.copyOf(some);
            some.clear();
            return found;
        }

        /** What the client does without time passing. */
        private void pump() {
            for (;;) {
                machine.flush(now);
                boolean idle = machine.closes.isEmpty() && machine.connects.isEmpty() && machine.sends.isEmpty()
                    && machine.finished.isEmpty();
                for (Link link : taken(machine.closes)) did("close", link.endpoint);
                for (Link link : taken(machine.connects)) {
                    did("connect", link.endpoint);
                    check(Arrays.equals(new Wire.Frames("DEALER", Safety.NONE).begin(), taken(link.out).get(0)), "the greeting");
                }
                for (Link link : taken(machine.sends)) for (byte[] data : taken(link.out)) take(link.endpoint, data);
                for (Request request : taken(machine.finished))
                    did("done", Arrays.asList(requests.get(request), (long) request.status, plain(request.value)));
                if (!idle) continue;
                if (machine.nextAt() > now) return;
                machine.tick(now);
            }
        }

        private void take(String endpoint, byte[] data) {
            if (Wire.latin(data, 0, data.length).contains("\4\17\4PING\0\0progress")) askedForProgress.add(endpoint);
            Wire.Frames frames = new Wire.Frames("DEALER", Safety.NONE);
            frames.greeted = frames.open = true;
            for (List<byte[]> parts : frames.feed(data)) {
                byte[] body = parts.get(0);
                check(Wire.isBody(body, 0), "the signature");
                List<Object> message = new ArrayList<>(List.of(endpoint));
                Pack.Reader reader = new Pack.Reader(body, 3, body.length);
                while (!reader.done()) message.add(plain(reader.next()));
                did("send", message);
            }
        }

        /** Binds variables. */
        private void match(Object wanted, Object found) {
            if (wanted instanceof String name && name.startsWith("$")) {
                same(ids.computeIfAbsent(name, none -> found), found, name);
            } else if (wanted instanceof List<?> values) {
                check(found instanceof List<?> others && others.size() == values.size(),
                    "wanted " + Json.write(wanted) + ", found " + Json.write(found));
                //  WITH comes last: its ack may name a record that follows
                for (boolean last : new boolean[] {false, true})
                    for (int at = 0; at < values.size(); at++)
                        if (last == isWith(values.get(at))) match(values.get(at), list(found).get(at));
            } else if (wanted instanceof Map<?, ?> pairs) {
                check(found instanceof Map<?, ?> others && others.keySet().equals(pairs.keySet()),
                    "wanted " + Json.write(wanted) + ", found " + Json.write(found));
                pairs.forEach((name, one) -> match(one, ((Map<?, ?>) found).get(name)));
            } else same(wanted, found, "value");
        }

        private static boolean isWith(Object record) {
            return record instanceof List<?> values && values.size() > 1 && "WITH".equals(values.get(1));
        }

        private void step(Map<?, ?> step) {
            if (step.get("servers") != null) {
                servers = list(step.get("servers")).stream().map(String.class::cast).toList();
                return;
            }
            if (machine == null) {
                machine = new Machine(servers, 5000, Credentials.NONE);
                machine.onInvalidate = near::invalidated;
                machine.onDone = near::done;
                machine.lastId += now;
                machine.hasRuns = pipelines;
                near.use();
            }
            if (step.get("ask") instanceof String name) ask(name, list(step.get("record")), (Long) step.get("timeout"));
            else if (step.get("cancel") != null) {
                for (Map.Entry<Request, String> one : requests.entrySet())
                    if (one.getValue().equals(step.get("cancel"))) machine.abandon(one.getKey(), now);
            } else if (step.get("open") != null) machine.receive(machine.links.get(step.get("open")), READY, now);
            else if (step.get("close") != null)
                machine.closed(machine.links.get(step.get("close")), new Cause("it ended"), now);
            else if (step.get("progress") instanceof String endpoint) {
                check(askedForProgress.contains(endpoint), "the request for progress reports");
                String context = step.get("relaying") != null ? "relaying" : "progress";
                machine.receive(machine.links.get(endpoint), Wire.latin("\4\15\4PONG" + context), now);
            } else if (step.get("reply") != null) reply(machine.links.get(step.get("reply")), list(step.get("records")),
                step.get("half") != null);
            else if (step.get("wait") != null) pass((Long) step.get("wait"));
            else expect((Map<?, ?>) step.get("expect"));
        }

        private void ask(String name, List<?> given, Long timeout) {
            Object[] record = (Object[]) real(given);
            Kind kind = kind((String) record[0]);
            byte[] key = record.length < 3 || record[2] == null ? null : Wire.latin((String) record[2]);
            if (key != null) record[2] = key;
            int slot = key == null || record[0].equals("PUBLISH") ? -1 : Wire.slotOf(key);
            Request request = Request.within(timeout, kind, slot, record);
            if (record.length > 4 && record[4] instanceof Map<?, ?> options && options.containsKey("track"))
                request.stamp = near.stamp(key);
            requests.put(request, name);
            machine.ask(request, now);
        }

        private void reply(Link link, List<?> records, boolean half) {
            List<byte[]> parts = new ArrayList<>(List.of(Wire.SIGNATURE));
            for (Object one : records) {
                Object[] record = (Object[]) real(one);
                byte[] data = Pack.record(Arrays.copyOfRange(record, 1, record.length));
                Pack.setId(data, (Long) ids.getOrDefault(record[0], record[0]));
                parts.add(data);
            }
            byte[] data = Wire.frame(parts);
            machine.receive(link, half ? Arrays.copyOf(data, data.length / 2) : data, now);
        }

        private void pass(long milliseconds) {
            long end = now + milliseconds;
            for (pump(); machine.nextAt() <= end; pump()) {
                now = Math.max(now, machine.nextAt());
                machine.tick(now);
            }
            now = end;
        }

        private static List<?> sorted(Object some) {
            Comparator<Object> byEndpoint = Comparator.comparing(one ->
                (String) (one instanceof List<?> message ? message.get(0) : one));
            return list(some).stream().sorted(byEndpoint).toList();
        }

        private void expect(Map<?, ?> wanted) {
            pump();
            for (String what : List.of("connect", "close", "send", "done")) {
                if (what.equals("send") && "any".equals(wanted.get("sent"))) continue;
                if (what.equals("done")) match(list(wanted.get(what)), list(did.get(what)));
                else match(sorted(wanted.get(what)), sorted(did.get(what)));
            }
            if (wanted.get("state") != null)
                same(wanted.get("state"), machine.isConnected() ? "connected" : "disconnected", "state");
            if (wanted.get("copies") != null) same(wanted.get("copies"), plain(near.values()), "copies");
            did.clear();
        }
    }
}
