#include "server/api/dynamodb/operations/table.h"

#include <string.h>

enum {
    NAME_BYTES_MIN = 3,
    ARN_BYTES_MAX = 1024,
    ID_BYTES_MAX = 64,
    INCLUDED_MAX = 20, /* attributes of one index */
    ALL_INCLUDED_MAX = 100,
};

#define ATTRIBUTE_NAME KV_DYNAMO_FROM_TO(1, KV_DYNAMO_NAME_BYTES_MAX)
#define INDEX_NUMBER KV_DYNAMO_FROM_TO(0, KV_DYNAMO_INDEXES_MAX - 1)

/* ---------------------------------------------------------------- names */

bool kv_dynamo_is_name(struct kv_slice name)
{
    bool is_name = name.size >= NAME_BYTES_MIN && name.size <= KV_DYNAMO_NAME_BYTES_MAX;

    for (size_t i = 0; is_name && i < name.size; i++) {
        const uint8_t c = name.data[i];

        is_name = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                  c == '_' || c == '.' || c == '-';
    }
    return is_name;
}

static struct kv_slice
check_name(struct kv_dynamo_work *work, const struct kv_dynamo_json *json, struct kv_slice name)
{
    if (json && !kv_dynamo_is_name(name)) {
        kv_dynamo_refuse(
            work,
            "Invalid %.*s '%.*s': a name has 3 to 255 of the characters [a-zA-Z0-9_.-]",
            KV_DYNAMO_SHOW(json->name),
            KV_DYNAMO_SHOW(name));
    }
    return name;
}

struct kv_slice kv_dynamo_name(struct kv_dynamo_work *work, const struct kv_dynamo_json *json)
{
    return check_name(work, json, kv_dynamo_string(work, json, KV_DYNAMO_ANY));
}

/* arn:PARTITION:dynamodb:REGION:ACCOUNT:table/NAME */
struct kv_slice kv_dynamo_table_name(struct kv_dynamo_work *work, const struct kv_dynamo_json *json)
{
    static const char *const beginnings[] = {"arn:", "", "dynamodb:", "", ""};
    const struct kv_slice text = kv_dynamo_string(work, json, KV_DYNAMO_FROM_TO(1, ARN_BYTES_MAX));
    const struct kv_slice kind = kv_slice_str("table/");
    struct kv_slice rest = text;

    for (size_t i = 0; i < sizeof beginnings / sizeof beginnings[0]; i++) {
        const uint8_t *colon = rest.size > 0 ? memchr(rest.data, ':', rest.size) : NULL;

        if (!colon || !kv_slice_has_prefix(rest, kv_slice_str(beginnings[i]))) {
            return check_name(work, json, text);
        }
        rest = kv_slice_after(rest, (size_t)(colon - rest.data) + 1);
    }
    return check_name(
        work, json, kv_slice_has_prefix(rest, kind) ? kv_slice_after(rest, kind.size) : text);
}

/* ---------------------------------------------------------------- key attributes */

static const struct kv_dynamo_key_attribute *
find_attribute(const struct kv_dynamo_key_attribute *attributes, size_t count, struct kv_slice name)
{
    for (size_t i = 0; i < count; i++) {
        if (kv_slice_equal(attributes[i].name, name)) {
            return &attributes[i];
        }
    }
    return NULL;
}

bool kv_dynamo_is_key(const struct kv_dynamo_schema *schema, struct kv_slice name)
{
    return find_attribute(schema->at, schema->count, name);
}

bool kv_dynamo_is_any_key(const struct kv_dynamo_table *table, struct kv_slice name)
{
    bool is_key = kv_dynamo_is_key(&table->schema, name);

    for (size_t i = 0; i < table->n_indexes && !is_key; i++) {
        is_key = kv_dynamo_is_key(&table->indexes[i].schema, name);
    }
    return is_key;
}

