/* Checks of the revision of a read, by the floor of its keys (store/past/past.h). Each returns 0,
 * KV_INVALID, KV_COMPACTED or KV_FUTURE_REVISION. */
#ifndef KV_MACHINE_COMMANDS_PAST_H
#define KV_MACHINE_COMMANDS_PAST_H

#include "server/machine/commands/answer.h"

int kv_check_keys_at(struct kv_machine *machine,
                     const ProtobufCBinaryData *keys,
                     size_t n_keys,
                     int64_t revision,
                     struct kv_answer *answer) KV_MUST_CHECK;
int kv_check_bounds_at(struct kv_machine *machine,
                       const struct kv_bounds *bounds,
                       int64_t revision,
                       struct kv_answer *answer) KV_MUST_CHECK;

#endif
