//  node_describe: the replies to HELLO, ROUTES and CLUSTER; doc/reference/protocol.md has the fields. Called
//  on the beacon's thread, with data that does not change while the node runs.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>

#include "cluster/health/health.h"
#include "cluster/view/map_settings_text.h"
#include "base/mem.h"
#include "node_impl.h"

#include "cluster/placement/plan.h"
#include "redis/topology/sentinel.h"
#include "redis/topology/slots.h"
#include "protocol/wire.h"

#define S_NOBODY 0xffff

static void
s_hex (buf_t *out, const char *name, uint64_t number)
{
    char text[20];
    snprintf (text, sizeof text, "%016" PRIx64, number);
    wire_add_named_text (out, name, text);
}

static void
s_flag (buf_t *out, const char *name, bool flag)
{
    static const uint8_t bytes[] = { 0xc2, 0xc3 }; // False and true in MessagePack
    wire_add_text (out, name);
    buf_add (out, &bytes[flag], 1);
}

//  ------------------------------------------------------------------------------------------------
//  HELLO

uint32_t
node_describe_hello (void *arg, const view_t *view, buf_t *out)
{
    const zgrid_node_t *self = arg;
    const settings_t *settings = self->settings;
    wire_add_named_uint (out, "protocol", 1);
    wire_add_text (out, "versions");
    wire_add_array (out, 1);
    wire_add_uint (out, 1);
    s_hex (out, "node", self->id);
    wire_add_named_text (out, "name", self->name);
    s_hex (out, "cluster", view->cluster);
    wire_add_named_uint (out, "epoch", view->version);
    wire_add_named_uint (out, "partitions", self->partitions);
    wire_add_text (out, "window");
    wire_add_array (out, 2);
    wire_add_uint (out, settings_uint (settings, SETTING_limits_window_records));
    wire_add_uint (out, settings_uint (settings, SETTING_limits_window_bytes));
    wire_add_named_uint (out, "frame", settings_uint (settings, SETTING_limits_frame_max));
    wire_add_named_uint (out, "batch", settings_uint (settings, SETTING_limits_batch_records));
    wire_add_named_uint (out, "key_max", settings_uint (settings, SETTING_limits_key_max));
    wire_add_named_uint (out, "value_max", settings_uint (settings, SETTING_limits_value_max));
    wire_add_named_text (out, "server", "zgrid " ZGRID_VERSION);
    wire_add_named_text (out, "pubsub", self->subscribe_endpoint);
    wire_add_named_text (out, "gateway_map", node_text (self, SETTING_gateway_map));
    wire_add_named_uint (out, "gateway_databases", settings_uint (settings, SETTING_gateway_databases));
    wire_add_named_uint (out, "bye", 1);
    wire_add_named_uint (out, "level", view->level);
    wire_add_named_uint (out, "converting", view->hash_sweep != 0);
    wire_add_named_text (out, "cluster_name", view->name);
    return 20;
}

//  ------------------------------------------------------------------------------------------------
//  ROUTES

static void
s_endpoint (const member_t *member, uint16_t port, char *text, size_t room)
{
    snprintf (text, room, "tcp://%s:%u", member->host, port);
}

//  The client endpoint of a member's storage actor. This node's own may be one that is not advertised, such
//  as ipc or on another network. "": none.
static const char *
s_storage (const zgrid_node_t *self, const member_t *member, uint16_t actor, char *text, size_t room)
{
    uint16_t port = member_port (member, actor);
    if (port == 0)
        return member->id == self->id && actor < self->actors ? self->endpoints[actor] : "";
    s_endpoint (member, port, text, room);
    return text;
}

//  A member's endpoint for clients, or for subscribers.
static const char *
s_public (const zgrid_node_t *self, const member_t *member, bool pubsub, char *text, size_t room)
{
    uint16_t port = pubsub ? member->pubsub_port : member->router_port;
    if (port == 0 && member->id != self->id)
        return "";
    if (port == 0)
        return pubsub ? self->subscribe_endpoint : zgrid_node_endpoint (self);
    s_endpoint (member, port, text, room);
    return text;
}

