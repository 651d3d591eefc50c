/* Which snapshots are kept, and the removal of files that are not. */
#include "common/assert.h"
#include "common/math/min_max.h"
#include "raft/snapshot/snapshots.h"

#include <string.h>

void kv_snapshots_init(struct kv_snapshots *s, const struct kv_snapshots_options *options)
{
    *s = (struct kv_snapshots){.options = *options};
    kv_buf_init(&s->take.configuration, KV_CONFIGURATION_BYTES_MAX);
    kv_buf_init(&s->take.raw, KV_SNAPSHOT_BLOCK_BYTES_MAX);
    kv_buf_init(&s->check.raw, KV_SNAPSHOT_BLOCK_BYTES_MAX);
    s->take.snapshots = s->removal.snapshots = s->check.snapshots = s;
    s->take.pace.rest_ms = KV_SNAPSHOT_TAKE_REST_MS;
    kv_fetch_init(&s->fetch, s);
}

static void forget(struct kv_snapshots *s, size_t i)
{
    kv_buf_deinit(&s->kept[i].configuration);
    s->n_kept--;
    memmove(s->kept + i, s->kept + i + 1, (s->n_kept - i) * sizeof s->kept[0]);
}

void kv_snapshots_deinit(struct kv_snapshots *s)
{
    if (s->take.state) {
        s->options.state->snapshot_close(s->options.state_arg, s->take.state);
    }
    kv_snapshot_writer_close(s->take.writer);
    kv_buf_deinit(&s->take.configuration);
    kv_buf_deinit(&s->take.raw);
    kv_snapshot_reader_close(s->check.reader);
    kv_buf_deinit(&s->check.raw);
    for (size_t i = 0; i < KV_MEMBERS_MAX; i++) {
        kv_buf_deinit(&s->serves[i].data);
    }
    while (s->n_kept > 0) {
        forget(s, 0);
    }
    kv_fetch_deinit(&s->fetch);
}

bool kv_snapshots_idle(const struct kv_snapshots *s)
{
    for (size_t i = 0; i < KV_MEMBERS_MAX; i++) {
        if (s->serves[i].under_way) {
            return false;
        }
    }
    return !s->take.under_way && !s->removal.under_way && !s->check.under_way &&
           !kv_fetch_has_job(&s->fetch);
}

void kv_snapshots_quiesce(struct kv_snapshots *s)
{
    s->is_quiescing = true;
    s->take.is_cancelled = true;
    kv_fetch_cancel(&s->fetch);
    /* No new one is begun. */
    s->retry_ms = UINT64_MAX;
}

size_t kv_snapshots_slice_bytes(const struct kv_snapshots *s, size_t usual)
{
    size_t wanted = s->options.slice_bytes;

    return wanted && wanted < usual ? wanted : usual;
}

void kv_snapshots_submit(const struct kv_snapshots *s, struct kv_job *job)
{
    const struct kv_worker *worker = &s->options.env->snapshot_worker;

    worker->ops->submit(worker->worker, job);
}

/* ---------------------------------------------------------------- what is kept */

struct kv_kept_snapshot *kv_snapshots_find(struct kv_snapshots *s, uint64_t index, uint64_t term)
{
    for (size_t i = 0; i < s->n_kept; i++) {
        if (s->kept[i].descriptor.index == index && s->kept[i].descriptor.term == term) {
            return &s->kept[i];
        }
    }
    return NULL;
}

uint64_t kv_snapshots_newest_bytes(const struct kv_snapshots *s)
{
    return s->n_kept > 0 ? s->kept[0].descriptor.size_bytes : 0;
}

uint64_t kv_snapshots_next_bytes(const struct kv_snapshots *s)
{
    const uint64_t state = kv_max_u64(s->options.state->bytes(s->options.state_arg),
                                      s->take.under_way ? s->take.state_bytes : 0);
    const uint64_t grown = state - kv_min_u64(state, s->state_bytes);

    return kv_min_u64(state, kv_snapshots_newest_bytes(s) + grown);
}

struct kv_snapshot_progress kv_snapshots_progress(const struct kv_snapshots *s)
{
    const struct kv_fetch *fetch = &s->fetch;
    const uint64_t size = fetch->descriptor.size_bytes;
    const uint64_t written = s->take.written_bytes;

    if (kv_fetch_is_receiving(fetch)) {
        return (struct kv_snapshot_progress){"fetched", fetch->written_offset, size};
    }
    if (fetch->state == KV_FETCH_LOADING) {
        return (struct kv_snapshot_progress){"loaded", fetch->loaded_offset, size};
    }
    if (s->take.under_way) {
        return (struct kv_snapshot_progress){
            "written", written, kv_max_u64(written, kv_snapshots_next_bytes(s))};
    }
    return (struct kv_snapshot_progress){0};
}

static bool is_fetched(const struct kv_kept_snapshot *kept, uint64_t now_ms)
{
    return kept->fetched_ms != 0 && now_ms < kept->fetched_ms + KV_SNAPSHOT_FETCH_IDLE_MS;
}

