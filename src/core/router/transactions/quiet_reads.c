//  quiet_reads: see quiet_reads.h.
//  SPDX-License-Identifier: MPL-2.0
#include "quiet_reads.h"

#include "base/fault_rules.h"
#include "storage/maps/missing_keys.h"

constexpr size_t S_TAG_DIGITS = 10;

void
quiet_reads_begin (commit_t *self)
{
    self->is_quiet = true;
    for (commit_part_t *part = self->parts.items; part < self->parts.items + self->parts.count; part++)
        part->known = log_positions_get (self->positions, part->partition);
}

//  ------------------------------------------------------------------------------------------------
//  Replies

//  The last item of a reply to PROBE.
typedef struct {
    log_position_t position;
    uint32_t count;       // Of versions: one for each condition on a missing key, and one for each record
    mp_reader_t versions; // At the first of them
} s_probed_t;

static bool
s_open (const commit_part_t *part, s_probed_t *probed)
{
    mp_reader_t *reader = &probed->versions;
    *reader = mp_of (buf_bytes (&part->replies));
    for (uint32_t at = 0; at < part->records_count; at++)
        if (!mp_skip (reader))
            return false;
    if (!mp_array (reader, &probed->count) || probed->count < 2 + part->records_count)
        return false;
    probed->count -= 2;
    return mp_uint (reader, &probed->position.epoch) && mp_uint (reader, &probed->position.sequence);
}

//  The version of a missing key holds the number of a removal, since which the key has been missing.
static uint64_t
s_last_change (uint64_t version)
{
    return LEFT_OUT (quiet_missing) && version & MISSING_KEYS_TAG ? 0 : version & ~MISSING_KEYS_TAG;
}

//  A recovery, a wipe or a restore changes keys without giving them new versions, but it raises the epoch.
static bool
s_is_quiet (log_position_t known, uint64_t epoch, uint64_t version)
{
    return HOLDS (quiet_epoch, known.epoch == epoch)
           && HOLDS (quiet_version, s_last_change (version) <= known.sequence);
}

bool
quiet_reads_accept (commit_t *self, commit_part_t *part, const reply_t *reply)
{
    mp_reader_t replies = mp_of (reply->value.bytes);
    uint32_t count;
    s_probed_t probed;
    if (reply->value.kind != VALUE_TREE || !mp_array (&replies, &count) || count != part->records_count + 1)
        return false;
    buf_reset (&part->replies);
    buf_add (&part->replies, replies.at, (size_t) (replies.end - replies.at));
    if (part->replies.failed || !s_open (part, &probed))
        return false;
    if (LEFT_OUT (quiet_before))
        part->known = log_positions_get (self->positions, part->partition);
    for (uint32_t at = 0; at < probed.count; at++) {
        uint64_t version;
        if (!mp_uint (&probed.versions, &version))
            return false;
        self->is_quiet = self->is_quiet && s_is_quiet (part->known, probed.position.epoch, version);
    }
    part->probes_count = probed.count;
    log_positions_note (self->positions, part->partition, probed.position);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Requests

static void
s_add_next_version (buf_t *out, s_probed_t *probed, bytes_t map, bytes_t key)
{
    uint64_t version = 0;
    (void) mp_uint (&probed->versions, &version);
    intent_add_condition (out, map, key, version);
}

//  Adds the conditions that the part's keys still have the versions of the first round.
static bool
s_add_validation (buf_t *out, const commit_part_t *part)
{
    s_probed_t probed;
    if (!s_open (part, &probed))
        return false;
    wire_add_array (out, part->conditions_count + part->records_count);
    mp_reader_t reader = mp_of (buf_bytes (&part->conditions));
    for (intent_condition_t condition; intent_read_condition (&reader, &condition);)
        if (condition.version)
            intent_add_condition (out, condition.map, condition.key, condition.version);
        else
            s_add_next_version (out, &probed, condition.map, condition.key);
    reader = mp_of (buf_bytes (&part->records));
    for (request_t record; wire_next_request (&reader, &record) == WIRE_RECORD;)
        s_add_next_version (out, &probed, record.map, record.key);
    return true;
}

//  The digits of a partition's tag are a key in that partition. They are much cheaper to write than the name
//  of an intent.
static bytes_t
s_routing_key (uint32_t tag, char digits[S_TAG_DIGITS])
{
    size_t first = S_TAG_DIGITS;
    for (; tag; tag /= 10)
        digits[--first] = (char) ('0' + tag % 10);
    return bytes_of (digits + first, S_TAG_DIGITS - first);
}

bool
quiet_reads_send (commit_t *self, commit_part_t *part)
{
    buf_t *out = &self->scratch.exec;
    buf_reset (out);
    wire_add_array (out, 2);
    if (self->state == COMMIT_PROBING) {
        intent_add_list (out, &(intent_list_t) { part->conditions_count, buf_bytes (&part->conditions) });
        intent_add_list (out, &(intent_list_t) { part->records_count, buf_bytes (&part->records) });
    } else if (LEFT_OUT (read_validation))
        return true;
    else if (s_add_validation (out, part))
        wire_add_array (out, 0);
    else
        return false;
    char digits[S_TAG_DIGITS];
    const commit_ask_t ask = { .op = OP_PROBE,
                               .key = s_routing_key (self->port.tags[part->partition], digits),
                               .value = { .kind = VALUE_TREE, .bytes = buf_bytes (out) },
                               .until = self->until };
    if (out->failed || !self->port.ask (self->port.arg, &ask, (uint32_t) (part - self->parts.items)))
        return false;
    self->pending++;
    return true;
}
