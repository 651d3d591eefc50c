/* Revisions and times as people write and read them. */
#define _GNU_SOURCE /* strptime, timegm */
#include "server/backups/folder.h"

#include "common/format.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

/* Returns what follows the seconds; NULL: the text begins with no date and time. */
static const char *parse_seconds(const char *text, int64_t *ret_ms)
{
    static const char *const formats[] = {
        "%Y-%m-%dT%H:%M:%S", "%Y-%m-%dt%H:%M:%S", "%Y-%m-%d %H:%M:%S", "%Y%m%dT%H%M%S"};

    for (size_t i = 0; i < sizeof formats / sizeof formats[0]; i++) {
        struct tm utc = {0};
        const char *end = strptime(text, formats[i], &utc);
        const int day = utc.tm_mday;
        const int second = utc.tm_sec; /* may be a leap second */

        if (end) {
            utc.tm_sec = 0;
            *ret_ms = ((int64_t)timegm(&utc) + second) * 1000;
            /* timegm makes a day of March of February 30. */
            return utc.tm_mday == day ? end : NULL;
        }
    }
    return NULL;
}

static const char *parse_fraction(const char *text, int64_t *time_ms)
{
    if ((text[0] != '.' && text[0] != ',') || !isdigit((unsigned char)text[1])) {
        return text;
    }
    text++;
    for (int64_t unit_ms = 100; isdigit((unsigned char)*text); unit_ms /= 10) {
        *time_ms += (*text++ - '0') * unit_ms;
    }
    return text;
}

static bool parse_time(const char *text, struct kv_moment *moment)
{
    struct tm zone = {0};

    text = parse_seconds(text, &moment->time_ms);
    if (!text) {
        return false;
    }
    text = parse_fraction(text, &moment->time_ms);
    text += strspn(text, " ");
    moment->lacks_zone = *text == '\0';
    if (moment->lacks_zone || strcasecmp(text, "Z") == 0 || strcasecmp(text, "UTC") == 0) {
        return true;
    }
    text = strptime(text, "%z", &zone);
    moment->time_ms -= (int64_t)zone.tm_gmtoff * 1000;
    return text && *text == '\0' && labs(zone.tm_gmtoff) < 24L * 3600;
}

int kv_moment_parse(const char *text, struct kv_moment *ret_moment, struct kv_error *ret_error)
{
    struct kv_moment moment = {.kind = KV_MOMENT_REVISION};
    char *end;

    errno = 0;
    moment.revision = strtoll(text, &end, 10);
    if (errno != 0 || *end || moment.revision <= 0) {
        moment = (struct kv_moment){.kind = KV_MOMENT_TIME};
        if (!parse_time(text, &moment)) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "--to must be a revision, or a time such as 2026-12-24T17:15:00Z "
                                "or 2026-12-24T18:15:00.250+01:00, not \"%.60s\"",
                                text);
        }
    }
    *ret_moment = moment;
    return 0;
}

struct kv_time_text kv_time_text(int64_t time_ms)
{
    const int milliseconds = (int)((time_ms % 1000 + 1000) % 1000);
    const time_t time_s = (time_t)((time_ms - milliseconds) / 1000);
    struct kv_time_text result;
    char seconds[32] = "?";
    struct tm utc;

    if (gmtime_r(&time_s, &utc)) {
        (void)strftime(seconds, sizeof seconds, "%Y-%m-%dT%H:%M:%S", &utc);
    }
    kv_format(result.text, sizeof result.text, "%s.%03dZ", seconds, milliseconds);
    return result;
}
