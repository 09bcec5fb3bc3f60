//  rehearsal: see rehearsal.h.
//  SPDX-License-Identifier: MPL-2.0
#include "rehearsal_impl.h"

#include <stdio.h>

#include <zgrid_error.h>

#include "redis/connection/acl.h"
#include "base/text/args.h"
#include "base/mem.h"
#include "data/collections/collection.h"
#include "protocol/feature.h"
#include "protocol/queue_keys.h"
#include "redis/connection/far_expiry.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_access.h"
#include "redis/gateway/gateway.h"
#include "redis/connection/request_impl.h"
#include "redis/connection/multi.h"
#include "storage/maps/storage_state.h"

#define S_MEMORY (1u << 30)      // Of the copies; what is in them came through limits.value_max
#define S_KEEP_ROOM (256u << 10) // Of a buffer between two scripts
#define S_DELETED_MAX 4          // Deleting more copies one by one takes longer than dropping their stores
#define S_TICK 64                // Scripts between two rounds of the storage's housekeeping
#define S_NAME_MAX 64            // Bytes of a command's name that an error repeats
#define S_KEY_GROWTH 8           // A run continues until it lacks this many times the keys that it knows
#define S_BACKLOG_KEYS 16384     // A script with this many keys is working through a backlog
#define S_WHOLE_ITEMS 16384      // Larger commits are sliced, so that they do not hold up a primary
#define S_WHOLE_BYTES (UINT64_C (8) << 20)
#define S_LISTED_MAX 20000000 // Keys that the listings of one run may examine

static const char s_unknown[] = "ERR Unknown Redis command called from script";
static const char s_too_many_listed[] = "ERR a script or transaction lists too many keys; split it up";

//  ------------------------------------------------------------------------------------------------
//  The storage

static void
s_shrink (buf_t *buf)
{
    if (buf->room > S_KEEP_ROOM)
        buf_discard (buf);
    buf_reset (buf);
}

//  The copies are then all that the database holds.
static bool
s_is_flushed (const rehearsal_t *self, uint32_t database)
{
    for (size_t at = 0; at < self->flushed.size; at += sizeof database)
        if (memcmp (self->flushed.data + at, &database, sizeof database) == 0)
            return true;
    return false;
}

//  Returns false if out of memory.
static bool
s_note_flush (rehearsal_t *self, const command_t *command)
{
    for (uint32_t database = 0; database < gateway_config (self->gateway)->databases; database++)
        if ((database == self->caller.database || command->flags & COMMAND_ALL_DATABASES)
            && !s_is_flushed (self, database))
            buf_add (&self->flushed, &database, sizeof database);
    return !self->flushed.failed;
}

//  Applies PUT, DEL or EXISTS to the copy of a key. Returns true if the status is OK.
static bool
s_apply (rehearsal_t *self, op_t op, const read_key_t *key)
{
    options_t options = far_expiry_keep_ttl (read_key_ttl (key, self->script->moment.wall));
    reply_t reply;
    options.given |= key->is_collection ? OPT_nodes : 0;
    if (!gateway_map (self->gateway, key->database, &self->map))
        return false;
    const grid_request_t record = { op,
                                    buf_bytes (&self->map),
                                    buf_bytes (&key->name),
                                    true,
                                    op == OP_PUT ? value_bytes (buf_bytes (&key->value)) : value_nil (),
                                    op == OP_PUT && options.given ? &options : NULL };
    self->pending_ttl.ttl = 0; // The copy of a permanent key is permanent too
    bool is_ok = rehearsal_execute_one (self, &record, &self->replies, &reply) && reply.status == ZGRID_OK;
    self->pending_ttl.ttl = self->caller.default_ttl;
    s_shrink (&self->request);
    return is_ok;
}

//  A run that lacks keys works with wrong data, and might never end. But each run over a backlog takes
//  seconds, so it continues for as long as it finds new keys.
static void
s_count_miss (rehearsal_t *self, bytes_t name)
{
    uint64_t hash = hash_bytes (name), *recent = &self->recent_misses[hash % REHEARSAL_RECENT_MISSES];
    uint32_t known = self->script->keys->count;
    self->repeated_misses = *recent == hash && self->misses ? self->repeated_misses + 1 : 0;
    *recent = hash;
    bool is_in_backlog = known >= S_BACKLOG_KEYS && self->repeated_misses < REHEARSAL_RECENT_MISSES
                         && self->misses < self->script->keys_max / 2;
    self->lacks_enough = ++self->misses >= S_KEY_GROWTH * known && !is_in_backlog;
}

