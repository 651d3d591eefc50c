#include "client/kvctl/shell/script.h"
#include "client/kvctl/cli/request.h"
#include "client/kvctl/process/child.h"
#include "common/format.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { READ_BYTES = 1024 * 1024 };
/* The longest command has a pointer for every other byte, in two lists. */
#define ARENA_BYTES_MAX (16 * KVCTL_COMMAND_BYTES_MAX)

static const char *name_of(const struct kvctl_script *script)
{
    return script->is_pipe ? "kvctl pipe" : "kvctl shell";
}

static void stop(struct kvctl_script *script)
{
    script->is_stopped = true;
    kvctl_batch_stop(script->batch);
}

static bool goes_on(struct kvctl_script *script)
{
    if (kvctl_interrupted()) {
        stop(script);
    }
    return !script->is_stopped && !script->shell.ended;
}

/* ---------------------------------------------------------------- outcomes */

static void print_notes(struct kvctl_script *script, uint64_t line)
{
    fflush(script->notes);
    if (script->notes_size == 0) {
        return;
    }
    kvctl_progress_end(&script->progress);
    fflush(script->own.out);
    if (script->is_pipe) {
        fprintf(script->own.err, "line %" PRIu64 ": ", line);
    }
    fwrite(script->notes_text, 1, script->notes_size, script->own.err);
    rewind(script->notes);
}

void kvctl_script_count(struct kvctl_script *script, uint64_t line, int code, bool has_failed)
{
    fflush(script->notes);
    if (has_failed && script->is_pipe && script->notes_size == 0) {
        fprintf(script->notes, "failed with exit code %d\n", code);
    }
    print_notes(script, line);
    if (has_failed && script->adds_lines) {
        fflush(script->own.out);
        fprintf(script->own.err, "kvctl shell: line %" PRIu64 " failed\n", line);
    }
    if (has_failed || (code != KVCTL_OK && !script->is_pipe)) {
        script->shell.failure = code;
    }
    *(has_failed ? &script->n_failed : &script->n_done) += 1;
    if (script->is_pipe && (code == KVCTL_UNAVAILABLE || code == KVCTL_UNKNOWN)) {
        /* Later commands may depend on this one, and each would wait for its deadline. */
        stop(script);
    }
    kvctl_progress_tell(&script->progress, script->n_done + script->n_failed);
}

void kvctl_script_skip(struct kvctl_script *script, uint64_t line)
{
    stop(script);
    if (script->skipped_line == 0) {
        script->skipped_line = line;
    }
}

void kvctl_script_abort(struct kvctl_script *script, int code, const char *format, ...)
{
    char text[2 * KV_ERROR_MESSAGE_SIZE];
    va_list arguments;

    if (!kvctl_script_reach(script, script->line)) {
        return;
    }
    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    kvctl_print_line(script->notes, "%s%s", script->is_pipe ? "" : "kvctl: ", text);
    kvctl_script_count(script, script->line, code, true);
    kvctl_script_skip(script, script->line);
}

/* ---------------------------------------------------------------- the batch */

void *kvctl_script_alloc(struct kvctl_script *script, size_t size)
{
    struct kvctl_call call = {.kvctl = &script->own, .arena = &script->arena};

    return kvctl_alloc(&call, size);
}

void kvctl_script_flush(struct kvctl_script *script)
{
    kvctl_batch_run(script->batch);
    kv_arena_reset(&script->arena);
    fflush(script->own.out);
}

bool kvctl_script_reach(struct kvctl_script *script, uint64_t line)
{
    kvctl_script_flush(script);
    if (!goes_on(script)) {
        kvctl_script_skip(script, line);
    }
    return !script->is_stopped;
}

void kvctl_script_add(struct kvctl_script *script,
                      const struct kvctl_batch_entry *entry,
                      size_t size_bytes)
{
    if (kvctl_batch_add(script->batch, entry, size_bytes)) {
        kvctl_script_flush(script);
    }
}