/* Makes a new array, because copies of a table share the old one. */
static void add_attributes(struct kv_dynamo_work *work,
                           struct kv_dynamo_table *table,
                           const struct kv_dynamo_json *json)
{
    static const char *const types[] = {"S", "N", "B", NULL};
    const struct kv_dynamo_list list =
        kv_dynamo_array(work, json, KV_DYNAMO_FROM_TO(0, KV_DYNAMO_ATTRIBUTES_MAX));
    const size_t n_old = table->n_attributes;
    struct kv_dynamo_key_attribute *all = kv_dynamo_alloc(work, n_old + list.count, sizeof *all);

    if (!all) {
        return;
    }
    for (size_t i = 0; i < n_old; i++) {
        all[i] = table->attributes[i];
    }
    table->attributes = all;
    for (size_t i = 0; i < list.count; i++) {
        const struct kv_dynamo_list object = kv_dynamo_object(work, &list.at[i]);
        const struct kv_slice name =
            kv_dynamo_string(work, kv_dynamo_need(work, object, "AttributeName"), ATTRIBUTE_NAME);
        const enum kv_dynamo_type type =
            kv_dynamo_word(work, kv_dynamo_need(work, object, "AttributeType"), types);
        const struct kv_dynamo_key_attribute *known =
            find_attribute(table->attributes, table->n_attributes, name);

        if (known && (known >= all + n_old || known->type != type)) {
            kv_dynamo_refuse(work,
                             "AttributeDefinitions: %.*s is already defined, with type %s",
                             KV_DYNAMO_SHOW(name),
                             types[known->type]);
        } else if (!known) {
            all[table->n_attributes++] = (struct kv_dynamo_key_attribute){name, type};
        }
    }
}

/* parts_max: the attributes that each of the two keys may have. */
static struct kv_dynamo_schema read_schema(struct kv_dynamo_work *work,
                                           const struct kv_dynamo_table *table,
                                           struct kv_dynamo_list owner,
                                           size_t parts_max)
{
    const struct kv_dynamo_list list =
        kv_dynamo_array(work,
                        kv_dynamo_need(work, owner, "KeySchema"),
                        KV_DYNAMO_FROM_TO(1, KV_DYNAMO_KEY_ATTRIBUTES_MAX));
    struct kv_dynamo_key_attribute *at = kv_dynamo_alloc(work, list.count, sizeof *at);
    struct kv_dynamo_schema schema = {.at = at};

    for (size_t i = 0; i < list.count && kv_dynamo_ok(work); i++) {
        const struct kv_dynamo_list object = kv_dynamo_object(work, &list.at[i]);
        const struct kv_slice name =
            kv_dynamo_string(work, kv_dynamo_need(work, object, "AttributeName"), ATTRIBUTE_NAME);
        const struct kv_dynamo_key_attribute *attribute =
            find_attribute(table->attributes, table->n_attributes, name);
        const enum kv_dynamo_role role =
            kv_dynamo_word(work, kv_dynamo_need(work, object, "KeyType"), kv_dynamo_roles);
        const size_t n_sort = schema.count - schema.n_partition;

        if (role == KV_DYNAMO_HASH ? n_sort > 0 : i == 0) {
            kv_dynamo_refuse(work,
                             "Invalid KeySchema at %.*s: the HASH key must precede the RANGE key",
                             KV_DYNAMO_SHOW(name));
        } else if ((role == KV_DYNAMO_HASH ? schema.n_partition : n_sort) == parts_max) {
            kv_dynamo_refuse(work,
                             "Invalid KeySchema at %.*s: a %s key has one attribute, or up to %d "
                             "in a global secondary index",
                             KV_DYNAMO_SHOW(name),
                             kv_dynamo_roles[role],
                             KV_DYNAMO_KEY_PARTS_MAX);
        } else if (!attribute) {
            kv_dynamo_refuse(work,
                             "Invalid KeySchema: %.*s is not in AttributeDefinitions",
                             KV_DYNAMO_SHOW(name));
        } else if (kv_dynamo_is_key(&schema, name)) {
            kv_dynamo_refuse(work,
                             "Invalid KeySchema: two elements have the same name %.*s",
                             KV_DYNAMO_SHOW(name));
        } else {
            at[schema.count++] = *attribute;
            schema.n_partition += role == KV_DYNAMO_HASH;
        }
    }
    return schema;
}

