//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Map;

/**
 * The contents that a followed table had after one commit; see {@link FollowedTable#copy}. They never change. As a Map,
 * it has the plain values, and {@link #hashes} has the hashes.
 *
 * @param <K> the keys and fields
 * @param <V> the values
 */
public final class TableCopy<K, V> extends TrieMap<K, V, Decoded<K, V>> {
    final Trie<FollowedRows<K, V>> hashTrie; // No key is in both tries.
    final long bytes; // The size of all encoded keys, fields and values

    TableCopy(Codec<K> keys) {
        this(new Trie<>(), new Trie<>(), keys, 0);
    }

    TableCopy(Trie<Decoded<K, V>> values, Trie<FollowedRows<K, V>> hashes, Codec<K> keys, long bytes) {
        super(values, keys);
        hashTrie = hashes;
        this.bytes = bytes;
    }

    /** Like {@link FollowedTable#rows}. */
    public FollowedRows<K, V> rows(K key) {
        return LocalViews.find(hashTrie, keys, key);
    }

    /** Like {@link FollowedTable#hashes}. */
    public Map<K, FollowedRows<K, V>> hashes() {
        return new TrieMap<>(hashTrie, keys) {
            @Override
            Map.Entry<K, FollowedRows<K, V>> entryOf(FollowedRows<K, V> hash) {
                return new SimpleImmutableEntry<>(hash.head.key(), hash);
            }
        };
    }

    @Override
    Map.Entry<K, V> entryOf(Decoded<K, V> entry) {
        return entry.toEntry();
    }
}
