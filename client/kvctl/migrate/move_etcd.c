/* Import from a running etcd. A pass reads the keys in pages at one revision, and with --follow a
 * watch continues from there. No event tells of the renewal of a lease, so each lease is looked at
 * again when half of its time in the cluster has passed. */
#include "client/kvctl/config/config.h"
#include "client/kvctl/config/protect.h"
#include "client/kvctl/migrate/move.h"
#include "client/kvctl/migrate/move_grpc.h"
#include "client/kvctl/migrate/move_kvd.h"
#include "common/list.h"
#include "common/names.h"
#include "proto/bytes.h"
#include "proto/etcd.pb-c.h"
#include "proto/eviction.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum { TEND_MS = 250 }; /* between two looks at the leases; the shortest one of etcd has 1 s */

struct lease {
    struct kv_name name; /* its scope is the id; it has no text */
    struct kv_dlink link;
    int64_t due_ms;  /* of the next look at it */
    bool is_granted; /* the cluster did not have it */
};

struct etcd {
    struct kvctl_move *move;
    /* A response stays until the next one of its connection, so each use has its own. */
    struct kvctl_grpc *pages, *others, *watch;
    char *token;              /* NULL: no login */
    int64_t revision;         /* of the pass */
    struct kv_buf start, end; /* of the keys */
    struct kv_names lease_ids;
    struct kv_dlist leases; /* in the order in which they were first named */
    bool is_written;        /* a page has shown a later revision than that of the pass */
    bool has_listed_users;
    struct kvctl_exposure exposure; /* of the first whole pass */
    bool has_told_exposure;
    struct kvctl_kvd_source kvd;
    int64_t tend_ms;
    int64_t renewals[KV_LEASE_KEEP_ALIVE_MAX];
    size_t n_renewals;
};

static void check_memory(struct etcd *etcd, bool has_memory)
{
    if (!has_memory && etcd->move->error.status == 0) {
        kv_error_set(&etcd->move->error, KV_NO_MEMORY, "out of memory");
    }
}

static ProtobufCBinaryData proto_of(const struct kv_buf *buf)
{
    return (ProtobufCBinaryData){buf->size, buf->data};
}

/* ---------------------------------------------------------------- calls */

static int call_once(struct kvctl_grpc *grpc,
                     const struct kvctl_grpc_call *call,
                     const void **ret_response,
                     struct kv_error *ret_error)
{
    const int status = kvctl_grpc_begin(grpc, call, ret_error);

    return status ? status : kvctl_grpc_next(grpc, ret_response, ret_error);
}

static int log_in(struct etcd *etcd, struct kvctl_grpc *grpc, struct kv_error *ret_error)
{
    struct kvctl_origin *origin = &etcd->move->origin;
    Etcd__AuthenticateRequest request = ETCD__AUTHENTICATE_REQUEST__INIT;
    const struct kvctl_grpc_call call = {.path = "/etcdserverpb.Auth/Authenticate",
                                         .request = &request.base,
                                         .response = &etcd__authenticate_response__descriptor};
    const void *response;
    int status;

    request.name = (char *)(uintptr_t)origin->user;
    request.password = origin->password.text;
    status = call_once(grpc, &call, &response, ret_error);
    if (status == 0) {
        free(etcd->token);
        etcd->token = strdup(((const Etcd__AuthenticateResponse *)response)->token);
        check_memory(etcd, etcd->token != NULL);
    }
    return status;
}

/* Logs in again if the token has expired. */
static int call_etcd(struct etcd *etcd,
                     struct kvctl_grpc *grpc,
                     struct kvctl_grpc_call call,
                     const void **ret_response,
                     struct kv_error *ret_error)
{
    int status;

    call.token = etcd->token;
    status = call_once(grpc, &call, ret_response, ret_error);
    if (status == KV_UNAUTHENTICATED && etcd->token &&
        (status = log_in(etcd, grpc, ret_error)) == 0) {
        call.token = etcd->token;
        status = call_once(grpc, &call, ret_response, ret_error);
    }
    return status;
}

