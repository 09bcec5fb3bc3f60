//  SPDX-License-Identifier: MPL-2.0
package zgrid;

/**
 * An element of a {@link GridSortedSet}.
 *
 * @param <V> the member
 * @param member the decoded member
 * @param score its score
 */
public record Scored<V>(V member, double score) {
}
