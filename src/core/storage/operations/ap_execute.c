//  ap_execute: operations on ap maps. Operations that need a single current value are refused with
//  NOT_IN_AP_MODE (doc/dev/replication.md 11).
//  SPDX-License-Identifier: MPL-2.0
#include "ap_execute.h"

#include <stdckdint.h>

#include "storage/writes/op_context.h"
#include "storage/ap/ap_impl.h"
#include "scan_page.h"
#include "monitoring/statistics/stats.h"
#include "protocol/op_options.h"
#include "protocol/refusal.h"
#include "storage/writes/entry_ttl.h"

#define S_SLOWEST_BYTES_PER_MS 128 // A large write gets the time that it would take at this rate

//  A record being executed.
typedef struct {
    ap_t *ap;
    const ap_call_t *call;
    ap_map_t *map;  // NULL: the map has never had an entry
    share_t *share; // NULL: no entries in this partition
    uint32_t local;
    uint64_t wall;
    lookup_t place;
    bool has, alive; // There is a record; it is readable
    ap_record_t record;
    ap_writer_t writer; // Set if the request makes the key's earlier writes irrelevant
} s_run_t;

unsigned
ap_reply (const ap_call_t *call, unsigned status, value_t value, uint64_t version)
{
    wire_reply (call->out, call->request->id, status, value, version, NULL);
    return status;
}

static unsigned
ap_fail (const ap_call_t *call, unsigned status, const char *text)
{
    wire_reply_error (call->out, call->request->id, status, text);
    return status;
}

static unsigned
s_absent (const s_run_t *run)
{
    return ap_reply (run->call, ZGRID_NOTFOUND, value_nil (), 0);
}

static int64_t
s_ttl (const s_run_t *run)
{
    return run->record.ends ? storage_reported_ttl (run->call->options, run->record.ends - run->wall) : -1;
}

//  ------------------------------------------------------------------------------------------------
//  Writing

//  A version greater than the present one and than all earlier ones, unless the clock was wrong and has been
//  corrected.
static uint64_t
s_next_version (ap_t *self, uint64_t present, uint64_t wall)
{
    if (hlc_wall (self->clock.last) > wall + self->config.ahead)
        self->clock.last = 0;
    uint64_t version = hlc_next (&self->clock, wall);
    return version > present ? version : present + 1;
}

//  Stores a record with the next version, and appends it to ap_t.entries. False: out of memory.
static bool
s_put (s_run_t *run, ap_record_t *record)
{
    ap_t *self = run->ap;
    lookup_t *place = &run->place;
    ap_record_t present;
    record->base = place->entry && record_of (place->entry, &present) ? present.version : 0;
    //  A delayed write must lose to any later ones that this replica has not heard of yet.
    uint64_t sent = run->call->delayed_since << HLC_COUNT_BITS;
    record->version = !sent                 ? s_next_version (self, record->base, run->wall)
                      : sent > record->base ? sent
                                            : record->base + 1;
    record->tie = record_tie (self, record);
    if (!record_put (self, run->share, place, record, run->call->moment.now))
        return false;
    record_encode (&self->entries, entry_key (place->entry), record); // place->key may be freed
    return true;
}

//  Deletes the entry, and sets *version to that of the deletion. False: out of memory.
static bool
s_delete (s_run_t *run, uint64_t *version)
{
    ap_record_t record = { .flags = AP_DEAD };
    if (!s_put (run, &record))
        return false;
    *version = record.version;
    return true;
}

static unsigned
s_no_memory (const s_run_t *run)
{
    return ap_fail (run->call, ZGRID_NOMEM, "out of memory");
}

//  Stores the value with its expiry time; its version is in run->record. False: an error was sent.
static unsigned
s_store (s_run_t *run, bytes_t value, uint64_t ends)
{
    ap_t *self = run->ap;
    const request_t *request = run->call->request;
    ap_record_t record = { .ends = ends, .value = value };
    if (!run->map && !ap_has_room_for_map (self))
        return ap_fail (run->call, ZGRID_TOOBIG, "cannot create another map: limits.maps is reached");
    if (!run->map && !(run->map = ap_map (self, request->map, true)))
        return s_no_memory (run);
    if (!run->share && !(run->share = ap_share (self, run->map, run->local, true)))
        return s_no_memory (run);
    ap_change_t change = wire_id_is_in_order (request->id) ? AP_PIPELINED_WRITE : AP_WRITE;
    room_verdict_t room = record_make_room (self, run->share, &record, &run->place, change,
                                            run->call->moment.now);
    if (room != ROOM_READY)
        return ap_fail (run->call, room == ROOM_LATER ? ZGRID_BUSY : ZGRID_NOMEM, room_verdict_text (room));
    if (!s_put (run, &record))
        return s_no_memory (run);
    ap_push (self, run->map, run->local, run->writer);
    run->record = record;
    return ZGRID_OK;
}

