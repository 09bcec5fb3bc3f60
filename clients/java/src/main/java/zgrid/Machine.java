//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import zgrid.Request.Kind;
import zgrid.Request.State;

/**
 * The state machine of a client, without sockets and clocks. doc/reference/protocol.md, section 14, has its rules, and
 * clients/cases.json has its test cases.
 *
 * <p>The front end hands over requests (ask), bytes (receive), lost connections (closed) and the time in milliseconds
 * (tick). After each of these it opens the links in `connects`, closes those in `closes`, sends `out` of those in
 * `sends`, and tells the requests in `finished`.
 *
 * <p>Requests of one slot wait together for another attempt, so that none overtakes an earlier one for its key.
 */
final class Machine {
    static final long NEVER = Long.MAX_VALUE / 4;
    static final int SILENCE = 500; // Without a reply for so long, a request is lost; then 2, 4, 8 times
    static final int LEARN_ISOLATED = 1000; // While the router has no quorum
    static final int CONNECT_MIN = 5000; // A connection attempt gets the timeout, but at least this long
    private static final int TRANSFER_MAX = 120_000; // The longest time for which a transfer keeps a CHANGES open
    private static final int LEARN_PAUSE = 100; // Between two questions for routes
    private static final int LEARN_AGAIN = 10000; // While in use
    //  While a LOCK waits, because its silence does not show whether the router is alive
    private static final int LEARN_WAITING = 1500;
    private static final int SHUN = 2000; // An owner that was silent is avoided for so long
    private static final int BATCH = 256; // Requests in a message: more gain nothing
    static final int BODY = 1 << 20; // Bytes in a message, unless a single request is larger
    private static final int CHARGE = 128; // Bytes of a WITH record, and of the options that Runs adds

    /** Requests of a slot that wait for another attempt. */
    private static final class Lane {
        long due;
        final List<Request> requests = new ArrayList<>();
    }

    final Map<String, Link> links = new LinkedHashMap<>();
    final Map<Long, Request> open = new LinkedHashMap<>(); // In the order of their ids
    final Map<Long, Request> locks = new TreeMap<>(); // Those that wait for a lock
    final Map<Long, Request> polls = new LinkedHashMap<>(); // CHANGES and WAIT, which must not hold back any ack
    final List<Request> finishing = new ArrayList<>(); // An OutOfMemoryError may leave these in no other list
    List<Link> busy = new ArrayList<>();
    List<Link> connects = new ArrayList<>();
    List<Link> closes = new ArrayList<>();
    List<Link> sends = new ArrayList<>();
    List<Request> finished = new ArrayList<>();
    Consumer<Object[]> onInvalidate = what -> { }; // A map and keys of it; null: everything
    Consumer<Request> onDone = request -> { }; // Before anybody is told
    Runnable onConnect = () -> { }; // It has found a router after it had none, or has adopted another cluster
    Link router;
    long epoch;
    long now; // As the front end said last
    long refusedFrom = NEVER; // Since when the router only refuses
    long refusedFor = 1000;

    final long timeout;
    private boolean isolated; // The router has no quorum
    final Credentials credentials;
    final Search search;
    final ClusterName clusterName;
    private final Map<Long, Request> questions = new LinkedHashMap<>(); // The client's own
    private final Map<Integer, Lane> later = new HashMap<>(); // By Request.lane
    private final Parking parking = new Parking();
    private final KeyOrder order = new KeyOrder(this::takeTurn);
    private final int[] inFlight = new int[1 << 14]; // Requests by slot, except those that the server parks
    private boolean closing;
    boolean hasRuns = true; // Requests carry the option "after". The scenarios that all clients share turn this off
    private Link[] owners = {}; // By partition
    private int older; // Tables in a row that were older than this one
    private Long clockOffset; // The cluster's time minus `now`, or null if it has no AP maps
    private Session session;
    private Session lockSession; // LOCK waits, and would hold back the ack of the others
    private final Losers losers = new Losers(loser -> finish(loser, Status.MISMATCH));
    private long era = -1;
    private long lockEra = -1;
    private long window = 1;
    private long batch = 1;
    private long windowBytes = 1 << 16;
    private long frameMax = 1 << 16;
    long lastId = 1; // 1 is the id of WITH
    private long laterAt = NEVER;
    long lookAt = NEVER;
    private long learnAt = NEVER;
    private long learnedAt = -NEVER;
    private long askedAt = NEVER; // When the router was asked for routes, until it answers

    Machine(List<String> endpoints, long timeout, Credentials credentials) {
        this(endpoints, timeout, credentials, new ClusterName());
    }

    private Machine(List<String> endpoints, long timeout, Credentials credentials, ClusterName clusterName) {
        this.credentials = credentials;
        this.timeout = timeout;
        this.clusterName = clusterName;
        search = new Search(this, endpoints);
    }

