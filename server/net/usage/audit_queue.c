#include "server/net/usage/audit_queue.h"

#include "common/assert.h"
#include "common/crc32c.h"
#include "common/log.h"
#include "common/text/log_json.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* Each class of counted lines has its own rows, so refusals cannot take those of logins. */
enum tier { TIER_REPEATS, TIER_REFUSALS, TIER_COARSE, TIERS };

enum { PERIOD_MS = 1000, ROWS = KV_AUDIT_ROWS_MAX };
_Static_assert(KV_LOG_JSON_BYTES_MAX < KV_AUDIT_LINE_BYTES_MAX, "a line may be JSON");

/* Equal entries since the last line about them. */
struct row {
    uint64_t count;
    size_t size, equal_size;
    char text[KV_AUDIT_TEXT_BYTES_MAX]; /* of the newest */
};

struct table {
    size_t n;
    uint32_t hashes[ROWS];
    struct row rows[ROWS];
};

struct kv_audit_queue {
    char *ring;
    size_t capacity, start, size;
    uint64_t lost;
    uint64_t lost_unwritten; /* of these: no line has their number yet */
    uint64_t due_ms;         /* of the counts; 0: there are none */
    uint64_t others;         /* refusals that found no row */
    struct table tables[TIERS];
    time_t second;
    char second_text[32];
};

struct kv_audit_queue *kv_audit_queue_new(size_t ring_bytes)
{
    struct kv_audit_queue *queue = calloc(1, sizeof *queue);

    if (queue) {
        queue->ring = malloc(ring_bytes);
        queue->capacity = ring_bytes;
    }
    if (queue && !queue->ring) {
        free(queue);
        return NULL;
    }
    return queue;
}

void kv_audit_queue_free(struct kv_audit_queue *queue)
{
    if (queue) {
        free(queue->ring);
        free(queue);
    }
}

uint64_t kv_audit_queue_lost(const struct kv_audit_queue *queue)
{
    return queue->lost;
}

/* ---------------------------------------------------------------- the ring */

static const char *second_text(struct kv_audit_queue *queue, int64_t wall_ms)
{
    const time_t second = (time_t)(wall_ms / 1000);
    struct tm parts;

    if ((second != queue->second || queue->second_text[0] == '\0') && gmtime_r(&second, &parts)) {
        (void)strftime(queue->second_text, sizeof queue->second_text, "%Y-%m-%dT%H:%M:%S", &parts);
        queue->second = second;
    }
    return queue->second_text;
}

/* count 0: the line has none. Returns false when the ring has no room. */
static bool try_put(struct kv_audit_queue *queue,
                    enum kv_audit_class cls,
                    struct kv_slice text,
                    uint64_t count,
                    int64_t wall_ms)
{
    const size_t most = cls == KV_AUDIT_BULK ? queue->capacity / 4 * 3 : queue->capacity;
    const size_t end = (queue->start + queue->size) % queue->capacity;
    char line[KV_AUDIT_LINE_BYTES_MAX];
    size_t size = (size_t)snprintf(line,
                                   sizeof line,
                                   "%s.%03dZ %s audit %.*s",
                                   second_text(queue, wall_ms),
                                   (int)(wall_ms % 1000),
                                   cls == KV_AUDIT_REFUSAL ? "warn" : "info",
                                   (int)text.size,
                                   (const char *)text.data);
    size_t first;

    if (count > 0) {
        size += (size_t)snprintf(line + size, sizeof line - size, " count=%" PRIu64, count);
    }
    if (queue->lost_unwritten > 0) {
        size += (size_t)snprintf(
            line + size, sizeof line - size, " lost=%" PRIu64, queue->lost_unwritten);
    }
    if (kv_log_is_json()) {
        char json[KV_LOG_JSON_BYTES_MAX];

        size = kv_log_json_convert(json, line);
        memcpy(line, json, size);
    }
    line[size++] = '\n';
    if (queue->size + size > most) {
        return false;
    }
    first = size < queue->capacity - end ? size : queue->capacity - end;
    memcpy(queue->ring + end, line, first);
    memcpy(queue->ring, line + first, size - first);
    queue->size += size;
    queue->lost_unwritten = 0;
    return true;
}

static void put(struct kv_audit_queue *queue,
                enum kv_audit_class cls,
                struct kv_slice text,
                uint64_t count,
                int64_t wall_ms)
{
    if (!try_put(queue, cls, text, count, wall_ms)) {
        queue->lost++;
        queue->lost_unwritten++;
    }
}

