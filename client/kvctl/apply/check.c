/* The checks of a file that need the state of the cluster. They come before the first change. */
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/apply/apply.h"
#include "client/kvctl/cli/login.h"
#include "common/text/quote.h"
#include "proto/bytes.h"
#include "proto/gates.h"
#include "server/offline/validate.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

bool kvctl_apply_prunes(const struct kvctl_apply *apply,
                        enum kvctl_common kind,
                        const struct kvctl_item *present)
{
    return apply->kvctl->args.set[KVCTL_PRUNE] && apply->sections[kind] != 0 &&
           kind != KVCTL_COMMON_SETTINGS &&
           !kvctl_catalog_find(&apply->wanted[kind], present->name);
}

/* ---------------------------------------------------------------- settings */

bool kvctl_is_managed_setting(const char *name)
{
    static const char *const names[] = {"last-backup",
                                        "last-standby",
                                        "last-unrelated-backup",
                                        "epoch",
                                        "data-room",
                                        "memory-room",
                                        KVCTL_HOLD_SETTING};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

static void refuse_setting(struct kvctl_apply *apply,
                           const struct kvctl_target *target,
                           const struct kvctl_item *item)
{
    const struct kvctl_catalog *known = &target->present[KVCTL_COMMON_SETTINGS];
    const char **names = kvctl_apply_alloc(apply, known->n * sizeof *names);
    char quoted[KV_QUOTED_NAME_BYTES];
    const char *nearest;

    for (size_t i = 0; i < known->n; i++) {
        names[i] = known->items[i].setting->name;
    }
    nearest = kvctl_nearest_in(item->setting->name, names, known->n);
    kv_quote_name(kv_slice_of_proto(item->name), quoted, sizeof quoted);
    kvctl_wrong(&apply->document,
                item->line,
                "machine version %" PRIu64 " has no setting %s: %s%s%s",
                target->version,
                quoted,
                nearest ? "did you mean " : "kvctl config list --all shows those that it has",
                nearest ? nearest : "",
                nearest ? "?" : "");
}

/* Returns the setting with its value; NULL: it has a mistake. */
static Kv__ConfigEntry *resolve_setting(struct kvctl_apply *apply,
                                        const struct kvctl_target *target,
                                        const struct kvctl_item *item)
{
    const struct kvctl_item *known =
        kvctl_catalog_find(&target->present[KVCTL_COMMON_SETTINGS], item->name);
    Kv__ConfigEntry *entry = kvctl_apply_alloc(apply, sizeof *entry);
    const char *name = item->setting->name;
    char forms[KVCTL_FORMS_BYTES];

    if (kvctl_is_managed_setting(name)) {
        kvctl_wrong(&apply->document, item->line, "kvd manages the setting %s: remove it", name);
        return NULL;
    }
    if (!known) {
        refuse_setting(apply, target, item);
        return NULL;
    }
    *entry = *known->setting;
    if (strcmp(entry->unit, "text") == 0) {
        entry->text = item->setting->text;
        entry->value = entry->text.len;
    } else if (!kvctl_parse_setting(
                   (const char *)item->setting->text.data, entry->unit, &entry->value)) {
        kvctl_wrong(&apply->document,
                    item->line,
                    "%s must be %s",
                    name,
                    kvctl_setting_forms(entry->unit, forms));
        return NULL;
    } else if (entry->value > 0 && strcmp(entry->unit, "ms") == 0 &&
               isdigit(item->setting->text.data[item->setting->text.len - 1])) {
        kvctl_wrong(&apply->document, item->line, "%s needs a unit, as in 500ms, 90s or 1h", name);
        return NULL;
    } else if (entry->value < entry->min || entry->value > entry->max) {
        kvctl_wrong(&apply->document,
                    item->line,
                    "%s is %" PRIu64 " to %" PRIu64 " %s, not %" PRIu64,
                    name,
                    entry->min,
                    entry->max,
                    entry->unit,
                    entry->value);
        return NULL;
    }
    return entry;
}

static void resolve_settings(struct kvctl_apply *apply)
{
    struct kvctl_catalog *wanted = &apply->wanted[KVCTL_COMMON_SETTINGS];
    const struct kvctl_catalog written = *wanted;
    const struct kvctl_item *share;
    struct kv_error error;

    *wanted = (struct kvctl_catalog){.arena = written.arena};
    for (size_t i = 0; i < written.n; i++) {
        Kv__ConfigEntry *entry = NULL;
        struct kvctl_item *item;

        for (size_t t = 0; t < apply->n_targets && (t == 0 || entry); t++) {
            entry = resolve_setting(apply, &apply->targets[t], &written.items[i]);
        }
        if (entry && (item = kvctl_catalog_add_setting(wanted, entry))) {
            const int status = kv_offline_validate(item->request, &error);

            item->line = written.items[i].line;
            /* A later server may have further settings, and wider bounds. */
            if (status != 0 && status != KV_NOT_FOUND &&
                (entry->text.len > 0 || strcmp(entry->name, "voters") == 0)) {
                kvctl_wrong(&apply->document, item->line, "%s", error.message);
            }
        } else if (entry) {
            kvctl_wrong(&apply->document, written.items[i].line, "out of memory");
        }
    }
    share = kvctl_catalog_find(wanted, kv_proto_str("history-share"));
    if (share && share->setting->value != 0 &&
        kvctl_catalog_find(wanted, kv_proto_str("history-bytes"))) {
        kvctl_wrong(&apply->document,
                    share->line,
                    "history-share decides history-bytes: remove one of the two");
    }
}

/* ---------------------------------------------------------------- sizes and versions */

static void check_version(struct kvctl_apply *apply,
                          const struct kvctl_target *target,
                          size_t line,
                          const char *what,
                          uint32_t since)
{
    if (target->version < since) {
        kvctl_wrong(&apply->document,
                    line,
                    "%s machine version %u, and the cluster has %" PRIu64
                    ": upgrade all nodes, and see kvctl cluster upgrade",
                    what,
                    since,
                    target->version);
    }
}

/* Deletions come last, so the new items must fit beside all present ones. */
static void
check_section(struct kvctl_apply *apply, const struct kvctl_target *target, enum kvctl_common kind)
{
    static const size_t most[KVCTL_N_COMMON] = {[KVCTL_COMMON_QUOTAS] = KV_QUOTAS_MAX,
                                                [KVCTL_COMMON_ROLES] = KV_ROLES_MAX,
                                                [KVCTL_COMMON_USERS] = KV_USERS_MAX};
    const struct kvctl_catalog *wanted = &apply->wanted[kind], *present = &target->present[kind];
    size_t n = wanted->n, name_bytes = 0, n_pruned = 0;

    for (size_t i = 0; i < wanted->n; i++) {
        name_bytes += wanted->items[i].name.len;
    }
    for (size_t i = 0; i < present->n; i++) {
        if (!kvctl_catalog_find(wanted, present->items[i].name)) {
            n++;
            name_bytes += present->items[i].name.len;
            n_pruned += kvctl_apply_prunes(apply, kind, &present->items[i]);
        }
    }
    if (wanted->n > 0) {
        const struct kv_gate *gate =
            kv_gate_find(&kv__request__descriptor, wanted->items[0].request->command_case);

        check_version(apply, target, apply->sections[kind], "this section needs", gate->since);
    }
    if (kind == KVCTL_COMMON_PROTECTED ? !kv_offline_can_protect(n, name_bytes) : n > most[kind]) {
        kvctl_wrong(&apply->document,
                    apply->sections[kind],
                    "%s would have %zu entries before any deletion, which exceeds the limit of a "
                    "cluster: delete some first",
                    kvctl_section_name(kind),
                    n);
    }
    /* YAML that is cut off at the end of a line is still valid. */
    if (n_pruned > 1 && 2 * n_pruned > present->n && !apply->kvctl->args.set[KVCTL_YES]) {
        if (kvctl_apply_is_dry(apply)) {
            kvctl_shards_note(apply->shards,
                              "a real run needs --yes: it deletes most of %s",
                              kvctl_section_name(kind));
            return;
        }
        kvctl_wrong(&apply->document,
                    apply->sections[kind],
                    "--prune would delete %zu of the %zu entries of %s: if the file is complete, "
                    "add --yes",
                    n_pruned,
                    present->n,
                    kvctl_section_name(kind));
    }
}

/* Returns the most bytes that the users or roles take during the run, without their secrets. */
static size_t bytes_at_peak(const struct kvctl_apply *apply,
                            const struct kvctl_target *target,
                            enum kvctl_common kind)
{
    const struct kvctl_catalog *wanted = &apply->wanted[kind], *present = &target->present[kind];
    size_t size = 0;

    for (size_t i = 0; i < wanted->n; i++) {
        size += protobuf_c_message_get_packed_size(kind == KVCTL_COMMON_USERS
                                                       ? &wanted->items[i].user->base
                                                       : &wanted->items[i].role->base);
    }
    for (size_t i = 0; i < present->n; i++) {
        const struct kvctl_item *item = &present->items[i];

        size += kvctl_catalog_find(wanted, item->name) ? 0 : item->canonical.size;
    }
    return size;
}

/* ---------------------------------------------------------------- users */

bool kvctl_can_administer(const Kv__User *user, bool has_password)
{
    bool has_role = false;

    for (size_t i = 0; user && i < user->n_roles; i++) {
        has_role |= strcmp(user->roles[i], KVCTL_ROOT_ROLE) == 0;
    }
    return has_role && user->enabled &&
           (has_password || user->by_certificate || strcmp(user->name, KVCTL_DEFAULT_USER) == 0);
}

static bool will_have_password(const struct kvctl_item *wanted, const struct kvctl_item *present)
{
    const struct kvctl_user_plan *plan = wanted->details;

    return plan->names_passwords ? wanted->user->has_password
                                 : present && present->user->has_password;
}

bool kvctl_will_administer(const struct kvctl_item *wanted, const struct kvctl_item *present)
{
    return kvctl_can_administer(wanted->user, will_have_password(wanted, present));
}

/* Without TLS, nothing shows that the nodes accept a certificate. */
static bool is_usable_root(const struct kvctl_apply *apply, const Kv__User *user, bool has_password)
{
    const struct kvctl_login *login = apply->kvctl->login;
    Kv__User usable = *user;

    usable.by_certificate &= login->has_tls || login->local_dir;
    return kvctl_can_administer(&usable, has_password);
}

static void check_root_stays(struct kvctl_apply *apply, const struct kvctl_target *target)
{
    const struct kvctl_catalog *wanted = &apply->wanted[KVCTL_COMMON_USERS];
    const struct kvctl_catalog *present = &target->present[KVCTL_COMMON_USERS];
    const struct kvctl_item *root = NULL, *entry;

    for (size_t i = 0; i < wanted->n; i++) {
        const struct kvctl_item *item = &wanted->items[i];

        if (is_usable_root(apply,
                           item->user,
                           will_have_password(item, kvctl_catalog_find(present, item->name)))) {
            return;
        }
    }
    for (size_t i = 0; i < present->n; i++) {
        const struct kvctl_item *item = &present->items[i];

        if (is_usable_root(apply, item->user, item->user->has_password)) {
            if (!kvctl_catalog_find(wanted, item->name) &&
                !kvctl_apply_prunes(apply, KVCTL_COMMON_USERS, item)) {
                return;
            }
            root = item;
        }
    }
    if (root) {
        entry = kvctl_catalog_find(wanted, root->name);
        kvctl_wrong(&apply->document,
                    entry ? entry->line : apply->sections[KVCTL_COMMON_USERS],
                    "no user with the role root could log in afterwards: keep user %s as it is, or "
                    "add another root. One with only a certificate counts if kvctl uses TLS",
                    root->user->name);
    }
}

static void check_roles_of(struct kvctl_apply *apply,
                           const struct kvctl_target *target,
                           const Kv__User *user,
                           size_t line)
{
    for (size_t i = 0; i < user->n_roles; i++) {
        const ProtobufCBinaryData name = kv_proto_str(user->roles[i]);
        const struct kvctl_item *role =
            kvctl_catalog_find(&target->present[KVCTL_COMMON_ROLES], name);

        if (role ? kvctl_apply_prunes(apply, KVCTL_COMMON_ROLES, role)
                 : strcmp(user->roles[i], KVCTL_ROOT_ROLE) != 0 &&
                       !kvctl_catalog_find(&apply->wanted[KVCTL_COMMON_ROLES], name)) {
            kvctl_wrong(&apply->document,
                        line,
                        "user %s has the role %s, which %s: add it to roles",
                        user->name,
                        user->roles[i],
                        role ? "--prune would delete" : "does not exist");
        }
    }
}

static void check_default(struct kvctl_apply *apply,
                          const struct kvctl_target *target,
                          const struct kvctl_item *item)
{
    const struct kvctl_user_plan *plan = item->details;
    const struct kvctl_item *present =
        kvctl_catalog_find(&target->present[KVCTL_COMMON_USERS], item->name);
    const bool was_open = present && present->user->enabled && !present->user->has_password;

    /* Else the output of --print could open another cluster to every client. */
    if (!plan->names_passwords && !present) {
        kvctl_wrong(&apply->document,
                    item->line,
                    "a new user default needs passwords; [] admits all clients without a login");
    } else if (!was_open && item->user->enabled && !will_have_password(item, present)) {
        kvctl_shards_note(apply->shards,
                          "warning: default has no password in this file, so clients without a "
                          "login get its rights");
    }
}

static void check_user(struct kvctl_apply *apply,
                       const struct kvctl_target *target,
                       const struct kvctl_item *item)
{
    const struct kvctl_user_plan *plan = item->details;
    const Kv__User *user = item->user;
    const char *what = user->n_passwords > 1                    ? "a second password needs"
                       : user->n_access_keys > 0                ? "a stored access key needs"
                       : item->request->user_set->set_work_case ? "work and work_per_s need"
                                                                : NULL;

    check_roles_of(apply, target, user, plan->roles_line);
    if (what) {
        check_version(apply, target, item->line, what, KV_SINCE_ROTATION);
    }
    if (user->n_access_keys > 0 && !target->is_root && !target->becomes_root) {
        kvctl_wrong(&apply->document,
                    item->line,
                    "access keys need a login with the role root, also while users are off: add "
                    "--user, which may name a root of this file that has a password. Or apply the "
                    "file without its keys first");
    }
    if (strcmp(user->name, KVCTL_DEFAULT_USER) == 0) {
        check_default(apply, target, item);
    }
}

struct key_owner {
    const char *id;
    const struct kvctl_item *user;
};

static int compare_owners(const void *a, const void *b)
{
    const struct key_owner *left = a, *right = b;
    const int order = strcmp(left->id, right->id);

    return order ? order
                 : (left->user->line > right->user->line) - (left->user->line < right->user->line);
}

/* An id has one user at each moment, so it cannot pass to another one without a gap. */
static void check_key_ids(struct kvctl_apply *apply, const struct kvctl_target *target)
{
    const struct kvctl_catalog *catalogs[] = {&target->present[KVCTL_COMMON_USERS],
                                              &apply->wanted[KVCTL_COMMON_USERS]};
    struct key_owner *owners = kvctl_apply_alloc(
        apply, (catalogs[0]->n + catalogs[1]->n) * KV_USER_ACCESS_KEYS_MAX * sizeof *owners);
    size_t n = 0;

    for (size_t c = 0; c < 2; c++) {
        for (size_t i = 0; i < catalogs[c]->n; i++) {
            const struct kvctl_item *item = &catalogs[c]->items[i];

            for (size_t k = 0; k < item->user->n_access_keys && k < KV_USER_ACCESS_KEYS_MAX; k++) {
                owners[n++] = (struct key_owner){item->user->access_keys[k]->id, item};
            }
        }
    }
    qsort(owners, n, sizeof *owners, compare_owners);
    for (size_t i = 1; i < n; i++) {
        const char *other = owners[i - 1].user->user->name;

        if (strcmp(owners[i].id, owners[i - 1].id) == 0 &&
            strcmp(owners[i].user->user->name, other) != 0) {
            kvctl_wrong(&apply->document,
                        owners[i].user->line,
                        "user %s has the access key %s: use a new id",
                        other,
                        owners[i].id);
        }
    }
}

static void check_users(struct kvctl_apply *apply, const struct kvctl_target *target)
{
    const struct kvctl_catalog *wanted = &apply->wanted[KVCTL_COMMON_USERS];
    const struct kvctl_catalog *present = &target->present[KVCTL_COMMON_USERS];
    const size_t *lines = apply->sections;

    for (size_t i = 0; i < wanted->n; i++) {
        check_user(apply, target, &wanted->items[i]);
    }
    for (size_t i = 0; i < present->n; i++) {
        const struct kvctl_item *item = &present->items[i];

        if (!kvctl_catalog_find(wanted, item->name) &&
            !kvctl_apply_prunes(apply, KVCTL_COMMON_USERS, item)) {
            check_roles_of(apply, target, item->user, lines[KVCTL_COMMON_ROLES]);
        }
    }
    check_key_ids(apply, target);
    check_root_stays(apply, target);
    if (bytes_at_peak(apply, target, KVCTL_COMMON_USERS) +
            bytes_at_peak(apply, target, KVCTL_COMMON_ROLES) >
        KV_USERS_BYTES_MAX) {
        kvctl_wrong(&apply->document,
                    lines[lines[KVCTL_COMMON_USERS] ? KVCTL_COMMON_USERS : KVCTL_COMMON_ROLES],
                    "users and roles would take more than %llu bytes: share grants by roles",
                    KV_USERS_BYTES_MAX);
    }
}

void kvctl_apply_check(struct kvctl_apply *apply)
{
    resolve_settings(apply);
    for (size_t t = 0; t < apply->n_targets; t++) {
        for (enum kvctl_common kind = 0; kind < KVCTL_N_COMMON; kind++) {
            if (apply->sections[kind] != 0 && kind != KVCTL_COMMON_SETTINGS) {
                check_section(apply, &apply->targets[t], kind);
            }
        }
        check_users(apply, &apply->targets[t]);
    }
}
