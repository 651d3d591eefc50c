/* kvctl's commands on what ends by itself: expiry of keys, leases. */
#include "client/kvctl/data/data.h"
#include "common/text/spelling.h"

#include <inttypes.h>

/* Text has a duration as kvctl reads it, the other formats have milliseconds. */
static void show_ms(struct kvctl_out *out, const char *name, uint64_t ms)
{
    char text[KV_AMOUNT_TEXT_BYTES];

    if (out->format == KVCTL_TEXT) {
        kvctl_out_string(out, name, kv_format_time(ms, text));
    } else {
        kvctl_out_u64(out, name, ms);
    }
}

static int duration_word(struct kvctl_call *call, size_t i, uint64_t *ret_ms)
{
    int64_t ms;

    if (!kvctl_parse_ttl_ms(call->args->arguments[i], &ms)) {
        return kvctl_usage(call->kvctl,
                           "%s: TIME must be " KV_TIME_FORMS ", above zero and below 2^63 ms, "
                           "not \"%.100s\"",
                           call->args->command->name,
                           call->args->arguments[i]);
    }
    call->kvctl->args.has_long_ttl |= ms > KVCTL_DURATION_MAX_MS;
    *ret_ms = (uint64_t)ms;
    return KVCTL_OK;
}

static int lease_word(struct kvctl_call *call, size_t i, int64_t *ret_id)
{
    if (kvctl_parse_number(call->args->arguments[i], INT64_MIN, INT64_MAX, ret_id) &&
        *ret_id != 0) {
        return KVCTL_OK;
    }
    return kvctl_usage(call->kvctl,
                       "%s: the ID of a lease must be a number other than 0, not \"%.100s\"",
                       call->args->command->name,
                       call->args->arguments[i]);
}

/* ---------------------------------------------------------------- keys */

/* KEY [TIME] */
static int fill_ttl(struct kvctl_call *call)
{
    if (call->args->n_arguments == 1) {
        return KVCTL_OK;
    }
    call->request.expire->expiry_case = KV__EXPIRE__EXPIRY_TTL_MS;
    return duration_word(call, 1, &call->request.expire->ttl_ms);
}

static int fill_expire(struct kvctl_call *call)
{
    const struct kvctl_args *args = call->args;

    if (args->set[KVCTL_LEASE] + args->set[KVCTL_UNTIL] + (args->n_arguments == 2) != 1) {
        return kvctl_usage(call->kvctl,
                           "expire needs KEY TIME or KEY --lease ID or KEY --until MS");
    }
    return fill_ttl(call);
}

static int print_getex(struct kvctl_call *call, const Kv__Reply *reply)
{
    return kvctl_show_pair(call, reply->expire->kv);
}

static int print_ttl(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__TtlResult *result = reply->ttl;
    struct kvctl_out *out = kvctl_show_begin(call);

    if (result->remaining_ms >= 0) {
        show_ms(out, "remaining_ms", (uint64_t)result->remaining_ms);
    } else if (out->format == KVCTL_TEXT) {
        kvctl_out_string(out, "remaining_ms", "(none)");
    } else {
        kvctl_out_i64(out, "remaining_ms", result->remaining_ms);
    }
    if (result->lease_id != 0) {
        kvctl_out_prose(out, ", lease %" PRId64, result->lease_id);
    }
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_i64(out, "lease_id", result->lease_id);
    return kvctl_show_end(call, reply);
}

/* ---------------------------------------------------------------- leases */

static int fill_grant(struct kvctl_call *call)
{
    Kv__LeaseGrant *command = call->request.lease_grant;

    if (call->args->set[KVCTL_ID] && command->lease_id == 0) {
        return kvctl_usage(call->kvctl, "lease grant: --id must be a number other than 0");
    }
    return duration_word(call, 0, &command->ttl_ms);
}

