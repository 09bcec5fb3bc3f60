//  metrics: see metrics.h.
//  SPDX-License-Identifier: MPL-2.0
#include "metrics.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/text/utf8.h"
#include "cluster/health/health.h"
#include "monitoring/statistics/stats_table.h"
#include "tree.h"
#include "base/text/text.h"

#define S_NAME_MAX 96
#define S_TABLES_MAX 32
#define S_QUEUES_MAX 100 // Rows of these tables that become series
#define S_WATCHERS_MAX 20
#define S_BUCKET_FIRST 10 // Upper bounds of histograms: 2^10 ns, about a microsecond, …
#define S_BUCKET_LAST 34  // … to 2^34 ns, 17 s

typedef enum { S_GAUGE, S_COUNTER, S_HISTOGRAM } s_kind_t;

//  The metric whose samples are being written.
typedef struct {
    buf_t *out;
    bool openmetrics;
    char name[S_NAME_MAX]; // Without _total
    s_kind_t kind;
    bool seconds; // Values are nanoseconds, and written as seconds
} s_writer_t;

//  Many maps have ten thousands of samples. printf takes most of the time for them, so they do without.
//  digits: at least so many, with zeros in front.
static void
s_decimal (buf_t *out, uint64_t number, unsigned digits)
{
    char text[20];
    size_t at = sizeof text;
    for (; number || digits; number /= 10, digits -= digits > 0)
        text[--at] = (char) ('0' + number % 10);
    buf_add (out, text + at, sizeof text - at);
}

//  Text in quotes, or behind HELP. Prometheus refuses a whole page for one byte that is not UTF-8.
static void
s_escape (buf_t *out, bytes_t text)
{
    size_t plain = 0; // Where text begins that stays as it is
    for (size_t at = 0; at < text.size;) {
        size_t size = utf8_sequence (text.data + at, text.size - at);
        uint8_t byte = text.data[at];
        size_t next = at + (size ? size : 1);
        if (size == 0 || byte == '\n' || byte == '\\' || byte == '"') {
            buf_add (out, text.data + plain, at - plain);
            const char *instead = size == 0 ? "\xef\xbf\xbd" : byte == '\n' ? "\\n" : "\\"; // U+FFFD
            buf_add_text (out, instead);
            plain = size == 0 || byte == '\n' ? next : at;
        }
        at = next;
    }
    buf_add (out, text.data + plain, text.size - plain);
}

//  ------------------------------------------------------------------------------------------------
//  Names

//  Takes a word out of a name, with one underscore.
static void
s_without (char *name, const char *word)
{
    size_t size = strlen (word);
    char *at = strstr (name, word);
    if (!at)
        return;
    char *rest = at + size;
    if (*rest == '_')
        rest++;
    else if (at > name && at[-1] == '_')
        at--;
    memmove (at, rest, strlen (rest) + 1);
}

//  "bytes_in" of the unit bytes becomes "zgrid_in_bytes": units stand at the end.
static void
s_begin (s_writer_t *self, const char *prefix, const char *name, const char *unit, s_kind_t kind)
{
    char own[48];
    snprintf (own, sizeof own, "%s", name);
    bool bytes = strcmp (unit, "bytes") == 0;
    self->seconds = strcmp (unit, "nanoseconds") == 0;
    self->kind = kind;
    if (bytes)
        s_without (own, "bytes");
    if (self->seconds)
        s_without (own, "time_ns");
    const char *suffix = bytes ? "bytes" : self->seconds ? "seconds" : "";
    snprintf (self->name, sizeof self->name, "%.24s%s%s%s", prefix, own, *own && *suffix ? "_" : "", suffix);
}

