/* Numbers, times and scores in the words of a command line. */
#include "client/kvctl/cli/cli.h"
#include "common/text/spelling.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

bool kvctl_parse_number(const char *text, int64_t min, int64_t max, int64_t *ret_number)
{
    const char *p = text + (*text == '-');
    uint64_t number = 0;
    uint64_t limit = (uint64_t)INT64_MAX + (*text == '-');

    if (*p == '\0') {
        return false;
    }
    for (; *p; p++) {
        uint64_t digit = (uint64_t)(*p - '0');

        if (*p < '0' || *p > '9' || number > (limit - digit) / 10) {
            return false;
        }
        number = number * 10 + digit;
    }
    *ret_number = *text == '-' ? (int64_t)(0 - number) : (int64_t)number;
    return *ret_number >= min && *ret_number <= max;
}

static bool parse_time(const char *text, uint64_t max_ms, int64_t *ret_ms)
{
    uint64_t ms;

    if (kv_parse_time(text, &ms) != 0 || ms == 0 || ms > max_ms) {
        return false;
    }
    *ret_ms = (int64_t)ms;
    return true;
}

bool kvctl_parse_duration_ms(const char *text, int64_t *ret_ms)
{
    return parse_time(text, KVCTL_DURATION_MAX_MS, ret_ms);
}

bool kvctl_parse_ttl_ms(const char *text, int64_t *ret_ms)
{
    return parse_time(text, INT64_MAX, ret_ms);
}

bool kvctl_parse_score(const char *text, double *ret_score)
{
    const char *digits = text + (*text == '-' || *text == '+');
    double score;
    char *end;

    /* strtod takes more: spaces, hexadecimal, nan. */
    if (strcmp(digits, "inf") != 0 && strspn(digits, "0123456789.eE+-") != strlen(digits)) {
        return false;
    }
    errno = 0;
    score = strtod(text, &end);
    /* What no double can hold would become inf or 0: 1e999, 1e-400. */
    if (end == text || *end != '\0' || (errno == ERANGE && (isinf(score) || score == 0))) {
        return false;
    }
    *ret_score = score;
    return true;
}
