/* The definition of a table. It is stored as the JSON of a CreateTable request with a few more
 * members, so one reader checks both. Pure; errors as in work.h. */
#ifndef KV_DYNAMO_TABLE_H
#define KV_DYNAMO_TABLE_H

#include "server/api/dynamodb/documents/item.h"
#include "server/api/dynamodb/streams/specification.h"

enum {
    KV_DYNAMO_FORMAT = 2, /* the newest of the definition, and of all keys of its table */
    KV_DYNAMO_INDEXES_MAX = KV_DYNAMO_GLOBAL_INDEXES_MAX + KV_DYNAMO_LOCAL_INDEXES_MAX,
    KV_DYNAMO_ATTRIBUTES_MAX = 2 + KV_DYNAMO_LOCAL_INDEXES_MAX +
                               KV_DYNAMO_GLOBAL_INDEXES_MAX * KV_DYNAMO_KEY_ATTRIBUTES_MAX,
};

struct kv_dynamo_key_attribute {
    struct kv_slice name;
    enum kv_dynamo_type type;
};

/* The attributes of the partition key, then those of the sort key, if there is one. */
struct kv_dynamo_schema {
    const struct kv_dynamo_key_attribute *at;
    uint32_t count, n_partition;
};

enum kv_dynamo_role { KV_DYNAMO_HASH, KV_DYNAMO_RANGE };

static inline enum kv_dynamo_role kv_dynamo_role_at(const struct kv_dynamo_schema *schema,
                                                    size_t position)
{
    return position < schema->n_partition ? KV_DYNAMO_HASH : KV_DYNAMO_RANGE;
}

/* Tells whether either key has several attributes. Only a global index can have such a key. */
static inline bool kv_dynamo_is_composite(const struct kv_dynamo_schema *schema)
{
    return schema->n_partition > 1 || schema->count > 2;
}

/* Is shown, and never enforced. */
enum { KV_DYNAMO_PROVISIONED, KV_DYNAMO_ON_DEMAND, KV_DYNAMO_WARM, KV_DYNAMO_THROUGHPUT_KINDS };
struct kv_dynamo_throughput {
    int64_t units[KV_DYNAMO_THROUGHPUT_KINDS][2]; /* of reads and writes; 0: not set; -1: removed */
};

enum kv_dynamo_projection { KV_DYNAMO_ALL, KV_DYNAMO_KEYS_ONLY, KV_DYNAMO_INCLUDE };

struct kv_dynamo_index {
    struct kv_slice name;
    uint8_t number; /* in the keys of its entries; below KV_DYNAMO_INDEXES_MAX */
    bool is_local;
    struct kv_dynamo_schema schema;
    enum kv_dynamo_projection projection;
    struct kv_dynamo_list included; /* strings */
    struct kv_dynamo_throughput throughput;
};

enum kv_dynamo_job {
    KV_DYNAMO_NO_JOB,
    KV_DYNAMO_FILL_INDEX,
    KV_DYNAMO_DROP_INDEX,
    KV_DYNAMO_START_TTL,
    KV_DYNAMO_STOP_TTL,
    KV_DYNAMO_DROP_TABLE,
    KV_DYNAMO_SWITCH_STREAM /* a stream has opened or closed, so items expire in the other way */
};

struct kv_dynamo_tag {
    struct kv_slice key, value;
};

struct kv_dynamo_table {
    struct kv_slice key; /* of the definition; without its last byte, the prefix of all keys */
    int64_t revision;
    struct kv_slice name, id;
    int64_t created_ms;
    int64_t on_demand_ms; /* of the last update to PAY_PER_REQUEST; 0: none */
    struct kv_dynamo_schema schema;
    struct kv_slice ttl_attribute; /* empty: none */
    struct kv_dynamo_specification stream;
    enum kv_dynamo_job job;
    uint8_t job_index; /* a number */
    bool is_protected, is_on_demand, is_infrequent;
    /* These three are only kept and shown. */
    uint8_t recovery_days; /* 0: the table does not ask for point-in-time recovery */
    bool asks_encryption;
    struct kv_slice kms_key; /* an id, an alias or an ARN; empty: the default key */
    struct kv_dynamo_throughput throughput;
    size_t n_indexes, n_attributes, n_tags;
    struct kv_dynamo_index indexes[KV_DYNAMO_INDEXES_MAX];
    const struct kv_dynamo_key_attribute *attributes; /* after a change, also some of no key */
    struct kv_dynamo_tag tags[KV_DYNAMO_TAGS_MAX];
};

