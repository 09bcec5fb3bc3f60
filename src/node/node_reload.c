//  node_reload: rereads the configuration file of a running node. The memory limits and the log level change
//  at once, and every other change is only reported. A member of a cluster refuses implausible values.
//
//  A reload runs on the application's thread (zgrid_node_reload_config) or on a separate thread (`zgrid
//  reload`). Actors read the node's settings without a lock, so a reload changes a separate copy.
//  SPDX-License-Identifier: MPL-2.0
#include <errno.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "cluster/view/map_settings_text.h"
#include "cluster/health/settings_report.h"
#include "host/async_task.h"
#include "host/files.h"
#include "cores.h"
#include "node_impl.h"
#include "protocol/wire.h"

typedef enum { S_UNCHANGED, S_APPLIED, S_RESTART, S_OVERRIDDEN, S_BOOTSTRAP } s_outcome_t;

#define S_MAPS SETTING_LIMIT // All maps share one outcome, which follows those of the settings

static const struct {
    const char *word; // In the reply to `zgrid reload`
    const char *event;
} s_outcomes[] = {
    [S_APPLIED] = { "applied", "applied a changed setting" },
    [S_RESTART] = { "restart", "a changed setting needs a restart" },
    [S_OVERRIDDEN] = { "overridden", "a changed setting is overridden by a flag or an environment variable" },
    [S_BOOTSTRAP] = { "bootstrap", "a changed setting applies only when a new cluster is bootstrapped" },
};

struct node_reload {
    char *file;           // NULL: there is nothing to reread
    settings_t *defaults; // The settings just before the file was loaded
    settings_t *loaded;   // The settings just after it was loaded

    pthread_mutex_t reloading; // Held for a whole reload. It protects `open` and the node's `limits`
    bool open;                 // The actors are running
    pthread_mutex_t lock;      // Held briefly to change `current`, and to read it outside a reload
    settings_t *current;       // The settings in effect. Those marked as assigned override the file

    async_task_t task;
    buf_t reply; // The task's result
};

static const char *
s_name (setting_t id)
{
    return id == S_MAPS ? SETTINGS_MAPS : settings_name (id);
}

static bool
s_is_live (setting_t id)
{
    return id == SETTING_memory_limit || id == SETTING_memory_process || id == SETTING_memory_entries
           || id == SETTING_memory_policy || id == SETTING_log_level;
}

//  The cluster stores these in its view, so not even a restart changes them.
static bool
s_is_for_bootstrap (setting_t id)
{
    return settings_scope (id) == SCOPE_BOOTSTRAP;
}

static memory_limits_t
s_limits (const settings_t *settings)
{
    uint64_t policy = MAP_POLICY_NONE;
    map_setting_read (MAP_SETTING_policy, bytes_str (settings_text (settings, SETTING_memory_policy)),
                      &policy);
    return (memory_limits_t) { .bytes = settings_uint (settings, SETTING_memory_limit),
                               .process = settings_uint (settings, SETTING_memory_process),
                               .entries = settings_uint (settings, SETTING_memory_entries),
                               .container = cores_memory_limit (""),
                               .policy = (uint8_t) policy };
}

//  ------------------------------------------------------------------------------------------------
//  Following the node's life cycle

node_reload_t *
node_reload_new (void)
{
    node_reload_t *self = mem_alloc_zero (1, sizeof *self);
    if (self) {
        pthread_mutex_init (&self->reloading, NULL);
        pthread_mutex_init (&self->lock, NULL);
    }
    return self;
}

static void
s_forget_file (node_reload_t *self)
{
    mem_free (self->file);
    self->file = NULL;
    settings_destroy (&self->defaults);
    settings_destroy (&self->loaded);
}

void
node_reload_destroy (node_reload_t **self_p)
{
    node_reload_t *self = *self_p;
    if (!self)
        return;
    s_forget_file (self);
    settings_destroy (&self->current);
    buf_clear (&self->reply);
    pthread_mutex_destroy (&self->reloading);
    pthread_mutex_destroy (&self->lock);
    mem_free (self);
    *self_p = NULL;
}

