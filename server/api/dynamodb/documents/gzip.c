/* The first pass checks the body and measures its content. The second one copies the content. So
 * a body that is refused takes no memory, and the others take what a plain body takes. */
#include "server/api/dynamodb/documents/gzip.h"

#include "common/fiber.h"
#include "common/math/min_max.h"

#include <isa-l/igzip_lib.h>
#include <string.h>

/* Of one step. The input has its own limit, since an empty block takes time and gives no output. */
enum { INPUT_BYTES = 1024, OUTPUT_BYTES = 32 * 1024 };

struct inflater {
    struct inflate_state state;
    uint8_t piece[OUTPUT_BYTES];
};

struct pass {
    struct kv_dynamo_work *work;
    struct inflater *inflater;
    struct kv_slice rest; /* of the body */
    uint8_t *content;     /* NULL: it is only measured */
    size_t size, size_max;
};

static void fail(struct pass *pass, const char *problem)
{
    kv_dynamo_fail(pass->work,
                   KV_DYNAMO_SERIALIZATION,
                   "The request has Content-Encoding gzip, but its body %s",
                   problem);
}

static void offer_input(struct pass *pass, size_t size)
{
    pass->inflater->state.next_in = (uint8_t *)(uintptr_t)pass->rest.data;
    pass->inflater->state.avail_in = (uint32_t)size;
}

/* ISA-L 2.30 loses the flags of a header that isal_inflate() gets in parts. */
static void begin_member(struct pass *pass)
{
    struct inflate_state *state = &pass->inflater->state;
    struct isal_gzip_header header;

    isal_inflate_init(state);
    isal_gzip_header_init(&header);
    offer_input(pass, pass->rest.size);
    if (pass->rest.size == 0 || isal_read_gzip_header(state, &header) != ISAL_DECOMP_OK) {
        fail(pass, "has a part without a valid gzip header");
        return;
    }
    pass->rest = kv_slice_after(pass->rest, pass->rest.size - state->avail_in);
    state->crc_flag = ISAL_GZIP_NO_HDR_VER;
}

static void inflate_piece(struct pass *pass)
{
    struct inflate_state *state = &pass->inflater->state;
    const size_t offered = kv_min_size(pass->rest.size, INPUT_BYTES);
    size_t taken, made;

    offer_input(pass, offered);
    state->next_out = pass->inflater->piece;
    state->avail_out = OUTPUT_BYTES;
    if (isal_inflate(state) != ISAL_DECOMP_OK) {
        fail(pass, "is corrupt");
        return;
    }
    taken = offered - state->avail_in;
    made = OUTPUT_BYTES - state->avail_out;
    if (taken + made == 0 && state->block_state != ISAL_BLOCK_FINISH) {
        fail(pass, "is truncated");
    } else if (pass->size + made > pass->size_max) {
        kv_dynamo_refuse(pass->work,
                         "The decompressed request exceeds the limit of %d bytes",
                         KV_DYNAMO_REQUEST_BYTES_MAX);
    } else if (pass->content) {
        memcpy(pass->content + pass->size, pass->inflater->piece, made);
    }
    pass->rest = kv_slice_after(pass->rest, taken);
    pass->size += kv_dynamo_ok(pass->work) ? made : 0;
    kv_fiber_step_by(taken + made / KV_FIBER_STEP_BYTES);
}

/* Returns the size of the content. */
static size_t run_pass(struct pass pass)
{
    do {
        begin_member(&pass);
        while (kv_dynamo_ok(pass.work) && pass.inflater->state.block_state != ISAL_BLOCK_FINISH) {
            inflate_piece(&pass);
        }
    } while (kv_dynamo_ok(pass.work) && pass.rest.size > 0);
    return pass.size;
}

struct kv_slice kv_dynamo_gunzip(struct kv_dynamo_work *work, struct kv_slice body)
{
    struct pass pass = {.work = work, .rest = body, .size_max = KV_DYNAMO_REQUEST_BYTES_MAX};

    if (!work->is_strict && !kv_slice_has_prefix(body, kv_slice_str("\x1f\x8b"))) {
        return body;
    }
    pass.inflater = kv_dynamo_alloc(work, 1, sizeof *pass.inflater);
    pass.size_max = pass.inflater ? run_pass(pass) : 0;
    pass.content = pass.size_max > 0 ? kv_dynamo_alloc(work, pass.size_max, 1) : NULL;
    return kv_slice_of(pass.content, pass.content ? run_pass(pass) : 0);
}
