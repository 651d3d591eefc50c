/* CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO; the keys that a command reads. */
#include "proto/keyspace.h"
#include "proto/redis/command.h"

#include <string.h>

#define NO_TARGET "The client ID you want redirect to does not exist"

enum {
    PREFIXES_BYTES_MAX = KV_TRACKING_PREFIXES_MAX * (4 + KV_TRACKING_PREFIX_BYTES_MAX),
    SHOWN_BYTES_MAX = 128, /* of a prefix in an error */
};

/* The words of CLIENT TRACKING after ON or OFF. */
struct options {
    int64_t target_id;
    bool is_elsewhere; /* this node lacks the target */
    uint64_t tie;      /* to it then */
    bool is_bcast, is_optin, is_optout, skips_own;
    struct kv_slice prefixes[KV_TRACKING_PREFIXES_MAX];
    size_t n_prefixes;
};

static struct kv_slice prefixes_of(const struct kv_redis_tracking *tracking)
{
    return kv_slice_of(tracking->prefixes.data, tracking->prefixes.size);
}

static size_t count_prefixes(const struct kv_redis_tracking *tracking)
{
    struct kv_slice list = prefixes_of(tracking), prefix;
    size_t n = 0;

    while (kv_slice_take_sized(&list, &prefix)) {
        n++;
    }
    return n;
}

/* ---------------------------------------------------------------- the target */

struct kv_redis_client *
kv_redis_tracking_find_target(struct kv_redis_host *host, uint64_t id, const char *user_name)
{
    struct kv_redis_client *target = KV_DLIST_FIRST(&host->clients, struct kv_redis_client, link);

    while (target && target->id != id) {
        target = KV_DLIST_NEXT(target, struct kv_redis_client, link);
    }
    return target && !target->tracking.has_left && strcmp(target->user_name, user_name) == 0
               ? target
               : NULL;
}

static struct kv_redis_client *find_target(const struct kv_redis_client *client, int64_t id)
{
    return kv_redis_tracking_find_target(client->host, (uint64_t)id, client->user_name);
}

static bool has_target(const struct kv_redis_client *client, int64_t id)
{
    bool is_found;

    client->host->lock(client->host->arg);
    is_found = find_target(client, id) != NULL;
    client->host->unlock(client->host->arg);
    return is_found;
}

/* id 0: none. Takes the tie. */
static void set_target(struct kv_redis_client *client, int64_t id, uint64_t tie)
{
    struct kv_redis_tracking *tracking = &client->tracking;

    if (tracking->tie != 0) {
        client->host->untie(client->host, tracking->tie);
    }
    tracking->tie = tie;
    client->host->lock(client->host->arg);
    if (tracking->target) {
        tracking->target->tracking.n_sources--;
    }
    tracking->target_id = (uint64_t)id;
    tracking->target = id != 0 && tie == 0 ? find_target(client, id) : NULL;
    if (tracking->target) {
        tracking->target->tracking.n_sources++;
    }
    client->host->unlock(client->host->arg);
    tracking->is_broken = false;
}

void kv_redis_tracking_end(struct kv_redis_client *client)
{
    struct kv_redis_tracking *tracking = &client->tracking;

    if (tracking->mode != KV_REDIS_TRACKS_NOTHING) {
        set_target(client, 0, 0);
        kv_buf_deinit(&tracking->prefixes);
        tracking->mode = KV_REDIS_TRACKS_NOTHING;
        tracking->skips_own = tracking->has_caching = false;
        tracking->is_changed = true;
    }
}

void kv_redis_tracking_leave(struct kv_redis_client *client)
{
    struct kv_redis_host *host = client->host;

    kv_redis_tracking_end(client);
    host->lock(host->arg);
    client->tracking.has_left = true;
    for (struct kv_redis_client *each =
             KV_DLIST_FIRST(&host->clients, struct kv_redis_client, link);
         each && client->tracking.n_sources > 0;
         each = KV_DLIST_NEXT(each, struct kv_redis_client, link)) {
        if (each->tracking.target == client) {
            each->tracking.target = NULL;
            client->tracking.n_sources--;
        }
    }
    host->unlock(host->arg);
}