int
node_load_file (zgrid_node_t *node, const char *file)
{
    node_reload_t *self = node->reload;
    settings_t *defaults = settings_clone (node->settings);
    int status = defaults ? settings_load (node->settings, file, &node->why) : ZGRID_NOMEM;
    if (status != ZGRID_OK) {
        settings_destroy (&defaults);
        return status;
    }
    s_forget_file (self);
    settings_forget_assigned (node->settings);
    self->defaults = defaults;
    struct stat about;
    if (stat (file, &about) != 0 || !S_ISREG (about.st_mode))
        return ZGRID_OK; // A pipe would be empty the second time, which would remove every limit
    self->loaded = settings_clone (node->settings);
    self->file = self->loaded ? files_absolute (file) : NULL;
    return self->file ? ZGRID_OK : ZGRID_NOMEM;
}

bool
node_prepare_reloads (zgrid_node_t *node)
{
    settings_destroy (&node->reload->current);
    node->reload->current = settings_clone (node->settings);
    node->limits = s_limits (node->settings);
    if (!node->reload->current)
        node_fail (node, "out of memory");
    return node->reload->current != NULL;
}

void
node_allow_reloads (zgrid_node_t *node, bool allow)
{
    pthread_mutex_lock (&node->reload->reloading);
    node->reload->open = allow;
    pthread_mutex_unlock (&node->reload->reloading);
}

void
node_join_reload (zgrid_node_t *node)
{
    async_task_join (&node->reload->task);
}

void
node_report_settings (void *arg, cluster_t *cluster)
{
    zgrid_node_t *node = arg;
    if (atomic_exchange (&node->settings_reported, true))
        return;
    pthread_mutex_lock (&node->reload->lock);
    settings_t *settings = settings_clone (node->reload->current);
    pthread_mutex_unlock (&node->reload->lock);
    buf_t report = BUF_INIT;
    if (settings)
        settings_review (settings, &report);
    if (!settings || report.failed
        || !cluster_set_settings (cluster, (map_policy_t) s_limits (settings).policy, buf_bytes (&report)))
        atomic_store (&node->settings_reported, false); // The beacon's next turn tries again
    buf_clear (&report);
    settings_destroy (&settings);
}

void
node_refresh_settings (const zgrid_node_t *node, settings_t *settings)
{
    node_reload_t *self = node->reload;
    pthread_mutex_lock (&self->lock);
    for (setting_t id = 0; id < SETTING_LIMIT; id++)
        if (s_is_live (id))
            (void) settings_copy (settings, self->current, id); // Without memory, it reports the old value
    pthread_mutex_unlock (&self->lock);
}

//  ------------------------------------------------------------------------------------------------
//  Reloading

//  Turns the settings from the file into those that a restart would use, and compares them with those in
//  effect.
static int
s_compare (const node_reload_t *self, settings_t *fresh, s_outcome_t *outcomes, buf_t *why)
{
    for (setting_t id = 0; id < SETTING_LIMIT; id++) {
        if (settings_equal (fresh, self->current, id) || !settings_is_assigned (self->current, id))
            continue;
        if (!settings_equal (fresh, self->loaded, id))
            outcomes[id] = S_OVERRIDDEN;
        if (!settings_copy (fresh, self->current, id))
            return ZGRID_NOMEM;
    }
    if (!settings_derive (fresh, 0))
        return ZGRID_NOMEM;
    for (setting_t id = 0; id < SETTING_LIMIT; id++)
        if (!settings_equal (fresh, self->current, id) && !settings_is_assigned (self->current, id))
            outcomes[id] = s_is_live (id) ? S_APPLIED : s_is_for_bootstrap (id) ? S_BOOTSTRAP : S_RESTART;
    return settings_check (fresh, why);
}

static bool
s_has_item (const buf_t *report, const reported_setting_t *wanted)
{
    mp_reader_t reader = mp_of (buf_bytes (report));
    for (reported_setting_t item; settings_report_next (&reader, &item);)
        if (item.kind == wanted->kind && bytes_equal (item.name, wanted->name)
            && bytes_equal (item.text, wanted->text))
            return true;
    return false;
}

