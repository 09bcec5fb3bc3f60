//  resolver: see resolver.h.
//
//  Each lookup has a detached thread of its own. getaddrinfo cannot be interrupted, so a thread that had to
//  be joined would make closing a client wait for the name server. The threads use only static memory, and
//  the library is linked with -z nodelete, so they may outlive every handle and dlclose.
//  SPDX-License-Identifier: MPL-2.0
#include "resolver.h"

#include <net/if.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "clocks.h"
#include "threads.h"

#define S_NAMES_MAX 1024 // Beyond this, the least recently used name is forgotten
#define S_THREADS_MAX 32
#define S_OLD_MS 5000 // Addresses of this age are worth a short wait for newer ones
#define S_QUICK_MS 50 // A healthy name server answers within this time
#define S_SLOW_MS 500 // The wait for addresses that are older than RESOLVER_REFRESH_MS, and may be long gone

typedef struct {
    char host[ENDPOINT_HOST_MAX + 1]; // Does not change while `running`
    resolver_address_t addresses[RESOLVER_ADDRESSES_MAX];
    uint32_t count;
    int error;
    bool running;
    uint64_t started_at, used_at;
    uint64_t ended_at; // 0 until the first lookup has ended
} s_name_t;

static pthread_once_t s_once = PTHREAD_ONCE_INIT;
static pthread_mutex_t s_mutex = PTHREAD_MUTEX_INITIALIZER; // Protects the variables below
static s_name_t s_names[S_NAMES_MAX];
static size_t s_names_count, s_running;

static uint64_t
s_now (void)
{
    return clocks_ms (CLOCK_BOOTTIME) + 1;
}

//  ------------------------------------------------------------------------------------------------
//  Forks

static bool
s_has_young_lookup (void)
{
    uint64_t now = s_now ();
    for (size_t at = 0; s_running && at < s_names_count; at++)
        if (s_names[at].running && now < s_names[at].started_at + S_QUICK_MS)
            return true;
    return false;
}

//  getaddrinfo briefly holds locks of the C library, which a child would inherit locked. So a fork lets
//  quick lookups finish. A lookup that takes longer is waiting for the network, and holds no lock.
static void
s_before_fork (void)
{
    pthread_mutex_lock (&s_mutex);
    for (int left = S_QUICK_MS; left && s_has_young_lookup (); left--) {
        pthread_mutex_unlock (&s_mutex);
        poll (NULL, 0, 1);
        pthread_mutex_lock (&s_mutex);
    }
}

static void
s_after_fork (void)
{
    pthread_mutex_unlock (&s_mutex);
}

//  The child keeps the answers, but has none of the threads.
static void
s_in_child (void)
{
    for (size_t at = 0; s_running && at < s_names_count; at++)
        s_names[at].running = false;
    s_running = 0;
    pthread_mutex_unlock (&s_mutex);
}

static void
s_watch_forks (void)
{
    pthread_atfork (s_before_fork, s_after_fork, s_in_child);
}

//  ------------------------------------------------------------------------------------------------
//  Lookups

static bool
s_is_same_host (const resolver_address_t *one, const resolver_address_t *other)
{
    if (one->any.sa_family != other->any.sa_family)
        return false;
    if (one->any.sa_family == AF_INET)
        return one->ipv4.sin_addr.s_addr == other->ipv4.sin_addr.s_addr;
    return IN6_ARE_ADDR_EQUAL (&one->ipv6.sin6_addr, &other->ipv6.sin6_addr)
           && one->ipv6.sin6_scope_id == other->ipv6.sin6_scope_id;
}

static void
s_move_to_front (s_name_t *name, const resolver_address_t *address)
{
    for (uint32_t at = 1; at < name->count; at++) {
        resolver_address_t found = name->addresses[at];
        if (s_is_same_host (&found, address)) {
            memmove (&name->addresses[1], &name->addresses[0], at * sizeof found);
            name->addresses[0] = found;
            return;
        }
    }
}

