#include "proto/redis/admin/stats.h"

#include "common/inline.h"
#include "proto/redis/command.h"

#include <stdio.h>
#include <string.h>

/* ---------------------------------------------------------------- counting */

void kv_redis_tally_join(struct kv_redis_host *host, struct kv_redis_tally *tally)
{
    tally->next = host->stats.tallies;
    host->stats.tallies = tally;
}

/* A count has a single writer. */
static void add(_Atomic uint64_t *count, uint64_t n)
{
    atomic_store_explicit(
        count, atomic_load_explicit(count, memory_order_relaxed) + n, memory_order_relaxed);
}

static void follow_resets(struct kv_redis_tally *tally, uint64_t resets)
{
    if (tally->resets == resets) {
        return;
    }
    for (size_t row = 0; row < KV_REDIS_COMMANDS_MAX; row++) {
        for (size_t i = 0; i < KV_REDIS_COUNTERS; i++) {
            atomic_store_explicit(&tally->counts[row][i], 0, memory_order_relaxed);
        }
    }
    tally->resets = resets;
}

struct kv_redis_error_count *kv_redis_count_error(
    struct kv_redis_error_count errors[KV_REDIS_ERROR_WORDS_MAX], struct kv_slice error, uint64_t n)
{
    char word[sizeof errors[0].word] = "";

    for (size_t i = 0; i < error.size && i + 1 < sizeof word && error.data[i] > ' '; i++) {
        word[i] = (char)error.data[i];
    }
    for (size_t i = 0; i < KV_REDIS_ERROR_WORDS_MAX; i++) {
        if (errors[i].count == 0 || strcmp(errors[i].word, word) == 0) {
            memcpy(errors[i].word, word, sizeof word);
            errors[i].count += n;
            return &errors[i];
        }
    }
    return NULL;
}

static KV_APART void count_error(struct kv_redis_host *host, struct kv_slice answer)
{
    host->lock(host->arg);
    (void)kv_redis_count_error(
        host->stats.errors, kv_slice_of(answer.data + 1, answer.size - 1), 1);
    host->unlock(host->arg);
}

/* age 0 is the newest. */
static struct kv_redis_spike *spike_at(struct kv_redis_stats *stats, uint64_t age)
{
    return &stats->spikes[(stats->n_spikes - 1 - age) % KV_REDIS_SPIKES_MAX];
}

static KV_APART void note_spike(struct kv_redis_host *host, int64_t ms)
{
    const struct kv_redis_spike spike = {(int64_t)(host->unix_us() / 1000000), ms};
    struct kv_redis_stats *stats = &host->stats;
    bool is_new;

    host->lock(host->arg);
    is_new = stats->n_spikes == 0 || spike_at(stats, 0)->at_s != spike.at_s;
    stats->n_spikes += is_new;
    if (is_new || ms > spike_at(stats, 0)->ms) {
        *spike_at(stats, 0) = spike;
    }
    if (ms > stats->longest_spike_ms) {
        stats->longest_spike_ms = ms;
    }
    host->unlock(host->arg);
}

static void count_call(_Atomic uint64_t *counts, uint64_t us)
{
    const unsigned bucket = KV_REDIS_FIRST_BUCKET + (us > 1 ? 64 - __builtin_clzll(us - 1) : 0);

    add(&counts[KV_REDIS_CALLS], 1);
    add(&counts[KV_REDIS_TIME_US], us);
    add(&counts[bucket < KV_REDIS_COUNTERS ? bucket : KV_REDIS_COUNTERS - 1], 1);
}

static void count_answer(struct kv_redis_tally *tally,
                         const struct kv_redis_call *call,
                         bool is_error,
                         uint64_t duration_ns)
{
    const int64_t spike_ms = call->host->stats.spike_ms;
    const int64_t ms = (int64_t)(duration_ns / 1000000);
    _Atomic uint64_t *counts;

    if (!call->command) {
        return;
    }
    follow_resets(tally, call->host->stats.resets);
    counts = tally->counts[kv_redis_command_row(call->command)];
    add(&counts[call->has_run ? KV_REDIS_FAILED : KV_REDIS_REJECTED], is_error);
    if (call->has_run) {
        count_call(counts, duration_ns / 1000);
    }
    /* The time of a transaction is that of its EXEC. */
    for (uint32_t i = 0; i < call->n_parts; i++) {
        count_call(tally->counts[call->part_rows[i]], 0);
    }
    if (spike_ms > 0 && ms >= spike_ms) {
        note_spike(call->host, ms);
    }
}