/* ---------------------------------------------------------------- the input */

struct kv_slice kvctl_script_rest(const struct kvctl_script *script)
{
    const size_t size = script->input.size - script->taken;

    return kv_slice_of(size > 0 ? script->input.data + script->taken : NULL, size);
}

struct kv_slice kvctl_script_next_line(const struct kvctl_script *script)
{
    const struct kv_slice rest = kvctl_script_rest(script);
    const uint8_t *end = rest.size > 0 ? memchr(rest.data, '\n', rest.size) : NULL;

    if (end) {
        return kv_slice_of(rest.data, (size_t)(end - rest.data) + 1);
    }
    return script->is_at_end ? rest : kv_slice_of(NULL, 0);
}

void kvctl_script_advance(struct kvctl_script *script, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        script->line += script->input.data[script->taken + i] == '\n';
    }
    script->taken += size;
    script->progress.done_bytes += size;
}

/* A program that writes a line and then waits for its output must get that output. */
static bool await_input(struct kvctl_script *script)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};

    if (poll(&input, 1, 0) <= 0) {
        kvctl_script_flush(script);
    }
    while (goes_on(script)) {
        const int n = poll(&input, 1, KVCTL_LOOK_MS);

        if (n > 0 || (n < 0 && errno != EINTR)) {
            return true;
        }
    }
    return false;
}

static bool too_long(struct kvctl_script *script)
{
    kvctl_script_abort(script,
                       KVCTL_USAGE,
                       "a command has more than %u MiB: end each line with a newline",
                       (unsigned)(KVCTL_COMMAND_BYTES_MAX / KV_MIB));
    return false;
}

/* Decodes what it can. The lines before a corrupt character are run before it is reported. */
static bool decode(struct kvctl_script *script)
{
    struct kv_slice raw = kv_slice_of(script->raw.data, script->raw.size);
    const int status = kv_text_from_utf16(&raw, script->encoding, &script->input);
    const size_t used = script->raw.size - raw.size;

    kv_buf_consume(&script->raw, used);
    if (used > 0 || raw.size == 0 || (status == 0 && !script->is_at_end)) {
        script->is_at_end = script->is_at_end && raw.size == 0;
        return true;
    }
    if (status == KV_TOO_LARGE) {
        return too_long(script);
    }
    kvctl_script_abort(script, KVCTL_USAGE, "this UTF-16 text is corrupt: save it as UTF-8");
    return false;
}

bool kvctl_script_read(struct kvctl_script *script)
{
    struct kv_buf *to = script->encoding == KV_UTF8 ? &script->input : &script->raw;
    uint8_t *room;
    ssize_t n;

    if (script->is_at_end || !await_input(script)) {
        return false;
    }
    kv_buf_consume(&script->input, script->taken);
    script->taken = 0;
    room = kv_buf_reserve(to, READ_BYTES);
    if (!room) {
        return too_long(script);
    }
    n = read(STDIN_FILENO, room, READ_BYTES);
    if (n < 0 && errno != EINTR && errno != EAGAIN) {
        kvctl_script_abort(script, KVCTL_LOCAL, "cannot read standard input: %s", strerror(errno));
        return false;
    }
    to->size += n > 0 ? (size_t)n : 0;
    script->is_at_end = n == 0;
    return script->encoding == KV_UTF8 || decode(script);
}

/* Editors put a byte order mark before a text, and PowerShell writes UTF-16. */
static void find_encoding(struct kvctl_script *script)
{
    size_t mark_size;

    while (kvctl_script_next_line(script).size == 0 && kvctl_script_read(script)) {
    }
    script->encoding = kv_text_encoding(kvctl_script_rest(script), &mark_size);
    if (script->encoding == KV_UTF8) {
        kvctl_script_advance(script, mark_size);
    } else if (script->encoding == KV_UTF32) {
        kvctl_script_abort(script, KVCTL_USAGE, "the commands are in UTF-32: save them as UTF-8");
    } else {
        const struct kv_buf empty = script->raw;

        script->raw = script->input;
        script->input = empty;
        kv_buf_consume(&script->raw, mark_size);
        /* The progress counts decoded bytes, about half as many. */
        script->progress.total_bytes /= 2;
        (void)decode(script);
    }
}

