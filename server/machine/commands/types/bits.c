/* Bitmaps: strings as arrays of bits. Bit 0 is the highest bit of the first byte. */
#include "common/math/bits.h"
#include "common/fiber.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "server/machine/commands/command.h"
#include "server/machine/types/vectors/vectors.h"

#include <inttypes.h>
#include <string.h>

/* Bytes of a field's result on the wire, at most. */
enum { RESULT_BYTES = 11 };
enum { FIELD_BYTES_MAX = 9 };

static unsigned width_of(const Kv__BitField *field)
{
    return field->width > 0 ? field->width : 1;
}

/* ---------------------------------------------------------------- checks */

static int check_field(const Kv__BitField *field, size_t i, struct kv_error *ret_error)
{
    if ((unsigned)field->action > KV__BIT_ACTION__BIT_ADD ||
        (unsigned)field->overflow > KV__BIT_OVERFLOW__BIT_FAIL) {
        return kv_error_set(
            ret_error, KV_INVALID, "field %zu has an unknown action or overflow", i);
    }
    if (field->width > (field->is_signed ? 64u : 63u)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "field %zu has %" PRIu32 " bits, the limit is 63, or 64 if signed",
                            i,
                            field->width);
    }
    if (field->offset > KV_BIT_OFFSET_MAX) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "field %zu has the offset %" PRIu64 ", the limit is %llu",
                            i,
                            field->offset,
                            KV_BIT_OFFSET_MAX);
    }
    return 0;
}

int kv_validate_bits(const Kv__Request *request,
                     const struct kv_machine_settings *settings,
                     struct kv_error *ret_error)
{
    const Kv__Bits *command = request->bits;
    int status = kv_check_key(command->key, settings, ret_error);

    for (size_t i = 0; i < command->n_fields && status == 0; i++) {
        status = check_field(command->fields[i], i, ret_error);
    }
    return status;
}

int kv_validate_bits_get(const Kv__Request *request,
                         const struct kv_machine_settings *settings,
                         struct kv_error *ret_error)
{
    const Kv__BitsGet *command = request->bits_get;
    int status = kv_check_key(command->key, settings, ret_error);

    for (size_t i = 0; i < command->n_fields && status == 0; i++) {
        status = command->fields[i]->action == KV__BIT_ACTION__BIT_GET
                     ? check_field(command->fields[i], i, ret_error)
                     : kv_error_set(ret_error, KV_INVALID, "field %zu of a read writes", i);
    }
    return status;
}

KV_VALIDATE_KEY(bit_count)
KV_VALIDATE_KEY(bit_find)

int kv_validate_bit_combine(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    const Kv__BitCombine *command = request->bit_combine;
    const struct kv_sources sources = {.keys = command->keys, .n_keys = command->n_keys};
    const int status = kv_check_sources(&sources, settings, ret_error);

    if ((unsigned)command->operation >
        (settings->version >= 11 ? KV__BIT_OPERATOR__BIT_ONE : KV__BIT_OPERATOR__BIT_NOT)) {
        return kv_error_set(ret_error, KV_INVALID, "unknown operator %d", (int)command->operation);
    }
    if (command->operation == KV__BIT_OPERATOR__BIT_NOT && command->n_keys > 1) {
        return kv_error_set(
            ret_error, KV_INVALID, "NOT takes one key, the command names %zu", command->n_keys);
    }
    return status ? status : kv_check_key(command->store, settings, ret_error);
}

/* ---------------------------------------------------------------- fields */

static unsigned bit_at(const uint8_t *bitmap, uint64_t offset)
{
    return bitmap[offset / 8] >> (7 - offset % 8) & 1u;
}

/* Returns the number that the lowest bits are in the field. */
static int64_t wrap(const Kv__BitField *field, uint64_t bits)
{
    const uint64_t highest = 1ULL << (width_of(field) - 1);
    const uint64_t kept = bits & (highest | (highest - 1));

    return (int64_t)(field->is_signed ? (kept ^ highest) - highest : kept);
}

/* Returns how many bytes hold a part of the field. The next two functions take these bytes. */
static size_t bytes_of(const Kv__BitField *field)
{
    return (field->offset % 8 + width_of(field) + 7) / 8;
}

