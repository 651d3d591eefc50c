#define _XOPEN_SOURCE 700 /* for SA_ONSTACK */
#include "common/log.h"
#include "common/format.h"
#include "common/text/log_json.h"
#include "common/text/text.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

enum {
    LINE_BYTES_MAX = 1024, /* of text */
    DROPPED_BYTES_MAX = 256,
    RING_BYTES = 256 * 1024, /* about 2,000 lines */
    /* So long in each second threads wait for their lines: one heartbeat of the leader. */
    WAIT_MS = 50,
    FLUSH_MS = 2000,
    WRITER_STACK_BYTES = 256 * 1024,
    MS_NS = 1000000,
    S_NS = 1000 * MS_NS,
};
_Static_assert(2 * LINE_BYTES_MAX < KV_LOG_JSON_BYTES_MAX, "one buffer serves both formats");
_Static_assert(KV_LOG_JSON_BYTES_MAX + DROPPED_BYTES_MAX < PIPE_BUF,
               "a batch holds a line and the count of dropped ones");

_Atomic(enum kv_log_level) kv_log_threshold = KV_LOG_INFO;
static bool is_started, is_json; /* set before other threads start */

static const char *const level_names[] = {"debug", "info", "warn", "error", "off"};

/* Of the sink and the queue. The writer does not hold it while it writes. */
static pthread_mutex_t sink_lock = PTHREAD_MUTEX_INITIALIZER;
static void (*sink)(void *arg, const char *line);
static void *sink_arg;

/* The lines that wait for the writer. A position counts all bytes that were ever queued. */
static struct {
    bool has_writer;
    pthread_cond_t queued, written;
    uint64_t first;           /* the position of the oldest line in the ring */
    _Atomic uint64_t end;     /* the position after the newest one */
    _Atomic uint64_t done;    /* the lines before this position are written or dropped */
    _Atomic uint64_t dropped; /* lines, ever */
    atomic_bool is_given_up;  /* a flush has waited in vain, and nothing was written since */
    uint64_t late_end;        /* no thread waits while the lines before this position do */
    int64_t second, waited_ns;
    char ring[RING_BYTES];
} queue;

static const int fatal_signals[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS};
enum { FATAL_SIGNALS = sizeof fatal_signals / sizeof fatal_signals[0] };
static struct sigaction former_actions[FATAL_SIGNALS];

void kv_log_set_level(enum kv_log_level level)
{
    const enum kv_log_level former =
        atomic_exchange_explicit(&kv_log_threshold, level, memory_order_relaxed);

    if (is_started && level != former) {
        kv_log_write(KV_LOG_INFO,
                     "kvd",
                     "log_level_changed",
                     "from=%s to=%s",
                     level_names[former],
                     level_names[level]);
    }
}

enum kv_log_level kv_log_level(void)
{
    return atomic_load_explicit(&kv_log_threshold, memory_order_relaxed);
}

const char *kv_log_level_name(enum kv_log_level level)
{
    return level_names[level];
}

void kv_log_set_json(bool is_on)
{
    is_json = is_on;
}

bool kv_log_is_json(void)
{
    return is_json;
}

void kv_log_set_sink(void (*new_sink)(void *arg, const char *line), void *arg)
{
    pthread_mutex_lock(&sink_lock);
    sink = new_sink;
    sink_arg = arg;
    pthread_mutex_unlock(&sink_lock);
}

int kv_log_level_parse(const char *name, enum kv_log_level *ret_level)
{
    for (int i = 0; i <= KV_LOG_OFF; i++) {
        if (strcasecmp(name, level_names[i]) == 0) {
            *ret_level = (enum kv_log_level)i;
            return 0;
        }
    }
    if (strcasecmp(name, "warning") == 0) {
        *ret_level = KV_LOG_WARN;
        return 0;
    }
    return KV_INVALID;
}

static size_t
format_head(char *line, enum kv_log_level level, const char *module, const char *event)
{
    struct timespec now;
    struct tm parts;
    size_t size;

    clock_gettime(CLOCK_REALTIME, &now);
    gmtime_r(&now.tv_sec, &parts);
    size = strftime(line, LINE_BYTES_MAX, "%Y-%m-%dT%H:%M:%S", &parts);
    size += (size_t)snprintf(line + size,
                             LINE_BYTES_MAX - size,
                             ".%03ldZ %s %s %s",
                             now.tv_nsec / 1000000,
                             level_names[level],
                             module,
                             event);
    /* The names are ours and short; a format alone must not write behind the line. */
    return size < LINE_BYTES_MAX - 1 ? size : LINE_BYTES_MAX - 1;
}

