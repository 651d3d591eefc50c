#include "common/memory/slabs.h"

#include "common/assert.h"
#include "common/budget.h"
#include "common/inline.h"
#include "common/limits.h"
#include "common/math/min_max.h"
#include "common/sanitizers.h"

#include <stdlib.h>
#include <string.h>

#define UNIT_BYTES ((size_t)32 * KV_KIB)
enum {
    BLOCK_UNITS = 64,
    FINE_BITS = 10,
    FINE_STEP = 8,
    FINE_SIZES = (1 << FINE_BITS) / FINE_STEP,
    STEP_BITS = 4,         /* of a doubling: a piece is rounded up by a sixteenth at most */
    ONE_UNIT_BYTES = 2048, /* pieces up to this size have slabs of one unit */
    FETCHED_BYTES = 384,
    FULL_SLACK_SHARE = 32,             /* replaces KV_DEFRAG_SLACK_SHARE in a full store */
    WASTE_BYTES = KV_BLOCK_BYTES / 32, /* of a block: so much is not worth any effort */
};

/* What an idle process does. */
enum {
    IDLE_GAIN_BYTES_MIN = 512 * KV_KIB,  /* less is not worth a walk over all pieces, ... */
    IDLE_GAIN_SHARE = 128,               /* ... nor less than this part of them */
    IDLE_MOVE_BYTES_MAX = 256 * KV_MIB,  /* moved pieces take memory twice for a while, ... */
    IDLE_MOVE_SHARE = 8,                 /* ... at most this part of what is free */
    THIN_BLOCKS_MAX = 64,                /* a larger store needs huge pages more than a few MiB */
    THIN_STEP_BLOCKS = 2,                /* in one turn: up to 1 ms each */
    THIN_BYTES_MIN = KV_BLOCK_BYTES / 8, /* unused in a block, which then loses its huge page */
};

/* A run of units. */
struct kv_slabs_slab {
    LIST_ENTRY(kv_slabs_slab) link; /* while it has room, unless its block is being emptied */
    void *freed;    /* the piece that was given back last; each begins with a pointer to the next */
    uint32_t fresh; /* what lies behind, in the block, was never used */
    uint16_t used;  /* pieces */
    uint8_t size;   /* which of the KV_SLABS_SIZES */
    uint8_t units : 7;
    uint8_t is_leaving : 1; /* as its block is: a free reads no other line of the cache */
};

/* The beginning of a block; its first unit has so much less room. */
struct kv_slabs_block {
    TAILQ_ENTRY(kv_slabs_block)
    link; /* in by_run while a unit is free, or among those that leave */
    TAILQ_ENTRY(kv_slabs_block) all_link;
    uint64_t free_units; /* a bit for each */
    bool is_small;       /* its pages are */
    bool is_thin;        /* its unused pages are released, and its slabs are the same since */
    bool is_leaving;     /* a defragmentation empties it */
    _Alignas(64) uint8_t first_unit[BLOCK_UNITS]; /* of the slab that a unit belongs to */
    struct kv_slabs_slab slabs[BLOCK_UNITS];      /* each at its first unit */
};

_Static_assert(BLOCK_UNITS *UNIT_BYTES == KV_BLOCK_BYTES, "a block is full of units");
_Static_assert(sizeof(struct kv_slabs_block) + ONE_UNIT_BYTES <= UNIT_BYTES,
               "the first unit has room for a piece");
_Static_assert(sizeof(struct kv_slabs_block) % 64 == 0, "pieces in the first unit are aligned");
_Static_assert(1 << (FINE_BITS + ((KV_SLABS_SIZES - FINE_SIZES) >> STEP_BITS)) ==
                   KV_SLABS_PIECE_BYTES_MAX,
               "each size has its slabs");

static bool is_plain(size_t size)
{
    return KV_ASAN || KV_TSAN || size > KV_SLABS_PIECE_BYTES_MAX;
}

