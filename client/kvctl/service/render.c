/* kvctl render: keys of one revision through a template into a file, which is replaced as a whole.
 */
#include "client/kvctl/cli/file.h"
#include "client/kvctl/cli/login.h"
#include "client/kvctl/cli/routing.h"
#include "client/kvctl/config/config.h"
#include "client/kvctl/data/follow.h"
#include "client/kvctl/process/process.h"
#include "client/kvctl/service/service.h"
#include "client/kvctl/service/template.h"
#include "common/text/text.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <xxhash.h>

enum {
    LOOK_UPS_MAX = 10000, /* of one rendering, a round trip each: some seconds */
    NEW_FILE_MODE = 0644,
    DEBOUNCE_DEFAULT_MS = 500,
    RETRY_MS = 1000, /* while the cluster is away */
};
#define ARENA_BYTES_MAX KVCTL_DOCUMENT_BYTES_MAX

/* ---------------------------------------------------------------- templates from files */

struct files {
    struct kvctl_template_loader loader; /* first: it gets it */
    struct kvctl *kvctl;
};

/* Bytes of another encoding are copied beside values in UTF-8: right for a file that has no other
 * letters, and a surprise for others. */
static void
note_encoding(struct kvctl_template_loader *loader, const char *path, struct kv_slice text)
{
    const struct files *files = (const struct files *)loader;
    struct kv_error error;
    struct kv_slice decoded;
    struct kv_buf scratch;

    kv_buf_init(&scratch, 2 * KVCTL_TEMPLATE_BYTES_MAX);
    if (kv_text_decode(text, path, KV_TEXT_SETTINGS, &scratch, &decoded, &error) == KV_INVALID) {
        fprintf(
            files->kvctl->err, "kvctl render: %s; the text is copied as it is\n", error.message);
    }
    kv_buf_deinit(&scratch);
}

static int read_source(struct kvctl_template_loader *loader,
                       const char *path,
                       struct kvctl_template_source *ret_source,
                       struct kv_error *ret_error)
{
    struct kv_buf buf;
    struct kv_buf scratch;
    struct kv_slice decoded = {0};
    struct stat info;
    void *text = NULL;
    char *name;
    int status;

    kv_buf_init(&buf, KVCTL_TEMPLATE_BYTES_MAX);
    kv_buf_init(&scratch, 2 * KVCTL_TEMPLATE_BYTES_MAX);
    status = kvctl_file_read(path, &buf, ret_error);
    if (status == 0) {
        status = kv_text_decode(
            kv_slice_of(buf.data, buf.size), path, KV_TEXT_COPIED, &scratch, &decoded, ret_error);
    }
    if (status == 0 && decoded.size > 0) {
        note_encoding(loader, path, decoded);
    }
    if (status == 0 &&
        (strcmp(path, "-") == 0 ? fstat(STDIN_FILENO, &info) : stat(path, &info)) != 0) {
        status = kv_error_set(ret_error, KV_IO, "cannot read %.300s: %s", path, strerror(errno));
    }
    if (status == 0) {
        text = kv_arena_copy(loader->arena, decoded.data, decoded.size);
        name = kv_arena_copy(loader->arena, path, strlen(path) + 1);
        if (!text || !name) {
            status = kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
        } else {
            *ret_source = (struct kvctl_template_source){
                name, kv_bytes_of(text, decoded.size), {info.st_dev, info.st_ino}};
        }
    }
    kv_buf_deinit(&scratch);
    kv_buf_deinit(&buf);
    return status;
}

/* A relative name is beside the template that includes it. */
static int load(struct kvctl_template_loader *loader,
                const struct kvctl_template_source *from,
                const char *name,
                struct kvctl_template_source *ret_source,
                struct kv_error *ret_error)
{
    const char *slash = from && name[0] != '/' ? strrchr(from->name, '/') : NULL;
    char path[4096];

