/* What a node refuses while a cluster is founded, and later by what the founding has left: files
 * and hellos of other clusters, other members, other nodes. */
#include "raft/members/identity.h"
#include "tests/support/c/raft/fake_disk.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { NODES = 3, NAME_ID = 7, OTHER_NAME_ID = 8, NUMBER = 100 };

struct node {
    struct fake_disk *disk;
    struct kv_identity identity;
};

static struct node nodes[NODES + 1]; /* by id */
static struct kv_error error;

/* Members get the ids 1 to n; KV_INVALID and the like: why the directory is refused. */
static int start(struct node *node, uint64_t id, uint64_t name_id, size_t n_members)
{
    bool missing;
    int status;

    node->identity = (struct kv_identity){
        .node_id = id, .name_id = name_id, .name = "test", .n_founders = n_members};
    for (size_t i = 0; i < n_members; i++) {
        node->identity.founders[i].id = i + 1;
    }
    status = kv_identity_read(&node->identity, fake_disk_ops(node->disk), &missing, &error);
    return status != 0
               ? status
               : kv_identity_found(&node->identity, fake_disk_ops(node->disk), NUMBER + id, &error);
}

static enum kv_heard hear(struct node *node, uint64_t from_id, const struct kv_net_identity *said)
{
    bool has_changed;

    return kv_identity_hear(
        &node->identity, fake_disk_ops(node->disk), from_id, said, &has_changed, &error);
}

static struct kv_net_identity said_by(const struct node *node)
{
    struct kv_net_identity said;

    kv_identity_tell(&node->identity, &said);
    return said;
}

/* Each node hears each other one, so often that all know the cluster. */
static void found(void)
{
    for (int round = 0; round < 3; round++) {
        for (uint64_t to = 1; to <= NODES; to++) {
            for (uint64_t from = 1; from <= NODES; from++) {
                const struct kv_net_identity said = said_by(&nodes[from]);

                if (from != to) {
                    (void)hear(&nodes[to], from, &said);
                }
            }
        }
    }
    for (uint64_t id = 1; id <= NODES; id++) {
        assert_true(nodes[id].identity.cluster_id != 0);
        assert_int_equal(nodes[id].identity.cluster_id, nodes[1].identity.cluster_id);
    }
}

