#include "raft/members/identity.h"

#include "common/assert.h"
#include "common/bytes.h"
#include "common/crc32c.h"
#include "common/reached.h"
#include "raft/members/meta.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

/* "kvdfound" | u32 version | u32 stage | u64 node id | u64 name | u32 n | u32 zero |
 * n times u64 node id, u64 number | u32 crc of all before | u32 zero */
enum { HEAD_BYTES = 40, FOUNDER_BYTES = 16, TAIL_BYTES = 8, VERSION = 1 };
enum { FILE_BYTES_MAX = HEAD_BYTES + KV_MEMBERS_MAX * FOUNDER_BYTES + TAIL_BYTES };
enum stage { STAGE_NUMBER, STAGE_SET, STAGE_BEGUN }; /* the own number alone, all, and a log */
static const char magic[8] = {'k', 'v', 'd', 'f', 'o', 'u', 'n', 'd'};

#define OTHER_MEMBERS "it was started with other members: give all nodes the same"

static struct kv_founder *founder_of(struct kv_identity *identity, uint64_t id)
{
    for (size_t i = 0; i < identity->n_founders; i++) {
        if (identity->founders[i].id == id) {
            return &identity->founders[i];
        }
    }
    return NULL;
}

/* ---------------------------------------------------------------- the file */

static int write_file(const struct kv_identity *identity,
                      const struct kv_disk *disk,
                      enum stage stage,
                      struct kv_error *ret_error)
{
    uint8_t data[FILE_BYTES_MAX] = {0};
    size_t size = HEAD_BYTES;
    uint32_t n = 0;

    memcpy(data, magic, sizeof magic);
    kv_put_u32(data + 8, VERSION);
    kv_put_u32(data + 12, stage);
    kv_put_u64(data + 16, identity->node_id);
    kv_put_u64(data + 24, identity->name_id);
    for (size_t i = 0; i < identity->n_founders; i++) {
        const struct kv_founder *founder = &identity->founders[i];

        if (stage != STAGE_NUMBER || founder->id == identity->node_id) {
            kv_put_u64(data + size, founder->id);
            kv_put_u64(data + size + 8, stage == STAGE_NUMBER ? founder->said : founder->number);
            size += FOUNDER_BYTES;
            n++;
        }
    }
    kv_put_u32(data + 32, n);
    kv_put_u32(data + size, kv_crc32c(data, size, 0));
    return kv_meta_write_file(disk, "founding", data, size + TAIL_BYTES, ret_error);
}

static bool is_sound(const uint8_t *data, int64_t size)
{
    size_t n;

    if (size < HEAD_BYTES + TAIL_BYTES || memcmp(data, magic, sizeof magic) != 0 ||
        kv_get_u32(data + 8) != VERSION) {
        return false;
    }
    n = kv_get_u32(data + 32);
    return n >= 1 && n <= KV_MEMBERS_MAX &&
           (size_t)size == HEAD_BYTES + n * FOUNDER_BYTES + TAIL_BYTES &&
           kv_get_u32(data + size - TAIL_BYTES) == kv_crc32c(data, (size_t)size - TAIL_BYTES, 0);
}

/* The set is of the members that the options name. */
static bool take_set(struct kv_identity *identity, const uint8_t *data)
{
    struct kv_founder *self = founder_of(identity, identity->node_id);
    size_t n = kv_get_u32(data + 32);

    if (n != identity->n_founders) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        struct kv_founder *founder =
            founder_of(identity, kv_get_u64(data + HEAD_BYTES + i * FOUNDER_BYTES));

        if (!founder) {
            return false;
        }
        founder->number = kv_get_u64(data + HEAD_BYTES + i * FOUNDER_BYTES + 8);
    }
    identity->is_recorded = true;
    identity->has_begun = kv_get_u32(data + 12) == STAGE_BEGUN;
    self->said = self->number;
    self->agrees = true;
    return true;
}

