#include "server/loading.h"

#include "common/assert.h"
#include "common/log.h"
#include "server/exit_code.h"
#include "server/shard_file.h"
#include "server/users.h"

#include <errno.h>
#include <poll.h>

/* As long as a command waits for a node that has not read its users. */
enum { SHORT_START_MS = 3000 };

static bool ends_soon(const struct kv_loading *loading)
{
    struct pollfd end = {.fd = loading->end.fd, .events = POLLIN};
    int n;

    do {
        n = poll(&end, 1, SHORT_START_MS);
    } while (n < 0 && errno == EINTR);
    return n != 0;
}

static void run(void *arg)
{
    struct kv_loading *loading = arg;
    const struct kv_config *config = loading->config;
    struct kv_error error;

    if (ends_soon(loading)) {
        return;
    }
    KV_LOG(INFO, "kvd", "loading", "effect=\"clients of Redis get LOADING, others wait\"");
    uv_update_time(loading->loop);
    if (kv_server_start_loading(loading->server,
                                kv_users_may_be_on(config) || kv_shards_may_be_on(config),
                                &error) != 0) {
        kv_log_say("kvd: %s", error.message);
        kv_log_exit(EXIT_CANNOT_START);
    }
    uv_run(loading->loop, UV_RUN_DEFAULT);
}

static void on_end(void *arg)
{
    uv_stop(((struct kv_loading *)arg)->loop);
}

/* Without a descriptor or a thread, all clients wait. */
void kv_loading_follow(void *arg, bool is_loading)
{
    struct kv_loading *loading = arg;

    if (is_loading) {
        loading->has_thread = kv_wakeup_init(&loading->end, loading->loop, on_end, loading) == 0 &&
                              uv_thread_create(&loading->thread, run, loading) == 0;
        return;
    }
    if (loading->has_thread) {
        kv_wakeup_send(&loading->end);
        KV_ASSERT(uv_thread_join(&loading->thread) == 0);
    }
    if (loading->end.fd >= 0) {
        kv_wakeup_close(&loading->end, NULL);
    }
}
