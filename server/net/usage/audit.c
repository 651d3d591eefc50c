#include "server/net/usage/audit.h"

#include "proto/commands.h"
#include "proto/shards/slot.h"
#include "server/machine/store/bounds.h"
#include "server/net/stats.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum {
    TEXT_BYTES = 128,   /* of a name or an address in a request */
    REASON_BYTES = 200, /* of a refusal's message */
    RULES_BYTES = 200,  /* of a user's redis rules in one line */
};

/* The fields above are cut so that every line fits. */
struct text {
    size_t size;
    char data[KV_AUDIT_TEXT_BYTES_MAX + 1];
};

/* The lines of one request. All begin alike, and each ends with one part of the request. */
struct lines {
    struct kv_audit_log *log;
    enum kv_audit_class cls;
    struct text text;
    size_t head_size;
    unsigned n_parts;
    unsigned n_left_out;
    const char *operation; /* the command within a transaction; NULL: there is none */
};

/* ---------------------------------------------------------------- fields */

static void add(struct text *text, const char *format, ...) KV_PRINTF(2, 3);

static void add(struct text *text, const char *format, ...)
{
    const size_t room = sizeof text->data - text->size;
    va_list arguments;
    int size;

    va_start(arguments, format);
    size = vsnprintf(text->data + text->size, room, format, arguments);
    va_end(arguments);
    text->size += (size_t)size < room ? (size_t)size : room - 1;
}

/* Writes the first `most` bytes in quotes. Only these are read. */
static void add_quoted(struct text *text, const char *field, struct kv_slice bytes, size_t most)
{
    add(text, " %s=\"", field);
    for (size_t i = 0; i < bytes.size && i < most && text->size < KV_AUDIT_TEXT_BYTES_MAX; i++) {
        const uint8_t c = bytes.data[i];

        if (c >= ' ' && c <= '~' && c != '"' && c != '\\') {
            text->data[text->size++] = (char)c;
        } else {
            add(text, "\\x%02x", c);
        }
    }
    add(text, "\"");
    if (bytes.size > most) {
        add(text, " %s_bytes=%zu", field, bytes.size);
    }
}

/* Returns the port, which differs between the connections of one client. */
static const char *add_source(struct text *text, const struct kv_audit_source *source)
{
    const char *colon = strrchr(source->address, ':');
    const size_t host_size = colon ? (size_t)(colon - source->address) : strlen(source->address);

    add(text, strchr(source->user, ' ') ? " user=\"%s\"" : " user=%s", source->user);
    add(text, " address=%.*s protocol=%s", (int)host_size, source->address, source->protocol);
    return colon ? colon + 1 : "0";
}

static void copy_cut(struct kv_slice bytes, uint8_t to[KV_AUDIT_KEY_BYTES], size_t *ret_size)
{
    *ret_size = bytes.size;
    if (bytes.size > 0) {
        memcpy(to, bytes.data, bytes.size < KV_AUDIT_KEY_BYTES ? bytes.size : KV_AUDIT_KEY_BYTES);
    }
}

static void name_of_range(const Kv__KeyRange *range, bool topics, struct kv_audit_name *ret_name)
{
    const bool is_plain = range->special == KV__KEY_RANGE__SPECIAL__NONE;

    ret_name->has_end = is_plain && range->end.len > 0;
    if (ret_name->has_end || range->special == KV__KEY_RANGE__SPECIAL__FROM_KEY) {
        ret_name->field = topics ? "topic_start" : "start";
    } else if (is_plain) {
        ret_name->field = topics ? "topic" : "key";
    } else {
        ret_name->field = topics ? "topic_prefix" : "prefix";
    }
    copy_cut(kv_slice_of_proto(range->start), ret_name->start, &ret_name->size);
    copy_cut(kv_slice_of_proto(range->end), ret_name->end, &ret_name->end_size);
}

/* Returns false for a need without a name. */
static bool name_of_need(const struct kv_need *need, struct kv_audit_name *ret_name)
{
    switch (need->kind) {
    case KV_NEED_KEYS:
        name_of_range(need->range, false, ret_name);
        return true;
    case KV_NEED_KEY:
        ret_name->field = "key";
        break;
    case KV_NEED_TOPIC:
        ret_name->field = "topic";
        break;
    case KV_NEED_TOPICS:
        ret_name->field = "topic_prefix";
        break;
    default:
        return false;
    }
    ret_name->has_end = false;
    copy_cut(need->name, ret_name->start, &ret_name->size);
    return true;
}

