/* The steps of a write that spans log entries (docs/internals/staging.md). Only RUN changes a key
 * of the write, and it is one command: so the write takes effect at once or never. */
#include "server/machine/commands/cluster/stage.h"

#include "common/assert.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "proto/unpack.h"

#include <inttypes.h>

/* An id begins with the index of its entry. An entry opens fewer stagings than these bits count. */
enum { ID_ENTRY_SHIFT = 12 };
_Static_assert(KV_STAGINGS_MAX < 1 << ID_ENTRY_SHIFT, "ST1");

int kv_validate_stage(const Kv__Request *request,
                      const struct kv_machine_settings *settings,
                      struct kv_error *ret_error)
{
    const Kv__Stage *stage = request->stage;

    if (settings->version < KV_SINCE_STAGED_WRITES) {
        return kv_error_set(ret_error, KV_UNSUPPORTED, "stage is not active yet");
    }
    if (stage->step != KV__STAGE__STEP__OPEN) {
        return 0;
    }
    if (stage->size == 0 || stage->size > KV_STAGED_BYTES_MAX) {
        return kv_error_set(ret_error,
                            KV_TOO_LARGE,
                            "the write has %" PRIu64 " bytes, the limit is %llu: send it in parts",
                            stage->size,
                            KV_STAGED_BYTES_MAX);
    }
    if (stage->prefix_size > stage->key.len) {
        return kv_error_set(ret_error, KV_INVALID, "prefix_size exceeds the key");
    }
    return stage->key.len > 0 ? kv_check_key(stage->key, settings, ret_error) : 0;
}

/* ---------------------------------------------------------------- the steps before RUN */

/* Returns what the write may take out of its quotas: the key with which all its keys begin. */
static uint64_t replaced_bytes(struct kv_store *store, struct kv_slice prefix)
{
    const size_t mark = kv_copies_mark(&store->copies);
    const struct kv_record *record = prefix.size > 0 ? kv_store_peek(store, prefix) : NULL;
    const uint64_t bytes = record ? kv_record_quota_bytes(record) : 0;

    kv_copies_rewind(&store->copies, mark);
    return bytes;
}

/* RUN checks the exact amounts. The quota of a cache evicts then, so its present keys leave the
 * room. */
static int check_quota(const struct kv_machine *machine,
                       struct kv_quota *quota,
                       uint64_t size,
                       uint64_t replaced,
                       struct kv_refusal *refusal)
{
    const struct kv_slice prefix = kv_quota_prefix(quota);
    const struct kv_slice cache = kv_settings_cache_prefix(&machine->settings);
    const bool evicts = cache.size > 0 &&
                        (kv_slice_has_prefix(prefix, cache) || kv_slice_has_prefix(cache, prefix));
    const uint64_t limit = quota->limit[KV_QUOTA_BYTES];
    const uint64_t used = evicts ? 0 : quota->used[KV_QUOTA_BYTES];
    const uint64_t own = used - kv_min_u64(used, replaced) + size;
    const uint64_t others = kv_stagings_bytes_under(&machine->stagings, prefix);
    char name[KV_QUOTED_NAME_BYTES];

    /* A write that shrinks the amount also passes a quota that is exceeded. */
    if (limit == 0 || own + others <= kv_max_u64(limit, used)) {
        return 0;
    }
    quota->refused++;
    refusal->hint.limit = (char *)(uintptr_t) "quota-bytes";
    refusal->hint.limit_value = limit;
    kv_quote_name(prefix, name, sizeof name);
    return kv_error_set(
        &refusal->error,
        KV_QUOTA,
        "%s may have %" PRIu64 " bytes and would have %" PRIu64 " %s",
        name,
        limit,
        own + others,
        own <= kv_max_u64(limit, used)
            ? "with other large writes in progress: try again later"
            : "while the write arrives: delete some, or raise it (kvctl quota set)");
}

static int check_room(struct kv_machine *machine,
                      struct kv_slice prefix,
                      uint64_t size,
                      struct kv_refusal *refusal)
{
    const struct kv_quotas *quotas = &machine->store.quotas;
    const uint64_t replaced = replaced_bytes(&machine->store, prefix);

    if (machine->stagings.n == KV_STAGINGS_MAX) {
        return kv_error_set(&refusal->error,
                            KV_BUSY,
                            "%d large writes are in progress: try again later",
                            KV_STAGINGS_MAX);
    }
    for (size_t i = 0; i < quotas->n; i++) {
        if (kv_slice_has_prefix(prefix, kv_quota_prefix(quotas->sorted[i])) &&
            check_quota(machine, quotas->sorted[i], size, replaced, refusal) != 0) {
            return KV_QUOTA;
        }
    }
    kv_machine_evict_for_bytes(machine, kv_staging_cost(size), UINT64_MAX);
    return kv_machine_check_room(machine, kv_staging_cost(size), refusal);
}

