/* From bytes to a command: lines, words, values, and the table of commands. */
#include "server/api/memcached/commands/command.h"

#include <string.h>

enum { ANY = KV_MEMCACHED_WORDS_MAX + 1 };

/* ---------------------------------------------------------------- words */

struct kv_slice kv_memcached_next_word(struct kv_slice *text)
{
    const uint8_t *end = text->data + text->size;
    const uint8_t *start = text->data;
    const uint8_t *after;

    while (start < end && *start == ' ') {
        start++;
    }
    after = memchr(start, ' ', (size_t)(end - start));
    after = after ? after : end;
    *text = (struct kv_slice){after, (size_t)(end - after)};
    return (struct kv_slice){start, (size_t)(after - start)};
}

bool kv_memcached_word_is(struct kv_slice word, const char *text)
{
    return kv_slice_equal(word, kv_slice_str(text));
}

bool kv_memcached_parse_unsigned(struct kv_slice word, uint64_t max, uint64_t *ret_value)
{
    size_t i = word.size > 0 && word.data[0] == '+';
    uint64_t value = 0;

    if (i == word.size) {
        return false;
    }
    for (; i < word.size; i++) {
        const unsigned digit = (unsigned)word.data[i] - '0';

        if (digit > 9 || value > (max - digit) / 10) {
            return false;
        }
        value = value * 10 + digit;
    }
    *ret_value = value;
    return true;
}

bool kv_memcached_parse_signed(struct kv_slice word, int64_t *ret_value)
{
    const bool is_negative = word.size > 1 && word.data[0] == '-' && word.data[1] != '+';
    const struct kv_slice digits = {word.data + is_negative, word.size - is_negative};
    uint64_t value;

    if (!kv_memcached_parse_unsigned(digits, INT64_MAX, &value)) {
        return false;
    }
    *ret_value = is_negative ? -(int64_t)value : (int64_t)value;
    return true;
}

bool kv_memcached_parse_size(const struct kv_memcached_step *step, uint64_t *ret_size)
{
    const uint32_t i = step->command->size_word;

    return i > 0 && i < step->n_words &&
           kv_memcached_parse_unsigned(step->words[i], INT32_MAX - 2, ret_size);
}

void kv_memcached_note_noreply(struct kv_memcached_step *step)
{
    step->call->is_silent = kv_memcached_word_is(step->words[step->n_words - 1], "noreply");
}

void kv_memcached_answer(struct kv_memcached_step *step, const char *text)
{
    step->call->action = KV_MEMCACHED_ANSWER;
    step->call->answer = kv_slice_str(step->call->is_silent ? "" : text);
}

/* ---------------------------------------------------------------- values */

bool kv_memcached_take_value(struct kv_memcached_step *step,
                             uint64_t size,
                             struct kv_slice *ret_value)
{
    const uint8_t *value = step->rest.data;

    if (step->rest.size < size + 2) {
        step->is_incomplete = true;
        return false;
    }
    step->rest = kv_slice_of(value + size + 2, step->rest.size - size - 2);
    if (value[size] != '\r' || value[size + 1] != '\n') {
        kv_memcached_answer(step, "CLIENT_ERROR bad data chunk\r\n");
        return false;
    }
    *ret_value = kv_slice_of(value, size);
    return true;
}

void kv_memcached_skip_value(struct kv_memcached_step *step, uint64_t size)
{
    step->reader->skip_bytes = step->host->is_binary ? size : size + 2;
}

void kv_memcached_abandon(struct kv_memcached_reader *reader)
{
    reader->skip_bytes = reader->line_bytes;
    reader->line_bytes = 0;
}

/* ---------------------------------------------------------------- commands without the store */

static void translate_version(struct kv_memcached_step *step)
{
    kv_memcached_answer(step, "VERSION " KV_MEMCACHED_VERSION "\r\n");
}

static void translate_noop(struct kv_memcached_step *step)
{
    kv_memcached_answer(step, "MN\r\n");
}

static void translate_quit(struct kv_memcached_step *step)
{
    kv_memcached_answer(step, "");
    step->call->closes = true;
}

/* The level of kvd's log is an option of the node. */
static void translate_verbosity(struct kv_memcached_step *step)
{
    uint64_t level;

    kv_memcached_note_noreply(step);
    kv_memcached_answer(step,
                        kv_memcached_parse_unsigned(step->words[1], UINT32_MAX, &level)
                            ? "OK\r\n"
                            : KV_MEMCACHED_BAD_FORMAT);
}

/* ---------------------------------------------------------------- the table */

