/* The command stats, and the counts that it shows. */
#include "server/api/memcached/commands/command.h"

#include <inttypes.h>
#include <stdio.h>

void kv_memcached_choose_stats(struct kv_memcached_step *step, struct kv_slice list)
{
    static const char *const of_slabs[] = {"slabs", "sizes", "conns", "extstore"};

    if (list.size == 0) {
        step->call->action = KV_MEMCACHED_STATS;
        return;
    }
    if (kv_memcached_word_is(list, "settings")) {
        step->call->action = KV_MEMCACHED_SETTINGS;
        return;
    }
    if (kv_memcached_word_is(list, "items")) {
        step->call->action = KV_MEMCACHED_ITEMS;
        return;
    }
    if (kv_memcached_word_is(list, "reset")) {
        kv_memcached_answer_either(step, KV_MEMCACHED_STATUS_OK, "RESET\r\n");
        step->call->action = KV_MEMCACHED_RESET;
        return;
    }
    /* Monitoring tools ask for these lists, and take empty ones. */
    for (size_t i = 0; i < sizeof of_slabs / sizeof of_slabs[0]; i++) {
        if (kv_memcached_word_is(list, of_slabs[i])) {
            kv_memcached_answer_either(step, KV_MEMCACHED_STATUS_OK, "END\r\n");
            return;
        }
    }
    kv_memcached_answer_either(step, KV_MEMCACHED_STATUS_NOT_FOUND, "ERROR\r\n");
}

void kv_memcached_translate_stats(struct kv_memcached_step *step)
{
    const struct kv_slice list = step->n_words > 1 ? step->words[1] : kv_slice_of(NULL, 0);

    if (kv_memcached_word_is(list, "cachedump")) {
        kv_memcached_translate_cachedump(step);
    } else if (kv_memcached_word_is(list, "detail") && step->n_words > 2 &&
               kv_memcached_word_is(step->words[2], "dump")) {
        kv_memcached_answer(step, "END\r\n");
    } else {
        kv_memcached_choose_stats(step, list);
    }
}

/* ---------------------------------------------------------------- counts */

static void count(struct kv_memcached_tally *tally, const struct kv_memcached_call *call)
{
    for (size_t i = 0; i < KV_MEMCACHED_FINDS; i++) {
        _Atomic uint64_t *counter = &tally->finds[call->kind][i];

        atomic_store_explicit(counter,
                              atomic_load_explicit(counter, memory_order_relaxed) + call->finds[i],
                              memory_order_relaxed);
    }
}

void kv_memcached_tally_add(struct kv_memcached_tally *tally, const struct kv_memcached_call *call)
{
    count(tally, call);
    for (uint32_t i = 0; i < call->n_members; i++) {
        count(tally, call->members[i]);
    }
}

/* ---------------------------------------------------------------- lines */

static void write_text(struct kv_memcached_out *out, const char *name, const char *value)
{
    if (out->form.is_binary) {
        kv_memcached_write_packet(
            out,
            &(struct kv_memcached_packet){.key = kv_slice_str(name), .value = kv_slice_str(value)});
        return;
    }
    kv_memcached_write_text(out, "STAT ");
    kv_memcached_write_text(out, name);
    kv_memcached_write_text(out, " ");
    kv_memcached_write_text(out, value);
    kv_memcached_write_text(out, "\r\n");
}

static void write_number(struct kv_memcached_out *out, const char *name, uint64_t value)
{
    uint8_t text[KV_MEMCACHED_DIGITS_MAX + 1];

    *kv_memcached_format(text, value) = '\0';
    write_text(out, name, (const char *)text);
}

static void write_seconds(struct kv_memcached_out *out, const char *name, uint64_t us)
{
    char text[KV_MEMCACHED_DIGITS_MAX + 2];

    snprintf(text, sizeof text, "%" PRIu64 ".%06" PRIu64, us / 1000000, us % 1000000);
    write_text(out, name, text);
}

static uint64_t all_of(const struct kv_memcached_stats *stats, enum kv_memcached_kind kind)
{
    const uint64_t *finds = stats->finds[kind];

    return finds[KV_MEMCACHED_HIT] + finds[KV_MEMCACHED_MISS] + finds[KV_MEMCACHED_CONFLICT];
}