//  Adds the endpoints of all storage actors, and the index of each member's first one. A member whose first
//  actor has no endpoint is left out.
static void
s_endpoints (const zgrid_node_t *self, const view_t *view, uint32_t *first, buf_t *out)
{
    char text[VIEW_HOST_MAX + 20];
    uint32_t count = 0;
    for (uint32_t at = 0; at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        bool has = member->actors && *s_storage (self, member, 0, text, sizeof text)
                   && count + member->actors <= S_NOBODY;
        first[at] = has ? count : S_NOBODY;
        count += has ? member->actors : 0;
    }
    wire_add_text (out, "endpoints");
    wire_add_array (out, count);
    for (uint32_t at = 0; at < view->members_count; at++)
        for (uint16_t actor = 0; first[at] != S_NOBODY && actor < view->members[at].actors; actor++)
            wire_add_text (out, s_storage (self, &view->members[at], actor, text, sizeof text));
}

//  The endpoint of a member's copy of a partition. A suspect member cannot serve clients.
static uint32_t
s_place (const view_t *view, const uint32_t *first, node_id_t node, uint32_t partition)
{
    const member_t *member = node ? view_member (view, node) : NULL;
    if (!member || member->status == MEMBER_SUSPECT || first[member - view->members] == S_NOBODY)
        return S_NOBODY;
    return first[member - view->members] + partition % member->actors;
}

static void
s_places (const view_t *view, const uint32_t *first, bool backups, buf_t *out)
{
    buf_t bytes = BUF_INIT;
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        uint32_t place = backups ? S_NOBODY : s_place (view, first, part->primary, partition);
        for (unsigned rep = 0; backups && place == S_NOBODY && rep < part->reps_count; rep++)
            if (part->reps[rep] != part->primary)
                place = s_place (view, first, part->reps[rep], partition);
        uint8_t pair[2] = { (uint8_t) (place >> 8), (uint8_t) place };
        buf_add (&bytes, pair, sizeof pair);
    }
    wire_add_text (out, backups ? "backups" : "owners");
    wire_add_bytes (out, buf_bytes (&bytes));
    out->failed = out->failed || bytes.failed;
    buf_clear (&bytes);
}

static void
s_publics (const zgrid_node_t *self, const view_t *view, bool pubsub, buf_t *out)
{
    char text[VIEW_HOST_MAX + 20];
    uint32_t count = 0;
    for (int round = 0; round < 2; round++) {
        if (round == 1) {
            wire_add_text (out, pubsub ? "pubsub" : "routers");
            wire_add_array (out, count);
        }
        for (uint32_t at = 0; at < view->members_count; at++) {
            const member_t *member = &view->members[at];
            const char *endpoint = s_public (self, member, pubsub, text, sizeof text);
            if (member->status != MEMBER_UP || member->stopping || !*endpoint)
                continue;
            if (round == 1)
                wire_add_text (out, endpoint);
            else
                count++;
        }
    }
}

void
node_describe_routes (void *arg, const view_t *view, buf_t *out)
{
    const zgrid_node_t *self = arg;
    uint32_t *first = mem_alloc (((size_t) view->members_count + 1) * sizeof (uint32_t));
    if (!first) {
        out->failed = true;
        return;
    }
    wire_add_map (out, 7);
    wire_add_named_uint (out, "epoch", view->version);
    wire_add_named_uint (out, "partitions", view->partitions);
    s_endpoints (self, view, first, out);
    s_places (view, first, false, out);
    s_places (view, first, true, out);
    s_publics (self, view, false, out);
    s_publics (self, view, true, out);
    mem_free (first);
}

//  ------------------------------------------------------------------------------------------------
//  The state of migrations, for the reply to CLUSTER. doc/reference/protocol.md has the fields.

static void
s_active (const view_t *view, const migration_info_t *move, buf_t *out)
{
    const member_t *to = view_member (view, move->target);
    wire_add_map (out, 6);
    wire_add_named_uint (out, "partition", move->partition);
    wire_add_named_text (out, "to", to ? to->name : "?");
    wire_add_named_text (out, "state", migration_state_name (move->state));
    wire_add_named_uint (out, "entries", move->entries);
    wire_add_named_uint (out, "bytes", move->bytes);
    wire_add_named_uint (out, "total", move->total);
}

//  The number of migrations that are running or pending. Computed once per view, to save the beacon's time.
static uint32_t
s_left (zgrid_node_t *self, const view_t *view)
{
    if (self->left_version == view->version)
        return self->left;
    plan_t *plan = plan_new (view);
    self->left = view_health (view).moving + (plan ? plan->count : 0);
    self->left_version = plan ? view->version : 0;
    plan_destroy (&plan);
    return self->left;
}

