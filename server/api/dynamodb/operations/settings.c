/* Reads the parts of a definition that do not shape its keys: billing, throughput, encryption,
 * recovery and tags. */
#include "common/fiber.h"
#include "server/api/dynamodb/operations/table.h"

#include <string.h>

enum {
    KMS_KEY_BYTES_MAX = 2048,
    RECOVERY_DAYS_MAX = 35, /* also the default */
    TAG_KEY_CHARACTERS_MAX = 128,
    TAG_VALUE_CHARACTERS_MAX = 256,
};

/* ---------------------------------------------------------------- throughput */

void kv_dynamo_read_throughput(struct kv_dynamo_work *work,
                               struct kv_dynamo_list owner,
                               struct kv_dynamo_throughput *throughput)
{
    for (size_t kind = 0; kind < KV_DYNAMO_THROUGHPUT_KINDS; kind++) {
        const char *const *names = kv_dynamo_throughput_names[kind];
        const struct kv_dynamo_list object =
            kv_dynamo_object(work, kv_dynamo_find(owner, names[0]));

        for (size_t i = 0; object.is_present && i < 2; i++) {
            const struct kv_dynamo_json *units = kind == KV_DYNAMO_PROVISIONED
                                                     ? kv_dynamo_need(work, object, names[1 + i])
                                                     : kv_dynamo_find(object, names[1 + i]);

            if (units) {
                throughput->units[kind][i] = kv_dynamo_integer(
                    work,
                    units,
                    KV_DYNAMO_FROM_TO(kind == KV_DYNAMO_ON_DEMAND ? -1 : 1, INT64_MAX));
            }
            if (work->is_strict && units && throughput->units[kind][i] == 0) {
                kv_dynamo_refuse(work, "%s must be at least 1, or -1 to remove it", names[1 + i]);
            }
        }
        if (work->is_strict && kind == KV_DYNAMO_WARM && object.is_present && object.count == 0) {
            kv_dynamo_refuse(work, "%s needs %s, %s or both", names[0], names[1], names[2]);
        }
    }
}

static void check_billing_of(struct kv_dynamo_work *work,
                             const struct kv_dynamo_table *table,
                             struct kv_slice name,
                             const struct kv_dynamo_throughput *throughput)
{
    const int64_t *maxima = throughput->units[KV_DYNAMO_ON_DEMAND];

    if (work->is_strict && !table->is_on_demand && (maxima[0] != 0 || maxima[1] != 0)) {
        kv_dynamo_refuse(work,
                         "%.*s cannot have OnDemandThroughput when BillingMode is PROVISIONED",
                         KV_DYNAMO_SHOW(name));
    } else if (table->is_on_demand != (throughput->units[KV_DYNAMO_PROVISIONED][0] == 0)) {
        kv_dynamo_refuse(work,
                         "%.*s %s ProvisionedThroughput when BillingMode is %s",
                         KV_DYNAMO_SHOW(name),
                         table->is_on_demand ? "cannot have" : "needs",
                         kv_dynamo_billing_modes[table->is_on_demand]);
    }
}

void kv_dynamo_check_billing(struct kv_dynamo_work *work, const struct kv_dynamo_table *table)
{
    check_billing_of(work, table, table->name, &table->throughput);
    for (size_t i = 0; i < table->n_indexes; i++) {
        const struct kv_dynamo_index *index = &table->indexes[i];

        if (!index->is_local && kv_dynamo_job_of(table, index) != KV_DYNAMO_DROP_INDEX) {
            check_billing_of(work, table, index->name, &index->throughput);
        }
    }
}

/* Clears the throughput of the billing mode that the table does not have. */
static void clear_other_mode(struct kv_dynamo_table *table)
{
    const size_t kind = table->is_on_demand ? KV_DYNAMO_PROVISIONED : KV_DYNAMO_ON_DEMAND;

    memset(table->throughput.units[kind], 0, sizeof table->throughput.units[kind]);
    for (size_t i = 0; i < table->n_indexes; i++) {
        memset(table->indexes[i].throughput.units[kind], 0, sizeof table->throughput.units[kind]);
    }
}

