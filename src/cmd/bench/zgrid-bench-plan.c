//  plan: parses the command line of the benchmark.
//  SPDX-License-Identifier: MPL-2.0
#include "zgrid-bench-plan.h"

#include <getopt.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zgrid.h>

#include "base/json.h"
#include "base/quantity.h"
#include "base/url.h"
#include "cmd/zgrid/zgrid-server.h"

#define EXIT_USAGE 2
#define TIMEOUT_MS 5000

static const char *const s_operation_names[OPERATION_LIMIT] = {
#define OPERATION(name) #name,
    OPERATIONS (OPERATION)
#undef OPERATION
};

static const char *const s_form_names[] = { "auto", "blocking", "future", "pipeline" };
static const char *const s_distribution_names[] = { "uniform", "zipf", "sequential" };

//  Numbers of options without a letter of their own
enum {
    OPTION_FIRST = 256,
    EMBEDDED,
    SET,
    MAP,
    MIX,
    DISTRIBUTION,
    THETA,
    KEYS,
    KEY_SIZE,
    VALUE_SIZE,
    MGET_KEYS,
    TTL,
    LOAD,
    CONNECTIONS,
    THREADS,
    WINDOW,
    BATCH,
    FORM,
    RATE,
    SECONDS,
    REQUESTS,
    TIMEOUT,
    SEED,
    INDIRECT,
    JSON
};

static const struct option s_options[] = {
    { "server", required_argument, NULL, 's' },
    { "embedded", no_argument, NULL, EMBEDDED },
    { "set", required_argument, NULL, SET },
    { "map", required_argument, NULL, MAP },
    { "mix", required_argument, NULL, MIX },
    { "distribution", required_argument, NULL, DISTRIBUTION },
    { "theta", required_argument, NULL, THETA },
    { "keys", required_argument, NULL, KEYS },
    { "key-size", required_argument, NULL, KEY_SIZE },
    { "value-size", required_argument, NULL, VALUE_SIZE },
    { "mget-keys", required_argument, NULL, MGET_KEYS },
    { "ttl", required_argument, NULL, TTL },
    { "connections", required_argument, NULL, CONNECTIONS },
    { "threads", required_argument, NULL, THREADS },
    { "window", required_argument, NULL, WINDOW },
    { "batch", required_argument, NULL, BATCH },
    { "form", required_argument, NULL, FORM },
    { "rate", required_argument, NULL, RATE },
    { "seconds", required_argument, NULL, SECONDS },
    { "requests", required_argument, NULL, REQUESTS },
    { "load", no_argument, NULL, LOAD },
    { "indirect", no_argument, NULL, INDIRECT },
    { "timeout", required_argument, NULL, TIMEOUT },
    { "seed", required_argument, NULL, SEED },
    { "json", no_argument, NULL, JSON },
    { "help", no_argument, NULL, 'h' },
    { "version", no_argument, NULL, 'V' },
    { NULL, 0, NULL, 0 },
};

static const char s_help[] =
    "usage: zgrid-bench [-s ENDPOINT | --embedded] [options]\n\n"
    "Measure the throughput and latency of a zgrid server or an embedded node.\n\n"
    "  -s, --server ENDPOINT   Server to test (default: ZGRID_SERVER, or tcp://127.0.0.1:3320)\n"
    "      --embedded          Test a node inside this process instead of a server\n"
    "      --set NAME=VALUE    Configure the embedded node; can be repeated\n"
    "      --map NAME          Map to use (default: bench)\n"
    "      --load              Store every key once before measuring\n\n"
    "      --mix LIST          Operations and their weights (default: get=90,put=10);\n"
    "                          choose from get, put, incr, del and mget\n"
    "      --keys N            Number of distinct keys (default: 100,000)\n"
    "      --key-size BYTES    Key size (default: 16)\n"
    "      --value-size BYTES  Value size (default: 100)\n"
    "      --distribution D    uniform (default), zipf or sequential\n"
    "      --theta X           Zipf exponent (default: 0.99)\n"
    "      --mget-keys N       Keys per mget (default: 16)\n"
    "      --ttl TIME          TTL of stored entries (default: none)\n\n"
    "      --connections N     Number of clients (default: 1)\n"
    "      --threads N         Number of client threads (default: 1)\n"
    "      --window N          Operations in flight per client (default: 1)\n"
    "      --batch N           Requests per message (default: 1)\n"
    "      --form F            API to use: auto (default), blocking, future or pipeline\n"
    "      --rate N            Total operations per second (default: unlimited); latency is\n"
    "                          measured from the time each operation was due\n"
    "      --seconds TIME      Duration (default: 5)\n"
    "      --requests N        Total number of operations; use 0 with --load to load only\n"
    "      --indirect          Let the server forward requests instead of routing them directly\n"
    "      --timeout TIME      Timeout per operation (default: 5s)\n"
    "      --seed N            Random seed (default: 1)\n\n"
    "      --json              Print the results as one JSON object\n"
    "  -h, --help              Show this help\n"
    "  -V, --version           Show the version\n\n"
    "Numbers accept units, such as 10M keys, 16K bytes or 30s. A time without a unit is in milliseconds,\n"
    "except for --seconds.\n"
    "Exit status: 0 success, 1 out of resources, 2 usage error, 3 unreachable, 6 some operations failed.\n";

