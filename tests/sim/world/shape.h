/* Sizes of a machine, chosen so that little data makes much happen. */
#ifndef KV_TESTS_SIM_SHAPE_H
#define KV_TESTS_SIM_SHAPE_H

#include <stddef.h>

struct kv_machine;

/* A hundred keys make a tree of several levels, and memory comes back slowly. No answer of the
 * machine may depend on it: nodes with such machines and with others run in one cluster. */
void shape_machine(struct kv_machine *machine);
/* Its records move all the time. No answer may depend on that either. */
void shape_defragmentation(struct kv_machine *machine);
/* Packs after few changes. An empty event log gets chunks of 2^chunk_bits events. */
void shape_packing(struct kv_machine *machine, unsigned chunk_bits);
/* So many marks say where its history can end; 0: as many as ever. With few marks a new quota
 * also counts few keys an entry. Both decide the state, so all machines of a run have the same. */
void shape_history(struct kv_machine *machine, size_t marks);
/* Short history gets a budget of so many bytes, and few zones if that is odd; 0: as much as ever.
 * That decides the state, too. */
void shape_past(struct kv_machine *machine, size_t short_bytes);
/* A piece of a move looks at so many records, and the sweep deletes fewer keys an entry; 0: as many
 * as ever. That decides the state, too. */
void shape_moves(struct kv_machine *machine, size_t records);

#endif