/* ---------------------------------------------------------------- indexes */

const struct kv_dynamo_index *kv_dynamo_find_index(const struct kv_dynamo_table *table,
                                                   struct kv_slice name)
{
    for (size_t i = 0; i < table->n_indexes; i++) {
        if (kv_slice_equal(table->indexes[i].name, name)) {
            return &table->indexes[i];
        }
    }
    return NULL;
}

enum kv_dynamo_job kv_dynamo_job_of(const struct kv_dynamo_table *table,
                                    const struct kv_dynamo_index *index)
{
    const bool has_index = table->job == KV_DYNAMO_FILL_INDEX || table->job == KV_DYNAMO_DROP_INDEX;

    return has_index && table->job_index == index->number ? table->job : KV_DYNAMO_NO_JOB;
}

void kv_dynamo_end_job(struct kv_dynamo_table *table)
{
    size_t n = 0;

    for (size_t i = 0; i < table->n_indexes; i++) {
        if (kv_dynamo_job_of(table, &table->indexes[i]) != KV_DYNAMO_DROP_INDEX) {
            table->indexes[n++] = table->indexes[i];
        }
    }
    table->n_indexes = n;
    if (table->job == KV_DYNAMO_STOP_TTL) {
        table->ttl_attribute.size = 0;
    }
    table->job = KV_DYNAMO_NO_JOB;
}

static void read_projection(struct kv_dynamo_work *work,
                            struct kv_dynamo_list owner,
                            struct kv_dynamo_index *index)
{
    const struct kv_dynamo_list object =
        kv_dynamo_object(work, kv_dynamo_need(work, owner, "Projection"));

    index->projection =
        kv_dynamo_word(work, kv_dynamo_need(work, object, "ProjectionType"), kv_dynamo_projections);
    index->included = kv_dynamo_array(
        work, kv_dynamo_find(object, "NonKeyAttributes"), KV_DYNAMO_FROM_TO(1, INCLUDED_MAX));
    for (size_t i = 0; i < index->included.count; i++) {
        const struct kv_slice name = kv_dynamo_string(work, &index->included.at[i], ATTRIBUTE_NAME);

        for (size_t j = 0; work->is_strict && j < i; j++) {
            if (kv_slice_equal(index->included.at[j].text, name)) {
                kv_dynamo_refuse(
                    work, "Duplicate element in NonKeyAttributes: %.*s", KV_DYNAMO_SHOW(name));
            }
        }
    }
    if (index->included.is_present != (index->projection == KV_DYNAMO_INCLUDE)) {
        kv_dynamo_refuse(work,
                         "Index %.*s: NonKeyAttributes and ProjectionType INCLUDE need each other",
                         KV_DYNAMO_SHOW(index->name));
    }
}

