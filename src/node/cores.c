//  cores: see cores.h, sched_getaffinity(2), cgroups(7) and the kernel's admin-guide/cgroup-v2.rst.
//
//  A control group's quota also limits all groups below it, so the smallest one on the path up to the mount
//  point counts. In a container that is the container's own group.
//  SPDX-License-Identifier: MPL-2.0
#include "cores.h"

#include <limits.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define S_CORES_MAX (1u << 20)
#define S_MEMORY_MAX (1LL << 60) // Version 1 shows a missing limit as almost 2^63

//  Where a limit is read: in version 2, or from one controller of version 1.
typedef struct {
    bool unified;
    const char *controller;
    const char *root;
    char mounted_at[PATH_MAX];   // Empty: not mounted
    char mounted_from[PATH_MAX]; // The group at the mount point
    char group[PATH_MAX];
} s_place_t;

static FILE *
s_open (const char *root, const char *path, const char *name)
{
    char file[3 * PATH_MAX];
    snprintf (file, sizeof file, "%s%s%s", root, path, name);
    return fopen (file, "re");
}

//  True if a comma-separated list contains the word.
static bool
s_lists (const char *list, const char *word)
{
    size_t size = strlen (word);
    for (const char *at = list; at; at = strchr (at, ','), at = at ? at + 1 : NULL)
        if (strncmp (at, word, size) == 0 && strchr (",\n ", at[size]))
            return true;
    return false;
}

//  mountinfo escapes a space as \040, and other bytes likewise.
static void
s_unescape (char *text)
{
    char *to = text;
    for (const char *from = text; *from; to++)
        if (from[0] == '\\' && strspn (from + 1, "01234567") >= 3) {
            *to = (char) ((from[1] - '0') * 64 + (from[2] - '0') * 8 + (from[3] - '0'));
            from += 4;
        } else
            *to = *from++;
    *to = 0;
}

//  Parses a mount point: "id parent device root point options [tags] - type source options"
static void
s_find_mount (s_place_t *place)
{
    FILE *file = s_open (place->root, "/proc/self/mountinfo", "");
    char *line = NULL;
    size_t room = 0;
    while (file && !place->mounted_at[0] && getline (&line, &room, file) > 0) {
        char from[PATH_MAX], at[PATH_MAX], type[64], options[1024];
        const char *rest = strstr (line, " - ");
        if (!rest || sscanf (line, "%*s %*s %*s %4095s %4095s", from, at) != 2
            || sscanf (rest + 3, "%63s %*s %1023s", type, options) != 2)
            continue;
        if (strcmp (type, place->unified ? "cgroup2" : "cgroup") != 0
            || (!place->unified && !s_lists (options, place->controller)))
            continue;
        s_unescape (from);
        s_unescape (at);
        strcpy (place->mounted_from, strcmp (from, "/") == 0 ? "" : from);
        strcpy (place->mounted_at, at);
    }
    free (line);
    if (file)
        fclose (file);
}

//  Parses the process's group: "number:controllers:path", "0::path" in version 2
static bool
s_find_group (s_place_t *place)
{
    FILE *file = s_open (place->root, "/proc/self/cgroup", "");
    char *line = NULL;
    size_t room = 0;
    bool found = false;
    while (file && !found && getline (&line, &room, file) > 0) {
        char *controllers = strchr (line, ':'), *path = controllers ? strchr (controllers + 1, ':') : NULL;
        if (!path)
            continue;
        *path++ = 0;
        path[strcspn (path, "\n")] = 0;
        found = place->unified ? strncmp (line, "0:", 2) == 0 && !controllers[1]
                               : s_lists (controllers + 1, place->controller);
        if (found)
            snprintf (place->group, sizeof place->group, "%s", path);
    }
    free (line);
    if (file)
        fclose (file);
    return found;
}

