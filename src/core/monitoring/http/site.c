//  site: see site.h.
//  SPDX-License-Identifier: MPL-2.0
#include "site.h"

#include <assert.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/timer_heap.h"
#include "monitoring/statistics/event_log.h"
#include "monitoring/statistics/visibility.h"
#include "history.h"
#include "metrics.h"
#include "overview.h"
#include "tree.h"
#include "protocol/status.h"
#include "protocol/wire.h"
#include "base/text/json.h"
#include "base/text/text.h"

//  What the node can be asked: an operation, and the word that is its value.
#define S_ASKED(ASK)                                                                                         \
    ASK (COUNTERS, OP_STATS, NULL)                                                                           \
    ASK (PROCESS, OP_STATS, "process")                                                                       \
    ASK (OPERATIONS, OP_STATS, "operations")                                                                 \
    ASK (LATENCY, OP_STATS, "latency")                                                                       \
    ASK (MAPS, OP_STATS, "maps")                                                                             \
    ASK (PARTITIONS, OP_STATS, "partitions")                                                                 \
    ASK (HOT, OP_STATS, "hot")                                                                               \
    ASK (BIG, OP_STATS, "big")                                                                               \
    ASK (SLOW, OP_STATS, "slow")                                                                             \
    ASK (CLIENTS, OP_STATS, "clients")                                                                       \
    ASK (STORAGE, OP_STATS, "storage")                                                                       \
    ASK (USAGE, OP_STATS, "usage")                                                                           \
    ASK (QUEUES, OP_STATS, "queues")                                                                         \
    ASK (WATCHERS, OP_STATS, "watchers")                                                                     \
    ASK (STATE, OP_CLUSTER, "moves")                                                                         \
    ASK (CLUSTER, OP_CLUSTER, NULL)

enum {
#define ASK(name, op, word) S_##name,
    S_ASKED (ASK)
#undef ASK
        S_QUESTIONS
};
enum {
#define ASK(name, op, word) ASK_##name = 1 << S_##name,
    S_ASKED (ASK)
#undef ASK
};
static const struct {
    op_t op;
    const char *word; // NULL: none
} s_questions[] = {
#define ASK(name, op, word) { op, word },
    S_ASKED (ASK)
#undef ASK
};

typedef enum {
    S_FORM_METRICS,
    S_FORM_HEALTH,
    S_FORM_READY,
    S_FORM_CAUGHT_UP,
    S_FORM_SAFE,
    S_FORM_JSON,
    S_FORM_CLUSTER, // Its answer names the members that overview.h then asks
    //  Answered from what is there
    S_FORM_OVERVIEW,
    S_FORM_INDEX,
    S_FORM_HISTORY, // Its questions are asked every HISTORY_STEP_MS
    S_FORM_EVENTS
} s_form_t;

static const struct {
    const char *path;
    s_form_t form;
    unsigned questions;
    const char *purpose;
} s_pages[] = {
#define PAGE(path, form, questions, purpose) { path, S_FORM_##form, questions, purpose },
#include "page.def"
#undef PAGE
};
#define S_PAGES (sizeof s_pages / sizeof s_pages[0])

#define S_MAPS_MAX 1000 // With metrics of their own, about
#define S_PARTS_MAX 32  // Pages of the table `maps` for them

//  The answers for one page, while someone waits for it.
typedef struct {
    unsigned missing; // Questions without an answer; 0: nobody waits
    uint64_t round;   // Distinguishes late answers to earlier questions
    uint64_t until;
    buf_t answers[S_QUESTIONS];
    buf_t after; // The last map so far, if the question must be repeated for those behind it
    uint32_t maps, parts;
    buf_t waiting; // Why the node does not serve yet, if it answered TRYAGAIN
} s_job_t;

struct site {
    site_config_t config;
    http_t *http;
    s_job_t jobs[S_PAGES];
    uint64_t round;
    uint64_t now, look; // look: when the next sample of the history is due
    uint64_t greet;     // When the router is asked for events again
    history_t *history;
    overview_t *overview;
    event_log_t *events; // Numbered from 1 on
};

