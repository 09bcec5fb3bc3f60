//  copy_connection: how collections are read from Redis, from zgrid or from a backup.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COPY_CONNECTION_H_INCLUDED
#define COPY_CONNECTION_H_INCLUDED

#include "base/buf.h"
#include "copy_error.h"

typedef struct {
    //  ZGRID_OK; ZGRID_NOTFOUND if the key is gone or has another type; ZGRID_TOOBIG; or ZGRID_CURSOR_EXPIRED
    //  if the held state has been lost.
    int status;
    bytes_t value;    // A string, or an array as MessagePack. It is valid until the next call
    int64_t integer;  // An integer
    uint64_t version; // Of the key, or 0 if the server has no versions
    uint64_t sent_at; // When the request was sent, on the clock of copy_entry_t
} copy_reply_t;

//  A pipelined connection. All replies are received before further commands are sent.
typedef struct {
    //  Queues a Redis command. `words` lacks the key.
    void (*send) (void *arg, bytes_t key, const bytes_t *words, uint32_t count);
    //  Returns false after recording an error.
    bool (*receive) (void *arg, const char *command, copy_reply_t *reply);
    void *arg;
    //  Between these two calls, replies show the state that the collection had at the first, or else the
    //  second clears *is_intact. They are NULL if collections cannot change. False means an error.
    bool (*hold) (void *arg, bytes_t key, bool *is_held);
    bool (*release) (void *arg, bool *is_intact);
    bool reads_whole; // The server cannot keep a state, but it can send a large collection in one reply
    //  Only for zgrid, which also accepts the command JOBS. The commands that are sent from now on read this
    //  version (the option asof), or the present state if it is NULL.
    void (*pin) (void *arg, const uint64_t *version);
} copy_connection_t;

//  Converts the status of zgrid's reply to a command. A query takes a missing key for an empty collection,
//  except that XINFO fails with MISMATCH.
static inline int
copy_reply_status (const char *command, int status, uint64_t version)
{
    bool is_query = strcmp (command, "TYPE") != 0 && strcmp (command, "PTTL") != 0
                    && strcmp (command, "JOBS") != 0;
    return status == ZGRID_WRONGTYPE || status == ZGRID_MISMATCH || status == ZGRID_NOT_IN_AP_MODE
                   || (status == ZGRID_OK && is_query && version == 0)
               ? ZGRID_NOTFOUND
               : status;
}

static inline bool
copy_fail_reply (copy_error_t *error, const char *command)
{
    return copy_fail (error, ZGRID_WRONGTYPE,
                      "the reply to %s is invalid; check that the server is Redis, Valkey or zgrid", command);
}

#endif
