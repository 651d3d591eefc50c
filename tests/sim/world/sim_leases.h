/* Runs with leader leases. */
#ifndef KV_TESTS_SIM_LEASES_H
#define KV_TESTS_SIM_LEASES_H

#include "tests/sim/world/sim.h"

void sim_leases_choose(struct sim *sim);
/* Returns the rate of a clock, cut to the bound if the run keeps to it. */
uint64_t sim_leases_bound_rate(const struct sim *sim, uint64_t rate_ppm);
/* Makes some pauses a suspension of the host, and resets the connections in some. */
void sim_leases_on_pause(struct sim_node *node, uint64_t pause_ns);
/* Switches the setting now and then. Returns whether it has filled the request. */
bool sim_leases_draft(struct sim *sim, Kv__Request *request);
/* Checks after a leader's turn that no leader of an older term holds a lease, even a paused one. */
void sim_leases_watch(struct sim_node *leader);

#endif
