/* Inside kvctl: the rows of commands, the parsed command line, errors and exit codes. This folder
 * reaches a command only through its row. */
#ifndef KV_KVCTL_CLI_H
#define KV_KVCTL_CLI_H

#include "client/kvctl/cli/options.h"
#include "client/kvctl/output/output.h"
#include "common/arena.h"

/* What the process exits with; the table is part of `kvctl help`. */
enum kvctl_exit {
    KVCTL_OK = 0,
    KVCTL_USAGE = 1,       /* wrong command line */
    KVCTL_NOT_MET = 2,     /* not found, exists already, condition not met */
    KVCTL_UNAVAILABLE = 3, /* no endpoint, no leader, too busy: nothing was done */
    KVCTL_REFUSED = 4,     /* the request is wrong or not allowed, or the server has a fault */
    KVCTL_UNKNOWN = 5,     /* a write that may or may not have been done */
    KVCTL_LOCAL = 6,       /* a file, the output or memory of this machine */
};
/* What a shell says of a command that cannot be started, and adds to the number of a signal. */
enum { KVCTL_CANNOT_RUN = 126, KVCTL_NO_COMMAND = 127, KVCTL_SIGNALED = 128 };

/* Ten years: no sum of such times overflows. A TTL may be longer. */
#define KVCTL_DURATION_MAX_MS (3650LL * 86400000)

struct kvctl;
struct kvctl_call;
/* A command has `run`, or, if one request is all there is to it, `print`: then it may also be an
 * operation of a transaction. Some have both, since by themselves they send several requests.
 *
 * The request is made of `request` and `fields`, then `fill` adds or checks the rest. A row has
 * either or both. `fields` has these items, with spaces between them:
 *
 *     key              the next word, if there is one; all further words for a repeated field
 *     @value           the same, by the rules of kvctl_value()
 *     end=LIST_LEFT    a constant: a value of the enum, a number, or true
 *     if_later=--gt    an option, if it is given
 *
 * The type of a field says how its word is read: bytes, int64, a count (uint64), or a StreamId.
 * Common options need no item: --at sets at_revision (usual_fields in fields.c). */
struct kvctl_command {
    const char *name;      /* "put", "config list" */
    const char *arguments; /* as the help shows them: "KEY [COUNT]", "KEY FIELD..." */
    int min_arguments;     /* only where kvctl_arity_of() cannot read them from that text */
    int max_arguments;
    const enum kvctl_option_id *options; /* beyond the global ones; NULL: none */
    bool writes;                         /* whatever its request does: of those that have run */
    bool offline;                        /* needs no cluster */
    bool opens;                          /* opens its client itself */
    bool session; /* needs a session in the cluster: it waits, is many commands, or a large one */
    bool waits;   /* --timeout is how long it waits for its turn, not for an answer */
    bool lasts;   /* its work grows with the data, so --timeout has no maximum */
    bool stays;   /* until it is told to end: through the loss of nodes, too */
    const char *columns; /* titles for --output table, with tabs between them; NULL: no table */
    const char *screen_columns; /* those on a terminal, if they differ */
    const char *summary;
    const char *details; /* may be "" */
    const char *example;
    Kv__Request__CommandCase request;
    const char *fields;
    int (*run)(struct kvctl *kvctl); /* an enum kvctl_exit, as of the two below */
    int (*fill)(struct kvctl_call *call);
    int (*print)(struct kvctl_call *call, const Kv__Reply *reply);
};
/* Tells whether the command has the option beyond the global ones. */
static inline bool kvctl_has_option(const struct kvctl_command *command, size_t id)
{
    return kvctl_options_have(command->options, id);
}
struct kvctl_group {
    const char *name; /* for `kvctl help GROUP`: one word that is no command */
    const char *title;
    const struct kvctl_command *commands;
    size_t n_commands;
};

#define KVCTL_GROUP(name, title, rows)                    \
    {                                                     \
        name, title, rows, sizeof(rows) / sizeof(rows)[0] \
    }

/* All commands, in the order of the help (table.c). */
extern const struct kvctl_group *const kvctl_groups[];
extern const size_t kvctl_n_groups;

