/* From a data directory to a running core: meta, log, first configuration, START. */
#include "common/assert.h"
#include "common/log.h"
#include "common/reached.h"
#include "raft/members/configuration.h"
#include "raft/members/meta.h"
#include "raft/replica_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static int
encode_configuration(struct kv_replica *r, struct raft_buffer *ret_data, struct kv_error *ret_error)
{
    struct raft_configuration configuration;
    int status = 0;

    raft_configuration_init(&configuration);
    /* In the order of their ids, whatever the options' is. */
    for (size_t i = 0; i < r->identity.n_founders && status == 0; i++) {
        const struct kv_founder *member = &r->identity.founders[i];
        int rv = raft_configuration_add(&configuration, member->id, member->address, RAFT_VOTER);

        if (rv != 0) {
            status = kv_error_set(ret_error,
                                  rv == RAFT_NOMEM ? KV_NO_MEMORY : KV_INVALID,
                                  "member %" PRIu64 " at %s: %s",
                                  member->id,
                                  member->address,
                                  raft_strerror(rv));
        }
    }
    if (status == 0 && raft_configuration_encode(&configuration, ret_data) != 0) {
        status = kv_error_set(ret_error, KV_NO_MEMORY, "no memory for the first configuration");
    }
    raft_configuration_close(&configuration);
    return status;
}

/* An empty log begins with the same configuration, byte for byte, on all first members. */
static int bootstrap(struct kv_replica *r, struct kv_error *ret_error)
{
    struct raft_buffer data;
    struct kv_wal_entry entry;
    int status = encode_configuration(r, &data, ret_error);

    if (status != 0) {
        return status; /* no memory */
    }
    r->is_bootstrap = true;
    entry = (struct kv_wal_entry){1, RAFT_CHANGE, kv_slice_of(data.base, data.len)};
    /* Guard 8 for a cluster of one: its first leadership is a term of its own, too. */
    r->start_term = r->options.n_members == 1 ? 2 : 1;
    r->start_vote = r->options.n_members == 1 ? r->options.node_id : 0;
    kv_wal_write_vote(r->wal, r->start_term, r->start_vote);
    r->start_sequence = kv_wal_write_entries(r->wal, 1, &entry, 1);
    raft_free(data.base);
    return 0;
}

/* A log that is not empty has nothing to do with a joined node's first start. */
static void begin_empty_log(struct kv_replica *r)
{
    KV_REACHED("joined");
    r->is_bootstrap = true;
    r->start_term = 1;
    /* From now on a directory without any record has lost its log. */
    r->start_sequence = kv_wal_write_vote(r->wal, 1, 0);
}

/* The options count at the founding alone; whoever changes them later is told. */
static void compare_members(const struct kv_replica *r,
                            const struct raft_configuration *configuration)
{
    const size_t n_configured = r->identity.n_founders;
    size_t n_same = 0;

    for (size_t i = 0; i < n_configured; i++) {
        for (unsigned j = 0; j < configuration->n; j++) {
            n_same += configuration->servers[j].id == r->identity.founders[i].id;
        }
    }
    if (n_configured > 0 && (n_same != configuration->n || n_same != n_configured)) {
        KV_LOG(WARN,
               "raft",
               "members_differ",
               "configured=%zu in_log=%u advice=\"the log counts: kvctl member list shows the "
               "members, docs/operations/members.md tells how to change them\"",
               n_configured,
               configuration->n);
    }
}

/* The newest configuration of the loaded log, or NULL. */
static const struct raft_buffer *newest_configuration(const struct kv_replica *r)
{
    for (size_t i = r->n_log_entries; i > 0; i--) {
        if (r->log_entries[i - 1].type == RAFT_CHANGE) {
            return &r->log_entries[i - 1].buf;
        }
    }
    return NULL;
}

/* The snapshot and the log together must hold everything. A log that ends before the snapshot, or
 * goes another way, is what an install that a crash cut short has left: it begins anew behind it.
 */
