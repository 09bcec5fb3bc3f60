//  feature: the format level that introduced each feature. Members use a feature only once the whole cluster
//  has reached its level (ADR 25).
//  SPDX-License-Identifier: MPL-2.0
#ifndef FEATURE_H_INCLUDED
#define FEATURE_H_INCLUDED

typedef enum {
    FEATURE_COLLECTIONS = 3,
    FEATURE_RESERVATIONS = 3,
    FEATURE_MISSING_KEY_VERSIONS = 3, // The option `watch`, which reads without locks need
    FEATURE_SLICES = 4,               // Large commits in bounded steps (ADR 69)
    FEATURE_NODE_PAGES = 4,           // A GET with `nodes` lists the nodes that do not fit into its reply
    FEATURE_CAUSES = 4,               // The option `cause`, and UNPACK in pieces
} feature_t;

#endif