static unsigned
s_remove (s_run_t *run)
{
    uint64_t version;
    if (!run->alive)
        return s_absent (run);
    if (!s_delete (run, &version))
        return s_no_memory (run);
    ap_push (run->ap, run->map, run->local, run->writer);
    return ap_reply (run->call, ZGRID_OK, value_nil (), version);
}

//  Converts an expiry option to a wall clock time. OK, or an error was sent. *past: already expired.
static unsigned
s_ends (const s_run_t *run, option_set_t given, uint64_t time, uint64_t *ends, bool *past)
{
    *past = false;
    if (given & (OPT_ex | OPT_exat) && ckd_mul (&time, time, UINT64_C (1000)))
        time = UINT64_MAX;
    if (given & (OPT_exat | OPT_pxat)) {
        *past = time <= run->wall;
        time = *past ? 0 : time - run->wall;
    } else if (time == 0)
        return ap_fail (run->call, ZGRID_MALFORMED, "the TTL must be greater than 0");
    if (time > WIRE_TTL_MAX)
        return ap_fail (run->call, ZGRID_TOOBIG, "the TTL is longer than 100 years");
    *ends = run->wall + storage_extend_ttl (run->call->options, time, run->wall);
    return ZGRID_OK;
}

//  ------------------------------------------------------------------------------------------------
//  Operations

static unsigned
s_op_get (s_run_t *run)
{
    if (!run->alive)
        return s_absent (run);
    if (!(run->call->options->given & OPT_peek))
        entry_touch (run->place.entry, ap_access_stamp (run->ap, run->call->moment.now));
    meta_t meta = { .given = META_ttl, .ttl = s_ttl (run) };
    bool with_ttl = run->call->options->given & OPT_withttl;
    wire_reply (run->call->out, run->call->request->id, ZGRID_OK, value_bytes (run->record.value),
                run->record.version, with_ttl ? &meta : NULL);
    return ZGRID_OK;
}

//  Default expiry time of the map.
static uint64_t
s_usual_end (const s_run_t *run)
{
    const view_t *view = run->ap->view;
    uint64_t ttl = view ? view_map (view, run->call->request->map)->ttl : 0;
    return ttl ? run->wall + ttl : 0;
}

static unsigned
s_op_put (s_run_t *run)
{
    const options_t *options = run->call->options;
    bytes_t value = run->call->value;
    ttl_source_t source = entry_ttl_source (OP_PUT, options->given, run->alive);
    uint64_t ends = source == TTL_FROM_ENTRY ? run->record.ends : s_usual_end (run);
    bool past = false;
    if (value.size > run->ap->config.value_max) {
        refusal_reply (run->call->out, run->call->request->id, ZGRID_TOOBIG, REFUSAL_VALUE_MAX,
                       "the value is longer than limits.value_max");
        return ZGRID_TOOBIG;
    }
    unsigned status = ZGRID_OK;
    if (source == TTL_FROM_OPTIONS)
        status = s_ends (run, options->given, options->time, &ends, &past);
    if (status != ZGRID_OK)
        return status;
    if (past) { // Stored and expired immediately
        uint64_t version = 0;
        if (run->alive && !s_delete (run, &version))
            return s_no_memory (run);
        if (run->alive)
            ap_push (run->ap, run->map, run->local, run->writer);
        return ap_reply (run->call, ZGRID_OK, value_nil (), version);
    }
    status = s_store (run, value, ends);
    return status == ZGRID_OK ? ap_reply (run->call, ZGRID_OK, value_nil (), run->record.version) : status;
}

static unsigned
s_op_exists (s_run_t *run)
{
    if (!run->alive)
        return s_absent (run);
    if (run->call->request->op == OP_TOUCH)
        entry_touch (run->place.entry, ap_access_stamp (run->ap, run->call->moment.now));
    return ap_reply (run->call, ZGRID_OK, value_nil (), run->record.version);
}

