/* Streams: their ids, and the commands that add, delete and read entries. */
#include "proto/redis/data/stream.h"

#include <string.h>

enum {
    ID_BYTES_MAX = 127,
    /* An approximate trim without LIMIT deletes at most so many steps, as in redis. */
    TRIM_STEPS_DEFAULT = 100,
    /* Of a key or group in an error. */
    SHOWN_BYTES_MAX = 200,
};

/* ---------------------------------------------------------------- ids */

static bool parse_part(struct kv_slice text, uint64_t *ret_value)
{
    size_t i = text.size > 1 && text.data[0] == '+';
    uint64_t value = 0;

    for (; i < text.size; i++) {
        const unsigned digit = (unsigned)text.data[i] - '0';

        if (digit > 9 || value > (UINT64_MAX - digit) / 10) {
            return false;
        }
        value = value * 10 + digit;
    }
    *ret_value = value;
    return text.size > 0;
}

/* "ms-sequence", or "ms", which leaves id->sequence as it is. */
static bool parse_id(struct kv_slice word, Kv__StreamId *id)
{
    const uint8_t *dash = word.size > 0 ? memchr(word.data, '-', word.size) : NULL;
    const size_t size = dash ? (size_t)(dash - word.data) : word.size;

    return word.size <= ID_BYTES_MAX && parse_part(kv_slice_of(word.data, size), &id->ms) &&
           (!dash || parse_part(kv_slice_of(dash + 1, word.size - size - 1), &id->sequence));
}

bool kv_redis_is_id(const struct kv_redis_call *call, uint32_t word)
{
    Kv__StreamId id;

    kv_redis_step(call);
    return parse_id(call->words[word], &id);
}

static Kv__StreamId *read_id(struct kv_redis_call *call, struct kv_slice word, uint64_t sequence)
{
    Kv__StreamId *id = kv_redis_alloc(call, sizeof *id);

    if (!id) {
        return NULL;
    }
    kv__stream_id__init(id);
    id->sequence = sequence;
    if (!parse_id(word, id)) {
        kv_redis_write_error(call->out,
                             "ERR Invalid stream ID specified as stream command argument");
        return NULL;
    }
    return id;
}

/* Moves the id to its neighbour. False: it has none on that side. */
static bool step(Kv__StreamId *id, bool is_up)
{
    const uint64_t edge = is_up ? UINT64_MAX : 0;
    const uint64_t one = is_up ? 1 : UINT64_MAX;

    if (id->ms == edge && id->sequence == edge) {
        return false;
    }
    id->ms += id->sequence == edge ? one : 0;
    id->sequence += one;
    return true;
}

Kv__StreamId *kv_redis_id(struct kv_redis_call *call, uint32_t word, enum kv_redis_id_form form)
{
    const struct kv_slice text = call->words[word];
    const bool is_max = form == KV_REDIS_ID_MAX;
    const uint64_t sequence = is_max ? UINT64_MAX : 0;
    Kv__StreamId *id;

    if (form != KV_REDIS_ID_PLAIN && kv_redis_is(call, word, "-")) {
        return read_id(call, kv_slice_str("0"), 0);
    }
    if (form != KV_REDIS_ID_PLAIN && kv_redis_is(call, word, "+")) {
        return read_id(call, kv_slice_str("18446744073709551615"), UINT64_MAX);
    }
    if ((form != KV_REDIS_ID_MIN && !is_max) || text.size < 2 || text.data[0] != '(') {
        return read_id(call, text, sequence);
    }
    id = read_id(call, kv_slice_of(text.data + 1, text.size - 1), sequence);
    if (id && !step(id, !is_max)) {
        kv_redis_write_error(
            call->out, "ERR invalid %s ID for the interval", is_max ? "end" : "start");
        return NULL;
    }
    return id;
}