static unsigned size_index(size_t size)
{
    unsigned bits;

    if (size <= 1 << FINE_BITS) {
        return (unsigned)((size + (size == 0) - 1) / FINE_STEP);
    }
    bits = 63 - (unsigned)__builtin_clzll(size - 1);
    return FINE_SIZES + ((bits - FINE_BITS - 1) << STEP_BITS) +
           (unsigned)((size - 1) >> (bits - STEP_BITS));
}

static uint32_t piece_bytes(unsigned size)
{
    const unsigned coarse = size - FINE_SIZES;

    if (size < FINE_SIZES) {
        return (size + 1) * FINE_STEP;
    }
    return ((1U << STEP_BITS) + coarse % (1U << STEP_BITS) + 1)
           << (FINE_BITS - STEP_BITS + (coarse >> STEP_BITS));
}

/* Returns the fewest units that waste little of a block of such slabs, or else those that waste
 * least. */
static unsigned units_for(size_t bytes)
{
    unsigned units = (unsigned)((sizeof(struct kv_slabs_block) + bytes) / UNIT_BYTES) + 1;
    unsigned best = units;
    size_t most = 0;

    for (; units <= KV_SLABS_UNITS_MAX && KV_BLOCK_BYTES - most > WASTE_BYTES; units++) {
        const size_t held = BLOCK_UNITS / units * (units * UNIT_BYTES / bytes) * bytes;

        if (held > most) {
            most = held;
            best = units;
        }
    }
    return best;
}

static struct kv_slabs_block *block_of(const void *inside)
{
    return (struct kv_slabs_block *)((uintptr_t)inside & ~(uintptr_t)(KV_BLOCK_BYTES - 1));
}

static struct kv_slabs_slab *slab_of(const void *piece, size_t size)
{
    struct kv_slabs_block *block = block_of(piece);
    const size_t unit = (uintptr_t)piece % KV_BLOCK_BYTES / UNIT_BYTES;

    return &block->slabs[size <= ONE_UNIT_BYTES ? unit : block->first_unit[unit]];
}

/* Returns the offset of the slab's first piece in its block. */
static size_t begin_of(const struct kv_slabs_slab *slab)
{
    const size_t unit = (size_t)(slab - block_of(slab)->slabs);

    return unit > 0 ? unit * UNIT_BYTES : sizeof(struct kv_slabs_block);
}

static bool has_room(const struct kv_slabs_slab *slab)
{
    return slab->freed || slab->fresh + piece_bytes(slab->size) <=
                              (size_t)(slab - block_of(slab)->slabs + slab->units) * UNIT_BYTES;
}

/* Returns the block's first slab from the unit on; NULL: there is none. */
static struct kv_slabs_slab *slab_from(struct kv_slabs_block *block, size_t unit)
{
    const uint64_t taken = unit < BLOCK_UNITS ? ~block->free_units >> unit << unit : 0;

    return taken ? &block->slabs[__builtin_ctzll(taken)] : NULL;
}

static struct kv_slabs_slab *next_slab(struct kv_slabs_slab *slab)
{
    return slab_from(block_of(slab), (size_t)(slab - block_of(slab)->slabs) + slab->units);
}

/* ---------------------------------------------------------------- blocks */

/* Returns a bit for each unit that begins a run of so many free ones. */
static uint64_t runs_of(uint64_t free_units, unsigned units)
{
    for (unsigned i = 1; i < units; i++) {
        free_units &= free_units >> 1;
    }
    return free_units;
}

/* NULL: the block is full. */
static struct kv_slabs_blocks *list_of(struct kv_slabs *slabs, const struct kv_slabs_block *block)
{
    unsigned run = 0;

    if (block->is_leaving) {
        return &slabs->defrag.blocks;
    }
    for (uint64_t runs = block->free_units; runs && run < KV_SLABS_UNITS_MAX; runs &= runs >> 1) {
        run++;
    }
    return run > 0 ? &slabs->by_run[run - 1] : NULL;
}

