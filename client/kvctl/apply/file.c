/* The file of `kvctl apply` to catalogs, with all checks that need no cluster. */
#include "client/kvctl/cli/file.h"
#include "client/kvctl/apply/nodes.h"
#include "common/text/quote.h"
#include "proto/bytes.h"
#include "proto/redis/access.h"
#include "server/offline/validate.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define FILE_BYTES_MAX (16 * KV_USERS_BYTES_MAX) /* what --print makes of the most users fits */
enum { MEMBERS_MAX = 12 };                       /* of a quota, or of a user's limits */

struct reader {
    struct kvctl_apply *apply;
    struct kvctl_document *document;
    const char *path;
};

void *kvctl_apply_alloc(struct kvctl_apply *apply, size_t size)
{
    void *memory = kv_arena_alloc(&apply->arena, size + 1);

    if (!memory) {
        fputs("kvctl apply: out of memory\n", apply->kvctl->err);
        exit(KVCTL_LOCAL);
    }
    return memset(memory, 0, size);
}

static void *new_message(struct reader *reader, const ProtobufCMessageDescriptor *descriptor)
{
    void *message = kvctl_apply_alloc(reader->apply, descriptor->sizeof_message);

    protobuf_c_message_init(descriptor, message);
    return message;
}

static const struct kvctl_node *
first_in(struct reader *reader, const struct kvctl_node *list, const char *what)
{
    return kvctl_is_of_kind(reader->apply, list, KVCTL_SEQUENCE, what) ? list->first : NULL;
}

/* Returns an array with a pointer for each child. */
static void *pointers_for(struct reader *reader, const struct kvctl_node *list)
{
    return kvctl_apply_alloc(reader->apply, list ? list->n_children * sizeof(void *) : 0);
}

/* ---------------------------------------------------------------- limits */

static const ProtobufCFieldDescriptor *limit_field(const ProtobufCMessage *message, size_t i)
{
    for (size_t f = 0; message && f < message->descriptor->n_fields; f++) {
        if (message->descriptor->fields[f].type == PROTOBUF_C_TYPE_UINT64 && i-- == 0) {
            return &message->descriptor->fields[f];
        }
    }
    return NULL;
}

const char *kvctl_limit_at(const void *message, size_t i, uint64_t *ret_value)
{
    const ProtobufCFieldDescriptor *field = limit_field(message, i);

    if (field) {
        memcpy(ret_value, (const char *)message + field->offset, sizeof *ret_value);
    }
    return field ? field->name : NULL;
}

/* Reads a mapping into the message's limits. `names` has its other keys, and gets those of the
 * limits after them. */
static bool read_limits(struct reader *reader,
                        const struct kvctl_node *node,
                        ProtobufCMessage *message,
                        const char *names[MEMBERS_MAX],
                        const struct kvctl_node *ret_members[MEMBERS_MAX])
{
    const ProtobufCFieldDescriptor *field;
    size_t first = 0;

    while (names[first]) {
        first++;
    }
    for (size_t i = 0; first + i + 1 < MEMBERS_MAX && (field = limit_field(message, i)); i++) {
        names[first + i] = field->name;
    }
    if (!kvctl_read_members(
            reader->apply, node, first ? "a quota" : "limits", names, ret_members)) {
        return false;
    }
    for (size_t i = first; names[i]; i++) {
        const uint64_t limit = kvctl_read_limit(reader->apply, ret_members[i]);

        memcpy((char *)message + limit_field(message, i - first)->offset, &limit, sizeof limit);
    }
    return true;
}

/* ---------------------------------------------------------------- grants */

enum { RIGHT, TOPICS, KEY, PREFIX, FROM, TO, ALL, N_GRANT_KEYS };