/* --- table.c --- */
bool kv_dynamo_is_name(struct kv_slice name);
/* Reads the name of a table or an index. */
struct kv_slice kv_dynamo_name(struct kv_dynamo_work *work, const struct kv_dynamo_json *json);
/* The same for a table, which may be given as an ARN. */
struct kv_slice kv_dynamo_table_name(struct kv_dynamo_work *work,
                                     const struct kv_dynamo_json *json);
/* NULL: there is none. */
const struct kv_dynamo_index *kv_dynamo_find_index(const struct kv_dynamo_table *table,
                                                   struct kv_slice name);
bool kv_dynamo_is_key(const struct kv_dynamo_schema *schema, struct kv_slice name);
/* The same for the table and all its indexes. */
bool kv_dynamo_is_any_key(const struct kv_dynamo_table *table, struct kv_slice name);
/* Returns the job of the table if it is about this index. */
enum kv_dynamo_job kv_dynamo_job_of(const struct kv_dynamo_table *table,
                                    const struct kv_dynamo_index *index);
/* Makes the definition what it is after its job. */
void kv_dynamo_end_job(struct kv_dynamo_table *table);

/* Read a CreateTable request, or a stored definition. Neither sets key and revision. */
struct kv_dynamo_table *kv_dynamo_table_new(struct kv_dynamo_work *work,
                                            struct kv_dynamo_list request);
struct kv_dynamo_table *kv_dynamo_table_read(struct kv_dynamo_work *work, struct kv_slice text);
/* Applies an UpdateTable request. Returns whether that has set a job. */
bool kv_dynamo_table_update(struct kv_dynamo_work *work,
                            struct kv_dynamo_table *table,
                            struct kv_dynamo_list request);

/* --- settings.c --- */
/* Applies the settings of a CreateTable or UpdateTable request. */
void kv_dynamo_read_settings(struct kv_dynamo_work *work,
                             struct kv_dynamo_table *table,
                             struct kv_dynamo_list request);
/* Applies the kinds of throughput that the object of a table or an index names. */
void kv_dynamo_read_throughput(struct kv_dynamo_work *work,
                               struct kv_dynamo_list owner,
                               struct kv_dynamo_throughput *throughput);
/* Checks the throughput of the table and its indexes against the billing mode. */
void kv_dynamo_check_billing(struct kv_dynamo_work *work, const struct kv_dynamo_table *table);
/* Returns the recovery_days of a PointInTimeRecoverySpecification. Takes NULL. */
uint8_t kv_dynamo_read_recovery(struct kv_dynamo_work *work, const struct kv_dynamo_json *json);
void kv_dynamo_add_tags(struct kv_dynamo_work *work,
                        struct kv_dynamo_table *table,
                        const struct kv_dynamo_json *tags);
void kv_dynamo_remove_tags(struct kv_dynamo_work *work,
                           struct kv_dynamo_table *table,
                           const struct kv_dynamo_json *keys);

/* --- table_write.c --- */
/* The words of JSON, by value; then NULL. */
extern const char *const kv_dynamo_roles[], *const kv_dynamo_projections[], *const kv_dynamo_jobs[];
extern const char *const kv_dynamo_billing_modes[], *const kv_dynamo_classes[];
extern const char *const kv_dynamo_index_lists[]; /* by is_local */
/* The name of the object, and of its two members. */
extern const char *const kv_dynamo_throughput_names[KV_DYNAMO_THROUGHPUT_KINDS][3];

struct kv_dynamo_size {
    uint64_t count, bytes;
};

/* What a description has beyond the definition. */
struct kv_dynamo_facts {
    const char *region;
    struct kv_dynamo_size table, indexes[KV_DYNAMO_INDEXES_MAX]; /* by number */
};

/* Returns the oldest format that can hold the table. */
int kv_dynamo_table_format(const struct kv_dynamo_table *table);
void kv_dynamo_table_write(struct kv_json_writer *out, const struct kv_dynamo_table *table);
void kv_dynamo_table_describe(struct kv_json_writer *out,
                              const char *name,
                              const struct kv_dynamo_table *table,
                              const struct kv_dynamo_facts *facts);
void kv_dynamo_recovery_describe(struct kv_json_writer *out, const struct kv_dynamo_table *table);
void kv_dynamo_tags_write(struct kv_json_writer *out, const struct kv_dynamo_table *table);

#endif