static unsigned
s_op_ttl (s_run_t *run)
{
    return run->alive ? ap_reply (run->call, ZGRID_OK, value_int (s_ttl (run)), run->record.version)
                      : s_absent (run);
}

static unsigned
s_op_idle (s_run_t *run)
{
    if (!run->alive)
        return s_absent (run);
    access_clock_time (&run->ap->ages, run->call->moment.now);
    uint64_t idle = access_clock_since (&run->ap->ages, entry_access (run->place.entry));
    return ap_reply (run->call, ZGRID_OK, value_int ((int64_t) idle), run->record.version);
}

//  Writes the present value again with a new expiry time.
static unsigned
s_again (s_run_t *run, uint64_t ends, value_t answer)
{
    buf_t *copy = &run->ap->scratch; // Storing may free the old entry
    buf_reset (copy);
    buf_add (copy, run->record.value.data, run->record.value.size);
    if (copy->failed)
        return s_no_memory (run);
    unsigned status = s_store (run, buf_bytes (copy), ends);
    return status == ZGRID_OK ? ap_reply (run->call, ZGRID_OK, answer, run->record.version) : status;
}

static unsigned
s_op_persist (s_run_t *run)
{
    if (!run->alive)
        return s_absent (run);
    if (run->record.ends == 0)
        return ap_reply (run->call, ZGRID_OK, value_int (0), run->record.version);
    return s_again (run, 0, value_int (1));
}

static unsigned
s_op_expire (s_run_t *run)
{
    unsigned op = run->call->request->op;
    option_set_t given = op == OP_EXPIRE     ? OPT_ex
                         : op == OP_PEXPIRE  ? OPT_px
                         : op == OP_EXPIREAT ? OPT_exat
                                             : OPT_pxat;
    int64_t number;
    uint64_t ends = 0;
    bool past = false;
    if (!call_number (run->call->request->value, &number))
        return ap_fail (run->call, ZGRID_MALFORMED, "the value is not an integer");
    unsigned status = number > 0 ? s_ends (run, given, (uint64_t) number, &ends, &past) : ZGRID_OK;
    if (status != ZGRID_OK)
        return status;
    if (past || number <= 0)
        return s_remove (run);
    return run->alive ? s_again (run, ends, value_nil ()) : s_absent (run);
}

typedef unsigned (s_op_fn) (s_run_t *run);

static s_op_fn *const s_ops[OP_LIMIT] = {
    [OP_GET] = s_op_get,        [OP_PUT] = s_op_put,         [OP_DEL] = s_remove,
    [OP_EXISTS] = s_op_exists,  [OP_TOUCH] = s_op_exists,    [OP_TTL] = s_op_ttl,
    [OP_IDLE] = s_op_idle,      [OP_PERSIST] = s_op_persist, [OP_EXPIRE] = s_op_expire,
    [OP_PEXPIRE] = s_op_expire, [OP_EXPIREAT] = s_op_expire, [OP_PEXPIREAT] = s_op_expire,
};

//  The reason why the operation is not available for ap maps; NULL: it is.
static const char *
s_refused (const ap_call_t *call)
{
    const options_t *options = call->options;
    if (op_info (call->request->op)->routing == ROUTING_KEY && !s_ops[call->request->op])
        return "this operation needs a single current value; use a CP map";
    if (options->given & (OPT_nx | OPT_xx | OPT_gt | OPT_lt | OPT_ifversion | OPT_ifeq | OPT_get | OPT_load))
        return "conditions need a single current value; use a CP map";
    if (options->given & OPT_fence)
        return "fencing tokens need a single current value; use a CP map";
    if ((options->given & OPT_read) && bytes_equal (options->read, bytes_str ("confirm")))
        return "confirmed reads require a CP map";
    return NULL;
}

//  True if a delayed write would overwrite one that came after it, or is too old for the replicas to tell. A
//  sender that is still waiting tries again after UNAVAILABLE, and a client also corrects its clock.
static bool
s_is_outdated (const s_run_t *run)
{
    uint64_t sent = run->call->delayed_since;
    return run->wall - sent > WIRE_SENT_AGE_MAX + ap_patience (run->ap)
           || (run->has && hlc_wall (run->record.version) > sent)
           || (run->share && hlc_wall (run->share->destroyed) >= sent);
}

