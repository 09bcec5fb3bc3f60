//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.AbstractMap;
import java.util.Arrays;
import java.util.Map;

/**
 * An entry or a row of a followed table. The encoded value is retained for comparisons, because decoded values need
 * not implement equals.
 */
record Decoded<K, V>(TableChange<K, V> put, byte[] data) {
    boolean hasSameValue(Decoded<K, V> other) {
        return other != null && Arrays.equals(data, other.data);
    }

    Map.Entry<K, V> toEntry() {
        return new AbstractMap.SimpleImmutableEntry<>(put.isRow() ? put.field() : put.key(), put.value());
    }
}
