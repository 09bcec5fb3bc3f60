//  plan: parses the command line of the benchmark.
//  SPDX-License-Identifier: MPL-2.0
#include "plan.h"

#include <getopt.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zgrid.h>

#include "base/text/json.h"
#include "base/text/quantity.h"
#include "base/text/url.h"
#include "cmd/zgrid/command_line/server.h"

#define EXIT_USAGE 2
#define TIMEOUT_MS 5000

static const char *const s_operation_names[OPERATION_LIMIT] = {
#define OPERATION(name) #name,
    OPERATIONS (OPERATION)
#undef OPERATION
};

static const char *const s_form_names[] = { "auto", "blocking", "future", "pipeline" };
static const char *const s_distribution_names[] = { "uniform", "zipf", "sequential" };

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
        (void) fwrite (line.data, 1, line.size, stderr);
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
s_seconds (bench_plan_t *self, const char *text)
{
    uint64_t ms = 0;
    size_t digits = strspn (text, "0123456789. ");
    if (text[digits] && quantity_read (bytes_str (text), QUANTITY_MS, &ms) == QUANTITY_OK && ms
        && ms <= 1000000000) {
        self->seconds = (double) ms / 1000;
        return true;
    }
    if (!text[digits])
        return s_decimal ("seconds", text, 0.001, 1e6, &self->seconds);
    plan_complain (
        "--seconds: invalid value %s; expected a time from 1ms to 1000000s, such as 5, 0.5, 30s or 5m", text);
    return false;
}

//  Operations per second; may be below one.
static bool
s_rate (bench_plan_t *self, const char *text)
{
    uint64_t whole = 0;
    if (quantity_read (bytes_str (text), QUANTITY_COUNT, &whole) != QUANTITY_OK || !whole
        || whole > 1000000000)
        return s_decimal ("rate", text, 0.001, 1e9, &self->rate);
    self->rate = (double) whole;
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
            if (!s_quantity ("mix", digits, QUANTITY_COUNT, 0, 1000000, &weight))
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
s_distribution (bench_plan_t *self, const char *text)
{
    int index = s_word ("distribution", text, strlen (text), s_distribution_names, 3);
    self->distribution = (keys_form_t) index;
    return index >= 0;
}

static bool
s_form (bench_plan_t *self, const char *text)
{
    int index = s_word ("form", text, strlen (text), s_form_names, 4);
    self->form = (form_t) index;
    return index >= 0;
}

static bool
s_theta (bench_plan_t *self, const char *text)
{
    return s_decimal ("theta", text, 0.01, 10, &self->theta);
}

static bool
s_setting (bench_plan_t *self, const char *text)
{
    if (self->setting_count == SETTINGS_MAX || !strchr (text, '=')) {
        plan_complain ("--set: cannot use %s; expected NAME=VALUE, or --set was given too many times", text);
        return false;
    }
    self->settings[self->setting_count++] = text;
    return true;
}

//  ----------------------------------------------------------------------------------------------

typedef struct {
    const char *name;
    bool *given;
    const char **text;
    bool (*parse) (bench_plan_t *self, const char *text);
    uint64_t *number, min, max;
    quantity_kind_t kind;
} s_option_t;

static bool
s_store (bench_plan_t *self, const s_option_t *option, const char *text)
{
    if (option->given)
        *option->given = true;
    if (option->text)
        *option->text = text;
    if (option->number)
        return s_quantity (option->name, text, option->kind, option->min, option->max, option->number);
    return !option->parse || option->parse (self, text);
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
    const char *invalid = self->embedded || self->server ? nullptr : server_check_environment (false);
    if (!invalid)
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

static int
s_parse (bench_plan_t *self, int argc, char **argv)
{
    const s_option_t options[] = {
        { "server", .text = &self->server },
        { "map", .text = &self->map },
        { "embedded", .given = &self->embedded },
        { "load", .given = &self->load },
        { "indirect", .given = &self->indirect },
        { "json", .given = &self->json },
        { "set", .parse = s_setting },
        { "mix", .parse = s_mix },
        { "distribution", .parse = s_distribution },
        { "theta", .parse = s_theta },
        { "form", .parse = s_form },
        { "rate", .parse = s_rate },
        { "seconds", .parse = s_seconds },
        { "keys", .number = &self->keys, 1, 1000000000000, QUANTITY_COUNT },
        { "key-size", .number = &self->key_size, 2, 65536, QUANTITY_BYTES },
        { "value-size", .number = &self->value_size, 0, 1u << 30, QUANTITY_BYTES },
        { "mget-keys", .number = &self->mget_keys, 1, 10000, QUANTITY_COUNT },
        { "ttl", .number = &self->ttl_ms, 1, UINT32_MAX * 1000ull, QUANTITY_MS },
        { "connections", .number = &self->connections, 1, 10000, QUANTITY_COUNT },
        { "threads", .number = &self->threads, 1, 1000, QUANTITY_COUNT },
        { "window", .number = &self->window, 1, 1000000, QUANTITY_COUNT },
        { "batch", .number = &self->batch, 1, 65536, QUANTITY_COUNT },
        { "requests", .given = &self->requests_given, .number = &self->requests, 0, UINT64_MAX / 2,
          QUANTITY_COUNT },
        { "timeout", .number = &self->timeout_ms, 1, 86400000, QUANTITY_MS },
        { "seed", .number = &self->seed, 0, UINT64_MAX, QUANTITY_COUNT },
    };
    enum { COUNT = sizeof options / sizeof *options, FIRST_CODE = 256 };
    struct option known[COUNT + 3] = { { "help", no_argument, NULL, 'h' },
                                       { "version", no_argument, NULL, 'V' } };
    for (int at = 0; at < COUNT; at++) {
        int argument = options[at].given && !options[at].number ? no_argument : required_argument;
        known[at + 2] = (struct option) { options[at].name, argument, NULL, FIRST_CODE + at };
    }
    for (int at = 1; at < argc; at++)
        s_json |= strcmp (argv[at], "--json") == 0;
    opterr = 0; // getopt's messages would not be JSON
    int option;
    while ((option = getopt_long (argc, argv, ":s:hV", known, NULL)) != -1) {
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
        if (option == '?' || option == ':'
            || !s_store (self, &options[option == 's' ? 0 : option - FIRST_CODE], optarg))
            return EXIT_USAGE;
    }
    if (optind < argc) {
        plan_complain ("unexpected argument %s; see --help", argv[optind]);
        return EXIT_USAGE;
    }
    return s_settle (self) ? -1 : EXIT_USAGE;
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
    return s_parse (self, argc, argv);
}