static bool
s_load_key (rehearsal_t *self, uint32_t database, bytes_t name)
{
    read_key_t *key = read_set_find (self->script->keys, database, name);
    //  Once the time is fixed, a key may hold the changes of a script with a later one.
    if (!key && self->script->fetch && !self->script->time->first)
        key = self->script->fetch (self->script->arg, database, name);
    if (!key) {
        s_count_miss (self, name);
        wire_add_uint (&self->missing, database);
        wire_add_bytes (&self->missing, name);
        return true;
    }
    if (!key->used && key->version && !s_is_flushed (self, database)
        && !(s_apply (self, OP_PUT, key) && rehearsal_add_owner (self, key)))
        return false;
    self->name_bytes += key->used ? 0 : name.size + self->connection->map.size + sizeof key->version;
    key->used = true;
    return true;
}

//  Gives the copy of a schedule the TTL that the copy of its queue has.
static void
s_copy_ttl (rehearsal_t *self, const read_key_t *queue, const read_key_t *schedule)
{
    static const options_t asked = { .given = OPT_withttl | OPT_far | OPT_nodes };
    if (!gateway_map (self->gateway, queue->database, &self->map))
        return;
    grid_request_t record = { OP_GET, buf_bytes (&self->map), buf_bytes (&queue->name),
                              true,   value_nil (),           &asked };
    reply_t reply;
    meta_t meta;
    if (!rehearsal_execute_one (self, &record, &self->replies, &reply) || reply.status != ZGRID_OK
        || !meta_decode (reply.meta, &meta) || !(meta.given & META_ttl) || meta.ttl == TTL_PENDING)
        return;
    options_t options = far_expiry_keep_ttl (meta.ttl);
    options.given &= OPT_far;
    record.op = meta.ttl < 0 ? OP_PERSIST : OP_PEXPIRE;
    record.key = buf_bytes (&schedule->name);
    record.value = meta.ttl < 0 ? value_nil () : value_int ((int64_t) options.time);
    record.options = &options;
    (void) rehearsal_execute_one (self, &record, &self->replies, &reply);
}

//  At the primary, deleting a queue or changing its TTL does the same to its schedule. The copy catches up
//  when it is needed.
static void
s_update_schedule (rehearsal_t *self, uint32_t database, bytes_t name)
{
    bytes_t owner = queue_key_of_schedule (name);
    if (owner.size == name.size)
        return;
    read_key_t *queue = read_set_find (self->script->keys, database, owner);
    const read_key_t *schedule = read_set_find (self->script->keys, database, name);
    if (!queue || !schedule)
        return;
    if (queue->has_deleted_schedule)
        (void) s_apply (self, OP_DEL, schedule);
    else if (queue->has_changed_ttl)
        s_copy_ttl (self, queue, schedule);
    queue->has_deleted_schedule = queue->has_changed_ttl = false;
}

static bool
s_load_for_command (void *arg, bytes_t name)
{
    rehearsal_t *self = arg;
    self->counts_changes = false;
    bool loaded = self->misses < self->script->keys_max && s_load_key (self, self->caller.database, name);
    if (loaded)
        s_update_schedule (self, self->caller.database, name);
    self->counts_changes = true;
    return loaded;
}

static bool
s_spend (void *arg, int64_t work)
{
    return (((rehearsal_t *) arg)->work -= work) >= 0;
}

//  For gateway_port_t.time.
static uint64_t
s_time (void *arg)
{
    const rehearsal_t *self = arg;
    return sandbox_time_get (self->script->time, self->script->keys, self->scripts - 1);
}

//  For gateway_port_t.call.
static bool
s_call (void *arg, const grid_request_t *record, reply_t *reply)
{
    rehearsal_t *self = arg;
    if (!rehearsal_execute_one (self, record, &self->replies, reply))
        return false;
    //  Noting a RENAME or COPY executes further records, which must not overwrite this one.
    buf_t executed = self->request;
    self->request = (buf_t) BUF_INIT;
    bool noted = rehearsal_note (self, buf_bytes (&executed));
    buf_clear (&self->request);
    self->request = executed;
    return noted;
}

