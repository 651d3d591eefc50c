/* The service Maintenance. Each call is about the node that answers. */
#include "server/api/etcd/services/service.h"

#include "common/format.h"
#include "proto/backup_padding.h"
#include "proto/bytes.h"

#include <inttypes.h>
#include <string.h>

enum { TAG_STATUS, TAG_MEMBERS };
enum { ALARM_TEXT_BYTES = 64, STATUS_ERRORS_MAX = 2 };

static void ask_status(struct kv_net_call *call)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__Status status = KV__STATUS__INIT;

    command.command_case = KV__REQUEST__COMMAND_STATUS;
    command.status = &status;
    kv_call_submit(call, TAG_STATUS, &command);
}

static Etcd__AlarmType alarm_of(const Kv__StatusResult *status)
{
    return strcmp(status->state, "no-space") == 0  ? ETCD__ALARM_TYPE__NOSPACE
           : strcmp(status->state, "corrupt") == 0 ? ETCD__ALARM_TYPE__CORRUPT
                                                   : ETCD__ALARM_TYPE__NONE;
}

/* --- Status --- */

static void status_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__MemberList list = KV__MEMBER_LIST__INIT;

    (void)message;
    command.command_case = KV__REQUEST__COMMAND_MEMBER_LIST;
    command.member_list = &list;
    kv_call_submit(call, TAG_MEMBERS, &command);
}

static void answer_status(struct kv_net_call *call, const Kv__StatusResult *status, bool is_learner)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, status->revision);
    Etcd__StatusResponse response = ETCD__STATUS_RESPONSE__INIT;
    char *errors[STATUS_ERRORS_MAX];
    char alarm[ALARM_TEXT_BYTES];

    header.raft_term = status->term;
    response.header = &header;
    response.version = (char *)(uintptr_t)kv_etcd_context_of(call)->etcd_version;
    /* Monitors divide by the size, which in etcd is never 0. */
    response.dbsize = response.dbsizeinuse =
        status->used_bytes > 0 ? (int64_t)status->used_bytes : 1;
    response.dbsizequota = (int64_t)status->data_limit_bytes;
    response.leader = status->leader_id;
    response.raftindex = status->commit_index;
    response.raftterm = status->term;
    response.raftappliedindex = status->applied_index;
    response.islearner = is_learner;
    response.errors = errors;
    if (status->leader_id == 0) {
        errors[response.n_errors++] = (char *)(uintptr_t)kv_etcd_status(KV_ETCD_NO_LEADER).text;
    }
    if (alarm_of(status) != ETCD__ALARM_TYPE__NONE) {
        kv_format(alarm,
                  sizeof alarm,
                  "memberID:%" PRIu64 " alarm:%s ",
                  status->node_id,
                  alarm_of(status) == ETCD__ALARM_TYPE__NOSPACE ? "NOSPACE" : "CORRUPT");
        errors[response.n_errors++] = alarm;
    }
    kv_call_answer(call, &response.base);
}

static void status_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    bool *is_learner = KV_CALL_STATE(call, bool);

    if (kv_etcd_failed(call, reply)) {
        return;
    }
    if (tag == TAG_STATUS) {
        answer_status(call, reply->status, *is_learner);
        return;
    }
    for (size_t i = 0; i < reply->member_list->n_members; i++) {
        const Kv__Member *member = reply->member_list->members[i];

        if (member->node_id == call->context->member_id) {
            *is_learner = strcmp(member->role, "voter") != 0;
        }
    }
    ask_status(call);
}

/* --- Alarm: an alarm is the state of the node, and ends with its cause --- */

static void alarm_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    const Etcd__AlarmRequest *request = (const Etcd__AlarmRequest *)message;

    if (request->action == ETCD__ALARM_REQUEST__ALARM_ACTION__ACTIVATE) {
        kv_call_end(call, KV_GRPC_UNIMPLEMENTED, "kvd: a client cannot raise an alarm");
        return;
    }
    *KV_CALL_STATE(call, Etcd__AlarmRequest) = *request;
    ask_status(call);
}

static void alarm_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    const Etcd__AlarmRequest *request = KV_CALL_STATE(call, Etcd__AlarmRequest);
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__AlarmResponse response = ETCD__ALARM_RESPONSE__INIT;
    Etcd__AlarmMember alarm = ETCD__ALARM_MEMBER__INIT;
    Etcd__AlarmMember *alarms[] = {&alarm};

    (void)tag;
    if (kv_etcd_failed(call, reply)) {
        return;
    }
    alarm.memberid = reply->status->node_id;
    alarm.alarm = alarm_of(reply->status);
    response.header = &header;
    response.alarms = alarms;
    response.n_alarms = request->action == ETCD__ALARM_REQUEST__ALARM_ACTION__GET &&
                        alarm.alarm != ETCD__ALARM_TYPE__NONE &&
                        (request->alarm == ETCD__ALARM_TYPE__NONE || request->alarm == alarm.alarm);
    kv_call_answer(call, &response.base);
}