//  Text format 0.0.4 has the names of samples here, OpenMetrics those of metrics.
static void
s_describe (s_writer_t *self, const char *purpose)
{
    static const char *const kinds[] = { "gauge", "counter", "histogram" };
    const char *end = self->kind == S_COUNTER && !self->openmetrics ? "_total" : "";
    size_t size = strlen (self->name);
    text_printf (self->out, "# TYPE %s%s %s\n", self->name, end, kinds[self->kind]);
    for (unsigned at = 0; self->openmetrics && at < 2; at++) {
        const char *unit = at ? "seconds" : "bytes";
        size_t length = strlen (unit);
        if (size > length && strcmp (self->name + size - length, unit) == 0)
            text_printf (self->out, "# UNIT %s %s\n", self->name, unit);
    }
    text_printf (self->out, "# HELP %s%s ", self->name, end);
    s_escape (self->out, bytes_str (purpose));
    buf_add (self->out, "\n", 1);
}

//  ------------------------------------------------------------------------------------------------
//  Samples

//  Without floating-point numbers: a program that embeds a node may have a locale with another decimal
//  point.
static void
s_number (const s_writer_t *self, uint64_t number)
{
    s_decimal (self->out, self->seconds ? number / 1000000000 : number, 1);
    if (self->seconds) {
        buf_add (self->out, ".", 1);
        s_decimal (self->out, number % 1000000000, 9);
    }
    buf_add (self->out, "\n", 1);
}

//  A sample whose text up to the value of its label is there.
static void
s_labelled (const s_writer_t *self, bytes_t head, bytes_t value, uint64_t number)
{
    buf_add (self->out, head.data, head.size);
    s_escape (self->out, value);
    buf_add_text (self->out, "\"} ");
    s_number (self, number);
}

#define S_HEAD_MAX (S_NAME_MAX + 32)

static bytes_t
s_head (const s_writer_t *self, const char *label, char text[S_HEAD_MAX])
{
    snprintf (text, S_HEAD_MAX, "%s%s{%.20s=\"", self->name, self->kind == S_COUNTER ? "_total" : "", label);
    return bytes_str (text);
}

//  label NULL: none.
static void
s_sample (const s_writer_t *self, const char *label, bytes_t value, uint64_t number)
{
    char head[S_HEAD_MAX];
    if (label)
        s_labelled (self, s_head (self, label, head), value, number);
    else {
        text_printf (self->out, "%s%s ", self->name, self->kind == S_COUNTER ? "_total" : "");
        s_number (self, number);
    }
}

static void
s_one (s_writer_t *self, const char *name, const char *purpose, uint64_t number)
{
    s_begin (self, "", name, "", S_GAUGE);
    s_describe (self, purpose);
    s_sample (self, NULL, bytes_of (NULL, 0), number);
}

//  A bucket counts the values below its bound.
static void
s_histogram (const s_writer_t *self, const char *label, bytes_t value, const histogram_t *histogram)
{
    uint64_t count = 0;
    unsigned at = 0;
    for (unsigned power = S_BUCKET_FIRST; power <= S_BUCKET_LAST + 1; power++) {
        bool last = power > S_BUCKET_LAST;
        uint64_t bound = UINT64_C (1) << power;
        while (at < STATS_TABLE_ROOM && (last || histogram_low (histogram, at) < bound))
            count += histogram->buckets[at++];
        text_printf (self->out, "%s_bucket{%s=\"", self->name, label);
        s_escape (self->out, value);
        if (last)
            text_printf (self->out, "\",le=\"+Inf\"} %" PRIu64 "\n", count);
        else
            text_printf (self->out, "\",le=\"%" PRIu64 ".%09" PRIu64 "\"} %" PRIu64 "\n", bound / 1000000000,
                         bound % 1000000000, count);
    }
    text_printf (self->out, "%s_sum{%s=\"", self->name, label);
    s_escape (self->out, value);
    buf_add_text (self->out, "\"} ");
    s_number (self, (uint64_t) histogram->sum);
    text_printf (self->out, "%s_count{%s=\"", self->name, label);
    s_escape (self->out, value);
    text_printf (self->out, "\"} %" PRIu64 "\n", count);
}

//  ------------------------------------------------------------------------------------------------
//  The node