/* clang-format off */
#define ROW(text, function, min, max, kind_name) \
    .name = {(const uint8_t *)(text), sizeof(text) - 1}, .translate = (function), \
    .min_words = (min), .max_words = (max), .kind = KV_MEMCACHED_##kind_name
#define STORE(text, mode_name) \
    ROW(text, kv_memcached_translate_store, 5, 6, SET), \
    .size_word = 4, .mode = KV_MEMCACHED_MODE_##mode_name

/* The most frequent ones come first. */
static const struct kv_memcached_command commands[] = {
    {ROW("get", kv_memcached_translate_get, 2, ANY, GET), .has_keys = true},
    {STORE("set", SET)},
    {ROW("mg", kv_memcached_translate_mg, 2, ANY, GET)},
    {ROW("ms", kv_memcached_translate_ms, 2, ANY, SET), .size_word = 2},
    {ROW("gets", kv_memcached_translate_get, 2, ANY, GET), .has_keys = true, .has_cas = true},
    {ROW("delete", kv_memcached_translate_delete, 2, 4, DELETE)},
    {ROW("md", kv_memcached_translate_md, 2, ANY, DELETE)},
    {ROW("mn", translate_noop, 1, ANY, OTHER)},
    {STORE("add", ADD)},
    {ROW("cas", kv_memcached_translate_store, 6, 7, CAS), .size_word = 4, .has_cas = true},
    {ROW("incr", kv_memcached_translate_add, 3, 4, INCR)},
    {ROW("decr", kv_memcached_translate_add, 3, 4, DECR)},
    {ROW("ma", kv_memcached_translate_ma, 2, ANY, INCR)},
    {ROW("touch", kv_memcached_translate_touch, 3, 4, TOUCH)},
    {ROW("gat", kv_memcached_translate_get, 2, ANY, TOUCH), .has_keys = true},
    {ROW("gats", kv_memcached_translate_get, 2, ANY, TOUCH), .has_keys = true, .has_cas = true},
    {STORE("replace", REPLACE)},
    {STORE("append", APPEND)},
    {STORE("prepend", PREPEND)},
    {ROW("me", kv_memcached_translate_me, 1, ANY, OTHER)},
    {ROW("version", translate_version, 1, ANY, OTHER)},
    {ROW("stats", kv_memcached_translate_stats, 1, ANY, OTHER)},
    {ROW("flush_all", kv_memcached_translate_flush, 1, 3, FLUSH)},
    {ROW("lru_crawler", kv_memcached_translate_crawler, 3, 3, OTHER)},
    {ROW("verbosity", translate_verbosity, 2, 3, OTHER)},
    {ROW("quit", translate_quit, 1, ANY, OTHER)},
};
/* clang-format on */

static const struct kv_memcached_command *find_command(struct kv_slice name)
{
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        if (commands[i].name.size == name.size &&
            memcmp(commands[i].name.data, name.data, name.size) == 0) {
            return &commands[i];
        }
    }
    return NULL;
}

/* ---------------------------------------------------------------- strangers */

void kv_memcached_log_in(struct kv_memcached_step *step,
                         struct kv_slice user,
                         struct kv_slice password)
{
    struct kv_memcached_login *login = kv_memcached_alloc(step, sizeof *login);

    if (login) {
        *login = (struct kv_memcached_login){user, password};
        step->call->login = login;
        step->call->action = KV_MEMCACHED_LOG_IN;
    }
}

/* The value of the set is the name, a space, and the password. */
static void translate_login(struct kv_memcached_step *step, uint64_t size)
{
    struct kv_slice value;
    struct kv_slice user;

    step->call->is_secret = true;
    if (!kv_memcached_take_value(step, size, &value)) {
        return;
    }
    user = kv_memcached_next_word(&value);
    if (value.size < 2) {
        kv_memcached_answer(step, "CLIENT_ERROR bad authentication token format\r\n");
        return;
    }
    kv_memcached_log_in(step, user, kv_slice_after(value, 1));
}

static void translate_for_stranger(struct kv_memcached_step *step)
{
    uint64_t size = 0;
    const bool has_value = step->command && kv_memcached_parse_size(step, &size);

    if (step->command && step->command->translate == translate_quit) {
        translate_quit(step);
        return;
    }
    if (has_value && kv_memcached_word_is(step->words[0], "set") &&
        size <= KV_USER_NAME_BYTES_MAX + 1 + KV_PASSWORD_BYTES_MAX) {
        translate_login(step, size);
        return;
    }
    if (has_value) {
        kv_memcached_skip_value(step, size);
    }
    kv_memcached_answer(step, KV_MEMCACHED_UNAUTHENTICATED);
    step->call->is_denied = true;
    /* As after any error of a dump. */
    step->call->closes =
        step->command && step->command->translate == kv_memcached_translate_crawler;
}