    /** A machine for the same cluster, without connections, sessions or requests. Any thread may call this. */
    Machine sibling() {
        Machine other = new Machine(search.configured, timeout, credentials, clusterName);
        other.search.inherit(search);
        other.onInvalidate = onInvalidate;
        other.onDone = onDone;
        other.onConnect = onConnect;
        return other;
    }

    //  ------------------------------------------------------------------------------------------------
    //  What the front end calls

    /** Takes a new request. flush sends it. */
    void ask(Request request, long at) {
        now = at;
        if (request.state == State.DONE) return; // It was given up before it came here
        if (closing && !request.upkeep) {
            finish(request, Status.CLOSED);
            return;
        }
        request.askedAt = now;
        request.deadline = Math.min(request.notAfter,
            now + (request.timeout > 0 ? request.timeout : timeout) + request.patience());
        lookAt = Math.min(lookAt, request.deadline);
        boolean admitted = order.admit(request, open.values());
        number(request);
        request.sequence = request.id;
        if (admitted) place(request);
        else request.state = State.HELD;
        if (now - learnedAt > LEARN_AGAIN && router != null) learnSoon();
    }

    /** Nobody waits for it any more. What was not sent never is. */
    void abandon(Request request, long at) {
        now = at;
        if (request.state == State.DONE) return;
        if ("TAKE".equals(request.record[0]) && (request.state == State.FLYING || request.doubt)) forsakeTake(request);
        else giveUp(request);
    }

    /** Refuses new requests, and ends the waits for locks, jobs and changes. Other requests continue. */
    void beginClose(long at) {
        now = at;
        closing = true;
        List<Request> waiting = new ArrayList<>(polls.values());
        waiting.addAll(locks.values());
        for (Request request : open.values())
            if ("TAKE".equals(request.record[0]) && request.state != State.FLYING && !request.doubt)
                waiting.add(request);
        for (Request request : waiting) {
            if (request.forsaken) continue;
            giveUp(request);
            request.status = Status.CLOSED;
        }
    }

    /** Tells the router that the sessions have ended. Nothing waits for a reply, because they expire anyway. */
    void endSessions() {
        //  BYE could overtake and cancel an unanswered write, such as the release of a lock
        if (router == null || router.state != Link.State.OPEN || !open.isEmpty() || !locks.isEmpty()) return;
        List<byte[]> records = new ArrayList<>();
        if (session != null) records.addAll(session.byeRecords());
        if (lockSession != null) records.addAll(lockSession.byeRecords());
        session = lockSession = null;
        for (byte[] record : records) Pack.setId(record, ++lastId);
        int count = (int) Math.min(records.size(), window);
        int step = (int) Math.max(1, batch);
        for (int at = 0; at < count; at += step) {
            List<byte[]> parts = new ArrayList<>(records.subList(at, Math.min(count, at + step)));
            parts.add(0, Wire.SIGNATURE);
            router.out.add(Wire.frame(parts));
        }
        sends.add(router);
    }

    /** Puts what was asked since the last time into messages. */
    void flush(long at) {
        now = at;
        if (busy.isEmpty()) return;
        List<Link> some = busy;
        busy = new ArrayList<>();
        for (Link link : some) {
            link.dirty = false;
            if (link.state == Link.State.OPEN) write(link);
            else if (link.state == Link.State.IDLE && !link.queue.isEmpty()) {
                link.state = Link.State.CONNECTING;
                link.since = now;
                link.frames = new Wire.Frames("DEALER", credentials.current());
                link.out = new ArrayList<>(List.of(link.frames.begin()));
                link.unverified = clusterName.isKnown();
                if (link.unverified && link.queue.get(0).then == null) question(link, (from, reply) -> { }, "HELLO");
                connects.add(link);
                lookAt = Math.min(lookAt, now + SILENCE);
            }
        }
    }

    void receive(Link link, byte[] data, long at) {
        now = link.heardAt = at;
        Wire.Frames frames = link.frames;
        try {
            if (data.length > 4 && data[0] == 0 && (data[1] & 0xff) == data.length - 2 && frames.clean()) {
                if (Wire.isBody(data, 2)) replies(link, data, 5); // One short message: the usual case
            } else {
                List<List<byte[]>> messages = frames.feed(data);
                link.noteProgress(frames.takeProgress(), frames.takeRelayReport(), now);
                if (link.state == Link.State.CONNECTING && frames.open) frames.askForProgress();
                byte[] answer = frames.answer();
                if (answer.length > 0) {
                    link.out.add(answer);
                    sends.add(link);
                }
                if (link.state == Link.State.CONNECTING && frames.open) {
                    link.state = Link.State.OPEN;
                    link.since = now;
                    link.shuns = 0;
                    stir(link);
                }
                for (List<byte[]> message : messages) {
                    byte[] body = message.get(message.size() - 1);
                    if (Wire.isBody(body, 0)) replies(link, body, 3);
                }
            }
        } catch (RuntimeException fault) {
            if (!frames.open) credentials.handshakeFailed();
            closes.add(link);
            drop(link, fault instanceof Wire.Broken ? Cause.of(fault) : new Cause("malformed reply: " + fault));
            return;
        }
        if (!link.queue.isEmpty()) stir(link);
    }