site_t *
site_new (const site_config_t *config, http_t *http)
{
    site_t *self = mem_alloc_zero (1, sizeof (site_t));
    if (!self)
        return NULL;
    self->config = *config;
    self->http = http;
    self->history = history_new ();
    self->events = event_log_new ();
    self->overview = overview_new ();
    if (!self->history || !self->events || !self->overview)
        site_destroy (&self);
    return self;
}

void
site_set_limits (site_t *self, const memory_limits_t *limits)
{
    self->config.memory_limit = limits->bytes;
    self->config.memory_process = limits->process;
    self->config.memory_entries = limits->entries;
}

void
site_set_users (site_t *self, const users_t *users)
{
    self->config.visitors.users = users;
    http_guard (self->http, users && !users_guest (users));
}

static void
s_clear (s_job_t *job)
{
    job->missing = job->maps = job->parts = 0;
    buf_clear (&job->after);
    buf_clear (&job->waiting);
    for (size_t at = 0; at < S_QUESTIONS; at++)
        buf_clear (&job->answers[at]);
}

void
site_destroy (site_t **self_p)
{
    site_t *self = *self_p;
    if (!self)
        return;
    for (size_t page = 0; page < S_PAGES; page++)
        s_clear (&self->jobs[page]);
    history_destroy (&self->history);
    overview_destroy (&self->overview);
    event_log_destroy (&self->events);
    mem_free (self);
    *self_p = NULL;
}

bool
site_is_idle (const site_t *self)
{
    for (size_t page = 0; page < S_PAGES; page++)
        if (self->jobs[page].missing && s_pages[page].form != S_FORM_HISTORY)
            return false;
    return overview_deadline (self->overview) == UINT64_MAX;
}

//  ------------------------------------------------------------------------------------------------
//  Writing pages. Each function returns the status.

//  Adds the sentences of findings: those that are unsafe, or those that mean that this node does not serve.
static void
s_reasons (bytes_t state, bool unsafe, buf_t *out)
{
    uint32_t count;
    mp_reader_t findings = tree_array (state, "findings", &count);
    for (bytes_t finding; count && mp_raw (&findings, &finding); count--) {
        bytes_t text = tree_text (finding, "text"), name = tree_text (finding, "name");
        bool serving = !bytes_equal (name, bytes_str ("no lease")) && !bytes_equal (name, bytes_str ("gone"))
                       && !bytes_equal (name, bytes_str ("no coordinator")) && !bytes_is (name, "electing")
                       && !bytes_is (name, "stuck thread") && !bytes_equal (name, bytes_str ("disk"));
        if (unsafe ? !tree_number (finding, "unsafe") : serving)
            continue;
        buf_add (out, text.data, text.size);
        buf_add (out, "\n", 1);
    }
}

//  Adds what a starting node is waiting for. The details after the colon name members and addresses, so they
//  are left out if the node has users: the probes need no authentication.
static void
s_add_waiting (const site_t *self, bytes_t reason, buf_t *out)
{
    const uint8_t *colon = self->config.visitors.users && reason.size ? memchr (reason.data, ':', reason.size)
                                                                      : NULL;
    buf_add (out, reason.data, colon ? (size_t) (colon - reason.data) : reason.size);
    buf_add_text (out, "\n");
}

//  The only finding of a node that has no view yet.
static bytes_t
s_waiting_of (bytes_t state)
{
    uint32_t count;
    bytes_t finding;
    mp_reader_t findings = tree_array (state, "findings", &count);
    return count && mp_raw (&findings, &finding) ? tree_text (finding, "text")
                                                 : bytes_str ("this node has found no cluster yet");
}

//  A node that is starting is alive, and restarting it would only set it back.
static unsigned
s_health (const site_t *self, const s_job_t *job, buf_t *out)
{
    if (job->waiting.size)
        s_add_waiting (self, buf_bytes (&job->waiting), out);
    else if (job->answers[S_COUNTERS].size)
        buf_add_text (out, "the node answers\n");
    else
        return 0;
    return 200;
}

