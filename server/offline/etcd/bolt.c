#include "server/offline/etcd/bolt.h"

#include "common/limits.h"
#include "common/math/min_max.h"
#include "tls/crypto.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static constexpr uint32_t MAGIC = 0xED0CDAED;

enum {
    FORMAT = 2,
    PAGE_BYTES_MIN = 1024,
    PAGE_BYTES_MAX = 64 * 1024, /* bbolt takes the page size of its host */
    SECTOR_BYTES = 512,         /* a file with a checksum is no multiple of it */
    PAGE_HEAD_BYTES = 16,       /* u64 number, u16 kind, u16 elements, u32 further pages */
    ELEMENT_BYTES = 16,
    BUCKET_HEAD_BYTES = 16, /* u64 root page, or 0 if a leaf follows; u64 sequence */
    DEPTH_MAX = 64,         /* each branch has two children or more */
    KEY_BYTES_MAX = 32768,  /* as in bbolt */
};

/* Offsets in a meta page. */
enum {
    META_MAGIC = 16,
    META_FORMAT = 20,
    META_PAGE_BYTES = 24,
    META_ROOT = 32,
    META_PAGES = 56,
    META_TRANSACTION = 64,
    META_CHECKSUM = 72,
    META_BYTES = 80,
};

enum { PAGE_BRANCH = 1, PAGE_LEAF = 2, ELEMENT_IS_BUCKET = 1 };

int kv_bolt_read(
    int fd, uint64_t offset, size_t size, struct kv_buf *buf, struct kv_error *ret_error)
{
    uint8_t *to = size > 0 ? kv_buf_reserve(buf, size) : nullptr;

    if (size > 0 && !to) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory for %zu bytes of it", size);
    }
    for (size_t done = 0; done < size;) {
        const ssize_t n = pread(fd, to + done, size - done, (off_t)(offset + done));

        if (n == 0) {
            return kv_error_set(
                ret_error, KV_CORRUPT, "it is cut off before byte %" PRIu64, offset + size);
        }
        if (n < 0 && errno != EINTR) {
            return kv_error_set(ret_error, KV_IO, "it cannot be read: %s", strerror(errno));
        }
        done += n > 0 ? (size_t)n : 0;
    }
    buf->size += size;
    return 0;
}

/* ---------------------------------------------------------------- the file */

static bool has_magic_at(int fd, off_t page_offset)
{
    uint8_t magic[4];

    return pread(fd, magic, sizeof magic, page_offset + META_MAGIC) == sizeof magic &&
           kv_get_u32(magic) == MAGIC;
}

bool kv_bolt_is_file(int fd)
{
    bool is_found = has_magic_at(fd, 0);

    for (off_t offset = PAGE_BYTES_MIN; !is_found && offset <= PAGE_BYTES_MAX; offset *= 2) {
        is_found = has_magic_at(fd, offset);
    }
    return is_found;
}

static uint64_t fnv1a(const uint8_t *bytes, size_t size)
{
    uint64_t hash = 0xcbf29ce484222325;

    for (size_t i = 0; i < size; i++) {
        hash = (hash ^ bytes[i]) * 0x100000001b3;
    }
    return hash;
}

static int check_meta(const uint8_t *meta, unsigned number, struct kv_error *ret_error)
{
    const uint32_t page_bytes = kv_get_u32(meta + META_PAGE_BYTES);

    if (kv_get_u32(meta + META_MAGIC) != MAGIC || kv_get_u64(meta + META_PAGES) == 0 ||
        kv_get_u64(meta + META_CHECKSUM) != fnv1a(meta + META_MAGIC, META_CHECKSUM - META_MAGIC)) {
        return kv_error_set(ret_error, KV_CORRUPT, "its meta page %u is damaged", number);
    }
    if (kv_get_u32(meta + META_FORMAT) != FORMAT || page_bytes < PAGE_BYTES_MIN ||
        page_bytes > PAGE_BYTES_MAX || page_bytes % SECTOR_BYTES != 0) {
        return kv_error_set(ret_error,
                            KV_UNSUPPORTED,
                            "it has bbolt's format %" PRIu32 " with pages of %" PRIu32
                            " bytes, and kvd reads format %d with pages of 1 to 64 KiB",
                            kv_get_u32(meta + META_FORMAT),
                            page_bytes,
                            FORMAT);
    }
    return 0;
}

