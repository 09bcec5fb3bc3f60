//  settings_check: the environment, and checks of settings against each other.
//  SPDX-License-Identifier: MPL-2.0
#include "settings_impl.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <zgrid_error.h>

#include "base/text/endpoint.h"
#include "base/mem.h"
#include "base/text/port_map.h"
#include "base/text/text.h"
#include "redis/node/sentinel_names.h"

#define PREFIX "ZGRID_"

extern char **environ;

//  The character after a word in a variable's name: '_' or '='. NULL: the name does not contain the word.
static const char *
s_part (const char *name, const char *word)
{
    size_t size = strlen (word);
    while (strncmp (name, word, size) != 0 || (name[size] != '=' && name[size] != '_')) {
        name += strcspn (name, "_=");
        if (*name++ == '=')
            return NULL;
    }
    return name + size;
}

//  Container platforms set variables for each service and each linked container whose name begins with
//  "zgrid": ZGRID_CACHE_SERVICE_HOST, ZGRID_CACHE_SERVICE_PORT_HTTP, ZGRID_CACHE_ENV_PATH,
//  ZGRID_CACHE_PORT=tcp://10.0.0.1:3320, ZGRID_CACHE_PORT_3320_TCP_ADDR, ZGRID_CACHE_NAME=/app/cache.
static bool
s_is_platform (const char *variable, const char *value)
{
    const char *name = variable + sizeof PREFIX - 1;
    const char *port = s_part (name, "PORT"), *named = s_part (name, "NAME");
    return s_part (name, "SERVICE_HOST") || s_part (name, "SERVICE_PORT") || s_part (name, "ENV")
           || (port && *port == '=' && strstr (value, "://"))
           || (port && *port == '_' && isdigit ((unsigned char) port[1]))
           || (named && *named == '=' && *value == '/');
}

//  Converts "ZGRID_LIMITS_KEY_MAX" into "limits.key_max". False: the name has another form.
static bool
s_variable_name (bytes_t variable, char *name, size_t room)
{
    size_t prefix = sizeof PREFIX - 1;
    if (variable.size <= prefix || variable.size - prefix >= room)
        return false;
    bool dot = false;
    for (size_t at = prefix; at < variable.size; at++) {
        char byte = (char) variable.data[at];
        name[at - prefix] = (char) (byte == '_' && !dot ? '.' : text_lower (byte));
        dot |= byte == '_';
    }
    name[variable.size - prefix] = 0;
    return dot;
}

static void
s_unknown_variable (bytes_t variable, int nearest, buf_t *why)
{
    text_quote (why, variable);
    text_printf (why, ": no such setting");
    if (nearest < 0)
        return;
    char upper[80];
    size_t size = 0;
    for (const char *at = settings_infos[nearest].full; *at && size < sizeof upper - 1; at++)
        upper[size++] = (char) (*at == '.' ? '_' : text_upper ((unsigned char) *at));
    text_printf (why, "; did you mean " PREFIX "%.*s?", (int) size, upper);
}

//  Containers' files of variables are not parsed by a shell: values may have quotes around them, and a
//  carriage return of Windows at the end. The settings file accepts both too.
static int
s_assign_variable (settings_t *self, const char *setting, bytes_t name, const char *given, buf_t *why)
{
    size_t size = strlen (given);
    size -= size && given[size - 1] == '\r';
    bool quoted = size >= 2 && (*given == '"' || *given == '\'') && given[size - 1] == *given;
    char *value = mem_alloc (size + 1);
    if (!value)
        return ZGRID_NOMEM;
    size -= 2 * quoted;
    memcpy (value, given + quoted, size);
    value[size] = 0;
    buf_t fault = BUF_INIT;
    int rc = settings_set (self, setting, value, &fault), id = settings_find (setting);
    if (rc == ZGRID_OK && id >= 0)
        rc = settings_check_address (self, (setting_t) id, &fault);
    if (rc)
        text_printf (why, "%.*s: %.*s", (int) name.size, (const char *) name.data, (int) fault.size,
                     (const char *) fault.data);
    buf_clear (&fault);
    mem_free (value);
    return rc;
}

static int
s_read_variable (settings_t *self, const char *variable, buf_t *why)
{
    const char *equals = strchr (variable, '=');
    if (!equals || !equals[1] || strncmp (variable, PREFIX, sizeof PREFIX - 1)
        || s_is_platform (variable, equals + 1))
        return ZGRID_OK;
    bytes_t own = bytes_of (variable, (size_t) (equals - variable));
    char name[80] = "";
    bool formed = s_variable_name (own, name, sizeof name);
    if (!formed || (settings_find (name) < 0 && !settings_is_removed (name))) {
        //  Without a second '_' it may belong to another program, unless it is close to a setting's name
        int nearest = *name ? settings_nearest (bytes_str (name)) : -1;
        if (!formed && nearest < 0)
            return ZGRID_OK;
        s_unknown_variable (own, nearest, why);
        return ZGRID_MALFORMED;
    }
    return s_assign_variable (self, name, own, equals + 1, why);
}