const char *
plan_operation_name (operation_t operation)
{
    return s_operation_names[operation];
}

const char *
plan_form_name (form_t form)
{
    return s_form_names[form];
}

static bool s_json; // --json was given, even after an invalid option

void
plan_complain (const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start (arguments, format);
    vsnprintf (text, sizeof text, format, arguments);
    va_end (arguments);
    url_hide_secrets (text);
    buf_t line = BUF_INIT;
    if (s_json) {
        buf_add_text (&line, "{\"error\":");
        json_text (&line, bytes_str (text));
        buf_add_text (&line, "}\n");
    }
    if (s_json && !line.failed)
        fwrite (line.data, 1, line.size, stderr);
    else
        fprintf (stderr, "zgrid-bench: %s\n", text);
    buf_clear (&line);
}

//  ----------------------------------------------------------------------------------------------
//  Parsing values. Each function prints the error and returns false.

static bool
s_quantity (const char *name, const char *text, quantity_kind_t kind, uint64_t min, uint64_t max,
            uint64_t *number)
{
    static const char *const what[] = { "an integer", "a size in bytes", "a time in milliseconds" };
    uint64_t read = 0;
    if (quantity_read (bytes_str (text), kind, &read) != QUANTITY_OK || read < min || read > max) {
        plan_complain ("--%s: invalid value %s; expected %s from %llu to %llu (units: %s)", name, text,
                       what[kind], (unsigned long long) min, (unsigned long long) max, quantity_units (kind));
        return false;
    }
    *number = read;
    return true;
}

static bool
s_number (const char *name, const char *text, uint64_t min, uint64_t max, uint64_t *number)
{
    return s_quantity (name, text, QUANTITY_COUNT, min, max, number);
}

static bool
s_decimal (const char *name, const char *text, double min, double max, double *number)
{
    char *end = NULL;
    double read = strtod (text, &end);
    if (end == text || *end || !isfinite (read) || read < min || read > max) {
        plan_complain ("--%s: invalid value %s; expected a number from %g to %g", name, text, min, max);
        return false;
    }
    *number = read;
    return true;
}

//  A number without unit is in seconds.
static bool
s_seconds (const char *text, double *seconds)
{
    uint64_t ms = 0;
    size_t digits = strspn (text, "0123456789. ");
    if (text[digits] && quantity_read (bytes_str (text), QUANTITY_MS, &ms) == QUANTITY_OK && ms
        && ms <= 1000000000) {
        *seconds = (double) ms / 1000;
        return true;
    }
    if (!text[digits])
        return s_decimal ("seconds", text, 0.001, 1e6, seconds);
    plan_complain (
        "--seconds: invalid value %s; expected a time from 1ms to 1000000s, such as 5, 0.5, 30s or 5m", text);
    return false;
}

//  Operations per second; may be below one.
static bool
s_rate (const char *text, double *rate)
{
    uint64_t whole = 0;
    if (quantity_read (bytes_str (text), QUANTITY_COUNT, &whole) != QUANTITY_OK || !whole
        || whole > 1000000000)
        return s_decimal ("rate", text, 0.001, 1e9, rate);
    *rate = (double) whole;
    return true;
}

