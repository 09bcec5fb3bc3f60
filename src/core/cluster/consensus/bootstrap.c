//  bootstrap: a node without a cluster contacts others. It founds a cluster, alone or with the expected
//  nodes, or joins the first one it finds (replication 11).
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "bootstrap_guard.h"
#include "cluster/membership/admission.h"
#include "cluster/membership/agreed_settings.h"
#include "cluster/cluster_impl.h"
#include "cluster/membership/recovery.h"
#include "cluster/view/map_change.h"
#include "cluster/placement/voters.h"
#include "protocol/feature.h"

#define CALL_PERIODS 4     // How long a founder waits for its seeds, and for members that know its address
#define CONTACT_PERIODS 10 // An address that has not answered this many times is dropped
#define JOIN_PERIODS 20    // So is a cluster whose members do not answer

//  ------------------------------------------------------------------------------------------------
//  Contacts

static contact_t *
s_contact_id (const cluster_t *self, node_id_t id)
{
    for (uint32_t index = 0; index < self->contacts_count; index++)
        if (id && self->contacts[index].id == id)
            return &self->contacts[index];
    return NULL;
}

static contact_t *
s_contact_at (const cluster_t *self, const char *endpoint)
{
    for (uint32_t index = 0; index < self->contacts_count; index++)
        if (strcmp (self->contacts[index].endpoint, endpoint) == 0)
            return &self->contacts[index];
    return NULL;
}

//  A new one; NULL: too many, or without memory.
static contact_t *
s_contact_add (cluster_t *self, node_id_t id, const char *endpoint)
{
    if (self->contacts_count == CLUSTER_CONTACTS_MAX
        || !mem_reserve (&self->contacts, &self->contacts_room, self->contacts_count, sizeof (contact_t)))
        return NULL;
    contact_t *contact = &self->contacts[self->contacts_count++];
    memset (contact, 0, sizeof *contact);
    contact->id = id;
    contact->added_at = self->now;
    snprintf (contact->endpoint, sizeof contact->endpoint, "%s", endpoint);
    return contact;
}

void
cluster_add_seed (cluster_t *self, const char *endpoint)
{
    char own[CLUSTER_ENDPOINT_MAX];
    member_endpoint (&self->config.self, own);
    if (strlen (endpoint) >= CLUSTER_ENDPOINT_MAX || strcmp (own, endpoint) == 0)
        return;
    contact_t *contact = s_contact_at (self, endpoint);
    if (!contact && self->contacts_count < CLUSTER_SEEDS_MAX)
        contact = s_contact_add (self, 0, endpoint);
    if (!contact || contact->seed)
        return;
    contact->seed = true;
    if (self->seeds_count < CLUSTER_SEEDS_MAX)
        contact->seed_bit = UINT64_C (1) << self->seeds_count++;
}

typedef struct {
    const meet_msg_t *meet;
    member_t member;
    char endpoint[CLUSTER_ENDPOINT_MAX];
    mp_reader_t others;
    uint32_t others_count;
    about_t about; // Its level is 1 if it has sent no identity
} meeting_t;

//  A node has contacted this one directly. NULL: too many contacts.
static contact_t *
s_contacted (cluster_t *self, const meeting_t *meeting)
{
    const member_t *member = &meeting->member;
    char endpoint[CLUSTER_ENDPOINT_MAX];
    member_endpoint (member, endpoint);
    contact_t *contact = s_contact_id (self, member->id);
    if (!contact) {
        contact = s_contact_at (self, endpoint);
        if (!contact)
            contact = s_contact_add (self, member->id, endpoint);
        if (!contact)
            return NULL;
        contact->id = member->id; // Another process may have had this address before
    }
    snprintf (contact->endpoint, sizeof contact->endpoint, "%s", endpoint);
    contact->member = *member;
    contact->invites = meeting->meet->promise == BOOTSTRAP_INVITES;
    contact->promise = contact->invites ? member->id : meeting->meet->promise;
    contact->level = meeting->about.level;
    contact->heard_at = self->now ? self->now : 1;
    return contact;
}

//  The fresh contact with the smallest ID, or NULL.
static const contact_t *
s_smallest (const cluster_t *self)
{
    const contact_t *smallest = NULL;
    for (uint32_t index = 0; index < self->contacts_count; index++)
        if (bootstrap_is_fresh (self, &self->contacts[index])
            && (!smallest || self->contacts[index].id < smallest->id))
            smallest = &self->contacts[index];
    return smallest;
}

//  Too many nodes to introduce each to all others. They pass on only the smallest ID, so that the node with
//  that ID meets all of them, and they follow its promise.
static bool
s_expects_many (const cluster_t *self)
{
    return self->config.expect > CLUSTER_OTHERS_MAX;
}

