//  mirror_commit: see mirror_commit.h.
//  SPDX-License-Identifier: MPL-2.0
#include "mirror_commit.h"

#include <inttypes.h>
#include <sys/param.h>

#include "cmd/transfer/copy/mirror_step.h"
#include "data/partition/intent.h"
#include "host/clocks.h"
#include "mirror_state.h"
#include "protocol/feature.h"

static constexpr uint64_t CHUNK_BYTES = 1U << 20;
static constexpr uint64_t TRANSACTION_BYTES = 4U << 20; // A larger one would stall the target's readers
//  What remains of this TTL tells a journal's age, without comparing the clocks of two machines.
static constexpr uint64_t JOURNAL_TTL_MS = WIRE_TTL_MAX / 2;
static constexpr uint64_t HEAD = UINT64_MAX; // In place of a chunk's number

typedef struct {
    uint64_t chunks, stored_at, offset, version;
} s_head_t;

typedef char s_key_t[TARGET_MAP_MAX + 32];

static zgrid_bytes_t
s_public (bytes_t bytes)
{
    return (zgrid_bytes_t) { bytes.data, bytes.size };
}

static bytes_t
s_key (s_key_t key, const char *map, uint64_t chunk)
{
    size_t size = (size_t) snprintf (key, sizeof (s_key_t), "\xffjrnl%c%s%c", 0, map, 0);
    if (chunk != HEAD)
        size += (size_t) snprintf (key + size, sizeof (s_key_t) - size, "%" PRIu64, chunk);
    return bytes_of (key, size);
}

static void
s_encode_head (const s_head_t *head, buf_t *out)
{
    wire_add_array (out, 4);
    wire_add_uint (out, head->chunks);
    wire_add_uint (out, head->stored_at);
    wire_add_uint (out, head->offset);
    wire_add_uint (out, head->version);
}

static bool
s_keep_lock (const mirror_part_t *part)
{
    return !part->keep_lock || part->keep_lock (part->arg);
}

static bool
s_fail_damaged (copy_target_t *target, const char *map)
{
    return copy_fail (target->error, ZGRID_WRONGTYPE,
                      "the mirror's journal for map %s is damaged; run `zgrid --map " MIRROR_STATE_MAP
                      " del %s` in the target to copy the map again",
                      map, map);
}

//  ------------------------------------------------------------------------------------------------
//  Writing steps one after the other

static bool
s_move_head (copy_target_t *target, const char *map, const s_head_t *head)
{
    s_key_t key;
    buf_t value = BUF_INIT;
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.keep_ttl = options.if_present = true;
    s_encode_head (head, &value);
    int status = value.failed
                     ? ZGRID_NOMEM
                     : zgrid_client_put (target->client, MIRROR_STATE_MAP, s_public (s_key (key, map, HEAD)),
                                         s_public (buf_bytes (&value)), &options, nullptr);
    buf_clear (&value);
    return status == ZGRID_NOTFOUND
               ? copy_fail (target->error, ZGRID_MISMATCH, "the mirror's journal for map %s is gone", map)
               : mirror_state_check (target, status);
}

//  Replaces MIRROR_CHAINED by a version. `head` is NULL if there is no journal.
static bool
s_resolve_chain (copy_target_t *target, const char *map, copy_entry_t *entry, s_head_t *head, uint64_t offset)
{
    if (head && head->offset == offset) {
        entry->if_version = head->version;
        return true;
    }
    zgrid_entry_t reply;
    zgrid_bytes_t key = s_public (entry->key);
    int status = zgrid_client_call (target->client, "EXISTS", map, &key, nullptr, nullptr, &reply);
    if (status != ZGRID_OK && status != ZGRID_NOTFOUND)
        return target_fail (target, status, map, zgrid_client_error (target->client));
    entry->if_version = status == ZGRID_OK ? reply.version : 0;
    if (!head)
        return true;
    head->offset = offset;
    head->version = entry->if_version;
    return s_move_head (target, map, head);
}