static int
open_staging(struct kv_machine *machine, const Kv__Stage *stage, struct kv_answer *answer)
{
    struct kv_stagings *stagings = &machine->stagings;
    const struct kv_slice prefix = kv_slice_of(stage->key.data, stage->prefix_size);
    const int status = check_room(machine, prefix, stage->size, &answer->refusal);
    uint64_t id = machine->applied_index << ID_ENTRY_SHIFT;

    if (status != 0) {
        return status;
    }
    if (stagings->n > 0 && stagings->all[stagings->n - 1].id >= id) {
        id = stagings->all[stagings->n - 1].id + 1;
    }
    kv_stagings_append(stagings,
                       kv_stagings_add(stagings, id, stage->size, prefix),
                       kv_slice_str(""),
                       machine->cluster_time_ms + KV_STAGING_IDLE_MS);
    kv_answer_count(answer, id);
    KV_ANSWER(answer, STAGE, stage, count);
    return 0;
}

static int refuse_lost(struct kv_answer *answer)
{
    KV_REACHED("staging-lost");
    return kv_error_set(&answer->refusal.error,
                        KV_BUSY,
                        "the pieces of the large write have expired; nothing was done");
}

/* A node repeats a piece whose answer it has lost, so a known one changes nothing. */
static int append_piece(struct kv_machine *machine,
                        struct kv_staging *staging,
                        const Kv__Stage *stage,
                        struct kv_answer *answer)
{
    struct kv_sessions_one *session;

    if (stage->offset > staging->received_bytes ||
        stage->piece.len > staging->bytes->size - stage->offset) {
        return kv_error_set(&answer->refusal.error, KV_INVALID, "the piece is out of place");
    }
    if (stage->offset == staging->received_bytes) {
        kv_stagings_append(&machine->stagings,
                           staging,
                           kv_slice_of_proto(stage->piece),
                           machine->cluster_time_ms + KV_STAGING_IDLE_MS);
    }
    /* The stamp of RUN needs its session, however long the pieces take. */
    if (kv_session_find_live(machine, stage->session_id, &session, &(struct kv_error){0}) == 0) {
        kv_sessions_renew(&machine->sessions, session, machine->cluster_time_ms);
    }
    return 0;
}

int kv_run_stage(struct kv_machine *machine, const Kv__Request *request, struct kv_answer *answer)
{
    const Kv__Stage *stage = request->stage;
    struct kv_staging *staging = kv_stagings_find(&machine->stagings, stage->id);

    switch (stage->step) {
    case KV__STAGE__STEP__OPEN:
        return open_staging(machine, stage, answer);
    case KV__STAGE__STEP__APPEND:
        return staging ? append_piece(machine, staging, stage, answer) : refuse_lost(answer);
    case KV__STAGE__STEP__DISCARD:
        if (staging) {
            KV_REACHED("staging-discarded");
            kv_stagings_remove(&machine->stagings, staging);
        }
        return 0;
    default:
        /* kv_stage_answer() has found no request to run. */
        return staging ? kv_error_set(&answer->refusal.error, KV_INVALID, "no write is staged")
                       : refuse_lost(answer);
    }
}

/* ---------------------------------------------------------------- RUN */

const Kv__Request *
kv_stage_unpack(const struct kv_machine *machine, const Kv__Request *run, struct kv_arena *arena)
{
    const struct kv_staging *staging =
        run->command_case == KV__REQUEST__COMMAND_STAGE && run->stage->step == KV__STAGE__STEP__RUN
            ? kv_stagings_find(&machine->stagings, run->stage->id)
            : NULL;
    const Kv__Request *staged;
    Kv__Request *whole;

    if (!staging || staging->received_bytes < staging->bytes->size) {
        return NULL;
    }
    whole = kv_arena_copy(arena, run, sizeof *run);
    staged = kv_proto_unpack_in(arena,
                                &kv__request__descriptor,
                                kv_slice_of(staging->bytes->request, staging->bytes->size));
    /* Only a node stages a request, and it has packed that itself. So only memory can be missing,
     * and a refusal would make this node differ from the others. */
    if (!whole || !staged) {
        kv_out_of_memory("a staged write");
    }
    whole->command_case = staged->command_case;
    whole->put = staged->put; /* all commands lie at this place */
    return kv_command_flags(whole) & KV_IN_TXN && !kv_command_waits(whole) ? whole : NULL;
}

void kv_stage_answer(struct kv_machine *machine,
                     const Kv__Request *request,
                     kv_machine_reply_fn fn,
                     void *arg)
{
    struct kv_stagings *stagings = &machine->stagings;
    const Kv__Request *staged;
    struct kv_staging *staging;
    struct kv_arena arena;

    kv_arena_init(&arena, SIZE_MAX / 2);
    staged = kv_stage_unpack(machine, request, &arena);
    if (!staged) {
        (void)kv_machine_answer(machine, request, KV_COMMAND_WRITE, fn, arg);
        kv_arena_deinit(&arena);
        return;
    }
    KV_REACHED("staged-write-runs");
    staging = kv_stagings_find(stagings, request->stage->id);
    if (machine->has_backlog &&
        kv_command_validate(staged, &machine->settings, &(struct kv_error){0}) == 0) {
        kv_machine_expire_named(machine, staged);
    }
    /* The versions of the write take the place of that part of the reservation. */
    machine->staged_loan_bytes = kv_staging_loan(staging->bytes->size);
    if (!kv_store_is_halted(&machine->store)) {
        (void)kv_machine_answer(machine, staged, KV_COMMAND_WRITE, fn, arg);
    }
    machine->staged_loan_bytes = 0;
    kv_arena_deinit(&arena);
    kv_stagings_remove(stagings, staging);
}