enum {
    KVCTL_PREFIXES_MAX = 16, /* of one command line: layers of a configuration */
    KVCTL_NAMES_MAX = 64,    /* of one command line: the roles that a user gets, and loses */
    KVCTL_VARIABLE_BYTES_MAX =
        128 * 1024 - 1, /* NAME=value; Linux: MAX_ARG_STRLEN, with the zero */
};

/* An item of an option of the type KVCTL_NAMES or KVCTL_STRINGS; borrows from the command line. */
struct kvctl_name {
    enum kvctl_option_id option;
    struct kv_bytes text;
};

struct kvctl_args {
    const struct kvctl_command *command; /* NULL: none named */
    bool set[KVCTL_N_OPTIONS];
    const char *strings[KVCTL_N_OPTIONS];
    int64_t numbers[KVCTL_N_OPTIONS];
    enum kvctl_format format;
    bool table;        /* --output table: text, in columns if the command has some */
    bool has_long_ttl; /* an argument is a TTL above KVCTL_DURATION_MAX_MS */
    const char *prefixes[KVCTL_PREFIXES_MAX]; /* each --prefix, in their order */
    size_t n_prefixes;
    struct kvctl_name *names; /* owned; NULL: none */
    size_t n_names;
    const char **arguments; /* owned array of borrowed strings, NULL at the end */
    size_t n_arguments;
    const char *after_dashes; /* the one of them that follows --; NULL: none */
};

struct kvctl {
    struct kvctl_args args;
    const char *endpoints;
    struct kvctl_login *login; /* login.h; one for all lines of a shell */
    struct kv_client *client;
    const struct kvctl_database *database; /* in which the command runs; NULL: the whole store */
    FILE *out;
    FILE *err;
    bool in_shell;  /* standard input has the shell's lines, not a value */
    bool on_screen; /* the output goes to a terminal, also through a table */
    bool in_table;  /* out aligns the cells of lines (columns.h) */
};

/* Tells whether the command may print its layout for terminals. Scripts ask for --output text. */
static inline bool kvctl_is_for_screen(const struct kvctl *kvctl)
{
    return kvctl->on_screen && (kvctl->args.table || !kvctl->args.set[KVCTL_OUTPUT]);
}

/* Tells whether the command prints the keys of databases and tables by name (client.c). */
bool kvctl_shows_names(const struct kvctl *kvctl);

/* Returns a writer for the command's output. */
static inline struct kvctl_out kvctl_out_of(const struct kvctl *kvctl)
{
    struct kvctl_out out = kvctl_out_to(kvctl->out, kvctl->args.format);

    out.by_name = kvctl_shows_names(kvctl);
    return out;
}

static inline struct kv_bytes kvctl_argument(const struct kvctl *kvctl, size_t i)
{
    return kv_bytes_str(kvctl->args.arguments[i]);
}

/* --- args.c --- */
/* The i-th of all commands; NULL behind the last. */
const struct kvctl_command *kvctl_command_at(size_t i);
size_t kvctl_n_commands(void);
/* Reads argv[1..]; KVCTL_USAGE with a message that names the nearest command or option. */
int kvctl_args_parse(int argc,
                     const char *const *argv,
                     struct kvctl_args *ret_args,
                     struct kv_error *ret_error) KV_MUST_CHECK;
void kvctl_args_free(struct kvctl_args *args);
/* The command that the words begin with, and how many of them are its name (1 or 2); NULL: none. */
const struct kvctl_command *
kvctl_words_command(const char *const *words, size_t n_words, size_t *ret_used);
/* The option that a word of a command line names; NULL. command may be NULL. */
const struct kvctl_option *kvctl_word_option(const struct kvctl_command *command, const char *word);
/* The row with this name or alias; NULL. */
const struct kvctl_command *kvctl_find_command(const char *name);

/* --- suggest.c --- */
/* Sets KV_INVALID with what may have been meant by these words, of which there is one at least. */
void kvctl_unknown_command(const char *const *words, size_t n_words, struct kv_error *ret_error);
/* The name of the list that is nearest to text, or NULL when none is near. */
const char *kvctl_nearest(const char *text, const char *(*name_of)(size_t i), size_t n_names);
const char *kvctl_nearest_in(const char *text, const char *const *names, size_t n_names);
/* Returns the name of the command's option for which `name` is another word; NULL: none. */
const char *kvctl_option_synonym(const struct kvctl_command *command, const char *name);
/* The same, but also for abbreviations and typing errors. command NULL: among all options. */
const char *kvctl_suggest_option(const struct kvctl_command *command, const char *name);
/* Tells whether the text begins a word of the command's names, synonyms or summary, in any case.
 * `deeply` adds the details and the options. */