/* ---------------------------------------------------------------- encryption and recovery */

static void read_encryption(struct kv_dynamo_work *work,
                            struct kv_dynamo_table *table,
                            const struct kv_dynamo_json *json)
{
    static const char *const types[] = {"KMS", NULL};
    const struct kv_dynamo_list wish = kv_dynamo_object(work, json);
    const struct kv_dynamo_json *type = kv_dynamo_find(wish, "SSEType");
    const bool enables = kv_dynamo_flag(work, kv_dynamo_find(wish, "Enabled"));
    const struct kv_slice key = kv_dynamo_string(
        work, kv_dynamo_find(wish, "KMSMasterKeyId"), KV_DYNAMO_FROM_TO(0, KMS_KEY_BYTES_MAX));

    if (work->is_strict) {
        kv_dynamo_word(work, type, types);
    }
    if (kv_dynamo_ok(work)) {
        table->asks_encryption = enables;
        table->kms_key = enables ? key : kv_slice_of(NULL, 0);
    } else if (!work->is_strict &&
               (work->error == KV_DYNAMO_VALIDATION || work->error == KV_DYNAMO_SERIALIZATION)) {
        work->error = KV_DYNAMO_OK; /* 0.11.0 accepts any value */
    }
}

uint8_t kv_dynamo_read_recovery(struct kv_dynamo_work *work, const struct kv_dynamo_json *json)
{
    const struct kv_dynamo_list wish = kv_dynamo_object(work, json);
    const int64_t days = kv_dynamo_integer(work,
                                           kv_dynamo_find(wish, "RecoveryPeriodInDays"),
                                           KV_DYNAMO_FROM_TO(1, RECOVERY_DAYS_MAX));

    if (!json || !kv_dynamo_flag(work, kv_dynamo_need(work, wish, "PointInTimeRecoveryEnabled"))) {
        return 0;
    }
    return (uint8_t)(days > 0 ? days : RECOVERY_DAYS_MAX);
}

/* ---------------------------------------------------------------- CreateTable and UpdateTable */

static void refuse_missing_features(struct kv_dynamo_work *work, struct kv_dynamo_list request)
{
    static const char *const missing[][2] = {
        {"ReplicaUpdates", "global tables"},
        {"GlobalTableWitnessUpdates", "global tables"},
        {"GlobalTableSourceArn", "global tables"},
        {"MultiRegionConsistency", "global tables"},
        {"VectorIndexes", "vector indexes"},
        {"VectorIndexUpdates", "vector indexes"},
        {"ResourcePolicy", "resource policies; grant rights to its users"},
    };

    for (size_t i = 0; i < sizeof missing / sizeof missing[0]; i++) {
        if (kv_dynamo_find(request, missing[i][0])) {
            kv_dynamo_refuse(work, "%s: kvd does not support %s", missing[i][0], missing[i][1]);
        }
    }
}

void kv_dynamo_read_settings(struct kv_dynamo_work *work,
                             struct kv_dynamo_table *table,
                             struct kv_dynamo_list request)
{
    const struct kv_dynamo_json *billing = kv_dynamo_find(request, "BillingMode");
    const struct kv_dynamo_json *table_class = kv_dynamo_find(request, "TableClass");
    const struct kv_dynamo_json *protection = kv_dynamo_find(request, "DeletionProtectionEnabled");
    const struct kv_dynamo_json *encryption = kv_dynamo_find(request, "SSESpecification");

