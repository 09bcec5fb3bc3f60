//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import static zgrid.CasesTest.check;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Which requests for one key may be in flight together while transactions are open. */
final class KeyOrderTest {
    private static final byte[] KEY = {'k'};
    private final List<Request> sent = new ArrayList<>();
    private final KeyOrder order = new KeyOrder((request, previous) -> sent.add(request));

    public static void main(String[] arguments) {
        new KeyOrderTest().eachTurnWaitsForThePreviousOne();
        new KeyOrderTest().heldWritesKeepTheirOrderAfterTheLastTransaction();
        System.out.println("ordering: passed");
    }

    /** p is a PUT, r is an asynchronous GET, t is a transaction, and g and c are an optimistic GET and commit. */
    private List<Request> ask(String letters) {
        List<Request> requests = new ArrayList<>();
        for (String letter : letters.split("")) {
            Request request = "tc".contains(letter)
                ? Step.request(null, null, null, List.of(Step.condition(new Near.Name("m", KEY), 1)))
                : "p".equals(letter) ? new Request(Request.Kind.WRITE, 0, "PUT", "m", KEY)
                : new Request(Request.Kind.READ, 0, "GET", "m", KEY);
            request.blocking = "g".equals(letter);
            request.optimistic = "gc".contains(letter);
            if (order.admit(request, List.of())) sent.add(request);
            else request.state = Request.State.HELD;
            requests.add(request);
        }
        return requests;
    }

    private void eachTurnWaitsForThePreviousOne() {
        List<Request> expected = new ArrayList<>();
        for (List<Request> turn : Stream.of("cgc pg c t t cg prr ppr pgp".split(" ")).map(this::ask).toList()) {
            expected.addAll(turn);
            for (int at = turn.size() - 1; at >= 0; at--) {
                check(sent.equals(expected), "expected the first " + expected.size() + " requests, got " + sent.size());
                order.remove(turn.get(at));
            }
        }
    }

    private void heldWritesKeepTheirOrderAfterTheLastTransaction() {
        List<Request> requests = ask("cgp");
        order.remove(requests.get(0));
        requests.addAll(ask("p"));
        order.remove(requests.get(1));
        check(sent.equals(requests), "a held write was lost or overtaken");
    }
}
