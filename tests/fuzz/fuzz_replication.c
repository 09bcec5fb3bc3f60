//  fuzz_replication: corrupts the messages between the storage actors of a live cluster (scenario.h). No
//  member may crash, hang, leak memory, send a malformed message or lose track of its entries.
//  SPDX-License-Identifier: MPL-2.0
#include "fuzz.h"
#include "scenario.h"

int
LLVMFuzzerTestOneInput (const uint8_t *data, size_t size)
{
    scenario_run (PLANE_DATA, bytes_of (data, size));
    return 0;
}

size_t
LLVMFuzzerCustomMutator (uint8_t *data, size_t size, size_t size_max, unsigned seed)
{
    return scenario_mutate (PLANE_DATA, data, size, size_max, seed);
}
