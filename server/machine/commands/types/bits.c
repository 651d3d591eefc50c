/* Bitmaps: strings as arrays of bits. Bit 0 is the highest bit of the first byte. */
#include "common/reached.h"
#include "server/machine/commands/command.h"

#include <inttypes.h>
#include <string.h>

/* Bytes of a field's result on the wire, at most. */
enum { RESULT_BYTES = 11 };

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

static unsigned bit_at(struct kv_slice bitmap, uint64_t offset)
{
    return offset / 8 < bitmap.size ? bitmap.data[offset / 8] >> (7 - offset % 8) & 1u : 0;
}

/* Returns the number that the lowest bits are in the field. */
static int64_t wrap(const Kv__BitField *field, uint64_t bits)
{
    const uint64_t highest = 1ULL << (width_of(field) - 1);
    const uint64_t kept = bits & (highest | (highest - 1));

    return (int64_t)(field->is_signed ? (kept ^ highest) - highest : kept);
}

static int64_t read_field(struct kv_slice bitmap, const Kv__BitField *field)
{
    uint64_t bits = 0;

    for (unsigned i = 0; i < width_of(field); i++) {
        bits = bits << 1 | bit_at(bitmap, field->offset + i);
    }
    return wrap(field, bits);
}

static void write_field(uint8_t *bitmap, const Kv__BitField *field, int64_t number)
{
    for (unsigned i = 0; i < width_of(field); i++) {
        const uint64_t offset = field->offset + width_of(field) - 1 - i;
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

/* Begins the key's next version as a copy of the string, with zeros up to `size`. */
static struct kv_record *begin_version(struct kv_machine *machine,
                                       struct kv_slice key,
                                       const struct kv_string *string,
                                       size_t size)
{
    const struct kv_life life = kv_record_life(string->record);
    struct kv_record *next =
        kv_store_begin(&machine->store, key, KV_MACHINE_TYPE_STRING, size, &life);

    if (string->text.size > 0) {
        memcpy(next->bytes + key.size, string->text.data, string->text.size);
    }
    memset(next->bytes + key.size + string->text.size, 0, size - string->text.size);
    return next;
}

int kv_run_bits(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Bits *command = request->bits;
    const struct kv_slice key = kv_slice_of_proto(command->key);
    Kv__BitsResult *result = &answer->result.bits;
    struct kv_record *next = NULL;
    struct kv_string string;
    int status = kv_get_string(machine, key, 0, &string, answer);
    const uint64_t reach = kv_bits_reach(command);
    const size_t size = reach > string.text.size ? (size_t)reach : string.text.size;

    if (status == 0 && reach > 0) {
        status = kv_check_value_size(machine, size, answer);
    }
    if (status == 0) {
        status = begin_result(machine, command->n_fields, answer);
    }
    if (status != 0) {
        return status;
    }
    if (size > string.text.size) {
        next = begin_version(machine, key, &string, size);
    }
    for (size_t i = 0; i < command->n_fields; i++) {
        const Kv__BitField *field = command->fields[i];
        const int64_t former = read_field(next ? kv_record_value(next) : string.text, field);
        int64_t number = former;

        result->done[i] = act(field, &number);
        result->numbers[i] = field->action == KV__BIT_ACTION__BIT_SET ? former : number;
        if (number != former) {
            next = next ? next : begin_version(machine, key, &string, size);
            write_field(next->bytes + key.size, field, number);
        }
    }
    if (next) {
        KV_REACHED("bits-changed");
        kv_store_commit(&machine->store, next);
    }
    KV_ANSWER(answer, BITS, bits, bits);
    return 0;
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
        answer->result.bits.numbers[i] = read_field(string.text, command->fields[i]);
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

static struct span span_of(struct kv_slice bitmap, int64_t first, int64_t last, bool in_bits)
{
    const unsigned unit = in_bits ? 1 : 8;
    const uint64_t length = bitmap.size * 8 / unit;
    const uint64_t from = position_of(first, (int64_t)length);
    const uint64_t end = position_of(last, (int64_t)length) + 1;
    const uint64_t to = end < length ? end : length;

    return from < to ? (struct span){from * unit, to * unit} : (struct span){0, 0};
}

static int work_on_bytes(struct kv_machine *machine, uint64_t size, struct kv_answer *answer)
{
    return kv_machine_work(machine, size / KV_BITMAP_ELEMENT_BYTES, answer);
}

/* Returns eight bytes in the processor's order, on which no result depends. */
static uint64_t word_at(const uint8_t *bytes)
{
    uint64_t word;

    memcpy(&word, bytes, sizeof word);
    return word;
}

static uint64_t count_ones(struct kv_slice bitmap, struct span span)
{
    uint64_t n = 0;

    while (span.from < span.to) {
        if (span.from % 8 == 0 && span.to - span.from >= 64) {
            n += (uint64_t)__builtin_popcountll(word_at(bitmap.data + span.from / 8));
            span.from += 64;
        } else {
            n += bit_at(bitmap, span.from++);
        }
    }
    return n;
}

int kv_run_bit_count(struct kv_machine *machine,
                     const Kv__Request *request,
                     struct kv_answer *answer)
{
    const Kv__BitCount *command = request->bit_count;
    struct span span = {0, 0};
    struct kv_string string;
    int status = kv_read_string(machine, command->key, command->at_revision, &string, answer);

    if (status != 0) {
        return status;
    }
    /* Two positions in the wrong order are an empty range, also when both are before the start. */
    if (command->first >= 0 || command->first <= command->last) {
        span = span_of(string.text, command->first, command->last, command->in_bits);
    }
    status = work_on_bytes(machine, (span.to - span.from) / 8, answer);
    if (status == 0) {
        kv_answer_count(answer, count_ones(string.text, span));
        KV_ANSWER(answer, BIT_COUNT, bit_count, count);
    }
    return status;
}

/* Returns span.to if no bit is this one. */
static uint64_t find_bit(struct kv_slice bitmap, struct span span, bool bit)
{
    const uint64_t others = bit ? 0 : UINT64_MAX;

    while (span.from < span.to && bit_at(bitmap, span.from) != bit) {
        const bool skips = span.from % 8 == 0 && span.to - span.from >= 64 &&
                           word_at(bitmap.data + span.from / 8) == others;

        span.from += skips ? 64 : 1;
    }
    return span.from;
}

int kv_run_bit_find(struct kv_machine *machine,
                    const Kv__Request *request,
                    struct kv_answer *answer)
{
    const Kv__BitFind *command = request->bit_find;
    struct kv_string string;
    struct span span;
    uint64_t offset;
    bool is_found;
    const int status = kv_read_string(machine, command->key, command->at_revision, &string, answer);

    if (status != 0) {
        return status;
    }
    span = span_of(string.text, command->first, command->last, command->in_bits);
    offset = find_bit(string.text, span, command->bit);
    is_found = offset < span.to ||
               (!command->bit && (!string.record || (command->past_end && span.to > 0)));
    kv__counter_result__init(&answer->result.counter);
    answer->result.counter.value = is_found ? (int64_t)offset : -1;
    if (work_on_bytes(machine, (offset - span.from) / 8, answer) != 0) {
        return KV_TOO_LARGE;
    }
    KV_ANSWER(answer, BIT_FIND, bit_find, counter);
    return 0;
}

/* ---------------------------------------------------------------- combinations */

static uint64_t combine_words(Kv__BitOperator operation, uint64_t a, uint64_t b)
{
    switch (operation) {
    case KV__BIT_OPERATOR__BIT_AND:
    case KV__BIT_OPERATOR__BIT_ANDOR:
        return a & b;
    case KV__BIT_OPERATOR__BIT_OR:
        return a | b;
    case KV__BIT_OPERATOR__BIT_DIFF:
        return ~a & b;
    case KV__BIT_OPERATOR__BIT_DIFF1:
        return a & ~b;
    default:
        return a ^ b;
    }
}

/* Combines the source with as many bytes of the result. NOT is XOR with a result of ones. */
static void combine(Kv__BitOperator operation, uint8_t *result, struct kv_slice source)
{
    size_t i = 0;

    for (; i + 8 <= source.size; i += 8) {
        const uint64_t word =
            combine_words(operation, word_at(result + i), word_at(source.data + i));

        memcpy(result + i, &word, sizeof word);
    }
    for (; i < source.size; i++) {
        result[i] = (uint8_t)combine_words(operation, result[i], source.data[i]);
    }
}

/* DIFF, DIFF1 and ANDOR combine the first source with the OR of the others. */
static void combine_with_first(const Kv__BitCombine *command,
                               const struct kv_string *sources,
                               uint8_t *result,
                               size_t size)
{
    const struct kv_slice first = sources[0].text;

    for (size_t i = 1; i < command->n_keys; i++) {
        combine(KV__BIT_OPERATOR__BIT_OR, result, sources[i].text);
    }
    combine(command->operation, result, first);
    if (command->operation != KV__BIT_OPERATOR__BIT_DIFF1) {
        memset(result + first.size, 0, size - first.size);
    }
}

/* Leaves in the result the bits that were seen exactly once. */
static void add_single(uint8_t *restrict result, uint8_t *restrict seen, struct kv_slice source)
{
    size_t i = 0;

    for (; i + 8 <= source.size; i += 8) {
        const uint64_t bits = word_at(source.data + i);
        const uint64_t word = (word_at(result + i) & ~bits) | (bits & ~word_at(seen + i));

        memcpy(result + i, &word, sizeof word);
    }
    for (; i < source.size; i++) {
        result[i] = (uint8_t)((result[i] & ~source.data[i]) | (source.data[i] & ~seen[i]));
    }
    combine(KV__BIT_OPERATOR__BIT_OR, seen, source);
}

/* Works in blocks, so that the bits seen so far fit the stack. Consumes the sources. */
static void keep_single(struct kv_string *sources, size_t n, uint8_t *result)
{
    enum { BLOCK_BYTES = 4096 };

    for (size_t from = 0; n > 0; from += BLOCK_BYTES) {
        uint8_t seen[BLOCK_BYTES] = {0};

        for (size_t i = n; i-- > 0;) {
            const struct kv_slice rest = sources[i].text;
            const bool ends = rest.size <= BLOCK_BYTES;

            add_single(result + from, seen, ends ? rest : kv_slice_of(rest.data, BLOCK_BYTES));
            sources[i].text = ends ? sources[--n].text : kv_slice_after(rest, BLOCK_BYTES);
        }
    }
}

static void store_combination(struct kv_machine *machine,
                              const Kv__BitCombine *command,
                              struct kv_string *sources,
                              size_t size)
{
    const struct kv_slice key = kv_slice_of_proto(command->store);
    struct kv_record *record =
        kv_store_begin(&machine->store, key, KV_MACHINE_TYPE_STRING, size, &(struct kv_life){0});
    uint8_t *result = record->bytes + key.size;
    size_t n_ones = command->operation == KV__BIT_OPERATOR__BIT_AND ||
                            command->operation == KV__BIT_OPERATOR__BIT_NOT
                        ? size
                        : 0;

    for (size_t i = 0; i < command->n_keys; i++) {
        n_ones = sources[i].text.size < n_ones ? sources[i].text.size : n_ones;
    }
    memset(result, 0xff, n_ones);
    memset(result + n_ones, 0, size - n_ones);
    if (command->operation == KV__BIT_OPERATOR__BIT_ONE) {
        keep_single(sources, command->n_keys, result);
    } else if (command->operation >= KV__BIT_OPERATOR__BIT_DIFF) {
        combine_with_first(command, sources, result, size);
    } else {
        for (size_t i = 0; i < command->n_keys; i++) {
            combine(command->operation, result, sources[i].text);
        }
    }
    kv_store_commit(&machine->store, record);
}

int kv_run_bit_combine(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__BitCombine *command = request->bit_combine;
    const struct kv_slice key = kv_slice_of_proto(command->store);
    struct kv_string *sources;
    size_t size = 0;
    int status = kv_machine_work(machine, command->n_keys, answer);

    if (status != 0) {
        return status;
    }
    sources = kv_reply_alloc(machine, command->n_keys * sizeof *sources);
    for (size_t i = 0; i < command->n_keys && status == 0; i++) {
        status = kv_read_string(machine, command->keys[i], 0, &sources[i], answer);
        if (status == 0) {
            size = sources[i].text.size > size ? sources[i].text.size : size;
            status = work_on_bytes(machine, sources[i].text.size, answer);
        }
    }
    if (status == 0) {
        status = kv_check_value_size(machine, size, answer);
    }
    if (status != 0) {
        return status;
    }
    if (size > 0) {
        store_combination(machine, command, sources, size);
    } else if (kv_store_get(&machine->store, key)) {
        kv_store_delete(&machine->store, key);
    }
    kv_answer_count(answer, size);
    KV_ANSWER(answer, BIT_COMBINE, bit_combine, count);
    return 0;
}