static KV_APART void add_error(struct kv_redis_tally *tally,
                               const struct kv_redis_call *call,
                               struct kv_slice answer,
                               uint64_t duration_ns)
{
    count_error(call->host, answer);
    count_answer(tally, call, true, duration_ns);
}

KV_FLAT void kv_redis_tally_add(struct kv_redis_tally *tally,
                                const struct kv_redis_call *call,
                                struct kv_slice answer,
                                uint64_t duration_ns)
{
    if (answer.size > 0 && answer.data[0] == '-') {
        add_error(tally, call, answer, duration_ns);
    } else {
        count_answer(tally, call, false, duration_ns);
    }
}

void kv_redis_tally_add_done(struct kv_redis_tally *tally,
                             const struct kv_redis_call *call,
                             uint64_t duration_ns)
{
    count_answer(tally, call, false, duration_ns);
}

static uint64_t total_of_clients(const struct kv_redis_host *host, size_t row, unsigned counter)
{
    uint64_t sum = 0;

    for (struct kv_redis_tally *tally = host->stats.tallies; tally; tally = tally->next) {
        if (tally->resets == host->stats.resets) {
            sum += tally->counts[row][counter];
        }
    }
    return sum;
}

uint64_t kv_redis_total(const struct kv_redis_host *host, size_t row, unsigned counter)
{
    return total_of_clients(host, row, counter) +
           (counter < KV_REDIS_FIRST_BUCKET ? host->stats.scripted[row][counter] : 0);
}

uint64_t kv_redis_percentile_us(const struct kv_redis_host *host, size_t row, double percent)
{
    const double wanted = (double)total_of_clients(host, row, KV_REDIS_CALLS) * percent / 100;
    unsigned found = 0;
    uint64_t sum = 0;

    for (unsigned i = KV_REDIS_FIRST_BUCKET; i < KV_REDIS_COUNTERS && (double)sum < wanted; i++) {
        const uint64_t n = kv_redis_total(host, row, i);

        sum += n;
        found = n > 0 ? i - KV_REDIS_FIRST_BUCKET : found;
    }
    return sum > 0 ? UINT64_C(1) << found : 0;
}

void kv_redis_translate_resetstat(struct kv_redis_call *call)
{
    struct kv_redis_host *host = call->host;
    struct kv_redis_facts facts = {0};

    if (host->awaits_facts && host->awaits_facts(call)) {
        return;
    }
    host->facts(host->arg, &facts);
    host->lock(host->arg);
    host->stats.resets++;
    for (size_t row = 0; row < KV_REDIS_COMMANDS_MAX; row++) {
        for (size_t i = 0; i < KV_REDIS_FIRST_BUCKET; i++) {
            atomic_store_explicit(&host->stats.scripted[row][i], 0, memory_order_relaxed);
        }
    }
    memcpy(host->stats.reset_totals, facts.totals, sizeof facts.totals);
    memset(host->stats.errors, 0, sizeof host->stats.errors);
    host->unlock(host->arg);
    kv_redis_write_text(call->out, "OK");
}

/* ---------------------------------------------------------------- latency */

/* Whether the words from the third on are none, or name this or its container. */
static bool is_named(const struct kv_redis_call *call, const char *name)
{
    char container[32];

    snprintf(container, sizeof container, "%.*s", (int)strcspn(name, "|"), name);
    for (uint32_t i = 2; i < call->n_words; i++) {
        if (kv_redis_is(call, i, name) || kv_redis_is(call, i, container)) {
            return true;
        }
    }
    return call->n_words == 2;
}

static void write_histogram(struct kv_redis_call *call, size_t row)
{
    int64_t counts[KV_REDIS_COUNTERS], calls = 0, sum = 0;
    size_t n = 0;

    for (unsigned i = KV_REDIS_FIRST_BUCKET; i < KV_REDIS_COUNTERS; i++) {
        counts[i] = (int64_t)kv_redis_total(call->host, row, i);
        calls += counts[i];
        n += counts[i] > 0;
    }
    kv_redis_write_string(call->out, kv_redis_command_at(row)->name);
    kv_redis_write_map(call->out, 2);
    kv_redis_write_string(call->out, "calls");
    kv_redis_write_integer(call->out, calls);
    kv_redis_write_string(call->out, "histogram_usec");
    kv_redis_write_map(call->out, n);
    for (unsigned i = KV_REDIS_FIRST_BUCKET; i < KV_REDIS_COUNTERS; i++) {
        if (counts[i] > 0) {
            sum += counts[i];
            kv_redis_write_integer(call->out, INT64_C(1) << (i - KV_REDIS_FIRST_BUCKET));
            kv_redis_write_integer(call->out, sum);
        }
    }
}

