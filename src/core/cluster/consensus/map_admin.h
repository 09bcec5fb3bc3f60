//  map_admin: applies an operator's request about a map to the coordinator's next view.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MAP_ADMIN_H_INCLUDED
#define MAP_ADMIN_H_INCLUDED

#include "cluster/view/database_events.h"
#include "cluster/view/map_settings_text.h"

//  True for "map" NAME followed by "reset", by "revert", or by settings.
bool
map_admin_is_request (const bytes_t *words, size_t count);

//  Returns ZGRID_OK, and sets *changed if the view has changed. After any other status, the view is as it was
//  and `why` has the reason.
unsigned
map_admin_apply (view_t *view, const bytes_t *words, size_t count, bool *changed, char why[MAP_SENTENCE_MAX]);

//  Sets *changed if the view has changed. It fails only if out of memory, and may then be partly applied.
unsigned
map_admin_set_events (view_t *view, const database_events_t *events, bool *changed,
                      char why[MAP_SENTENCE_MAX]);

//  True if any map is protected.
bool
map_admin_has_protected (const view_t *view);

//  Lifts the protection of all maps.
void
map_admin_lift_protection (view_t *view);

#endif
