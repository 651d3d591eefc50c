/* `shard list`: a line for each shard, and on standard error what needs the operator. */
#include "client/kvctl/cli/login.h"
#include "client/kvctl/shards/shards.h"
#include "client/lib/bytes.h"
#include "common/format.h"

#include <inttypes.h>

void kvctl_out_slots(struct kvctl_out *out, const char *name, const struct kv_slot_set *slots)
{
    kvctl_out_begin_list(out, name);
    for (unsigned first = 0, last; kvctl_slots_range(slots, &first, &last); first = last + 1) {
        kvctl_out_begin_list(out, NULL);
        kvctl_out_u64(out, NULL, first);
        kvctl_out_u64(out, NULL, last);
        kvctl_out_end_list(out);
    }
    kvctl_out_end_list(out);
}

void kvctl_shards_tell(struct kvctl_shards *shards, uint32_t shard, bool changed, const char *text)
{
    struct kvctl_out out = kvctl_out_of(shards->kvctl);

    kvctl_out_begin(&out, NULL);
    kvctl_out_prose(&out, "shard ");
    kvctl_out_u64(&out, "shard", shard);
    kvctl_out_prose(&out, " %s", text);
    kvctl_out_show(&out, KVCTL_IN_JSON);
    kvctl_out_bool(&out, "changed", changed);
    kvctl_out_end(&out);
}

static const char *leader_of(const Kv__Shard *shard)
{
    for (size_t i = 0; i < shard->n_members; i++) {
        if (shard->members[i]->node_id == shard->leader_id) {
            return shard->members[i]->client_address;
        }
    }
    return "";
}

static void
print_line(const struct kvctl *kvctl, const Kv__Shard *self, const struct kv_slot_set *slots)
{
    const char *leader = leader_of(self);
    char move[80] = "";

    if (self->move_source != 0) {
        kv_format(move,
                  sizeof move,
                  "%s%u slots from shard %u to shard %u",
                  kvctl->in_table ? "" : ", moving ",
                  self->move_slots,
                  self->move_source,
                  self->move_target);
    }
    fprintf(kvctl->out, kvctl->in_table ? "%u\t" : "shard %u: leader ", self->number);
    kvctl_print_escaped(kvctl->out, kv_bytes_str(leader[0] ? leader : "unknown"));
    fprintf(kvctl->out,
            kvctl->in_table ? "\t%u\t%s\t%" PRIu64 "\t%" PRIu64 "\t%s\n"
                            : ", %u slots (%s), %" PRIu64 " keys, %" PRIu64 " bytes%s\n",
            kv_slot_set_count(slots),
            kv_slot_set_count(slots) > 0 ? kvctl_slots_text(slots).text : "none",
            self->keys,
            self->bytes,
            move);
}

static void
write_state(struct kvctl_out *out, const Kv__ShardState *state, const struct kv_slot_set *slots)
{
    const Kv__Shard *self = state->self;
    char cluster_id[17];

    kv_format(cluster_id, sizeof cluster_id, "%016" PRIx64, self->cluster_id);
    kvctl_out_string(out, "cluster_id", cluster_id);
    kvctl_out_string(out, "leader", leader_of(self));
    kvctl_out_u64(out, "slots", kv_slot_set_count(slots));
    kvctl_out_slots(out, "ranges", slots);
    kvctl_out_u64(out, "keys", self->keys);
    kvctl_out_u64(out, "bytes", self->bytes);
    kvctl_out_u64(out, "hidden_keys", state->hidden_keys);
    if (!state->move) {
        kvctl_out_nil(out, "move");
        return;
    }
    kvctl_out_begin(out, "move");
    kvctl_out_u64(out, "source", self->move_source);
    kvctl_out_u64(out, "target", self->move_target);
    kvctl_out_u64(out, "slots", self->move_slots);
    kvctl_out_u64(out, "keys", self->move_keys);
    kvctl_out_bool(out, "fenced", state->move->fenced);
    if (state->move->pace) {
        kvctl_out_u64(out, "lag", state->move->pace->lag);
        kvctl_out_u64(out, "write_rate", state->move->pace->write_rate);
    }
    kvctl_out_end(out);
}

static void note_pace(struct kvctl_shards *shards, const Kv__Move *move)
{
    if (move && move->pace) {
        kvctl_shards_note(shards,
                          "the move from shard %u has a lag of %" PRIu64 " changes%s",
                          move->id->source,
                          move->pace->lag,
                          move->pace->write_rate ? ", and slows the writers of its slots" : "");
    }
}

