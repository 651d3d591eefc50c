#include "server/machine/events/survey.h"

#include "common/reached.h"
#include "server/machine/events/internal.h"
#include "server/machine/state/retention.h"

#include <stdlib.h>
#include <string.h>

enum {
    ARCHIVE_LOOKS = 4,    /* what a search of the archive's index counts for */
    KEY_LOOKS_MAX = 1024, /* at the versions of one key, which no step can divide */
    REACH = 8,            /* a walk goes so many times as far back as its watch needs */
};

void kv_survey_init(struct kv_survey *survey)
{
    *survey = (struct kv_survey){0};
    kv_buf_init(&survey->changes, KV_SURVEY_CHANGES_MAX * sizeof(int64_t));
    kv_buf_init(&survey->next_key, KV_LONG_KEY_BYTES_MAX);
}

void kv_survey_deinit(struct kv_survey *survey)
{
    kv_buf_deinit(&survey->changes);
    kv_buf_deinit(&survey->next_key);
}

static const int64_t *changes_of(const struct kv_survey *survey)
{
    return (const int64_t *)(const void *)survey->changes.data;
}

static size_t count_changes(const struct kv_survey *survey)
{
    return survey->changes.size / sizeof(int64_t);
}

static uint64_t records_from(const struct kv_machine_history *log, int64_t revision)
{
    return kv_history_end_sequence(log) - kv_history_find(log, revision);
}

uint64_t kv_machine_records_from(const struct kv_machine *machine, int64_t revision)
{
    const struct kv_store *store = &machine->store;
    const int64_t base = store->history.base_revision;

    return revision > base ? records_from(&store->history, revision)
                           : records_from(&store->history, base + 1) +
                                 records_from(&store->past.archive.events, revision);
}

/* ---------------------------------------------------------------- the walk */

static int compare_revisions(const void *a, const void *b)
{
    const int64_t first = *(const int64_t *)a, second = *(const int64_t *)b;

    return (first > second) - (first < second);
}

static void sort_changes(struct kv_survey *survey)
{
    if (count_changes(survey) > 1) {
        qsort(survey->changes.data, count_changes(survey), sizeof(int64_t), compare_revisions);
    }
}

static void raise_from(struct kv_survey *survey, int64_t revision)
{
    survey->from = revision > survey->from ? revision : survey->from;
}

/* Ends the walk with a survey that covers no revision. */
static void give_up(struct kv_survey *survey)
{
    survey->state = KV_SURVEY_COMPLETE;
    survey->from = survey->to + 1;
    survey->is_cut = true;
}

static void drop_older_half(struct kv_survey *survey)
{
    const size_t half = count_changes(survey) / 2;

    sort_changes(survey);
    raise_from(survey, changes_of(survey)[half - 1] + 1);
    survey->is_cut = true;
    survey->changes.size -= half * sizeof(int64_t);
    memmove(survey->changes.data, changes_of(survey) + half, survey->changes.size);
}

static void add_change(struct kv_survey *survey, int64_t revision)
{
    if (count_changes(survey) == KV_SURVEY_CHANGES_MAX) {
        drop_older_half(survey);
    }
    if (revision <= survey->to &&
        kv_buf_append(&survey->changes, &revision, sizeof revision) != 0) {
        give_up(survey);
    }
}

/* Adds the changes of a key, the newest first. Returns the number of looks. */
static uint64_t
add_key(struct kv_survey *survey, struct kv_store *store, const struct kv_record *newest)
{
    const struct kv_archive *archive = &store->past.archive;
    const int64_t base = store->history.base_revision;
    const struct kv_record *record = newest;
    bool is_archived = false;
    uint64_t looks = 1;

    for (;;) {
        const int64_t revision = record ? record->mod_revision : 0;

        /* The chain of versions is whole only after the base revision. */
        if (revision <= base && !is_archived) {
            if (survey->from > base || !kv_archive_is_used(archive) ||
                (record && revision < survey->from)) {
                return looks;
            }
            is_archived = true;
            record = kv_archive_last(archive, newest, base);
        } else if (revision < survey->from) {
            return looks;
        } else if (looks > KEY_LOOKS_MAX) {
            /* What the walk has not seen of this key is not after this revision. */
            survey->from = revision + 1;
            survey->is_cut = true;
            return looks;
        } else {
            add_change(survey, revision);
            record = is_archived ? kv_archive_last(archive, newest, revision - 1)
                                 : kv_record_older(record, &store->copies);
        }
        looks += is_archived ? ARCHIVE_LOOKS : 1;
    }
}

/* A key stays in the tree, at least as a tombstone, while a watch can get one of its events. */
static uint64_t walk(struct kv_survey *survey,
                     struct kv_store *store,
                     const struct kv_event_query *query,
                     uint64_t max_looks)
{
    const struct kv_slice next_key = kv_slice_of(survey->next_key.data, survey->next_key.size);
    struct kv_tree_cursor cursor;
    uint64_t looks = 0;

    kv_tree_seek(&store->tree, next_key.size > 0 ? next_key : query->start, &cursor);
    kv_buf_clear(&survey->next_key);
    for (; survey->state == KV_SURVEY_WALKS; kv_tree_next(&cursor)) {
        const struct kv_record *record;

        kv_copies_reset(&store->copies);
        record = kv_tree_cursor_get(&cursor);
        if (!record || !kv_event_query_has(query, kv_record_key(record))) {
            sort_changes(survey);
            survey->state = KV_SURVEY_COMPLETE;
            break;
        }
        if (looks > 0 && looks >= max_looks) {
            KV_REACHED("survey-in-steps");
            if (kv_buf_append(&survey->next_key, record->bytes, kv_record_key_size(record)) != 0) {
                give_up(survey);
            }
            break;
        }
        looks += add_key(survey, store, record);
    }
    (void)kv_buf_trim(&survey->next_key, 0);
    return looks;
}

/* Watches with ever earlier revisions must cause few walks. */
static int64_t reach_back(int64_t newest, int64_t revision)
{
    return newest - revision < newest / REACH ? newest - REACH * (newest - revision) : 0;
}

uint64_t kv_survey_step(struct kv_survey *survey,
                        struct kv_machine *machine,
                        const struct kv_event_query *query,
                        int64_t revision,
                        uint64_t max_looks)
{
    const struct kv_key_span span = kv_event_query_span(query);

    if (survey->state != KV_SURVEY_WALKS) {
        if (revision <= survey->to && (revision >= survey->from || survey->is_cut)) {
            return 0;
        }
        survey->state = KV_SURVEY_WALKS;
        survey->to = machine->store.revision;
        survey->from = reach_back(survey->to, revision);
        survey->is_cut = false;
        kv_buf_clear(&survey->changes);
    }
    raise_from(survey, kv_machine_floor_of(machine, &span).start_revision);
    return walk(survey, &machine->store, query, max_looks);
}

int64_t kv_survey_next(const struct kv_survey *survey, int64_t revision)
{
    size_t low = 0, high;

    if (!survey || survey->state != KV_SURVEY_COMPLETE || revision < survey->from ||
        revision > survey->to) {
        return revision;
    }
    for (high = count_changes(survey); low < high;) {
        const size_t middle = low + (high - low) / 2;

        if (changes_of(survey)[middle] < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < count_changes(survey) ? changes_of(survey)[low] : survey->to + 1;
}