//  Replaces addresses that do not answer.
static void
s_forget_silent (cluster_t *self)
{
    uint64_t patience = CONTACT_PERIODS * bootstrap_period (self);
    uint32_t kept = 0;
    for (uint32_t index = 0; index < self->contacts_count; index++) {
        contact_t *contact = &self->contacts[index];
        //  A contact known only from others expires, too; otherwise nodes would pass it around for ever
        uint64_t since = contact->heard_at > contact->added_at ? contact->heard_at : contact->added_at;
        bool silent = self->now > since + patience;
        if (silent && !contact->seed)
            continue;
        if (kept != index)
            self->contacts[kept] = *contact;
        kept++;
    }
    self->contacts_count = kept;
}

//  ------------------------------------------------------------------------------------------------
//  Messages out

static void
s_add_node (cluster_t *self, node_id_t id, const char *endpoint)
{
    wire_add_uint (&self->list, id);
    wire_add_text (&self->list, endpoint);
}

//  Lists more nodes to ask: the voters, or those that this node has met. Unless `seed` is empty, this node
//  lists itself under that address too.
static void
s_add_others (cluster_t *self, const char *seed)
{
    if (self->known) {
        node_id_t voters[2 * VIEW_VOTERS_MAX];
        size_t count = view_voters (self->known->view, voters);
        wire_add_array (&self->list, (uint32_t) (2 * count));
        for (size_t index = 0; index < count; index++) {
            const peer_t *peer = peer_find (self, voters[index]);
            s_add_node (self, voters[index], peer ? peer->endpoint : "");
        }
        return;
    }
    const contact_t *others[CLUSTER_OTHERS_MAX] = { s_smallest (self) };
    uint32_t own = *seed != 0, count = s_expects_many (self) && others[0];
    uint32_t most = count ? 1 : CLUSTER_OTHERS_MAX - own;
    for (uint32_t index = 0; index < self->contacts_count && count < most; index++)
        if (bootstrap_is_fresh (self, &self->contacts[index]))
            others[count++] = &self->contacts[index];
    wire_add_array (&self->list, 2 * (count + own));
    for (uint32_t index = 0; index < count; index++)
        s_add_node (self, others[index]->id, others[index]->endpoint);
    if (own)
        s_add_node (self, self->id, seed);
}

//  The newest level that all nodes heard so far know, so that none of them is locked out (ADR 25).
static uint8_t
s_level (const cluster_t *self)
{
    uint8_t level = self->config.level;
    for (uint32_t index = 0; index < self->contacts_count; index++)
        if (bootstrap_is_fresh (self, &self->contacts[index]) && self->contacts[index].level < level)
            level = self->contacts[index].level;
    return level;
}

//  True if this node bootstraps a cluster even though some seeds do not answer. A setting stays in the
//  configuration after the first start, so it does not count for a node that has lost its data.
static bool
s_is_ordered (const cluster_t *self)
{
    return self->config.before || self->is_init_requested
           || (self->config.bootstrap && !self->config.has_joined);
}

static node_id_t
s_announced_promise (const cluster_t *self)
{
    if (!self->promise)
        return self->config.has_joined ? BOOTSTRAP_NOT_NEW : 0;
    bool invites = self->state == CLUSTER_MEETING && self->promise == self->id && s_is_ordered (self)
                   && !self->config.before && s_level (self) >= FEATURE_REPLICA_FLOOR;
    return invites ? BOOTSTRAP_INVITES : self->promise;
}

//  Sends MEET or MEET_ANSWER, with the nodes in self->list.
static void
s_send_meet (cluster_t *self, peer_type_t type, node_id_t to, const char *endpoint, uint64_t cluster)
{
    buf_t member = BUF_INIT;
    member_encode_fixed (&self->config.self, &member);
    meet_msg_t meet = { .partitions = self->config.partitions,
                        .member = buf_bytes (&member),
                        .known_version = self->known && self->listed ? self->known->view->version : 0,
                        .promise = s_announced_promise (self),
                        .others = buf_bytes (&self->list),
                        .has_identity = true,
                        .identity = about_identity (self) };
    if (!member.failed && !self->list.failed)
        cluster_send_at (self, to, endpoint, cluster, &(peer_message_t) { type, .meet = meet });
    buf_clear (&member);
}

static void
s_answer (cluster_t *self, const meeting_t *meeting, uint64_t cluster)
{
    char own[CLUSTER_ENDPOINT_MAX], seed[CLUSTER_ENDPOINT_MAX];
    member_endpoint (&self->config.self, own);
    if (!cluster_copy_text (bootstrap_addressed_seed (meeting->meet), seed, sizeof seed)
        || strcmp (seed, own) == 0)
        seed[0] = 0;
    buf_reset (&self->list);
    s_add_others (self, seed);
    s_send_meet (self, PEER_MEET_ANSWER, meeting->member.id, meeting->endpoint, cluster);
}

