#include "server/machine/types/string.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/inline.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>
#define XXH_STATIC_LINKING_ONLY
#include "common/math/xxh3.h"

enum {
    BLOCK_BYTES = 4096, /* that are compared, hashed or zeroed at a time */
    CHAINS_MAX = 16384, /* of a draft: then no chain has more than 64 pages */
};

bool kv_paged_head_is_sound(struct kv_slice value)
{
    const uint64_t size =
        value.size == KV_PAGED_HEAD_BYTES ? kv_get_u64(value.data + KV_LARGE_BYTES) : 0;

    return size > KV_COPIED_STRING_BYTES_MAX && size <= KV_STRING_BYTES_MAX;
}

bool kv_page_is_sound(size_t name_size, struct kv_slice value)
{
    if (name_size == 0) {
        return value.size > KV_COPIED_STRING_BYTES_MAX && value.size <= KV_VALUE_BYTES_MAX;
    }
    return name_size == KV_PAGE_NAME_BYTES && value.size > 0 && value.size <= KV_PAGE_BYTES &&
           value.data[value.size - 1] != 0;
}

void kv_page_name(uint8_t name[KV_PAGE_NAME_BYTES], size_t offset)
{
    kv_put_u32(name, __builtin_bswap32((uint32_t)(offset / KV_PAGE_BYTES)));
}

static size_t offset_of_page(const struct kv_record *page)
{
    return (size_t)__builtin_bswap32(kv_get_u32(kv_element_name(page).data)) * KV_PAGE_BYTES;
}

/* ---------------------------------------------------------------- reading */

KV_INLINE struct kv_string kv_string_open(const struct kv_store *store,
                                          const struct kv_record *record)
{
    struct kv_string string = {.record = record, .size = kv_record_length(record)};
    const struct kv_record *holder = record->is_large ? NULL : record;

    if (kv_record_is_shared(record)) {
        uint8_t key[KV_COLLECTION_ID_BYTES];

        kv_put_u64_be(key, kv_record_large(record).id);
        holder = kv_tree_find(&store->elements, kv_slice_of(key, sizeof key));
    }
    /* A snapshot may have lied about the size. Such a string has no pages, and reads as zeros. */
    if (holder && holder->value_size == string.size) {
        string.flat = kv_record_value(holder).data;
    }
    return string;
}

/* Pages change only together with their key's record. So all revisions in which a record is the
 * newest one show the same pages, and history has one of these revisions. */
static int64_t revision_of(const struct kv_store *store, const struct kv_record *record)
{
    const struct kv_key_span span = kv_span_of_key(kv_record_key(record));
    const int64_t base = kv_past_base(store, &span);

    return record->mod_revision > base ? record->mod_revision : base;
}

void kv_string_seek(struct kv_store *store,
                    const struct kv_string *string,
                    size_t from,
                    size_t to,
                    struct kv_string_cursor *ret_cursor)
{
    uint8_t key[KV_COLLECTION_ID_BYTES + KV_PAGE_NAME_BYTES];

    ret_cursor->n_visited = 0;
    ret_cursor->store = store;
    ret_cursor->string = string;
    ret_cursor->from = from;
    ret_cursor->mark = kv_copies_mark(&store->copies);
    ret_cursor->to = kv_min_size(to, string->size);
    if (kv_string_is_paged(string)) {
        ret_cursor->revision = revision_of(store, string->record);
        kv_put_u64_be(key, kv_record_large(string->record).id);
        kv_page_name(key + KV_COLLECTION_ID_BYTES, from);
        kv_tree_seek(&store->elements, kv_slice_of(key, sizeof key), &ret_cursor->tree);
    }
}

/* Makes the bytes at this offset the piece, as far as they are in the range. False: none is. */
static bool take_piece(struct kv_string_cursor *cursor, size_t offset, struct kv_slice bytes)
{
    const size_t from = kv_max_size(cursor->from, offset);
    const size_t to = kv_min_size(cursor->to, offset + bytes.size);

    if (from >= to) {
        return false;
    }
    cursor->offset = from;
    cursor->piece = kv_slice_of(bytes.data + (from - offset), to - from);
    cursor->from = to;
    return true;
}

