/* The order of the changes. All targets finish a stage before the next one begins:
 *
 *     1. settings, protected prefixes and quotas
 *     2. roles get their new rights, and keep the former ones
 *     3. users, each in one request: KVCTL_TURN_LOGIN, _USUAL and _DEMOTED
 *     4. roles lose their former rights
 *     5. deletions: users, roles, quotas, protected prefixes
 *     6. kvctl's own user
 *
 * So a client never lacks a right that it has before and after, and a root always exists. Each
 * request names a state and not a change, so it may be repeated, also by another run. */
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/apply/apply.h"
#include "common/format.h"
#include "common/text/quote.h"
#include "proto/bytes.h"

#include <string.h>

/* A setting may move one that was equal, and that one a third. The last round finds no change. */
enum { SETTING_ROUNDS_MAX = 4 };

/* ---------------------------------------------------------------- sending */

void kvctl_apply_note_failure(struct kvctl_apply *apply, const struct kv_error *error)
{
    if (apply->failure.status == 0) {
        apply->failure = *error;
    }
}

static void note_failed_step(const struct kvctl_step *step, const struct kv_error *error)
{
    const struct kvctl_item *item = step->wanted ? step->wanted : step->present;
    char name[KV_QUOTED_NAME_BYTES], shard[32] = "";
    struct kv_error failure;

    kv_quote_name(kv_slice_of_proto(item->name), name, sizeof name);
    if (step->shard != KVCTL_SEED) {
        kv_format(shard, sizeof shard, "shard %u: ", step->shard);
    }
    kv_error_set(&failure,
                 error->status,
                 "%s%s %s: %s",
                 shard,
                 kvctl_item_noun(step->kind),
                 name,
                 error->message);
    kvctl_apply_note_failure(step->apply, &failure);
}

static void on_reply(void *arg, int status, const Kv__Reply *reply, const struct kv_error *error)
{
    struct kvctl_step *step = arg;

    /* Another run, or an earlier attempt, may have deleted the item. */
    if (status != 0 && (step->wanted || status != KV_NOT_FOUND)) {
        note_failed_step(step, error);
        return;
    }
    step->is_done = true;
    if (status == 0 && reply->result_case == KV__REPLY__RESULT_USER_SET) {
        step->secrets = *reply->user_set;
        step->is_done = reply->user_set->changed;
    }
}

static int send_step(struct kvctl_step *step, const Kv__Request *request)
{
    struct kvctl_apply *apply = step->apply;

    step->is_done = kvctl_apply_is_dry(apply);
    if (apply->failure.status != 0 || kvctl_apply_is_dry(apply)) {
        return apply->failure.status;
    }
    return kvctl_shards_post(apply->shards, step->shard, request, on_reply, step);
}

static struct kvctl_step *copy_step(struct kvctl_apply *apply, const struct kvctl_step *step)
{
    struct kvctl_step *copy = kvctl_apply_alloc(apply, sizeof *copy);

    *copy = *step;
    copy->apply = apply;
    return copy;
}

int kvctl_apply_post(struct kvctl_apply *apply,
                     const struct kvctl_step *step,
                     const Kv__Request *request)
{
    struct kvctl_step *copy = copy_step(apply, step);

    *(apply->last_step ? &apply->last_step->next : &apply->first_step) = copy;
    apply->last_step = copy;
    return send_step(copy, request);
}

int kvctl_apply_flush(struct kvctl_apply *apply, int status)
{
    const int flushed = kvctl_shards_flush(apply->shards);

    if (apply->failure.status != 0) {
        apply->shards->error = apply->failure;
        return apply->failure.status;
    }
    return status ? status : flushed;
}

int kvctl_apply_reread(struct kvctl_apply *apply,
                       struct kvctl_target *target,
                       enum kvctl_common kind)
{
    target->present[kind].arena = &apply->arena;
    return kvctl_catalog_read(apply->shards, target->shard, kind, true, &target->present[kind]);
}

/* ---------------------------------------------------------------- roles */

/* Tells whether `role` allows, or audits, something that `other` does not by the same grant. */
static bool exceeds(const Kv__Role *role, const Kv__Role *other)
{
    for (size_t i = 0; i < role->n_grants; i++) {
        const Kv__Grant *grant = role->grants[i];
        bool is_covered = false;

        for (size_t j = 0; j < other->n_grants && !is_covered; j++) {
            is_covered = kvctl_grants_compare(grant, other->grants[j]) == 0 &&
                         grant->read <= other->grants[j]->read &&
                         grant->write <= other->grants[j]->write;
        }
        if (!is_covered) {
            return true;
        }
    }
    return role->operate > other->operate || role->audit > other->audit;
}

static size_t count_joined_grants(const Kv__Role *role, const Kv__Role *other)
{
    size_t n = role->n_grants + other->n_grants;

    for (size_t i = 0; i < role->n_grants; i++) {
        for (size_t j = 0; j < other->n_grants; j++) {
            n -= kvctl_grants_compare(role->grants[i], other->grants[j]) == 0;
        }
    }
    return n;
}

/* Tells whether the role keeps former rights until the users have changed. If the former and the
 * new grants do not fit together, the new ones replace them at once. */
static bool is_deferred(const struct kvctl_step *step)
{
    return step->kind == KVCTL_COMMON_ROLES && step->present &&
           exceeds(step->present->role, step->wanted->role) &&
           count_joined_grants(step->present->role, step->wanted->role) <= KV_GRANTS_MAX;
}