/* kvd's answers are those of etcd, but for this one. To validate an empty version changes nothing.
 */
static void detect_kvd(struct etcd *etcd)
{
    Etcd__DowngradeRequest request = ETCD__DOWNGRADE_REQUEST__INIT;
    const struct kvctl_grpc_call call = {.path = "/etcdserverpb.Maintenance/Downgrade",
                                         .request = &request.base,
                                         .response = &etcd__downgrade_response__descriptor};
    const void *response;
    struct kv_error error;
    int status;

    request.action = ETCD__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__VALIDATE;
    status = call_etcd(etcd, etcd->others, call, &response, &error);
    if (status == KV_CLOSED) {
        (void)kvctl_move_check(etcd->move, status, &error);
    } else if (status != 0 && strstr(error.message, "this cluster runs kvd")) {
        kvctl_kvd_source_init(&etcd->kvd, etcd->move);
    }
}

/* ---------------------------------------------------------------- users */

/* False also if the import's user may not ask. */
static bool cluster_has(struct kvctl_move *move, bool is_role, char *name)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__UserList users = KV__USER_LIST__INIT;
    Kv__RoleList roles = KV__ROLE_LIST__INIT;
    Kv__Reply *reply = NULL;
    struct kv_error error;
    int status;

    users.name = roles.name = name;
    if (is_role) {
        request.command_case = KV__REQUEST__COMMAND_ROLE_LIST;
        request.role_list = &roles;
    } else {
        request.command_case = KV__REQUEST__COMMAND_USER_LIST;
        request.user_list = &users;
    }
    status = kvctl_move_ask(move, &request, &reply, &error);
    kv_reply_free(reply);
    return status == 0 || (is_role && strcmp(name, "root") == 0);
}

static void name_missing(struct kvctl_move *move, bool is_role, char *const *names, size_t n)
{
    const char *kind = is_role ? "role" : "user";
    FILE *err = move->kvctl->err;
    size_t n_named = 0;

    for (size_t i = 0; i < n && kvctl_move_goes_on(move); i++) {
        if (cluster_has(move, is_role, names[i])) {
            continue;
        }
        if (n_named++ == 0) {
            kvctl_progress_end(&move->progress);
            fprintf(
                err, "kvctl import: %ss are not imported; create with kvctl %s add:", kind, kind);
        }
        fputs(" \"", err);
        kvctl_print_escaped(err, kv_bytes_str(names[i]));
        fputc('"', err);
    }
    if (n_named > 0) {
        fputc('\n', err);
    }
}

/* etcd does not tell passwords, so its users cannot be copied. */
static void warn_of_users(struct etcd *etcd)
{
    struct kvctl_move *move = etcd->move;
    const Etcd__AuthUserListRequest of_users = ETCD__AUTH_USER_LIST_REQUEST__INIT;
    const Etcd__AuthRoleListRequest of_roles = ETCD__AUTH_ROLE_LIST_REQUEST__INIT;
    struct kvctl_grpc_call call = {.path = "/etcdserverpb.Auth/UserList",
                                   .request = &of_users.base,
                                   .response = &etcd__auth_user_list_response__descriptor};
    const void *response = NULL;
    struct kv_error error;
    const int status = call_etcd(etcd, etcd->others, call, &response, &error);
    const Etcd__AuthUserListResponse *users = response;
    const bool has_users = users ? users->n_users > 0 : etcd->token != NULL;

    if (users) {
        name_missing(move, false, users->users, users->n_users);
    } else {
        kvctl_move_warn(move,
                        "users and roles are not imported, and cannot be listed (%s): see etcdctl "
                        "user list, as root",
                        error.message);
    }
    call.path = "/etcdserverpb.Auth/RoleList";
    call.request = &of_roles.base;
    call.response = &etcd__auth_role_list_response__descriptor;
    if (status == 0 && call_etcd(etcd, etcd->others, call, &response, &error) == 0) {
        const Etcd__AuthRoleListResponse *roles = response;

        name_missing(move, true, roles->roles, roles->n_roles);
    }
    if (has_users && move->is_open) {
        kvctl_move_warn(
            move,
            "the source has users, but this cluster needs no login: see docs/operations/users.md");
    }
    etcd->has_listed_users = true;
}