static void
s_moves (zgrid_node_t *self, const beacon_question_t *question, buf_t *out)
{
    const view_t *view = question->view;
    wire_add_text (out, "moves");
    wire_add_map (out, 6);
    wire_add_text (out, "paused");
    buf_add (out, view->moves_paused ? "\xc3" : "\xc2", 1);
    wire_add_named_uint (out, "rate", view->move_rate);
    wire_add_named_uint (out, "total", view->moves_total);
    wire_add_named_uint (out, "left", s_left (self, view));
    wire_add_named_uint (out, "streamed", self->moves.bytes);
    wire_add_text (out, "active");
    wire_add_array (out, question->moves_count);
    for (uint32_t at = 0; at < question->moves_count; at++)
        s_active (view, &question->moves[at], out);
}

static void
s_name (const view_t *view, node_id_t node, buf_t *out)
{
    const member_t *member = node && view ? view_member (view, node) : NULL;
    if (member)
        wire_add_text (out, member->name);
    else
        wire_add_nil (out);
}

static void
s_plan (const view_t *view, buf_t *out)
{
    plan_t *plan = plan_new (view);
    wire_add_text (out, "plan");
    wire_add_array (out, plan ? plan->count : 0);
    for (uint32_t at = 0; plan && at < plan->count; at++) {
        const plan_move_t *move = &plan->moves[at];
        wire_add_array (out, 4);
        wire_add_uint (out, move->partition);
        wire_add_text (out, move->kind == PLAN_COPY ? "copy" : "primary");
        s_name (view, move->from, out);
        s_name (view, move->to, out);
    }
    out->failed = out->failed || !plan;
    plan_destroy (&plan);
}

//  ------------------------------------------------------------------------------------------------
//  CLUSTER

static void
s_names (const view_t *view, const char *name, const node_id_t *nodes, uint32_t count, buf_t *out)
{
    wire_add_text (out, name);
    wire_add_array (out, count);
    for (uint32_t at = 0; at < count; at++)
        s_name (view, nodes[at], out);
}

static void
s_member (const zgrid_node_t *self, const beacon_question_t *question, const member_t *member, buf_t *out)
{
    static const char *const words[] = { "UP", "SUSPECT", "LEAVING" };
    char text[VIEW_HOST_MAX + 20];
    const view_t *view = question->view;
    uint32_t primaries = 0, copies = 0;
    about_t about;
    cluster_about (question->cluster, member->id, &about);
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        primaries += view->parts[partition].primary == member->id;
        copies += part_has (&view->parts[partition], member->id);
    }
    wire_add_map (out, 18);
    s_hex (out, "id", member->id);
    wire_add_named_text (out, "name", member->name);
    wire_add_named_text (out, "zone", member->zone);
    wire_add_named_text (out, "host", member->host);
    wire_add_named_text (out, "status", member->status <= MEMBER_LEAVING ? words[member->status] : "?");
    s_flag (out, "slow", member_is_slow (member) && member->quarantined != LINK_STUCK);
    wire_add_named_uint (out, "generation", member_returns (member));
    s_flag (out, "witness", member->witness);
    wire_add_named_uint (out, "weight", member->weight);
    s_flag (out, "voter", view_is_voter (view, member->id));
    s_flag (out, "diverged", member->diverged != DIVERGED_NO);
    wire_add_named_text (out, "router", s_public (self, member, false, text, sizeof text));
    *text = 0;
    if (member->gateway_port)
        s_endpoint (member, slots_plain_port (member), text, sizeof text);
    wire_add_named_text (out, "redis", text);
    s_flag (out, "master",
            settings_are_for_sentinel (self->settings) && member == sentinel_master_member (view));
    wire_add_named_uint (out, "primaries", primaries);
    wire_add_named_uint (out, "copies", copies);
    wire_add_named_text (out, "release", about.release);
    wire_add_named_uint (out, "level_known", about.level);
}

