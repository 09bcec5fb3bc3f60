//  op_collection: QUERY and UPDATE, and the stored form of collections for the sandboxes of scripts.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/queues/consumer_attempts.h"
#include "storage/writes/collection_call.h"
#include "storage/writes/command_buffers.h"
#include "storage/writes/string_write.h"
#include "data/collections/job_list.h"
#include "data/collections/string_commands.h"
#include "data/tree/tree.h"
#include "storage/companions/companions.h"
#include "storage/gate/gate.h"
#include "storage/limits/request_limits.h"
#include "storage/limits/storage_maps.h"
#include "storage/queues/hidden_jobs.h"
#include "storage/queues/job_schedule.h"
#include "storage/queues/op_wait.h"
#include "storage/queues/queue_mark.h"
#include "monitoring/statistics/stats.h"
#include "operations.h"
#include "storage/writes/entry_ttl.h"

#define S_RADIUS_MAX 4096
#define S_NEIGHBORS_MAX (1u << 18) // Lookups within all radii of one request; the radius is only a hint
#define S_PAGE_BYTES (1u << 20)    // Bytes of nodes in a reply that lists the others
#define S_LIST_SLACK (512u << 10)  // Room for that list, which is below the margin of limits.frame_max
#define S_PREFETCH (48u << 10)     // Bytes of nodes that a script gets before it asks for any

//  ------------------------------------------------------------------------------------------------
//  QUERY and UPDATE

//  A larger element could be stored, but would not fit into a reply. UNPACK's argument is a whole collection.
static bool
s_check_sizes (op_context_t *call, const collection_op_t *op)
{
    size_t prefix = options_delay (&call->options) ? JOB_SCHEDULED_SIZE : 0;
    for (uint32_t at = 0; at < op->count; at++)
        if (!request_limits_allow_value (call, prefix + op->args[at].size)
            && op->command != &collection_commands[COLLECTION_UNPACK])
            return call_exceeds_value_max (call, "value", prefix + op->args[at].size);
    return true;
}

static bool
s_begin (op_context_t *call, collection_op_t *op, bool writes)
{
    const entry_t *entry = call->place.entry;
    uint64_t version = entry ? entry_version (entry) : 0;
    buf_trim (&call->storage->commands->arguments, COMMAND_BUFFER_KEEP);
    op->pages = NULL;
    if (!call_has_collections (call))
        return false;
    if (!collection_decode (op, call->request->value, &call->storage->commands->arguments))
        return call_refuse_command (call, op);
    if (writes != (op->command->access != ACCESS_READS))
        return call_malformed (call, writes ? "this command only reads; send it with QUERY"
                                            : "this command writes; send it with UPDATE");
    if (call->options.given & OPT_queue && (!writes || op->command->type != COLLECTION_LIST))
        return call_malformed (call, "the option queue needs a command that changes a list, such as RPUSH");
    if (call->options.given & OPT_ifversion && call->options.ifversion != version) {
        call_answer (call, ZGRID_MISMATCH, value_nil (), version);
        return false;
    }
    if (writes && call->options.given & OPT_delay
        && ((call->options.given & (OPT_queue | OPT_TTLS)) != OPT_queue
            || op->command != &collection_commands[COLLECTION_RPUSH]))
        return call_malformed (call, "the option delay needs RPUSH and the option queue, and excludes a TTL");
    return !writes || s_check_sizes (call, op);
}

static void
s_answer (op_context_t *call, const collection_op_t *op, uint64_t version)
{
    if (call->storage->sandbox.read_node
        && op->reply->size > COMMAND_BUFFER_KEEP) { // It may be a whole collection
        call->status = ZGRID_OK;
        wire_reply_and_discard (call->out, call->request->id, op->reply, version);
    } else
        call_answer (call, ZGRID_OK, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (op->reply) },
                     version);
    buf_trim (op->reply, COMMAND_BUFFER_KEEP);
    pages_close (op->pages);
}

