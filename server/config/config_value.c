/* What the text of an option means, wherever it stands: flag, variable or file. */
#include "common/text/spelling.h"
#include "common/text/text.h"
#include "server/config/config_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* The longest text of an option, and its terminator. */
enum { TEXT_BYTES_MAX = sizeof((struct kv_config *)0)->members_text };

bool kv_option_is_text(const struct kv_option *option)
{
    return option->type <= KV_OPTION_MEMBERS;
}

/* ---------------------------------------------------------------- amounts */

/* A decimal number alone. UINT64_MAX: more than that. */
static int parse_number(const char *text, uint64_t *ret_number)
{
    char digits[32];
    struct kv_slice number = kv_trim(kv_slice_str(text));

    if (number.size == 0 || number.size >= sizeof digits) {
        return KV_INVALID;
    }
    memcpy(digits, number.data, number.size);
    digits[number.size] = '\0';
    if (strspn(digits, "0123456789") != number.size) {
        return KV_INVALID;
    }
    *ret_number = strtoull(digits, NULL, 10);
    return 0;
}

static int wrong_bounds(const struct kv_option *option,
                        const char *text,
                        const char *place,
                        struct kv_error *ret_error)
{
    char min[KV_AMOUNT_TEXT_BYTES];
    char max[KV_AMOUNT_TEXT_BYTES];

    if (option->type == KV_OPTION_TIME) {
        kv_format_time(option->min, min);
        kv_format_time(option->max, max);
    } else if (option->type == KV_OPTION_SIZE) {
        kv_format_size(option->min, min);
        kv_format_size(option->max, max);
    } else {
        snprintf(min, sizeof min, "%" PRIu64, option->min);
        snprintf(max, sizeof max, "%" PRIu64, option->max);
    }
    return kv_error_set(ret_error,
                        KV_INVALID,
                        "%s: %s must be %s to %s, not \"%.60s\"",
                        place,
                        option->name,
                        min,
                        max,
                        text);
}

static int set_amount(uint64_t *field,
                      const struct kv_option *option,
                      const char *text,
                      const char *place,
                      struct kv_error *ret_error)
{
    const char *wanted = "a number";
    uint64_t value;
    int status;

    if (strcmp(option->default_text, "auto") == 0 && strcmp(text, "auto") == 0) {
        *field = KV_CONFIG_AUTO;
        return 0;
    }
    if (option->type == KV_OPTION_TIME) {
        wanted = "a time with its unit, such as " KV_TIME_FORMS;
        status = kv_parse_time(text, &value);
    } else if (option->type == KV_OPTION_SIZE) {
        wanted = "a size with its unit, such as " KV_SIZE_FORMS;
        status = kv_parse_size(text, &value);
    } else {
        status = parse_number(text, &value);
    }
    if (status != 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%s: %s must be %s, not \"%.60s\"",
                            place,
                            option->name,
                            wanted,
                            text);
    }
    if (value < option->min || value > option->max) {
        return wrong_bounds(option, text, place, ret_error);
    }
    *field = value;
    return 0;
}

/* ---------------------------------------------------------------- texts */

/* What stays as it is on one line of a log, or of the file that --check-config prints. */
static bool is_one_line(const char *text)
{
    struct kv_slice rest = kv_slice_str(text);

    while (rest.size > 0) {
        const size_t size = kv_utf8_length(rest.data, rest.size);
        const uint32_t c = size > 0 ? kv_utf8_get(rest.data, size) : 0; /* 0 is refused too */

        if (c < 0x20 || (c >= 0x7f && c < 0xa0) || c == 0x2028 || c == 0x2029 || c == 0xfeff ||
            c == 0xfffe || c == 0xffff) {
            return false;
        }
        rest = kv_slice_after(rest, size);
    }
    return true;
}

static int set_text(char *field,
                    const struct kv_option *option,
                    const char *text,
                    const char *place,
                    struct kv_error *ret_error)
{
    if (strlen(text) >= option->size) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%s: %s is longer than %zu bytes",
                            place,
                            option->name,
                            option->size - 1);
    }
    if (!is_one_line(text)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%s: %s has control characters, or is not UTF-8",
                            place,
                            option->name);
    }
    snprintf(field, option->size, "%s", text);
    return 0;
}

/* ---------------------------------------------------------------- addresses */

/* Text that is put together; what does not fit shows in its size. */
struct joined {
    char text[TEXT_BYTES_MAX + 1];
    size_t size;
};

static void join(struct joined *joined, const char *text, size_t size)
{
    size_t room = TEXT_BYTES_MAX - joined->size;

    size = size < room ? size : room;
    memcpy(joined->text + joined->size, text, size);
    joined->size += size;
    joined->text[joined->size] = '\0';
}

/* As HOST:PORT; what is no address stays as it is, for kv_config_check to name. */
static void join_address(struct joined *joined, struct kv_slice text, unsigned port)
{
    char address[KV_ADDRESS_BYTES];

    if (kv_parse_address(text, port, address) == 0) {
        join(joined, address, strlen(address));
    } else {
        text = kv_trim(text);
        join(joined, (const char *)text.data, text.size);
    }
}

