#include "server/machine/store/history.h"
#include "server/machine/store/memory.h"
#include "server/machine/store/pack/chunk.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "common/limits.h"

#include <stdlib.h>
#include <string.h>

enum {
    CHUNK_BITS = 10,
    EVENT_COST = 16,
    ARCHIVED_COST = 88, /* more: the entry in the archive's index */
    EVENTS_SEARCHED = 16,
    DEAD_EVENTS_AHEAD = 16, /* prefetched */
    /* Marks closer than this are one: retention is no finer. */
    MARK_MS = 100,
};

void kv_history_init(struct kv_machine_history *history,
                     struct kv_tree *keys,
                     struct kv_tree *elements)
{
    *history = (struct kv_machine_history){.keys = keys,
                                           .elements = elements,
                                           .chunk_bits = CHUNK_BITS,
                                           .oldest_revision = KV_REVISION_FIRST,
                                           .base_revision = KV_REVISION_FIRST,
                                           .marks_max = KV_HISTORY_MARKS_MAX};
}

void kv_history_init_like(struct kv_machine_history *history,
                          const struct kv_machine_history *other)
{
    *history = (struct kv_machine_history){.keys = other->keys,
                                           .elements = other->elements,
                                           .chunk_bits = other->chunk_bits,
                                           .oldest_revision = other->oldest_revision,
                                           .base_revision = other->base_revision,
                                           .oldest_unix_ms = other->oldest_unix_ms,
                                           .is_archive = other->is_archive,
                                           .marks_max = other->marks_max};
}

/* Each chunk but the last has so many. */
static size_t chunk_events(const struct kv_machine_history *history)
{
    return (size_t)1 << history->chunk_bits;
}

void kv_history_deinit(struct kv_machine_history *history)
{
    for (size_t at = history->first_at; history->first; at = 0) {
        struct kv_history_chunk *chunk = history->first;

        for (; !chunk->places && at < chunk->n; at++) {
            if (chunk->records[at]->type == KV_RECORD_NAME) {
                kv_record_free(history->keys->slabs, chunk->records[at]);
            }
        }
        history->first = chunk->next;
        kv_chunk_free(chunk, history->keys->slabs);
    }
    free(history->marks);
    free(history->chunks);
    *history = (struct kv_machine_history){0};
}

/* A tombstone is counted with the event that made it, a value with the event that replaced it. */
static uint64_t logged_cost(const struct kv_record *record, const struct kv_record *older)
{
    return EVENT_COST + (record->tombstone ? kv_record_cost(record) : 0) +
           (older && !older->tombstone ? kv_record_cost(older) : 0) +
           (record->drops ? kv_record_large(older).bytes : 0);
}

/* The copy of the event has neither value nor life. */
uint64_t kv_archived_cost(const struct kv_record *record, const struct kv_record *older)
{
    return logged_cost(record, older) + ARCHIVED_COST + kv_record_cost(record) -
           record->value_size - kv_record_life_bytes(record);
}

static uint64_t event_cost(const struct kv_machine_history *history,
                           const struct kv_record *record,
                           const struct kv_record *older)
{
    return history->is_archive ? kv_archived_cost(record, older) : logged_cost(record, older);
}

static KV_APART void index_chunk(struct kv_machine_history *history, struct kv_history_chunk *chunk)
{
    if (history->n_chunks == history->chunks_capacity) {
        size_t capacity = history->chunks_capacity ? history->chunks_capacity * 2 : 1;
        struct kv_history_chunk **chunks =
            kv_machine_alloc(capacity * sizeof(struct kv_history_chunk *));

        for (size_t i = 0; i < history->n_chunks; i++) {
            chunks[i] = history->chunks[(history->chunks_first + i) % history->chunks_capacity];
        }
        free(history->chunks);
        history->chunks = chunks;
        history->chunks_capacity = capacity;
        history->chunks_first = 0;
    }
    history->chunks[(history->chunks_first + history->n_chunks++) % history->chunks_capacity] =
        chunk;
}

