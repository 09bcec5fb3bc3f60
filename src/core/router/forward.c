//  forward: see forward.h. Finds owners in the view, and accepts records.
//  SPDX-License-Identifier: MPL-2.0
#include "forward.h"

#include <stdio.h>
#include <sys/param.h>

#include "protocol/queue_keys.h"
#include "forward_impl.h"
#include "protocol/op_options.h"
#include "base/mem.h"
#include "split.h"
#include "storage/operations/scan_page.h"

//  ------------------------------------------------------------------------------------------------
//  Creation and destruction

static void
s_default (uint64_t *number, uint64_t otherwise)
{
    if (*number == 0)
        *number = otherwise;
}

forward_t *
forward_new (const forward_config_t *config, const forward_port_t *port)
{
    forward_t *self = mem_alloc_zero (1, sizeof (forward_t));
    if (!self || !(self->slab = slab_new ())) {
        mem_free (self);
        return NULL;
    }
    self->config = *config;
    self->port = *port;
    TAILQ_INIT (&self->due);
    TAILQ_INIT (&self->replying);
    TAILQ_INIT (&self->batches.unsent);
    TAILQ_INIT (&self->batches.spare);
    TAILQ_INIT (&self->watchers.idle);
    TAILQ_INIT (&self->monitor.by_turn);
    TAILQ_INIT (&self->monitor.by_release);
    TAILQ_INIT (&self->answered_steps);
    forward_config_t *mine = &self->config;
    mine->records_max = mine->records_max ? mine->records_max : 65536;
    mine->body_records = mine->body_records ? mine->body_records : 1024;
    s_default (&mine->bytes_max, 256u << 20);
    s_default (&mine->window_records, 8192);
    s_default (&mine->window_bytes, 4u << 20);
    s_default (&mine->body_bytes, 1u << 20);
    s_default (&mine->deadline, 5000);
    s_default (&mine->gateway_deadline, mine->deadline);
    s_default (&mine->silence, 500);
    s_default (&mine->patience, 3000);
    s_default (&mine->linger, 2);
    hash_secret (&self->secret, mine->seed);
    return self;
}

//  Groups are freed with their records.
void
forward_destroy (forward_t **self_p)
{
    forward_t *self = *self_p;
    if (!self)
        return;
    self->port.reply = NULL;
    forward_watch_clear (self);
    batches_clear (self);
    while (self->wakes.count)
        record_fail (self, record_at (self, 0), ZGRID_UNAVAILABLE, NULL, 0);
    while (!TAILQ_EMPTY (&self->answered_steps)) {
        group_t *group = TAILQ_FIRST (&self->answered_steps);
        TAILQ_REMOVE (&self->answered_steps, group, place);
        group_destroy (self, group);
    }
    assert (self->clients.count == 0 && self->orders.count == 0 && self->sent.count == 0);
    hash_table_clear (&self->clients, NULL);
    hash_table_clear (&self->orders, NULL);
    hash_table_clear (&self->sent, NULL);
    hash_table_clear (&self->locks, NULL);
    mem_free (self->wakes.timers);
    mem_free (self->targets);
    mem_free (self->owned);
    buf_clear (&self->body);
    buf_clear (&self->step);
    buf_clear (&self->large);
    buf_clear (&self->prepared);
    view_destroy (&self->view);
    slab_destroy (&self->slab);
    mem_free (self);
    *self_p = NULL;
}

void
forward_set_wall_clock (forward_t *self, uint64_t wall)
{
    self->wall = wall;
}

const view_t *
forward_view (const forward_t *self)
{
    return self->view;
}

uint32_t
forward_count (const forward_t *self)
{
    return self->count;
}

uint32_t
forward_waiting (const forward_t *self)
{
    return self->waiting;
}

void
forward_abandon_waits (forward_t *self, forward_connected_fn *is_connected, void *arg, uint64_t now)
{
    forward_watch_end (self, is_connected, arg, now);
    records_abandon_waits (self, is_connected, arg, now);
}

bool
forward_has_due (const forward_t *self)
{
    return !TAILQ_EMPTY (&self->due) || !TAILQ_EMPTY (&self->batches.unsent);
}

bool
forward_is_full (const forward_t *self)
{
    return self->alone && self->count > self->waiting
           && (self->count >= self->config.records_max || self->stats.bytes >= self->config.bytes_max);
}

const forward_stats_t *
forward_stats (const forward_t *self)
{
    return &self->stats;
}

//  ------------------------------------------------------------------------------------------------
//  The view