int kv_identity_read(struct kv_identity *identity,
                     const struct kv_disk *disk,
                     bool *ret_missing,
                     struct kv_error *ret_error)
{
    uint8_t data[FILE_BYTES_MAX + 1] = {0};
    struct kv_file *file;
    int64_t size;
    int status = disk->ops->open(disk->disk, "founding", KV_DISK_READ, &file);

    *ret_missing = status == -ENOENT;
    if (status == -ENOENT) {
        return 0;
    }
    size = status;
    if (status == 0) {
        size = disk->ops->pread(disk->disk, file, data, sizeof data, 0);
        disk->ops->close(disk->disk, file);
    }
    if (size < 0) {
        return kv_error_set(
            ret_error, KV_IO, "cannot read %s/founding: %s", disk->name, strerror((int)-size));
    }
    if (!is_sound(data, size)) {
        return kv_error_set(ret_error, KV_CORRUPT, "%s/founding is damaged", disk->name);
    }
    if (kv_get_u32(data + 12) == STAGE_NUMBER) {
        struct kv_founder *self = founder_of(identity, identity->node_id);

        /* Of an only member, this node, whatever it was called then. */
        if (self) {
            self->said = kv_get_u64(data + HEAD_BYTES + 8);
        }
        return 0;
    }
    if (kv_get_u64(data + 16) != identity->node_id || kv_get_u64(data + 24) != identity->name_id) {
        return kv_error_set(ret_error,
                            KV_WRONG_NODE,
                            "%s was made for node %" PRIu64 " of cluster %" PRIu64
                            ", this is node %" PRIu64 " of cluster %" PRIu64
                            ": use the right --data-dir, --node-id, --cluster or --cluster-id",
                            disk->name,
                            kv_get_u64(data + 16),
                            kv_get_u64(data + 24),
                            identity->node_id,
                            identity->name_id);
    }
    if (!take_set(identity, data)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%s was made with other members than are configured now: start the "
                            "node with the members that the cluster was founded with",
                            disk->name);
    }
    return 0;
}

uint64_t kv_identity_name(const struct kv_disk *disk)
{
    uint8_t data[FILE_BYTES_MAX + 1] = {0};
    struct kv_file *file;
    int64_t size;

    if (disk->ops->open(disk->disk, "founding", KV_DISK_READ, &file) != 0) {
        return 0;
    }
    size = disk->ops->pread(disk->disk, file, data, sizeof data, 0);
    disk->ops->close(disk->disk, file);
    return size > 0 && is_sound(data, size) ? kv_get_u64(data + 24) : 0;
}

/* ---------------------------------------------------------------- founding */

/* Guard 24: a cluster exists when all its first members have the same set on disk. */
static bool all_agree(const struct kv_identity *identity)
{
    for (size_t i = 0; i < identity->n_founders; i++) {
        if (!identity->founders[i].agrees) {
            return false;
        }
    }
    return identity->is_recorded;
}

static uint64_t hash_of_set(const struct kv_identity *identity)
{
    uint64_t words[1 + 2 * KV_MEMBERS_MAX];
    uint8_t bytes[sizeof words];
    size_t n = 0;

    words[n++] = identity->name_id;
    for (size_t i = 0; i < identity->n_founders; i++) {
        words[n++] = identity->founders[i].id;
        words[n++] = identity->founders[i].number;
    }
    for (size_t i = 0; i < n; i++) {
        kv_put_u64(bytes + 8 * i, words[i]);
    }
    return XXH3_64bits(bytes, 8 * n);
}

/* The same on all: odd, and a positive number for whoever reads it as a signed one. */
static uint64_t id_of_set(const struct kv_identity *identity)
{
    return identity->is_id_given ? identity->name_id : hash_of_set(identity) >> 1 | 1;
}

/* Nobody may have a cluster, and all numbers are known. A set on disk is replaced only when fewer
 * than a majority of its directories are gone: they alone can have begun, and acknowledged nothing.
 */
