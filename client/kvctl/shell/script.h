/* Commands from standard input that are sent in batches: kvctl shell without a terminal, and kvctl
 * pipe. script.c reads the input and counts the outcomes. script_lines.c takes the lines of kvctl
 * from the input, and pipe_redis.c the commands of redis. */
#ifndef KV_KVCTL_SCRIPT_H
#define KV_KVCTL_SCRIPT_H

#include "client/kvctl/cli/progress.h"
#include "client/kvctl/shell/batch.h"
#include "client/kvctl/shell/shell.h"
#include "common/bytes.h"
#include "common/limits.h"
#include "common/text/text.h"

/* Of one command in the input: the largest request, with each byte written as \xNN. */
#define KVCTL_COMMAND_BYTES_MAX (4 * KV_REQUEST_BYTES_MAX)

struct kvctl_script {
    struct kvctl_shell shell; /* shell.failure is the exit code so far */
    struct kvctl own;         /* with the program's own streams */
    bool is_pipe;             /* prints no replies, and stops when the cluster is unavailable */
    /* The shell names failed lines, unless a program both feeds it and reads its messages. */
    bool adds_lines;
    struct kvctl_batch *batch;
    struct kv_arena arena; /* of the entries of the batch */
    struct kvctl_progress progress;

    struct kv_buf input;
    size_t taken;              /* bytes of input */
    enum kv_encoding encoding; /* of standard input; `input` is UTF-8 */
    struct kv_buf raw;         /* UTF-16 that is not decoded yet */
    bool is_at_end;
    uint64_t line; /* the number of the line at input.data[taken] */

    FILE *notes; /* takes the messages of a line that are printed later */
    char *notes_text;
    size_t notes_size;

    uint64_t n_done, n_failed;
    bool is_stopped;
    uint64_t skipped_line; /* the first one that was read but not run; 0: none */
};

/* Takes the command at the front of the input. False: the command is not complete yet. */
typedef bool (*kvctl_take_fn)(struct kvctl_script *script, void *arg);

/* --- script.c --- */
/* KVCTL_OK or an exit code. kvctl_script_close() follows in either case. */
int kvctl_script_open(struct kvctl_script *script, struct kvctl *kvctl, bool is_pipe);
/* Prints how far a stopped script got. Returns the exit code. */
int kvctl_script_close(struct kvctl_script *script);
/* Takes and runs commands until the input ends or the script stops. */
void kvctl_script_run(struct kvctl_script *script, kvctl_take_fn take, void *arg);
/* Reads more input, and runs the batch first if it must wait. False: there is no more. */
bool kvctl_script_read(struct kvctl_script *script);
/* Returns the input that is not taken yet. Borrowed until the next kvctl_script_read(). */
struct kv_slice kvctl_script_rest(const struct kvctl_script *script);
/* Returns the next line with its newline, if it has one. Empty: the line is not complete yet. */
struct kv_slice kvctl_script_next_line(const struct kvctl_script *script);
void kvctl_script_advance(struct kvctl_script *script, size_t size);
/* Memory until the batch has run. Ends the program when there is none. */
void *kvctl_script_alloc(struct kvctl_script *script, size_t size);
/* Adds an entry to the batch, and runs the batch when it is full. */
void kvctl_script_add(struct kvctl_script *script,
                      const struct kvctl_batch_entry *entry,
                      size_t size_bytes);
/* Runs the batch, and frees the memory of its entries. */
void kvctl_script_flush(struct kvctl_script *script);
/* Runs the batch before the command of this line. False: the script has stopped before it. */
bool kvctl_script_reach(struct kvctl_script *script, uint64_t line);
void kvctl_script_skip(struct kvctl_script *script, uint64_t line);
/* Counts the command of this line, which has ended with an exit code, and prints its notes. */
void kvctl_script_count(struct kvctl_script *script, uint64_t line, int code, bool has_failed);
/* Reports a fault of the input at the present line, after which nothing can be read. */
void kvctl_script_abort(struct kvctl_script *script, int code, const char *format, ...)
    KV_PRINTF(3, 4);

/* --- script_lines.c --- */
bool kvctl_take_line(struct kvctl_script *script, void *unused);

/* --- pipe.c --- */
#define KVCTL_INNER_RETURN "a carriage return is within the line: end lines with a newline"
/* Whether a carriage return stands before the end of the line. */
bool kvctl_has_inner_return(struct kv_slice line);

/* --- pipe_redis.c --- */
/* Whether this first command of an input is one of redis: an array, or a name in capitals. */
bool kvctl_is_redis(struct kv_slice line);
void kvctl_script_run_redis(struct kvctl_script *script);

#endif