static int find_name(void *arg, const struct kv_need *need)
{
    return name_of_need(need, arg);
}

void kv_audit_name_of(const Kv__Request *request, struct kv_audit_name *ret_name)
{
    ret_name->field = NULL;
    (void)kv_command_needs(request, find_name, ret_name);
}

static void add_name(struct text *text, const struct kv_audit_name *name)
{
    if (name && name->field) {
        add_quoted(text, name->field, kv_slice_of(name->start, name->size), KV_AUDIT_KEY_BYTES);
        if (name->has_end) {
            add_quoted(text, "end", kv_slice_of(name->end, name->end_size), KV_AUDIT_KEY_BYTES);
        }
    }
}

/* ---------------------------------------------------------------- parts */

static void put_line(struct lines *lines)
{
    kv_audit_log_add(
        lines->log,
        &(struct kv_audit_entry){.cls = lines->cls,
                                 .text = kv_slice_of(lines->text.data, lines->text.size)});
    lines->text.size = lines->head_size;
}

/* Begins the next part. The first one is in the first line. */
static struct text *next_part(struct lines *lines)
{
    if (lines->n_parts++ > 0) {
        put_line(lines);
        add(&lines->text, " part=%u", lines->n_parts);
    }
    return &lines->text;
}

static int add_need(void *arg, const struct kv_need *need)
{
    static const char *const rights[] = {"permitted", "read", "write", "read,write"};
    struct lines *lines = arg;
    struct kv_audit_name name;
    struct text *text;

    if (need->kind != KV_NEED_LEASE && !name_of_need(need, &name)) {
        return 0;
    }
    if (lines->n_parts >= KV_AUDIT_NAMES_MAX) {
        lines->n_left_out++;
        return 0;
    }
    text = next_part(lines);
    if (lines->operation) {
        add(text, " operation=%s", lines->operation);
    }
    if (need->kind == KV_NEED_LEASE) {
        add(text, " lease=%" PRId64, need->lease_id);
    } else {
        add_name(text, &name);
        add(text, " access=%s", rights[need->rights]);
    }
    return 0;
}

/* Validation has bounded the depth. */
static void add_names(struct lines *lines, const Kv__Request *request)
{
    const Kv__Txn *txn = request->txn;
    Kv__Request compares = KV__REQUEST__INIT;
    Kv__Txn alone = KV__TXN__INIT;

    if (request->command_case != KV__REQUEST__COMMAND_TXN) {
        (void)kv_command_needs(request, add_need, lines);
        return;
    }
    alone.compares = txn->compares;
    alone.n_compares = txn->n_compares;
    compares.command_case = KV__REQUEST__COMMAND_TXN;
    compares.txn = &alone;
    lines->operation = "compare";
    (void)kv_command_needs(&compares, add_need, lines);
    for (size_t i = 0; i < txn->n_then + txn->n_otherwise; i++) {
        const Kv__Request *operation =
            i < txn->n_then ? txn->then[i] : txn->otherwise[i - txn->n_then];

        lines->operation = kv_stats_command_name((unsigned)operation->command_case);
        add_names(lines, operation);
    }
}

/* ---------------------------------------------------------------- privileged commands */

static bool is_shown_text(const char *field)
{
    return strcmp(field, "name") == 0 || strcmp(field, "peer_address") == 0;
}

static void add_argument(struct text *text, const ProtobufCFieldDescriptor *field, const void *at)
{
    /* `revision` is that of the answer. */
    const char *name = strcmp(field->name, "revision") == 0 ? "at_revision" : field->name;
    const bool is_named = field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF || strcmp(name, "value") == 0;

    if (field->type == PROTOBUF_C_TYPE_BOOL && (is_named || *(const protobuf_c_boolean *)at)) {
        add(text, " %s=%s", name, *(const protobuf_c_boolean *)at ? "true" : "false");
    } else if (field->type == PROTOBUF_C_TYPE_UINT64 && (is_named || *(const uint64_t *)at)) {
        add(text, " %s=%" PRIu64, name, *(const uint64_t *)at);
    } else if (field->type == PROTOBUF_C_TYPE_INT64) {
        add(text, " %s=%" PRId64, name, *(const int64_t *)at);
    } else if (field->type == PROTOBUF_C_TYPE_ENUM) {
        const ProtobufCEnumValue *value =
            protobuf_c_enum_descriptor_get_value(field->descriptor, *(const int *)at);

        add(text, " %s=%s", name, value ? value->name : "?");
    } else if (field->type == PROTOBUF_C_TYPE_STRING && is_shown_text(name)) {
        add_quoted(text, name, kv_slice_str(*(const char *const *)at), TEXT_BYTES);
    }
}

