#include "server/offline/etcd/state.h"

#include "common/math/min_max.h"
#include "proto/needs.h"
#include "server/machine/state/internal.h"
#include "server/offline/etcd/message.h"

#include <inttypes.h>
#include <stdarg.h>

enum { MINOR_VERSION_MIN = 4, MINOR_VERSION_MAX = 7 };

/* The fields of leasepb.Lease and of etcdserverpb.AlarmMember. */
enum { LEASE_ID = 1, LEASE_TTL_S };
enum { ALARM_KIND = 2, ALARM_KIND_CORRUPT = 2 };

void kv_etcd_state_warn(const struct kv_etcd_state *state, const char *format, ...)
{
    va_list arguments;

    (void)fputs("kvd: warning: ", state->warnings);
    va_start(arguments, format);
    (void)vfprintf(state->warnings, format, arguments);
    va_end(arguments);
    (void)fputc('\n', state->warnings);
}

static void note_reply(void *arg, Kv__Reply *reply)
{
    (void)kv_error_set(arg, -(int)reply->code, "%s", reply->code != 0 ? reply->message : "");
}

int kv_etcd_state_run(struct kv_etcd_state *state, Kv__Request *request, struct kv_error *ret_error)
{
    request->identity = KV_IDENTITY_ADMINISTRATOR;
    (void)kv_machine_execute(state->machine, request, note_reply, ret_error);
    return ret_error->status;
}

static int
set(struct kv_etcd_state *state, const char *name, uint64_t value, struct kv_error *ret_error)
{
    Kv__ConfigSet setting = KV__CONFIG_SET__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    setting.name = (char *)name;
    setting.value = value;
    setting.at_bootstrap = true;
    request.command_case = KV__REQUEST__COMMAND_CONFIG_SET;
    request.config_set = &setting;
    return kv_etcd_state_run(state, &request, ret_error);
}

/* Begins the only entry of the machine, with the settings of a new cluster. */
static int begin_machine(struct kv_etcd_state *state, struct kv_error *ret_error)
{
    const struct kv_setting *setting;
    int status = 0;

    if (kv_machine_open(&state->machine) != 0 ||
        kv_machine_begin(state->machine, 1, KV_MACHINE_VERSION, 0) != 0) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
    }
    for (size_t i = 0; status == 0 && (setting = kv_settings_at(i, KV_MACHINE_VERSION)); i++) {
        const uint64_t value = kv_settings_new_value(setting, KV_MACHINE_VERSION);

        if (value != setting->default_value) {
            status = set(state, setting->name, value, ret_error);
        }
    }
    return status;
}

/* ---------------------------------------------------------------- the small buckets */

static bool has_name(const struct kv_bolt_item *item, const char *name)
{
    return kv_slice_equal(item->key, kv_slice_str(name));
}

static int damaged(const char *what, const struct kv_bolt_item *item, struct kv_error *ret_error)
{
    return kv_error_set(
        ret_error, KV_CORRUPT, "%s at byte %" PRIu64 " is damaged", what, item->offset);
}

/* An empty version is one that a migration has not set yet. A cluster has version 3.0 until all its
 * members have reported theirs. */
static int take_version(struct kv_etcd_state *state, struct kv_slice text, struct kv_error *error)
{
    const bool is_of_3 =
        text.size > 3 && kv_slice_has_prefix(text, kv_slice_str("3.")) && text.data[3] == '.';
    const unsigned minor = is_of_3 ? (unsigned)(text.data[2] - '0') : UINT8_MAX;
    char quoted[KV_QUOTED_NAME_BYTES];

    if (text.size == 0 || minor == 0) {
        return 0;
    }
    if (minor >= MINOR_VERSION_MIN && minor <= MINOR_VERSION_MAX) {
        state->minor_release = minor > state->minor_release ? minor : state->minor_release;
        return 0;
    }
    kv_quote_name(text, quoted, sizeof quoted);
    return kv_error_set(error,
                        KV_UNSUPPORTED,
                        "it is of etcd %s, and kvd reads those of 3.%d to 3.%d. %s",
                        quoted,
                        MINOR_VERSION_MIN,
                        MINOR_VERSION_MAX,
                        minor < MINOR_VERSION_MIN
                            ? "Upgrade etcd, and save another snapshot"
                            : "Use a newer kvd, or `kvctl import --from-etcd` with a running etcd");
}