/* Comes before each change of free_units or is_leaving. */
static void unlist(struct kv_slabs *slabs, struct kv_slabs_block *block)
{
    struct kv_slabs_blocks *list = list_of(slabs, block);

    if (list) {
        TAILQ_REMOVE(list, block, link);
    }
    slabs->n_empty -= block->free_units == UINT64_MAX;
}

static void remove_block(struct kv_slabs *slabs, struct kv_slabs_block *block)
{
    TAILQ_REMOVE(&slabs->all, block, all_link);
    slabs->n_blocks--;
    slabs->defrag.gained_blocks += block->is_leaving;
    kv_block_give(block, block->is_small);
}

/* Comes after such a change. One empty block stays, so that a piece that comes and goes does not
 * move a block each time. */
static void enlist(struct kv_slabs *slabs, struct kv_slabs_block *block)
{
    struct kv_slabs_blocks *list = list_of(slabs, block);

    block->is_thin = false;
    if (block->free_units != UINT64_MAX) {
        if (list) {
            TAILQ_INSERT_HEAD(list, block, link);
        }
    } else if (block->is_leaving || slabs->n_empty > 0) {
        remove_block(slabs, block);
    } else {
        slabs->n_empty++;
        TAILQ_INSERT_TAIL(list, block, link);
    }
}

/* Returns the block whose longest run is the shortest that is long enough, or a new one. */
static struct kv_slabs_block *take_block(struct kv_slabs *slabs, unsigned units)
{
    /* The first one has small pages: an almost empty store takes no 2 MiB. */
    const bool is_small = slabs->n_blocks == 0;
    struct kv_slabs_block *block;

    for (unsigned run = units; run <= KV_SLABS_UNITS_MAX; run++) {
        block = TAILQ_FIRST(&slabs->by_run[run - 1]);
        if (block) {
            unlist(slabs, block);
            return block;
        }
    }
    block = kv_block_take(is_small);
    if (!block) {
        kv_out_of_memory("a committed command");
    }
    block->is_small = is_small;
    block->is_leaving = false;
    block->free_units = UINT64_MAX;
    TAILQ_INSERT_TAIL(&slabs->all, block, all_link);
    slabs->n_blocks++;
    return block;
}

/* ---------------------------------------------------------------- slabs */

static uint64_t units_mask(size_t at, unsigned units)
{
    return ((UINT64_C(1) << units) - 1) << at;
}

__attribute__((noinline)) static struct kv_slabs_slab *open_slab(struct kv_slabs *slabs,
                                                                 unsigned size)
{
    const unsigned units = piece_bytes(size) <= ONE_UNIT_BYTES ? 1 : units_for(piece_bytes(size));
    struct kv_slabs_block *block = take_block(slabs, units);
    const unsigned at = (unsigned)__builtin_ctzll(runs_of(block->free_units, units));
    struct kv_slabs_slab *slab = &block->slabs[at];

    block->free_units &= ~units_mask(at, units);
    memset(block->first_unit + at, (int)at, units);
    if (block->is_small && slabs->n_blocks > 1 && runs_of(block->free_units, units) == 0) {
        block->is_small = false;
        kv_block_set_small(block, false);
    }
    enlist(slabs, block);
    *slab = (struct kv_slabs_slab){
        .fresh = (uint32_t)begin_of(slab), .size = (uint8_t)size, .units = units & 0x7f};
    LIST_INSERT_HEAD(&slabs->open[size], slab, link);
    return slab;
}

/* Its memory may now serve another size. Its block may be gone afterwards. */
__attribute__((noinline)) static void close_slab(struct kv_slabs *slabs, struct kv_slabs_slab *slab)
{
    struct kv_slabs_block *block = block_of(slab);

    if (!slab->is_leaving) {
        LIST_REMOVE(slab, link);
    }
    unlist(slabs, block);
    block->free_units |= units_mask((size_t)(slab - block->slabs), slab->units);
    enlist(slabs, block);
}

static void close_unused_slabs(struct kv_slabs *slabs)
{
    for (unsigned i = 0; i < KV_SLABS_SIZES; i++) {
        struct kv_slabs_slab *slab = LIST_FIRST(&slabs->open[i]);

        if (slab && slab->used == 0) {
            close_slab(slabs, slab);
        }
    }
}

