//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.AbstractMap;
import java.util.Arrays;
import java.util.Map;

/**
 * An entry or a row of a followed table. The encoded value is retained for comparisons, because decoded values need
 * not implement equals. It is null for text, whose strings are equal exactly if their bytes are.
 *
 * @param name the key of an entry, or the field of a row
 * @param size the size of the encoded value
 */
record Decoded<K, V>(K name, V value, byte[] data, int size, long version, Duration ttl) {
    static <K, V> Decoded<K, V> of(Codec<V> codec, K name, V value, byte[] data, long version, Duration ttl) {
        return new Decoded<>(name, value, codec == Codec.TEXT ? null : data, data.length, version, ttl);
    }

    boolean hasSameValue(Decoded<K, V> other) {
        return other != null && (data == null ? value.equals(other.value) : Arrays.equals(data, other.data));
    }

    Map.Entry<K, V> toEntry() {
        return new AbstractMap.SimpleImmutableEntry<>(name, value);
    }

    TableChange<K, V> toPut() {
        return new TableChange<>(Change.Kind.PUT, name, null, value, version, ttl);
    }

    TableChange<K, V> toRowPut(K key) {
        return new TableChange<>(Change.Kind.PUT, key, name, value, version);
    }
}
