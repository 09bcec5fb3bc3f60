//  sim_old_hashes: see sim_old_hashes.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_old_hashes.h"

#include <stdio.h>

#include "data/old_formats/old_hash.h"
#include "protocol/status.h"
#include "sim_tool.h"

#define S_MAP "old hashes"

static constexpr unsigned S_BATCH = 8;
static constexpr unsigned S_KEYS_MAX = 160;
static const char s_hash[] = OLD_HASH_PREFIX "\1\0\0\0\1\0\0\0a1";

//  Schedules run one after the other, so one state is enough.
static struct {
    unsigned sent, stored, checked; // Numbers of keys
    unsigned checking;
} s_state;

static void
s_add_batch (op_t op, unsigned first, value_t value)
{
    tool_begin (TOOL_OF_OLD_HASHES);
    for (unsigned number = first; number < first + S_BATCH; number++) {
        tool_request_t *request = tool_add (TOOL_OF_OLD_HASHES, op, S_MAP);
        (void) snprintf (request->key, sizeof request->key, "h%u", number);
        request->value = value;
    }
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    if ((check_newest (sim) && check_newest (sim)->level == VIEW_LEVEL) || s_state.stored == S_KEYS_MAX) {
        event_free (event);
        return;
    }
    if (!tool_run (sim, TOOL_OF_OLD_HASHES)) {
        s_state.stored = s_state.sent;
        s_add_batch (OP_PUT, s_state.sent, value_bytes (bytes_of (s_hash, sizeof s_hash - 1)));
        s_state.sent += S_BATCH;
    }
    sim_at (sim, sim->now + SIM_SECOND / 5, event);
}

void
old_hashes_start (sim_t *sim)
{
    memset (&s_state, 0, sizeof s_state);
    if (sim->plan.ingredients & WITH (old_hashes))
        sim_at (sim, SIM_SECOND, event_new (s_on_step, bytes_of (nullptr, 0)));
}

//  HLEN also succeeds for a key that the faults were allowed to lose, but not for a string.
bool
old_hashes_settled (sim_t *sim, char *why, size_t size)
{
    if (s_state.checked == s_state.stored)
        return true;
    (void) snprintf (why, size, "the old hashes have not been checked");
    if (s_state.checking == s_state.checked) {
        s_add_batch (OP_QUERY, s_state.checked,
                     (value_t) { .kind = VALUE_TREE, .bytes = bytes_str ("\x91\xa4HLEN") });
        s_state.checking += S_BATCH;
    }
    const tool_request_t *open = tool_run (sim, TOOL_OF_OLD_HASHES);
    if (!open)
        s_state.checked = s_state.checking;
    else if (open->status == ZGRID_WRONGTYPE)
        sim_fail (sim, "the sweep has missed the old hash %s", open->key);
    return false;
}