/* Returns the new index, which has the lowest free number. */
static struct kv_dynamo_index *add_index(struct kv_dynamo_work *work,
                                         struct kv_dynamo_table *table,
                                         struct kv_dynamo_list object,
                                         bool is_local)
{
    struct kv_dynamo_index index = {
        .name = kv_dynamo_name(work, kv_dynamo_need(work, object, "IndexName")),
        .is_local = is_local};
    size_t n_included = 0, n_global = 0;
    uint32_t numbers = 0;

    index.schema = read_schema(work, table, object, is_local ? 1 : KV_DYNAMO_KEY_PARTS_MAX);
    read_projection(work, object, &index);
    kv_dynamo_read_throughput(work, object, &index.throughput);
    for (size_t i = 0; i < table->n_indexes; i++) {
        n_included += table->indexes[i].included.count;
        n_global += !table->indexes[i].is_local;
        numbers |= UINT32_C(1) << table->indexes[i].number;
    }
    if (kv_dynamo_find_index(table, index.name)) {
        kv_dynamo_refuse(
            work, "Duplicate index name: %.*s already exists", KV_DYNAMO_SHOW(index.name));
    } else if (!is_local && n_global == KV_DYNAMO_GLOBAL_INDEXES_MAX) {
        kv_dynamo_fail(work,
                       KV_DYNAMO_LIMIT,
                       "Index %.*s: a table has at most %d global secondary indexes",
                       KV_DYNAMO_SHOW(index.name),
                       KV_DYNAMO_GLOBAL_INDEXES_MAX);
    } else if (n_included + index.included.count > ALL_INCLUDED_MAX) {
        kv_dynamo_refuse(
            work, "The indexes have more than %d NonKeyAttributes together", ALL_INCLUDED_MAX);
    } else if (is_local && (table->schema.count < 2 || index.schema.count < 2 ||
                            !kv_slice_equal(index.schema.at[0].name, table->schema.at[0].name))) {
        kv_dynamo_refuse(work,
                         "Invalid KeySchema of %.*s: a LocalSecondaryIndex has the HASH key of its "
                         "table, and both have a RANGE key",
                         KV_DYNAMO_SHOW(index.name));
    }
    if (!kv_dynamo_ok(work)) {
        return NULL;
    }
    index.number = (uint8_t)__builtin_ctz(~numbers);
    table->indexes[table->n_indexes] = index;
    return &table->indexes[table->n_indexes++];
}

static void add_indexes(struct kv_dynamo_work *work,
                        struct kv_dynamo_table *table,
                        struct kv_dynamo_list request,
                        bool is_stored)
{
    static const int64_t most[] = {KV_DYNAMO_GLOBAL_INDEXES_MAX, KV_DYNAMO_LOCAL_INDEXES_MAX};

    for (size_t is_local = 0; is_local < 2; is_local++) {
        const struct kv_dynamo_list list =
            kv_dynamo_array(work,
                            kv_dynamo_find(request, kv_dynamo_index_lists[is_local]),
                            KV_DYNAMO_FROM_TO(1, most[is_local]));

        for (size_t i = 0; i < list.count; i++) {
            const struct kv_dynamo_list object = kv_dynamo_object(work, &list.at[i]);
            struct kv_dynamo_index *index = add_index(work, table, object, is_local);

            if (index && is_stored) {
                index->number = (uint8_t)kv_dynamo_integer(
                    work, kv_dynamo_need(work, object, "Number"), INDEX_NUMBER);
            }
        }
    }
}

static struct kv_dynamo_index *need_global_index(struct kv_dynamo_work *work,
                                                 struct kv_dynamo_table *table,
                                                 struct kv_dynamo_list object)
{
    const struct kv_slice name = kv_dynamo_name(work, kv_dynamo_need(work, object, "IndexName"));
    const struct kv_dynamo_index *index = kv_dynamo_find_index(table, name);

    if (!index || index->is_local) {
        kv_dynamo_fail(work,
                       KV_DYNAMO_NOT_FOUND,
                       "Requested resource not found: the table has no global secondary index %.*s",
                       KV_DYNAMO_SHOW(name));
        return NULL;
    }
    return &table->indexes[index - table->indexes];
}

/* Checks that a request defines all key attributes of its new index, also the known ones. */
static void check_defined(struct kv_dynamo_work *work,
                          struct kv_dynamo_list request,
                          const struct kv_dynamo_schema *schema)
{
    const struct kv_dynamo_list list =
        kv_dynamo_array(work, kv_dynamo_find(request, "AttributeDefinitions"), KV_DYNAMO_ANY);
    size_t n_defined = 0;

    for (size_t i = 0; i < list.count; i++) {
        const struct kv_dynamo_json *name =
            kv_dynamo_find(kv_dynamo_object(work, &list.at[i]), "AttributeName");

        n_defined += name && kv_dynamo_is_key(schema, name->text);
    }
    if (n_defined < schema->count) {
        kv_dynamo_refuse(work,
                         "AttributeDefinitions must have each key attribute of a new index, even "
                         "one that the table already defines");
    }
}

