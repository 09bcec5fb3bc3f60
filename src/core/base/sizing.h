//  sizing: how many storage actors and routers a node starts, given its cores and file descriptors.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIZING_H_INCLUDED
#define SIZING_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>

#define SIZING_ACTORS_MAX 64
#define SIZING_ROUTERS_MAX 16

typedef struct {
    uint32_t actors, routers;
} thread_counts_t;

typedef struct {
    thread_counts_t configured; // 0 leaves the choice to sizing_choose
    uint32_t cores, partitions;
    uint32_t files; // The process's limit
    uint32_t peers; // Other members that the node expects; 0 if it is standalone
} sizing_t;

thread_counts_t
sizing_choose (const sizing_t *self);

//  The descriptors that a node needs without clients, if its peers have the same numbers of threads.
uint64_t
sizing_files (thread_counts_t counts, uint32_t peers);

#endif