/* Adds numbers, flags and names. Other text and bytes may be secret, also in a later field. */
static void add_arguments(struct text *text, const ProtobufCMessage *message)
{
    const uint8_t *base = (const uint8_t *)message;

    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        uint32_t chosen = field->id;

        if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
            memcpy(&chosen, base + field->quantifier_offset, sizeof chosen);
        }
        if (field->label != PROTOBUF_C_LABEL_REPEATED && chosen == field->id) {
            add_argument(text, field, base + field->offset);
        }
    }
}

static void add_grants(struct lines *lines, const char *verb, Kv__Grant *const *grants, size_t n)
{
    static const char *const rights[] = {"all", "read", "write", "read,write"};

    for (size_t i = 0; i < n; i++) {
        struct text *text = next_part(lines);
        struct kv_audit_name name;

        add(text, " %s=%s", verb, rights[!!grants[i]->read + 2 * !!grants[i]->write]);
        name_of_range(grants[i]->range, grants[i]->topics, &name);
        add_name(text, &name);
    }
}

static void add_grant_change(struct lines *lines, const Kv__GrantChange *change)
{
    if (!change) {
        return;
    }
    if (change->clear_keys || change->clear_topics) {
        add_arguments(next_part(lines), &change->base);
    }
    add_grants(lines, "revoke", change->revoke, change->n_revoke);
    add_grants(lines, "grant", change->grant, change->n_grant);
}

static void add_texts(struct lines *lines, const char *field, char *const *texts, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        add_quoted(next_part(lines), field, kv_slice_str(texts[i]), TEXT_BYTES);
    }
}

static void add_passwords(struct text *text, const Kv__UserSet *set)
{
    if (set->secret_case > KV__USER_SET__SECRET_NO_PASSWORD || set->n_add_passwords > 0) {
        add(text, " password=new");
    }
    if (set->n_remove_passwords > 0) {
        add(text, " remove_passwords=%zu", set->n_remove_passwords);
    }
    if (set->n_add_passwords > 0) {
        add(text, " add_passwords=%zu", set->n_add_passwords);
    }
}

static void add_user_parts(struct lines *lines, const Kv__UserSet *set)
{
    add_texts(lines, "remove_role", set->remove_roles, set->n_remove_roles);
    add_texts(lines, "add_role", set->add_roles, set->n_add_roles);
    add_grant_change(lines, set->grants);
    add_texts(lines, "remove_access_key", set->remove_access_keys, set->n_remove_access_keys);
    for (size_t i = 0; i < set->n_add_access_keys; i++) {
        add_texts(lines, "add_access_key", &set->add_access_keys[i]->id, 1);
    }
    if (set->set_redis_rules_case) {
        struct kv_slice rest = kv_slice_str(set->redis_rules);

        do {
            const size_t size = rest.size < RULES_BYTES ? rest.size : RULES_BYTES;

            add_quoted(next_part(lines), "redis_rules", kv_slice_of(rest.data, size), size);
            rest = kv_slice_of(rest.data + size, rest.size - size);
        } while (rest.size > 0);
    }
}

/* Returns the name of a field in a oneof. */
static const char *name_of_case(const ProtobufCMessage *message, unsigned number)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(message->descriptor, number);

    return field ? field->name : "?";
}

static void add_slots(struct text *text, ProtobufCBinaryData slots)
{
    struct kv_slot_set set;

    if (kv_slot_set_of(slots, &set)) {
        add(text, " slots=%u", kv_slot_set_count(&set));
    }
}