//  True if this node's data directory ties it to a cluster. It names that cluster even before it is running,
//  so that new nodes wait for it instead of bootstrapping another one.
static bool
s_brings_cluster (const cluster_t *self)
{
    return self->returns || self->config.before;
}

//  The cluster that this node belongs to or joins; 0: none yet.
static uint64_t
s_cluster (const cluster_t *self)
{
    return self->known || s_brings_cluster (self) || (self->state == CLUSTER_JOINING && !self->reg.accepted)
               ? self->cluster
               : 0;
}

void
bootstrap_meet (cluster_t *self, node_id_t to, const char *endpoint)
{
    bool names_seed = !to && self->state == CLUSTER_MEETING; // See bootstrap_guard.c
    buf_reset (&self->list);
    wire_add_array (&self->list, names_seed ? 2 : 0);
    if (names_seed)
        s_add_node (self, 0, endpoint);
    s_send_meet (self, PEER_MEET, to, endpoint, s_cluster (self));
}

static void
s_meet_all (cluster_t *self)
{
    for (uint32_t index = 0; index < self->contacts_count; index++)
        bootstrap_meet (self, self->contacts[index].id, self->contacts[index].endpoint);
    //  Another process may be at a seed's address by now
    for (uint32_t index = 0; index < self->contacts_count; index++)
        if (self->contacts[index].seed && self->contacts[index].id
            && !bootstrap_is_fresh (self, &self->contacts[index]))
            bootstrap_meet (self, 0, self->contacts[index].endpoint);
}

static void
s_send_refused (cluster_t *self, node_id_t to, const char *endpoint, const char *why)
{
    char own[CLUSTER_ENDPOINT_MAX];
    member_endpoint (&self->config.self, own);
    cluster_send_at (
        self, to, endpoint, self->cluster,
        PEER_MESSAGE (REFUSED, .why = bytes_str (why), .has_endpoint = true, .endpoint = bytes_str (own)));
}

static void
s_refuse (cluster_t *self, node_id_t to, const char *endpoint, const char *why)
{
    cluster_refuse (self, to, why);
    s_send_refused (self, to, endpoint, why);
}

//  ------------------------------------------------------------------------------------------------
//  Founding

static void
s_choose_voters (const cluster_t *self, view_t *view)
{
    voters_t set = { .ids = { self->id }, .count = 1 };
    voters_fill (&set, view, voters_wanted (view), NULL, NULL);
    memcpy (view->voters, set.ids, sizeof view->voters);
    view->voters_count = (uint8_t) set.count;
}

static bool
s_add_member (view_t *view, const member_t *from)
{
    member_t member = *from;
    member.status = MEMBER_UP;
    member.generation = member_starts (from) << MEMBER_STARTS_SHIFT | 1;
    return view_add_member (view, &member) != NULL;
}

//  The state of a node alone after a restart: the new process has the partitions of the one before, in new
//  epochs, so that versions and tokens grow (durability 19). NULL: out of memory.
static view_t *
s_go_on (cluster_t *self)
{
    view_t *view = view_copy (self->config.before);
    if (!view)
        return NULL;
    while (view->members_count)
        view_remove_member (view, view->members[0].id);
    view->version++;
    view->cfg++;
    view->voters_count = 1;
    view->voters[0] = self->id;
    view->voters_new_count = 0;
    view->moves_total = 0;
    memcpy (view->name, self->config.name, sizeof view->name);
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        part_t *part = &view->parts[partition];
        uint64_t epoch = part->epoch < VIEW_EPOCH_MAX ? part->epoch + 1 : part->epoch;
        *part = (part_t) { .epoch = epoch, .primary = self->id, .reps_count = 1, .reps = { self->id } };
    }
    if (!s_add_member (view, &self->config.self))
        view_destroy (&view);
    return view;
}

//  Takes the view. False: without memory; later.
static bool
s_begin_cluster (cluster_t *self, view_t *view)
{
    agreed_settings_bootstrap (self, view);
    self->cluster = view->cluster;
    self->founding = true;
    self->state = CLUSTER_JOINING;
    if (consensus_found (self, view))
        return true;
    self->cluster = 0;
    self->founding = false;
    self->state = CLUSTER_MEETING;
    return false;
}

//  A standalone node that restarts already has declarations. The configuration replaces them, unless that
//  would change the mode of a map, get around its protection, or exceed the limit on maps. Returns false if
//  there is no memory.
static bool
s_declare_maps (const cluster_config_t *config, view_t *view)
{
    for (uint32_t at = 0; at < config->maps_count; at++) {
        char why[MAP_SENTENCE_MAX];
        map_settings_t map = config->maps[at];
        const map_settings_t *stored = view_map (view, bytes_str (map.name));
        map_change_keep_safeguards (stored, &map);
        bool allowed = *stored->name ? stored->mode == map.mode && map_change_is_allowed (stored, &map, why)
                                     : view->maps_count < VIEW_MAPS_MAX;
        if (allowed && !view_set_map (view, &map))
            return false;
    }
    return true;
}

