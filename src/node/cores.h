//  cores: the cores and the memory that this process may use, which in a container are not the machine's.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CORES_H_INCLUDED
#define CORES_H_INCLUDED

#include <stdint.h>

//  At least 1: the cores that the calling thread may run on, limited by the quota of its control group and
//  those above.
uint32_t
    cores_allowed (void);

//  Only the quota, in whole cores, rounded up; UINT32_MAX: none. root: prefix of /proc and of the mount
//  points; empty except in tests.
uint32_t
    cores_quota (const char *root);

//  The smallest memory limit of its control group and those above, in bytes, or 0 if there is none.
uint64_t
    cores_memory_limit (const char *root);

#endif
