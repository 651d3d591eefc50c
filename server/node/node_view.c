/* The readers that views keep between two long reads. Each still counts in node->n_views. */
#include "server/machine/reader.h"
#include "server/node/node_internal.h"
#include "server/node/view.h"

/* Each turn looks at all of them. Further views rely on the history. */
enum { KEPT_VIEWS_MAX = 256 };

static struct kv_machine_reader *take_reader(struct kv_node *node, struct kv_view *view)
{
    struct kv_machine_reader *reader = view->reader;

    view->reader = NULL;
    kv_dlist_remove(&node->kept_views, &view->link);
    node->n_kept_views--;
    kv_view_release(view);
    return reader;
}

bool kv_node_may_scan(struct kv_node *node, struct kv_op *op)
{
    if (op->view->machine && !op->view->reader) {
        kv_node_fail(node,
                     op,
                     KV_BUSY,
                     "the node has dropped the view, since too much has changed meanwhile: read "
                     "faster, or export a backup");
        return false;
    }
    return kv_node_permits(node, op);
}

int kv_node_reader_open(struct kv_node *node,
                        const struct kv_op *op,
                        struct kv_machine_reader **ret_reader)
{
    int status;

    if (op->view && op->view->reader) {
        *ret_reader = take_reader(node, op->view);
        return 0;
    }
    status = kv_machine_reader_open(node->machine, op->request->identity, ret_reader);
    if (status == 0 && op->request->command_case == KV__REQUEST__COMMAND_KEY_HISTORY) {
        kv_machine_reader_add_dates(node->machine, *ret_reader);
    }
    node->n_views += status == 0;
    return status;
}

void kv_node_reader_close(struct kv_node *node,
                          struct kv_view *view,
                          struct kv_machine *machine,
                          struct kv_machine_reader *reader)
{
    if (view) {
        view->machine = machine;
    }
    if (!view || node->n_kept_views == KEPT_VIEWS_MAX) {
        kv_machine_reader_close(machine, reader);
        kv_node_view_closed(node, machine);
        return;
    }
    atomic_fetch_add(&view->n_holders, 1);
    view->reader = reader;
    kv_dlist_append(&node->kept_views, &view->link);
    node->n_kept_views++;
}

void kv_node_views_turn(struct kv_node *node)
{
    const bool drops_all = node->n_kept_views > 0 && kv_flow_views(node).exceed_limit;

    KV_DLIST_FOR_EACH_SAFE (view, &node->kept_views, struct kv_view, link) {
        struct kv_machine *machine = view->machine;

        if (drops_all || machine != node->machine || atomic_load(&view->n_holders) == 1) {
            kv_node_reader_close(node, NULL, machine, take_reader(node, view));
            node->again = true;
        }
    }
}

void kv_node_views_close(struct kv_node *node)
{
    KV_DLIST_FOR_EACH_SAFE (view, &node->kept_views, struct kv_view, link) {
        struct kv_machine *machine = view->machine;

        kv_machine_reader_close(machine, take_reader(node, view));
    }
}