//  True if the outcome of a write does not depend on what the key held before.
static bool
s_replaces_entry (const ap_call_t *call)
{
    return call->request->op == OP_DEL
           || (call->request->op == OP_PUT && !(call->options->given & (OPT_keepttl | OPT_newttl)));
}

//  A write that its own session has overtaken counts as executed just before the later one. The latest write
//  itself is repeated, because earlier ones may have been repeated at a replica that did not know of it.
static unsigned
s_write (s_run_t *run)
{
    const ap_call_t *call = run->call;
    const request_t *request = call->request;
    ap_writer_t writer = ap_writer_of (call->session, request->map, request->key, request->id);
    if (ap_writers_has_later (&run->ap->writers, writer))
        return ap_reply (call, ZGRID_OK, request->op == OP_PERSIST ? value_int (0) : value_nil (),
                         run->has ? run->record.version : 0);
    if (call->delayed_since && s_is_outdated (run))
        return ap_fail (call, ZGRID_UNAVAILABLE, "the write was delayed for too long on its way here");
    if (s_replaces_entry (call))
        run->writer = writer;
    unsigned status = s_ops[request->op](run);
    if (status == ZGRID_OK || status == ZGRID_NOTFOUND)
        ap_writers_add (&run->ap->writers, run->writer);
    return status;
}

unsigned
ap_execute (ap_t *self, const ap_call_t *call)
{
    const request_t *request = call->request;
    uint32_t local = call->partition / self->config.actors;
    ap_clock (self, call->moment);
    if (!call->whole && ap_listed (self, local) != 2)
        return ZGRID_MOVED;
    const char *refused = s_refused (call);
    if (refused)
        return ap_fail (call, ZGRID_NOT_IN_AP_MODE, refused);
    buf_reset (&self->entries);
    if (op_info (request->op)->routing != ROUTING_KEY)
        return ap_part_operation (self, call);
    s_run_t run = { .ap = self, .call = call, .local = local, .wall = call->moment.wall };
    run.map = ap_map (self, request->map, false);
    run.share = run.map ? ap_share (self, run.map, local, false) : NULL;
    run.place = (lookup_t) { request->key, hash_key (&self->secret, request->key), NULL, NULL };
    if (run.share)
        run.place = store_find (run.share->store, run.place.hash, request->key);
    run.has = run.place.entry && record_of (run.place.entry, &run.record);
    run.alive = run.has && record_visible (run.share, &run.record, run.wall);
    return op_info (request->op)->writes ? s_write (&run) : s_ops[request->op](&run);
}

//  ------------------------------------------------------------------------------------------------
//  SCAN, SIZE and DESTROY of an ap map, in one partition or all of this actor. DESTROY leaves a tombstone for
//  every entry, so that replicas that missed the message still learn of each deletion. Since that takes time,
//  it first hides all entries at once, and then writes the tombstones in steps. They have the version of the
//  DESTROY, so later writes are newer.

typedef struct {
    ap_t *ap;
    const ap_call_t *call;
    const ap_map_t *map; // NULL: the map has never had an entry
    const share_t *share;
} s_scan_t;

static bool
s_read (void *arg, const entry_t *entry, bytes_t *key, bytes_t *value)
{
    const s_scan_t *scan = arg;
    ap_record_t record;
    if (!record_of (entry, &record) || !record_visible (scan->share, &record, scan->call->moment.wall))
        return false;
    *key = entry_key (entry);
    *value = record.value;
    return true;
}

static index_t *
s_find (void *arg, uint32_t partition)
{
    s_scan_t *scan = arg;
    scan->share = scan->map ? scan->map->shares[partition / scan->ap->config.actors] : NULL;
    return scan->share ? &scan->share->store->index : NULL;
}