static int64_t read_field(const uint8_t *bytes, const Kv__BitField *field)
{
    uint64_t bits = 0;

    for (unsigned i = 0; i < width_of(field); i++) {
        bits = bits << 1 | bit_at(bytes, field->offset % 8 + i);
    }
    return wrap(field, bits);
}

static void write_field(uint8_t *bitmap, const Kv__BitField *field, int64_t number)
{
    for (unsigned i = 0; i < width_of(field); i++) {
        const uint64_t offset = field->offset % 8 + width_of(field) - 1 - i;
        const unsigned mask = 0x80u >> offset % 8;

        bitmap[offset / 8] = (uint8_t)((uint64_t)number >> i & 1 ? bitmap[offset / 8] | mask
                                                                 : bitmap[offset / 8] & ~mask);
    }
}

/* Computes what the action makes of the number. False: it fails by its overflow. */
static bool act(const Kv__BitField *field, int64_t *number)
{
    const int64_t most = (int64_t)((1ULL << (width_of(field) - (field->is_signed != 0))) - 1);
    const int64_t least = field->is_signed ? -most - 1 : 0;
    const bool adds = field->action == KV__BIT_ACTION__BIT_ADD;
    int64_t wanted = field->value;
    bool is_above;

    if (field->action == KV__BIT_ACTION__BIT_GET) {
        return true;
    }
    if (adds && __builtin_add_overflow(*number, field->value, &wanted)) {
        is_above = field->value > 0;
    } else if (wanted >= least && wanted <= most) {
        *number = wanted;
        return true;
    } else {
        is_above = wanted > most || (!adds && !field->is_signed);
    }
    if (field->overflow == KV__BIT_OVERFLOW__BIT_FAIL) {
        return false;
    }
    *number = field->overflow == KV__BIT_OVERFLOW__BIT_WRAP ? wrap(field, (uint64_t)wanted)
              : is_above                                    ? most
                                                            : least;
    return true;
}

static int begin_result(struct kv_machine *machine, size_t n, struct kv_answer *answer)
{
    Kv__BitsResult *result = &answer->result.bits;
    const int status = kv_machine_work(machine, n, answer);

    if (status != 0) {
        return status;
    }
    if (n > kv_reply_room(machine) / RESULT_BYTES) {
        return kv_reply_too_large(machine, answer, "name fewer fields at once");
    }
    kv__bits_result__init(result);
    result->n_numbers = result->n_done = n;
    result->numbers = kv_reply_alloc(machine, n * sizeof *result->numbers);
    result->done = kv_reply_alloc(machine, n * sizeof *result->done);
    return 0;
}

/* Runs the action of the i-th field. Returns whether it has changed a bit. */
static bool run_field(struct kv_string_draft *draft,
                      const Kv__BitField *field,
                      Kv__BitsResult *result,
                      size_t i)
{
    uint8_t bytes[FIELD_BYTES_MAX];
    int64_t former, number;

    kv_draft_read(draft, field->offset / 8, bytes_of(field), bytes);
    number = former = read_field(bytes, field);
    result->done[i] = act(field, &number);
    result->numbers[i] = field->action == KV__BIT_ACTION__BIT_SET ? former : number;
    if (number != former) {
        write_field(bytes, field, number);
        kv_draft_write(draft, field->offset / 8, kv_slice_of(bytes, bytes_of(field)));
    }
    return number != former;
}

static int
run_fields(const struct kv_string_edit *edit, const Kv__Bits *command, struct kv_answer *answer)
{
    bool is_changed = edit->size > edit->before.size;
    struct kv_string_draft draft;
    int status = 0;

    kv_draft_init(&draft, edit, command->n_fields);
    for (size_t i = 0; i < command->n_fields && status == 0; i++) {
        kv_fiber_step();
        is_changed |= run_field(&draft, command->fields[i], &answer->result.bits, i);
        /* Each page may become a version, too. */
        status = kv_held_check(&edit->store->held, 2 * draft.held_bytes, &answer->refusal);
    }
    if (status == 0 && is_changed) {
        KV_REACHED("bits-changed");
        kv_draft_commit(&draft);
    }
    kv_draft_deinit(&draft);
    return status;
}

