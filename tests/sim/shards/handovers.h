/* Judges how slots pass between shards. It sees the states that each committed log leads to, and
 * the true time at which each entry was first applied. It reads no piece and no record of a move.
 */
#ifndef KV_TESTS_SIM_HANDOVERS_H
#define KV_TESTS_SIM_HANDOVERS_H

#include "tests/sim/check/lives.h"

struct handovers;

struct handovers *handovers_new(void);
/* Takes NULL. */
void handovers_free(struct handovers *handovers);
/* After each request and entry of a shard's log, one shard after the other. */
void handovers_look(struct handovers *handovers,
                    struct kv_machine *machine,
                    const struct lives *lives,
                    struct checkers *checkers);
/* Demands that no slot ever has two serving shards, and each has one at the end. A shard must begin
 * to serve a slot with what the last one had. Returns the number of takeovers. */
uint64_t handovers_judge(struct handovers *handovers, struct checkers *checkers);
/* After that: returns the mod_revision that a version of a key had before all its moves. */
int64_t handovers_origin(const struct handovers *handovers, struct kv_slice key, int64_t revision);

#endif