/* ---------------------------------------------------------------- leases */

/* Returns the remaining time of a lease in the cluster; -1: it is not there. */
static int64_t ask_cluster(struct kvctl_move *move, int64_t id)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__LeaseInfo command = KV__LEASE_INFO__INIT;
    Kv__Reply *reply = NULL;
    struct kv_error error;
    int64_t remaining_ms = -1;
    int status;

    command.lease_id = id;
    request.command_case = KV__REQUEST__COMMAND_LEASE_INFO;
    request.lease_info = &command;
    status = kvctl_move_ask(move, &request, &reply, &error);
    if (status == 0) {
        remaining_ms = (int64_t)reply->lease_info->remaining_ms;
    } else if (status != KV_NOT_FOUND) {
        move->error = error;
    }
    kv_reply_free(reply);
    return remaining_ms;
}

/* Returns NULL if the lease has expired, or after a failure. */
static const Etcd__LeaseTimeToLiveResponse *ask_source(struct etcd *etcd, int64_t id)
{
    Etcd__LeaseTimeToLiveRequest request = ETCD__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    const struct kvctl_grpc_call call = {.path = "/etcdserverpb.Lease/LeaseTimeToLive",
                                         .request = &request.base,
                                         .response =
                                             &etcd__lease_time_to_live_response__descriptor};
    const Etcd__LeaseTimeToLiveResponse *lease;
    const void *response = NULL;
    struct kv_error error;

    request.id = id;
    (void)kvctl_move_check(
        etcd->move, call_etcd(etcd, etcd->others, call, &response, &error), &error);
    lease = response;
    return lease && lease->ttl >= 0 && lease->grantedttl > 0 &&
                   lease->grantedttl <= KV_ETCD_LEASE_TTL_S_MAX
               ? lease
               : NULL;
}

static void grant(struct kvctl_move *move, int64_t id, int64_t ttl_ms, int64_t remaining_ms)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__LeaseGrant command = KV__LEASE_GRANT__INIT;
    Kv__Reply *reply = NULL;
    struct kv_error error;

    command.lease_id = id;
    command.ttl_ms = (uint64_t)ttl_ms;
    command.remaining_ms = (uint64_t)remaining_ms;
    request.command_case = KV__REQUEST__COMMAND_LEASE_GRANT;
    request.lease_grant = &command;
    if (kvctl_move_ask(move, &request, &reply, &error) != 0) {
        kv_error_set(
            &move->error, error.status, "lease %" PRIx64 ": %s", (uint64_t)id, error.message);
    }
    kv_reply_free(reply);
}

/* The renewals are sent together: older servers take up to half a second for each. */
static void send_renewals(struct etcd *etcd)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__LeaseKeepAlive command = KV__LEASE_KEEP_ALIVE__INIT;
    Kv__Reply *reply = NULL;
    struct kv_error error;
    int status;

    command.lease_ids = etcd->renewals;
    command.n_lease_ids = etcd->n_renewals;
    request.command_case = KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE;
    request.lease_keep_alive = &command;
    if (etcd->n_renewals == 0 || !kvctl_move_goes_on(etcd->move)) {
        etcd->n_renewals = 0;
        return;
    }
    status = kvctl_move_ask(etcd->move, &request, &reply, &error);
    for (size_t i = 0; status == 0 && i < reply->lease_keep_alive->n_leases; i++) {
        etcd->move->needs_pass |= reply->lease_keep_alive->leases[i]->ttl_ms == 0;
    }
    if (status == KV_NOT_FOUND) {
        etcd->move->needs_pass = true;
    } else if (status != 0) {
        etcd->move->error = error;
    }
    kv_reply_free(reply);
    etcd->n_renewals = 0;
}