bool kvctl_command_mentions(const struct kvctl_command *command, const char *text, bool deeply);

/* --- numbers.c --- */
/* A whole decimal number within bounds. */
bool kvctl_parse_number(const char *text, int64_t min, int64_t max, int64_t *ret_number);
/* A time as kv_parse_time takes it; above zero, at most ten years. */
bool kvctl_parse_duration_ms(const char *text, int64_t *ret_ms);
/* Parses a TTL, up to INT64_MAX ms. The cluster's settings decide whether it is too long. */
bool kvctl_parse_ttl_ms(const char *text, int64_t *ret_ms);
/* A score: a decimal number that a double can hold, inf, +inf or -inf. Not NaN, nothing after it.
 */
bool kvctl_parse_score(const char *text, double *ret_score);

/* --- past.c --- */
/* Reads a revision, a time ago or a date. The last two give a negative revision. */
bool kvctl_parse_past(const char *text, int64_t *ret_revision);
/* Tells whether --at, or --to of rollback, has a time whose revision is not known yet. */
bool kvctl_has_time(const struct kvctl_args *args);
/* Asks the cluster for the revision of such a time, and sets it. An enum kvctl_exit. */
int kvctl_resolve_time(struct kvctl *kvctl, struct kvctl_args *args);

/* --- help.c --- */
struct kvctl_arity {
    size_t min, max; /* SIZE_MAX: any number */
};
/* Returns how many arguments the command takes. Unless the row has max_arguments (-1: any number),
 * its `arguments` say so, up to their first option or " | ". */
struct kvctl_arity kvctl_arity_of(const struct kvctl_command *command);
int kvctl_run_help(struct kvctl *kvctl);
/* Prints one screen on a terminal, and all commands elsewhere. */
void kvctl_help(FILE *file);
void kvctl_help_command(FILE *file, const struct kvctl_command *command);

/* --- clock.c --- */
/* Monotonic. */
int64_t kvctl_now_us(void);
int64_t kvctl_now_ms(void);
/* Sleeps for KVCTL_LOOK_MS, or until a signal. */
void kvctl_pause(void);

/* --- value.c --- */
/* A value as given on the command line: "-" reads standard input, "@file" a file, "@@x" is "@x".
 * At most the 8 MiB of the largest value. The caller frees *ret_memory. */
int kvctl_read_value(const char *argument,
                     FILE *input,
                     struct kv_bytes *ret_value,
                     void **ret_memory,
                     struct kv_error *ret_error) KV_MUST_CHECK;

/* --- words.c --- */
struct kvctl_line {
    const char **words; /* in the arena */
    size_t n_words;
};
/* Words are separated by spaces; '...' is taken as it stands, in "..." \n \t \\ \" \' \# \xNN and a
 * backslash with a space are what they say; outside \\ \" \' \# and that with a space are, and \n
 * \t \x are refused. A quote within a word ({"a":1}) belongs to it. # at the beginning of a word
 * begins a comment. KV_INVALID, KV_NO_MEMORY. */
int kvctl_split(struct kv_arena *arena,
                const char *line,
                struct kvctl_line *ret_line,
                struct kv_error *ret_error) KV_MUST_CHECK;
/* The word so that kvctl_split gives it back. */
void kvctl_quote(FILE *file, const char *word);
/* Prints the bytes as one word for bash, in which nothing is expanded. */
void kvctl_quote_for_bash(FILE *file, struct kv_bytes word);

/* --- errors.c --- */
/* Prints the error; returns the exit code of its status. */
int kvctl_fail(struct kvctl *kvctl, const struct kv_error *error);
/* The same for a request, which may write although its command need not. */
int kvctl_fail_request(struct kvctl *kvctl,
                       const Kv__Request *request,
                       const struct kv_error *error);
