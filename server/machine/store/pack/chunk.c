#include "server/machine/store/pack/chunk.h"

#include "common/inline.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>

/* A cell that says nothing about its event repeats the one before, which takes the fewest bits. */
enum place_column { IS_NAME, NAME_ROW, RECORD_INDEX, SERIES_ROW, PLACE_COLUMNS };
enum name_column { REVISION, IS_ELEMENT, IS_LARGE, SUPERSEDED, IS_SHORT, WORDS };

enum {
    SERIES_ROWS_MIN = 5, /* fewer versions take less memory as records */
    WORDS_MAX = 2,
    RECORDS_AHEAD = 16,
    SEEN_BITS = 11,
};
_Static_assert(1 << SEEN_BITS >= 2 * KV_TABLE_ROWS_MAX, "a search finds a free slot soon");

static size_t records_bytes(size_t capacity)
{
    return (capacity > 0 ? capacity : 1) * sizeof(struct kv_record *);
}

KV_APART struct kv_history_chunk *kv_chunk_new(size_t capacity, struct kv_slabs *slabs)
{
    struct kv_history_chunk *chunk = kv_machine_alloc(sizeof *chunk);

    *chunk = (struct kv_history_chunk){
        .records = (struct kv_record **)kv_slabs_alloc(slabs, records_bytes(capacity)),
        .capacity = capacity};
    return chunk;
}

void kv_chunk_free(struct kv_history_chunk *chunk, struct kv_slabs *slabs)
{
    kv_slabs_free(slabs, (void *)chunk->records, records_bytes(chunk->capacity));
    kv_table_release(chunk->places, slabs);
    kv_table_release(chunk->names, slabs);
    free(chunk);
}

size_t kv_chunk_bytes(const struct kv_history_chunk *chunk)
{
    return records_bytes(chunk->capacity) + (chunk->places ? chunk->places->size : 0u) +
           (chunk->names ? chunk->names->size : 0u);
}

void kv_chunk_move(struct kv_history_chunk *chunk, struct kv_slabs *slabs)
{
    chunk->records = (struct kv_record **)kv_slabs_move(
        slabs, (void *)chunk->records, records_bytes(chunk->capacity));
    chunk->places = kv_table_move(chunk->places, slabs);
    chunk->names = kv_table_move(chunk->names, slabs);
}

/* ---------------------------------------------------------------- reading */

/* Returns the link to the event's record or series, or NULL for a row of `names`. */
static struct kv_record **place_of(const struct kv_history_chunk *chunk, size_t at, size_t *ret_row)
{
    uint64_t place[PLACE_COLUMNS] = {0};

    if (!chunk->places) {
        *ret_row = 0;
        return &chunk->records[at];
    }
    if (chunk->capacity == 0) {
        *ret_row = at - (chunk->n - chunk->names->n_rows);
        return NULL;
    }
    kv_table_numbers(chunk->places, at, place);
    *ret_row = place[place[IS_NAME] ? NAME_ROW : SERIES_ROW];
    return place[IS_NAME] ? NULL : &chunk->records[place[RECORD_INDEX]];
}

struct kv_record **kv_chunk_link(const struct kv_history_chunk *chunk, size_t at)
{
    size_t row;
    struct kv_record **link = place_of(chunk, at, &row);

    return link && row > 0 && kv_is_series(*link) ? NULL : link;
}

static struct kv_record *
copy_name(const struct kv_table *names, size_t row, struct kv_copies *copies)
{
    struct kv_record *name = kv_copies_begin(copies);
    uint64_t numbers[WORDS + WORDS_MAX] = {0};
    size_t size;

    kv_table_numbers(names, row, numbers);
    *name = (struct kv_record){.mod_revision = (int64_t)numbers[REVISION],
                               .is_short = numbers[IS_SHORT] & 1,
                               .superseded = numbers[SUPERSEDED] & 1,
                               .is_element = numbers[IS_ELEMENT] & 1,
                               .is_large = numbers[IS_LARGE] & 1,
                               .type = KV_RECORD_NAME};
    size = kv_table_text(names, row, 0, name->bytes);
    for (size_t column = WORDS; column < names->n_numbers; column++, size += 8) {
        kv_put_u64_be(name->bytes + size, numbers[column]);
    }
    name->short_key_size = (uint16_t)size;
    return kv_copies_end(copies, name);
}

