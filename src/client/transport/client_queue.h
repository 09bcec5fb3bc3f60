//  client_queue: what command.c and queue.c share with transactions and actors. A part of client_impl.h.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLIENT_QUEUE_H_INCLUDED
#define CLIENT_QUEUE_H_INCLUDED

#define QUEUE_LEASE_ENDED "the job's lease has ended, or the job was already finished"
#define QUEUE_BAD_REASON "the reason must be UTF-8 text"
#define COMMAND_INVALID "the first word must be a collection command, and no word may be NULL"

//  Encodes the words of a command. Returns its operation, or OP_NONE if they are invalid.
op_t
command_encode (buf_t *out, const zgrid_bytes_t *words, size_t count);

//  Decodes a result. The reply points into the entry and into `memory`. Returns a status.
int
command_decode (const zgrid_entry_t *entry, bool is_encoded, buf_t *memory, zgrid_reply_t *reply);

void
queue_encode_command (buf_t *out, const char *command, const zgrid_bytes_t *values, uint32_t count);

//  These leave out a limit or a delay of 0, which is the default.
options_t
queue_lease_options (uint64_t lease_ms, uint32_t max_attempts);
options_t
queue_delay_options (option_set_t flag, uint64_t delay_ms);

//  Adds the timeout of a queue request to its options, and returns it.
uint32_t
queue_set_timeout (const zgrid_client_t *client, op_t op, options_t *options);

//  Reads the result of JOBS. Returns false if it is malformed.
bool
queue_parse_stats (const zgrid_entry_t *entry, zgrid_queue_stats_t *stats);

//  Sets the value of an ACK that releases a job. It has the reason unless that is empty, and may point into
//  `memory`. Returns ZGRID_OK, ZGRID_MALFORMED or ZGRID_NOMEM.
int
queue_encode_release (buf_t *memory, bytes_t receipt, bytes_t reason, value_t *value);

typedef struct {
    zgrid_entry_t entry; // The reply, whose `error` is the reason of a dead letter
    zgrid_job_t job;     // It points into the reply
    uint64_t asked_at;   // When the successful TAKE began, on wait_clock
} queue_taken_t;

//  Waits for a job. The key must not point into the result of an earlier call.
int
queue_take (zgrid_client_t *client, bytes_t map, bytes_t key, const zgrid_delivery_options_t *options,
            queue_taken_t *taken);

#endif