Kv__StreamId **kv_redis_ids(struct kv_redis_call *call, uint32_t first, size_t n)
{
    Kv__StreamId **ids = kv_redis_alloc(call, (n + 1) * sizeof(Kv__StreamId *));

    for (size_t i = 0; ids && i < n; i++) {
        kv_redis_step(call);
        ids[i] = kv_redis_id(call, first + (uint32_t)i, KV_REDIS_ID_PLAIN);
        if (!ids[i]) {
            return NULL;
        }
    }
    return ids;
}

/* ---------------------------------------------------------------- what the commands share */

void kv_redis_ask_with(struct kv_redis_call *call,
                       Kv__Request__CommandCase command,
                       const ProtobufCMessage *message)
{
    void *asked = kv_redis_ask(call, command, message->descriptor);

    if (asked) {
        memcpy(asked, message, message->descriptor->sizeof_message);
    }
}

static int shown(struct kv_slice name)
{
    return name.size < SHOWN_BYTES_MAX ? (int)name.size : SHOWN_BYTES_MAX;
}

static const char *text_of(struct kv_slice name)
{
    return name.size > 0 ? (const char *)name.data : "";
}

void kv_redis_subcommand_error(struct kv_redis_call *call, const char *container)
{
    kv_redis_write_error(
        call->out,
        "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP.",
        shown(call->words[1]),
        text_of(call->words[1]),
        container);
}

void kv_redis_write_no_group(struct kv_redis_out *out,
                             struct kv_slice key,
                             struct kv_slice group,
                             const char *suffix)
{
    kv_redis_write_error(out,
                         "NOGROUP No such key '%.*s' or consumer group '%.*s'%s",
                         shown(key),
                         text_of(key),
                         shown(group),
                         text_of(group),
                         suffix);
}

void kv_redis_write_missing(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            const char *no_key,
                            struct kv_redis_out *out)
{
    if (!reply->hint || reply->hint->missing != KV__MISSING__MISSING_GROUP) {
        kv_redis_write_error(out, "%s", no_key);
        return;
    }
    kv_redis_write_error(out,
                         "NOGROUP No such consumer group '%.*s' for key name '%.*s'",
                         shown(call->words[3]),
                         text_of(call->words[3]),
                         shown(call->words[2]),
                         text_of(call->words[2]));
}

/* Writes the digits so that they end before `end`. Returns their start. */
static uint8_t *put_digits(uint8_t *end, uint64_t value)
{
    do {
        *--end = (uint8_t)('0' + value % 10);
        value /= 10;
    } while (value > 0);
    return end;
}

void kv_redis_write_id(struct kv_redis_out *out, const Kv__StreamId *id)
{
    uint8_t text[sizeof "18446744073709551615-18446744073709551615"];
    uint8_t *end = text + sizeof text;
    uint8_t *start = put_digits(end, id ? id->sequence : 0);

    *--start = '-';
    start = put_digits(start, id ? id->ms : 0);
    kv_redis_write_bulk(out, kv_slice_of(start, (size_t)(end - start)));
}

void kv_redis_write_entry(struct kv_redis_out *out, const Kv__StreamEntry *entry)
{
    if (!entry) {
        kv_redis_write_nil(out);
        return;
    }
    kv_redis_write_array(out, 2);
    kv_redis_write_id(out, entry->id);
    if (entry->deleted) {
        kv_redis_write_nil_array(out);
        return;
    }
    kv_redis_write_array(out, entry->n_pairs);
    for (size_t i = 0; i < entry->n_pairs; i++) {
        kv_redis_write_bytes(out, entry->pairs[i]);
    }
}

void kv_redis_write_entries(struct kv_redis_out *out, Kv__StreamEntry *const *entries, size_t n)
{
    kv_redis_write_array(out, n);
    for (size_t i = 0; i < n; i++) {
        kv_redis_write_entry(out, entries[i]);
    }
}

void kv_redis_write_idle(struct kv_redis_out *out, int64_t now_ms, int64_t then_ms)
{
    kv_redis_write_integer(out, now_ms > then_ms ? now_ms - then_ms : 0);
}

/* ---------------------------------------------------------------- xadd, xtrim */

struct trim_options {
    Kv__StreamRetention trim;
    bool has_limit;
    bool has_references;
    bool if_present;
};

