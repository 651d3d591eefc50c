/* ACL LOG: the newest refusals of this node's clients. */
#include "proto/redis/access.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* As in redis: of ACL LOG without a number, and of the entries that a new one may join. */
enum { NEWEST = 10 };

/* age 0 is the newest. */
static struct kv_redis_denial *denial_at(struct kv_redis_host *host, uint64_t age)
{
    return &host->denials[(host->next_denial - 1 - age) % KV_REDIS_DENIALS_MAX];
}

static bool repeats(const struct kv_redis_denial *denial, const struct kv_redis_denial *former)
{
    return denial->last_ms - former->last_ms < KV_REDIS_DENIAL_MERGE_MS &&
           denial->in_multi == former->in_multi && strcmp(denial->reason, former->reason) == 0 &&
           strcmp(denial->user, former->user) == 0 &&
           kv_slice_equal(kv_slice_of(denial->object, denial->object_size),
                          kv_slice_of(former->object, former->object_size));
}

/* Under the host's lock. An entry that is repeated becomes the newest. */
static void add(struct kv_redis_host *host, struct kv_redis_denial *denial)
{
    const uint64_t n = host->next_denial - host->first_denial;

    for (uint64_t age = 0; age < n && age < NEWEST; age++) {
        if (repeats(denial, denial_at(host, age))) {
            denial->id = denial_at(host, age)->id;
            denial->count += denial_at(host, age)->count;
            denial->first_ms = denial_at(host, age)->first_ms;
            for (; age > 0; age--) {
                *denial_at(host, age) = *denial_at(host, age - 1);
            }
            *denial_at(host, 0) = *denial;
            return;
        }
    }
    host->first_denial += n == KV_REDIS_DENIALS_MAX;
    denial->id = host->next_denial++;
    *denial_at(host, 0) = *denial;
}

static void
note(const struct kv_redis_call *call, const char *reason, struct kv_slice object, const char *user)
{
    const struct kv_redis_client *client = call->client;
    const uint64_t now_ms = call->host->unix_us() / 1000;
    struct kv_redis_denial denial = {.count = 1,
                                     .first_ms = now_ms,
                                     .last_ms = now_ms,
                                     .reason = reason,
                                     .in_multi = client->in_multi || call->n_parts > 0,
                                     .client_id = client->id,
                                     .client_age_s =
                                         (call->host->now_ns() - client->opened_ns) / 1000000000,
                                     .database = call->database};

    denial.object_size = object.size < sizeof denial.object ? object.size : sizeof denial.object;
    if (object.size > 0) {
        memcpy(denial.object, object.data, denial.object_size);
    }
    snprintf(denial.user, sizeof denial.user, "%s", user);
    memcpy(denial.address, client->address, sizeof denial.address);
    memcpy(denial.client_name, client->name, sizeof denial.client_name);
    call->host->lock(call->host->arg);
    add(call->host, &denial);
    call->host->unlock(call->host->arg);
}

void kv_redis_note_denial(const struct kv_redis_call *call,
                          const char *reason,
                          struct kv_slice object)
{
    note(call, reason, object, call->client->user_name);
}

/* A name of no user may be a password in the wrong place. */
void kv_redis_note_wrong_password(const struct kv_redis_call *call, const char *name)
{
    struct kv_redis_user user;
    const bool is_user = strcmp(name, KV_REDIS_DEFAULT) == 0 ||
                         call->host->find_user(&call->client->user, name, &user);

    note(call, "auth", kv_slice_str(call->command->name), is_user ? name : "(unknown)");
}

static void
write_denial(const struct kv_redis_denial *denial, uint64_t now_ms, struct kv_redis_out *out)
{
    char client[sizeof denial->address + sizeof denial->client_name + 256];

    /* redis-py needs all these numbers; kvd does not count the last ones. */
    snprintf(client,
             sizeof client,
             "id=%" PRIu64 " addr=%s name=%s age=%" PRIu64 " idle=0 db=%u sub=0 psub=0 multi=-1 "
             "qbuf=0 qbuf-free=0 argv-mem=0 obl=0 oll=0 omem=0 tot-mem=0",
             denial->client_id,
             denial->address,
             denial->client_name,
             denial->client_age_s,
             denial->database);
    kv_redis_write_map(out, 10);
    kv_redis_write_string(out, "count");
    kv_redis_write_integer(out, (int64_t)denial->count);
    kv_redis_write_string(out, "reason");
    kv_redis_write_string(out, denial->reason);
    kv_redis_write_string(out, "context");
    kv_redis_write_string(out, denial->in_multi ? "multi" : "toplevel");
    kv_redis_write_string(out, "object");
    kv_redis_write_bulk(out, kv_slice_of(denial->object, denial->object_size));
    kv_redis_write_string(out, "username");
    kv_redis_write_string(out, denial->user);
    kv_redis_write_string(out, "age-seconds");
    kv_redis_write_double(out, (double)(int64_t)(now_ms - denial->last_ms) / 1000);
    kv_redis_write_string(out, "client-info");
    kv_redis_write_string(out, client);
    kv_redis_write_string(out, "entry-id");
    kv_redis_write_integer(out, (int64_t)denial->id);
    kv_redis_write_string(out, "timestamp-created");
    kv_redis_write_integer(out, (int64_t)denial->first_ms);
    kv_redis_write_string(out, "timestamp-last-updated");
    kv_redis_write_integer(out, (int64_t)denial->last_ms);
}

/* [count | RESET] */
void kv_redis_translate_acl_log(struct kv_redis_call *call)
{
    const bool resets = call->n_words == 3 && kv_redis_is(call, 2, "reset");
    struct kv_redis_host *host = call->host;
    int64_t limit = NEWEST;
    uint64_t n;

    if (call->n_words > 3) {
        kv_redis_acl_arity_error(call);
        return;
    }
    if (call->n_words == 3 && !resets && !kv_redis_integer(call, 2, &limit)) {
        return;
    }
    host->lock(host->arg);
    if (resets) {
        host->first_denial = host->next_denial;
        kv_redis_write_text(call->out, "OK");
    } else {
        n = host->next_denial - host->first_denial;
        n = limit < 0 ? 0 : (uint64_t)limit < n ? (uint64_t)limit : n;
        kv_redis_write_array(call->out, n);
        for (uint64_t age = 0; age < n; age++) {
            write_denial(denial_at(host, age), host->unix_us() / 1000, call->out);
        }
    }
    host->unlock(host->arg);
}