void kv_snapshots_keep(struct kv_snapshots *s,
                       const struct kv_snapshot_descriptor *descriptor,
                       struct kv_slice configuration,
                       bool in_place_of_all)
{
    struct kv_kept_snapshot kept = {.descriptor = *descriptor};

    s->is_take_due = false;
    if (s->n_kept == KV_SNAPSHOTS_MAX) {
        /* unreached: more peers would have to fetch than a test has */
        forget(s, s->n_kept - 1); /* its file goes at the next start */
    }
    kv_buf_init(&kept.configuration, KV_CONFIGURATION_BYTES_MAX);
    if (kv_buf_append(&kept.configuration, configuration.data, configuration.size) != 0) {
        struct kv_error error;

        (void)!kv_error_set(&error, KV_NO_MEMORY, "no memory to keep a snapshot");
        s->options.ops->die(s->options.arg, &error);
    }
    memmove(s->kept + 1, s->kept, s->n_kept * sizeof s->kept[0]);
    s->kept[0] = kept;
    s->n_kept++;
    /* The log before an installed one is gone: those before it lead nowhere. */
    for (size_t i = 1; in_place_of_all && i < s->n_kept; i++) {
        s->kept[i].fetched_ms = 0;
    }
    kv_snapshots_prune(s);
}

void kv_snapshots_drop(struct kv_snapshots *s, uint64_t index, uint64_t term, bool file_goes)
{
    const struct kv_kept_snapshot *kept = kv_snapshots_find(s, index, term);

    if (kept) {
        forget(s, (size_t)(kept - s->kept));
    }
    if (file_goes) {
        kv_snapshots_remove(s, index, term);
    }
    s->is_take_due = true;
    s->retry_ms = 0;
}

uint64_t kv_snapshots_release_index(const struct kv_snapshots *s)
{
    uint64_t now_ms = s->options.ops->now_ms(s->options.arg);
    uint64_t index = s->n_kept > 1                              ? s->kept[1].descriptor.index
                     : s->options.ops->is_roomy(s->options.arg) ? 0
                                                                : s->kept[0].descriptor.index;

    for (size_t i = 0; i < s->n_kept; i++) {
        if (is_fetched(&s->kept[i], now_ms) && s->kept[i].descriptor.index < index) {
            index = s->kept[i].descriptor.index;
        }
    }
    return index;
}

/* ---------------------------------------------------------------- what is removed */

static void run_removal(struct kv_job *job)
{
    const struct kv_snapshot_removal *removal = (struct kv_snapshot_removal *)job;
    const struct kv_disk *disk = &removal->snapshots->options.env->disk;
    struct kv_error error;

    /* What stays is removed at the next start. */
    if (removal->gives_way) {
        (void)!kv_snapshot_remove_slowly(disk, removal->index, removal->term, &error);
    } else {
        (void)!kv_snapshot_remove(disk, removal->index, removal->term, &error);
    }
}

static void removal_done(struct kv_job *job)
{
    struct kv_snapshot_removal *removal = (struct kv_snapshot_removal *)job;
    struct kv_snapshots *s = removal->snapshots;

    removal->under_way = false;
    if (!s->options.ops->has_ended(s->options.arg)) {
        kv_snapshots_prune(s);
    }
}

static void
submit_removal(struct kv_snapshots *s, uint64_t index, uint64_t term, uint64_t size_bytes)
{
    s->removal.size_bytes = size_bytes;
    s->removal.index = index;
    s->removal.term = term;
    s->removal.under_way = true;
    s->removal.gives_way = kv_snapshots_give_way(s);
    s->removal.job.run = run_removal;
    s->removal.job.done = removal_done;
    kv_snapshots_submit(s, &s->removal.job);
}

void kv_snapshots_remove(struct kv_snapshots *s, uint64_t index, uint64_t term)
{
    /* Beyond the bound it goes at the next start. */
    if (!kv_snapshots_find(s, index, term) && s->n_unwanted < KV_SNAPSHOTS_MAX) {
        s->unwanted[s->n_unwanted++] = (struct kv_snapshot_id){.index = index, .term = term};
        kv_snapshots_prune(s);
    }
}

bool kv_snapshots_is_removing(const struct kv_snapshots *s)
{
    return s->removal.under_way || s->n_unwanted > 0;
}

uint64_t kv_snapshots_spare_bytes(const struct kv_snapshots *s)
{
    const uint64_t now_ms = s->options.ops->now_ms(s->options.arg);
    uint64_t bytes = s->removal.under_way ? s->removal.size_bytes : 0;

    for (size_t i = 1; i < s->n_kept; i++) {
        bytes += is_fetched(&s->kept[i], now_ms) ? 0 : s->kept[i].descriptor.size_bytes;
    }
    return bytes;
}

/* Two are kept, one when the disk is tight, and those that somebody fetches. */
void kv_snapshots_prune(struct kv_snapshots *s)
{
    size_t wanted = s->options.ops->is_roomy(s->options.arg) ? 2 : 1;
    uint64_t now_ms = s->options.ops->now_ms(s->options.arg);

    if (s->n_unwanted > 0 && !s->removal.under_way) {
        s->n_unwanted--;
        submit_removal(s, s->unwanted[s->n_unwanted].index, s->unwanted[s->n_unwanted].term, 0);
    }
    for (size_t i = s->n_kept; i > wanted && !s->removal.under_way; i--) {
        const struct kv_kept_snapshot *kept = &s->kept[i - 1];

        if (is_fetched(kept, now_ms) && s->n_kept < KV_SNAPSHOTS_MAX) {
            continue;
        }
        submit_removal(
            s, kept->descriptor.index, kept->descriptor.term, kept->descriptor.size_bytes);
        forget(s, i - 1);
    }
}