static int print_grant(struct kvctl_call *call, const Kv__Reply *reply)
{
    struct kvctl_out *out = kvctl_show_begin(call);

    kvctl_out_i64(out, "lease_id", reply->lease_grant->lease_id);
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_u64(out, "ttl_ms", reply->lease_grant->ttl_ms);
    kvctl_out_end(out);
    return KVCTL_OK;
}

static int fill_revoke(struct kvctl_call *call)
{
    return lease_word(call, 0, &call->request.lease_revoke->lease_id);
}

static int fill_keepalive(struct kvctl_call *call)
{
    Kv__LeaseKeepAlive *command = call->request.lease_keep_alive;
    int code = KVCTL_OK;

    command->n_lease_ids = call->args->n_arguments;
    command->lease_ids = kvctl_alloc(call, command->n_lease_ids * sizeof *command->lease_ids);
    for (size_t i = 0; i < command->n_lease_ids && code == KVCTL_OK; i++) {
        code = lease_word(call, i, &command->lease_ids[i]);
    }
    return code;
}

static int print_keepalive(struct kvctl_call *call, const Kv__Reply *reply)
{
    struct kvctl_out *out = &call->out;
    bool all = true;

    kvctl_out_begin_list(out, NULL);
    for (size_t i = 0; i < reply->lease_keep_alive->n_leases; i++) {
        const Kv__LeaseResult *lease = reply->lease_keep_alive->leases[i];

        all = all && lease->ttl_ms > 0;
        kvctl_out_begin(out, NULL);
        kvctl_out_i64(out, "lease_id", lease->lease_id);
        if (lease->ttl_ms > 0 || out->format == KVCTL_JSON) {
            show_ms(out, "ttl_ms", lease->ttl_ms);
        } else {
            kvctl_out_string(out, "ttl_ms", "(ended)");
        }
        kvctl_out_end(out);
    }
    kvctl_out_end_list(out);
    return all ? KVCTL_OK : KVCTL_NOT_MET;
}

static int fill_info(struct kvctl_call *call)
{
    Kv__LeaseInfo *command = kvctl_begin(call, KV__REQUEST__COMMAND_LEASE_INFO);
    int code = lease_word(call, 0, &command->lease_id);

    command->with_keys = true;
    command->limit = (uint64_t)call->args->numbers[KVCTL_LIMIT];
    return code == KVCTL_OK ? kvctl_cursor(call, &command->cursor) : code;
}

/* Says that `what` are left out of the output. */
static void show_hidden(struct kvctl_call *call, const char *what)
{
    if (call->args->format == KVCTL_JSON) {
        kvctl_out_bool(&call->out, "partial", true);
    } else {
        fprintf(call->kvctl->err, "kvctl %s: %s are left out\n", call->args->command->name, what);
    }
}

static int print_info(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__LeaseInfoResult *info = reply->lease_info;
    struct kvctl_out *out = kvctl_show_begin(call);
    char times[2][KV_AMOUNT_TEXT_BYTES];

    kvctl_out_prose(out,
                    "lease %" PRId64 ", ttl %s, remaining %s, %" PRIu64 " keys\n",
                    info->lease_id,
                    kv_format_time(info->ttl_ms, times[0]),
                    kv_format_time(info->remaining_ms, times[1]),
                    info->key_count);
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_i64(out, "lease_id", info->lease_id);
    kvctl_out_u64(out, "ttl_ms", info->ttl_ms);
    kvctl_out_u64(out, "remaining_ms", info->remaining_ms);
    kvctl_out_u64(out, "key_count", info->key_count);
    kvctl_out_show(out, KVCTL_ALWAYS);
    kvctl_out_begin_list(out, "keys");
    for (size_t i = 0; i < info->n_keys; i++) {
        kvctl_out_begin(out, NULL);
        (out->by_name ? kvctl_out_stored_key
                      : kvctl_out_bytes)(out, "key", kv_bytes_of_proto(info->keys[i]));
        kvctl_out_end(out);
    }
    kvctl_out_end_list(out);
    if (info->hidden) {
        show_hidden(call, "keys that the user may not read");
    }
    if (info->more && info->n_keys > 0) {
        kvctl_show_more(call, &info->keys[info->n_keys - 1]);
    }
    return kvctl_show_end(call, reply);
}

