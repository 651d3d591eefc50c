/* Chooses the ranges that become busy when the quiet ones have too much history
 * (docs/internals/history/classes.md). The choice depends on the state alone. */
#ifndef KV_MACHINE_CHOICE_H
#define KV_MACHINE_CHOICE_H

#include <stdbool.h>
#include <stdint.h>

struct kv_store;

/* Measures the quiet events of the archive and the history, and chooses patterns until the others
 * would take about `budget` in the archive. False: they fit as they are. */
bool kv_choose_busy_ranges(struct kv_store *store, uint64_t budget);

#endif
