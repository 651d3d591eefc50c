/* The lines of kvctl in a script. A command that is one request goes into the batch. Any other line
 * runs as in the shell, after the batch. */
#include "client/kvctl/cli/login.h"
#include "client/kvctl/data/data.h"
#include "client/kvctl/kvctl.h"
#include "client/kvctl/output/columns.h"
#include "client/kvctl/process/child.h"
#include "client/kvctl/shell/script.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>

/* In the script's arena. */
struct command {
    struct kvctl_script *script;
    uint64_t line;
    struct kvctl kvctl;
    struct kvctl_call call;
    int fill_code;
    const char *message; /* of a command that could not be filled */
};

/* ---------------------------------------------------------------- in the batch */

static void on_done(void *arg, const struct kvctl_outcome *outcome)
{
    struct command *command = arg;
    struct kvctl_script *script = command->script;
    int code = command->fill_code;

    if (outcome->is_skipped) {
        kvctl_script_skip(script, command->line);
    } else if (code != KVCTL_OK) {
        fputs(command->message, script->notes);
        kvctl_script_count(script, command->line, code, true);
    } else {
        /* The ^C of a terminal gets its newline from the script. */
        command->kvctl.in_shell = false;
        code = kvctl_show_outcome(&command->call, outcome->status, outcome->reply, outcome->error);
        kvctl_script_count(
            script, command->line, code, outcome->status < 0 || code > KVCTL_NOT_MET);
    }
    kvctl_args_free(&command->kvctl.args);
}

static bool is_one_request(const struct kvctl_args *args)
{
    const struct kvctl_command *command = args->command;

    if (!command || !command->print || args->set[KVCTL_HELP] || kvctl_connection_option(args) ||
        kvctl_columns_titles(args) || kvctl_has_time(args) ||
        kvctl_is_for_each_shard(command->request) ||
        command->request == KV__REQUEST__COMMAND_KEY_HISTORY) {
        return false;
    }
    return !command->run || (command->run == kvctl_run_del && args->n_arguments > 0);
}

/* The message waits until the lines before it have printed theirs. */
static const char *take_notes(struct kvctl_script *script)
{
    char *text;

    fflush(script->notes);
    text = kvctl_script_alloc(script, script->notes_size);
    memcpy(text, script->notes_text, script->notes_size);
    rewind(script->notes);
    return text;
}

/* False: the command waits at the server, so it is not for a batch. */
static bool add(struct command *command, size_t line_bytes)
{
    struct kvctl_script *script = command->script;
    struct kvctl_call *call = &command->call;
    struct kvctl_batch_entry entry = {.database = command->kvctl.database,
                                      .options = kvctl_call_options(&command->kvctl),
                                      .done = on_done,
                                      .arg = command};
    const Kv__Request *request = &call->request;
    struct kv_error error;

    command->kvctl.in_shell = true;
    command->kvctl.err = script->notes;
    *call = (struct kvctl_call){
        .kvctl = &command->kvctl, .args = &command->kvctl.args, .arena = &script->arena};
    command->fill_code = kvctl_fill(call);
    if (command->fill_code == KVCTL_OK &&
        kvctl_database_request(entry.database, &script->arena, &request, &error) < 0) {
        command->fill_code = kvctl_fail(&command->kvctl, &error);
    }
    if (command->fill_code != KVCTL_OK) {
        command->message = take_notes(script);
    } else if (call->wait_ms > 0) {
        return false;
    } else {
        entry.request = request;
    }
    kvctl_script_add(script, &entry, line_bytes + call->value_bytes);
    return true;
}

/* ---------------------------------------------------------------- alone */

static char *copy_text(struct kvctl_script *script, struct kv_slice line)
{
    return memcpy(kvctl_script_alloc(script, line.size), line.data, line.size);
}

static void run_alone(struct kvctl_script *script, struct kv_slice line, bool stays)
{
    struct kvctl_shell *shell = &script->shell;
    int failure;
    int code;

    if (!kvctl_script_reach(script, script->line)) {
        return;
    }
    kvctl_progress_end(&script->progress);
    failure = shell->failure;
    shell->failure = KVCTL_OK;
    if (memchr(line.data, 0, line.size)) {
        /* The text after it would be lost. */
        shell->failure = kvctl_usage(shell->kvctl,
                                     "line %" PRIu64 " has a zero byte and is not run: save "
                                     "commands as UTF-8, read other values from a file (@FILE)",
                                     script->line);
    } else if (script->is_pipe && kvctl_has_inner_return(line)) {
        shell->failure = kvctl_usage(shell->kvctl, KVCTL_INNER_RETURN);
    } else if (stays && script->is_pipe) {
        shell->failure =
            kvctl_usage(shell->kvctl, "this command runs until it is stopped: use kvctl shell");
    } else {
        kvctl_shell_line(shell, copy_text(script, line));
    }
    code = shell->failure;
    shell->failure = failure;
    fflush(script->notes);
    /* An answer such as "no" has no message. */
    kvctl_script_count(script,
                       script->line,
                       code,
                       code != KVCTL_OK && (code != KVCTL_NOT_MET || script->notes_size > 0));
    if (code == KVCTL_SIGNALED + SIGINT) {
        kvctl_script_skip(script, script->line + 1);
    }
}

/* ---------------------------------------------------------------- a line */

static bool parse(struct command *command, const struct kvctl_line *words)
{
    const char **argv = kvctl_script_alloc(command->script, (words->n_words + 1) * sizeof *argv);
    struct kvctl *shell = command->script->shell.kvctl;
    struct kv_error error;

    argv[0] = "kvctl";
    memcpy(argv + 1, words->words, words->n_words * sizeof *argv);
    command->kvctl = *shell;
    if (kvctl_args_parse((int)words->n_words + 1, argv, &command->kvctl.args, &error) != KVCTL_OK) {
        return false;
    }
    kvctl_shell_inherit(&shell->args, &command->kvctl.args);
    return true;
}

static void run_words(struct kvctl_script *script, struct kv_slice line, struct kvctl_line words)
{
    struct command *command = kvctl_script_alloc(script, sizeof *command);
    struct kvctl_args *args = &command->kvctl.args;
    bool stays = false;

    command->script = script;
    command->line = script->line;
    if (parse(command, &words)) {
        /* Only the shell's own path refuses a command, or runs it outside of the database. */
        if (is_one_request(args) &&
            kvctl_database_for(&command->kvctl) == command->kvctl.database &&
            add(command, line.size)) {
            return;
        }
        stays = args->command && args->command->stays;
        kvctl_args_free(args);
    }
    run_alone(script, line, stays);
}

static void on_comment(void *arg, const struct kvctl_outcome *outcome)
{
    (void)arg;
    (void)outcome;
}

bool kvctl_take_line(struct kvctl_script *script, void *unused)
{
    const struct kv_slice line = kvctl_script_next_line(script);
    struct kvctl_line words;
    struct kv_error error;

    (void)unused;
    if (line.size == 0) {
        return false;
    }
    if (memchr(line.data, 0, line.size) || (script->is_pipe && kvctl_has_inner_return(line)) ||
        kvctl_split(&script->arena, copy_text(script, line), &words, &error) < 0) {
        run_alone(script, line, false);
    } else if (words.n_words > 0) {
        run_words(script, line, words);
    } else {
        /* Its memory counts, too. */
        kvctl_script_add(script, &(struct kvctl_batch_entry){.done = on_comment}, line.size);
    }
    kvctl_script_advance(script, line.size);
    return true;
}