static void
s_table (const view_t *view, buf_t *out)
{
    wire_add_text (out, "table");
    wire_add_array (out, view->partitions);
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        wire_add_array (out, 5);
        wire_add_uint (out, partition);
        wire_add_uint (out, part->epoch);
        s_name (view, part->primary, out);
        wire_add_array (out, part->reps_count);
        for (unsigned rep = 0; rep < part->reps_count; rep++)
            s_name (view, part->reps[rep], out);
        s_name (view, part->learner, out);
    }
}

static void
s_unavailable (const view_t *view, buf_t *out)
{
    wire_add_text (out, "unavailable");
    wire_add_array (out, health_count_unavailable (view));
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (!health_is_serving (view, &view->parts[partition]))
            wire_add_uint (out, partition);
}

static void
s_maps (const view_t *view, buf_t *out)
{
    wire_add_text (out, "maps");
    wire_add_array (out, view->maps_count);
    for (uint32_t at = 0; at < view->maps_count; at++) {
        const map_settings_t *map = &view->maps[at];
        wire_add_map (out, 1 + MAP_SETTINGS + (map->tracking != 0));
        wire_add_named_text (out, "name", map->name);
        if (map->tracking)
            wire_add_named_uint (out, MAP_TRACKING_NAME, 1);
        for (unsigned number = 0; number < MAP_SETTINGS; number++) {
            uint64_t value = map_settings_get (map, number);
            char text[MAP_WORD_MAX];
            const char *name = map_settings_list[number].name;
            if (map_setting_is_word (number))
                wire_add_named_text (out, name, map_setting_print (number, value, text));
            else
                wire_add_named_uint (out, name, value);
        }
    }
}

static void
s_health (const view_t *view, const view_health_t *health, buf_t *out)
{
    wire_add_text (out, "health");
    wire_add_map (out, 9);
    wire_add_named_uint (out, "unavailable", health_count_unavailable (view));
    wire_add_named_uint (out, "last_backup", view->last_backup);
    wire_add_named_uint (out, "under_replicated", health->under_replicated);
    wire_add_named_uint (out, "copies_missing", health->copies_missing);
    wire_add_named_uint (out, "lost", health->lost);
    wire_add_named_uint (out, "moving", health->moving);
    wire_add_named_uint (out, "suspects", health->suspects);
    wire_add_named_uint (out, "voters_suspect", health->voters_suspect);
    s_flag (out, "swapping", health->swapping);
}

static void
s_counters (const zgrid_node_t *self, const cluster_t *cluster, const peer_links_stats_t *links, buf_t *out)
{
    const cluster_stats_t *stats = cluster_stats (cluster);
    wire_add_text (out, "counters");
    wire_add_map (out, 17);
    wire_add_named_uint (out, "sent", stats->sent);
    wire_add_named_uint (out, "received", stats->received);
    wire_add_named_uint (out, "refused", stats->refused);
    wire_add_named_uint (out, "foreign", atomic_load (&((zgrid_node_t *) (uintptr_t) self)->status.foreign));
    wire_add_named_uint (out, "dropped", links->dropped);
    wire_add_named_uint (out, "elections", stats->elections);
    wire_add_named_uint (out, "commits", stats->commits);
    wire_add_named_uint (out, "failovers", stats->failovers);
    wire_add_named_uint (out, "joins", stats->joins);
    wire_add_named_uint (out, "handovers", stats->handovers);
    wire_add_named_uint (out, "removals", stats->removals);
    wire_add_named_uint (out, "voter_swaps", stats->voter_swaps);
    wire_add_named_uint (out, "suspects", stats->suspects);
    wire_add_named_uint (out, "deltas_sent", stats->deltas_sent);
    wire_add_named_uint (out, "deltas_applied", stats->deltas_applied);
    wire_add_named_uint (out, "deltas_refused", stats->deltas_refused);
    wire_add_named_uint (out, "delta_bytes_saved", stats->delta_bytes_saved);
}

//  Remaining milliseconds of the lease; for one that never ends, the full time.
static uint64_t
s_lease_left (const zgrid_node_t *self, uint64_t length, uint64_t now)
{
    uint64_t until = atomic_load (&((zgrid_node_t *) (uintptr_t) self)->lease.word) >> LEASE_GENERATION_BITS;
    return until <= now ? 0 : until - now < length ? until - now : length;
}

