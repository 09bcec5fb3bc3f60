//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;

/** One request, and what its reply means to the program: for threads that wait, and for futures. */
final class Call<T> {
    static final long RETRY_PAUSE = 50; // Milliseconds between the attempts of watches, renewals and candidates

    final Request request;
    private final Function<Request, T> read;

    Call(Request request, Function<Request, T> read) {
        this.request = request;
        this.read = read;
    }

    /** Waits for the result. */
    T get(Sockets sockets) {
        if (!request.isTold()) sockets.ask(request);
        return read.apply(request);
    }

    /** Cancelling the future gives the request up. */
    CompletableFuture<T> start(Sockets sockets) {
        return start(sockets, sockets::run);
    }

    private CompletableFuture<T> start(Sockets sockets, Consumer<Request> send) {
        CompletableFuture<T> future = new CompletableFuture<>() {
            @Override
            public boolean cancel(boolean interrupt) {
                boolean was = super.cancel(interrupt);
                if (was) sockets.abandon(request);
                return was;
            }
        };
        if (request.isTold()) finish(future);
        else {
            request.asker = Thread.currentThread();
            request.listener = done -> finish(future);
            send.accept(request);
        }
        return future;
    }

    private void finish(CompletableFuture<T> future) {
        if (future.isDone()) return;
        try {
            future.complete(read.apply(request));
        } catch (RuntimeException | Error fault) {
            future.completeExceptionally(fault);
        }
    }

    /** All of them at once. Fails after the last one has its reply. */
    static <T> List<T> getAll(Sockets sockets, List<Call<T>> calls) {
        List<Request> requests = new ArrayList<>();
        for (Call<T> call : calls) if (!call.request.isTold()) requests.add(call.request);
        sockets.askAll(requests);
        List<T> found = new ArrayList<>(calls.size());
        for (Call<T> call : calls) found.add(call.read.apply(call.request));
        return found;
    }

    /** Cancelling the future gives all of the requests up. */
    static <T, R> CompletableFuture<R> startAll(Sockets sockets, List<Call<T>> calls, Function<List<T>, R> combine) {
        List<CompletableFuture<T>> futures = new ArrayList<>(calls.size());
        List<Request> requests = new ArrayList<>(calls.size());
        for (Call<T> call : calls) futures.add(call.start(sockets, requests::add));
        sockets.runBulk(requests);
        CompletableFuture<R> all = CompletableFuture.allOf(futures.toArray(CompletableFuture[]::new))
            .thenApply(none -> combine.apply(futures.stream().map(CompletableFuture::join).toList()));
        all.whenComplete((result, fault) -> {
            if (all.isCancelled()) for (int at = futures.size() - 1; at >= 0; at--) futures.get(at).cancel(false);
        });
        return all;
    }

    /** The request, if its status is OK or one of these. */
    static Request check(Request request, int... allowed) {
        if (request.status == Status.OK) return request;
        for (int one : allowed) if (one == request.status) return request;
        throw failure(request);
    }

    /** Formats a key or a map name for an error message. */
    static String quote(Object name) {
        String text = name instanceof byte[] data ? new String(data, StandardCharsets.UTF_8) : name.toString();
        return Json.write(text.length() > 100 ? text.substring(0, 100) + "..." : text);
    }

    /** Names a request in an error message. */
    static String describe(Request request) {
        StringBuilder what = new StringBuilder().append(request.record[0]);
        for (int at = 1; at < Math.min(3, request.record.length); at++) {
            Object name = request.record[at];
            if (name == null) continue;
            what.append(' ').append(quote(name));
        }
        return what.toString();
    }

    static ZgridException failure(Request request) {
        String what = describe(request);
        if (request.status == Status.NOTFOUND && request.isTransaction())
            return new ZgridException.LeaseLost(what + ": the job's lease has ended, so nothing was changed (NOTFOUND)",
                request.status);
        ZgridException fault = ZgridException.from(request.status, what, request.cause);
        if ("CHANGES".equals(request.record[0]) && request.cause.kind() != Cause.Kind.WRONG_CLUSTER
            && (request.status == Status.MALFORMED || request.status == Status.CLUSTER_MISMATCH))
            return new ZgridException.InvalidCursor(fault.getMessage(), request.status);
        //  A read has changed nothing; DESTROY has, where partitions have answered
        return request.status == Status.PARTIAL && request.kind != Request.Kind.READ
            ? new ZgridException.Maybe(fault.getMessage(), request.status) : fault;
    }
}
