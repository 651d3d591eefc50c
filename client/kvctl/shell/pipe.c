/* kvctl pipe: many commands from standard input, of kvctl or of redis, and a summary. */
#include "client/kvctl/shell/script.h"

#include <inttypes.h>
#include <string.h>

/* Returns the first line that is neither empty nor a comment. */
static struct kv_slice first_command(struct kvctl_script *script)
{
    while (!script->is_stopped) {
        const struct kv_slice line = kvctl_script_next_line(script);
        size_t i = 0;

        while (i < line.size && line.data[i] && strchr(" \t\r\n", line.data[i])) {
            i++;
        }
        /* A carriage return in a comment may hide commands, which the reader reports. */
        if (i < line.size && (line.data[i] != '#' || kvctl_has_inner_return(line))) {
            return kv_slice_of(line.data + i, line.size - i);
        }
        kvctl_script_advance(script, line.size);
        if (line.size == 0 && !kvctl_script_read(script)) {
            break;
        }
    }
    return kv_slice_of(NULL, 0);
}

bool kvctl_has_inner_return(struct kv_slice line)
{
    while (line.size > 0 &&
           (line.data[line.size - 1] == '\n' || line.data[line.size - 1] == '\r')) {
        line.size--;
    }
    return line.size > 0 && memchr(line.data, '\r', line.size);
}

static void print_summary(const struct kvctl_script *script)
{
    struct kvctl_out out = kvctl_out_of(&script->own);

    if (out.format != KVCTL_JSON) {
        fprintf(
            out.file, "%" PRIu64 " done, %" PRIu64 " failed\n", script->n_done, script->n_failed);
        return;
    }
    kvctl_out_begin(&out, NULL);
    kvctl_out_u64(&out, "done", script->n_done);
    kvctl_out_u64(&out, "failed", script->n_failed);
    kvctl_out_end(&out);
}

int kvctl_run_pipe(struct kvctl *kvctl)
{
    const char *format = kvctl->args.strings[KVCTL_NOTATION];
    struct kvctl_script script;
    int code;

    if (kvctl->in_shell) {
        return kvctl_usage(kvctl, "pipe reads standard input, so it cannot run in a shell");
    }
    if (format && strcmp(format, "kvctl") != 0 && strcmp(format, "redis") != 0) {
        return kvctl_usage(kvctl, "pipe: --format must be kvctl or redis, not \"%.100s\"", format);
    }
    code = kvctl_shell_check_login(kvctl);
    if (code != KVCTL_OK) {
        return code;
    }
    if (kvctl_script_open(&script, kvctl, true) == KVCTL_OK) {
        if (format ? strcmp(format, "redis") == 0 : kvctl_is_redis(first_command(&script))) {
            kvctl_script_run_redis(&script);
        } else {
            kvctl_script_run(&script, kvctl_take_line, NULL);
        }
    }
    code = kvctl_script_close(&script);
    print_summary(&script);
    return code;
}