//  Nodes are missing only if the version has not been kept whole.
static void
s_query_past (op_context_t *call, collection_op_t *op, const past_version_t *past)
{
    tree_draft_t *draft = &call->storage->companions->draft;
    if (past) {
        call_prepare_command (call, op);
        op->stored = (collection_key_t) { .exists = true,
                                          .is_collection = true,
                                          .value = past_version_head (past) };
        draft->past = past;
        command_execute (op);
        draft->past = NULL;
    }
    if (!past || op->pages->status == PAGES_DAMAGED)
        call_refuse (call, ZGRID_CURSOR_EXPIRED, "that version is no longer kept; start again with asof 0");
    else if (op->status != ZGRID_OK)
        call_refuse_command (call, op);
    else
        s_answer (call, op, op->stored.value.version);
}

//  Handles the option asof. Returns false after replying.
static bool
s_reads_present (op_context_t *call, collection_op_t *op)
{
    past_versions_t *all = &call->storage->companions->past_versions;
    const request_t *request = call->request;
    const entry_t *entry = call->place.entry;
    past_address_t address = { call->partition->id, request->map, request->key, call->options.asof };
    if (call->grouped || op->command->type == COLLECTION_STRING)
        return call_malformed (call, "the option asof needs a command on a collection, outside EXEC");
    if (address.version && !(entry && entry_version (entry) == address.version)) {
        s_query_past (call, op, past_versions_find (all, &address, call->moment.now));
        return false;
    }
    if (!entry || !entry_is_collection (entry))
        return true;
    address.version = entry_version (entry);
    all->limit = call->storage->histories.limit;
    return past_versions_keep (all, &address, entry_value (entry), call->moment.now)
           || call_refuse_no_memory (call);
}

static void
s_count_read (op_context_t *call)
{
    if (call->place.entry) {
        CALL_COUNT (call, get_hits);
        if (!(call->options.given & OPT_peek))
            store_touch (call->store, call->place.entry, storage_access_clock (call->storage));
    } else
        call_count_miss (call);
}

void
op_query (op_context_t *call)
{
    entry_t *entry = call->place.entry;
    collection_op_t op;
    if ((call->options.given & OPT_track) && call->batch->track && !call->stale)
        call->batch->track (call->batch->node_arg, call->request->map, call->request->key, call->place.hash,
                            call->partition->id);
    if (!s_begin (call, &op, false) || (call->options.given & OPT_asof && !s_reads_present (call, &op))
        || !call_run_command (call, &op))
        return;
    if (op.is_mere_attempt && !call->stale && !call->storage->sandbox.read_node
        && consumer_attempts_defer (call->storage, call->request, op.args[0], op.args[2], call->moment.now)) {
        buf_reset (op.reply);
        wire_add_uint (op.reply, XREADY_NOTHING);
    }
    s_count_read (call);
    s_answer (call, &op, entry ? entry_version (entry) : 0);
}

//  The reply is reserved first, because an element that has been popped must not be lost for lack of memory.
static bool
s_make_room (op_context_t *call, collection_op_t *op)
{
    const tree_draft_t *draft = &call->storage->companions->draft;
    size_t reply_size = op->reply->size + 64;
    if (!buf_reserve (call->out, reply_size) || (!call->grouped && !call_reserve_result (call, reply_size))) {
        call->out->failed = false;
        return call_refuse_no_memory (call);
    }
    //  A consumer that gets nothing must neither fail because of the disk, nor use up its reserve.
    if (op->changed && op->is_mere_attempt && call->storage->logs.halt && !call->grouped)
        op->changed = op->created_consumer = false;
    if (!op->changed || call->grouped)
        return true;
    call->frees = op->command->access & ACCESS_REMOVES || (op->is_mere_attempt && !op->created_consumer);
    return call->frees
           || (call_make_store (call)
               && call_make_room (call, draft->pages.head->view.size + draft_growth (draft)));
}

