/* The service Cluster. A learner is a standby. A change reads the members, checks them as etcd
 * does, submits its command, and answers with the members after it. */
#include "server/api/etcd/services/service.h"

#include "common/crc32c.h"
#include "common/format.h"
#include "common/limits.h"
#include "common/text/spelling.h"
#include "proto/reserved_member.h"

#include <inttypes.h>
#include <string.h>

enum step { STEP_BARRIER, STEP_CHECK, STEP_CHANGE, STEP_ANSWER };
enum kind { KIND_LIST, KIND_ADD, KIND_REMOVE, KIND_UPDATE, KIND_PROMOTE };
enum { URL_BYTES = sizeof "https://" + KV_PEER_ADDRESS_BYTES };

struct change {
    enum kind kind;
    bool is_learner;
    uint64_t id;
    char address[KV_ADDRESS_BYTES]; /* of an addition or update */
};

static struct change *change_of(struct kv_net_call *call)
{
    return KV_CALL_STATE(call, struct change);
}

static bool is_standby(const Kv__Member *member)
{
    return strcmp(member->role, "voter") != 0;
}

static void list_members(struct kv_net_call *call, enum step step)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__MemberList list = KV__MEMBER_LIST__INIT;

    command.command_case = KV__REQUEST__COMMAND_MEMBER_LIST;
    command.member_list = &list;
    kv_call_submit(call, step, &command);
}

/* --- members as etcd shows them --- */

struct shown {
    Etcd__Member member;
    char name[KV_NAME_BYTES_MAX + 1];
    char peer_url[URL_BYTES];
    char client_url[URL_BYTES];
    char *peer_urls[1];
    char *client_urls[1];
};

static void write_name(const char *names, const Kv__Member *member, struct shown *shown)
{
    const size_t size = strlen(member->peer_address);
    struct kv_slice item;

    while (kv_next_item(&names, &item)) {
        if (item.size > size + 1 && item.data[item.size - size - 1] == '=' &&
            memcmp(item.data + item.size - size, member->peer_address, size) == 0) {
            kv_format(shown->name,
                      sizeof shown->name,
                      "%.*s",
                      (int)(item.size - size - 1),
                      (const char *)item.data);
            return;
        }
    }
    kv_format(shown->name, sizeof shown->name, "node-%" PRIu64, member->node_id);
}

static void show(const struct kv_net_call *call, const Kv__Member *member, struct shown *shown)
{
    const struct kv_etcd_context *context = kv_etcd_context_of(call);
    const bool has_client_address = member->client_address[0] != '\0';

    *shown = (struct shown){.member = ETCD__MEMBER__INIT};
    if (member->name[0]) {
        kv_format(shown->name, sizeof shown->name, "%s", member->name);
    } else if (has_client_address || member->reachable || !is_standby(member)) {
        /* An empty name would mean that the member has not started. */
        write_name(context->member_names, member, shown);
    }
    kv_format(shown->peer_url, URL_BYTES, "%s://%s", context->peer_scheme, member->peer_address);
    kv_format(shown->client_url,
              URL_BYTES,
              "http%s://%s",
              call->is_tls ? "s" : "",
              member->client_address);
    shown->peer_urls[0] = shown->peer_url;
    shown->client_urls[0] = shown->client_url;
    shown->member.id = member->node_id;
    shown->member.name = shown->name;
    shown->member.n_peerurls = 1;
    shown->member.peerurls = shown->peer_urls;
    shown->member.n_clienturls = has_client_address;
    shown->member.clienturls = shown->client_urls;
    shown->member.islearner = is_standby(member);
}

static const Kv__Member *find_member(const Kv__MemberListResult *list, uint64_t id)
{
    for (size_t i = 0; i < list->n_members; i++) {
        if (list->members[i]->node_id == id) {
            return list->members[i];
        }
    }
    return NULL;
}

/* Returns the number of members. The list of a follower may still lack the call's change. */
static size_t
show_all(struct kv_net_call *call, const Kv__MemberListResult *list, struct shown *all)
{
    struct change *change = change_of(call);
    size_t n = 0;

    for (size_t i = 0; i < list->n_members; i++) {
        Kv__Member member = *list->members[i];

        if (member.node_id == change->id && change->kind == KIND_UPDATE) {
            member.peer_address = change->address;
        } else if (member.node_id == change->id && change->kind == KIND_PROMOTE) {
            member.role = (char *)(uintptr_t) "voter";
        }
        if (member.node_id != change->id || change->kind != KIND_REMOVE) {
            show(call, &member, &all[n++]);
        }
    }
    if (change->kind == KIND_ADD && !find_member(list, change->id)) {
        Kv__Member member = KV__MEMBER__INIT;

        member.node_id = change->id;
        member.peer_address = change->address;
        show(call, &member, &all[n++]);
    }
    return n;
}