KV_FLAT bool kv_string_next(struct kv_string_cursor *cursor)
{
    enum { PAGES_AHEAD = 4 };
    const struct kv_string *string = cursor->string;
    struct kv_store *store = cursor->store;

    if (!kv_string_is_paged(string)) {
        return take_piece(cursor, 0, kv_slice_of(string->flat, string->size));
    }
    while (cursor->from < cursor->to) {
        const struct kv_record *page;

        kv_copies_rewind(&store->copies, cursor->mark);
        page = kv_tree_cursor_get(&cursor->tree);
        if (!page || kv_get_u64_be(page->bytes) != kv_record_large(string->record).id ||
            offset_of_page(page) >= cursor->to) {
            break;
        }
        kv_fiber_step();
        kv_tree_cursor_prefetch(&cursor->tree, PAGES_AHEAD);
        kv_tree_next(&cursor->tree);
        /* How many of the dead are still there must decide nothing (M10). */
        cursor->n_visited += !kv_store_is_dead(store, page);
        if (page->tombstone || page->mod_revision > cursor->revision) {
            page = kv_store_record_at(store, page, cursor->revision);
        }
        if (page && take_piece(cursor, offset_of_page(page), kv_record_value(page))) {
            return true;
        }
        if (kv_store_gives_up(store, cursor->n_visited)) {
            break;
        }
    }
    kv_copies_rewind(&store->copies, cursor->mark);
    return false;
}

static void fill_hole(uint8_t *to, size_t size)
{
    for (; size > BLOCK_BYTES; to += BLOCK_BYTES, size -= BLOCK_BYTES) {
        memset(to, 0, BLOCK_BYTES);
        kv_fiber_step_by(BLOCK_BYTES / KV_FIBER_STEP_BYTES);
    }
    memset(to, 0, size);
}

void kv_string_copy(
    struct kv_store *store, const struct kv_string *string, size_t from, size_t size, uint8_t *to)
{
    struct kv_string_cursor cursor;
    size_t done = 0;

    kv_string_seek(store, string, from, from + size, &cursor);
    while (kv_string_next(&cursor)) {
        const size_t at = cursor.offset - from;

        fill_hole(to + done, at - done);
        memcpy(to + at, cursor.piece.data, cursor.piece.size);
        done = at + cursor.piece.size;
    }
    fill_hole(to + done, size - done);
}

/* Copies the bytes from `from` to `end`, or as many as the block holds. */
static struct kv_slice read_block(struct kv_store *store,
                                  const struct kv_string *string,
                                  size_t from,
                                  size_t end,
                                  uint8_t block[BLOCK_BYTES])
{
    const size_t size = kv_min_size(end - from, BLOCK_BYTES);

    kv_fiber_step();
    kv_string_copy(store, string, from, size, block);
    return kv_slice_of(block, size);
}

/* Returns where the first piece of the range begins, or `to`. */
static size_t
skip_hole(struct kv_store *store, const struct kv_string *string, size_t from, size_t to)
{
    struct kv_string_cursor cursor;

    kv_string_seek(store, string, from, to, &cursor);
    to = kv_string_next(&cursor) ? cursor.offset : to;
    kv_copies_rewind(&store->copies, cursor.mark);
    return to;
}

int kv_string_compare(struct kv_store *store, const struct kv_string *a, const struct kv_string *b)
{
    const size_t common = kv_min_size(a->size, b->size);
    uint8_t block_a[BLOCK_BYTES], block_b[BLOCK_BYTES];
    int order = 0;

    if (!kv_string_is_paged(a) && !kv_string_is_paged(b)) {
        return kv_slice_compare(kv_slice_of(a->flat, a->size), kv_slice_of(b->flat, b->size));
    }
    for (size_t from = 0, next_a = 0; from < common && order == 0; from += BLOCK_BYTES) {
        next_a = next_a > from ? next_a : skip_hole(store, a, from, common);
        from = skip_hole(store, b, from, next_a);
        order = kv_slice_compare(read_block(store, a, from, common, block_a),
                                 read_block(store, b, from, common, block_b));
    }
    return order != 0 ? order : (a->size > b->size) - (a->size < b->size);
}

