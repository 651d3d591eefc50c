/* A state machine that tells, for each request, the memory that it counted and the resident memory
 * that it took. It also tells how long a write has run without a chance to pause. counted.py
 * directs it.
 *
 * The input is a series of orders: a letter, a size of four bytes, and so many bytes.
 *
 *   k  runs a packed Request
 *   r  runs a command of Redis
 *   p  packs all records that can be packed
 *   (  goes on in a child process
 *   )  ends that child, and so returns to the state before it
 *
 * Each order gets one line of JSON. */

#include "common/assert.h"
#include "common/budget.h"
#include "common/fiber.h"
#include "common/math/min_max.h"
#include "common/math/xxh3.h"
#include "server/machine/machine.h"
#include "server/machine/memory.h"
#include "server/machine/state/internal.h"
#include "server/machine/store/pack/pack.h"
#include "tests/support/c/net/redis_host.h"

#include <fcntl.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { STEP_WORK = 1 << 20, MMAP_BYTES = 128 * KV_KIB };

struct figures {
    int code;
    bool is_write;
    uint64_t counted, unpacked, resident, request, decoded, reply, digest, unpaused_ns;
};

static struct kv_machine *machine;
static struct kv_redis_host host;
static struct kv_redis_client client;
static struct figures figures;

/* A node runs its writes on such a fiber, and may pause wherever the steps are used up. */
static struct {
    struct kv_fiber *fiber;
    const Kv__Request *request;
    uint64_t since_ns;
} writing;

static uint64_t cpu_ns(void)
{
    struct timespec now;

    KV_ASSERT(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now) == 0);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* ---------------------------------------------------------------- the count */

/* A command gives back some of what it has counted, so its peak is noted at each check. */
static void note_count(void)
{
    figures.counted = kv_max_u64(figures.counted, kv_held_bytes(&machine->store.held));
}

/* The linker sends the calls of a function to its wrapper (tests/CMakeLists.txt). */
#define WRAP(name) __typeof__(name) __real_##name, __wrap_##name

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
WRAP(kv_held_check);
int __wrap_kv_held_check(struct kv_held *held, uint64_t more, struct kv_refusal *refusal)
{
    const int status = __real_kv_held_check(held, more, refusal);

    figures.counted = kv_max_u64(figures.counted, kv_held_bytes(held) + (status == 0 ? more : 0));
    return status;
}

WRAP(kv_store_work);
int __wrap_kv_store_work(struct kv_store *store, uint64_t n, struct kv_refusal *refusal)
{
    const int status = __real_kv_store_work(store, n, refusal);

    note_count();
    return status;
}

WRAP(kv_store_restore);
void __wrap_kv_store_restore(struct kv_store *store, const struct kv_store_point *point)
{
    note_count();
    __real_kv_store_restore(store, point);
}

/* A script's call ends so. */
WRAP(kv_arena_reset);
void __wrap_kv_arena_reset(struct kv_arena *arena)
{
    note_count();
    __real_kv_arena_reset(arena);
}

/* A script's call has a reply, too. */
WRAP(kv_redis_render);
void __wrap_kv_redis_render(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    const uint64_t began_ns = cpu_ns();

    figures.reply = kv_max_u64(figures.reply, kv__reply__get_packed_size(reply));
    writing.since_ns += cpu_ns() - began_ns;
    __real_kv_redis_render(call, reply, out);
}

