/* Pops that wait, on the machine alone: as many as may wait begin in one entry, and all of their
 * deadlines pass at once. CPU time of the longest entry until all have ended. Figures for people;
 * nothing is asserted.
 *
 *   wait_bench
 */
#define _GNU_SOURCE
#include "server/machine/machine.h"

#include "common/assert.h"
#include "common/limits.h"

#include <stdio.h>
#include <time.h>

/* SESSION_SLOTS: as in coordination/waiters.c. Sessions so far apart share one. */
enum { BLOCK_MS = 1000, NAME_BYTES = 16, SESSION_SLOTS = 4096 };

static uint64_t entries;
static int64_t time_ms;

static double now_ms(void)
{
    struct timespec time;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return (double)time.tv_sec * 1e3 + (double)time.tv_nsec / 1e6;
}

static void note_session(void *arg, Kv__Reply *reply)
{
    KV_ASSERT(reply->code == KV__CODE__OK);
    *(uint64_t *)arg = reply->session_open->session_id;
}

static void expect_no_answer(void *arg, Kv__Reply *reply)
{
    (void)arg;
    KV_ASSERT(!reply);
}

static void begin(struct kv_machine *machine)
{
    time_ms++;
    KV_ASSERT(kv_machine_begin(machine, ++entries, KV_MACHINE_VERSION, time_ms) == 0);
}

/* Returns its id. */
static uint64_t open_session(struct kv_machine *machine)
{
    Kv__SessionOpen open = KV__SESSION_OPEN__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    uint64_t id = 0;

    request.command_case = KV__REQUEST__COMMAND_SESSION_OPEN;
    request.session_open = &open;
    (void)kv_machine_execute(machine, &request, note_session, &id);
    return id;
}

/* Each on a list of its own. Behind each session so many others are opened that do nothing. */
static void begin_to_wait(struct kv_machine *machine, unsigned per_session, unsigned idle)
{
    char name[NAME_BYTES];
    Kv__SessionStamp stamp = KV__SESSION_STAMP__INIT;
    Kv__ListPop pop = KV__LIST_POP__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    request.command_case = KV__REQUEST__COMMAND_LIST_POP;
    request.list_pop = &pop;
    request.session = &stamp;
    pop.block_ms = BLOCK_MS;
    for (unsigned i = 0; i < KV_WAITERS_MAX; i++) {
        if (i % per_session == 0) {
            stamp.session_id = open_session(machine);
            stamp.sequence = 0;
            for (unsigned k = 0; k < idle; k++) {
                (void)open_session(machine);
            }
        }
        stamp.sequence++;
        pop.key.len = (size_t)snprintf(name, sizeof name, "list%u", i);
        pop.key.data = (uint8_t *)name;
        KV_ASSERT(!kv_machine_execute(machine, &request, expect_no_answer, NULL));
    }
}

static void measure(unsigned per_session, unsigned idle)
{
    struct kv_machine *machine;
    double start, took, longest = 0;
    unsigned n = 0;

    KV_ASSERT(kv_machine_open(&machine) == 0);
    begin(machine);
    start = now_ms();
    begin_to_wait(machine, per_session, idle);
    took = now_ms() - start;
    kv_machine_end(machine);
    time_ms += BLOCK_MS;
    for (; kv_machine_oldest_waiter(machine); n++) {
        start = now_ms();
        begin(machine);
        kv_machine_end(machine);
        longest = now_ms() - start > longest ? now_ms() - start : longest;
    }
    printf("%u pops, %4u a session, %4u idle ones between: begun in %.2f ms, ended by %u entries, "
           "the longest %.2f ms\n",
           KV_WAITERS_MAX,
           per_session,
           idle,
           took,
           n,
           longest);
    kv_machine_close(machine);
}

int main(void)
{
    measure(1, 0);
    measure(KV_SESSION_WINDOW, 0);
    measure(KV_SESSION_WINDOW, SESSION_SLOTS - 1);
    return 0;
}
