/* A definition as JSON. With facts it is a TableDescription, and without them the stored form. */
#include "server/api/dynamodb/operations/table.h"

#include <inttypes.h>

enum { ARN_BYTES = 1024 };

const char *const kv_dynamo_roles[] = {"HASH", "RANGE", NULL};
const char *const kv_dynamo_projections[] = {"ALL", "KEYS_ONLY", "INCLUDE", NULL};
const char *const kv_dynamo_jobs[] = {"NONE",
                                      "FILL_INDEX",
                                      "DROP_INDEX",
                                      "START_TTL",
                                      "STOP_TTL",
                                      "DROP_TABLE",
                                      "SWITCH_STREAM",
                                      NULL};
const char *const kv_dynamo_billing_modes[] = {"PROVISIONED", "PAY_PER_REQUEST", NULL};
const char *const kv_dynamo_classes[] = {"STANDARD", "STANDARD_INFREQUENT_ACCESS", NULL};
const char *const kv_dynamo_index_lists[] = {
    "GlobalSecondaryIndexes", "LocalSecondaryIndexes", NULL};
const char *const kv_dynamo_throughput_names[][3] = {
    {"ProvisionedThroughput", "ReadCapacityUnits", "WriteCapacityUnits"},
    {"OnDemandThroughput", "MaxReadRequestUnits", "MaxWriteRequestUnits"},
    {"WarmThroughput", "ReadUnitsPerSecond", "WriteUnitsPerSecond"},
};

static void write_schema(struct kv_json_writer *out, const struct kv_dynamo_schema *schema)
{
    kv_json_begin_array(out, "KeySchema");
    for (size_t i = 0; i < schema->count; i++) {
        kv_json_begin_object(out, NULL);
        kv_json_put_text(out, "AttributeName", schema->at[i].name);
        kv_json_put_string(out, "KeyType", kv_dynamo_roles[kv_dynamo_role_at(schema, i)]);
        kv_json_end_object(out);
    }
    kv_json_end_array(out);
}

/* Amazon's descriptions always have the provisioned and the warm kind, and clients rely on that. */
static void write_throughput(struct kv_json_writer *out,
                             const struct kv_dynamo_throughput *throughput,
                             bool describes)
{
    for (size_t kind = 0; kind < KV_DYNAMO_THROUGHPUT_KINDS; kind++) {
        const char *const *names = kv_dynamo_throughput_names[kind];
        /* Only the response to the request that removes a maximum shows its -1. */
        const int64_t *set = throughput->units[kind];
        const int64_t units[] = {describes || set[0] > 0 ? set[0] : 0,
                                 describes || set[1] > 0 ? set[1] : 0};

        if (units[0] == 0 && units[1] == 0 && (!describes || kind == KV_DYNAMO_ON_DEMAND)) {
            continue;
        }
        kv_json_begin_object(out, names[0]);
        for (size_t i = 0; i < 2; i++) {
            if (units[i] != 0 || kind == KV_DYNAMO_PROVISIONED) {
                kv_json_put_int(out, names[1 + i], units[i]);
            }
        }
        if (describes && kind == KV_DYNAMO_PROVISIONED) {
            kv_json_put_int(out, "NumberOfDecreasesToday", 0);
        } else if (describes && kind == KV_DYNAMO_WARM) {
            kv_json_put_string(out, "Status", "ACTIVE");
        }
        kv_json_end_object(out);
    }
}

/* index: NULL for the table. */
static void write_facts(struct kv_json_writer *out,
                        const struct kv_dynamo_table *table,
                        const struct kv_dynamo_index *index,
                        const struct kv_dynamo_facts *facts)
{
    const struct kv_dynamo_size size = index ? facts->indexes[index->number] : facts->table;
    const struct kv_slice index_name = index ? index->name : kv_slice_str("");
    char arn[ARN_BYTES];

    (void)snprintf(arn,
                   sizeof arn,
                   "arn:aws:dynamodb:%s:000000000000:table/%.*s%s%.*s",
                   facts->region,
                   KV_DYNAMO_SHOW(table->name),
                   index ? "/index/" : "",
                   KV_DYNAMO_SHOW(index_name));
    kv_json_put_string(out, index ? "IndexArn" : "TableArn", arn);
    kv_json_put_uint(out, index ? "IndexSizeBytes" : "TableSizeBytes", size.bytes);
    kv_json_put_uint(out, "ItemCount", size.count);
}