static unsigned
s_scan (ap_t *self, const ap_map_t *map, const ap_call_t *call)
{
    scan_span_t span = { self->config.index, self->config.actors, self->config.partitions, s_find, nullptr };
    s_scan_t scan = { .ap = self, .call = call, .map = map };
    scan_page_t page;
    char text[SCAN_WHY_MAX];
    const char *why = NULL;
    uint64_t cursor;
    unsigned status = scan_page_begin (&page, call->options, &self->regex, &self->scratch, text, &why);
    if (status != ZGRID_OK)
        return ap_fail (call, status, why);
    page.read = s_read;
    page.arg = &scan;
    if (!scan_page_walk (&page, &span, &cursor))
        return ap_fail (call, ZGRID_MALFORMED, "invalid cursor");
    if (page.filter.gave_up)
        return ap_fail (call, ZGRID_TOOBIG, SCAN_GAVE_UP);
    if (page.out->failed)
        return ap_fail (call, ZGRID_NOMEM, "out of memory");
    meta_t meta = { .given = META_cursor, .cursor = cursor };
    wire_reply_array (call->out, call->request->id, page.items, buf_bytes (page.out), &meta);
    scan_page_end (&page);
    return ZGRID_OK;
}

//  ------------------------------------------------------------------------------------------------
//  DESTROY

//  Adds the number of entries. False: out of memory, and nothing has changed.
static bool
s_destroy (ap_t *self, share_t *share, uint64_t now, uint64_t *sum)
{
    uint64_t seen = share->live - share->hidden;
    uint64_t version = seen ? hlc_next (&self->clock, ap_wall (self, now)) : 0;
    if (seen == 0)
        return true;
    if (!record_disk_note (self, share, JOURNAL_AP_DESTROYED, version, true))
        return false;
    if (share->destroyed == 0) {
        share->next_destroyed = self->destroyed;
        self->destroyed = share;
    }
    share->destroyed = version;
    share->hidden = share->live;
    share->tombstone_at = 0;
    self->live -= seen;
    *sum += seen;
    return true;
}

//  ------------------------------------------------------------------------------------------------

unsigned
ap_part_operation (ap_t *self, const ap_call_t *call)
{
    ap_map_t *map = ap_map (self, call->request->map, false);
    if (call->request->op == OP_SCAN)
        return s_scan (self, map, call);
    uint32_t first = call->whole ? 0 : call->partition / self->config.actors;
    uint32_t end = call->whole ? self->local_partitions : first + 1;
    uint64_t sum = 0;
    for (uint32_t local = first; map && local < end; local++) {
        share_t *share = map->shares[local];
        if (share && call->request->op != OP_DESTROY)
            sum += share->live - share->hidden;
        else if (share && !s_destroy (self, share, call->moment.now, &sum))
            return ap_fail (call, ZGRID_NOMEM, "out of memory");
    }
    return ap_reply (call, ZGRID_OK, value_int ((int64_t) sum), 0);
}

//  ------------------------------------------------------------------------------------------------
//  Interface to storage.

//  Updates the statistics as for any other map.
static void
s_count (stats_t *stats, map_counts_t *counts, unsigned op, unsigned status)
{
    if (op == OP_GET) {
        (*(status == ZGRID_OK ? &stats->get_hits : &stats->get_misses))++;
        (*(status == ZGRID_OK ? &counts->get_hits : &counts->get_misses))++;
    } else if (op == OP_PUT) {
        stats->puts += status == ZGRID_OK;
        counts->puts += status == ZGRID_OK;
    } else if (op == OP_DEL) {
        (*(status == ZGRID_OK ? &stats->del_hits : &stats->del_misses))++;
        (*(status == ZGRID_OK ? &counts->del_hits : &counts->del_misses))++;
    }
    stats->nomem += status == ZGRID_NOMEM;
    stats->toobig += status == ZGRID_TOOBIG;
    stats->malformed += status == ZGRID_MALFORMED;
}

//  Sets aside the options of reads that only CP maps honor. Returns false after replying.
static bool
s_ignore_options (op_context_t *call)
{
    unsigned op = call->request->op;
    option_set_t unused = OPT_track | OPT_watch | (op == OP_GET ? OPT_load : OPT_withttl);
    const char *why;
    return !(call->options.given & unused) || op_options_ignore (op, &call->options, unused, &why)
           || call_refuse (call, ZGRID_NOT_IN_AP_MODE, why);
}

//  Returns the time at which a write was sent if it has been delayed for so long that its sender may have
//  repeated it elsewhere, and otherwise 0.
static uint64_t
s_delayed_since (const op_context_t *call, size_t size)
{
    uint64_t sent = call->options.given & OPT_sent ? call->options.sent : call->batch->sent;
    uint64_t age = sent < call->moment.wall ? call->moment.wall - sent : 0;
    return age > WIRE_SENT_AGE_MAX + size / S_SLOWEST_BYTES_PER_MS ? sent : 0;
}

