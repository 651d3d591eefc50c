/* The time of one check of rights, by the number of the user's prefixes: finding the user among
 * 1,000, the rule of a put, and the search. */
#include "common/assert.h"
#include "server/machine/machine.h"
#include "tests/support/c/machine/request_text.h"

#include <stdio.h>
#include <time.h>

enum { USERS = 1000, KEYS = 1024, CHECKS = 4000000, RUNS = 5, ROLE_GRANTS = 256 };

static uint64_t log_index;

static void expect_ok(void *arg, Kv__Reply *reply)
{
    (void)arg;
    KV_ASSERT(reply->code == KV__CODE__OK);
}

/* Takes the request. */
static void apply(struct kv_machine *machine, Kv__Request *request)
{
    request->identity = KV_IDENTITY_ADMINISTRATOR;
    KV_ASSERT(kv_machine_begin(machine, ++log_index, KV_MACHINE_VERSION, 0) == 0);
    (void)kv_machine_execute(machine, request, expect_ok, NULL);
    kv_machine_end(machine);
    kv__request__free_unpacked(request, NULL);
}

static double now_ns(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e9 + (double)now.tv_nsec;
}

/* The user "0" has the identity 2. */
static struct kv_machine *open_machine(const char *stem, unsigned n_prefixes)
{
    struct kv_machine *machine = NULL;

    KV_ASSERT(kv_machine_open(&machine) == 0);
    for (unsigned i = 0; i < USERS; i++) {
        apply(machine, request_of("user_set { name: '%u' }", i));
    }
    for (unsigned i = 0; i < n_prefixes; i++) {
        apply(machine,
              request_of(
                  "role_set { name: '%u' grants { grant { range { start: '%s%04u/' special: 1 } "
                  "write: 1 } } }",
                  i / ROLE_GRANTS,
                  stem,
                  i));
        apply(machine, request_of("user_set { name: '0' add_roles: '%u' }", i / ROLE_GRANTS));
    }
    apply(machine, request_of("user_set { name: 'root' verifier: 'v' add_roles: 'root' }"));
    apply(machine, request_of("auth_set { mode: 2 }"));
    return machine;
}

/* Returns the best of some runs. The keys come in an order that the processor cannot guess. */
static double measure(const char *stem, unsigned n_prefixes)
{
    struct kv_machine *machine = open_machine(stem, n_prefixes);
    Kv__Request *puts[KEYS];
    struct kv_error error;
    uint32_t random = 1;
    double best_ns = 1e9;

    for (unsigned i = 0; i < KEYS; i++) {
        puts[i] =
            request_of("identity: 2 put { key: '%s%04u/key' }", stem, i * 2654435761u % n_prefixes);
    }
    for (unsigned run = 0; run < RUNS; run++) {
        const double began_ns = now_ns();
        double each_ns;

        for (unsigned i = 0; i < CHECKS; i++) {
            random = random * 1664525u + 1013904223u;
            KV_ASSERT(kv_machine_check_request(machine, puts[random >> 22], &error) == 0);
        }
        each_ns = (now_ns() - began_ns) / CHECKS;
        best_ns = each_ns < best_ns ? each_ns : best_ns;
    }
    for (unsigned i = 0; i < KEYS; i++) {
        kv__request__free_unpacked(puts[i], NULL);
    }
    kv_machine_close(machine);
    return best_ns;
}

int main(void)
{
    static const unsigned sizes[] = {1, 8, 64, 512, 8192};

    (void)printf("| prefixes | as 0001/ | as services/eu/0001/ |\n|---|---|---|\n");
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        (void)printf("| %u | %.0f ns | %.0f ns |\n",
                     sizes[i],
                     measure("", sizes[i]),
                     measure("services/eu/", sizes[i]));
    }
    return 0;
}