static void
s_add_family (s_name_t *name, const struct addrinfo *infos, int family, uint32_t limit)
{
    for (const struct addrinfo *info = infos; info && name->count < limit; info = info->ai_next)
        if (info->ai_family == family && info->ai_addrlen <= sizeof (resolver_address_t))
            memcpy (&name->addresses[name->count++], info->ai_addr, info->ai_addrlen);
}

//  The first address keeps its place, so that a name server that rotates its answers causes no reconnects.
static void
s_store (s_name_t *name, const struct addrinfo *infos)
{
    resolver_address_t first = name->addresses[0];
    name->count = 0;
    s_add_family (name, infos, AF_INET, RESOLVER_ADDRESSES_MAX - 1); // Leaves room for an IPv6 address
    s_add_family (name, infos, AF_INET6, RESOLVER_ADDRESSES_MAX);
    s_move_to_front (name, &first);
}

static void *
s_run_lookup (void *arg)
{
    s_name_t *name = arg;
    threads_set_name ("resolver");
    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
    struct addrinfo *infos = NULL;
    int error = getaddrinfo (name->host, NULL, &hints, &infos);
    pthread_mutex_lock (&s_mutex);
    if (!error) {
        s_store (name, infos);
        freeaddrinfo (infos);
    }
    name->error = error;
    name->ended_at = s_now ();
    name->running = false;
    s_running--;
    pthread_mutex_unlock (&s_mutex);
    return NULL;
}

//  The caller holds the mutex.
static void
s_start_lookup (s_name_t *name, uint64_t now)
{
    pthread_t thread;
    name->running = true;
    name->started_at = now;
    s_running++;
    if (threads_start (&thread, s_run_lookup, name) == 0)
        pthread_detach (thread);
    else if (name->count) { // The known addresses must do until the next attempt
        name->ended_at = now;
        name->running = false;
        s_running--;
    } else { // A program at its thread limit can still connect by name
        int cancel;
        pthread_setcancelstate (PTHREAD_CANCEL_DISABLE, &cancel);
        pthread_mutex_unlock (&s_mutex);
        s_run_lookup (name);
        pthread_mutex_lock (&s_mutex);
        pthread_setcancelstate (cancel, NULL);
    }
}

static s_name_t *
s_find (const char *host)
{
    for (size_t at = 0; at < s_names_count; at++)
        if (strcmp (s_names[at].host, host) == 0)
            return &s_names[at];
    return NULL;
}

//  There are more names than threads, so some entry is always free to be replaced.
static s_name_t *
s_add (const endpoint_t *endpoint)
{
    s_name_t *name = &s_names[0];
    if (s_names_count < S_NAMES_MAX)
        name = &s_names[s_names_count++];
    else
        for (size_t at = 1; at < S_NAMES_MAX; at++)
            if (name->running || (!s_names[at].running && s_names[at].used_at < name->used_at))
                name = &s_names[at];
    memset (name, 0, sizeof *name);
    memcpy (name->host, endpoint->host, sizeof name->host);
    return name;
}

static void
s_answer_name (const endpoint_t *endpoint, uint64_t max_age_ms, resolver_answer_t *answer)
{
    pthread_once (&s_once, s_watch_forks);
    pthread_mutex_lock (&s_mutex);
    uint64_t now = s_now ();
    s_name_t *name = s_find (endpoint->host);
    if (!name)
        name = s_add (endpoint);
    name->used_at = now;
    if (name->count == 0 && max_age_ms > RESOLVER_RETRY_MS)
        max_age_ms = RESOLVER_RETRY_MS;
    bool due = !name->running && (!name->ended_at || now > name->ended_at + max_age_ms);
    bool deferred = due && s_running == S_THREADS_MAX;
    if (due && !deferred)
        s_start_lookup (name, now);
    memcpy (answer->addresses, name->addresses, sizeof answer->addresses);
    answer->count = name->count;
    answer->error = name->error;
    answer->pending = name->running || deferred;
    uint64_t wait = name->count && now > name->ended_at + RESOLVER_REFRESH_MS ? S_SLOW_MS : S_QUICK_MS;
    answer->imminent = name->running && now < name->started_at + wait
                       && (name->count == 0 || now > name->ended_at + S_OLD_MS);
    pthread_mutex_unlock (&s_mutex);
}