static const struct {
    const char *name;
    s_kind_t kind;
    const char *unit, *purpose;
} s_stats[] = {
#define GAUGE S_GAUGE
#define SHARED S_GAUGE
#define COUNTER S_COUNTER
#define STAT(name, kind, unit, purpose) { #name, kind, unit, purpose },
#include "monitoring/statistics/stat.def"
#undef STAT
#undef COUNTER
#undef SHARED
#undef GAUGE
};
#define S_STATS (sizeof s_stats / sizeof s_stats[0])

static void
s_counters (s_writer_t *self, bytes_t tree)
{
    for (size_t at = 0; at < S_STATS; at++) {
        s_begin (self, "zgrid_", s_stats[at].name, s_stats[at].unit, s_stats[at].kind);
        s_describe (self, s_stats[at].purpose);
        s_sample (self, NULL, bytes_of (NULL, 0), tree_number (tree, s_stats[at].name));
    }
    s_begin (self, "", "zgrid_build_info", "", S_GAUGE);
    s_describe (self, "Always 1; the label holds the node's release");
    s_sample (self, "version", tree_text (tree, "version"), 1);
}

//  The samples of one column of a table that is settled.
static void
s_column (const s_writer_t *self, const stats_table_t *table, uint32_t rows, unsigned column)
{
    stats_table_info_t info = stats_table_info (stats_table_which (table));
    char text[S_HEAD_MAX];
    bytes_t head = s_head (self, info.columns[0].name, text);
    for (uint32_t row = 0; row < rows; row++) {
        const cell_t *cells = stats_table_row (table, row);
        if (self->kind == S_HISTOGRAM)
            s_histogram (self, info.columns[0].name, cells[0].bytes, cells[column].histogram);
        else
            s_labelled (self, head, cells[0].bytes, cells[column].number);
    }
}

//  Columns of `maps` that are gauges are gauges of the node too, but for copies; everything else in these
//  tables only grows. trees: one or more.
static void
s_table (s_writer_t *self, stats_table_id_t which, bytes_t trees, const char *prefix)
{
    stats_table_t *tables[S_TABLES_MAX];
    uint32_t rows[S_TABLES_MAX];
    mp_reader_t reader = mp_of (trees);
    unsigned count = 0;
    for (bytes_t tree; trees.size && count < S_TABLES_MAX && mp_raw (&reader, &tree);) {
        stats_table_t *table = stats_table_new (which, 0);
        if (table && stats_table_merge (table, tree)) {
            rows[count] = stats_table_settle (table);
            tables[count++] = table;
        } else
            stats_table_destroy (&table);
    }
    stats_table_info_t info = stats_table_info (which);
    for (unsigned column = 1; count && column < info.columns_count; column++) {
        const column_t *about = &info.columns[column];
        s_kind_t kind = about->kind == CELL_HISTOGRAM         ? S_HISTOGRAM
                        : strcmp (about->name, "copies") == 0 ? S_GAUGE
                                                              : S_COUNTER;
        for (size_t at = 0; which == TABLE_maps && at < S_STATS; at++)
            kind = strcmp (s_stats[at].name, about->name) == 0 ? s_stats[at].kind : kind;
        if (about->kind != CELL_SUM && about->kind != CELL_HISTOGRAM)
            continue;
        s_begin (self, prefix, about->name, about->unit, kind);
        s_describe (self, about->purpose);
        for (unsigned at = 0; at < count; at++)
            s_column (self, tables[at], rows[at], column);
    }
    if (which == TABLE_maps && count)
        s_one (self, "zgrid_maps_omitted", "1 if some maps are omitted from the per-map metrics",
               stats_table_has_more (tables[count - 1]));
    while (count)
        stats_table_destroy (&tables[--count]);
}

//  A figure with a name of its own here.
typedef struct {
    const char *metric, *unit;
    s_kind_t kind;
    const char *fact, *purpose;
    uint64_t times;
} s_fact_t;

