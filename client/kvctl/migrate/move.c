/* kvctl import --from-redis, --from-rdb and --from-etcd: options, the order of passes, and the
 * summary. */
#include "client/kvctl/migrate/move.h"
#include "client/kvctl/config/config.h"
#include "common/format.h"
#include "common/text/json_write.h"

#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum { REDIS = 1, RDB = 2, ETCD = 4, SERVERS = REDIS | ETCD };
enum { REDIS_PORT = 6379, ETCD_PORT = 2379 };
enum { FIRST_PAGE_KEYS = 16, PAGE_BYTES = 8 * 1024 * 1024, RECONNECT_MS = 1000 };

/* The sources that take an option. */
static const unsigned char sources_of[KVCTL_N_OPTIONS] = {
    [KVCTL_FROM_REDIS] = REDIS,
    [KVCTL_FROM_RDB] = RDB,
    [KVCTL_FROM_ETCD] = ETCD,
    [KVCTL_MATCH] = REDIS | RDB,
    [KVCTL_PREFIX] = ETCD,
    [KVCTL_RAISE_REVISION] = ETCD,
    [KVCTL_KEEP_FOLLOWING] = SERVERS,
    [KVCTL_ENABLE_NOTIFICATIONS] = REDIS,
    [KVCTL_JOURNAL] = SERVERS,
    [KVCTL_SOURCE_USER] = SERVERS,
    [KVCTL_SOURCE_PASSWORD_FILE] = SERVERS,
    [KVCTL_SOURCE_TLS] = SERVERS,
    [KVCTL_SOURCE_CA] = SERVERS,
    [KVCTL_SOURCE_CERT] = SERVERS,
    [KVCTL_SOURCE_KEY] = SERVERS,
    [KVCTL_SOURCE_SERVER_NAME] = SERVERS,
};

/* ---------------------------------------------------------------- options */

static unsigned source_of(const struct kvctl_args *args)
{
    if (args->set[KVCTL_FROM_REDIS]) {
        return REDIS;
    }
    return args->set[KVCTL_FROM_RDB] ? RDB : args->set[KVCTL_FROM_ETCD] ? ETCD : 0;
}

/* Tells whether the import of a FILE lacks the option. */
static bool needs_source(size_t option)
{
    return sources_of[option] != 0 && option != KVCTL_PREFIX && option != KVCTL_RAISE_REVISION;
}

bool kvctl_is_move(const struct kvctl_args *args)
{
    for (size_t i = 0; i < KVCTL_N_OPTIONS; i++) {
        if (args->set[i] && needs_source(i)) {
            return true;
        }
    }
    return false;
}

static int check_options(struct kvctl *kvctl)
{
    const struct kvctl_args *args = &kvctl->args;
    const unsigned source = source_of(args);
    const char *name = source == REDIS ? "redis" : source == RDB ? "rdb" : "etcd";

    for (size_t i = 0; i < KVCTL_N_OPTIONS; i++) {
        const char *option = kvctl_options[i].name;

        if (args->set[i] && source == 0 && needs_source(i)) {
            return kvctl_usage(kvctl, "--%s needs --from-redis, --from-rdb or --from-etcd", option);
        }
        if (args->set[i] && source != 0 && !(sources_of[i] & source) &&
            kvctl_has_option(args->command, i)) {
            return kvctl_usage(kvctl, "import --from-%s does not take --%s", name, option);
        }
    }
    if (args->n_arguments > 0) {
        return kvctl_usage(kvctl, "import --from-%s takes no further FILE", name);
    }
    if (args->set[KVCTL_ENABLE_NOTIFICATIONS] && !args->set[KVCTL_KEEP_FOLLOWING]) {
        return kvctl_usage(kvctl, "--enable-notifications needs --follow");
    }
    if (source == ETCD && args->set[KVCTL_SOURCE_PASSWORD_FILE] && !args->set[KVCTL_SOURCE_USER]) {
        return kvctl_usage(kvctl, "a password of etcd needs --source-user NAME");
    }
    if (source == RDB && kvctl->in_shell && strcmp(args->strings[KVCTL_FROM_RDB], "-") == 0) {
        return kvctl_usage(kvctl, "import needs a FILE in a shell, not standard input");
    }
    return KVCTL_OK;
}

