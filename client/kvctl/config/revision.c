/* The revision after an import from etcd. Clients of the source remember its revisions. While the
 * cluster is below those, their watches wait and miss all changes. */
#include "client/kvctl/cli/routing.h"
#include "client/kvctl/config/config.h"
#include "common/limits.h"
#include "server/backups/pace.h"

#include <inttypes.h>
#include <time.h>

/* The source is written until the cutover. At 1,000 writes a second this lasts for 11 days. */
enum { MARGIN = 1000 * 1000 * 1000 };

/* The clients of etcd use only the home shard. */
static int ask_home(struct kvctl *kvctl,
                    const Kv__Request *request,
                    Kv__Reply **ret_reply,
                    struct kv_error *ret_error)
{
    struct kv_call_options options = kvctl_call_options(kvctl);

    options.shard = kvctl_is_sharded(kvctl->client) ? KV_HOME_SHARD : 0;
    return kvctl_ask(kvctl->client, request, &options, ret_reply, ret_error);
}

static int
read_state(struct kvctl *kvctl, int64_t *ret_oldest, bool *ret_is_empty, struct kv_error *ret_error)
{
    struct kvctl_source source = kvctl_source_of(kvctl);
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Status command = KV__STATUS__INIT;
    Kv__Reply *reply = NULL;
    int64_t revision;
    int status;

    request.command_case = KV__REQUEST__COMMAND_STATUS;
    request.status = &command;
    /* A node's status is up to date after it has answered a linearizable read. */
    source.options.serializable = false;
    status = kvctl_fetch_home_revision(&source, &revision, ret_error);
    status = status ? status : ask_home(kvctl, &request, &reply, ret_error);
    if (status == 0) {
        *ret_oldest = reply->status->oldest_revision;
        *ret_is_empty = reply->status->keys == 0 && reply->status->revision >= revision;
    }
    kv_reply_free(reply);
    return status;
}

static int send_raise(struct kvctl *kvctl, int64_t source_revision, struct kv_error *ret_error)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Compact command = KV__COMPACT__INIT;
    Kv__Reply *reply = NULL;
    int status;

    command.revision = source_revision + (source_revision <= KV_RAISED_REVISION_MAX ? MARGIN : 0);
    command.raises = true;
    request.command_case = KV__REQUEST__COMMAND_COMPACT;
    request.compact = &command;
    status = ask_home(kvctl, &request, &reply, ret_error);
    kv_reply_free(reply);
    /* Older releases reject the unknown field. */
    return status == KV_INVALID && command.revision <= KV_RAISED_REVISION_MAX
               ? kv_error_set(ret_error, KV_UNSUPPORTED, "a raised revision needs kvd 0.12.0")
               : status;
}

static void warn_of_backups(struct kvctl *kvctl, int64_t revision)
{
    if (revision > kv_pace_revision((int64_t)time(nullptr) * 1'000'000)) {
        fputs("kvctl import: warning: save a new backup. A restore of an earlier one may begin "
              "below the raised revision\n",
              kvctl->err);
    }
}

int kvctl_raise_revision(struct kvctl *kvctl, int64_t source_revision, struct kv_error *ret_error)
{
    const bool is_asked = kvctl->args.set[KVCTL_RAISE_REVISION];
    struct kv_error why = {.message = "the cluster has keys"};
    bool is_empty = false;
    int64_t oldest = 0;
    int status = read_state(kvctl, &oldest, &is_empty, ret_error);

    if (status != 0 || oldest - MARGIN / 2 > source_revision) {
        return status;
    }
    if (is_asked || is_empty) {
        status = send_raise(kvctl, source_revision, &why);
        if (status == 0) {
            warn_of_backups(kvctl, source_revision + MARGIN);
            return 1;
        }
        if (is_asked ||
            (status != KV_PERMISSION && status != KV_UNSUPPORTED && status != KV_INVALID)) {
            return kv_error_set(ret_error, status, "cannot raise the revision: %s", why.message);
        }
    }
    /* A watch resumes at the revision after the last one that it has seen. */
    if (oldest - 1 <= source_revision) {
        kvctl_print_line(kvctl->err,
                         "kvctl import: the revision is not raised above the source's %" PRId64
                         ": %s",
                         source_revision,
                         why.message);
        fputs("kvctl import: clients that remember a revision, such as Kubernetes, will miss "
              "changes. "
              "Restart them, or import as root with --raise-revision, which compacts all history\n",
              kvctl->err);
    }
    return 0;
}