static void
s_facts (s_writer_t *self, bytes_t tree, const s_fact_t *facts, size_t count)
{
    for (size_t at = 0; tree.size && at < count; at++) {
        s_begin (self, "zgrid_", facts[at].metric, facts[at].unit, facts[at].kind);
        s_describe (self, facts[at].purpose);
        s_sample (self, NULL, bytes_of (NULL, 0), tree_number (tree, facts[at].fact) * facts[at].times);
    }
}

//  Names that Prometheus' own libraries give a process, where there are some.
static const s_fact_t s_process[] = {
    { "process_resident_memory", "bytes", S_GAUGE, "rss_bytes", "Resident memory", 1 },
    { "process_resident_memory_max", "bytes", S_GAUGE, "rss_max_bytes", "Peak resident memory", 1 },
    { "process_virtual_memory", "bytes", S_GAUGE, "virtual_bytes", "Virtual memory", 1 },
    { "process_swap", "bytes", S_GAUGE, "swap_bytes", "Swapped-out memory", 1 },
    { "process_open_fds", "", S_GAUGE, "files_open", "Open file descriptors", 1 },
    { "process_max_fds", "", S_GAUGE, "files_max", "File descriptor limit", 1 },
    { "process_threads", "", S_GAUGE, "threads", "Threads", 1 },
    { "process_uptime", "nanoseconds", S_GAUGE, "uptime_ms", "Node uptime", 1000000 },
    { "process_cpu_user", "nanoseconds", S_COUNTER, "cpu_user_ms", "User CPU time", 1000000 },
    { "process_cpu_system", "nanoseconds", S_COUNTER, "cpu_system_ms", "System CPU time", 1000000 },
    { "process_minor_faults", "", S_COUNTER, "faults_minor", "Minor page faults", 1 },
    { "process_major_faults", "", S_COUNTER, "faults_major", "Major page faults", 1 },
    { "process_voluntary_switches", "", S_COUNTER, "switches_voluntary", "Voluntary context switches", 1 },
    { "process_forced_switches", "", S_COUNTER, "switches_forced", "Involuntary context switches", 1 },
    { "process_refused_files", "", S_COUNTER, "files_refused",
      "Connections rejected because no file descriptors were left", 1 },
    { "process_tls_accepted", "", S_COUNTER, "tls_accepted", "TLS connections", 1 },
    { "process_tls_refused", "", S_COUNTER, "tls_refused", "Failed TLS handshakes", 1 },
    { "process_guest", "bytes", S_GAUGE, "guest_bytes", "Memory used by unauthenticated clients", 1 },
    { "process_refused_guests", "", S_COUNTER, "guests_refused",
      "Clients rejected because of limits.guest_bytes", 1 },
    { "process_checked_passwords", "", S_COUNTER, "passwords_checked", "Passwords checked with Argon2id", 1 },
    { "process_wrong_passwords", "", S_COUNTER, "passwords_wrong", "Failed password checks", 1 },
    { "process_refused_passwords", "", S_COUNTER, "passwords_refused",
      "Password checks rejected because the queue was full", 1 },
};

//  Certificates that the node does not have get no sample, because a zero would look like an expired one.
static void
s_certificates (s_writer_t *self, bytes_t process)
{
    static const struct {
        const char *role, *fact;
    } roles[] = { { "server", "tls_server_expiry" },
                  { "chain", "tls_chain_expiry" },
                  { "client_ca", "tls_client_ca_expiry" } };
    if (!tree_number (process, roles[0].fact))
        return;
    s_begin (self, "", "zgrid_tls_certificate_expiry_timestamp_seconds", "", S_GAUGE);
    s_describe (self, "When the first TLS certificate of each role expires, as a Unix time");
    for (size_t at = 0; at < sizeof roles / sizeof roles[0]; at++) {
        uint64_t expiry = tree_number (process, roles[at].fact);
        if (expiry)
            s_sample (self, "role", bytes_str (roles[at].role), expiry);
    }
}

