/* Totals, orders and digests of ranges, computed in the plainest way: every key of the tree is
 * looked at. The machine uses ranks, the event log and a heap, so the two can disagree. */
#ifndef KV_TESTS_SIM_RANGES_H
#define KV_TESTS_SIM_RANGES_H

#include "server/machine/machine.h"

/* Returns what is wrong with the reply to a read in the machine's present state, or NULL. It judges
 * a Range or Digest that succeeded, and takes all keys as readable. */
const char *ranges_objection(const struct kv_machine *machine,
                             const Kv__Request *request,
                             const Kv__Reply *reply);

struct history_call;
/* Tells whether the machine, at the revision of a streamed Range, has the keys that the call got.
 */
bool ranges_explain_stream(struct kv_machine *machine,
                           const struct history_call *call,
                           const Kv__Range *range);

/* Returns the number of patterns whose keys are busy. */
size_t ranges_count_busy(const struct kv_machine *machine);
/* Tells whether the short events of the quiet keys surely fit into their budget. */
bool ranges_are_all_quiet_kept(struct kv_machine *machine);

struct truth;
/* Reads some keys around their true events, where only the archive has these. Returns what is
 * wrong, or NULL. `salt` chooses the events. */
const char *
ranges_archive_objection(struct kv_machine *machine, const struct truth *truth, uint64_t salt);
/* Copies the figures of Range.with_use from the call's reply. Outside the log they include the
 * reads that its node has not reported yet. */
void ranges_adopt_uses(Kv__Reply *reply, const struct history_call *call);

#endif
