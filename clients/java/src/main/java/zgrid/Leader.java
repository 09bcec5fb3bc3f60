//  SPDX-License-Identifier: MPL-2.0
package zgrid;

/**
 * The leader of an election.
 *
 * @param token its fencing token
 * @param identity the name that it has chosen
 */
public record Leader(long token, String identity) {
    /** The election has no leader. */
    public static final Leader NONE = new Leader(0, "");

    /** Reads a leader's record, which is null if there is none. */
    static Leader parse(String name, String record) {
        if (record == null) return NONE;
        String[] parts = record.split(" ", 2);
        try {
            return new Leader(Long.parseLong(parts[0]), parts.length > 1 ? parts[1] : "");
        } catch (NumberFormatException fault) {
            throw new ZgridException.CodecError(
                "the entry " + Json.write(name) + " was not written by an election; use another name", fault);
        }
    }
}