struct kv_record *
kv_chunk_get(const struct kv_history_chunk *chunk, size_t at, struct kv_copies *copies)
{
    size_t row;
    struct kv_record **link = place_of(chunk, at, &row);

    if (!link) {
        return copy_name(chunk->names, row, copies);
    }
    return kv_is_series(*link) ? kv_series_copy(*link, row, copies) : *link;
}

int64_t kv_chunk_revision(const struct kv_history_chunk *chunk, size_t at)
{
    size_t row;
    struct kv_record **link = place_of(chunk, at, &row);

    if (!link) {
        return (int64_t)kv_table_number(chunk->names, row, REVISION);
    }
    return row > 0 && kv_is_series(*link) ? kv_series_mod_revision(*link, row)
                                          : (*link)->mod_revision;
}

/* ---------------------------------------------------------------- packing */

struct packer {
    struct kv_slabs *slabs;
    struct kv_record **events;
    struct {
        uint16_t next; /* the event of the key's next version, if both fit a series; 0: none */
        uint16_t index, row;
        bool is_in_series; /* then its record is freed */
    } links[KV_TABLE_ROWS_MAX];
    uint16_t seen[1 << SEEN_BITS]; /* events by the address of their record, plus 1 */
    size_t n_kept, n_named;
    struct kv_record *kept[KV_TABLE_ROWS_MAX];
    struct kv_record *named[KV_TABLE_ROWS_MAX];
    struct kv_record *versions[KV_TABLE_ROWS_MAX];
};

/* Returns the slot of the record, or the free one that it would get. */
static uint16_t *find_seen(struct packer *packer, const struct kv_record *record)
{
    size_t at = (uintptr_t)record * UINT64_C(0x9e3779b97f4a7c15) >> (64 - SEEN_BITS);

    while (packer->seen[at] != 0 && packer->events[packer->seen[at] - 1] != record) {
        at = (at + 1) % (1 << SEEN_BITS);
    }
    return &packer->seen[at];
}

static void link_versions(struct packer *packer, size_t first, size_t n)
{
    for (size_t at = first; at < n; at++) {
        const struct kv_record *record = packer->events[at];

        if (at + RECORDS_AHEAD < n) {
            __builtin_prefetch(packer->events[at + RECORDS_AHEAD]->bytes);
            __builtin_prefetch(packer->events[at + RECORDS_AHEAD]);
        }
        if (kv_series_takes(record)) {
            const uint16_t older = *find_seen(packer, record->older);

            /* The versions of a key that a move brings may have any numbers. */
            if (older != 0 && record->version == record->older->version + 1) {
                packer->links[older - 1].next = (uint16_t)at;
            }
            *find_seen(packer, record) = (uint16_t)(at + 1);
        }
    }
}

/* Makes a series of the versions from this event on, if they are enough. The last one stays. */
static void begin_series(struct packer *packer, size_t first)
{
    const struct kv_record *before = packer->events[first]->older;
    size_t n = 0, at = first;

    for (; packer->links[at].next != 0; at = packer->links[at].next) {
        packer->versions[n++] = packer->events[at];
    }
    /* The first version that a move has brought stays a record, like that of any new key. */
    if (n < SERIES_ROWS_MIN || !before || before->tombstone) {
        return;
    }
    packer->events[at]->older = kv_series_new(packer->versions, n, packer->slabs);
    packer->kept[packer->n_kept] = packer->events[at]->older;
    at = first;
    for (size_t row = 0; row < n; row++, at = packer->links[at].next) {
        packer->links[at].is_in_series = true;
        packer->links[at].index = (uint16_t)packer->n_kept;
        packer->links[at].row = (uint16_t)row;
        kv_record_free(packer->slabs, packer->versions[row]);
    }
    packer->n_kept++;
}