static void
s_who (const zgrid_node_t *self, const beacon_question_t *question, buf_t *out)
{
    static const char *const states[] = { "MEETING", "JOINING", "MEMBER", "REFUSED", "STUCK", "LEFT" };
    unsigned state = cluster_state (question->cluster);
    s_hex (out, "node", self->id);
    wire_add_named_text (out, "name", self->name);
    wire_add_named_text (out, "state", state <= CLUSTER_LEFT ? states[state] : "?");
}

static void
s_settings (const zgrid_node_t *self, const beacon_question_t *question, buf_t *out)
{
    const view_t *view = question->view;
    about_t about;
    cluster_about (question->cluster, self->id, &about);
    wire_add_named_text (out, "cluster_name", view->name);
    wire_add_named_text (out, "foreign", cluster_foreign (question->cluster));
    wire_add_named_uint (out, "level", view->level);
    wire_add_named_uint (out, "level_known", about.level);
    wire_add_named_uint (out, "converting", view->hash_sweep != 0);
    wire_add_named_uint (out, "copies", view->copies);
    wire_add_named_uint (out, "copies_now", view_copies (view));
    wire_add_named_uint (out, "min_sync", view_floor (view));
    wire_add_named_text (out, "on_lost", view->on_lost == ON_LOST_WIPE ? "wipe" : "refuse");
    wire_add_named_uint (out, "voters_max", view->voters_max);
}

static bool
s_is_reachable (const void *view, node_id_t node)
{
    const member_t *member = view_member (view, node);
    return member && member->status != MEMBER_SUSPECT;
}

//  The coordinator, if it answers and has a quorum; 0: none. Without its lease, a member cannot tell whether
//  SUSPECT voters still vote, so then they do not count.
static node_id_t
s_coordinator (const zgrid_node_t *self, const beacon_question_t *question)
{
    if (!lease_is_current (&self->lease, question->now)
        && !view_quorum (question->view, s_is_reachable, question->view))
        return 0;
    node_id_t node = cluster_coordinator (question->cluster);
    return s_is_reachable (question->view, node) ? node : 0;
}

static void
s_voters (const zgrid_node_t *self, const beacon_question_t *question, buf_t *out)
{
    const view_t *view = question->view;
    s_names (view, "voters", view->voters, view->voters_count, out);
    s_names (view, "voters_new", view->voters_new, view->voters_new_count, out);
    wire_add_text (out, "coordinator");
    s_name (view, s_coordinator (self, question), out);
}

//  Members to which this one cannot forward requests.
static void
s_unreached (const zgrid_node_t *self, const view_t *view, buf_t *out)
{
    node_id_t nodes[REACH_MAX];
    uint32_t count = 0, told = self->reach.count;
    for (uint32_t at = 0; at < told && at < REACH_MAX; at++) {
        node_id_t node = self->reach.nodes[at];
        if (view_member (view, node))
            nodes[count++] = node;
    }
    s_names (view, "unreached", nodes, count, out);
}

typedef struct {
    const view_t *view;
    uint32_t count;
    buf_t maps; // One for each finding
} s_findings_t;

static void
s_add_finding (void *arg, const finding_t *finding)
{
    static const char *const levels[] = { "fault", "hint", "quiet" };
    s_findings_t *self = arg;
    const finding_info_t *info = finding_info (finding->kind);
    const member_t *member = finding->node ? view_member (self->view, finding->node) : NULL;
    buf_t *out = &self->maps, text = BUF_INIT;
    self->count++;
    wire_add_map (out, 8);
    wire_add_named_text (out, "name", info->name);
    wire_add_named_text (out, "level", levels[info->level]);
    s_flag (out, "unsafe", info->unsafe);
    wire_add_named_text (out, "member", member ? member->name : "");
    wire_add_named_text (out, "map", finding->map ? finding->map : "");
    wire_add_named_uint (out, "number", finding->number);
    wire_add_named_uint (out, "limit", finding->limit);
    finding_describe (finding, self->view, &text);
    buf_add (&text, "", 1);
    wire_add_named_text (out, "text", text.failed ? "?" : (const char *) text.data);
    buf_clear (&text);
}

static void
s_end_findings (s_findings_t *findings, buf_t *out)
{
    wire_add_text (out, "findings");
    wire_add_array (out, findings->count);
    buf_add (out, findings->maps.data, findings->maps.size);
    out->failed = out->failed || findings->maps.failed;
    buf_clear (&findings->maps);
}

