#include "client/kvctl/shards/catalog.h"

#include "client/kvctl/admin/admin.h"
#include "proto/bytes.h"

#include <stdlib.h>
#include <string.h>

enum { ITEMS_MAX = 16384 }; /* of one kind; a cluster has at most 10000 users */

/* ---------------------------------------------------------------- items */

static void *allocate(struct kvctl_catalog *catalog, size_t size)
{
    void *memory = kv_arena_alloc(catalog->arena, size + 1);

    catalog->is_incomplete |= !memory;
    return memory;
}

static struct kv_slice pack(struct kvctl_catalog *catalog, const ProtobufCMessage *message)
{
    uint8_t *memory = allocate(catalog, protobuf_c_message_get_packed_size(message));

    return kv_slice_of(memory, memory ? protobuf_c_message_pack(message, memory) : 0);
}

/* Returns a deep copy in the catalog's arena; NULL: no memory. */
static void *copy_message(struct kvctl_catalog *catalog, const ProtobufCMessage *message)
{
    const struct kv_slice packed = pack(catalog, message);
    ProtobufCAllocator allocator;
    void *copy = NULL;

    kv_arena_protobuf_allocator(catalog->arena, &allocator);
    if (packed.data) {
        copy = protobuf_c_message_unpack(message->descriptor, &allocator, packed.size, packed.data);
    }
    catalog->is_incomplete |= !copy;
    return copy;
}

static int compare_bytes(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return kv_slice_compare(kv_slice_of_proto(a), kv_slice_of_proto(b));
}

int kvctl_grants_compare(const Kv__Grant *a, const Kv__Grant *b)
{
    static const Kv__KeyRange none = KV__KEY_RANGE__INIT;
    const Kv__KeyRange *left = a->range ? a->range : &none, *right = b->range ? b->range : &none;
    int order = a->topics - b->topics;

    order = order ? order : (int)left->special - (int)right->special;
    order = order ? order : compare_bytes(left->start, right->start);
    return order ? order : compare_bytes(left->end, right->end);
}

static int compare_grants(const void *a, const void *b)
{
    return kvctl_grants_compare(*(Kv__Grant *const *)a, *(Kv__Grant *const *)b);
}

/* grants: those of the request, or NULL. The item's own request keeps their order. */
static struct kvctl_item *add(struct kvctl_catalog *catalog,
                              ProtobufCBinaryData name,
                              const Kv__Request *request,
                              Kv__GrantChange *grants)
{
    struct kvctl_item item = {.name = name, .request = copy_message(catalog, &request->base)};

    if (grants && grants->n_grant > 1) {
        const size_t size = grants->n_grant * sizeof(void *);
        Kv__Grant **sorted = allocate(catalog, size);

        if (sorted) {
            grants->grant = memcpy(sorted, grants->grant, size);
            qsort(sorted, grants->n_grant, sizeof(void *), compare_grants);
        }
    }
    item.canonical = pack(catalog, &request->base);
    if (catalog->n == catalog->capacity) {
        const size_t capacity = catalog->n > 0 ? 2 * catalog->n : 16;
        struct kvctl_item *items =
            capacity <= ITEMS_MAX ? allocate(catalog, capacity * sizeof item) : NULL;

        if (!items) {
            catalog->is_incomplete = true;
            return NULL;
        }
        catalog->items =
            catalog->n ? memcpy(items, catalog->items, catalog->n * sizeof item) : items;
        catalog->capacity = capacity;
    }
    if (catalog->is_incomplete) {
        return NULL;
    }
    catalog->items[catalog->n] = item;
    return &catalog->items[catalog->n++];
}

struct kvctl_item *kvctl_catalog_add_setting(struct kvctl_catalog *catalog, Kv__ConfigEntry *entry)
{
    Kv__ConfigSet set = KV__CONFIG_SET__INIT;
    struct kvctl_item *item;