//  The interface in "[fe80::1%eth0]" or "[fe80::1%2]"; 0 if there is none.
static uint32_t
s_scope (const char *host)
{
    char zone[IF_NAMESIZE];
    const char *percent = strchr (host, '%');
    if (!percent)
        return 0;
    (void) snprintf (zone, sizeof zone, "%.*s", (int) strcspn (percent + 1, "]"), percent + 1);
    uint32_t index = if_nametoindex (zone);
    return index ? index : (uint32_t) strtoul (zone, NULL, 10);
}

bool
resolver_lookup (const endpoint_t *endpoint, uint64_t max_age_ms, resolver_answer_t *answer)
{
    resolver_address_t *first = &answer->addresses[0];
    memset (answer, 0, sizeof *answer);
    answer->count = endpoint->kind != ENDPOINT_INSIDE;
    if (endpoint->kind == ENDPOINT_NAME)
        s_answer_name (endpoint, max_age_ms, answer);
    else if (endpoint->kind == ENDPOINT_IPV6) {
        first->ipv6.sin6_family = AF_INET6;
        first->ipv6.sin6_scope_id = s_scope (endpoint->host);
        memcpy (&first->ipv6.sin6_addr, endpoint->address, sizeof first->ipv6.sin6_addr);
    } else {
        first->ipv4.sin_family = AF_INET;
        if (endpoint->kind == ENDPOINT_IPV4) // Otherwise it is the wildcard, which is all zero
            memcpy (&first->ipv4.sin_addr, endpoint->address + 12, sizeof first->ipv4.sin_addr);
    }
    for (uint32_t at = 0; at < answer->count; at++)
        answer->addresses[at].ipv4.sin_port = htons (endpoint->port); // At the same offset for IPv6
    return answer->count > 0;
}

bool
resolver_wait (const endpoint_t *endpoint, uint64_t timeout_ms, resolver_answer_t *answer)
{
    uint64_t began = s_now ();
    for (;;) {
        bool found = resolver_lookup (endpoint, RESOLVER_REFRESH_MS, answer);
        uint64_t waited = s_now () - began;
        if (!answer->pending || waited >= timeout_ms)
            return found;
        poll (NULL, 0, waited < S_QUICK_MS ? 1 : 10);
    }
}

void
resolver_prefer (const endpoint_t *endpoint, const resolver_address_t *address)
{
    if (endpoint->kind != ENDPOINT_NAME)
        return;
    pthread_once (&s_once, s_watch_forks);
    pthread_mutex_lock (&s_mutex);
    s_name_t *name = s_find (endpoint->host);
    if (name)
        s_move_to_front (name, address);
    pthread_mutex_unlock (&s_mutex);
}

size_t
resolver_count (void)
{
    pthread_once (&s_once, s_watch_forks);
    pthread_mutex_lock (&s_mutex);
    size_t count = s_names_count;
    pthread_mutex_unlock (&s_mutex);
    return count;
}

const char *
resolver_error (const resolver_answer_t *answer)
{
    return answer->error ? gai_strerror (answer->error) : "the name server did not answer in time";
}

bool
resolver_address_endpoint (const resolver_address_t *address, endpoint_t *endpoint)
{
    char host[INET6_ADDRSTRLEN + IF_NAMESIZE + 1];
    if (getnameinfo (&address->any, resolver_address_size (address), host, sizeof host, NULL, 0,
                     NI_NUMERICHOST)
            != 0
        || endpoint_read_host (bytes_str (host), endpoint))
        return false;
    endpoint->port = ntohs (address->ipv4.sin_port);
    return true;
}
