/* What all shards have in common. Each user, role, quota and setting is read as the request that
 * would create it. Two shards agree on it if these requests are equal. */
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/cli/login.h"
#include "client/kvctl/shards/shards.h"
#include "client/lib/bytes.h"
#include "common/format.h"

#include <stdlib.h>
#include <string.h>

enum { ITEMS_MAX = 16384 }; /* of one kind; a cluster has at most 10000 users */

struct item {
    ProtobufCBinaryData name; /* owns both, and is followed by a zero byte */
    struct kv_slice request;  /* packed */
};

/* The items of one kind on one shard. */
struct catalog {
    struct item items[ITEMS_MAX];
    size_t n;
    bool is_incomplete; /* an item found no room */
    bool has_more;      /* a page follows the last item */
    struct kvctl_shards *shards;
    uint32_t shard;
    Kv__Reply *page; /* owned */
};

static void add(struct catalog *catalog, ProtobufCBinaryData name, const Kv__Request *request)
{
    const size_t size = kv__request__get_packed_size(request);
    uint8_t *memory = catalog->n < ITEMS_MAX ? calloc(1, name.len + 1 + size) : NULL;

    if (!memory) {
        catalog->is_incomplete = true;
        return;
    }
    if (name.len > 0) {
        memcpy(memory, name.data, name.len);
    }
    kv__request__pack(request, memory + name.len + 1);
    catalog->items[catalog->n++] =
        (struct item){{name.len, memory}, kv_slice_of(memory + name.len + 1, size)};
}

static int ask(struct catalog *catalog, const Kv__Request *request)
{
    kv_reply_free(catalog->page);
    catalog->page = NULL;
    return kvctl_shards_call(catalog->shards, catalog->shard, request, &catalog->page);
}

static ProtobufCBinaryData last_name(const struct catalog *catalog)
{
    return catalog->n > 0 ? catalog->items[catalog->n - 1].name : kv_proto_str("");
}

/* ---------------------------------------------------------------- the kinds */

/* The others describe one shard's machines or past. */
static bool is_common_setting(const char *name)
{
    return strcmp(name, "data-limit") != 0 && strcmp(name, "voters") != 0 &&
           strcmp(name, "last-backup") != 0 && strcmp(name, "epoch") != 0;
}

static void add_setting(struct catalog *catalog, const Kv__ConfigEntry *entry)
{
    Kv__ConfigSet set = KV__CONFIG_SET__INIT;

    if (entry && is_common_setting(entry->name)) {
        set.name = entry->name;
        set.text = entry->text;
        set.value = entry->text.len > 0 ? 0 : entry->value;
        add(catalog, kv_proto_str(set.name), KVCTL_REQUEST(CONFIG_SET, config_set, &set));
    }
}

static int read_settings(struct catalog *catalog)
{
    Kv__ConfigList list = KV__CONFIG_LIST__INIT;
    Kv__ConfigGet get = KV__CONFIG_GET__INIT;
    int status = ask(catalog, KVCTL_REQUEST(CONFIG_LIST, config_list, &list));

    for (size_t i = 0; status == 0 && i < catalog->page->config_list->n_entries; i++) {
        add_setting(catalog, catalog->page->config_list->entries[i]);
    }
    get.name = (char *)KVCTL_HOLD_SETTING;
    status = status ? status : ask(catalog, KVCTL_REQUEST(CONFIG_GET, config_get, &get));
    if (status == 0) {
        add_setting(catalog, catalog->page->config_get->entry);
        get.name = (char *)"short-history";
        status = ask(catalog, KVCTL_REQUEST(CONFIG_GET, config_get, &get));
        if (status == 0) {
            add_setting(catalog, catalog->page->config_get->entry);
        }
        /* An older machine version has one history. */
        status = status == KV_NOT_FOUND || status == KV_UNSUPPORTED ? 0 : status;
    }
    return status;
}