//  The position of a word in a list, or -1.
static int
s_word (const char *name, const char *text, size_t size, const char *const *words, size_t count)
{
    for (size_t at = 0; at < count; at++) {
        if (strlen (words[at]) == size && memcmp (words[at], text, size) == 0)
            return (int) at;
    }
    char list[256] = "";
    for (size_t at = 0; at < count; at++)
        snprintf (list + strlen (list), sizeof list - strlen (list), "%s%s", at ? ", " : "", words[at]);
    plan_complain ("--%s: invalid value %.*s; expected one of %s", name, (int) size, text, list);
    return -1;
}

static bool
s_mix (bench_plan_t *self, const char *text)
{
    memset (self->mix, 0, sizeof self->mix);
    self->mix_total = 0;
    while (true) {
        size_t size = strcspn (text, ",");
        size_t name = strcspn (text, ",=");
        int operation = s_word ("mix", text, name, s_operation_names, OPERATION_LIMIT);
        if (operation < 0)
            return false;
        uint64_t weight = 1;
        if (name < size) {
            char digits[16];
            snprintf (digits, sizeof digits, "%.*s", (int) (size - name - 1), text + name + 1);
            if (!s_number ("mix", digits, 0, 1000000, &weight))
                return false;
        }
        self->mix[operation] += (unsigned) weight;
        self->mix_total += (unsigned) weight;
        if (text[size] == 0)
            break;
        text += size + 1;
    }
    if (self->mix_total == 0)
        plan_complain ("--mix: all weights are 0");
    return self->mix_total > 0;
}

static bool
s_choice (const char *name, const char *text, const char *const *words, size_t count, int *choice)
{
    *choice = s_word (name, text, strlen (text), words, count);
    return *choice >= 0;
}

//  ----------------------------------------------------------------------------------------------

//  Options that describe the data.
static bool
s_parse_data (bench_plan_t *self, int option, const char *text, bool *known)
{
    int choice = 0;
    *known = true;
    switch (option) {
        case MAP:
            self->map = text;
            return true;
        case MIX:
            return s_mix (self, text);
        case DISTRIBUTION:
            if (!s_choice ("distribution", text, s_distribution_names, 3, &choice))
                return false;
            self->distribution = (keys_form_t) choice;
            return true;
        case THETA:
            return s_decimal ("theta", text, 0.01, 10, &self->theta);
        case KEYS:
            return s_number ("keys", text, 1, 1000000000000, &self->keys);
        case KEY_SIZE:
            return s_quantity ("key-size", text, QUANTITY_BYTES, 2, 65536, &self->key_size);
        case VALUE_SIZE:
            return s_quantity ("value-size", text, QUANTITY_BYTES, 0, 1u << 30, &self->value_size);
        case MGET_KEYS:
            return s_number ("mget-keys", text, 1, 10000, &self->mget_keys);
        case TTL:
            return s_quantity ("ttl", text, QUANTITY_MS, 1, UINT32_MAX * 1000ull, &self->ttl_ms);
        case LOAD:
            return self->load = true;
        default:
            *known = false;
            return true;
    }
}

//  Options that describe the load.
static bool
s_parse_load (bench_plan_t *self, int option, const char *text, bool *known)
{
    int choice = 0;
    *known = true;
    switch (option) {
        case CONNECTIONS:
            return s_number ("connections", text, 1, 10000, &self->connections);
        case THREADS:
            return s_number ("threads", text, 1, 1000, &self->threads);
        case WINDOW:
            return s_number ("window", text, 1, 1000000, &self->window);
        case BATCH:
            return s_number ("batch", text, 1, 65536, &self->batch);
        case FORM:
            if (!s_choice ("form", text, s_form_names, 4, &choice))
                return false;
            self->form = (form_t) choice;
            return true;
        case RATE:
            return s_rate (text, &self->rate);
        case SECONDS:
            return s_seconds (text, &self->seconds);
        case REQUESTS:
            self->requests_given = true;
            return s_number ("requests", text, 0, UINT64_MAX / 2, &self->requests);
        case TIMEOUT:
            return s_quantity ("timeout", text, QUANTITY_MS, 1, 86400000, &self->timeout_ms);
        case SEED:
            return s_number ("seed", text, 0, UINT64_MAX, &self->seed);
        default:
            *known = false;
            return true;
    }
}

