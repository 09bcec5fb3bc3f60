//  scenario_mutate: changes a script line by line, because changing its bytes would mostly give invalid
//  lines. See scenario.h.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <sys/param.h>

#include "base/text/text.h"
#include "scenario.h"
#include "tamper.h"
#include "workload.h"

#define CHANGES_MAX 8

static void
s_add_event (uint64_t *state, buf_t *out)
{
    static const char *const verbs[] = { "start", "start", "kill", "stop", "leave", "check", "cut", "heal" };
    uint64_t kind = tamper_random (state, 8), choice = tamper_random (state, 0);
    uint64_t member = tamper_random (state, MEMBERS_MAX), other = tamper_random (state, MEMBERS_MAX);
    if (kind < 3)
        text_printf (out, "do %s %" PRIu64 "\n", workload_name (choice), member);
    else if (kind < 5)
        text_printf (out, "run %d\n", 20 << choice % 7);
    else if (kind < 7)
        text_printf (out, "%s %" PRIu64 " %" PRIu64 " %" PRIu64 "\n",
                     verbs[choice % (sizeof verbs / sizeof *verbs)], member, other, 1 + choice % 3);
    else
        text_printf (out, "bootstrap %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", member, other % 2, choice % 2);
}

static peer_type_t
s_random_type (plane_t plane, uint64_t *state)
{
    peer_type_t type = PEER_NONE;
    while (!scenario_has_type (plane, type))
        type = (peer_type_t) tamper_random (state, PEER_LIMIT);
    return type;
}

static void
s_add_corruption (plane_t plane, uint64_t *state, buf_t *out)
{
    peer_type_t type = s_random_type (plane, state);
    uint64_t kind = tamper_random (state, 11), seed = tamper_random (state, 1000000);
    edit_t edit = tamper_random_edit (state);
    if (kind < 5)
        text_printf (out, "%s %s %s %" PRIu64 " %" PRId64 " %" PRIu64 "\n", kind < 4 ? "alter" : "repeat",
                     peer_name (type), edit_names[edit.kind], edit.item, (int64_t) edit.value, edit.offset);
    else if (kind < 7)
        text_printf (out, "flood %s %" PRIu64 " %" PRIu64 "\n", peer_name (type), seed, 1 + edit.item % 40);
    else if (kind < 8)
        text_printf (out, "redirect %s %" PRIu64 " %" PRIu64 "\n", peer_name (type), seed % MEMBERS_MAX,
                     edit.item % MEMBERS_MAX);
    else if (kind < 9)
        text_printf (out, "forge %s %s\n", peer_name (type), peer_name (s_random_type (plane, state)));
    else
        text_printf (out, "noise %" PRIu64 " %d\n", seed, 2 << edit.item % 6);
}

static void
s_change_line (plane_t plane, uint64_t *state, buf_t *script)
{
    uint64_t lines = 0, kind = tamper_random (state, 8);
    for (bytes_t rest = buf_bytes (script); rest.size; lines++)
        (void) bytes_cut (&rest, '\n');
    bytes_t rest = buf_bytes (script);
    buf_t changed = BUF_INIT;
    for (uint64_t before = tamper_random (state, lines + 1); before; before--) {
        bytes_t line = bytes_cut (&rest, '\n');
        buf_add (&changed, line.data, line.size);
        buf_add (&changed, "\n", 1);
    }
    if (kind == 0 && rest.size)
        (void) bytes_cut (&rest, '\n');
    else if (kind < 3)
        s_add_event (state, &changed);
    else
        s_add_corruption (plane, state, &changed);
    buf_add (&changed, rest.data, rest.size);
    buf_clear (script);
    *script = changed;
}

size_t
scenario_mutate (plane_t plane, uint8_t *script, size_t size, size_t size_max, uint64_t seed)
{
    buf_t changed = BUF_INIT;
    buf_add (&changed, script, size);
    for (uint64_t count = 1 + tamper_random (&seed, CHANGES_MAX); count; count--)
        s_change_line (plane, &seed, &changed);
    size = MIN (changed.size, size_max);
    if (size)
        memcpy (script, changed.data, size);
    buf_clear (&changed);
    return size;
}
