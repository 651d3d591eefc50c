#include "client/kvbench/options.h"
#include "client/kvbench/load.h"
#include "client/kvbench/support.h"
#include "common/limits.h"
#include "common/text/spelling.h"
#include "common/text/text.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const char usage[] =
    "Usage: kvbench [OPTION]...\n"
    "Loads a server and prints rate and latency.\n\n"
    "  --target NAME            kvd, etcd, redis, memcached or http: what speaks there (kvd)\n"
    "                           redis-waitaof: a write counts once it is synced, also by a "
    "replica\n"
    "  --endpoints LIST         host:port,... (127.0.0.1:4700)\n"
    "  --op NAME                operation, see below (put)\n"
    "  --request FILE           for http: a whole request; each run of four or more @ becomes\n"
    "                           the end of the key, and each such run of ~ random letters\n"
    "  --connections N          connections (64)\n"
    "  --pipeline N             operations under way on each (1)\n"
    "  --keys N                 different keys, or leases (100000)\n"
    "  --value-size BYTES       size of values (256)\n"
    "  --seconds S              how long to measure (5)\n"
    "  --warmup S               load before measuring (1)\n"
    "  --count N                a number of operations instead of a time\n"
    "  --sequential             keys in order, each once: to fill\n"
    "  --rate N                 open loop: N operations a second\n"
    "  --serializable           reads from one node's state\n"
    "  --spread                 use all endpoints, not only the leader\n"
    "  --prefix TEXT            of the keys (k)\n"
    "  --session                each connection has a session: writes are done exactly once\n"
    "  --ttl-ms N               life of a put's key or of a lease\n"
    "  --expire-in S            puts: all keys end within the same second, S seconds after the "
    "start\n"
    "  --batch N                leases renewed by one operation (1)\n"
    "  --watchers N             of the streams, over all connections (1000)\n"
    "  --from REVISION          where watch-catch-up begins (1)\n"
    "  --tls                    speak TLS; the next three imply it\n"
    "  --ca FILE                CAs of the servers' certificates (those of the system)\n"
    "  --cert FILE              the client's certificate\n"
    "  --key FILE               its private key (in the file of --cert)\n"
    "  --user NAME              log in as this user\n"
    "  --password-file FILE     its password: the first line\n"
    "  --json                   print JSON\n"
    "S, BYTES and --ttl-ms also take a unit: 2m, 4KiB, 5s.\n"
    "Example: kvbench --op get --connections 64 --seconds 10\n"
    "Example: kvbench --op watch --watchers 1000 --rate 100 --value-size 32\n";

static const struct option long_options[] = {
    {"target", required_argument, NULL, 't'},
    {"endpoints", required_argument, NULL, 'e'},
    {"op", required_argument, NULL, 'o'},
    {"request", required_argument, NULL, 'R'},
    {"connections", required_argument, NULL, 'c'},
    {"pipeline", required_argument, NULL, 'p'},
    {"keys", required_argument, NULL, 'k'},
    {"value-size", required_argument, NULL, 'v'},
    {"seconds", required_argument, NULL, 's'},
    {"warmup", required_argument, NULL, 'w'},
    {"count", required_argument, NULL, 'n'},
    {"sequential", no_argument, NULL, 'q'},
    {"rate", required_argument, NULL, 'r'},
    {"serializable", no_argument, NULL, 'z'},
    {"spread", no_argument, NULL, 'S'},
    {"prefix", required_argument, NULL, 'P'},
    {"session", no_argument, NULL, 'O'},
    {"ttl-ms", required_argument, NULL, 'T'},
    {"expire-in", required_argument, NULL, 'E'},
    {"batch", required_argument, NULL, 'b'},
    {"watchers", required_argument, NULL, 'W'},
    {"from", required_argument, NULL, 'f'},
    {"tls", no_argument, NULL, 'L'},
    {"ca", required_argument, NULL, 'A'},
    {"cert", required_argument, NULL, 'C'},
    {"key", required_argument, NULL, 'K'},
    {"user", required_argument, NULL, 'u'},
    {"password-file", required_argument, NULL, 'F'},
    {"json", no_argument, NULL, 'j'},
    {"help", no_argument, NULL, 'h'},
    {NULL, 0, NULL, 0},
};

/* That is read now: for messages. */
static const char *reading = "";

static uint64_t number(const char *text, uint64_t min, uint64_t max)
{
    char *end;
    uint64_t value = strtoull(text, &end, 10);

    if (end == text || *end || value < min || value > max) {
        bench_fail(
            "--%s: \"%s\" is no number from %" PRIu64 " to %" PRIu64, reading, text, min, max);
    }
    return value;
}

