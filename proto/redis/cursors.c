/* The rules of cursors, for the port and for scripts. A script can store what it sees, so a change
 * of them needs a new machine version. */
#include "proto/redis/cursors.h"

#include "common/assert.h"
#include "common/math/min_max.h"
#include "proto/gates.h"
#include "proto/redis/command.h"
#include "proto/redis/peers.h"

/* A cursor is FIRST_CURSOR plus 3 bits of restarts, the origin and the count. So it has the 14
 * digits that Lua prints, and lies above the cursors of Redis and those of older scripts. Before
 * machine version 13 the port has the restarts above a number of 50 bits. */
enum { CURSOR_DIGITS = 14, NUMBER_BITS = 41, RESTARTS_MAX = 7 };
#define FIRST_CURSOR (UINT64_C(1) << 46)
static_assert(UINT64_C(1) << NUMBER_BITS == (uint64_t)KV_REDIS_PLACE_ORIGINS
                                                << KV_REDIS_PLACE_COUNT_BITS);

/* The progress in a place: u32 rest_max, u8 n_steps, u8 n_doublings. */
enum { PROGRESS_BYTES = 6, DOUBLINGS_MAX = 31 };

/* ---------------------------------------------------------------- numbers */

struct cursor {
    uint64_t number; /* 0: no node can have it */
    uint8_t n_restarts;
};

static bool has_new_cursors(const struct kv_redis_call *call)
{
    return kv_redis_machine_version(call) >= KV_SINCE_ONE_CURSOR;
}

static struct cursor split(uint64_t value, unsigned bits)
{
    return value >> bits <= RESTARTS_MAX
               ? (struct cursor){value % (UINT64_C(1) << bits), (uint8_t)(value >> bits)}
               : (struct cursor){0};
}

static struct cursor decode(const struct kv_redis_call *call, uint64_t value)
{
    struct cursor cursor;

    if (!has_new_cursors(call)) {
        return call->host->is_of_machine ? (struct cursor){.number = value}
                                         : split(value, KV_REDIS_OLD_PLACE_BITS);
    }
    if ((value - FIRST_CURSOR) >> NUMBER_BITS > RESTARTS_MAX) {
        /* It may be from before the upgrade, or from another server. */
        return (struct cursor){.number = split(value, KV_REDIS_OLD_PLACE_BITS).number};
    }
    cursor = split(value - FIRST_CURSOR, NUMBER_BITS);
    cursor.number |= KV_REDIS_PLACE_TAG;
    return cursor;
}

static uint64_t encode(struct cursor cursor)
{
    return cursor.number >= KV_REDIS_PLACE_TAG
               ? FIRST_CURSOR + ((uint64_t)cursor.n_restarts << NUMBER_BITS) +
                     (cursor.number - KV_REDIS_PLACE_TAG)
               : (uint64_t)cursor.n_restarts << KV_REDIS_OLD_PLACE_BITS | cursor.number;
}

static uint64_t number_in(const struct kv_redis_call *call, uint32_t word)
{
    int64_t value;

    return kv_int64_parse(call->words[word], &value) && value > 0
               ? decode(call, (uint64_t)value).number
               : 0;
}

/* ---------------------------------------------------------------- the cursors in a call */

/* The numbers of a call's cursors, each once. */
struct numbers {
    uint64_t at[KV_LUA_OPEN_CURSORS_MAX];
    size_t n;
};

/* Returns numbers->n if it is not there. */
static size_t position_of(const struct numbers *numbers, uint64_t number)
{
    size_t i = 0;

    while (i < numbers->n && numbers->at[i] != number) {
        i++;
    }
    return i;
}

static void list_numbers(const struct kv_redis_call *call, struct numbers *ret_numbers)
{
    enum { FIRST_SCRIPT_WORD = 3 };

    ret_numbers->n = 0;
    if (kv_redis_has_trait(call->command, KV_REDIS_WALKS)) {
        ret_numbers->at[0] = number_in(call, call->command->keys == KV_REDIS_KEYS_NONE ? 1 : 2);
        ret_numbers->n = ret_numbers->at[0] != 0;
        return;
    }
    for (uint32_t i = FIRST_SCRIPT_WORD;
         i < call->n_words && ret_numbers->n < KV_LUA_OPEN_CURSORS_MAX;
         i++) {
        const uint64_t number = call->words[i].size == CURSOR_DIGITS ? number_in(call, i) : 0;

        if (number >= KV_REDIS_PLACE_TAG && position_of(ret_numbers, number) == ret_numbers->n) {
            ret_numbers->at[ret_numbers->n++] = number;
        }
    }
}

