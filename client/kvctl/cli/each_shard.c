/* Each shard has its own users, roles, quotas, protected prefixes, settings and functions. A change
 * goes to all shards in turn, unless --shard or --local chooses one. */
#include "client/kvctl/cli/login.h"
#include "client/kvctl/cli/routing.h"
#include "client/lib/bytes.h"
#include "client/lib/core/session.h"
#include "common/format.h"
#include "proto/shards/slot.h"

#include <string.h>

_Static_assert(KVCTL_ENDPOINTS_BYTES >= KV_CLIENT_ENDPOINTS_MAX * KV_CLIENT_ADDRESS_BYTES,
               "all addresses fit");

int kvctl_ask_shard(struct kv_client *client,
                    const struct kv_call_options *options,
                    Kv__Reply **ret_reply,
                    struct kv_error *ret_error)
{
    Kv__ShardGet get = KV__SHARD_GET__INIT;

    return kvctl_ask(
        client, KVCTL_REQUEST(SHARD_GET, shard_get, &get), options, ret_reply, ret_error);
}

bool kvctl_join_addresses(const Kv__Shard *shard, char ret_endpoints[KVCTL_ENDPOINTS_BYTES])
{
    size_t used = 0;

    for (size_t i = 0; i < shard->n_members && i < KV_CLIENT_ENDPOINTS_MAX; i++) {
        const char *address = shard->members[i]->client_address;
        char *end = ret_endpoints + used;

        if (address[0]) {
            kv_format(end, KVCTL_ENDPOINTS_BYTES - used, "%s%s", used > 0 ? "," : "", address);
            used += strlen(end);
        }
    }
    return used > 0;
}

/* ---------------------------------------------------------------- --shard */

int kvctl_choose_shard(struct kvctl *kvctl)
{
    const int64_t shard = kvctl->args.numbers[KVCTL_SHARD];
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kvctl_login *login = kvctl->login;
    struct kv_client *client = NULL;
    Kv__Reply *reply = NULL;
    struct kv_error error;
    int code;

    if (login->local_dir) {
        return kvctl_usage(kvctl, "--local reaches only one node: leave out --shard");
    }
    if (shard < 1 || shard > KV_SHARDS_MAX) {
        return kvctl_usage(kvctl, "--shard must be 1 to %d: see kvctl shard list", KV_SHARDS_MAX);
    }
    /* The status of a shard is wanted most when it has no leader. */
    options.serializable = true;
    options.shard = (unsigned)shard;
    code = kvctl_open(kvctl, kvctl->endpoints, &client);
    if (code == KVCTL_OK && kvctl_ask_shard(client, &options, &reply, &error) != 0) {
        (void)kvctl_fail(kvctl, &error);
        code = kvctl_exit_of(error.status, false);
    }
    if (reply && reply->shard_get->self &&
        kvctl_join_addresses(reply->shard_get->self, login->shard_endpoints)) {
        kvctl->endpoints = login->shard_endpoints;
    }
    login->shard = options.shard;
    kv_reply_free(reply);
    kv_client_close(client);
    return code;
}

/* ---------------------------------------------------------------- all shards */

struct round {
    uint32_t own; /* the shard of the endpoints */
    uint32_t shards[KV_SHARDS_MAX];
    size_t n_shards; /* 0: not known yet, or the cluster is no shard */
    size_t n_failed;
    bool has_home_failed;
    char failed[4 * KV_SHARDS_MAX]; /* their numbers */
    int status;                     /* of the first failure */
};

bool kvctl_is_for_each_shard(Kv__Request__CommandCase command)
{
    switch (command) {
    case KV__REQUEST__COMMAND_AUTH_SET:
    case KV__REQUEST__COMMAND_USER_SET:
    case KV__REQUEST__COMMAND_USER_DELETE:
    case KV__REQUEST__COMMAND_ROLE_SET:
    case KV__REQUEST__COMMAND_ROLE_DELETE:
    case KV__REQUEST__COMMAND_QUOTA_SET:
    case KV__REQUEST__COMMAND_PROTECT:
    case KV__REQUEST__COMMAND_CONFIG_SET:
    case KV__REQUEST__COMMAND_LIBRARY_LOAD:
    case KV__REQUEST__COMMAND_LIBRARY_DELETE:
        return true;
    default:
        return false;
    }
}