/* bbolt takes the older meta page if the newer one is damaged. That would lose writes unnoticed. */
static int read_metas(struct kv_bolt *bolt, struct kv_buf *buf, struct kv_error *ret_error)
{
    const uint8_t *meta;
    int status = 0;

    for (unsigned i = 0; i < 2 && status == 0; i++) {
        const uint64_t offset = i == 0 ? 0 : kv_get_u32(buf->data + META_PAGE_BYTES);

        status = kv_bolt_read(bolt->fd, offset, META_BYTES, buf, ret_error);
        status = status ? status : check_meta(buf->data + (size_t)i * META_BYTES, i, ret_error);
    }
    if (status != 0) {
        return status;
    }
    meta = buf->data;
    bolt->is_copy = kv_get_u64(meta + META_ROOT) == kv_get_u64(meta + META_BYTES + META_ROOT);
    if (kv_get_u64(meta + META_BYTES + META_TRANSACTION) > kv_get_u64(meta + META_TRANSACTION)) {
        meta += META_BYTES;
    }
    bolt->page_bytes = kv_get_u32(meta + META_PAGE_BYTES);
    bolt->root_page = kv_get_u64(meta + META_ROOT);
    bolt->n_pages = kv_get_u64(meta + META_PAGES);
    return 0;
}

static int check_size(const struct kv_bolt *bolt, uint64_t size, struct kv_error *ret_error)
{
    if (size / bolt->page_bytes < bolt->n_pages) {
        return kv_error_set(ret_error,
                            KV_CORRUPT,
                            "it is cut off: it has %" PRIu64 " of its %" PRIu64 " pages",
                            size / bolt->page_bytes,
                            bolt->n_pages);
    }
    if (size % SECTOR_BYTES != 0 && !bolt->has_checksum) {
        return kv_error_set(ret_error,
                            KV_CORRUPT,
                            "it is cut off or altered: %" PRIu64
                            " bytes follow its pages, and a checksum has %u",
                            size - bolt->n_pages * bolt->page_bytes,
                            KV_SHA256_BYTES);
    }
    return 0;
}

/* Compares the SHA-256 of the first `size` bytes with the bytes after them. */
static int verify(int fd, uint64_t size, struct kv_buf *buf, struct kv_error *ret_error)
{
    struct kv_crypto_digest *digest = kv_crypto_digest_new();
    uint8_t sum[KV_SHA256_BYTES];
    bool is_hashed = digest != nullptr;
    int status = 0;

    for (uint64_t at = 0; at < size && is_hashed && status == 0; at += buf->size) {
        kv_buf_clear(buf);
        status = kv_bolt_read(fd, at, kv_min_u64(size - at, buf->max_size), buf, ret_error);
        is_hashed = kv_crypto_digest_add(digest, kv_buf_slice(buf)) == 0;
    }
    is_hashed = is_hashed && kv_crypto_digest_finish(digest, sum) == 0;
    kv_crypto_digest_free(digest);
    if (!is_hashed) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory for its SHA-256");
    }
    kv_buf_clear(buf);
    status = status ? status : kv_bolt_read(fd, size, sizeof sum, buf, ret_error);
    if (status == 0 && memcmp(buf->data, sum, sizeof sum) != 0) {
        return kv_error_set(ret_error, KV_CORRUPT, "it is altered: its SHA-256 does not match");
    }
    return status;
}

int kv_bolt_open(int fd, struct kv_bolt *ret_bolt, struct kv_error *ret_error)
{
    struct kv_bolt bolt = {.fd = fd};
    struct kv_buf buf;
    struct stat what;
    int status;

    if (fstat(fd, &what) != 0) {
        return kv_error_set(ret_error, KV_IO, "it cannot be read: %s", strerror(errno));
    }
    bolt.has_checksum = what.st_size % SECTOR_BYTES == KV_SHA256_BYTES;
    kv_buf_init(&buf, 256 * KV_KIB);
    status = read_metas(&bolt, &buf, ret_error);
    status = status ? status : check_size(&bolt, (uint64_t)what.st_size, ret_error);
    if (status == 0 && bolt.has_checksum) {
        status = verify(fd, (uint64_t)what.st_size - KV_SHA256_BYTES, &buf, ret_error);
    }
    kv_buf_deinit(&buf);
    if (status == 0) {
        bolt.is_copy &= (uint64_t)what.st_size / bolt.page_bytes == bolt.n_pages;
        *ret_bolt = bolt;
    }
    return status;
}