uint64_t kv_string_digest(struct kv_store *store, const struct kv_string *string)
{
    uint8_t block[BLOCK_BYTES];
    XXH3_state_t state;

    if (!kv_string_is_paged(string)) {
        return XXH3_64bits(string->flat, string->size);
    }
    (void)XXH3_64bits_reset(&state);
    for (size_t from = 0; from < string->size; from += BLOCK_BYTES) {
        kv_xxh3_update(&state, block, read_block(store, string, from, string->size, block).size);
    }
    return XXH3_64bits_digest(&state);
}

/* ---------------------------------------------------------------- writing */

static struct kv_slice without_last_zeros(const uint8_t *bytes, size_t size)
{
    while (size >= 8 && kv_get_u64(bytes + size - 8) == 0) {
        size -= 8;
    }
    while (size > 0 && bytes[size - 1] == 0) {
        size--;
    }
    return kv_slice_of(bytes, size);
}

/* Writes bytes that lie within one page. */
static void write_page(struct kv_string_writer *writer, size_t offset, struct kv_slice bytes)
{
    struct kv_collection *pages = &writer->pages;
    const size_t at = offset % KV_PAGE_BYTES;
    uint8_t number[KV_PAGE_NAME_BYTES], page[KV_PAGE_BYTES];
    const struct kv_slice name = {number, sizeof number};
    const struct kv_record *former;
    struct kv_slice before, after;

    kv_page_name(number, offset);
    former = offset - at < writer->blank_from ? kv_element_find(pages, name) : NULL;
    writer->blank_from = kv_max_size(writer->blank_from, offset + bytes.size);
    before = former ? kv_record_value(former) : kv_slice_str("");
    memset(page, 0, at);
    memcpy(page, before.data, before.size);
    memcpy(page + at, bytes.data, bytes.size);
    after = without_last_zeros(page, kv_max_size(before.size, at + bytes.size));
    if (kv_slice_equal(before, after)) {
        kv_fiber_step_by(bytes.size / KV_FIBER_STEP_BYTES);
        return;
    }
    if (after.size > 0) {
        (void)kv_element_put(pages, name, after);
    } else {
        (void)kv_element_remove_live(pages, name);
    }
}

void kv_string_write(struct kv_string_writer *writer, size_t offset, struct kv_slice bytes)
{
    KV_ASSERT(offset + bytes.size <= writer->size);
    if (writer->flat && bytes.size > 0) {
        memcpy(writer->flat->bytes + writer->pages.key.size + offset, bytes.data, bytes.size);
        return;
    }
    while (bytes.size > 0) {
        const size_t size = kv_min_size(bytes.size, KV_PAGE_BYTES - offset % KV_PAGE_BYTES);

        write_page(writer, offset, kv_slice_of(bytes.data, size));
        bytes = kv_slice_after(bytes, size);
        offset += size;
    }
}

void kv_string_begin(const struct kv_string_edit *edit, struct kv_string_writer *ret_writer)
{
    const struct kv_string *before = &edit->before;
    struct kv_collection *pages = &ret_writer->pages;

    kv_collection_create(edit->store, edit->key, KV_MACHINE_TYPE_STRING, pages);
    pages->life = kv_record_life(before->record);
    ret_writer->size = edit->size;
    ret_writer->blank_from = kv_string_is_paged(before) ? SIZE_MAX : 0;
    ret_writer->flat = NULL;
    if (!edit->is_paged) {
        ret_writer->flat =
            kv_store_begin(edit->store, edit->key, pages->type, edit->size, &pages->life);
        kv_string_copy(
            edit->store, before, 0, edit->size, ret_writer->flat->bytes + edit->key.size);
    } else if (kv_string_is_paged(before)) {
        KV_REACHED("paged-string-edited");
        pages->is_large = true;
        pages->large = kv_record_large(before->record);
    } else {
        (void)kv_collection_enlarge(pages);
        /* A failure must give the number back, even if no page was written. */
        edit->store->changed = true;
        kv_string_write(ret_writer, 0, kv_slice_of(before->flat, before->size));
    }
}

struct kv_record *kv_pages_commit(struct kv_collection *pages, size_t size)
{
    struct kv_record *record = kv_collection_begin_large(pages, KV_PAGED_HEAD_BYTES);