    if (snprintf(path,
                 sizeof path,
                 "%.*s%s",
                 slash ? (int)(slash - from->name) + 1 : 0,
                 slash ? from->name : "",
                 name) >= (int)sizeof path) {
        return kv_error_set(ret_error, KV_INVALID, "the name %.100s... is too long", name);
    }
    return read_source(loader, path, ret_source, ret_error);
}

/* ---------------------------------------------------------------- keys of one revision */

struct keys {
    struct kvctl_template_keys functions; /* first: they get it */
    struct kvctl_source source;
    struct kv_arena *arena; /* of this rendering */
    int64_t revision;
    bool is_sharded;             /* then the revision is that of the home slot */
    struct kvctl_document asked; /* what was asked for: key, type none; or prefix, type string */
};

static int ask(struct keys *keys,
               const struct kv_range_spec *range,
               struct kvctl_document *document,
               struct kv_error *ret_error)
{
    const bool is_home = !keys->is_sharded || kvctl_is_home(keys->source.client, range);
    struct kvctl_entry *asked;
    int status;

    if (keys->asked.n_entries == LOOK_UPS_MAX) {
        return kv_error_set(
            ret_error, KV_TOO_LARGE, "more than %d keys and ranges", (int)LOOK_UPS_MAX);
    }
    asked = kvctl_document_add(&keys->asked);
    if (!asked) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
    }
    asked->key = range->start;
    asked->type = range->kind == KV_RANGE_KEY ? KV_TYPE_NONE : KV_TYPE_STRING;
    /* A field may be asked for of a key, but not of those of a range. */
    keys->source.no_content = range->kind != KV_RANGE_KEY;
    status = kvctl_fetch_range(
        &keys->source, range, is_home ? keys->revision : 0, document, NULL, ret_error);
    return status < 0 ? status : kvctl_document_sort(document, ret_error);
}

static int get(struct kvctl_template_keys *functions,
               struct kv_bytes key,
               const struct kvctl_entry **ret_entry,
               struct kv_error *ret_error)
{
    struct keys *keys = (struct keys *)functions;
    struct kv_range_spec range = {.kind = KV_RANGE_KEY, .start = key};
    struct kvctl_document document = {.arena = keys->arena};
    int status = ask(keys, &range, &document, ret_error);

    if (status == 0) {
        *ret_entry = document.n_entries ? &document.entries[0] : NULL;
    }
    return status;
}

static int list(struct kvctl_template_keys *functions,
                struct kv_bytes prefix,
                const struct kvctl_document **ret_document,
                struct kv_error *ret_error)
{
    struct keys *keys = (struct keys *)functions;
    struct kv_range_spec range = {.kind = prefix.size ? KV_RANGE_PREFIX : KV_RANGE_ALL,
                                  .start = prefix};
    struct kvctl_document *document = kv_arena_alloc(keys->arena, sizeof *document);
    int status;

    if (!document) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
    }
    *document = (struct kvctl_document){.arena = keys->arena};
    status = ask(keys, &range, document, ret_error);
    if (status == 0) {
        *ret_document = document;
    }
    return status;
}

/* ---------------------------------------------------------------- ranges to follow */

static int compare_asked(const void *a, const void *b)
{
    const struct kvctl_entry *x = a;
    const struct kvctl_entry *y = b;
    int order = kvctl_bytes_compare(x->key, y->key);

    /* A prefix comes before the key that is called the same. */
    return order != 0 ? order : (x->type == KV_TYPE_NONE) - (y->type == KV_TYPE_NONE);
}

/* Leaves out what a prefix before it has already. */
static size_t reduce(struct kvctl_entry *asked, size_t n)
{
    size_t kept = 0;

    qsort(asked, n, sizeof *asked, compare_asked);
    for (size_t i = 0; i < n; i++) {
        const struct kvctl_entry *last = kept > 0 ? &asked[kept - 1] : NULL;
        bool covered =
            last && (last->type == KV_TYPE_STRING ? kvctl_has_prefix(asked[i].key, last->key)
                                                  : asked[i].type == KV_TYPE_NONE &&
                                                        kvctl_bytes_equal(asked[i].key, last->key));

        if (!covered) {
            asked[kept++] = asked[i];
        }
    }
    return kept;
}