static void append_event(struct kv_machine_history *history, struct kv_record *record)
{
    struct kv_history_chunk *chunk = history->last;

    if (!chunk || chunk->n == chunk_events(history)) {
        chunk = kv_chunk_new(chunk_events(history), history->keys->slabs);
        if (history->last) {
            history->last->next = chunk;
        } else {
            history->first = chunk;
            history->first_at = 0;
        }
        history->last = chunk;
        index_chunk(history, chunk);
    }
    chunk->records[chunk->n++] = record;
    history->n_events++;
    history->n_noted++;
}

void kv_history_note(struct kv_machine_history *history, struct kv_record *record)
{
    const uint64_t cost = event_cost(history, record, record->older);
    const uint64_t short_cost = kv_event_is_short(record, record->older) ? cost : 0;
    const bool replaced = record->older && !record->older->tombstone;

    append_event(history, record);
    /* Only a snapshot or the start of an archive brings such an event. */
    if (record->mod_revision <= history->oldest_revision) {
        history->oldest_bytes += cost;
        history->oldest_short_bytes += short_cost;
        return;
    }
    history->bytes += cost;
    history->new_bytes += cost;
    history->short_bytes += short_cost;
    history->new_short_bytes += short_cost;
    history->versions += replaced;
    history->new_versions += replaced;
}

static struct kv_history_mark *mark_at(const struct kv_machine_history *history, size_t i)
{
    return &history->marks[(history->marks_first + i) % history->marks_capacity];
}

static void grow_marks(struct kv_machine_history *history)
{
    size_t capacity = history->marks_capacity ? history->marks_capacity * 2 : 256;
    struct kv_history_mark *marks = kv_machine_alloc(capacity * sizeof *marks);

    for (size_t i = 0; i < history->n_marks; i++) {
        marks[i] = *mark_at(history, i);
    }
    free(history->marks);
    history->marks = marks;
    history->marks_capacity = capacity;
    history->marks_first = 0;
}

/* Joins two and two: retention becomes coarser, never shorter. */
static void thin_marks(struct kv_machine_history *history)
{
    size_t n = 0;

    for (size_t i = 0; i < history->n_marks; i += 2) {
        struct kv_history_mark mark = *mark_at(history, i);

        if (i + 1 < history->n_marks) {
            const struct kv_history_mark *next = mark_at(history, i + 1);

            mark.revision = next->revision;
            mark.time_ms = next->time_ms;
            mark.unix_ms = next->unix_ms;
            mark.bytes += next->bytes;
            mark.short_bytes += next->short_bytes;
            mark.versions += next->versions;
            mark.has_quiet |= next->has_quiet;
        }
        *mark_at(history, n++) = mark;
    }
    history->n_marks = n;
}

/* The events behind the newest mark become this one's. */
static void take_new(struct kv_machine_history *history, struct kv_history_mark *mark)
{
    mark->bytes += history->new_bytes;
    mark->short_bytes += history->new_short_bytes;
    mark->versions += history->new_versions;
    mark->has_quiet |= history->has_new_quiet;
    history->has_new_quiet = false;
    history->new_bytes = 0;
    history->new_short_bytes = 0;
    history->new_versions = 0;
}

void kv_history_add_mark(struct kv_machine_history *history, const struct kv_history_mark *mark)
{
    if (history->n_marks >= history->marks_max) {
        thin_marks(history);
    }
    if (history->n_marks == history->marks_capacity) {
        grow_marks(history);
    }
    history->n_marks++;
    *mark_at(history, history->n_marks - 1) = (struct kv_history_mark){
        .revision = mark->revision, .time_ms = mark->time_ms, .unix_ms = mark->unix_ms};
    take_new(history, mark_at(history, history->n_marks - 1));
}

void kv_history_mark(struct kv_machine_history *history, int64_t revision, int64_t time_ms)
{
    struct kv_history_mark *last = history->n_marks ? mark_at(history, history->n_marks - 1) : NULL;

    if (last && time_ms - last->time_ms < MARK_MS && history->n_marks > 1) {
        last->revision = revision;
        last->unix_ms = history->entry_unix_ms;
        take_new(history, last);
        return;
    }
    kv_history_add_mark(history,
                        &(struct kv_history_mark){.revision = revision,
                                                  .time_ms = time_ms,
                                                  .unix_ms = history->entry_unix_ms});
}

const struct kv_history_mark *kv_history_first_mark(const struct kv_machine_history *history)
{
    return history->n_marks > 0 ? mark_at(history, 0) : NULL;
}

