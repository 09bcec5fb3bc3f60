//  forward_group: clients, the records of their messages, and the replies to these.
//  SPDX-License-Identifier: MPL-2.0
#include "forward_impl.h"
#include "base/mem.h"
#include "protocol/wire_impl.h"

//  ------------------------------------------------------------------------------------------------
//  Clients

static forward_client_t *
s_find_client (const forward_t *self, bytes_t route, uint64_t hash)
{
    for (hash_link_t *link = hash_table_find (&self->clients, hash); link; link = hash_table_next (link)) {
        forward_client_t *client = (forward_client_t *) link;
        if (bytes_equal (bytes_of (client->route, client->route_size), route))
            return client;
    }
    return NULL;
}

//  Finds or creates the client of a routing id. NULL without memory.
static forward_client_t *
s_client (forward_t *self, bytes_t route)
{
    uint64_t hash = hash_key (&self->secret, route);
    forward_client_t *client = s_find_client (self, route, hash);
    if (client || !hash_table_reserve (&self->clients))
        return client;
    client = mem_alloc_zero (1, sizeof (forward_client_t) + route.size);
    if (!client)
        return NULL;
    client->link.hash = hash;
    client->route_size = route.size;
    if (route.size)
        memcpy (client->route, route.data, route.size);
    hash_table_add (&self->clients, &client->link);
    return client;
}

bool
forward_passes_through (const forward_t *self, bytes_t route)
{
    if (!self->alone || self->count == 0)
        return self->alone;
    const forward_client_t *client = s_find_client (self, route, hash_key (&self->secret, route));
    return !client || client->ordered == 0;
}

//  ------------------------------------------------------------------------------------------------
//  Groups

group_t *
forward_open (forward_t *self, bytes_t route, const bytes_t *envelope, size_t envelope_count)
{
    size_t size = 0;
    assert (envelope_count <= WIRE_ENVELOPE_MAX);
    for (size_t at = 0; at < envelope_count; at++)
        size += envelope[at].size;
    group_t *group = mem_alloc_zero (1, sizeof (group_t) + size);
    forward_client_t *client = group ? s_client (self, route) : NULL;
    if (!client) {
        mem_free (group);
        return NULL;
    }
    group->client = client;
    client->groups++;
    group->number = ++self->last_number;
    group->whole = envelope_count > 0;
    group->envelope_count = envelope_count;
    uint8_t *to = group->envelope;
    for (size_t at = 0; at < envelope_count; at++) {
        group->envelope_sizes[at] = envelope[at].size;
        if (envelope[at].size)
            memcpy (to, envelope[at].data, envelope[at].size);
        to += envelope[at].size;
    }
    wire_begin (&group->replies);
    return group;
}

void
forward_reply_singly (group_t *group)
{
    group->singly = true;
}

bool
forward_check_session (const options_t *options, const char **why)
{
    if (!(options->given & OPT_session) || options->session.kind == VALUE_NIL)
        return true;
    *why = "a session ID must be 16 bytes";
    return options->session.kind == VALUE_BYTES && options->session.bytes.size == SESSION_SIZE;
}

void
forward_with (group_t *group, const options_t *options)
{
    if (options->given & OPT_session) {
        group->with_session = options->session.kind == VALUE_BYTES;
        if (group->with_session)
            memcpy (group->session, options->session.bytes.data, SESSION_SIZE);
    }
    if (options->given & OPT_ack)
        group->ack = options->ack;
    if (options->given & OPT_deadline)
        group->deadline = options->deadline;
    if (options->given & OPT_sent)
        group->sent = options->sent;
}

static void
s_list (forward_t *self, group_t *group, uint64_t now)
{
    if (group->listed)
        return;
    group->listed = true;
    group->since = now;
    if (group->client->route_size)
        TAILQ_INSERT_TAIL (&self->replying, group, place);
    else { // Replies for different clients leave at the end of this turn
        group->since -= self->config.linger;
        TAILQ_INSERT_HEAD (&self->replying, group, place);
    }
}

static void
s_unlist (forward_t *self, group_t *group)
{
    if (!group->listed)
        return;
    group->listed = false;
    TAILQ_REMOVE (&self->replying, group, place);
}

void
group_destroy (forward_t *self, group_t *group)
{
    forward_client_t *client = group->client;
    s_unlist (self, group);
    if (--client->groups == 0) {
        assert (client->records[false] == 0 && client->records[true] == 0);
        hash_table_remove (&self->clients, &client->link);
        mem_free (client);
    }
    buf_clear (&group->replies);
    mem_free (group);
}

//  Sends the available replies.
static void
s_emit (forward_t *self, group_t *group)
{
    buf_t *replies = &group->replies;
    bytes_t route = bytes_of (group->client->route, group->client->route_size);
    bool sends = !replies->failed && replies->size > WIRE_SIGNATURE_SIZE && self->port.reply;
    if (sends && group->singly)
        self->port.reply_singly (self->port.arg, route, buf_bytes (replies), group->said);
    else if (sends) {
        bytes_t envelope[WIRE_ENVELOPE_MAX];
        const uint8_t *at = group->envelope;
        for (size_t index = 0; index < group->envelope_count; index++) {
            envelope[index] = bytes_of (at, group->envelope_sizes[index]);
            at += group->envelope_sizes[index];
        }
        self->port.reply (self->port.arg, route, envelope, group->envelope_count, buf_bytes (replies),
                          group->said);
    }
    buf_reset (replies);
    wire_begin (replies);
    group->said = 0;
    group->is_urgent = false;
}

