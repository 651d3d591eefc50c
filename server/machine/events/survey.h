/* A survey finds the revisions that have changed a range, from the versions of its keys. A watch
 * that is behind then skips all other revisions, and does not read their records.
 *
 * The keys are walked in bounded steps, and the store may change between two steps. Threads and
 * memory are as in events.h. See docs/internals/watches.md, W12. */
#ifndef KV_MACHINE_SURVEY_H
#define KV_MACHINE_SURVEY_H

#include "server/machine/events/events.h"

enum {
    /* A survey that finds more keeps the newer half. A watch that misses the others has so many
     * events to send that reading the records between them matters little. */
    KV_SURVEY_CHANGES_MAX = 2048,
    /* Fewer records are read in the time that a survey takes to begin. */
    KV_SURVEY_RECORDS_MIN = 32,
    /* A step looks at one key or version for so many records that the watch would read. */
    KV_SURVEY_RECORDS_PER_LOOK = 4,
};

enum kv_survey_state { KV_SURVEY_NONE, KV_SURVEY_WALKS, KV_SURVEY_COMPLETE };

struct kv_survey {
    enum kv_survey_state state;
    int64_t from, to; /* the revisions that it covers */
    bool is_cut;      /* it has dropped changes, so another walk would not reach further back */
    struct kv_buf changes;  /* revisions as int64_t; they ascend when it is complete */
    struct kv_buf next_key; /* of the walk; empty: the start of the range */
};

void kv_survey_init(struct kv_survey *survey);
void kv_survey_deinit(struct kv_survey *survey);

/* Returns how many records a watch without a survey reads from the revision on. */
uint64_t kv_machine_records_from(const struct kv_machine *machine, int64_t revision);
/* Takes a step towards a survey that covers the revision, which is not before the query's start
 * revision. All calls for one survey have the same range and machine. Returns the number of looks:
 * at most max_looks, and those at the versions of one key. Without memory it covers nothing. */
uint64_t kv_survey_step(struct kv_survey *survey,
                        struct kv_machine *machine,
                        const struct kv_event_query *query,
                        int64_t revision,
                        uint64_t max_looks);
/* Returns the first revision from this one on that may have changed the range. Takes NULL. */
int64_t kv_survey_next(const struct kv_survey *survey, int64_t revision);

#endif
