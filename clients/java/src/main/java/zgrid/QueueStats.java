//  SPDX-License-Identifier: MPL-2.0
package zgrid;

/**
 * The number of jobs in each state, from {@link GridQueue#stats}.
 *
 * @param ready jobs that a worker can take now
 * @param leased jobs that workers have taken and not finished
 * @param delayed jobs that are not due yet
 * @param dead jobs that wait in the dead-letter queue
 */
public record QueueStats(long ready, long leased, long delayed, long dead) {
}
