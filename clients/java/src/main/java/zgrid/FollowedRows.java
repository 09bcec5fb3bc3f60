//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Map;

/**
 * The rows that a hash had after one commit, by field; see {@link FollowedTable#rows}. This map never changes, so ask
 * the table again for later rows. All readers share the fields and values, so do not modify them.
 *
 * @param <K> the fields
 * @param <V> the values
 */
public final class FollowedRows<K, V> extends TrieMap<K, V, Decoded<K, V>> {
    /** What the server has last said about the hash as a whole. */
    record Head<K>(K key, long version, boolean owned, boolean loading) {
    }

    final Head<K> head;
    final long bytes; // The size of the encoded key, fields and values

    FollowedRows(Trie<Decoded<K, V>> rows, Codec<K> fields, Head<K> head, long bytes) {
        super(rows, fields);
        this.head = head;
        this.bytes = bytes;
    }

    /** Whether this is an {@link OwnedTable}, which vanishes with its owner, and not an ordinary hash. */
    public boolean isOwned() {
        return head.owned;
    }

    /** Whether the owner is loading rows in pieces. They are incomplete until one commit brings all of them. */
    public boolean isLoading() {
        return head.loading;
    }

    @Override
    Map.Entry<K, V> entryOf(Decoded<K, V> row) {
        return row.toEntry();
    }
}