static void add_shard_change(struct lines *lines, const Kv__ShardSet *set)
{
    struct text *text = &lines->text;

    add(text,
        " shard=%" PRIu32 " change=%s",
        set->shard,
        name_of_case(&set->base, set->change_case));
    lines->head_size = text->size;
    /* The changes of one type are at the same place. */
    switch (set->change_case) {
    case KV__SHARD_SET__CHANGE_INIT:
    case KV__SHARD_SET__CHANGE_JOIN:
    case KV__SHARD_SET__CHANGE_HOMES:
        for (size_t i = 0; i < set->homes->n_prefixes && i < KV_HOMES_MAX; i++) {
            add_quoted(
                next_part(lines), "home", kv_slice_of_proto(set->homes->prefixes[i]), TEXT_BYTES);
        }
        break;
    case KV__SHARD_SET__CHANGE_ADD:
    case KV__SHARD_SET__CHANGE_REPLACE:
        add(text,
            " number=%" PRIu32 " cluster_id=%" PRIu64,
            set->add->number,
            set->add->cluster_id);
        break;
    case KV__SHARD_SET__CHANGE_REMOVE:
        add(text, " number=%" PRIu32, set->remove);
        break;
    case KV__SHARD_SET__CHANGE_LINK_REPLACED:
        add(text, " cluster_id=%" PRIu64, set->link_replaced);
        break;
    case KV__SHARD_SET__CHANGE_REPAIR:
        add_slots(text, set->repair);
        break;
    default:
        break;
    }
}

static void add_move(struct text *text, const Kv__MoveId *id, const char *step)
{
    if (id) {
        add(text,
            " source=%" PRIu32 " target=%" PRIu32 " move=%" PRIu64 " step=%s",
            id->source,
            id->target,
            id->number,
            step);
    }
}

static void add_move_step(struct text *text, const Kv__MoveStep *step)
{
    add_move(text, step->id, name_of_case(&step->base, step->step_case));
    if (step->step_case == KV__MOVE_STEP__STEP_BEGIN ||
        step->step_case == KV__MOVE_STEP__STEP_ACCEPT) {
        add_slots(text, step->begin);
    }
}

static void add_privileged(struct lines *lines, const Kv__Request *request)
{
    struct text *text = &lines->text;

    /* Each command is a pointer at this place. */
    add_arguments(text, &request->put->base);
    if (request->command_case == KV__REQUEST__COMMAND_USER_SET) {
        add_passwords(text, request->user_set);
    }
    lines->head_size = text->size;
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_USER_SET:
        add_user_parts(lines, request->user_set);
        break;
    case KV__REQUEST__COMMAND_ROLE_SET:
        add_grant_change(lines, request->role_set->grants);
        break;
    case KV__REQUEST__COMMAND_QUOTA_SET:
        add_quoted(text,
                   "prefix",
                   kv_slice_of_proto(request->quota_set->quota->prefix),
                   KV_AUDIT_KEY_BYTES);
        add_arguments(text, &request->quota_set->quota->base);
        break;
    case KV__REQUEST__COMMAND_PROTECT:
        add_quoted(text, "prefix", kv_slice_of_proto(request->protect->prefix), KV_AUDIT_KEY_BYTES);
        break;
    case KV__REQUEST__COMMAND_SHARD_SET:
        add_shard_change(lines, request->shard_set);
        break;
    case KV__REQUEST__COMMAND_MOVE_STEP:
        add_move_step(text, request->move_step);
        break;
    case KV__REQUEST__COMMAND_MOVE_WRITE:
        add_move(text, request->move_write->id, "takeover");
        break;
    case KV__REQUEST__COMMAND_UPGRADE_WITHOUT:
        for (size_t i = 0; i < request->upgrade_without->n_node_ids && i < KV_MEMBERS_MAX; i++) {
            add(next_part(lines), " node_id=%" PRIu64, request->upgrade_without->node_ids[i]);
        }
        break;
    default:
        break;
    }
}

static int needs_privilege(void *arg, const struct kv_need *need)
{
    (void)arg;
    return need->kind == KV_NEED_OPERATE || need->kind == KV_NEED_ROOT ||
           need->kind == KV_NEED_PASSWORD;
}

bool kv_audit_is_privileged(const Kv__Request *request)
{
    return !(kv_command_flags(request) & KV_IN_TXN) &&
           kv_command_needs(request, needs_privilege, NULL) != 0;
}

