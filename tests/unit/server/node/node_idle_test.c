/* When the process of an idle node makes malloc give memory back. */
#include "server/memory.h"
#include "tests/support/c/node/cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { TURN_MS = 500, END_MS = 600000 };

static void trims_become_rare_and_do_not_end(void **state)
{
    struct cluster *cluster = cluster_new_started(1, 1);
    struct kv_memory memory;
    unsigned trims = 0;

    (void)state;
    kv_memory_init(&memory, 0);
    for (uint64_t now_ms = TURN_MS; now_ms <= END_MS; now_ms += TURN_MS) {
        kv_memory_turn(&memory, cluster_node(cluster, 1), now_ms);
        trims += memory.trimmed_ms == now_ms;
    }
    assert_in_range(memory.trimmed_ms, END_MS / 2, END_MS);
    assert_in_range(trims, 10, END_MS / TURN_MS / 10);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(trims_become_rare_and_do_not_end)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