/* --- Defragment: there is no file to shrink. The command only checks the login --- */

static void defragment_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    (void)message;
    ask_status(call);
}

static void defragment_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    Etcd__DefragmentResponse response = ETCD__DEFRAGMENT_RESPONSE__INIT;

    (void)tag;
    if (!kv_etcd_failed(call, reply)) {
        kv_call_answer(call, &response.base);
    }
}

/* --- Hash, HashKV --- */

static void ask_digest(struct kv_net_call *call, int64_t revision)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__Digest digest = KV__DIGEST__INIT;
    Kv__KeyRange all = KV__KEY_RANGE__INIT;

    all.special = KV__KEY_RANGE__SPECIAL__ALL;
    digest.range = &all;
    digest.at_revision = revision > 0 ? revision : 0;
    command.serializable = true;
    command.command_case = KV__REQUEST__COMMAND_DIGEST;
    command.digest = &digest;
    kv_call_submit(call, 0, &command);
}

static uint32_t fold(uint64_t hash)
{
    return (uint32_t)(hash ^ hash >> 32);
}

static void hash_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    (void)message;
    ask_digest(call, 0);
}

static void hash_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__HashResponse response = ETCD__HASH_RESPONSE__INIT;

    (void)tag;
    if (!kv_etcd_failed(call, reply)) {
        response.header = &header;
        response.hash = fold(reply->digest->hash);
        kv_call_answer(call, &response.base);
    }
}

static void hash_kv_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    ask_digest(call, ((const Etcd__HashKVRequest *)message)->revision);
}

static void hash_kv_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    Etcd__ResponseHeader header = kv_etcd_header(call, reply->revision);
    Etcd__HashKVResponse response = ETCD__HASH_KVRESPONSE__INIT;

    (void)tag;
    if (!kv_etcd_failed(call, reply)) {
        response.header = &header;
        response.hash = fold(reply->digest->hash);
        response.hash_revision = reply->digest->revision;
        response.compact_revision =
            reply->digest->oldest_revision > 1 ? reply->digest->oldest_revision : -1;
        kv_call_answer(call, &response.base);
    }
}

/* --- Snapshot: kvd's backup, padded as etcdctl wants it --- */

struct snapshot {
    uint64_t sent_bytes;
    bool owes_credit;
};

static void snapshot_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__Backup backup = KV__BACKUP__INIT;

    (void)message;
    backup.credit = 1; /* one piece */
    command.command_case = KV__REQUEST__COMMAND_BACKUP;
    command.backup = &backup;
    command.deadline_ms = KV_DEADLINE_OPEN_MS;
    kv_call_submit(call, 0, &command);
}

static void send_blob(struct kv_net_call *call, struct kv_slice blob, uint64_t remaining_bytes)
{
    Etcd__SnapshotResponse response = ETCD__SNAPSHOT_RESPONSE__INIT;

    response.blob = (ProtobufCBinaryData){blob.size, (uint8_t *)(uintptr_t)blob.data};
    response.remaining_bytes = remaining_bytes;
    kv_call_send(call, &response.base);
}

static void finish_snapshot(struct kv_net_call *call)
{
    static const uint8_t zeros[KV_BACKUP_BLOCK_BYTES];
    const uint64_t size = KV_CALL_STATE(call, struct snapshot)->sent_bytes;
    const struct kv_slice padding = kv_slice_of(zeros, kv_backup_padded_bytes(size) - size);
    uint8_t sum[KV_BACKUP_SUM_BYTES];

    if (!call->host->sha256(call, padding, sum)) {
        kv_call_fail_memory(call);
        return;
    }
    if (padding.size > 0) {
        send_blob(call, padding, 0);
    }
    send_blob(call, kv_slice_of(sum, sizeof sum), 0);
    kv_call_end(call, KV_GRPC_OK, "");
}

static void snapshot_room(struct kv_net_call *call)
{
    struct snapshot *snapshot = KV_CALL_STATE(call, struct snapshot);

    if (snapshot->owes_credit && kv_call_has_room(call)) {
        snapshot->owes_credit = false;
        kv_call_credit(call, 0, 1);
    }
}