static void read_range(struct reader *reader,
                       const struct kvctl_node *node,
                       const struct kvctl_node *const members[N_GRANT_KEYS],
                       Kv__KeyRange *range)
{
    const bool is_all = kvctl_read_truth(reader->apply, members[ALL], false);
    const struct kvctl_node *start = members[KEY]      ? members[KEY]
                                     : members[PREFIX] ? members[PREFIX]
                                                       : members[FROM];

    if (is_all + !!members[KEY] + !!members[PREFIX] + (members[FROM] || members[TO]) != 1) {
        kvctl_wrong(reader->document,
                    node->line,
                    "a grant needs exactly one of key, prefix, from and to, or all: true");
        return;
    }
    range->special = is_all                          ? KV__KEY_RANGE__SPECIAL__ALL
                     : members[PREFIX]               ? KV__KEY_RANGE__SPECIAL__PREFIX
                     : members[FROM] && !members[TO] ? KV__KEY_RANGE__SPECIAL__FROM_KEY
                                                     : KV__KEY_RANGE__SPECIAL__NONE;
    if (!is_all) {
        /* `to` alone begins at the least key, a zero byte. */
        range->start = start ? kvctl_read_key(reader->apply, start) : kv_proto_of("", 1);
    }
    if (members[TO]) {
        range->end = kvctl_read_key(reader->apply, members[TO]);
    }
}

/* NULL: it has a mistake. */
static Kv__Grant *read_grant(struct reader *reader, const struct kvctl_node *node)
{
    static const char *const names[] = {
        "right", "topics", "key", "prefix", "from", "to", "all", NULL};
    const size_t n_wrong = reader->document->n_wrong;
    Kv__Grant *grant = new_message(reader, &kv__grant__descriptor);
    const struct kvctl_node *members[N_GRANT_KEYS];
    const char *right;

    if (node->kind != KVCTL_MAPPING) {
        kvctl_wrong(reader->document, node->line, "write a grant as {right: read, prefix: app/}");
        return NULL;
    }
    kvctl_read_members(reader->apply, node, "a grant", names, members);
    right = kvctl_read_string(reader->apply, members[RIGHT], "right");
    right = right ? right : "";
    grant->read = strcasecmp(right, "read") == 0 || strcasecmp(right, "readwrite") == 0;
    grant->write = strcasecmp(right, "write") == 0 || strcasecmp(right, "readwrite") == 0;
    if (!grant->read && !grant->write) {
        kvctl_wrong(reader->document,
                    kvctl_line_of(members[RIGHT] ? members[RIGHT] : node),
                    "a grant needs right: read, write or readwrite");
    }
    grant->topics = kvctl_read_truth(reader->apply, members[TOPICS], false);
    grant->range = new_message(reader, &kv__key_range__descriptor);
    read_range(reader, node, members, grant->range);
    return reader->document->n_wrong == n_wrong ? grant : NULL;
}

/* Grants of one range become one, as in the cluster. */
static Kv__Grant **read_grants(struct reader *reader, const struct kvctl_node *list, size_t *ret_n)
{
    Kv__Grant **grants = pointers_for(reader, list);
    size_t n = 0;

    for (const struct kvctl_node *node = first_in(reader, list, "grants"); node;
         node = node->next) {
        Kv__Grant *grant = read_grant(reader, node);
        size_t i = 0;

        while (grant && i < n && kvctl_grants_compare(grants[i], grant) != 0) {
            i++;
        }
        if (grant && i < n) {
            grants[i]->read |= grant->read;
            grants[i]->write |= grant->write;
        } else if (grant && n == KV_GRANTS_MAX) {
            kvctl_wrong(reader->document,
                        node->line,
                        "more than %u grants: use prefixes, or another role",
                        KV_GRANTS_MAX);
            break;
        } else if (grant) {
            grants[n++] = grant;
        }
    }
    *ret_n = n;
    return grants;
}

/* ---------------------------------------------------------------- roles and users */

static struct kvctl_item *read_role(struct reader *reader, const struct kvctl_node *node)
{
    enum { GRANTS, OPERATE, AUDIT, N_KEYS };
    static const char *const names[] = {"grants", "operate", "audit", NULL};
    Kv__Role *role = new_message(reader, &kv__role__descriptor);
    const struct kvctl_node *members[N_KEYS];

