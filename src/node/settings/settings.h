//  settings: the node's settings by name; the list is src/core/setting.def.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SETTINGS_H_INCLUDED
#define SETTINGS_H_INCLUDED

#include "base/buf.h"
#include "cluster/view/map_settings_text.h"

#define SETTINGS_SEEDS_MAX 64 // In cluster.seeds
#define SETTINGS_MAPS "maps"  // The section with the settings of maps

typedef enum {
#define SETTING(section, name, scope, type, standard, min, max, unit, purpose) SETTING_##section##_##name,
#include "setting.def"
#undef SETTING
    SETTING_LIMIT
} setting_t;

//  What happens if members have different values; see setting.def.
typedef enum { SCOPE_MEMBER, SCOPE_COMPARED, SCOPE_AGREED, SCOPE_BOOTSTRAP } setting_scope_t;

typedef struct settings settings_t;

//  With defaults. NULL without memory. The caller owns it.
settings_t *
    settings_new (void);
void
    settings_destroy (settings_t **self_p);

//  A deep copy. NULL without memory. The caller owns it.
settings_t *
    settings_clone (const settings_t *self);

//  Sets "section.name" or "maps.MAP.SETTING". Returns ZGRID_OK; ZGRID_NOMEM; or ZGRID_MALFORMED and adds one
//  line of text (without a newline) to why: unknown setting, with "did you mean"; wrong type; out of range.
//  Numbers may have units (quantity.h). Names and words are case-insensitive. why may be NULL.
int
    settings_set (settings_t *self, const char *name, const char *value, buf_t *why);

//  Reads a ZPL file. Returns ZGRID_OK; ZGRID_NOTFOUND if it cannot be read; ZGRID_NOMEM; or ZGRID_MALFORMED
//  and adds all errors to why, one line each: "FILE:LINE: text", without a final newline. After an error
//  nothing has changed. Conflicts between settings are found by settings_check, because flags may follow.
int
    settings_load (settings_t *self, const char *file, buf_t *why);

//  The same for a text in memory; `file` is its name in error messages.
int
    settings_parse (settings_t *self, const char *file, bytes_t text, buf_t *why);

//  Reads environment variables of the form ZGRID_SECTION_NAME; an empty value counts as not set. Unknown ones
//  are errors, except those that container platforms set, such as ZGRID_CACHE_SERVICE_HOST. Returns as
//  settings_load; errors begin with the variable's name.
int
    settings_environment (settings_t *self, buf_t *why);

//  Gives the settings that were never assigned the defaults that depend on others. `partitions` is the number
//  that an existing data directory or cluster has, or 0. Returns false if out of memory.
bool
    settings_derive (settings_t *self, uint32_t partitions);

//  True if gateway.mode is sentinel.
bool
    settings_are_for_sentinel (const settings_t *self);
//  True if gateway.mode is single.
bool
settings_are_for_single (const settings_t *self);

//  Checks settings against each other, such as frame_max against value_max, and the form of endpoints. To be
//  called when all are set, before they are used. Returns ZGRID_OK, or ZGRID_MALFORMED and adds all errors to
//  why, one line each, without a final newline.
int
    settings_check (const settings_t *self, buf_t *why);

//  The configured timeouts in milliseconds, after cluster.profile has been applied.
uint64_t
    settings_lease (const settings_t *self);
uint64_t
    settings_detection (const settings_t *self);

//  Writes the report for health checks (cluster/health/settings_report.h).
void
    settings_review (settings_t *self, buf_t *report);

//  Whether a setting has the same value in both.
bool
    settings_equal (const settings_t *self, const settings_t *other, setting_t id);
//  Copies one value, without marking it as assigned. Returns false if there is no memory.
bool
    settings_copy (settings_t *self, const settings_t *from, setting_t id);

//  Whether a setting has been given a value, even an unchanged one, since settings_forget_assigned.
bool
    settings_is_assigned (const settings_t *self, setting_t id);
void
    settings_forget_assigned (settings_t *self);

//  Writes the name of a node that has no node.name: the host name and a suffix. The suffix is derived from
//  the node's address, so it survives a restart, and differs even between machines with the same name.
//  Without a fixed port it is the process ID. own_host: the address that was found for a wildcard, or "".
void
    settings_default_name (const settings_t *self, const char *own_host, char *name, size_t room);

//  "section.name".
const char *
    settings_name (setting_t id);

setting_scope_t
    settings_scope (setting_t id);

//  -1 if there is no such setting.
int
    settings_find (const char *name);

uint64_t
    settings_uint (const settings_t *self, setting_t id);
bool
    settings_bool (const settings_t *self, setting_t id);
//  For TEXT and CHOICE. Never NULL. Valid until the setting is set again.
const char *
    settings_text (const settings_t *self, setting_t id);

//  Returns true if the setting was ever assigned, from any source, even if only to its default value.
bool
    settings_is_configured (const settings_t *self, setting_t id);

//  The value as text that settings_set accepts. Valid until the next call.
const char *
    settings_value (settings_t *self, setting_t id);

//  The same by name, which can also be that of a configured map's setting. NULL if there is no such setting.
const char *
    settings_lookup (settings_t *self, const char *name);

//  The maps that have settings. Valid until a setting is changed.
const map_settings_t *
    settings_maps (const settings_t *self, uint32_t *count);
bool
    settings_maps_equal (const settings_t *self, const settings_t *other);

//  All settings as a commented ZPL file.
void
    settings_print (settings_t *self, buf_t *out);

//  True if a numeric setting has its default value.
bool
settings_is_default (const settings_t *self, setting_t id);

#endif
