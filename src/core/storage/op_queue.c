//  op_queue: TAKE and ACK. TAKE moves an element into a *lease*, an entry of the map's companion whose TTL is
//  the lease time. Replication, migration and backups therefore need to know nothing of leases.
//
//      key   = the hash tag of the queue's slot, receipt u64
//      value = the command that popped it u8, score f64, key size u32, the queue's key, element
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "op_collection.h"

#define S_LEASE_MS 30000
#define S_KEY_SIZE (PAGES_TAG_SIZE + sizeof (uint64_t))
#define S_VALUE_HEAD (1 + sizeof (double) + sizeof (uint32_t))
#define S_RECEIPT_DIGITS 16
#define S_RECORDED_MAX 128 // A larger element is not logged again as the result, because the lease has it

static const char s_digits[] = "0123456789abcdef";

typedef struct {
    uint8_t command; // collection_command_id_t
    double score;
    bytes_t queue, element;
} s_lease_t;

//  The request for a lease's entry.
typedef struct {
    request_t request;
    companion_name_t map;
    uint8_t key[S_KEY_SIZE];
} s_address_t;

//  A receipt is the version of its TAKE, masked so that a receipt from before a node lost its data is not
//  mistaken for a new one.
static uint64_t
s_receipt (const storage_t *storage, uint64_t version)
{
    return version ^ hash_key (&storage->secret, bytes_str ("receipt"));
}

static void
s_address (s_address_t *self, const request_t *queue, uint64_t receipt)
{
    pages_slot_tag (queue->key, self->key);
    memcpy (self->key + PAGES_TAG_SIZE, &receipt, sizeof receipt);
    self->request = *queue;
    self->request.map = companion_name (queue->map, &self->map);
    self->request.key = bytes_of (self->key, sizeof self->key);
}

static bool
s_has_score (unsigned command)
{
    return command == COLLECTION_ZPOPMIN || command == COLLECTION_ZPOPMAX;
}

static bool
s_is_pop (unsigned command)
{
    return command == COLLECTION_LPOP || command == COLLECTION_RPOP || s_has_score (command);
}

static bool
s_decode (const entry_t *entry, s_lease_t *lease)
{
    bytes_t value = entry_value (entry);
    uint32_t size;
    if (!bytes_take (&value, &lease->command, 1) || !bytes_take (&value, &lease->score, sizeof lease->score)
        || !bytes_take (&value, &size, sizeof size) || size > value.size)
        return false;
    lease->queue = bytes_of (value.data, size);
    lease->element = bytes_after (value, size);
    return s_is_pop (lease->command);
}

static void
s_print_receipt (uint64_t receipt, char text[S_RECEIPT_DIGITS])
{
    for (int at = S_RECEIPT_DIGITS; at--; receipt >>= 4)
        text[at] = s_digits[receipt & 15];
}

static bool
s_parse_receipt (value_t value, uint64_t *receipt_p)
{
    *receipt_p = 0;
    if (value.kind != VALUE_BYTES || value.bytes.size != S_RECEIPT_DIGITS)
        return false;
    for (size_t at = 0; at < S_RECEIPT_DIGITS; at++) {
        const char *digit = memchr (s_digits, value.bytes.data[at], sizeof s_digits - 1);
        if (!digit)
            return false;
        *receipt_p = *receipt_p << 4 | (uint64_t) (digit - s_digits);
    }
    return true;
}

//  Finds the lease of a receipt for the call's queue, and leaves the call at it.
static bool
s_find_lease (op_context_t *call, s_address_t *address, uint64_t receipt, s_lease_t *lease)
{
    const request_t *queue = call->request;
    s_address (address, queue, receipt);
    call_turn_to (call, &address->request);
    return call->place.entry && s_decode (call->place.entry, lease) && bytes_equal (lease->queue, queue->key);
}

static void
s_answer (op_context_t *call, value_t value, uint64_t version, uint64_t deadline)
{
    meta_t meta = { .given = META_ttl,
                    .ttl = deadline > call->moment.now ? (int64_t) (deadline - call->moment.now) : 1 };
    call->status = ZGRID_OK;
    wire_reply (call->out, call->request->id, ZGRID_OK, value, version, &meta);
}

//  Reads ex or px. False: replied.
static bool
s_read_deadline (op_context_t *call, uint64_t *deadline_p)
{
    bool past;
    if (call->options.given & (OPT_exat | OPT_pxat))
        return call_malformed (call, "a lease is given with ex or px");
    call->options.given &= ~(uint64_t) OPT_far;
    return call_deadline (call, call->moment.now + S_LEASE_MS, deadline_p, &past);
}