    /** The connection has ended, or could not be made. */
    void closed(Link link, Cause why, long at) {
        now = at;
        drop(link, why);
    }

    /** Does what is due. */
    void tick(long at) {
        now = at;
        if (Math.min(lookAt, routerSilentAt()) <= now) look(); // It may find congestion that explains the silence
        if (learnAt <= now) learn();
        if (routerSilentAt() <= now) {
            askedAt = NEVER;
            search.begin(true);
        }
        search.tick();
        if (laterAt <= now) release();
    }

    /** Whether a public endpoint is usable. A silent one counts until a search has found no other. */
    boolean isConnected() {
        return router != null && !isolated && !search.hasFoundNobody();
    }

    private long routerSilentAt() {
        return router == null || askedAt == NEVER ? NEVER : router.probesOverdueAt(askedAt, links.values());
    }

    /** When tick has something to do next. */
    long nextAt() {
        return Math.min(Math.min(Math.min(lookAt, laterAt), Math.min(learnAt, routerSilentAt())), search.due);
    }

    //  ------------------------------------------------------------------------------------------------
    //  Sending

    private Map<Long, Request> known(Request request) {
        return request.kind == Kind.WAITS ? locks : request.poll ? polls : open;
    }

    private void number(Request request) {
        request.id = ++lastId;
        Pack.setId(request.data, request.id);
        known(request).put(request.id, request);
    }

    private Link target(Request request) {
        if (owners.length > 0 && request.slot >= 0 && request.moves <= 3) {
            Link link = owners[request.slot * owners.length >> 14];
            if (link != null && link.shunnedUntil == 0) return link;
        }
        return router;
    }

    /** It has something to send. */
    private void stir(Link link) {
        if (link.dirty) return;
        link.dirty = true;
        busy.add(link);
    }

    /** Sends a request that was held, together with the commits behind it if they can be combined. */
    private void takeTurn(Request request, Request previous) {
        if (request.batch != null || losers.absorb(request, previous, lastId)) return;
        Request next = CommitBatch.startingWith(request, order);
        if (next != request) number(next);
        place(next);
    }

    /** Queues it, or lets it wait behind others of its slot. */
    private void place(Request request) {
        if (!later.isEmpty() && later.containsKey(request.lane())) {
            postpone(request, 0);
            return;
        }
        if ((request.kind == Kind.WRITE || request.kind == Kind.WAITS) && request.guard == null) {
            request.guard = request.kind == Kind.WRITE ? session : lockSession;
            if (request.guard == null) {
                postpone(request, NEVER);
                if (router != null) learnSoon();
                else search.begin(true);
                return;
            }
            request.guard.addWrite(request.slot);
        }
        Link link = target(request);
        if (link == null) {
            postpone(request, NEVER);
            search.begin(true);
            return;
        }
        request.state = State.QUEUED;
        request.link = link;
        link.queue.add(request);
        stir(link);
    }

    /** As many messages as the window has room for. */
    private void write(Link link) {
        int at = 0;
        for (int before = -1; at < link.queue.size() && at != before;) {
            before = at;
            at = writeSome(link, at);
        }
        link.queue.subList(0, at).clear();
        if (link.out.isEmpty()) return;
        sends.add(link);
        lookAt = Math.min(lookAt, now + SILENCE);
    }