/* ---------------------------------------------------------------- a tree */

/* A page on the way from the root to the present item. */
struct level {
    struct kv_buf page;
    uint64_t offset; /* of the page in the file */
    size_t next;     /* element */
    size_t data_at;  /* where that element's key begins */
};

struct walk {
    const struct kv_bolt *bolt;
    bool has_buckets; /* the items are buckets, as in the root */
    kv_bolt_visit_fn visit;
    void *arg;
    /* A tree has each page once. This bounds the time and the memory of a walk by the file's size.
     */
    uint64_t pages_left;
    struct kv_buf last_key;
    struct level levels[DEPTH_MAX];
    size_t depth;
};

static int
damaged(const struct walk *walk, uint64_t offset, const char *what, struct kv_error *ret_error)
{
    return kv_error_set(ret_error,
                        KV_CORRUPT,
                        "its page %" PRIu64 " is damaged: %s",
                        offset / walk->bolt->page_bytes,
                        what);
}

/* Begins with the page that the next level holds. */
static int enter(struct walk *walk, uint64_t offset, struct kv_error *ret_error)
{
    struct level *level = &walk->levels[walk->depth++];
    const uint16_t kind = kv_get_u16(level->page.data + 8);
    const size_t count = kv_get_u16(level->page.data + 10);

    level->offset = offset;
    level->next = 0;
    level->data_at = PAGE_HEAD_BYTES + count * ELEMENT_BYTES;
    if (kind != PAGE_LEAF && (kind != PAGE_BRANCH || count == 0)) {
        return damaged(walk, offset, "it is neither a branch nor a leaf", ret_error);
    }
    return level->data_at <= level->page.size
               ? 0
               : damaged(walk, offset, "it has too many elements", ret_error);
}

/* from: the offset at which the file names the page. */
static int descend(struct walk *walk, uint64_t number, uint64_t from, struct kv_error *ret_error)
{
    const struct kv_bolt *bolt = walk->bolt;
    const uint64_t offset = number * bolt->page_bytes;
    struct kv_buf *page;
    uint64_t more;
    int status;

    if (number < 2 || number >= bolt->n_pages) {
        return damaged(walk, from, "it names a page that does not exist", ret_error);
    }
    if (walk->depth == DEPTH_MAX || walk->pages_left == 0) {
        return damaged(walk, from, "its branches form a cycle", ret_error);
    }
    page = &walk->levels[walk->depth].page;
    kv_buf_clear(page);
    status = kv_bolt_read(bolt->fd, offset, bolt->page_bytes, page, ret_error);
    if (status != 0) {
        return status;
    }
    more = kv_get_u32(page->data + 12);
    if (kv_get_u64(page->data) != number || more >= bolt->n_pages - number ||
        more >= walk->pages_left) {
        return damaged(walk, offset, "it has a wrong number or length", ret_error);
    }
    walk->pages_left -= 1 + more;
    status =
        kv_bolt_read(bolt->fd, offset + bolt->page_bytes, more * bolt->page_bytes, page, ret_error);
    return status ? status : enter(walk, offset, ret_error);
}

/* Takes the next element of a page. bbolt writes the keys and values without gaps, in the order of
 * their elements. A leaf's element is u32 flags, position, key size and value size. A branch's is
 * u32 position and key size, u64 page. */