static bool
s_number (const s_place_t *place, const char *folder, const char *name, long long *number)
{
    FILE *file = s_open (place->root, folder, name);
    bool read = file && fscanf (file, "%lld", number) == 1; // Fails for "max"
    if (file)
        fclose (file);
    return read;
}

//  The quota of one group.
static uint64_t
s_quota_of (const s_place_t *place, const char *folder)
{
    long long quota = 0, period = 0;
    if (place->unified) {
        FILE *file = s_open (place->root, folder, "/cpu.max");
        if (file && fscanf (file, "%lld %lld", &quota, &period) != 2)
            quota = 0;
        if (file)
            fclose (file);
    } else if (!s_number (place, folder, "/cpu.cfs_quota_us", &quota)
               || !s_number (place, folder, "/cpu.cfs_period_us", &period))
        quota = 0;
    if (quota <= 0 || period <= 0)
        return UINT64_MAX;
    return (uint64_t) (quota / period + (quota % period != 0));
}

static uint64_t
s_memory_of (const s_place_t *place, const char *folder)
{
    long long bytes;
    bool is_set = s_number (place, folder, place->unified ? "/memory.max" : "/memory.limit_in_bytes", &bytes);
    return is_set && bytes > 0 && bytes < S_MEMORY_MAX ? (uint64_t) bytes : UINT64_MAX;
}

//  Returns a limit of one group, or UINT64_MAX.
typedef uint64_t (s_limit_fn) (const s_place_t *place, const char *folder);

static uint64_t
s_least_in (const char *root, bool unified, const char *controller, s_limit_fn *limit_of)
{
    s_place_t *place = calloc (1, sizeof (s_place_t));
    uint64_t least = UINT64_MAX;
    if (!place)
        return least;
    place->unified = unified;
    place->controller = controller;
    place->root = root;
    s_find_mount (place);
    if (place->mounted_at[0] && s_find_group (place)) {
        //  In a container the path may be that of the host, which is not mounted here
        size_t shown = strlen (place->mounted_from);
        bool below = strncmp (place->group, place->mounted_from, shown) == 0
                     && strchr ("/", place->group[shown]) && !strstr (place->group, "/..");
        char folder[2 * PATH_MAX];
        snprintf (folder, sizeof folder, "%s%s", place->mounted_at, below ? place->group + shown : "");
        for (size_t top = strlen (place->mounted_at); strlen (folder) >= top; *strrchr (folder, '/') = 0) {
            uint64_t limit = limit_of (place, folder);
            least = limit < least ? limit : least;
            if (!strchr (folder, '/'))
                break;
        }
    }
    free (place);
    return least;
}

static uint64_t
s_least (const char *root, const char *controller, s_limit_fn *limit_of)
{
    uint64_t unified = s_least_in (root, true, controller, limit_of);
    uint64_t old = s_least_in (root, false, controller, limit_of);
    return unified < old ? unified : old;
}

uint32_t
cores_quota (const char *root)
{
    uint64_t cores = s_least (root, "cpu", s_quota_of);
    return cores > S_CORES_MAX ? UINT32_MAX : (uint32_t) cores;
}

uint64_t
cores_memory_limit (const char *root)
{
    uint64_t bytes = s_least (root, "memory", s_memory_of);
    return bytes == UINT64_MAX ? 0 : bytes;
}

//  The kernel refuses a set smaller than its own.
static uint32_t
s_affinity (void)
{
    for (size_t cores = CPU_SETSIZE; cores <= S_CORES_MAX; cores *= 2) {
        cpu_set_t *set = CPU_ALLOC (cores);
        size_t size = CPU_ALLOC_SIZE (cores);
        int count = set && sched_getaffinity (0, size, set) == 0 ? CPU_COUNT_S (size, set) : 0;
        CPU_FREE (set);
        if (count > 0)
            return (uint32_t) count;
    }
    return 1;
}

uint32_t
cores_allowed (void)
{
    uint32_t quota = cores_quota (""), set = s_affinity ();
    return quota < set ? quota : set;
}