int kv_run_bits(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Bits *command = request->bits;
    const struct kv_slice key = kv_slice_of_proto(command->key);
    struct kv_string string;
    int status = kv_get_string(machine, key, 0, &string, answer);
    const uint64_t reach = kv_bits_reach(command);
    const struct kv_string_edit edit = kv_plan_edit(machine, key, &string, reach, 0);

    if (status == 0 && reach > 0) {
        status = kv_check_edited_size(machine, edit.size, answer);
    }
    status = status ? status : begin_result(machine, command->n_fields, answer);
    status = status ? status : run_fields(&edit, command, answer);
    if (status == 0) {
        KV_ANSWER(answer, BITS, bits, bits);
    }
    return status;
}

uint64_t kv_bits_reach(const Kv__Bits *command)
{
    uint64_t bits = 0;

    for (size_t i = 0; i < command->n_fields; i++) {
        const Kv__BitField *field = command->fields[i];

        if (field->action != KV__BIT_ACTION__BIT_GET && field->offset + width_of(field) > bits) {
            bits = field->offset + width_of(field);
        }
    }
    return (bits + 7) / 8;
}

int kv_run_bits_get(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__BitsGet *command = request->bits_get;
    struct kv_string string;
    int status = kv_read_string(machine, command->key, command->at_revision, &string, answer);

    if (status == 0) {
        status = begin_result(machine, command->n_fields, answer);
    }
    if (status != 0) {
        return status;
    }
    for (size_t i = 0; i < command->n_fields; i++) {
        const Kv__BitField *field = command->fields[i];
        uint8_t bytes[FIELD_BYTES_MAX];

        kv_string_copy(&machine->store, &string, field->offset / 8, bytes_of(field), bytes);
        /* At a past revision, each field passes over the versions of its page. */
        if (kv_machine_work(machine, 0, answer) != 0) {
            return KV_TOO_LARGE;
        }
        answer->result.bits.numbers[i] = read_field(bytes, field);
        answer->result.bits.done[i] = true;
    }
    KV_ANSWER(answer, BITS_GET, bits_get, bits);
    return 0;
}

/* ---------------------------------------------------------------- ranges */

/* The bits [from, to) of a string. */
struct span {
    uint64_t from, to;
};

static uint64_t position_of(int64_t position, int64_t length)
{
    position += position < 0 ? length : 0;
    return position < 0 ? 0 : (uint64_t)position;
}

static struct span span_of(size_t size, int64_t first, int64_t last, bool in_bits)
{
    const unsigned unit = in_bits ? 1 : 8;
    const uint64_t length = size * 8 / unit;
    const uint64_t from = position_of(first, (int64_t)length);
    const uint64_t end = position_of(last, (int64_t)length) + 1;
    const uint64_t to = end < length ? end : length;

    return from < to ? (struct span){from * unit, to * unit} : (struct span){0, 0};
}

/* Counts the work on a flat string. That on a paged one is counted by pages, so holes are free. */
static int work_on_bytes(struct kv_machine *machine,
                         const struct kv_string *string,
                         uint64_t size,
                         struct kv_answer *answer)
{
    return kv_machine_work(
        machine, kv_string_is_paged(string) ? 0 : size / KV_BITMAP_ELEMENT_BYTES, answer);
}

/* Counts stored bytes as much work as in a flat string. `passed` keeps the fractions. */
static int count_pages(struct kv_store *store, uint64_t n, struct kv_answer *answer)
{
    store->passed += n * KV_VERSIONS_PER_ELEMENT * KV_PAGE_BYTES / KV_BITMAP_ELEMENT_BYTES;
    return n > 0 ? kv_store_steps(store, 0, &answer->refusal) : 0;
}

/* As kv_string_next(), and counts the pages. Returns 1, 0 at the end, or KV_TOO_LARGE. */
static int next_piece(struct kv_string_cursor *cursor, struct kv_answer *answer)
{
    const bool is_there = kv_string_next(cursor);
    const uint64_t n = cursor->n_visited;

    cursor->n_visited = 0;
    return count_pages(cursor->store, n, answer) != 0 ? KV_TOO_LARGE : is_there;
}

/* Returns the part of the span that is in the cursor's piece, as bits of that piece. */
static struct span span_in_piece(const struct kv_string_cursor *cursor, struct span span)
{
    const uint64_t first = 8 * cursor->offset;

    return (struct span){kv_max_u64(span.from, first) - first,
                         kv_min_u64(span.to - first, 8 * cursor->piece.size)};
}