//  Stores the command's change and the TTL of its options. The TTL applies even if no element has changed.
//  A schedule gets its queue's deadline through `inherited`, which is otherwise NULL.
static bool
s_store (op_context_t *call, const collection_op_t *op, const uint64_t *inherited, uint64_t *version_p)
{
    uint64_t deadline = queue_mark_apply (call, op, call->options.given & OPT_queue);
    deadline = inherited ? *inherited : deadline;
    bool is_past;
    if (!call_deadline (call, deadline, &deadline, &is_past))
        return false;
    if (is_past)
        return !call->place.entry || call_remove (call, version_p);
    if (op->changed || !call->place.entry || !(call->options.given & OPT_TTLS))
        return call_commit_command (call, op, deadline, version_p);
    call->command = OP_PEXPIRE;
    *version_p = call_next_version (call);
    return call_set_deadline (call, deadline);
}

static bool
s_store_patch (op_context_t *call, const buf_t *patch, uint64_t *version_p)
{
    uint64_t deadline;
    bool is_past;
    if (patch->failed)
        return call_refuse_no_memory (call);
    return call_write_deadline (call, &deadline, &is_past)
           && (is_past ? !call->place.entry || call_remove (call, version_p)
                       : call_patch_string (call, buf_bytes (patch), deadline, version_p));
}

static void
s_update_string (op_context_t *call, collection_op_t op)
{
    buf_t patch = BUF_INIT;
    uint64_t version = 0;
    op.patch = &patch;
    call->command = (uint8_t) (LOG_CAUSE_SETBIT + (op.command - &collection_commands[COLLECTION_SETBIT]));
    if (op.command == &collection_commands[COLLECTION_BITFIELD]) {
        call->command = OP_PUT; // Subscribers get the same event as when a gateway replaces the value
        call->keeps_result = true;
    }
    if (call->place.entry) // A counter that rarely changes any more is still in use
        store_touch (call->store, call->place.entry, storage_access_clock (call->storage));
    if (call_run_command (call, &op) && s_make_room (call, &op)
        && (patch.size || patch.failed ? s_store_patch (call, &patch, &version)
                                       : s_store (call, &op, nullptr, &version)))
        s_answer (call, &op, version);
    call->command = 0;
    buf_clear (&patch);
}

//  Turns a push into an addition to the queue's schedule.
static bool
s_turn_to_schedule (op_context_t *call, collection_op_t *op, request_t *schedule)
{
    if (!call_may_hold_jobs (call))
        return call_refuse (call, ZGRID_WRONGTYPE, COLLECTION_WRONG_TYPE);
    op->command = &job_commands[JOB_SCHEDULE];
    op->due = call_as_of (call).wall + call->options.delay;
    op->tag = 0;
    op_wait_reschedule (call);
    return job_schedule_request (call, call->request, schedule) && gate_turn_to (call, schedule);
}

void
op_update (op_context_t *call)
{
    const request_t *asked = call->request;
    request_t schedule;
    collection_op_t op;
    uint64_t version = 0;
    if (!s_begin (call, &op, true))
        return;
    if (op.command->type == COLLECTION_STRING) {
        s_update_string (call, op);
        return;
    }
    call->command = (uint8_t) (LOG_CAUSE_COLLECTION + (op.command - collection_commands));
    bool inherits = options_delay (&call->options) && entry_is_list (call->place.entry);
    const uint64_t deadline = inherits ? hidden_jobs_deadline (call) : 0;
    bool has_run = (!options_delay (&call->options) || s_turn_to_schedule (call, &op, &schedule))
                   && call_run_command (call, &op);
    call->keeps_result = call->keeps_result || (has_run && op.command->access & ACCESS_REVEALS);
    if (has_run && s_make_room (call, &op)) {
        if (op.created_consumer)
            call->command = LOG_CAUSE_COLLECTION + COLLECTION_XGROUP_CREATECONSUMER;
        call->is_quiet = op.is_mere_attempt; // Otherwise each idle consumer would wake all the others
        if (s_store (call, &op, inherits ? &deadline : nullptr, &version))
            s_answer (call, &op, version);
        call->is_quiet = false;
    }
    call->command = 0;
    call->request = asked;
}