static int read_tls(struct kvctl *kvctl, struct kvctl_origin *origin)
{
    static const char *const http2[] = {"h2", NULL};
    const struct kvctl_args *args = &kvctl->args;
    const struct kv_tls_context_options options = {
        .cert_file = args->strings[KVCTL_SOURCE_CERT],
        .key_file = args->strings[KVCTL_SOURCE_KEY],
        .ca_file = args->strings[KVCTL_SOURCE_CA],
        .protocols = source_of(args) == ETCD ? http2 : NULL,
    };
    struct kv_error error;

    origin->server_name = args->strings[KVCTL_SOURCE_SERVER_NAME];
    return kv_tls_context_open(&options, &origin->tls, &error) == 0
               ? KVCTL_OK
               : kvctl_local_fault(kvctl, &error);
}

static int read_origin(struct kvctl *kvctl, struct kvctl_origin *origin)
{
    const struct kvctl_args *args = &kvctl->args;
    const bool is_redis = source_of(args) == REDIS;
    const char *text = args->strings[is_redis ? KVCTL_FROM_REDIS : KVCTL_FROM_ETCD];
    const char *path = args->strings[KVCTL_SOURCE_PASSWORD_FILE];
    const char *after_scheme = strstr(text, "://");
    bool has_tls = strncmp(text, "rediss://", 9) == 0 || strncmp(text, "https://", 8) == 0;
    int code = KVCTL_OK;

    if (strchr(text, '@')) {
        return kvctl_usage(kvctl,
                           "other users can see an address, so it takes no login: use "
                           "--source-user NAME and --source-password-file FILE");
    }
    if (kv_parse_address(kv_slice_str(after_scheme ? after_scheme + 3 : text),
                         is_redis ? REDIS_PORT : ETCD_PORT,
                         origin->address) != 0 ||
        origin->address[0] == ':') {
        return kvctl_usage(kvctl, "the source must be one HOST:PORT, not \"%.100s\"", text);
    }
    origin->user = args->strings[KVCTL_SOURCE_USER];
    if (origin->user || path) {
        code = kvctl_password_read_source(
            kvctl, origin->user ? origin->user : origin->address, path, &origin->password);
    }
    for (int i = KVCTL_SOURCE_TLS; i <= KVCTL_SOURCE_SERVER_NAME; i++) {
        has_tls |= args->set[i];
    }
    return code == KVCTL_OK && has_tls ? read_tls(kvctl, origin) : code;
}

/* ---------------------------------------------------------------- the journal */

/* An import is its cluster, its source and its selection of keys. */
static uint64_t identity_of(const struct kvctl_move *move)
{
    const char *const *strings = move->kvctl->args.strings;
    const char *selection = strings[KVCTL_MATCH] ? strings[KVCTL_MATCH] : strings[KVCTL_PREFIX];
    const uint64_t identity =
        XXH3_64bits_withSeed(move->origin.address, strlen(move->origin.address), move->cluster_id);

    return selection ? XXH3_64bits_withSeed(selection, strlen(selection), identity) : identity;
}

static void open_journal(struct kvctl_move *move)
{
    const char *path = move->kvctl->args.strings[KVCTL_JOURNAL];
    const char *state = getenv("XDG_STATE_HOME");
    const bool has_state = state && state[0] == '/';
    const char *folder = has_state ? state : getenv("HOME");
    const uint64_t identity = identity_of(move);
    char usual[PATH_MAX];

    if (!path && (!folder || folder[0] != '/')) {
        kv_error_set(&move->error, KV_IO, "HOME is not set: name the journal with --journal FILE");
        return;
    }
    if (!path) {
        kv_format(usual,
                  sizeof usual,
                  "%s%s/kvd/import-%016" PRIx64,
                  folder,
                  has_state ? "" : "/.local/state",
                  identity);
    }
    move->error.status =
        kvctl_journal_open(path ? path : usual, identity, &move->journal, &move->error);
}