    role->name = kvctl_string_of(reader->apply, kvctl_line_of(node), node->name);
    if (!role->name || !kvctl_read_members(reader->apply, node, "a role", names, members)) {
        return NULL;
    }
    role->grants = read_grants(reader, members[GRANTS], &role->n_grants);
    role->operate = kvctl_read_truth(reader->apply, members[OPERATE], false);
    role->audit = kvctl_read_truth(reader->apply, members[AUDIT], false);
    return kvctl_catalog_add_role(&reader->apply->wanted[KVCTL_COMMON_ROLES], role);
}

static void read_user_roles(struct reader *reader, const struct kvctl_node *list, Kv__User *user)
{
    user->roles = pointers_for(reader, list);
    for (const struct kvctl_node *node = first_in(reader, list, "roles"); node; node = node->next) {
        char *name = kvctl_read_string(reader->apply, node, "a role's name");
        size_t i = 0;

        while (name && i < user->n_roles && strcmp(user->roles[i], name) != 0) {
            i++;
        }
        if (name && i == KV_USER_ROLES_MAX) {
            kvctl_wrong(reader->document, node->line, "a user has at most %zu roles", i);
            return;
        }
        if (name && i == user->n_roles) {
            user->roles[user->n_roles++] = name;
        }
    }
}

/* Tells whether the user can have one more secret of the list. */
static bool has_place(struct reader *reader, const struct kvctl_node *node, size_t n, size_t most)
{
    if (n == most) {
        kvctl_wrong(reader->document,
                    node->line,
                    "a user has at most %zu %.*s: remove the oldest one",
                    most,
                    (int)node->parent->name.size,
                    (const char *)node->parent->name.data);
    }
    return n < most;
}

static bool has_password(const Kv__User *user, const char *text)
{
    for (size_t i = 0; i < user->n_passwords; i++) {
        if (strcmp((const char *)user->passwords[i]->plain.data, text) == 0) {
            return true;
        }
    }
    return false;
}

/* Between two rotations, both sources may have the same password. It then counts once. */
static void read_passwords(struct reader *reader, const struct kvctl_node *list, Kv__User *user)
{
    user->passwords = pointers_for(reader, list);
    if (list && list->kind != KVCTL_SEQUENCE) {
        kvctl_wrong(reader->document,
                    kvctl_line_of(list),
                    "passwords must be a list such as [{file: PATH}, {env: VARIABLE}], or []");
        return;
    }
    for (const struct kvctl_node *node = list ? list->first : NULL; node; node = node->next) {
        const char *text = kvctl_apply_secret(reader->apply, node, reader->path);

        if (text && !has_password(user, text) &&
            has_place(reader, node, user->n_passwords, KV_USER_PASSWORDS_MAX)) {
            Kv__Password *password = new_message(reader, &kv__password__descriptor);

            password->secret_case = KV__PASSWORD__SECRET_PLAIN;
            password->plain = kv_proto_str(text);
            user->passwords[user->n_passwords++] = password;
        }
    }
    user->has_password = user->n_passwords > 0;
}

static void read_access_keys(struct reader *reader, const struct kvctl_node *list, Kv__User *user)
{
    enum { ID, SECRET, N_KEYS };
    static const char *const names[] = {"id", "secret", NULL};
    const struct kvctl_node *members[N_KEYS];

    user->access_keys = pointers_for(reader, list);
    for (const struct kvctl_node *node = first_in(reader, list, "access_keys"); node;
         node = node->next) {
        Kv__AccessKey *key = new_message(reader, &kv__access_key__descriptor);

        if (!kvctl_read_members(reader->apply, node, "an access key", names, members)) {
            continue;
        }
        if (!members[ID] || !members[SECRET]) {
            kvctl_wrong(reader->document,
                        node->line,
                        "write an access key as {id: ID, secret: {file: PATH}}");
            continue;
        }
        key->id = kvctl_read_string(reader->apply, members[ID], "id");
        key->secret = kvctl_apply_secret(reader->apply, members[SECRET], reader->path);
        if (key->id && kvctl_find_access_key(user, key->id)) {
            kvctl_wrong(reader->document, node->line, "the id of this access key appears twice");
        } else if (key->id && key->secret &&
                   has_place(reader, node, user->n_access_keys, KV_USER_ACCESS_KEYS_MAX)) {
            user->access_keys[user->n_access_keys++] = key;
        }
    }
}

