/* Bitmaps and HyperLogLogs: both are strings. */
#include "proto/redis/data/elements.h"

/* ---------------------------------------------------------------- single bits and fields */

/* Sets the offset of a field. With a width, "#3" is the fourth field of it. False: answered. */
static bool read_offset(struct kv_redis_call *call, uint32_t word, Kv__BitField *field)
{
    const struct kv_slice text = call->words[word];
    const bool counts_fields = field->width > 0 && text.size > 0 && text.data[0] == '#';
    const uint64_t unit = counts_fields ? field->width : 1;
    int64_t number;

    if (!kv_int64_parse(kv_slice_of(text.data + counts_fields, text.size - counts_fields),
                        &number) ||
        (uint64_t)number > KV_BIT_OFFSET_MAX / unit) {
        kv_redis_write_error(call->out, "ERR bit offset is not an integer or out of range");
        return false;
    }
    field->offset = (uint64_t)number * unit;
    return true;
}

/* Returns room for n fields, initialised. NULL: no memory, which is answered. */
static Kv__BitField **new_fields(struct kv_redis_call *call, size_t n)
{
    Kv__BitField *fields = kv_redis_alloc(call, n * sizeof *fields);
    Kv__BitField **list = fields ? kv_redis_alloc(call, n * sizeof(Kv__BitField *)) : NULL;

    for (size_t i = 0; list && i < n; i++) {
        kv_redis_step(call);
        kv__bit_field__init(&fields[i]);
        list[i] = &fields[i];
    }
    return list;
}

static void ask_get(struct kv_redis_call *call, Kv__BitField **fields, size_t n)
{
    Kv__BitsGet *get = kv_redis_ask(call, KV__REQUEST__COMMAND_BITS_GET, &kv__bits_get__descriptor);

    if (get) {
        get->fields = fields;
        get->n_fields = n;
        get->key = kv_redis_key(call, 1);
    }
}

static void ask_change(struct kv_redis_call *call, Kv__BitField **fields, size_t n)
{
    Kv__Bits *bits = kv_redis_ask(call, KV__REQUEST__COMMAND_BITS, &kv__bits__descriptor);

    if (bits) {
        bits->fields = fields;
        bits->n_fields = n;
        bits->key = kv_redis_key(call, 1);
    }
}

void kv_redis_translate_getbit(struct kv_redis_call *call)
{
    Kv__BitField **fields = new_fields(call, 1);

    if (fields && read_offset(call, 2, fields[0])) {
        ask_get(call, fields, 1);
    }
}

void kv_redis_translate_setbit(struct kv_redis_call *call)
{
    Kv__BitField **fields = new_fields(call, 1);

    if (!fields || !read_offset(call, 2, fields[0])) {
        return;
    }
    if (!kv_redis_is(call, 3, "0") && !kv_redis_is(call, 3, "1")) {
        kv_redis_write_error(call->out, "ERR bit is not an integer or out of range");
        return;
    }
    fields[0]->action = KV__BIT_ACTION__BIT_SET;
    fields[0]->value = kv_redis_is(call, 3, "1");
    ask_change(call, fields, 1);
}

void kv_redis_render_bit(const struct kv_redis_call *call,
                         const Kv__Reply *reply,
                         struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_integer(out, reply->bits->numbers[0]);
}

/* Returns the place of the word among the names, or -1. */
static int find_word(const struct kv_redis_call *call, uint32_t word, const char *const *names)
{
    for (int i = 0; names[i]; i++) {
        if (kv_redis_is(call, word, names[i])) {
            return i;
        }
    }
    return -1;
}

/* Reads "i16" or "u8". False: answered. */
static bool read_type(struct kv_redis_call *call, uint32_t word, Kv__BitField *field)
{
    const struct kv_slice text = call->words[word];
    int64_t width;

    field->is_signed = text.size > 0 && text.data[0] == 'i';
    if (text.size == 0 || (!field->is_signed && text.data[0] != 'u') ||
        !kv_int64_parse(kv_slice_of(text.data + 1, text.size - 1), &width) || width < 1 ||
        width > (field->is_signed ? 64 : 63)) {
        kv_redis_write_error(call->out,
                             "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 "
                             "is not supported but i64 is.");
        return false;
    }
    field->width = (uint32_t)width;
    return true;
}