//  Describes the implausible values that `fresh` introduces. One that the node has started with does not
//  block other changes. Returns false if out of memory.
static bool
s_find_implausible (node_reload_t *self, settings_t *fresh, buf_t *text)
{
    buf_t before = BUF_INIT, after = BUF_INIT;
    settings_t *current = settings_clone (self->current); // A review writes to its settings
    if (current)
        settings_review (current, &before);
    settings_review (fresh, &after);
    bool is_complete = current && !before.failed && !after.failed;
    mp_reader_t reader = mp_of (buf_bytes (&after));
    for (reported_setting_t item; is_complete && settings_report_next (&reader, &item);) {
        if (item.kind != REPORTED_IMPLAUSIBLE || s_has_item (&before, &item))
            continue;
        buf_add_text (text, text->size ? ". " : "");
        buf_add (text, item.name.data, item.name.size);
        buf_add_text (text, " is ");
        buf_add (text, item.text.data, item.text.size);
    }
    settings_destroy (&current);
    buf_clear (&before);
    buf_clear (&after);
    return is_complete && !text->failed;
}

//  One missing unit could otherwise evict all entries, from every replica.
static int
s_check_plausible (const zgrid_node_t *node, settings_t *fresh, buf_t *why)
{
    if (!s_find_implausible (node->reload, fresh, why)) {
        buf_reset (why);
        return ZGRID_NOMEM;
    }
    if (why->size == 0)
        return ZGRID_OK;
    buf_add_text (why, ". If this is intended, restart the node");
    return ZGRID_MALFORMED;
}

//  Storage actor 0 must be first, because it also changes the budgets that all of them share.
static void
s_send_limits (zgrid_node_t *node)
{
    for (uint32_t index = 0; index < node->actors; index++)
        free (actor_command (node->storage_actors[index], "LIMITS"));
}

static int
s_apply (zgrid_node_t *node, const settings_t *fresh, const s_outcome_t *outcomes)
{
    node_reload_t *self = node->reload;
    settings_t *next = settings_clone (self->current);
    for (setting_t id = 0; next && id < SETTING_LIMIT; id++)
        if (outcomes[id] == S_APPLIED && !settings_copy (next, fresh, id))
            settings_destroy (&next);
    if (!next)
        return ZGRID_NOMEM;
    pthread_mutex_lock (&self->lock);
    settings_destroy (&self->current);
    self->current = next;
    atomic_store (&node->settings_reported, false);
    pthread_mutex_unlock (&self->lock);

    log_set_level (node->log, settings_text (next, SETTING_log_level));
    if (outcomes[SETTING_memory_limit] != S_APPLIED && outcomes[SETTING_memory_process] != S_APPLIED
        && outcomes[SETTING_memory_entries] != S_APPLIED && outcomes[SETTING_memory_policy] != S_APPLIED)
        return ZGRID_OK;
    memory_limits_t limits = s_limits (next);
    //  The actors share their budgets, so a lower limit must not reach one that still has the old policy.
    if (map_policy_keeps_more (limits.policy, node->limits.policy)) {
        node->limits.policy = limits.policy;
        s_send_limits (node);
    }
    node->limits = limits;
    s_send_limits (node);
    if (node->http)
        free (actor_command (node->http, "LIMITS"));
    return ZGRID_OK;
}

static void
s_log_outcomes (const zgrid_node_t *node, settings_t *fresh, const s_outcome_t *outcomes)
{
    log_line (node->log, LEVEL_INFO, "reread the configuration file", "file", node->reload->file, NULL);
    for (setting_t id = 0; id <= S_MAPS; id++)
        if (outcomes[id] == S_APPLIED)
            log_line (node->log, LEVEL_INFO, s_outcomes[S_APPLIED].event, "setting", settings_name (id),
                      "value", settings_value (fresh, id), NULL);
        else if (outcomes[id] != S_UNCHANGED) // The value is left out, because it may be a password
            log_line (node->log, LEVEL_WARNING, s_outcomes[outcomes[id]].event, "setting", s_name (id), NULL);
}