/* The node's setting only lowers the step: Redis also ends a block at 4 KiB. Scripts run on all
 * nodes, so they do not follow it. */
static void set_steps(const struct kv_redis_call *call, struct trim_options *options)
{
    const int64_t wanted = call->host->is_of_machine ? 0 : call->host->trim_step;
    uint64_t step = KV_STREAM_TRIM_STEP;

    if (wanted > 0 && wanted < KV_STREAM_TRIM_STEP &&
        strcmp(call->client->version, KV_REDIS_VERSION_BEFORE_11) != 0) {
        options->trim.step = step = (uint64_t)wanted;
    }
    if (!options->has_limit) {
        options->trim.limit = TRIM_STEPS_DEFAULT * step;
    }
}

/* False: the word is no number from 0 on, which is answered. */
static bool read_size(struct kv_redis_call *call, uint32_t word, const char *name, uint64_t *ret)
{
    int64_t value;

    if (!kv_redis_integer(call, word, &value)) {
        return false;
    }
    if (value < 0) {
        kv_redis_write_error(call->out, "ERR The %s argument must be >= 0.", name);
        return false;
    }
    *ret = (uint64_t)value;
    return true;
}

/* "MAXLEN|MINID [=|~] threshold" at *word, which is moved to the threshold. False: answered. */
static bool read_threshold(struct kv_redis_call *call, uint32_t *word, Kv__StreamRetention *trim)
{
    const bool is_length = kv_redis_is(call, *word, "maxlen");

    if (trim->keep_case != KV__STREAM_RETENTION__KEEP__NOT_SET) {
        kv_redis_write_error(
            call->out,
            "ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
        return false;
    }
    if (++*word + 1 < call->n_words) {
        trim->approximate = kv_redis_is(call, *word, "~");
        *word += trim->approximate || kv_redis_is(call, *word, "=");
    }
    if (is_length) {
        trim->keep_case = KV__STREAM_RETENTION__KEEP_MAX_LENGTH;
        return read_size(call, *word, "MAXLEN", &trim->max_length);
    }
    trim->keep_case = KV__STREAM_RETENTION__KEEP_MIN_ID;
    trim->min_id = kv_redis_id(call, *word, KV_REDIS_ID_PLAIN);
    return trim->min_id;
}

/* Returns the first word that is no option. 0: an option is wrong, which is answered. */
static uint32_t read_trim_options(struct kv_redis_call *call, bool adds, struct trim_options *ret)
{
    uint32_t i = 2;
    bool is_right = true;

    for (; i < call->n_words && is_right; i++) {
        const bool has_value = i + 1 < call->n_words;

        if (has_value && (kv_redis_is(call, i, "maxlen") || kv_redis_is(call, i, "minid"))) {
            is_right = read_threshold(call, &i, &ret->trim);
        } else if (has_value && kv_redis_is(call, i, "limit")) {
            ret->has_limit = true;
            is_right = read_size(call, ++i, "LIMIT", &ret->trim.limit);
        } else if (adds && kv_redis_is(call, i, "nomkstream")) {
            ret->if_present = true;
        } else if (!ret->has_references && kv_redis_references(call, i, &ret->trim.references)) {
            ret->has_references = true;
        } else {
            break;
        }
    }
    return is_right ? i : 0;
}

/* Sets *ret_trim to a copy in the arena, unless nothing is trimmed. False: answered. */
static bool finish_trim(struct kv_redis_call *call,
                        struct trim_options *options,
                        bool is_needed,
                        Kv__StreamRetention **ret_trim)
{
    const bool trims = options->trim.keep_case != KV__STREAM_RETENTION__KEEP__NOT_SET;
    const char *wrong = NULL;

    if (!trims && options->trim.limit > 0) {
        wrong = "LIMIT cannot be used without specifying a trimming strategy";
    } else if (!trims && is_needed) {
        wrong = "XTRIM must be called with a trimming strategy";
    } else if (options->has_limit && !options->trim.approximate) {
        wrong = "LIMIT cannot be used without the special ~ option";
    }
    if (wrong) {
        kv_redis_write_error(call->out, "ERR syntax error, %s", wrong);
        return false;
    }
    if (!trims) {
        return true;
    }
    if (options->trim.approximate) {
        set_steps(call, options);
    }
    *ret_trim = kv_redis_alloc(call, sizeof **ret_trim);
    if (*ret_trim) {
        **ret_trim = options->trim;
    }
    return *ret_trim;
}

/* "*", "ms-*" or an id. False: answered. */
static bool read_new_id(struct kv_redis_call *call, uint32_t word, Kv__StreamAdd *add)
{
    struct kv_slice text = call->words[word];

    if (kv_redis_is(call, word, "*")) {
        return true;
    }
    add->next_sequence = text.size > 2 && text.data[text.size - 1] == '*' &&
                         memchr(text.data, '-', text.size) == text.data + text.size - 2;
    text.size -= add->next_sequence ? 2 : 0;
    add->id = read_id(call, text, 0);
    return add->id;
}

void kv_redis_translate_xadd(struct kv_redis_call *call)
{
    struct trim_options options = {.trim = KV__STREAM_RETENTION__INIT};
    Kv__StreamAdd add = KV__STREAM_ADD__INIT;
    const uint32_t word = read_trim_options(call, true, &options);

    if (word == 0 || (word < call->n_words && !read_new_id(call, word, &add)) ||
        !finish_trim(call, &options, false, &add.trim)) {
        return;
    }
    if (word + 3 > call->n_words || (call->n_words - word) % 2 == 0) {
        kv_redis_arity_error(call);
        return;
    }
    if (add.id && !add.next_sequence && add.id->ms == 0 && add.id->sequence == 0) {
        kv_redis_write_error(call->out, "ERR The ID specified in XADD must be greater than 0-0");
        return;
    }
    add.if_present = options.if_present;
    add.pairs = kv_redis_names(call, word + 1, 1, &add.n_pairs);
    if (add.pairs && kv_redis_stream_key(call, 1, &add.key)) {
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_STREAM_ADD, &add.base);
    }
}

