#include "server/ports.h"

#include "common/format.h"
#include "common/log.h"
#include "common/memory/available.h"
#include "server/apis.h"

#include <errno.h>
#include <string.h>
#include <uv.h>

unsigned kv_ports_count_threads(const struct kv_config *config)
{
    const unsigned cores = kv_available_cores("");

    if (config->net_threads != 0) {
        return (unsigned)config->net_threads;
    }
    return cores >= 8 ? 4 : cores >= 4 ? cores / 2 : cores > 2 ? 1 : 0;
}

int kv_ports_open_client(const struct kv_config *config,
                         const struct kv_security *security,
                         unsigned max_over_limit,
                         struct uv_loop_s *loop,
                         struct kv_server **ret_server,
                         struct kv_error *ret_error)
{
    const struct kv_server_options options = {
        .loop = loop,
        .listen = config->listen_client,
        .apis = kv_apis,
        .config = config,
        .node_id = config->node_id,
        .is_sharded = config->sharded,
        .logs_keys = config->log_keys,
        .n_threads = kv_ports_count_threads(config),
        .max_connections = (unsigned)config->max_connections,
        .max_over_limit = max_over_limit,
        .security = security->net,
        .audit = security->audit,
        .version = KVD_VERSION,
        .now_ns = uv_hrtime,
    };

    return kv_server_open(&options, ret_server, ret_error);
}

/* NAME=PORT for each port. Most APIs that can have a port are listed with 0 while they are off. */
static void list_ports(const struct kv_ports *ports, char *line, size_t size)
{
    kv_format(line,
              size,
              "client=%d peer=%d http=%d",
              kv_server_port(ports->server),
              ports->peer,
              ports->http);
    for (const struct kv_api *const *each = kv_apis; *each; each++) {
        const char *name = (*each)->name;
        const size_t at = strlen(line);

        if ((*each)->listen &&
            !((*each)->is_unlisted && kv_server_api_port(ports->server, name) == 0)) {
            kv_format(
                line + at, size - at, " %s=%d", name, kv_server_api_port(ports->server, name));
        }
    }
}

int kv_ports_announce(const struct kv_config *config,
                      const struct kv_ports *ports,
                      struct kv_error *ret_error)
{
    char path[KV_CONFIG_TEXT_BYTES + 8];
    char line[256];
    FILE *file;
    bool failed;

    list_ports(ports, line, sizeof line);
    kv_log_pairs(KV_LOG_INFO, "kvd", "listening", line);
    if (!config->ports_file[0]) {
        return 0;
    }
    kv_format(path, sizeof path, "%s.tmp", config->ports_file);
    file = fopen(path, "we");
    failed = !file || fprintf(file, "%s\n", line) < 0;
    failed = (file && fclose(file) != 0) || failed;
    if (failed || rename(path, config->ports_file) != 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "cannot write ports-file %.300s: %s",
                            config->ports_file,
                            strerror(errno));
    }
    return 0;
}