/* Tells whether the request may change the user of kvctl, and so end its login. */
static bool may_be_own(const struct kvctl_login *login, const Kv__Request *request)
{
    const char *name = NULL;

    if (request->command_case == KV__REQUEST__COMMAND_USER_SET && !request->user_set->if_absent) {
        name = request->user_set->name;
    } else if (request->command_case == KV__REQUEST__COMMAND_USER_DELETE) {
        name = request->user_delete->name;
    }
    return name && (login->user ? strcmp(name, login->user) == 0
                                : login->tls.cert || strcmp(name, "default") == 0);
}

/* Takes the list of a shard; 0: of that of the endpoints. */
static int
read_list(struct kvctl *kvctl, uint32_t shard, struct round *round, struct kv_error *ret_error)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    Kv__Reply *reply = NULL;
    int status;

    options.shard = shard;
    options.serializable = shard == 0;
    status = kvctl_ask_shard(kvctl->client, &options, &reply, ret_error);
    if (status == 0 && reply->shard_get->needs_repair) {
        /* Its list may name shards that still run elsewhere. */
        status =
            kv_error_set(ret_error,
                         KV_CONDITION_FAILED,
                         reply->shard_get->is_replaced ? "Another cluster has replaced it"
                                                       : "It needs `kvctl shard repair` first");
    } else if (status == 0 && reply->shard_get->self && reply->shard_get->map) {
        const Kv__ShardMap *map = reply->shard_get->map;

        round->own = shard == 0 ? reply->shard_get->self->number : round->own;
        round->n_shards = 0;
        for (size_t i = 0; i < map->n_shards && i < KV_SHARDS_MAX; i++) {
            round->shards[round->n_shards++] = map->shards[i]->number;
        }
    }
    kv_reply_free(reply);
    return status;
}

static int find_shards(struct kvctl *kvctl, struct round *round, struct kv_error *ret_error)
{
    const int status = read_list(kvctl, 0, round, ret_error);

    /* The list of shard 1 counts. If that shard is away, its turn reports it. */
    if (round->n_shards > 0) {
        (void)read_list(kvctl, KV_HOME_SHARD, round, NULL);
    }
    return status;
}

/* Returns the password that a request gives a user; it is empty if there is none. */
static ProtobufCBinaryData new_password_of(const Kv__Request *request)
{
    const Kv__UserSet *set = request->user_set;

    if (request->command_case != KV__REQUEST__COMMAND_USER_SET) {
        return kv_proto_str("");
    }
    return set->secret_case == KV__USER_SET__SECRET_PASSWORD ? set->password
           : set->n_add_passwords == 1                       ? set->add_passwords[0]->plain
                                                             : kv_proto_str("");
}

/* Returns the user whose password was just set, with the verifier; NULL: only root may read it. */
static Kv__Reply *read_verifier(struct kvctl *kvctl, uint32_t shard, const Kv__Request *request)
{
    const ProtobufCBinaryData given = new_password_of(request);
    const Kv__UserSet *set = request->user_set;
    struct kv_client_options login = kvctl_client_options(kvctl, kvctl->endpoints);
    struct kv_call_options options = kvctl_call_options(kvctl);
    struct kvctl_password password = {""};
    Kv__UserList list = KV__USER_LIST__INIT;
    struct kv_client *client = NULL;
    Kv__Reply *reply = NULL;

    if (login.user && strcmp(login.user, set->name) == 0) {
        snprintf(
            password.text, sizeof password.text, "%.*s", (int)given.len, (const char *)given.data);
        login.password = password.text;
    }
    options.serializable = false;
    options.shard = shard;
    list.name = set->name;
    list.with_verifiers = true;
    if (kv_client_open(&login, &client, NULL) == 0) {
        (void)!kvctl_ask(
            client, KVCTL_REQUEST(USER_LIST, user_list, &list), &options, &reply, NULL);
    }
    kv_client_close(client);
    kvctl_password_forget(&password);
    return reply;
}