static uint64_t count_ones(const uint8_t *bitmap, struct span span)
{
    uint64_t n = kv_vectors()->count_ones(bitmap + span.from / 8, span.to / 8 - span.from / 8);

    if (span.to % 8 != 0) {
        n += kv_bits_count(bitmap[span.to / 8] >> (8 - span.to % 8));
    }
    if (span.from % 8 != 0) {
        n -= kv_bits_count(bitmap[span.from / 8] >> (8 - span.from % 8));
    }
    return n;
}

int kv_run_bit_count(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__BitCount *command = request->bit_count;
    struct span span = {0, 0};
    struct kv_string_cursor cursor;
    struct kv_string string;
    int status = kv_read_string(machine, command->key, command->at_revision, &string, answer);

    if (status != 0) {
        return status;
    }
    /* Two positions in the wrong order are an empty range, also when both are before the start. */
    if (command->first >= 0 || command->first <= command->last) {
        span = span_of(string.size, command->first, command->last, command->in_bits);
    }
    if (work_on_bytes(machine, &string, (span.to - span.from) / 8, answer) != 0) {
        return KV_TOO_LARGE;
    }
    kv_answer_count(answer, 0);
    kv_string_seek(&machine->store, &string, span.from / 8, (span.to + 7) / 8, &cursor);
    while ((status = next_piece(&cursor, answer)) > 0) {
        answer->result.count.count += count_ones(cursor.piece.data, span_in_piece(&cursor, span));
    }
    if (status == 0) {
        KV_ANSWER(answer, BIT_COUNT, bit_count, count);
    }
    return status;
}

/* Returns span.to if no bit is this one. */
static uint64_t find_bit(const uint8_t *bitmap, struct span span, bool bit)
{
    while (span.from < span.to && bit_at(bitmap, span.from) != bit) {
        const size_t whole = span.from % 8 == 0 ? (span.to - span.from) / 8 : 0;
        const size_t skipped = kv_vectors()->skip(bitmap + span.from / 8, whole, bit ? 0 : 0xff);

        span.from += skipped > 0 ? 8 * skipped : 1;
    }
    return span.from;
}

/* As find_bit(), in the pieces of the span and the zeros between them. Or KV_TOO_LARGE. */
static int64_t find_in_pieces(struct kv_string_cursor *cursor,
                              struct span span,
                              bool bit,
                              struct kv_answer *answer)
{
    int status;

    while ((status = next_piece(cursor, answer)) > 0 && (bit || 8 * cursor->offset <= span.from)) {
        const struct span part = span_in_piece(cursor, span);
        const uint64_t found = find_bit(cursor->piece.data, part, bit);

        span.from = 8 * cursor->offset + found;
        if (found < part.to) {
            return (int64_t)span.from;
        }
    }
    return status < 0 ? status : (int64_t)(bit ? span.to : span.from);
}

int kv_run_bit_find(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__BitFind *command = request->bit_find;
    struct kv_string string;
    struct kv_string_cursor cursor;
    struct span span;
    int64_t offset;
    bool is_found;
    const int status = kv_read_string(machine, command->key, command->at_revision, &string, answer);

    if (status != 0) {
        return status;
    }
    span = span_of(string.size, command->first, command->last, command->in_bits);
    kv_string_seek(&machine->store, &string, span.from / 8, (span.to + 7) / 8, &cursor);
    offset = find_in_pieces(&cursor, span, command->bit, answer);
    if (offset < 0 ||
        work_on_bytes(machine, &string, ((uint64_t)offset - span.from) / 8, answer) != 0) {
        return KV_TOO_LARGE;
    }
    is_found = (uint64_t)offset < span.to ||
               (!command->bit && (!string.record || (command->past_end && span.to > 0)));
    kv__counter_result__init(&answer->result.counter);
    answer->result.counter.value = is_found ? offset : -1;
    KV_ANSWER(answer, BIT_FIND, bit_find, counter);
    return 0;
}

/* ---------------------------------------------------------------- combinations */

/* A write ends all cursors, so the sources of a command look up so many pages ahead, together. */
enum { PAGES_AHEAD = 128 };