//  ------------------------------------------------------------------------------------------------
//  TAKE

static void
s_answer_taken (op_context_t *call, const s_lease_t *lease, uint64_t version, uint64_t deadline)
{
    buf_t *tree = &call->storage->scratch;
    char receipt[S_RECEIPT_DIGITS];
    s_print_receipt (s_receipt (call->storage, version), receipt);
    buf_reset (tree);
    wire_add_array (tree, 2 + s_has_score (lease->command));
    wire_add_str (tree, bytes_of (receipt, sizeof receipt));
    wire_add_bytes (tree, lease->element);
    if (s_has_score (lease->command))
        wire_add_real (tree, lease->score);
    if (tree->failed) // The element returns when its lease ends
        call_refuse_no_memory (call);
    else
        s_answer (call, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (tree) }, version, deadline);
    buf_trim (tree, 1u << 20);
}

void
lease_replay (op_context_t *call, uint64_t seq)
{
    const request_t *asked = call->request;
    s_address_t address;
    s_lease_t lease;
    if (s_find_lease (call, &address, s_receipt (call->storage, seq), &lease))
        s_answer_taken (call, &lease, seq, entry_deadline (call->place.entry));
    else
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
    call->request = asked;
}

//  Extracts the element from the result of the pop.
static bool
s_read_popped (const collection_op_t *op, s_lease_t *lease)
{
    mp_reader_t result = mp_of (buf_bytes (op->reply));
    mp_token_t score;
    uint32_t count;
    if (!s_has_score (lease->command))
        return mp_bytes (&result, &lease->element);
    if (!mp_array (&result, &count) || count != 2 || !mp_bytes (&result, &lease->element)
        || !mp_next (&result, &score))
        return false;
    lease->score = score.real;
    return true;
}

static bool
s_store_lease (op_context_t *call, const s_address_t *address, const s_lease_t *lease, uint64_t deadline)
{
    buf_t *head = &call->storage->scratch;
    const request_t *queue = call->request;
    uint64_t version;
    buf_reset (head);
    buf_add (head, &lease->command, 1);
    buf_add (head, &lease->score, sizeof lease->score);
    buf_add (head, &(uint32_t) { (uint32_t) lease->queue.size }, sizeof (uint32_t));
    buf_add (head, lease->queue.data, lease->queue.size);
    if (head->failed || !companion_make_store (call->storage, call->partition, queue->map))
        return call_refuse_no_memory (call);
    //  There is also room to remove the lease again, in case the pop cannot be stored.
    size_t change = LOG_ENTRY_CHANGE_HEAD + address->request.map.size + S_KEY_SIZE;
    call_turn_to (call, &address->request);
    bool stored = call_open_group (call, 2 * change + head->size + lease->element.size)
                  && call_put (call, &(call_value_t) { buf_bytes (head), .second = lease->element }, deadline,
                               &version);
    call_turn_to (call, queue);
    return stored;
}

static void
s_take (op_context_t *call, const collection_op_t *op, const s_lease_t *lease, uint64_t deadline)
{
    const request_t *asked = call->request;
    uint64_t version = call_next_version (call);
    s_address_t address;
    s_address (&address, asked, s_receipt (call->storage, version));
    call->grouped = call->frees = true;
    call->group_version = call->group_bytes = 0;
    call->forgets_result = lease->element.size > S_RECORDED_MAX;
    if (!s_store_lease (call, &address, lease, deadline))
        return;
    call->command = (uint8_t) (LOG_CAUSE_COLLECTION + lease->command);
    if (call_commit_command (call, op, call_kept_deadline (call), &version))
        s_answer_taken (call, lease, version, deadline);
    else {
        call_turn_to (call, &address.request);
        call_erase (call, NULL, NULL);
        call->request = asked;
    }
}