/* ---------------------------------------------------------------- client tracking */

/* These answer when they return false. */
static bool read_target(struct kv_redis_call *call, uint32_t word, struct options *options)
{
    if (options->target_id != 0) {
        kv_redis_write_error(call->out, "ERR A client can only redirect to a single other client");
        return false;
    }
    if (!kv_redis_integer(call, word, &options->target_id)) {
        return false;
    }
    options->is_elsewhere = !has_target(call->client, options->target_id);
    if (options->is_elsewhere && (options->target_id <= 0 || !call->host->tie)) {
        kv_redis_write_error(call->out, "ERR " NO_TARGET);
        return false;
    }
    return true;
}

static bool read_prefix(struct kv_redis_call *call, uint32_t word, struct options *options)
{
    if (call->words[word].size > KV_TRACKING_PREFIX_BYTES_MAX ||
        options->n_prefixes + count_prefixes(&call->client->tracking) >= KV_TRACKING_PREFIXES_MAX) {
        kv_redis_write_error(call->out,
                             "ERR a client has at most %u prefixes of %u bytes: use shorter ones",
                             KV_TRACKING_PREFIXES_MAX,
                             KV_TRACKING_PREFIX_BYTES_MAX);
        return false;
    }
    options->prefixes[options->n_prefixes++] = call->words[word];
    return true;
}

static bool read_options(struct kv_redis_call *call, struct options *options)
{
    bool is_valid = true;

    for (uint32_t i = 3; i < call->n_words && is_valid; i++) {
        const bool has_more = i + 1 < call->n_words;

        if (has_more && kv_redis_is(call, i, "redirect")) {
            is_valid = read_target(call, ++i, options);
        } else if (has_more && kv_redis_is(call, i, "prefix")) {
            is_valid = read_prefix(call, ++i, options);
        } else if (kv_redis_is(call, i, "bcast")) {
            options->is_bcast = true;
        } else if (kv_redis_is(call, i, "optin")) {
            options->is_optin = true;
        } else if (kv_redis_is(call, i, "optout")) {
            options->is_optout = true;
        } else if (kv_redis_is(call, i, "noloop")) {
            options->skips_own = true;
        } else {
            kv_redis_syntax_error(call);
            is_valid = false;
        }
    }
    return is_valid;
}

/* Returns redis's error; NULL: the options fit together, and fit the present mode. */
static const char *find_conflict(const struct options *options, enum kv_redis_tracking_mode mode)
{
    if (!options->is_bcast && options->n_prefixes > 0) {
        return "PREFIX option requires BCAST mode to be enabled";
    }
    if (mode != KV_REDIS_TRACKS_NOTHING &&
        options->is_bcast != (mode == KV_REDIS_TRACKS_PREFIXES)) {
        return "You can't switch BCAST mode on/off before disabling tracking for this client, and "
               "then re-enabling it with a different mode.";
    }
    if (options->is_bcast && (options->is_optin || options->is_optout)) {
        return "OPTIN and OPTOUT are not compatible with BCAST";
    }
    if (options->is_optin && options->is_optout) {
        return "You can't specify both OPTIN mode and OPTOUT mode";
    }
    if ((options->is_optin && mode == KV_REDIS_TRACKS_OPTOUT) ||
        (options->is_optout && mode == KV_REDIS_TRACKS_OPTIN)) {
        return "You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and "
               "then re-enabling it with a different mode.";
    }
    return NULL;
}

static bool overlaps(struct kv_redis_call *call,
                     struct kv_slice prefix,
                     struct kv_slice other,
                     const char *what)
{
    if (!kv_slice_has_prefix(prefix, other) && !kv_slice_has_prefix(other, prefix)) {
        return false;
    }
    kv_redis_write_error(call->out,
                         "ERR Prefix '%.*s' overlaps with %s prefix '%.*s'. Prefixes for a single "
                         "client must not overlap.",
                         (int)(prefix.size < SHOWN_BYTES_MAX ? prefix.size : SHOWN_BYTES_MAX),
                         (const char *)prefix.data,
                         what,
                         (int)(other.size < SHOWN_BYTES_MAX ? other.size : SHOWN_BYTES_MAX),
                         (const char *)other.data);
    return true;
}