bool
ap_try_execute (ap_t *self, const view_t *view, struct op_context *call)
{
    storage_t *storage = call->storage;
    const request_t *request = call->request;
    if (!self || !view || view->maps_count == 0 || view_map (view, request->map)->mode != MAP_AP)
        return false;
    const op_info_t *info = op_info (request->op);
    ap_call_t wanted = {
        .request = request, .options = &call->options, .moment = call->moment, .out = call->out
    };
    if (info->routing == ROUTING_KEY)
        wanted.partition = slot_partition (slot_of_key (request->key), storage->config.partitions);
    else if (call->options.given & OPT_partition && call->options.partition < storage->config.partitions)
        wanted.partition = (uint32_t) call->options.partition;
    else if (!(call->options.given & OPT_partition) && storage->cluster.alone)
        wanted.whole = true;
    else {
        storage->stats->malformed++;
        call_refuse (call, ZGRID_MALFORMED,
                     call->options.given & OPT_partition ? "no such partition"
                                                         : "the partition option is required in a cluster");
        return true;
    }
    if (!wanted.whole && wanted.partition % storage->config.actors != storage->config.index) {
        call_moved (call, wanted.partition);
        return true;
    }
    //  A late request of an older view: its sender may have switched to the other side of a partition since
    if (!wanted.whole && (call->options.given & OPT_epoch)
        && call->options.epoch != view->parts[wanted.partition].epoch) {
        call_moved (call, wanted.partition);
        return true;
    }
    if (!s_ignore_options (call) || (request->op == OP_PUT && !call_value (call, &wanted.value)))
        return true;
    if (info->writes && info->routing == ROUTING_KEY) {
        wanted.delayed_since = s_delayed_since (call, wanted.value.size);
        wanted.session = call_session (call);
    }
    if (info->writes && ap_may_be_stale (self, wanted.value.size, call->moment.now)) {
        call_refuse (call, ZGRID_TRYAGAIN, "this member was paused, so the write may be outdated");
        return true;
    }
    //  Removals bypass the journal's own check, so that they can use the reserve of a full disk
    if (op_has_trait (request->op, TRAIT_DELETES) && call_is_halted (call)) {
        call_refuse_halt (call);
        return true;
    }
    uint64_t batch = storage->logs.batch;
    unsigned status = ap_execute (self, &wanted);
    if (status == ZGRID_NOMEM && storage->logs.halt) { // It is the disk that took nothing
        call->out->size = call->out_at;
        call_refuse_halt (call);
        return true;
    }
    //  A write that was skipped relies on a later one, which may not be on the disk yet.
    if (status == ZGRID_OK && (storage->logs.batch != batch || wanted.session.size))
        call_await_disk (call);
    if (status == ZGRID_MOVED)
        call_moved (call, wanted.partition);
    else {
        map_counts_t nobody = { 0 };
        ap_map_t *map = ap_map (self, request->map, false); // It exists only once an entry was stored
        s_count (storage->stats, map ? &map->counts : &nobody, request->op, status);
        if (status == ZGRID_TOOBIG && !map && self->maps_count >= self->config.maps_max)
            alarms_raise (&storage->alarms, FINDING_MAPS, self->maps_count, self->config.maps_max,
                          request->map, call->moment.now);
    }
    call->status = status;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Statistics of maps

uint32_t
ap_map_count (const ap_t *self)
{
    return self->maps_count;
}

bytes_t
ap_map_name (const ap_t *self, uint32_t number)
{
    return self->maps[number]->name;
}

ap_map_info_t
ap_map_info (const ap_t *self, uint32_t number)
{
    const ap_map_t *map = self->maps[number];
    ap_map_info_t info = { .name = map->name, .counts = map->counts };
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const share_t *share = map->shares[local];
        const part_t *row = share ? ap_row (self, local) : NULL;
        if (!share)
            continue;
        bool primary = row && row->primary == self->id;
        *(primary ? &info.entries : &info.copies) += share->live - share->hidden;
        info.used_bytes += share->store->used_bytes;
        if (primary) // Tombstones have no value
            info.data_bytes += share->store->data_bytes - store_entries (share->store) * AP_HEAD;
    }
    return info;
}