static void write_commands(const struct kv_memcached_stats *stats, struct kv_memcached_out *out)
{
    static const struct {
        enum kv_memcached_kind kind;
        const char *hits, *misses;
    } rows[] = {
        {KV_MEMCACHED_GET, "get_hits", "get_misses"},
        {KV_MEMCACHED_DELETE, "delete_hits", "delete_misses"},
        {KV_MEMCACHED_INCR, "incr_hits", "incr_misses"},
        {KV_MEMCACHED_DECR, "decr_hits", "decr_misses"},
        {KV_MEMCACHED_CAS, "cas_hits", "cas_misses"},
        {KV_MEMCACHED_TOUCH, "touch_hits", "touch_misses"},
    };

    write_number(out, "cmd_get", all_of(stats, KV_MEMCACHED_GET));
    write_number(out, "cmd_set", all_of(stats, KV_MEMCACHED_SET) + all_of(stats, KV_MEMCACHED_CAS));
    write_number(out, "cmd_flush", all_of(stats, KV_MEMCACHED_FLUSH));
    write_number(out, "cmd_touch", all_of(stats, KV_MEMCACHED_TOUCH));
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        write_number(out, rows[i].hits, stats->finds[rows[i].kind][KV_MEMCACHED_HIT]);
        write_number(out, rows[i].misses, stats->finds[rows[i].kind][KV_MEMCACHED_MISS]);
    }
    write_number(out, "cas_badval", stats->finds[KV_MEMCACHED_CAS][KV_MEMCACHED_CONFLICT]);
}

static void write_general(const struct kv_memcached_host *host,
                          const struct kv_memcached_stats *stats,
                          struct kv_memcached_out *out)
{
    write_number(out, "pid", stats->pid);
    write_number(out, "uptime", stats->uptime_s);
    write_number(out, "time", host->unix_ms / 1000);
    write_text(out, "version", KV_MEMCACHED_VERSION);
    write_text(out, "kvd_version", stats->version);
    write_text(out, "kvd_role", stats->role);
    write_number(out, "pointer_size", 8 * sizeof(void *));
    write_seconds(out, "rusage_user", stats->user_us);
    write_seconds(out, "rusage_system", stats->system_us);
    write_number(out, "max_connections", stats->connections_max);
    write_number(out, "curr_connections", stats->connections);
    write_number(out, "total_connections", stats->accepted);
    write_number(out, "rejected_connections", stats->refused);
    write_commands(stats, out);
    write_number(out, "bytes_read", stats->received_bytes);
    write_number(out, "bytes_written", stats->sent_bytes);
    write_number(out, "limit_maxbytes", stats->limit_bytes);
    write_number(out, "threads", stats->threads);
    write_number(out, "bytes", stats->used_bytes);
    write_number(out, "curr_items", stats->items);
    write_number(out,
                 "total_items",
                 stats->finds[KV_MEMCACHED_SET][KV_MEMCACHED_HIT] +
                     stats->finds[KV_MEMCACHED_CAS][KV_MEMCACHED_HIT]);
    write_number(out, "evictions", stats->evictions);
}

static void write_settings(const struct kv_memcached_host *host,
                           const struct kv_memcached_stats *stats,
                           struct kv_memcached_out *out)
{
    write_number(out, "maxbytes", stats->limit_bytes);
    write_number(out, "maxconns", stats->connections_max);
    write_text(out, "evictions", stats->evicts ? "on" : "off");
    write_number(out, "num_threads", stats->threads);
    write_text(out, "cas_enabled", "yes");
    write_text(out, "binding_protocol", "auto-negotiate");
    write_number(out, "item_size_max", host->value_bytes);
    write_text(out, "flush_enabled", "yes");
}

/* Tools find the slab classes for a dump here. All items are in class 1. */
static void write_items(const struct kv_memcached_stats *stats, struct kv_memcached_out *out)
{
    if (stats->items > 0) {
        write_number(out, "items:1:number", stats->items);
        write_number(out, "items:1:age", 0);
        write_number(out, "items:1:evicted", stats->evictions);
    }
}

int kv_memcached_write_stats(const struct kv_memcached_call *call,
                             const struct kv_memcached_host *host,
                             const struct kv_memcached_stats *stats,
                             struct kv_buf *to)
{
    struct kv_memcached_out out = {.to = to, .form = call->form};

    if (call->action == KV_MEMCACHED_SETTINGS) {
        write_settings(host, stats, &out);
    } else if (call->action == KV_MEMCACHED_ITEMS) {
        write_items(stats, &out);
    } else {
        write_general(host, stats, &out);
    }
    kv_memcached_write_either(&out, KV_MEMCACHED_STATUS_OK, "END\r\n");
    return out.status;
}