int
settings_environment (settings_t *self, buf_t *why)
{
    assert (self);
    settings_t *copy = settings_clone (self);
    if (!copy)
        return ZGRID_NOMEM;
    int result = ZGRID_OK;
    for (char **at = environ; at && *at && result != ZGRID_NOMEM; at++) {
        buf_t line = BUF_INIT;
        int rc = s_read_variable (copy, *at, &line);
        if (rc) {
            text_printf (why, "%s%.*s", result ? "\n" : "", (int) line.size, (const char *) line.data);
            result = rc;
        }
        buf_clear (&line);
    }
    if (result)
        settings_destroy (&copy);
    else
        settings_take (self, &copy);
    return result;
}

//  Checks a setting's value, or a part of it. Returns the error, or NULL.
static int
s_report (setting_t id, bytes_t value, const char *fault, buf_t *why)
{
    if (!fault)
        return ZGRID_OK;
    text_printf (why, "%s%s: ", why && why->size ? "\n" : "", settings_infos[id].full);
    text_quote (why, value);
    text_printf (why, " %s", fault);
    return ZGRID_MALFORMED;
}

//  Connections between members, and of Redis clients, use TCP.
static int
s_check_endpoint (const settings_t *self, setting_t id, bool tcp, buf_t *why)
{
    endpoint_t endpoint;
    bytes_t value = bytes_str (settings_text (self, id));
    if ((value.size == 0 && id != SETTING_node_client)
        || (id == SETTING_node_client && bytes_equal (value, bytes_str ("none"))))
        return ZGRID_OK;
    const char *fault = (tcp ? endpoint_read_tcp : endpoint_read) (value, &endpoint);
    if (!fault && id == SETTING_pubsub_endpoint && strncmp ((const char *) value.data, "inproc:", 7) == 0)
        fault = "is an inproc endpoint; use zgrid_node_topic for in-process subscribers";
    return s_report (id, value, fault, why);
}

//  It becomes a part of every advertised endpoint.
static int
s_check_advertise (const settings_t *self, buf_t *why)
{
    endpoint_t host;
    bytes_t value = bytes_str (settings_text (self, SETTING_node_advertise));
    const char *fault = value.size ? endpoint_read_host (value, &host) : NULL;
    if (value.size && !fault && endpoint_is_wildcard (&host))
        fault = "is a wildcard address; use the address that clients and other members should connect to";
    int status = s_report (SETTING_node_advertise, value, fault, why);
    if (fault && endpoint_port ((const char *) value.data))
        text_printf (why, ", and set node.advertise_ports for mapped ports");
    return status;
}

static int
s_check_ports (const settings_t *self, buf_t *why)
{
    const char *map = settings_text (self, SETTING_node_advertise_ports);
    return s_report (SETTING_node_advertise_ports, bytes_str (map), port_map_check (map), why);
}

static int
s_check_seeds (const settings_t *self, buf_t *why)
{
    int result = ZGRID_OK;
    const char *at = settings_text (self, SETTING_cluster_seeds);
    for (unsigned count = 1; *at; count++) {
        size_t size = strcspn (at, ",");
        endpoint_t seed;
        const char *fault = size ? endpoint_read_remote (bytes_of (at, size), &seed)
                                 : "is not a valid endpoint";
        if (!fault && count > SETTINGS_SEEDS_MAX)
            fault = "exceeds the limit of 64 seeds";
        if (s_report (SETTING_cluster_seeds, bytes_of (at, size), fault, why))
            result = ZGRID_MALFORMED;
        at += size + (at[size] == ',');
    }
    return result;
}

//  All settings with a bound endpoint, and whether it must be TCP.
static const struct {
    setting_t id;
    bool tcp;
} s_endpoints[] = { { SETTING_node_client, false },          { SETTING_storage_endpoint, false },
                    { SETTING_pubsub_endpoint, false },      { SETTING_node_peer, true },
                    { SETTING_node_storage_peer, true },     { SETTING_node_forward_peer, true },
                    { SETTING_cluster_move_endpoint, true }, { SETTING_pubsub_mesh_endpoint, true },
                    { SETTING_gateway_endpoint, true },      { SETTING_http_endpoint, true } };
#define S_ENDPOINTS (sizeof s_endpoints / sizeof s_endpoints[0])

int
settings_check_address (const settings_t *self, setting_t id, buf_t *why)
{
    for (size_t at = 0; at < S_ENDPOINTS; at++)
        if (s_endpoints[at].id == id)
            return s_check_endpoint (self, id, s_endpoints[at].tcp, why);
    return id == SETTING_node_advertise         ? s_check_advertise (self, why)
           : id == SETTING_node_advertise_ports ? s_check_ports (self, why)
           : id == SETTING_cluster_seeds        ? s_check_seeds (self, why)
                                                : ZGRID_OK;
}

