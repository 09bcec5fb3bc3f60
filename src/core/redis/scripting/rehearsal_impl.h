//  rehearsal_impl: the state that the files of a rehearsal (rehearsal.h) share.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REHEARSAL_IMPL_H_INCLUDED
#define REHEARSAL_IMPL_H_INCLUDED

#include "commit_size.h"
#include "rehearsal.h"
#include "storage/writes/entry_ttl.h"

#define REHEARSAL_RECENT_MISSES 256
#define REHEARSAL_TOO_LARGE "ERR the changes and messages of a script are larger than limits.value_max"

struct rehearsal {
    gateway_t *gateway;
    redis_connection_t *connection;
    storage_t *storage;
    const rehearsal_script_t *script; // NULL: none is running
    rehearsal_caller_t caller;
    redis_request_t *last;  // Holds the reply of the last command
    buf_t request, replies; // Of the storage
    buf_t missing;
    uint32_t destination; // The database that the last COPY has named
    uint32_t misses;
    uint32_t repeated_misses; // In a row
    uint64_t recent_misses[REHEARSAL_RECENT_MISSES];
    uint32_t node_misses;
    read_key_t *lacking; // The collection whose node the current record lacks, and that node
    uint64_t lacked;
    size_t published; // Bytes of all messages
    bool lacks_enough;
    bool has_skipped;  // See s_record_only
    bool has_released; // See s_release_copies
    const char *fault; // See rehearsal_fault
    buf_t plain;       // A reply of the rehearsal itself
    buf_t moved;       // What RENAME or COPY has stored, or a page of a listing
    buf_t removal;     // See rehearsal_flush_removal
    buf_t map;
    buf_t flushed; // The numbers of the databases that this run has emptied, as uint32_t
    commit_size_t *commit_size;
    bool counts_changes;          // The storage is executing a command, and not copying a key
    char failure[WIRE_ERROR_MAX]; // The error of a command that has failed halfway
    bool was_too_big;             // The storage has refused a record of the last command for its size
    int64_t work;                 // Left for this run
    view_format_t format;         // Of this run
    uint64_t cost;                // Of the changes since the last record was noted
    uint64_t built, claimed;      // Bytes of all changes, and how many of them working memory covers
    bool lacks_memory;
    uint64_t name_bytes;          // What the conditions on the used keys will take
    key_index_t owners;           // The collections that were copied, by slot and ID
    oversize_t oversize;          // Among the keys of this run
    pending_ttl_t pending_ttl;
    uint32_t scripts; // That this run has begun
    uint32_t ended;               // Scripts
};

//  ------------------------------------------------------------------------------------------------
//  rehearsal_storage.c

//  Lets rehearsal_read_node find the nodes of a collection that has just been copied. False: out of memory.
bool
rehearsal_add_owner (rehearsal_t *self, const read_key_t *key);

//  For storage_sandbox_t.
node_answer_t
rehearsal_read_node (void *arg, bytes_t map, bytes_t node_key, bytes_t *value);
bool
rehearsal_count_change (void *arg, bytes_t key, uint64_t bytes, uint64_t limit);

//  Once the replies fill `room` bytes, the remaining records are refused: MGET may name one large value
//  thousands of times.
void
rehearsal_execute (rehearsal_t *self, bytes_t body, buf_t *replies, size_t room);

//  Executes one record, and leaves its reply in `replies`. Returns false if out of memory.
bool
rehearsal_execute_one (rehearsal_t *self, const grid_request_t *record, buf_t *replies, reply_t *reply);

//  ------------------------------------------------------------------------------------------------
//  rehearsal_changes.c

//  Notes the records that have changed something. Returns false if one cannot be part of a transaction.
bool
rehearsal_note (rehearsal_t *self, bytes_t body);

//  Commands such as SUNIONSTORE begin with a DEL. Even if its key is missing, a queue with that name may have
//  jobs to delete. It is held back, so that a command that fails does not count as half done. This adds it to
//  the changes.
void
rehearsal_flush_removal (rehearsal_t *self);

#endif