//  `shift` converts the steps' expiry times to this process's clock.
static bool
s_write_steps (copy_target_t *target, const mirror_part_t *part, s_head_t *head, int64_t shift)
{
    const char *batch_map = part->map;
    bytes_t rest = bytes_after (part->steps, head ? head->offset : 0);
    mirror_step_t step;
    bool good = true;
    for (size_t left = rest.size; good && mirror_step_next (&rest, &step); left = rest.size) {
        copy_entry_t *entry = &step.entry;
        const char *map = step.is_lease ? MIRROR_STATE_MAP : part->map;
        bool is_chained = entry->if_version == MIRROR_CHAINED;
        if (entry->expires_at)
            entry->expires_at = (uint64_t) MAX ((int64_t) entry->expires_at + shift, 1);
        good = s_keep_lock (part)
               && (!(is_chained || strcmp (map, batch_map) != 0) || target_flush (target, batch_map))
               && (!is_chained || s_resolve_chain (target, map, entry, head, part->steps.size - left))
               && target_add (target, map, entry);
        batch_map = map;
    }
    good = good && (rest.size == 0 || s_fail_damaged (target, part->map)) && target_flush (target, batch_map);
    return s_keep_lock (part) && good;
}

bool
mirror_commit_piecemeal (copy_target_t *target, const mirror_part_t *part)
{
    target->arg = part->arg;
    return s_write_steps (target, part, nullptr, 0);
}

//  ------------------------------------------------------------------------------------------------
//  Journals

static bool
s_delete (copy_target_t *target, const char *map, uint64_t chunk)
{
    s_key_t key;
    int status = zgrid_client_del (target->client, MIRROR_STATE_MAP, s_public (s_key (key, map, chunk)),
                                   nullptr, nullptr);
    return status == ZGRID_NOTFOUND || mirror_state_check (target, status);
}

//  Chunks are stored from the first and deleted from the last, so an interruption leaves no gap.
static bool
s_delete_journal (copy_target_t *target, const mirror_part_t *part, uint64_t chunks)
{
    bool good = s_delete (target, part->map, HEAD);
    while (good && chunks--)
        good = s_keep_lock (part) && s_delete (target, part->map, chunks);
    return good;
}

bool
mirror_commit_discard (copy_target_t *target, const char *map)
{
    for (uint64_t chunks = 0;; chunks++) {
        s_key_t room;
        zgrid_bytes_t key = s_public (s_key (room, map, chunks));
        int status = zgrid_client_call (target->client, "EXISTS", MIRROR_STATE_MAP, &key, nullptr, nullptr,
                                        nullptr);
        if (status == ZGRID_NOTFOUND)
            return s_delete_journal (target, &(mirror_part_t) { .map = map }, chunks);
        if (!mirror_state_check (target, status))
            return false;
    }
}

static uint64_t
s_chunk_size (const copy_target_t *target)
{
    return MIN (target->value_max, CHUNK_BYTES);
}

static s_head_t
s_first_head (const copy_target_t *target, const mirror_part_t *part, uint64_t now)
{
    return (s_head_t) { (part->steps.size + s_chunk_size (target) - 1) / s_chunk_size (target), now, 0, 0 };
}

static bool
s_store_chunks (copy_target_t *target, const mirror_part_t *part)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.ttl_ms = JOURNAL_TTL_MS;
    bytes_t rest = part->steps;
    for (uint64_t chunk = 0; rest.size; chunk++) {
        s_key_t key;
        zgrid_bytes_t piece = { rest.data, MIN (rest.size, s_chunk_size (target)) };
        rest = bytes_after (rest, piece.size);
        if (!s_keep_lock (part)
            || !mirror_state_check (target, zgrid_client_put (target->client, MIRROR_STATE_MAP,
                                                              s_public (s_key (key, part->map, chunk)), piece,
                                                              &options, nullptr)))
            return false;
    }
    return true;
}

static void
s_require_cursor (mirror_transaction_t *transaction, const mirror_part_t *part)
{
    mirror_transaction_require (transaction, MIRROR_STATE_MAP, bytes_str (part->map), part->cursor_version);
}

static bool
s_store_heads (copy_target_t *target, const mirror_part_t *parts, size_t count, uint64_t now)
{
    mirror_transaction_t transaction = { .record_count = 0 };
    const options_t options = { .given = OPT_px, .time = JOURNAL_TTL_MS };
    buf_t encoded = BUF_INIT;
    for (const mirror_part_t *part = parts; part < parts + count; part++) {
        s_key_t key;
        s_head_t head = s_first_head (target, part, now);
        buf_reset (&encoded);
        s_encode_head (&head, &encoded);
        bytes_t value = buf_bytes (&encoded);
        s_require_cursor (&transaction, part);
        mirror_transaction_write (&transaction, MIRROR_STATE_MAP, s_key (key, part->map, HEAD), &value,
                                  &options);
        transaction.records.failed |= encoded.failed;
    }
    bool good = mirror_transaction_commit_at_cursors (&transaction, target);
    mirror_transaction_clear (&transaction);
    buf_clear (&encoded);
    return good;
}

