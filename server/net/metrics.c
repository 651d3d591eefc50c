#include "server/net/metrics.h"

#include "common/format.h"
#include "server/net/net_internal.h"
#include "server/net/pages.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void kv_metrics_add(struct kv_metrics *page, const char *format, ...)
{
    char line[512];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(line, sizeof line, format, arguments);
    va_end(arguments);
    if (page->status == 0) {
        page->status = kv_buf_append(page->text, line, strlen(line));
    }
}

void kv_metrics_begin(struct kv_metrics *page, const char *name, const char *type, const char *help)
{
    page->name = name;
    kv_metrics_add(page, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

/* The kernel's count costs nothing; asking the allocator walks all that it holds. */
uint64_t kv_metrics_resident_bytes(void)
{
    FILE *file = fopen("/proc/self/statm", "re");
    char line[128];
    const char *second = file && fgets(line, sizeof line, file) ? strchr(line, ' ') : NULL;

    if (file) {
        (void)fclose(file);
    }
    return second ? strtoull(second, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE) : 0;
}

int kv_metrics_write(struct kv_buf *page,
                     const struct kv_net_thread *thread,
                     const struct kv_node_status *status,
                     const struct kv_quota_rows *quotas)
{
    const struct kv_server_options *options = &thread->server->options;
    const struct kv_server *clients = options->logins_of ? options->logins_of : thread->server;
    struct kv_stats_total stats;
    int rv;

    kv_server_stats(clients, &stats);
    stats.resident_bytes = kv_metrics_resident_bytes();
    rv = kv_page_metrics(page, status, &stats, options->version);
    rv = rv == 0 ? kv_net_tls_metrics(page, clients) : rv;
    return rv == 0 ? kv_usage_metrics(page, clients, thread->login.directory, quotas) : rv;
}