/* Programs send these privileged requests again and again, and they change no answer. */
static bool is_poll(const Kv__Request *request, unsigned code)
{
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_LOG_READ:
    case KV__REQUEST__COMMAND_USAGE_REPORT:
        return true;
    case KV__REQUEST__COMMAND_ACTIVITY:
        return !request->activity->kill && !request->activity->log_level[0] &&
               request->activity->threshold_case == KV__ACTIVITY__THRESHOLD__NOT_SET;
    case KV__REQUEST__COMMAND_AUTH_REPORT:
        return !request->auth_report->reset;
    case KV__REQUEST__COMMAND_SHARD_REPORT:
        return !request->shard_report->reset;
    case KV__REQUEST__COMMAND_USER_LIST:
        return !request->user_list->with_verifiers;
    case KV__REQUEST__COMMAND_SHARD_SET:
        return request->shard_set->change_case == KV__SHARD_SET__CHANGE_HINTS;
    case KV__REQUEST__COMMAND_MOVE_STEP:
        return code == KV__CODE__BUSY;
    case KV__REQUEST__COMMAND_MOVE_WRITE:
        return !request->move_write->piece || !request->move_write->piece->is_final;
    default:
        return kv_command_classify(request) == KV_COMMAND_READ;
    }
}

/* ---------------------------------------------------------------- lines */

static void add_revision(struct text *text, const struct kv_audit_event *event)
{
    if (event->revision != 0) {
        add(text, " revision=%" PRId64, event->revision);
    }
}

/* Adds a line of which equal ones are counted: the fields that vary come last. */
static void add_counted(struct kv_audit_log *log,
                        const struct kv_audit_source *source,
                        const struct kv_audit_event *event)
{
    struct kv_audit_entry entry = {.cls = event->is_refusal ? KV_AUDIT_REFUSAL : KV_AUDIT_REPEATS};
    struct kv_audit_name name;
    struct text text;
    const char *port;

    text.size = 0;
    add(&text, event->is_refusal ? "refused" : "request");
    port = add_source(&text, source);
    add(&text, " code=%s", kv_status_name((int)event->code));
    entry.coarse_size = text.size;
    add(&text, " command=%s", event->command);
    if (event->request) {
        kv_audit_name_of(event->request, &name);
    }
    add_name(&text, event->request ? &name : event->name);
    if (event->request && event->is_refusal && kv_audit_is_privileged(event->request)) {
        add_arguments(&text, &event->request->put->base);
    }
    entry.equal_size = text.size;
    add(&text, " port=%s", port);
    add_revision(&text, event);
    if (event->reason) {
        add_quoted(&text,
                   "reason",
                   kv_slice_of(event->reason, strnlen(event->reason, REASON_BYTES)),
                   REASON_BYTES);
    }
    entry.text = kv_slice_of(text.data, text.size);
    kv_audit_log_add(log, &entry);
}

void kv_audit_add(struct kv_audit_log *log,
                  const struct kv_audit_source *source,
                  const struct kv_audit_event *event)
{
    const bool is_privileged = event->request && kv_audit_is_privileged(event->request);
    struct lines lines;
    const char *port;

    if (event->is_refusal || event->is_privileged ||
        (is_privileged && is_poll(event->request, event->code))) {
        add_counted(log, source, event);
        return;
    }
    if (!is_privileged && !source->is_audited) {
        return;
    }
    lines = (struct lines){.log = log, .cls = is_privileged ? KV_AUDIT_EACH : KV_AUDIT_BULK};
    add(&lines.text, "request");
    port = add_source(&lines.text, source);
    add(&lines.text,
        " code=%s command=%s port=%s",
        kv_status_name((int)event->code),
        event->command,
        port);
    add_revision(&lines.text, event);
    lines.head_size = lines.text.size;
    if (is_privileged) {
        add_privileged(&lines, event->request);
    } else if (event->request) {
        add_names(&lines, event->request);
    } else {
        add_name(&lines.text, event->name);
    }
    if (lines.n_left_out > 0) {
        add(&lines.text, " more_parts=%u", lines.n_left_out);
    }
    put_line(&lines);
}

void kv_audit_add_login(struct kv_audit_log *log,
                        const struct kv_audit_source *source,
                        const char *method,
                        unsigned code)
{
    struct kv_audit_entry entry = {.cls = code == 0 ? KV_AUDIT_REPEATS : KV_AUDIT_REFUSAL};
    struct text text;
    const char *port;

    text.size = 0;
    add(&text, "login");
    port = add_source(&text, source);
    add(&text, " code=%s", kv_status_name((int)code));
    entry.coarse_size = text.size;
    add(&text, " method=%s", method);
    entry.equal_size = text.size;
    add(&text, " port=%s", port);
    entry.text = kv_slice_of(text.data, text.size);
    kv_audit_log_add(log, &entry);
}