/* Makes the lease last in the cluster at least as long as in the source. Returns when to look at it
 * again; 0: it has expired in the source. */
static int64_t copy_lease(struct etcd *etcd, struct lease *copy)
{
    const int64_t id = (int64_t)copy->name.scope;
    struct kvctl_move *move = etcd->move;
    int64_t here_ms = ask_cluster(move, id);
    const Etcd__LeaseTimeToLiveResponse *lease =
        kvctl_move_goes_on(move) ? ask_source(etcd, id) : NULL;
    int64_t there_ms;

    if (!lease) {
        return 0;
    }
    there_ms = (lease->ttl < lease->grantedttl ? lease->ttl : lease->grantedttl) * 1000;
    if (here_ms < 0) {
        /* etcd tells whole seconds, rounded down. */
        here_ms = there_ms + 1000;
        grant(move, id, lease->grantedttl * 1000, here_ms);
        /* Its keys have expired with it. */
        move->needs_pass |= kv_dlink_is_linked(&copy->link);
        copy->is_granted = true;
    } else if (here_ms < there_ms) {
        here_ms = there_ms;
        etcd->renewals[etcd->n_renewals++] = id;
    }
    if (etcd->n_renewals == KV_LEASE_KEEP_ALIVE_MAX) {
        send_renewals(etcd);
    }
    return kvctl_now_ms() + here_ms / 2;
}

static struct lease *find_lease(const struct etcd *etcd, int64_t id)
{
    struct kv_name *name = kv_names_find(&etcd->lease_ids, (uint64_t)id, kv_slice_of(NULL, 0));

    return name ? KV_CONTAINER_OF(name, struct lease, name) : NULL;
}

static void forget_lease(struct etcd *etcd, struct lease *lease)
{
    kv_names_remove(&etcd->lease_ids, &lease->name);
    kv_dlist_remove(&etcd->leases, &lease->link);
    free(lease);
}

/* Copies a lease when it is first named. False: it has expired in the source. */
static bool need_lease(struct etcd *etcd, int64_t id)
{
    struct lease copy = {.name.scope = (uint64_t)id};
    struct lease *lease;

    if (find_lease(etcd, id)) {
        return true;
    }
    copy.due_ms = copy_lease(etcd, &copy);
    if (copy.due_ms == 0) {
        return false;
    }
    lease = malloc(sizeof *lease);
    if (lease) {
        *lease = copy;
    }
    if (lease && kv_names_add(&etcd->lease_ids, &lease->name) == 0) {
        kv_dlist_append(&etcd->leases, &lease->link);
    } else {
        free(lease);
        check_memory(etcd, false);
    }
    return true;
}

static void tend_leases(struct etcd *etcd)
{
    const int64_t now_ms = kvctl_now_ms();

    if (now_ms < etcd->tend_ms) {
        return;
    }
    KV_DLIST_FOR_EACH_SAFE (lease, &etcd->leases, struct lease, link) {
        if (lease->due_ms <= now_ms && kvctl_move_goes_on(etcd->move)) {
            lease->due_ms = copy_lease(etcd, lease);
        }
        if (lease->due_ms == 0) {
            forget_lease(etcd, lease);
        }
    }
    send_renewals(etcd);
    etcd->tend_ms = kvctl_now_ms() + TEND_MS;
}

/* A client may hold a lease that has no key yet. */
static void copy_all_leases(struct etcd *etcd)
{
    const Etcd__LeaseLeasesRequest request = ETCD__LEASE_LEASES_REQUEST__INIT;
    const struct kvctl_grpc_call call = {.path = "/etcdserverpb.Lease/LeaseLeases",
                                         .request = &request.base,
                                         .response = &etcd__lease_leases_response__descriptor};
    const Etcd__LeaseLeasesResponse *list;
    const void *response = NULL;
    struct kv_error error;

    (void)kvctl_move_check(
        etcd->move, call_etcd(etcd, etcd->pages, call, &response, &error), &error);
    list = response;
    for (size_t i = 0; list && i < list->n_leases && kvctl_move_goes_on(etcd->move); i++) {
        if (list->leases[i]->id != 0) {
            (void)need_lease(etcd, list->leases[i]->id);
        }
        tend_leases(etcd);
    }
}