void kv_redis_render_xadd(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    (void)call;
    if (reply->stream_add->id) {
        kv_redis_write_id(out, reply->stream_add->id);
    } else {
        kv_redis_write_nil(out);
    }
}

void kv_redis_translate_xtrim(struct kv_redis_call *call)
{
    struct trim_options options = {.trim = KV__STREAM_RETENTION__INIT};
    Kv__StreamTrim trim = KV__STREAM_TRIM__INIT;
    const uint32_t word = read_trim_options(call, false, &options);

    if (word > 0 && word < call->n_words) {
        kv_redis_syntax_error(call);
    } else if (word > 0 && finish_trim(call, &options, true, &trim.trim) &&
               kv_redis_stream_key(call, 1, &trim.key)) {
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_STREAM_TRIM, &trim.base);
    }
}

/* ---------------------------------------------------------------- xdel, xlen, xsetid */

void kv_redis_translate_xdel(struct kv_redis_call *call)
{
    Kv__StreamDelete delete = KV__STREAM_DELETE__INIT;

    delete.n_ids = call->n_words - 2;
    delete.ids = kv_redis_ids(call, 2, delete.n_ids);
    if (delete.ids && kv_redis_stream_key(call, 1, &delete.key)) {
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_STREAM_DELETE, &delete.base);
    }
}

void kv_redis_translate_xlen(struct kv_redis_call *call)
{
    Kv__StreamLen len = KV__STREAM_LEN__INIT;

    if (kv_redis_stream_key(call, 1, &len.key)) {
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_STREAM_LEN, &len.base);
    }
}

static bool is_below(const Kv__StreamId *a, const Kv__StreamId *b)
{
    return a->ms < b->ms || (a->ms == b->ms && a->sequence < b->sequence);
}