/* The rules are stored as written. A node ignores one that it does not know. */
static char *read_redis_rules(struct reader *reader, const struct kvctl_node *node)
{
    char *rules = kvctl_read_string(reader->apply, node, "redis_rules");
    char quoted[KV_QUOTED_NAME_BYTES];

    for (const char *at = rules ? rules : ""; *(at += strspn(at, " ")); at += strcspn(at, " ")) {
        const struct kv_slice rule = kv_slice_of(at, strcspn(at, " "));
        char known[KV_REDIS_RULES_BYTES_MAX + 1];

        known[0] = '\0';
        if (*at != '+' && *at != '-') {
            kvctl_wrong(reader->document,
                        node->line,
                        "each of the redis_rules begins with + or -: keys and passwords belong in "
                        "grants and passwords");
        } else if (kv_redis_rules_add(known, rule) != 0) {
            kv_quote_name(rule, quoted, sizeof quoted);
            kvctl_wrong(
                reader->document, node->line, "%s names no command or category of Redis", quoted);
        }
    }
    return rules ? rules : kvctl_apply_alloc(reader->apply, 1);
}

static struct kvctl_item *read_user(struct reader *reader, const struct kvctl_node *node)
{
    enum { ROLES, GRANTS, PASSWORDS, KEYS, CERTIFICATE, ENABLED, LIMITS, RULES, N_KEYS };
    static const char *const names[] = {"roles",
                                        "grants",
                                        "passwords",
                                        "access_keys",
                                        "certificate",
                                        "enabled",
                                        "limits",
                                        "redis_rules",
                                        NULL};
    struct kvctl_user_plan *plan = kvctl_apply_alloc(reader->apply, sizeof *plan);
    Kv__User *user = new_message(reader, &kv__user__descriptor);
    const struct kvctl_node *members[N_KEYS], *limits[MEMBERS_MAX];
    struct kvctl_item *item;

    user->name = kvctl_string_of(reader->apply, kvctl_line_of(node), node->name);
    if (!user->name || !kvctl_read_members(reader->apply, node, "a user", names, members)) {
        return NULL;
    }
    read_user_roles(reader, members[ROLES], user);
    user->grants = read_grants(reader, members[GRANTS], &user->n_grants);
    read_passwords(reader, members[PASSWORDS], user);
    read_access_keys(reader, members[KEYS], user);
    user->by_certificate = kvctl_read_truth(reader->apply, members[CERTIFICATE], false);
    user->enabled = kvctl_read_truth(reader->apply, members[ENABLED], true);
    user->limits = new_message(reader, &kv__user_limits__descriptor);
    read_limits(
        reader, members[LIMITS], &user->limits->base, (const char *[MEMBERS_MAX]){}, limits);
    user->redis_rules = read_redis_rules(reader, members[RULES]);
    plan->apply = reader->apply;
    plan->sends_passwords = plan->names_passwords = members[PASSWORDS] != NULL;
    plan->sends_keys = plan->names_keys = members[KEYS] != NULL;
    plan->roles_line = kvctl_line_of(members[ROLES] ? members[ROLES] : node);
    item = kvctl_catalog_add_user(&reader->apply->wanted[KVCTL_COMMON_USERS], user);
    if (item) {
        item->details = plan;
    }
    return item;
}

/* ---------------------------------------------------------------- the other sections */

/* Reads `prefix: P` or `all: true`, the first two members. False: it has a mistake. */
static bool read_prefix(struct reader *reader,
                        const struct kvctl_node *node,
                        const struct kvctl_node *const *members,
                        ProtobufCBinaryData *ret_prefix)
{
    const bool is_all = kvctl_read_truth(reader->apply, members[1], false);

    if (is_all == (members[0] != NULL)) {
        kvctl_wrong(reader->document, node->line, "write either prefix: PREFIX or all: true");
        return false;
    }
    *ret_prefix = is_all ? kv_proto_str("") : kvctl_read_key(reader->apply, members[0]);
    return is_all || ret_prefix->len > 0;
}

