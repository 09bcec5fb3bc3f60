//  cluster_sizes: carries the reports of sizes.h from a member's storage actors to the coordinator, and to
//  any member that is asked about the cluster's health.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "cluster/health/capacity.h"
#include "cluster/cluster_impl.h"

#define S_SEND_MS 500     // Between two reports that differ
#define S_REPEAT_MS 10000 // An unchanged report is repeated, because messages can be lost
#define S_REVIEW_MS 1000  // Between two looks of the coordinator at changed sizes

static bool
s_is_enabled (const cluster_t *self)
{
    return self->known && self->known->view->members_count > 1;
}

void
cluster_sizes_free (cluster_t *self)
{
    mem_free (self->sizes.parts);
    mem_free (self->sizes.reporters);
    for (unsigned actor = 0; actor < VIEW_ACTORS_MAX; actor++)
        buf_clear (&self->sizes.own[actor]);
}

//  A former replica may still report its partition, so the view decides whose report counts. A backup's only
//  stands in for the primary's, because the two differ in age, and the size would jump between them.
static bool
s_counts (const cluster_t *self, uint32_t partition, node_id_t reporter)
{
    const part_t *part = &self->known->view->parts[partition];
    bool has_primary_report = part->primary && self->sizes.reporters[partition] == part->primary;
    return part_has (part, reporter) && (reporter == part->primary || !has_primary_report);
}

static bool
s_store (cluster_t *self, peer_t *peer, bytes_t report)
{
    mp_reader_t reader = mp_of (report);
    size_limit_t limit;
    if (!sizes_decode_limit (&reader, &limit))
        return false;
    if (!self->sizes.reporters)
        self->sizes.reporters = mem_alloc_zero (self->config.partitions, sizeof *self->sizes.reporters);
    if (!self->sizes.parts && self->sizes.reporters)
        self->sizes.parts = mem_alloc_zero (self->config.partitions, sizeof *self->sizes.parts);
    if (!peer || !self->known || !self->sizes.parts)
        return true;
    self->sizes.changed |= !peer->has_sizes || peer->limit.bytes != limit.bytes;
    peer->limit = limit;
    peer->has_sizes = true;
    while (!mp_at_end (&reader)) {
        uint32_t partition;
        partition_size_t size;
        if (!sizes_decode_partition (&reader, self->config.partitions, &partition, &size))
            return false;
        partition_size_t *known = &self->sizes.parts[partition];
        if (s_counts (self, partition, peer->id)) {
            self->sizes.changed |= known->bytes != size.bytes || known->kept != size.kept;
            *known = size;
            self->sizes.reporters[partition] = peer->id;
        }
    }
    return true;
}

bool
cluster_sizes_on_report (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    return s_store (self, peer_find (self, from), message->sizes.report);
}

void
cluster_set_sizes (cluster_t *self, uint32_t actor, bytes_t report)
{
    if (actor >= self->config.self.actors)
        return;
    buf_t *own = &self->sizes.own[actor];
    buf_reset (own);
    buf_add (own, report.data, report.size);
    if (own->failed)
        buf_clear (own);
    self->sizes.unsent = true;
}

//  Joins the reports of the storage actors, which all start with the same limit. Returns false until each has
//  made one.
static bool
s_own_report (const cluster_t *self, buf_t *out)
{
    for (uint32_t actor = 0; actor < self->config.self.actors; actor++) {
        mp_reader_t reader = mp_of (buf_bytes (&self->sizes.own[actor]));
        bytes_t limit;
        if (!mp_raw (&reader, &limit))
            return false;
        bytes_t part = bytes_after (buf_bytes (&self->sizes.own[actor]), actor ? limit.size : 0);
        buf_add (out, part.data, part.size);
    }
    return out->size && !out->failed;
}

void
cluster_sizes_send (cluster_t *self, node_id_t to)
{
    buf_t report = BUF_INIT;
    if (s_is_enabled (self) && s_own_report (self, &report)) {
        if (to == self->id)
            s_store (self, peer_find (self, to), buf_bytes (&report));
        else
            cluster_send (self, to, PEER_MESSAGE (SIZES, .report = buf_bytes (&report)));
    }
    buf_clear (&report);
}

//  Wakes the coordinator if the new sizes may call for a move.
static void
s_review (cluster_t *self)
{
    const view_t *view = self->known->view;
    loads_t *loads = cluster_sizes_loads (self, view);
    if (loads && (view->by_bytes || byte_balance_is_needed (loads))) {
        self->coord.even_version = 0;
        coordinator_wake (self);
    }
    loads_destroy (&loads);
}

void
cluster_sizes_tick (cluster_t *self)
{
    cluster_sizes_t *sizes = &self->sizes;
    if (!s_is_enabled (self) || !self->coordinator)
        return;
    if (sizes->sent_to != self->coordinator
        || self->now - sizes->sent_at >= (sizes->unsent ? S_SEND_MS : S_REPEAT_MS)) {
        cluster_sizes_send (self, self->coordinator);
        sizes->sent_to = self->coordinator;
        sizes->sent_at = self->now;
        sizes->unsent = false;
    }
    if (sizes->changed && consensus_coordinates (self) && self->now >= sizes->review_at) {
        sizes->changed = false;
        sizes->review_at = self->now + S_REVIEW_MS;
        s_review (self);
    }
}

loads_t *
cluster_sizes_loads (const cluster_t *self, const view_t *view)
{
    loads_t *loads = s_is_enabled (self) && self->sizes.parts ? loads_new (view, self->sizes.parts) : NULL;
    if (!loads)
        return NULL;
    loads->complete = true;
    for (uint32_t at = 0; at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        const peer_t *peer = peer_find (self, member->id);
        if (peer && peer->has_sizes)
            loads->members[at] = (member_load_t) { .limit = peer->limit.bytes,
                                                   .entries_limit = peer->limit.entries };
        else if (member->status != MEMBER_SUSPECT && !member->witness)
            loads->complete = false;
    }
    loads_count (loads, NULL);
    return loads;
}

void
cluster_find_capacity (cluster_t *self, const view_t *observed, health_fn *report, void *arg)
{
    if (!s_is_enabled (self))
        return;
    cluster_sizes_send (self, self->id);
    loads_t *loads = cluster_sizes_loads (self, observed);
    if (loads)
        capacity_find (loads, report, arg);
    else
        report (arg, &(finding_t) { .kind = FINDING_CAPACITY_UNKNOWN });
    loads_destroy (&loads);
}
