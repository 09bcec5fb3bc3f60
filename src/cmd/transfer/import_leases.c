//  import_leases: finds the leased elements of a zgrid source that an import cannot copy. If the source's
//  format level is too low, that is all of them, and only its native protocol tells whether there are any.
//  SPDX-License-Identifier: MPL-2.0
#include <sodium.h>
#include <stdlib.h>

#include "base/text/text.h"
#include "cmd/zgrid/queries/cluster.h"
#include "import.h"
#include "lease_watch.h"

struct import_leases {
    zgrid_client_t *client;
    copy_error_t error; // Why nothing is known about leases
    char gateway_map[TARGET_MAP_MAX];
    uint32_t first, end; // The numbers of the databases
    lease_watch_t watches[SOURCE_DATABASES_MAX];
};

static void
s_add_escaped (buf_t *url, const char *prefix, const char *text)
{
    text_printf (url, "%s", prefix);
    for (; *text; text++)
        text_printf (url, "%%%02X", (unsigned char) *text);
}

static int
s_connect (import_leases_t *self, const source_t *source)
{
    const url_t *url = &source->address.url;
    const char *const files[][2] = { { "ca=", url->ca },
                                     { "cert=", url->cert },
                                     { "cert_key=", url->cert_key } };
    const char *separator = "/?";
    buf_t text = BUF_INIT;
    text_printf (&text, "zgrid%s://", url->tls ? "s" : "");
    if (*url->secret) {
        s_add_escaped (&text, "", *url->user ? url->user : "default");
        s_add_escaped (&text, ":", url->secret);
        text_printf (&text, "@");
    }
    text_printf (&text, "%s", url->endpoints + strlen ("tcp://"));
    for (size_t at = 0; at < sizeof files / sizeof *files; at++)
        if (*files[at][1]) {
            text_printf (&text, "%s", separator);
            s_add_escaped (&text, files[at][0], files[at][1]);
            separator = "&";
        }
    buf_add (&text, "", 1);
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = (const char *) text.data;
    options.timeout_ms = source->config.timeout_ms;
    options.indirect = true;
    int status = text.failed ? ZGRID_NOMEM : zgrid_client_new (&self->client, &options);
    sodium_memzero (text.data, text.size);
    buf_clear (&text);
    return status;
}

static void
s_open (import_leases_t *self, const source_t *source)
{
    zgrid_entry_t reply;
    int status = s_connect (self, source);
    if (status == ZGRID_OK)
        status = zgrid_client_call (self->client, "HELLO", "default", nullptr, nullptr, nullptr, &reply);
    if (status != ZGRID_OK) {
        (void) copy_fail (&self->error, status,
                          "cannot find out whether the source has leased jobs, which needs its native "
                          "protocol at this address: %s",
                          zgrid_status_text (status));
        return;
    }
    json_auto_t *hello = tree_to_json (reply.value);
    json_int_t databases = cluster_number (hello, "gateway_databases");
    snprintf (self->gateway_map, sizeof self->gateway_map, "%s", cluster_text (hello, "gateway_map"));
    self->first = (uint32_t) strtoul (source->address.path, nullptr, 10);
    self->end = *source->address.path || databases < 1 ? self->first + 1 : (uint32_t) databases;
    self->end = self->end < SOURCE_DATABASES_MAX ? self->end : SOURCE_DATABASES_MAX;
}

static bool
s_keep_source_alive (void *source)
{
    return source_keep_alive (source, nullptr);
}

static bool
s_is_imported (const import_t *import, uint32_t database)
{
    for (uint32_t at = 0; at < import->map_count; at++)
        if (strtoul (import->maps[at].keyspace.name, nullptr, 10) == database)
            return true;
    return false;
}

static void
s_name_map (const import_leases_t *self, uint32_t database, char name[2 * TARGET_MAP_MAX])
{
    snprintf (name, 2 * TARGET_MAP_MAX, "%s%s%.0u", self->gateway_map, database ? ":" : "", database);
}

bool
import_watch_leases (import_t *import)
{
    source_t *source = import->source;
    if (!source->is_zgrid || source->exports_leases)
        return true;
    if (!import->leases) {
        if (!(import->leases = calloc (1, sizeof *import->leases)))
            return copy_out_of_memory (&import->error);
        s_open (import->leases, source);
    }
    import_leases_t *self = import->leases;
    for (uint32_t database = self->first; self->error.status == ZGRID_OK && database < self->end;
         database++) {
        char map[2 * TARGET_MAP_MAX];
        s_name_map (self, database, map);
        //  A user needs no permissions for the maps of unused databases
        if (!lease_watch_update (&self->watches[database], self->client, map, s_keep_source_alive, source,
                                 &self->error)
            && self->error.status == ZGRID_DENIED && !s_is_imported (import, database))
            self->error.status = ZGRID_OK;
    }
    return import->error.status == ZGRID_OK;
}

static void
s_report_watched (const import_leases_t *self, import_problem_fn *report, void *arg)
{
    char text[sizeof self->error.text + 256];
    if (self->error.status != ZGRID_OK) {
        snprintf (text, sizeof text,
                  "%s; any leased jobs are missing, so complete the source's upgrade, or use `zgrid mirror`",
                  self->error.text);
        report (arg, bytes_str (""), text);
    }
    for (uint32_t database = self->first; database < self->end; database++) {
        const copy_batch_t *keys = &self->watches[database].keys;
        snprintf (text, sizeof text, "the leased jobs of this key in database %u were not copied; %s",
                  database, LEASE_WATCH_ADVICE);
        for (uint32_t at = 0; at < keys->count; at++)
            report (arg, copy_batch_get (keys, at).key, text);
    }
}

typedef struct {
    import_problem_fn *report;
    void *arg;
} s_reporter_t;

static bool
s_on_displaced (void *arg, const copy_entry_t *entry, const char *unsupported)
{
    const s_reporter_t *self = arg;
    self->report (self->arg, entry->key, unsupported);
    return true;
}

bool
import_audit_leases (import_t *import, import_problem_fn *report, void *arg)
{
    source_t *source = import->source;
    if (!import_watch_leases (import))
        return false;
    if (import->leases)
        s_report_watched (import->leases, report, arg);
    const source_sink_t sink = { .entry = s_on_displaced, .arg = &(s_reporter_t) { report, arg } };
    for (uint32_t at = 0; source->exports_leases && at < import->map_count; at++)
        if (!source_redis_find_displaced (source, &source->keyspaces[at], &sink))
            return false;
    return true;
}

void
import_leases_destroy (import_leases_t **self_p)
{
    import_leases_t *self = *self_p;
    if (!self)
        return;
    for (uint32_t database = self->first; database < self->end; database++)
        lease_watch_clear (&self->watches[database]);
    zgrid_client_destroy (&self->client);
    free (self);
    *self_p = nullptr;
}
