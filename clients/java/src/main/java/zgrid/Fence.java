//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Objects;

/**
 * The condition that one acquisition of a lock or a kept entry still lasts, for
 * {@link TransactionOptions#fence(Fence)}. It comes from {@link GridLock#fence}, {@link Leadership#fence},
 * {@link KeptEntry#fence} or {@link OwnedTable#fence}, and another process can rebuild it from its three parts.
 *
 * @param map the lock's map
 * @param key the lock's encoded key
 * @param token the token of the acquisition
 */
public record Fence(String map, byte[] key, long token) {
    /** Copies the key. */
    public Fence {
        if (map.isEmpty()) throw new IllegalArgumentException("the map name must not be empty");
        if (token <= 0) throw new IllegalArgumentException("a fencing token must be more than 0, not " + token);
        key = key.clone();
    }

    /** The fence of a lock whose key is text. */
    public Fence(String map, String key, long token) {
        this(map, Operations.encode(Codec.TEXT, key), token);
    }

    @Override
    public byte[] key() {
        return key.clone();
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Fence fence && map.equals(fence.map) && Arrays.equals(key, fence.key)
            && token == fence.token;
    }

    @Override
    public int hashCode() {
        return Objects.hash(map, Arrays.hashCode(key), token);
    }

    @Override
    public String toString() {
        return "Fence[map=" + map + ", key=" + new String(key, StandardCharsets.UTF_8) + ", token=" + token + "]";
    }
}
