/*  zgrid_queue.h: reliable job queues.

    SPDX-License-Identifier: MPL-2.0

    A queue is a list under a key of a map, so Redis clients can push to it with RPUSH. A worker takes a job
    with a lease, and acknowledges it when the work is done. If the lease ends first, for example because the
    worker has died, the job returns to the front of the queue. An acknowledged push is therefore delivered at
    least once, and a job must be safe to run twice. zgrid_delivery_take renews the lease while you work.

    These are blocking calls on a client, with the threading rules and the errors listed in zgrid_client.h.
    They also return ZGRID_WRONGTYPE if the key holds something other than a list, and ZGRID_NOT_IN_AP_MODE
    for a map in AP mode. Pushing needs the `write` permission, and a worker needs both `read` and `write`.
*/
#ifndef ZGRID_QUEUE_H_INCLUDED
#define ZGRID_QUEUE_H_INCLUDED

#include <zgrid_client.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct {
    zgrid_bytes_t value; // Valid until the next zgrid_take on the client, or until the client is destroyed
    char receipt[32];    // A string that identifies this delivery. Any client can use it
    int64_t lease_ms;    // How long the lease lasted when the server granted it
} zgrid_job_t;

//  Appends from 1 to 100,000 jobs to a queue, atomically and in order. Sets *length, unless it is NULL, to
//  the new length of the queue.
ZGRID_EXPORT int
zgrid_push (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const zgrid_bytes_t *values,
            size_t count, uint64_t *length);

//  Like zgrid_push, but the jobs join the queue only after delay_ms. With a delay, *length is the number of
//  delayed jobs.
ZGRID_EXPORT int
zgrid_push_delayed (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const zgrid_bytes_t *values,
                    size_t count, uint64_t delay_ms, uint64_t *length);

//  Takes the job at the front of a queue, with a lease of lease_ms (0: 30,000). While the queue is empty or
//  the cluster is unavailable, it waits up to wait_ms, or without a limit if that is -1. During an outage,
//  the last request can add the client's timeout to this. The client's futures make progress meanwhile, but
//  their callbacks can be up to 2 s late. A signal ends the wait only for a client from zgrid_czmq.h.
//  Returns ZGRID_OK; ZGRID_NOTFOUND if the queue stayed empty; or the last error if the wait ended during an
//  outage. After ZGRID_MAYBE a job may have been taken, which the client releases once it finds out.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_take (zgrid_client_t *client, const char *map, zgrid_bytes_t key, uint32_t lease_ms, int wait_ms,
            zgrid_job_t *job);

//  Like zgrid_take, and sets *attempts, unless it is NULL, to the number of the job's deliveries so far. If
//  that has reached max_attempts (0: no limit; at most 65,535), a release or the end of the lease moves the
//  job to the dead-letter queue.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_take_counted (zgrid_client_t *client, const char *map, zgrid_bytes_t key, uint32_t lease_ms,
                    int wait_ms, uint32_t max_attempts, zgrid_job_t *job, uint32_t *attempts);

//  Acknowledges a job, which removes it. Returns ZGRID_OK; ZGRID_NOTFOUND if the lease has ended or
//  the receipt is unknown, in which case the job may run again; ZGRID_MALFORMED if the receipt is garbled.
//  During an outage it keeps trying for 30 s, or for the client's timeout if that is longer.
ZGRID_EXPORT int
zgrid_ack (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const char *receipt);

//  Changes a job's lease to end lease_ms (0: 30,000) from now. Retries and returns as zgrid_ack does.
ZGRID_EXPORT int
zgrid_extend (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const char *receipt,
              uint32_t lease_ms);

//  Ends a job's lease and returns the job to the front of the queue. Returns the same as zgrid_ack.
ZGRID_EXPORT int
zgrid_release (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const char *receipt);

//  Like zgrid_release, but with a delay the job joins the back of the queue after delay_ms.
ZGRID_EXPORT int
zgrid_release_delayed (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const char *receipt,
                       uint64_t delay_ms);

//  Like zgrid_release_delayed. If the job becomes a dead letter, it keeps the first 1,024 bytes of `reason`,
//  which is UTF-8 text or NULL.
ZGRID_EXPORT int
zgrid_release_failed (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const char *receipt,
                      uint64_t delay_ms, const char *reason);

//  Sets *length to the number of jobs that are waiting, which excludes leased jobs. A queue that does not
//  exist has the length 0.
ZGRID_EXPORT int
zgrid_queue_length (zgrid_client_t *client, const char *map, zgrid_bytes_t key, uint64_t *length);