/* A slab without pieces is kept only while no other of its size has room. */
static void reopen_slab(struct kv_slabs *slabs, struct kv_slabs_slab *slab)
{
    struct kv_slabs_slab *first = LIST_FIRST(&slabs->open[slab->size]);

    if (first && first->used == 0) {
        close_slab(slabs, first);
    }
    LIST_INSERT_HEAD(&slabs->open[slab->size], slab, link);
}

void kv_slabs_init(struct kv_slabs *slabs)
{
    *slabs = (struct kv_slabs){0};
    for (unsigned i = 0; i < KV_SLABS_UNITS_MAX; i++) {
        TAILQ_INIT(&slabs->by_run[i]);
    }
    TAILQ_INIT(&slabs->all);
    TAILQ_INIT(&slabs->defrag.blocks);
}

void kv_slabs_deinit(struct kv_slabs *slabs)
{
    KV_ASSERT(slabs->used_bytes == 0 && slabs->plain_bytes == 0);
    close_unused_slabs(slabs);
    KV_ASSERT(slabs->n_blocks == slabs->n_empty);
    if (slabs->n_empty > 0) {
        remove_block(slabs, TAILQ_FIRST(&slabs->all));
    }
}

/* ---------------------------------------------------------------- pieces */

/* Prefetches the freed piece that the slab gives next, and the slab after it. Under random writes
 * each slab has only a few freed pieces. gcc can drop calls of a function that only prefetches. */
static inline __attribute__((always_inline)) void prefetch_freed(const struct kv_slabs_slab *slab,
                                                                 size_t size)
{
    if (slab && slab->freed) {
        for (size_t at = 0; at < size + 64 - FINE_STEP && at < FETCHED_BYTES; at += 64) {
            __builtin_prefetch((uint8_t *)slab->freed + at, 1);
        }
        __builtin_prefetch(LIST_NEXT(slab, link), 1);
    }
}

/* Takes a piece of that size from the first slab of a list. */
static KV_INLINE void *take_piece(struct kv_slabs *slabs, struct kv_slabs_slab *slab, size_t bytes)
{
    void *piece = slab->freed;

    slabs->used_bytes += bytes;
    if (piece) {
        slab->freed = *(void **)piece;
    } else {
        piece = (uint8_t *)block_of(slab) + slab->fresh;
        slab->fresh += (uint32_t)bytes;
        /* The next pieces of this size are not in the cache. */
#pragma GCC unroll 8
        for (size_t at = 0; at < FETCHED_BYTES; at += 64) {
            __builtin_prefetch((uint8_t *)piece + 2 * bytes + at, 1);
            if (at + 64 >= bytes) {
                break;
            }
        }
    }
    slab->used++;
    if (!has_room(slab)) {
        LIST_REMOVE(slab, link);
        slab = LIST_FIRST(&slabs->open[slab->size]);
    }
    prefetch_freed(slab, bytes);
    return piece;
}

/* For a size that has no open slab. */
static KV_APART void *alloc_new(struct kv_slabs *slabs, size_t size)
{
    void *piece;

    if (!is_plain(size)) {
        return take_piece(slabs, open_slab(slabs, size_index(size)), piece_bytes(size_index(size)));
    }
    piece = malloc(size > 0 ? size : 1);
    if (!piece) {
        kv_out_of_memory("a committed command");
    }
    slabs->plain_bytes += size;
    return piece;
}

KV_FLAT void *kv_slabs_alloc(struct kv_slabs *slabs, size_t size)
{
    struct kv_slabs_slab *slab = is_plain(size) ? NULL : LIST_FIRST(&slabs->open[size_index(size)]);

    return slab ? take_piece(slabs, slab, piece_bytes(slab->size)) : alloc_new(slabs, size);
}

