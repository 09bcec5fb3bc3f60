//  settings: the values of all settings, by number. See settings.h; the list is src/core/setting.def, the
//  file format is in settings_file.c.
//  SPDX-License-Identifier: MPL-2.0
#include "settings_impl.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <zgrid_error.h>

#include "base/text/endpoint.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/text/text.h"

settings_t *
settings_new (void)
{
    settings_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    for (unsigned id = 0; id < SETTING_LIMIT; id++) {
        int rc = settings_assign (self, id, settings_infos[id].standard, NULL);
        assert (rc == ZGRID_OK || rc == ZGRID_NOMEM); // The defaults are within their ranges
        if (rc) {
            settings_destroy (&self);
            return NULL;
        }
        self->configured[id] = false;
    }
    return self;
}

void
settings_destroy (settings_t **self_p)
{
    assert (self_p);
    settings_t *self = *self_p;
    if (!self)
        return;
    for (unsigned id = 0; id < SETTING_LIMIT; id++)
        mem_free (self->texts[id]);
    mem_free (self->maps);
    mem_free (self);
    *self_p = NULL;
}

settings_t *
settings_clone (const settings_t *self)
{
    settings_t *copy = mem_alloc_zero (1, sizeof *copy);
    if (!copy)
        return NULL;
    copy->rejected = self->rejected;
    for (unsigned id = 0; id < SETTING_LIMIT; id++) {
        copy->numbers[id] = self->numbers[id];
        copy->assigned[id] = self->assigned[id];
        copy->configured[id] = self->configured[id];
        if (!self->texts[id])
            continue;
        copy->texts[id] = mem_text (self->texts[id]);
        if (!copy->texts[id]) {
            settings_destroy (&copy);
            return NULL;
        }
    }
    if (self->maps_count && !(copy->maps = mem_alloc (self->maps_count * sizeof *copy->maps)))
        settings_destroy (&copy);
    else if (self->maps_count) {
        memcpy (copy->maps, self->maps, self->maps_count * sizeof *copy->maps);
        copy->maps_count = copy->maps_capacity = self->maps_count;
    }
    return copy;
}

void
settings_take (settings_t *self, settings_t **from_p)
{
    settings_t old = *self;
    *self = **from_p;
    **from_p = old;
    settings_destroy (from_p);
}

bool
settings_equal (const settings_t *self, const settings_t *other, setting_t id)
{
    return self->texts[id] ? strcmp (self->texts[id], other->texts[id]) == 0
                           : self->numbers[id] == other->numbers[id];
}

bool
settings_copy (settings_t *self, const settings_t *from, setting_t id)
{
    self->configured[id] = from->configured[id];
    if (settings_equal (self, from, id))
        return true;
    char *text = from->texts[id] ? mem_text (from->texts[id]) : NULL;
    if (from->texts[id] && !text)
        return false;
    mem_free (self->texts[id]);
    self->texts[id] = text;
    self->numbers[id] = from->numbers[id];
    return true;
}

bool
settings_is_assigned (const settings_t *self, setting_t id)
{
    return self->assigned[id];
}

void
settings_forget_assigned (settings_t *self)
{
    memset (self->assigned, 0, sizeof self->assigned);
}

bool
settings_is_configured (const settings_t *self, setting_t id)
{
    return self->configured[id];
}

const char *
settings_name (setting_t id)
{
    assert (id < SETTING_LIMIT);
    return settings_infos[id].full;
}

int
settings_find (const char *name)
{
    assert (name);
    for (unsigned id = 0; id < SETTING_LIMIT; id++)
        if (text_same (bytes_str (settings_infos[id].full), bytes_str (name)))
            return (int) id;
    return -1;
}

//  Suggests a name if at most about a third of it is different
static bool
s_near (unsigned distance, size_t size)
{
    return distance <= (size < 6 ? 1 : size < 12 ? 2 : 3);
}