typedef struct {
    uint64_t ready, leased, delayed, dead;
} zgrid_queue_stats_t;

//  Counts the jobs of a queue.
ZGRID_EXPORT int
zgrid_queue_stats (zgrid_client_t *client, const char *map, zgrid_bytes_t key, zgrid_queue_stats_t *stats);

//  Returns the key of a queue's dead-letter queue, which is an ordinary queue in the same map. The key is
//  stored in `buffer` with a terminating zero, which needs key.size + 8 bytes. Its data is NULL if the buffer
//  is too small, or if the queue's name is empty or contains "}" without a hash tag.
ZGRID_EXPORT zgrid_bytes_t
zgrid_queue_dead (zgrid_bytes_t key, char *buffer, size_t size);

//  Moves up to `count` (0: all) of a queue's oldest dead letters to its back, and resets their attempts. Sets
//  *moved, unless it is NULL, even after an error, because a large number takes several requests.
ZGRID_EXPORT int
zgrid_queue_requeue_dead (zgrid_client_t *client, const char *map, zgrid_bytes_t key, uint64_t count,
                          uint64_t *moved);

//  ----------------------------------------------------------------------------------------------
//  Jobs whose leases renew themselves

//  A delivery is a job whose lease is renewed after each third of it, by the thread that also renews the
//  client's locks. Renewal ends when the same client acknowledges or releases the receipt, whether directly
//  or in a transaction. Any thread may use a delivery. In a forked child, the parent's count as lost.
typedef struct zgrid_delivery zgrid_delivery_t;

typedef struct {
    size_t size;           // sizeof (zgrid_delivery_options_t)
    uint32_t lease_ms;     // How soon the job returns if this process dies (0: 30,000)
    int wait_ms;           // How long to wait for a job. The default, -1, is forever
    uint32_t max_attempts; // As for zgrid_take_counted (0: no limit)
    uint32_t timeout_ms;   // Limits the whole call, even if no server replies (0: as for zgrid_take)
} zgrid_delivery_options_t;

#define ZGRID_DELIVERY_OPTIONS_INIT                                                                          \
    {                                                                                                        \
        sizeof (zgrid_delivery_options_t), 0, -1, 0, 0                                                       \
    }

//  Takes a job. `options` may be NULL. Waits and returns as zgrid_take does, or returns ZGRID_BUSY if the
//  client has 4,096 unfinished deliveries. *self_p is NULL unless it returns ZGRID_OK.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_delivery_take (zgrid_delivery_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                     const zgrid_delivery_options_t *options);

//  Returns the job, which is valid until the delivery is destroyed. A zero byte follows its value.
ZGRID_EXPORT const zgrid_job_t *
zgrid_delivery_job (const zgrid_delivery_t *self);

//  Returns how often the job has been delivered, including this time.
ZGRID_EXPORT uint32_t
zgrid_delivery_attempts (const zgrid_delivery_t *self);

//  Returns why a job from a dead-letter queue failed, and otherwise an empty string.
ZGRID_EXPORT const char *
zgrid_delivery_reason (const zgrid_delivery_t *self);

//  Returns ZGRID_OK unless the lease was lost, and also after you have finished the job. Any other status is
//  final: ZGRID_NOTFOUND if the server says that the lease has ended, ZGRID_TIMEOUT if it was not renewed in
//  time, ZGRID_MAYBE if it ended after an acknowledgment or a release with an unknown outcome, or
//  ZGRID_UNAVAILABLE if the client was destroyed. The call sends no request, so it is cheap.
ZGRID_EXPORT int
zgrid_delivery_status (zgrid_delivery_t *self);

//  Returns why the lease was lost, or an empty string. It is valid until the delivery is destroyed.
ZGRID_EXPORT const char *
zgrid_delivery_error (zgrid_delivery_t *self);

//  Waits up to timeout_ms, or without a limit if that is -1, until the job is finished or its lease is lost.
//  Returns the same as zgrid_delivery_status.
ZGRID_EXPORT int
zgrid_delivery_wait (zgrid_delivery_t *self, int timeout_ms);

//  Returns a descriptor that becomes readable when the lease is lost, or -1. Do not read or close it.
ZGRID_EXPORT int
zgrid_delivery_fd (zgrid_delivery_t *self);

//  Destroys the handle without blocking, and sets *self_p to NULL. An unfinished job is released in the
//  background, which counts as an attempt. Destroying the client releases its jobs too. Accepts NULL.
ZGRID_EXPORT void
zgrid_delivery_destroy (zgrid_delivery_t **self_p);

#ifdef __cplusplus
}
#endif

#endif