KV_APART void kv_slabs_free(struct kv_slabs *slabs, void *piece, size_t size)
{
    struct kv_slabs_slab *slab;

    if (!piece) {
        return;
    }
    if (is_plain(size)) {
        slabs->plain_bytes -= size;
        free(piece);
        return;
    }
    slab = slab_of(piece, size);
    slabs->used_bytes -= piece_bytes(slab->size);
    if (!slab->is_leaving && !has_room(slab)) {
        reopen_slab(slabs, slab);
    }
    *(void **)piece = slab->freed;
    slab->freed = piece;
    slab->used--;
    /* One stays open for the next piece of this size. */
    if (slab->used == 0 && (slab->is_leaving || LIST_FIRST(&slabs->open[slab->size]) != slab ||
                            LIST_NEXT(slab, link))) {
        close_slab(slabs, slab);
    }
}

void kv_slabs_prefetch_free(const void *piece)
{
    const uintptr_t at = (uintptr_t)piece % KV_BLOCK_BYTES / UNIT_BYTES;

    __builtin_prefetch((const void *)((uintptr_t)block_of(piece) +
                                      offsetof(struct kv_slabs_block, slabs) +
                                      at * sizeof(struct kv_slabs_slab)));
}

/* ---------------------------------------------------------------- defragmentation */

/* In a store that fills its share of the memory, slack takes the room of data. */
size_t kv_slabs_slack_max(const struct kv_slabs *slabs)
{
    const bool is_full = slabs->n_blocks * KV_BLOCK_BYTES > kv_budget_store_share() / 16 * 15;
    const size_t share = slabs->used_bytes / (is_full ? FULL_SLACK_SHARE : KV_DEFRAG_SLACK_SHARE);
    const size_t usual = share > KV_DEFRAG_SLACK_BYTES_MIN ? share : KV_DEFRAG_SLACK_BYTES_MIN;
    const size_t again = slabs->defrag.stuck_bytes + usual / 4;

    return usual > again ? usual : again;
}

static size_t used_bytes_of(struct kv_slabs_block *block)
{
    size_t bytes = 0;

    for (struct kv_slabs_slab *slab = slab_from(block, 0); slab; slab = next_slab(slab)) {
        bytes += (size_t)slab->used * piece_bytes(slab->size);
    }
    return bytes;
}

/* The block has pieces. */
static void set_leaving(struct kv_slabs *slabs, struct kv_slabs_block *block, bool is_leaving)
{
    unlist(slabs, block);
    block->is_leaving = is_leaving;
    enlist(slabs, block);
    for (struct kv_slabs_slab *slab = slab_from(block, 0); slab; slab = next_slab(slab)) {
        slab->is_leaving = is_leaving;
        if (has_room(slab) && is_leaving) {
            LIST_REMOVE(slab, link);
        } else if (has_room(slab)) {
            reopen_slab(slabs, slab);
        }
    }
}

/* Returns the blocks by turns, so that each choice goes on where the last one has ended. */
static struct kv_slabs_block *next_block(struct kv_slabs *slabs)
{
    struct kv_slabs_block *block = TAILQ_FIRST(&slabs->all);

    TAILQ_REMOVE(&slabs->all, block, all_link);
    TAILQ_INSERT_TAIL(&slabs->all, block, all_link);
    return block;
}

static void choose(struct kv_slabs *slabs, struct kv_slabs_block *block)
{
    const size_t bit = (uintptr_t)block / KV_BLOCK_BYTES % KV_SLABS_FILTER_BITS;

    set_leaving(slabs, block, true);
    slabs->defrag.filter[bit / 8] |= (uint8_t)(1U << bit % 8);
}

/* The chosen blocks are no larger than the slack,
 * so the other blocks have room for their pieces if the sizes match. */
