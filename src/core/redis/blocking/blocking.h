//  blocking: the clients of a gateway that wait for a key (ADR 57). A blocked command makes attempts that do
//  not block. Between them, a WAIT is parked at the primary of each key. That of a pop or move has a ticket,
//  which is its place in the key's line. Stream readers share one WAIT.
//
//  A parked WAIT needs its own message, so it is renewed only once a minute. To notice a lost one sooner, the
//  gateway checks the keys every few seconds, with WAITs that do not block and can therefore share a message.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BLOCKING_H_INCLUDED
#define BLOCKING_H_INCLUDED

#include <sys/queue.h>

#include "base/hash_table.h"
#include "base/timer_heap.h"
#include "data/collections/collection.h"
#include "redis/connection/redis_request.h"

#define BLOCKING_FOREVER UINT64_MAX

//  A gateway's part. Initialize with zeros.
typedef struct blocking {
    hash_table_t shared; // The waits without a ticket
    TAILQ_HEAD (, key_wait) by_check; // All waits
    timer_heap_t timers; // Of all blocked commands
    uint32_t waits, checks; // Outstanding WAIT requests, and the checks among them
    uint64_t arrivals, last_ticket, round_at;
    bool stopped;
} blocking_t;

//  An attempt ends by answering the request, or by calling blocking_wait or blocking_retry.
typedef void (blocking_attempt_fn) (redis_request_t *request);

//  What a command waits for.
typedef struct {
    blocking_attempt_fn *attempt;
    uint32_t first_key, keys; // Among the arguments
    uint32_t elements;        // How many it removes. A reader removes none, and needs no further fields
    collection_type_t type;
    bool moves; // It needs a second key
} blocking_command_t;

//  Makes the first attempt. The command must be COMMAND_ALONE.
void
blocking_begin (redis_request_t *request, blocking_command_t command, uint64_t timeout_ms);
//  The position among the arguments of the key whose ticket has been called, or 0.
uint32_t
blocking_called_key (const redis_request_t *request);
//  Adds the option `ticket` to a probe or pop. A called ticket is used up.
void
blocking_add_ticket (const redis_request_t *request, options_t *options);
//  True if the command has waited in line, so that a key of another type is no longer an error.
bool
blocking_has_had_ticket (const redis_request_t *request);
//  The attempt has found nothing. A pop or move passes NULL, and waits for its turn at one of its keys. A
//  reader passes the versions that it has seen, and waits until one of them changes.
void
blocking_wait (redis_request_t *request, const uint64_t *versions);
//  If the attempt has failed because its partition is unavailable, schedules another one and returns true.
//  The command then times out as usual rather than failing, because some workers exit on any error.
bool
blocking_retry (redis_request_t *request, const reply_t *failure);
//  True if the command will probably find an element, because its connection's last one did not wait.
bool
blocking_has_backlog (const redis_request_t *request);
//  True if the client has disconnected after the command began to wait.
bool
blocking_is_abandoned (const redis_request_t *request);

//  Ends the connection's wait with an error if its user may no longer run the command.
void
blocking_check_permission (redis_connection_t *connection);
//  Ends the connection's wait like a timeout, or with an error. Returns false if it is not waiting.
bool
blocking_interrupt (redis_connection_t *connection, const char *error);
//  Returns the milliseconds until the next call.
uint64_t
blocking_turn (gateway_t *gateway);
//  Disconnects the clients that wait, now and later, so that they go to another member.
void
blocking_stop (gateway_t *gateway);
//  There must be no connections and no outstanding requests.
void
blocking_clear (blocking_t *self);

#endif