static bool is_set_due(const struct kv_identity *identity)
{
    size_t n_gone = 0;

    for (size_t i = 0; i < identity->n_founders; i++) {
        const struct kv_founder *founder = &identity->founders[i];

        if (founder->id != identity->node_id && !founder->has_none) {
            return false;
        }
        n_gone += founder->said != founder->number;
    }
    return !identity->is_recorded || (n_gone > 0 && n_gone <= identity->n_founders / 2);
}

/* theirs: the set that a peer has; NULL: of what all have said. */
static int record(struct kv_identity *identity,
                  const struct kv_disk *disk,
                  const struct kv_net_identity *theirs,
                  struct kv_error *ret_error)
{
    int status;

    for (size_t i = 0; i < identity->n_founders; i++) {
        struct kv_founder *founder = &identity->founders[i];

        founder->number = theirs ? theirs->numbers[i] : founder->said;
        founder->agrees = founder->id == identity->node_id;
        founder->has_none = false;
    }
    status = write_file(identity, disk, STAGE_SET, ret_error);
    /* Else the last hello of a node that ends would say what its disk does not have. */
    identity->is_recorded = status == 0;
    return status;
}

int kv_identity_found(struct kv_identity *identity,
                      const struct kv_disk *disk,
                      uint64_t number,
                      struct kv_error *ret_error)
{
    struct kv_founder *self = founder_of(identity, identity->node_id);
    int status = 0;

    KV_ASSERT(self && identity->cluster_id == 0);
    if (self->said == 0) {
        self->said = number ? number : 1;
        if (identity->n_founders > 1) {
            status = write_file(identity, disk, STAGE_NUMBER, ret_error);
        }
    } else if (disk->ops->sync_dir(disk->disk, ".") != 0) {
        /* A process that ended may have left it in the page cache alone. */
        status = kv_error_set(ret_error, KV_IO, "cannot sync the directory %s", disk->name);
    }
    if (status == 0 && identity->n_founders == 1 && !identity->is_recorded) {
        status = record(identity, disk, NULL, ret_error);
    }
    if (status == 0 && (identity->has_begun || all_agree(identity))) {
        identity->cluster_id = id_of_set(identity);
    }
    return status;
}

int kv_identity_begin(struct kv_identity *identity,
                      const struct kv_disk *disk,
                      struct kv_error *ret_error)
{
    int status = identity->has_begun ? 0 : write_file(identity, disk, STAGE_BEGUN, ret_error);

    identity->has_begun = identity->has_begun || status == 0;
    return status;
}

/* ---------------------------------------------------------------- hellos */

void kv_identity_tell(const struct kv_identity *identity, struct kv_net_identity *ret_ours)
{
    *ret_ours = (struct kv_net_identity){
        .cluster_id = identity->cluster_id,
        .name_id = identity->name_id,
        .n_members = identity->n_founders,
        .has_begun = identity->has_begun,
    };
    for (size_t i = 0; i < identity->n_founders; i++) {
        const struct kv_founder *founder = &identity->founders[i];

        ret_ours->members[i] = founder->id;
        if (founder->id == identity->node_id) {
            ret_ours->number = founder->said;
        }
        if (identity->is_recorded) {
            ret_ours->numbers[i] = founder->number;
        }
    }
    ret_ours->has_numbers = identity->is_recorded;
}

static bool same_members(const struct kv_identity *identity, const struct kv_net_identity *theirs)
{
    bool same = theirs->n_members == identity->n_founders;

    for (size_t i = 0; i < identity->n_founders && same; i++) {
        same = theirs->members[i] == identity->founders[i].id;
    }
    return same;
}

/* What the peer has on disk for this node; 0: nothing. */
static uint64_t number_at(const struct kv_net_identity *theirs, uint64_t id)
{
    for (size_t i = 0; i < theirs->n_members && theirs->has_numbers; i++) {
        if (theirs->members[i] == id) {
            return theirs->numbers[i];
        }
    }
    return 0;
}