//  Targets are ordered by member and actor, as in the view.
static int
s_compare (const target_t *target, node_id_t node, uint32_t actor)
{
    if (target->node != node)
        return target->node < node ? -1 : 1;
    return target->actor < actor ? -1 : target->actor > actor;
}

bool
forward_find_target (const forward_t *self, node_id_t node, uint32_t actor, uint32_t *target)
{
    uint32_t low = 0, high = self->targets_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        int order = s_compare (&self->targets[middle], node, actor);
        if (order == 0) {
            *target = middle;
            return true;
        }
        *(order < 0 ? &low : &high) = order < 0 ? middle + 1 : middle;
    }
    return false;
}

bool
forward_endpoint (const forward_t *self, node_id_t node, uint32_t actor, char *text, size_t room)
{
    const member_t *member = self->view ? view_member (self->view, node) : NULL;
    unsigned port = !member                   ? 0
                    : actor == FORWARD_ROUTER ? member->router_port
                    : actor < member->actors  ? member->client_ports[actor]
                                              : 0;
    if (port == 0)
        return false;
    int size = snprintf (text, room, "tcp://%s:%u", member->host, port);
    return size > 0 && (size_t) size < room;
}

void
forward_note_silence (forward_t *self, const forward_record_t *record, bool silent, uint64_t now)
{
    uint32_t target;
    if ((silent || self->silences)
        && forward_find_target (self, record->sent_to, record->sent_actor, &target))
        target_note_silence (self, &self->targets[target], silent, now);
}

//  A SUSPECT has no lease, so it serves no requests: another copy takes over, if there is one.
static uint32_t
s_owner (const forward_t *self, uint32_t partition)
{
    const part_t *part = &self->view->parts[partition];
    const member_t *primary = part->primary ? view_member (self->view, part->primary) : NULL;
    uint32_t target;
    if (primary && primary->status != MEMBER_SUSPECT && primary->actors
        && forward_find_target (self, primary->id, partition % primary->actors, &target))
        return target;
    for (uint32_t at = 0; at < part->reps_count; at++) {
        const member_t *member = view_member (self->view, part->reps[at]);
        if (member && member->status != MEMBER_SUSPECT)
            return TARGET_PENDING;
    }
    const member_t *standby = part->electable ? view_member (self->view, part->standby) : NULL;
    return standby && standby->status != MEMBER_SUSPECT ? TARGET_PENDING : TARGET_NONE;
}

//  False without memory: the old ones stay.
static bool
s_make_targets (forward_t *self, const view_t *view)
{
    uint32_t count = 0;
    for (uint32_t at = 0; at < view->members_count; at++)
        count += view->members[at].actors;
    target_t *targets = mem_alloc_zero (count ? count : 1, sizeof *targets);
    bool first = self->owned == NULL;
    owned_t *owned = first ? mem_alloc_zero (view->partitions, sizeof *owned) : self->owned;
    if (!targets || !owned) {
        mem_free (targets);
        return false;
    }
    count = 0;
    for (uint32_t at = 0; at < view->members_count; at++)
        for (uint32_t actor = 0; actor < view->members[at].actors; actor++) {
            targets[count] = (target_t) { .node = view->members[at].id, .actor = actor };
            TAILQ_INIT (&targets[count].due);
            count++;
        }
    for (uint32_t at = 0; first && at < view->partitions; at++) {
        TAILQ_INIT (&owned[at].own[false].writes);
        TAILQ_INIT (&owned[at].own[true].writes);
    }
    mem_free (self->targets);
    self->targets = targets;
    self->silences = 0;
    self->targets_count = count;
    self->owned = owned;
    return true;
}

//  Records sent to a former owner, or waiting for one, go to the new owner. A place in a lock's queue is kept
//  only for requests that are repeated with the new epoch.
static void
s_follow (forward_t *self, forward_record_t *record)
{
    uint32_t target = self->owned[record->partition].target;
    if (record->state == RECORD_WAITING || record->state == RECORD_DUE || target >= TARGET_PENDING
        || !record->policy.is_retried)
        return;
    const target_t *to = &self->targets[target];
    bool there = record->sent_to == to->node && record->sent_actor == to->actor;
    bool later = record->policy.blocks && record->op == OP_LOCK
                 && record->epoch != self->view->parts[record->partition].epoch;
    if (record->state == RECORD_SENT && there && !later)
        return;
    record->hint = 0;
    record->hops = 0;
    record->again = true;
    record->refused_since = 0;
    record_due (self, record);
    record_wake (self, record, record->deadline);
}

