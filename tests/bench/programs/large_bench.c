/* Single large writes on the machine alone: CPU time of the command, of the end of its entry, and
 * of the longest entry until all that it left is freed. Figures for people; nothing is asserted.
 *
 *   large_bench [elements of the deleted set]
 */
#define _GNU_SOURCE
#include "server/machine/machine.h"

#include "common/arena.h"
#include "common/assert.h"
#include "common/limits.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { MEMBERS = 100000, PART = 25000, OPERATIONS = 4096, RUNS = 5, NAME_BYTES = 10 };

static struct kv_machine *machine;
static struct kv_arena arena;
static uint64_t entries;

static double now_ms(void)
{
    struct timespec time;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return (double)time.tv_sec * 1e3 + (double)time.tv_nsec / 1e6;
}

static void *allocate(size_t size)
{
    void *memory = kv_arena_alloc(&arena, size);

    KV_ASSERT(memory);
    return memory;
}

static void expect_ok(void *arg, Kv__Reply *reply)
{
    (void)arg;
    KV_ASSERT(reply->code == KV__CODE__OK);
}

/* Time of the command, and of its entry's end. */
static void execute(const Kv__Request *request, double ret_ms[2])
{
    const double start = now_ms();
    double middle;

    entries++;
    KV_ASSERT(kv_machine_begin(machine, entries, KV_MACHINE_VERSION, (int64_t)entries) == 0);
    kv_machine_execute(machine, request, expect_ok, NULL);
    middle = now_ms();
    kv_machine_end(machine);
    ret_ms[0] = middle - start;
    ret_ms[1] = now_ms() - middle;
}

/* The longest of the entries that free what is left. */
static double reclaim(int64_t time_ms)
{
    double longest = 0, start;
    bool more = true;

    while (more) {
        start = now_ms();
        entries++;
        KV_ASSERT(kv_machine_begin(
                      machine, entries, KV_MACHINE_VERSION, time_ms + (int64_t)entries) == 0);
        kv_machine_end(machine);
        more = kv_machine_reclaim(machine);
        longest = now_ms() - start > longest ? now_ms() - start : longest;
    }
    return longest;
}

static int compare(const void *a, const void *b)
{
    const double x = *(const double *)a, y = *(const double *)b;

    return (x > y) - (x < y);
}

/* Each time on the same keys, which are deleted in between. */
static void measure(const char *what, const Kv__Request *request, const Kv__Request *clean)
{
    double command[RUNS], end[RUNS], both[2], ignored[2];

    for (unsigned i = 0; i < RUNS; i++) {
        if (clean) {
            execute(clean, ignored);
        }
        execute(request, both);
        command[i] = both[0];
        end[i] = both[1];
    }
    qsort(command, RUNS, sizeof command[0], compare);
    qsort(end, RUNS, sizeof end[0], compare);
    printf("%-48s %7.2f ms, end of its entry %6.2f ms\n", what, command[RUNS / 2], end[RUNS / 2]);
}

static ProtobufCBinaryData name_of(unsigned number)
{
    char *name = allocate(NAME_BYTES + 1);

    snprintf(name, NAME_BYTES + 1, "m%09u", number);
    return (ProtobufCBinaryData){NAME_BYTES, (uint8_t *)name};
}

static ProtobufCBinaryData text(const char *content)
{
    return (ProtobufCBinaryData){__builtin_strlen(content), (uint8_t *)(uintptr_t)content};
}

/* NOLINTNEXTLINE(bugprone-macro-parentheses): an initializer has none */
#define NEW(type, init) memcpy(allocate(sizeof(type)), &(const type)init, sizeof(type))

static Kv__Request *delete_of(const char *key)
{
    Kv__Request *request = NEW(Kv__Request, KV__REQUEST__INIT);

    request->command_case = KV__REQUEST__COMMAND_DELETE;
    request->delete_ = NEW(Kv__Delete, KV__DELETE__INIT);
    request->delete_->n_keys = 1;
    request->delete_->keys = allocate(sizeof(ProtobufCBinaryData));
    request->delete_->keys[0] = text(key);
    return request;
}

/* `step` 1: in order; otherwise any order that it makes. */
static Kv__Request *set_add_of(const char *key, unsigned first, unsigned n, unsigned step)
{
    Kv__Request *request = NEW(Kv__Request, KV__REQUEST__INIT);
    Kv__SetAdd *add = NEW(Kv__SetAdd, KV__SET_ADD__INIT);

    request->command_case = KV__REQUEST__COMMAND_SET_ADD;
    request->set_add = add;
    add->key = text(key);
    add->n_members = n;
    add->members = allocate(n * sizeof(ProtobufCBinaryData));
    for (unsigned i = 0; i < n; i++) {
        add->members[i] = name_of(first + (unsigned)((uint64_t)i * step % n));
    }
    return request;
}