static int reconcile(struct kv_replica *r, struct kv_error *ret_error)
{
    uint64_t first = kv_wal_first_index(r->wal);
    uint64_t last = kv_wal_last_index(r->wal);
    uint64_t index = r->restored_index;

    if (index + 1 < first) {
        return kv_error_set(ret_error,
                            KV_CORRUPT,
                            "the log in %s begins at index %" PRIu64
                            ", %s: replace this member (docs/operations)",
                            r->env.disk.name,
                            first,
                            index > 0 ? "behind the end of the newest snapshot that is sound"
                                      : "and there is no sound snapshot of what was before");
    }
    r->applied_index = index;
    if (index == 0 || (index <= last && kv_terms_of(&r->terms, index) == r->restored_term)) {
        return 0;
    }
    KV_REACHED("log-dropped");
    KV_LOG(WARN,
           "raft",
           "log_dropped",
           "first=%" PRIu64 " last=%" PRIu64 " snapshot=%" PRIu64,
           first,
           last,
           index);
    kv_replica_unload_log(r);
    kv_terms_deinit(&r->terms);
    if (kv_terms_init(&r->terms, index, r->restored_term) != 0) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
    }
    r->start_sequence = kv_wal_write_boundary(r->wal, index, r->restored_term);
    return 0;
}

/* Guard 8, and what the options say of the members. */
static int inspect_configuration(struct kv_replica *r, struct kv_error *ret_error)
{
    const struct raft_buffer *data = newest_configuration(r);
    const struct raft_buffer restored = {r->applied_configuration.data,
                                         r->applied_configuration.size};
    struct raft_configuration configuration;

    if (!data && restored.len > 0) {
        data = &restored;
    }
    if (!data && r->is_joined && kv_wal_last_index(r->wal) == 0) {
        return 0;
    }
    if (!data) {
        return kv_error_set(
            ret_error,
            KV_CORRUPT,
            "the log holds no configuration: replace this member (docs/operations)");
    }
    if (kv_configuration_decode(kv_slice_of(data->base, data->len), &configuration) != 0) {
        return kv_error_set(
            ret_error,
            KV_CORRUPT,
            "the configuration in the log is malformed: replace this member (docs/operations)");
    }
    compare_members(r, &configuration);
    if (kv_guard_8_is_only_voter(&configuration, r->options.node_id)) {
        KV_REACHED("guard-8-only-voter");
        r->start_term = r->start_term + 1;
        r->start_vote = r->options.node_id;
        r->start_sequence = kv_wal_write_vote(r->wal, r->start_term, r->start_vote);
    }
    raft_configuration_close(&configuration);
    return 0;
}

struct log_visit {
    struct kv_replica *replica;
    struct kv_error error; /* of the command that is not known */
};

static int check_command(struct log_visit *visit, const struct kv_wal_entry *entry)
{
    const struct kv_replica_options *options = &visit->replica->options;

    return entry->type == RAFT_COMMAND && options->ops->check_command
               ? options->ops->check_command(options->arg, entry->data, &visit->error)
               : 0;
}

static int visit_entry(void *arg, uint64_t index, const struct kv_wal_entry *entry)
{
    struct log_visit *visit = arg;
    struct kv_replica *r = visit->replica;
    struct raft_entry *target = &r->log_entries[r->n_log_entries++];

    (void)index;
    if (check_command(visit, entry) != 0) {
        return KV_UNSUPPORTED;
    }
    *target = (struct raft_entry){.term = entry->term, .type = (enum raft_entry_type)entry->type};
    if (entry->type == RAFT_CHANGE) {
        void *copy = malloc(entry->data.size ? entry->data.size : 1);

        if (!copy) {
            return KV_NO_MEMORY;
        }
        memcpy(copy, entry->data.data, entry->data.size);
        target->buf = (struct raft_buffer){copy, entry->data.size};
    }
    return 0;
}

/* Fills the entries as START wants them: data only of configurations. */
static int load_log(struct kv_replica *r, struct kv_error *ret_error)
{
    uint64_t first = kv_wal_first_index(r->wal);
    uint64_t last = kv_wal_last_index(r->wal);
    struct log_visit visit = {.replica = r};
    int status;

    r->log_entries = calloc(last - first + 2, sizeof *r->log_entries);
    if (!r->log_entries) {
        return kv_error_set(ret_error,
                            KV_NO_MEMORY,
                            "no memory for %" PRIu64 " entries of the log",
                            last - first + 1);
    }
    status = kv_wal_visit(r->wal, first, last, visit_entry, &visit, ret_error);
    if (status == KV_UNSUPPORTED) {
        *ret_error = visit.error;
    }
    return status;
}