    /** A message of what fits, from this place on. Returns the place behind it. */
    private int writeSome(Link link, int first) {
        List<byte[]> parts = new ArrayList<>();
        parts.add(Wire.SIGNATURE);
        Session guard = null;
        boolean waits = false;
        boolean unordered = false;
        long size = 0;
        int at = first;
        for (; at < link.queue.size() && at - first < batch && !waits; at++) {
            Request request = link.queue.get(at);
            if (request.state != State.QUEUED || request.link != link) continue; // It was given up
            if (link.unverified && request.then == null) break;
            if (request.lane() >= 0
                && (!later.isEmpty() && later.containsKey(request.slot) || link.runs.blocks(request))) {
                postpone(request, 0); // An earlier request was refused while this one waited, or has another session
                continue;
            }
            long cost = request.data.length + CHARGE;
            if (cost > frameMax) {
                request.cause = new Cause("the request is too large");
                finish(request, Status.TOOBIG);
                continue;
            }
            if (link.flying > 0 && (link.flying >= window || link.bytes + cost > windowBytes)) break;
            boolean another = guard != null && request.guard != null && !request.guard.is(guard);
            //  A router may reply to a message as a whole, so an unordered request must not share one with others.
            another |= request.unordered != unordered;
            if (parts.size() > 1 && (another || size + cost > BODY || request.parks())) break;
            if (!parking.admit(request)) continue;
            unordered = request.unordered;
            waits = request.parks();
            if (guard == null) guard = request.guard;
            boolean inRun = hasRuns && request.lane() >= 0 && !waits;
            parts.add(Parking.encode(request, inRun ? link.runs.send(request, open) : request.data));
            request.state = State.FLYING;
            request.sentAt = now;
            if (waits) continue; // A LOCK, CHANGES or WAIT is alone: its reply may take a minute
            size += cost;
            if (request.lane() >= 0) inFlight[request.slot]++;
            link.flying++;
            link.bytes += cost;
        }
        if (parts.size() > 1) {
            if (guard != null) {
                long ack = (waits ? locks : open).keySet().iterator().next();
                parts.add(1, clockOffset == null ? guard.head(ack) : guard.datedHead(ack, now + clockOffset));
            }
            link.out.add(Wire.frame(parts));
        }
        return at;
    }

    //  ------------------------------------------------------------------------------------------------
    //  Replies

    private void replies(Link link, byte[] body, int start) {
        Pack.Reader reader = new Pack.Reader(body, start, body.length);
        while (!reader.done()) {
            Object[] reply = Arrays.copyOf((Object[]) reader.next(), 5); // Others may leave out the last ones
            long version = Pack.version(reply[3]);
            Map<?, ?> meta = (Map<?, ?>) reply[4];
            Request request = open.get(reply[0]);
            if (request == null) request = locks.get(reply[0]);
            if (request == null) request = polls.get(reply[0]);
            if (request == null) {
                other(link, (Long) reply[0], reply[1], reply[2], version, meta);
                continue;
            }
            int status = Math.toIntExact((Long) reply[1]);
            if (status < Status.MAYBE || status > Status.STALE_REQUEST) {
                if (link == router) heardRouter();
                finish(request, request.acceptReply(status, reply[2], version, meta));
            } else if (request.link == link && request.state == State.FLYING)
                refuse(link, request, status, meta == null ? Map.of() : meta);
        }
    }

    private void heardRouter() {
        refusedFrom = NEVER;
        refusedFor = 1000;
    }

    private void finish(Request request, int status) {
        finishing.add(request);
        complete(request, status);
        finishing.remove(finishing.size() - 1);
    }

    void complete(Request request, int status) {
        land(request);
        request.state = State.DONE;
        known(request).remove(request.id);
        request.status = status;
        if (request.progress != null) request.progress.note(status, now);
        onDone.accept(request);
        if (request.members != null) {
            finishBatch(request);
            return;
        }
        //  A commit that is given up keeps its place while its batch may still be retried.
        if (request.batch == null) order.remove(request);
        if (!request.forsaken) finished.add(request);
        else if (status == Status.OK) ask(request.undo().asUpkeep(), now);
        losers.answer();
    }

    /** Answers the members of a batch, or sends them again if it was not executed. */
    private void finishBatch(Request combined) {
        //  Other errors do not rule out that an unanswered attempt commits, so the members could run twice.
        if (combined.doubt && !Set.of(Status.OK, Status.MISMATCH, Status.FENCED, Status.NOTFOUND)
            .contains(combined.status)) combined.status = Status.MAYBE;
        boolean answered = combined.status == Status.OK || combined.status == Status.MAYBE;
        for (Request member : combined.members) {
            if (answered && member.state != State.DONE) {
                member.cause = combined.cause;
                finish(member, combined.status);
            }
            member.batch = null;
        }
        Request first = combined.members.get(0);
        if (first.state == State.HELD) place(first);
        for (Request member : combined.members) if (member.state == State.DONE) order.remove(member);
    }

    /** An answer to the client's own question, a push, or a late reply. */
    private void other(Link link, long number, Object status, Object value, long version, Map<?, ?> meta) {
        if (number != 0) {
            Request question = questions.remove(number);
            if (question == null) return;
            land(question);
            question.status = Math.toIntExact((Long) status);
            question.value = value;
            question.meta = meta;
            if (question.status == Status.OK && "HELLO".equals(question.record[0])) {
                clusterName.check((Map<?, ?>) value);
                link.unverified = false;
            }
            question.then.accept(link, question);
        } else if ("VIEW".equals(status) && version > epoch) learnSoon();
        else if ("INVALIDATE".equals(status)) {
            boolean missed = version != link.pushes + 1;
            link.pushes = version;
            onInvalidate.accept(missed ? null : (Object[]) value);
        }
    }

