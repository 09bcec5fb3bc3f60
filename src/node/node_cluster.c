//  node_cluster: joining and leaving a cluster.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <sys/random.h>
#include <time.h>

#include "actors/beacon/load_announcer.h"
#include "host/probe.h"
#include "base/text/endpoint.h"
#include "node_impl.h"

#define S_SAY_MS 10000    // Interval of log lines while waiting
#define S_VOTERS_MS 250   // How often the list of missing voters is refreshed
#define S_LOOK_MS 2       // Polling interval, at first
#define S_LOOK_MOST_MS 20 // and later
#define S_SAY_LEAVING_MS 5000
#define S_FAREWELL_MS 500 // Clients get a new view within 250 ms
#define S_FORGET_MS 60000
#define S_ERA_MS 600000
#define S_MEET_MS 30000
#define SEEDS_ROOM 4200 // More than the maximum size of cluster.seeds

bool
node_begin_life (zgrid_node_t *self)
{
    if (getrandom (&self->id, sizeof self->id, 0) != (ssize_t) sizeof self->id || self->id == 0)
        return node_fail (self, "no random bytes from the system");
    node_set_id (self, self->id);
    self->timing = (cluster_timing_t) {
        .lease = settings_lease (self->settings),
        .detection = settings_detection (self->settings),
        .forget = S_FORGET_MS,
        .era = S_ERA_MS,
        .meet = S_MEET_MS,
    };
    lease_init (&self->lease);
    self->maps_compared = false;
    atomic_store (&self->settings_reported, false);
    atomic_store (&self->status.state, CLUSTER_MEETING);
    atomic_store (&self->status.serving, false);
    atomic_store (&self->status.others, 0);
    atomic_store (&self->status.time.offset, 0);
    atomic_store (&self->status.time.state, CLUSTER_TIME_UNKNOWN);
    self->info = (node_info_t) { .name = self->name,
                                 .version = ZGRID_VERSION,
                                 .started = actor_moment ().now };
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  The beacon

static void
s_fill_member (const zgrid_node_t *self, member_t *member)
{
    bool witness = settings_bool (self->settings, SETTING_node_witness);
    *member = (member_t) { .id = self->id,
                           .weight = (uint32_t) settings_uint (self->settings, SETTING_node_weight),
                           .witness = witness,
                           .syncs = node_durable (self) == DURABLE_ALWAYS,
                           .generation = self->disk.folder.self.starts << MEMBER_STARTS_SHIFT,
                           .actors = witness ? 0 : (uint16_t) self->actors };
    if (*node_text (self, SETTING_node_keys))
        member->keys = settings_bool (self->settings, SETTING_node_keys_optional) ? MEMBER_KEYS_OPTIONAL
                                                                                  : MEMBER_KEYS_ONLY;
    snprintf (member->name, sizeof member->name, "%s", self->name);
    snprintf (member->release, sizeof member->release, "%s", ZGRID_VERSION);
    snprintf (member->zone, sizeof member->zone, "%s", node_text (self, SETTING_node_zone));
    node_host (self, member->host, sizeof member->host);
    member->router_port = node_port (self->endpoint, member->host);
    member->move_port = self->move_endpoint ? node_port (self->move_endpoint, member->host) : 0;
    member->pubsub_port = node_port (self->subscribe_endpoint, member->host);
    member->mesh_port = node_port (self->mesh_endpoint, member->host);
    member->gateway_port = node_gateway_port (self, member->host);
    for (uint16_t at = 0; at < member->actors; at++) {
        const char *forward = self->forward_endpoints[at];
        member->client_ports[at] = node_port (*forward ? forward : self->endpoints[at], member->host);
        member->peer_ports[at] = node_port (self->data_endpoints[at], member->host);
    }
    if (*member->host && *self->endpoint && member->router_port == 0)
        log_line (self->log, LEVEL_WARNING, "client endpoint is not advertised to other members", "endpoint",
                  self->endpoint, "host", member->host, NULL);
}

//  Splits the list of seeds. Returns their number; *text is their memory, to be freed by the caller.
static uint32_t
s_seeds (const zgrid_node_t *self, const char **seeds, char **text)
{
    uint32_t count = 0;
    *text = strdup (node_text (self, SETTING_cluster_seeds));
    char *rest = NULL;
    for (char *at = *text ? strtok_r (*text, ",", &rest) : NULL; at && count < SETTINGS_SEEDS_MAX;
         at = strtok_r (NULL, ",", &rest))
        seeds[count++] = at;
    return count;
}

static void
s_fill_cluster (const zgrid_node_t *self, cluster_config_t *config, const char *const *seeds, uint32_t count)
{
    const settings_t *settings = self->settings;
    s_fill_member (self, &config->self);
    config->partitions = self->partitions;
    snprintf (config->name, sizeof config->name, "%s", node_text (self, SETTING_cluster_name));
    config->copies = (uint8_t) settings_uint (settings, SETTING_cluster_copies);
    config->voters_max = (uint8_t) settings_uint (settings, SETTING_cluster_voters);
    config->on_lost = strcmp (node_text (self, SETTING_cluster_on_lost), "wipe") == 0 ? ON_LOST_WIPE
                                                                                      : ON_LOST_REFUSE;
    //  A port chosen by the system changes with each start
    const char *peer = node_text (self, SETTING_node_peer);
    config->is_standalone = !node_has_peers (self);
    config->found_at_once = endpoint_port (peer) == 0;
    config->bootstrap = settings_bool (settings, SETTING_cluster_bootstrap);
    config->join_only = !settings_bool (settings, SETTING_cluster_create);
    config->has_joined = node_has_lost_data (self);
    config->awaits_restore = settings_bool (settings, SETTING_cluster_await_restore);
    config->expect = (uint32_t) settings_uint (settings, SETTING_cluster_expect);
    config->seeds = seeds;
    config->seeds_count = count;
    config->moves_max = (uint32_t) settings_uint (settings, SETTING_cluster_moves);
    config->slow_wait = settings_uint (settings, SETTING_cluster_slow_wait);
    config->restart_wait = settings_uint (settings, SETTING_cluster_restart_wait);
    config->return_wait = settings_uint (settings, SETTING_cluster_return_wait);
    config->ap_grace = settings_uint (settings, SETTING_storage_ap_grace);
    config->move_rate = settings_uint (settings, SETTING_cluster_move_rate);
    config->before = self->disk.member ? NULL : self->disk.view;
    config->vote = self->disk.member ? &self->disk.vote : NULL;
    config->sound_to = node_sound_to (self);
    config->load_time = self->load_time;
    config->maps = settings_maps (settings, &config->maps_count);
    config->timing = self->timing;
}

static bool
s_keep_view (void *arg, const view_t *view, bytes_t encoded)
{
    node_compare_maps (arg, view);
    return node_keep_view (arg, view, encoded);
}

bool
node_start_announcer (zgrid_node_t *self)
{
    if (!node_has_disk (self) || !node_has_peers (self))
        return true;
    node_id_t id;
    bool is_converted;
    view_t *view = journal_load_peek (node_text (self, SETTING_storage_path), &id, &is_converted);
    if (!view)
        return true;
    if (is_converted && !node_check_old_members (self, view, id)) {
        view_destroy (&view);
        return false;
    }
    uint64_t detection = view->agreed.detection ? view->agreed.detection : self->timing.detection;
    load_announcer_args_t args = { .view = view, .id = id, .interval = detection / 8 };
    self->announcer = node_start_actor (self, "announcer", &load_announcer_spec, &args);
    view_destroy (&view);
    return self->announcer != NULL;
}

bool
node_start_beacon (zgrid_node_t *self)
{
    const char *seeds[SETTINGS_SEEDS_MAX];
    char *text;
    uint32_t count = s_seeds (self, seeds, &text);
    const char *discover = node_text (self, SETTING_discover_interface);
    beacon_actor_args_t args = {
        .lease = &self->lease,
        .status = &self->status,
        .reach = &self->reach,
        .queued_ms = &self->queued_ms,
        .words = { .arg = self,
                   .hello = node_describe_hello,
                   .routes = node_describe_routes,
                   .cluster = node_describe_cluster,
                   .keep = s_keep_view,
                   .begin_reload = node_begin_reload,
                   .end_reload = node_end_reload,
                   .settings = node_report_settings,
                   .vote = node_has_disk (self) && node_has_peers (self) ? node_keep_vote : NULL,
                   .logger = node_log_fn (self) },
        .peer_endpoint = node_has_peers (self) ? node_text (self, SETTING_node_peer) : NULL,
        .advertise_ports = node_text (self, SETTING_node_advertise_ports),
        .inner_inproc = self->beacon_inproc,
        .actors = self->actors,
        .rebalancer = self->rebalancer != NULL,
        .pubsub = true,
        .routers = self->router_count,
        .io_affinity = node_peer_affinity (self),
        .ring = node_keyring (self),
        .discover = *discover ? discover : NULL,
        .discover_port = (uint16_t) settings_uint (self->settings, SETTING_discover_port)
    };
    s_fill_cluster (self, &args.cluster, seeds, count);
    node_list_threads (self, &args.watchdog);
    bool random = getrandom (args.cluster.random, sizeof args.cluster.random, 0)
                  == (ssize_t) sizeof args.cluster.random;
    if (!random)
        node_fail (self, "no random bytes from the system");
    else
        self->beacon = node_start_actor (self, "beacon", &beacon_actor_spec, &args);
    free (text);
    if (!self->beacon)
        return false;
    char *bound = actor_command (self->beacon, "ENDPOINT");
    self->peer_endpoint = node_advertised (self, bound ? bound : "");
    zstr_free (&bound);
    return self->peer_endpoint != NULL;
}

//  ------------------------------------------------------------------------------------------------
//  Waiting

void
node_pause (uint64_t since)
{
    uint64_t look = (actor_moment ().now - since) / 32;
    look = look < S_LOOK_MS ? S_LOOK_MS : look > S_LOOK_MOST_MS ? S_LOOK_MOST_MS : look;
    const struct timespec pause = { .tv_nsec = (long) look * 1000000 };
    nanosleep (&pause, NULL);
}

//  The seeds without this node, since members often share one list. Returns `text`.
static const char *
s_other_seeds (const zgrid_node_t *self, char text[SEEDS_ROOM])
{
    size_t used = 0;
    for (const char *at = node_text (self, SETTING_cluster_seeds); *at;) {
        size_t size = strcspn (at, ",");
        bool own = size == strlen (self->peer_endpoint) && memcmp (at, self->peer_endpoint, size) == 0;
        if (!own)
            used += (size_t) snprintf (text + used, SEEDS_ROOM - used, "%s%.*s", used ? "," : "", (int) size,
                                       at);
        at += size + (at[size] == ',');
    }
    text[used] = 0;
    return text;
}

//  The reason for waiting if this node may not bootstrap a cluster automatically, and NULL otherwise.
static const char *
s_join_only_hint (const zgrid_node_t *self)
{
    if (!settings_bool (self->settings, SETTING_cluster_create) && !self->disk.view)
        return "it has no data, no member has answered, and cluster.create is false; check that the data "
               "directory is mounted and the other members are running, or set cluster.create=true to "
               "bootstrap a new, empty cluster";
    if (node_has_lost_data (self))
        return "its data directory is empty, but it has held data before (cluster.joined_file); mount the "
               "disk and restart, start a member that has data, or run `zgrid init` to start over";
    return NULL;
}

//  Names both ways to bootstrap a persistent cluster. Returns NULL if the rule does not hold this node back.
static const char *
s_bootstrap_hint (const zgrid_node_t *self, const char *cause, char *why, size_t room)
{
    uint64_t expect = settings_uint (self->settings, SETTING_cluster_expect);
    char *seeds = self->beacon ? actor_command (self->beacon, "SEEDS") : NULL;
    bool has_seeds = seeds && *seeds;
    bool applies = (node_has_disk (self) || has_seeds) && !self->disk.view
                   && !settings_bool (self->settings, SETTING_cluster_bootstrap)
                   && (expect > 1 || has_seeds || *node_text (self, SETTING_cluster_seeds));
    char rule[128] = "without cluster.expect, this node only joins an existing cluster";
    if (expect)
        snprintf (rule, sizeof rule,
                  "a new cluster needs %" PRIu64 " members (cluster.expect), and every seed must be new",
                  expect);
    if (applies)
        snprintf (why, room,
                  "%s; start the other nodes, and check that their disks are mounted, or run `zgrid init` to "
                  "bootstrap an empty cluster without them%s%s%s%s",
                  rule, has_seeds ? "; " : "", has_seeds ? seeds : "", cause ? "; " : "", cause ? cause : "");
    zstr_free (&seeds);
    return applies ? why : NULL;
}

//  Why the seeds have not led to a cluster. NULL: unknown.
static const char *
s_seeds_hint (const zgrid_node_t *self, uint64_t waited, char *why, size_t room)
{
    char seeds[SEEDS_ROOM];
    if (!*node_text (self, SETTING_cluster_seeds))
        return NULL;
    if (!*s_other_seeds (self, seeds))
        return "cluster.seeds lists only this node";
    probe_servers (seeds, "seeds are node.peer of members", why, room);
    return *why                ? why
           : waited > S_SAY_MS ? "the seeds are waiting too, or are not the node.peer addresses of members"
                               : NULL;
}

//  The reason for waiting. NULL: unknown.
static const char *
s_hint (const zgrid_node_t *self, int state, uint64_t waited, char *why, size_t room)
{
    if (self->disk.member) {
        char *missing = actor_command (self->beacon, "MISSING");
        snprintf (why, room, "%s", missing ? missing : "");
        zstr_free (&missing);
        if (!*why && state == CLUSTER_MEMBER && atomic_load (&self->status.time.state) != CLUSTER_TIME_KNOWN)
            return "the voters have not agreed on the time yet; check NTP, and start any missing voter";
        return *why ? why : NULL;
    }
    if (state == CLUSTER_JOINING && waited > S_SAY_MS)
        return "the cluster has not admitted this node; run `zgrid check` against one of its members";
    if (state != CLUSTER_MEETING)
        return NULL;
    if (atomic_load (&self->status.refused) && *node_text (self, SETTING_cluster_seeds))
        return "a seed rejects this node's credentials; node.keys must have the same contents on all members";
    if (s_join_only_hint (self))
        return s_join_only_hint (self);
    char probed[WAIT_DETAIL_MAX];
    const char *cause = s_seeds_hint (self, waited, probed, sizeof probed);
    if (s_bootstrap_hint (self, cause, why, room))
        return why;
    snprintf (why, room, "%s", cause ? cause : "");
    return cause ? why : NULL;
}

//  Tells clients what this node is waiting for. `hint` comes from s_hint, and may be NULL.
static void
s_set_waiting (zgrid_node_t *self, int state, const char *hint)
{
    char text[96];
    uint64_t expect = settings_uint (self->settings, SETTING_cluster_expect);
    if (self->disk.member)
        wait_reason_set (&self->waiting, FINDING_WAITING_QUORUM,
                         hint ? hint : "the voters have not readmitted it yet");
    else if (state != CLUSTER_MEETING)
        wait_reason_set (&self->waiting, FINDING_WAITING_CLUSTER,
                         hint ? hint : "the cluster has not admitted it yet");
    else if (expect > 1) {
        snprintf (text, sizeof text, "a new cluster needs %" PRIu64 " members (cluster.expect)", expect);
        wait_reason_set (&self->waiting, FINDING_WAITING_CLUSTER, hint ? hint : text);
    } else
        wait_reason_set (&self->waiting, FINDING_WAITING_CLUSTER, hint ? hint : "no member has answered yet");
}

void
node_begin_waiting (zgrid_node_t *self)
{
    char why[WAIT_DETAIL_MAX];
    const char *hint = s_join_only_hint (self);
    s_set_waiting (self, CLUSTER_MEETING, hint ? hint : s_bootstrap_hint (self, NULL, why, sizeof why));
}

static void
s_log_waiting (zgrid_node_t *self, int state, uint64_t since)
{
    char seconds[24], expect[24], why[512];
    uint64_t waited = actor_moment ().now - since;
    const char *hint = s_hint (self, state, waited, why, sizeof why);
    s_set_waiting (self, state, hint);
    snprintf (seconds, sizeof seconds, "%" PRIu64, waited / 1000);
    snprintf (expect, sizeof expect, "%" PRIu64, settings_uint (self->settings, SETTING_cluster_expect));
    //  Members never start at exactly the same time, so a short wait is normal.
    log_line (self->log, waited < S_SAY_MS ? LEVEL_INFO : LEVEL_WARNING,
              state == CLUSTER_MEETING   ? "waiting for a cluster"
              : self->disk.member        ? "waiting for voters"
              : state == CLUSTER_JOINING ? "waiting to become a member"
                                         : "waiting to serve",
              "peer", self->peer_endpoint, "seeds", node_text (self, SETTING_cluster_seeds), "expect", expect,
              "seconds", seconds, hint ? "hint" : NULL, hint, NULL);
}

int
node_await_cluster (zgrid_node_t *self)
{
    uint64_t since = actor_moment ().now, say = since + 1000, refresh = since;
    while (!atomic_load (&self->status.serving)) {
        int state = atomic_load (&self->status.state);
        if (self->while_waiting)
            self->while_waiting (self->while_waiting_arg);
        if (atomic_load (&self->interrupted)) {
            node_fail (self, "interrupted while waiting for a cluster");
            return ZGRID_TIMEOUT;
        }
        if (state == CLUSTER_REFUSED) {
            char *why = actor_command (self->beacon, "WHY");
            node_note_rejection (self);
            if (!self->disk.view)
                self->found_partitions = atomic_load (&self->status.partitions);
            node_fail (self, "the cluster rejected this node: %s", why ? why : "");
            zstr_free (&why);
            return ZGRID_CLUSTER_MISMATCH;
        }
        if (state == CLUSTER_STUCK || atomic_load (&self->status.time.state) == CLUSTER_TIME_RELOAD)
            return ZGRID_TRYAGAIN;
        uint64_t now = actor_moment ().now;
        if (now - since > settings_uint (self->settings, SETTING_cluster_return_wait))
            actor_destroy (&self->announcer, 0); // The others have stopped waiting for this member
        if (now >= say) {
            s_log_waiting (self, state, since);
            say = now + S_SAY_MS;
        }
        if (self->disk.member && now >= refresh) {
            char missing[WAIT_DETAIL_MAX];
            s_set_waiting (self, state, s_hint (self, state, now - since, missing, sizeof missing));
            refresh = now + S_VOTERS_MS;
        }
        node_pause (since);
    }
    return ZGRID_OK;
}

//  Progress of leaving.
typedef struct {
    uint32_t first; // Copies, primaries and votes at the beginning
    uint64_t began, say;
} s_leave_t;

static void
s_log_leaving (const zgrid_node_t *self, s_leave_t *leave, uint64_t now)
{
    char left[24], percent[24], seconds[24];
    if (now < leave->say)
        return;
    leave->say = now + S_SAY_LEAVING_MS;
    uint32_t held = atomic_load (&self->status.held);
    uint32_t gone = leave->first > held ? leave->first - held : 0;
    snprintf (left, sizeof left, "%u", held);
    snprintf (percent, sizeof percent, "%u", leave->first ? (unsigned) (100ull * gone / leave->first) : 100);
    snprintf (seconds, sizeof seconds, "%" PRIu64, (now - leave->began) / 1000);
    log_line (self->log, LEVEL_INFO, "leaving the cluster", "left", left, "percent", percent, "seconds",
              seconds, NULL);
}

void
node_farewell (void)
{
    for (uint64_t until = actor_moment ().now + S_FAREWELL_MS; actor_moment ().now < until;)
        node_pause (until - S_FAREWELL_MS);
}

//  Why waiting has ended; NULL: it has not. Each of these conditions is met eventually, whatever other
//  members do: see leave.h.
static const char *
s_stranded (zgrid_node_t *self, const s_leave_t *leave, uint64_t limit, uint64_t now)
{
    uint64_t silence = 3 * (self->timing.lease + self->timing.detection);
    uint64_t moved = atomic_load (&self->status.left_at), heard = atomic_load (&self->status.heard);
    moved = moved > leave->began ? moved : leave->began;
    heard = heard > leave->began ? heard : leave->began;
    if (now >= heard + silence)
        return "no member that could take over is reachable";
    return now >= moved + limit ? "the handover made no progress within limits.leave" : NULL;
}

void
node_leave_cluster (zgrid_node_t *self)
{
    uint64_t limit = settings_uint (self->settings, SETTING_limits_leave);
    //  With its folder it comes back as the same member: then nothing has to be moved
    if (!self->beacon || limit == 0 || atomic_load (&self->status.others) == 0 || node_has_disk (self))
        return;
    uint64_t now = actor_moment ().now;
    s_leave_t leave = { atomic_load (&self->status.held), now, now };
    s_log_leaving (self, &leave, now);
    free (actor_command (self->beacon, "LEAVE"));
    const char *why = NULL;
    int state;
    while ((state = atomic_load (&self->status.state)) != CLUSTER_LEFT && state != CLUSTER_REFUSED && !why) {
        node_pause (leave.began);
        now = actor_moment ().now;
        s_log_leaving (self, &leave, now);
        why = s_stranded (self, &leave, limit, now);
    }
    if (state == CLUSTER_LEFT) {
        node_farewell ();
        log_line (self->log, LEVEL_INFO, "left the cluster", NULL);
        return;
    }
    char left[24];
    snprintf (left, sizeof left, "%u", atomic_load (&self->status.held));
    log_line (self->log, LEVEL_WARNING, "stopping before the handover is complete", "why",
              why ? why : "this node is no longer a member", "left", left, NULL);
}

//  ------------------------------------------------------------------------------------------------
//  Public functions

int
zgrid_node_state (zgrid_node_t *self)
{
    if (node_inherited (self))
        return ZGRID_UNAVAILABLE;
    if (!self->running) {
        node_fail (self, "the node has not been started");
        return ZGRID_UNAVAILABLE;
    }
    if (atomic_load (&self->status.state) == CLUSTER_REFUSED) {
        char *why = actor_command (self->beacon, "WHY");
        node_fail (self, "the cluster no longer accepts this node: %s", why ? why : "");
        zstr_free (&why);
        return ZGRID_CLUSTER_MISMATCH;
    }
    //  Durability 25: with the last copy of a partition it stays, and serves reads
    if (self->journal_status.failed && node_has_peers (self) && !atomic_load (&self->status.last_copy)) {
        node_fail (self, "storage.path cannot be written: this member ends, and others take over");
        return ZGRID_CLUSTER_MISMATCH;
    }
    if (atomic_load (&self->status.serving))
        return ZGRID_OK;
    node_fail (self, "no quorum is reachable, or the voters consider this node unreachable");
    return ZGRID_UNAVAILABLE;
}

void
zgrid_node_interrupt (zgrid_node_t *self)
{
    atomic_store (&self->interrupted, true);
}

const char *
zgrid_node_peer (const zgrid_node_t *self)
{
    return self->peer_endpoint ? self->peer_endpoint : "";
}

const char *
zgrid_node_id (const zgrid_node_t *self)
{
    return self->id_text;
}
