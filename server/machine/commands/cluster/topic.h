/* What the node must know of a message before it is published. Core thread. */
#ifndef KV_MACHINE_COMMANDS_TOPIC_H
#define KV_MACHINE_COMMANDS_TOPIC_H

#include "proto/kv.pb-c.h"

#include <stdbool.h>

struct kv_machine;

/* Returns whether a topic would keep the message now. */
bool kv_machine_keeps_message(const struct kv_machine *machine, const Kv__Publish *command);
/* Returns the revision up to which a subscription of a topic without messages gets a gap. */
int64_t kv_machine_floor_revision(const struct kv_machine *machine);

#endif
