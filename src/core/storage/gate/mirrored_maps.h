//  mirrored_maps: keeps everyone but the mirror from changing a map that `zgrid mirror` maintains (ADR 124).
//  SPDX-License-Identifier: MPL-2.0
#ifndef MIRRORED_MAPS_H_INCLUDED
#define MIRRORED_MAPS_H_INCLUDED

#include "storage/requests/call.h"

static inline bool
map_is_mirrored (const storage_t *storage, bytes_t map)
{
    const view_t *view = storage->cluster.view;
    return view && view->maps_count && view_map (view, map)->mirrored;
}

//  The part of mirrored_maps_admit that most requests never reach.
[[nodiscard]] bool
mirrored_maps_check (op_context_t *call, const request_t *request, bool is_from_mirror);

//  Admits the call's request or a record of its EXEC, whose options must be in the call. Returns false after
//  replying.
[[nodiscard]] static inline bool
mirrored_maps_admit (op_context_t *call, const request_t *request, bool is_from_mirror)
{
    return !op_info (request->op)->writes
           || !(is_from_mirror || call->options.given & OPT_into
                || map_is_mirrored (call->storage, request->map))
           || mirrored_maps_check (call, request, is_from_mirror);
}

#endif