/* Fills the terms from the loaded entries. The snapshot may know the term before the first. */
static int load_terms(struct kv_replica *r, struct kv_error *ret_error)
{
    const struct kv_wal_state *state = kv_wal_recovered(r->wal);
    uint64_t first = kv_wal_first_index(r->wal);
    uint64_t base_term = r->restored_index == first - 1       ? r->restored_term
                         : state->boundary_index == first - 1 ? state->boundary_term
                                                              : 0;
    int status = kv_terms_init(&r->terms, first - 1, first > 1 ? base_term : 0);

    for (size_t i = 0; i < r->n_log_entries && status == 0; i++) {
        status = kv_terms_append(&r->terms, first + i, r->log_entries[i].term);
    }
    return status == 0 ? 0 : kv_error_set(ret_error, status, "no memory");
}

void kv_replica_unload_log(struct kv_replica *r)
{
    for (size_t i = 0; i < r->n_log_entries; i++) {
        free(r->log_entries[i].buf.base);
    }
    free(r->log_entries);
    r->log_entries = NULL;
    r->n_log_entries = 0;
}

/* A node that has forgotten what it acknowledged must not vote as if it were new. */
static int log_is_missing(struct kv_replica *r, struct kv_error *ret_error)
{
    return kv_error_set(
        ret_error,
        KV_CORRUPT,
        "%s belongs to this node, but its log (wal/) is missing or empty: replace this "
        "member (docs/operations tells how)",
        r->env.disk.name);
}

/* The log and the snapshot are read side by side; each has its own part of the replica. */
struct recovery {
    struct kv_replica *replica;
    uint64_t seed;
    int log_status;
    struct kv_error log_error;
    struct kv_snapshots_found found;
};

static bool is_log_empty(const struct kv_replica *r)
{
    const struct kv_wal_state *state = kv_wal_recovered(r->wal);

    return state->last_index == 0 && state->boundary_index == 0;
}

static void read_log(void *arg)
{
    static const struct kv_wal_ops ops = {kv_replica_on_synced, kv_replica_on_wal_failed};
    struct recovery *recovery = arg;
    struct kv_replica *r = recovery->replica;

    recovery->log_status = kv_wal_open(
        &(struct kv_wal_options){
            .disk = r->env.disk,
            .log_worker = r->env.log_worker,
            .overlap_worker = r->env.overlap_worker,
            .clock = r->env.clock,
            .owner_flushes = true,
            .file_worker = r->env.file_worker,
            .cluster_id = r->options.cluster_id,
            .node_id = r->options.node_id,
            .seed = recovery->seed,
            .segment_bytes = r->options.wal_segment_bytes,
            .ops = &ops,
            .arg = r,
        },
        &r->wal,
        &recovery->log_error);
    if (recovery->log_status == 0 && !(r->meta_missing && is_log_empty(r))) {
        recovery->log_status = load_log(r, &recovery->log_error);
    }
}

static void read_snapshot(void *arg)
{
    struct recovery *recovery = arg;

    /* Without meta the directory may be new: the log tells. */
    if (!recovery->replica->meta_missing) {
        kv_snapshots_load(&recovery->replica->snapshots, &recovery->found);
    }
}

/* 1: the log is new, and has its first records now. */
static int judge_log(struct kv_replica *r, struct kv_error *ret_error)
{
    const struct kv_wal_state *state = kv_wal_recovered(r->wal);

    r->start_term = state->term;
    r->start_vote = state->voted_for;
    if (is_log_empty(r) && r->is_joined) {
        if (r->meta_missing) {
            begin_empty_log(r);
            return 1;
        }
        if (state->term == 0) {
            return log_is_missing(r, ret_error);
        }
    } else if (is_log_empty(r)) {
        const int status = r->meta_missing && !r->identity.has_begun ? bootstrap(r, ret_error)
                                                                     : log_is_missing(r, ret_error);

        return status == 0 ? 1 : status;
    }
    /* Only the first configuration may be there without meta: the first start was cut short. */
    if (r->meta_missing && state->last_index > 1) {
        return kv_error_set(ret_error,
                            KV_CORRUPT,
                            "%s has a log but no meta: restore the file, or replace this member "
                            "(docs/operations tells how)",
                            r->env.disk.name);
    }
    return 0;
}

/* A node that founds its cluster begins an empty log, when its network runs already. */
static void tell_loading(const struct kv_replica *r, bool is_loading)
{
    if (r->env.on_loading && !r->has_network) {
        r->env.on_loading(r->env.on_loading_arg, is_loading);
    }
}