static void choose_blocks(struct kv_slabs *slabs)
{
    const size_t mean_bytes = slabs->used_bytes / slabs->n_blocks;
    /* A little more: one block that is almost empty must not put all others above the mean. */
    const size_t most_bytes = mean_bytes + (KV_BLOCK_BYTES - mean_bytes) / KV_DEFRAG_SLACK_SHARE;
    const size_t n =
        slabs->n_blocks < KV_DEFRAG_BLOCKS_MAX ? slabs->n_blocks : KV_DEFRAG_BLOCKS_MAX;
    size_t blocks_left = kv_slabs_slack(slabs) / KV_BLOCK_BYTES;
    size_t bytes = 0;

    for (size_t i = 0; i < n && blocks_left > 0 && bytes < kv_slabs_slack_max(slabs) / 2; i++) {
        struct kv_slabs_block *block = next_block(slabs);
        const size_t used_bytes = used_bytes_of(block);

        if (used_bytes > 0 && used_bytes <= most_bytes) {
            choose(slabs, block);
            bytes += used_bytes;
            blocks_left--;
        }
    }
}

/* Returns the bytes of the block's pieces, and of the holes that freed ones have left. */
static size_t touched_bytes_of(struct kv_slabs_block *block)
{
    size_t bytes = 0;

    for (struct kv_slabs_slab *slab = slab_from(block, 0); slab; slab = next_slab(slab)) {
        bytes += slab->fresh - begin_of(slab);
    }
    return bytes;
}

/* Chooses each block with holes or free units. Returns about how many bytes the moves will gain. */
static size_t choose_loose_blocks(struct kv_slabs *slabs)
{
    const size_t n = kv_min_u64(slabs->n_blocks, KV_DEFRAG_BLOCKS_MAX);
    const size_t most_bytes = kv_min_u64(kv_budget_free() / IDLE_MOVE_SHARE, IDLE_MOVE_BYTES_MAX);
    size_t bytes = 0, all_hole_bytes = 0, all_free_bytes = 0;

    for (size_t i = 0; i < n && bytes < most_bytes; i++) {
        struct kv_slabs_block *block = next_block(slabs);
        const size_t used_bytes = used_bytes_of(block);
        const size_t hole_bytes = touched_bytes_of(block) - used_bytes;
        const size_t free_bytes = (size_t)__builtin_popcountll(block->free_units) * UNIT_BYTES;

        if (used_bytes > 0 && hole_bytes + free_bytes > WASTE_BYTES) {
            choose(slabs, block);
            bytes += used_bytes;
            all_hole_bytes += hole_bytes;
            all_free_bytes += free_bytes;
        }
    }
    return all_hole_bytes + all_free_bytes / KV_BLOCK_BYTES * KV_BLOCK_BYTES;
}

/* Releases the pages of free units, and those at the ends of slabs that no piece has reached. */
static void thin_block(struct kv_slabs_block *block)
{
    size_t unused = sizeof *block;

    block->is_small = true;
    kv_block_set_small(block, true);
    for (struct kv_slabs_slab *slab = slab_from(block, 0); slab; slab = next_slab(slab)) {
        kv_block_release(block, unused, begin_of(slab));
        unused = slab->fresh;
    }
    kv_block_release(block, unused, KV_BLOCK_BYTES);
}

static void thin_blocks(struct kv_slabs *slabs)
{
    struct kv_slabs_block *block = TAILQ_FIRST(&slabs->all);

    for (unsigned n = 0; block && n < THIN_STEP_BLOCKS; block = TAILQ_NEXT(block, all_link)) {
        if (!block->is_thin && KV_BLOCK_BYTES - touched_bytes_of(block) >= THIN_BYTES_MIN) {
            thin_block(block);
            n++;
        }
        block->is_thin = true;
    }
}

static void prepare_defrag(struct kv_slabs *slabs, bool is_idle)
{
    struct kv_slabs_defrag *defrag = &slabs->defrag;

    memset(defrag->filter, defrag->moves_all ? 0xff : 0, sizeof defrag->filter);
    defrag->gained_blocks = 0;
    defrag->begin_bytes = kv_slabs_slack(slabs);
    defrag->is_idle = is_idle;
    close_unused_slabs(slabs);
}

