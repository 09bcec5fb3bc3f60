//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BiFunction;
import java.util.function.Consumer;

/**
 * A persistent hash trie with byte strings as keys. A change returns a new trie that shares all other nodes with the
 * old one, so a table can publish a whole commit with one assignment, and its readers need no lock.
 *
 * @param <T> the values, which are never null
 */
final class Trie<T> {
    private static final int BITS = 4;
    private static final int WIDTH = 1 << BITS;
    private static final int SEED = ThreadLocalRandom.current().nextInt();

    /**
     * Marks the branches that one series of changes has created. Later changes of that series reuse them instead of
     * copying them again, so only its last trie may be kept, and the edit must not be used once that is shared.
     */
    static final class Edit {
    }

    /** Keys with the same hash form a chain. */
    private record Leaf(byte[] key, int hash, Object value, Leaf next) {
    }

    private final Object root; // A node is null, a Leaf, or a branch: an array of WIDTH nodes followed by its Edit.
    private final int size;

    Trie() {
        this(null, 0);
    }

    private Trie(Object root, int size) {
        this.root = root;
        this.size = size;
    }

    static int hashOf(byte[] key) {
        int hash = SEED;
        for (byte part : key) {
            hash = (hash ^ part & 0xff) * 0x9e3779b1;
            hash ^= hash >>> 15;
        }
        return hash;
    }

    private static int slotOf(int hash, int shift) {
        return hash >>> shift & WIDTH - 1;
    }

    int size() {
        return size;
    }

    /** Returns null if the key is absent. */
    T get(byte[] key) {
        return root == null ? null : get(key, hashOf(key));
    }

    @SuppressWarnings("unchecked") // Only put creates values.
    private T get(byte[] key, int hash) {
        Object node = root;
        for (int shift = 0; node instanceof Object[] branch; shift += BITS) node = branch[slotOf(hash, shift)];
        return node instanceof Leaf chain && chain.hash == hash ? (T) find(chain, key) : null;
    }

    private static Object find(Leaf chain, byte[] key) {
        for (Leaf leaf = chain; leaf != null; leaf = leaf.next) if (Arrays.equals(leaf.key, key)) return leaf.value;
        return null;
    }

    /** Sets a key, or removes it if the value is null. The trie retains the key's array. */
    Trie<T> put(byte[] key, T value, Edit edit) {
        if (root == null && value == null) return this;
        int hash = hashOf(key);
        boolean existed = get(key, hash) != null;
        if (!existed && value == null) return this;
        return new Trie<>(put(root, 0, new Leaf(key, hash, value, null), edit),
            size + (value == null ? -1 : existed ? 0 : 1));
    }

    private static Object put(Object node, int shift, Leaf change, Edit edit) {
        if (node == null) return change;
        if (node instanceof Leaf chain && chain.hash == change.hash) {
            Leaf result = change.value == null ? null : change;
            for (Leaf leaf = chain; leaf != null; leaf = leaf.next)
                if (!Arrays.equals(leaf.key, change.key)) result = new Leaf(leaf.key, leaf.hash, leaf.value, result);
            return result;
        }
        Object[] branch = asBranch(node, shift);
        //  Writing a reference is work for the garbage collector even if it is the same, so that is avoided.
        if (branch[WIDTH] != edit) {
            if (branch == node) branch = branch.clone();
            branch[WIDTH] = edit;
        }
        int slot = slotOf(change.hash, shift);
        Object child = put(branch[slot], shift + BITS, change, edit);
        if (child != branch[slot]) branch[slot] = child;
        return change.value == null ? collapse(branch) : branch;
    }

    private static Object[] asBranch(Object node, int shift) {
        if (node instanceof Object[] branch) return branch;
        Object[] branch = new Object[WIDTH + 1];
        if (node instanceof Leaf leaf) branch[slotOf(leaf.hash, shift)] = leaf;
        return branch;
    }

    /** Replaces a branch with its only leaf, so that removed keys leave no nodes behind. */
    private static Object collapse(Object[] branch) {
        Object only = null;
        for (int slot = 0; slot < WIDTH; slot++) {
            if (branch[slot] == null) continue;
            if (only != null || branch[slot] instanceof Object[]) return branch;
            only = branch[slot];
        }
        return only;
    }

    /** Reports each key whose value is not the same object in both tries. Nodes that they share cost nothing. */
    void forEachDifferentKey(Trie<T> other, Consumer<byte[]> action) {
        compare(root, other.root, 0, action);
    }

    private static void compare(Object one, Object other, int shift, Consumer<byte[]> action) {
        if (one == other) return;
        if (one instanceof Object[] || other instanceof Object[]) {
            Object[] left = asBranch(one, shift);
            Object[] right = asBranch(other, shift);
            for (int slot = 0; slot < WIDTH; slot++) compare(left[slot], right[slot], shift + BITS, action);
            return;
        }
        for (Leaf leaf = (Leaf) one; leaf != null; leaf = leaf.next)
            if (find((Leaf) other, leaf.key) != leaf.value) action.accept(leaf.key);
        for (Leaf leaf = (Leaf) other; leaf != null; leaf = leaf.next)
            if (find((Leaf) one, leaf.key) == null) action.accept(leaf.key);
    }

    /** Visits the keys and values in no particular order, and returns what the function makes of each pair. */
    <R> Iterator<R> iterator(BiFunction<byte[], T, R> convert) {
        Deque<Object> unvisited = new ArrayDeque<>();
        if (root != null) unvisited.push(root);
        return new Iterator<>() {
            @Override
            public boolean hasNext() {
                return !unvisited.isEmpty();
            }

            @Override
            @SuppressWarnings("unchecked") // Only put creates values.
            public R next() {
                if (!hasNext()) throw new NoSuchElementException();
                while (unvisited.peek() instanceof Object[] branch) {
                    unvisited.pop();
                    for (int slot = 0; slot < WIDTH; slot++) if (branch[slot] != null) unvisited.push(branch[slot]);
                }
                Leaf leaf = (Leaf) unvisited.pop();
                if (leaf.next != null) unvisited.push(leaf.next);
                return convert.apply(leaf.key, (T) leaf.value);
            }
        };
    }
}