/* Combines a page with the result. NOT is XOR with a result of ones. */
static void combine(Kv__BitOperator operation, uint8_t *result, const uint8_t *page)
{
    static const struct kv_truth truths[] = {
        [KV__BIT_OPERATOR__BIT_AND] = {0xff, 0, 0},
        [KV__BIT_OPERATOR__BIT_OR] = {0xff, 0xff, 0xff},
        [KV__BIT_OPERATOR__BIT_XOR] = {0, 0xff, 0xff},
        [KV__BIT_OPERATOR__BIT_NOT] = {0, 0xff, 0xff},
        [KV__BIT_OPERATOR__BIT_DIFF] = {0, 0, 0xff},
        [KV__BIT_OPERATOR__BIT_DIFF1] = {0, 0xff, 0},
        [KV__BIT_OPERATOR__BIT_ANDOR] = {0xff, 0, 0},
    };

    kv_vectors()->combine(result, page, KV_PAGE_BYTES, truths[operation]);
}

/* Leaves in the result the bits that were seen exactly once. */
static void
add_single(uint8_t *restrict result, uint8_t *restrict seen, const uint8_t *restrict page)
{
    for (size_t i = 0; i < KV_PAGE_BYTES; i++) {
        result[i] = (uint8_t)((result[i] & ~page[i]) | (page[i] & ~seen[i]));
        seen[i] |= page[i];
    }
}

/* A page of a source that is no hole. */
struct page {
    size_t offset;         /* SIZE_MAX: the source has ended */
    struct kv_slice bytes; /* no data: they were a copy, and must be read again */
    uint64_t n_visited;    /* on the way to it; they count when the source gets there */
};

/* A string that is combined. */
struct source {
    struct kv_string string;
    bool is_first;
    struct page *pages; /* that were looked up */
    struct page *next, *end;
};

/* The sources that have pieces left, in any order. */
struct combining {
    struct kv_machine *machine;
    const Kv__BitCombine *command;
    struct source *sources;
    size_t n;
    size_t n_ahead; /* pages that each has room for */
    size_t offset;  /* the least of theirs; SIZE_MAX: there is none */
};

static void look_ahead(const struct combining *all, struct source *source, size_t offset)
{
    struct kv_store *store = &all->machine->store;
    const size_t n = kv_string_is_paged(&source->string) ? all->n_ahead : 1;
    struct kv_string_cursor cursor;

    kv_string_seek(store, &source->string, offset, SIZE_MAX, &cursor);
    source->next = source->end = source->pages;
    for (bool is_there = true; is_there && source->end < source->pages + n; cursor.n_visited = 0) {
        struct page *page = source->end++;

        is_there = kv_string_next(&cursor);
        *page = (struct page){.offset = is_there ? cursor.offset : SIZE_MAX,
                              .n_visited = cursor.n_visited};
        if (is_there && kv_copies_mark(&store->copies) == cursor.mark) {
            page->bytes = cursor.piece;
        }
    }
    kv_copies_rewind(&store->copies, cursor.mark);
}

/* Moves all sources to their first page from this offset on. KV_TOO_LARGE. */
static int advance(struct combining *all, size_t offset, struct kv_answer *answer)
{
    struct kv_store *store = &all->machine->store;

    all->offset = SIZE_MAX;
    for (size_t i = all->n; i-- > 0;) {
        struct source *source = &all->sources[i];

        if (offset == 0 || source->next->offset < offset) {
            if (offset == 0 || ++source->next == source->end) {
                look_ahead(all, source, offset);
            }
            if (count_pages(store, source->next->n_visited, answer) != 0) {
                return KV_TOO_LARGE;
            }
        } else {
            store->passed++; /* a look, as at a version */
        }
        all->offset = kv_min_size(all->offset, source->next->offset);
        if (source->next->offset == SIZE_MAX) {
            *source = all->sources[--all->n];
        }
    }
    return 0;
}

/* Returns all KV_PAGE_BYTES of the source's next page, in `room` unless they are stored so. */
static const uint8_t *whole_page(struct kv_store *store, const struct source *source, uint8_t *room)
{
    const struct kv_slice bytes = source->next->bytes;

    if (bytes.size >= KV_PAGE_BYTES) {
        return bytes.data;
    }
    if (bytes.data) {
        memcpy(room, bytes.data, bytes.size);
        memset(room + bytes.size, 0, KV_PAGE_BYTES - bytes.size);
    } else {
        kv_string_copy(store, &source->string, source->next->offset, KV_PAGE_BYTES, room);
    }
    return room;
}