static int
s_reread (zgrid_node_t *node, s_outcome_t *outcomes, buf_t *why)
{
    const node_reload_t *self = node->reload;
    settings_t *fresh = settings_clone (self->defaults);
    int status = fresh ? settings_load (fresh, self->file, why) : ZGRID_NOMEM;
    if (status == ZGRID_OK && !settings_maps_equal (fresh, self->loaded))
        outcomes[S_MAPS] = *node_text (node, SETTING_node_peer) ? S_BOOTSTRAP : S_RESTART;
    if (status == ZGRID_OK)
        status = s_compare (self, fresh, outcomes, why);
    if (status == ZGRID_OK)
        status = s_check_plausible (node, fresh, why);
    if (status == ZGRID_OK)
        status = s_apply (node, fresh, outcomes);
    if (status == ZGRID_OK)
        s_log_outcomes (node, fresh, outcomes);
    settings_destroy (&fresh);
    return status;
}

static const char *
s_reason (const buf_t *why)
{
    return why->failed || why->size <= 1 ? "out of memory" : (const char *) why->data;
}

//  After a failure, s_reason (why) explains it, and the outcomes are meaningless.
static int
s_reload (zgrid_node_t *node, s_outcome_t *outcomes, buf_t *why)
{
    node_reload_t *self = node->reload;
    pthread_mutex_lock (&self->reloading);
    int status = self->file && self->open ? s_reread (node, outcomes, why) : ZGRID_OK;
    pthread_mutex_unlock (&self->reloading);
    buf_add (why, "", 1);
    if (status != ZGRID_OK)
        log_line (node->log, LEVEL_ERROR,
                  "cannot reload the configuration file; keeping the current settings", "reason",
                  s_reason (why), NULL);
    return status;
}

void
node_expect_readers (zgrid_node_t *self)
{
    if (self->readers)
        return;
    pthread_mutex_lock (&self->reload->reloading); // A reload uses the same pipes from another thread
    for (uint32_t index = 0; index < self->actors; index++)
        free (actor_command (self->storage_actors[index], "READERS"));
    pthread_mutex_unlock (&self->reload->reloading);
    self->readers = true;
}

int
zgrid_node_reload_config (zgrid_node_t *self)
{
    s_outcome_t outcomes[S_MAPS + 1] = { S_UNCHANGED };
    if (node_inherited (self))
        return ZGRID_UNAVAILABLE;
    buf_reset (&self->why);
    int status = s_reload (self, outcomes, &self->why);
    if (status == ZGRID_OK) // A warning is not an error
        buf_reset (&self->why);
    return status;
}

//  ------------------------------------------------------------------------------------------------
//  For `zgrid reload`

//  Reopens the log file, and adds the reason for a failure, or an empty text, to the reply.
static void
s_reopen_log (zgrid_node_t *node, buf_t *out)
{
    char reason[PATH_MAX + 128] = "";
    if (!log_reopen (node->log))
        snprintf (reason, sizeof reason, "cannot open %s: %s", node_text (node, SETTING_log_file),
                  strerror (errno));
    wire_add_named_text (out, "log_error", reason);
}

static void
s_run_task (void *arg)
{
    zgrid_node_t *node = arg;
    s_outcome_t outcomes[S_MAPS + 1] = { S_UNCHANGED };
    buf_t why = BUF_INIT, *out = &node->reload->reply;
    buf_reset (out);
    wire_add_map (out, 5);
    s_reopen_log (node, out); // This comes first, so that the new file has the results of the reload.
    bool good = s_reload (node, outcomes, &why) == ZGRID_OK;
    uint32_t count = 0;
    for (setting_t id = 0; good && id <= S_MAPS; id++)
        count += outcomes[id] != S_UNCHANGED;
    wire_add_named_uint (out, "keys", *node_text (node, SETTING_node_keys) != 0);
    wire_add_named_text (out, "error", good ? "" : s_reason (&why));
    wire_add_named_text (out, "warning", "");
    wire_add_text (out, "settings");
    wire_add_map (out, count);
    for (setting_t id = 0; good && id <= S_MAPS; id++)
        if (outcomes[id] != S_UNCHANGED) {
            wire_add_text (out, s_name (id));
            wire_add_text (out, s_outcomes[outcomes[id]].word);
        }
    buf_clear (&why);
}

bool
node_begin_reload (void *arg)
{
    zgrid_node_t *node = arg;
    return async_task_begin (&node->reload->task, s_run_task, node);
}

const buf_t *
node_end_reload (void *arg)
{
    const zgrid_node_t *node = arg;
    return async_task_end (&node->reload->task) ? &node->reload->reply : NULL;
}
