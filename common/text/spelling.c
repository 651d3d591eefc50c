#include "common/text/spelling.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

enum {
    FRACTION_DIGITS_MAX = 9,
    WORD_BYTES_MAX = 16, /* of a unit or a truth word, with its terminator */
    PORT_DIGITS_MAX = 5,
    PORT_MAX = 65535,
};

/* The first name is the one that is written. */
struct unit {
    const char *names[6];
    uint64_t factor;
};

/* The largest first. */
static const struct unit time_units[] = {
    {{"w", "week", "weeks"}, 604800000},
    {{"d", "day", "days"}, 86400000},
    {{"h", "hr", "hrs", "hour", "hours"}, 3600000},
    {{"m", "min", "mins", "minute", "minutes"}, 60000},
    {{"s", "sec", "secs", "second", "seconds"}, 1000},
    {{"ms", "msec", "msecs", "millis", "millisecond", "milliseconds"}, 1},
};
static const struct unit size_units[] = {
    {{"TiB", "TB", "T"}, 1ULL << 40},
    {{"GiB", "GB", "G"}, 1ULL << 30},
    {{"MiB", "MB", "M"}, 1ULL << 20},
    {{"KiB", "KB", "K"}, 1ULL << 10},
    {{"B", "byte", "bytes"}, 1},
};
enum {
    N_TIME_UNITS = sizeof time_units / sizeof time_units[0],
    N_SIZE_UNITS = sizeof size_units / sizeof size_units[0],
};

static bool is_blank(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static const char *skip_blanks(const char *p)
{
    while (is_blank((uint8_t)*p)) {
        p++;
    }
    return p;
}

/* ---------------------------------------------------------------- times and sizes */

/* A number with its fraction, in billionths. */
struct decimal {
    uint64_t whole; /* UINT64_MAX: that or more */
    uint64_t billionths;
};

static bool read_decimal(const char **p, struct decimal *ret_decimal)
{
    struct decimal decimal = {0};
    unsigned digits = 0;
    uint64_t place = 100000000;

    for (; is_digit(**p); (*p)++, digits++) {
        if (__builtin_mul_overflow(decimal.whole, 10, &decimal.whole) ||
            __builtin_add_overflow(decimal.whole, (uint64_t)(**p - '0'), &decimal.whole)) {
            decimal.whole = UINT64_MAX;
        }
    }
    if (**p == '.') {
        for ((*p)++; is_digit(**p); (*p)++, digits++, place /= 10) {
            decimal.billionths += place * (uint64_t)(**p - '0');
        }
    }
    *ret_decimal = decimal;
    return digits > 0;
}

/* To the nearest; UINT64_MAX when it is more. */
static uint64_t multiply(struct decimal decimal, uint64_t factor)
{
    const uint64_t billion = 1000000000;
    uint64_t part = factor / billion * decimal.billionths +
                    (factor % billion * decimal.billionths + billion / 2) / billion;
    uint64_t product;

    if (__builtin_mul_overflow(decimal.whole, factor, &product) ||
        __builtin_add_overflow(product, part, &product)) {
        return UINT64_MAX;
    }
    return product;
}

/* The unit of the word at p, from the i-th on; n: none. */
static size_t find_unit(const struct unit *units, size_t n, size_t i, const char *word)
{
    /* Elsewhere a capital M is a month. */
    if (units == time_units && strcmp(word, "M") == 0) {
        return n;
    }
    for (; i < n; i++) {
        for (size_t k = 0; k < sizeof units[i].names / sizeof units[i].names[0]; k++) {
            if (units[i].names[k] && strcasecmp(units[i].names[k], word) == 0) {
                return i;
            }
        }
    }
    return n;
}

static bool read_unit(const char **p, char ret_word[WORD_BYTES_MAX])
{
    size_t size = 0;

    for (; is_letter(**p) && size < WORD_BYTES_MAX - 1; (*p)++) {
        ret_word[size++] = **p;
    }
    ret_word[size] = '\0';
    return size > 0 && !is_letter(**p);
}

/* Parts with units that get smaller: 1h30m. Of sizes there is one. */
static int parse_amount(const char *text, const struct unit *units, size_t n, uint64_t *ret_amount)
{
    const char *p = skip_blanks(text);
    uint64_t amount = 0;
    bool is_zero = true;

    if (*p == '0' && *skip_blanks(p + 1) == '\0') {
        *ret_amount = 0;
        return 0;
    }
    for (size_t i = 0; i == 0 || *p != '\0'; i++) {
        struct decimal decimal;
        char word[WORD_BYTES_MAX];

        if ((i > 0 && units == size_units) || !read_decimal(&p, &decimal)) {
            return KV_INVALID;
        }
        p = skip_blanks(p);
        if (!read_unit(&p, word)) {
            return KV_INVALID;
        }
        i = find_unit(units, n, i, word);
        if (i == n) {
            return KV_INVALID;
        }
        if (__builtin_add_overflow(amount, multiply(decimal, units[i].factor), &amount)) {
            amount = UINT64_MAX;
        }
        is_zero = is_zero && decimal.whole == 0 && decimal.billionths == 0;
        p = skip_blanks(p);
    }
    /* Often 0 has a meaning of its own: no small amount becomes that. */
    if (amount == 0 && !is_zero) {
        return KV_INVALID;
    }
    *ret_amount = amount;
    return 0;
}

int kv_parse_time(const char *text, uint64_t *ret_ms)
{
    return parse_amount(text, time_units, N_TIME_UNITS, ret_ms);
}

int kv_parse_size(const char *text, uint64_t *ret_bytes)
{
    return parse_amount(text, size_units, N_SIZE_UNITS, ret_bytes);
}

static const char *
format_amount(uint64_t amount, const struct unit *units, size_t n, char text[KV_AMOUNT_TEXT_BYTES])
{
    size_t i = 0;

    while (i < n - 1 && (amount == 0 || amount % units[i].factor != 0)) {
        i++;
    }
    snprintf(
        text, KV_AMOUNT_TEXT_BYTES, "%" PRIu64 "%s", amount / units[i].factor, units[i].names[0]);
    return text;
}

const char *kv_format_time(uint64_t ms, char ret_text[KV_AMOUNT_TEXT_BYTES])
{
    /* Weeks are read, and written as days. */
    return format_amount(ms, time_units + 1, N_TIME_UNITS - 1, ret_text);
}

const char *kv_format_size(uint64_t bytes, char ret_text[KV_AMOUNT_TEXT_BYTES])
{
    return format_amount(bytes, size_units, N_SIZE_UNITS, ret_text);
}

/* ---------------------------------------------------------------- words */

int kv_parse_truth(const char *text, bool *ret_truth)
{
    static const char *const words[][2] = {
        {"false", "true"}, {"no", "yes"}, {"off", "on"}, {"n", "y"}, {"0", "1"}};
    struct kv_slice word = kv_trim(kv_slice_str(text));

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        for (unsigned truth = 0; truth < 2; truth++) {
            if (strlen(words[i][truth]) == word.size &&
                strncasecmp(words[i][truth], (const char *)word.data, word.size) == 0) {
                *ret_truth = truth == 1;
                return 0;
            }
        }
    }
    return KV_INVALID;
}