static size_t common_size(struct kv_bytes a, struct kv_bytes b)
{
    size_t size = 0;

    while (size < a.size && size < b.size &&
           ((const char *)a.data)[size] == ((const char *)b.data)[size]) {
        size++;
    }
    return size;
}

/* Divides the entries into at most KVCTL_FOLLOW_RANGES_MAX groups, between the neighbours that have
 * the least in common. So a group stays within one prefix that the user may read, where that is
 * possible. ret_starts gets the first entry of each group, and then n. */
static size_t divide(const struct kvctl_entry *asked, size_t n, size_t *ret_starts)
{
    size_t n_groups = n > 0;

    ret_starts[0] = 0;
    ret_starts[n_groups] = n;
    for (; n_groups < n && n_groups < KVCTL_FOLLOW_RANGES_MAX; n_groups++) {
        size_t least = SIZE_MAX;
        size_t group = 0;
        size_t cut = 0;

        for (size_t g = 0; g < n_groups; g++) {
            for (size_t i = ret_starts[g] + 1; i < ret_starts[g + 1]; i++) {
                const size_t size = common_size(asked[i - 1].key, asked[i].key);

                if (size < least) {
                    least = size;
                    group = g;
                    cut = i;
                }
            }
        }
        memmove(&ret_starts[group + 2],
                &ret_starts[group + 1],
                (n_groups - group) * sizeof *ret_starts);
        ret_starts[group + 1] = cut;
    }
    return n_groups;
}

/* What was asked for as few ranges: neighbours that are too many share the prefix that they have in
 * common. */
static size_t make_ranges(struct kvctl_document *asked, struct kv_range_spec *ret_ranges)
{
    size_t starts[KVCTL_FOLLOW_RANGES_MAX + 1];
    const size_t n_ranges =
        divide(asked->entries, reduce(asked->entries, asked->n_entries), starts);

    for (size_t i = 0; i < n_ranges; i++) {
        const struct kvctl_entry *first = &asked->entries[starts[i]];
        const struct kvctl_entry *last = &asked->entries[starts[i + 1] - 1];

        ret_ranges[i] = (struct kv_range_spec){
            .kind = first->type == KV_TYPE_NONE ? KV_RANGE_KEY : KV_RANGE_PREFIX,
            .start = first->key,
        };
        if (first != last) {
            ret_ranges[i].kind = KV_RANGE_PREFIX;
            ret_ranges[i].start.size = common_size(first->key, last->key);
        }
        if (ret_ranges[i].start.size == 0) {
            ret_ranges[i].kind = KV_RANGE_ALL;
        }
    }
    return n_ranges;
}

/* ---------------------------------------------------------------- the file */

struct render {
    struct kvctl *kvctl;
    const char *target;
    const struct kvctl_template *template;
    struct kv_arena arena; /* of the last rendering */
    struct keys keys;
    struct kvctl_follow *follow; /* on shards it outlasts a rendering, for want of a revision */
    uint64_t printed_hash;
    bool read;       /* the keys are known, at keys.revision */
    bool away;       /* the cluster, which was said */
    bool is_denied;  /* the cluster refuses the login */
    int signal_code; /* a signal came while the file was made or a command ran; 0: none */
};

static bool is_same(const char *path, const struct kv_buf *content)
{
    struct kv_error error;
    struct kv_buf old;
    struct stat info;
    bool same;

    /* Reading a pipe may take for ever. */
    if (stat(path, &info) != 0 || !S_ISREG(info.st_mode)) {
        return false;
    }
    kv_buf_init(&old, KVCTL_RENDERED_BYTES_MAX + 1024 * 1024);
    same = kvctl_file_read(path, &old, &error) == 0 && old.size == content->size &&
           (old.size == 0 || memcmp(old.data, content->data, old.size) == 0);
    kv_buf_deinit(&old);
    return same;
}