static unsigned
s_state (const site_t *self, bytes_t state, bool safe, buf_t *out)
{
    if (tree_number (state, safe ? "safe" : "ready")) {
        buf_add_text (out, safe ? "safe: any one member can stop without data loss\n" : "ready\n");
        return 200;
    }
    buf_add_text (out, safe ? "not safe\n" : "not ready\n");
    if (state.size == 0)
        buf_add_text (out, "the node did not report the cluster state\n");
    else if (tree_get (state, "health").size == 0)
        s_add_waiting (self, s_waiting_of (state), out);
    else
        s_reasons (state, safe, out);
    return 503;
}

static unsigned
s_caught_up (const site_t *self, bytes_t state, buf_t *out)
{
    if (!tree_number (state, "ready"))
        return s_state (self, state, false, out);
    bool has_caught_up = tree_number (state, "caught_up");
    buf_add_text (out, has_caught_up ? "caught up\n"
                                     : "not caught up\nthis member is still receiving its replicas\n");
    return has_caught_up ? 200 : 503;
}

static unsigned
s_metrics (const site_t *self, const bytes_t *answers, bool openmetrics, buf_t *out)
{
    metrics_t metrics = { .counters = answers[S_COUNTERS],
                          .process = answers[S_PROCESS],
                          .operations = answers[S_OPERATIONS],
                          .latency = answers[S_LATENCY],
                          .maps = answers[S_MAPS],
                          .storage = answers[S_STORAGE],
                          .state = answers[S_STATE],
                          .queues = answers[S_QUEUES],
                          .watchers = answers[S_WATCHERS],
                          .memory_limit = self->config.memory_limit,
                          .memory_process = self->config.memory_process,
                          .memory_entries = self->config.memory_entries };
    metrics_write (&metrics, openmetrics, out);
    return 200;
}

static unsigned
s_json (size_t page, const bytes_t *answers, buf_t *out)
{
    for (size_t at = 0; at < S_QUESTIONS; at++)
        if (s_pages[page].questions & 1u << at && answers[at].size) {
            bool whole = tree_json (answers[at], out);
            buf_add_text (out, "\n");
            return whole ? 200 : 0;
        }
    return 0;
}

static void
s_index (buf_t *out)
{
    for (size_t page = 0; page < S_PAGES; page++)
        text_printf (out, "%s: %s\n", s_pages[page].path, s_pages[page].purpose);
}

static const uint8_t s_html[] = {
#embed "overview.html"
};
static const uint8_t s_style[] = {
#embed "overview.css"
};
static const uint8_t s_script[] = {
#embed "overview.js"
};

//  Copies the HTML up to a link, and replaces the link with an element that has the linked file's content.
static void
s_inline (buf_t *out, bytes_t *html, const char *link, const char *tag, bytes_t content)
{
    const uint8_t *found = memmem (html->data, html->size, link, strlen (link));
    assert (found);
    size_t before = (size_t) (found - html->data);
    buf_add (out, html->data, before);
    text_printf (out, "<%s>", tag);
    buf_add (out, content.data, content.size);
    text_printf (out, "</%s>", tag);
    *html = bytes_after (*html, before + strlen (link));
}

static void
s_dashboard (buf_t *out)
{
    bytes_t html = bytes_of (s_html, sizeof s_html);
    s_inline (out, &html, "<link rel=\"stylesheet\" href=\"overview.css\">", "style",
              bytes_of (s_style, sizeof s_style));
    s_inline (out, &html, "<script src=\"overview.js\"></script>", "script",
              bytes_of (s_script, sizeof s_script));
    buf_add (out, html.data, html.size);
}

static void
s_add_hash (buf_t *out, const uint8_t *content, size_t size)
{
    uint8_t hash[crypto_hash_sha256_BYTES];
    crypto_hash_sha256 (hash, content, size);
    buf_add_text (out, "'sha256-");
    json_base64 (out, bytes_of (hash, sizeof hash));
    buf_add_text (out, "'; ");
}