    set.name = entry->name;
    set.text = entry->text;
    set.value = entry->text.len > 0 ? 0 : entry->value;
    item = add(catalog, kv_proto_str(set.name), KVCTL_REQUEST(CONFIG_SET, config_set, &set), NULL);
    if (item) {
        item->setting = entry;
    }
    return item;
}

struct kvctl_item *kvctl_catalog_add_quota(struct kvctl_catalog *catalog, Kv__Quota *quota)
{
    Kv__QuotaSet set = KV__QUOTA_SET__INIT;
    struct kvctl_item *item;

    set.quota = quota;
    item = add(catalog, quota->prefix, KVCTL_REQUEST(QUOTA_SET, quota_set, &set), NULL);
    if (item) {
        item->quota = quota;
    }
    return item;
}

struct kvctl_item *kvctl_catalog_add_protected(struct kvctl_catalog *catalog,
                                               ProtobufCBinaryData prefix)
{
    Kv__Protect command = KV__PROTECT__INIT;

    command.prefix = prefix;
    return add(catalog, prefix, KVCTL_REQUEST(PROTECT, protect, &command), NULL);
}

static Kv__GrantChange only_grants(Kv__Grant **grants, size_t n)
{
    Kv__GrantChange change = KV__GRANT_CHANGE__INIT;

    change.clear_keys = change.clear_topics = true;
    change.grant = grants;
    change.n_grant = n;
    return change;
}

struct kvctl_item *kvctl_catalog_add_role(struct kvctl_catalog *catalog, Kv__Role *role)
{
    Kv__GrantChange grants = only_grants(role->grants, role->n_grants);
    Kv__RoleSet set = KV__ROLE_SET__INIT;
    struct kvctl_item *item;

    set.name = role->name;
    set.grants = &grants;
    set.set_operate_case = KV__ROLE_SET__SET_OPERATE_OPERATE;
    set.operate = role->operate;
    set.set_audit_case = KV__ROLE_SET__SET_AUDIT_AUDIT;
    set.audit = role->audit;
    item = add(catalog, kv_proto_str(set.name), KVCTL_REQUEST(ROLE_SET, role_set, &set), &grants);
    if (item) {
        item->role = role;
    }
    return item;
}

