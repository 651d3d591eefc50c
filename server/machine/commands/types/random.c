/* Choices by chance, and the command that chooses a key. */
#include "common/fiber.h"
#include "server/machine/commands/command.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/store/shards/filter.h"

#include <stdlib.h>
#include <string.h>

/* splitmix64 (Steele, Lea, Flood 2014). */
static uint64_t next_random(uint64_t *state)
{
    uint64_t z = *state += UINT64_C(0x9e3779b97f4a7c15);

    z = (z ^ z >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ z >> 27) * UINT64_C(0x94d049bb133111eb);
    return z ^ z >> 31;
}

/* Of a write, revision and number of the operation decide: all nodes choose alike. */
uint64_t kv_random_seed(struct kv_machine *machine)
{
    uint64_t state = (uint64_t)machine->store.revision;

    state = next_random(&state) ^ machine->operation;
    if (machine->reading) {
        state = next_random(&state) ^ machine->random_reads++;
    }
    return next_random(&state);
}

/* Notes the number in a table that has room; false: it is there already. Capacity is a power of
 * two. */
static bool note(uint64_t *table, size_t capacity, uint64_t number)
{
    size_t at = (size_t)(number * UINT64_C(0x9e3779b97f4a7c15) >> 20) & (capacity - 1);

    while (table[at] != 0 && table[at] != number + 1) {
        at = (at + 1) & (capacity - 1);
    }
    if (table[at] != 0) {
        return false;
    }
    table[at] = number + 1;
    return true;
}

static int compare_numbers(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    kv_fiber_step();
    return (x > y) - (x < y);
}

/* n different numbers below `count`, ascending: Floyd's algorithm, by which any n of them are as
 * likely as any others. */
static const uint64_t *choose_different(struct kv_machine *machine, uint64_t n, uint64_t count)
{
    uint64_t state = kv_random_seed(machine);
    size_t capacity = 4;
    uint64_t *table, *chosen;

    while (capacity < 2 * n) {
        capacity *= 2;
    }
    table = kv_reply_alloc(machine, capacity * sizeof *table);
    kv_fiber_prepare_copy(table, capacity * sizeof *table);
    memset(table, 0, capacity * sizeof *table);
    chosen = kv_reply_alloc(machine, n * sizeof *chosen);
    for (uint64_t i = 0; i < n; i++) {
        uint64_t greatest = count - n + i;

        kv_fiber_step();
        chosen[i] = next_random(&state) % (greatest + 1);
        if (!note(table, capacity, chosen[i])) {
            chosen[i] = greatest;
            (void)note(table, capacity, greatest);
        }
    }
    qsort(chosen, n, sizeof *chosen, compare_numbers);
    return chosen;
}

static const uint64_t *choose_any(struct kv_machine *machine, uint64_t n, uint64_t count)
{
    uint64_t *chosen = kv_reply_alloc(machine, n * sizeof *chosen);
    uint64_t state = kv_random_seed(machine);

    for (uint64_t i = 0; i < n; i++) {
        chosen[i] = next_random(&state) % count;
    }
    return chosen;
}

int kv_choose(struct kv_machine *machine,
              uint64_t length,
              struct kv_choice *choice,
              struct kv_answer *answer)
{
    const bool repeats = choice->repeats && length > 0;
    /* Beyond every work limit, and small enough to be counted. */
    const uint64_t most = repeats ? UINT32_MAX : length;
    const uint64_t wanted = choice->n > 0 ? choice->n : 1;
    int status;

    choice->n = wanted < most ? wanted : most;
    status = kv_machine_work(machine, choice->n, answer);
    if (status == 0) {
        choice->positions = repeats ? choose_any(machine, choice->n, length)
                                    : choose_different(machine, choice->n, length);
    }
    return status;
}

/* ---------------------------------------------------------------- keys */

int kv_validate_key_random(const Kv__Request *request,
                           const struct kv_machine_settings *settings,
                           struct kv_error *ret_error)
{
    const Kv__KeyRandom *command = request->key_random;
    int status = command->n_ranges > 0
                     ? 0
                     : kv_error_set(ret_error, KV_INVALID, "key_random names no ranges");

    for (size_t i = 0; i < command->n_ranges && status == 0; i++) {
        status = kv_check_listed_range(command->ranges[i], settings, ret_error);
    }
    return status;
}

/* Returns a key of the ranges, whatever its slot, and its range. NULL: they are empty. */
static const struct kv_record *draw_key(const struct kv_machine *machine,
                                        const Kv__KeyRandom *command,
                                        uint64_t *state,
                                        const Kv__KeyRange **ret_range)
{
    uint64_t n_seen = 0, rank = 0;

    /* Each range replaces the choice with its share of the keys so far. */
    for (size_t i = 0; i < command->n_ranges; i++) {
        uint64_t first, at;
        const uint64_t n = kv_count_keys(machine, command->ranges[i], &first);

        n_seen += n;
        at = n_seen > 0 ? next_random(state) % n_seen : 0;
        if (at < n) {
            rank = first + at;
            *ret_range = command->ranges[i];
        }
    }
    return n_seen > 0 ? kv_tree_nth(&machine->store.tree, rank) : NULL;
}

/* Draws until a key has a wanted slot. If those are too rare, it takes the first of them. */
static int choose_key(struct kv_machine *machine,
                      const Kv__KeyRandom *command,
                      struct kv_answer *answer,
                      const struct kv_record **ret_record)
{
    enum { DRAWS_MAX = 256 }; /* over all ranges */
    uint64_t state = kv_random_seed(machine);
    struct kv_slot_walk walk;
    int status = 0;

    for (size_t n_draws = 0; n_draws < DRAWS_MAX; n_draws += command->n_ranges) {
        const Kv__KeyRange *range = command->ranges[0];
        const struct kv_record *record = draw_key(machine, command, &state, &range);
        const struct kv_slot_filter filter = kv_slot_filter_of(&machine->store, range, 0);

        if (!record || kv_slot_filter_passes(&filter, kv_record_key(record))) {
            *ret_record = record;
            return 0;
        }
        machine->store.work++;
    }
    *ret_record = NULL;
    for (size_t i = 0; i < command->n_ranges && status == 0 && !*ret_record; i++) {
        kv_slot_walk_init(&walk, &machine->store, command->ranges[i]);
        status = kv_slot_walk_next(&walk, &answer->refusal, ret_record);
    }
    return status;
}

int kv_run_key_random(struct kv_machine *machine,
                      const Kv__Request *request,
                      struct kv_answer *answer)
{
    const Kv__KeyRandom *command = request->key_random;
    Kv__ElementsResult *result = &answer->result.elements;
    const struct kv_record *record = NULL;
    int status = kv_machine_work(machine, command->n_ranges, answer);

    status = status ? status : choose_key(machine, command, answer, &record);
    if (status != 0) {
        return status;
    }
    kv__elements_result__init(result);
    result->elements = kv_reply_alloc(machine, sizeof *result->elements);
    if (record) {
        result->elements[result->n_elements++] = kv_proto_of_slice(kv_record_key(record));
    }
    KV_ANSWER(answer, KEY_RANDOM, key_random, elements);
    return 0;
}
