/* Stagings as items of a snapshot, and back. Nothing that is read is trusted. */
#include "common/math/min_max.h"
#include "server/machine/snapshot/load_internal.h"
#include "server/machine/snapshot/write_internal.h"

enum { PIECE_BYTES = KV_MIB };

bool kv_view_staging_item(const struct kv_machine_view *view, struct item *item)
{
    const struct kv_staging *staging;

    if (view->at == view->stagings.n) {
        return false;
    }
    staging = &view->stagings.all[view->at];
    item->kind = KV_ITEM_STAGING;
    if (view->staged_offset == 0) {
        item->key = staging->bytes->prefix;
    }
    item->value =
        kv_slice_of(staging->bytes->request + view->staged_offset,
                    kv_min_u64(staging->received_bytes - view->staged_offset, PIECE_BYTES));
    put_fixed(item, staging->id);
    put_fixed(item, staging->bytes->size);
    put_fixed(item, (uint64_t)staging->deadline_ms);
    return true;
}

void kv_view_advance_staging(struct kv_machine_view *view, const struct item *item)
{
    view->staged_offset += item->value.size;
    if (view->staged_offset == view->stagings.all[view->at].received_bytes) {
        view->staged_offset = 0;
        view->at++;
    }
}

int kv_loader_staging(struct kv_machine_loader *loader,
                      const struct kv_item *item,
                      struct kv_error *ret_error)
{
    struct kv_stagings *stagings = &loader->machine->stagings;
    struct kv_staging *last = stagings->n > 0 ? &stagings->all[stagings->n - 1] : NULL;
    const uint64_t id = kv_item_number(item, 0), size = kv_item_number(item, 1);

    if ((!last || id > last->id) && stagings->n < KV_STAGINGS_MAX && size > 0 &&
        size <= KV_STAGED_BYTES_MAX && kv_machine_has(loader->machine, KV_SINCE_STAGED_WRITES)) {
        last = kv_stagings_add(stagings, id, size, item->key);
    }
    if (!last || last->id != id || last->bytes->size != size ||
        item->value.size > size - last->received_bytes) {
        return kv_loader_refuse(loader, KV_CORRUPT, ret_error, "a staged write is malformed");
    }
    kv_stagings_append(stagings, last, item->value, (int64_t)kv_item_number(item, 2));
    return 0;
}
