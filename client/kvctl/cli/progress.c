#include "client/kvctl/cli/progress.h"
#include "common/format.h"

#include <inttypes.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum {
    FIRST_MS = 1000,
    AGAIN_MS = 200,
    COUNT_DEADLINE_MS = 500, /* the work waits for the count, and can do without it */
    LINE_BYTES = 160,
    PART_BYTES = 48,
    BAR_CELLS = 16,
};

static bool is_terminal(FILE *file)
{
    return fileno(file) >= 0 && isatty(fileno(file));
}

void kvctl_progress_begin(struct kvctl_progress *progress, struct kvctl *kvctl, const char *what)
{
    *progress = (struct kvctl_progress){.kvctl = kvctl, .what = what, .begin_ms = kvctl_now_ms()};
    if (is_terminal(kvctl->err)) {
        progress->next_ms = progress->begin_ms + FIRST_MS;
    }
}

void kvctl_progress_yield_to_output(struct kvctl_progress *progress)
{
    if (is_terminal(progress->kvctl->out)) {
        progress->next_ms = 0;
    }
}

/* From 0 to 1; negative: unknown. */
static double share_done(const struct kvctl_progress *progress, uint64_t n)
{
    const uint64_t done = progress->total_bytes ? progress->done_bytes : n;
    const uint64_t total = progress->total_bytes ? progress->total_bytes : progress->total;

    if (total == 0) {
        return -1;
    }
    return done < total ? (double)done / (double)total : 1;
}

static void format_time(double ms, char *text, size_t size)
{
    const uint64_t s = (uint64_t)(ms + 999) / 1000;

    if (s >= 3600) {
        kv_format(text, size, "%" PRIu64 "h%02" PRIu64 "m", s / 3600, s / 60 % 60);
    } else if (s >= 60) {
        kv_format(text, size, "%" PRIu64 "m%02" PRIu64 "s", s / 60, s % 60);
    } else {
        kv_format(text, size, "%" PRIu64 "s", s);
    }
}

void kvctl_progress_format(
    const struct kvctl_progress *progress, uint64_t n, int64_t elapsed_ms, char *text, size_t size)
{
    const double share = share_done(progress, n);
    const double share_since = n > progress->first && progress->first > 0
                                   ? share * (double)(n - progress->first) / (double)n
                                   : share;
    const double rate = (double)(n - progress->first) * 1000 / (double)elapsed_ms;
    char total[PART_BYTES] = "";
    char percent[PART_BYTES] = "";
    char time[PART_BYTES];
    char left[PART_BYTES] = "";

    if (progress->total > 0 && progress->total >= n) {
        kv_format(total, sizeof total, " of %" PRIu64, progress->total);
    }
    if (share >= 0) {
        kv_format(percent, sizeof percent, " (%d %%)", (int)(share * 100));
    }
    if (progress->still_ms > 0) {
        format_time((double)progress->still_ms, time, sizeof time);
        kv_format(text,
                  size,
                  "%" PRIu64 "%s %s%s, no progress for %s",
                  n,
                  total,
                  progress->what,
                  percent,
                  time);
        return;
    }
    if (share > 0 && (progress->first == 0 || n > progress->first)) {
        format_time((double)elapsed_ms * (1 - share) / share_since, time, sizeof time);
        kv_format(left, sizeof left, ", %s left", time);
    }
    kv_format(text,
              size,
              "%" PRIu64 "%s %s%s, %.*f %.*s/s%s",
              n,
              total,
              progress->what,
              percent,
              rate < 10 ? 1 : 0,
              rate,
              (int)strcspn(progress->what, " "),
              progress->what,
              left);
}

static void count_range(struct kvctl_progress *progress, uint64_t n)
{
    struct kv_get_options options = {.call = kvctl_call_options(progress->kvctl)};
    struct kv_error error;
    uint64_t count;

    options.call.deadline_ms = COUNT_DEADLINE_MS;
    if (kv_count(progress->kvctl->client, progress->range, &options, &count, &error) == 0) {
        progress->total = count + (progress->range_shrinks ? n : 0);
    }
    progress->range = NULL;
}

static void show(struct kvctl_progress *progress, uint64_t n, int64_t elapsed_ms)
{
    FILE *err = progress->kvctl->err;
    const double share = share_done(progress, n);
    struct winsize window = {0};
    char text[LINE_BYTES];
    char bar[sizeof "[] " + BAR_CELLS] = "";

    kvctl_progress_format(progress, n, elapsed_ms, text, sizeof text);
    /* A line that wraps cannot be overwritten. */
    if (ioctl(fileno(err), TIOCGWINSZ, &window) == 0 && window.ws_col > 0 &&
        window.ws_col <= sizeof text) {
        text[window.ws_col - 1] = '\0';
    }
    if (share >= 0 && (window.ws_col == 0 || strlen(text) + sizeof bar <= window.ws_col)) {
        kv_format(bar, sizeof bar, "[%*s] ", BAR_CELLS, "");
        memset(bar + 1, '#', (size_t)(share * BAR_CELLS));
    }
    fprintf(err, "\r%s%s\033[K", bar, text);
    fflush(err);
    progress->shown = true;
}

void kvctl_progress_tell(void *argument, uint64_t n)
{
    struct kvctl_progress *progress = argument;
    int64_t now_ms;

    if (progress->next_ms == 0) {
        return;
    }
    now_ms = kvctl_now_ms();
    if (n == 0 && progress->done_bytes == 0) {
        /* The wait for the first byte is no part of the rate. */
        progress->begin_ms = now_ms;
    }
    if (now_ms < progress->next_ms) {
        return;
    }
    if (progress->range) {
        count_range(progress, n);
    }
    show(progress, n, now_ms > progress->begin_ms ? now_ms - progress->begin_ms : 1);
    progress->next_ms = now_ms + AGAIN_MS;
}

void kvctl_progress_end(struct kvctl_progress *progress)
{
    if (progress->shown) {
        /* To the beginning of the line, and erase it. */
        fputs("\r\033[K", progress->kvctl->err);
        fflush(progress->kvctl->err);
        progress->shown = false;
    }
}