/* Writes, checks, puts in place, tells. */
static int replace(struct render *render, const struct kv_buf *content, struct kv_error *ret_error)
{
    const char *const *strings = (const char *const *)render->kvctl->args.strings;
    struct kvctl_new_file file;
    struct kv_error error;
    int status = kvctl_new_file_write(&file,
                                      render->target,
                                      kv_bytes_of(content->data, content->size),
                                      NEW_FILE_MODE,
                                      false,
                                      ret_error);

    if (status == 0 && strings[KVCTL_CHECK] &&
        kvctl_exec_for_file(render->kvctl, NULL, strings[KVCTL_CHECK], file.path, &error) < 0) {
        kvctl_new_file_drop(&file);
        return kv_error_set(ret_error,
                            KV_IO,
                            "the check failed, %.100s is not changed: %.300s",
                            render->target,
                            error.message);
    }
    if (status == 0) {
        status = kvctl_new_file_commit(&file, ret_error);
    }
    if (status == 0 && strings[KVCTL_EXEC] &&
        kvctl_exec_for_file(render->kvctl, NULL, strings[KVCTL_EXEC], render->target, &error) < 0) {
        return kv_error_set(ret_error,
                            KV_IO,
                            "%.100s is written, the command after it failed: %.300s",
                            render->target,
                            error.message);
    }
    return status;
}

static int
put_in_place(struct render *render, const struct kv_buf *content, struct kv_error *ret_error)
{
    int status;

    if (strcmp(render->target, "-") == 0) {
        const uint64_t hash = XXH3_64bits(content->data, content->size);

        if (!render->follow || hash != render->printed_hash) {
            kvctl_print_raw(render->kvctl->out, kv_bytes_of(content->data, content->size));
        }
        render->printed_hash = hash;
        return 0;
    }
    if (is_same(render->target, content)) {
        return 0;
    }
    /* No signal leaves a part of it behind. */
    kvctl_interrupts_begin();
    status = replace(render, content, ret_error);
    render->signal_code = kvctl_interrupted() ? kvctl_interrupt_code() : 0;
    kvctl_interrupts_end();
    return status;
}

/* An enum kvctl_exit, said. */
static int render_once(struct render *render)
{
    struct kvctl *kvctl = render->kvctl;
    struct keys *keys = &render->keys;
    struct kv_error error;
    struct kv_buf content;
    int status;
    int code = KVCTL_OK;

    kv_arena_deinit(&render->arena);
    kv_arena_init(&render->arena, ARENA_BYTES_MAX);
    *keys = (struct keys){
        .functions = {get, list},
        .source = kvctl_source_of(kvctl),
        .arena = &render->arena,
        .asked = {.arena = &render->arena},
    };
    status = kvctl_fetch_home_revision(&keys->source, &keys->revision, &error);
    render->read = status == 0;
    if (status < 0) {
        /* With --watch it is tried again and again, and said once. */
        bool known = render->away && !kvctl_is_denied(status);

        render->is_denied = kvctl_is_denied(status);
        render->away = true;
        return known ? (int)kvctl_exit_of(status, false) : kvctl_fail(kvctl, &error);
    }
    if (render->away) {
        fputs("kvctl render: the cluster is available again\n", kvctl->err);
    }
    render->away = false;
    keys->is_sharded = kvctl_is_sharded(kvctl->client);
    kv_buf_init(&content, KVCTL_RENDERED_BYTES_MAX);
    status =
        kvctl_template_render(render->template, &keys->functions, &render->arena, &content, &error);
    if (status < 0) {
        render->read = kv_status_retry(status) == KV_RETRY_NEVER && status != KV_COMPACTED;
        code = kvctl_fail(kvctl, &error);
    } else if (put_in_place(render, &content, &error) < 0) {
        code = kvctl_local_fault(kvctl, &error);
    }
    kv_buf_deinit(&content);
    return render->signal_code != 0 ? render->signal_code : code;
}

/* ---------------------------------------------------------------- going on */