/* Returns the size of the line, which has no newline. */
KV_PRINTF(5, 0)
static size_t vformat_line(char line[KV_LOG_JSON_BYTES_MAX],
                           enum kv_log_level level,
                           const char *module,
                           const char *event,
                           const char *format,
                           va_list arguments)
{
    size_t size;

    if (is_json) {
        char head[LINE_BYTES_MAX];

        (void)format_head(head, level, module, event);
        return kv_log_json_format(line, head, format, arguments);
    }
    size = format_head(line, level, module, event);
    if (format[0] != '\0') {
        line[size++] = ' ';
        kv_vformat(line + size, LINE_BYTES_MAX - size, format, arguments);
        size += strlen(line + size);
    }
    kv_text_mask(line, size);
    return size;
}

/* Formats a line of the log's own, with its newline. */
KV_PRINTF(4, 5)
static size_t format_own_line(char line[KV_LOG_JSON_BYTES_MAX + 1],
                              enum kv_log_level level,
                              const char *event,
                              const char *format,
                              ...)
{
    va_list arguments;
    size_t size;

    va_start(arguments, format);
    size = vformat_line(line, level, "kvd", event, format, arguments);
    va_end(arguments);
    line[size++] = '\n';
    return size;
}

/* ---------------------------------------------------------------- the writer */

/* Returns how many bytes were written. Another process may have made the descriptor nonblocking. */
static size_t write_all(const char *bytes, size_t size)
{
    size_t done = 0;

    while (done < size) {
        const ssize_t n = write(STDERR_FILENO, bytes + done, size - done);

        if (n > 0) {
            done += (size_t)n;
        } else if (n < 0 && errno == EAGAIN) {
            (void)poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, -1);
        } else if (n == 0 || errno != EINTR) {
            break;
        }
    }
    return done;
}

/* Returns the size of the oldest line, with its newline. */
static size_t first_line_size(void)
{
    size_t size = 1;

    while (queue.ring[(queue.first + size - 1) % RING_BYTES] != '\n') {
        size++;
    }
    return size;
}

/* Appends the oldest lines. A pipe mixes no other writer's bytes into PIPE_BUF of them. */
static size_t take_lines(char batch[PIPE_BUF], size_t size)
{
    while (queue.first < queue.end && size + first_line_size() <= PIPE_BUF) {
        do {
            batch[size] = queue.ring[queue.first++ % RING_BYTES];
        } while (batch[size++] != '\n');
    }
    return size;
}

static size_t format_dropped(char *line, uint64_t count)
{
    return format_own_line(line, KV_LOG_WARN, "log_lines_dropped", "lines=%" PRIu64, count);
}

static void *run_writer(void *arg)
{
    uint64_t reported = 0; /* of the dropped lines */
    bool has_half_line = false;
    char batch[PIPE_BUF];

    pthread_mutex_lock(&sink_lock);
    for (;;) {
        size_t head = 0, size, written;
        uint64_t dropped, taken;

        while (queue.first == queue.end) {
            pthread_cond_wait(&queue.queued, &sink_lock);
        }
        dropped = queue.dropped;
        if (has_half_line) {
            batch[head++] = '\n';
        }
        head += dropped > reported ? format_dropped(batch + head, dropped - reported) : 0;
        size = take_lines(batch, head);
        taken = queue.first;
        pthread_mutex_unlock(&sink_lock);
        written = write_all(batch, size);
        pthread_mutex_lock(&sink_lock);
        reported = written >= head ? dropped : reported;
        has_half_line = written > 0 ? batch[written - 1] != '\n' : has_half_line;
        for (size_t i = written > head ? written : head; i < size; i++) {
            queue.dropped += batch[i] == '\n';
        }
        queue.done = taken;
        queue.is_given_up = false;
        pthread_cond_broadcast(&queue.written);
    }
    return arg;
}

/* ---------------------------------------------------------------- the other threads */

static int64_t now_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * S_NS + now.tv_nsec;
}

/* While standard error keeps up, a line is there before its thread goes on. So SIGKILL loses none.
 */
static void await_written(uint64_t end)
{
    const int64_t began_ns = now_ns();
    struct timespec until;
    int64_t until_ns;
    int status = 0;

    if (began_ns / S_NS != queue.second) {
        queue.second = began_ns / S_NS;
        queue.waited_ns = 0;
    }
    until_ns = began_ns + (int64_t)WAIT_MS * MS_NS - queue.waited_ns;
    if (queue.done < queue.late_end || until_ns <= began_ns) {
        return;
    }
    until = (struct timespec){until_ns / S_NS, until_ns % S_NS};
    while (queue.done < end && status == 0) {
        status = pthread_cond_timedwait(&queue.written, &sink_lock, &until);
    }
    queue.late_end = queue.done < end ? end : queue.late_end;
    queue.waited_ns += now_ns() - began_ns;
}