void
group_settle (forward_t *self, group_t *group, uint64_t now)
{
    bool complete = group->closed && group->pending == 0;
    if (group->step) {
        if (complete)
            TAILQ_INSERT_TAIL (&self->answered_steps, group, place);
        return;
    }
    bool is_due = !group->whole && (group->is_urgent || group->replies.size >= self->config.body_bytes);
    if (complete || is_due)
        s_emit (self, group);
    if (complete)
        group_destroy (self, group);
    else if (is_due)
        s_unlist (self, group);
    else if (group->replies.size > WIRE_SIGNATURE_SIZE && !group->whole)
        s_list (self, group, now);
}

void
forward_close (forward_t *self, group_t *group, uint64_t now)
{
    group->closed = true;
    group_settle (self, group, now);
}

void
groups_turn (forward_t *self, uint64_t now)
{
    group_t *group;
    while ((group = TAILQ_FIRST (&self->replying)) && now - group->since >= self->config.linger) {
        s_emit (self, group);
        s_unlist (self, group);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Replies

buf_t *
forward_replies (group_t *group)
{
    return &group->replies;
}

void
forward_answered (group_t *group, uint64_t records)
{
    group->said += records;
}

//  Finds the part of a reply after its id, and its number of elements. False: malformed.
static bool
s_behind_id (bytes_t record, uint32_t *count, bytes_t *rest)
{
    mp_reader_t reader = mp_of (record);
    uint64_t id;
    if (!mp_array (&reader, count) || !mp_uint (&reader, &id))
        return false;
    *rest = bytes_of (reader.at, (size_t) (reader.end - reader.at));
    return true;
}

//  Returns a reply unchanged except for its id. spare: BUSY may replace it if the message is full.
void
group_reply_raw (forward_t *self, group_t *group, uint64_t id, bytes_t record, bool spare)
{
    uint32_t count;
    bytes_t rest;
    buf_t *out = &group->replies;
    bool full = group->whole && group->said && out->size + record.size > self->config.window_bytes;
    if (!s_behind_id (record, &count, &rest))
        wire_reply_error (out, id, ZGRID_MAYBE, "invalid reply");
    else if (full && spare)
        wire_reply_error (out, id, ZGRID_BUSY, "the replies exceed limits.window_bytes");
    else if (buf_reserve (out, 2 * WIRE_HEAD_MAX + rest.size)) {
        uint8_t *at = out->data + out->size;
        if (count > 15)
            at = wire_poke_big (at, 0xdd, count, 4);
        else
            *at++ = (uint8_t) (0x90 | count);
        out->size = (size_t) (wire_poke_body (wire_poke_uint (at, id), rest) - out->data);
    }
    group->said++;
}

void
group_reply_refusal (group_t *group, uint64_t id, unsigned status, refusal_t reason, const char *text)
{
    refusal_reply (&group->replies, id, status, reason, text);
    group->said++;
}

void
group_reply_error (group_t *group, uint64_t id, unsigned status, const char *text)
{
    group_reply_refusal (group, id, status, REFUSAL_NONE, text);
}

//  ------------------------------------------------------------------------------------------------
//  Sums over partitions

static void
s_sum_reply (fanout_t *sum)
{
    buf_t *out = &sum->group->replies;
    buf_t missed = BUF_INIT;
    meta_t meta = { .given = 0 };
    if (sum->missed_count) {
        wire_add_array (&missed, sum->missed_count);
        buf_add (&missed, sum->missed.data, sum->missed.size);
        meta = (meta_t) { .given = META_missed, .missed = buf_bytes (&missed) };
    }
    if (sum->ignored.size) {
        meta.given |= META_ignored;
        meta.ignored = buf_bytes (&sum->ignored);
    }
    if (sum->status)
        refusal_reply (out, sum->id, sum->status, sum->reason, sum->why[0] ? sum->why : NULL);
    else if (missed.failed || sum->missed.failed)
        wire_reply_error (out, sum->id, ZGRID_NOMEM, "out of memory");
    else
        wire_reply (out, sum->id, sum->missed_count ? ZGRID_PARTIAL : ZGRID_OK,
                    value_int ((int64_t) sum->total), 0, &meta);
    sum->group->said++;
    buf_clear (&missed);
}

void
sum_answer (fanout_t *sum, uint32_t partition, const reply_t *reply)
{
    if (reply)
        meta_keep_ignored (reply->meta, &sum->ignored);
    if (!reply) {
        for (; partition < sum->partitions; partition += sum->stride, sum->missed_count++)
            wire_add_uint (&sum->missed, partition);
    } else if (reply->status != ZGRID_OK) {
        if (!sum->status) {
            sum->reason = refusal_of (reply);
            wire_reply_text (reply, sum->why);
        }
        sum->status = sum->status ? sum->status : reply->status;
    } else if (reply->value.kind == VALUE_INT)
        sum->total += (uint64_t) reply->value.integer;
    if (--sum->pending)
        return;
    s_sum_reply (sum);
    buf_clear (&sum->missed);
    buf_clear (&sum->ignored);
    mem_free (sum);
}