//  Proposes v = 1 with this node and all that have promised to found with it.
static void
s_found (cluster_t *self)
{
    const cluster_config_t *config = &self->config;
    view_t *view = config->before ? s_go_on (self) : view_new (config->partitions);
    if (view && !s_declare_maps (config, view))
        view_destroy (&view);
    if (!view)
        return; // Later
    if (config->before) {
        s_begin_cluster (self, view);
        return;
    }
    memcpy (&view->cluster, config->random, sizeof view->cluster);
    view->cluster += view->cluster == 0;
    memcpy (view->seed, config->random + sizeof view->cluster, sizeof view->seed);
    view->version = view->cfg = 1;
    view->level = s_level (self);
    view->era_began = clock_wall (self);
    memcpy (view->name, config->name, sizeof view->name);
    view->voters_max = config->voters_max;
    view->copies = config->copies;
    view->on_lost = config->on_lost;
    view->move_rate = config->move_rate;
    if (config->awaits_restore)
        view->restoring = VIEW_AWAITS_RESTORE;
    view->numbering = config->numbering.epoch ? config->numbering : (numbering_t) { 0, 1, NUMBERING_BITS };
    bool whole = s_add_member (view, &config->self);
    for (uint32_t index = 0; index < self->contacts_count && view->members_count < VIEW_MEMBERS_MAX;
         index++) {
        const contact_t *contact = &self->contacts[index];
        if (bootstrap_is_fresh (self, contact) && contact->promise == self->id)
            whole &= s_add_member (view, &contact->member);
    }
    if (!whole) {
        view_destroy (&view);
        return;
    }
    s_choose_voters (self, view);
    if (!placement_found (view)) {
        view_destroy (&view);
        cluster_end (self, CLUSTER_REFUSED,
                     "cannot bootstrap a cluster that has only witnesses; start a member that holds data");
        return;
    }
    s_begin_cluster (self, view);
}

//  The number of nodes that have met, including this one.
static uint32_t
s_count_met (const cluster_t *self)
{
    uint32_t met = 1;
    for (uint32_t index = 0; index < self->contacts_count; index++)
        met += bootstrap_is_fresh (self, &self->contacts[index]);
    return met;
}

//  Once in its life, when as many as expected have met, a node promises to found with the smallest id.
static void
s_promise (cluster_t *self)
{
    const contact_t *founder = s_smallest (self);
    if (founder && founder->id > self->id)
        founder = NULL;
    bool follows = s_expects_many (self) && founder && founder->promise == founder->id;
    if (!follows && (s_count_met (self) < self->config.expect || !bootstrap_all_are_new (self))) {
        self->met_at = CLUSTER_NEVER;
        return;
    }
    //  Waits a moment: if more than expected are there, they must not become two clusters
    if (self->met_at == CLUSTER_NEVER)
        self->met_at = self->now;
    if (self->config.expect > 1 && self->now - self->met_at < bootstrap_period (self))
        return;
    self->promise = founder ? founder->id : self->id;
    self->promised_at = self->now;
    if (founder)
        bootstrap_meet (self, founder->id, founder->endpoint);
}

//  True if more than half of the expected nodes have promised to found with this one, and the others have,
//  too, or had some time to. A large cluster always waits, since adding many members later takes long.
static bool
s_promised (cluster_t *self)
{
    uint32_t count = 1;
    for (uint32_t index = 0; index < self->contacts_count; index++)
        count += bootstrap_is_fresh (self, &self->contacts[index])
                 && self->contacts[index].promise == self->id;
    if (count * 2 <= self->config.expect) {
        self->majority_at = CLUSTER_NEVER;
        return false;
    }
    if (self->majority_at == CLUSTER_NEVER)
        self->majority_at = self->now;
    //  All seeds are up, so a persistent cluster can have its full number of replicas from the first write.
    bool is_complete = count >= self->config.expect
                       && (!bootstrap_is_persistent (self) || count >= s_count_met (self));
    return (is_complete && !s_expects_many (self))
           || self->now - self->majority_at >= 2 * bootstrap_period (self);
}

static bool
s_has_seeds (const cluster_t *self)
{
    for (uint32_t index = 0; index < self->contacts_count; index++)
        if (self->contacts[index].seed)
            return true;
    return false;
}

//  After a restart its old cluster may still exist and know its address: before it founds one alone it asks
//  its seeds and gives members time to call.
static bool
s_has_waited (const cluster_t *self)
{
    return (self->config.found_at_once && !s_has_seeds (self))
           || self->now - self->began_at >= CALL_PERIODS * bootstrap_period (self);
}