//  The table `storage`, which has one row.
static const s_fact_t s_disk[] = {
    { "storage_free", "bytes", S_GAUGE, "free_bytes", "Free disk space in the data directory", 1 },
    { "storage_log", "bytes", S_GAUGE, "log_bytes", "Write-ahead log size, including preallocated space", 1 },
    { "storage_snapshot", "bytes", S_GAUGE, "snapshot_bytes", "Total snapshot size", 1 },
    { "storage_unsynced", "bytes", S_GAUGE, "unsynced_bytes", "Changes not yet written to disk", 1 },
    { "storage_sync", "nanoseconds", S_GAUGE, "sync_ns",
      "Log sync latency, averaged over roughly the last eight syncs", 1 },
    { "storage_slowest_sync", "nanoseconds", S_GAUGE, "slowest_ns",
      "Maximum log sync latency in the last two minutes that had syncs", 1 },
    { "storage_returning", "", S_GAUGE, "returning", "Partitions loaded from disk that are not yet in sync",
      1 },
    { "storage_pending", "nanoseconds", S_GAUGE, "pending_ns",
      "For how long the oldest pending write or sync has made no progress", 1 },
    { "storage_missing", "", S_GAUGE, "missing",
      "1 if the data directory or one of its files was deleted or moved", 1 },
};

//  A node that keeps its data in memory has no path there.
static void
s_storage (s_writer_t *self, bytes_t table)
{
    uint32_t count;
    bytes_t row;
    mp_reader_t rows = tree_array (table, "rows", &count);
    if (count && mp_raw (&rows, &row) && tree_text (row, "path").size)
        s_facts (self, row, s_disk, sizeof s_disk / sizeof s_disk[0]);
}

static void
s_limits (s_writer_t *self, const metrics_t *from)
{
    if (from->memory_limit)
        s_one (self, "zgrid_memory_limit_bytes",
               "memory.limit, which applies to entries, indexes, locks, fences and sessions",
               from->memory_limit);
    if (from->memory_process)
        s_one (self, "zgrid_memory_process_limit_bytes",
               "memory.process, which applies to zgrid_process_resident_memory_bytes", from->memory_process);
    if (from->memory_entries)
        s_one (self, "zgrid_memory_entries_limit", "memory.entries, which applies to zgrid_entries",
               from->memory_entries);
}

//  ------------------------------------------------------------------------------------------------
//  Queues and watchers

static const s_fact_t s_queue_facts[] = {
    { "queue_ready", "", S_GAUGE, "ready", "Jobs that are waiting for a worker", 1 },
    { "queue_leased", "", S_GAUGE, "leased", "Jobs that were taken but not acknowledged", 1 },
    { "queue_delayed", "", S_GAUGE, "delayed", "Jobs that are not due yet", 1 },
    { "queue_dead", "", S_GAUGE, "dead", "Jobs in the dead-letter queue", 1 },
    { "queue_blocked", "", S_GAUGE, "blocked", "Workers that are waiting for a job", 1 },
    { "queue_added", "", S_COUNTER, "added", "Jobs added", 1 },
    { "queue_removed", "", S_COUNTER, "removed", "Jobs taken or deleted", 1 },
    { "queue_stalled", "nanoseconds", S_GAUGE, "stalled_ms", "Time with ready jobs but none taken", 1000000 },
};
static const char *const s_queue_labels[] = { "map", "key", "group", "type", NULL };

static const s_fact_t s_watcher_facts[] = {
    { "watcher_lag", "nanoseconds", S_GAUGE, "lag_ms", "Age of the oldest unread change", 1000000 },
    { "watcher_lag_changes", "", S_GAUGE, "changes", "The map's changes since the oldest unread one", 1 },
    { "watcher_expiry_percent", "", S_GAUGE, "expiry_percent", "At 100, the watcher's cursor has expired",
      1 },
};
static const char *const s_watcher_labels[] = { "map", "address", "client", "watch", "state", NULL };