/* Certainly an address of this machine, and no port, or word, in its place. */
static bool is_address_alone(struct kv_slice text)
{
    const char *p = (const char *)text.data;

    return kv_slice_equal(text, kv_slice_str("localhost")) ||
           kv_slice_equal(text, kv_slice_str("*")) ||
           (text.size > 0 && (p[0] == '[' || memchr(p, '.', text.size)) &&
            strspn(p, "0123456789abcdefABCDEF.:[]") >= text.size);
}

static void
join_listen(struct joined *joined, const struct kv_option *option, struct kv_slice address)
{
    char *start = joined->text + joined->size;
    const char *colon = strrchr(option->default_text, ':');
    unsigned port = colon && is_address_alone(address) ? (unsigned)strtoul(colon + 1, NULL, 10) : 0;

    join_address(joined, address, port);
    if (strncmp(start, "*:", 2) == 0) {
        memmove(start, start + 1, strlen(start));
        joined->size--;
    }
}

static void join_listens(struct joined *joined, const struct kv_option *option, const char *text)
{
    struct kv_slice item;

    for (size_t i = 0; kv_next_item(&text, &item); i++) {
        join(joined, ",", i > 0);
        if (item.size > 0 && item.data[0] == '/') {
            join(joined, (const char *)item.data, item.size);
        } else {
            join_listen(joined, option, item);
        }
    }
}

/* ID=ADDRESS; what is neither stays as it is. */
static void join_member(struct joined *joined, struct kv_slice member)
{
    const uint8_t *equals = member.size > 0 ? memchr(member.data, '=', member.size) : NULL;
    size_t id_size = equals ? (size_t)(equals - member.data) : 0;

    join(joined, ",", joined->size > 0);
    if (equals) {
        struct kv_slice id = kv_trim(kv_slice_of(member.data, id_size));

        join(joined, (const char *)id.data, id.size);
        join(joined, "=", 1);
        member = kv_slice_of(equals + 1, member.size - id_size - 1);
    }
    join_address(joined, member, 0);
}

/* A line each is a list, too. */
static void join_members(struct joined *joined, const char *text)
{
    struct kv_slice item;

    while (kv_next_item(&text, &item)) {
        const uint8_t *end;

        while (item.size > 0 && (end = memchr(item.data, '\n', item.size))) {
            size_t size = (size_t)(end - item.data);

            join_member(joined, kv_trim(kv_slice_of(item.data, size)));
            item = kv_trim(kv_slice_of(end, item.size - size));
        }
        join_member(joined, item);
    }
}

/* Addresses are kept as the rest of kvd reads them: without blanks, scheme, slash and last comma.
 */
static int set_addresses(char *field,
                         const struct kv_option *option,
                         const char *text,
                         const char *place,
                         struct kv_error *ret_error)
{
    struct joined joined = {.size = 0};

    if (option->type == KV_OPTION_MEMBERS || option->type == KV_OPTION_ADDRESSES) {
        join_members(&joined, text);
    } else if (option->type == KV_OPTION_LISTEN) {
        join_listen(&joined, option, kv_trim(kv_slice_str(text)));
    } else if (option->type == KV_OPTION_LISTENS || option->type == KV_OPTION_LISTEN_OR_PATH) {
        join_listens(&joined, option, text);
    } else {
        join_address(&joined, kv_slice_str(text), 0);
    }
    return set_text(field, option, joined.text, place, ret_error);
}

/* ---------------------------------------------------------------- all of them */

static int set(struct kv_config *config,
               const struct kv_option *option,
               const char *text,
               const char *place,
               struct kv_error *ret_error)
{
    char *field = (char *)config + option->offset;

    switch (option->type) {
    case KV_OPTION_TEXT:
    case KV_OPTION_FILE:
    case KV_OPTION_CHOICE:
    case KV_OPTION_WORDS:
        return set_text(field, option, text, place, ret_error);
    case KV_OPTION_LISTEN:
    case KV_OPTION_LISTENS:
    case KV_OPTION_LISTEN_OR_PATH:
    case KV_OPTION_ADDRESS:
    case KV_OPTION_ADDRESSES:
    case KV_OPTION_MEMBERS:
        return set_addresses(field, option, text, place, ret_error);
    case KV_OPTION_BOOL:
        if (kv_parse_truth(text, (bool *)(void *)field) != 0) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "%s: %s must be " KV_TRUTH_FORMS ", not \"%.60s\"",
                                place,
                                option->name,
                                text);
        }
        return 0;
    default:
        return set_amount((uint64_t *)(void *)field, option, text, place, ret_error);
    }
}

int kv_option_set(struct kv_config *config,
                  const struct kv_option *option,
                  const char *text,
                  const char *place,
                  struct kv_error *ret_error)
{
    struct kv_error wrong;
    int status = set(config, option, text, place, ret_error);

    if (status == 0) {
        status = kv_option_check(config, option, &wrong);
        if (status != 0) {
            kv_error_set(ret_error, status, "%s: %s", place, wrong.message);
        }
    }
    return status;
}