//  Another node is about to found a cluster alone as well: the smallest id wins, and the others join it a
//  moment later. If that fails they found one themselves.
static bool
s_gives_way (const cluster_t *self)
{
    if (self->config.before || self->now - self->began_at >= 2 * CALL_PERIODS * bootstrap_period (self))
        return false;
    for (uint32_t index = 0; index < self->contacts_count; index++) {
        const contact_t *contact = &self->contacts[index];
        if (bootstrap_is_fresh (self, contact) && contact->promise == contact->id && contact->id < self->id)
            return true;
    }
    return false;
}

//  Alone, at once or after a while.
static void
s_try_alone (cluster_t *self)
{
    if (!self->promise) {
        self->promise = self->id; // Tells the others
        self->promised_at = self->now;
    }
    if (s_has_waited (self) && !s_gives_way (self)
        && (s_is_ordered (self) || !bootstrap_meets_former_member (self)))
        s_found (self);
}

//  Its last member may have ended meanwhile: nodes that wait for it would prevent others from founding a
//  cluster.
static bool
s_waits_in_vain (const cluster_t *self)
{
    return self->state == CLUSTER_JOINING && !self->founding && !self->reg.accepted && !self->returns
           && self->now - self->joining_at > JOIN_PERIODS * bootstrap_period (self);
}

//  If the waiting nodes joined later, the first writes would have only one replica.
static void
s_accept_invitation (cluster_t *self)
{
    if (self->state != CLUSTER_MEETING || self->promise || s_is_ordered (self) || s_brings_cluster (self)
        || self->config.join_only || !bootstrap_is_persistent (self))
        return;
    const contact_t *host = nullptr;
    for (const contact_t *contact = self->contacts; contact < self->contacts + self->contacts_count;
         contact++)
        if (contact->invites && bootstrap_is_fresh (self, contact) && (!host || contact->id < host->id))
            host = contact;
    if (!host)
        return;
    self->promise = host->id;
    self->promised_at = self->now;
    bootstrap_meet (self, host->id, host->endpoint);
}

static void
s_try_to_found (cluster_t *self)
{
    const cluster_config_t *config = &self->config;
    s_accept_invitation (self);
    if ((config->join_only && !config->before)
        || (config->has_joined && !s_is_ordered (self) && !self->promise)
        || (self->called_at && self->now - self->called_at < CONTACT_PERIODS * bootstrap_period (self)))
        return;
    if (self->state == CLUSTER_MEETING
        && (s_is_ordered (self) || (config->expect <= 1 && !s_has_seeds (self)))
        && (!self->promise || self->promise == self->id)) {
        s_try_alone (self);
        return;
    }
    if (self->state == CLUSTER_MEETING && config->expect) {
        if (!self->promise)
            s_promise (self);
        if (self->promise == self->id && s_promised (self))
            s_found (self);
    }
    //  An old promise must not found a cluster: this process starts again with a new id (replication 11)
    if (self->promise
        && (self->state == CLUSTER_MEETING || (self->state == CLUSTER_JOINING && self->reg.accepted))
        && self->now - self->promised_at > config->timing.meet)
        cluster_end (self, CLUSTER_STUCK, "bootstrapping the cluster timed out");
}

void
bootstrap_tick (cluster_t *self)
{
    if (self->state > CLUSTER_JOINING || self->now < self->meet_at)
        return;
    self->meet_at = self->now + bootstrap_period (self);
    s_forget_silent (self);
    s_try_to_found (self);
    if (s_waits_in_vain (self))
        cluster_end (self, CLUSTER_STUCK, "the cluster became unreachable while this node was joining");
    if (self->state == CLUSTER_MEETING || self->state == CLUSTER_JOINING)
        s_meet_all (self);
}

uint64_t
bootstrap_next (const cluster_t *self)
{
    return self->state > CLUSTER_MEMBER ? CLUSTER_NEVER : self->meet_at;
}

//  ------------------------------------------------------------------------------------------------
//  Messages in

//  Another cluster was found at a known address, or has called this one.
static void
s_receive_foreign (cluster_t *self, node_id_t from, const char *endpoint)
{
    //  A standalone node that expects new nodes would otherwise become a second cluster beside that one.
    if (self->state == CLUSTER_MEETING && self->config.before && self->config.expect)
        cluster_end (
            self, CLUSTER_REFUSED,
            "CLUSTER_MISMATCH: a seed has the data of a different cluster, which cannot be merged with "
            "this standalone node's; correct cluster.seeds, or join with an empty data directory");
    if (self->state != CLUSTER_MEMBER && !self->returns)
        return;
    self->foreign_at = self->now;
    snprintf (self->foreign, sizeof self->foreign, "%s", *endpoint ? endpoint : "a seed address");
    if (self->foreign_told_at && self->now - self->foreign_told_at < CLUSTER_FOREIGN_MS)
        return;
    self->foreign_told_at = self->now;
    cluster_event (self, EVENT_FOREIGN, UINT32_MAX, from, self->foreign);
}