//  Appends a Content-Security-Policy that allows only the dashboard's own script and style, and a NUL.
static void
s_dashboard_policy (buf_t *out)
{
    static const char rest[] = "connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; "
                               "frame-ancestors 'none'; require-trusted-types-for 'script'; "
                               "trusted-types 'none'";
    buf_add_text (out, "default-src 'none'; script-src ");
    s_add_hash (out, s_script, sizeof s_script);
    buf_add_text (out, "style-src ");
    s_add_hash (out, s_style, sizeof s_style);
    buf_add (out, rest, sizeof rest);
}

//  0: the answers are not there, or malformed.
static unsigned
s_write (const site_t *self, size_t page, const bytes_t *answers, bool openmetrics, buf_t *out)
{
    switch (s_pages[page].form) {
        case S_FORM_METRICS:
            if (answers[S_COUNTERS].size == 0 && self->jobs[page].waiting.size == 0)
                return 0;
            return s_metrics (self, answers, openmetrics, out);
        case S_FORM_HEALTH:
            return s_health (self, &self->jobs[page], out);
        case S_FORM_READY:
        case S_FORM_SAFE:
            return s_state (self, answers[S_STATE], s_pages[page].form == S_FORM_SAFE, out);
        case S_FORM_CAUGHT_UP:
            return s_caught_up (self, answers[S_STATE], out);
        case S_FORM_JSON:
            return s_json (page, answers, out);
        case S_FORM_OVERVIEW:
            s_dashboard (out);
            return 200;
        case S_FORM_INDEX:
            s_index (out);
            return 200;
        case S_FORM_HISTORY:
            buf_add_text (out, "{");
            history_json (self->history, out);
            buf_add_text (out, "}\n");
            return 200;
        case S_FORM_CLUSTER:
        case S_FORM_EVENTS:
            return 0; // These differ between clients
    }
    return 0;
}

//  The table that a question asks for, if it has names that not every viewer may see.
static stats_table_id_t
s_restricted_table (size_t question)
{
    const char *word = s_questions[question].op == OP_STATS ? s_questions[question].word : nullptr;
    stats_table_id_t which = word ? stats_table_find (bytes_str (word)) : STATS_TABLE_NONE;
    return visibility_restricts (which) ? which : STATS_TABLE_NONE;
}

static unsigned
s_write_for (const site_t *self, size_t page, const user_t *viewer, bool openmetrics, buf_t *out)
{
    bytes_t answers[S_QUESTIONS];
    buf_t filtered[S_QUESTIONS];
    bool good = true;
    for (size_t at = 0; at < S_QUESTIONS; at++) {
        answers[at] = buf_bytes (&self->jobs[page].answers[at]);
        filtered[at] = (buf_t) BUF_INIT;
        if (answers[at].size == 0 || s_restricted_table (at) == STATS_TABLE_NONE)
            continue;
        good = good && visibility_filter_reply (viewer, s_restricted_table (at), answers[at], &filtered[at]);
        answers[at] = buf_bytes (&filtered[at]);
    }
    unsigned status = good ? s_write (self, page, answers, openmetrics, out) : 0;
    for (size_t at = 0; at < S_QUESTIONS; at++)
        buf_clear (&filtered[at]);
    return status;
}

static const char *
s_type (size_t page, bool openmetrics)
{
    switch (s_pages[page].form) {
        case S_FORM_JSON:
        case S_FORM_HISTORY:
            return "application/json";
        case S_FORM_OVERVIEW:
            return "text/html; charset=utf-8";
        case S_FORM_METRICS:
            return openmetrics ? "application/openmetrics-text; version=1.0.0; charset=utf-8"
                               : "text/plain; version=0.0.4; charset=utf-8";
        default:
            return "text/plain; charset=utf-8";
    }
}

//  ------------------------------------------------------------------------------------------------
//  Answering

#define S_GREET_MS 100 // A node that has no cluster yet does not take listeners
#define S_HELLO 1      // Id of a request; those of questions are larger, for rounds begin at 1
#define S_MARK(page, openmetrics) (1 + 2 * (unsigned) (page) + (openmetrics))
#define S_MARK_LATER S_MARK (S_PAGES, 0)

