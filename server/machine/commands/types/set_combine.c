/* Union, intersection and difference of sets. At any time one of them is open. */
#include "common/budget.h"
#include "common/fiber.h"
#include "server/machine/commands/command.h"
#include "server/machine/store/pack/pack.h"
#include "server/machine/types/map.h"

#include <stdlib.h>
#include <string.h>

/* Bytes of a member on the wire besides itself, at most. */
enum { MEMBER_OVERHEAD_BYTES = 8 };
/* Of a member's record: header, number of the set. */
enum { RECORD_OVERHEAD_BYTES = 48 };
/* A search in a set takes as long as a walk over so many members. */
enum { MEMBERS_PER_SEARCH = 6 };

struct members {
    struct kv_machine *machine;
    int64_t revision;
    struct kv_ref *items;
    size_t n, capacity;
};

int kv_validate_set_combine(const Kv__Request *request,
                            const struct kv_machine_settings *settings,
                            struct kv_error *ret_error)
{
    const Kv__SetCombine *command = request->set_combine;

    return kv_check_sources(&(struct kv_sources){.combination = command->combination,
                                                 .keys = command->keys,
                                                 .n_keys = command->n_keys,
                                                 .store = command->store},
                            settings,
                            ret_error);
}

static int open_set(const struct members *members,
                    ProtobufCBinaryData key,
                    struct kv_answer *answer,
                    struct kv_collection *ret_set)
{
    return kv_collection_open(&members->machine->store,
                              kv_slice_of_proto(key),
                              KV_MACHINE_TYPE_SET,
                              members->revision,
                              &answer->refusal,
                              ret_set);
}

/* All members of a set behind those that are there. */
static int append(struct members *members, ProtobufCBinaryData key, struct kv_answer *answer)
{
    struct kv_collection set;
    struct kv_map_cursor cursor;
    struct kv_ref name;
    int status = open_set(members, key, answer, &set);

    if (status != 0) {
        return status;
    }
    kv_map_seek(&set, kv_slice_of(NULL, 0), &cursor);
    while (status == 0 && kv_map_next_name(&cursor, &name)) {
        status = kv_machine_work(members->machine, cursor.n_visited, answer);
        cursor.n_visited = 0;
        members->items = kv_reply_grow(members->machine,
                                       members->items,
                                       members->n,
                                       &members->capacity,
                                       sizeof *members->items);
        members->items[members->n++] = name;
    }
    return status;
}

/* Looks up ascending names in a large set of now, by one walk. */
struct walk {
    struct kv_element_cursor cursor;
    struct kv_slice member; /* the last one that was read */
    uint64_t n_left;
    struct kv_pack_key memory;
};

static void step(struct walk *walk)
{
    kv_fiber_step();
    walk->member =
        kv_slice_after(kv_tree_next_key(&walk->cursor.tree, &walk->memory), KV_COLLECTION_ID_BYTES);
    walk->n_left--;
}

static bool walk_to(struct walk *walk, struct kv_slice name)
{
    int order;

    kv_fiber_step();
    while ((order = kv_slice_compare(walk->member, name)) < 0 && walk->n_left > 0) {
        step(walk);
    }
    return order == 0;
}

/* Keeps those that are in the set, or those that are not. */
static int
filter(struct members *members, ProtobufCBinaryData key, bool is_in, struct kv_answer *answer)
{
    struct kv_collection set;
    struct walk walk = {0};
    bool walks;
    size_t kept = 0;
    int status = open_set(members, key, answer, &set);

    if (status == 0) {
        status = kv_store_steps(&members->machine->store, members->n, &answer->refusal);
    }
    if (status != 0) {
        return status;
    }
    /* A search in the past counts work, and one for a long name memory: a walk would not. */
    walks = set.is_large && set.revision == 0 && set.large.count < MEMBERS_PER_SEARCH * members->n;
    if (walks) {
        kv_element_seek(&set, kv_slice_of(NULL, 0), &walk.cursor);
        walk.n_left = set.large.count;
        step(&walk);
    }
    for (size_t i = 0; i < members->n; i++) {
        union kv_ref_memory memory;
        const struct kv_slice name = kv_ref_read(members->items[i], &memory);

        kv_fiber_step();
        if ((walks && name.size <= KV_KEY_BYTES_MAX ? walk_to(&walk, name)
                                                    : kv_map_has(&set, name)) == is_in) {
            members->items[kept++] = members->items[i];
        }
    }
    members->n = kept;
    return 0;
}

static int compare(const void *a, const void *b)
{
    kv_fiber_step();
    return kv_ref_compare(a, b);
}

/* Sorts n items, of which the first n_left and the others are sorted already. */
static void merge(struct kv_ref *items, size_t n_left, size_t n)
{
    const size_t bytes = n_left * sizeof *items;
    struct kv_ref *left = malloc(bytes);

    if (!left) {
        qsort(items, n, sizeof *items, compare);
        return;
    }
    kv_budget_charge(KV_BUDGET_REPLIES, (int64_t)bytes);
    kv_fiber_prepare_copy(left, bytes);
    memcpy(left, items, bytes);
    for (size_t i = 0, right = n_left, to = 0; i < n_left; to++) {
        kv_fiber_step();
        items[to] = right < n && compare(&items[right], &left[i]) < 0 ? items[right++] : left[i++];
    }
    free(left);
    kv_budget_charge(KV_BUDGET_REPLIES, -(int64_t)bytes);
}