#define ANSWER(type, init)                    \
    do {                                      \
        type response = init;                 \
                                              \
        response.header = &header;            \
        response.n_members = n;               \
        response.members = members;           \
        kv_call_answer(call, &response.base); \
    } while (0)

static void answer(struct kv_net_call *call, const Kv__MemberListResult *list)
{
    struct shown *all = kv_call_alloc(call, list->n_members + 1, sizeof *all);
    Etcd__Member **members = kv_call_alloc(call, list->n_members + 1, sizeof(void *));
    Etcd__ResponseHeader header = kv_etcd_header(call, 0);
    Etcd__MemberAddResponse added = ETCD__MEMBER_ADD_RESPONSE__INIT;
    size_t n;

    if (!all || !members) {
        return;
    }
    n = show_all(call, list, all);
    for (size_t i = 0; i < n; i++) {
        members[i] = &all[i].member;
        added.member = members[i]->id == change_of(call)->id ? members[i] : added.member;
    }
    switch (change_of(call)->kind) {
    case KIND_LIST:
        ANSWER(Etcd__MemberListResponse, ETCD__MEMBER_LIST_RESPONSE__INIT);
        break;
    case KIND_ADD:
        ANSWER(Etcd__MemberAddResponse, added);
        break;
    case KIND_REMOVE:
        ANSWER(Etcd__MemberRemoveResponse, ETCD__MEMBER_REMOVE_RESPONSE__INIT);
        break;
    case KIND_UPDATE:
        ANSWER(Etcd__MemberUpdateResponse, ETCD__MEMBER_UPDATE_RESPONSE__INIT);
        break;
    case KIND_PROMOTE:
        ANSWER(Etcd__MemberPromoteResponse, ETCD__MEMBER_PROMOTE_RESPONSE__INIT);
        break;
    }
}

/* --- changes --- */

/* kvd accepts a change that is done already, and etcd does not. */
static enum kv_etcd_error check(const struct change *change, const Kv__MemberListResult *list)
{
    const Kv__Member *member = find_member(list, change->id);

    if (change->kind != KIND_ADD && !member) {
        return KV_ETCD_MEMBER_NOT_FOUND;
    }
    if (change->kind == KIND_PROMOTE && !is_standby(member)) {
        return KV_ETCD_MEMBER_NOT_LEARNER;
    }
    for (size_t i = 0; i < list->n_members && change->kind == KIND_ADD; i++) {
        if (strcmp(list->members[i]->peer_address, change->address) == 0) {
            return KV_ETCD_PEER_URL_EXISTS;
        }
    }
    return KV_ETCD_OK;
}

/* The newest id is part of it, because an earlier reserved member may have left this address. */
static uint64_t nonce_of(const struct change *change, const Kv__MemberListResult *list)
{
    uint64_t newest_id = 0;

    for (size_t i = 0; i < list->n_members; i++) {
        newest_id = list->members[i]->node_id > newest_id ? list->members[i]->node_id : newest_id;
    }
    return kv_reserved_nonce(
        kv_crc32c(change->address, strlen(change->address), (uint32_t)newest_id));
}

/* etcd asks for no confirmation while a majority is left, so `yes` is set. */
static void submit_change(struct kv_net_call *call, const Kv__MemberListResult *list)
{
    struct change *change = change_of(call);
    Kv__Request command = KV__REQUEST__INIT;
    Kv__MemberAdd add = KV__MEMBER_ADD__INIT;
    Kv__MemberRemove removal = KV__MEMBER_REMOVE__INIT;
    Kv__MemberUpdate update = KV__MEMBER_UPDATE__INIT;
    Kv__MemberPromote promote = KV__MEMBER_PROMOTE__INIT;

    removal.node_id = update.node_id = promote.node_id = change->id;
    add.peer_address = update.peer_address = change->address;
    removal.yes = promote.yes = true;
    if (change->kind == KIND_ADD) {
        add.nonce = nonce_of(change, list);
        add.stay = change->is_learner;
        command.command_case = KV__REQUEST__COMMAND_MEMBER_ADD;
        command.member_add = &add;
    } else if (change->kind == KIND_REMOVE) {
        command.command_case = KV__REQUEST__COMMAND_MEMBER_REMOVE;
        command.member_remove = &removal;
    } else if (change->kind == KIND_UPDATE) {
        command.command_case = KV__REQUEST__COMMAND_MEMBER_UPDATE;
        command.member_update = &update;
    } else {
        command.command_case = KV__REQUEST__COMMAND_MEMBER_PROMOTE;
        command.member_promote = &promote;
    }
    kv_call_submit(call, STEP_CHANGE, &command);
}