static int
s_check_addresses (const settings_t *self, buf_t *why)
{
    int result = ZGRID_OK;
    for (size_t at = 0; at < S_ENDPOINTS; at++)
        if (settings_check_address (self, s_endpoints[at].id, why))
            result = ZGRID_MALFORMED;
    if (s_check_advertise (self, why) || s_check_ports (self, why) || s_check_seeds (self, why))
        result = ZGRID_MALFORMED;
    return result;
}

//  Settings that need node.peer, and combinations that are impossible.
static int
s_check_cluster (const settings_t *self, buf_t *why)
{
    static const setting_t needs_peer[] = { SETTING_cluster_seeds,     SETTING_cluster_expect,
                                            SETTING_node_witness,      SETTING_node_storage_peer,
                                            SETTING_node_forward_peer, SETTING_cluster_move_endpoint,
                                            SETTING_discover_interface };
    int result = ZGRID_OK;
    for (size_t at = 0; at < sizeof needs_peer / sizeof needs_peer[0]; at++) {
        setting_t id = needs_peer[at];
        setting_type_t type = settings_infos[id].type;
        bool given = type == SETTING_TYPE_TEXT ? *settings_text (self, id) != 0 : self->numbers[id] != 0;
        if (given && !*settings_text (self, SETTING_node_peer)) {
            text_printf (why, "%s%s: requires node.peer, the address where other members connect",
                         why && why->size ? "\n" : "", settings_infos[id].full);
            result = ZGRID_MALFORMED;
        }
    }
    if (settings_uint (self, SETTING_cluster_voters) % 2 == 0) {
        text_printf (why, "%scluster.voters: must be 1, 3 or 5; an even number adds no fault tolerance",
                     why && why->size ? "\n" : "");
        result = ZGRID_MALFORMED;
    }
    if (strcmp (settings_text (self, SETTING_gateway_redirect), "endpoint") == 0
        && !*settings_text (self, SETTING_gateway_endpoint)) {
        text_printf (why, "%sgateway.redirect: the value endpoint requires gateway.endpoint",
                     why && why->size ? "\n" : "");
        result = ZGRID_MALFORMED;
    }
    if (!sentinel_name_is_valid (bytes_str (settings_text (self, SETTING_gateway_sentinel_names)))) {
        text_printf (why,
                     "%sgateway.sentinel_names: expected a name of 1 to %d ASCII characters, without spaces",
                     why && why->size ? "\n" : "", SENTINEL_NAME_MAX);
        result = ZGRID_MALFORMED;
    }
    if (settings_check_sentinel (self, why) != ZGRID_OK)
        result = ZGRID_MALFORMED;
    if (settings_bool (self, SETTING_cluster_bootstrap) && settings_uint (self, SETTING_cluster_expect)) {
        text_printf (why, "%scluster.expect: cannot be combined with cluster.bootstrap",
                     why && why->size ? "\n" : "");
        result = ZGRID_MALFORMED;
    }
    return result;
}

//  A cluster moves the replicas of such a member away, but a standalone node would evict all that it has
//  stored.
static int
s_check_memory_unit (const settings_t *self, buf_t *why)
{
    static constexpr uint64_t least = 64 << 10;
    uint64_t limit = settings_uint (self, SETTING_memory_limit);
    bool evicts_stored = !*settings_text (self, SETTING_node_peer)
                         && *settings_text (self, SETTING_storage_path)
                         && strcmp (settings_text (self, SETTING_memory_policy), "none") != 0;
    if (!evicts_stored || limit == 0 || limit >= least)
        return ZGRID_OK;
    text_printf (why, "%smemory.limit: %" PRIu64 " bytes would evict every entry; add a suffix such as MiB",
                 why && why->size ? "\n" : "", limit);
    return ZGRID_MALFORMED;
}

int
settings_check (const settings_t *self, buf_t *why)
{
    assert (self);
    uint64_t frame = settings_uint (self, SETTING_limits_frame_max);
    uint64_t value = settings_uint (self, SETTING_limits_value_max);
    int result = ZGRID_OK;
    if (frame < value + SETTINGS_FRAME_MARGIN) {
        text_printf (why,
                     "limits.frame_max: %" PRIu64 " bytes is too small for a limits.value_max of %" PRIu64
                     "; set it to at least %" PRIu64 " (1 MiB more), or leave it unset",
                     frame, value, value + SETTINGS_FRAME_MARGIN);
        result = ZGRID_MALFORMED;
    }
    if (s_check_addresses (self, why))
        result = ZGRID_MALFORMED;
    if (s_check_cluster (self, why))
        result = ZGRID_MALFORMED;
    if (s_check_memory_unit (self, why))
        result = ZGRID_MALFORMED;
    if (settings_check_removed (self, why))
        result = ZGRID_MALFORMED;
    if (settings_check_maps (self, why))
        result = ZGRID_MALFORMED;
    return result;
}