/* Adds the new rights of a deferred role. Its later step reports the whole change. */
static int widen(struct kvctl_apply *apply, const struct kvctl_step *step)
{
    Kv__RoleSet set = *step->wanted->request->role_set;
    Kv__GrantChange grants = *set.grants;

    if (!exceeds(step->wanted->role, step->present->role)) {
        return 0;
    }
    grants.clear_keys = grants.clear_topics = false;
    set.grants = &grants;
    set.operate |= step->present->role->operate;
    set.audit |= step->present->role->audit;
    return send_step(copy_step(apply, step), KVCTL_REQUEST(ROLE_SET, role_set, &set));
}

/* ---------------------------------------------------------------- the stages */

/* Sends the items that differ. `deferred` chooses stage 4 of the roles. */
static int set_items(struct kvctl_apply *apply, enum kvctl_common kind, bool deferred)
{
    const struct kvctl_catalog *wanted = &apply->wanted[kind];
    int status = 0;

    for (size_t t = 0; t < apply->n_targets; t++) {
        for (size_t i = 0; i < wanted->n && status == 0; i++) {
            const struct kvctl_step step = {
                .shard = apply->targets[t].shard,
                .kind = kind,
                .wanted = &wanted->items[i],
                .present =
                    kvctl_catalog_find(&apply->targets[t].present[kind], wanted->items[i].name)};

            if (step.present && kvctl_items_equal(step.wanted, step.present)) {
                continue;
            }
            if (is_deferred(&step) == deferred) {
                status = kvctl_apply_post(apply, &step, step.wanted->request);
            } else if (!deferred) {
                status = widen(apply, &step);
            }
        }
    }
    return kvctl_apply_flush(apply, status);
}

/* Reads the target's settings again, and names those that have moved with one of the file. */
static int follow_settings(struct kvctl_apply *apply, struct kvctl_target *target)
{
    const struct kvctl_catalog before = target->present[KVCTL_COMMON_SETTINGS];
    const int status = kvctl_apply_reread(apply, target, KVCTL_COMMON_SETTINGS);

    for (size_t i = 0; status == 0 && target == apply->targets && i < before.n; i++) {
        const struct kvctl_item *old = &before.items[i];
        const struct kvctl_item *now =
            kvctl_catalog_find(&target->present[KVCTL_COMMON_SETTINGS], old->name);
        char from[KV_AMOUNT_TEXT_BYTES], to[KV_AMOUNT_TEXT_BYTES];

        if (now && !kvctl_items_equal(old, now) && !kvctl_is_managed_setting(old->setting->name) &&
            !kvctl_catalog_find(&apply->wanted[KVCTL_COMMON_SETTINGS], old->name)) {
            kvctl_shards_note(apply->shards,
                              "this also changed %s from %s to %s",
                              old->setting->name,
                              kvctl_setting_text(old->setting->unit, old->setting->value, from),
                              kvctl_setting_text(now->setting->unit, now->setting->value, to));
        }
    }
    return status;
}

static int set_settings(struct kvctl_apply *apply)
{
    for (int round = 0; round < SETTING_ROUNDS_MAX; round++) {
        const struct kvctl_step *last = apply->last_step;
        int status = set_items(apply, KVCTL_COMMON_SETTINGS, false);

        if (last == apply->last_step || kvctl_apply_is_dry(apply)) {
            return status;
        }
        for (size_t t = 0; t < apply->n_targets && status == 0; t++) {
            status = follow_settings(apply, &apply->targets[t]);
        }
        if (status != 0) {
            return status;
        }
    }
    return kvctl_shards_refuse(apply->shards, "another client keeps changing the settings");
}

/* `own` chooses kvctl's own user, and else all other items. */
static int prune(struct kvctl_apply *apply, enum kvctl_common kind, bool own)
{
    int status = 0;

    for (size_t t = 0; t < apply->n_targets; t++) {
        const struct kvctl_catalog *present = &apply->targets[t].present[kind];

        for (size_t i = 0; i < present->n && status == 0; i++) {
            const struct kvctl_step step = {
                .shard = apply->targets[t].shard, .kind = kind, .present = &present->items[i]};
            const bool is_own = kind == KVCTL_COMMON_USERS && apply->own_user &&
                                strcmp(step.present->user->name, apply->own_user) == 0;
            struct kvctl_draft draft;

            if (is_own == own && kvctl_apply_prunes(apply, kind, step.present) &&
                kvctl_draft_delete(&draft, step.present)) {
                status = kvctl_apply_post(apply, &step, &draft.request);
            }
        }
    }
    return kvctl_apply_flush(apply, status);
}

int kvctl_apply_change(struct kvctl_apply *apply)
{
    int status = kvctl_apply_plan_users(apply);

    status = status ? status : set_settings(apply);
    status = status ? status : set_items(apply, KVCTL_COMMON_PROTECTED, false);
    status = status ? status : set_items(apply, KVCTL_COMMON_QUOTAS, false);
    status = status ? status : set_items(apply, KVCTL_COMMON_ROLES, false);
    status = status ? status : kvctl_apply_users(apply, KVCTL_TURN_LOGIN);
    status = status ? status : kvctl_apply_users(apply, KVCTL_TURN_USUAL);
    status = status ? status : kvctl_apply_users(apply, KVCTL_TURN_DEMOTED);
    status = status ? status : set_items(apply, KVCTL_COMMON_ROLES, true);
    status = status ? status : prune(apply, KVCTL_COMMON_USERS, false);
    status = status ? status : prune(apply, KVCTL_COMMON_ROLES, false);
    status = status ? status : prune(apply, KVCTL_COMMON_QUOTAS, false);
    status = status ? status : prune(apply, KVCTL_COMMON_PROTECTED, false);
    status = status ? status : kvctl_apply_users(apply, KVCTL_TURN_OWN);
    return status ? status : prune(apply, KVCTL_COMMON_USERS, true);
}