    kv_put_u64(record->bytes + pages->key.size + KV_LARGE_BYTES, size);
    kv_store_commit(pages->store, record);
    return record;
}

void kv_string_share(struct kv_store *store,
                     const struct kv_record *flat,
                     struct kv_slice key,
                     const struct kv_life *life)
{
    struct kv_collection shared;

    KV_REACHED("string-shared");
    kv_collection_create(store, key, KV_MACHINE_TYPE_STRING, &shared);
    shared.life = *life;
    (void)kv_collection_enlarge(&shared);
    (void)kv_element_put(&shared, kv_slice_str(""), kv_record_value(flat));
    kv_pages_commit(&shared, flat->value_size);
}

void kv_string_commit(struct kv_string_writer *writer)
{
    if (writer->flat) {
        kv_store_commit(writer->pages.store, writer->flat);
    } else {
        kv_pages_commit(&writer->pages, writer->size);
    }
}

/* ---------------------------------------------------------------- drafts */

struct kv_draft_page {
    struct kv_draft_page *next;
    size_t offset, size;
    bool is_changed;
    uint8_t bytes[];
};

void kv_draft_init(struct kv_string_draft *draft,
                   const struct kv_string_edit *edit,
                   size_t n_places)
{
    const size_t n = kv_min_size(n_places + 1, CHAINS_MAX);

    *draft = (struct kv_string_draft){.edit = edit, .n_chains = n};
    draft->chains = kv_machine_alloc(n * sizeof(struct kv_draft_page *));
    memset(draft->chains, 0, n * sizeof(struct kv_draft_page *));
}

void kv_draft_deinit(struct kv_string_draft *draft)
{
    for (size_t i = 0; i < draft->n_chains; i++) {
        for (struct kv_draft_page *page = draft->chains[i], *next; page; page = next) {
            next = page->next;
            kv_fiber_step();
            free(page);
        }
    }
    free(draft->chains);
}

static struct kv_draft_page *draft_page(struct kv_string_draft *draft, size_t offset)
{
    const struct kv_string_edit *edit = draft->edit;
    struct kv_draft_page **chain = &draft->chains[offset / KV_PAGE_BYTES % draft->n_chains];
    struct kv_draft_page *page = *chain;

    offset -= offset % KV_PAGE_BYTES;
    while (page && page->offset != offset) {
        page = page->next;
    }
    if (!page) {
        const size_t size = kv_min_size(edit->size - offset, KV_PAGE_BYTES);

        page = kv_machine_alloc(sizeof *page + size);
        *page = (struct kv_draft_page){.next = *chain, .offset = offset, .size = size};
        kv_string_copy(edit->store, &edit->before, offset, size, page->bytes);
        kv_fiber_step();
        *chain = page;
        draft->held_bytes += size + KV_HELD_ELEMENT_BYTES;
    }
    return page;
}

void kv_draft_read(struct kv_string_draft *draft, size_t offset, size_t size, uint8_t *to)
{
    for (size_t at = offset; at < offset + size; at++) {
        *to++ = at < draft->edit->size ? draft_page(draft, at)->bytes[at % KV_PAGE_BYTES] : 0;
    }
}

void kv_draft_write(struct kv_string_draft *draft, size_t offset, struct kv_slice bytes)
{
    KV_ASSERT(offset + bytes.size <= draft->edit->size);
    for (size_t i = 0; i < bytes.size; i++) {
        struct kv_draft_page *page = draft_page(draft, offset + i);

        page->bytes[(offset + i) % KV_PAGE_BYTES] = bytes.data[i];
        page->is_changed = true;
    }
}

void kv_draft_commit(const struct kv_string_draft *draft)
{
    struct kv_string_writer writer;

    kv_string_begin(draft->edit, &writer);
    for (size_t i = 0; i < draft->n_chains; i++) {
        for (const struct kv_draft_page *page = draft->chains[i]; page; page = page->next) {
            if (page->is_changed) {
                kv_string_write(&writer, page->offset, kv_slice_of(page->bytes, page->size));
            }
        }
    }
    kv_string_commit(&writer);
}