static struct kvctl_item *read_quota(struct reader *reader, const struct kvctl_node *node)
{
    Kv__Quota *quota = new_message(reader, &kv__quota__descriptor);
    const char *names[MEMBERS_MAX] = {"prefix", "all"};
    const struct kvctl_node *members[MEMBERS_MAX];

    return read_limits(reader, node, &quota->base, names, members) &&
                   read_prefix(reader, node, members, &quota->prefix)
               ? kvctl_catalog_add_quota(&reader->apply->wanted[KVCTL_COMMON_QUOTAS], quota)
               : NULL;
}

static struct kvctl_item *read_protected(struct reader *reader, const struct kvctl_node *node)
{
    static const char *const names[] = {"prefix", "all", NULL};
    struct kvctl_catalog *catalog = &reader->apply->wanted[KVCTL_COMMON_PROTECTED];
    const struct kvctl_node *members[2];
    ProtobufCBinaryData prefix;

    if (node->kind != KVCTL_MAPPING || node->tagged ||
        (node->n_children == 1 && node->first->kind == KVCTL_NULL)) {
        prefix = kvctl_read_key(reader->apply, node);
        return prefix.len > 0 ? kvctl_catalog_add_protected(catalog, prefix) : NULL;
    }
    return kvctl_read_members(reader->apply, node, "a protected prefix", names, members) &&
                   read_prefix(reader, node, members, &prefix)
               ? kvctl_catalog_add_protected(catalog, prefix)
               : NULL;
}

/* Its value has a meaning only with the unit that the cluster knows. */
static struct kvctl_item *read_setting(struct reader *reader, const struct kvctl_node *node)
{
    Kv__ConfigEntry *entry = new_message(reader, &kv__config_entry__descriptor);
    const char *text = kvctl_read_string(reader->apply, node, "a setting");

    entry->name = kvctl_string_of(reader->apply, kvctl_line_of(node), node->name);
    if (!entry->name || !text) {
        return NULL;
    }
    entry->text = kv_proto_str(text);
    return kvctl_catalog_add_setting(&reader->apply->wanted[KVCTL_COMMON_SETTINGS], entry);
}

/* ---------------------------------------------------------------- the file */

static const struct {
    const char *name, *noun;
    enum kvctl_node_kind kind;
    struct kvctl_item *(*read)(struct reader *reader, const struct kvctl_node *node);
} sections[KVCTL_N_COMMON] = {
    [KVCTL_COMMON_SETTINGS] = {"settings", "setting", KVCTL_MAPPING, read_setting},
    [KVCTL_COMMON_QUOTAS] = {"quotas", "quota", KVCTL_SEQUENCE, read_quota},
    [KVCTL_COMMON_PROTECTED] = {"protected", "protected", KVCTL_SEQUENCE, read_protected},
    [KVCTL_COMMON_ROLES] = {"roles", "role", KVCTL_MAPPING, read_role},
    [KVCTL_COMMON_USERS] = {"users", "user", KVCTL_MAPPING, read_user},
};

const char *kvctl_section_name(enum kvctl_common kind)
{
    return sections[kind].name;
}

const char *kvctl_item_noun(enum kvctl_common kind)
{
    return sections[kind].noun;
}

static void validate(struct reader *reader, enum kvctl_common kind, const struct kvctl_item *item)
{
    struct kvctl_draft draft;
    struct kv_error error;

    kvctl_draft_set(&draft, item, NULL);
    if (kind == KVCTL_COMMON_USERS) {
        kvctl_name_passwords(&draft.user_set, item->user);
        kvctl_name_access_keys(&draft.user_set, item->user, NULL);
    }
    if (kind != KVCTL_COMMON_SETTINGS && kv_offline_validate(&draft.request, &error) != 0) {
        kvctl_wrong(reader->document, item->line, "%s", error.message);
    }
}