/* Reads the action at this word. Returns the number of its words; 0: answered. */
static uint32_t read_action(struct kv_redis_call *call, uint32_t word, Kv__BitField *field)
{
    static const char *const actions[] = {"get", "set", "incrby", NULL};
    const int action = find_word(call, word, actions);
    const uint32_t n_words = action == KV__BIT_ACTION__BIT_GET ? 3 : 4;

    if (action < 0 || call->n_words - word < n_words) {
        kv_redis_syntax_error(call);
        return 0;
    }
    field->action = (Kv__BitAction)action;
    return read_type(call, word + 1, field) && read_offset(call, word + 2, field) &&
                   (n_words == 3 || kv_redis_integer(call, word + 3, &field->value))
               ? n_words
               : 0;
}

/* bitfield, bitfield_ro */
void kv_redis_translate_bitfield(struct kv_redis_call *call)
{
    static const char *const overflows[] = {"wrap", "sat", "fail", NULL};
    Kv__BitField **fields = new_fields(call, call->n_words / 3 + 1);
    int overflow = KV__BIT_OVERFLOW__BIT_WRAP;
    bool writes = false;
    size_t n = 0;

    if (!fields) {
        return;
    }
    for (uint32_t word = 2, n_words; word < call->n_words; word += n_words) {
        if (kv_redis_is(call, word, "overflow") && word + 1 < call->n_words) {
            n_words = 2;
            overflow = find_word(call, word + 1, overflows);
            if (overflow < 0) {
                kv_redis_write_error(call->out, "ERR Invalid OVERFLOW type specified");
                return;
            }
            continue;
        }
        n_words = read_action(call, word, fields[n]);
        if (n_words == 0) {
            return;
        }
        fields[n]->overflow = (Kv__BitOverflow)overflow;
        writes |= fields[n++]->action != KV__BIT_ACTION__BIT_GET;
    }
    if (!writes) {
        ask_get(call, fields, n);
    } else if (kv_redis_has_flag(call->command, KV_REDIS_FLAG_WRITE)) {
        ask_change(call, fields, n);
    } else {
        kv_redis_write_error(call->out, "ERR BITFIELD_RO only supports the GET subcommand");
    }
}

void kv_redis_render_bitfield(const struct kv_redis_call *call,
                              const Kv__Reply *reply,
                              struct kv_redis_out *out)
{
    const Kv__BitsResult *result = reply->bits;

    (void)call;
    kv_redis_write_array(out, result->n_numbers);
    for (size_t i = 0; i < result->n_numbers; i++) {
        if (result->done[i]) {
            kv_redis_write_integer(out, result->numbers[i]);
        } else {
            kv_redis_write_nil(out);
        }
    }
}

/* ---------------------------------------------------------------- ranges */

/* Reads BYTE or BIT, if the command has this word. False: answered. */
static bool read_unit(struct kv_redis_call *call, uint32_t word, bool *ret_in_bits)
{
    *ret_in_bits = word < call->n_words && kv_redis_is(call, word, "bit");
    if (word < call->n_words && !*ret_in_bits && !kv_redis_is(call, word, "byte")) {
        kv_redis_syntax_error(call);
        return false;
    }
    return true;
}

void kv_redis_translate_bitcount(struct kv_redis_call *call)
{
    int64_t first = 0, last = -1;
    bool in_bits = false;
    Kv__BitCount *count;

    if ((call->n_words == 3 && kv_redis_is_before(call, KV_REDIS_8_VERSION)) || call->n_words > 5) {
        kv_redis_syntax_error(call);
        return;
    }
    if ((call->n_words > 2 && !kv_redis_integer(call, 2, &first)) ||
        (call->n_words > 3 &&
         (!kv_redis_integer(call, 3, &last) || !read_unit(call, 4, &in_bits)))) {
        return;
    }
    count = kv_redis_ask(call, KV__REQUEST__COMMAND_BIT_COUNT, &kv__bit_count__descriptor);
    if (count) {
        count->first = first;
        count->last = last;
        count->in_bits = in_bits;
        count->key = kv_redis_key(call, 1);
    }
}