int
settings_nearest (bytes_t name)
{
    const uint8_t *dot = name.size ? memchr (name.data, '.', name.size) : NULL;
    bytes_t last = dot ? bytes_of (dot + 1, name.size - (size_t) (dot + 1 - name.data)) : name;
    int nearest = -1;
    unsigned best = TEXT_FAR;
    for (unsigned id = 0; id < SETTING_LIMIT; id++) {
        bytes_t own = bytes_str (settings_infos[id].name);
        unsigned full = text_distance (name, bytes_str (settings_infos[id].full));
        //  The right name in the wrong section, or without one
        unsigned short_of = text_distance (last, own) + 1;
        bool near_full = s_near (full, name.size);
        bool near_short = s_near (short_of, last.size) && short_of <= own.size / 2 + 1;
        unsigned distance = near_full ? full : TEXT_FAR;
        if (near_short && short_of < distance)
            distance = short_of;
        if (distance < best) {
            best = distance;
            nearest = (int) id;
        }
    }
    return nearest;
}

const char *
settings_section (bytes_t name, bool exact)
{
    if (text_distance (name, bytes_str (SETTINGS_MAPS)) <= (exact ? 0 : 1))
        return SETTINGS_MAPS;
    const char *nearest = NULL;
    unsigned best = TEXT_FAR;
    for (unsigned id = 0; id < SETTING_LIMIT; id++) {
        bytes_t own = bytes_str (settings_infos[id].section);
        unsigned distance = text_same (name, own) ? 0 : 1 + text_distance (name, own);
        if (distance == 0)
            return settings_infos[id].section;
        if (!exact && s_near (distance - 1, name.size) && distance < best) {
            best = distance;
            nearest = settings_infos[id].section;
        }
    }
    return nearest;
}

int
settings_set (settings_t *self, const char *name, const char *value, buf_t *why)
{
    assert (self && name && value);
    int id = settings_find (name);
    if (id >= 0)
        return settings_assign (self, (setting_t) id, value, why);
    if (settings_is_removed (name))
        return settings_assign_removed (self, name, value, why);
    bytes_t map, setting;
    if (settings_split_map (name, &map, &setting))
        return settings_assign_map (self, map, setting, bytes_str (value), why);
    text_printf (why, "no such setting: ");
    text_quote (why, bytes_str (name));
    int nearest = settings_nearest (bytes_str (name));
    if (nearest >= 0)
        text_printf (why, "; did you mean %s?", settings_infos[nearest].full);
    return ZGRID_MALFORMED;
}

//  Comparing with the default, instead of tracking whether it was set, also covers files made by
//  --print-config.
bool
settings_is_default (const settings_t *self, setting_t id)
{
    return self->numbers[id] == strtoull (settings_infos[id].standard, NULL, 10);
}

//  The default grows with limits.value_max, so that raising that one setting is enough.
static uint64_t
s_frame_max (const settings_t *self)
{
    uint64_t frame = self->numbers[SETTING_limits_frame_max];
    uint64_t needed = self->numbers[SETTING_limits_value_max] + SETTINGS_FRAME_MARGIN;
    return settings_is_default (self, SETTING_limits_frame_max) && needed > frame ? needed : frame;
}

uint64_t
settings_uint (const settings_t *self, setting_t id)
{
    assert (self && id < SETTING_LIMIT && settings_infos[id].type == SETTING_TYPE_UINT);
    return id == SETTING_limits_frame_max ? s_frame_max (self) : self->numbers[id];
}

bool
settings_bool (const settings_t *self, setting_t id)
{
    assert (self && id < SETTING_LIMIT && settings_infos[id].type == SETTING_TYPE_BOOL);
    return self->numbers[id];
}

const char *
settings_text (const settings_t *self, setting_t id)
{
    assert (self && id < SETTING_LIMIT && self->texts[id]);
    return self->texts[id];
}

void
settings_default_name (const settings_t *self, const char *own_host, char *name, size_t room)
{
    char host[256] = "node";
    gethostname (host, sizeof host - 1);
    const char *endpoint = settings_text (self, SETTING_node_peer);
    if (endpoint_port (endpoint) == 0)
        endpoint = settings_text (self, SETTING_node_client);
    if (endpoint_port (endpoint) == 0) {
        snprintf (name, room, "%.48s-%d", host, (int) getpid ());
        return;
    }
    const bytes_t address[] = { bytes_str (settings_text (self, SETTING_node_advertise)),
                                bytes_str (own_host), bytes_str (endpoint),
                                bytes_str (settings_text (self, SETTING_node_advertise_ports)) };
    uint64_t hash = hash_sum (0, address, sizeof address / sizeof *address);
    snprintf (name, room, "%.48s-%06x", host, (unsigned) (hash & 0xffffff));
}
