//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import static zgrid.CasesTest.check;
import static zgrid.Server.fails;
import static zgrid.Server.same;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;

/** The checks of the parts of tables that do no I/O. {@link Lifecycle} runs them. */
final class TableLogicChecks {
    static final List<Lifecycle.Check> ALL = List.of(grid -> trie(), grid -> backlog(), TableLogicChecks::resets,
        TableLogicChecks::changesOfType, TableLogicChecks::undecodableRows, TableLogicChecks::longCommit,
        TableLogicChecks::equalValues);

    private TableLogicChecks() {
    }

    private static String text(byte[] data) {
        return Wire.latin(data, 0, data.length);
    }

    private static Map<String, Integer> contents(Trie<Integer> trie) {
        Map<String, Integer> found = new HashMap<>();
        trie.iterator((key, value) -> Map.entry(text(key), value))
            .forEachRemaining(entry -> same(null, found.put(entry.getKey(), entry.getValue())));
        same(found.size(), trie.size());
        return found;
    }

    /** Compares random changes with a HashMap. Some keys have the same hash. */
    private static void trie() {
        Random random = new Random(1);
        List<String> keys = new ArrayList<>(List.of(""));
        Map<Integer, String> byHash = new HashMap<>();
        while (keys.size() < 5) {
            String key = Long.toHexString(random.nextLong());
            String twin = byHash.put(Trie.hashOf(Wire.latin(key)), key);
            if (twin != null) keys.addAll(List.of(key, twin));
        }
        while (keys.size() < 300) keys.add("key" + keys.size());
        Trie<Integer> trie = new Trie<>();
        Map<String, Integer> model = new HashMap<>();
        for (int round = 0; round < 300; round++) {
            Trie<Integer> old = trie;
            Map<String, Integer> oldModel = Map.copyOf(model);
            Trie.Edit edit = new Trie.Edit();
            for (int change = 0; change < 100; change++) {
                String key = keys.get(random.nextInt(keys.size()));
                Integer value = random.nextInt(40) < round % 50 ? null : Integer.valueOf(random.nextInt(3));
                trie = trie.put(Wire.latin(key), value, edit);
                model.compute(key, (same, before) -> value);
                same(value, trie.get(Wire.latin(key)));
            }
            same(List.of(oldModel, model), List.of(contents(old), contents(trie)));
            List<String> different = new ArrayList<>();
            old.forEachDifferentKey(trie, key -> different.add(text(key)));
            same(keys.stream().filter(key -> !Objects.equals(oldModel.get(key), model.get(key))).sorted().toList(),
                different.stream().sorted().toList());
        }
    }

    /** Returns the sizes of the requests that empty a backlog. */
    private static List<Integer> drain(RowBacklog backlog, Trie<byte[]> rows) {
        List<Integer> sizes = new ArrayList<>();
        while (!backlog.isEmpty()) {
            RowBacklog.Batch batch = backlog.next(rows, RowBacklog.ROWS_MAX);
            backlog.remove(batch);
            sizes.add(batch.size());
        }
        return sizes;
    }

    private static void backlog() {
        Trie<byte[]> rows = new Trie<>();
        Trie.Edit edit = new Trie.Edit();
        List<byte[]> pairs = new ArrayList<>();
        for (int number = 0; number < 11_500; number++) {
            pairs.addAll(List.of(Wire.latin("row" + number), new byte[1]));
            rows = rows.put(pairs.get(2 * number), new byte[1], edit);
        }
        RowBacklog backlog = new RowBacklog();
        backlog.add(pairs.subList(0, 20_000), rows);
        backlog.add(pairs.subList(0, 20_000), rows);
        same(List.of(10_000), drain(backlog, rows));
        backlog.add(pairs, rows);
        same(List.of(1000, 1000, 9500), drain(backlog, rows));
        List<Integer> pieces = drain(RowBacklog.ofAll(rows), rows);
        same(List.of(12, 1000, 500), List.of(pieces.size(), pieces.get(0), pieces.get(11)));

        backlog = new RowBacklog();
        backlog.addUpdate(Arrays.asList(pairs.get(0), pairs.get(1), Wire.latin("swapped"), null), rows);
        same(false, backlog.canFreeMemory());
        backlog.addUpdate(Arrays.asList(Wire.latin("gone"), null), rows);
        RowBacklog.Batch removals = backlog.nextRemovals(rows, RowBacklog.ROWS_MAX);
        same(List.of(1, "gone", false), List.of(removals.size(), text(removals.pairs.get(0)), backlog.remove(removals)));

        //  A reload that fits into one request is refused, so the empty reset that follows is only its first piece.
        Trie<byte[]> few = new Trie<byte[]>().put(pairs.get(0), pairs.get(1), edit);
        backlog = RowBacklog.ofAll(few);
        RowBacklog.Batch refused = backlog.next(few, RowBacklog.ROWS_MAX);
        same(false, backlog.remove(refused));
        backlog.add(refused.pairs, few);
        same(true, backlog.remove(backlog.nextEmpty()));
    }

    /** Applies scripted commits, as a follower does. */
    private static final class Script {
        final List<ZgridException> errors = new ArrayList<>();
        final FollowOptions limits = new FollowOptions();
        final Operations<String, String> operations;
        TableCopy<String, String> contents = new TableCopy<>(Codec.TEXT);