//  Binary keys must not share a label value, because a page with two equal series is invalid.
static void
s_label_value (buf_t *out, bytes_t text)
{
    for (size_t at = 0, size; at < text.size; at += size) {
        size = utf8_sequence (text.data + at, text.size - at);
        if (size && text.data[at] != '\\' && text.data[at] >= ' ')
            s_escape (out, bytes_of (text.data + at, size));
        else {
            text_printf (out, "\\\\x%02x", text.data[at]);
            size = 1;
        }
    }
}

static void
s_row_sample (const s_writer_t *self, bytes_t row, const char *const *labels, uint64_t number)
{
    text_printf (self->out, "%s%s", self->name, self->kind == S_COUNTER ? "_total" : "");
    for (const char *const *label = labels; *label; label++) {
        text_printf (self->out, "%c%s=\"", label == labels ? '{' : ',', *label);
        if (tree_number (row, *label))
            s_decimal (self->out, tree_number (row, *label), 1);
        else
            s_label_value (self->out, tree_text (row, *label));
        buf_add_text (self->out, "\"");
    }
    buf_add_text (self->out, "} ");
    s_number (self, number);
}

static bool
s_is_hidden (bytes_t row)
{
    return bytes_is (tree_text (row, "map"), STATS_TABLE_HIDDEN);
}

//  Rows without names cannot be told apart. Their maximum still lets an alert fire, so there is one series
//  for each value of the last label, which is never hidden.
static void
s_hidden_rows (const s_writer_t *self, bytes_t table, const char *const *labels, const s_fact_t *fact)
{
    constexpr size_t groups_max = 8;
    bytes_t groups[groups_max], row;
    uint64_t largest[groups_max] = {};
    size_t used = 0;
    uint32_t count;
    while (labels[1])
        labels++;
    for (mp_reader_t rows = tree_array (table, "rows", &count); count && mp_raw (&rows, &row); count--) {
        if (!s_is_hidden (row))
            continue;
        bytes_t group = tree_text (row, *labels);
        size_t at = 0;
        while (at < used && !bytes_equal (groups[at], group))
            at++;
        if (at == groups_max)
            continue;
        groups[at] = group;
        used += at == used;
        largest[at] = MAX (largest[at], tree_number (row, fact->fact));
    }
    for (size_t at = 0; at < used; at++) {
        text_printf (self->out, "%s{map=\"" STATS_TABLE_HIDDEN "\",%s=\"", self->name, *labels);
        s_label_value (self->out, groups[at]);
        buf_add_text (self->out, "\"} ");
        s_number (self, largest[at] * fact->times);
    }
}

//  Writes the first rows of a table, which are its largest.
static void
s_rows (s_writer_t *self, bytes_t table, uint32_t most, const char *const *labels, const s_fact_t *facts,
        size_t fact_count)
{
    for (const s_fact_t *fact = facts; table.size && fact < facts + fact_count; fact++) {
        uint32_t count, written = 0;
        bool has_hidden = false;
        mp_reader_t rows = tree_array (table, "rows", &count);
        s_begin (self, "zgrid_", fact->metric, fact->unit, fact->kind);
        s_describe (self, fact->purpose);
        for (bytes_t row; count && written < most && mp_raw (&rows, &row); count--) {
            if (s_is_hidden (row)) {
                has_hidden = true;
                continue;
            }
            s_row_sample (self, row, labels, tree_number (row, fact->fact) * fact->times);
            written++;
        }
        if (has_hidden && fact->kind == S_GAUGE) // The maximum of several counters is not a counter
            s_hidden_rows (self, table, labels, fact);
    }
}

//  ------------------------------------------------------------------------------------------------
//  The cluster

static void
s_members (s_writer_t *self, bytes_t tree)
{
    static const char *const states[] = { "UP", "SUSPECT", "LEAVING" };
    uint64_t counts[3] = { 0 };
    uint32_t count;
    mp_reader_t members = tree_array (tree, "members", &count);
    for (bytes_t member; count && mp_raw (&members, &member); count--)
        for (unsigned state = 0; state < 3; state++)
            counts[state] += bytes_equal (tree_text (member, "status"), bytes_str (states[state]));
    s_begin (self, "", "zgrid_members", "", S_GAUGE);
    s_describe (self, "Cluster members by state, as seen by this member");
    for (unsigned state = 0; state < 3; state++)
        s_sample (self, "state", bytes_str (states[state]), counts[state]);
}