static void write_index(struct kv_json_writer *out,
                        const struct kv_dynamo_table *table,
                        const struct kv_dynamo_index *index,
                        const struct kv_dynamo_facts *facts)
{
    static const char *const statuses[] = {[KV_DYNAMO_NO_JOB] = "ACTIVE",
                                           [KV_DYNAMO_FILL_INDEX] = "CREATING",
                                           [KV_DYNAMO_DROP_INDEX] = "DELETING"};
    const enum kv_dynamo_job job =
        table->job == KV_DYNAMO_DROP_TABLE ? KV_DYNAMO_DROP_INDEX : kv_dynamo_job_of(table, index);

    kv_json_begin_object(out, NULL);
    kv_json_put_text(out, "IndexName", index->name);
    write_schema(out, &index->schema);
    kv_json_begin_object(out, "Projection");
    kv_json_put_string(out, "ProjectionType", kv_dynamo_projections[index->projection]);
    if (index->included.is_present) {
        kv_json_begin_array(out, "NonKeyAttributes");
        for (size_t i = 0; i < index->included.count; i++) {
            kv_json_put_text(out, NULL, index->included.at[i].text);
        }
        kv_json_end_array(out);
    }
    kv_json_end_object(out);
    if (!index->is_local) {
        write_throughput(out, &index->throughput, facts);
    }
    if (facts && !index->is_local) {
        kv_json_put_string(out, "IndexStatus", statuses[job]);
    }
    if (facts && job == KV_DYNAMO_FILL_INDEX) {
        kv_json_put_bool(out, "Backfilling", true);
    }
    if (facts) {
        write_facts(out, table, index, facts);
    } else {
        kv_json_put_uint(out, "Number", index->number);
    }
    kv_json_end_object(out);
}

static void write_common(struct kv_json_writer *out,
                         const struct kv_dynamo_table *table,
                         const struct kv_dynamo_facts *facts)
{
    kv_json_put_text(out, "TableName", table->name);
    kv_json_put_text(out, "TableId", table->id);
    kv_json_begin_array(out, "AttributeDefinitions");
    for (size_t i = 0; i < table->n_attributes; i++) {
        if (!kv_dynamo_is_any_key(table, table->attributes[i].name)) {
            continue;
        }
        kv_json_begin_object(out, NULL);
        kv_json_put_text(out, "AttributeName", table->attributes[i].name);
        kv_json_put_string(out, "AttributeType", kv_dynamo_type_names[table->attributes[i].type]);
        kv_json_end_object(out);
    }
    kv_json_end_array(out);
    write_schema(out, &table->schema);
    write_throughput(out, &table->throughput, facts);
    kv_json_put_bool(out, "DeletionProtectionEnabled", table->is_protected);
    kv_dynamo_specification_write(out, &table->stream, table->name, facts ? facts->region : NULL);
    for (size_t is_local = 0; is_local < 2; is_local++) {
        size_t n = 0;

        for (size_t i = 0; i < table->n_indexes; i++) {
            if (table->indexes[i].is_local != is_local) {
                continue;
            }
            if (n++ == 0) {
                kv_json_begin_array(out, kv_dynamo_index_lists[is_local]);
            }
            write_index(out, table, &table->indexes[i], facts);
        }
        if (n > 0) {
            kv_json_end_array(out);
        }
    }
}

void kv_dynamo_tags_write(struct kv_json_writer *out, const struct kv_dynamo_table *table)
{
    kv_json_begin_array(out, "Tags");
    for (size_t i = 0; i < table->n_tags; i++) {
        kv_json_begin_object(out, NULL);
        kv_json_put_text(out, "Key", table->tags[i].key);
        kv_json_put_text(out, "Value", table->tags[i].value);
        kv_json_end_object(out);
    }
    kv_json_end_array(out);
}

static void write_encryption_and_recovery(struct kv_json_writer *out,
                                          const struct kv_dynamo_table *table)
{
    if (table->asks_encryption) {
        kv_json_begin_object(out, "SSESpecification");
        kv_json_put_bool(out, "Enabled", true);
        kv_json_put_text(out, "KMSMasterKeyId", table->kms_key);
        kv_json_end_object(out);
    }
    if (table->recovery_days > 0) {
        kv_json_begin_object(out, "PointInTimeRecoverySpecification");
        kv_json_put_bool(out, "PointInTimeRecoveryEnabled", true);
        kv_json_put_uint(out, "RecoveryPeriodInDays", table->recovery_days);
        kv_json_end_object(out);
    }
}

