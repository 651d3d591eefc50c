/* Guard 24: the founding of a cluster by several directories, in every order, with crashes at every
 * write and directories that are emptied. When a majority has begun, a cluster may have
 * acknowledged something: then there is never another one, unless every directory of the first is
 * gone. */
#include "raft/members/identity.h"
#include "tests/support/c/raft/fake_disk.h"
#include "tests/support/c/random.h"
#include "tests/support/c/seeds.h"

#include "common/assert.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { NODES_MAX = 5, NAME_ID = 7 };

struct node {
    struct fake_disk *disk;
    struct kv_identity identity;
    bool is_up;
    bool has_ended; /* it said that it must not go on */
    bool was_emptied;
    uint64_t begun; /* the cluster by whose id its directory has begun a log */
};

struct world {
    struct node nodes[NODES_MAX + 1];
    unsigned n_nodes;
    uint64_t random;
    uint64_t step;
    uint64_t served; /* the newest cluster that could; and the numbers of its directories */
    uint64_t numbers[NODES_MAX + 1];
    unsigned n_clusters;
};

static uint64_t present_seed;

static uint64_t pick(struct world *world, uint64_t below)
{
    KV_ASSERT(below > 0);
    return kv_test_random_below(&world->random, below);
}

static bool is_left(const struct world *world, unsigned id)
{
    const struct kv_founder *founder = &world->nodes[id].identity.founders[id - 1];

    return founder->said != 0 && founder->said == world->numbers[id];
}

static void note_begin(struct world *world, const struct node *node)
{
    unsigned n = 0;

    for (unsigned i = 1; i <= world->n_nodes; i++) {
        n += world->nodes[i].begun == node->begun;
        if (world->served && world->served != node->begun && is_left(world, i)) {
            fail_msg("a second cluster, and node %u has the first one's files", i);
        }
    }
    if (n <= world->n_nodes / 2 || world->served == node->begun) {
        return;
    }
    for (unsigned i = 1; i <= world->n_nodes; i++) {
        world->numbers[i] = node->identity.founders[i - 1].number;
        if (world->nodes[i].begun != 0 && world->nodes[i].begun != node->begun) {
            fail_msg("node %u has begun another cluster", i);
        }
    }
    world->served = node->begun;
    world->n_clusters++;
}

/* The process alone, which leaves the page cache, or the power with it. */
static void end(struct world *world, struct node *node)
{
    node->is_up = false;
    if (pick(world, 2)) {
        fake_disk_crash(node->disk);
    } else {
        fake_disk_cut_at(node->disk, 0);
        fake_disk_close_all(node->disk);
    }
}

/* Its log is open, so that it votes from then on. */
static void begin(struct world *world, struct node *node)
{
    struct kv_identity *identity = &node->identity;
    struct kv_error error;

    assert_int_equal(node->begun, 0);
    if (kv_identity_begin(identity, fake_disk_ops(node->disk), &error) != 0) {
        assert_true(fake_disk_is_cut(node->disk));
        end(world, node);
        return;
    }
    node->begun = identity->cluster_id;
    note_begin(world, node);
}

static void start(struct world *world, struct node *node, unsigned id)
{
    struct kv_error error;
    bool missing;
    int status;

    node->identity = (struct kv_identity){
        .node_id = id, .name_id = NAME_ID, .name = "test", .n_founders = world->n_nodes};
    for (unsigned i = 0; i < world->n_nodes; i++) {
        node->identity.founders[i].id = i + 1;
    }
    node->is_up = true;
    status = kv_identity_read(&node->identity, fake_disk_ops(node->disk), &missing, &error);
    if (status == 0) {
        status = kv_identity_found(
            &node->identity, fake_disk_ops(node->disk), 1 + pick(world, UINT64_MAX), &error);
    }
    if (status != 0) {
        assert_true(fake_disk_is_cut(node->disk));
        end(world, node);
    }
}

static void hear(struct world *world, struct node *node, uint64_t from, bool is_answer)
{
    struct kv_net_identity said;
    struct kv_error error;
    bool has_changed;
    enum kv_heard heard;

    kv_identity_tell(&world->nodes[from].identity, &said);
    heard = kv_identity_hear(
        &node->identity, fake_disk_ops(node->disk), from, &said, &has_changed, &error);
    if (heard == KV_HEARD_FAILED) {
        assert_true(fake_disk_is_cut(node->disk));
        end(world, node);
        return;
    }
    if (heard == KV_HEARD_LOST && is_answer) {
        assert_true(node->was_emptied);
        /* A peer that has only heard of the cluster may forget it. */
        assert_true(world->nodes[from].identity.has_begun);
        node->has_ended = true;
        end(world, node);
    }
}

static void say_hello(struct world *world)
{
    unsigned from = 1 + (unsigned)pick(world, world->n_nodes);
    unsigned to = 1 + (unsigned)pick(world, world->n_nodes);

    if (from == to || !world->nodes[from].is_up || !world->nodes[to].is_up) {
        return;
    }
    hear(world, &world->nodes[to], from, false);
    /* The answer of a node that ends, since it could not write, may leave yet. */
    hear(world, &world->nodes[from], to, true);
}