static bool same_numbers(const struct kv_identity *identity, const struct kv_net_identity *theirs)
{
    bool same = theirs->has_numbers && identity->is_recorded && same_members(identity, theirs);

    for (size_t i = 0; i < identity->n_founders && same; i++) {
        same = theirs->numbers[i] == identity->founders[i].number;
    }
    return same;
}

/* founder NULL: the peer is none. */
static enum kv_heard refuse(struct kv_founder *founder, const char *why, struct kv_error *ret_error)
{
    if (founder) {
        snprintf(founder->wrong, sizeof founder->wrong, "%s", why);
    }
    (void)!kv_error_set(ret_error, KV_WRONG_NODE, "%s", why);
    return KV_HEARD_REFUSED;
}

/* This node has a cluster. peer NULL: it is not among the founders known here. */
static enum kv_heard hear_as_member(const struct kv_identity *identity,
                                    struct kv_founder *peer,
                                    const struct kv_net_identity *theirs,
                                    struct kv_error *ret_error)
{
    if (theirs->cluster_id != 0 && theirs->cluster_id != identity->cluster_id) {
        (void)!kv_error_set(ret_error,
                            KV_WRONG_NODE,
                            "it is of cluster %" PRIu64 ", this node of %" PRIu64,
                            theirs->cluster_id,
                            identity->cluster_id);
        return KV_HEARD_REFUSED;
    }
    if (theirs->cluster_id != 0) {
        /* With an id that was given, two clusters may have the same one. */
        if (peer && identity->is_recorded && theirs->has_numbers &&
            !same_numbers(identity, theirs)) {
            return refuse(peer, "it is of a cluster of this id that was founded anew", ret_error);
        }
        return KV_HEARD_SAME;
    }
    if (theirs->name_id != identity->name_id) {
        return refuse(peer, "it wants to found a cluster of another name", ret_error);
    }
    if (peer && identity->is_recorded && theirs->number == peer->number) {
        (void)!kv_error_set(ret_error, KV_BUSY, "it learns its cluster's id");
        return KV_HEARD_WAIT;
    }
    KV_REACHED("guard-24-refused");
    return refuse(
        peer, "its data directory is empty, and this cluster has a member of its id", ret_error);
}

static enum kv_heard
lost(const struct kv_identity *identity, const struct kv_disk *disk, struct kv_error *ret_error)
{
    (void)!kv_error_set(
        ret_error,
        KV_WRONG_NODE,
        "the data directory %.200s is empty, but cluster \"%.64s\" has a node %" PRIu64
        ": what it acknowledged is gone with its files. Start it with --join HOST:PORT --replaces "
        "%" PRIu64,
        disk->name,
        identity->name,
        identity->node_id,
        identity->node_id);
    return KV_HEARD_LOST;
}

/* The peer has a cluster, which this node helped to found, or not. */
static enum kv_heard join(struct kv_identity *identity,
                          const struct kv_disk *disk,
                          struct kv_founder *peer,
                          const struct kv_net_identity *theirs,
                          struct kv_error *ret_error)
{
    if (number_at(theirs, identity->node_id) != founder_of(identity, identity->node_id)->said) {
        /* Before it has begun it may end, and know of no cluster afterwards. */
        return theirs->has_begun ? lost(identity, disk, ret_error) : KV_HEARD_WAIT;
    }
    if (!same_members(identity, theirs)) {
        return refuse(peer, OTHER_MEMBERS, ret_error);
    }
    if (!same_numbers(identity, theirs) && record(identity, disk, theirs, ret_error) != 0) {
        return KV_HEARD_FAILED;
    }
    identity->cluster_id = theirs->cluster_id;
    return KV_HEARD_SAME;
}