/* Appends the members of one or more sets in order, with their duplicates. */
static int append_sorted(struct members *members,
                         const ProtobufCBinaryData *keys,
                         size_t n_keys,
                         struct kv_answer *answer)
{
    const size_t first = members->n, half = n_keys / 2;
    size_t middle;
    int status;

    if (n_keys == 1) {
        return append(members, keys[0], answer);
    }
    status = append_sorted(members, keys, half, answer);
    middle = members->n;
    status = status ? status : append_sorted(members, keys + half, n_keys - half, answer);
    if (status == 0 && first < middle && middle < members->n) {
        merge(members->items + first, middle - first, members->n - first);
    }
    return status;
}

static int unite(struct members *members, const Kv__SetCombine *command, struct kv_answer *answer)
{
    const int status = append_sorted(members, command->keys, command->n_keys, answer);
    size_t kept = 0;

    if (status != 0) {
        return status;
    }
    for (size_t i = 0; i < members->n; i++) {
        if (kept == 0 || compare(&members->items[kept - 1], &members->items[i]) != 0) {
            members->items[kept++] = members->items[i];
        }
    }
    members->n = kept;
    return 0;
}

/* The set with the fewest members; all keys are looked at, so that a wrong type is always told. */
static int find_least(const struct members *members,
                      const Kv__SetCombine *command,
                      struct kv_answer *answer,
                      size_t *ret_least)
{
    uint64_t fewest = UINT64_MAX;

    for (size_t i = 0; i < command->n_keys; i++) {
        struct kv_collection set;
        int status = open_set(members, command->keys[i], answer, &set);

        if (status != 0) {
            return status;
        }
        if (kv_collection_count(&set) < fewest) {
            fewest = kv_collection_count(&set);
            *ret_least = i;
        }
    }
    return 0;
}

/* An intersection begins with the smallest set, a difference with the first. */
static int narrow(struct members *members, const Kv__SetCombine *command, struct kv_answer *answer)
{
    const bool is_in = command->combination == KV__COMBINATION__COMBINE_INTERSECTION;
    size_t least = 0;
    size_t base;
    int status = find_least(members, command, answer, &least);

    base = is_in ? least : 0;
    if (status == 0) {
        status = append(members, command->keys[base], answer);
    }
    for (size_t i = 0; i < command->n_keys && status == 0; i++) {
        if (i != base) {
            status = filter(members, command->keys[i], is_in, answer);
        }
    }
    return status;
}

static int store(struct members *members, ProtobufCBinaryData key, struct kv_answer *answer)
{
    struct kv_collection set;
    uint64_t bytes = 0;
    int status = kv_machine_work(members->machine, members->n, answer);

    for (size_t i = 0; i < members->n; i++) {
        bytes += members->items[i].size + RECORD_OVERHEAD_BYTES;
    }
    if (status == 0) {
        status = kv_machine_check_written(members->machine, bytes, answer);
    }
    if (status != 0) {
        return status;
    }
    kv_collection_create(
        &members->machine->store, kv_slice_of_proto(key), KV_MACHINE_TYPE_SET, &set);
    for (size_t i = 0; i < members->n; i++) {
        union kv_ref_memory memory;

        (void)kv_map_put(&set, kv_ref_read(members->items[i], &memory), kv_slice_of(NULL, 0));
    }
    kv_collection_commit(&set);
    answer->result.elements.stored = members->n;
    return 0;
}

static int give(const struct members *members, struct kv_answer *answer)
{
    Kv__ElementsResult *result = &answer->result.elements;
    uint64_t bytes = 0;

    for (size_t i = 0; i < members->n; i++) {
        bytes += members->items[i].size + MEMBER_OVERHEAD_BYTES;
    }
    if (bytes > kv_reply_room(members->machine)) {
        return kv_reply_too_large(members->machine, answer, "store it, and read that in pieces");
    }
    result->n_elements = members->n;
    result->elements = kv_reply_alloc(members->machine, members->n * sizeof *result->elements);
    for (size_t i = 0; i < members->n; i++) {
        kv_fiber_step();
        result->elements[i] =
            kv_proto_of_slice(kv_ref_copy(members->items[i], &members->machine->store.copies));
    }
    return 0;
}

int kv_run_set_combine(struct kv_machine *machine,
                       const Kv__Request *request,
                       struct kv_answer *answer)
{
    const Kv__SetCombine *command = request->set_combine;
    struct members members = {.machine = machine, .revision = command->at_revision};
    int status = kv_machine_work(machine, command->n_keys, answer);

    kv__elements_result__init(&answer->result.elements);
    if (status == 0) {
        status = command->combination == KV__COMBINATION__COMBINE_UNION
                     ? unite(&members, command, answer)
                     : narrow(&members, command, answer);
    }
    if (status == 0) {
        status = command->store.len > 0 ? store(&members, command->store, answer)
                                        : give(&members, answer);
    }
    if (status == 0) {
        KV_ANSWER(answer, SET_COMBINE, set_combine, elements);
    }
    return status;
}
