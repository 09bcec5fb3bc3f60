//  sim_clocks: members whose wall clocks are wrong (replication 10). Outside these scenarios and --clocks,
//  all clocks are right, and the other functions do nothing.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_CLOCKS_H_INCLUDED
#define SIM_CLOCKS_H_INCLUDED

#include "sim.h"

//  Chooses the time by which a starting process loads its disk.
cluster_load_time_t
    clocks_start (const process_t *process, bool returns);
//  Returns what the process takes for the present time of its disk, given the true one and the last write.
uint64_t
    clocks_disk_time (const process_t *process, uint64_t present, uint64_t last_write);
//  Gives the beacon its machine's clock. Returns false if the process has ended in order to reload its disk.
bool
    clocks_turn (process_t *process);
//  How many milliseconds the cluster's time at this process is ahead of the true time.
int64_t
    clocks_error (const process_t *process);
//  False if another machine has a wrong clock. The cluster tolerates only one.
bool
    clocks_may_be_wrong (const process_t *process);

//  Gives one machine of a random schedule a wrong clock, and writes and checks keys with a TTL. Call it
//  before any process starts.
void
    clocks_side_start (sim_t *sim);
//  Makes all clocks right for the next simulation.
void
    clocks_reset (void);

//  As scenario_run and scenarios_run.
bool
    clock_scenario_run (const char *rule, char *why, size_t size);
bool
    clock_scenarios_run (void);

#endif
