#include "server/machine/access/rights.h"

#include "server/machine/store/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct grants {
    const Kv__Grant **all;
    size_t n;
    const Kv__KeyRange **chosen; /* scratch, as large as `all` */
};

static void add_grants(struct grants *grants, Kv__Grant *const *more, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        grants->all[grants->n++] = more[i];
    }
}

/* Returns the memory that the spans take. */
static size_t
make_spans(const struct grants *grants, bool topics, enum kv_right right, struct kv_spans *spans)
{
    size_t n = 0;

    for (size_t i = 0; i < grants->n; i++) {
        const Kv__Grant *grant = grants->all[i];

        if ((bool)grant->topics == topics &&
            (right == KV_RIGHT_READ ? grant->read : grant->write)) {
            grants->chosen[n++] = grant->range;
        }
    }
    kv_spans_init(spans, grants->chosen, n);
    return spans->bytes;
}

struct kv_rights *kv_rights_new(const Kv__User *user, const Kv__Role *const *roles, size_t n_roles)
{
    const size_t most = (1 + n_roles) * KV_GRANTS_MAX;
    struct grants grants = {.all = kv_machine_alloc(most * sizeof(void *)),
                            .chosen = kv_machine_alloc(most * sizeof(void *))};
    const size_t rules_size = strlen(user->redis_rules) + 1;
    struct kv_rights *rights = kv_machine_alloc(sizeof *rights + rules_size);

    *rights = (struct kv_rights){
        .references = 1, .bytes = sizeof *rights + rules_size, .has_password = user->has_password};
    memcpy(rights->redis_rules, user->redis_rules, rules_size);
    (void)snprintf(rights->name, sizeof rights->name, "%s", user->name);
    for (size_t i = 0; i < user->n_roles; i++) {
        rights->is_root |= strcmp(user->roles[i], KV_ROLE_ROOT) == 0;
    }
    add_grants(&grants, user->grants, user->n_grants);
    for (size_t i = 0; i < n_roles; i++) {
        rights->operates |= roles[i]->operate != 0;
        add_grants(&grants, roles[i]->grants, roles[i]->n_grants);
    }
    rights->bytes += make_spans(&grants, false, KV_RIGHT_READ, &rights->read_keys);
    rights->bytes += make_spans(&grants, false, KV_RIGHT_WRITE, &rights->write_keys);
    rights->bytes += make_spans(&grants, true, KV_RIGHT_READ, &rights->read_topics);
    rights->bytes += make_spans(&grants, true, KV_RIGHT_WRITE, &rights->write_topics);
    free(grants.all);
    free(grants.chosen);
    return rights;
}

void kv_rights_release(struct kv_rights *rights)
{
    if (rights && --rights->references == 0) {
        kv_spans_deinit(&rights->read_keys);
        kv_spans_deinit(&rights->write_keys);
        kv_spans_deinit(&rights->read_topics);
        kv_spans_deinit(&rights->write_topics);
        free(rights);
    }
}

static bool hold_range(const struct kv_spans *spans, const struct kv_need *need)
{
    struct kv_bounds bounds;

    if (need->kind == KV_NEED_KEYS) {
        kv_bounds_of(need->range, &bounds);
    } else {
        kv_bounds_of_prefix(need->name, &bounds);
    }
    return kv_spans_hold(spans, bounds.start, bounds.has_end ? &bounds.end : NULL);
}

static bool hold(const struct kv_spans *spans, const struct kv_need *need)
{
    return need->kind == KV_NEED_KEY || need->kind == KV_NEED_TOPIC
               ? kv_spans_have(spans, need->name)
               : hold_range(spans, need);
}

unsigned kv_rights_lack(const struct kv_rights *rights, const struct kv_need *need)
{
    const bool topics = need->kind == KV_NEED_TOPIC || need->kind == KV_NEED_TOPICS;
    unsigned lack = 0;

    if (need->rights & KV_RIGHT_READ &&
        !hold(topics ? &rights->read_topics : &rights->read_keys, need)) {
        lack |= KV_RIGHT_READ;
    }
    if (need->rights & KV_RIGHT_WRITE &&
        !hold(topics ? &rights->write_topics : &rights->write_keys, need)) {
        lack |= KV_RIGHT_WRITE;
    }
    return lack;
}