static void empty(struct world *world, unsigned id)
{
    struct node *node = &world->nodes[id];

    fake_disk_free(node->disk);
    *node = (struct node){.disk = fake_disk_new(pick(world, 1u << 30)), .was_emptied = true};
}

static struct world new_world(uint64_t seed, unsigned n_nodes)
{
    struct world world = {.n_nodes = n_nodes, .random = kv_test_random_start(seed), .step = 1};

    for (unsigned i = 1; i <= n_nodes; i++) {
        world.nodes[i].disk = fake_disk_new(seed * 8 + i);
    }
    return world;
}

static void free_world(struct world *world)
{
    for (unsigned i = 1; i <= world->n_nodes; i++) {
        fake_disk_free(world->nodes[i].disk);
    }
}

static void do_something(struct world *world, unsigned crash_permille, unsigned empty_permille)
{
    unsigned id = 1 + (unsigned)pick(world, world->n_nodes);
    struct node *node = &world->nodes[id];

    world->step++;
    if (!node->is_up && !node->has_ended) {
        start(world, node, id);
    } else if (pick(world, 1000) < empty_permille) {
        empty(world, id);
    } else if (node->is_up && pick(world, 1000) < crash_permille) {
        if (pick(world, 2)) {
            fake_disk_cut_at(node->disk, 1 + pick(world, 12));
        } else {
            end(world, node);
        }
    } else if (node->is_up && node->identity.cluster_id != node->begun && pick(world, 4) == 0) {
        begin(world, node);
    } else {
        say_hello(world);
    }
}

/* All are started once more, then all stay up. */
static void let_found(struct world *world)
{
    for (unsigned i = 1; i <= world->n_nodes; i++) {
        world->nodes[i].has_ended = false;
    }
    for (int i = 0; i < 900; i++) {
        do_something(world, 0, 0);
    }
}

static void a_crash_at_any_write_is_no_harm(void **state)
{
    const struct kv_test_seeds seeds = kv_test_seeds(2000);

    (void)state;
    for (present_seed = seeds.first; present_seed <= seeds.last; present_seed++) {
        struct world world = new_world(present_seed, 1 + (unsigned)(present_seed % NODES_MAX));

        for (int i = 0; i < 300; i++) {
            do_something(&world, 60, 0);
        }
        let_found(&world);
        assert_int_equal(world.n_clusters, 1);
        for (unsigned i = 1; i <= world.n_nodes; i++) {
            assert_int_equal(world.nodes[i].identity.cluster_id, world.served);
        }
        free_world(&world);
    }
}

static void no_second_cluster_while_one_directory_is_left(void **state)
{
    const struct kv_test_seeds seeds = kv_test_seeds(2000);
    unsigned n_clusters = 0;
    unsigned n_ended = 0;

    (void)state;
    for (present_seed = seeds.first; present_seed <= seeds.last; present_seed++) {
        struct world world =
            new_world(present_seed, 2 + (unsigned)(present_seed % (NODES_MAX - 1)));

        for (int i = 0; i < 800; i++) {
            do_something(&world, 20, present_seed % 3 ? 15 : 60);
        }
        for (unsigned i = 1; i <= world.n_nodes; i++) {
            n_ended += world.nodes[i].has_ended;
        }
        n_clusters += world.n_clusters;
        free_world(&world);
    }
    assert_true(seeds.first == seeds.last || n_clusters > 100);
    assert_true(seeds.first == seeds.last || n_ended > 100);
}

/* Of fewer than half the members: whenever it happens, the others have a cluster in the end, and
 * nobody has another one. */
static void directories_emptied_during_the_founding_stop_nobody(void **state)
{
    const struct kv_test_seeds seeds = kv_test_seeds(2000);
    unsigned n_kept = 0;
    unsigned n_ended = 0;

    (void)state;
    for (present_seed = seeds.first; present_seed <= seeds.last; present_seed++) {
        unsigned n_nodes = 3 + (unsigned)(present_seed % (NODES_MAX - 2));
        struct world world = new_world(present_seed, n_nodes);

        for (unsigned i = 0; i < (n_nodes - 1) / 2; i++) {
            for (uint64_t n = pick(&world, 10 * n_nodes); n > 0; n--) {
                do_something(&world, 40, 0);
            }
            empty(&world, 1 + i);
        }
        let_found(&world);
        assert_int_equal(world.n_clusters, 1);
        for (unsigned i = 1; i <= n_nodes; i++) {
            const struct node *node = &world.nodes[i];

            n_kept += node->was_emptied && !node->has_ended;
            n_ended += node->has_ended;
            assert_true(node->has_ended || node->identity.cluster_id == world.served);
        }
        free_world(&world);
    }
    assert_true(seeds.first == seeds.last || (n_kept > 100 && n_ended > 100));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_crash_at_any_write_is_no_harm),
        cmocka_unit_test(no_second_cluster_while_one_directory_is_left),
        cmocka_unit_test(directories_emptied_during_the_founding_stop_nobody),
    };
    int n_failed = cmocka_run_group_tests(tests, NULL, NULL);

    if (n_failed > 0) {
        print_error("the failing seed: %llu\n", (unsigned long long)present_seed);
    }
    return n_failed;
}