static bool
s_read (node_id_t from, const meet_msg_t *meet, meeting_t *meeting)
{
    const char *why;
    *meeting = (meeting_t) { .meet = meet, .others = mp_of (meet->others), .about.level = 1 };
    if (!mp_array (&meeting->others, &meeting->others_count) || meeting->others_count % 2
        || meeting->others_count > 2 * CLUSTER_OTHERS_MAX
        || (meet->has_identity && !about_read (&meet->identity, &meeting->about)))
        return false;
    mp_reader_t inside = mp_of (meet->member);
    if (!member_decode_fixed (&inside, &meeting->member, &why) || !mp_at_end (&inside)
        || meeting->member.id != from || meeting->member.host[0] == 0 || meeting->member.beacon_port == 0)
        return false;
    member_endpoint (&meeting->member, meeting->endpoint);
    memcpy (meeting->member.release, meeting->about.release, sizeof meeting->member.release);
    meeting->member.keys = meeting->about.keys;
    meeting->member.syncs = meeting->about.syncs;
    return true;
}

//  Addresses that another node knows. False: malformed.
static bool
s_accept_others (cluster_t *self, meeting_t *meeting)
{
    for (uint32_t index = 0; index < meeting->others_count; index += 2) {
        uint64_t id;
        bytes_t text;
        char endpoint[CLUSTER_ENDPOINT_MAX];
        if (!mp_uint (&meeting->others, &id) || !mp_bytes (&meeting->others, &text)
            || !cluster_copy_text (text, endpoint, sizeof endpoint))
            return false;
        contact_t *sender = id == meeting->member.id ? s_contact_id (self, id) : nullptr;
        if (sender)
            sender->reached_by |= bootstrap_seed_bit (self, text);
        if (id == 0 || id == self->id || text.size == 0 || s_contact_id (self, id)
            || s_contact_at (self, endpoint))
            continue;
        if (s_contact_add (self, id, endpoint))
            bootstrap_meet (self, id, endpoint);
    }
    return true;
}

//  Whether the other node's cluster.name differs from this node's.
static bool
s_other_name (const cluster_t *self, const meeting_t *meeting)
{
    return meeting->meet->has_identity && strcmp (meeting->about.name, about_name (self)) != 0;
}

//  While keys are turned on (node.keys_optional): a member that admits only keys, and one that has none, do
//  not reach each other. Returns such a member; NULL: there is none.
static const member_t *
s_out_of_reach (const cluster_t *self, const meeting_t *meeting)
{
    const view_t *view = self->known->view;
    if (self->config.self.keys != MEMBER_KEYS_OPTIONAL || meeting->about.keys == MEMBER_KEYS_OPTIONAL)
        return NULL;
    member_keys_t others = meeting->about.keys == MEMBER_KEYS_ONLY ? MEMBER_KEYS_NONE : MEMBER_KEYS_ONLY;
    for (uint32_t index = 0; index < view->members_count; index++)
        if (view->members[index].keys == others)
            return &view->members[index];
    return NULL;
}

//  Why a node cannot join, as sent to it; NULL: it can.
static const char *
s_reason (const cluster_t *self, const meeting_t *meeting, char *text, size_t room)
{
    if (s_other_name (self, meeting)) {
        const char *name = about_name (self);
        snprintf (text, room, "CLUSTER_MISMATCH: %s%s, but this node's cluster.name is '%s'",
                  *name ? "the cluster is named " : "the cluster has no name", name, meeting->about.name);
        return text;
    }
    const member_t *other = s_out_of_reach (self, meeting);
    if (other) {
        const char *missing =
            other->keys == MEMBER_KEYS_ONLY
                ? "requires authentication; set node.keys"
                : "has no credentials yet; restart it first with node.keys and node.keys_optional";
        snprintf (text, room, "CLUSTER_MISMATCH: member %s %s", other->name, missing);
        return text;
    }
    return NULL;
}

//  MEET from a node that is not a member.
static void
s_receive_stranger (cluster_t *self, const meeting_t *meeting)
{
    const view_t *view = self->known->view;
    node_id_t id = meeting->member.id;
    char text[CLUSTER_TEXT_MAX];
    const char *why = s_reason (self, meeting, text, sizeof text);
    if (meeting->meet->known_version > 0 && meeting->meet->known_version <= view->version)
        //  A former member: the newer view tells it that it was removed
        heartbeat_publish_at (self, id, meeting->endpoint);
    else if (meeting->meet->partitions != view->partitions)
        s_answer (self, meeting, self->cluster); // It tells the right number
    else if (why)
        s_refuse (self, id, meeting->endpoint, why);
    else if (gone_has (self, id) && !member_starts (&meeting->member))
        s_refuse (
            self, id, meeting->endpoint,
            "CLUSTER_MISMATCH: the cluster has forgotten this node; restart it to join as a new member");
    else {
        //  It has chosen this cluster; it may know several
        if (consensus_coordinates (self) && self->meet_cluster == self->cluster)
            coordinator_join (self, &meeting->member, meeting->about.level);
        else if (member_starts (&meeting->member)
                 && self->meet_cluster == self->cluster) // Its voters may be gone
            heartbeat_publish_at (self, id, meeting->endpoint);
        s_answer (self, meeting, self->cluster);
    }
}

