/* What the node must know of a message before it is published. Core thread. */
#ifndef KV_MACHINE_COMMANDS_TOPIC_H
#define KV_MACHINE_COMMANDS_TOPIC_H

#include "proto/kv.pb-c.h"

#include <stdbool.h>

struct kv_answer;
struct kv_machine;
struct kv_subscribers;

/* Returns whether a topic would keep the message now. */
bool kv_machine_keeps_message(const struct kv_machine *machine, const Kv__Publish *command);
/* Returns the revision up to which a subscription of a topic without messages gets a gap. */
int64_t kv_machine_floor_revision(const struct kv_machine *machine);

/* --- subscribers.c --- */
const struct kv_subscribers *kv_machine_subscribers(const struct kv_machine *machine);
/* Finds PublishResult.receivers. KV_TOO_LARGE: the patterns take too much work. */
int kv_count_receivers(struct kv_machine *machine,
                       const Kv__Publish *command,
                       struct kv_answer *answer,
                       uint64_t *ret_n);

#endif