    /** Nothing has happened, or nobody knows: another attempt, unless there cannot be one. */
    private void refuse(Link link, Request request, int status, Map<?, ?> meta) {
        boolean wasParked = request.followers != null;
        land(request);
        request.cause = meta.get("error") instanceof String text ? new Cause(text) : Cause.NONE;
        request.refused = status;
        if (status == Status.SESSION_EXPIRED || status == Status.STALE_REQUEST) {
            if (request.doubt) finish(request, Status.MAYBE);
            else expired(request);
            return;
        }
        if (status == Status.MAYBE) {
            if (request.kind == Kind.UNGUARDED) {
                finish(request, status);
                return;
            }
            request.doubt = request.kind != Kind.READ;
        }
        if (link == router && status != Status.BUSY) search.refused();
        long pause = meta.get("retry") instanceof Long retry ? retry : 0;
        if (status == Status.MOVED) pause = moved(request, meta);
        else if (status == Status.UNAVAILABLE || status == Status.MAYBE || status == Status.TIMEOUT) {
            learnSoon();
            pause = Math.min(8L << Math.min(request.refusals, 8), 200);
        } else if (meta.containsKey("park") && link != router && Parking.accept(request, now)) {
            //  An endpoint that ignores the option must not cause a busy loop.
            pause = wasParked ? request.sentAt + pause - now : 0;
        } else if (pause == 0) pause = Math.min(1L << Math.min(request.refusals, 8), 50);
        request.refusals++;
        postpone(request, now + pause);
    }

    private long moved(Request request, Map<?, ?> meta) {
        learnSoon();
        if (++request.moves > 3) return Math.min(1L << Math.min(request.moves - 3, 8), 50);
        Link owner = link(meta.get("owner") instanceof String end ? end : "");
        if (owner != null && owners.length > 0 && request.slot >= 0
            && meta.get("epoch") instanceof Long at && at >= epoch)
            owners[request.slot * owners.length >> 14] = owner;
        return 0;
    }

    /** Its session is too old, and it was not executed: it becomes a new request under a new session. */
    private void expired(Request request) {
        if (request.kind == Kind.WAITS) {
            if (lockSession != null && lockSession.is(request.guard)) {
                lockSession = null;
                lockEra = -1;
            }
        } else if (session != null && session.is(request.guard)) {
            session = null;
            era = -1;
        }
        request.guard = null;
        request.renew = true;
        learnSoon();
        postpone(request, 0);
    }

    //  ------------------------------------------------------------------------------------------------
    //  Other attempts

    /** Everything that a link was to do is done by others. */
    private void drop(Link link, Cause why) {
        boolean wasOpen = link.state == Link.State.OPEN;
        List<Request> queued = link.queue;
        List<Request> flying = flyingAt(link);
        link.state = Link.State.IDLE;
        link.out = new ArrayList<>();
        link.queue = new ArrayList<>();
        link.pushes = 0;
        link.forgetTransfers();
        onInvalidate.accept(null);
        if (router == link) {
            router = null;
            askedAt = NEVER;
            search.begin(true);
        } else if (!queued.isEmpty() || !flying.isEmpty() || !wasOpen) shun(link);
        search.failed(link, why);
        //  Some may have found another way by now, or have been given up
        for (Request request : flying) if (request.state == State.FLYING && request.link == link) lost(request);
        for (Request request : queued) {
            if (request.then != null) questions.remove(request.id);
            else if (request.state == State.QUEUED && request.link == link) postpone(request, 0);
        }
        link.flying = 0;
        link.bytes = 0;
    }

    private List<Request> flyingAt(Link link) {
        List<Request> found = new ArrayList<>();
        for (Map<Long, Request> some : List.of(questions, open, locks, polls))
            for (Request request : some.values())
                if (request.link == link && request.state == State.FLYING) found.add(request);
        return found;
    }

    /** It is not in flight any more. */
    private void land(Request request) {
        if (request.state == State.FLYING && !request.parks() && request.link != null) {
            request.link.flying--;
            request.link.runs.land(request);
            request.link.bytes -= request.data.length + CHARGE;
            if (request.lane() >= 0 && --inFlight[request.slot] == 0 && !later.isEmpty()
                && later.containsKey(request.slot)) laterAt = Math.min(laterAt, later.get(request.slot).due);
        }
        request.state = State.LATER;
        if (request.followers != null) for (Request follower : parking.land(request)) postpone(follower, 0);
    }

    /** It is sent when this time has come, as are the others of its slot. */
    private void postpone(Request request, long due) {
        land(request);
        Lane lane = later.computeIfAbsent(request.lane(), slot -> new Lane());
        lane.requests.add(request);
        lane.due = Math.max(lane.due, due);
        laterAt = Math.min(laterAt, lane.due);
        request.link = null;
    }

