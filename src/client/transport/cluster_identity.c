//  cluster_identity: see cluster_identity.h.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster_identity.h"

#include <stdio.h>

#include "cluster/view/view.h"
#include "protocol/wire.h"

//  A member of the previous release reports this level once it has left its cluster. It still forwards
//  requests, and the tool must be able to ask it about itself.
#define S_LEVEL_AFTER_LEAVING 1

static bool
s_is_too_old (const cluster_id_t *self)
{
    return self->level < VIEW_LEVEL_OLDEST && self->level != S_LEVEL_AFTER_LEAVING;
}

static bool
s_set_name (cluster_id_t *self, bytes_t name)
{
    if (name.size >= sizeof self->name)
        return false;
    memcpy (self->name, name.data, name.size);
    self->name[name.size] = 0;
    self->has_name = true;
    return true;
}

cluster_id_t
cluster_identity_read (bytes_t hello)
{
    cluster_id_t self = { .size = 0 };
    mp_reader_t reader = mp_of (hello);
    uint32_t count;
    if (!mp_map (&reader, &count))
        return self;
    for (bytes_t field, value; count && mp_bytes (&reader, &field) && mp_raw (&reader, &value); count--) {
        mp_reader_t encoded = mp_of (value);
        uint64_t number;
        if (bytes_is (field, "proxied"))
            self.is_proxied = mp_uint (&encoded, &number) && number;
        else if (bytes_is (field, "level"))
            self.level = mp_uint (&encoded, &number) ? number : 0;
        else if (!mp_bytes (&encoded, &value))
            continue;
        if (bytes_is (field, "cluster_name"))
            (void) s_set_name (&self, value);
        if (bytes_is (field, "cluster") && value.size <= sizeof self.data) {
            memcpy (self.data, value.data, value.size);
            self.size = value.size;
        }
    }
    return self;
}

bool
cluster_identity_require (cluster_id_t *self, const char *name)
{
    self->is_required = *name && s_set_name (self, bytes_str (name));
    return self->is_required;
}

bool
cluster_identity_has_same_id (const cluster_id_t *self, const cluster_id_t *other)
{
    return self->size && bytes_equal (bytes_of (self->data, self->size), bytes_of (other->data, other->size));
}

bool
cluster_identity_accepts (const cluster_id_t *self, const cluster_id_t *other)
{
    //  The level of a cluster never falls, so it needs no second check.
    if (cluster_identity_has_same_id (self, other))
        return true;
    return !s_is_too_old (other) && (!self->has_name || strcmp (self->name, other->name) == 0);
}

void
cluster_identity_follow (cluster_id_t *self, const cluster_id_t *other)
{
    memcpy (self->data, other->data, other->size);
    self->size = other->size;
    if (other->has_name && !self->is_required)
        (void) s_set_name (self, bytes_str (other->name));
}

void
cluster_identity_explain (const cluster_id_t *self, const cluster_id_t *other, const char *endpoint,
                          char text[CLUSTER_MISMATCH_SIZE])
{
    if (s_is_too_old (other))
        snprintf (text, CLUSTER_MISMATCH_SIZE,
                  "the cluster at %.100s is too old; stop all members and start the new release on each, or "
                  "use the client or zgrid tool of the old release",
                  endpoint);
    else
        snprintf (text, CLUSTER_MISMATCH_SIZE,
                  "expected the cluster \"%s\", but %.100s belongs to the cluster \"%s\"", self->name,
                  endpoint, other->name);
}