void
forward_set_view (forward_t *self, view_t **view_p)
{
    view_t *view = *view_p;
    *view_p = NULL;
    bool newer = !self->view
                 || (view->version > self->view->version && view->partitions == self->view->partitions);
    if (newer)
        batches_split_all (self);
    if (!newer || !s_make_targets (self, view)) {
        view_destroy (&view);
        return;
    }
    view_destroy (&self->view);
    self->view = view;
    self->alone = view->members_count == 1 && view->members[0].id == self->config.self && self->targets_count;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        self->owned[partition].target = s_owner (self, partition);
    //  Backwards, because postponing a record only moves those behind it
    for (uint32_t at = self->wakes.count; at-- > 0;)
        s_follow (self, record_at (self, at));
    records_sort_due (self);
}

//  ------------------------------------------------------------------------------------------------
//  Records

static void
s_try_again (group_t *group, uint64_t id, const char *text)
{
    meta_t meta = { .given = META_error | META_retry, .error = bytes_str (text), .retry = 100 };
    wire_reply (&group->replies, id, ZGRID_TRYAGAIN, value_nil (), 0, &meta);
    group->said++;
}

static void
s_busy (forward_t *self, group_t *group, uint64_t id)
{
    self->stats.busy++;
    //  At an isolated member, the requests that fill the window wait until their deadlines. BUSY would keep
    //  the client here for that long, whereas UNAVAILABLE makes it look for another member.
    bool should_leave = self->watchers.is_isolated && group->client->route_size;
    group_reply_error (group, id, should_leave ? ZGRID_UNAVAILABLE : ZGRID_BUSY,
                       "too many requests are waiting for their primaries");
}

static bool
s_place (forward_t *self, forward_record_t *record)
{
    return batches_make_way (self, record, record->partition) && record_place (self, record);
}

//  SIZE and DESTROY without partition: one record for each partition, or for each storage actor if they pass
//  through.
static void
s_fan_out (forward_t *self, group_t *group, const request_t *request, const options_t *options, uint64_t now)
{
    bool passes = self->alone && group->client->ordered == 0 && !group->step;
    uint32_t partitions = passes ? MIN (self->targets_count, self->view->partitions) : self->view->partitions;
    fanout_t *sum = self->count + partitions <= self->config.records_max ? mem_alloc_zero (1, sizeof *sum)
                                                                         : NULL;
    if (!sum) {
        s_busy (self, group, request->id);
        return;
    }
    sum->group = group;
    sum->id = request->id;
    sum->pending = sum->stride = partitions;
    sum->partitions = self->view->partitions;
    for (uint32_t partition = 0; partition < partitions; partition++) {
        forward_record_t *record = record_new (self, group, request, options, NULL, 0, now);
        if (record) {
            record->partition = partition;
            record->sum = sum;
        }
        if (!record || !s_place (self, record)) {
            record_free (self, record);
            sum_answer (sum, partition, NULL);
        }
    }
}

//  SCAN without partition: its cursor determines the partition.
static bool
s_aim_scan (const forward_t *self, forward_record_t *record, const options_t *options)
{
    uint64_t cursor = (options->given & OPT_cursor) ? options->cursor : 0;
    split_scan_t scan;
    if (!split_scan (cursor, self->view->partitions, &scan))
        return false;
    record->partition = scan.partition;
    record->stride = record->kind == RECORD_PASS_THROUGH && cursor == 0 ? self->targets_count : scan.stride;
    record->by_partition = record->kind != RECORD_PASS_THROUGH || record->stride != self->targets_count;
    record->cursor = scan.cursor;
    record->scan.count = (uint16_t) (options->given & OPT_count ? MIN (options->count, SCAN_COUNT_MAX)
                                                                : SCAN_COUNT);
    record->scan.has_values = options->given & OPT_withvalues;
    record->scan.has_versions = options->given & OPT_withversions;
    record->scan.is_filtered = options->given & (OPT_match | OPT_regex | OPT_type | OPT_skipkept);
    record->scan.of_leases = options->given & OPT_type && queue_scan_reads_leases (options->type);
    return true;
}