/* In ms: a time, or a bare number of `unit_ms`. */
static uint64_t duration(const char *text, uint64_t unit_ms, uint64_t min_ms, uint64_t max_ms)
{
    const char *unit = unit_ms == 1 ? "milliseconds" : "seconds";
    uint64_t ms;

    if (text[0] != '\0' && text[strspn(text, "0123456789")] == '\0') {
        return number(text, min_ms / unit_ms, max_ms / unit_ms) * unit_ms;
    }
    if (kv_parse_time(text, &ms) != 0 || ms < min_ms || ms > max_ms) {
        bench_fail("--%s: \"%s\" is no time from %" PRIu64 " to %" PRIu64
                   " %s: write " KV_TIME_FORMS ", or a number of %s",
                   reading,
                   text,
                   min_ms / unit_ms,
                   max_ms / unit_ms,
                   unit,
                   unit);
    }
    return ms;
}

/* A size, or a bare number of bytes. */
static size_t size_of(const char *text, uint64_t max)
{
    uint64_t bytes;

    if (text[0] != '\0' && text[strspn(text, "0123456789")] == '\0') {
        return (size_t)number(text, 0, max);
    }
    if (kv_parse_size(text, &bytes) != 0 || bytes > max) {
        bench_fail("--%s: \"%s\" is no size up to %" PRIu64 " bytes: write " KV_SIZE_FORMS
                   ", or a number of bytes",
                   reading,
                   text,
                   max);
    }
    return (size_t)bytes;
}

static void set_target(struct options *options, const char *name)
{
    const struct target *targets[] = {
        &target_kvd,
        &target_redis,
        &target_redis_waitaof,
        &target_etcd,
        &target_memcached,
        &target_http,
    };

    for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++) {
        if (strcasecmp(name, targets[i]->name) == 0) {
            options->target = targets[i];
            return;
        }
    }
    bench_fail("unknown target \"%s\" (kvd, etcd, redis, redis-waitaof, memcached, http)", name);
}

static void set_endpoints(struct options *options, const char *list)
{
    static char addresses[ENDPOINTS_MAX][KV_ADDRESS_BYTES];
    struct kv_slice item;

    options->n_endpoints = 0;
    while (kv_next_item(&list, &item)) {
        if (options->n_endpoints == ENDPOINTS_MAX) {
            bench_fail("more than %d endpoints", ENDPOINTS_MAX);
        }
        if (kv_parse_address(item, 0, addresses[options->n_endpoints]) != 0) {
            bench_fail("\"%.*s\" is no endpoint: want host:port, and commas between endpoints",
                       (int)item.size,
                       (const char *)item.data);
        }
        options->endpoints[options->n_endpoints] = addresses[options->n_endpoints];
        options->n_endpoints++;
    }
    if (options->n_endpoints == 0) {
        bench_fail("no endpoints given, want host:port,...");
    }
}

static void set_load(struct options *options, const char *name)
{
    options->load = load_find(name);
    if (!options->load) {
        bench_fail("unknown operation \"%s\": kvbench --help lists them", name);
    }
}

static void check_load(const struct options *o)
{
    for (size_t i = 0; i < 2; i++) {
        if (!(o->target->operations & 1u << o->load->operations[i])) {
            bench_fail("%s cannot be loaded with \"%s\"", o->target->name, o->load->name);
        }
    }
    if (o->load->run && !o->target->watch) {
        bench_fail("%s has no streams for \"%s\"", o->target->name, o->load->name);
    }
    if (o->session && !o->target->has_sessions) {
        bench_fail("%s has no sessions", o->target->name);
    }
    if ((o->target == &target_http) != (o->http_request.size > 0)) {
        bench_fail("--target http and --request go together");
    }
    if (o->target == &target_http && o->user) {
        bench_fail("http has no --user: put the login into the file of --request");
    }
}

static bool set_amount(struct options *o, int option, const char *text)
{
    switch (option) {
    case 'c':
        o->connections = (unsigned)number(text, 1, 100000);
        return true;
    case 'p':
        o->depth = (unsigned)number(text, 1, BENCH_DEPTH_MAX);
        return true;
    case 'k':
        o->keys = number(text, 1, INT64_MAX);
        return true;
    case 'v':
        o->value_size = size_of(text, 8 << 20);
        return true;
    case 's':
        o->seconds = (double)duration(text, 1000, 1000, 86400000) / 1000;
        return true;
    case 'w':
        o->warmup = (double)duration(text, 1000, 0, 3600000) / 1000;
        return true;
    case 'n':
        o->count = number(text, 1, UINT64_MAX);
        return true;
    case 'r':
        o->rate = (double)number(text, 1, 100000000);
        return true;
    case 'T':
        o->ttl_ms = duration(text, 1, 1, UINT32_MAX);
        return true;
    case 'E':
        o->expire_in_ms = duration(text, 1000, 1000, 86400000);
        return true;
    case 'b':
        o->batch = (unsigned)number(text, 1, 4096);
        return true;
    case 'W':
        o->watchers = (unsigned)number(text, 1, 10000000);
        return true;
    case 'f':
        o->from_revision = (int64_t)number(text, 1, INT64_MAX);
        return true;
    default:
        return false;
    }
}

