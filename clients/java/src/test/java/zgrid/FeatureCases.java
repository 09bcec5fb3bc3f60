//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import static zgrid.CasesTest.check;
import static zgrid.CasesTest.list;
import static zgrid.CasesTest.plain;
import static zgrid.CasesTest.real;
import static zgrid.CasesTest.same;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Iterator;
import java.util.List;
import java.util.Map;

/** The cases in clients/cases.json for the cursors of watches and for retrying transactions. */
final class FeatureCases {
    private FeatureCases() {
    }

    static void cursor(Map<?, ?> one) {
        Feed feed = new Feed((String) one.get("cursor"), (Boolean) one.get("in_snapshot"));
        feed.accept(real(one.get("reply")));
        List<Object> found = new ArrayList<>();
        do {
            found.add(List.of(feed.cursor(), feed.inSnapshot()));
        } while (feed.take() != null);
        same(one.get("after"), found, (String) one.get("name"));
    }

    static void transaction(Map<?, ?> one) {
        String name = (String) one.get("name");
        Iterator<?> exchanges = list(one.get("exchanges")).iterator();
        TransactionOptions options = new TransactionOptions();
        if (one.get("fence") instanceof Long token) options.fence(token);
        Object result;
        try {
            result = Transaction.run(null, request -> answer(request, list(exchanges.next()), name),
                options, tx -> play(tx, list(one.get("function"))));
        } catch (ArithmeticException fault) {
            result = "thrown";
        } catch (ZgridException.LeaseLost fault) {
            result = "lease lost";
        } catch (ZgridException.Fenced fault) {
            result = "fenced";
        }
        same(one.get("result"), result, name);
        check(!exchanges.hasNext(), name + ": a request is missing");
    }

    private static List<Object> play(Transaction tx, List<?> actions) {
        List<Object> values = new ArrayList<>();
        for (Object action : actions) {
            String[] words = list(action).stream().map(String::valueOf).toArray(String[]::new);
            if (words[0].equals("throw")) throw new ArithmeticException();
            Operations<String, String> operations =
                new Operations<>(null, words[1], Codec.TEXT, Codec.TEXT, null, null, null, null);
            TransactionMap<String, String> map = new TransactionMap<>(tx, operations);
            switch (words[0]) {
                case "set" -> map.set(words[2], words[3]);
                case "delete" -> map.delete(words[2]);
                case "push" -> map.queue(words[2]).push(words[3], Duration.ofMillis(Long.parseLong(words[4])));
                case "ack" -> tx.ack(new GridQueue<>(operations, Wire.latin(words[2])).job(words[3]));
                default -> values.add(map.get(words[2]));
            }
        }
        return values;
    }

    private static Request answer(Request request, List<?> exchange, String name) {
        List<?> sent = list(plain(new Pack.Reader(request.data, 0, request.data.length).next()));
        same(trimmed(exchange.get(0)), trimmed(sent.subList(1, sent.size())), name);
        List<?> reply = list(exchange.get(1));
        request.status = ((Long) reply.get(0)).intValue();
        request.value = withBytes(real(reply.get(1)));
        request.version = (Long) reply.get(2);
        return request;
    }

    private static Object withBytes(Object value) {
        if (value instanceof Object[] values) return Arrays.stream(values).map(FeatureCases::withBytes).toArray();
        return value instanceof String text ? Wire.latin(text) : value;
    }

    /** Removes the trailing nulls and empty options of a record, and of those inside it. */
    private static Object trimmed(Object value) {
        if (!(value instanceof List<?> values)) return value;
        int size = values.size();
        while (size > 0 && (values.get(size - 1) == null || Map.of().equals(values.get(size - 1)))) size--;
        return values.stream().limit(size).map(FeatureCases::trimmed).toList();
    }
}
