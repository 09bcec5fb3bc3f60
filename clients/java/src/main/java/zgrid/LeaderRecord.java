//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.util.Map;
import zgrid.Request.Kind;

/** The entry through which a leader is observed. It expires with the lease, and every access to it is fenced. */
record LeaderRecord(String map, byte[] key, String identity, long lease) {
    Request publish(long token) {
        return request("PUT", (token + " " + identity).getBytes(StandardCharsets.UTF_8),
            Pack.options("px", lease, "fence", token));
    }

    Request refresh(long token) {
        return request("PEXPIRE", lease, Map.of("fence", token));
    }

    Request withdraw(long token) {
        return request("DEL", null, Map.of("fence", token));
    }

    private Request request(String op, Object value, Map<String, Object> options) {
        return new Request(Kind.WRITE, Wire.slotOf(key), op, map, key, value, options);
    }
}