//  Returns NULL for a page that is the same for everybody.
static const user_t *
s_viewer (const site_t *self, size_t page, const http_connection_t *client)
{
    for (size_t at = 0; at < S_QUESTIONS; at++)
        if (s_pages[page].questions & 1u << at && s_restricted_table (at) != STATS_TABLE_NONE)
            return visitor_user (&self->config.visitors, client);
    return nullptr;
}

//  Writes the page once for all clients of one viewer that wait for it in the same form.
static void
s_answer_viewer (site_t *self, size_t page, bool openmetrics, const user_t *viewer)
{
    buf_t body = BUF_INIT, policy = BUF_INIT;
    unsigned status = s_write_for (self, page, viewer, openmetrics, &body);
    if (s_pages[page].form == S_FORM_OVERVIEW)
        s_dashboard_policy (&policy);
    if (status == 0 || body.failed || policy.failed) {
        buf_reset (&body);
        status = 503;
        if (self->jobs[page].waiting.size)
            s_add_waiting (self, buf_bytes (&self->jobs[page].waiting), &body);
        else
            buf_add_text (&body, "the node did not respond\n");
    }
    shared_buffer_t *shared = shared_buffer_new (&body);
    http_answer_t answer = { .status = status,
                             .type = status == 503 ? "text/plain; charset=utf-8" : s_type (page, openmetrics),
                             .policy = policy.failed ? NULL : (const char *) policy.data,
                             .body = buf_bytes (&body),
                             .shared = shared };
    if (shared)
        shared_buffer_take (shared, &body);
    for (http_connection_t *client; (client = http_marked (self->http, S_MARK (page, openmetrics)));)
        if (s_viewer (self, page, client) == viewer)
            http_answer (client, &answer);
        else
            http_mark (client, S_MARK_LATER);
    for (http_connection_t *client; (client = http_marked (self->http, S_MARK_LATER));)
        http_mark (client, S_MARK (page, openmetrics));
    shared_buffer_release (&shared);
    buf_clear (&policy);
    buf_clear (&body);
}

static void
s_answer_all (site_t *self, size_t page)
{
    for (unsigned openmetrics = 0; openmetrics < 2; openmetrics++)
        for (http_connection_t *client; (client = http_marked (self->http, S_MARK (page, openmetrics)));)
            s_answer_viewer (self, page, openmetrics, s_viewer (self, page, client));
}

static void
s_answer_json (http_connection_t *client, buf_t *json)
{
    http_answer_t answer = { .status = 200, .type = "application/json", .body = buf_bytes (json) };
    if (json->failed)
        answer = (http_answer_t) { .status = 503,
                                   .type = "text/plain",
                                   .body = bytes_str ("out of memory\n") };
    http_answer (client, &answer);
    buf_clear (json);
}

static void
s_answer_overview (const site_t *self, http_connection_t *client)
{
    buf_t json = BUF_INIT;
    overview_write (self->overview, visitor_user (&self->config.visitors, client), &json);
    s_answer_json (client, &json);
}

//  Returns the milliseconds until the next call.
static uint64_t
s_collect_overview (site_t *self, buf_t *questions)
{
    overview_add_requests (self->overview, questions);
    if (!overview_finish (self->overview, self->now))
        return overview_deadline (self->overview) - self->now;
    for (size_t page = 0; page < S_PAGES; page++)
        for (http_connection_t *client;
             s_pages[page].form == S_FORM_CLUSTER && (client = http_marked (self->http, S_MARK (page, 0)));)
            s_answer_overview (self, client);
    return UINT64_MAX;
}

//  All answers are there, or late.
static void
s_finish (site_t *self, size_t page)
{
    s_job_t *job = &self->jobs[page];
    if (s_pages[page].form == S_FORM_HISTORY)
        history_add (self->history, self->now, buf_bytes (&job->answers[S_LATENCY]));
    else if (s_pages[page].form == S_FORM_CLUSTER && job->answers[S_STATE].size)
        overview_begin (self->overview, buf_bytes (&job->answers[S_STATE]), self->now);
    else
        s_answer_all (self, page);
    s_clear (job);
}

static void
s_begin (buf_t *out)
{
    if (out->size == 0)
        wire_begin (out);
}