static int fill_list(struct kvctl_call *call)
{
    Kv__LeaseList *command = call->request.lease_list;

    return call->args->n_arguments ? lease_word(call, 0, &command->after_id) : KVCTL_OK;
}

static int print_list(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__LeaseListResult *result = reply->lease_list;
    struct kvctl_out *out = kvctl_show_begin_list(call, "lease_ids");

    for (size_t i = 0; i < result->n_lease_ids; i++) {
        kvctl_out_i64(out, NULL, result->lease_ids[i]);
    }
    kvctl_out_end_list(out);
    if (result->hidden) {
        show_hidden(call, "leases of other users");
    }
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_bool(out, "more", result->more);
    if (result->more && out->format == KVCTL_JSON) {
        kvctl_out_i64(out, "last_id", result->last_id);
    } else if (result->more) {
        fprintf(call->kvctl->err,
                "kvctl: there is more: continue with %" PRId64 " as AFTER\n",
                result->last_id);
    }
    return kvctl_show_end(call, reply);
}

/* ---------------------------------------------------------------- fields */

/* Without --until the first of the fields is the time. */
static int fill_hexpire(struct kvctl_call *call)
{
    Kv__HashExpire *command = call->request.hash_expire;

    if (call->args->set[KVCTL_UNTIL]) {
        return KVCTL_OK;
    }
    command->fields++;
    if (--command->n_fields == 0) {
        return kvctl_usage(call->kvctl, "hexpire needs a FIELD after TIME");
    }
    command->expiry_case = KV__HASH_EXPIRE__EXPIRY_TTL_MS;
    return duration_word(call, 1, &command->ttl_ms);
}

static int print_numbers(struct kvctl_call *call, const Kv__Reply *reply)
{
    struct kvctl_out *out = kvctl_show_begin_list(call, "numbers");

    for (size_t i = 0; i < reply->hash_ttl->n_numbers; i++) {
        kvctl_out_i64(out, NULL, reply->hash_ttl->numbers[i]);
    }
    return kvctl_show_end_list(call, reply);
}

/* ---------------------------------------------------------------- the table */

#define CONDITIONS "if_endless=--nx if_ending=--xx if_later=--gt if_earlier=--lt"