static int read_quotas(struct catalog *catalog)
{
    Kv__QuotaList list = KV__QUOTA_LIST__INIT;
    int status;

    /* With its zero byte the last prefix is the least one after it. */
    list.from = last_name(catalog);
    list.from.len += catalog->n > 0;
    status = ask(catalog, KVCTL_REQUEST(QUOTA_LIST, quota_list, &list));
    for (size_t i = 0; status == 0 && i < catalog->page->quota_list->n_quotas; i++) {
        Kv__QuotaSet set = KV__QUOTA_SET__INIT;

        set.quota = catalog->page->quota_list->quotas[i]->quota;
        if (set.quota) {
            add(catalog, set.quota->prefix, KVCTL_REQUEST(QUOTA_SET, quota_set, &set));
            catalog->has_more = catalog->page->quota_list->more;
        }
    }
    return status;
}

static int delete_quota(struct kvctl_shards *shards, uint32_t shard, ProtobufCBinaryData name)
{
    Kv__QuotaSet set = KV__QUOTA_SET__INIT;
    Kv__Quota quota = KV__QUOTA__INIT;

    quota.prefix = name;
    set.quota = &quota;
    set.remove = true;
    return kvctl_shards_call(shards, shard, KVCTL_REQUEST(QUOTA_SET, quota_set, &set), NULL);
}

/* An older machine version protects nothing. */
static int read_protected(struct catalog *catalog)
{
    Kv__ProtectList list = KV__PROTECT_LIST__INIT;
    const int status = ask(catalog, KVCTL_REQUEST(PROTECT_LIST, protect_list, &list));

    for (size_t i = 0; status == 0 && i < catalog->page->protect_list->n_elements; i++) {
        Kv__Protect command = KV__PROTECT__INIT;

        command.prefix = catalog->page->protect_list->elements[i];
        add(catalog, command.prefix, KVCTL_REQUEST(PROTECT, protect, &command));
    }
    return status == KV_UNSUPPORTED ? 0 : status;
}

static int delete_protected(struct kvctl_shards *shards, uint32_t shard, ProtobufCBinaryData name)
{
    Kv__Protect command = KV__PROTECT__INIT;

    command.prefix = name;
    command.remove = true;
    return kvctl_shards_call(shards, shard, KVCTL_REQUEST(PROTECT, protect, &command), NULL);
}

/* All libraries are one item, because a function may have changed its library. */
static int read_functions(struct catalog *catalog)
{
    Kv__LibraryList list = KV__LIBRARY_LIST__INIT;
    Kv__LibraryLoad load = KV__LIBRARY_LOAD__INIT;
    int status;

    list.with_text = true;
    status = ask(catalog, KVCTL_REQUEST(LIBRARY_LIST, library_list, &list));
    if (status != 0 || catalog->page->library_list->n_libraries == 0) {
        return status;
    }
    load.flush = load.replace = true;
    load.texts = calloc(catalog->page->library_list->n_libraries, sizeof *load.texts);
    catalog->is_incomplete = !load.texts;
    for (; load.texts && load.n_texts < catalog->page->library_list->n_libraries; load.n_texts++) {
        load.texts[load.n_texts] = catalog->page->library_list->libraries[load.n_texts]->text;
    }
    add(catalog, kv_proto_str(""), KVCTL_REQUEST(LIBRARY_LOAD, library_load, &load));
    free(load.texts);
    return 0;
}

static int delete_functions(struct kvctl_shards *shards, uint32_t shard, ProtobufCBinaryData name)
{
    Kv__LibraryDelete command = KV__LIBRARY_DELETE__INIT;

    (void)name;
    command.all = true;
    return kvctl_shards_call(
        shards, shard, KVCTL_REQUEST(LIBRARY_DELETE, library_delete, &command), NULL);
}

static Kv__GrantChange only_grants(Kv__Grant **grants, size_t n)
{
    Kv__GrantChange change = KV__GRANT_CHANGE__INIT;

    change.clear_keys = change.clear_topics = true;
    change.grant = grants;
    change.n_grant = n;
    return change;
}