static bool
s_commit_journals (copy_target_t *target, const mirror_part_t *parts, size_t count)
{
    for (size_t at = 0; at < count; at++)
        if (!s_store_chunks (target, &parts[at]))
            return false;
    uint64_t now = clocks_ms (CLOCK_MONOTONIC);
    bool good = s_store_heads (target, parts, count, now);
    for (const mirror_part_t *part = parts; good && part < parts + count; part++) {
        s_head_t head = s_first_head (target, part, now);
        target->arg = part->arg;
        good = s_write_steps (target, part, &head, 0) && s_delete_journal (target, part, head.chunks);
    }
    return good;
}

typedef struct {
    copy_target_t *target;
    const mirror_part_t *part;
} s_recovery_t;

//  A change does not match if it was written before the interruption.
static bool
s_on_repeated (void *arg, const copy_entry_t *entry, const target_outcome_t *outcome)
{
    const s_recovery_t *self = arg;
    int status = outcome->status;
    if (status == ZGRID_OK || (status == ZGRID_MISMATCH && entry->if_version))
        return true;
    if (status == ZGRID_TOOBIG)
        return self->part->skip_step (self->part->arg);
    return status == ZGRID_NOTFOUND || target_fail (self->target, status, self->part->map, outcome->detail);
}

static bool
s_read_chunks (copy_target_t *target, const mirror_part_t *part, const s_head_t *head, buf_t *steps)
{
    for (uint64_t chunk = 0; chunk < head->chunks; chunk++) {
        s_key_t key;
        zgrid_entry_t entry;
        if (!s_keep_lock (part))
            return false;
        int status = zgrid_client_get (target->client, MIRROR_STATE_MAP,
                                       s_public (s_key (key, part->map, chunk)), nullptr, &entry);
        if (status != ZGRID_OK)
            return status == ZGRID_NOTFOUND ? s_fail_damaged (target, part->map)
                                            : mirror_state_check (target, status);
        buf_add (steps, entry.value.data, entry.value.size);
    }
    return (!steps->failed || copy_out_of_memory (target->error))
           && (head->offset < steps->size || s_fail_damaged (target, part->map));
}

bool
mirror_commit_recover (copy_target_t *target, const mirror_part_t *part)
{
    s_key_t key;
    zgrid_entry_t entry;
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.want_ttl = true;
    int status = zgrid_client_get (target->client, MIRROR_STATE_MAP, s_public (s_key (key, part->map, HEAD)),
                                   &options, &entry);
    if (status != ZGRID_OK)
        return status == ZGRID_NOTFOUND ? mirror_commit_discard (target, part->map)
                                        : mirror_state_check (target, status);
    mp_reader_t reader = mp_of (bytes_of (entry.value.data, entry.value.size));
    s_head_t head;
    uint32_t fields;
    if (!mp_array (&reader, &fields) || fields != 4 || !mp_uint (&reader, &head.chunks)
        || !mp_uint (&reader, &head.stored_at) || !mp_uint (&reader, &head.offset)
        || !mp_uint (&reader, &head.version))
        return s_fail_damaged (target, part->map);
    int64_t age = entry.ttl_ms < 0 ? 0 : (int64_t) JOURNAL_TTL_MS - entry.ttl_ms;
    int64_t shift = (int64_t) clocks_ms (CLOCK_MONOTONIC) - age - (int64_t) head.stored_at;

    buf_t steps = BUF_INIT;
    mirror_part_t stored = *part;
    target_outcome_fn *outcome = target->outcome;
    target->outcome = s_on_repeated;
    target->arg = &(s_recovery_t) { target, part };
    bool good = s_read_chunks (target, part, &head, &steps);
    stored.steps = buf_bytes (&steps);
    good = good && s_write_steps (target, &stored, &head, shift)
           && s_delete_journal (target, part, head.chunks);
    target->outcome = outcome;
    target->arg = part->arg;
    buf_clear (&steps);
    return good;
}

//  ------------------------------------------------------------------------------------------------
//  Steps that fit into one transaction

static void
s_add_collection (mirror_transaction_t *transaction, collections_writer_t *writer, const char *map,
                  const copy_entry_t *entry)
{
    if (entry->if_version && entry->if_version != MIRROR_CHAINED)
        mirror_transaction_require (transaction, map, entry->key, entry->if_version);
    writer->options = OPT_mirror;
    collections_encode (writer, map, entry);
    buf_add (&transaction->records, writer->records.data, writer->records.size);
    transaction->records.failed |= writer->records.failed;
    transaction->record_count += writer->record_count;
    buf_reset (&writer->records);
    writer->record_count = 0;
    writer->options = 0;
}