static bool
s_will_run_again (void *arg)
{
    return rehearsal_lacks (arg);
}

//  True if the job ends with this command, and will not have to run again for lack of data.
static bool
s_is_final (const rehearsal_t *self)
{
    return self->caller.is_last && !rehearsal_lacks (self);
}

//  For gateway_port_t.own_keys. A run with a budget may be cut off at any point.
static read_set_t *
s_own_keys (void *arg)
{
    const rehearsal_t *self = arg;
    return self->caller.is_first && s_is_final (self) && !self->script->work ? self->script->keys : NULL;
}

//  For gateway_port_t.leased_jobs.
static const buf_t *
s_leased_jobs (void *arg, bytes_t queue)
{
    const rehearsal_t *self = arg;
    read_key_t *key = read_set_find (self->script->keys, self->caller.database, queue);
    if (!key || key->has_ended_leases || s_is_flushed (self, key->database))
        return nullptr;
    key->has_copied_leases = key->leased || self->format.level >= FEATURE_QUEUE_MOVES;
    return key->leased;
}

//  For gateway_port_t.record_only.
static bool
s_record_only (void *arg, const grid_request_t *record, uint64_t cost)
{
    rehearsal_t *self = arg;
    if (!s_is_final (self))
        return false;
    self->has_skipped = true;
    rehearsal_flush_removal (self);
    exec_value_record (self->script->changes, record);
    exec_value_set_cost (self->script->changes, cost);
    return true;
}