/* ---------------------------------------------------------------- keys */

/* A lease that had to be granted may have expired with its keys after the pass has listed them. */
static bool begin_key(struct etcd *etcd, const Etcd__KeyValue *kv)
{
    const struct kv_slice key = kv_slice_of_proto(kv->key);
    const struct lease *lease = find_lease(etcd, kv->lease);
    struct kvctl_journal_entry *entry;

    if (lease && lease->is_granted && (entry = kvctl_journal_find(etcd->move->journal, key))) {
        entry->is_intact = false;
    }
    return kvctl_move_begin_key(
        etcd->move,
        key,
        XXH3_64bits_withSeed(kv->value.data, kv->value.len, (uint64_t)kv->lease),
        0);
}

static void copy_key(struct etcd *etcd, const Etcd__KeyValue *kv)
{
    struct kvctl_move *move = etcd->move;

    if (kvctl_kvd_source_refuse(&etcd->kvd, kv_slice_of_proto(kv->key))) {
        return;
    }
    if (!etcd->has_told_exposure) {
        kvctl_exposure_add(&etcd->exposure, kv_slice_of_proto(kv->key));
    }
    if (kv->lease != 0 && !need_lease(etcd, kv->lease)) {
        if (kvctl_move_goes_on(move)) {
            move->counts.keys++;
            move->counts.expired++;
            kvctl_move_delete(move, kv_slice_of_proto(kv->key));
        }
    } else if (!begin_key(etcd, kv)) {
        return;
    } else if (kv->value.len > KV_VALUE_BYTES_MAX) {
        kvctl_move_refuse_key(move, "a value has at most 8 MiB");
    } else {
        kvctl_move_put(move, kv_slice_of_proto(kv->value), kv->lease);
    }
}

/* Keys of earlier passes are then written again. Their revisions could equal those of other values
 * in the source, and a client's stale compare would succeed. */
static void raise_revision(struct etcd *etcd)
{
    struct kvctl_move *move = etcd->move;
    struct kv_error error;
    const int status = kvctl_raise_revision(move->kvctl, etcd->revision, &error);

    if (status < 0) {
        move->error = error;
    } else if (status == 1) {
        kvctl_journal_begin_pass(move->journal);
    }
}

/* Copies the keys from *from on, and advances it. False: there are no more. */
static bool copy_page(struct etcd *etcd, struct kv_buf *from)
{
    struct kvctl_move *move = etcd->move;
    Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;
    const struct kvctl_grpc_call call = {.path = "/etcdserverpb.KV/Range",
                                         .request = &request.base,
                                         .response = &etcd__range_response__descriptor};
    const Etcd__RangeResponse *page;
    const void *response = NULL;
    uint64_t size_bytes = 0;
    struct kv_error error;
    int status;

    request.key = proto_of(from);
    request.range_end = proto_of(&etcd->end);
    request.limit = (int64_t)move->page_keys;
    request.revision = etcd->revision;
    status = call_etcd(etcd, etcd->pages, call, &response, &error);
    move->needs_pass |= status == KV_COMPACTED;
    if (status == KV_COMPACTED || !kvctl_move_check(move, status, &error) || !response) {
        return false;
    }
    page = response;
    if (etcd->revision == 0 && page->header) {
        etcd->revision = page->header->revision;
        move->progress.total = (uint64_t)page->count;
        raise_revision(etcd);
    }
    for (size_t i = 0; i < page->n_kvs; i++) {
        kvctl_kvd_source_add(&etcd->kvd, kv_slice_of_proto(page->kvs[i]->key));
    }
    kvctl_kvd_source_look_up(&etcd->kvd);
    etcd->is_written = page->header && page->header->revision > etcd->revision;
    for (size_t i = 0; i < page->n_kvs && kvctl_move_goes_on(move); i++) {
        size_bytes += page->kvs[i]->key.len + page->kvs[i]->value.len;
        copy_key(etcd, page->kvs[i]);
        tend_leases(etcd);
    }
    kvctl_move_adapt_page(move, page->n_kvs, size_bytes);
    if (!page->more || page->n_kvs == 0) {
        return false;
    }
    request.key = page->kvs[page->n_kvs - 1]->key;
    kv_buf_clear(from);
    check_memory(etcd,
                 kv_buf_append(from, request.key.data, request.key.len) == 0 &&
                     kv_buf_append(from, "", 1) == 0);
    return true;
}

