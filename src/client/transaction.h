//  transaction: the state that transaction.c, transaction_read.c and transaction_retry.c share.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLIENT_TRANSACTION_H_INCLUDED
#define CLIENT_TRANSACTION_H_INCLUDED

#include <zgrid_transaction.h>

#include "client/transport/client_impl.h"

//  A key that the transaction has used.
typedef struct transaction_key {
    hash_link_t link; // Must be first
    STAILQ_ENTRY (transaction_key) place;
    bytes_t map, key;
    zgrid_entry_t stored; // What the servers have if `fetched`, and at least its version if `read`
    bool fetched;
    bool read;          // This attempt depends on that version
    bool claimed;       // This attempt has asked other writers to wait
    bool is_collection; // It was read with a command, so a GET cannot prefetch it
    bool is_queue;      // This attempt has pushed to it or acknowledged one of its jobs
    bool is_computed;   // Only a server can tell its value after this attempt's writes
    op_t write;         // OP_NONE, OP_PUT or OP_DEL
    uint32_t write_id;
    bytes_t value;
    option_set_t ttl_option;
    uint64_t time;
    buf_t records;         // The encoded writes that follow `write`
    uint32_t change_count; // How many of those are not ACKs
    uint8_t names[];       // The bytes of map and key
} transaction_key_t;

struct zgrid_transaction {
    zgrid_client_t *client;
    hash_table_t index;
    STAILQ_HEAD (, transaction_key) keys; // In the order of first use
    kept_t values;                        // Copies of all values, which reads point to
    buf_t arrays;                         // A buf_t for the elements of each reply to a command
    buf_t required;                       // The encoded conditions of zgrid_transaction_require
    buf_t fences;                         // The encoded HELD records
    buf_t encoded;                        // The value of the request
    uint32_t required_count, read_count, write_count, fence_count;
    uint64_t fence;  // The numeric token, or 0
    uint64_t ticket; // Identifies this attempt's claims, and is 0 if it has none
    bool unordered;
    bool scattered; // Not all reads of this attempt came from the same moment
    bool committed; // The servers have accepted this attempt's commit or final check
    uint64_t until; // The deadline of zgrid_client_transact, or 0 outside of it
    int failure;    // The first error, which prevents the commit. ZGRID_MISMATCH is a conflict
    char error[sizeof ((zgrid_client_t *) NULL)->error];
};

//  Makes the client's last error the transaction's failure, unless it has one. Returns the status.
int
transaction_remember (zgrid_transaction_t *self, int status);

//  Sets the client's error and remembers it.
int
transaction_fail (zgrid_transaction_t *self, int status, const char *why);

//  Makes the transaction's failure the client's last error, and returns its status.
int
transaction_report_failure (const zgrid_transaction_t *self);

//  Fails unless there is room for another condition.
int
transaction_check_conditions (zgrid_transaction_t *self);

//  Converts the caller's options for a record. Returns false if they are invalid or not allowed.
bool
transaction_parse_options (const zgrid_transaction_t *self, const zgrid_options_t *given,
                           option_set_t allowed, options_t *options);

//  Finds or adds a key.
int
transaction_find (zgrid_transaction_t *self, const char *map_name, zgrid_bytes_t key_name,
                  transaction_key_t **found);

//  These add a write that runs after the key's earlier ones.
int
transaction_append (zgrid_transaction_t *self, transaction_key_t *key, op_t op, value_t value,
                    const options_t *options);
int
transaction_add_record (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, op_t op, value_t value,
                        options_t options);

//  Encodes key->write, if there is one.
void
transaction_encode_write (buf_t *out, const transaction_key_t *key);

//  Sends a request with the options in `flags`, and waits for the reply. A timeout of 0 is the default.
int
transaction_call (zgrid_transaction_t *self, record_t record, option_set_t flags, uint32_t timeout_ms,
                  zgrid_entry_t *entry);

//  Commits, or without the writes only checks the conditions.
int
transaction_commit (zgrid_transaction_t *self, bool with_writes, uint32_t timeout_ms);

//  Empties the transaction. With `keep_read`, the names of the keys that were read remain.
void
transaction_reset (zgrid_transaction_t *self, bool keep_read);

//  Reads the keys of the previous attempt at one moment, so that a function that only reads cannot conflict
//  again. If that fails, the function reads them one by one.
void
transaction_prefetch (zgrid_transaction_t *self);

#endif
