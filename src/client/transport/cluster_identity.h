//  cluster_identity: decides whether a server belongs to the cluster that a client wants. A cluster that has
//  been restored has a new ID but the same name, and one that has been renamed has the same ID. A cluster
//  whose format level is older than the previous release's is never accepted.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLUSTER_IDENTITY_H_INCLUDED
#define CLUSTER_IDENTITY_H_INCLUDED

#include "base/text/url.h"

#define CLUSTER_MISMATCH_SIZE 320

typedef struct {
    uint8_t data[32]; // The ID
    size_t size;      // 0 if the ID is unknown
    uint64_t level;   // The format level in the reply to HELLO, or 0 if it has none
    bool has_name;    // The name is known. That of an unnamed cluster is empty
    bool is_required; // The program has chosen the name, so it never changes
    bool is_proxied;  // The reply to HELLO came through a ZeroMQ proxy
    char name[URL_CLUSTER_MAX];
} cluster_id_t;

//  Reads the value of a HELLO reply. What is missing or malformed stays unknown.
cluster_id_t
cluster_identity_read (bytes_t hello);

//  Sets the name that the program expects. Returns false if it is invalid.
bool
cluster_identity_require (cluster_id_t *self, const char *name);

bool
cluster_identity_has_same_id (const cluster_id_t *self, const cluster_id_t *other);

//  Returns true if a client of this cluster may send requests to the other.
bool
cluster_identity_accepts (const cluster_id_t *self, const cluster_id_t *other);

//  Continues with a cluster that was accepted.
void
cluster_identity_follow (cluster_id_t *self, const cluster_id_t *other);

//  Writes the error message for a cluster that was not accepted.
void
cluster_identity_explain (const cluster_id_t *self, const cluster_id_t *other, const char *endpoint,
                          char text[CLUSTER_MISMATCH_SIZE]);

#endif
