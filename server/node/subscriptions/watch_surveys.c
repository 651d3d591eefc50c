#include "server/node/subscriptions/watch_surveys.h"

#include "common/math/min_max.h"

#include <stdlib.h>

/* Enough for 8,000 surveys of quiet ranges, or for 60 with the most changes. */
#define SURVEYS_BYTES_MAX KV_MIB

struct kv_watch_survey {
    struct kv_survey survey;
    struct kv_watch_group *group;
    struct kv_dlink link;
};

static uint64_t bytes_of(const struct kv_watch_survey *kept)
{
    return sizeof *kept + kept->survey.changes.capacity + kept->survey.next_key.capacity;
}

static struct kv_watch_group *oldest(const struct kv_watch_surveys *surveys)
{
    return KV_DLIST_FIRST(&surveys->all, struct kv_watch_survey, link)->group;
}

static void take_out(struct kv_watch_surveys *surveys, struct kv_watch_survey *kept)
{
    kv_dlist_remove(&surveys->all, &kept->link);
    surveys->bytes -= bytes_of(kept);
}

void kv_watch_surveys_drop(struct kv_watch_surveys *surveys, struct kv_watch_group *group)
{
    if (group->survey) {
        take_out(surveys, group->survey);
        kv_survey_deinit(&group->survey->survey);
        free(group->survey);
        group->survey = NULL;
    }
}

void kv_watch_surveys_clear(struct kv_watch_surveys *surveys)
{
    while (!kv_dlist_is_empty(&surveys->all)) {
        kv_watch_surveys_drop(surveys, oldest(surveys));
    }
}

const struct kv_survey *kv_watch_surveys_step(struct kv_watch_surveys *surveys,
                                              struct kv_machine *machine,
                                              struct kv_watch_group *group,
                                              int64_t revision,
                                              uint64_t *n_looked)
{
    const uint64_t records =
        kv_min_u64(kv_machine_records_from(machine, revision), KV_CATCH_UP_RECORDS);
    struct kv_watch_survey *kept = group->survey;

    if (records < KV_SURVEY_RECORDS_MIN) {
        return NULL;
    }
    if (kept) {
        take_out(surveys, kept);
    } else {
        kept = group->survey = malloc(sizeof *kept);
        if (!kept) {
            return NULL;
        }
        kv_survey_init(&kept->survey);
        kept->group = group;
    }
    *n_looked += kv_survey_step(
        &kept->survey, machine, &group->query, revision, records / KV_SURVEY_RECORDS_PER_LOOK);
    surveys->bytes += bytes_of(kept);
    while (surveys->bytes > SURVEYS_BYTES_MAX && !kv_dlist_is_empty(&surveys->all)) {
        kv_watch_surveys_drop(surveys, oldest(surveys));
    }
    kv_dlist_append(&surveys->all, &kept->link);
    return &kept->survey;
}