/* Shows the key as the client has named it. kvd has no default key, and invents no ARN. */
static void describe_encryption(struct kv_json_writer *out, const struct kv_dynamo_table *table)
{
    if (table->asks_encryption) {
        kv_json_begin_object(out, "SSEDescription");
        kv_json_put_string(out, "Status", "ENABLED");
        kv_json_put_string(out, "SSEType", "KMS");
        if (table->kms_key.size > 0) {
            kv_json_put_text(out, "KMSMasterKeyArn", table->kms_key);
        }
        kv_json_end_object(out);
    }
}

/* Names no restorable times: only the backups of the whole cluster can restore a table. */
void kv_dynamo_recovery_describe(struct kv_json_writer *out, const struct kv_dynamo_table *table)
{
    const char *status = table->recovery_days > 0 ? "ENABLED" : "DISABLED";

    kv_json_begin_object(out, "ContinuousBackupsDescription");
    kv_json_put_string(out, "ContinuousBackupsStatus", status);
    kv_json_begin_object(out, "PointInTimeRecoveryDescription");
    kv_json_put_string(out, "PointInTimeRecoveryStatus", status);
    if (table->recovery_days > 0) {
        kv_json_put_uint(out, "RecoveryPeriodInDays", table->recovery_days);
    }
    kv_json_end_object(out);
    kv_json_end_object(out);
}

int kv_dynamo_table_format(const struct kv_dynamo_table *table)
{
    bool is_newer = table->stream.label.size > 0;

    for (size_t i = 0; i < table->n_indexes; i++) {
        is_newer = is_newer || kv_dynamo_is_composite(&table->indexes[i].schema);
    }
    return is_newer ? 2 : 1;
}

void kv_dynamo_table_write(struct kv_json_writer *out, const struct kv_dynamo_table *table)
{
    kv_json_begin_object(out, NULL);
    kv_json_put_int(out, "Format", kv_dynamo_table_format(table));
    write_common(out, table, NULL);
    kv_json_put_int(out, "CreatedMs", table->created_ms);
    if (table->on_demand_ms > 0) {
        kv_json_put_int(out, "OnDemandMs", table->on_demand_ms);
    }
    kv_json_put_string(out, "BillingMode", kv_dynamo_billing_modes[table->is_on_demand]);
    kv_json_put_string(out, "TableClass", kv_dynamo_classes[table->is_infrequent]);
    kv_dynamo_tags_write(out, table);
    write_encryption_and_recovery(out, table);
    if (table->ttl_attribute.size > 0) {
        kv_json_put_text(out, "TimeToLive", table->ttl_attribute);
    }
    if (table->job != KV_DYNAMO_NO_JOB) {
        kv_json_put_string(out, "Job", kv_dynamo_jobs[table->job]);
        kv_json_put_uint(out, "JobIndex", table->job_index);
    }
    kv_json_end_object(out);
}

static const char *status_of(const struct kv_dynamo_table *table)
{
    if (table->job == KV_DYNAMO_DROP_TABLE) {
        return "DELETING";
    }
    return table->job == KV_DYNAMO_SWITCH_STREAM ? "UPDATING" : "ACTIVE";
}

static void write_time(struct kv_json_writer *out, const char *name, int64_t unix_ms)
{
    kv_json_put_format(out, name, "%" PRId64 ".%03d", unix_ms / 1000, (int)(unix_ms % 1000));
}

void kv_dynamo_table_describe(struct kv_json_writer *out,
                              const char *name,
                              const struct kv_dynamo_table *table,
                              const struct kv_dynamo_facts *facts)
{
    kv_json_begin_object(out, name);
    write_common(out, table, facts);
    write_facts(out, table, NULL, facts);
    describe_encryption(out, table);
    kv_json_put_string(out, "TableStatus", status_of(table));
    write_time(out, "CreationDateTime", table->created_ms);
    kv_json_begin_object(out, "BillingModeSummary");
    if (table->is_on_demand || table->on_demand_ms > 0) {
        write_time(out,
                   "LastUpdateToPayPerRequestDateTime",
                   table->on_demand_ms > 0 ? table->on_demand_ms : table->created_ms);
    }
    kv_json_put_string(out, "BillingMode", kv_dynamo_billing_modes[table->is_on_demand]);
    kv_json_end_object(out);
    kv_json_begin_object(out, "TableClassSummary");
    kv_json_put_string(out, "TableClass", kv_dynamo_classes[table->is_infrequent]);
    kv_json_end_object(out);
    kv_json_end_object(out);
}