/* A script's argument of 14 digits is mostly no cursor. Its origin tells nearly always. */
static bool may_be_at_peer(const struct kv_redis_call *call, uint64_t number)
{
    const uint64_t origin = (number >> KV_REDIS_PLACE_COUNT_BITS) % KV_REDIS_PLACE_ORIGINS;
    struct kv_redis_facts facts;

    if (kv_redis_has_trait(call->command, KV_REDIS_WALKS) || origin == KV_REDIS_ORIGIN_LOG) {
        return true;
    }
    call->host->facts(call->host->arg, &facts);
    for (size_t i = 0; i < facts.n_others; i++) {
        if (kv_redis_origin_of_node(facts.others[i].id) == origin) {
            return true;
        }
    }
    return false;
}

static void adopt(struct kv_redis_call *call, const Kv__Reply *reply);

/* Asks for the first place that the node lacks, of those after call->n_fetched. */
static bool fetch_next(struct kv_redis_call *call, const struct numbers *numbers)
{
    while (call->n_fetched < numbers->n) {
        const uint64_t number = numbers->at[call->n_fetched++];

        if (!kv_redis_peek_place(call->host, call->user_id, number, NULL) &&
            may_be_at_peer(call, number)) {
            kv_redis_ask_for_place(call, number, adopt);
            return true;
        }
    }
    return false;
}

/* Without an answer the place is lost. */
static void adopt(struct kv_redis_call *call, const Kv__Reply *reply)
{
    struct numbers numbers;

    list_numbers(call, &numbers);
    if (reply->code == KV__CODE__OK && reply->key_random->n_elements > 0 &&
        call->n_fetched <= numbers.n) {
        kv_redis_adopt_place(call->host,
                             call->user_id,
                             numbers.at[call->n_fetched - 1],
                             kv_slice_of_proto(reply->key_random->elements[0]));
    }
    if (fetch_next(call, &numbers)) {
        return;
    }
    if (call->has_run) {
        call->is_partial = true;
    } else {
        kv_redis_write_text(call->out, "QUEUED");
    }
}

bool kv_redis_fetch_place(struct kv_redis_call *call)
{
    struct numbers numbers;

    /* A dialog cannot begin within EXEC, or on the fiber of a large command. */
    if (!call->host->has_peers || call->has_asked_for_place || call->client->runs_exec ||
        (call->client->slices && !kv_redis_has_trait(call->command, KV_REDIS_WALKS))) {
        return false;
    }
    list_numbers(call, &numbers);
    return fetch_next(call, &numbers);
}

void kv_redis_attach_places(struct kv_redis_call *call, Kv__Script *script)
{
    struct numbers numbers;
    struct kv_buf bytes;

    list_numbers(call, &numbers);
    if (numbers.n == 0) {
        return;
    }
    script->cursors = kv_arena_alloc(call->arena, numbers.n * sizeof *script->cursors);
    kv_buf_init(&bytes, KV_REDIS_PLACE_BYTES_MAX);
    for (size_t i = 0; script->cursors && i < numbers.n; i++) {
        uint8_t number[8], *copy;

        kv_put_u64(number, numbers.at[i]);
        kv_buf_clear(&bytes);
        if (kv_buf_append(&bytes, number, sizeof number) == 0 &&
            kv_redis_peek_place(call->host, call->user_id, numbers.at[i], &bytes) &&
            (copy = kv_arena_copy(call->arena, bytes.data, bytes.size))) {
            script->cursors[script->n_cursors++] = (ProtobufCBinaryData){bytes.size, copy};
        }
    }
    kv_buf_deinit(&bytes);
}

/* ---------------------------------------------------------------- a step of a walk */

/* Returns a copy in the call's arena. Empty: the place is lost. */
static struct kv_slice copy_place(struct kv_redis_call *call, uint64_t number)
{
    struct kv_redis_host *host = call->host;
    struct kv_slice copy = {0};
    struct kv_buf place;