static const char *read_password(const char *path)
{
    static char line[KV_PASSWORD_BYTES_MAX + sizeof "\r\n"];
    uint8_t raw[KV_PASSWORD_FILE_BYTES_MAX];
    FILE *file = fopen(path, "r");
    struct kv_error error;
    struct kv_buf scratch;
    struct kv_slice text;

    if (!file) {
        bench_fail("cannot read %s: %s", path, strerror(errno));
    }
    text = kv_slice_of(raw, fread(raw, 1, sizeof raw, file));
    (void)fclose(file);
    kv_buf_init(&scratch, 2 * sizeof raw);
    if (kv_text_password(text, path, &scratch, &text, &error) < 0) {
        bench_fail("%s", error.message);
    }
    snprintf(line, sizeof line, "%.*s", (int)text.size, (const char *)text.data);
    kv_buf_deinit(&scratch);
    line[strcspn(line, "\r\n")] = '\0';
    if (line[0] == '\0' || strlen(line) > KV_PASSWORD_BYTES_MAX) {
        bench_fail(
            "%s: its first line must be a password of 1 to %u bytes", path, KV_PASSWORD_BYTES_MAX);
    }
    return line;
}

static struct kv_slice read_request(const char *path)
{
    enum { BYTES_MAX = 32 << 20 }; /* twice what kvd takes */
    static uint8_t bytes[BYTES_MAX + 1];
    FILE *file = fopen(path, "r");
    size_t size;

    if (!file) {
        bench_fail("cannot read %s: %s", path, strerror(errno));
    }
    size = fread(bytes, 1, sizeof bytes, file);
    (void)fclose(file);
    if (size == 0 || size > BYTES_MAX) {
        bench_fail("%s must be a file of 1 to %d bytes", path, BYTES_MAX);
    }
    return kv_slice_of(bytes, size);
}

static bool set_security(struct options *o, int option, const char *text)
{
    switch (option) {
    case 'u':
        o->user = text;
        return true;
    case 'F':
        o->password = read_password(text);
        return true;
    case 'A':
        o->tls_files.ca_file = text;
        break;
    case 'C':
        o->tls_files.cert_file = text;
        break;
    case 'K':
        o->tls_files.key_file = text;
        break;
    case 'L':
        break;
    default:
        return false;
    }
    o->wants_tls = true;
    return true;
}

static void open_security(struct options *o)
{
    const char *const protocols[] = {o->target->alpn, NULL};
    struct kv_tls_context_options files = o->tls_files;
    struct kv_error error;

    if (!o->user != !o->password) {
        bench_fail("--user and --password-file go together");
    }
    files.protocols = o->target->alpn ? protocols : NULL;
    if (o->wants_tls && kv_tls_context_open(&files, &o->tls, &error) != 0) {
        bench_fail("%s", error.message);
    }
}

static void set_option(struct options *o, int option, char *text)
{
    switch (option) {
    case 't':
        set_target(o, text);
        break;
    case 'e':
        set_endpoints(o, text);
        break;
    case 'o':
        set_load(o, text);
        break;
    case 'R':
        o->http_request = read_request(text);
        break;
    case 'q':
        o->sequential = true;
        break;
    case 'z':
        o->serializable = true;
        break;
    case 'S':
        o->spread = true;
        break;
    case 'P':
        o->prefix = text;
        break;
    case 'O':
        o->session = true;
        break;
    case 'j':
        o->json = true;
        break;
    case 'h':
        fputs(usage, stdout);
        load_print_help();
        exit(0);
    default:
        fputs(usage, stderr);
        exit(1);
    }
}

void options_parse(struct options *options, int argc, char **argv)
{
    static char default_endpoint[] = "127.0.0.1:4700";
    int option;
    int i = 0;

    *options = (struct options){.target = &target_kvd,
                                .endpoints = {default_endpoint},
                                .n_endpoints = 1,
                                .connections = 64,
                                .depth = 1,
                                .load = load_find("put"),
                                .keys = 100000,
                                .value_size = 256,
                                .seconds = 5,
                                .warmup = 1,
                                .watchers = 1000,
                                .batch = 1,
                                .from_revision = 1,
                                .prefix = "k"};
    while ((option = getopt_long(argc, argv, "", long_options, &i)) != -1) {
        reading = long_options[i].name;
        if (!set_amount(options, option, optarg) && !set_security(options, option, optarg)) {
            set_option(options, option, optarg);
        }
    }
    if (optind < argc) {
        bench_fail("unexpected argument \"%s\"", argv[optind]);
    }
    check_load(options);
    open_security(options);
}
