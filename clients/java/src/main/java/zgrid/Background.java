//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.function.Consumer;

/**
 * What all of a client's background work shares: the timer, the threads for callbacks, and separate connections on
 * which renewals never wait behind the program's requests.
 */
final class Background {
    private static final long TIMEOUT_MIN = 2500; // A request must outlast two searches for another member.

    final Scheduler scheduler = new Scheduler();
    final Notifier notifier = new Notifier(scheduler);
    final Sockets main;
    final long timeout; // For one background request, in milliseconds
    private final Scheduler.Task reconnected;
    private volatile Sockets renewals; // null until they are needed
    private long openAt = -Machine.NEVER; // No attempt to open them is made before this time.

    /** The action runs on the timer whenever the client has connected to a member. */
    Background(Settings settings, Near near, Runnable onConnect) {
        timeout = Math.max(TIMEOUT_MIN, settings.timeout());
        reconnected = scheduler.new Task(() -> {
            onConnect.run();
            return Machine.NEVER;
        }, fault -> { });
        scheduler.start();
        try {
            Machine machine = new Machine(settings.endpoints(), settings.timeout(), settings.credentials());
            machine.clusterName.require(settings.cluster());
            machine.onInvalidate = near::invalidated;
            machine.onDone = near::done;
            machine.onConnect = reconnected::wake;
            main = new Sockets(machine, new Resolver(), notifier);
        } catch (RuntimeException | Error fault) {
            scheduler.close();
            throw fault;
        }
    }

    /** The retry policy for one piece of work, which the log names. Without onError, all reasons go to the log. */
    Retries retries(String work, Consumer<ZgridException> onError) {
        notifier.prepare();
        Consumer<ZgridException> log = fault -> notifier.warn(work
            + (Retries.classify(fault) == Retries.Failure.FINAL ? " has ended: " : " keeps retrying: ")
            + fault.getMessage());
        return new Retries(log, onError == null ? log : onError);
    }

    /** Opens the connections for renewals ahead of the first one. Returns null if that is not possible now. */
    synchronized Sockets open() {
        if (renewals != null || main.isClosed() || Sockets.now() < openAt) return renewals;
        Machine machine = main.machine.sibling();
        machine.onInvalidate = what -> { }; // The near cache depends only on the program's connections.
        machine.search.urgent = true;
        try {
            renewals = new Sockets(machine, main.resolver, notifier);
            renewals.connect();
        } catch (ZgridException.Unavailable shortage) {
            openAt = Sockets.now() + Retries.OBSTACLE_PAUSE;
        }
        main.connect();
        return renewals;
    }

    /** The connections for a renewal. The program's stand in while only they work, for example at a limit. */
    Sockets forRenewal() {
        Sockets own = open();
        if (own == null || own.isClosed() || main.states.current() == ConnectionState.CLOSED) return main;
        return !own.isConnected() && main.isConnected() && (!main.hasBacklog() || own.hasFailed()) ? main : own;
    }

    /** For a renewal that the program asks for, which keeps its place among its requests unless some wait. */
    Sockets forProgram() {
        return main.isClosed() || main.isConnected() && main.isIdle() ? main : forRenewal();
    }

    /** Sends a request without making this thread encode any requests of the program. */
    void send(Sockets sockets, Request request) {
        if (sockets == main) main.post(request);
        else sockets.run(request);
    }

    /** Why renewals have no connection, or null if they have one. */
    Cause connectionFailure() {
        Sockets own = renewals;
        return (own == null ? main : own).connectionFailure();
    }

    boolean isConnected() {
        Sockets own = renewals;
        return main.isConnected() || own != null && own.isConnected();
    }

    void close() {
        main.close();
        Sockets own = open(); // Nothing is opened once the main connections are closed.
        if (own != null) own.close();
        scheduler.close();
        notifier.close();
    }
}