/* Computes the result's page at this offset. */
static void combine_page(const struct combining *all, size_t offset, uint8_t *result)
{
    const Kv__BitOperator operation = all->command->operation;
    const bool is_and = operation == KV__BIT_OPERATOR__BIT_AND;
    /* DIFF, DIFF1 and ANDOR combine the first source with the OR of the others. */
    const bool has_first =
        operation >= KV__BIT_OPERATOR__BIT_DIFF && operation != KV__BIT_OPERATOR__BIT_ONE;
    uint8_t aside[KV_PAGE_BYTES] = {0}; /* that source, or the bits that ONE has seen */
    uint8_t bytes[KV_PAGE_BYTES];
    size_t n = 0;

    memset(result, is_and || operation == KV__BIT_OPERATOR__BIT_NOT ? 0xff : 0, KV_PAGE_BYTES);
    for (const struct source *source = all->sources; source < all->sources + all->n; source++) {
        const uint8_t *page;

        if (source->next->offset != offset) {
            continue;
        }
        kv_fiber_step();
        page = whole_page(&all->machine->store, source, bytes);
        if (operation == KV__BIT_OPERATOR__BIT_ONE) {
            add_single(result, aside, page);
        } else if (has_first) {
            combine(KV__BIT_OPERATOR__BIT_OR, source->is_first ? aside : result, page);
        } else {
            combine(operation, result, page);
        }
        n++;
    }
    if (has_first) {
        combine(operation, result, aside);
    } else if (is_and && n < all->command->n_keys) {
        memset(result, 0, KV_PAGE_BYTES);
    }
}

/* KV_TOO_LARGE, only if a source is paged. Only NOT makes something of holes. */
static int store_combination(struct combining *all,
                             const struct kv_string_edit *edit,
                             struct kv_answer *answer)
{
    const bool fills_holes = all->command->operation == KV__BIT_OPERATOR__BIT_NOT;
    struct kv_string_writer writer;
    int status = advance(all, 0, answer);
    size_t offset = fills_holes ? 0 : all->offset;

    if (status != 0) {
        return status;
    }
    kv_string_begin(edit, &writer);
    while (offset < edit->size && status == 0) {
        const size_t size = kv_min_size(edit->size - offset, KV_PAGE_BYTES);
        uint8_t page[KV_PAGE_BYTES];

        combine_page(all, offset, page);
        kv_string_write(&writer, offset, kv_slice_of(page, size));
        status = advance(all, offset + size, answer);
        if (status == 0 && edit->is_paged) {
            status = kv_machine_check_written(all->machine, 0, answer);
        }
        offset = fills_holes ? offset + size : all->offset;
    }
    if (status == 0) {
        kv_string_commit(&writer);
    }
    return status;
}

int kv_run_bit_combine(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__BitCombine *command = request->bit_combine;
    struct kv_string_edit edit = {.store = &machine->store,
                                  .key = kv_slice_of_proto(command->store)};
    struct combining all = {.machine = machine,
                            .command = command,
                            .n = command->n_keys,
                            .n_ahead = kv_max_size(1, PAGES_AHEAD / command->n_keys)};
    struct page few[PAGES_AHEAD], *pages;
    int status = kv_machine_work(machine, command->n_keys, answer);

    if (status != 0) {
        return status;
    }
    all.sources = kv_reply_alloc(machine, command->n_keys * sizeof *all.sources);
    pages = all.n <= PAGES_AHEAD ? few : kv_reply_alloc(machine, all.n * sizeof *pages);
    for (size_t i = 0; i < command->n_keys && status == 0; i++) {
        struct kv_string *string = &all.sources[i].string;

        all.sources[i].is_first = i == 0;
        all.sources[i].pages = pages + i * all.n_ahead;
        status = kv_read_string(machine, command->keys[i], 0, string, answer);
        status = status ? status : work_on_bytes(machine, string, string->size, answer);
        edit.size = kv_max_size(edit.size, string->size);
        edit.is_paged |= kv_string_is_paged(string);
    }
    status = status ? status : kv_check_edited_size(machine, edit.size, answer);
    if (status == 0 && edit.size > 0) {
        status = store_combination(&all, &edit, answer);
    } else if (status == 0 && kv_store_get(&machine->store, edit.key)) {
        kv_store_delete(&machine->store, edit.key);
    }
    if (status == 0) {
        kv_answer_count(answer, edit.size);
        KV_ANSWER(answer, BIT_COMBINE, bit_combine, count);
    }
    return status;
}