static int visit_meta(void *arg, const struct kv_bolt_item *item, struct kv_error *ret_error)
{
    struct kv_etcd_state *state = arg;
    int64_t revision;

    if (has_name(item, "storageVersion")) {
        return take_version(state, item->value, ret_error);
    }
    if (has_name(item, "consistent_index")) {
        if (item->value.size != sizeof(uint64_t)) {
            return damaged("the consistent index", item, ret_error);
        }
        state->applied_index = kv_get_u64_be(item->value.data);
    }
    /* A compaction may have removed the change of the last revision. */
    if (has_name(item, "scheduledCompactRev") || has_name(item, "finishedCompactRev")) {
        if (!kv_etcd_revision_read(item->value, &revision)) {
            return damaged("the revision of a compaction", item, ret_error);
        }
        state->revision = revision > state->revision ? revision : state->revision;
    }
    return 0;
}

static int visit_cluster(void *arg, const struct kv_bolt_item *item, struct kv_error *ret_error)
{
    return has_name(item, "clusterVersion") ? take_version(arg, item->value, ret_error) : 0;
}

static int visit_alarm(void *arg, const struct kv_bolt_item *item, struct kv_error *ret_error)
{
    struct kv_etcd_message alarm;

    if (!kv_etcd_message_read(item->key, &alarm)) {
        return damaged("an alarm", item, ret_error);
    }
    if (alarm.fields[ALARM_KIND].value == ALARM_KIND_CORRUPT) {
        kv_etcd_state_warn(arg, "etcd had the alarm CORRUPT: its members had different keys");
    }
    return 0;
}

static int visit_auth(void *arg, const struct kv_bolt_item *item, struct kv_error *ret_error)
{
    struct kv_etcd_state *state = arg;

    if (has_name(item, "authEnabled")) {
        if (item->value.size != 1 || item->value.data[0] > 1) {
            return damaged("the switch of authentication", item, ret_error);
        }
        state->has_auth = item->value.data[0] == 1;
    }
    return 0;
}

/* Ignores the remaining time of a checkpoint, because a restore renews each lease. */
static int visit_lease(void *arg, const struct kv_bolt_item *item, struct kv_error *ret_error)
{
    struct kv_etcd_state *state = arg;
    struct kv_etcd_message lease;
    const struct kv_wire_field *fields = lease.fields;
    uint64_t ttl_ms;

    if (!kv_etcd_message_read(item->value, &lease) || item->key.size != sizeof(uint64_t) ||
        fields[LEASE_ID].value != kv_get_u64_be(item->key.data) || fields[LEASE_ID].value == 0 ||
        fields[LEASE_TTL_S].value > KV_ETCD_LEASE_TTL_S_MAX) {
        return damaged("a lease", item, ret_error);
    }
    if (++state->n_leases > KV_LEASES_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "it has more than the %u leases that kvd can hold",
                            KV_LEASES_MAX);
    }
    ttl_ms = kv_max_u64(fields[LEASE_TTL_S].value * 1000, KV_LEASE_TTL_MIN_MS);
    (void)kv_leases_add(
        &state->machine->leases, (int64_t)fields[LEASE_ID].value, ttl_ms, (int64_t)ttl_ms, false);
    return 0;
}

/* ---------------------------------------------------------------- the whole file */

/* Raises the limits that etcd's data exceeds, or its clients could not write that data again. */
static int raise_limits(struct kv_etcd_state *state, struct kv_error *ret_error)
{
    const struct kv_machine_settings *settings = kv_machine_settings_of(state->machine);
    const uint64_t largest_bytes = kv_etcd_keys_totals(state->keys)->largest_value_bytes;
    int status = 0;

    if (largest_bytes > kv_settings_etcd_value_limit(settings) &&
        largest_bytes <= KV_VALUE_BYTES_MAX) {
        kv_etcd_state_warn(state,
                           "a value has %" PRIu64 " bytes, so etcd's clients may write up to 8 MiB",
                           largest_bytes);
        status = set(state, "etcd-value-limit", 0, ret_error);
    }
    if (status == 0 && state->n_leases > settings->leases / 2) {
        kv_etcd_state_warn(state,
                           "there are %" PRIu64 " leases, so lease-limit is raised to %u",
                           state->n_leases,
                           KV_LEASES_MAX);
        status = set(state, "lease-limit", KV_LEASES_MAX, ret_error);
    }
    return status;
}