/* ---------------------------------------------------------------- lines */

static size_t line_bytes_max(const struct kv_memcached_step *step)
{
    struct kv_slice start = kv_slice_of(step->rest.data, KV_MEMCACHED_LINE_BYTES_MAX);
    const struct kv_memcached_command *command = find_command(kv_memcached_next_word(&start));

    return command && command->has_keys && !step->host->is_stranger
               ? KV_MEMCACHED_GET_LINE_BYTES_MAX
               : KV_MEMCACHED_LINE_BYTES_MAX;
}

/* Returns the size of the first line with its end. 0: it is not all there. SIZE_MAX: too long. */
static size_t measure_line(const struct kv_memcached_step *step)
{
    const struct kv_slice in = step->rest;
    const size_t scanned = step->reader->scanned_bytes;
    const uint8_t *end = memchr(in.data + scanned, '\n', in.size - scanned);
    const size_t size = end ? (size_t)(end - in.data) : in.size;

    step->reader->scanned_bytes = end ? 0 : size;
    if (size >= KV_MEMCACHED_LINE_BYTES_MAX && size >= line_bytes_max(step)) {
        return SIZE_MAX;
    }
    return end ? size + 1 : 0;
}

static void take_line(struct kv_memcached_step *step, size_t size)
{
    const uint8_t *line = step->rest.data;

    step->line = (struct kv_slice){line, size - 1 - (size > 1 && line[size - 2] == '\r')};
    step->rest = (struct kv_slice){line + size, step->rest.size - size};
}

static void translate_line(struct kv_memcached_step *step)
{
    struct kv_slice text = step->line;
    const struct kv_memcached_command *command;

    step->words[0] = kv_memcached_next_word(&text);
    step->command = command = find_command(step->words[0]);
    for (step->n_words = 1; step->n_words < ANY && text.size > 0; step->n_words++) {
        const struct kv_slice word = kv_memcached_next_word(&text);

        if (word.size == 0) {
            break;
        }
        if (step->n_words < KV_MEMCACHED_WORDS_MAX) {
            step->words[step->n_words] = word;
        }
    }
    if (command) {
        step->call->name = (const char *)command->name.data;
        step->call->kind = command->kind;
    }
    if (step->host->is_stranger) {
        translate_for_stranger(step);
    } else if (!command || step->n_words < command->min_words ||
               step->n_words > command->max_words) {
        kv_memcached_answer(step, "ERROR\r\n");
    } else {
        command->translate(step);
    }
}

static void refuse_line(struct kv_memcached_step *step)
{
    kv_memcached_answer(step, "CLIENT_ERROR line too long\r\n");
    step->call->fault = "a line of memcached's protocol is too long";
    step->call->closes = true;
    step->reader->scanned_bytes = 0;
    step->rest = kv_slice_of(step->rest.data + step->rest.size, 0);
}

static void skip(struct kv_memcached_step *step)
{
    struct kv_memcached_reader *reader = step->reader;
    const size_t size = reader->skip_bytes < step->rest.size ? reader->skip_bytes : step->rest.size;

    reader->skip_bytes -= size;
    step->rest = kv_slice_of(step->rest.data + size, step->rest.size - size);
}

static void take_command(struct kv_memcached_step *step)
{
    struct kv_memcached_reader *reader = step->reader;
    size_t size;

    if (reader->skip_bytes > 0) {
        skip(step);
    } else if (reader->line_bytes > 0) {
        take_line(step, reader->line_bytes);
        kv_memcached_translate_more_keys(step);
    } else if (step->host->is_binary) {
        kv_memcached_take_packet(step);
    } else if ((size = measure_line(step)) == SIZE_MAX) {
        refuse_line(step);
    } else if (size > 0) {
        take_line(step, size);
        translate_line(step);
    } else {
        step->is_incomplete = true;
    }
}

int64_t kv_memcached_take(struct kv_memcached_reader *reader,
                          const struct kv_memcached_host *host,
                          struct kv_slice in,
                          struct kv_arena *arena,
                          struct kv_memcached_call **ret_call)
{
    struct kv_memcached_step step;

    if (in.size == 0) {
        return 0;
    }
    if (!kv_memcached_begin(&step, host, arena)) {
        return KV_NO_MEMORY;
    }
    step.reader = reader;
    step.rest = in;
    take_command(&step);
    if (step.lacks_memory || step.is_incomplete) {
        return step.lacks_memory ? KV_NO_MEMORY : 0;
    }
    step.call->sent_bytes = in.size - step.rest.size;
    *ret_call = step.call;
    return (int64_t)step.call->sent_bytes;
}