static int read_roles(struct catalog *catalog)
{
    Kv__RoleList list = KV__ROLE_LIST__INIT;
    int status;

    list.cursor = (char *)last_name(catalog).data;
    status = ask(catalog, KVCTL_REQUEST(ROLE_LIST, role_list, &list));
    for (size_t i = 0; status == 0 && i < catalog->page->role_list->n_roles; i++) {
        const Kv__Role *role = catalog->page->role_list->roles[i];
        Kv__GrantChange grants = only_grants(role->grants, role->n_grants);
        Kv__RoleSet set = KV__ROLE_SET__INIT;

        set.name = role->name;
        set.grants = &grants;
        set.set_operate_case = KV__ROLE_SET__SET_OPERATE_OPERATE;
        set.operate = role->operate;
        set.set_audit_case = KV__ROLE_SET__SET_AUDIT_AUDIT;
        set.audit = role->audit;
        add(catalog, kv_proto_str(set.name), KVCTL_REQUEST(ROLE_SET, role_set, &set));
        catalog->has_more = catalog->page->role_list->more;
    }
    return status;
}

static int delete_role(struct kvctl_shards *shards, uint32_t shard, ProtobufCBinaryData name)
{
    Kv__RoleDelete command = KV__ROLE_DELETE__INIT;

    command.name = (char *)name.data;
    return kvctl_shards_call(
        shards, shard, KVCTL_REQUEST(ROLE_DELETE, role_delete, &command), NULL);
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

static void add_user(struct catalog *catalog, Kv__User *user)
{
    const Kv__UserLimits limits = user->limits ? *user->limits : (Kv__UserLimits){.leases = 0};
    Kv__GrantChange grants = only_grants(user->grants, user->n_grants);
    Kv__UserSet set = KV__USER_SET__INIT;

    set.name = user->name;
    if (user->has_password) {
        set.secret_case = KV__USER_SET__SECRET_VERIFIER;
        set.verifier = user->verifier;
    } else {
        set.secret_case = KV__USER_SET__SECRET_NO_PASSWORD;
        set.no_password = true;
    }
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
    set.redis_rules = user->redis_rules;
    add(catalog, kv_proto_str(set.name), KVCTL_REQUEST(USER_SET, user_set, &set));
}

static int read_users(struct catalog *catalog)
{
    Kv__UserList list = KV__USER_LIST__INIT;
    int status;

    list.cursor = (char *)last_name(catalog).data;
    list.with_verifiers = true;
    status = ask(catalog, KVCTL_REQUEST(USER_LIST, user_list, &list));
    for (size_t i = 0; status == 0 && i < catalog->page->user_list->n_users; i++) {
        add_user(catalog, catalog->page->user_list->users[i]);
        catalog->has_more = catalog->page->user_list->more;
    }
    return status;
}

static int delete_user(struct kvctl_shards *shards, uint32_t shard, ProtobufCBinaryData name)
{
    Kv__UserDelete command = KV__USER_DELETE__INIT;

    command.name = (char *)name.data;
    return kvctl_shards_call(
        shards, shard, KVCTL_REQUEST(USER_DELETE, user_delete, &command), NULL);
}

static int read_auth(struct catalog *catalog)
{
    Kv__WhoAmI who = KV__WHO_AM_I__INIT;
    Kv__AuthSet set = KV__AUTH_SET__INIT;
    const int status = ask(catalog, KVCTL_REQUEST(WHO_AM_I, who_am_i, &who));

    if (status == 0) {
        set.mode = catalog->page->who_am_i->mode;
        set.without_login = set.mode == KV__AUTH_MODE__AUTH_ON;
        add(catalog, kv_proto_str(""), KVCTL_REQUEST(AUTH_SET, auth_set, &set));
    }
    return status;
}

static const struct {
    const char *name;
    int (*read_page)(struct catalog *catalog);
    int (*remove)(struct kvctl_shards *shards, uint32_t shard, ProtobufCBinaryData name);
} kinds[KVCTL_N_COMMON] = {
    [KVCTL_COMMON_SETTINGS] = {"settings", read_settings, NULL},
    [KVCTL_COMMON_QUOTAS] = {"quotas", read_quotas, delete_quota},
    [KVCTL_COMMON_PROTECTED] = {"protection", read_protected, delete_protected},
    [KVCTL_COMMON_FUNCTIONS] = {"functions", read_functions, delete_functions},
    [KVCTL_COMMON_ROLES] = {"roles", read_roles, delete_role},
    [KVCTL_COMMON_USERS] = {"users", read_users, delete_user},
    [KVCTL_COMMON_AUTH] = {"auth", read_auth, NULL},
};

const char *kvctl_common_name(enum kvctl_common kind)
{
    return kinds[kind].name;
}

/* ---------------------------------------------------------------- comparing and copying */

static int compare_items(const void *a, const void *b)
{
    const ProtobufCBinaryData left = ((const struct item *)a)->name;
    const ProtobufCBinaryData right = ((const struct item *)b)->name;

    return kv_slice_compare(kv_slice_of(left.data, left.len), kv_slice_of(right.data, right.len));
}

static const struct item *find(const struct catalog *catalog, const struct item *item)
{
    return bsearch(item, catalog->items, catalog->n, sizeof *item, compare_items);
}

static void catalog_close(struct catalog *catalog)
{
    if (catalog) {
        for (size_t i = 0; i < catalog->n; i++) {
            free(catalog->items[i].name.data);
        }
        kv_reply_free(catalog->page);
        free(catalog);
    }
}

/* NULL: see shards->error. */
static struct catalog *
catalog_open(struct kvctl_shards *shards, uint32_t shard, enum kvctl_common kind)
{
    struct catalog *catalog = calloc(1, sizeof *catalog);

    while (catalog && !catalog->is_incomplete) {
        catalog->shards = shards;
        catalog->shard = shard;
        catalog->has_more = false;
        if (kinds[kind].read_page(catalog) != 0) {
            goto out;
        }
        if (!catalog->has_more && !catalog->is_incomplete) {
            qsort(catalog->items, catalog->n, sizeof *catalog->items, compare_items);
            return catalog;
        }
    }
    kv_error_set(&shards->error, KV_NO_MEMORY, "out of memory for the %s", kinds[kind].name);
out:
    catalog_close(catalog);
    return NULL;
}

static Kv__Request *unpack(const struct item *item)
{
    return item ? kv__request__unpack(NULL, item->request.size, item->request.data) : NULL;
}

/* replaced: what the shard has under the item's name, or NULL. */
static int send_item(struct kvctl_shards *shards,
                     uint32_t shard,
                     const struct item *item,
                     const struct item *replaced)
{
    Kv__Request *request = unpack(item), *former = unpack(replaced);
    int status;

    if (!request || (replaced && !former)) {
        status = kv_error_set(&shards->error, KV_NO_MEMORY, "out of memory");
    } else {
        if (former && former->command_case == KV__REQUEST__COMMAND_USER_SET &&
            former->user_set->set_work_case) {
            set_work(request->user_set, request->user_set->work, request->user_set->work_per_s);
        }
        status = kvctl_shards_call(shards, shard, request, NULL);
    }
    kv__request__free_unpacked(former, NULL);
    kv__request__free_unpacked(request, NULL);
    return status;
}

/* What compare() does with a difference. */
enum action { NOTHING, TELL, COPY };

static void tell(const struct catalog *present,
                 enum kvctl_common kind,
                 const char *verb,
                 const struct item *item)
{
    const struct kvctl *kvctl = present->shards->kvctl;
    FILE *file = kvctl->err;

    fflush(kvctl->out);
    fprintf(file, "shard %u, %s: %s", present->shard, kinds[kind].name, verb);
    fputs(item->name.len > 0 ? " " : "", file);
    kvctl_print_escaped(file, kv_bytes_of_proto(item->name));
    fputc('\n', file);
}

/* Returns 1 if the shards differed. Deletes last, so that a root user always remains. */
static int compare(struct kvctl_shards *shards,
                   uint32_t from,
                   uint32_t to,
                   enum kvctl_common kind,
                   enum action action)
{
    const bool copies = action == COPY;
    struct catalog *wanted = catalog_open(shards, from, kind);
    struct catalog *present = wanted ? catalog_open(shards, to, kind) : NULL;
    int status = present ? 0 : shards->error.status;
    bool differs = false;

    for (size_t i = 0; present && i < wanted->n && status == 0; i++) {
        const struct item *item = &wanted->items[i];
        const struct item *other = find(present, item);

        if (!other || !kv_slice_equal(item->request, other->request)) {
            differs = true;
            if (action == TELL) {
                tell(present, kind, other ? "change" : "create", item);
            }
            status = copies ? send_item(shards, to, item, other) : 0;
        }
    }
    for (size_t i = 0; present && i < present->n && status == 0; i++) {
        if (kinds[kind].remove && !find(wanted, &present->items[i])) {
            differs = true;
            if (action == TELL) {
                tell(present, kind, "delete", &present->items[i]);
            }
            status = copies ? kinds[kind].remove(shards, to, present->items[i].name) : 0;
            status = status == KV_NOT_FOUND ? 0 : status;
        }
    }
    catalog_close(wanted);
    catalog_close(present);
    return status ? status : differs;
}

int kvctl_shards_differ(struct kvctl_shards *shards, uint32_t shard, enum kvctl_common kind)
{
    return compare(shards, KV_HOME_SHARD, shard, kind, NOTHING);
}

/* Copies the kinds first to last. Returns 1 if that has changed something. */
static int copy(struct kvctl_shards *shards,
                uint32_t from,
                uint32_t to,
                enum kvctl_common first,
                enum kvctl_common last)
{
    struct kvctl_link *link = &shards->links[to];
    int changed = 0;

    for (enum kvctl_common kind = first; kind <= last; kind++) {
        int result = compare(shards, from, to, kind, COPY);

        changed |= result > 0;
        /* A copy of history-bytes may have changed short-history. */
        if (result > 0 && kind == KVCTL_COMMON_SETTINGS) {
            result = compare(shards, from, to, kind, COPY);
        }
        if (result < 0) {
            return result;
        }
        if (kind == KVCTL_COMMON_USERS && link->is_anonymous && !shards->links[from].is_anonymous) {
            link->is_anonymous = false;
            link->is_stale = true;
        }
    }
    return changed;
}

int kvctl_shards_copy_setup(struct kvctl_shards *shards, uint32_t from, uint32_t to)
{
    const int result = copy(shards, from, to, KVCTL_COMMON_SETTINGS, KVCTL_COMMON_FUNCTIONS);

    return result < 0 ? result : 0;
}

int kvctl_shards_copy_access(struct kvctl_shards *shards, uint32_t from, uint32_t to)
{
    const int result = copy(shards, from, to, KVCTL_COMMON_ROLES, KVCTL_COMMON_AUTH);

    return result < 0 ? result : 0;
}

static int sync_shard(struct kvctl_shards *shards, uint32_t from, uint32_t to)
{
    const bool is_dry = shards->kvctl->args.set[KVCTL_DRY_RUN];
    int result = kvctl_shards_check(shards, to);
    bool differs = false;
    char text[32];

    for (enum kvctl_common kind = 0; kind < KVCTL_N_COMMON && result >= 0; kind++) {
        result = compare(shards, from, to, kind, TELL);
        differs |= result > 0;
    }
    if (result >= 0 && differs && !is_dry) {
        result = copy(shards, from, to, KVCTL_COMMON_SETTINGS, KVCTL_COMMON_AUTH);
    }
    if (result < 0) {
        return result;
    }
    kv_format(text, sizeof text, "%s shard %u", differs ? "differs from" : "agrees with", from);
    kvctl_shards_tell(shards, to, differs, differs && !is_dry ? "is updated" : text);
    return 0;
}

int kvctl_shard_sync(struct kvctl_shards *shards)
{
    const char *named = shards->kvctl->args.strings[KVCTL_FROM_SHARD];
    const uint32_t only = shards->kvctl->login->shard;
    uint32_t from = KV_HOME_SHARD;
    int status, code = KVCTL_OK;

    if (named && !kvctl_shards_number(shards, named, &from)) {
        return KVCTL_USAGE;
    }
    status = kvctl_shards_survey(shards);
    status = status ? status : kvctl_shards_check(shards, from);
    /* After an interrupted `shard add` it has no users, and its copy would open all shards. */
    if (status == 0 && !kvctl_shards_has_slots(shards, from)) {
        return kvctl_shards_refuse(shards, "shard %u has no slots: copy from one that has", from);
    }
    for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
        if (n != from && (only ? n == only : shards->listed[n] != NULL) &&
            sync_shard(shards, from, n) != 0) {
            code = kvctl_fail(shards->kvctl, &shards->error);
        }
    }
    return status ? status : code;
}