/* Compares what the user may read. */
static void print_differences(struct kvctl_shards *shards, struct kvctl_out *out, uint32_t shard)
{
    const bool compares = shard != KV_HOME_SHARD && shards->states.of[KV_HOME_SHARD];

    kvctl_out_begin_list(out, "differs");
    for (enum kvctl_common kind = 0; compares && kind < KVCTL_N_COMMON; kind++) {
        const char *name = kvctl_common_name(kind);
        const int result = kvctl_shards_differ(shards, shard, kind);

        if (result > 0) {
            kvctl_out_string(out, NULL, name);
        }
        if (result > 0 && out->format != KVCTL_JSON) {
            kvctl_shards_note(
                shards,
                "shard %u differs from shard 1 in its %s: `kvctl shard sync --dry-run` shows how. "
                "Either shard may have missed a change: repeat it there with --shard N",
                shard,
                name);
        } else if (result < 0 && !kvctl_is_denied(result)) {
            kvctl_shards_note(shards, "cannot compare the %s: %s", name, shards->error.message);
        }
    }
    kvctl_out_end_list(out);
}

static int print_shard(struct kvctl_shards *shards, struct kvctl_out *out, uint32_t shard)
{
    const struct kv_slot_set slots = kvctl_shards_slots(shards, shard);
    const int status = kvctl_shards_check(shards, shard);

    kvctl_out_begin(out, NULL);
    kvctl_out_u64(out, "shard", shard);
    kvctl_out_string(out, "endpoints", shards->links[shard].endpoints);
    if (out->format == KVCTL_VALUE) {
        fprintf(out->file, "%u\n", shard);
    }
    if (status != 0) {
        kvctl_out_string(out, "error", shards->error.message);
        kvctl_out_prose(
            out, shards->kvctl->in_table ? "%u\tfailed\n" : "shard %u: failed\n", shard);
        if (out->format != KVCTL_JSON) {
            kvctl_shards_note(shards, "%s", shards->error.message);
        }
    } else {
        write_state(out, shards->states.of[shard], &slots);
        if (out->format == KVCTL_TEXT) {
            print_line(shards->kvctl, shards->states.of[shard]->self, &slots);
            note_pace(shards, shards->states.of[shard]->move);
        }
        print_differences(shards, out, shard);
    }
    kvctl_out_end(out);
    return kvctl_exit_of(status, false);
}

static void print_mode(const struct kvctl_shards *shards, struct kvctl_out *out)
{
    const bool has_line = out->format == KVCTL_TEXT && !shards->kvctl->in_table;
    const Kv__ShardState *const *state = shards->states.of;
    const char *mode;

    /* A survey has one state at least. */
    while (!*state) {
        state++;
    }
    mode = (*state)->mode == KV__SHARD_MODE__SHARDS_ON ? "on" : "trial";
    kvctl_out_string(out, "mode", mode);
    if (has_line) {
        fprintf(out->file, "mode %s, home prefixes", mode);
    }
    kvctl_out_begin_list(out, "home_prefixes");
    for (size_t i = 0; i < (*state)->n_home_prefixes; i++) {
        const struct kv_bytes prefix = kv_bytes_of_proto((*state)->home_prefixes[i]);

        kvctl_out_text(out, NULL, prefix);
        if (has_line) {
            fputc(' ', out->file);
            kvctl_print_escaped(out->file, prefix);
        }
    }
    kvctl_out_end_list(out);
    fputs(has_line ? "\n" : "", out->file);
}

int kvctl_shard_list(struct kvctl_shards *shards)
{
    struct kvctl_out out = kvctl_out_of(shards->kvctl);
    struct kv_slot_set unowned, shared;
    int code = kvctl_shards_survey(shards);

    /* A move may have ended between the reads of two states. */
    if (code == 0 && kvctl_shards_find_odd(shards, &unowned, &shared)) {
        code = kvctl_shards_survey(shards);
    }
    if (code != 0) {
        return code;
    }
    kvctl_out_begin(&out, NULL);
    kvctl_out_show(&out, KVCTL_IN_JSON);
    kvctl_out_begin_list(&out, "shards");
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        const int own_code = shards->listed[n] ? print_shard(shards, &out, n) : KVCTL_OK;

        code = code ? code : own_code;
    }
    kvctl_out_end_list(&out);
    print_mode(shards, &out);
    if (kvctl_shards_find_odd(shards, &unowned, &shared) && code == KVCTL_OK) {
        code = KVCTL_NOT_MET;
    }
    kvctl_out_slots(&out, "without_owner", &unowned);
    kvctl_out_slots(&out, "several_owners", &shared);
    kvctl_shards_list_links(shards, &out);
    kvctl_out_end(&out);
    if (kv_slot_set_count(&unowned) > 0) {
        kvctl_shards_note(shards,
                          "no shard that answers has the slots %s: start their shard, or run "
                          "`kvctl shard repair`",
                          kvctl_slots_text(&unowned).text);
    }
    if (kv_slot_set_count(&shared) > 0) {
        kvctl_shards_note(shards,
                          "several shards claim the slots %s: run `kvctl shard repair`",
                          kvctl_slots_text(&shared).text);
    }
    return code;
}
