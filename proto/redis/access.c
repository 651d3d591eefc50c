/* What this front checks before a command runs, and ACL DRYRUN, which asks the same. */
#include "proto/redis/access.h"

#include "common/inline.h"

#include <stdio.h>
#include <string.h>

#define NO_KEY "NOPERM this user has no permissions to access one of the keys used as arguments"
#define NO_CHANNEL \
    "NOPERM this user has no permissions to access one of the channels used as arguments"

static bool is_on(const struct kv_redis_client *client)
{
    return client->users.mode == KV__AUTH_MODE__AUTH_ON;
}

/* ---------------------------------------------------------------- commands */

static bool has_role_for(const struct kv_redis_user *user, const struct kv_redis_command *command)
{
    switch (command->needs) {
    case KV_REDIS_NEEDS_NOTHING:
    case KV_REDIS_NEEDS_LOGIN:
    case KV_REDIS_NEEDS_GRANTS:
        return true;
    case KV_REDIS_NEEDS_OPERATE:
        return user->is_root || user->operates;
    case KV_REDIS_NEEDS_ROOT:
        break;
    }
    return user->is_root;
}

static void find_denied(const struct kv_redis_host *host,
                        const struct kv_redis_user *user,
                        struct kv_redis_rows *ret_denied)
{
    const struct kv_redis_command *command;

    kv_redis_rules_deny(host, user->name ? user->rules : "-@all", ret_denied);
    for (size_t row = 0; (command = kv_redis_command_at(row)); row++) {
        /* The row of a container stands for its HELP. */
        if (command->needs == KV_REDIS_NEEDS_NOTHING ||
            (user->name && kv_redis_has_parts(command))) {
            kv_redis_rows_set(ret_denied, row, false);
        } else if (!has_role_for(user, command)) {
            kv_redis_rows_set(ret_denied, row, true);
        }
    }
}

void kv_redis_set_user(struct kv_redis_client *client,
                       const struct kv_redis_users *users,
                       const struct kv_redis_user *user)
{
    const char *name = user->name ? user->name : KV_REDIS_DEFAULT;

    client->users = *users;
    client->user = *user;
    client->is_stranger = is_on(client) && !user->name;
    client->denied = (struct kv_redis_rows){0};
    if (client->is_stranger || (user->name && users->mode != KV__AUTH_MODE__AUTH_OFF)) {
        find_denied(client->host, user, &client->denied);
    }
    if (!users->login_has_ended && strcmp(client->user_name, name) != 0) {
        client->host->lock(client->host->arg);
        snprintf(client->user_name, sizeof client->user_name, "%s", name);
        client->host->unlock(client->host->arg);
    }
}

/* Redis has no roles. So the role is named when it alone is missing. */
static const char *role_hint(const struct kv_redis_host *host,
                             const struct kv_redis_user *user,
                             const struct kv_redis_command *command)
{
    struct kv_redis_rows by_rules;

    if (has_role_for(user, command)) {
        return "";
    }
    kv_redis_rules_deny(host, user->rules, &by_rules);
    return kv_redis_rows_have(&by_rules, command)  ? ""
           : command->needs == KV_REDIS_NEEDS_ROOT ? ": it needs the role root"
                                                   : ": it needs a role that has operate";
}

static void write_denied(const struct kv_redis_call *call, struct kv_redis_out *out)
{
    const struct kv_redis_client *client = call->client;
    const char *prefix =
        kv_redis_has_trait(call->command, KV_REDIS_RUNS_QUEUE) ? KV_REDIS_EXEC_ABORT : "";

    if (client->is_stranger) {
        kv_redis_write_error(out, "%s" KV_REDIS_NOAUTH, prefix);
    } else {
        kv_redis_write_error(out,
                             "%sNOPERM this user has no permissions to run the '%s' command%s",
                             prefix,
                             call->command->name,
                             role_hint(client->host, &client->user, call->command));
    }
}

const char *kv_redis_name_of_command(const struct kv_redis_call *call)
{
    return call->command->name;
}

bool kv_redis_is_privileged(const struct kv_redis_call *call)
{
    return call->has_run && (call->command->needs == KV_REDIS_NEEDS_OPERATE ||
                             call->command->needs == KV_REDIS_NEEDS_ROOT);
}

/* StackExchange.Redis takes a server that refuses this for a Redis Cluster. */
static bool asks_for_databases(const struct kv_redis_call *call)
{
    return call->command->translate == kv_redis_translate_config_get && call->n_words == 3 &&
           kv_redis_is(call, 2, "databases");
}

