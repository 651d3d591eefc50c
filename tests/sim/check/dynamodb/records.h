/* Judges the streams of one table of tables.h. Their records have both images. */
#ifndef KV_TESTS_SIM_RECORDS_H
#define KV_TESTS_SIM_RECORDS_H

#include "server/api/dynamodb/operations/table.h"
#include "tests/sim/check/dynamodb/tables.h"

/* Zero-initialise. */
struct table_records {
    struct table_item items[TABLE_ITEMS_MAX]; /* as a consumer of the open stream has them */
    struct recorded_stream *streams;
    size_t n_streams, streams_capacity;
};

/* Both return what is wrong, or NULL. */
/* Takes the change of a head or of a stream key. definition: NULL if the table is deleted. */
const char *table_records_change(struct table_records *records,
                                 struct kv_dynamo_work *work,
                                 const struct kv_dynamo_table *definition,
                                 const struct true_event *event);
/* Checks the heads after all changes of a revision. */
const char *table_records_check(const struct table_records *records,
                                const struct kv_dynamo_table *definition);
void table_records_deinit(struct table_records *records);

#endif