WRAP(kv_pack_extract);
struct kv_record *
__wrap_kv_pack_extract(const struct kv_table *pack, size_t row, struct kv_slabs *slabs)
{
    struct kv_record *record = __real_kv_pack_extract(pack, row, slabs);

    figures.unpacked += kv_record_size(record);
    return record;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* ---------------------------------------------------------------- resident memory */

static uint64_t field_bytes(const char *status, const char *name)
{
    const char *line = strstr(status, name);

    KV_ASSERT(line);
    return strtoull(line + strlen(name), NULL, 10) * KV_KIB;
}

/* Returns the peak without the pages of the program, which a child maps again. */
static uint64_t peak_bytes(void)
{
    char status[4096] = "";
    const int file = open("/proc/self/status", O_RDONLY);

    KV_ASSERT(file >= 0 && read(file, status, sizeof status - 1) > 0);
    (void)close(file);
    return field_bytes(status, "VmHWM:") - field_bytes(status, "RssFile:");
}

/* Gives back what the next command could use again unseen, and makes the present size the peak. */
static void reset_peak(void)
{
    const int file = open("/proc/self/clear_refs", O_WRONLY);

    kv_store_start_command(&machine->store, UINT64_MAX);
    (void)malloc_trim(0);
    KV_ASSERT(file >= 0 && write(file, "5", 1) == 1);
    (void)close(file);
}

/* ---------------------------------------------------------------- orders */

static void add_to_digest(ProtobufCBuffer *buffer, size_t size, const uint8_t *bytes)
{
    (void)buffer;
    figures.digest = kv_xxh3_seeded(bytes, size, figures.digest);
}

static void on_reply(void *arg, Kv__Reply *reply)
{
    const uint64_t began_ns = cpu_ns();
    const size_t size = kv__reply__pack_to_buffer(reply, &(ProtobufCBuffer){add_to_digest});

    (void)arg;
    writing.since_ns += cpu_ns() - began_ns; /* a node packs in steps */
    note_count();
    figures.code = (int)reply->code;
    if (reply->result_case == KV__REPLY__RESULT_SCRIPT &&
        reply->script->values[0]->kind == KV__SCRIPT_KIND__SCRIPT_ERROR) {
        figures.code = KV__CODE__INVALID;
    }
    figures.reply = kv_max_u64(figures.reply, size);
    /* Such a command has gathered as much as a reply holds. */
    if (reply->hint && strcmp(reply->hint->limit, "reply-limit") == 0) {
        figures.reply = machine->settings.reply_bytes;
    }
}

static void note_steps(void *arg)
{
    const uint64_t now_ns = cpu_ns();

    (void)arg;
    figures.unpaused_ns = kv_max_u64(figures.unpaused_ns, now_ns - writing.since_ns);
    writing.since_ns = now_ns;
    (void)kv_fiber_allow(KV_APPLY_STEPS);
}

static void run_write(void *arg)
{
    writing.since_ns = cpu_ns();
    note_steps(arg);
    KV_ASSERT(kv_machine_begin(machine, machine->applied_index + 1, KV_MACHINE_VERSION, 1) == 0);
    (void)kv_machine_execute(machine, writing.request, on_reply, NULL);
    kv_machine_end(machine);
    note_steps(arg);
    (void)kv_fiber_allow(0);
}

static void run(const Kv__Request *request, const struct kv_arena *arena)
{
    const enum kv_command_class cls = kv_command_classify(request);
    uint64_t before;

    figures.is_write = cls == KV_COMMAND_WRITE;
    figures.request = kv__request__get_packed_size(request);
    figures.decoded = arena->used_bytes;
    reset_peak();
    figures.counted = 0;
    before = peak_bytes();
    if (figures.is_write) {
        writing.request = request;
        kv_fiber_run(writing.fiber);
    } else if (cls == KV_COMMAND_READ) {
        kv_machine_read(machine, request, on_reply, NULL);
    }
    figures.resident = kv_max_u64(peak_bytes(), before) - before;
    figures.digest ^= kv_machine_state_hash(machine);
}

static void run_packed(struct kv_slice bytes, struct kv_arena *arena)
{
    ProtobufCAllocator allocator;
    const Kv__Request *request;

    kv_arena_protobuf_allocator(arena, &allocator);
    request = kv__request__unpack(&allocator, bytes.size, bytes.data);
    if (request) {
        run(request, arena);
    } else {
        figures.code = KV__CODE__TOO_LARGE;
    }
}

/* A command that needs no request has the code OK, or INVALID for an error. */
static void run_redis(struct kv_slice bytes, struct kv_arena *arena)
{
    struct kv_redis_reader reader = {0};
    struct kv_redis_words words;
    struct kv_redis_call *call = NULL;
    struct kv_error error;
    struct kv_buf answer;
    struct kv_redis_out out = {.to = &answer};

    kv_buf_init(&answer, KV_WHOLE_BYTES_MAX);
    if (kv_redis_read(&reader, bytes, arena, &words, &error) > 0) {
        call = kv_redis_translate(&client, arena, &words, &out);
    }
    while (call && call->is_partial) {
        kv_redis_translate_more(call, &out);
    }
    if (call && call->request) {
        call->request->by_redis = true;
        kv_command_wait_not(call->request);
        run(call->request, arena);
    } else if (!call || (answer.size > 0 && answer.data[0] == '-')) {
        figures.code = KV__CODE__INVALID;
    }
    kv_buf_deinit(&answer);
}

static void pack(void)
{
    machine->store.sweep.is_eager = true;
    while (kv_machine_reclaim(machine) || kv_machine_pack(machine, STEP_WORK)) {
    }
    /* As an idle node: the holes would hide the growth of the next command. */
    kv_budget_note_idle(true);
    for (size_t i = 0; i <= machine->store.slabs.n_blocks; i++) {
        while (kv_machine_defragment(machine, STEP_WORK)) {
        }
    }
    kv_budget_note_idle(false);
}

/* The child answers this order, and the parent the one that ends the child. */
static void branch(void)
{
    const pid_t child = fork();
    int status = 0;

    KV_ASSERT(child >= 0 && (child == 0 || waitpid(child, &status, 0) == child));
    KV_ASSERT(status == 0);
}

/* Without a buffer, so that a child takes no order of its parent. */
static bool read_all(uint8_t *bytes, size_t size)
{
    for (ssize_t n; size > 0; bytes += n, size -= (size_t)n) {
        n = read(STDIN_FILENO, bytes, size);
        if (n <= 0) {
            return false;
        }
    }
    return true;
}

static void obey(uint8_t letter, struct kv_slice bytes)
{
    struct kv_arena arena;

    figures = (struct figures){0};
    kv_arena_init(&arena, KV_DECODED_BYTES_MAX + bytes.size);
    switch (letter) {
    case 'k':
        run_packed(bytes, &arena);
        break;
    case 'r':
        run_redis(bytes, &arena);
        break;
    case 'p':
        pack();
        break;
    case '(':
        branch();
        break;
    default:
        _exit(letter != ')');
    }
    kv_arena_deinit(&arena);
    printf("{\"code\": %d, \"is_write\": %d, \"counted\": %" PRIu64 ", \"resident\": %" PRIu64
           ", \"request\": %" PRIu64 ", \"decoded\": %" PRIu64 ", \"reply\": %" PRIu64
           ", \"unpacked\": %" PRIu64 ", \"digest\": %" PRIu64 ", \"unpaused_ns\": %" PRIu64 "}\n",
           figures.code,
           figures.is_write,
           figures.counted,
           figures.resident,
           figures.request,
           figures.decoded,
           figures.reply,
           figures.unpacked,
           figures.digest,
           figures.unpaused_ns);
    (void)fflush(stdout);
}

static void open_as_new_cluster(void)
{
    const struct kv_setting *setting;

    KV_ASSERT(kv_machine_open(&machine) == 0);
    machine->store.copies.is_sparing = true;
    for (size_t i = 0; (setting = kv_settings_at(i, KV_MACHINE_VERSION)); i++) {
        const uint64_t value = kv_settings_new_value(setting, KV_MACHINE_VERSION);

        if (value != setting->default_value) {
            kv_settings_set(&machine->settings, setting, value);
        }
    }
}

int main(void)
{
    static const struct kv_fiber_ops ops = {run_write, note_steps};
    uint8_t head[5];

    /* Memory then becomes resident in small pages, and large buffers go back when they are freed.
     */
    (void)prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
    kv_blocks_keep(0);
    kv_blocks_keep_heap(MMAP_BYTES);
    open_as_new_cluster();
    KV_ASSERT(kv_fiber_open(&ops, NULL, &writing.fiber) == 0);
    redis_host_init(&host);
    kv_redis_client_init(&client, &host, 1);
    client.machine_version = KV_MACHINE_VERSION;
    while (read_all(head, sizeof head)) {
        const size_t size = kv_get_u32(head + 1);
        uint8_t *bytes = malloc(size + 1);

        KV_ASSERT(bytes && read_all(bytes, size));
        obey(head[0], kv_slice_of(bytes, size));
        free(bytes);
    }
    return 0;
}