static bool has_overlap(struct kv_redis_call *call, const struct options *options)
{
    for (size_t i = 0; i < options->n_prefixes; i++) {
        struct kv_slice list = prefixes_of(&call->client->tracking), other;

        while (kv_slice_take_sized(&list, &other)) {
            if (overlaps(call, options->prefixes[i], other, "an existing")) {
                return true;
            }
        }
        for (size_t k = i + 1; k < options->n_prefixes; k++) {
            if (overlaps(call, options->prefixes[i], options->prefixes[k], "another provided")) {
                return true;
            }
        }
    }
    return false;
}

/* The list has room for it. Does nothing if the list has it. */
static void insert_prefix(struct kv_redis_tracking *tracking, struct kv_slice prefix)
{
    struct kv_slice list = prefixes_of(tracking), other;
    uint8_t *at = tracking->prefixes.data;

    while (kv_slice_take_sized(&list, &other) && kv_slice_compare(other, prefix) <= 0) {
        if (kv_slice_equal(other, prefix)) {
            return;
        }
        at += 4 + other.size;
    }
    memmove(
        at + 4 + prefix.size, at, tracking->prefixes.size - (size_t)(at - tracking->prefixes.data));
    kv_put_u32(at, (uint32_t)prefix.size);
    memcpy(at + 4, prefix.data, prefix.size);
    tracking->prefixes.size += 4 + prefix.size;
    tracking->is_changed = true;
}

/* False: no memory, and nothing has changed. */
static bool add_prefixes(struct kv_redis_tracking *tracking, struct options *options)
{
    size_t bytes = 0;

    if (options->n_prefixes == 0) {
        options->prefixes[options->n_prefixes++] = kv_slice_str("");
    }
    for (size_t i = 0; i < options->n_prefixes; i++) {
        bytes += 4 + options->prefixes[i].size;
    }
    tracking->prefixes.max_size = PREFIXES_BYTES_MAX + 4;
    if (!kv_buf_reserve(&tracking->prefixes, bytes)) {
        return false;
    }
    for (size_t i = 0; i < options->n_prefixes; i++) {
        insert_prefix(tracking, options->prefixes[i]);
    }
    return true;
}

static void turn_on(struct kv_redis_call *call, struct options *options)
{
    struct kv_redis_tracking *tracking = &call->client->tracking;
    const char *conflict = find_conflict(options, tracking->mode);

    if (conflict) {
        kv_redis_write_error(call->out, "ERR %s", conflict);
        return;
    }
    if (has_overlap(call, options)) {
        return;
    }
    if (options->is_bcast && !add_prefixes(tracking, options)) {
        kv_redis_refuse(call, KV_BUSY, "the server has no memory for a prefix", "");
        return;
    }
    tracking->is_changed = tracking->is_changed || tracking->mode == KV_REDIS_TRACKS_NOTHING;
    tracking->mode = options->is_bcast    ? KV_REDIS_TRACKS_PREFIXES
                     : options->is_optin  ? KV_REDIS_TRACKS_OPTIN
                     : options->is_optout ? KV_REDIS_TRACKS_OPTOUT
                                          : KV_REDIS_TRACKS_READS;
    tracking->skips_own = options->skips_own;
    set_target(call->client, options->target_id, options->tie);
    kv_redis_write_text(call->out, "OK");
}

static void switch_tracking(struct kv_redis_call *call, struct options *options)
{
    if (kv_redis_is(call, 2, "on")) {
        turn_on(call, options);
    } else if (kv_redis_is(call, 2, "off")) {
        kv_redis_tracking_end(call->client);
        kv_redis_write_text(call->out, "OK");
    } else {
        kv_redis_syntax_error(call);
    }
}

static void take_target(struct kv_redis_call *call, const Kv__Reply *reply)
{
    struct options *options = call->memo;

    if (reply->code != KV__CODE__OK) {
        kv_redis_write_failure(call, reply, call->out);
    } else if (reply->key_random->more) {
        kv_redis_write_error(call->out,
                             "ERR the node of that client ID has not answered: send the command "
                             "again");
    } else if (reply->key_random->n_elements == 0) {
        kv_redis_write_error(call->out, "ERR " NO_TARGET);
    } else {
        switch_tracking(call, options);
    }
    if (call->client->tracking.tie != options->tie) {
        call->host->untie(call->host, options->tie);
    }
}