size_t kv_audit_queue_take(struct kv_audit_queue *queue, char *to, size_t size)
{
    const size_t until_end = queue->capacity - queue->start;
    size_t n = size < queue->size ? size : queue->size;
    const size_t first = n < until_end ? n : until_end;

    memcpy(to, queue->ring + queue->start, first);
    memcpy(to + first, queue->ring, n - first);
    while (n > 0 && to[n - 1] != '\n') {
        n--;
    }
    queue->size -= n;
    /* While the writer keeps up, only the first pages of the ring are ever touched. */
    queue->start = queue->size > 0 ? (queue->start + n) % queue->capacity : 0;
    return n;
}

/* ---------------------------------------------------------------- equal lines */

/* Counts the entry in its row. Returns NULL when it has none, and the table is full. */
static struct row *
count_in(struct table *table, struct kv_slice text, size_t equal_size, bool *ret_is_new)
{
    const uint32_t hash = kv_crc32c(text.data, equal_size, 0);
    size_t i = 0;
    struct row *row;

    while (i < table->n && (table->hashes[i] != hash || table->rows[i].equal_size != equal_size ||
                            memcmp(table->rows[i].text, text.data, equal_size) != 0)) {
        i++;
    }
    if (i == ROWS) {
        return NULL;
    }
    row = &table->rows[i];
    *ret_is_new = i == table->n;
    if (*ret_is_new) {
        table->hashes[table->n++] = hash;
        row->equal_size = equal_size;
        row->count = 0;
    }
    memcpy(row->text, text.data, text.size);
    row->size = text.size;
    row->count++;
    return row;
}

void kv_audit_queue_add(struct kv_audit_queue *queue,
                        const struct kv_audit_entry *entry,
                        struct kv_audit_time now)
{
    const bool is_refusal = entry->cls == KV_AUDIT_REFUSAL;
    bool is_new = false;
    struct row *row;

    KV_ASSERT(entry->text.size <= KV_AUDIT_TEXT_BYTES_MAX);
    if (!is_refusal && entry->cls != KV_AUDIT_REPEATS) {
        put(queue, entry->cls, entry->text, 0, now.wall_ms);
        return;
    }
    queue->due_ms = queue->due_ms ? queue->due_ms : now.steady_ms + PERIOD_MS;
    row = count_in(&queue->tables[is_refusal ? TIER_REFUSALS : TIER_REPEATS],
                   entry->text,
                   entry->equal_size,
                   &is_new);
    if (row && is_new) {
        row->count = 0;
        put(queue, entry->cls, entry->text, 1, now.wall_ms);
    } else if (!row && !is_refusal) {
        put(queue, KV_AUDIT_BULK, entry->text, 1, now.wall_ms);
    } else if (!row && !count_in(&queue->tables[TIER_COARSE],
                                 kv_slice_of(entry->text.data, entry->coarse_size),
                                 entry->coarse_size,
                                 &is_new)) {
        queue->others++;
    }
}

/* Writes the counts. A row that had none is deleted. Returns the number of rows that stay. */
static size_t flush(struct kv_audit_queue *queue, enum tier tier, int64_t wall_ms)
{
    const enum kv_audit_class cls = tier == TIER_REPEATS ? KV_AUDIT_REPEATS : KV_AUDIT_REFUSAL;
    struct table *table = &queue->tables[tier];
    size_t kept = 0;

    for (size_t i = 0; i < table->n; i++) {
        struct row *row = &table->rows[i];

        if (row->count > 0) {
            put(queue, cls, kv_slice_of(row->text, row->size), row->count, wall_ms);
            row->count = 0;
            table->hashes[kept] = table->hashes[i];
            memmove(&table->rows[kept++], row, sizeof *row);
        }
    }
    table->n = kept;
    return kept;
}

uint64_t kv_audit_queue_tick(struct kv_audit_queue *queue, struct kv_audit_time now, bool is_last)
{
    if (queue->due_ms != 0 && (is_last || now.steady_ms >= queue->due_ms)) {
        size_t n_rows = 0;

        for (enum tier tier = 0; tier < TIERS; tier++) {
            n_rows += flush(queue, tier, now.wall_ms);
        }
        if (queue->others > 0) {
            put(queue,
                KV_AUDIT_REFUSAL,
                kv_slice_str("refused_others"),
                queue->others,
                now.wall_ms);
            queue->others = 0;
        }
        queue->due_ms = n_rows > 0 ? now.steady_ms + PERIOD_MS : 0;
    }
    /* No further line may ever come. */
    if (queue->lost_unwritten > 0 && queue->size == 0) {
        (void)try_put(queue, KV_AUDIT_REFUSAL, kv_slice_str("lines_lost"), 0, now.wall_ms);
    }
    return queue->due_ms ? queue->due_ms : UINT64_MAX;
}