    /** Queues those whose pause is over, in the order in which they were asked. */
    private void release() {
        List<Request> requests = new ArrayList<>();
        for (Link link : links.values()) link.queue.removeIf(queued -> joinLane(link, queued));
        laterAt = NEVER;
        later.entrySet().removeIf(entry -> {
            Lane lane = entry.getValue();
            if (entry.getKey() >= 0 && inFlight[entry.getKey()] > 0) return false; // Those may be refused too
            if (lane.due <= now) requests.addAll(lane.requests);
            else laterAt = Math.min(laterAt, lane.due);
            return lane.due <= now;
        });
        requests.sort((one, other) -> Long.compare(one.sequence, other.sequence));
        Parking.choose(requests);
        for (Request request : requests) {
            if (request.state != State.LATER) continue;
            if (request.renew) renew(request);
            place(request);
        }
    }

    /** Makes a queued request wait with the retries of its slot, and returns whether there are any. */
    private boolean joinLane(Link link, Request request) {
        if (request.lane() < 0 || !later.containsKey(request.slot)) return false;
        if (request.state == State.QUEUED && request.link == link) postpone(request, 0);
        return true;
    }

    private void renew(Request request) {
        known(request).remove(request.id);
        request.renew = false;
        request.losses = 0;
        number(request);
    }

    /** There will be no answer to this attempt. */
    private void lost(Request request) {
        land(request);
        request.losses++;
        if (request.then != null) questions.remove(request.id);
        else if (request.kind == Kind.UNGUARDED) finish(request, Status.MAYBE);
        else {
            request.doubt = request.kind != Kind.READ;
            postpone(request, 0);
        }
    }

    /** There is a router, or a session, again. */
    private void resume() {
        for (Lane lane : later.values()) if (lane.due == NEVER) lane.due = now;
        laterAt = later.isEmpty() ? NEVER : now;
    }

    /** Owners have changed. What is on its way to another one is sent again, so that nothing overtakes it. */
    private void reroute() {
        for (Link link : links.values()) {
            for (Request request : link.queue)
                if (request.then == null && request.state == State.QUEUED && request.link == link
                    && target(request) != link) postpone(request, 0);
            link.queue.removeIf(one -> one.then == null && (one.state != State.QUEUED || one.link != link));
        }
        List<Request> all = new ArrayList<>(open.values());
        all.addAll(polls.values());
        for (Request request : all)
            if (request.state == State.FLYING && request.kind != Kind.UNGUARDED && target(request) != request.link)
                lost(request);
    }

    /** The router serves its keys for a while. */
    private void shun(Link link) {
        link.shunnedUntil = now + ((long) SHUN << Math.min(link.shuns++, 5));
        lookAt = Math.min(lookAt, now + SILENCE);
        learnSoon();
        reroute();
    }

    //  ------------------------------------------------------------------------------------------------
    //  Silence and deadlines

    /** Looks for what is overdue. */
    private void look() {
        lookAt = NEVER;
        boolean denied = search.denied();
        Link.noteCongestion(links.values(), open.values());
        for (Link link : List.copyOf(links.values())) lookAtLink(link);
        List<Request> all = new ArrayList<>(open.values());
        for (var waiting : List.of(locks, polls)) all.addAll(waiting.values());
        for (Request request : all) {
            if (request.state == State.DONE) continue;
            long transferUntil = request.state == State.FLYING ? request.link.transferUntil : Long.MIN_VALUE;
            request.extendDeadline(Math.min(transferUntil, request.sentAt + TRANSFER_MAX), timeout);
            if (request.deadline <= now || denied) {
                giveUp(request);
                continue;
            }
            long due = Math.min(request.deadline, search.checkRenewal(request));
            if (request.state == State.FLYING) {
                long late = request.sentAt + ((long) SILENCE << Math.min(request.losses, 3));
                if (request.poll) late += request.patience();
                late = Math.max(late, transferUntil);
                if (late <= now) late = overdue(request);
                due = Math.min(due, late);
                if (request.kind == Kind.WAITS) due = Math.min(due, checkRouter());
            }
            lookAt = Math.min(lookAt, due);
        }
    }

    /** Returns when to do so again. */
    private long checkRouter() {
        if (learnedAt + LEARN_WAITING > now) return learnedAt + LEARN_WAITING;
        learnSoon();
        return now + LEARN_WAITING;
    }

    private void lookAtLink(Link link) {
        if (link.state == Link.State.CONNECTING || link.state == Link.State.OPEN && link.unverified)
            lookAtAttempt(link);
        if (link.shunnedUntil == 0) return;
        if (link.shunnedUntil <= now && router != null && router.isCarrying(flyingAt(router), now))
            link.shunnedUntil = now + SILENCE;
        if (link.shunnedUntil <= now) {
            link.shunnedUntil = 0;
            reroute();
        } else lookAt = Math.min(lookAt, link.shunnedUntil);
    }

