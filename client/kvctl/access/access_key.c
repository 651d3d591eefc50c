/* kvctl user access-key. */
#include "client/kvctl/access/access.h"
#include "client/kvctl/cli/login.h"
#include "client/kvctl/cli/routing.h"
#include "client/lib/bytes.h"
#include "tls/crypto.h"

#include <string.h>

static void print_key(struct kvctl *kvctl, const char *id, struct kv_bytes secret)
{
    struct kvctl_out out = kvctl_out_of(kvctl);

    if (kvctl->args.format == KVCTL_TEXT) {
        kvctl_print_line(kvctl->out, "AWS_ACCESS_KEY_ID=%s", id);
        kvctl_print_line(
            kvctl->out, "AWS_SECRET_ACCESS_KEY=%.*s", (int)secret.size, (const char *)secret.data);
        return;
    }
    kvctl_out_begin(&out, NULL);
    kvctl_out_string(&out, "access_key_id", id);
    kvctl_out_text(&out, "secret_access_key", secret);
    kvctl_out_end(&out);
}

static int print_derived_key(struct kvctl *kvctl)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Login login = KV__LOGIN__INIT;
    struct kv_error error;
    Kv__Reply *reply;
    int status = 0;

    if (!kvctl->login->user) {
        return kvctl_usage(
            kvctl, "an access key needs the user's password: kvctl --user NAME user access-key");
    }
    login.user = (char *)kvctl->login->user;
    login.password = kv_proto_str(kvctl->login->password.text);
    login.access_key = true;
    request.command_case = KV__REQUEST__COMMAND_LOGIN;
    request.login = &login;
    if (kvctl_ask(kvctl->client, &request, &options, &reply, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    if (reply->login->secret_access_key.len > 0) {
        print_key(
            kvctl, reply->login->access_key_id, kv_bytes_of_proto(reply->login->secret_access_key));
    } else if (reply->login->token.len > 0) {
        status = kv_error_set(
            &error, KV_UNSUPPORTED, "this server is too old for access keys: upgrade it");
    } else {
        status = kv_error_set(
            &error,
            KV_CONDITION_FAILED,
            "the cluster has no access keys before kvctl auth on; until then any key works");
    }
    kv_reply_free(reply);
    return status == 0 ? KVCTL_OK : kvctl_fail(kvctl, &error);
}

/* Fills `text` with 5 random bits a character. Its last byte stays. */
static bool draw(char *text, size_t size)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

    if (kv_crypto_random(text, size - 1) != 0) {
        return false;
    }
    for (size_t i = 0; i < size - 1; i++) {
        text[i] = digits[(unsigned char)text[i] % (sizeof digits - 1)];
    }
    return true;
}

/* kvctl draws the key, so all shards get the same one. */
static int add_key(struct kvctl *kvctl, Kv__UserSet set)
{
    const Kv__Request *request = KVCTL_REQUEST(USER_SET, user_set, &set);
    char id[KV_ACCESS_KEY_ID_BYTES + 1] = "", secret[KV_ACCESS_KEY_SECRET_BYTES + 1] = "";
    Kv__AccessKey key = KV__ACCESS_KEY__INIT, *list = &key;
    struct kv_error error;
    int code = KVCTL_OK;

    if (!draw(id, sizeof id) || !draw(secret, sizeof secret)) {
        kvctl_print_line(kvctl->err, "kvctl: the system gives no random bytes");
        return KVCTL_LOCAL;
    }
    key.id = id;
    key.secret = secret;
    set.add_access_keys = &list;
    set.n_add_access_keys = 1;
    if (kvctl_send(kvctl, request, NULL, &error) == 0) {
        print_key(kvctl, id, kv_bytes_str(secret));
    } else {
        code = kvctl_fail_request(kvctl, request, &error);
    }
    if (code == KVCTL_UNKNOWN || (code != KVCTL_OK && kvctl_is_sharded(kvctl->client))) {
        kvctl_print_line(kvctl->err,
                         "kvctl: a repetition makes another key. If kvctl user list shows %s at "
                         "any shard, delete that one first",
                         id);
    }
    kv_crypto_cleanse(secret, sizeof secret);
    return code;
}

static int delete_key(struct kvctl *kvctl, Kv__UserSet set, char *id)
{
    set.remove_access_keys = &id;
    set.n_remove_access_keys = 1;
    return kvctl_run_change(kvctl, KVCTL_REQUEST(USER_SET, user_set, &set));
}

int kvctl_run_access_key(struct kvctl *kvctl)
{
    const char *const *words = kvctl->args.arguments;
    const size_t n = kvctl->args.n_arguments;
    Kv__UserSet set = KV__USER_SET__INIT;

    if (n == 0) {
        return print_derived_key(kvctl);
    }
    set.name = (char *)(n > 1 ? words[1] : "");
    set.if_present = true;
    if (n == 2 && strcmp(words[0], "add") == 0) {
        return add_key(kvctl, set);
    }
    if (n == 3 && strcmp(words[0], "delete") == 0) {
        return delete_key(kvctl, set, (char *)words[2]);
    }
    return kvctl_usage(kvctl, "write kvctl user access-key add NAME, or delete NAME ID");
}
