//  mirror_session: keeps maps of a second cluster up to date, on a dedicated thread (ADR 55 and 124).
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_MIRROR_SESSION_H_INCLUDED
#define ZGRID_MIRROR_SESSION_H_INCLUDED

#include "cmd/transfer/copy/copy_error.h"
#include "cmd/transfer/copy/mirror_status.h"
#include "cmd/zgrid/command_line/tool.h"

constexpr size_t MIRROR_MAPS_MAX = 1024; // The default of limits.maps
constexpr size_t MIRROR_ID_MAX = 24;

typedef struct mirror_session mirror_session_t;

typedef struct {
    const tool_t *tool;
    zgrid_client_options_t source, target;
    bool finish, replace; // The options of these names
    bool discovers;       // The caller answers mirror_session_wanted_discovery
} mirror_config_t;

//  The configuration must outlive the session. Returns NULL if out of memory.
mirror_session_t *
mirror_session_new (const mirror_config_t *config);

//  Asks the thread to save its cursors and end, and waits for it.
void
mirror_session_stop (mirror_session_t *self);

//  Does the same, and frees the memory. Accepts NULL.
void
mirror_session_destroy (mirror_session_t **self_p);

//  Adds one of at most MIRROR_MAPS_MAX maps, even while the thread runs. Returns false if out of memory.
[[nodiscard]] bool
mirror_session_add (mirror_session_t *self, const char *name);

//  Connects to both clusters and checks that the maps can be mirrored, without changing anything. The thread
//  does this itself for later maps. Sets *removes_most if most entries of a map in the target will be
//  deleted.
[[nodiscard]] bool
mirror_session_check (mirror_session_t *self, bool *removes_most, copy_error_t *error);

//  Starts the thread, which retries for as long as either cluster is unavailable.
[[nodiscard]] bool
mirror_session_start (mirror_session_t *self, copy_error_t *error);

//  Returns the error that has ended the thread, or NULL.
const copy_error_t *
mirror_session_failure (const mirror_session_t *self);

//  Returns true if there are maps, and the target has taken over all of them.
bool
mirror_session_is_finished (const mirror_session_t *self);

//  The status of a map, in the order in which they were added. Any thread may call this.
mirror_status_t
mirror_session_status (mirror_session_t *self, size_t map);

//  A transaction may have created a map, so the thread waits for a search before it writes changes. This
//  returns 0, or a number to pass to the second function after the source's new maps have been added.
uint64_t
mirror_session_wanted_discovery (const mirror_session_t *self);
void
mirror_session_end_discovery (mirror_session_t *self, uint64_t number);
//  Returns as soon as the thread waits for a search, or after the timeout.
void
mirror_session_await_wanted_discovery (mirror_session_t *self, unsigned timeout_ms);

//  Connects to one of the clusters. `role` is "source" or "target".
[[nodiscard]] bool
mirror_connect (zgrid_client_t **client_p, const zgrid_client_options_t *options, const char *role,
                copy_error_t *error);

//  Finds out which cluster a client is connected to.
[[nodiscard]] bool
mirror_cluster_id (zgrid_client_t *client, const char *role, char id[MIRROR_ID_MAX], copy_error_t *error);

#endif