static const char *
s_fault (const forward_t *self, const group_t *group, const request_t *request, const options_t *options)
{
    const char *why;
    if (!forward_check_session (options, &why))
        return why;
    if (request->op == OP_POLL && !(options->given & OPT_partition))
        return "POLL is internal; send CHANGES instead";
    //  Without the client's session, BYE would end the router's own.
    if (request->op == OP_BYE
        && (!(options->given & OPT_partition)
            || (options->given & OPT_session ? options->session.kind != VALUE_BYTES : !group->with_session)))
        return "BYE needs a session and the partition option";
    if (op_info (request->op)->routing == ROUTING_PART && (options->given & OPT_partition)
        && options->partition >= self->view->partitions)
        return "no such partition";
    return NULL;
}

bool
forward_record (forward_t *self, group_t *group, const request_t *request, const options_t *options,
                const bytes_t *attachments, size_t attachment_count, uint64_t now)
{
    if (!self->view) {
        s_try_again (group, request->id, "this node has not joined a cluster yet");
        return true;
    }
    if (batches_add (self, group, request, options, now))
        return true;
    const char *fault = s_fault (self, group, request, options);
    if (fault) {
        group_reply_error (group, request->id, ZGRID_MALFORMED, fault);
        return true;
    }
    if (request->op == OP_CHANGES) {
        forward_watch_request (self, group, request, options, now);
        return true;
    }
    if ((options->given & OPT_detach) && record_abandon (self, group->client, request->id, now))
        return false; // The reply to the waiting LOCK answers both
    bool fans = op_info (request->op)->routing == ROUTING_PART && request->op != OP_SCAN;
    if (fans && !(options->given & OPT_partition)) {
        s_fan_out (self, group, request, options, now);
        return true;
    }
    forward_record_t *record = record_new (self, group, request, options, attachments, attachment_count, now);
    bool is_merged = record && record->policy.blocks && record_merge_resend (self, record);
    if (record && record->by_cursor && !s_aim_scan (self, record, options))
        group_reply_error (group, request->id, ZGRID_MALFORMED, "invalid cursor");
    else if (record && record->by_cursor && scan_continue_dense (self, record, now)) {
        record_free (self, record);
        return true;
    } else if (!is_merged && record && s_place (self, record))
        return true;
    else if (!is_merged)
        s_busy (self, group, request->id);
    record_free (self, record);
    return !is_merged;
}

//  The actor that answers the record may never see its options, so the record keeps the ignored ones.
static forward_record_t *
s_copy_with_ignored (forward_t *self, const forward_record_t *model, const request_t *request)
{
    buf_t names = BUF_INIT;
    options_t options;
    const char *why;
    if (op_options_decode (request, &options, &why))
        options_list_ignored (request->options, &options, &names);
    forward_record_t *record = record_copy (self, model, names.size);
    if (record && names.size) {
        memcpy (record->data, names.data, names.size);
        record->pairs_size = names.size;
    }
    buf_clear (&names);
    return record;
}

//  Adds a copy of a record that is answered through forward_give. Returns its number, or 0 after replying.
static uint64_t
s_place_outside (forward_t *self, const forward_record_t *model, const request_t *request)
{
    forward_record_t *record = s_copy_with_ignored (self, model, request);
    if (record) {
        uint64_t number = ++self->last_number;
        record_set_kind (record, RECORD_DELEGATED);
        record->unknown = record->write;
        record->mark = record->wire_id = number;
        record->link.hash = table_hash (number, number);
        if (record_place (self, record)) {
            hash_table_add (&self->sent, &record->link);
            return number;
        }
        record_free (self, record);
    }
    s_busy (self, model->group, model->client_id);
    return 0;
}

uint64_t
forward_outside (forward_t *self, group_t *group, const request_t *request, uint64_t within, bool writes,
                 uint64_t now)
{
    forward_record_t record = { .group = group,
                                .client_id = request->id,
                                .op = (uint16_t) request->op,
                                .deadline = now + within,
                                .write = writes };
    return s_place_outside (self, &record, request);
}

uint64_t
forward_transaction (forward_t *self, group_t *group, const request_t *request, const options_t *options,
                     commit_request_t *commit, uint64_t now)
{
    forward_record_t record = { .group = group,
                                .client_id = request->id,
                                .write = commit->brief,
                                .elements_size = request->value.bytes.size };
    record_set_times (self, group, options, now, &record);
    record_set_session (group, options, &record);
    //  The margin leaves time to release the keys, so that the client gets TIMEOUT instead of MAYBE.
    commit->until = record.deadline - record.margin;
    commit->has_session = commit->brief && record.session_owner == SESSION_OWNER_CLIENT;
    commit->request_key = (request_key_t) { .id = request->id, .ack = record.ack };
    memcpy (commit->request_key.session, record.session, SESSION_SIZE);
    return s_place_outside (self, &record, request);
}
