//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.AbstractMap;
import java.util.Collections;
import java.util.Map;
import java.util.Set;

/**
 * Presents a trie as an immutable Map.
 *
 * @param <K> the keys
 * @param <V> the values
 * @param <T> what the trie stores for each key
 */
abstract class TrieMap<K, V, T> extends AbstractMap<K, V> {
    final Trie<T> trie;
    final Codec<K> keys;

    TrieMap(Trie<T> trie, Codec<K> keys) {
        this.trie = trie;
        this.keys = keys;
    }

    abstract Map.Entry<K, V> entryOf(T stored);

    @Override
    public int size() {
        return trie.size();
    }

    @Override
    public V get(Object key) {
        return getOrDefault(key, null);
    }

    @Override
    public V getOrDefault(Object key, V fallback) {
        T stored = LocalViews.find(trie, keys, key);
        return stored == null ? fallback : entryOf(stored).getValue();
    }

    @Override
    public boolean containsKey(Object key) {
        return LocalViews.find(trie, keys, key) != null;
    }

    @Override
    public Set<Map.Entry<K, V>> entrySet() {
        return Collections.unmodifiableSet(
            LocalViews.entries(this, () -> trie.iterator((key, stored) -> entryOf(stored))));
    }
}