static void tell_exposure(struct etcd *etcd)
{
    if (kvctl_move_goes_on(etcd->move) && !etcd->move->needs_pass && !etcd->has_told_exposure) {
        kvctl_progress_end(&etcd->move->progress);
        kvctl_exposure_warn_of_eviction(&etcd->exposure);
        if (etcd->move->machine_version >= KV_PROTECT_VERSION) {
            kvctl_exposure_warn_of_flush(&etcd->exposure);
        }
        etcd->has_told_exposure = true;
    }
    kvctl_exposure_deinit(&etcd->exposure);
}

static void copy(void *arg)
{
    struct etcd *etcd = arg;
    struct kv_buf from;

    detect_kvd(etcd);
    etcd->revision = 0;
    kv_buf_init(&from, KV_REQUEST_BYTES_MAX);
    check_memory(etcd, kv_buf_append(&from, etcd->start.data, etcd->start.size) == 0);
    while (kvctl_move_goes_on(etcd->move) && copy_page(etcd, &from)) {
    }
    kv_buf_deinit(&from);
    kvctl_move_flush(etcd->move);
    if (kvctl_move_goes_on(etcd->move) && etcd->move->range.start.size == 0) {
        copy_all_leases(etcd);
    }
    send_renewals(etcd);
    if (kvctl_move_goes_on(etcd->move) && !etcd->has_listed_users) {
        warn_of_users(etcd);
    }
    tell_exposure(etcd);
    if (etcd->is_written) {
        kvctl_move_warn_of_writers(etcd->move);
    }
}

/* ---------------------------------------------------------------- the watch */

static int begin_watch(struct etcd *etcd, struct kv_error *ret_error)
{
    Etcd__WatchRequest request = ETCD__WATCH_REQUEST__INIT;
    Etcd__WatchCreateRequest create = ETCD__WATCH_CREATE_REQUEST__INIT;
    struct kvctl_grpc_call call = {.path = "/etcdserverpb.Watch/Watch",
                                   .request = &request.base,
                                   .response = &etcd__watch_response__descriptor,
                                   .is_stream = true};
    int status = kvctl_grpc_open(&etcd->move->origin, &etcd->watch, ret_error);

    create.key = proto_of(&etcd->start);
    create.range_end = proto_of(&etcd->end);
    create.start_revision = etcd->revision + 1;
    create.fragment = true;
    request.request_union_case = ETCD__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    if (status == 0 && etcd->token) {
        status = log_in(etcd, etcd->watch, ret_error);
    }
    call.token = etcd->token;
    return status ? status : kvctl_grpc_begin(etcd->watch, &call, ret_error);
}

static void take_events(struct etcd *etcd, const Etcd__WatchResponse *response)
{
    struct kvctl_move *move = etcd->move;

    for (size_t i = 0; i < response->n_events; i++) {
        if (response->events[i]->kv) {
            kvctl_kvd_source_add(&etcd->kvd, kv_slice_of_proto(response->events[i]->kv->key));
        }
    }
    kvctl_kvd_source_look_up(&etcd->kvd);
    for (size_t i = 0; i < response->n_events && kvctl_move_goes_on(move); i++) {
        const Etcd__Event *event = response->events[i];

        if (event->kv && event->type == ETCD__EVENT__EVENT_TYPE__DELETE) {
            kvctl_move_delete(move, kv_slice_of_proto(event->kv->key));
        } else if (event->kv) {
            copy_key(etcd, event->kv);
        }
    }
    if (response->compact_revision != 0) {
        move->needs_pass = true;
    } else if (response->canceled && kvctl_move_goes_on(move)) {
        kv_error_set(&move->error,
                     KV_PERMISSION,
                     "%s: the watch is cancelled: %s",
                     move->origin.address,
                     response->cancel_reason);
    }
}