/* ---------------------------------------------------------------- passes */

static void print_counts(struct kvctl_move *move)
{
    const struct kvctl_move_counts *counts = &move->counts;
    const struct {
        const char *name;
        uint64_t n;
    } rows[] = {{"created", counts->created},
                {"changed", counts->changed},
                {"deleted", counts->deleted},
                {"expired", counts->expired},
                {"refused", counts->refused},
                {"kept", counts->kept},
                {"libraries", counts->libraries}};
    const size_t n_rows = sizeof rows / sizeof rows[0];
    FILE *out = move->kvctl->out;
    struct kv_json_writer json = {.file = out};

    kvctl_progress_end(&move->progress);
    if (move->kvctl->args.format == KVCTL_JSON) {
        kv_json_begin_object(&json, NULL);
        kv_json_put_uint(&json, "keys", counts->keys);
        for (size_t i = 0; i < n_rows; i++) {
            kv_json_put_uint(&json, rows[i].name, rows[i].n);
        }
        kv_json_end_object(&json);
    } else {
        fprintf(out, "%" PRIu64 " keys", counts->keys);
        for (size_t i = 0; i < n_rows; i++) {
            if (i < 3 || rows[i].n > 0) {
                fprintf(out, "%s %" PRIu64 " %s", i == 0 ? ":" : ",", rows[i].n, rows[i].name);
            }
        }
    }
    fputc('\n', out);
    (void)fflush(out);
}

bool kvctl_move_check(struct kvctl_move *move, int status, const struct kv_error *error)
{
    if (status != 0 && move->error.status == 0) {
        move->error = *error;
        move->is_source_lost = status == KV_CLOSED;
    }
    return status == 0;
}

void kvctl_move_warn(struct kvctl_move *move, const char *format, ...)
{
    char text[2 * KV_ERROR_MESSAGE_SIZE];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    kvctl_progress_end(&move->progress);
    kvctl_print_line(move->kvctl->err, "kvctl import: %s", text);
    (void)fflush(move->kvctl->err);
}

void kvctl_move_warn_of_writers(struct kvctl_move *move)
{
    if (kvctl_move_goes_on(move) && !move->needs_pass &&
        !move->kvctl->args.set[KVCTL_KEEP_FOLLOWING]) {
        kvctl_move_warn(move,
                        "%s was written during this pass. Before the change-over, stop its writers "
                        "and run this command again",
                        move->origin.address);
    }
}

void kvctl_move_warn_of_version(struct kvctl_move *move, unsigned version)
{
    if (!kv_rdb_is_known_version(version) && !move->has_warned_of_version) {
        move->has_warned_of_version = true;
        kvctl_move_warn(move,
                        "the source has RDB version %u, which is newer than those of Redis 8.8 and "
                        "Valkey 9.1: keys of new types cannot be imported",
                        version);
    }
}

void kvctl_move_adapt_page(struct kvctl_move *move, size_t n_keys, uint64_t size_bytes)
{
    const uint64_t fitting = n_keys > 0 ? PAGE_BYTES / (size_bytes / n_keys + 1) + 1 : UINT64_MAX;
    const size_t most =
        2 * move->page_keys < move->page_keys_max ? 2 * move->page_keys : move->page_keys_max;

    move->page_keys = fitting < most ? (size_t)fitting : most;
}

/* False: the pass is not complete. */
static bool make_pass(struct kvctl_move *move, const struct kvctl_move_source *source)
{
    move->counts = (struct kvctl_move_counts){0};
    move->needs_pass = false;
    source->connect(source->arg);
    kvctl_progress_begin(&move->progress, move->kvctl, "keys imported");
    kvctl_move_begin_pass(move);
    if (kvctl_move_goes_on(move)) {
        source->copy(source->arg);
    }
    kvctl_move_end_pass(move);
    return kvctl_move_goes_on(move) && !move->needs_pass;
}