/* An option with its value. False: answered. */
static bool read_setid_option(struct kv_redis_call *call, uint32_t word, Kv__StreamSet *set)
{
    const bool has_value = word + 1 < call->n_words;
    int64_t added;

    if (has_value && kv_redis_is(call, word, "maxdeletedid")) {
        set->max_deleted_id = kv_redis_id(call, word + 1, KV_REDIS_ID_PLAIN);
        if (set->max_deleted_id && is_below(set->last_id, set->max_deleted_id)) {
            kv_redis_write_error(
                call->out,
                "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
            return false;
        }
        return set->max_deleted_id;
    }
    if (!has_value || !kv_redis_is(call, word, "entriesadded")) {
        kv_redis_syntax_error(call);
        return false;
    }
    if (!kv_redis_integer(call, word + 1, &added)) {
        return false;
    }
    if (added < 0) {
        kv_redis_write_error(call->out, "ERR entries_added must be positive");
        return false;
    }
    set->set_entries_added_case = KV__STREAM_SET__SET_ENTRIES_ADDED_ENTRIES_ADDED;
    set->entries_added = (uint64_t)added;
    return true;
}

void kv_redis_translate_xsetid(struct kv_redis_call *call)
{
    Kv__StreamSet set = KV__STREAM_SET__INIT;
    bool is_right;

    set.last_id = kv_redis_id(call, 2, KV_REDIS_ID_PLAIN);
    is_right = set.last_id;
    for (uint32_t i = 3; i < call->n_words && is_right; i += 2) {
        is_right = read_setid_option(call, i, &set);
    }
    if (is_right && kv_redis_stream_key(call, 1, &set.key)) {
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_STREAM_SET, &set.base);
    }
}

void kv_redis_render_xsetid(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    const bool is_deleted = reply->hint && strcmp(reply->hint->limit, "max-deleted-id") == 0;

    if (reply->code == KV__CODE__OK) {
        kv_redis_write_text(out, "OK");
    } else if (reply->code == KV__CODE__CONDITION_FAILED) {
        kv_redis_write_error(out,
                             "ERR The ID specified in XSETID is smaller than %s",
                             is_deleted ? "current max_deleted_entry_id"
                                        : "the target stream top item");
    } else {
        kv_redis_write_failure(call, reply, out);
    }
}

/* ---------------------------------------------------------------- xrange, xrevrange */

void kv_redis_translate_xrange(struct kv_redis_call *call)
{
    Kv__StreamRange range = KV__STREAM_RANGE__INIT;
    Kv__StreamInfo info = KV__STREAM_INFO__INIT;
    int64_t count = 0;

    range.descending = kv_redis_is_variant(call, KV_REDIS_REVERSE);
    range.min = kv_redis_id(call, range.descending ? 3 : 2, KV_REDIS_ID_MIN);
    range.max = range.min ? kv_redis_id(call, range.descending ? 2 : 3, KV_REDIS_ID_MAX) : NULL;
    if (!range.max) {
        return;
    }
    for (uint32_t i = 4; i < call->n_words; i += 2) {
        if (i + 1 == call->n_words || !kv_redis_is(call, i, "count")) {
            kv_redis_syntax_error(call);
            return;
        }
        if (!kv_redis_integer(call, i + 1, &count)) {
            return;
        }
    }
    if (!kv_redis_stream_key(call, 1, &range.key)) {
        return;
    }
    if (call->n_words > 4 && count <= 0) {
        /* The answer then tells only whether the stream exists. */
        info.key = range.key;
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_STREAM_INFO, &info.base);
        return;
    }
    range.limit = (uint64_t)count;
    kv_redis_ask_with(call, KV__REQUEST__COMMAND_STREAM_RANGE, &range.base);
}

void kv_redis_render_xrange(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    (void)call;
    if (reply->code != KV__CODE__OK) {
        kv_redis_write_array(out, 0);
    } else if (reply->result_case == KV__REPLY__RESULT_STREAM_INFO) {
        kv_redis_write_nil_array(out);
    } else if (reply->stream_range->more) {
        /* A client would take a short answer for the end of the range. */
        kv_redis_write_error(out,
                             "ERR the range has more entries than one answer holds: use COUNT %zu "
                             "or less",
                             reply->stream_range->n_entries);
    } else {
        kv_redis_write_entries(out, reply->stream_range->entries, reply->stream_range->n_entries);
    }
}