static void
s_met (cluster_t *self, node_id_t from)
{
    peer_t *peer = peer_find (self, from);
    if (peer)
        peer->liveness.met_at = self->now ? self->now : 1;
}

//  Durability 3: a later start of a folder proves that the earlier one has ended, unless that is still heard.
//  Then it is a copy of the folder.
static bool
s_is_in_use (cluster_t *self, peer_t *peer, const meeting_t *meeting)
{
    uint64_t starts = member_starts (&meeting->member), heartbeat = cluster_heartbeat (self);
    //  The proof expires, because a later, valid start can have the same number as a rejected copy's.
    if (peer->liveness.later != starts
        || self->now - peer->liveness.later_at > 4 * self->config.timing.lease) {
        peer->liveness.earlier_runs = false;
        peer->liveness.later = starts;
        peer->liveness.later_at = self->now;
    }
    bool is_running = peer->id == self->id
                      || (peer->liveness.lives_at
                          && self->now - peer->liveness.lives_at <= heartbeat * 3 / 2);
    if (is_running && peer->liveness.earlier_runs)
        s_refuse (
            self, peer->id, meeting->endpoint,
            "CLUSTER_MISMATCH: this data directory is a copy of a running member's; add --new-member "
            "only if this node should join that member's cluster, and otherwise use an empty directory");
    return is_running;
}

//  A member of the same cluster has started again, maybe elsewhere.
static void
s_take_back (cluster_t *self, const meeting_t *meeting)
{
    const view_t *view = self->known ? self->known->view : NULL;
    const member_t *member = view ? view_member (view, meeting->member.id) : NULL;
    peer_t *peer = peer_find (self, meeting->member.id);
    uint64_t starts = member_starts (&meeting->member), listed = member ? member_starts (member) : 0;
    //  This tells an older copy of the data directory that it is outdated.
    if (peer && starts && starts < listed && self->meet_cluster == self->cluster)
        heartbeat_publish_at (self, peer->id, meeting->endpoint);
    if (!peer || self->meet_cluster != self->cluster || starts <= listed || s_is_in_use (self, peer, meeting))
        return;
    memcpy (peer->endpoint, meeting->endpoint, sizeof peer->endpoint);
    if (member && consensus_coordinates (self))
        coordinator_join (self, &meeting->member, meeting->about.level);
}

//  The sender cannot read this cluster's view, although its release is one that this node works with.
static void
s_refuse_level (cluster_t *self, const meeting_t *meeting)
{
    node_id_t id = meeting->member.id;
    uint64_t version = meeting->meet->known_version;
    if (version && !view_member (self->known->view, id)
        && heartbeat_tell_removed (self, id, meeting->endpoint, version, meeting->about.level))
        return;
    char why[CLUSTER_TEXT_MAX];
    snprintf (why, sizeof why,
              "CLUSTER_MISMATCH: the cluster uses format level %u, which this release does not support; "
              "start a newer one",
              self->known->view->level);
    s_refuse (self, id, meeting->endpoint, why);
}

//  The sender's release is too old. Either it has to go, or this node does, if the cluster is the sender's.
static void
s_refuse_release (cluster_t *self, const meeting_t *meeting)
{
    node_id_t id = meeting->member.id;
    //  A node without data must not bootstrap a cluster beside one that is only restarting.
    bool has_cluster = self->meet_cluster && (meeting->meet->known_version || !self->cluster);
    if (has_cluster && admission_leave_old_cluster (self))
        return;
    if (!self->cluster && s_other_name (self, meeting))
        cluster_refuse (self, id, "the sender has a different cluster.name");
    else if (peer_find (self, id)) // admission_note has reported it
        s_send_refused (self, id, meeting->endpoint, ADMISSION_OLD_RELEASE);
    else
        s_refuse (self, id, meeting->endpoint, ADMISSION_OLD_RELEASE);
}

//  Returns false if the sender's release does not suit this node or its cluster, which ends the meeting.
static bool
s_admits_release (cluster_t *self, const meeting_t *meeting)
{
    bool is_foreign = self->meet_cluster && self->cluster && self->meet_cluster != self->cluster;
    peer_t *peer = is_foreign ? NULL : peer_find (self, meeting->member.id);
    if (peer)
        admission_note (self, peer, &meeting->about);
    if (meeting->about.level >= VIEW_LEVEL_OLDEST)
        return true;
    if (is_foreign)
        s_receive_foreign (self, meeting->member.id, meeting->endpoint);
    else
        s_refuse_release (self, meeting);
    return false;
}