static void snapshot_item(struct kv_net_call *call, uint64_t tag, const Kv__StreamItem *item)
{
    struct snapshot *snapshot = KV_CALL_STATE(call, struct snapshot);

    (void)tag;
    if (item->code != KV__CODE__OK) {
        kv_etcd_fail_code(call, item->code, item->message);
        return;
    }
    if (item->item_case == KV__STREAM_ITEM__ITEM_BACKUP) {
        const struct kv_slice data = kv_slice_of_proto(item->backup->data);

        if (!call->host->sha256(call, data, NULL)) {
            kv_call_fail_memory(call);
            return;
        }
        snapshot->sent_bytes += data.size;
        send_blob(call, data, kv_backup_padded_bytes(item->backup->total) - snapshot->sent_bytes);
    }
    if (item->end) {
        finish_snapshot(call);
    } else {
        snapshot->owes_credit = true;
        snapshot_room(call);
    }
}

/* Only a refusal comes as a reply. */
static void snapshot_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    (void)tag;
    kv_etcd_fail_code(call, reply->code, reply->message);
}

/* --- MoveLeader, Downgrade --- */

static void move_leader_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    Kv__Request command = KV__REQUEST__INIT;
    Kv__LeaderTransfer transfer = KV__LEADER_TRANSFER__INIT;

    transfer.node_id = ((const Etcd__MoveLeaderRequest *)message)->targetid;
    /* With 0 the leader would choose. */
    if (transfer.node_id == 0) {
        kv_etcd_fail(call, KV_ETCD_BAD_TRANSFEREE);
        return;
    }
    command.command_case = KV__REQUEST__COMMAND_LEADER_TRANSFER;
    command.leader_transfer = &transfer;
    kv_call_submit(call, 0, &command);
}

static void move_leader_reply(struct kv_net_call *call, uint64_t tag, const Kv__Reply *reply)
{
    Etcd__MoveLeaderResponse response = ETCD__MOVE_LEADER_RESPONSE__INIT;

    (void)tag;
    if (reply->code == KV__CODE__NOT_FOUND) {
        kv_etcd_fail(call, KV_ETCD_BAD_TRANSFEREE);
    } else if (!kv_etcd_failed(call, reply)) {
        kv_call_answer(call, &response.base);
    }
}

/* kvctl import --from-etcd recognizes a kvd by "this cluster runs kvd". */
static void downgrade_message(struct kv_net_call *call, const ProtobufCMessage *message)
{
    (void)message;
    kv_call_end(call,
                KV_GRPC_UNIMPLEMENTED,
                "kvd: this cluster runs kvd, which has no versions of etcd to downgrade to; see "
                "`kvctl cluster upgrade --help`");
}

static const struct kv_call_method methods[] = {
    {.name = "Alarm",
     .path = "maintenance/alarm",
     .request = &etcd__alarm_request__descriptor,
     .response = &etcd__alarm_response__descriptor,
     .message = alarm_message,
     .reply = alarm_reply},
    {.name = "Status",
     .path = "maintenance/status",
     .request = &etcd__status_request__descriptor,
     .response = &etcd__status_response__descriptor,
     .message = status_message,
     .reply = status_reply},
    {.name = "Defragment",
     .path = "maintenance/defragment",
     .request = &etcd__defragment_request__descriptor,
     .response = &etcd__defragment_response__descriptor,
     .message = defragment_message,
     .reply = defragment_reply},
    {.name = "Hash",
     .path = "maintenance/hash",
     .request = &etcd__hash_request__descriptor,
     .response = &etcd__hash_response__descriptor,
     .message = hash_message,
     .reply = hash_reply},
    {.name = "HashKV",
     .path = "maintenance/hashkv",
     .request = &etcd__hash_kvrequest__descriptor,
     .response = &etcd__hash_kvresponse__descriptor,
     .message = hash_kv_message,
     .reply = hash_kv_reply},
    {.name = "Snapshot",
     .path = "maintenance/snapshot",
     .request = &etcd__snapshot_request__descriptor,
     .response = &etcd__snapshot_response__descriptor,
     .gives_stream = true,
     .message = snapshot_message,
     .reply = snapshot_reply,
     .item = snapshot_item,
     .room = snapshot_room},
    {.name = "MoveLeader",
     .path = "maintenance/transfer-leadership",
     .request = &etcd__move_leader_request__descriptor,
     .response = &etcd__move_leader_response__descriptor,
     .message = move_leader_message,
     .reply = move_leader_reply},
    {.name = "Downgrade",
     .path = "maintenance/downgrade",
     .request = &etcd__downgrade_request__descriptor,
     .response = &etcd__downgrade_response__descriptor,
     .message = downgrade_message},
};

const struct kv_etcd_service kv_etcd_service_maintenance =
    KV_ETCD_SERVICE("etcdserverpb.Maintenance", methods);