//  ------------------------------------------------------------------------------------------------
//  Drafts that stay open

bool
call_begin_draft (op_context_t *call, collection_op_t *op, tree_draft_t *draft)
{
    if (op->command->access == ACCESS_READS)
        s_count_read (call);
    else if (!s_check_sizes (call, op))
        return false;
    else if (call_has_idle_timer (call))
        call_restart_idle_timer (call);
    call_prepare_draft (call, op, draft);
    command_execute (op);
    return op->status == ZGRID_OK || call_refuse_command (call, op);
}

bool
call_continue_draft (op_context_t *call, collection_op_t *op)
{
    if (op->command->access == ACCESS_READS)
        CALL_COUNT (call, get_hits);
    else if (!s_check_sizes (call, op))
        return false;
    buf_reset (op->reply);
    collection_continue (op);
    if (op->changed)
        CALL_COUNT (call, puts);
    return op->status == ZGRID_OK || call_refuse_command (call, op);
}

bool
call_store_draft (op_context_t *call, const collection_op_t *op)
{
    uint64_t version;
    ptrdiff_t cause = op->created_consumer ? COLLECTION_XGROUP_CREATECONSUMER
                                           : op->command - collection_commands;
    call->command = (uint8_t) (LOG_CAUSE_COLLECTION + cause);
    bool is_stored = call_commit_command (call, op, queue_mark_apply (call, op, false), &version);
    call->command = 0;
    return is_stored;
}

//  ------------------------------------------------------------------------------------------------
//  GET with the option `nodes`

//  Most commands of queues need only the ends of a collection, or all of a small one.
static void
s_prefetch (pages_t *pages)
{
    uint32_t count = tree_count (pages),
             length = collection_count (bytes_of (pages_head (pages), pages->root));
    const uint32_t ranks[] = { 0, count - 1, length - (length > 0) };
    size_t ends = length < count ? 3 : 2;
    tree_walk_t walk;
    tree_item_t item;
    for (size_t at = 0; count && at < ends; at++)
        tree_read_rank (&walk.cursor, pages, ranks[at], &item);
    tree_walk_begin (&walk, pages, 0, pages_head (pages)[HEAD_HEIGHT] ? 0 : count, false);
    while (tree_walk_next (&walk, &item))
        ;
}

//  The value lists what earlier runs of the script have lacked: each a node number, a radius, and the
//  command that needed the node. Executing that command here finds the nodes that it will need next. In a
//  queue, later commands will probably need the nodes whose numbers are within the radius.
static void
s_trace_wanted (op_context_t *call, collection_op_t *op)
{
    mp_reader_t wanted = mp_of (call->request->value.bytes);
    value_t words = { .kind = VALUE_TREE };
    uint32_t count;
    uint64_t number, radius, neighbors = S_NEIGHBORS_MAX, last_number = 0, last_radius = 0;
    page_view_t node;
    if (call->request->value.kind != VALUE_TREE || !mp_array (&wanted, &count))
        return;
    while (!call->storage->companions->draft.trace->is_incomplete && !mp_at_end (&wanted)
           && mp_uint (&wanted, &number) && mp_uint (&wanted, &radius) && mp_raw (&wanted, &words.bytes)) {
        bool opened = pages_open (op->pages, op->key, &op->stored.value, COLLECTION_NONE);
        //  A script that pops in a loop asks for the same node once for each pop.
        bool is_repeated = number == last_number && radius == last_radius;
        last_number = number;
        last_radius = radius;
        radius = is_repeated ? 0 : sooner (sooner (radius, S_RADIUS_MAX), neighbors / 2);
        neighbors -= 2 * radius;
        for (uint64_t at = 0; opened && at <= 2 * radius; at++)
            pages_find (op->pages, (number - radius + at) % (UINT64_C (1) << 8 * PAGES_NUMBER_SIZE), &node);
        if (collection_decode (op, words, &call->storage->commands->arguments))
            command_execute (op);
    }
}

