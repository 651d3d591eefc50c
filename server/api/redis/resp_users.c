/* The user of a connection of the Redis port, from the thread's directory to the front. */
#include "common/inline.h"
#include "server/api/redis/resp_conn.h"
#include "server/machine/access/rights.h"

/* ---------------------------------------------------------------- for the front */

static struct kv_redis_user user_of(struct kv_net_thread *thread,
                                    const struct kv_directory_user *user)
{
    if (!user) {
        return (struct kv_redis_user){.rules = "", .arg = thread};
    }
    return (struct kv_redis_user){.name = user->name,
                                  .id = user->id,
                                  .is_root = user->is_root,
                                  .operates = user->operates,
                                  .rules = user->redis_rules,
                                  .arg = thread};
}

static bool find_user(const struct kv_redis_user *own, const char *name, struct kv_redis_user *ret)
{
    struct kv_net_thread *thread = own->arg;
    const struct kv_directory_user *user =
        kv_directory_find(thread->login.directory, kv_slice_str(name));

    if (user) {
        *ret = user_of(thread, user);
    }
    return user != NULL;
}

/* Few commands need them, so they are merged at their first use. */
static const struct kv_rights *rights_of(const struct kv_redis_user *user)
{
    struct kv_net_thread *thread = user->arg;
    const struct kv_directory *directory = thread->login.directory;
    struct kv_resp_rights *kept =
        &kv_resp_thread_of(thread)->rights[user->id % KV_REDIS_RIGHTS_KEPT];

    if (kept->user_id != user->id || kept->directory_number != directory->number) {
        kv_rights_release(kept->rights);
        *kept = (struct kv_resp_rights){
            .user_id = user->id,
            .directory_number = directory->number,
            .rights = kv_directory_rights(directory,
                                          kv_directory_find(directory, kv_slice_str(user->name)))};
    }
    return kept->rights;
}

static bool has_right(const struct kv_redis_user *user, const struct kv_need *need)
{
    return kv_rights_lack(rights_of(user), need) == 0;
}

static bool readable_at(const struct kv_redis_user *user, size_t i, Kv__KeyRange *ret_range)
{
    return kv_spans_range_at(&rights_of(user)->read_keys, i, ret_range);
}

static bool draw(void *bytes, size_t size)
{
    return kv_crypto_random(bytes, size) == 0;
}

void kv_resp_offer_users(struct kv_redis_host *host)
{
    host->random = draw;
    host->find_user = find_user;
    host->has_right = has_right;
    host->readable_at = readable_at;
}

void kv_resp_thread_deinit(struct kv_resp_thread *shared)
{
    for (size_t i = 0; i < KV_REDIS_RIGHTS_KEPT; i++) {
        kv_rights_release(shared->rights[i].rights);
        shared->rights[i] = (struct kv_resp_rights){0};
    }
}

/* ---------------------------------------------------------------- the user of a connection */

static KV_APART void set_user(struct resp_conn *resp, const struct kv_conn_login *login)
{
    struct kv_net_thread *thread = resp->conn.thread;
    const struct kv_directory *directory = thread->login.directory;
    /* For an address outside of open-to users are always on. */
    const bool is_outside = resp->conn.is_outside;
    const bool has_default = kv_directory_find(directory, kv_slice_str("default")) != NULL;
    const struct kv_redis_users users = {
        .mode = login->is_stranger ? KV__AUTH_MODE__AUTH_ON : directory->mode,
        .exist = directory->n_users > 0,
        .default_is_closed =
            is_outside ||
            (!directory->nobody && (has_default || directory->mode == KV__AUTH_MODE__AUTH_ON)),
        .are_loading = directory->is_closed,
        .login_has_ended = kv_login_has_ended(&resp->conn),
    };
    const struct kv_redis_user user = user_of(thread, login->is_stranger ? NULL : login->user);

    resp->directory_number = directory->number;
    resp->identity = login->identity;
    resp->user_id = users.login_has_ended ? resp->user_id : user.id;
    kv_redis_set_user(&resp->client, &users, &user);
}

KV_INLINE void kv_resp_find_user(struct resp_conn *resp)
{
    struct kv_net_thread *thread = resp->conn.thread;
    const struct kv_conn_login *login = kv_login_of(&resp->conn);

    if (resp->directory_number != thread->login.directory->number ||
        resp->identity != login->identity) {
        set_user(resp, login);
    }
}

/* ---------------------------------------------------------------- logins that have ended */

/* Most clients log in only when they connect, so they need a new connection. */
static void close_if_login_has_ended(struct resp_conn *resp)
{
    if (kv_login_has_ended(&resp->conn) && !resp->conn.login.attempt) {
        kv_pipeline_close(&resp->conn);
    }
}

void kv_resp_note_error(struct resp_conn *resp, struct kv_slice error)
{
    if (kv_slice_has_prefix(error, kv_slice_str("-" KV_REDIS_NOAUTH))) {
        close_if_login_has_ended(resp);
    }
}

static bool is_user_deleted(const struct resp_conn *resp)
{
    const struct kv_directory_user *user;

    if (!resp->client.users.login_has_ended || resp->user_id == 0) {
        return false;
    }
    user =
        kv_directory_find(resp->conn.thread->login.directory, kv_slice_str(resp->client.user_name));
    return !user || user->id != resp->user_id;
}

/* ---------------------------------------------------------------- commands that last */

void kv_resp_recheck(struct resp_conn *resp)
{
    struct kv_redis_out out = {.to = &resp->conn.out.small, .protocol = resp->client.protocol};

    kv_resp_find_user(resp);
    if (kv_pipeline_blocked(&resp->conn)) {
        kv_resp_recheck_pop(resp);
    }
    /* Lines leave under the same condition, so none leaves without this check. */
    if (resp->client.is_monitor && kv_pipeline_is_idle(&resp->conn) &&
        !kv_redis_monitor_goes_on(&resp->client, &out)) {
        kv_conn_put(&resp->conn, out.status);
        kv_conn_end(&resp->conn);
    }
    /* A subscriber gets NOAUTH first, with the end of its subscriptions. */
    if (is_user_deleted(resp) && resp->client.n_topics == 0) {
        close_if_login_has_ended(resp);
    }
}

/* ---------------------------------------------------------------- commands without the core */

static void audit_denial(struct resp_conn *resp, const struct kv_redis_call *call)
{
    struct kv_error error;

    if (kv_login_check(&resp->conn, &error) == 0) {
        error.status = kv_error_set(&error, KV_PERMISSION, "the user may not run this command");
    }
    kv_usage_refuse(&resp->conn, kv_redis_name_of_command(call), NULL, &error);
}

void kv_resp_conclude(struct resp_conn *resp,
                      const struct kv_redis_call *call,
                      const struct kv_redis_words *words)
{
    if (call->is_denied) {
        audit_denial(resp, call);
        resp->client.closes |= kv_login_has_ended(&resp->conn);
    } else if (kv_redis_is_privileged(call)) {
        kv_usage_privileged(&resp->conn, kv_redis_name_of_command(call));
    }
    if (call->misrouted) {
        kv_stats_code(&resp->conn.thread->stats, call->misrouted);
    }
    if (call->is_reset) {
        kv_resp_leave_topics(resp);
    }
    if (call->logs_out) {
        kv_login_reset(&resp->conn);
    }
    if (call->is_secret) {
        kv_crypto_cleanse((void *)(uintptr_t)words->bytes.data, words->bytes.size);
    }
}