//  Everything else.
static bool
s_parse_other (bench_plan_t *self, int option, const char *text)
{
    bool known;
    if (!s_parse_data (self, option, text, &known) || (!known && !s_parse_load (self, option, text, &known)))
        return false;
    if (known)
        return true;
    if (option == 's')
        self->server = text;
    else if (option == EMBEDDED)
        self->embedded = true;
    else if (option == INDIRECT)
        self->indirect = true;
    else if (option == JSON)
        self->json = true;
    else if (option == SET && self->setting_count < SETTINGS_MAX && strchr (text, '='))
        self->settings[self->setting_count++] = text;
    else if (option == SET) {
        plan_complain ("--set: cannot use %s; expected NAME=VALUE, or --set was given too many times", text);
        return false;
    } else
        return false; // plan_parse reports the error
    return true;
}

//  Checks the options against each other.
static bool
s_settle (bench_plan_t *self)
{
    const char *wrong = NULL;
    size_t key_min = keys_digits (self->keys) + 1;
    if (self->server && self->embedded)
        wrong = "--server and --embedded cannot be used together";
    else if (self->setting_count && !self->embedded)
        wrong = "--set requires --embedded";
    else if (self->threads > self->connections)
        wrong = "--connections must be at least --threads, because each thread needs a connection";
    else if (self->rate > 0 && (self->form == FORM_BLOCKING || self->form == FORM_PIPELINE))
        wrong = "--rate requires --form future";
    else if (self->form == FORM_BLOCKING && (self->window > 1 || self->connections > self->threads))
        wrong = "--form blocking requires one connection per thread and --window 1";
    else if (self->requests_given && self->requests == 0 && !self->load)
        wrong = "--requests 0 requires --load";
    if (wrong)
        plan_complain ("%s", wrong);
    else if (self->key_size < key_min) {
        plan_complain ("--key-size is too small: this number of keys needs %zu bytes", key_min);
        return false;
    }
    const char *invalid;
    self->server = server_of (self->server, &invalid);
    if (invalid) {
        plan_complain ("%s", invalid);
        return false;
    }
    if (!self->timeout_ms)
        self->timeout_ms = server_timeout_ms () ? server_timeout_ms () : TIMEOUT_MS;
    bool each_alone = self->connections == self->threads && self->rate == 0;
    if (self->form == FORM_CHOOSE && each_alone && self->window == 1)
        self->form = FORM_BLOCKING;
    else if (self->form == FORM_CHOOSE)
        self->form = each_alone && self->batch > 1 ? FORM_PIPELINE : FORM_FUTURE;
    return !wrong;
}

int
plan_parse (bench_plan_t *self, int argc, char **argv)
{
    *self = (bench_plan_t) { .map = "bench",
                             .theta = 0.99,
                             .keys = 100000,
                             .key_size = 16,
                             .value_size = 100,
                             .mget_keys = 16,
                             .connections = 1,
                             .threads = 1,
                             .window = 1,
                             .batch = 1,
                             .seconds = 5,
                             .seed = 1 };
    s_mix (self, "get=90,put=10");
    for (int at = 1; at < argc; at++)
        s_json |= strcmp (argv[at], "--json") == 0;
    opterr = 0; // getopt's messages would not be JSON
    int option;
    while ((option = getopt_long (argc, argv, ":s:hV", s_options, NULL)) != -1) {
        if (option == 'h') {
            fputs (s_help, stdout);
            return 0;
        }
        if (option == 'V') {
            puts ("zgrid-bench " ZGRID_VERSION);
            return 0;
        }
        if (option == ':')
            plan_complain ("%s requires a value; see --help", argv[optind - 1]);
        if (option == '?')
            plan_complain ("unknown option %s; see --help", argv[optind - 1]);
        if (option == '?' || option == ':' || !s_parse_other (self, option, optarg))
            return EXIT_USAGE;
    }
    if (optind < argc) {
        plan_complain ("unexpected argument %s; see --help", argv[optind]);
        return EXIT_USAGE;
    }
    return s_settle (self) ? -1 : EXIT_USAGE;
}