        Script(Grid grid) {
            this(grid, Codec.TEXT);
        }

        Script(Grid grid, Codec<String> values) {
            operations = grid.map("scripted", values).operations;
        }

        List<String> run(boolean snapshot, Object[]... changes) {
            TableCommit<String, String> commit = new TableCommit<>(operations, limits, contents, snapshot, errors::add);
            for (Object[] change : changes) commit.apply(change);
            contents = commit.result();
            return commit.differences().stream().map(String::valueOf).toList();
        }
    }

    private static Object[] change(String kind, String key, String value) {
        return new Object[] {kind, Wire.latin(key), value == null ? null : Wire.latin(value), 1L, null, ""};
    }

    private static Object[] rows(String key, String flags, String... pairs) {
        Object[] fields = change("rows", key, null);
        fields[2] = Map.of("reset", flags.contains("reset"), "owned", true, "loading", flags.contains("loading"),
            "rows", Arrays.stream(pairs).map(part -> part == null ? null : Wire.latin(part)).toArray());
        return fields;
    }

    private static void resets(Grid grid) {
        Script table = new Script(grid);
        table.run(true, rows("w", "reset", "a", "1", "b", "2"), rows("w", "", "c", "3"));
        TableCopy<String, String> first = table.contents;
        same(List.of("COLLECTION w"), table.run(false, rows("w", "loading")));
        same(Set.of("COLLECTION w", "DELETE w[a]", "PUT w[c]=4"), new HashSet<>(table.run(false,
            change("delete", "w", null), rows("w", "reset", "b", "2"), rows("w", "", "c", "4", "missing", null))));
        same(List.of(), table.run(true, rows("w", "reset", "c", "4", "b", "2")));
        same(List.of("EXPIRE w"), table.run(false, rows("w", "", "d", "5"), change("expire", "w", null)));
        same(List.of(0L, Map.of("a", "1", "b", "2", "c", "3")), List.of(table.contents.bytes, first.rows("w")));

        table.limits.maxEntries(1).maxBytes(5);
        table.run(false, rows("w", "", "a", "1", "b", "2"));
        table.run(false, rows("w", "reset", "c", "3", "d", "4"));
        fails(ZgridException.TableTooLarge.class, () -> table.run(false, rows("w", "", "e", "5")));
        same(Map.of("c", "3", "d", "4"), table.contents.rows("w"));
    }

    private static void changesOfType(Grid grid) {
        for (boolean snapshot : List.of(false, true)) {
            Script table = new Script(grid);
            table.run(snapshot, change("put", "k", "1"));
            same(List.of("COLLECTION k", "PUT k[a]=1"), table.run(snapshot, rows("k", "", "a", "1")));
            same(Map.of(), table.contents);
            same(List.of("PUT k=1"), table.run(snapshot, change("put", "k", "1")));
            same(Map.of(), table.contents.hashes());
            table.run(snapshot, rows("k", ""));
            same(List.of("DELETE k"), table.run(snapshot, change("collection", "k", "list")));
            same(List.of(1, 0L), List.of(table.errors.size(), table.contents.bytes));
        }
    }

    private static void undecodableRows(Grid grid) {
        Script table = new Script(grid);
        table.run(true, rows("w", "reset", "a", "1", "b", "2"));
        same(List.of("DELETE w[a]"), table.run(false, rows("w", "", "a", "\u00ff", "\u00ff", "3")));
        same(Map.of("b", "2"), table.contents.rows("w"));
        same(List.of("w", "w"), table.errors.stream().map(fault -> ((ZgridException.CodecError) fault).key()).toList());
        check(table.errors.get(0).getMessage().contains("field \"a\""), "the error does not name the field");
    }

    /** Text is compared as strings, and other values by their bytes. The replacement character is valid text. */
    private static void equalValues(Grid grid) {
        Codec<String> other = Codec.of("other", Codec.TEXT::encode, Codec.TEXT::decode);
        for (Codec<String> codec : List.of(Codec.TEXT, other)) {
            Script table = new Script(grid, codec);
            same(List.of("PUT k=\ufffd"), table.run(true, change("put", "k", "\u00ef\u00bf\u00bd")));
            same(List.of(), table.run(true, change("put", "k", "\u00ef\u00bf\u00bd")));
            same(List.of("PUT k=abc"), table.run(true, change("put", "k", "abc")));
            same(4L, table.contents.bytes);
        }
    }

    /** A commit reports every change of a value, unless there are too many to remember. */
    private static void longCommit(Grid grid) {
        Script table = new Script(grid);
        same(List.of("PUT k=1", "PUT k=2", "EVICT k"), table.run(false, change("put", "k", "1"),
            change("put", "k", "1"), change("put", "k", "2"), change("evict", "k", null)));
        Object[][] large = {change("put", "k", "a".repeat(1 << 20)), change("put", "k", "b".repeat(1 << 20))};
        Object[][] changes = new Object[70][];
        Arrays.setAll(changes, at -> at < 69 ? large[at % 2] : change("put", "k", "last"));
        same(List.of("PUT k=last"), table.run(false, changes));
    }
}
