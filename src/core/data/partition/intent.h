//  intent: a part of a transaction over several partitions, prepared in one of them (replication 13). It is
//  an entry of the map WIRE_INTENT_MAP, stored in that partition by an EXEC: so it is copied, moved and kept
//  on disk like any other entry. While it is prepared, its keys are locked (storage/commit/intents.c).
//
//      value = [state, flags, parts, conditions, records], followed by `wall` if it has `by_parts`
//      flags = 1 for `patient`, plus 2 for `is_native`, plus 4 for `by_parts`
//      parts = the keys of all intents of the transaction; its home is the first, whose intent decides
//
//  Conditions and records are those of EXEC (protocol/op.def). Only the home lists all parts; the other
//  intents list just the home.
//
//  A *reservation* is an intent that only locks keys for a later EXEC (redis/reservation.h). That EXEC takes
//  over the locks by removing the reservation with its last record.
//  SPDX-License-Identifier: MPL-2.0
#ifndef INTENT_H_INCLUDED
#define INTENT_H_INCLUDED

#include "cluster/view/view.h"
#include "protocol/wire.h"

#define INTENT_KEY_MAX 64      // Bytes, with the zero at the end
#define INTENT_PATIENCE_MS 6000 // A transaction that makes no progress for this long counts as abandoned
#define INTENT_GONE_MS 3600000 // For how long INTENT_ABORTED stays: longer than any request is under way

//  Limits for the records of an EXEC, and for its conditions. The larger one applies to intents, and to an
//  EXEC that is addressed to their map.
#define EXEC_RECORDS_SMALL 1024
#define EXEC_RECORDS_LARGE 200000

#define TRANSACT_ITEMS_MAX 10000 // Conditions, and as many records
#define TRANSACT_TOO_MANY "a transaction may have at most 10,000 conditions and 10,000 records; split it up"

typedef enum {
    INTENT_PREPARED,
    INTENT_COMMITTED, // At home only: the transaction happens
    INTENT_ABORTED    // It never will. In another part, it keeps a delayed preparation out
} intent_state_t;

//  A number of encoded values, one after the other.
typedef struct {
    uint32_t count;
    bytes_t bytes;
} intent_list_t;

typedef struct {
    intent_state_t state;
    bool patient; // Who prepares it waits for keys that others use, because it prepares its parts in order
    bool is_native; // It belongs to a TRANSACT, so none of its records may fail
    //  The transaction may be acknowledged as soon as all its parts are prepared (ADR 126). Otherwise it
    //  counts only once its home has recorded the decision.
    bool by_parts;
    uint64_t wall; // With `by_parts`: the cluster's time when the primary stored it
    intent_list_t parts, conditions, records;
} intent_t;

//  The name of their map.
static inline bytes_t
intent_map (void)
{
    return bytes_of (WIRE_INTENT_MAP, sizeof WIRE_INTENT_MAP - 1);
}

//  Appends the encoded value.
void
    intent_write (buf_t *out, const intent_t *intent);
//  False: not an intent.
bool
    intent_read (bytes_t value, intent_t *intent);

//  Sets `wall` in the encoded value of an intent that has `by_parts`.
void
intent_set_wall (buf_t *value, uint64_t wall);

//  Appends a list as an array, and reads one. False: not an array.
void
    intent_add_list (buf_t *out, const intent_list_t *list);
bool
    intent_read_list (mp_reader_t *reader, intent_list_t *list);

//  Appends a condition: the key must have this version.
void
    intent_add_condition (buf_t *out, bytes_t map, bytes_t key, uint64_t version);
//  Reads the next condition of a list. Returns false at its end.
typedef struct {
    bytes_t map, key;
    uint64_t version;
} intent_condition_t;
bool
    intent_read_condition (mp_reader_t *reader, intent_condition_t *condition);
//  The same without the version.
bool
    intent_next_condition (mp_reader_t *reader, bytes_t *map, bytes_t *key);

//  The keys that a record locks: one, two (RENAME and COPY) or none (HELD and CLAIM). Returns their number.
uint32_t
    intent_keys_of (const request_t *record, bytes_t keys[2]);

typedef struct {
    uint32_t min_sync; // As view_min_sync; 0 until a map is found
    bytes_t name;      // Points into the list that names the map
} strictest_map_t;

//  Updates *strictest if the lists name a map that needs more replicas. The search ends once a map needs
//  `enough` of them.
void
intent_find_strictest_map (const view_t *view, bytes_t conditions, bytes_t records, uint32_t enough,
                           strictest_map_t *strictest);

//  For each partition a number whose decimal digits, as a hash tag, fall into it. NULL without memory. Freed
//  by the caller (mem_free).
uint32_t *
    intent_tags (uint32_t partitions);

//  What the key of an intent says about its transaction.
typedef struct {
    uint64_t owner;  // The member whose gateway executes it; never 0
    uint64_t start;  // A random number, chosen when that gateway started; 32 bits
    uint64_t serial; // Counts that gateway's attempts
    uint32_t slice;  // Its position in its partition, from 1; 0: the transaction is not sliced
    bool read_only;  // It changes nothing, so its intents need not survive a power cut
    bool reserves;   // It is a reservation, which implies read_only
} intent_name_t;

//  Makes the key of an intent in the partition of that tag.
void
    intent_key (char key[INTENT_KEY_MAX], uint32_t tag, const intent_name_t *name);
//  Parses such a key. The owner is 0 for any other key.
intent_name_t
    intent_name (bytes_t key);

//  A number that is the same for all intents of one attempt of a transaction, and is never 0.
uint64_t
intent_transaction (bytes_t key);

//  The part of a key that all slices in a partition share.
bytes_t
    intent_key_without_slice (bytes_t key);
//  Makes the key of another slice in the same partition.
void
    intent_slice_key (char key[INTENT_KEY_MAX], bytes_t sibling, uint32_t slice);
//  True if the value of an EXEC is well-formed and has no record that writes.
bool
    intent_exec_only_reads (value_t value);

//  True if the record is an RPUSH or LPUSH with the option `queue` and without a TTL.
bool
intent_is_push (const request_t *record);

//  True if the record removes a reservation.
bool
    intent_ends_reservation (const request_t *record);

//  Reads the intent that a record stores. Returns false if it stores none, or one that is not prepared.
[[nodiscard]] bool
intent_of_preparation (const request_t *record, intent_t *intent);

//  Appends the value of an EXEC. under: the intent that must be there under that version; 0: that must not be
//  there; key empty: no such condition.
typedef struct {
    bytes_t key;
    uint64_t version;
} intent_under_t;
void
    intent_exec (buf_t *out, const intent_under_t *under, const intent_list_t *conditions, const buf_t *first,
                 const intent_list_t *records);

#endif