static void
s_findings (const health_t *health, buf_t *out)
{
    s_findings_t findings = { .view = health->view };
    health_find (health, s_add_finding, &findings);
    s_end_findings (&findings, out);
}

//  The newest format level that all members support.
static uint32_t
s_level_known (const beacon_question_t *question)
{
    const view_t *view = question->view;
    uint32_t least = VIEW_LEVEL;
    for (uint32_t at = 0; at < view->members_count; at++) {
        about_t about;
        cluster_about (question->cluster, view->members[at].id, &about);
        least = about.level < least ? about.level : least;
    }
    return least;
}

//  Twelve pairs whose size does not depend on the number of partitions.
static void
s_summary (zgrid_node_t *self, const beacon_question_t *question, buf_t *out)
{
    const view_t *view = question->view;
    const member_t *own = view_member (view, self->id);
    view_health_t health = view_health (view);
    const health_t seen = {
        .view = view,
        .node = self->id,
        .gone = cluster_state (question->cluster) > CLUSTER_MEMBER,
        .coordinator = s_coordinator (self, question),
        .leased = own && own->status == MEMBER_UP
                  && lease_valid (&self->lease, own->generation, question->now),
        .alarms = question->alarms,
        .alarms_count = question->alarms_count,
        .solitary = cluster_is_solitary (question->cluster),
        .standalone = !node_has_peers (self),
        .foreign = cluster_foreign (question->cluster),
        .level_known = s_level_known (question),
    };
    s_hex (out, "cluster", view->cluster);
    wire_add_named_uint (out, "version", view->version);
    wire_add_named_uint (out, "partitions", view->partitions);
    s_health (view, &health, out);
    s_flag (out, "safe", health_is_safe (&seen, HEALTH_STOP_ANY));
    s_flag (out, "safe_orderly", health_is_safe (&seen, HEALTH_STOP_ORDERLY));
    s_flag (out, "ready",
            seen.leased && !self->status.stuck && !self->journal_status.hung && !self->journal_status.failed);
    s_findings (&seen, out);
    wire_add_text (out, "members");
    wire_add_array (out, view->members_count);
    for (uint32_t at = 0; at < view->members_count; at++)
        s_member (self, question, &view->members[at], out);
    s_unreached (self, view, out);
    s_moves (self, question, out);
    s_flag (out, "caught_up", cluster_has_caught_up (question->cluster));
}

//  Four pairs of a node that has no view yet.
static void
s_waiting (zgrid_node_t *self, buf_t *out)
{
    char detail[WAIT_DETAIL_MAX];
    finding_t finding = wait_reason_finding (&self->waiting, detail);
    s_findings_t findings = { .view = NULL };
    s_flag (out, "safe", false);
    s_flag (out, "safe_orderly", false);
    s_flag (out, "ready", false);
    s_add_finding (&findings, &finding);
    s_end_findings (&findings, out);
}

void
node_describe_replay (void *arg, buf_t *out)
{
    zgrid_node_t *self = arg;
    wire_add_map (out, 7);
    s_hex (out, "node", self->id);
    wire_add_named_text (out, "name", self->name);
    wire_add_named_text (out, "state", "REPLAYING");
    s_waiting (self, out);
}

void
node_describe_cluster (void *arg, const beacon_question_t *question, buf_t *out)
{
    zgrid_node_t *self = arg;
    const view_t *view = question->view;
    if (!view) {
        wire_add_map (out, 8);
        s_who (self, question, out);
        s_waiting (self, out);
        s_counters (self, question->cluster, question->links, out);
        return;
    }
    wire_add_map (out, question->brief ? 15 : question->plan ? 37 : 36);
    s_who (self, question, out);
    s_summary (self, question, out);
    if (question->brief)
        return;
    if (question->plan)
        s_plan (view, out);
    s_counters (self, question->cluster, question->links, out);
    wire_add_named_uint (out, "cfg", view->cfg);
    wire_add_named_uint (out, "era", view->era);
    s_settings (self, question, out);
    s_voters (self, question, out);
    wire_add_named_uint (out, "lease_ms",
                         s_lease_left (self, cluster_timing (question->cluster).lease, question->now));
    s_table (view, out);
    s_unavailable (view, out);
    s_maps (view, out);
    wire_add_named_uint (out, "time_ms", cluster_time_apply (&self->status.time, actor_moment ()).wall);
}