/* ---------------------------------------------------------------- xread, xreadgroup */

uint32_t kv_redis_first_stream(const struct kv_slice *words, uint32_t n_words)
{
    for (uint32_t i = 1; i + 2 < n_words; i++) {
        if (kv_redis_word_is(words[i], "streams")) {
            return i + 1;
        }
        if (kv_redis_word_is(words[i], "group")) {
            i += 2;
        } else if (kv_redis_word_is(words[i], "block") || kv_redis_word_is(words[i], "count")) {
            i++;
        } else if (!kv_redis_word_is(words[i], "noack")) {
            break;
        }
    }
    return 0;
}

static bool is_of_group(const struct kv_redis_call *call)
{
    return kv_redis_is_variant(call, KV_REDIS_OF_GROUP);
}

/* False: the command is XREAD, which is answered. */
static bool may_have(struct kv_redis_call *call, const char *option)
{
    if (!is_of_group(call)) {
        kv_redis_write_error(
            call->out,
            "ERR The %s option is only supported by XREADGROUP. You called XREAD instead.",
            option);
    }
    return is_of_group(call);
}

/* Returns the number of words of the option. 0: it is wrong, which is answered. */
static uint32_t read_option(struct kv_redis_call *call, uint32_t word, Kv__GroupRead *read)
{
    const uint32_t n_left = call->n_words - word - 1;
    int64_t number;

    if (n_left >= 1 && kv_redis_is(call, word, "block")) {
        if (!kv_redis_time_ms(call, word + 1, &number)) {
            return 0;
        }
        read->block_ms =
            number == 0 || (uint64_t)number > KV_WAIT_MS_MAX ? KV_WAIT_MS_MAX : (uint64_t)number;
        return 2;
    }
    if (n_left >= 1 && kv_redis_is(call, word, "count")) {
        if (!kv_redis_integer(call, word + 1, &number)) {
            return 0;
        }
        read->limit = number > 0 ? (uint64_t)number : 0;
        return 2;
    }
    if (n_left >= 2 && kv_redis_is(call, word, "group")) {
        read->group = kv_redis_bytes(call, word + 1);
        read->consumer = kv_redis_bytes(call, word + 2);
        call->options = word + 1;
        return may_have(call, "GROUP") ? 3 : 0;
    }
    if (kv_redis_is(call, word, "noack")) {
        read->no_ack = true;
        return may_have(call, "NOACK") ? 1 : 0;
    }
    kv_redis_syntax_error(call);
    return 0;
}

/* Returns the word of the first key, and sets call->options to that of the group. 0: answered. */
static uint32_t read_options(struct kv_redis_call *call, Kv__GroupRead *read)
{
    uint32_t i = 1;

    while (i < call->n_words && (i + 1 == call->n_words || !kv_redis_is(call, i, "streams"))) {
        const uint32_t n = read_option(call, i, read);

        if (n == 0) {
            return 0;
        }
        i += n;
    }
    if (i == call->n_words) {
        kv_redis_syntax_error(call);
    } else if ((call->n_words - i - 1) % 2 != 0) {
        kv_redis_write_error(call->out,
                             "ERR Unbalanced '%s' list of streams: for each stream key an ID or "
                             "'%c' must be specified.",
                             call->command->name,
                             is_of_group(call) ? '>' : '$');
    } else if (is_of_group(call) && call->options == 0) {
        kv_redis_write_error(call->out, "ERR Missing GROUP option for XREADGROUP");
    } else {
        return i + 1;
    }
    return 0;
}