static const struct kvctl_command time_commands[] = {
    {.name = "expire",
     .arguments = "KEY [TIME]",
     .options = KVCTL_OPTIONS(KVCTL_LEASE, KVCTL_UNTIL, KVCTL_NX, KVCTL_XX, KVCTL_GT, KVCTL_LT),
     .summary = "let a key expire after a time, or with a lease",
     .details =
         "The key is deleted within about 100 ms after its time, and watches get an expire "
         "event. The exit code is 2\nif the key or the lease does not exist. --nx: only if the "
         "key does not expire so far, --xx: only if it does; --gt,\n--lt: only if it would "
         "expire later, or earlier, than so far.",
     .example = "kvctl expire session/42 30m",
     .request = KV__REQUEST__COMMAND_EXPIRE,
     .fields = "key " CONDITIONS,
     .fill = fill_expire,
     .print = kvctl_show_done},
    {.name = "getex",
     .arguments = "KEY [TIME]",
     .summary = "print the value of a key and let it expire after a time, or no longer without one",
     .details = "The exit code is 2 if the key does not exist.",
     .example = "kvctl getex session/42 30m",
     .request = KV__REQUEST__COMMAND_EXPIRE,
     .fields = "key persist=true return_value=true",
     .fill = fill_ttl,
     .print = print_getex},
    {.name = "persist",
     .arguments = "KEY",
     .summary = "remove the expiry and the lease of a key",
     .details = "The exit code is 2 if the key does not exist.",
     .example = "kvctl persist session/42",
     .request = KV__REQUEST__COMMAND_PERSIST,
     .fields = "key",
     .print = kvctl_show_done},
    {.name = "ttl",
     .arguments = "KEY",
     .summary = "print the remaining time of a key",
     .details =
         "Prints (none) for a key that does not expire. --output value prints milliseconds, or -1.",
     .example = "kvctl ttl session/42",
     .request = KV__REQUEST__COMMAND_TTL,
     .fields = "key",
     .print = print_ttl},
    {.name = "hexpire",
     .arguments = "KEY TIME FIELD... | KEY FIELD... --until MS",
     .min_arguments = 2,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(KVCTL_UNTIL, KVCTL_NX, KVCTL_XX, KVCTL_GT, KVCTL_LT),
     .summary = "let fields of a hash expire",
     .details = "A line for each field: 1 done, 0 condition not met, 2 deleted at once, -2 absent.",
     .example = "kvctl hexpire user:42 30m token",
     .request = KV__REQUEST__COMMAND_HASH_EXPIRE,
     .fields = "key fields " CONDITIONS,
     .fill = fill_hexpire,
     .print = print_numbers},
    {.name = "hpersist",
     .arguments = "KEY FIELD...",
     .summary = "remove the expiry of fields",
     .details = "A line for each field: 1 done, 0 it had no expiry, -2 absent.",
     .example = "kvctl hpersist user:42 token",
     .request = KV__REQUEST__COMMAND_HASH_EXPIRE,
     .fields = "key fields",
     .print = print_numbers},
    {.name = "httl",
     .arguments = "KEY FIELD...",
     .summary = "print the remaining time of fields",
     .details = "A line for each field: milliseconds, -1 it does not expire, -2 absent.",
     .example = "kvctl httl user:42 token",
     .request = KV__REQUEST__COMMAND_HASH_TTL,
     .fields = "key fields",
     .print = print_numbers},
    {.name = "lease grant",
     .arguments = "TIME",
     .options = KVCTL_OPTIONS(KVCTL_ID),
     .summary = "create a lease, and print its id",
     .details = "The lease expires TIME after its last renewal, together with the keys that were "
                "put with it.",
     .example = "kvctl lease grant 30s",
     .request = KV__REQUEST__COMMAND_LEASE_GRANT,
     .fields = "lease_id=--id",
     .fill = fill_grant,
     .print = print_grant},
    {.name = "lease revoke",
     .arguments = "ID",
     .summary = "end a lease now, and delete its keys",
     .details = "Prints the number of deleted keys.",
     .example = "kvctl lease revoke 7",
     .request = KV__REQUEST__COMMAND_LEASE_REVOKE,
     .fill = fill_revoke,
     .print = kvctl_show_count},
    {.name = "lease keepalive",
     .arguments = "ID...",
     .summary = "renew leases once",
     .details = "Text: id, tab, remaining time. A lease that no longer exists prints (ended), and "
                "the exit code is 2.",
     .example = "kvctl lease keepalive 7",
     .request = KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE,
     .fill = fill_keepalive,
     .print = print_keepalive},
    {.name = "lease info",
     .arguments = "ID",
     .options = KVCTL_OPTIONS(KVCTL_LIMIT, KVCTL_CURSOR),
     .summary = "print the remaining time and the keys of a lease",
     .example = "kvctl lease info 7",
     .fill = fill_info,
     .print = print_info},
    {.name = "lease list",
     .arguments = "[AFTER]",
     .options = KVCTL_OPTIONS(KVCTL_LIMIT),
     .summary = "list the ids of leases",
     .details = "With AFTER only the ids greater than AFTER.",
     .example = "kvctl lease list",
     .request = KV__REQUEST__COMMAND_LEASE_LIST,
     .fill = fill_list,
     .print = print_list},
};
const struct kvctl_group kvctl_time_group =
    KVCTL_GROUP("expiry", "time: expiry and leases", time_commands);