static void
s_question (const s_job_t *job, size_t page, size_t at, buf_t *out)
{
    const char *word = s_questions[at].word;
    value_t value = word ? value_bytes (bytes_str (word)) : value_nil ();
    bytes_t after = buf_bytes (&job->after);
    s_begin (out);
    wire_request (out, (job->round * S_PAGES + page) * S_QUESTIONS + at, s_questions[at].op,
                  bytes_of (NULL, 0), after.size ? &after : NULL, &value, NULL);
}

static void
s_request (site_t *self, size_t page, buf_t *out)
{
    s_job_t *job = &self->jobs[page];
    if (job->missing)
        return;
    job->missing = s_pages[page].questions;
    job->until = self->now + SITE_ANSWER_MS;
    job->round = ++self->round;
    for (size_t at = 0; at < S_QUESTIONS; at++)
        if (job->missing & 1u << at)
            s_question (job, page, at, out);
}

static void
s_refuse (http_connection_t *client)
{
    buf_t text = BUF_INIT;
    buf_add_text (&text, "page not found. Available pages:\n\n");
    s_index (&text);
    http_answer (client, &(http_answer_t) {
                             .status = 404, .type = "text/plain; charset=utf-8", .body = buf_bytes (&text) });
    buf_clear (&text);
}

//  The number behind `after=`; 0 if there is none, or if it is of a node that has been restarted since.
static uint64_t
s_after (bytes_t query, uint64_t last)
{
    static const char s_name[] = "after=";
    size_t at = sizeof s_name - 1;
    uint64_t number = 0;
    if (query.size < at || memcmp (query.data, s_name, at) != 0)
        return 0;
    for (; at < query.size && query.data[at] >= '0' && query.data[at] <= '9' && number <= last; at++)
        number = number * 10 + (uint64_t) (query.data[at] - '0');
    return number <= last ? number : 0;
}

//  `newest` is larger than `last` if the answer has no room for all.
static void
s_events (const site_t *self, http_connection_t *client)
{
    uint64_t newest = event_log_last (self->events),
             after = s_after (http_request_of (client)->query, newest);
    char text[80];
    buf_t out = BUF_INIT;
    buf_add_text (&out, "{\"events\":");
    uint64_t last = event_log_json (self->events, after, &out);
    snprintf (text, sizeof text, ",\"last\":%" PRIu64 ",\"newest\":%" PRIu64 "}\n", last, newest);
    buf_add_text (&out, text);
    s_answer_json (client, &out);
}

static void
s_accept (site_t *self, http_connection_t *client, buf_t *questions)
{
    const http_request_t *request = http_request_of (client);
    size_t page = 0;
    while (page < S_PAGES && !http_path_is (request->path, s_pages[page].path))
        page++;
    s_form_t form = page < S_PAGES ? s_pages[page].form : S_FORM_INDEX;
    if (form != S_FORM_HEALTH && form != S_FORM_READY && form != S_FORM_CAUGHT_UP
        && !visitor_admit (&self->config.visitors, client))
        return;
    if (page == S_PAGES)
        s_refuse (client);
    else if (form == S_FORM_EVENTS)
        s_events (self, client);
    else if (form == S_FORM_CLUSTER && overview_is_fresh (self->overview, self->now))
        s_answer_overview (self, client);
    else {
        http_mark (client, S_MARK (page, form == S_FORM_METRICS && request->openmetrics));
        if (form >= S_FORM_OVERVIEW)
            s_answer_all (self, page);
        else if (form != S_FORM_CLUSTER || overview_deadline (self->overview) == UINT64_MAX)
            s_request (self, page, questions);
    }
}

//  Takes a sample for the history.
static void
s_look (site_t *self, buf_t *questions)
{
    for (size_t page = 0; page < S_PAGES; page++)
        if (s_pages[page].form == S_FORM_HISTORY)
            s_request (self, page, questions);
    self->look = self->now + HISTORY_STEP_MS;
}

//  Asks for events: again and again, for the router forgets who listens if it cannot reach him.
static void
s_greet (site_t *self, buf_t *questions)
{
    options_t options = { .given = OPT_events };
    value_t nothing = value_nil ();
    s_begin (questions);
    wire_request (questions, S_HELLO, OP_HELLO, bytes_of (NULL, 0), NULL, &nothing, &options);
    self->greet = self->now + S_GREET_MS;
}