//  Returns false if the steps do not fit.
static bool
s_add_part (mirror_transaction_t *transaction, copy_target_t *target, const mirror_part_t *part)
{
    uint64_t now = clocks_ms (CLOCK_MONOTONIC);
    mirror_step_t step;
    s_require_cursor (transaction, part);
    for (bytes_t rest = part->steps; mirror_step_next (&rest, &step);) {
        const copy_entry_t *entry = &step.entry;
        const char *map = step.is_lease ? MIRROR_STATE_MAP : part->map;
        if (target_needs_pages (target, entry) || transaction->record_count > TRANSACT_ITEMS_MAX)
            return false;
        if (!entry->present || (entry->expires_at && entry->expires_at <= now))
            mirror_transaction_write (transaction, map, entry->key, nullptr,
                                      &(options_t) { .given = OPT_mirror | OPT_skipkept });
        else if (entry->type == COPY_STRING)
            mirror_transaction_write (transaction, map, entry->key, &entry->value,
                                      &(options_t) { .given = OPT_mirror | (entry->expires_at ? OPT_px : 0),
                                                     .time = entry->expires_at - now });
        else
            s_add_collection (transaction, &target->collections, map, entry);
    }
    return transaction->record_count <= TRANSACT_ITEMS_MAX;
}

static bool
s_is_collection (const copy_entry_t *entry)
{
    return entry->present && entry->type != COPY_STRING;
}

//  The reply to a transaction has no versions, but nobody else can have changed the collections since.
static bool
s_report_outcomes (copy_target_t *target, const mirror_part_t *part)
{
    mirror_step_t step;
    int added = 0;
    zgrid_pipeline_reset (target->pipeline);
    for (bytes_t rest = part->steps; added >= 0 && mirror_step_next (&rest, &step);)
        if (s_is_collection (&step.entry))
            added = zgrid_pipeline_call (target->pipeline, "EXISTS", part->map,
                                         &(zgrid_bytes_t) { step.entry.key.data, step.entry.key.size },
                                         nullptr, nullptr);
    bool good = target_execute_all (target, part->map, added);
    size_t request = 0;
    for (bytes_t rest = part->steps; good && mirror_step_next (&rest, &step);) {
        const zgrid_entry_t *reply = s_is_collection (&step.entry)
                                         ? zgrid_pipeline_entry (target->pipeline, request++)
                                         : nullptr;
        target_outcome_t outcome = { .version = reply && reply->status == ZGRID_OK ? reply->version : 0 };
        good = target->outcome (part->arg, &step.entry, &outcome);
    }
    return good;
}

//  Returns ZGRID_TOOBIG without sending anything if the steps do not fit.
static int
s_transact (copy_target_t *target, const mirror_part_t *parts, size_t count)
{
    mirror_transaction_t transaction = { .record_count = 0 };
    uint64_t bytes = 0;
    for (size_t at = 0; at < count; at++)
        bytes += parts[at].steps.size;
    bool fits = target->level >= FEATURE_MIRRORED_MAPS
                && bytes <= MIN (target->value_max / 2, TRANSACTION_BYTES);
    for (size_t at = 0; fits && at < count; at++)
        fits = s_add_part (&transaction, target, &parts[at]);
    int status = fits ? mirror_transaction_commit (&transaction, target->client) : ZGRID_TOOBIG;
    mirror_transaction_clear (&transaction);
    return status;
}

bool
mirror_commit (copy_target_t *target, const mirror_part_t *parts, size_t count)
{
    if (count == 0)
        return true;
    int status = s_transact (target, parts, count);
    //  With a journal, each step has its own outcome, which shows the key that is to blame.
    if (status == ZGRID_TOOBIG || status == ZGRID_MISMATCH || status == ZGRID_MALFORMED
        || status == ZGRID_WRONGTYPE || status == ZGRID_OVERFLOW || status == ZGRID_BADOP
        || status == ZGRID_NOT_IN_AP_MODE)
        return s_commit_journals (target, parts, count);
    if (status != ZGRID_OK)
        return copy_fail (target->error, status,
                          "cannot write to the target: %s; check its limits, and run `zgrid check` there",
                          zgrid_client_error (target->client));
    for (size_t at = 0; at < count; at++)
        if (!s_report_outcomes (target, &parts[at]))
            return false;
    return true;
}