int kv_replica_recover(struct kv_replica *r, struct kv_error *ret_error)
{
    struct recovery recovery = {.replica = r, .seed = kv_env_random_u64(&r->env)};
    int status;

    tell_loading(r, true);
    kv_env_run_both(
        &r->env, (struct kv_task){read_log, &recovery}, (struct kv_task){read_snapshot, &recovery});
    tell_loading(r, false);
    status = recovery.log_status;
    if (status != 0) {
        *ret_error = recovery.log_error;
    } else {
        status = judge_log(r, ret_error);
    }
    if (status == 0 && r->meta_missing) {
        kv_snapshots_load(&r->snapshots, &recovery.found);
    }
    if (status == 0) {
        status = kv_snapshots_judge(&recovery.found, kv_wal_first_index(r->wal), ret_error);
    }
    if (status != 0) {
        r->options.ops->state.restore_close(recovery.found.restore);
        return status < 0 ? status : 0;
    }
    kv_replica_restore(r, recovery.found.restore);
    status = load_terms(r, ret_error);
    if (status == 0) {
        status = reconcile(r, ret_error);
    }
    return status ? status : inspect_configuration(r, ret_error);
}

static int init_core(struct kv_replica *r)
{
    int rv = raft_init(&r->raft, NULL, NULL, r->options.node_id, "self");

    if (rv != 0) {
        return rv; /* no memory */
    }
    r->raft_is_open = true;
    r->raft.tracer = NULL;
    raft_seed(&r->raft, (unsigned)r->env.clock.ops->random(r->env.clock.clock) | 1u);
    raft_set_election_timeout(&r->raft, r->options.election_timeout_ms);
    raft_set_heartbeat_timeout(&r->raft, r->options.heartbeat_ms);
    raft_set_pre_vote(&r->raft, true);
    raft_set_max_inflight_entries(&r->raft, KV_INFLIGHT_ENTRIES_MAX);
    raft_set_install_snapshot_timeout(&r->raft, KV_SNAPSHOT_OFFER_MS);
    return 0;
}

static int write_meta(struct kv_replica *r, struct kv_error *ret_error)
{
    const struct kv_meta meta = {r->options.cluster_id, r->options.node_id, r->format_version};
    int status = r->format_version == KV_FORMAT_BEFORE_FOUNDING || r->is_joined
                     ? 0
                     : kv_identity_begin(&r->identity, &r->env.disk, ret_error);

    status = status ? status : kv_meta_write(&r->env.disk, &meta, ret_error);
    r->identity.has_begun = status == 0;
    return status;
}

/* Its entry is not in the cache after a start, and may not be committed yet. */
static int note_newest_change(struct kv_replica *r)
{
    const struct raft_entry *entries = r->log_entries;

    for (size_t i = r->n_log_entries; i > 0; i--) {
        if (entries[i - 1].type == RAFT_CHANGE) {
            return kv_replica_note_change(
                r,
                kv_wal_first_index(r->wal) + i - 1,
                kv_slice_of(entries[i - 1].buf.base, entries[i - 1].buf.len));
        }
    }
    return 0;
}

void kv_replica_start_core(struct kv_replica *r)
{
    struct raft_event event = {.type = RAFT_START};
    struct raft_snapshot_metadata metadata;
    struct kv_error error = {.message = "no memory"};
    int status = 0;

    KV_ASSERT(!r->started);
    if (r->meta_missing) {
        status = write_meta(r, &error);
    }
    if (status == 0 && r->is_bootstrap) {
        status = load_log(r, &error);
        status = status ? status : load_terms(r, &error);
    }
    if (status == 0 && r->restored_index > 0) {
        status = kv_replica_metadata(
            &r->snapshots.kept[0].descriptor,
            kv_slice_of(r->applied_configuration.data, r->applied_configuration.size),
            &metadata);
        event.start.metadata = &metadata;
    }
    if (status != 0 || init_core(r) != 0) {
        kv_replica_die(r, status ? status : KV_NO_MEMORY, "cannot start: %s", error.message);
        return;
    }
    kv_entry_cache_init(&r->cache, kv_wal_last_index(r->wal));
    event.start.term = r->start_term;
    event.start.voted_for = r->start_vote;
    event.start.start_index = kv_wal_first_index(r->wal);
    event.start.entries = r->log_entries;
    event.start.n_entries = (unsigned)r->n_log_entries;
    if (note_newest_change(r) != 0) {
        kv_replica_die(r, KV_NO_MEMORY, "cannot start: no memory");
        return;
    }
    r->started = true;
    kv_replica_step_or_die(r, &event, "START");
    kv_replica_unload_log(r);
}