static void place_event(struct packer *packer, size_t at, uint64_t place[PLACE_COLUMNS])
{
    if (!packer->links[at].is_in_series && packer->links[at].next != 0) {
        begin_series(packer, at);
    }
    place[IS_NAME] = !packer->links[at].is_in_series && kv_chunk_names(packer->events[at]);
    if (place[IS_NAME]) {
        place[NAME_ROW] = packer->n_named;
        packer->named[packer->n_named++] = packer->events[at];
    } else if (packer->links[at].is_in_series) {
        place[RECORD_INDEX] = packer->links[at].index;
        place[SERIES_ROW] = packer->links[at].row;
    } else {
        place[RECORD_INDEX] = packer->n_kept;
        packer->kept[packer->n_kept++] = packer->events[at];
    }
}

/* Returns how many words at the end of all names are better kept as numbers: the positions in
 * lists, or the ids in streams. */
static size_t count_words(const struct packer *packer)
{
    const struct kv_record *first = packer->named[0];
    const size_t n =
        first->type == KV_MACHINE_TYPE_STREAM ? WORDS_MAX : first->type == KV_MACHINE_TYPE_LIST;

    for (size_t row = 0; n > 0 && row < packer->n_named; row++) {
        const struct kv_record *record = packer->named[row];

        if (!record->is_element || record->type != first->type ||
            kv_element_name(record).size < 8 * n) {
            return 0;
        }
    }
    return n;
}

static struct kv_table *pack_names(const struct packer *packer)
{
    const size_t n_words = count_words(packer);
    struct kv_table_draft draft;
    struct kv_table *names;

    kv_table_draft_init(&draft, packer->n_named, WORDS + n_words, 1);
    for (size_t row = 0; row < packer->n_named; row++) {
        const struct kv_record *record = packer->named[row];
        const size_t size = kv_record_key_size(record) - 8 * n_words;

        kv_table_set_number(&draft, row, REVISION, (uint64_t)record->mod_revision);
        kv_table_set_number(&draft, row, IS_ELEMENT, record->is_element);
        kv_table_set_number(&draft, row, IS_LARGE, record->is_large);
        kv_table_set_number(&draft, row, SUPERSEDED, record->superseded);
        kv_table_set_number(&draft, row, IS_SHORT, record->is_short);
        kv_table_set_text(&draft, row, 0, kv_slice_of(record->bytes, size));
        for (size_t i = 0; i < n_words; i++) {
            kv_table_set_number(
                &draft, row, WORDS + i, kv_get_u64_be(record->bytes + size + 8 * i));
        }
    }
    names = kv_table_build(&draft, packer->slabs);
    for (size_t row = 0; row < packer->n_named; row++) {
        if (packer->named[row]->type == KV_RECORD_NAME) {
            kv_record_free(packer->slabs, packer->named[row]);
        }
    }
    return names;
}

void kv_chunk_pack(struct kv_history_chunk *chunk, size_t first, struct kv_slabs *slabs)
{
    struct packer *packer = kv_machine_alloc(sizeof *packer);
    uint64_t place[PLACE_COLUMNS] = {0};
    struct kv_table_draft places;

    memset(packer, 0, offsetof(struct packer, kept));
    packer->slabs = slabs;
    packer->events = chunk->records;
    link_versions(packer, first, chunk->n);
    kv_table_draft_init(&places, chunk->n, PLACE_COLUMNS, 0);
    for (size_t at = 0; at < chunk->n; at++) {
        if (at >= first) {
            place_event(packer, at, place);
        }
#pragma GCC unroll 4
        for (size_t column = 0; column < PLACE_COLUMNS; column++) {
            kv_table_set_number(&places, at, column, place[column]);
        }
    }
    if (packer->n_kept < chunk->n - first) {
        chunk->places = kv_table_build(&places, slabs);
        chunk->names = packer->n_named > 0 ? pack_names(packer) : NULL;
        kv_slabs_free(slabs, (void *)chunk->records, records_bytes(chunk->capacity));
        chunk->capacity = packer->n_kept;
        chunk->records = (struct kv_record **)kv_slabs_alloc(slabs, records_bytes(chunk->capacity));
        memcpy((void *)chunk->records, (void *)packer->kept, chunk->capacity * sizeof(void *));
    } else {
        kv_table_draft_deinit(&places);
    }
    free(packer);
}