static void
read_section(struct reader *reader, enum kvctl_common kind, const struct kvctl_node *node)
{
    struct kvctl_catalog *catalog = &reader->apply->wanted[kind];
    char quoted[KV_QUOTED_NAME_BYTES];

    if (!kvctl_is_of_kind(reader->apply, node, sections[kind].kind, sections[kind].name)) {
        return;
    }
    reader->apply->sections[kind] = kvctl_line_of(node);
    for (const struct kvctl_node *each = node->first; each && !catalog->is_incomplete;
         each = each->next) {
        struct kvctl_item *item = sections[kind].read(reader, each);

        if (item) {
            item->line = kvctl_line_of(each);
            validate(reader, kind, item);
        }
    }
    if (catalog->is_incomplete) {
        kvctl_wrong(reader->document,
                    kvctl_line_of(node),
                    "%s has more entries than a cluster can have",
                    sections[kind].name);
    }
    kvctl_catalog_sort(catalog);
    for (size_t i = 1; i < catalog->n; i++) {
        const struct kv_slice name = kv_slice_of_proto(catalog->items[i].name);

        if (kv_slice_equal(name, kv_slice_of_proto(catalog->items[i - 1].name))) {
            kv_quote_name(name, quoted, sizeof quoted);
            kvctl_wrong(reader->document,
                        catalog->items[i].line,
                        "%s appears twice in %s: first on line %zu",
                        quoted,
                        sections[kind].name,
                        catalog->items[i - 1].line);
        }
    }
}

static bool is_blank(const struct kvctl_node *root)
{
    return root->kind == KVCTL_NULL || (root->kind == KVCTL_MAPPING && !root->first);
}

static void read_root(struct reader *reader, const struct kvctl_node *root)
{
    const char *names[KVCTL_N_COMMON + 1] = {};
    const struct kvctl_node *members[KVCTL_N_COMMON];
    size_t n = 0;

    while (root && is_blank(root)) {
        root = root->next;
    }
    if (!root) {
        kvctl_wrong(reader->document,
                    0,
                    "the file is empty: it needs users, roles, quotas, protected or settings");
        return;
    }
    for (const struct kvctl_node *other = root->next; other; other = other->next) {
        if (!is_blank(other)) {
            kvctl_wrong(reader->document, other->line, "a second document: remove the --- above");
        }
    }
    for (enum kvctl_common kind = 0; kind < KVCTL_N_COMMON; kind++) {
        names[n] = sections[kind].name;
        n += names[n] != NULL;
    }
    kvctl_read_members(reader->apply, root, "the file", names, members);
    n = 0;
    for (enum kvctl_common kind = 0; kind < KVCTL_N_COMMON; kind++) {
        if (sections[kind].name) {
            read_section(reader, kind, members[n++]);
        }
    }
}

int kvctl_apply_read(struct kvctl_apply *apply, const char *path, struct kv_error *ret_error)
{
    const char *ending = strrchr(path, '.');
    const bool is_json = ending && strcasecmp(ending, ".json") == 0;
    struct kvctl_node *root = NULL;
    const struct kvctl_reading reading = {.file = strcmp(path, "-") == 0 ? "standard input" : path,
                                          .notation =
                                              is_json ? KVCTL_JSON_TEXT : KVCTL_ANY_NOTATION,
                                          .exported = true,
                                          .ret_tree = &root};
    struct kv_buf text;
    int status;

    apply->document = (struct kvctl_document){.arena = &apply->arena, .may_have_secrets = true};
    for (enum kvctl_common kind = 0; kind < KVCTL_N_COMMON; kind++) {
        apply->wanted[kind].arena = &apply->arena;
    }
    kv_buf_init(&text, FILE_BYTES_MAX);
    status = kvctl_file_read(path, &text, ret_error);
    if (status == 0) {
        status = kvctl_document_read(
            &apply->document, &reading, kv_bytes_of(text.data, text.size), ret_error);
    }
    kv_buf_deinit(&text);
    if (status != 0) {
        return status;
    }
    read_root(&(struct reader){apply, &apply->document, path}, root);
    return apply->document.n_wrong ? kv_error_set(ret_error, KV_INVALID, "the file has mistakes")
                                   : 0;
}