static void
s_findings (s_writer_t *self, bytes_t tree)
{
    s_begin (self, "", "zgrid_findings", "", S_GAUGE);
    s_describe (self, "Health check results from zgrid check, by name");
    for (int kind = 0; kind < FINDING_LIMIT; kind++) {
        bytes_t name = bytes_str (finding_info ((finding_kind_t) kind)->name);
        uint64_t found = 0;
        uint32_t count;
        mp_reader_t findings = tree_array (tree, "findings", &count);
        for (bytes_t finding; count && mp_raw (&findings, &finding); count--)
            found += bytes_equal (tree_text (finding, "name"), name);
        s_sample (self, "name", name, found);
    }
}

//  Without an answer the cluster is not known to be safe.
static void
s_cluster (s_writer_t *self, bytes_t tree)
{
    bytes_t health = tree_get (tree, "health"), moves = tree_get (tree, "moves");
    s_one (self, "zgrid_safe", "1 if any one member can stop now without data loss",
           tree_number (tree, "safe"));
    s_one (self, "zgrid_ready", "1 if this member is serving requests", tree_number (tree, "ready"));
    if (tree_get (tree, "findings").size && health.size == 0) // The node is starting, and they say why
        s_findings (self, tree);
    if (health.size == 0)
        return;
    s_one (self, "zgrid_partitions", "Partitions in the cluster", tree_number (tree, "partitions"));
    s_one (self, "zgrid_copies_missing", "Missing replicas that the current members could hold",
           tree_number (health, "copies_missing"));
    s_one (self, "zgrid_partitions_short", "Under-replicated partitions",
           tree_number (health, "under_replicated"));
    s_one (self, "zgrid_partitions_lost", "Partitions without a usable in-sync replica",
           tree_number (health, "lost"));
    s_one (self, "zgrid_partitions_unavailable", "Partitions that do not answer requests",
           tree_number (health, "unavailable"));
    s_one (self, "zgrid_partitions_moving", "Partitions being migrated", tree_number (health, "moving"));
    s_one (self, "zgrid_moves_left", "Migrations remaining in the current rebalance",
           tree_number (moves, "left"));
    s_one (self, "zgrid_moves_planned", "Total migrations in the current rebalance",
           tree_number (moves, "total"));
    if (tree_number (health, "last_backup"))
        s_one (self, "zgrid_last_backup_timestamp_seconds", "When the last complete backup began",
               tree_number (health, "last_backup"));
    s_members (self, tree);
    s_findings (self, tree);
}

void
metrics_write (const metrics_t *self, bool openmetrics, buf_t *out)
{
    s_writer_t writer = { .out = out, .openmetrics = openmetrics };
    s_cluster (&writer, self->state);
    s_limits (&writer, self);
    if (self->counters.size) // A starting node has none, and zeros would look like lost entries
        s_counters (&writer, self->counters);
    s_facts (&writer, self->process, s_process, sizeof s_process / sizeof s_process[0]);
    s_certificates (&writer, self->process);
    s_storage (&writer, self->storage);
    s_table (&writer, TABLE_operations, self->operations, "zgrid_operation_");
    s_table (&writer, TABLE_latency, self->latency, "zgrid_latency_");
    s_table (&writer, TABLE_maps, self->maps, "zgrid_map_");
    s_rows (&writer, self->queues, S_QUEUES_MAX, s_queue_labels, s_queue_facts,
            sizeof s_queue_facts / sizeof *s_queue_facts);
    s_rows (&writer, self->watchers, S_WATCHERS_MAX, s_watcher_labels, s_watcher_facts,
            sizeof s_watcher_facts / sizeof *s_watcher_facts);
    if (openmetrics)
        buf_add_text (out, "# EOF\n");
}