static leased_jobs_t
s_find_leased_jobs (op_context_t *call)
{
    return hidden_jobs_can_move (call) ? leased_jobs_find (call, call->request) : (leased_jobs_t) { 0 };
}

static uint64_t
s_page_bytes (const op_context_t *call)
{
    return sooner (S_PAGE_BYTES, call->storage->config.value_max / 4 + 1);
}

bool
call_export_leased_jobs (op_context_t *call, uint64_t version, const meta_t *meta)
{
    leased_jobs_t leased = s_find_leased_jobs (call);
    if (!leased.count && !leased.jobs.failed) {
        leased_jobs_clear (&leased);
        return false;
    }
    const entry_t *entry = call->place.entry;
    bytes_t value = entry ? entry_value (entry) : bytes_str ("");
    uint64_t value_max = call->storage->config.value_max;
    buf_t tree = BUF_INIT;
    wire_add_array (&tree, 4);
    wire_add_nil (&tree);
    leased_jobs_export (&leased, sooner (s_page_bytes (call), value_max - sooner (value.size, value_max)),
                        &tree);
    leased_jobs_clear (&leased);
    wire_add_bytes (&tree, value);
    if (tree.failed)
        call_refuse_no_memory (call);
    else if (call_fits_read_limit (call, tree.size))
        wire_reply (call->out, call->request->id, call->status,
                    (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) }, version, meta);
    buf_clear (&tree);
    return true;
}

void
call_export_collection (op_context_t *call, const meta_t *meta)
{
    storage_t *storage = call->storage;
    draft_trace_t trace = { .seen.secret = &storage->secret, .bytes_max = S_PREFETCH };
    buf_t *tree = &storage->commands->result;
    const bytes_t head = entry_value (call->place.entry);
    const uint64_t version = entry_version (call->place.entry);
    collection_op_t op;
    call_prepare_command (call, &op);
    storage->companions->draft.trace = &trace;
    if (pages_open (op.pages, op.key, &op.stored.value, COLLECTION_NONE))
        s_prefetch (op.pages);
    trace.bytes_max = op.reply_max + S_LIST_SLACK;
    trace.is_incomplete = false;
    trace.page_bytes = s_page_bytes (call);
    draft_trace_subtrees (&storage->companions->draft);
    op.omits_elements = op.pages->source.is_rehearsal = true;
    s_trace_wanted (call, &op);
    buf_reset (tree);
    leased_jobs_t leased = s_find_leased_jobs (call);
    wire_add_array (tree, 1 + 2 * (trace.count + (leased.count > 0)));
    wire_add_bytes (tree, head);
    leased_jobs_export (&leased, trace.page_bytes, tree);
    leased_jobs_clear (&leased);
    buf_add (tree, trace.nodes.data, trace.nodes.size);
    if (tree->failed || trace.nodes.failed)
        call_refuse_no_memory (call);
    else if (trace.is_incomplete)
        call_refuse_with (call, ZGRID_TOOBIG, REFUSAL_COLLECTION_VALUE_MAX,
                          "a script or transaction reads too much of a collection; raise limits.value_max");
    else if (call_fits_read_limit (call, tree->size)) {
        call->status = ZGRID_OK;
        wire_reply (call->out, call->request->id, ZGRID_OK,
                    (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (tree) }, version, meta);
    }
    storage->companions->draft.trace = NULL;
    pages_close (op.pages);
    buf_trim (tree, COMMAND_BUFFER_KEEP);
    buf_clear (&trace.nodes);
    key_index_clear (&trace.seen);
}