static int compare_strings(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void set_work(Kv__UserSet *set, uint64_t work, uint64_t work_per_s)
{
    set->set_work_case = KV__USER_SET__SET_WORK_WORK;
    set->work = work;
    set->set_work_per_s_case = KV__USER_SET__SET_WORK_PER_S_WORK_PER_S;
    set->work_per_s = work_per_s;
}

struct kvctl_item *kvctl_catalog_add_user(struct kvctl_catalog *catalog, Kv__User *user)
{
    const Kv__UserLimits limits = user->limits ? *user->limits : (Kv__UserLimits){.leases = 0};
    Kv__GrantChange grants = only_grants(user->grants, user->n_grants);
    Kv__UserSet set = KV__USER_SET__INIT;
    struct kvctl_item *item;

    set.name = user->name;
    set.set_enabled_case = KV__USER_SET__SET_ENABLED_ENABLED;
    set.enabled = user->enabled;
    set.set_by_certificate_case = KV__USER_SET__SET_BY_CERTIFICATE_BY_CERTIFICATE;
    set.by_certificate = user->by_certificate;
    if (user->n_roles > 0) {
        qsort(user->roles, user->n_roles, sizeof *user->roles, compare_strings);
    }
    set.clear_roles = true;
    set.add_roles = user->roles;
    set.n_add_roles = user->n_roles;
    set.grants = &grants;
    set.set_requests_per_s_case = KV__USER_SET__SET_REQUESTS_PER_S_REQUESTS_PER_S;
    set.requests_per_s = limits.requests_per_s;
    set.set_bytes_per_s_case = KV__USER_SET__SET_BYTES_PER_S_BYTES_PER_S;
    set.bytes_per_s = limits.bytes_per_s;
    set.set_leases_case = KV__USER_SET__SET_LEASES_LEASES;
    set.leases = limits.leases;
    set.set_watches_case = KV__USER_SET__SET_WATCHES_WATCHES;
    set.watches = limits.watches;
    /* An older machine version refuses these fields, so a user without them names none. */
    if (limits.work != 0 || limits.work_per_s != 0) {
        set_work(&set, limits.work, limits.work_per_s);
    }
    set.set_redis_rules_case = KV__USER_SET__SET_REDIS_RULES_REDIS_RULES;
    /* protobuf-c leaves out a string that is its own default, also in a oneof. */
    set.redis_rules = user->redis_rules[0] ? user->redis_rules : (char[]){""};
    item = add(catalog, kv_proto_str(set.name), KVCTL_REQUEST(USER_SET, user_set, &set), &grants);
    if (item) {
        item->user = user;
    }
    return item;
}

static int compare_names(const void *a, const void *b)
{
    return compare_bytes(((const struct kvctl_item *)a)->name,
                         ((const struct kvctl_item *)b)->name);
}

static int compare_items(const void *a, const void *b)
{
    const struct kvctl_item *left = a, *right = b;
    const int order = compare_names(a, b);

    return order ? order : (left->line > right->line) - (left->line < right->line);
}

void kvctl_catalog_sort(struct kvctl_catalog *catalog)
{
    if (catalog->n > 0) {
        qsort(catalog->items, catalog->n, sizeof *catalog->items, compare_items);
    }
}

const struct kvctl_item *kvctl_catalog_find(const struct kvctl_catalog *catalog,
                                            ProtobufCBinaryData name)
{
    const struct kvctl_item key = {.name = name};

    return catalog->n ? bsearch(&key, catalog->items, catalog->n, sizeof key, compare_names) : NULL;
}

/* ---------------------------------------------------------------- reading a shard */

struct reader {
    struct kvctl_catalog *catalog;
    struct kvctl_shards *shards;
    uint32_t shard;
    bool all_settings;
    Kv__Reply *page; /* in the arena */
    bool has_more;   /* a page follows the last item */
};

static int ask(struct reader *reader, const Kv__Request *request)
{
    Kv__Reply *reply = NULL;
    const int status = kvctl_shards_call(reader->shards, reader->shard, request, &reply);

    if (status != 0) {
        return status;
    }
    reader->page = copy_message(reader->catalog, &reply->base);
    kv_reply_free(reply);
    return reader->page ? 0 : KV_NO_MEMORY;
}

static ProtobufCBinaryData last_name(const struct kvctl_catalog *catalog)
{
    return catalog->n > 0 ? catalog->items[catalog->n - 1].name : kv_proto_str("");
}

bool kvctl_is_common_setting(const char *name)
{
    return strcmp(name, "data-limit") != 0 && strcmp(name, "voters") != 0 &&
           strcmp(name, "last-backup") != 0 && strcmp(name, "epoch") != 0;
}

static int read_settings(struct reader *reader)
{
    static const char *const common[] = {KVCTL_HOLD_SETTING, "short-history", NULL};
    const char *const *unlisted = reader->all_settings ? kvctl_unlisted_settings : common;
    Kv__ConfigList list = KV__CONFIG_LIST__INIT;
    Kv__ConfigGet get = KV__CONFIG_GET__INIT;
    int status = ask(reader, KVCTL_REQUEST(CONFIG_LIST, config_list, &list));

    for (size_t i = 0; status == 0 && i < reader->page->config_list->n_entries; i++) {
        Kv__ConfigEntry *entry = reader->page->config_list->entries[i];

        if (reader->all_settings || kvctl_is_common_setting(entry->name)) {
            kvctl_catalog_add_setting(reader->catalog, entry);
        }
    }
    for (; status == 0 && *unlisted; unlisted++) {
        get.name = (char *)*unlisted;
        status = ask(reader, KVCTL_REQUEST(CONFIG_GET, config_get, &get));
        if (status == 0 && reader->page->config_get->entry) {
            kvctl_catalog_add_setting(reader->catalog, reader->page->config_get->entry);
        }
        /* An older machine version lacks some of them. */
        status = status == KV_NOT_FOUND || status == KV_UNSUPPORTED ? 0 : status;
    }
    return status;
}

static int read_quotas(struct reader *reader)
{
    const ProtobufCBinaryData last = last_name(reader->catalog);
    uint8_t *from = allocate(reader->catalog, last.len + 1);
    Kv__QuotaList list = KV__QUOTA_LIST__INIT;
    int status;

    if (!from) {
        return KV_NO_MEMORY;
    }
    /* With a zero byte the last prefix is the least one after it. */
    if (last.len > 0) {
        memcpy(from, last.data, last.len);
    }
    from[last.len] = 0;
    list.from = kv_proto_of(from, last.len + (reader->catalog->n > 0));
    status = ask(reader, KVCTL_REQUEST(QUOTA_LIST, quota_list, &list));
    for (size_t i = 0; status == 0 && i < reader->page->quota_list->n_quotas; i++) {
        if (reader->page->quota_list->quotas[i]->quota) {
            kvctl_catalog_add_quota(reader->catalog, reader->page->quota_list->quotas[i]->quota);
            reader->has_more = reader->page->quota_list->more;
        }
    }
    return status;
}

static int read_protected(struct reader *reader)
{
    Kv__ProtectList list = KV__PROTECT_LIST__INIT;
    const int status = ask(reader, KVCTL_REQUEST(PROTECT_LIST, protect_list, &list));

    for (size_t i = 0; status == 0 && i < reader->page->protect_list->n_elements; i++) {
        kvctl_catalog_add_protected(reader->catalog, reader->page->protect_list->elements[i]);
    }
    return status;
}

/* All libraries are one item, because a function may have changed its library. */
static int read_functions(struct reader *reader)
{
    Kv__LibraryList list = KV__LIBRARY_LIST__INIT;
    Kv__LibraryLoad load = KV__LIBRARY_LOAD__INIT;
    int status;

    list.with_text = true;
    status = ask(reader, KVCTL_REQUEST(LIBRARY_LIST, library_list, &list));
    if (status != 0 || reader->page->library_list->n_libraries == 0) {
        return status;
    }
    load.flush = load.replace = true;
    load.texts =
        allocate(reader->catalog, reader->page->library_list->n_libraries * sizeof *load.texts);
    for (; load.texts && load.n_texts < reader->page->library_list->n_libraries; load.n_texts++) {
        load.texts[load.n_texts] = reader->page->library_list->libraries[load.n_texts]->text;
    }
    add(reader->catalog, kv_proto_str(""), KVCTL_REQUEST(LIBRARY_LOAD, library_load, &load), NULL);
    return 0;
}

static int read_roles(struct reader *reader)
{
    Kv__RoleList list = KV__ROLE_LIST__INIT;
    int status;

    list.cursor = (char *)last_name(reader->catalog).data;
    status = ask(reader, KVCTL_REQUEST(ROLE_LIST, role_list, &list));
    for (size_t i = 0; status == 0 && i < reader->page->role_list->n_roles; i++) {
        kvctl_catalog_add_role(reader->catalog, reader->page->role_list->roles[i]);
        reader->has_more = reader->page->role_list->more;
    }
    return status;
}

/* Makes a listed user's secrets fit for a UserSet. */
static void prepare_secrets(struct kvctl_catalog *catalog, Kv__User *user)
{
    /* An older server lists its one password in the fields of the user. */
    if (user->has_password && user->n_passwords == 0) {
        Kv__Password *password = allocate(catalog, sizeof *password);

        user->passwords = allocate(catalog, sizeof(void *));
        if (password && user->passwords) {
            kv__password__init(password);
            password->secret_case = KV__PASSWORD__SECRET_VERIFIER;
            password->verifier = user->verifier;
            user->passwords[user->n_passwords++] = password;
        }
    }
    for (size_t i = 0; i < user->n_passwords; i++) {
        user->passwords[i]->identity = 0;
    }
    for (size_t i = 0; i < user->n_access_keys; i++) {
        user->access_keys[i]->identity = 0;
    }
}

static int read_users(struct reader *reader)
{
    Kv__UserList list = KV__USER_LIST__INIT;
    int status;

    list.cursor = (char *)last_name(reader->catalog).data;
    list.with_verifiers = reader->shard != KVCTL_SEED;
    status = ask(reader, KVCTL_REQUEST(USER_LIST, user_list, &list));
    for (size_t i = 0; status == 0 && i < reader->page->user_list->n_users; i++) {
        prepare_secrets(reader->catalog, reader->page->user_list->users[i]);
        kvctl_catalog_add_user(reader->catalog, reader->page->user_list->users[i]);
        reader->has_more = reader->page->user_list->more;
    }
    return status;
}

static int read_auth(struct reader *reader)
{
    Kv__WhoAmI who = KV__WHO_AM_I__INIT;
    Kv__AuthSet set = KV__AUTH_SET__INIT;
    const int status = ask(reader, KVCTL_REQUEST(WHO_AM_I, who_am_i, &who));

    if (status == 0) {
        set.mode = reader->page->who_am_i->mode;
        set.without_login = set.mode == KV__AUTH_MODE__AUTH_ON;
        add(reader->catalog, kv_proto_str(""), KVCTL_REQUEST(AUTH_SET, auth_set, &set), NULL);
    }
    return status;
}

static const struct {
    const char *name;
    int (*read_page)(struct reader *reader);
} kinds[KVCTL_N_COMMON] = {
    [KVCTL_COMMON_SETTINGS] = {"settings", read_settings},
    [KVCTL_COMMON_QUOTAS] = {"quotas", read_quotas},
    [KVCTL_COMMON_PROTECTED] = {"protection", read_protected},
    [KVCTL_COMMON_FUNCTIONS] = {"functions", read_functions},
    [KVCTL_COMMON_ROLES] = {"roles", read_roles},
    [KVCTL_COMMON_USERS] = {"users", read_users},
    [KVCTL_COMMON_AUTH] = {"auth", read_auth},
};

const char *kvctl_common_name(enum kvctl_common kind)
{
    return kinds[kind].name;
}

int kvctl_catalog_read(struct kvctl_shards *shards,
                       uint32_t shard,
                       enum kvctl_common kind,
                       bool all_settings,
                       struct kvctl_catalog *catalog)
{
    struct reader reader = {catalog, shards, shard, all_settings, NULL, false};
    int status;

    *catalog = (struct kvctl_catalog){.arena = catalog->arena};
    do {
        reader.has_more = false;
        status = kinds[kind].read_page(&reader);
    } while (status == 0 && reader.has_more && !catalog->is_incomplete);
    if (catalog->is_incomplete) {
        return kv_error_set(
            &shards->error, KV_NO_MEMORY, "out of memory for the %s", kinds[kind].name);
    }
    kvctl_catalog_sort(catalog);
    return status == KV_UNSUPPORTED && catalog->n == 0 ? 0 : status;
}

/* ---------------------------------------------------------------- secrets */

static const char *verifier_of(const Kv__Password *password)
{
    return password->secret_case == KV__PASSWORD__SECRET_VERIFIER ? password->verifier : "";
}

size_t kvctl_passwords_missing(const Kv__User *user, const Kv__User *other)
{
    size_t n = 0;

    for (size_t i = 0; user && i < user->n_passwords; i++) {
        bool is_found = false;

        for (size_t j = 0; other && j < other->n_passwords; j++) {
            is_found |=
                strcmp(verifier_of(user->passwords[i]), verifier_of(other->passwords[j])) == 0;
        }
        n += !is_found;
    }
    return n;
}

const Kv__AccessKey *kvctl_find_access_key(const Kv__User *user, const char *id)
{
    for (size_t i = 0; user && i < user->n_access_keys; i++) {
        if (strcmp(user->access_keys[i]->id, id) == 0) {
            return user->access_keys[i];
        }
    }
    return NULL;
}

bool kvctl_access_keys_equal(const Kv__User *a, const Kv__User *b)
{
    for (size_t i = 0; i < a->n_access_keys; i++) {
        const Kv__AccessKey *key = a->access_keys[i], *other = kvctl_find_access_key(b, key->id);

        if (!other ||
            (key->secret[0] && other->secret[0] && strcmp(key->secret, other->secret) != 0)) {
            return false;
        }
    }
    return a->n_access_keys == (b ? b->n_access_keys : 0);
}

void kvctl_name_passwords(Kv__UserSet *set, const Kv__User *user)
{
    if (user->n_passwords != 1) {
        set->secret_case = KV__USER_SET__SECRET_NO_PASSWORD;
        set->no_password = true;
        set->add_passwords = user->passwords;
        set->n_add_passwords = user->n_passwords;
    } else if (user->passwords[0]->secret_case == KV__PASSWORD__SECRET_PLAIN) {
        set->secret_case = KV__USER_SET__SECRET_PASSWORD;
        set->password = user->passwords[0]->plain;
    } else {
        set->secret_case = KV__USER_SET__SECRET_VERIFIER;
        set->verifier = (char *)verifier_of(user->passwords[0]);
    }
}

void kvctl_name_access_keys(Kv__UserSet *set, const Kv__User *user, const Kv__User *former)
{
    set->clear_access_keys = user->n_access_keys > 0 || (former && former->n_access_keys > 0);
    set->add_access_keys = user->access_keys;
    set->n_add_access_keys = user->n_access_keys;
}

/* ---------------------------------------------------------------- requests */

void kvctl_draft_set(struct kvctl_draft *draft,
                     const struct kvctl_item *item,
                     const struct kvctl_item *former)
{
    draft->request = *item->request;
    if (draft->request.command_case == KV__REQUEST__COMMAND_USER_SET) {
        draft->user_set = *item->request->user_set;
        draft->request.user_set = &draft->user_set;
        if (former && former->request->user_set->set_work_case) {
            set_work(&draft->user_set, draft->user_set.work, draft->user_set.work_per_s);
        }
    }
}

bool kvctl_draft_delete(struct kvctl_draft *draft, const struct kvctl_item *item)
{
    switch (item->request->command_case) {
    case KV__REQUEST__COMMAND_QUOTA_SET:
        draft->quota_set = *item->request->quota_set;
        draft->quota_set.remove = true;
        draft->request = *KVCTL_REQUEST(QUOTA_SET, quota_set, &draft->quota_set);
        return true;
    case KV__REQUEST__COMMAND_PROTECT:
        draft->protect = *item->request->protect;
        draft->protect.remove = true;
        draft->request = *KVCTL_REQUEST(PROTECT, protect, &draft->protect);
        return true;
    case KV__REQUEST__COMMAND_LIBRARY_LOAD:
        kv__library_delete__init(&draft->library_delete);
        draft->library_delete.all = true;
        draft->request = *KVCTL_REQUEST(LIBRARY_DELETE, library_delete, &draft->library_delete);
        return true;
    case KV__REQUEST__COMMAND_ROLE_SET:
        kv__role_delete__init(&draft->role_delete);
        draft->role_delete.name = item->role->name;
        draft->request = *KVCTL_REQUEST(ROLE_DELETE, role_delete, &draft->role_delete);
        return true;
    case KV__REQUEST__COMMAND_USER_SET:
        kv__user_delete__init(&draft->user_delete);
        draft->user_delete.name = item->user->name;
        draft->request = *KVCTL_REQUEST(USER_DELETE, user_delete, &draft->user_delete);
        return true;
    default:
        return false;
    }
}