/* ---------------------------------------------------------------- the script */

void kvctl_script_run(struct kvctl_script *script, kvctl_take_fn take, void *arg)
{
    while (goes_on(script) && (take(script, arg) || kvctl_script_read(script))) {
    }
    kvctl_script_flush(script);
}

int kvctl_script_open(struct kvctl_script *script, struct kvctl *kvctl, bool is_pipe)
{
    struct stat file;

    *script = (struct kvctl_script){
        .shell = {.kvctl = kvctl}, .own = *kvctl, .is_pipe = is_pipe, .line = 1};
    kv_arena_init(&script->arena, ARENA_BYTES_MAX);
    kv_buf_init(&script->input, KVCTL_COMMAND_BYTES_MAX + READ_BYTES);
    kv_buf_init(&script->raw, KVCTL_COMMAND_BYTES_MAX + READ_BYTES);
    kvctl_interrupts_begin();
    kvctl_progress_begin(&script->progress, &script->own, "commands run");
    if (!is_pipe) {
        kvctl_progress_yield_to_output(&script->progress);
    }
    if (fstat(STDIN_FILENO, &file) == 0 && S_ISREG(file.st_mode)) {
        script->progress.total_bytes = (uint64_t)(file.st_size - lseek(STDIN_FILENO, 0, SEEK_CUR));
    }
    script->adds_lines = !is_pipe && !isatty(STDIN_FILENO) &&
                         (script->progress.total_bytes > 0 || isatty(fileno(kvctl->err)));
    script->batch = kvctl_batch_open(kvctl);
    script->notes = open_memstream(&script->notes_text, &script->notes_size);
    if (is_pipe) {
        kvctl->out = fopen("/dev/null", "we");
        kvctl->err = script->notes;
    }
    if (!script->batch || !script->notes || !kvctl->out) {
        fprintf(script->own.err, "%s: cannot begin: %s\n", name_of(script), strerror(errno));
        script->shell.failure = KVCTL_LOCAL;
        return KVCTL_LOCAL;
    }
    find_encoding(script);
    return KVCTL_OK;
}

int kvctl_script_close(struct kvctl_script *script)
{
    struct kvctl *kvctl = script->shell.kvctl;
    const int code = kvctl_interrupted() ? kvctl_interrupt_code() : script->shell.failure;

    kvctl_progress_end(&script->progress);
    if (script->is_stopped) {
        /* The terminal has shown a ^C. */
        fprintf(script->own.err,
                "%s%s: stopped: the input from line %" PRIu64 " on was not run\n",
                kvctl_interrupted() && isatty(fileno(script->own.err)) ? "\n" : "",
                name_of(script),
                script->skipped_line ? script->skipped_line : script->line);
    }
    if (script->adds_lines && (script->is_stopped || script->n_failed > 0)) {
        fprintf(script->own.err,
                "kvctl shell: %" PRIu64 " done, %" PRIu64 " failed\n",
                script->n_done,
                script->n_failed);
    }
    kvctl_batch_close(script->batch);
    kvctl_interrupts_end();
    if (script->is_pipe && kvctl->out) {
        fclose(kvctl->out);
    }
    kvctl->out = script->own.out;
    kvctl->err = script->own.err;
    if (script->notes) {
        fclose(script->notes);
    }
    free(script->notes_text);
    kv_buf_deinit(&script->raw);
    kv_buf_deinit(&script->input);
    kv_arena_deinit(&script->arena);
    return code;
}