/* A Redis Sentinel has its own users, so rules such as -@admin do not hide the master there. */
static bool asks_a_sentinel(const struct kv_redis_call *call)
{
    return call->client->is_of_sentinel && call->command->needs == KV_REDIS_NEEDS_LOGIN &&
           kv_redis_is(call, 0, "sentinel");
}

KV_INLINE bool kv_redis_admit(struct kv_redis_call *call)
{
    struct kv_redis_client *client = call->client;

    if (client->users.are_loading &&
        (call->command->needs != KV_REDIS_NEEDS_NOTHING || kv_redis_logs_in(call))) {
        kv_redis_write_error(call->out, KV_REDIS_LOADING);
        return false;
    }
    if (!kv_redis_rows_have(&client->denied, call->command) ||
        (!client->is_stranger && (asks_for_databases(call) || asks_a_sentinel(call)))) {
        return true;
    }
    if (!client->is_stranger) {
        kv_redis_note_denial(call, "command", kv_slice_str(call->command->name));
    }
    if (!is_on(client)) {
        return true;
    }
    call->is_denied = true;
    write_denied(call, call->out);
    if (kv_redis_has_trait(call->command, KV_REDIS_RUNS_QUEUE)) {
        kv_redis_forget(client);
    }
    return false;
}

/* ---------------------------------------------------------------- keys and channels */

struct search {
    const struct kv_redis_host *host;
    const struct kv_redis_user *user;
    struct kv_need lacked;
};

static int look_at(void *arg, const struct kv_need *need)
{
    struct search *search = arg;
    const bool has_name = need->kind == KV_NEED_KEY || need->kind == KV_NEED_KEYS ||
                          need->kind == KV_NEED_TOPIC || need->kind == KV_NEED_TOPICS;

    if (!has_name || search->host->has_right(search->user, need)) {
        return 0;
    }
    search->lacked = *need;
    return 1;
}

/* Finds the first right to keys or channels that the client's user lacks for a call. */
static bool find_lack(const struct kv_redis_call *call, struct kv_need *ret_need)
{
    const struct kv_redis_user *user = &call->client->user;
    struct search search = {.host = call->host, .user = user};
    int found = 0;

    if (!user->name || user->is_root || call->command->needs != KV_REDIS_NEEDS_GRANTS) {
        return false;
    }
    if (call->request) {
        found = kv_command_needs(call->request, look_at, &search);
    } else if (kv_redis_has_trait(call->command, KV_REDIS_CHANGES_TOPICS)) {
        for (uint32_t i = 1; i < call->n_words && !found; i++) {
            const struct kv_need need = kv_need_of_topic(call->words[i], call->is_pattern);

            found = look_at(&search, &need);
        }
    }
    *ret_need = search.lacked;
    return found;
}

static bool is_of_topic(const struct kv_need *need)
{
    return need->kind == KV_NEED_TOPIC || need->kind == KV_NEED_TOPICS;
}

/* The name as the client has sent it. */
static struct kv_slice name_of(const struct kv_need *need)
{
    struct kv_slice name = need->name;

    if (need->kind == KV_NEED_KEYS) {
        return kv_slice_str("*");
    }
    if (need->kind == KV_NEED_KEY) {
        (void)kv_redis_split_key(&name);
    }
    return name;
}

void kv_redis_note_refusal(const struct kv_redis_call *call)
{
    struct kv_need need;

    if (find_lack(call, &need)) {
        kv_redis_note_denial(call, is_of_topic(&need) ? "channel" : "key", name_of(&need));
    } else {
        kv_redis_note_denial(call, "command", kv_slice_str(call->command->name));
    }
}

bool kv_redis_admit_channels(struct kv_redis_call *call)
{
    struct kv_need need;

    if (!is_on(call->client) || !find_lack(call, &need)) {
        return true;
    }
    kv_redis_note_refusal(call);
    call->is_denied = true;
    call->has_run = false;
    kv_redis_write_error(call->out, NO_CHANNEL);
    return false;
}

bool kv_redis_reads_all(const struct kv_redis_client *client)
{
    Kv__KeyRange all = KV__KEY_RANGE__INIT;
    const struct kv_need need = {.kind = KV_NEED_KEYS, .rights = KV_RIGHT_READ, .range = &all};

    all.special = KV__KEY_RANGE__SPECIAL__ALL;
    return !is_on(client) || client->user.is_root ||
           (client->user.name && client->host->has_right(&client->user, &need));
}