int64_t kv_history_date_of(const struct kv_machine_history *history, int64_t revision)
{
    size_t low = 0, high = history->n_marks;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (mark_at(history, middle)->revision < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < history->n_marks ? mark_at(history, low)->unix_ms : history->entry_unix_ms;
}

int64_t kv_history_revision_before(const struct kv_machine_history *history, int64_t time_ms)
{
    size_t n = history->n_marks;

    while (n > 0 && mark_at(history, n - 1)->time_ms >= time_ms) {
        n--;
    }
    return n > 0 ? mark_at(history, n - 1)->revision : history->oldest_revision;
}

/* Dates need not ascend: the leader's clock may be set back. */
bool kv_history_mark_by(const struct kv_machine_history *history,
                        int64_t unix_ms,
                        int64_t undated_ms,
                        struct kv_history_mark *ret_mark)
{
    const struct kv_history_mark oldest = {.revision = history->oldest_revision,
                                           .unix_ms = history->oldest_unix_ms};

    for (size_t n = history->n_marks;; n--) {
        const struct kv_history_mark *mark = n > 0 ? mark_at(history, n - 1) : &oldest;
        const bool has_ended = (mark->unix_ms != 0 ? mark->unix_ms : undated_ms) <= unix_ms;

        if (has_ended || n == 0) {
            *ret_mark = *mark;
            return has_ended;
        }
    }
}

void kv_history_copy_marks(const struct kv_machine_history *history, struct kv_history_mark *marks)
{
    for (size_t i = 0; i < history->n_marks; i++) {
        marks[i] = *mark_at(history, i);
    }
}

/* Moves the oldest revision to the oldest mark. */
static void take_mark(struct kv_machine_history *history)
{
    const struct kv_history_mark *mark = mark_at(history, 0);

    history->oldest_revision = mark->revision;
    history->oldest_unix_ms = mark->unix_ms;
    history->bytes -= mark->bytes;
    history->short_bytes -= mark->short_bytes;
    history->versions -= mark->versions;
    history->marks_first = (history->marks_first + 1) % history->marks_capacity;
    history->n_marks--;
}

/* What the events behind `from` up to `to` cost. */
static void sum_events(const struct kv_machine_history *history,
                       int64_t from,
                       int64_t to,
                       struct kv_history_mark *ret)
{
    const uint64_t end = kv_history_end_sequence(history);
    struct kv_copies *copies = history->keys->copies;
    const size_t mark = kv_copies_mark(copies);

    *ret = (struct kv_history_mark){0};
    for (uint64_t i = kv_history_find(history, from + 1);
         i < end && kv_history_revision_at(history, i) <= to;
         i++) {
        const struct kv_record *record = kv_history_peek(history, i);
        const struct kv_record *older = kv_record_older(record, copies);
        const uint64_t cost = event_cost(history, record, older);

        ret->bytes += cost;
        ret->short_bytes += kv_event_is_short(record, older) ? cost : 0;
        ret->versions += older && !older->tombstone;
        kv_copies_rewind(copies, mark);
        kv_fiber_step();
    }
}

/* Moves the base after the oldest revision has moved. */
static void move_base(struct kv_machine_history *history, bool keeps_oldest)
{
    struct kv_history_mark kept;

    history->base_revision = history->oldest_revision - keeps_oldest;
    sum_events(history, history->base_revision, history->oldest_revision, &kept);
    history->oldest_bytes = kept.bytes;
    history->oldest_short_bytes = kept.short_bytes;
}

void kv_history_compact(struct kv_machine_history *history, int64_t revision, bool keeps_oldest)
{
    struct kv_history_mark part;

    if (revision < history->oldest_revision ||
        (revision == history->oldest_revision && keeps_oldest)) {
        return;
    }
    while (history->n_marks > 0 && mark_at(history, 0)->revision <= revision) {
        take_mark(history);
    }
    /* A revision within the oldest mark, or after the newest, takes a part of that. */
    sum_events(history, history->oldest_revision, revision, &part);
    if (revision > history->oldest_revision && (part.bytes > 0 || !history->is_archive)) {
        history->oldest_unix_ms = kv_history_date_of(history, revision);
    }
    history->oldest_revision = revision;
    move_base(history, keeps_oldest);
    history->bytes -= part.bytes;
    history->short_bytes -= part.short_bytes;
    history->versions -= part.versions;
    if (history->n_marks > 0) {
        mark_at(history, 0)->bytes -= part.bytes;
        mark_at(history, 0)->short_bytes -= part.short_bytes;
        mark_at(history, 0)->versions -= part.versions;
    } else {
        history->new_bytes -= part.bytes;
        history->new_short_bytes -= part.short_bytes;
        history->new_versions -= part.versions;
    }
}

/* The first revision has no events, so none of it is ever gone. */
int64_t kv_history_oldest_start(const struct kv_machine_history *history)
{
    return history->oldest_revision == KV_REVISION_FIRST ? KV_REVISION_FIRST
                                                         : history->base_revision + 1;
}

/* ---------------------------------------------------------------- memory */

int64_t kv_history_first_revision(const struct kv_machine_history *history)
{
    return history->n_events ? kv_chunk_revision(history->first, history->first_at) : INT64_MAX;
}

bool kv_history_has_dead(const struct kv_machine_history *history)
{
    return kv_history_first_revision(history) <= history->base_revision;
}

static void drop_first_event(struct kv_machine_history *history)
{
    struct kv_history_chunk *chunk = history->first;

    history->n_events--;
    if (++history->first_at == chunk->n) {
        history->first = chunk->next;
        history->first_at = 0;
        history->first_sequence += chunk->n;
        history->chunks_first = (history->chunks_first + 1) % history->chunks_capacity;
        history->n_chunks--;
        if (!chunk->next) {
            history->last = NULL;
        }
        history->n_packed -= history->n_packed > 0;
        kv_tree_retire_chunk(history->keys, chunk);
    }
}

/* The first event of a series frees the version before it. The series goes with the next version.
 */
struct kv_record *kv_history_take_dead(struct kv_machine_history *history)
{
    struct kv_record **link = kv_chunk_link(history->first, history->first_at);
    struct kv_record *record = link ? *link : NULL;
    const size_t ahead = history->first_at + DEAD_EVENTS_AHEAD;

    if (!history->first->places && ahead < history->first->n) {
        __builtin_prefetch(history->first->records[ahead]);
        __builtin_prefetch(history->first->records[ahead]->bytes);
    }
    drop_first_event(history);
    if (record && record->type == KV_RECORD_NAME) {
        kv_tree_retire_record(history->keys, record);
        return NULL;
    }
    return record;
}

/* ---------------------------------------------------------------- by sequence */

uint64_t kv_history_first_sequence(const struct kv_machine_history *history)
{
    return history->first_sequence + history->first_at;
}

uint64_t kv_history_end_sequence(const struct kv_machine_history *history)
{
    return kv_history_first_sequence(history) + history->n_events;
}

static struct kv_history_chunk *
chunk_of(const struct kv_machine_history *history, uint64_t sequence, size_t *ret_at)
{
    const uint64_t place = sequence - history->first_sequence;
    const size_t chunk = history->chunks_first + (place >> history->chunk_bits);

    *ret_at = place & (chunk_events(history) - 1);
    return history->chunks[chunk & (history->chunks_capacity - 1)];
}

KV_APART struct kv_record *kv_history_peek(const struct kv_machine_history *history,
                                           uint64_t sequence)
{
    size_t at;
    const struct kv_history_chunk *chunk = chunk_of(history, sequence, &at);

    return kv_chunk_get(chunk, at, history->keys->copies);
}

/* While an event is there, so are all later versions of its key. */
struct kv_record *kv_history_resolve(const struct kv_tree *tree, struct kv_record *event)
{
    struct kv_record *record = event;

    if (event->type == KV_RECORD_NAME) {
        record = kv_record_first_after(kv_tree_find(tree, kv_record_key(event)), 0);
        KV_ASSERT(record->mod_revision == event->mod_revision);
    }
    return record;
}

struct kv_record *kv_history_at(const struct kv_machine_history *history, uint64_t sequence)
{
    struct kv_record *event = kv_history_peek(history, sequence);

    return kv_history_resolve(event->is_element ? history->elements : history->keys, event);
}

int64_t kv_history_revision_at(const struct kv_machine_history *history, uint64_t sequence)
{
    size_t at;
    const struct kv_history_chunk *chunk = chunk_of(history, sequence, &at);

    return kv_chunk_revision(chunk, at);
}

uint64_t kv_history_find(const struct kv_machine_history *history, int64_t revision)
{
    uint64_t low = kv_history_first_sequence(history);
    uint64_t high = kv_history_end_sequence(history);

    while (low < high) {
        const uint64_t middle = low + (high - low) / 2;

        if (kv_history_revision_at(history, middle) < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* ---------------------------------------------------------------- packing and moving */

static uint64_t packed_sequence(const struct kv_machine_history *history)
{
    return history->first_sequence +
           (history->n_packed > 0 ? history->n_packed * chunk_events(history) : history->first_at);
}

int64_t kv_history_packed_revision(const struct kv_machine_history *history)
{
    return history->n_events > 0 ? kv_history_revision_at(history, packed_sequence(history))
                                 : INT64_MAX;
}

size_t kv_history_pack(struct kv_machine_history *history)
{
    size_t at;
    struct kv_history_chunk *chunk = chunk_of(history, packed_sequence(history), &at);

    KV_ASSERT(kv_history_can_pack(history) && !history->keys->pins);
    kv_chunk_pack(chunk, at, history->keys->slabs);
    history->n_packed++;
    history->n_released += chunk->names ? chunk->names->n_rows : 0;
    return chunk->n * KV_RECORD_LOOK_WORK + (chunk->n - chunk->capacity) * KV_RECORD_PACK_WORK;
}

bool kv_history_may_point_to(const struct kv_machine_history *history,
                             const struct kv_record *record)
{
    return kv_is_series(record) ||
           record->mod_revision >= (kv_chunk_names(record) ? kv_history_packed_revision(history)
                                                           : kv_history_first_revision(history));
}

KV_INLINE struct kv_record **kv_history_move(struct kv_machine_history *history, uint64_t sequence)
{
    size_t at;
    struct kv_history_chunk *chunk = chunk_of(history, sequence, &at);

    if (at == 0 || sequence == kv_history_first_sequence(history)) {
        kv_chunk_move(chunk, history->keys->slabs);
    }
    /* The first chunk also points to freed records. No link comes before its own event, so a walk
     * misses none of a chunk that is packed meanwhile. */
    if (chunk->places && chunk != history->first) {
        return at + chunk->capacity >= chunk->n ? &chunk->records[at + chunk->capacity - chunk->n]
                                                : NULL;
    }
    return kv_chunk_link(chunk, at);
}

struct kv_record **kv_history_link_to(const struct kv_machine_history *history,
                                      const struct kv_record *record)
{
    uint64_t sequence = kv_history_find(history, record->mod_revision + 1);

    for (size_t n = 0; n < EVENTS_SEARCHED && sequence > kv_history_first_sequence(history); n++) {
        size_t at;
        const struct kv_history_chunk *chunk = chunk_of(history, --sequence, &at);
        struct kv_record **link = kv_chunk_link(chunk, at);

        if (link && *link == record) {
            return link;
        }
    }
    return NULL;
}

/* ---------------------------------------------------------------- going back */

void kv_history_save(const struct kv_machine_history *history, struct kv_history_point *ret_point)
{
    *ret_point = (struct kv_history_point){
        .last = history->last,
        .last_n = history->last ? history->last->n : 0,
        .n_events = history->n_events,
        .n_noted = history->n_noted,
        .key_writes = history->key_writes,
        .key_deletions = history->key_deletions,
        .bytes = history->bytes,
        .versions = history->versions,
        .new_bytes = history->new_bytes,
        .new_versions = history->new_versions,
        .short_bytes = history->short_bytes,
        .new_short_bytes = history->new_short_bytes,
    };
}

/* Takes the newest chunks away, and the events of the one at the point that came behind it. */
static void cut_events(struct kv_machine_history *history, const struct kv_history_point *point)
{
    struct kv_history_chunk *chunk = point->last ? point->last->next : history->first;

    while (chunk) {
        struct kv_history_chunk *next = chunk->next;

        kv_chunk_free(chunk, history->keys->slabs);
        chunk = next;
        history->n_chunks--;
    }
    history->last = point->last;
    if (point->last) {
        point->last->next = NULL;
        point->last->n = point->last_n;
    } else {
        history->first = NULL;
        history->first_at = 0;
    }
}

void kv_history_undo(struct kv_machine_history *history,
                     const struct kv_history_point *point,
                     void (*fn)(void *arg, struct kv_record *record),
                     void *arg)
{
    const uint64_t first = kv_history_first_sequence(history) + point->n_events;
    const size_t n = (size_t)(history->n_events - point->n_events);
    struct kv_record **events = kv_machine_alloc((n + 1) * sizeof(struct kv_record *));

    for (size_t i = 0; i < n; i++) {
        kv_fiber_step();
        events[i] = kv_history_at(history, first + i);
    }
    cut_events(history, point);
    history->n_events = point->n_events;
    history->n_noted = point->n_noted;
    history->key_writes = point->key_writes;
    history->key_deletions = point->key_deletions;
    history->bytes = point->bytes;
    history->versions = point->versions;
    history->new_bytes = point->new_bytes;
    history->new_versions = point->new_versions;
    history->short_bytes = point->short_bytes;
    history->new_short_bytes = point->new_short_bytes;
    for (size_t i = n; i > 0; i--) {
        fn(arg, events[i - 1]);
    }
    free(events);
}

void kv_history_read(const struct kv_machine_history *history, struct kv_history_reader *ret_reader)
{
    *ret_reader = (struct kv_history_reader){
        history->first, chunk_events(history), history->first_at, history->n_events};
}

void kv_history_read_after(const struct kv_machine_history *history,
                           int64_t revision,
                           struct kv_history_reader *ret_reader)
{
    const size_t full = chunk_events(history);
    struct kv_history_reader reader;
    size_t n;

    kv_history_read(history, &reader);
    /* Whole chunks first. One that is followed by more events is full. */
    while (reader.left > full - reader.at &&
           kv_chunk_revision(reader.chunk, full - 1) <= revision) {
        reader.left -= full - reader.at;
        reader.chunk = reader.chunk->next;
        reader.at = 0;
    }
    n = reader.left < full - reader.at ? (size_t)reader.left : full - reader.at;
    while (n > 0) {
        const size_t half = n / 2;

        if (kv_chunk_revision(reader.chunk, reader.at + half) <= revision) {
            reader.at += half + 1;
            reader.left -= half + 1;
            n -= half + 1;
        } else {
            n = half;
        }
    }
    *ret_reader = reader;
}

struct kv_record *kv_history_reader_peek(const struct kv_history_reader *reader,
                                         struct kv_copies *copies)
{
    return reader->left > 0 ? kv_chunk_get(reader->chunk, reader->at, copies) : NULL;
}

/* Looks neither at a chunk's `n` nor at the last one's `next`: the core changes those. */
void kv_history_reader_next(struct kv_history_reader *reader)
{
    if (--reader->left > 0 && ++reader->at == reader->chunk_events) {
        reader->chunk = reader->chunk->next;
        reader->at = 0;
    }
}

void kv_history_check_invariants(const struct kv_machine_history *history, int64_t revision)
{
    uint64_t bytes = history->new_bytes;
    uint64_t short_bytes = history->new_short_bytes;
    uint64_t versions = history->new_versions;
    int64_t before = history->oldest_revision;
    struct kv_history_mark kept;

    for (size_t i = 0; i < history->n_marks; i++) {
        const struct kv_history_mark *mark = mark_at(history, i);

        KV_ASSERT(mark->revision > before);
        before = mark->revision;
        bytes += mark->bytes;
        short_bytes += mark->short_bytes;
        versions += mark->versions;
    }
    KV_ASSERT(history->is_archive ? before <= revision : before == revision);
    KV_ASSERT(history->base_revision == history->oldest_revision ||
              history->base_revision == history->oldest_revision - 1);
    sum_events(history, history->base_revision, history->oldest_revision, &kept);
    KV_ASSERT(kept.bytes == history->oldest_bytes &&
              kept.short_bytes == history->oldest_short_bytes);
    KV_ASSERT(short_bytes == history->short_bytes);
    KV_ASSERT(bytes == history->bytes && versions == history->versions);
    KV_ASSERT(history->n_marks <= history->marks_max);
}