bool
bootstrap_on_meet (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    meeting_t meeting;
    if (!s_read (from, &message->meet, &meeting))
        return false;
    if (self->meet_cluster != 0 && self->known && self->meet_cluster != self->cluster) {
        //  Two clusters never merge
        s_receive_foreign (self, from, meeting.endpoint);
        s_refuse (self, from, meeting.endpoint,
                  "CLUSTER_MISMATCH: that address belongs to a different cluster");
        return true;
    }
    if (!s_admits_release (self, &meeting))
        return true;
    if (self->state == CLUSTER_MEMBER && meeting.about.level < self->known->view->level) {
        s_refuse_level (self, &meeting);
        return true;
    }
    s_met (self, from);
    s_take_back (self, &meeting);
    if (self->state == CLUSTER_MEMBER) {
        peer_t *peer = view_member (self->known->view, from) ? peer_find (self, from) : NULL;
        if (peer && message->meet.known_version < self->known->view->version)
            heartbeat_publish (self, peer); // It does not have the view yet
        else if (peer) // The sender has reached this member under another form of its address
            s_answer (self, &meeting, self->cluster);
        else
            s_receive_stranger (self, &meeting);
        return true;
    }
    if (message->meet.partitions != self->config.partitions) {
        cluster_refuse (self, from, "the sender has a different cluster.partitions");
        return true;
    }
    if (s_other_name (self, &meeting)) {
        cluster_refuse (self, from, "the sender has a different cluster.name");
        return true;
    }
    if (s_contacted (self, &meeting)) {
        s_answer (self, &meeting, s_brings_cluster (self) ? self->cluster : 0);
        bool awaits_this_node = self->config.before && self->meet_cluster == self->cluster;
        if (self->meet_cluster && self->state == CLUSTER_MEETING && !awaits_this_node) {
            //  A call from a member: the answer to the next MEET names its cluster
            self->called_at = self->meet_at = self->now;
        }
        s_try_to_found (self);
    }
    return true;
}

bool
bootstrap_on_meet_answer (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    meeting_t meeting;
    if (!s_read (from, &message->meet, &meeting))
        return false;
    if (!s_admits_release (self, &meeting))
        return true;
    s_met (self, from);
    if (self->state > CLUSTER_JOINING) {
        //  The answer to a call: a node without a cluster asks to join this one
        contact_t *contact = s_contact_at (self, meeting.endpoint);
        if (contact && self->meet_cluster == self->cluster)
            contact->id = from;
        else if (self->meet_cluster && self->meet_cluster != self->cluster)
            s_receive_foreign (self, from, meeting.endpoint);
        return true;
    }
    if (message->meet.partitions != self->config.partitions) {
        if (self->meet_cluster && !self->founding && message->meet.partitions <= VIEW_PARTITIONS_MAX) {
            if (!s_other_name (self, &meeting))
                self->refused_partitions = (uint32_t) message->meet.partitions;
            cluster_end (self, CLUSTER_REFUSED,
                         "CLUSTER_MISMATCH: cluster.partitions differs from the cluster's partition count");
        } else
            cluster_refuse (self, from, "the sender has a different cluster.partitions");
        return true;
    }
    if (self->meet_cluster && self->cluster && self->cluster != self->meet_cluster) {
        if (self->config.before)
            s_receive_foreign (self, from, meeting.endpoint);
        return true;
    }
    if (s_other_name (self, &meeting)) {
        cluster_refuse (self, from, "the sender has a different cluster.name");
        return true;
    }
    s_contacted (self, &meeting);
    recovery_on_answer (self, from, meeting.endpoint);
    //  A node without a cluster joins the first one it finds (replication 11)
    if (self->meet_cluster && self->state == CLUSTER_MEETING) {
        self->cluster = self->meet_cluster;
        self->state = CLUSTER_JOINING;
        self->meet_at = self->now;
    }
    if (self->meet_cluster)
        self->joining_at = self->now;
    if (!s_accept_others (self, &meeting))
        return false;
    s_try_to_found (self);
    return true;
}

bool
bootstrap_on_refused (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    char why[CLUSTER_TEXT_MAX], endpoint[CLUSTER_ENDPOINT_MAX];
    if (!cluster_copy_text (message->refused.why, why, sizeof why)
        || !cluster_copy_text (message->refused.endpoint, endpoint, sizeof endpoint))
        return false;
    if (self->meet_cluster && self->meet_cluster != self->cluster)
        s_receive_foreign (self, from, endpoint);
    //  A member, or a node that is joining, does not switch to another cluster
    bool returns = self->returns && !self->listed;
    if ((self->state != CLUSTER_MEETING && self->state != CLUSTER_JOINING && !returns) || self->founding
        || (self->reg.accepted && !returns) || (self->cluster && self->meet_cluster != self->cluster))
        return true;
    cluster_end (self, CLUSTER_REFUSED, why);
    return true;
}