    /** A slow connection attempt continues until the timeout. Requests do not wait for it, but go to the router. */
    private void lookAtAttempt(Link link) {
        long limit = link.since + Math.max(timeout, CONNECT_MIN);
        if (limit <= now) {
            closes.add(link);
            drop(link, new Cause("not responding"));
        } else if (link.since + SILENCE > now) lookAt = Math.min(lookAt, link.since + SILENCE);
        else {
            if (link.shunnedUntil == 0) shun(link);
            else if (link.shunnedUntil <= now) link.shunnedUntil = now + SILENCE;
            lookAt = Math.min(lookAt, limit);
        }
    }

    /** A reply is missing. Returns when to look again. */
    private long overdue(Request request) {
        Link link = request.link;
        if (request.kind == Kind.UNGUARDED) return NEVER;
        long until = link.starvedUntil(request.sentAt + (request.poll ? request.patience() : 0));
        if (request.kind != Kind.WAITS && until > now) return Math.min(until, now + SILENCE); // It may last longer
        if (request.poll && askedAt == NEVER && !search.active) learnSoon(); // It may have hung during the wait
        if (request.kind == Kind.WAITS || link.isHeardSince(request.sentAt)) {
            if (request.kind != Kind.WAITS && request.losses > 0) search.begin(false);
            lost(request);
        } else if (link != router) shun(link);
        else if (askedAt == NEVER && !search.active) learnSoon(); // It shows whether it is alive
        return now + SILENCE;
    }

    /** Its deadline has come, or nobody waits for it. */
    private void giveUp(Request request) {
        if (request.batch != null) {
            request.doubt = request.batch.state == State.FLYING || request.batch.doubt;
            request.refused = request.batch.refused;
            if (!request.doubt) finish(request.batch, Status.TIMEOUT); // The others continue without this commit
        }
        boolean flying = request.state == State.FLYING;
        int status = Status.TIMEOUT;
        request.connectionFailure = search.failure();
        if (request.kind == Kind.WAITS && (flying || request.doubt) && !request.forsaken) {
            forsake(request);
            return;
        }
        if (request.kind != Kind.READ && (flying || request.doubt)) status = Status.MAYBE;
        else if (search.mismatch() != null) {
            status = Status.CLUSTER_MISMATCH;
            request.cause = search.mismatch();
        } else if (search.foundTooOld()) {
            status = Status.BADOP;
            request.cause = search.cause();
        } else if (request.refused == Status.UNAVAILABLE || request.refused == Status.BUSY
            || request.refused == Status.TRYAGAIN) status = request.refused;
        else if (router == null) {
            status = Status.UNAVAILABLE;
            request.cause = search.cause();
        }
        if (status == Status.MAYBE && request.guard != null) request.guard.leaveToExpire(); // See endSessions
        finish(request, status);
    }

    /** Leaves a copy in the place of a cancelled TAKE, so that its job is released when the reply arrives. */
    private void forsakeTake(Request request) {
        Request other = request.withoutWaiting();
        other.forsaken = true;
        other.deadline = now + 2 * timeout;
        other.state = request.state;
        other.link = request.link;
        other.sentAt = request.sentAt;
        open.put(other.id, other);
        if (other.state != State.FLYING) postpone(other, 0);
        request.state = State.DONE;
        request.status = Status.MAYBE;
        order.remove(request);
        finished.add(request);
    }

    /** Resends a LOCK with the shortest wait, which takes it out of the queue. If it is granted, it is unlocked. */
    private void forsake(Request request) {
        Request other = request.withoutWaiting();
        other.forsaken = true;
        other.deadline = now + 2 * timeout;
        finish(request, Status.MAYBE);
        locks.put(other.id, other);
        postpone(other, 0);
        lookAt = Math.min(lookAt, now + SILENCE);
    }

    //  ------------------------------------------------------------------------------------------------
    //  Routes and sessions

    /** The link to an endpoint. null: it cannot be reached from here. */
    Link link(String endpoint) {
        return endpoint.startsWith("tcp://") ? links.computeIfAbsent(endpoint, Link::new) : null;
    }

    /** Something that the client itself wants to know. */
    void question(Link link, BiConsumer<Link, Request> then, Object... record) {
        Request request = new Request(Kind.READ, -1, record);
        request.id = ++lastId;
        Pack.setId(request.data, request.id);
        request.then = then;
        request.link = link;
        questions.put(request.id, request);
        int at = 0;
        while (at < link.queue.size() && link.queue.get(at).then != null) at++;
        link.queue.add(at, request); // In front of the program's
        stir(link);
    }

    private void learnSoon() {
        learnAt = Math.min(learnAt, Math.max(now, learnedAt + LEARN_PAUSE));
    }