/* Returns whether it has set a job. */
static bool update_index(struct kv_dynamo_work *work,
                         struct kv_dynamo_table *table,
                         struct kv_dynamo_list request,
                         struct kv_dynamo_list action)
{
    const struct kv_dynamo_list create = kv_dynamo_object(work, kv_dynamo_find(action, "Create"));
    const struct kv_dynamo_list update = kv_dynamo_object(work, kv_dynamo_find(action, "Update"));
    const struct kv_dynamo_list drop = kv_dynamo_object(work, kv_dynamo_find(action, "Delete"));
    struct kv_dynamo_index *index;

    if (create.is_present + update.is_present + drop.is_present != 1) {
        return kv_dynamo_refuse(
            work,
            "Each of GlobalSecondaryIndexUpdates has exactly one of Create, Update and Delete");
    }
    index = create.is_present ? add_index(work, table, create, false)
                              : need_global_index(work, table, drop.is_present ? drop : update);
    if (index && update.is_present) {
        kv_dynamo_read_throughput(work, update, &index->throughput);
    } else if (index) {
        table->job = create.is_present ? KV_DYNAMO_FILL_INDEX : KV_DYNAMO_DROP_INDEX;
        table->job_index = index->number;
    }
    if (work->is_strict && !update.is_present && kv_dynamo_find(request, "ProvisionedThroughput")) {
        kv_dynamo_refuse(work,
                         "UpdateTable cannot change the table's ProvisionedThroughput and create "
                         "or delete an index at once");
    } else if (work->is_strict && index && create.is_present) {
        check_defined(work, request, &index->schema);
    }
    return !update.is_present;
}

/* ---------------------------------------------------------------- whole definitions */

static struct kv_dynamo_table *
read_table(struct kv_dynamo_work *work, struct kv_dynamo_list request, bool is_stored)
{
    struct kv_dynamo_table *table = kv_dynamo_alloc(work, 1, sizeof *table);

    if (table) {
        memset(table, 0, sizeof *table);
        table->name = kv_dynamo_table_name(work, kv_dynamo_need(work, request, "TableName"));
        kv_dynamo_read_settings(work, table, request);
        add_attributes(work, table, kv_dynamo_need(work, request, "AttributeDefinitions"));
        table->schema = read_schema(work, table, request, 1);
        add_indexes(work, table, request, is_stored);
        table->stream = kv_dynamo_specification_read(work, request, is_stored);
        kv_dynamo_add_tags(work, table, kv_dynamo_find(request, "Tags"));
    }
    return table;
}

struct kv_dynamo_table *kv_dynamo_table_new(struct kv_dynamo_work *work,
                                            struct kv_dynamo_list request)
{
    struct kv_dynamo_table *table = read_table(work, request, false);

    if (!table) {
        return NULL;
    }
    for (size_t i = 0; i < table->n_attributes; i++) {
        if (!kv_dynamo_is_any_key(table, table->attributes[i].name)) {
            kv_dynamo_refuse(work,
                             "AttributeDefinitions has %.*s, which is in no KeySchema: define only "
                             "key attributes",
                             KV_DYNAMO_SHOW(table->attributes[i].name));
        }
    }
    kv_dynamo_check_billing(work, table);
    return kv_dynamo_ok(work) ? table : NULL;
}

struct kv_dynamo_table *kv_dynamo_table_read(struct kv_dynamo_work *work, struct kv_slice text)
{
    const struct kv_dynamo_list object = kv_dynamo_json_parse(work, text);
    const bool is_strict = work->is_strict;
    struct kv_dynamo_table *table;

