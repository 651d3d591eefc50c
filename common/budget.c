#include "common/budget.h"

#include "common/limits.h"
#include "common/math/min_max.h"

#include <stdatomic.h>

/* Not for the store of a node below 1 GiB. That leaves the program, the reserve for a command and
 * the least share of the clients. */
enum { SMALL_BESIDE_BYTES = 160 * KV_MIB, SMALL_BESIDE_SIXTEENTHS = 5 };

static uint64_t limit;
static _Atomic uint64_t resident;
static atomic_bool idle, spares_wanted;
static _Atomic uint64_t client_share = KV_BUDGET_CLIENT_BYTES_MAX;
static _Alignas(64) _Atomic uint64_t charged[KV_BUDGET_PARTS];

static uint64_t load(const _Atomic uint64_t *number)
{
    return atomic_load_explicit(number, memory_order_relaxed);
}

static uint64_t command_reserve(void)
{
    return KV_BUDGET_COMMAND_BYTES +
           kv_budget_bound(KV_BUDGET_COMMAND_BYTES_MAX, KV_BUDGET_COMMAND_SHARE);
}

void kv_budget_set_limit(uint64_t bytes)
{
    limit = bytes;
    kv_budget_note_resident(0);
}

uint64_t kv_budget_limit(void)
{
    return limit;
}

void kv_budget_note_resident(uint64_t bytes)
{
    const uint64_t others =
        kv_less_u64(bytes, kv_budget_client_bytes()) + load(&charged[KV_BUDGET_SOCKETS]);
    const uint64_t most = kv_budget_bound(KV_BUDGET_CLIENT_BYTES_MAX, KV_BUDGET_CLIENT_SHARE);
    /* The last quarter is for what clients get beyond their share before they are closed. */
    uint64_t share =
        limit == 0 ? UINT64_MAX : kv_less_u64(limit, command_reserve() + others) / 4 * 3;

    share = share < most ? share : most;
    share = share > KV_BUDGET_CLIENT_BYTES_MIN ? share : KV_BUDGET_CLIENT_BYTES_MIN;
    atomic_store_explicit(&resident, bytes, memory_order_relaxed);
    atomic_store_explicit(&client_share, share, memory_order_relaxed);
}

uint64_t kv_budget_resident(void)
{
    return load(&resident);
}

uint64_t kv_budget_free(void)
{
    return limit == 0 ? UINT64_MAX
                      : kv_less_u64(limit, load(&resident) + load(&charged[KV_BUDGET_SOCKETS]));
}

/* One scale measures the node's memory, and the clients' share of it. */
enum gauge { NODE, CLIENTS };
enum level { SHORT, TIGHT, CRITICAL, EXHAUSTED };

/* In eighths: of the reserve for a command, below which the free memory is; and of their share,
 * above which the clients are. */
static const unsigned eighths[][2] = {
    [SHORT] = {24, 4}, [TIGHT] = {8, 8}, [CRITICAL] = {4, 9}, [EXHAUSTED] = {0, 11}};

static const struct {
    enum gauge gauge;
    enum level level;
} remedies[] = {
    [KV_MAKE_ROOM] = {NODE, SHORT},
    [KV_FREE_SPARES] = {NODE, TIGHT},
    [KV_WORK_SERIALLY] = {NODE, TIGHT},
    [KV_END_VIEWS] = {NODE, TIGHT},
    [KV_CLOSE_UNSENT] = {NODE, TIGHT},
    [KV_END_LONG_READS] = {NODE, CRITICAL},
    [KV_SLOW_CLIENTS] = {CLIENTS, SHORT},
    [KV_SHED_CLIENTS] = {CLIENTS, TIGHT},
    [KV_STOP_FLOODS] = {CLIENTS, CRITICAL},
    [KV_STOP_GROWTH] = {CLIENTS, EXHAUSTED},
};

bool kv_budget_calls_for(enum kv_remedy remedy)
{
    const enum gauge gauge = remedies[remedy].gauge;
    const unsigned n = eighths[remedies[remedy].level][gauge];

    return gauge == NODE ? kv_budget_free() < command_reserve() * n / 8
                         : kv_budget_client_bytes() > load(&client_share) * n / 8;
}

bool kv_budget_is_idle(void)
{
    return atomic_load_explicit(&idle, memory_order_relaxed);
}

