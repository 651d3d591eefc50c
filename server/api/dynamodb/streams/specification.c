#include "server/api/dynamodb/streams/specification.h"

enum { ARN_BYTES = 1024 };

const char *const kv_dynamo_views[] = {
    "KEYS_ONLY", "NEW_IMAGE", "OLD_IMAGE", "NEW_AND_OLD_IMAGES", NULL};

struct kv_dynamo_specification kv_dynamo_specification_read(struct kv_dynamo_work *work,
                                                            struct kv_dynamo_list object,
                                                            bool is_stored)
{
    const struct kv_dynamo_list wish =
        kv_dynamo_object(work, kv_dynamo_find(object, "StreamSpecification"));
    struct kv_dynamo_specification stream = {
        .is_open = kv_dynamo_flag(work, kv_dynamo_find(wish, "StreamEnabled"))};

    if (stream.is_open) {
        stream.view =
            kv_dynamo_word(work, kv_dynamo_need(work, wish, "StreamViewType"), kv_dynamo_views);
    } else if (work->is_strict && wish.is_present && kv_dynamo_need(work, wish, "StreamEnabled") &&
               kv_dynamo_find(wish, "StreamViewType")) {
        kv_dynamo_refuse(
            work, "StreamSpecification cannot have a StreamViewType when StreamEnabled is false");
    }
    if (is_stored) {
        stream.label =
            kv_dynamo_string(work, kv_dynamo_find(object, "LatestStreamLabel"), KV_DYNAMO_ANY);
        if ((stream.is_open || stream.label.size > 0) && !kv_dynamo_is_label(stream.label)) {
            kv_dynamo_refuse(
                work, "Invalid LatestStreamLabel '%.*s'", KV_DYNAMO_SHOW(stream.label));
        }
    }
    return stream;
}

bool kv_dynamo_specification_update(struct kv_dynamo_work *work,
                                    struct kv_dynamo_specification *stream,
                                    struct kv_slice table_name,
                                    struct kv_dynamo_list request)
{
    const struct kv_dynamo_list object =
        kv_dynamo_object(work, kv_dynamo_find(request, "StreamSpecification"));
    const struct kv_dynamo_specification wish = kv_dynamo_specification_read(work, request, false);

    if (!object.is_present) {
        return false;
    }
    if (wish.is_open && stream->is_open) {
        return kv_dynamo_refuse(
            work,
            "Table already has an enabled stream: disable the stream of %.*s first",
            KV_DYNAMO_SHOW(table_name));
    }
    if (!wish.is_open && !stream->is_open) {
        return work->is_strict && kv_dynamo_refuse(work,
                                                   "Table has no stream to disable: %.*s",
                                                   KV_DYNAMO_SHOW(table_name));
    }
    kv_dynamo_need(work, object, "StreamEnabled");
    stream->is_open = wish.is_open;
    stream->view = wish.view;
    return kv_dynamo_ok(work);
}

void kv_dynamo_stream_arn_write(struct kv_json_writer *out,
                                const char *name,
                                const char *region,
                                struct kv_slice table_name,
                                struct kv_slice label)
{
    char arn[ARN_BYTES];

    (void)snprintf(arn,
                   sizeof arn,
                   "arn:aws:dynamodb:%s:000000000000:table/%.*s/stream/%.*s",
                   region,
                   KV_DYNAMO_SHOW(table_name),
                   KV_DYNAMO_SHOW(label));
    kv_json_put_string(out, name, arn);
}

void kv_dynamo_specification_write(struct kv_json_writer *out,
                                   const struct kv_dynamo_specification *stream,
                                   struct kv_slice table_name,
                                   const char *region)
{
    if (stream->is_open) {
        kv_json_begin_object(out, "StreamSpecification");
        kv_json_put_bool(out, "StreamEnabled", true);
        kv_json_put_string(out, "StreamViewType", kv_dynamo_views[stream->view]);
        kv_json_end_object(out);
    }
    if (stream->label.size > 0) {
        kv_json_put_text(out, "LatestStreamLabel", stream->label);
    }
    if (stream->label.size > 0 && region) {
        kv_dynamo_stream_arn_write(out, "LatestStreamArn", region, table_name, stream->label);
    }
}
