//  settings_impl: shared by settings*.c; not for others.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SETTINGS_IMPL_H_INCLUDED
#define SETTINGS_IMPL_H_INCLUDED

#include "settings.h"

#define SETTINGS_FRAME_MARGIN (UINT64_C (1) << 20) // What a frame needs in addition to the largest value

typedef enum { SETTING_TYPE_UINT, SETTING_TYPE_BOOL, SETTING_TYPE_TEXT, SETTING_TYPE_CHOICE } setting_type_t;

typedef struct {
    const char *section, *name;
    const char *full; // "section.name"
    setting_scope_t scope;
    setting_type_t type;
    const char *standard;
    uint64_t min, max; // UINT: range of the number; TEXT: of the size in bytes
    const char *unit;  // CHOICE: the accepted words, separated by spaces
    const char *purpose;
} setting_info_t;

extern const setting_info_t settings_infos[SETTING_LIMIT];

struct settings {
    uint64_t numbers[SETTING_LIMIT]; // UINT and BOOL
    char *texts[SETTING_LIMIT];      // TEXT and CHOICE
    bool assigned[SETTING_LIMIT];    // Since settings_forget_assigned
    bool configured[SETTING_LIMIT];  // See settings_is_configured
    char number[MAP_WORD_MAX];       // Last result of settings_value
    uint32_t rejected;               // One bit for each row in settings_removed.c
    map_settings_t *maps;
    uint32_t maps_count, maps_capacity;
};

//  Moves *from_p to *self and destroys it.
void
    settings_take (settings_t *self, settings_t **from_p);

//  settings_set, for a known setting.
int
    settings_assign (settings_t *self, setting_t id, const char *value, buf_t *why);

//  The check of settings_check for one address; ZGRID_OK for other settings.
int
    settings_check_address (const settings_t *self, setting_t id, buf_t *why);

//  The setting with the most similar name, or -1.
int
    settings_nearest (bytes_t name);

//  The section with the most similar name, or NULL. exact: only an equal one.
const char *
    settings_section (bytes_t name, bool exact);

//  Splits "maps.MAP.SETTING" at the first and the last dot. Returns false for any other name.
bool
    settings_split_map (const char *name, bytes_t *map, bytes_t *setting);

//  NULL if the map has no settings.
map_settings_t *
    settings_find_map (const settings_t *self, bytes_t name);

//  Like map_settings_find, but ignores case.
unsigned
    settings_find_map_setting (bytes_t name);

//  settings_set and settings_check, for maps.
int
    settings_assign_map (settings_t *self, bytes_t name, bytes_t setting, bytes_t value, buf_t *why);
int
    settings_check_maps (const settings_t *self, buf_t *why);

//  True if this "section.name" was a setting of the previous release, and is one no longer.
bool
settings_is_removed (const char *name);

//  Returns ZGRID_MALFORMED, and adds what to do instead to `why`, if the setting or this value of it has been
//  removed. The message never contains the value, which may be a secret.
[[nodiscard]] int
settings_reject_removed (const char *name, const char *value, buf_t *why);

//  settings_set, for a removed setting. A rejected value makes settings_check fail until it is taken back.
[[nodiscard]] int
settings_assign_removed (settings_t *self, const char *name, const char *value, buf_t *why);
[[nodiscard]] int
settings_check_removed (const settings_t *self, buf_t *why);

//  The part of settings_check for sentinel mode.
int
    settings_check_sentinel (const settings_t *self, buf_t *why);

//  Whether a byte can be part of a name in the file.
bool
    settings_is_name_byte (uint8_t byte);

#endif