static Kv__Request *zset_add_of(const char *key, unsigned first, unsigned n, unsigned step)
{
    Kv__Request *request = NEW(Kv__Request, KV__REQUEST__INIT);
    Kv__ZSetAdd *add = NEW(Kv__ZSetAdd, KV__ZSET_ADD__INIT);

    request->command_case = KV__REQUEST__COMMAND_ZSET_ADD;
    request->zset_add = add;
    add->key = text(key);
    add->n_members = n;
    add->members = allocate(n * sizeof(Kv__ZSetMember *));
    for (unsigned i = 0; i < n; i++) {
        add->members[i] = NEW(Kv__ZSetMember, KV__ZSET_MEMBER__INIT);
        add->members[i]->member = name_of(first + i);
        add->members[i]->score = (double)((uint64_t)i * step % n);
    }
    return request;
}

static Kv__Request *union_of(const char *a, const char *b, const char *store)
{
    Kv__Request *request = NEW(Kv__Request, KV__REQUEST__INIT);
    Kv__ZSetCombine *combine = NEW(Kv__ZSetCombine, KV__ZSET_COMBINE__INIT);

    request->command_case = KV__REQUEST__COMMAND_ZSET_COMBINE;
    request->zset_combine = combine;
    combine->combination = KV__COMBINATION__COMBINE_UNION;
    combine->n_keys = 2;
    combine->keys = allocate(2 * sizeof(ProtobufCBinaryData));
    combine->keys[0] = text(a);
    combine->keys[1] = text(b);
    combine->store = text(store);
    return request;
}

static Kv__Request *txn_of_puts(void)
{
    Kv__Request *request = NEW(Kv__Request, KV__REQUEST__INIT);
    Kv__Txn *txn = NEW(Kv__Txn, KV__TXN__INIT);

    request->command_case = KV__REQUEST__COMMAND_TXN;
    request->txn = txn;
    txn->n_then = OPERATIONS;
    txn->then = allocate(OPERATIONS * sizeof(Kv__Request *));
    for (unsigned i = 0; i < OPERATIONS; i++) {
        txn->then[i] = NEW(Kv__Request, KV__REQUEST__INIT);
        txn->then[i]->command_case = KV__REQUEST__COMMAND_PUT;
        txn->then[i]->put = NEW(Kv__Put, KV__PUT__INIT);
        txn->then[i]->put->key = name_of(i);
        txn->then[i]->put->value = text("v");
    }
    return request;
}

/* A set of n members, filled by commands of MEMBERS. */
static void measure_deletion(unsigned n)
{
    double ignored[2], took[2];

    for (unsigned first = 0; first < n; first += MEMBERS) {
        kv_arena_reset(&arena);
        execute(set_add_of("large", first, MEMBERS, 1), ignored);
    }
    (void)reclaim(INT64_C(3600000));
    execute(delete_of("large"), took);
    printf("delete of a set of %-10u %25.2f ms, end of its entry %6.2f ms, longest until it is "
           "freed %.2f ms\n",
           n,
           took[0],
           took[1],
           reclaim(INT64_C(7200000)));
}

int main(int argc, char **argv)
{
    const unsigned n = argc > 1 ? (unsigned)strtoul(argv[1], NULL, 10) : 1000000;

    kv_arena_init(&arena, SIZE_MAX / 2);
    KV_ASSERT(kv_machine_open(&machine) == 0);
    measure("set add, 100,000 members in order", set_add_of("a", 0, MEMBERS, 1), delete_of("a"));
    measure("set add, 100,000 members mixed", set_add_of("a", 0, MEMBERS, 7919), delete_of("a"));
    measure("zset add, 100,000 members in order", zset_add_of("a", 0, MEMBERS, 1), delete_of("a"));
    measure("zset add, 100,000 scores mixed", zset_add_of("a", 0, MEMBERS, 7919), delete_of("a"));
    measure("zset of 25,000", zset_add_of("z1", 0, PART, 7919), delete_of("z1"));
    measure("zset of 25,000", zset_add_of("z2", PART / 2, PART, 7919), delete_of("z2"));
    measure("union of the two, stored", union_of("z1", "z2", "z3"), delete_of("z3"));
    measure("transaction of 4,096 puts", txn_of_puts(), NULL);
    measure_deletion(n);
    kv_machine_close(machine);
    kv_arena_deinit(&arena);
    return 0;
}