uint64_t
site_turn (site_t *self, uint64_t now, buf_t *questions)
{
    uint64_t next;
    http_connection_t *client;
    self->now = now;
    while ((client = http_take (self->http)))
        s_accept (self, client, questions);
    for (size_t page = 0; page < S_PAGES; page++)
        if (self->jobs[page].missing && now >= self->jobs[page].until)
            s_finish (self, page);
    if (now >= self->look)
        s_look (self, questions);
    if (now >= self->greet)
        s_greet (self, questions);
    next = (self->look < self->greet ? self->look : self->greet) - now;
    next = sooner (next, s_collect_overview (self, questions));
    for (size_t page = 0; page < S_PAGES; page++) {
        s_job_t *job = &self->jobs[page];
        if (job->after.size) {
            s_question (job, page, S_MAPS, questions);
            buf_reset (&job->after);
        }
        if (job->missing && job->until - now < next)
            next = job->until - now;
    }
    return next;
}

//  Maps are told in parts that do not keep a storage actor for long. True if there is another part to ask
//  for.
static bool
s_has_more (s_job_t *job, bytes_t maps)
{
    uint32_t count;
    mp_reader_t rows = tree_array (maps, "rows", &count);
    bytes_t row = bytes_of (NULL, 0);
    job->maps += count;
    job->parts++;
    while (count && mp_raw (&rows, &row))
        count--;
    bytes_t last = tree_text (row, "map");
    if (!tree_number (maps, "more") || job->maps >= S_MAPS_MAX || job->parts >= S_PARTS_MAX)
        return false;
    buf_add (&job->after, last.data, last.size);
    return job->after.size > 0;
}

//  Takes [0, "EVENT", json, version, nil]. False: the next record is no event.
static bool
s_receive_event (site_t *self, mp_reader_t *reader)
{
    mp_reader_t walk = *reader;
    uint32_t count;
    uint64_t zero, version;
    bytes_t word, json, record;
    if (mp_at_end (reader) || !mp_array (&walk, &count) || count < 4 || !mp_uint (&walk, &zero)
        || !mp_bytes (&walk, &word) || !bytes_equal (word, bytes_str ("EVENT")) || !mp_bytes (&walk, &json)
        || !mp_uint (&walk, &version))
        return false;
    event_log_add (self->events, event_log_last (self->events) + 1, version, json);
    return mp_raw (reader, &record);
}

void
site_receive (site_t *self, bytes_t body)
{
    mp_reader_t reader;
    reply_t reply;
    if (!wire_open (body, &reader))
        return;
    while (s_receive_event (self, &reader))
        continue;
    while (wire_next_reply (&reader, &reply) == WIRE_RECORD) {
        if (reply.id == S_HELLO && reply.status == ZGRID_OK)
            self->greet = self->now + HISTORY_STEP_MS;
        if (reply.id >= OVERVIEW_FIRST_ID) {
            overview_receive (self->overview, &reply);
            continue;
        }
        size_t question = reply.id % S_QUESTIONS, page = reply.id / S_QUESTIONS % S_PAGES;
        s_job_t *job = &self->jobs[page];
        if (reply.id / S_QUESTIONS / S_PAGES != job->round || !(job->missing & 1u << question))
            continue;
        bytes_t tree = reply.value.kind == VALUE_TREE ? reply.value.bytes : bytes_of (NULL, 0);
        buf_add (&job->answers[question], tree.data, tree.size);
        meta_t meta;
        if (reply.status == ZGRID_TRYAGAIN && job->waiting.size == 0 && meta_decode (reply.meta, &meta)
            && meta.given & META_error)
            buf_add (&job->waiting, meta.error.data, meta.error.size);
        if (question == S_MAPS && s_pages[page].form == S_FORM_METRICS && s_has_more (job, tree))
            continue;
        job->missing &= ~(1u << question);
        if (job->missing == 0)
            s_finish (self, page);
    }
}