    kv_buf_init(&place, KV_REDIS_PLACE_BYTES_MAX);
    if ((host->is_of_machine ? host->find_place(host->arg, number, &place)
                             : kv_redis_find_place(host, call->user_id, number, &place)) &&
        place.size > 0) {
        copy.data = kv_arena_copy(call->arena, place.data, place.size);
        copy.size = copy.data ? place.size : 0;
        if (!copy.data && host->is_of_machine) {
            kv_out_of_memory("a call of a script");
        }
    }
    kv_buf_deinit(&place);
    return copy;
}

/* Returns the name in a place. A client of kv.proto can attach any bytes as one. */
static struct kv_slice read_progress(struct kv_slice place, struct kv_redis_walk *walk)
{
    if (place.size <= PROGRESS_BYTES) {
        return kv_slice_of(NULL, 0);
    }
    walk->rest_max = kv_get_u32(place.data);
    walk->n_steps = place.data[4];
    walk->n_doublings = (uint8_t)kv_min_u64(place.data[5], DOUBLINGS_MAX);
    return kv_slice_after(place, PROGRESS_BYTES);
}

bool kv_redis_find_cursor(struct kv_redis_call *call,
                          uint32_t word,
                          struct kv_redis_walk *ret_walk,
                          ProtobufCBinaryData *ret_name)
{
    struct cursor cursor;
    struct kv_slice name;
    int64_t value;

    if (!kv_int64_parse(call->words[word], &value) || value < 0) {
        kv_redis_write_error(call->out, "ERR invalid cursor");
        return false;
    }
    *ret_walk = (struct kv_redis_walk){.has_progress = has_new_cursors(call), .is_first = true};
    *ret_name = (ProtobufCBinaryData){0, NULL};
    if (value == 0) {
        return true;
    }
    cursor = decode(call, (uint64_t)value);
    name = copy_place(call, cursor.number);
    if (name.size == 0 && kv_redis_fetch_place(call)) {
        return false;
    }
    name = cursor.number >= KV_REDIS_PLACE_TAG && ret_walk->has_progress
               ? read_progress(name, ret_walk)
               : name;
    if (name.size == 0 && cursor.n_restarts == RESTARTS_MAX) {
        kv_redis_write_error(call->out, "ERR invalid cursor");
        return false;
    }
    ret_walk->is_first = name.size == 0;
    ret_walk->n_restarts = cursor.n_restarts + ret_walk->is_first;
    *ret_name = kv_proto_of_slice(name);
    return true;
}

uint64_t kv_redis_walk_page(const struct kv_redis_walk *walk, uint64_t count)
{
    return count > UINT32_MAX ? count : count << walk->n_doublings;
}

/* Names ascend, so a writer can add them faster than a walk returns them. Each step must lower the
 * rest by half of its count. Otherwise the pages double, so they stop growing above the writer's
 * rate. */
static void write_progress(const struct kv_redis_walk *walk,
                           const struct kv_redis_page_end *end,
                           uint8_t bytes[PROGRESS_BYTES])
{
    const bool is_behind = walk->rest_max != 0 && end->rest > walk->rest_max;
    const uint64_t rest = end->rest != 0 ? kv_min_u64(end->rest, UINT32_MAX) : walk->rest_max;
    const uint64_t due = (end->count + 1) / 2;

    kv_put_u32(bytes, (uint32_t)(rest > due ? rest - due : rest != 0));
    bytes[4] = walk->n_steps + 1;
    bytes[5] = (uint8_t)kv_min_u64(walk->n_doublings + is_behind, DOUBLINGS_MAX);
}

bool kv_redis_write_cursor(const struct kv_redis_call *call,
                           const struct kv_redis_walk *walk,
                           struct kv_redis_page_end end,
                           struct kv_redis_out *out)
{
    struct kv_redis_host *host = call->host;
    struct cursor cursor = {0};

    if (end.name.len > 0) {
        uint8_t progress[PROGRESS_BYTES] = {0};
        const struct kv_redis_place place = {
            kv_slice_of(progress, walk->has_progress ? PROGRESS_BYTES : 0),
            kv_slice_of_proto(end.name)};

        write_progress(walk, &end, progress);
        cursor.number = host->is_of_machine ? host->keep_place(host->arg, &place)
                                            : kv_redis_keep_place(host, call->user_id, place);
        cursor.n_restarts = walk->n_restarts;
        if (cursor.number == 0) {
            kv_redis_write_error(out, "ERR the server has no memory for a cursor");
            return false;
        }
    }
    kv_redis_write_array(out, 2);
    kv_redis_write_digits(out, (int64_t)encode(cursor));
    return true;
}