static void ask_for_target(struct kv_redis_call *call, const struct options *given)
{
    struct options *options = kv_redis_alloc(call, sizeof *options);
    const char *why = "";

    if (!options) {
        return;
    }
    *options = *given;
    options->tie = call->host->tie(call, (uint64_t)options->target_id, &why);
    call->memo = options;
    if (options->tie == 0) {
        kv_redis_write_error(call->out, "ERR " NO_TARGET "%s", why);
    } else if (!kv_redis_ask_step(
                   call, KV__REQUEST__COMMAND_STATUS, &kv__status__descriptor, take_target)) {
        call->host->untie(call->host, options->tie);
    }
}

void kv_redis_translate_client_tracking(struct kv_redis_call *call)
{
    struct options options = {0};

    if (!read_options(call, &options)) {
        return;
    }
    if (options.is_elsewhere) {
        ask_for_target(call, &options);
    } else {
        switch_tracking(call, &options);
    }
}

void kv_redis_translate_client_caching(struct kv_redis_call *call)
{
    struct kv_redis_tracking *tracking = &call->client->tracking;
    const bool is_yes = kv_redis_is(call, 2, "yes");

    if (tracking->mode == KV_REDIS_TRACKS_NOTHING) {
        kv_redis_write_error(call->out,
                             "ERR CLIENT CACHING can be called only when the client is in tracking "
                             "mode with OPTIN or OPTOUT mode enabled");
    } else if (!is_yes && !kv_redis_is(call, 2, "no")) {
        kv_redis_syntax_error(call);
    } else if (tracking->mode != (is_yes ? KV_REDIS_TRACKS_OPTIN : KV_REDIS_TRACKS_OPTOUT)) {
        kv_redis_write_error(call->out,
                             "ERR CLIENT CACHING %s is only valid when tracking is enabled in %s "
                             "mode.",
                             is_yes ? "YES" : "NO",
                             is_yes ? "OPTIN" : "OPTOUT");
    } else {
        tracking->has_caching = true;
        kv_redis_write_text(call->out, "OK");
    }
}

/* Only the client's own thread writes target_id. */
static void write_target(const struct kv_redis_call *call)
{
    const struct kv_redis_tracking *tracking = &call->client->tracking;

    kv_redis_write_integer(
        call->out, tracking->mode == KV_REDIS_TRACKS_NOTHING ? -1 : (int64_t)tracking->target_id);
}

void kv_redis_translate_client_getredir(struct kv_redis_call *call)
{
    write_target(call);
}

static void write_flags(const struct kv_redis_tracking *tracking, struct kv_redis_out *out)
{
    const enum kv_redis_tracking_mode mode = tracking->mode;
    const char *const flags[] = {
        mode == KV_REDIS_TRACKS_NOTHING ? "off" : "on",
        mode == KV_REDIS_TRACKS_PREFIXES ? "bcast" : NULL,
        mode == KV_REDIS_TRACKS_OPTIN ? "optin" : NULL,
        mode == KV_REDIS_TRACKS_OPTIN && tracking->has_caching ? "caching-yes" : NULL,
        mode == KV_REDIS_TRACKS_OPTOUT ? "optout" : NULL,
        mode == KV_REDIS_TRACKS_OPTOUT && tracking->has_caching ? "caching-no" : NULL,
        tracking->skips_own ? "noloop" : NULL,
        tracking->is_broken ? "broken_redirect" : NULL,
    };
    size_t n = 0;

    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        n += flags[i] != NULL;
    }
    kv_redis_write_set(out, n);
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        if (flags[i]) {
            kv_redis_write_string(out, flags[i]);
        }
    }
}