static int set_up(void **state)
{
    (void)state;
    for (uint64_t id = 1; id <= NODES; id++) {
        nodes[id].disk = fake_disk_new(id);
        assert_int_equal(start(&nodes[id], id, NAME_ID, NODES), 0);
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (uint64_t id = 1; id <= NODES; id++) {
        fake_disk_free(nodes[id].disk);
    }
    return 0;
}

static void expect_error(const char *text)
{
    if (!strstr(error.message, text)) {
        fail_msg("\"%s\" does not say \"%s\"", error.message, text);
    }
}

/* ---------------------------------------------------------------- files */

static void a_damaged_file_is_refused(void **state)
{
    uint64_t size;

    (void)state;
    found();
    assert_int_equal(start(&nodes[1], 1, NAME_ID, NODES), 0);
    (void)fake_disk_data(nodes[1].disk, "founding", &size);
    for (uint64_t offset = 0; offset < size - 4; offset++) {
        fake_disk_flip(nodes[1].disk, "founding", offset, offset % 8);
        assert_int_equal(start(&nodes[1], 1, NAME_ID, NODES), KV_CORRUPT);
        expect_error("disk/founding is damaged");
        fake_disk_flip(nodes[1].disk, "founding", offset, offset % 8);
    }
    fake_disk_resize(nodes[1].disk, "founding", size - 1);
    assert_int_equal(start(&nodes[1], 1, NAME_ID, NODES), KV_CORRUPT);
    fake_disk_fail_reads(nodes[1].disk, EIO);
    assert_int_equal(start(&nodes[1], 1, NAME_ID, NODES), KV_IO);
    expect_error("cannot read disk/founding");
}

static void a_file_of_another_node_or_cluster_is_refused(void **state)
{
    (void)state;
    found();
    assert_int_equal(start(&nodes[1], 2, NAME_ID, NODES), KV_WRONG_NODE);
    expect_error("was made for node 1 of cluster 7, this is node 2 of cluster 7");
    assert_int_equal(start(&nodes[1], 1, OTHER_NAME_ID, NODES), KV_WRONG_NODE);
    expect_error("this is node 1 of cluster 8: use the right --data-dir");
}

static void a_file_of_other_members_is_refused(void **state)
{
    struct kv_identity *identity = &nodes[1].identity;
    bool missing;

    (void)state;
    found();
    assert_int_equal(start(&nodes[1], 1, NAME_ID, NODES - 1), KV_INVALID);
    expect_error("was made with other members than are configured now");
    *identity = (struct kv_identity){.node_id = 1, .name_id = NAME_ID, .n_founders = NODES};
    for (size_t i = 0; i < NODES; i++) {
        identity->founders[i].id = i == 0 ? 1 : i + 2;
    }
    assert_int_equal(kv_identity_read(identity, fake_disk_ops(nodes[1].disk), &missing, &error),
                     KV_INVALID);
}

/* ---------------------------------------------------------------- hellos */

static void a_founder_refuses_what_does_not_belong_to_the_cluster(void **state)
{
    struct kv_net_identity said = said_by(&nodes[2]);

    (void)state;
    assert_int_equal(hear(&nodes[1], NODES + 1, &said), KV_HEARD_REFUSED);
    expect_error("node 4 is not a member");
    said.name_id = OTHER_NAME_ID;
    assert_int_equal(hear(&nodes[1], 2, &said), KV_HEARD_REFUSED);
    expect_error("it belongs to a cluster of another name or cluster-id");
    said = said_by(&nodes[2]);
    said.n_members--;
    assert_int_equal(hear(&nodes[1], 2, &said), KV_HEARD_REFUSED);
    expect_error("it was started with other members: give all nodes the same");
}

static void a_member_refuses_what_does_not_belong_to_the_cluster(void **state)
{
    struct kv_net_identity said;

    (void)state;
    found();
    said = said_by(&nodes[2]);
    said.cluster_id++;
    assert_int_equal(hear(&nodes[1], 2, &said), KV_HEARD_REFUSED);
    expect_error("it is of cluster ");
    said.cluster_id--;
    said.numbers[2]++;
    assert_int_equal(hear(&nodes[1], 2, &said), KV_HEARD_REFUSED);
    expect_error("it is of a cluster of this id that was founded anew");
    said.cluster_id = 0;
    said.name_id = OTHER_NAME_ID;
    assert_int_equal(hear(&nodes[1], 2, &said), KV_HEARD_REFUSED);
    expect_error("it wants to found a cluster of another name");
}

/* A founder that missed the end of the founding learns the cluster from a member. */
static void a_late_founder_joins_with_the_same_members_alone(void **state)
{
    struct kv_net_identity said;
    struct node late = {.disk = fake_disk_copy(nodes[3].disk)};

    (void)state;
    found();
    assert_int_equal(start(&late, 3, NAME_ID, NODES), 0);
    said = said_by(&nodes[2]);
    said.members[0] = NODES + 1;
    assert_int_equal(hear(&late, 2, &said), KV_HEARD_REFUSED);
    expect_error("it was started with other members: give all nodes the same");
    said = said_by(&nodes[2]);
    fake_disk_fail_writes(late.disk, EIO);
    assert_int_equal(hear(&late, 2, &said), KV_HEARD_FAILED);
    assert_int_equal(late.identity.cluster_id, 0);
    fake_disk_fail_writes(late.disk, 0);
    assert_int_equal(hear(&late, 2, &said), KV_HEARD_SAME);
    assert_int_equal(late.identity.cluster_id, nodes[1].identity.cluster_id);
    fake_disk_free(late.disk);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_damaged_file_is_refused),
        CASE(a_file_of_another_node_or_cluster_is_refused),
        CASE(a_file_of_other_members_is_refused),
        CASE(a_founder_refuses_what_does_not_belong_to_the_cluster),
        CASE(a_member_refuses_what_does_not_belong_to_the_cluster),
        CASE(a_late_founder_joins_with_the_same_members_alone),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