void
op_take (op_context_t *call)
{
    value_t name = call->request->value;
    collection_op_t op = { .command = name.kind == VALUE_NIL     ? &collection_commands[COLLECTION_LPOP]
                                      : name.kind == VALUE_BYTES ? collection_find (name.bytes)
                                                                 : NULL };
    s_lease_t lease = { .command = (uint8_t) (op.command ? op.command - collection_commands
                                                         : COLLECTION_COMMANDS),
                        .queue = call->request->key };
    uint64_t deadline = 0;
    if (!s_is_pop (lease.command)) {
        call_malformed (call, "the value must be nil, LPOP, RPOP, ZPOPMIN or ZPOPMAX");
        return;
    }
    if (!call_has_collections (call) || !s_read_deadline (call, &deadline) || !call_run_command (call, &op))
        return;
    if (op.changed && s_read_popped (&op, &lease))
        s_take (call, &op, &lease, deadline);
    else
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
    buf_trim (op.reply, 1u << 20);
}

//  ------------------------------------------------------------------------------------------------
//  ACK

//  Puts the element back where it came from. It is dropped if the key now holds another type, because then
//  someone has deliberately replaced the queue. False: replied.
static bool
s_put_back (op_context_t *call, const s_lease_t *lease)
{
    char score[32];
    const bytes_t args[] = { bytes_str ("NX"),
                             bytes_of (score, (size_t) snprintf (score, sizeof score, "%.17g", lease->score)),
                             lease->element };
    collection_command_id_t command = s_has_score (lease->command)        ? COLLECTION_ZADD
                                      : lease->command == COLLECTION_LPOP ? COLLECTION_LPUSH
                                                                          : COLLECTION_RPUSH;
    uint32_t count = command == COLLECTION_ZADD ? 3 : 1;
    collection_op_t op = { .command = &collection_commands[command],
                           .args = args + 3 - count,
                           .count = count };
    uint64_t version;
    call_try_command (call, &op);
    if (op.status == ZGRID_WRONGTYPE)
        return true;
    if (op.status != ZGRID_OK)
        return call_refuse (call, op.status, op.error);
    call->command = (uint8_t) (LOG_CAUSE_COLLECTION + command);
    return call_commit_command (call, &op, call_kept_deadline (call), &version);
}

//  If the lease cannot be removed after the element is back, the element is delivered twice.
static void
s_release (op_context_t *call, const request_t *queue, const s_address_t *address, const s_lease_t *lease)
{
    uint64_t version;
    call->grouped = true;
    call->group_version = call->group_bytes = 0;
    call_turn_to (call, queue);
    if (!s_put_back (call, lease))
        return;
    call_turn_to (call, &address->request);
    if (!call_erase (call, NULL, &version))
        return;
    call->storage->stats.requeued++;
    call_answer (call, ZGRID_OK, value_nil (), version);
}

void
op_ack (op_context_t *call)
{
    const request_t *asked = call->request;
    bool extends = call->options.given & (OPT_ex | OPT_px), releases = call->options.given & OPT_release;
    uint64_t receipt, deadline = 0, version;
    s_address_t address;
    s_lease_t lease;
    if (!s_parse_receipt (asked->value, &receipt) || (extends && releases)) {
        call_malformed (call, extends && releases ? "a lease cannot be both extended and released"
                                                  : "the value must be a receipt from TAKE");
        return;
    }
    if (!call_has_collections (call) || !s_read_deadline (call, &deadline))
        return;
    call->frees = true;
    call->saw = call->partition->sequence;
    if (!s_find_lease (call, &address, receipt, &lease))
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
    else if (releases)
        s_release (call, asked, &address, &lease);
    else if (extends ? call_set_deadline (call, deadline) : call_erase (call, NULL, &version)) {
        if (extends)
            s_answer (call, value_nil (), call->partition->sequence, deadline);
        else
            call_answer (call, ZGRID_OK, value_nil (), version);
    }
    call->request = asked;
}

void
lease_end (storage_t *storage, bytes_t map, const entry_t *entry, uint64_t now)
{
    static const options_t release = { .given = OPT_release };
    char receipt[S_RECEIPT_DIGITS];
    buf_t queue = BUF_INIT;
    s_lease_t lease;
    if (entry_key (entry).size != S_KEY_SIZE || !s_decode (entry, &lease))
        return;
    s_print_receipt (bytes_load8 (entry_key (entry).data + PAGES_TAG_SIZE), receipt);
    buf_add (&queue, lease.queue.data, lease.queue.size); // The request outlives the lease
    const request_t ack = { .id = 1,
                            .op = OP_ACK,
                            .map = map,
                            .key = buf_bytes (&queue),
                            .has_key = true,
                            .value = value_bytes (bytes_of (receipt, sizeof receipt)) };
    if (!queue.failed)
        storage_execute_own (storage, &ack, &release, now);
    buf_clear (&queue);
}
