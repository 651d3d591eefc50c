/* The surveys (events/survey.h) of the groups whose watches were behind most recently. A survey
 * stays for later watches of its group, until others need its memory. Core thread. */
#ifndef KV_NODE_WATCH_SURVEYS_H
#define KV_NODE_WATCH_SURVEYS_H

#include "server/machine/events/survey.h"
#include "server/node/subscriptions/watch_index.h"

/* Zero-initialise. */
struct kv_watch_surveys {
    struct kv_dlist all; /* the least recently used one first */
    uint64_t bytes;
};

/* Takes a step of the group's survey for a watch at this revision, if the watch is far behind.
 * Adds its looks to *n_looked. Returns the survey, or NULL; it is valid until the next call. */
const struct kv_survey *kv_watch_surveys_step(struct kv_watch_surveys *surveys,
                                              struct kv_machine *machine,
                                              struct kv_watch_group *group,
                                              int64_t revision,
                                              uint64_t *n_looked);
/* Frees the group's survey, if it has one. */
void kv_watch_surveys_drop(struct kv_watch_surveys *surveys, struct kv_watch_group *group);
void kv_watch_surveys_clear(struct kv_watch_surveys *surveys);

#endif