void kv_redis_translate_client_trackinginfo(struct kv_redis_call *call)
{
    const struct kv_redis_tracking *tracking = &call->client->tracking;
    struct kv_slice list = prefixes_of(tracking), prefix;

    kv_redis_write_map(call->out, 3);
    kv_redis_write_string(call->out, "flags");
    write_flags(tracking, call->out);
    kv_redis_write_string(call->out, "redirect");
    write_target(call);
    kv_redis_write_string(call->out, "prefixes");
    kv_redis_write_array(call->out, count_prefixes(tracking));
    while (kv_slice_take_sized(&list, &prefix)) {
        kv_redis_write_bulk(call->out, prefix);
    }
}

/* ---------------------------------------------------------------- the keys of a command */

void kv_redis_tracking_step(const struct kv_redis_call *call)
{
    if (!call->client->in_multi && !kv_redis_is(call, 0, "client")) {
        call->client->tracking.has_caching = false;
    }
}

struct keys {
    struct kv_slice *all; /* NULL: they are only counted */
    size_t n;
    int status;
};

static int add_need(void *arg, const struct kv_need *need)
{
    struct keys *keys = arg;

    if (need->kind == KV_NEED_KEY && keys->all) {
        keys->all[keys->n] = need->name;
    }
    keys->n += need->kind == KV_NEED_KEY;
    return keys->n > KV_TRACKING_READ_KEYS_MAX;
}

/* Only the machine knows what a script reads, so all keys that it declares are tracked. */
static void add_script_keys(const struct kv_redis_call *call, struct keys *keys)
{
    int64_t n = 0;

    if (!kv_int64_parse(call->words[2], &n)) {
        return;
    }
    for (uint32_t i = 0; i < n; i++, keys->n++) {
        const struct kv_slice name = call->words[3 + i];
        const size_t before = call->database > 0 ? KV_DATABASE_BYTES : 0;
        uint8_t *key =
            keys->all ? kv_arena_alloc(call->arena, KV_DATABASE_BYTES + name.size) : NULL;

        if (key) {
            memcpy(key, KV_DATABASE_PREFIX, KV_DATABASE_BYTES - 1);
            key[KV_DATABASE_BYTES - 1] = call->database;
            memcpy(key + before, name.data, name.size);
            keys->all[keys->n] = before + name.size > 0 ? kv_slice_of(key, before + name.size)
                                                        : kv_slice_str(KV_EMPTY_KEY);
        } else if (keys->all) {
            keys->status = KV_NO_MEMORY;
        }
    }
}

static void add_command_keys(const struct kv_redis_call *call, struct keys *keys)
{
    const enum kv_redis_tracking_mode mode = call->client->tracking.mode;

    if (!call->request || call->command->keys == KV_REDIS_KEYS_NONE ||
        mode == (call->has_caching ? KV_REDIS_TRACKS_OPTOUT : KV_REDIS_TRACKS_OPTIN)) {
        return;
    }
    if (kv_redis_has_trait(call->command, KV_REDIS_RUNS_SCRIPT)) {
        add_script_keys(call, keys);
    } else if (kv_redis_has_flag(call->command, KV_REDIS_FLAG_READONLY)) {
        (void)kv_command_needs(call->request, add_need, keys);
    }
}

static void add_keys(const struct kv_redis_call *call, struct keys *keys)
{
    if (call->group) {
        for (uint32_t i = 0; i < call->group->n; i++) {
            add_command_keys(call->group->members[i].call, keys);
        }
        return;
    }
    for (uint32_t i = 0; i < call->n_parts && keys->n <= KV_TRACKING_READ_KEYS_MAX; i++) {
        add_command_keys(call->parts[i], keys);
    }
    add_command_keys(call, keys);
}

int kv_redis_tracked_keys(const struct kv_redis_call *call,
                          const struct kv_slice **ret_keys,
                          size_t *ret_n)
{
    struct keys keys = {0};

    if (call->client->tracking.mode != KV_REDIS_TRACKS_PREFIXES) {
        add_keys(call, &keys);
    }
    if (keys.n > 0 && keys.n <= KV_TRACKING_READ_KEYS_MAX) {
        keys = (struct keys){.all = kv_arena_alloc(call->arena, keys.n * sizeof *keys.all)};
        if (!keys.all) {
            return KV_NO_MEMORY;
        }
        add_keys(call, &keys);
    }
    *ret_keys = keys.all;
    *ret_n = keys.n;
    return keys.status;
}