    /** Asks the router for routes and a session. */
    private void learn() {
        learnAt = NEVER;
        if (router == null || askedAt != NEVER) return;
        learnedAt = askedAt = now;
        question(router, this::takeRoutes, "ROUTES");
        question(router, (link, reply) -> {
            if (link != router) return;
            askedAt = NEVER;
            if (reply.status != Status.OK) return;
            search.heard();
            takeHello((Map<?, ?>) reply.value);
        }, "HELLO", null, null, null, Map.of("views", true));
    }

    /** Takes limits and session from the router's HELLO: each has another one. The second is for locks. */
    private void takeHello(Map<?, ?> hello) {
        clusterName.adopt(hello);
        clockOffset = hello.get("clock") instanceof Long clock ? Long.valueOf(clock - now) : null;
        isolated = hello.containsKey("isolated");
        if (isolated) {
            search.begin(false);
            learnAt = Math.min(learnAt, now + LEARN_ISOLATED);
        }
        Object[] limits = (Object[]) hello.get("window");
        window = (Long) limits[0];
        windowBytes = (Long) limits[1];
        batch = Math.min((Long) hello.get("batch"), BATCH);
        frameMax = (Long) hello.get("frame");
        long its = hello.get("era") instanceof Long number ? number : 0;
        Session given = new Session(hello);
        if (session == null || its > era) {
            session = given;
            era = its;
            if (lockSession == null) learnSoon();
        } else if (lockSession == null || its > lockEra) {
            lockSession = given;
            lockEra = its;
        } else return;
        resume();
    }

    private void takeRoutes(Link from, Request reply) {
        if (from != router) return;
        if (reply.status != Status.OK) {
            learnSoon();
            return;
        }
        Map<?, ?> table = (Map<?, ?>) reply.value;
        long its = (Long) table.get("epoch");
        older = its < epoch ? older + 1 : 0;
        if (older > 0 && older < 3) return;
        older = 0;
        if (its > epoch) heardRouter();
        epoch = its;
        List<Link> ends = new ArrayList<>();
        for (Object end : (Object[]) table.get("endpoints")) {
            Link link = link((String) end);
            if (link != null) link.tells = true;
            ends.add(link);
        }
        byte[] indexes = (byte[]) table.get("owners");
        Link[] found = new Link[Math.toIntExact((Long) table.get("partitions"))];
        for (int at = 0; at < found.length; at++) {
            int index = (indexes[2 * at] & 0xff) << 8 | indexes[2 * at + 1] & 0xff;
            found[at] = index < ends.size() ? ends.get(index) : null; // FFFF: the partition has no owner
        }
        owners = found;
        search.learned((Object[]) table.get("routers"));
        reroute();
        trim();
    }

    /** Closes links that nothing needs. */
    void trim() {
        Set<Link> needed = new HashSet<>(Arrays.asList(owners));
        needed.add(router);
        for (Link link : List.copyOf(links.values())) {
            if (needed.contains(link) || search.needs(link) || link.queue.stream().anyMatch(one -> one.then == null)
                || flyingAt(link).stream().anyMatch(one -> one.then == null)) continue;
            questions.values().removeIf(question -> question.link == link);
            link.queue.clear(); // Else flush would connect it again, and nobody would close it
            links.remove(link.endpoint);
            search.forget(link.endpoint);
            if (link.tells) onInvalidate.accept(null);
            if (link.state != Link.State.IDLE) {
                link.state = Link.State.IDLE;
                closes.add(link);
            }
        }
    }

    /** Goes on with this router. anew: it belongs to another cluster, which knows nothing of what was sent. */
    void settle(Link next, Map<?, ?> hello, boolean anew) {
        Link former = router;
        router = next;
        askedAt = NEVER;
        heardRouter();
        if (anew) beginAnew(next);
        next.shunnedUntil = 0;
        if (former != null && former != next) for (Request request : flyingAt(former)) lost(request);
        takeHello(hello);
        learnedAt = -NEVER;
        learnSoon();
        reroute();
        resume();
        trim();
        if (former == null || anew) onConnect.run();
    }

    private void beginAnew(Link next) {
        owners = new Link[0];
        epoch = older = 0;
        session = lockSession = null;
        era = lockEra = -1;
        List<Request> all = new ArrayList<>(open.values());
        all.addAll(locks.values());
        for (Request request : all) {
            if (request.kind != Kind.READ && (request.doubt || request.state == State.FLYING)) {
                request.cause = new Cause("the cluster was restarted");
                finish(request, Status.MAYBE);
            } else if (request.guard != null) {
                request.guard = null;
                request.renew = true;
                if (request.state == State.QUEUED) postpone(request, 0);
            }
        }
        for (Link link : List.copyOf(links.values())) {
            if (link == next || link.state == Link.State.IDLE) continue;
            closes.add(link);
            drop(link, new Cause("belongs to another cluster"));
        }
    }
}
