//  kept_note: see kept_note.h.
//  SPDX-License-Identifier: MPL-2.0
#include "kept_note.h"

#include <inttypes.h>

static constexpr unsigned S_ROUNDS = 3;

//  The count is the difference of two sizes, which concurrent writes distort. Their order alternates, so
//  that a map that grows or shrinks does not seem to have kept entries.
void
kept_note_print (const tool_t *tool, const char *map)
{
    uint64_t kept = UINT64_MAX, sizes[2] = { 0, 0 };
    for (unsigned step = 0; kept && step <= S_ROUNDS; step++) {
        bool skips = step % 2;
        zgrid_client_skip_kept (tool->client, skips);
        if (zgrid_client_size (tool->client, map, &sizes[skips]) != ZGRID_OK || sizes[0] <= sizes[1])
            kept = 0;
        else if (step && sizes[0] - sizes[1] < kept)
            kept = sizes[0] - sizes[1];
    }
    zgrid_client_skip_kept (tool->client, true);
    if (kept)
        tool_warn (tool,
                   "left out %" PRIu64 " kept %s of map %s, which %s back; to print one, use `zgrid get KEY`",
                   kept, kept == 1 ? "entry or owned table" : "entries or owned tables", map,
                   kept == 1 ? "its owner puts" : "their owners put");
}
