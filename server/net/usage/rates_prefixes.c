#include "server/net/usage/rates_prefixes.h"

#include "common/assert.h"
#include "proto/needs.h"
#include "server/machine/access/users.h"
#include "server/machine/store/bounds.h"

#include <stdlib.h>
#include <string.h>

_Static_assert(KV_QUOTAS_MAX % 64 == 0 && KV_QUOTAS_MAX <= UINT16_MAX, "sets and places fit");

/* ---------------------------------------------------------------- ranges */

/* The quotas that have a key in common with a range: those of its start, and those whose prefix is
 * within it. */
struct overlap {
    const struct kv_directory_quota *of_start; /* the innermost; its parents follow */
    size_t from, to;
};

/* Returns the place of the first prefix that is not less than the key. */
static size_t place_of(const struct kv_directory *directory, struct kv_slice key)
{
    size_t low = 0;
    size_t high = directory->n_quotas;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (kv_slice_compare(directory->quotas[middle].prefix, key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct overlap overlap_of_range(const struct kv_directory *directory,
                                       const Kv__KeyRange *range)
{
    struct kv_bounds bounds;

    kv_bounds_of(range, &bounds);
    if (bounds.has_end && kv_slice_compare(bounds.start, bounds.end) >= 0) {
        return (struct overlap){0};
    }
    return (struct overlap){kv_directory_quota_of(directory, bounds.start),
                            place_of(directory, bounds.start),
                            bounds.has_end ? place_of(directory, bounds.end) : directory->n_quotas};
}

/* ---------------------------------------------------------------- rights */

static void set_add(struct kv_prefix_set *set, size_t place)
{
    set->words[place / 64] |= UINT64_C(1) << place % 64;
}

static void add_grants(const struct kv_directory *directory,
                       Kv__Grant *const *grants,
                       size_t n,
                       struct kv_prefix_set *set)
{
    for (size_t i = 0; i < n; i++) {
        const struct overlap overlap =
            grants[i]->topics ? (struct overlap){0} : overlap_of_range(directory, grants[i]->range);

        for (const struct kv_directory_quota *quota = overlap.of_start; quota;
             quota = quota->parent) {
            set_add(set, (size_t)(quota - directory->quotas));
        }
        for (size_t place = overlap.from; place < overlap.to; place++) {
            set_add(set, place);
        }
    }
}

static void add_roles(const struct kv_users *users,
                      const Kv__User *user,
                      const struct kv_prefix_set *of_roles,
                      struct kv_prefix_set *set)
{
    for (size_t i = 0; i < user->n_roles; i++) {
        const struct kv_prefix_set *of_role = &of_roles[kv_users_role_place(users, user->roles[i])];
        const bool is_root = strcmp(user->roles[i], KV_ROLE_ROOT) == 0;

        for (size_t k = 0; k < sizeof set->words / sizeof set->words[0]; k++) {
            set->words[k] |= is_root ? UINT64_MAX : of_role->words[k];
        }
    }
}

struct kv_prefix_set *kv_prefixes_reach(const struct kv_directory *directory,
                                        const struct kv_users *users)
{
    struct kv_prefix_set *of_roles;
    struct kv_prefix_set *of_users;

    if (users->mode != KV__AUTH_MODE__AUTH_ON || !directory->has_prefix_rates) {
        return NULL;
    }
    of_roles = calloc(users->n_roles + 1, sizeof *of_roles);
    of_users = calloc(users->n + 1, sizeof *of_users);
    if (!of_roles || !of_users) {
        kv_out_of_memory("the directory of users");
    }
    for (size_t i = 0; i < users->n_roles; i++) {
        const Kv__Role *role = users->roles[i]->record;

        add_grants(directory, role->grants, role->n_grants, &of_roles[i]);
    }
    for (size_t i = 0; i < users->n; i++) {
        const Kv__User *user = users->by_id[i]->record;

        add_grants(directory, user->grants, user->n_grants, &of_users[i]);
        add_roles(users, user, of_roles, &of_users[i]);
    }
    free(of_roles);
    return of_users;
}

/* Returns NULL when the user counts for every prefix. */
static const struct kv_prefix_set *reach_of(const struct kv_directory *directory,
                                            const struct kv_directory_user *user)
{
    size_t low = 0;
    size_t high = directory->n_users;

    if (!directory->reach || !user) {
        return NULL;
    }
    while (high - low > 1) {
        const size_t middle = low + (high - low) / 2;

        if (directory->users[middle]->id <= user->id) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return &directory->reach[low];
}

/* ---------------------------------------------------------------- requests */

struct walk {
    const struct kv_directory *directory;
    struct kv_prefix_tally *tally;
    uint64_t first_mark; /* of this request */
    bool is_operation;   /* not a compare */
};

/* Counts the place for this operation, and notes that all places up to `until` are being counted.
 * Returns the next place that may need it: so many ranges of one operation cost little. */
static size_t count(struct walk *walk, size_t place, size_t until)
{
    struct kv_prefix_tally *tally = walk->tally;
    const bool is_counted = tally->marks[place] == tally->mark;
    const size_t next = is_counted ? tally->counted_until[place] : place + 1;

    if (tally->marks[place] < walk->first_mark) {
        tally->places[tally->n++] = (uint16_t)place;
        tally->operations[place] = 0;
    }
    tally->operations[place] += walk->is_operation && !is_counted;
    tally->marks[place] = tally->mark;
    tally->counted_until[place] = (uint16_t)(until > next ? until : next);
    return next;
}

static void count_overlap(struct walk *walk, struct overlap overlap)
{
    for (const struct kv_directory_quota *quota = overlap.of_start; quota; quota = quota->parent) {
        const size_t place = (size_t)(quota - walk->directory->quotas);

        if (walk->tally->marks[place] == walk->tally->mark) {
            break; /* and so are its parents */
        }
        (void)count(walk, place, place + 1);
    }
    for (size_t place = overlap.from; place < overlap.to;) {
        place = count(walk, place, overlap.to);
    }
}

static int count_need(void *arg, const struct kv_need *need)
{
    struct walk *walk = arg;

    if (need->kind == KV_NEED_KEY) {
        count_overlap(
            walk, (struct overlap){.of_start = kv_directory_quota_of(walk->directory, need->name)});
    } else if (need->kind == KV_NEED_KEYS) {
        count_overlap(walk, overlap_of_range(walk->directory, need->range));
    }
    return 0;
}

/* Validation has bounded the depth. */
static void count_request(struct walk *walk, const Kv__Request *request)
{
    const Kv__Txn *txn = request->txn;

    walk->tally->mark++;
    walk->is_operation = request->command_case != KV__REQUEST__COMMAND_TXN;
    if (walk->is_operation) {
        (void)kv_command_needs(request, count_need, walk);
        return;
    }
    for (size_t i = 0; i < txn->n_compares; i++) {
        count_overlap(walk, overlap_of_range(walk->directory, txn->compares[i]->range));
    }
    for (size_t i = 0; i < txn->n_then; i++) {
        count_request(walk, txn->then[i]);
    }
    for (size_t i = 0; i < txn->n_otherwise; i++) {
        count_request(walk, txn->otherwise[i]);
    }
}

static void keep_reached(const struct kv_directory *directory,
                         const struct kv_directory_user *user,
                         struct kv_prefix_tally *tally)
{
    const struct kv_prefix_set *reach = tally->n > 0 ? reach_of(directory, user) : NULL;
    size_t kept = 0;

    for (size_t i = 0; i < tally->n; i++) {
        const uint16_t place = tally->places[i];

        if (!reach || reach->words[place / 64] >> place % 64 & 1) {
            /* A prefix that only compares touch counts once. */
            tally->operations[place] += tally->operations[place] == 0;
            tally->places[kept++] = place;
        }
    }
    tally->n = kept;
}

void kv_prefixes_tally(const struct kv_directory *directory,
                       const struct kv_directory_user *user,
                       const Kv__Request *request,
                       struct kv_prefix_tally *tally)
{
    struct walk walk = {.directory = directory, .tally = tally, .first_mark = tally->mark + 1};

    tally->n = 0;
    count_request(&walk, request);
    keep_reached(directory, user, tally);
}

bool kv_prefixes_tally_step(const struct kv_directory *directory,
                            const struct kv_directory_user *user,
                            const Kv__Request *request,
                            struct kv_long_tally *tally)
{
    struct walk walk = {.directory = directory, .tally = &tally->prefixes, .first_mark = 1};
    Kv__Txn part = *request->txn;
    Kv__Request step = *request;
    const size_t n_left = part.n_then - tally->n_done;
    const bool is_last = n_left <= KV_TALLY_STEP_OPERATIONS;

    if (n_left == 0) {
        return true;
    }
    step.txn = &part;
    part.n_compares = tally->n_done == 0 ? part.n_compares : 0;
    part.then += tally->n_done;
    part.n_then = is_last ? n_left : KV_TALLY_STEP_OPERATIONS;
    part.n_otherwise = is_last ? part.n_otherwise : 0;
    count_request(&walk, &step);
    tally->n_done += part.n_then;
    tally->operations += kv_rates_operations(&step);
    if (is_last) {
        keep_reached(directory, user, &tally->prefixes);
    }
    return is_last;
}

uint64_t kv_rates_operations(const Kv__Request *request)
{
    const Kv__Txn *txn = request->txn;
    uint64_t n = 0;

    if (request->command_case != KV__REQUEST__COMMAND_TXN) {
        return 1;
    }
    for (size_t i = 0; i < txn->n_then; i++) {
        n += kv_rates_operations(txn->then[i]);
    }
    for (size_t i = 0; i < txn->n_otherwise; i++) {
        n += kv_rates_operations(txn->otherwise[i]);
    }
    return n > 0 ? n : 1;
}