/* With the lock. The oldest lines make room, since the last ones explain an exit. */
static void put_line(const char *line, size_t size)
{
    const uint64_t end = queue.end;

    if (!queue.has_writer) {
        (void)write_all(line, size);
        return;
    }
    while (end + size - queue.first > RING_BYTES) {
        queue.first += first_line_size();
        queue.dropped++;
    }
    for (size_t i = 0; i < size; i++) {
        queue.ring[(end + i) % RING_BYTES] = line[i];
    }
    queue.end = end + size;
    pthread_cond_signal(&queue.queued);
    await_written(end + size);
}

/* It takes no lock, so a signal handler may call it. */
void kv_log_flush(void)
{
    const uint64_t end = queue.end;

    for (int ms = 0; queue.done < end && !queue.is_given_up; ms++) {
        (void)poll(NULL, 0, 1);
        if (ms == FLUSH_MS) {
            queue.is_given_up = true;
        }
    }
}

void kv_log_exit(int code)
{
    kv_log_flush();
    _exit(code);
}

uint64_t kv_log_dropped(void)
{
    return queue.dropped;
}

/* The former action, such as a sanitizer's, gets the signal next. A fault repeats by itself. */
static void on_fatal_signal(int number, siginfo_t *info, void *context)
{
    (void)context;
    kv_log_flush();
    for (size_t i = 0; i < FATAL_SIGNALS; i++) {
        (void)sigaction(fatal_signals[i], &former_actions[i], NULL);
    }
    if (info->si_code <= 0 || number == SIGSYS) {
        (void)raise(number);
    }
}

static bool start_writer(void)
{
    pthread_condattr_t monotonic;
    pthread_attr_t attributes;
    sigset_t all, former;
    pthread_t thread;
    int status;

    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&queue.written, &monotonic);
    pthread_cond_init(&queue.queued, NULL);
    pthread_condattr_destroy(&monotonic);
    pthread_attr_init(&attributes);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    (void)pthread_attr_setstacksize(&attributes, WRITER_STACK_BYTES);
    /* A thread that waits for a disk would handle no signal. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &former);
    status = pthread_create(&thread, &attributes, run_writer, NULL);
    pthread_sigmask(SIG_SETMASK, &former, NULL);
    pthread_attr_destroy(&attributes);
    return status == 0;
}

void kv_log_start(enum kv_log_level level)
{
    const struct sigaction action = {.sa_sigaction = on_fatal_signal,
                                     .sa_flags = SA_SIGINFO | SA_ONSTACK};

    kv_log_set_level(level);
    is_started = true;
    queue.has_writer = start_writer();
    (void)atexit(kv_log_flush);
    for (size_t i = 0; i < FATAL_SIGNALS; i++) {
        (void)sigaction(fatal_signals[i], &action, &former_actions[i]);
    }
}

void kv_log_say(const char *format, ...)
{
    char text[2 * LINE_BYTES_MAX], line[KV_LOG_JSON_BYTES_MAX + 1];
    va_list arguments;
    size_t size;

    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    size = is_json ? format_own_line(line, KV_LOG_ERROR, "message", "message=\"%s\"", text)
                   : (size_t)snprintf(line, sizeof line, "%s\n", text);
    /* A sink has the lock when one of its assertions fails. */
    if (!queue.has_writer) {
        (void)write_all(line, size);
        return;
    }
    pthread_mutex_lock(&sink_lock);
    put_line(line, size);
    pthread_mutex_unlock(&sink_lock);
}

/* The line has room for one more byte. */
static void deliver(char *line, size_t size)
{
    pthread_mutex_lock(&sink_lock);
    if (sink) {
        line[size] = '\0';
        sink(sink_arg, line);
    } else {
        line[size++] = '\n';
        put_line(line, size);
    }
    pthread_mutex_unlock(&sink_lock);
}

void kv_log_write(
    enum kv_log_level level, const char *module, const char *event, const char *format, ...)
{
    char line[KV_LOG_JSON_BYTES_MAX + 1];
    va_list arguments;
    size_t size;

    va_start(arguments, format);
    size = vformat_line(line, level, module, event, format, arguments);
    va_end(arguments);
    deliver(line, size);
}

void kv_log_pairs(enum kv_log_level level, const char *module, const char *event, const char *pairs)
{
    char text[LINE_BYTES_MAX], line[KV_LOG_JSON_BYTES_MAX + 1];
    size_t size;

    if (level < kv_log_level()) {
        return;
    }
    size = format_head(text, level, module, event);
    kv_format(text + size, sizeof text - size, " %s", pairs);
    deliver(is_json ? line : text, is_json ? kv_log_json_convert(line, text) : strlen(text));
}