static void
note_failure(struct kvctl *kvctl, struct round *round, uint32_t shard, const struct kv_error *error)
{
    const size_t used = strlen(round->failed);

    kvctl_print_line(kvctl->err,
                     "kvctl %s: shard %u: %s: %s",
                     kvctl->args.command->name,
                     shard,
                     kv_status_name(error->status),
                     error->message);
    kv_format(round->failed + used, sizeof round->failed - used, "%s%u", used ? "," : "", shard);
    round->has_home_failed |= shard == KV_HOME_SHARD;
    round->status = round->n_failed++ == 0 ? error->status : round->status;
}

/* own: the reply of the shard of the endpoints; NULL: it has failed. */
static void
send_to_others(struct kvctl *kvctl, struct round *round, Kv__Request request, const Kv__Reply *own)
{
    Kv__Password copied, *list = &copied;
    struct kv_call_options options = kvctl_call_options(kvctl);
    Kv__Reply *user = NULL;
    Kv__UserSet set;

    /* Each shard would salt a first password anew, and `shard list` could not compare the users.
     * Where one stays, the plain password is needed: a shard may have it with another salt. */
    if (own && new_password_of(&request).len > 0 &&
        (own->result_case != KV__REPLY__RESULT_USER_SET || own->user_set->passwords_kept == 0)) {
        user = read_verifier(kvctl, round->own, &request);
    }
    if (user && user->user_list->n_users == 1) {
        set = *request.user_set;
        request.user_set = &set;
        kv__password__init(&copied);
        copied.secret_case = KV__PASSWORD__SECRET_VERIFIER;
        copied.verifier = user->user_list->users[0]->verifier;
        if (set.n_add_passwords == 1) {
            set.add_passwords = &list;
        } else {
            set.secret_case = KV__USER_SET__SECRET_VERIFIER;
            set.verifier = copied.verifier;
        }
    }
    for (size_t i = 0; i < round->n_shards; i++) {
        struct kv_error error;

        options.shard = round->shards[i];
        if (options.shard != round->own &&
            kv_call(kvctl->client, &request, &options, NULL, &error) != 0) {
            note_failure(kvctl, round, options.shard, &error);
        }
    }
    kv_reply_free(user);
}

static int send_to_all(struct kvctl *kvctl,
                       const Kv__Request *request,
                       Kv__Reply **ret_reply,
                       struct kv_error *ret_error)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);
    const bool is_for_all = kvctl_is_for_each_shard(request->command_case) &&
                            !kvctl->login->shard && !kvctl->login->local_dir;
    struct round round = {.n_shards = 0};
    struct kv_error error;
    int status;

    if (is_for_all && may_be_own(kvctl->login, request)) {
        (void)find_shards(kvctl, &round, NULL);
    }
    status = kv_call(kvctl->client, request, &options, ret_reply, ret_error);
    if (!is_for_all || !kvctl_is_sharded(kvctl->client)) {
        return status;
    }
    if (round.n_shards == 0 && find_shards(kvctl, &round, &error) != 0 && status == 0) {
        return kv_error_set(
            ret_error,
            KV_OUTCOME_UNKNOWN,
            "only the shard of the endpoints has the change: run the command again. %s",
            error.message);
    }
    if (round.n_shards < 2) {
        return status;
    }
    if (status != 0) {
        note_failure(kvctl, &round, round.own, ret_error);
    }
    send_to_others(kvctl, &round, *request, status == 0 ? *ret_reply : NULL);
    if (round.n_failed == 0 || round.n_failed == round.n_shards) {
        return round.n_failed ? kv_error_set(ret_error, round.status, "it failed on all shards")
                              : 0;
    }
    return kv_error_set(
        ret_error,
        round.status,
        "it failed on shard %.300s, and is done on the others: repeat it there with "
        "--shard N%s",
        round.failed,
        round.has_home_failed ? ". Until then `kvctl shard sync` would undo it" : "");
}

int kvctl_send(struct kvctl *kvctl,
               const Kv__Request *request,
               Kv__Reply **ret_reply,
               struct kv_error *ret_error)
{
    Kv__Reply *reply = NULL;
    const int status = send_to_all(kvctl, request, ret_reply ? ret_reply : &reply, ret_error);

    kv_reply_free(reply);
    return status;
}