//  For gateway_port_t.release_copies. A run with a budget may be repeated on the same copies.
static void
s_release_copies (void *arg, const bytes_t *name)
{
    rehearsal_t *self = arg;
    if (!s_is_final (self) || self->script->work)
        return;
    const read_key_t *key = name ? read_set_find (self->script->keys, self->caller.database, *name) : NULL;
    self->has_released = true;
    if (key && key->nodes)
        node_cache_release_passed (key->nodes);
    else if (!name) {
        read_set_forget_nodes (self->script->keys);
        buf_discard (&self->replies);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Creation and destruction

rehearsal_t *
rehearsal_new (const gateway_config_t *config)
{
    rehearsal_t *self = mem_alloc_zero (1, sizeof (rehearsal_t));
    gateway_config_t own = *config;
    gateway_port_t port = { .arg = self,
                            .call = s_call,
                            .record_only = s_record_only,
                            .release_copies = s_release_copies,
                            .will_run_again = s_will_run_again,
                            .leased_jobs = s_leased_jobs,
                            .own_keys = s_own_keys,
                            .load_key = s_load_for_command,
                            .spend = s_spend,
                            .time = s_time };
    storage_config_t storage = { .actors = 1,
                                 .partitions = 1,
                                 .maps_max = 2 * (config->databases + 1), // With their companions
                                 .key_max = UINT32_MAX,
                                 .value_max = config->value_max,
                                 .memory_limit = S_MEMORY + 2 * config->transaction_bytes,
                                 .batch_max = UINT32_MAX };
    if (!self)
        return NULL;
    own.partitions = 1;
    own.redirect = REDIRECT_NEVER;
    own.sentinel_mode = own.single_mode = false;
    own.interpreter = NULL; // A script that gets here is a built-in lock script
    self->storage = storage_new (&storage, NULL);
    if (self->storage)
        storage_set_sandbox (self->storage,
                             (storage_sandbox_t) { rehearsal_read_node, self, rehearsal_count_change,
                                                   &self->work, config->transaction_bytes, &self->format,
                                                   &self->pending_ttl });
    self->commit_size = commit_size_new (config->partitions, config->value_max);
    self->gateway = gateway_new (&own, &port);
    if (self->gateway)
        self->connection = redis_connection_new (self->gateway, "script:0", "script:0", self);
    if (!self->storage || !self->connection || !self->commit_size)
        rehearsal_destroy (&self);
    return self;
}

static void
s_leave_last (rehearsal_t *self)
{
    if (self->last)
        request_leave (self->last);
    self->last = NULL;
}

void
rehearsal_destroy (rehearsal_t **self_p)
{
    rehearsal_t *self = *self_p;
    if (!self)
        return;
    s_leave_last (self);
    redis_connection_destroy (&self->connection);
    gateway_destroy (&self->gateway);
    storage_destroy (&self->storage);
    commit_size_destroy (&self->commit_size);
    buf_clear (&self->request);
    buf_clear (&self->replies);
    buf_clear (&self->missing);
    buf_clear (&self->plain);
    buf_clear (&self->moved);
    buf_clear (&self->removal);
    buf_clear (&self->map);
    buf_clear (&self->flushed);
    mem_free (self);
    *self_p = NULL;
}

void
rehearsal_begin (rehearsal_t *self, const rehearsal_script_t *script)
{
    self->script = script;
    self->misses = self->node_misses = self->scripts = 0;
    self->format = script->format;
    gateway_prepare_sandbox (self->gateway, script->format);
    self->owners.secret = gateway_secret (self->gateway);
    self->work = script->work ? script->work : INT64_MAX;
    self->cost = self->name_bytes = self->built = self->claimed = 0;
    self->published = 0;
    self->lacks_enough = self->lacks_memory = self->has_skipped = self->has_released = false;
    self->fault = NULL;
    buf_reset (&self->flushed);
    self->oversize = read_set_oversize (script->keys, gateway_config (self->gateway)->value_max);
    self->storage->largest_accepted = self->oversize.largest;
    script->changes->has_oversize = self->oversize.largest != 0;
    script->changes->is_whole = true;
    commit_size_reset (self->commit_size);
    script->listing->work = 0;
    buf_reset (&script->listing->query);
    gateway_clock (self->gateway, script->moment);
}

//  Doubling leaves room for the framing of the replies, and for a value that is returned twice.
uint64_t
rehearsal_reply_max (const rehearsal_t *self)
{
    return gateway_config (self->gateway)->value_max + 2 * self->oversize.bytes;
}

bool
rehearsal_enter (rehearsal_t *self, const rehearsal_caller_t *caller)
{
    self->caller = *caller;
    self->scripts += caller->is_script;
    self->pending_ttl.ttl = caller->default_ttl;
    self->pending_ttl.transaction += caller->is_separate;
    self->connection->protocol = 2;
    return redis_connection_select (self->connection, caller->database);
}

//  The log can grow beyond the counted costs while a partition is watched or migrates, so slicing begins far
//  below the limit. But a record near limits.value_max would not fit into an intent.
static bool
s_needs_slices (const rehearsal_t *self)
{
    const exec_value_t *changes = self->script->changes;
    uint64_t value_max = gateway_config (self->gateway)->value_max;
    uint64_t items = self->script->keys->count + (uint64_t) changes->records_count;
    uint64_t bytes = changes->total_cost + changes->records.size + self->name_bytes;
    if (commit_size_is_exceeded (self->commit_size) || items > S_WHOLE_ITEMS
        || (self->has_skipped && bytes > value_max))
        return true;
    return bytes > sooner (S_WHOLE_BYTES, value_max / 4) && changes->largest_record <= value_max / 2
           && items > 2;
}

static void
s_delete_copies (rehearsal_t *self)
{
    const read_set_t *keys = self->script->keys;
    mp_reader_t names = mp_of (buf_bytes (&self->missing));
    uint64_t database;
    for (uint32_t at = 0; at < keys->count; at++)
        if (keys->keys[at].used)
            (void) s_apply (self, OP_DEL, &keys->keys[at]);
    for (bytes_t name; !mp_at_end (&names) && mp_uint (&names, &database) && mp_bytes (&names, &name);) {
        read_key_t key = { .name = { .data = (uint8_t *) (uintptr_t) name.data, .size = name.size },
                           .database = (uint32_t) database };
        (void) s_apply (self, OP_DEL, &key); // The script may have stored it
    }
}

void
rehearsal_end (rehearsal_t *self)
{
    self->script->changes->is_sliced = !self->script->changes->has_flush && s_needs_slices (self);
    key_index_clear (&self->owners);
    if (self->has_released)
        read_set_forget_nodes (self->script->keys);
    s_leave_last (self);
    bool has_many = self->script->keys->count + self->misses > S_DELETED_MAX;
    if (!has_many)
        s_delete_copies (self);
    storage_drop_copies (self->storage, has_many);
    if (++self->ended % S_TICK == 0)
        (void) storage_tick (self->storage, self->script->moment.now);
    storage_turn (self->storage, self->script->moment.now);
    self->script = NULL;
    s_shrink (&self->request);
    s_shrink (&self->replies);
    s_shrink (&self->missing);
    s_shrink (&self->moved);
    s_shrink (gateway_words (self->gateway));
}

void
rehearsal_speak (rehearsal_t *self, unsigned protocol)
{
    self->connection->protocol = protocol;
}

const char *
rehearsal_fault (const rehearsal_t *self)
{
    if (self->fault)
        return self->fault;
    const exec_value_t *changes = self->script->changes;
    const gateway_config_t *config = gateway_config (self->gateway);
    if (changes->total_cost > config->transaction_bytes || changes->records.size > config->transaction_bytes)
        return MULTI_TOO_LARGE;
    return self->published > config->value_max + config->script_bytes ? REHEARSAL_TOO_LARGE : NULL;
}

//  A script can rethrow an error only as a string, so the text is all that shows whether it is the same one.
bool
rehearsal_is_limit_error (const rehearsal_t *self, bytes_t reply)
{
    bytes_t error = self->last ? buf_bytes (&self->last->reply) : bytes_str ("");
    if (!bytes_strip_prefix (&reply, "-") || !bytes_strip_prefix (&error, "-") || error.size < sizeof "\r\n")
        return false;
    error.size -= sizeof "\r\n"; // With the zero that s_run adds
    return (request_exceeds_value_max (self->last) || self->was_too_big)
           && memmem (reply.data, reply.size, error.data, error.size);
}

bool
rehearsal_is_exhausted (const rehearsal_t *self)
{
    return self->work < 0;
}

bool
rehearsal_lacks (const rehearsal_t *self)
{
    return self->misses || self->node_misses || self->lacks_memory || self->script->listing->query.size;
}

const bool *
rehearsal_lacks_enough (const rehearsal_t *self)
{
    return &self->lacks_enough;
}

void
rehearsal_log (rehearsal_t *self, unsigned level, bytes_t text)
{
    rehearsal_log_add (self->script->log, level, text);
}

void
rehearsal_log_add (rehearsal_log_t *log, unsigned level, bytes_t text)
{
    if (!log || log->count++ >= REHEARSAL_LINES_MAX)
        return;
    wire_add_array (&log->lines, 2);
    wire_add_uint (&log->lines, level);
    wire_add_bytes (&log->lines,
                    bytes_of (text.data, text.size < REHEARSAL_LINE_MAX ? text.size : REHEARSAL_LINE_MAX));
}

void
rehearsal_list_missing (const rehearsal_t *self, buf_t *names)
{
    buf_add (names, self->missing.data, self->missing.size);
}

//  ------------------------------------------------------------------------------------------------
//  Commands

static bool
s_answer (rehearsal_t *self, const char *text, bytes_t *reply)
{
    buf_reset (&self->plain);
    resp_write_error ((resp_writer_t) { &self->plain, 2 }, text);
    buf_add (&self->plain, "", 1);
    *reply = bytes_of (self->plain.data, self->plain.size - 1);
    return !self->plain.failed;
}

//  Names the command, because a library's script can use many, and its user does not know which one failed.
static bool
s_answer_unknown (rehearsal_t *self, const bytes_t *args, uint32_t count, bytes_t *reply)
{
    const command_t *command = command_find (args[0]);
    bool two = command && command->state == COMMAND_CONTAINER && count > 1;
    bytes_t name = args[0], sub = two ? args[1] : bytes_str ("");
    char text[sizeof s_unknown + 2 * S_NAME_MAX + 8];
    snprintf (text, sizeof text, "%s: '%.*s%s%.*s'", s_unknown,
              (int) (name.size < S_NAME_MAX ? name.size : S_NAME_MAX), (const char *) name.data,
              two ? " " : "", (int) (sub.size < S_NAME_MAX ? sub.size : S_NAME_MAX), (const char *) sub.data);
    return s_answer (self, text, reply);
}

//  Commands that need nothing but the keys of the script, or nothing at all; PUBLISH; and listings.
static bool
s_is_possible (const command_t *command, uint32_t count)
{
    if (command->rights == RIGHT_PUBLISH || command->flags & COMMAND_LISTS_KEYS)
        return true;
    if (!command_has_handler (command) || command->flags & (COMMAND_NOSCRIPT | COMMAND_PUBSUB | COMMAND_ADMIN)
        || command->group == COMMAND_GROUP_OLRIC)
        return false;
    if (multi_has_keys (command))
        return count < 5 || command->id != COMMAND_ID_COPY; // Without DB
    return command->flags & COMMAND_STATELESS;
}

static const command_t *
s_look_up (const bytes_t *args, uint32_t count)
{
    const command_t *command = command_find (args[0]);
    if (command && command->state == COMMAND_CONTAINER && count > 1)
        command = command_find_sub (command, args[1]);
    return command && command->state != COMMAND_ABSENT ? command : NULL;
}

const command_t *
rehearsal_find_for_scripts (const bytes_t *args, uint32_t count)
{
    const command_t *command = s_look_up (args, count);
    return command && s_is_possible (command, count) ? command : NULL;
}

//  The command, or an error text.
static const command_t *
s_find (const rehearsal_t *self, const bytes_t *args, uint32_t count, const char **why)
{
    const command_t *command = s_look_up (args, count);
    *why = s_unknown;
    if (!command)
        return NULL;
    *why = "ERR Wrong number of args calling Redis command from script";
    if (!command_has_arity (command, count))
        return NULL;
    *why = "ERR This Redis command is not allowed from script";
    if (self->caller.is_script && !s_is_possible (command, count))
        return NULL;
    *why = "ERR Write commands are not allowed from read-only scripts.";
    return self->caller.reads && command->flags & COMMAND_WRITE ? NULL : command;
}

//  The database of the destination of COPY.
static uint32_t
s_destination (const rehearsal_t *self, const bytes_t *args, uint32_t count)
{
    uint32_t database = self->caller.database;
    int64_t number;
    for (uint32_t at = 3; at + 1 < count; at++)
        if (word_is (args[at], "DB") && word_int (args[at + 1], &number) && number >= 0
            && number < gateway_config (self->gateway)->databases)
            database = (uint32_t) number;
    return database;
}

//  COPY must see the delayed jobs of its destination, but can load keys only from its own database.
static bool
s_load_foreign_schedule (rehearsal_t *self, bytes_t destination)
{
    if (self->destination == self->caller.database)
        return true;
    buf_t name = BUF_INIT;
    bool is_valid = queue_key_with (destination, QUEUE_SCHEDULE, &name);
    bool is_loaded = !name.failed && (!is_valid || s_load_key (self, self->destination, buf_bytes (&name)));
    if (is_valid && is_loaded)
        s_update_schedule (self, self->destination, buf_bytes (&name));
    buf_clear (&name);
    return is_loaded;
}

//  Copies the keys of a command that are not there yet, and notes those that are missing. False: no memory.
static bool
s_load (rehearsal_t *self, const command_t *command, const bytes_t *args, uint32_t count)
{
    command_keys_t keys = { .count = 0 };
    if (!(command->flags & COMMAND_PUBSUB)) // Channels are no keys
        command_keys (command, args, count, &keys);
    for (uint32_t at = 0; at < keys.count; at++) {
        bytes_t name = args[command_key_at (&keys, at)];
        bool is_destination = at == 1 && command->id == COMMAND_ID_COPY;
        if (is_destination)
            self->destination = s_destination (self, args, count);
        if (!s_load_key (self, is_destination ? self->destination : self->caller.database, name)
            || (is_destination && !s_load_foreign_schedule (self, name)))
            return false;
    }
    return true;
}

static bool
s_exists (void *arg, read_key_t *key)
{
    return s_apply (arg, OP_EXISTS, key);
}

//  Answers the only request of KEYS, SCAN or DBSIZE. False: the page is missing, or there is no memory.
static bool
s_list (rehearsal_t *self, bytes_t body)
{
    mp_reader_t reader;
    request_t request;
    listing_view_t view = { .keys = self->script->keys,
                            .database = self->caller.database,
                            .whole = self->last->command->id == COMMAND_ID_KEYS,
                            .exists = s_exists,
                            .arg = self };
    buf_reset (&self->moved);
    wire_begin (&self->moved);
    if (!wire_open (body, &reader) || wire_next_request (&reader, &request) != WIRE_RECORD)
        return false;
    bool answered = listing_answer (self->script->listing, &request, &view, &self->moved);
    if (!answered) // The command still has to end
        wire_reply_error (&self->moved, request.id, ZGRID_UNAVAILABLE, "");
    if (self->script->listing->work > S_LISTED_MAX)
        self->fault = s_too_many_listed;
    gateway_receive (self->gateway, buf_bytes (&self->moved));
    return answered;
}

static bool
s_run (rehearsal_t *self, redis_request_t *request)
{
    gateway_body_t body;
    size_t room = self->script->memory ? self->script->memory : SIZE_MAX;
    if (!self->caller.is_script) // Its reply does not pass through the interpreter's memory
        room = 2 * rehearsal_reply_max (self);
    request_begin (request);
    gateway_config (self->gateway)->execute (request);
    request_release (request);
    while (gateway_body (self->gateway, &body)) {
        if (request->command->flags & COMMAND_LISTS_KEYS && !s_is_flushed (self, self->caller.database)) {
            if (!s_list (self, body.body))
                return false;
            continue;
        }
        rehearsal_execute (self, body.body, &self->replies, room);
        room -= self->replies.size < room ? self->replies.size : room;
        if (!rehearsal_note (self, body.body))
            return false;
        gateway_receive (self->gateway, buf_bytes (&self->replies));
    }
    buf_add (&request->reply, "", 1);
    return request_is_done (request) && !request->reply.failed;
}

//  A command such as SUNIONSTORE makes several changes. The copies cannot be rolled back, so if it fails
//  after the first, nothing of the run may be committed.
static bool
s_run_whole (rehearsal_t *self, bytes_t *reply)
{
    const exec_value_t *changes = self->script->changes;
    uint32_t before = changes->records_count;
    self->counts_changes = true;
    self->was_too_big = false;
    buf_reset (&self->removal);
    bool has_run = s_run (self, self->last);
    self->counts_changes = false;
    if (!has_run || self->lacks_memory || rehearsal_is_exhausted (self))
        return false;
    *reply = bytes_of (self->last->reply.data, self->last->reply.size - 1);
    const char *text = (const char *) reply->data;
    if (text[0] != '-')
        rehearsal_flush_removal (self);
    else if (changes->records_count != before) {
        snprintf (self->failure, sizeof self->failure, "%.*s", (int) strcspn (text + 1, "\r"), text + 1);
        self->fault = self->failure;
    }
    return true;
}

bool
rehearsal_call (rehearsal_t *self, const bytes_t *args, uint32_t count, bytes_t *reply)
{
    const char *why;
    const command_t *command = s_find (self, args, count, &why);
    command_keys_t keys = { .count = 0 };
    s_leave_last (self);
    if (self->misses >= self->script->keys_max || self->script->listing->query.size || self->missing.failed)
        return false;
    if (!command)
        return why == s_unknown ? s_answer_unknown (self, args, count, reply) : s_answer (self, why, reply);
    command_keys (command, args, count, &keys);
    if (command->flags & COMMAND_WRITE
        && self->script->changes->records_count + keys.count > self->script->keys_max)
        self->fault = MULTI_TOO_LARGE;
    if (rehearsal_fault (self))
        return s_answer (self, rehearsal_fault (self), reply);
    if (!s_load (self, command, args, count))
        return false;
    self->last = request_new_inner (self->connection, command, args, count);
    if (!self->last || !s_run_whole (self, reply))
        return false;
    return !multi_is_flush (command) || reply->data[0] == '-' || s_note_flush (self, command);
}

const char *
rehearsal_permits (rehearsal_t *self, const bytes_t *args, uint32_t count, bool *allowed)
{
    self->misses += !self->script->user;
    const command_t *command = s_look_up (args, count);
    uint32_t which;
    if (!command)
        return "Invalid command passed to redis.acl_check_cmd()";
    if (!command_has_arity (command, count))
        return "Wrong number of args for redis.acl_check_cmd()";
    *allowed = acl_check (self->gateway, self->script->user, command, args, count,
                          buf_bytes (&self->connection->map), &which)
               == ACL_ALLOWED;
    return NULL;
}