static int add_keys(struct kv_etcd_state *state, struct kv_error *ret_error)
{
    const struct kv_etcd_key_totals *totals;
    const int status =
        kv_etcd_keys_open(&state->bolt, &state->machine->leases, &state->keys, ret_error);

    if (status != 0) {
        return status;
    }
    totals = kv_etcd_keys_totals(state->keys);
    state->revision = totals->revision > state->revision ? totals->revision : state->revision;
    kv_machine_raise_revision(state->machine, state->revision);
    if (totals->orphans.count > 0) {
        kv_etcd_state_warn(state,
                           "keys whose lease is missing never expire, as in etcd: %" PRIu64
                           ", such as %s",
                           totals->orphans.count,
                           totals->orphans.first);
    }
    return raise_limits(state, ret_error);
}

int kv_etcd_state_init(struct kv_etcd_state *state,
                       int fd,
                       FILE *warnings,
                       struct kv_error *ret_error)
{
    static const struct {
        const char *name;
        kv_bolt_visit_fn visit;
    } buckets[] = {
        {"meta", visit_meta},
        {"cluster", visit_cluster},
        {"alarm", visit_alarm},
        {"auth", visit_auth},
        {"lease", visit_lease},
    };
    int status;

    *state = (struct kv_etcd_state){.revision = KV_REVISION_FIRST, .warnings = warnings};
    status = kv_bolt_open(fd, &state->bolt, ret_error);
    status = status ? status : begin_machine(state, ret_error);
    for (size_t i = 0; i < sizeof buckets / sizeof buckets[0] && status == 0; i++) {
        status = kv_bolt_walk(&state->bolt, buckets[i].name, buckets[i].visit, state, ret_error);
    }
    status = status ? status : add_keys(state, ret_error);
    status = status ? status : kv_etcd_state_add_users(state, ret_error);
    if (status == 0) {
        kv_machine_end(state->machine);
    }
    return status;
}

void kv_etcd_state_deinit(struct kv_etcd_state *state)
{
    kv_machine_view_close(state->machine, state->view.view);
    kv_etcd_keys_close(state->keys);
    kv_machine_close(state->machine);
}

int kv_etcd_state_check_sizes(const struct kv_etcd_state *state, struct kv_error *ret_error)
{
    const struct kv_etcd_key_group *group = &kv_etcd_keys_totals(state->keys)->too_large;

    if (group->count == 0) {
        return 0;
    }
    return kv_error_set(ret_error,
                        KV_TOO_LARGE,
                        "kvd holds no key above %u bytes and no value above 8 MiB. Delete these "
                        "keys in etcd, and save another snapshot: %" PRIu64 ", such as %s",
                        KV_LONG_KEY_BYTES_MAX,
                        group->count,
                        group->first);
}

static const struct kv_record *next_key(void *arg)
{
    struct kv_etcd_state *state = arg;
    const struct kv_record *record;

    return kv_etcd_keys_next(state->keys, &record, &state->error) == 0 ? record : nullptr;
}

int kv_etcd_state_next(void *arg, struct kv_buf *raw, struct kv_error *ret_error)
{
    struct kv_etcd_state *state = arg;
    int status;

    if (!state->view.view) {
        if (kv_machine_view_open_live(state->machine, &state->view.view) != 0) {
            return kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
        }
        kv_machine_view_give_keys(state->view.view, next_key, state);
    }
    status = kv_state_view_next(&state->view, raw, ret_error);
    if (state->error.status != 0) {
        return kv_error_set(
            ret_error, state->error.status, "the file of etcd: %s", state->error.message);
    }
    return status;
}