static void pause_ms(int64_t ms)
{
    struct timespec time = {ms / 1000, ms % 1000 * 1000000};

    while (nanosleep(&time, &time) != 0) {
        /* the rest */
    }
}

/* Until something that was asked for changes. */
static int wait_for_change(struct render *render)
{
    struct kv_range_spec ranges[KVCTL_FOLLOW_RANGES_MAX];
    size_t n = make_ranges(&render->keys.asked, ranges);
    int64_t debounce_ms = render->kvctl->args.numbers[KVCTL_DEBOUNCE];
    struct kv_error error;
    struct pollfd fd = {.events = POLLIN};
    int status = 0;

    if (!render->follow || !kvctl_follow_has(render->follow, ranges, n)) {
        kvctl_follow_close(render->follow);
        render->follow = NULL;
        status = kvctl_follow_open(render->kvctl->client,
                                   ranges,
                                   n,
                                   render->keys.revision,
                                   "render",
                                   render->kvctl->err,
                                   &render->follow,
                                   &error);
    }
    if (status < 0) {
        return kvctl_fail(render->kvctl, &error);
    }
    fd.fd = kvctl_follow_fd(render->follow);
    while (poll(&fd, 1, -1) < 0) {
        /* a signal came */
    }
    status = kvctl_follow_take(render->follow, &error);
    if (!render->keys.is_sharded || status < 0) {
        kvctl_follow_close(render->follow);
        render->follow = NULL;
    }
    /* The cluster is away, or another one answers. The next read reports that, and waits. */
    if (status < 0 && status != KV_COMPACTED && status != KV_CLOSED) {
        return kvctl_fail(render->kvctl, &error);
    }
    pause_ms(debounce_ms ? debounce_ms : DEBOUNCE_DEFAULT_MS);
    return KVCTL_OK;
}

static int render_and_watch(struct render *render)
{
    int code = KVCTL_OK;

    while (code == KVCTL_OK) {
        /* What goes wrong is said; the next change may mend it. */
        int result = render_once(render);

        fflush(render->kvctl->out);
        if (render->signal_code != 0) {
            code = render->signal_code;
        } else if (render->is_denied) {
            code = result;
        } else if (result != KVCTL_OK && !render->read) {
            pause_ms(RETRY_MS);
        } else {
            code = wait_for_change(render);
        }
    }
    return code;
}

int kvctl_run_render(struct kvctl *kvctl)
{
    struct render render = {.kvctl = kvctl, .target = kvctl->args.arguments[1]};
    struct files files = {.loader = {load, NULL}, .kvctl = kvctl};
    struct kvctl_template *template;
    struct kv_error error;
    struct kv_arena arena;
    int code;

    if (kvctl->args.set[KVCTL_WATCH] && kvctl->args.set[KVCTL_ONCE]) {
        return kvctl_usage(kvctl, "render takes one of --watch and --once");
    }
    if (kvctl->in_shell && strcmp(kvctl->args.arguments[0], "-") == 0) {
        return kvctl_usage(kvctl, "render needs a TEMPLATE file in a shell, not standard input");
    }
    if (strcmp(render.target, "-") == 0 &&
        (kvctl->args.set[KVCTL_CHECK] || kvctl->args.set[KVCTL_EXEC])) {
        fputs(
            "kvctl render: --check and --exec are ignored: they need a FILE, not standard output\n",
            kvctl->err);
    }
    kv_arena_init(&arena, ARENA_BYTES_MAX);
    kv_arena_init(&render.arena, ARENA_BYTES_MAX);
    files.loader.arena = &arena;
    if (kvctl_template_compile(&arena, &files.loader, kvctl->args.arguments[0], &template, &error) <
        0) {
        code = kvctl_local_fault(kvctl, &error);
    } else {
        render.template = template;
        code = kvctl->args.set[KVCTL_WATCH] ? render_and_watch(&render) : render_once(&render);
    }
    kvctl_follow_close(render.follow);
    kv_arena_deinit(&render.arena);
    kv_arena_deinit(&arena);
    return code;
}