void kv_redis_write_refusal(const struct kv_redis_call *call,
                            const char *message,
                            struct kv_redis_out *out)
{
    if (kv_redis_has_trait(call->command, KV_REDIS_RUNS_QUEUE)) {
        kv_redis_write_error(out, KV_REDIS_EXEC_ABORT "NOPERM %s", message);
    } else if (kv_redis_has_trait(call->command, KV_REDIS_PUBLISHES)) {
        kv_redis_write_error(out, NO_CHANNEL);
    } else if (call->command->keys != KV_REDIS_KEYS_NONE) {
        kv_redis_write_error(out, NO_KEY);
    } else {
        kv_redis_write_error(out, "NOPERM %s", message);
    }
}

void kv_redis_write_channel_error(Kv__Code code, struct kv_redis_out *out)
{
    kv_redis_write_error(out, "%s", code == KV__CODE__PERMISSION ? NO_CHANNEL : KV_REDIS_NOAUTH);
}

/* ---------------------------------------------------------------- commands that last */

bool kv_redis_still_permits(const struct kv_redis_call *call)
{
    struct kv_need need;

    return !is_on(call->client) ||
           (!kv_redis_rows_have(&call->client->denied, call->command) && !find_lack(call, &need));
}

void kv_redis_write_revoked(const struct kv_redis_call *call, struct kv_redis_out *out)
{
    if (kv_redis_rows_have(&call->client->denied, call->command)) {
        write_denied(call, out);
    } else {
        kv_redis_write_error(out, NO_KEY);
    }
}

/* ---------------------------------------------------------------- acl dryrun */

/* Answers DRYRUN. The words of `tried` have a row, and its client is a copy that nothing reaches.
 */
static void judge(struct kv_redis_call *tried, struct kv_redis_out *out)
{
    const struct kv_redis_client *client = tried->client;
    const struct kv_redis_command *command = tried->command;
    struct kv_need need;
    char text[256];
    int size;

    if (kv_redis_rows_have(&client->denied, command)) {
        snprintf(text,
                 sizeof text,
                 "This user has no permissions to run the '%s' command%s",
                 command->name,
                 role_hint(client->host, &client->user, command));
        kv_redis_write_string(out, text);
        return;
    }
    /* Other rows act when they are translated. */
    if (kv_redis_has_trait(command, KV_REDIS_CHANGES_TOPICS)) {
        tried->is_pattern = kv_redis_is_variant(tried, KV_REDIS_PATTERNS);
    } else if (command->needs == KV_REDIS_NEEDS_GRANTS) {
        command->translate(tried);
    }
    if (!find_lack(tried, &need)) {
        kv_redis_write_text(out, "OK");
        return;
    }
    size = snprintf(text,
                    sizeof text,
                    "This user has no permissions to access the '%.*s' %s",
                    (int)(name_of(&need).size < 128 ? name_of(&need).size : 128),
                    (const char *)name_of(&need).data,
                    is_of_topic(&need) ? "channel" : "key");
    kv_redis_write_bulk(out, kv_slice_of(text, (size_t)size));
}

/* Tells what would happen with users on, in every mode. */
void kv_redis_translate_acl_dryrun(struct kv_redis_call *call)
{
    const char *name = kv_redis_string(call, 2);
    struct kv_redis_client client = {.host = call->host, .users.mode = KV__AUTH_MODE__AUTH_ON};
    struct kv_buf nowhere;
    struct kv_redis_out dropped = {.to = &nowhere, .protocol = 2};
    struct kv_redis_call tried = {.words = call->words + 3,
                                  .n_words = call->n_words - 3,
                                  .host = call->host,
                                  .database = call->database,
                                  .arena = call->arena,
                                  .client = &client,
                                  .out = call->out};

    if (!name) {
        return;
    }
    if (!call->host->find_user(&call->client->user, name, &client.user)) {
        if (strcmp(name, KV_REDIS_DEFAULT) != 0 || is_on(call->client)) {
            kv_redis_write_error(call->out, "ERR User '%.128s' not found", name);
            return;
        }
        client.user = (struct kv_redis_user){.name = name, .is_root = true, .rules = ""};
    }
    if (!kv_redis_command_find(tried.words[0])) {
        kv_redis_write_error(call->out,
                             "ERR Command '%.*s' not found",
                             (int)(tried.words[0].size < 128 ? tried.words[0].size : 128),
                             (const char *)tried.words[0].data);
        return;
    }
    find_denied(call->host, &client.user, &client.denied);
    if (kv_redis_find_row(&tried)) {
        kv_buf_init(&nowhere, 1);
        kv_buf_init(&client.watched, KV_REDIS_WATCHED_BYTES_MAX);
        tried.out = &dropped;
        judge(&tried, call->out);
        kv_buf_deinit(&client.watched);
        kv_buf_deinit(&nowhere);
    }
}