static void follow(void *arg)
{
    struct etcd *etcd = arg;
    const int64_t end_ms = kvctl_now_ms() + KV_MOVE_FOLLOW_MS;
    struct kv_error error;
    int status = etcd->watch ? 0 : begin_watch(etcd, &error);

    while (status == 0 && kvctl_move_goes_on(etcd->move) && !etcd->move->needs_pass &&
           kvctl_now_ms() < end_ms &&
           (status = kvctl_grpc_poll(etcd->watch, KV_MOVE_FOLLOW_MS, &error)) == 1) {
        const void *response;

        status = kvctl_grpc_next(etcd->watch, &response, &error);
        if (status == 0) {
            take_events(etcd, response);
        }
    }
    (void)kvctl_move_check(etcd->move, status, &error);
    tend_leases(etcd);
}

/* ---------------------------------------------------------------- life */

static void connect_etcd(void *arg)
{
    struct etcd *etcd = arg;
    const struct kvctl_origin *origin = &etcd->move->origin;
    struct kv_error error;
    int status = kvctl_grpc_open(origin, &etcd->pages, &error);

    status = status ? status : kvctl_grpc_open(origin, &etcd->others, &error);
    if (status == 0 && origin->user) {
        status = log_in(etcd, etcd->others, &error);
    }
    (void)kvctl_move_check(etcd->move, status, &error);
}

static void disconnect_etcd(void *arg)
{
    struct etcd *etcd = arg;

    kvctl_kvd_source_deinit(&etcd->kvd);
    kvctl_grpc_close(etcd->pages);
    kvctl_grpc_close(etcd->others);
    kvctl_grpc_close(etcd->watch);
    etcd->pages = etcd->others = etcd->watch = NULL;
    KV_DLIST_FOR_EACH_SAFE (lease, &etcd->leases, struct lease, link) {
        forget_lease(etcd, lease);
    }
}

/* To etcd a zero byte is the first key, and as an end it is none. */
static bool make_range(struct etcd *etcd, struct kv_bytes prefix)
{
    const uint8_t *bytes = prefix.data;
    size_t size = prefix.size;

    while (size > 0 && bytes[size - 1] == 0xff) {
        size--;
    }
    if (kv_buf_append(
            &etcd->start, prefix.size ? prefix.data : "", prefix.size ? prefix.size : 1) != 0 ||
        kv_buf_append(&etcd->end, size ? prefix.data : "", size ? size : 1) != 0) {
        return false;
    }
    if (size > 0) {
        etcd->end.data[size - 1]++;
    }
    return true;
}

void kvctl_move_from_etcd(struct kvctl_move *move)
{
    struct etcd etcd = {.move = move, .exposure.kvctl = move->kvctl};
    const struct kvctl_move_source source = {
        connect_etcd, copy, follow, NULL, disconnect_etcd, &etcd};

    /* For each page etcd counts all keys that follow it, so a pass is quadratic in its pages. */
    move->page_keys_max = 16 * (size_t)KV_MOVE_PAGE_KEYS;
    kv_buf_init(&etcd.start, KV_REQUEST_BYTES_MAX);
    kv_buf_init(&etcd.end, KV_REQUEST_BYTES_MAX);
    check_memory(&etcd, make_range(&etcd, move->range.start));
    kvctl_move_mirror(move, &source);
    kv_buf_deinit(&etcd.start);
    kv_buf_deinit(&etcd.end);
    free(etcd.token);
}