void kv_redis_translate_bitpos(struct kv_redis_call *call)
{
    int64_t bit, first = 0, last = -1;
    bool in_bits;
    Kv__BitFind *find;

    if (!kv_redis_integer(call, 2, &bit)) {
        return;
    }
    if (bit != 0 && bit != 1) {
        kv_redis_write_error(call->out, "ERR The bit argument must be 1 or 0.");
        return;
    }
    if (call->n_words > 6) {
        kv_redis_syntax_error(call);
        return;
    }
    if ((call->n_words > 3 && !kv_redis_integer(call, 3, &first)) ||
        !read_unit(call, 5, &in_bits) || (call->n_words > 4 && !kv_redis_integer(call, 4, &last))) {
        return;
    }
    find = kv_redis_ask(call, KV__REQUEST__COMMAND_BIT_FIND, &kv__bit_find__descriptor);
    if (find) {
        find->bit = bit == 1;
        find->first = first;
        find->last = last;
        find->in_bits = in_bits;
        find->past_end = call->n_words <= 4;
        find->key = kv_redis_key(call, 1);
    }
}

void kv_redis_translate_bitop(struct kv_redis_call *call)
{
    static const char *const operators[] = {
        "or", "and", "xor", "not", "diff", "diff1", "andor", "one", NULL};
    const int operation = find_word(call, 1, operators);
    Kv__BitCombine *combine;

    if (operation < 0 ||
        (operation > KV__BIT_OPERATOR__BIT_NOT && kv_redis_is_before(call, KV_REDIS_8_VERSION))) {
        kv_redis_syntax_error(call);
        return;
    }
    if (operation >= KV__BIT_OPERATOR__BIT_DIFF && operation <= KV__BIT_OPERATOR__BIT_ANDOR &&
        call->n_words == 4) {
        static const char *const names[] = {"DIFF", "DIFF1", "ANDOR"};

        kv_redis_write_error(call->out,
                             "ERR BITOP %s must be called with at least two source keys.",
                             names[operation - KV__BIT_OPERATOR__BIT_DIFF]);
        return;
    }
    if (operation == KV__BIT_OPERATOR__BIT_NOT && call->n_words != 4) {
        kv_redis_write_error(call->out, "ERR BITOP NOT must be called with a single source key.");
        return;
    }
    combine = kv_redis_ask(call, KV__REQUEST__COMMAND_BIT_COMBINE, &kv__bit_combine__descriptor);
    if (combine) {
        combine->operation = (Kv__BitOperator)operation;
        combine->store = kv_redis_key(call, 2);
        combine->keys = kv_redis_keys(call, 3, 1, &combine->n_keys);
    }
}

/* ---------------------------------------------------------------- HyperLogLogs */

void kv_redis_translate_pfadd(struct kv_redis_call *call)
{
    Kv__HllAdd *add = kv_redis_ask(call, KV__REQUEST__COMMAND_HLL_ADD, &kv__hll_add__descriptor);

    if (add) {
        add->key = kv_redis_key(call, 1);
    }
    if (add && call->n_words > 2) {
        add->elements = kv_redis_names(call, 2, 1, &add->n_elements);
    }
}

void kv_redis_translate_pfcount(struct kv_redis_call *call)
{
    Kv__HllCount *count =
        kv_redis_ask(call, KV__REQUEST__COMMAND_HLL_COUNT, &kv__hll_count__descriptor);

    if (count) {
        count->keys = kv_redis_keys(call, 1, 1, &count->n_keys);
    }
}

void kv_redis_translate_pfmerge(struct kv_redis_call *call)
{
    Kv__HllMerge *merge =
        kv_redis_ask(call, KV__REQUEST__COMMAND_HLL_MERGE, &kv__hll_merge__descriptor);

    if (merge) {
        merge->key = kv_redis_key(call, 1);
    }
    if (merge && call->n_words > 2) {
        merge->sources = kv_redis_keys(call, 2, 1, &merge->n_sources);
    }
}