void kv_redis_translate_latency_histogram(struct kv_redis_call *call)
{
    size_t rows[KV_REDIS_COMMANDS_MAX];
    size_t n = 0;

    if (call->n_words > 2 + KV_REDIS_COMMANDS_MAX) {
        kv_redis_write_error(call->out, "ERR name at most %u commands", KV_REDIS_COMMANDS_MAX);
        return;
    }
    for (size_t row = 0; kv_redis_command_at(row); row++) {
        if (total_of_clients(call->host, row, KV_REDIS_CALLS) > 0 &&
            is_named(call, kv_redis_command_at(row)->name)) {
            rows[n++] = row;
        }
    }
    kv_redis_write_map(call->out, n);
    for (size_t i = 0; i < n; i++) {
        write_histogram(call, rows[i]);
    }
}

/* The only event is "command". Under the host's lock. */
static size_t count_spikes(const struct kv_redis_call *call)
{
    const uint64_t n = is_named(call, "command") ? call->host->stats.n_spikes : 0;

    return n < KV_REDIS_SPIKES_MAX ? n : KV_REDIS_SPIKES_MAX;
}

void kv_redis_translate_latency_latest(struct kv_redis_call *call)
{
    struct kv_redis_stats *stats = &call->host->stats;

    call->host->lock(call->host->arg);
    kv_redis_write_array(call->out, stats->n_spikes > 0);
    if (stats->n_spikes > 0) {
        kv_redis_write_array(call->out, 4);
        kv_redis_write_string(call->out, "command");
        kv_redis_write_integer(call->out, spike_at(stats, 0)->at_s);
        kv_redis_write_integer(call->out, spike_at(stats, 0)->ms);
        kv_redis_write_integer(call->out, stats->longest_spike_ms);
    }
    call->host->unlock(call->host->arg);
}

void kv_redis_translate_latency_history(struct kv_redis_call *call)
{
    call->host->lock(call->host->arg);
    kv_redis_write_array(call->out, count_spikes(call));
    for (size_t age = count_spikes(call); age-- > 0;) {
        kv_redis_write_array(call->out, 2);
        kv_redis_write_integer(call->out, spike_at(&call->host->stats, age)->at_s);
        kv_redis_write_integer(call->out, spike_at(&call->host->stats, age)->ms);
    }
    call->host->unlock(call->host->arg);
}

/* Writes a bar for each spike, the oldest first. */
void kv_redis_translate_latency_graph(struct kv_redis_call *call)
{
    static const char bar[] = "########################################";
    struct kv_redis_stats *stats = &call->host->stats;
    char text[KV_REDIS_SPIKES_MAX * (sizeof bar + 3 * (size_t)KV_INT64_DIGITS_MAX)];
    size_t size = 0;

    call->host->lock(call->host->arg);
    for (size_t age = count_spikes(call); age-- > 0;) {
        const struct kv_redis_spike *spike = spike_at(stats, age);

        size += (size_t)snprintf(text + size,
                                 sizeof text - size,
                                 "%lld %6lld ms %.*s\n",
                                 (long long)spike->at_s,
                                 (long long)spike->ms,
                                 (int)(spike->ms * (int64_t)sizeof bar / stats->longest_spike_ms),
                                 bar);
    }
    call->host->unlock(call->host->arg);
    if (size > 0) {
        kv_redis_write_verbatim(call->out, kv_slice_of(text, size));
    } else {
        kv_redis_write_error(call->out,
                             "ERR No samples available for event '%.*s'",
                             (int)(call->words[2].size < 128 ? call->words[2].size : 128),
                             (const char *)call->words[2].data);
    }
}

void kv_redis_translate_latency_reset(struct kv_redis_call *call)
{
    bool had_spikes;

    call->host->lock(call->host->arg);
    had_spikes = count_spikes(call) > 0;
    if (had_spikes) {
        call->host->stats.n_spikes = 0;
        call->host->stats.longest_spike_ms = 0;
    }
    call->host->unlock(call->host->arg);
    kv_redis_write_integer(call->out, had_spikes);
}
