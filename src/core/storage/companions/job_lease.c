//  job_lease: see job_lease.h.
//  SPDX-License-Identifier: MPL-2.0
#include "job_lease.h"

#include <stdio.h>

#include "data/collections/job_list.h"

static const char s_digits[] = "0123456789abcdef";

//  A receipt is the version of its TAKE, masked so that a receipt from before a node lost its data is not
//  mistaken for a new one.
uint64_t
lease_receipt (const storage_t *storage, uint64_t version)
{
    return version ^ hash_key (&storage->secret, bytes_str ("receipt"));
}

//  Masking twice unmasks. A lease that was restored from another cluster has a different mask, so the result
//  is a huge random number. The entry's version, which is that of the TAKE or of an extension, replaces it.
uint64_t
lease_version (const storage_t *storage, const entry_t *entry)
{
    uint64_t unmasked = lease_receipt (storage, bytes_load8 (entry_key (entry).data + PAGES_TAG_SIZE));
    return unmasked < entry_version (entry) ? unmasked : entry_version (entry);
}

void
lease_address (lease_address_t *self, const request_t *queue, uint64_t receipt)
{
    pages_slot_tag (queue->key, self->key);
    memcpy (self->key + PAGES_TAG_SIZE, &receipt, sizeof receipt);
    self->request = *queue;
    self->request.map = companion_name (queue->map, &self->map);
    self->request.key = bytes_of (self->key, sizeof self->key);
}

bool
lease_has_score (unsigned command)
{
    return command == COLLECTION_ZPOPMIN || command == COLLECTION_ZPOPMAX;
}

bool
lease_is_pop (unsigned command)
{
    return command == COLLECTION_LPOP || command == COLLECTION_RPOP || lease_has_score (command);
}

static bool
s_take_reason (bytes_t *value, bytes_t *reason)
{
    uint16_t size;
    if (!bytes_take (value, &size, sizeof size) || size > value->size || size > JOB_REASON_MAX)
        return false;
    *reason = bytes_of (value->data, size);
    *value = bytes_after (*value, size);
    return true;
}

bool
lease_decode (bytes_t value, job_lease_t *lease)
{
    uint32_t size;
    *lease = (job_lease_t) { 0 };
    if (!bytes_take (&value, &lease->command, 1) || !bytes_take (&value, &lease->score, sizeof lease->score))
        return false;
    if (lease->command & LEASE_HAS_ATTEMPTS
        && !(bytes_take (&value, &lease->tag, sizeof lease->tag)
             && bytes_take (&value, &lease->max_attempts, sizeof lease->max_attempts)))
        return false;
    bool has_reason = (lease->command & LEASE_HAS_REASON) == LEASE_HAS_REASON;
    if (has_reason && !s_take_reason (&value, &lease->reason))
        return false;
    if (!bytes_take (&value, &size, sizeof size) || size > value.size)
        return false;
    lease->is_batch = !has_reason && lease->command & LEASE_IS_BATCH;
    lease->command &= LEASE_IS_BATCH - 1;
    lease->is_queue = !lease_has_score (lease->command) && lease->score > 0;
    if (lease->is_queue && lease->score > 1 && lease->score < (double) INT64_MAX)
        lease->expires_at = (uint64_t) lease->score;
    lease->queue = bytes_of (value.data, size);
    lease->element = bytes_after (value, size);
    return lease_is_pop (lease->command);
}

bool
lease_split (job_lease_t *batch, job_lease_t *single)
{
    mp_reader_t reader = mp_of (batch->element);
    mp_token_t score = { .real = 0 };
    uint32_t pair;
    *single = *batch;
    single->is_batch = false;
    if ((lease_has_score (batch->command) && !mp_array (&reader, &pair))
        || !mp_bytes (&reader, &single->element)
        || (lease_has_score (batch->command) && !mp_next (&reader, &score)))
        return false;
    single->score = score.real;
    batch->element = bytes_of (reader.at, (size_t) (reader.end - reader.at));
    return true;
}

uint32_t
lease_count (job_lease_t lease)
{
    uint32_t count = !lease.is_batch;
    for (job_lease_t single; lease.is_batch && lease_split (&lease, &single);)
        count++;
    return count;
}

bytes_t
lease_print_score (double score, char text[LEASE_SCORE_SIZE])
{
    return bytes_of (text, (size_t) snprintf (text, LEASE_SCORE_SIZE, "%.17g", score));
}

void
lease_print_receipt (uint64_t receipt, char text[LEASE_RECEIPT_DIGITS])
{
    for (int at = LEASE_RECEIPT_DIGITS; at--; receipt >>= 4)
        text[at] = s_digits[receipt & 15];
}

bool
lease_parse_receipt (value_t value, uint64_t *receipt_p)
{
    *receipt_p = 0;
    if (value.kind != VALUE_BYTES || value.bytes.size != LEASE_RECEIPT_DIGITS)
        return false;
    for (size_t at = 0; at < LEASE_RECEIPT_DIGITS; at++) {
        const char *digit = memchr (s_digits, value.bytes.data[at], sizeof s_digits - 1);
        if (!digit)
            return false;
        *receipt_p = *receipt_p << 4 | (uint64_t) (digit - s_digits);
    }
    return true;
}