void kv_budget_note_idle(bool is_idle)
{
    atomic_store_explicit(&idle, is_idle, memory_order_relaxed);
}

void kv_budget_want_spares(void)
{
    atomic_store_explicit(&spares_wanted, true, memory_order_relaxed);
}

bool kv_budget_take_spares_wanted(void)
{
    return atomic_load_explicit(&spares_wanted, memory_order_relaxed) &&
           atomic_exchange_explicit(&spares_wanted, false, memory_order_relaxed);
}

bool kv_budget_fits_write(uint64_t bytes)
{
    return bytes * KV_REQUEST_COPIES <= kv_budget_free();
}

bool kv_budget_fits_answer(uint64_t bytes)
{
    return 2 * bytes + command_reserve() / 2 <= kv_budget_free() &&
           kv_budget_client_bytes() + bytes <= 2 * load(&client_share);
}

uint64_t kv_budget_read_room(uint64_t write_bytes)
{
    const uint64_t kept = write_bytes > command_reserve() ? write_bytes : command_reserve();

    /* The last quarter is for the packed reply, and for other clients. */
    return kv_less_u64(kv_budget_free(), kept) / 4 * 3;
}

uint64_t kv_budget_store_share(void)
{
    const uint64_t usual = KV_BUDGET_BESIDE_BYTES + limit / KV_BUDGET_BESIDE_SHARE;
    const uint64_t small = kv_max_u64(SMALL_BESIDE_BYTES, limit / 16 * SMALL_BESIDE_SIXTEENTHS);
    const uint64_t share = kv_less_u64(limit, kv_min_u64(usual, small));

    if (limit == 0) {
        return UINT64_MAX;
    }
    return share > limit / 4 ? share : limit / 4;
}

uint64_t kv_budget_bound(uint64_t max_bytes, unsigned divisor)
{
    return limit == 0 || max_bytes * divisor <= limit ? max_bytes : limit / divisor;
}

void kv_budget_charge(enum kv_budget_part part, int64_t bytes)
{
    if (bytes != 0) {
        atomic_fetch_add_explicit(&charged[part], (uint64_t)bytes, memory_order_relaxed);
    }
}

uint8_t *kv_budget_reserve(struct kv_buf *backlog, size_t size)
{
    const size_t before = backlog->capacity;
    uint8_t *place;

    if (backlog->size + size > before && before >= KV_NET_LARGE_BYTES &&
        kv_budget_calls_for(before < kv_budget_few_bytes() / 2 ? KV_STOP_GROWTH
                                                               : KV_SHED_CLIENTS)) {
        return NULL;
    }
    place = kv_buf_reserve(backlog, size);
    kv_budget_charge(KV_BUDGET_CONNECTIONS, (int64_t)(backlog->capacity - before));
    return place;
}

void kv_budget_release(struct kv_buf *backlog)
{
    kv_budget_charge(KV_BUDGET_CONNECTIONS, -(int64_t)backlog->capacity);
    kv_buf_deinit(backlog);
}

void kv_budget_clear(struct kv_buf *buf)
{
    kv_buf_clear(buf);
    if (buf->capacity > KV_APPEND_BYTES_MAX && kv_budget_calls_for(KV_FREE_SPARES)) {
        kv_buf_deinit(buf);
    }
}

uint64_t kv_budget_charged(enum kv_budget_part part)
{
    return load(&charged[part]);
}

uint64_t kv_budget_client_bytes(void)
{
    uint64_t bytes = 0;

    for (unsigned part = 0; part < KV_BUDGET_CLIENT_PARTS; part++) {
        bytes += load(&charged[part]);
    }
    return bytes;
}

uint64_t kv_budget_client_share(void)
{
    return load(&client_share);
}

uint64_t kv_budget_few_bytes(void)
{
    return load(&client_share) / KV_BUDGET_FEW_SHARE;
}

uint64_t kv_budget_room(void)
{
    const uint64_t left = kv_less_u64(load(&client_share), kv_budget_client_bytes());
    const uint64_t few =
        !kv_budget_calls_for(KV_STOP_GROWTH) ? kv_budget_few_bytes() : KV_CONNECTION_SPARED_BYTES;

    return left > few ? left : few;
}

bool kv_budget_may_hold(uint64_t bytes)
{
    return bytes <= kv_budget_room();
}