/* Neither has a cluster. */
static void note_number(struct kv_identity *identity, struct kv_founder *peer, uint64_t number)
{
    if (identity->is_recorded && number != peer->number && number != peer->said) {
        KV_REACHED("founder-emptied");
        for (size_t i = 0; i < identity->n_founders; i++) {
            identity->founders[i].has_none = false;
        }
    }
    peer->said = number;
    peer->has_none = true;
}

static enum kv_heard hear_as_founder(struct kv_identity *identity,
                                     const struct kv_disk *disk,
                                     struct kv_founder *peer,
                                     const struct kv_net_identity *theirs,
                                     struct kv_error *ret_error)
{
    uint64_t own = founder_of(identity, identity->node_id)->said;
    int status = 0;

    if (!same_members(identity, theirs)) {
        return refuse(peer, OTHER_MEMBERS, ret_error);
    }
    note_number(identity, peer, theirs->number);
    if (!identity->is_recorded && number_at(theirs, identity->node_id) == own) {
        status = record(identity, disk, theirs, ret_error);
    } else if (is_set_due(identity)) {
        status = record(identity, disk, NULL, ret_error);
    }
    if (status != 0) {
        return KV_HEARD_FAILED;
    }
    peer->agrees = same_numbers(identity, theirs);
    if (identity->is_recorded && peer->said != peer->number) {
        return refuse(
            peer, "its files were lost during the founding: see docs/operations", ret_error);
    }
    if (theirs->has_numbers && number_at(theirs, identity->node_id) != own) {
        return refuse(peer, "it knows other files of this node: see docs/operations", ret_error);
    }
    peer->wrong[0] = '\0';
    if (all_agree(identity)) {
        identity->cluster_id = id_of_set(identity);
        KV_REACHED("founded");
    }
    return KV_HEARD_WAIT;
}

enum kv_heard kv_identity_hear(struct kv_identity *identity,
                               const struct kv_disk *disk,
                               uint64_t peer_id,
                               const struct kv_net_identity *theirs,
                               bool *ret_changed,
                               struct kv_error *ret_error)
{
    struct kv_founder *peer = founder_of(identity, peer_id);
    uint64_t set = hash_of_set(identity);
    enum kv_heard heard;

    *ret_changed = false;
    (void)!kv_error_set(ret_error, KV_BUSY, "the cluster is being founded");
    if (identity->cluster_id != 0) {
        return hear_as_member(identity, peer, theirs, ret_error);
    }
    if (!peer) {
        (void)!kv_error_set(ret_error, KV_WRONG_NODE, "node %" PRIu64 " is not a member", peer_id);
        return KV_HEARD_REFUSED;
    }
    /* Releases before founding say neither name nor members: their cluster's id is its name. */
    if ((theirs->n_members > 0 ? theirs->name_id : theirs->cluster_id) != identity->name_id) {
        return refuse(peer, "it belongs to a cluster of another name or cluster-id", ret_error);
    }
    heard = theirs->cluster_id != 0 ? join(identity, disk, peer, theirs, ret_error)
                                    : hear_as_founder(identity, disk, peer, theirs, ret_error);
    *ret_changed = set != hash_of_set(identity) || identity->cluster_id != 0;
    return heard;
}

/* ---------------------------------------------------------------- for people */

void kv_identity_describe(const struct kv_identity *identity, char *text, size_t size)
{
    size_t used = 0;

    text[0] = '\0';
    for (size_t i = 0; i < identity->n_founders; i++) {
        const struct kv_founder *founder = &identity->founders[i];
        int n;

        if (founder->id == identity->node_id || founder->agrees ||
            (!identity->is_recorded && founder->said != 0 && !founder->wrong[0])) {
            continue;
        }
        n = snprintf(text + used,
                     size - used,
                     "%snode %" PRIu64 " (%s%s%s)",
                     used ? ", " : "",
                     founder->id,
                     founder->address,
                     founder->wrong[0] ? ": " : "",
                     founder->wrong);
        used += n > 0 ? (size_t)n : 0;
        if (used >= size) {
            return;
        }
    }
}
