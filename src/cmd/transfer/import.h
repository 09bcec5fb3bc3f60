//  import.h: the state of `zgrid import`. import.c decides what to do next,
//  import_passes.c moves and compares the keys, and import_audit.c finds what a copy cannot
//  preserve. A function that returns false has set `error`.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_IMPORT_H_INCLUDED
#define ZGRID_IMPORT_H_INCLUDED

#include "cmd/zgrid/terminal/progress.h"
#include "source.h"
#include "target.h"
#include "cmd/zgrid/command_line/tool.h"

//  The map that receives one of the source's keyspaces.
typedef struct {
    source_keyspace_t keyspace;
    char name[TARGET_MAP_MAX];
    bool exclusive; // It must end up with no other keys than the source's
    bool needs_copy, needs_prune;
    copy_digest_t digest; // Of what the last copy has written
    source_tally_t tally;  // Of the last scan of the source
    bool has_collections; // The digest does not cover their elements
    const char *refusal;  // Why the map cannot hold collections, or NULL
    copy_batch_t deferred; // Large collections that have changed and must be copied again
    //  Redis does not report changes of consumer groups, so --follow copies all streams again at its end.
    copy_batch_t streams;
    uint32_t distinct_streams; // When they were last counted
} import_map_t;

typedef struct import_leases import_leases_t;

typedef struct {
    const tool_t *tool;
    copy_error_t error;
    source_t *source;
    copy_target_t target;
    import_map_t *maps; // In the order of the source's keyspaces
    uint32_t map_count, map_room;
    bool follow; // --follow was given
    bool removes_most; // --replace will delete most of a map
    bool following; // The passes must take the source's changes as they go
    source_changes_t changes;
    import_leases_t *leases; // NULL unless the source is a zgrid server that cannot export them
    progress_t progress;
    uint64_t done; // Keys, for the progress display
    uint64_t copied, changed, verified, skipped, different;
    uint64_t missing;      // Keys that the source counts, but that were not found
    uint64_t incompatible; // Other things that will not work as before
    uint64_t warnings; // About keys that cannot be copied, while following
} import_t;

//  Prints one line of the result. `map` and `name` are empty for a problem that does not have them.
void
import_list (import_t *self, const char *problem, const char *map, bytes_t name, const char *reason);

//  Reads all keys of a keyspace, and lists those that cannot be copied.
bool
import_check_keys (import_t *self, import_map_t *map);

//  Copies all keys of a keyspace.
bool
    import_copy (import_t *self, import_map_t *map);

//  Deletes the keys that the source does not have.
bool
    import_prune (import_t *self, import_map_t *map);

//  Counts those keys, and changes nothing.
bool
    import_count_extra (import_t *self, import_map_t *map, uint64_t *count);

//  Copies the keys that have changed, and waits up to wait_ms if there are none. Large collections are left
//  for import_copy_deferred, so that one copy covers many changes.
bool
    import_copy_changes (import_t *self, int wait_ms);
bool
    import_copy_deferred (import_t *self);

//  Copies the streams that were seen while following.
bool
    import_copy_streams (import_t *self);

//  Compares the map with the source, key by key, and lists the differences.
bool
    import_compare (import_t *self, import_map_t *map);

//  Sets *same if the map has exactly the entries that import_copy wrote. This does not read the source.
bool
    import_check_digest (import_t *self, import_map_t *map, bool *same);

//  ------------------------------------------------------------------------------------------------
//  import_audit.c

//  Lists what will not work as before, even if every key is copied. A preview only warns, and counts nothing.
bool
import_audit (import_t *self, bool is_preview);

//  Lists the commands and settings that the source uses and zgrid lacks.
bool
import_audit_usage (import_t *self);

//  ------------------------------------------------------------------------------------------------
//  import_leases.c

//  Starts or continues to look for leases in a zgrid source that cannot export them.
[[nodiscard]] bool
import_watch_leases (import_t *self);

//  Reports the keys of a zgrid source whose leased elements are not in the copy.
typedef void (import_problem_fn) (void *arg, bytes_t key, const char *reason);
[[nodiscard]] bool
import_audit_leases (import_t *self, import_problem_fn *report, void *arg);

void
import_leases_destroy (import_leases_t **self_p);

//  ------------------------------------------------------------------------------------------------
//  import_signals.c

typedef enum { IMPORT_CHECKING, IMPORT_COPYING, IMPORT_FOLLOWING, IMPORT_VERIFYING } import_stage_t;

//  Sets what SIGINT and SIGTERM report about the copy before they end the process. With --follow, the first
//  signal after IMPORT_CHECKING only asks the import to finish.
void
import_enter_stage (const import_t *import, import_stage_t stage);
bool
import_stop_requested (void);

#endif