/* Prints "WHO: WHAT: MESSAGE" on standard error. On a terminal and in a database, the keys that the
 * server quotes in its message appear by name. */
void kvctl_tell(const struct kvctl *kvctl, const char *who, const char *what, const char *message);
int kvctl_usage(struct kvctl *kvctl, const char *format, ...) KV_PRINTF(2, 3);
enum kvctl_exit kvctl_exit_of(int status, bool writes);

/* --- client.c --- */
struct kv_call_options kvctl_call_options(const struct kvctl *kvctl);
/* A client for this one endpoint or list; KVCTL_OK or an exit code. */
int kvctl_open(struct kvctl *kvctl, const char *endpoints, struct kv_client **ret_client);
/* Sends the request; the caller frees the reply. KV_INTERNAL: it lacks the command's result. */
int kvctl_ask(struct kv_client *client,
              const Kv__Request *request,
              const struct kv_call_options *options,
              Kv__Reply **ret_reply,
              struct kv_error *ret_error) KV_MUST_CHECK;
/* Prints the number, or an object with it. */
void kvctl_print_number(const struct kvctl *kvctl, const char *name, uint64_t number);
/* Prints OK, or {"done":true}. */
void kvctl_print_done(const struct kvctl *kvctl);
/* Sends a write that has no result, and prints OK. */
int kvctl_run_change(struct kvctl *kvctl, const Kv__Request *request);

/* The request for a command, such as KVCTL_REQUEST(SHARD_GET, shard_get, &get). */
#define KVCTL_REQUEST(TAG, name, message)                                      \
    (&(Kv__Request){.base = PROTOBUF_C_MESSAGE_INIT(&kv__request__descriptor), \
                    .command_case = KV__REQUEST__COMMAND_##TAG,                \
                    .name = (message)})

/* --- each_shard.c --- */
#define KVCTL_ENDPOINTS_BYTES 4352 /* 16 addresses with commas */
/* Sends ShardGet, as kvctl_ask() does. */
int kvctl_ask_shard(struct kv_client *client,
                    const struct kv_call_options *options,
                    Kv__Reply **ret_reply,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Makes endpoints of the members' addresses. False: none is known, and the text is untouched. */
bool kvctl_join_addresses(const Kv__Shard *shard, char ret_endpoints[KVCTL_ENDPOINTS_BYTES]);
/* Does --shard: the nodes of that shard become the endpoints. An enum kvctl_exit. */
int kvctl_choose_shard(struct kvctl *kvctl);
bool kvctl_is_for_each_shard(Kv__Request__CommandCase command);
/* As kv_call(), but such a command goes to each shard, and each failure is printed. The reply is
 * that of the endpoints' shard. */
int kvctl_send(struct kvctl *kvctl,
               const Kv__Request *request,
               Kv__Reply **ret_reply,
               struct kv_error *ret_error) KV_MUST_CHECK;

/* --- interrupt.c --- */
/* How long a stream's or a lock's loop waits at most before it looks whether it is to end. */
enum { KVCTL_LOOK_MS = 100 };
/* Without a leader for so long it is said that nothing comes. An election takes half a second. */
enum { KVCTL_AWAY_MS = 5000 };
/* From now on SIGINT, SIGTERM and others are noted rather than deadly, and stop the calls that have
 * kvctl_call_options. In the shell, which does so for each line, a command may do it once more. */
void kvctl_interrupts_begin(void);
/* As it was before, and nothing is noted any more; inside of the shell's a SIGTERM or SIGHUP is. */
void kvctl_interrupts_end(void);
bool kvctl_interrupted(void);
/* The same for kv_call_options and kv_lock_options. */
bool kvctl_stop(void *arg);
/* 128 + the signal. */
int kvctl_interrupt_code(void);
/* The exit code after a failed write of the output. A noted signal is what made it fail. */
int kvctl_failed_write_code(void);
/* Was this process stopped and continued (ctrl-Z, fg) since this was asked? */
bool kvctl_interrupt_continued(void);
/* As if it had come now. */
void kvctl_interrupt_note(int number, bool at_terminal);
/* Last of all, with the exit code: after ctrl-C at the terminal a script goes on unless its command
 * dies of it, and then so does this process. */
void kvctl_interrupt_pass(int code);

#endif
