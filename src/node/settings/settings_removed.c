//  settings_removed: the settings and values that the previous release accepted and this one rejects, with
//  what to do instead. Every route that assigns a setting checks them, so an error in a file names its line.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_error.h>

#include "base/text/text.h"
#include "settings_impl.h"

static bool
s_is_set (const char *value)
{
    return *value != 0;
}

static bool
s_is_list (const char *value)
{
    return strchr (value, ',') != nullptr;
}

//  A removed setting still accepts its former default, because --print-config has written that into files.
static const struct {
    const char *name;
    bool still_exists; // Only some of its values have been removed
    bool (*is_rejected) (const char *value);
    const char *advice;
} s_removed[] = {
    { "gateway.password", false, s_is_set,
      "this setting has been removed, because it left the other protocols open. Move to node.keys, with "
      "gateway.plaintext for clients without TLS, on the previous release (0.7) before installing this one" },
    { "gateway.sentinel_names", true, s_is_list,
      "only one name is allowed, because several masters would share their keys; give each application its "
      "own database number, or its own cluster" },
};
static constexpr size_t S_COUNT = sizeof s_removed / sizeof *s_removed;
static_assert (S_COUNT <= 32, "settings_t.rejected has a bit for each");

static bool
s_has_name (size_t row, const char *name)
{
    return text_same (bytes_str (s_removed[row].name), bytes_str (name));
}

static int
s_report (size_t row, buf_t *why)
{
    text_printf (why, "%s: %s", s_removed[row].name, s_removed[row].advice);
    return ZGRID_MALFORMED;
}

bool
settings_is_removed (const char *name)
{
    for (size_t row = 0; row < S_COUNT; row++)
        if (s_has_name (row, name))
            return !s_removed[row].still_exists;
    return false;
}

int
settings_reject_removed (const char *name, const char *value, buf_t *why)
{
    for (size_t row = 0; row < S_COUNT; row++)
        if (s_has_name (row, name) && s_removed[row].is_rejected (value))
            return s_report (row, why);
    return ZGRID_OK;
}

//  An embedding program may ignore the error, and must not then start without the protection it asked for.
int
settings_assign_removed (settings_t *self, const char *name, const char *value, buf_t *why)
{
    int status = settings_reject_removed (name, value, why);
    for (size_t row = 0; row < S_COUNT; row++)
        if (s_has_name (row, name))
            self->rejected = status ? self->rejected | 1U << row : self->rejected & ~(1U << row);
    return status;
}

int
settings_check_removed (const settings_t *self, buf_t *why)
{
    int status = ZGRID_OK;
    for (size_t row = 0; row < S_COUNT; row++)
        if (self->rejected >> row & 1) {
            text_printf (why, "%s", why && why->size ? "\n" : "");
            status = s_report (row, why);
        }
    return status;
}