/* NULL: answered. */
static Kv__StreamPosition *read_position(struct kv_redis_call *call, uint32_t word)
{
    const char sign = call->words[word].size == 1 ? (char)call->words[word].data[0] : '\0';
    Kv__StreamPosition *position;

    if (is_of_group(call) && (sign == '$' || sign == '+')) {
        kv_redis_write_error(
            call->out,
            "ERR The %c ID is meaningless in the context of XREADGROUP: you want to read the "
            "history of this consumer by specifying a proper ID, or use the > ID to get new "
            "messages. The %c ID would just return an empty result set.",
            sign,
            sign);
        return NULL;
    }
    if (!is_of_group(call) && sign == '>') {
        kv_redis_write_error(call->out,
                             "ERR The > ID can be specified only when calling XREADGROUP using the "
                             "GROUP <group> <consumer> option.");
        return NULL;
    }
    position = kv_redis_alloc(call, sizeof *position);
    if (!position) {
        return NULL;
    }
    kv__stream_position__init(position);
    if (sign == '$' || sign == '>' || sign == '+') {
        position->from = sign == '+' ? KV__STREAM_FROM__FROM_LAST : KV__STREAM_FROM__FROM_NEW;
        return position;
    }
    position->id = kv_redis_id(call, word, KV_REDIS_ID_PLAIN);
    return position->id ? position : NULL;
}

/* The keys from this word on, and their positions after them. False: answered. */
static bool read_streams(struct kv_redis_call *call, uint32_t first, Kv__GroupRead *read)
{
    const uint32_t n = (call->n_words - first) / 2;

    read->n_keys = read->n_positions = n;
    read->keys = kv_redis_alloc(call, n * sizeof *read->keys);
    read->positions = read->keys ? kv_redis_alloc(call, n * sizeof(Kv__StreamPosition *)) : NULL;
    for (uint32_t i = 0; read->positions && i < n; i++) {
        read->positions[i] = read_position(call, first + n + i);
        if (!read->positions[i] || !kv_redis_stream_key(call, first + i, &read->keys[i])) {
            return false;
        }
        if (is_of_group(call) && read->positions[i]->from == KV__STREAM_FROM__FROM_ID) {
            /* A read of pending entries always has an answer. */
            read->block_ms = 0;
        }
    }
    return read->positions;
}

/* xread, xreadgroup */
void kv_redis_translate_xread(struct kv_redis_call *call)
{
    Kv__GroupRead read = KV__GROUP_READ__INIT;
    Kv__StreamRead plain = KV__STREAM_READ__INIT;
    const uint32_t first = read_options(call, &read);

    if (first == 0 || !read_streams(call, first, &read)) {
        return;
    }
    if (is_of_group(call)) {
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_GROUP_READ, &read.base);
        return;
    }
    plain.n_keys = plain.n_positions = read.n_keys;
    plain.keys = read.keys;
    plain.positions = read.positions;
    plain.limit = read.limit;
    plain.block_ms = read.block_ms;
    kv_redis_ask_with(call, KV__REQUEST__COMMAND_STREAM_READ, &plain.base);
}

void kv_redis_render_xread(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    const Kv__StreamReadResult *result = reply->stream_read;

    if (reply->code == KV__CODE__NOT_FOUND) {
        const bool has_key = reply->hint && reply->hint->key.len > 0;

        kv_redis_write_no_group(
            out,
            kv_redis_name_of(call, has_key ? reply->hint->key : call->request->group_read->keys[0]),
            call->words[call->options],
            " in XREADGROUP with GROUP option");
        return;
    }
    if (reply->code != KV__CODE__OK || result->n_streams == 0) {
        kv_redis_write_nil_array(out);
        return;
    }
    if (out->protocol == 3) {
        kv_redis_write_map(out, result->n_streams);
    } else {
        kv_redis_write_array(out, result->n_streams);
    }
    for (size_t i = 0; i < result->n_streams; i++) {
        if (out->protocol != 3) {
            kv_redis_write_array(out, 2);
        }
        kv_redis_write_bulk(out, kv_redis_name_of(call, result->streams[i]->key));
        kv_redis_write_entries(out, result->streams[i]->entries, result->streams[i]->n_entries);
    }
}