    refuse_missing_features(work, request);
    if (billing) {
        table->is_on_demand = kv_dynamo_word(work, billing, kv_dynamo_billing_modes);
    }
    if (table_class) {
        table->is_infrequent = kv_dynamo_word(work, table_class, kv_dynamo_classes);
    }
    if (protection) {
        table->is_protected = kv_dynamo_flag(work, protection);
    }
    if (encryption && kv_dynamo_ok(work)) {
        read_encryption(work, table, encryption);
    }
    clear_other_mode(table);
    kv_dynamo_read_throughput(work, request, &table->throughput);
}

/* ---------------------------------------------------------------- tags */

/* Takes each character beyond ASCII for a letter. */
static bool has_tag_characters(struct kv_slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];

        if (c < ' ' || strchr("!\"#$%&'()*,;<>?[\\]^`{|}~\x7f", c)) {
            return false;
        }
    }
    return true;
}

static void check_tag(struct kv_dynamo_work *work, const struct kv_dynamo_tag *tag)
{
    if (kv_slice_has_prefix(tag->key, kv_slice_str("aws:"))) {
        kv_dynamo_refuse(
            work, "The tag %.*s has the reserved prefix aws:", KV_DYNAMO_SHOW(tag->key));
    } else if (!has_tag_characters(tag->key) || !has_tag_characters(tag->value)) {
        kv_dynamo_refuse(work,
                         "The Key and Value of the tag %.*s can have only letters, digits, spaces "
                         "and + - = . _ : / @",
                         KV_DYNAMO_SHOW(tag->key));
    }
}

static struct kv_slice
read_tag_text(struct kv_dynamo_work *work, const struct kv_dynamo_json *json, bool is_key)
{
    const int64_t most = is_key ? TAG_KEY_CHARACTERS_MAX : TAG_VALUE_CHARACTERS_MAX;

    return kv_dynamo_characters(work, json, KV_DYNAMO_FROM_TO(is_key, most));
}

/* Returns n_tags for a new key. */
static size_t place_of_tag(const struct kv_dynamo_table *table, struct kv_slice key)
{
    size_t i = 0;

    while (i < table->n_tags && !kv_slice_equal(table->tags[i].key, key)) {
        i++;
    }
    return i;
}

void kv_dynamo_add_tags(struct kv_dynamo_work *work,
                        struct kv_dynamo_table *table,
                        const struct kv_dynamo_json *tags)
{
    const struct kv_dynamo_list list =
        kv_dynamo_array(work, tags, KV_DYNAMO_FROM_TO(0, KV_DYNAMO_TAGS_MAX));

    for (size_t i = 0; i < list.count; i++) {
        const struct kv_dynamo_list object = kv_dynamo_object(work, &list.at[i]);
        const struct kv_slice key = read_tag_text(work, kv_dynamo_need(work, object, "Key"), true);
        const size_t place = place_of_tag(table, key);

        if (place == KV_DYNAMO_TAGS_MAX) {
            kv_dynamo_refuse(work, "A table has at most %d Tags", KV_DYNAMO_TAGS_MAX);
            return;
        }
        table->tags[place] = (struct kv_dynamo_tag){
            key, read_tag_text(work, kv_dynamo_need(work, object, "Value"), false)};
        table->n_tags += place == table->n_tags;
        if (work->is_strict) {
            check_tag(work, &table->tags[place]);
        }
    }
}

void kv_dynamo_remove_tags(struct kv_dynamo_work *work,
                           struct kv_dynamo_table *table,
                           const struct kv_dynamo_json *keys)
{
    const struct kv_dynamo_list list = kv_dynamo_array(work, keys, KV_DYNAMO_ANY);

    for (size_t i = 0; i < list.count && kv_dynamo_ok(work); i++) {
        const size_t place = place_of_tag(table, read_tag_text(work, &list.at[i], true));

        if (place < table->n_tags) {
            table->n_tags--;
            memmove(table->tags + place,
                    table->tags + place + 1,
                    (table->n_tags - place) * sizeof *table->tags);
        }
        kv_fiber_step();
    }
}