static bool change_failed(struct kv_net_call *call, const Kv__Reply *reply)
{
    const enum kind kind = change_of(call)->kind;

    if (reply->code == KV__CODE__NOT_FOUND) {
        kv_etcd_fail(call, KV_ETCD_MEMBER_NOT_FOUND);
    } else if (reply->code == KV__CODE__EXISTS) {
        kv_etcd_fail(call, KV_ETCD_PEER_URL_EXISTS);
    } else if (reply->code == KV__CODE__CONDITION_FAILED && kind == KIND_PROMOTE) {
        /* Programs repeat a promotion after this text. */
        kv_etcd_fail(call, KV_ETCD_LEARNER_NOT_READY);
    }
    return kv_etcd_failed(call, reply);
}

static void on_reply(struct kv_net_call *call, uint64_t step, const Kv__Reply *reply)
{
    struct change *change = change_of(call);
    enum kv_etcd_error error;

    if (step == STEP_CHANGE ? change_failed(call, reply) : kv_etcd_failed(call, reply)) {
        return;
    }
    switch ((enum step)step) {
    case STEP_BARRIER:
        list_members(call, change->kind == KIND_LIST ? STEP_ANSWER : STEP_CHECK);
        break;
    case STEP_CHECK:
        error = check(change, reply->member_list);
        if (error == KV_ETCD_OK) {
            submit_change(call, reply->member_list);
        } else {
            kv_etcd_fail(call, error);
        }
        break;
    case STEP_CHANGE:
        change->id = change->kind == KIND_ADD ? reply->member_add->node_id : change->id;
        if (change->kind == KIND_REMOVE && change->id == call->context->member_id) {
            /* This node is stopping, and lists no members any more. */
            answer(call, &(Kv__MemberListResult)KV__MEMBER_LIST_RESULT__INIT);
        } else {
            list_members(call, STEP_ANSWER);
        }
        break;
    case STEP_ANSWER:
        answer(call, reply->member_list);
        break;
    }
}

/* --- requests --- */

/* After any linearizable read, the node knows each change that was committed before. */
static void begin(struct kv_net_call *call, enum kind kind, uint64_t id)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__ConfigList read = KV__CONFIG_LIST__INIT;

    change_of(call)->kind = kind;
    change_of(call)->id = id;
    command.command_case = KV__REQUEST__COMMAND_CONFIG_LIST;
    command.config_list = &read;
    kv_call_submit(call, STEP_BARRIER, &command);
}

/* A member has one peer address: that of the first URL. False has ended the call. */
static bool take_address(struct kv_net_call *call, char *const *urls, size_t n)
{
    const char *url = n > 0 ? urls[0] : "";
    const size_t scheme_size = strncmp(url, "http://", 7) == 0    ? 7
                               : strncmp(url, "https://", 8) == 0 ? 8
                                                                  : 0;

    if (scheme_size == 0 || strchr(url + scheme_size, '/') ||
        kv_parse_address(kv_slice_str(url + scheme_size), 0, change_of(call)->address) != 0) {
        kv_etcd_fail(call, KV_ETCD_MEMBER_BAD_URLS);
        return false;
    }
    return true;
}

static void list_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    if (((const Etcd__MemberListRequest *)message)->linearizable) {
        begin(call, KIND_LIST, 0);
    } else {
        list_members(call, STEP_ANSWER);
    }
}

static void add_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__MemberAddRequest *request = (const Etcd__MemberAddRequest *)message;

    change_of(call)->is_learner = request->islearner;
    if (take_address(call, request->peerurls, request->n_peerurls)) {
        begin(call, KIND_ADD, 0);
    }
}

static void remove_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    begin(call, KIND_REMOVE, ((const Etcd__MemberRemoveRequest *)message)->id);
}

static void update_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__MemberUpdateRequest *request = (const Etcd__MemberUpdateRequest *)message;

    if (take_address(call, request->peerurls, request->n_peerurls)) {
        begin(call, KIND_UPDATE, request->id);
    }
}

static void promote_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    begin(call, KIND_PROMOTE, ((const Etcd__MemberPromoteRequest *)message)->id);
}

#define METHOD(Verb, verb)                                                                  \
    {                                                                                       \
        .name = "Member" #Verb, .path = "cluster/member/" #verb,                            \
        .request = &etcd__member_##verb##_request__descriptor,                              \
        .response = &etcd__member_##verb##_response__descriptor, .message = verb##_message, \
        .reply = on_reply                                                                   \
    }

static const struct kv_call_method methods[] = {
    METHOD(Add, add),
    METHOD(Remove, remove),
    METHOD(Update, update),
    METHOD(List, list),
    METHOD(Promote, promote),
};

const struct kv_etcd_service kv_etcd_service_cluster =
    KV_ETCD_SERVICE("etcdserverpb.Cluster", methods);