static int step(struct walk *walk, struct level *level, struct kv_error *ret_error)
{
    const bool is_leaf = kv_get_u16(level->page.data + 8) == PAGE_LEAF;
    const size_t at = PAGE_HEAD_BYTES + level->next++ * ELEMENT_BYTES;
    const uint8_t *element = level->page.data + at;
    const uint8_t *place = is_leaf ? element + 4 : element;
    const uint64_t key_size = kv_get_u32(place + 4);
    const uint64_t value_size = is_leaf ? kv_get_u32(place + 8) : 0;
    struct kv_bolt_item item;

    if (at + kv_get_u32(place) != level->data_at || key_size == 0 || key_size > KEY_BYTES_MAX ||
        key_size + value_size > level->page.size - level->data_at) {
        return damaged(walk, level->offset, "an element is out of place", ret_error);
    }
    item.key = kv_slice_of(level->page.data + level->data_at, key_size);
    item.value = kv_slice_of(item.key.data + key_size, value_size);
    item.offset = level->offset + level->data_at + key_size;
    level->data_at += key_size + value_size;
    if (!is_leaf) {
        return descend(walk, kv_get_u64(element + 8), level->offset, ret_error);
    }
    if (kv_get_u32(element) != (walk->has_buckets ? ELEMENT_IS_BUCKET : 0)) {
        return damaged(walk, level->offset, "an element has a wrong kind", ret_error);
    }
    if (kv_slice_compare(kv_buf_slice(&walk->last_key), item.key) >= 0) {
        return damaged(walk, level->offset, "its keys are out of order", ret_error);
    }
    kv_buf_clear(&walk->last_key);
    if (kv_buf_append(&walk->last_key, item.key.data, item.key.size) != 0) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
    }
    return walk->visit(walk->arg, &item, ret_error);
}

/* Enters the root of a bucket. A small bucket has its only leaf in its value. */
static int
enter_bucket(struct walk *walk, const struct kv_bolt_item *bucket, struct kv_error *error)
{
    struct kv_slice leaf;

    if (bucket->value.size >= BUCKET_HEAD_BYTES && kv_get_u64(bucket->value.data) != 0) {
        return descend(walk, kv_get_u64(bucket->value.data), bucket->offset, error);
    }
    if (bucket->value.size < BUCKET_HEAD_BYTES + PAGE_HEAD_BYTES) {
        return damaged(walk, bucket->offset, "a bucket is too short", error);
    }
    leaf = kv_slice_after(bucket->value, BUCKET_HEAD_BYTES);
    if (kv_buf_append(&walk->levels[0].page, leaf.data, leaf.size) != 0) {
        return kv_error_set(error, KV_NO_MEMORY, "no memory");
    }
    return enter(walk, bucket->offset + BUCKET_HEAD_BYTES, error);
}

/* bucket: an item of the root; nullptr walks the root itself. */
static int walk_tree(const struct kv_bolt *bolt,
                     const struct kv_bolt_item *bucket,
                     kv_bolt_visit_fn visit,
                     void *arg,
                     struct kv_error *ret_error)
{
    struct walk walk = {.bolt = bolt,
                        .has_buckets = !bucket,
                        .visit = visit,
                        .arg = arg,
                        .pages_left = bolt->n_pages};
    int status;

    kv_buf_init(&walk.last_key, KEY_BYTES_MAX);
    for (size_t i = 0; i < DEPTH_MAX; i++) {
        kv_buf_init(&walk.levels[i].page, bolt->n_pages * bolt->page_bytes);
    }
    status = bucket ? enter_bucket(&walk, bucket, ret_error)
                    : descend(&walk, bolt->root_page, 0, ret_error);
    while (status == 0 && walk.depth > 0) {
        struct level *level = &walk.levels[walk.depth - 1];

        if (level->next == kv_get_u16(level->page.data + 10)) {
            walk.depth--;
        } else {
            status = step(&walk, level, ret_error);
        }
    }
    for (size_t i = 0; i < DEPTH_MAX; i++) {
        kv_buf_deinit(&walk.levels[i].page);
    }
    kv_buf_deinit(&walk.last_key);
    return status;
}

struct search {
    const struct kv_bolt *bolt;
    const char *name;
    kv_bolt_visit_fn visit;
    void *arg;
    bool is_found;
};

static int visit_bucket(void *arg, const struct kv_bolt_item *item, struct kv_error *ret_error)
{
    struct search *search = arg;

    if (!kv_slice_equal(item->key, kv_slice_str(search->name))) {
        return 0;
    }
    search->is_found = true;
    return walk_tree(search->bolt, item, search->visit, search->arg, ret_error);
}

int kv_bolt_walk(const struct kv_bolt *bolt,
                 const char *bucket,
                 kv_bolt_visit_fn visit,
                 void *arg,
                 struct kv_error *ret_error)
{
    struct search search = {bolt, bucket, visit, arg, false};
    const int status = walk_tree(bolt, nullptr, visit_bucket, &search, ret_error);

    if (status == 0 && !search.is_found) {
        return kv_error_set(
            ret_error, KV_WRONG_TYPE, "it is a file of bbolt without etcd's bucket \"%s\"", bucket);
    }
    return status;
}