/* ---------------------------------------------------------------- lists and addresses */

struct kv_slice kv_trim(struct kv_slice text)
{
    while (text.size > 0 && is_blank(text.data[0])) {
        text.data++;
        text.size--;
    }
    while (text.size > 0 && is_blank(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

bool kv_next_item(const char **list, struct kv_slice *ret_item)
{
    const char *p = skip_blanks(*list);
    size_t size = strcspn(p, ",");

    if (*p == '\0') {
        return false;
    }
    *ret_item = kv_trim(kv_slice_of(p, size));
    *list = p + size + (p[size] == ',');
    return true;
}

static struct kv_slice drop_scheme(struct kv_slice text)
{
    static const char *const schemes[] = {"http://", "tcp://"};

    for (size_t i = 0; i < sizeof schemes / sizeof schemes[0]; i++) {
        size_t size = strlen(schemes[i]);

        if (text.size > size && strncasecmp((const char *)text.data, schemes[i], size) == 0) {
            text = kv_slice_of(text.data + size, text.size - size);
            break;
        }
    }
    text.size -= text.size > 0 && text.data[text.size - 1] == '/';
    return text;
}

/* Digits alone, up to 65535. */
static bool read_port(const char *text, size_t size, unsigned *ret_port)
{
    unsigned port = 0;

    if (size == 0 || size > PORT_DIGITS_MAX) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        if (!is_digit(text[i])) {
            return false;
        }
        port = port * 10 + (unsigned)(text[i] - '0');
    }
    *ret_port = port;
    return port <= PORT_MAX;
}

int kv_parse_address(struct kv_slice text, unsigned port, char ret_address[KV_ADDRESS_BYTES])
{
    struct kv_slice address = drop_scheme(kv_trim(text));
    const char *start = (const char *)address.data;
    const char *end = start + address.size;
    const char *host_end = address.size > 0 ? memchr(start, ':', address.size) : NULL;

    if (address.size > 0 && start[0] == '[') {
        host_end = memchr(start, ']', address.size);
        if (!host_end) {
            return KV_INVALID;
        }
        host_end++;
    }
    host_end = host_end ? host_end : end;
    if (host_end < end &&
        (*host_end != ':' || !read_port(host_end + 1, (size_t)(end - host_end) - 1, &port))) {
        return KV_INVALID;
    }
    if ((host_end == end && port == 0) || (size_t)(host_end - start) > KV_NAME_BYTES_MAX) {
        return KV_INVALID;
    }
    for (const char *p = start; p < host_end; p++) {
        if ((uint8_t)*p <= ' ' || *p == '/' || *p == '@') {
            return KV_INVALID;
        }
    }
    snprintf(ret_address, KV_ADDRESS_BYTES, "%.*s:%u", (int)(host_end - start), start, port);
    return 0;
}