static bool begin_idle_defrag(struct kv_slabs *slabs)
{
    const size_t least = kv_max_u64(slabs->used_bytes / IDLE_GAIN_SHARE, IDLE_GAIN_BYTES_MIN);

    if (kv_slabs_slack(slabs) >= slabs->defrag.idle_bytes + least) {
        prepare_defrag(slabs, true);
        if (choose_loose_blocks(slabs) >= least) {
            return true;
        }
        kv_slabs_end_defrag(slabs);
    }
    if (slabs->n_blocks <= THIN_BLOCKS_MAX) {
        thin_blocks(slabs);
    }
    return false;
}

bool kv_slabs_begin_defrag(struct kv_slabs *slabs)
{
    struct kv_slabs_defrag *defrag = &slabs->defrag;
    const size_t slack = kv_slabs_slack(slabs);

    defrag->stuck_bytes = kv_min_u64(defrag->stuck_bytes, slack);
    defrag->idle_bytes = kv_min_u64(defrag->idle_bytes, slack);
    if (slack <= kv_slabs_slack_max(slabs) && !defrag->moves_all) {
        return kv_budget_is_idle() && begin_idle_defrag(slabs);
    }
    prepare_defrag(slabs, false);
    if (slabs->n_blocks > 0) {
        choose_blocks(slabs);
    }
    return true;
}

void *kv_slabs_move(struct kv_slabs *slabs, void *piece, size_t size)
{
    const size_t n_blocks = slabs->n_blocks;
    void *copy;

    if (!slabs->defrag.moves_all && (is_plain(size) || !block_of(piece)->is_leaving)) {
        return piece;
    }
    copy = kv_slabs_alloc(slabs, size);
    slabs->defrag.gained_blocks -= (long)(slabs->n_blocks - n_blocks);
    memcpy(copy, piece, size);
    kv_slabs_free(slabs, piece, size);
    return copy;
}

void kv_slabs_end_defrag(struct kv_slabs *slabs)
{
    struct kv_slabs_defrag *defrag = &slabs->defrag;
    size_t left_bytes;

    while (!TAILQ_EMPTY(&defrag->blocks)) {
        set_leaving(slabs, TAILQ_FIRST(&defrag->blocks), false);
    }
    /* Slack that has come meanwhile deserves another try. */
    left_bytes = defrag->gained_blocks > 0 ? 0 : defrag->begin_bytes;
    if (defrag->is_idle) {
        defrag->idle_bytes = left_bytes;
    } else {
        defrag->stuck_bytes = left_bytes;
        defrag->idle_bytes = 0;
    }
}

/* ---------------------------------------------------------------- invariants */

void kv_slabs_check_invariants(const struct kv_slabs *slabs)
{
    struct kv_slabs_block *block;
    size_t n = 0, n_empty = 0, n_open = 0, used_bytes = 0;

    TAILQ_FOREACH(block, &slabs->all, all_link)
    {
        for (struct kv_slabs_slab *slab = slab_from(block, 0); slab; slab = next_slab(slab)) {
            KV_ASSERT(slab->is_leaving == block->is_leaving);
            KV_ASSERT(slab->used > 0 || LIST_FIRST(&slabs->open[slab->size]) == slab);
            n_open += has_room(slab) && !slab->is_leaving;
        }
        n++;
        n_empty += block->free_units == UINT64_MAX;
        used_bytes += used_bytes_of(block);
    }
    KV_ASSERT(n == slabs->n_blocks && used_bytes == slabs->used_bytes);
    KV_ASSERT(n_empty == slabs->n_empty && n_empty <= 1);
    for (unsigned i = 0; i < KV_SLABS_UNITS_MAX; i++) {
        TAILQ_FOREACH(block, &slabs->by_run[i], link)
        {
            KV_ASSERT(!block->is_leaving && runs_of(block->free_units, i + 1) != 0);
        }
    }
    for (unsigned i = 0; i < KV_SLABS_SIZES; i++) {
        const struct kv_slabs_slab *slab;

        LIST_FOREACH(slab, &slabs->open[i], link)
        {
            KV_ASSERT(slab->size == i && has_room(slab) && !slab->is_leaving);
            n_open--;
        }
    }
    KV_ASSERT(n_open == 0);
}
