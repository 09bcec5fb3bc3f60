//  slow_log: a ring buffer of recent slow requests. Each storage actor, router and gateway has its own.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SLOW_LOG_H_INCLUDED
#define SLOW_LOG_H_INCLUDED

#include "protocol/security/users.h"
#include "stats_table.h"

#define SLOW_LOG_ROOM 128
#define SLOW_LOG_PREFIX 64    // Stored bytes of a key
#define SLOW_LOG_NAME_MAX 255 // Bytes of a map's name
#define SLOW_LOG_CLIENT_MAX 32
#define SLOW_LOG_TEXT_MAX 128 // Stored bytes of an argument, and of any other text
#define SLOW_LOG_WORDS_MAX 32 // Stored arguments of a command, including its name
#define SLOW_LOG_REDACTED "(redacted)"

typedef struct {
    uint64_t number; // Sequence number, from 1
    uint64_t at;     // Milliseconds since 1970
    bytes_t op, status;
    uint64_t took;  // Nanoseconds
    uint32_t group; // Number of records that took this time together
    uint64_t bytes_in, bytes_out;
    bytes_t map, key; // Of the key only the first SLOW_LOG_PREFIX bytes
    uint64_t key_size;
    bytes_t client; // Its routing id
    bytes_t address, user;
    //  These are empty unless it is a Redis command.
    bytes_t name;           // From CLIENT SETNAME
    bytes_t words;          // See slow_log_add_word
    bytes_t script, source; // The SHA-1 of a script, and the beginning of its text
} slow_log_record_t;

typedef struct slow_log slow_log_t;

//  NULL without memory. The caller owns it.
slow_log_t *
    slow_log_new (void);
void
    slow_log_destroy (slow_log_t **self_p);

//  True if a record is so much slower than newer ones that it should be kept, and shown, beside them.
static inline bool
slow_log_stands_out (uint64_t took, uint64_t newer_took)
{
    return took / 2 > newer_took;
}

//  Adds a copy of a record in place of an old one. Sets its number and key_size unless they are given. The
//  record is dropped if memory runs out.
void
    slow_log_add (slow_log_t *self, const slow_log_record_t *record);

//  The number of records, and one of them; 0: the newest. Valid until the next slow_log_add. A log that is
//  NULL is empty.
uint32_t
    slow_log_count (const slow_log_t *self);
slow_log_record_t
    slow_log_at (const slow_log_t *self, uint32_t at);

//  Appends an argument to a record's words. `prefix` is as much as is known of its `size` bytes. Arguments
//  that may contain stored data are private.
void
slow_log_add_word (buf_t *words, bytes_t prefix, uint64_t size, bool is_private);
//  Removes the first word, which is redacted if it is private, unless `reveals`. Returns false at the end.
bool
slow_log_next_word (bytes_t *words, bool reveals, bytes_t *word);

//  The client that reads the log.
typedef struct {
    const user_t *user; // NULL: there are no users
    bool is_proxy;      // It passes the rows on to others, as the HTTP listener does
} slow_log_viewer_t;

//  True if the viewer may see the record's arguments. A proxy gets only names, which it has to filter itself.
bool
slow_log_reveals (slow_log_viewer_t viewer, const slow_log_record_t *record);

//  Adds the records to the table `slow`. Returns false if out of memory.
bool
slow_log_report (const slow_log_t *self, uint32_t actor, slow_log_viewer_t viewer, stats_table_t *table);

#endif
