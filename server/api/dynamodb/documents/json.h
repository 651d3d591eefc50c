/* The parameters of a request. JSON is opened one level at a time, so an item stays text until
 * item.h reads it. Pure; errors as in work.h. Broken JSON and a wrong kind are a
 * SerializationException. A wrong value is a ValidationException. Each names its parameter. */
#ifndef KV_DYNAMO_JSON_H
#define KV_DYNAMO_JSON_H

#include "common/text/json_read.h"
#include "server/api/dynamodb/documents/work.h"

struct kv_dynamo_json {
    enum kv_json_kind kind;
    struct kv_slice name; /* of the member, or of the array that has the element */
    struct kv_slice text; /* of a string, its content; otherwise the whole JSON */
};

/* An open object or array. All zeros: it is absent, or there was an error. */
struct kv_dynamo_list {
    const struct kv_dynamo_json *at;
    uint32_t count;
    bool is_present;
};

/* The bounds of a number, of a string's bytes, or of a list's count. */
struct kv_dynamo_bounds {
    int64_t min, max;
};
#define KV_DYNAMO_FROM_TO(min, max) ((struct kv_dynamo_bounds){(min), (max)})
#define KV_DYNAMO_ANY KV_DYNAMO_FROM_TO(0, INT64_MAX)

/* Checks the whole text, which is one object, and opens it. */
struct kv_dynamo_list kv_dynamo_json_parse(struct kv_dynamo_work *work, struct kv_slice text);
/* Returns the last member of this name. NULL: there is none, or it is null. */
const struct kv_dynamo_json *kv_dynamo_find(struct kv_dynamo_list object, const char *name);
/* The same for a member that is required. */
const struct kv_dynamo_json *
kv_dynamo_need(struct kv_dynamo_work *work, struct kv_dynamo_list object, const char *name);

/* Each of these returns zeros for NULL, and after an error. */
struct kv_dynamo_list kv_dynamo_object(struct kv_dynamo_work *work,
                                       const struct kv_dynamo_json *json);
struct kv_dynamo_list kv_dynamo_array(struct kv_dynamo_work *work,
                                      const struct kv_dynamo_json *json,
                                      struct kv_dynamo_bounds bounds);
struct kv_slice kv_dynamo_string(struct kv_dynamo_work *work,
                                 const struct kv_dynamo_json *json,
                                 struct kv_dynamo_bounds bounds);
/* The same with bounds in characters. */
struct kv_slice kv_dynamo_characters(struct kv_dynamo_work *work,
                                     const struct kv_dynamo_json *json,
                                     struct kv_dynamo_bounds bounds);
int64_t kv_dynamo_integer(struct kv_dynamo_work *work,
                          const struct kv_dynamo_json *json,
                          struct kv_dynamo_bounds bounds);
bool kv_dynamo_flag(struct kv_dynamo_work *work, const struct kv_dynamo_json *json);
/* Returns the position of a string among the words, which end with NULL. */
unsigned kv_dynamo_word(struct kv_dynamo_work *work,
                        const struct kv_dynamo_json *json,
                        const char *const *words);

/* For item.c, which reads token by token. */
struct kv_json_reader kv_dynamo_json_reader(struct kv_slice text);
/* Returns KV_JSON_FAULT after any error. */
struct kv_json_token kv_dynamo_json_next(struct kv_dynamo_work *work,
                                         struct kv_json_reader *reader);
/* Reads the rest of the value whose first token had this kind. */
void kv_dynamo_json_skip(struct kv_dynamo_work *work,
                         struct kv_json_reader *reader,
                         enum kv_json_kind kind);
/* Checks that only white space follows. */
bool kv_dynamo_json_end(struct kv_dynamo_work *work, struct kv_json_reader *reader);
/* Returns the content of a string or name. */
struct kv_slice kv_dynamo_json_content(struct kv_dynamo_work *work,
                                       const struct kv_json_token *token);
/* Checks the kind of the value that has this name. KV_JSON_TRUE stands for both booleans. */
bool kv_dynamo_json_expect(struct kv_dynamo_work *work,
                           struct kv_slice name,
                           enum kv_json_kind kind,
                           enum kv_json_kind expected);

#endif