static void follow(struct kvctl_move *move, const struct kvctl_move_source *source)
{
    print_counts(move);
    kvctl_move_warn(move,
                    "following %s. To change over, stop its writers and this command, then "
                    "run it without --follow",
                    move->origin.address);
    move->counts = (struct kvctl_move_counts){0};
    move->n_to_name = 0;
    kvctl_progress_begin(&move->progress, move->kvctl, "changes followed");
    while (kvctl_move_goes_on(move) && !move->needs_pass) {
        source->follow(source->arg);
        kvctl_move_flush(move);
    }
}

void kvctl_move_mirror(struct kvctl_move *move, const struct kvctl_move_source *source)
{
    const bool follows = move->kvctl->args.set[KVCTL_KEEP_FOLLOWING];
    bool was_complete = false;

    move->source = source;
    for (unsigned n_failures = 0; kvctl_move_goes_on(move); n_failures++) {
        const bool is_complete = make_pass(move, source);

        if (is_complete && follows) {
            follow(move, source);
            was_complete = true;
            n_failures = 0;
        }
        source->disconnect(source->arg);
        kvctl_progress_end(&move->progress);
        if ((is_complete && !follows) || kvctl_interrupted() ||
            (move->error.status != 0 && !(move->is_source_lost && was_complete))) {
            break;
        }
        if (n_failures == KV_MOVE_RECONNECTS_MAX) {
            if (move->error.status == 0) {
                kv_error_set(&move->error, KV_BUSY, "the source changes too fast for a whole pass");
            }
            break;
        }
        kvctl_move_warn(move,
                        "%s; another pass follows",
                        move->error.status ? move->error.message : "changes may have been missed");
        (void)poll(NULL, 0, move->error.status ? RECONNECT_MS : 0);
        move->error.status = 0;
        move->is_source_lost = false;
    }
    move->source = NULL;
}

/* ---------------------------------------------------------------- the command */

static int conclude(struct kvctl_move *move)
{
    struct kvctl *kvctl = move->kvctl;
    const int status = move->error.status;

    kvctl_progress_end(&move->progress);
    if (kvctl_move_goes_on(move) || move->counts.keys > 0) {
        print_counts(move);
    }
    if (kvctl_interrupted()) {
        fputs("kvctl import: stopped; the same command imports the rest\n", kvctl->err);
        return kvctl_interrupt_code();
    }
    if (status == KV_IO || status == KV_IN_USE) {
        return kvctl_local_fault(kvctl, &move->error);
    }
    if (status != 0) {
        return kvctl_fail(kvctl, &move->error);
    }
    return move->counts.refused > 0 ? KVCTL_REFUSED
           : move->counts.kept > 0  ? KVCTL_NOT_MET
                                    : KVCTL_OK;
}

static int run(struct kvctl_move *move, unsigned source)
{
    const char *prefix = move->kvctl->args.strings[KVCTL_PREFIX];
    int code;

    move->range = kvctl_prefix_spec(prefix ? prefix : "");
    kvctl_interrupts_begin();
    kvctl_move_open_target(move);
    if (kvctl_move_goes_on(move) && source != RDB) {
        open_journal(move);
    }
    if (kvctl_move_goes_on(move) && source == RDB) {
        kvctl_move_from_rdb(move, move->kvctl->args.strings[KVCTL_FROM_RDB]);
    } else if (kvctl_move_goes_on(move)) {
        (source == REDIS ? kvctl_move_from_redis : kvctl_move_from_etcd)(move);
    }
    code = conclude(move);
    kvctl_move_close_target(move);
    kvctl_interrupts_end();
    return code;
}

int kvctl_run_move(struct kvctl *kvctl)
{
    struct kvctl_move move = {
        .kvctl = kvctl, .page_keys = FIRST_PAGE_KEYS, .page_keys_max = KV_MOVE_PAGE_KEYS};
    const unsigned source = source_of(&kvctl->args);
    int code = check_options(kvctl);

    if (code == KVCTL_OK && source != RDB) {
        code = read_origin(kvctl, &move.origin);
    }
    if (code == KVCTL_OK) {
        code = run(&move, source);
    }
    kvctl_password_forget(&move.origin.password);
    kv_tls_context_release(move.origin.tls);
    return code;
}