bool
lease_find (op_context_t *call, lease_address_t *address, uint64_t receipt, job_lease_t *lease)
{
    const request_t *queue = call->request;
    lease_address (address, queue, receipt);
    call_turn_to (call, &address->request);
    return call->place.entry && lease_decode (entry_value (call->place.entry), lease)
           && bytes_equal (lease->queue, queue->key);
}

//  The ID of a collection starts with a version, which is never all ones. The hash has no secret, because it
//  must be the same in the cluster that a backup is restored to. The last byte keeps the node number above 0.
void
lease_placeholder_key (bytes_t queue, uint8_t key[PAGES_KEY_SIZE])
{
    uint64_t hash = hash_bytes (queue);
    memset (key, 0xff, PAGES_KEY_SIZE);
    pages_slot_tag (queue, key);
    memcpy (key + PAGES_TAG_SIZE + sizeof (uint64_t), &hash, sizeof hash);
}

bool
lease_is_placeholder_key (bytes_t key)
{
    return key.size == PAGES_KEY_SIZE && bytes_load8 (key.data + PAGES_TAG_SIZE) == UINT64_MAX;
}

void
lease_answer (op_context_t *call, const job_lease_t *lease, value_t value, uint64_t version,
              uint64_t deadline)
{
    meta_t meta = { .given = META_ttl | (job_attempts (lease->tag) ? META_attempts : 0),
                    .attempts = job_attempts (lease->tag) + 1,
                    .ttl = deadline > call->moment.now ? (int64_t) (deadline - call->moment.now) : 1 };
    if (lease->reason.size && value.kind != VALUE_NIL) {
        meta.given |= META_reason;
        meta.reason = lease->reason;
    }
    call->status = ZGRID_OK;
    wire_reply (call->out, call->request->id, ZGRID_OK, value, version, &meta);
}

void
lease_encode_head (const job_lease_t *lease, buf_t *out)
{
    bool has_attempts = lease->tag || lease->max_attempts || lease->reason.size;
    unsigned flags = (has_attempts ? LEASE_HAS_ATTEMPTS : 0) | (lease->is_batch ? LEASE_IS_BATCH : 0)
                     | (lease->reason.size ? LEASE_HAS_REASON : 0);
    buf_reset (out);
    buf_add (out, &(uint8_t) { (uint8_t) (lease->command | flags) }, 1);
    double score = !lease->is_queue ? lease->score : lease->expires_at ? (double) lease->expires_at : 1;
    buf_add (out, &score, sizeof score);
    if (has_attempts) {
        buf_add (out, &lease->tag, sizeof lease->tag);
        buf_add (out, &lease->max_attempts, sizeof lease->max_attempts);
    }
    if (lease->reason.size) {
        buf_add (out, &(uint16_t) { (uint16_t) lease->reason.size }, sizeof (uint16_t));
        buf_add (out, lease->reason.data, lease->reason.size);
    }
    buf_add (out, &(uint32_t) { (uint32_t) lease->queue.size }, sizeof (uint32_t));
    buf_add (out, lease->queue.data, lease->queue.size);
}

void
lease_encode_elements (const job_lease_t *lease, buf_t *out)
{
    if (lease->is_batch)
        buf_add (out, lease->element.data, lease->element.size);
    else if (lease_has_score (lease->command)) {
        wire_add_array (out, 2);
        wire_add_bytes (out, lease->element);
        wire_add_real (out, lease->score);
    } else
        wire_add_bytes (out, lease->element);
}

bool
lease_identify (const entry_t *entry, bytes_t *queue_p, char receipt[LEASE_RECEIPT_DIGITS])
{
    job_lease_t lease;
    if (entry_key (entry).size != LEASE_KEY_SIZE || !lease_decode (entry_value (entry), &lease))
        return false;
    lease_print_receipt (bytes_load8 (entry_key (entry).data + PAGES_TAG_SIZE), receipt);
    *queue_p = lease.queue;
    return true;
}

void
lease_answer_taken (op_context_t *call, const job_lease_t *lease, uint64_t version, uint64_t deadline)
{
    buf_t *tree = &call->storage->scratch;
    char receipt[LEASE_RECEIPT_DIGITS];
    lease_print_receipt (lease_receipt (call->storage, version), receipt);
    buf_reset (tree);
    wire_add_array (tree, 1 + lease_count (*lease) + (!lease->is_batch && lease_has_score (lease->command)));
    wire_add_str (tree, bytes_of (receipt, sizeof receipt));
    if (lease->is_batch)
        buf_add (tree, lease->element.data, lease->element.size);
    else
        wire_add_bytes (tree, lease->element);
    if (!lease->is_batch && lease_has_score (lease->command))
        wire_add_real (tree, lease->score);
    if (tree->failed) // The element returns when its lease ends
        call_refuse_no_memory (call);
    else
        lease_answer (call, lease, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (tree) }, version,
                      deadline);
    buf_trim (tree, 1u << 20);
}

void
lease_replay (op_context_t *call, uint64_t seq)
{
    const request_t *asked = call->request;
    lease_address_t address;
    job_lease_t lease;
    call->saw = call->partition->sequence; // An uncommitted write may have ended or extended the lease
    if (lease_find (call, &address, lease_receipt (call->storage, seq), &lease))
        lease_answer_taken (call, &lease, seq, entry_deadline (call->place.entry));
    else
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
    call->request = asked;
}