    kv_dynamo_integer(
        work, kv_dynamo_need(work, object, "Format"), KV_DYNAMO_FROM_TO(1, KV_DYNAMO_FORMAT));
    work->is_strict = false; /* a node without the option may have stored it */
    table = read_table(work, object, true);
    work->is_strict = is_strict;
    if (table) {
        table->id = kv_dynamo_string(
            work, kv_dynamo_need(work, object, "TableId"), KV_DYNAMO_FROM_TO(1, ID_BYTES_MAX));
        table->created_ms =
            kv_dynamo_integer(work, kv_dynamo_find(object, "CreatedMs"), KV_DYNAMO_ANY);
        table->on_demand_ms =
            kv_dynamo_integer(work, kv_dynamo_find(object, "OnDemandMs"), KV_DYNAMO_ANY);
        table->ttl_attribute =
            kv_dynamo_string(work, kv_dynamo_find(object, "TimeToLive"), ATTRIBUTE_NAME);
        table->recovery_days = kv_dynamo_read_recovery(
            work, kv_dynamo_find(object, "PointInTimeRecoverySpecification"));
        table->job = kv_dynamo_word(work, kv_dynamo_find(object, "Job"), kv_dynamo_jobs);
        table->job_index =
            (uint8_t)kv_dynamo_integer(work, kv_dynamo_find(object, "JobIndex"), INDEX_NUMBER);
    }
    return kv_dynamo_ok(work) ? table : NULL;
}

bool kv_dynamo_table_update(struct kv_dynamo_work *work,
                            struct kv_dynamo_table *table,
                            struct kv_dynamo_list request)
{
    static const char *const settings[] = {"BillingMode",
                                           "ProvisionedThroughput",
                                           "OnDemandThroughput",
                                           "WarmThroughput",
                                           "TableClass",
                                           "DeletionProtectionEnabled",
                                           "StreamSpecification",
                                           "SSESpecification"};
    const struct kv_dynamo_list actions =
        kv_dynamo_array(work,
                        kv_dynamo_find(request, "GlobalSecondaryIndexUpdates"),
                        KV_DYNAMO_FROM_TO(0, KV_DYNAMO_INDEXES_MAX));
    const struct kv_dynamo_throughput before = table->throughput;
    size_t n_changes = actions.count, n_jobs = 0;

    kv_dynamo_read_settings(work, table, request);
    add_attributes(work, table, kv_dynamo_find(request, "AttributeDefinitions"));
    for (size_t i = 0; i < actions.count; i++) {
        n_jobs += update_index(work, table, request, kv_dynamo_object(work, &actions.at[i]));
    }
    if (kv_dynamo_specification_update(work, &table->stream, table->name, request) &&
        table->ttl_attribute.size > 0) {
        if (n_jobs++ > 0) {
            kv_dynamo_refuse(work,
                             "A table with TimeToLive cannot change its StreamSpecification and "
                             "create or delete an index at once");
        }
        table->job = KV_DYNAMO_SWITCH_STREAM;
    }
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        n_changes += kv_dynamo_find(request, settings[i]) != NULL;
    }
    if (n_changes == 0) {
        kv_dynamo_refuse(work,
                         "UpdateTable needs a change, such as ProvisionedThroughput, BillingMode "
                         "or GlobalSecondaryIndexUpdates");
    } else if (work->is_strict && n_changes == 1 &&
               kv_dynamo_find(request, "ProvisionedThroughput") &&
               memcmp(&before, &table->throughput, sizeof before) == 0) {
        kv_dynamo_refuse(work,
                         "The provisioned throughput for the table will not change: "
                         "ProvisionedThroughput equals the current one");
    } else if (n_jobs > 1) {
        kv_dynamo_fail(work,
                       KV_DYNAMO_LIMIT,
                       "GlobalSecondaryIndexUpdates can create or delete only one index at a time");
    }
    kv_dynamo_check_billing(work, table);
    return n_jobs > 0;
}
