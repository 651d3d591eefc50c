/* ACL: the users of the cluster in the words of redis. SETUSER is in acl_setuser.c, DRYRUN in
 * access.c, LOG in denials.c and CAT in rules.c. */
#include "proto/bytes.h"
#include "proto/redis/access.h"

#include <stdio.h>
#include <string.h>

#define OPEN_DEFAULT "user default on nopass ~* &* +@all"
/* Nothing tells the hash of a password. */
#define HIDDEN_PASSWORD "(hidden)"

void kv_redis_acl_arity_error(struct kv_redis_call *call)
{
    kv_redis_write_error(call->out,
                         "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try ACL "
                         "HELP.",
                         (int)call->words[1].size,
                         (const char *)call->words[1].data);
}

void kv_redis_ask_user(struct kv_redis_call *call,
                       char *name,
                       void (*step)(struct kv_redis_call *, const Kv__Reply *))
{
    Kv__UserList *list =
        kv_redis_ask_step(call, KV__REQUEST__COMMAND_USER_LIST, &kv__user_list__descriptor, step);

    if (list) {
        list->name = name;
    }
}

/* A linearizable read is answered when this node has applied what was committed before it. */
void kv_redis_await_users(struct kv_redis_call *call,
                          void (*step)(struct kv_redis_call *, const Kv__Reply *))
{
    (void)!kv_redis_ask_step(call, KV__REQUEST__COMMAND_WHO_AM_I, &kv__who_am_i__descriptor, step);
}

/* ---------------------------------------------------------------- a user as text */

/* Words with spaces between them. Once an append has failed, later ones do nothing. */
struct text {
    struct kv_buf buf;
    int status;
};

static void add_bytes(struct text *text, const void *bytes, size_t size)
{
    text->status = text->status ? text->status : kv_buf_append(&text->buf, bytes, size);
}

static void add(struct text *text, const char *string)
{
    add_bytes(text, string, strlen(string));
}

static void add_word(struct text *text, const char *string)
{
    add(text, text->buf.size > 0 ? " " : "");
    add(text, string);
}

static void add_literal(struct text *text, struct kv_slice name)
{
    for (size_t i = 0; i < name.size; i++) {
        add(text, name.data[i] && strchr("*?[\\", name.data[i]) ? "\\" : "");
        add_bytes(text, &name.data[i], 1);
    }
}

static struct kv_slice start_of(const Kv__Grant *grant)
{
    return kv_slice_of_proto(grant->range->start);
}

/* Whether grants[0] is followed by its like in each other database, as SETUSER makes them. */
static bool has_all_databases(Kv__Grant *const *grants, size_t n)
{
    const Kv__Grant *first = grants[0];

    for (uint8_t database = 0; database < KV_REDIS_DATABASES; database++) {
        const Kv__Grant *grant = database < n ? grants[database] : NULL;
        struct kv_slice name = grant ? start_of(grant) : kv_slice_of(NULL, 0);

        if (!grant || grant->topics || grant->read != first->read || grant->write != first->write ||
            grant->range->special != first->range->special || grant->range->end.len > 0 ||
            kv_redis_split_key(&name) != database || !kv_slice_equal(name, start_of(first))) {
            return false;
        }
    }
    return true;
}

/* A grant that SETUSER cannot make gets a word that SETUSER refuses: "db0:~p*", "~[a,b)". */
static void add_grant(struct text *text, const Kv__Grant *grant, bool is_everywhere)
{
    const Kv__KeyRange *range = grant->range;
    const bool is_range = range->end.len > 0 || range->special == KV__KEY_RANGE__SPECIAL__FROM_KEY;
    struct kv_slice start = start_of(grant);
    char database[16] = "";

    if (!grant->topics && !is_everywhere && !is_range && start.size > 0) {
        snprintf(database, sizeof database, "db%u:", kv_redis_split_key(&start));
    }
    add_word(text, database);
    add(text, grant->read && grant->write ? "" : grant->read ? "%R" : "%W");
    add(text, grant->topics ? "&" : "~");
    add(text, is_range ? "[" : "");
    add_literal(text, start);
    if (is_range) {
        add(text, ",");
        add_literal(text, kv_slice_of_proto(range->end));
        add(text, ")");
    } else if (range->special != KV__KEY_RANGE__SPECIAL__NONE) {
        add(text, "*");
    }
}

static void add_grants(struct text *text, const Kv__User *user, bool topics)
{
    for (size_t i = 0; i < user->n_grants; i++) {
        if ((bool)user->grants[i]->topics == topics) {
            const bool is_everywhere = has_all_databases(user->grants + i, user->n_grants - i);

            add_grant(text, user->grants[i], is_everywhere);
            i += is_everywhere ? KV_REDIS_DATABASES - 1 : 0;
        }
    }
}

static const char *rules_of(const Kv__User *user)
{
    return user->redis_rules[0] ? user->redis_rules : "+@all";
}

enum { FLAGS_MAX = 4 };

/* Returns their number. */
static size_t
find_flags(const struct kv_redis_call *call, const Kv__User *user, const char *flags[FLAGS_MAX])
{
    size_t n = 0;

    flags[n++] = user->enabled ? "on" : "off";
    if (!user->has_password && strcmp(user->name, KV_REDIS_DEFAULT) == 0) {
        flags[n++] = "nopass";
    }
    if (user->by_certificate) {
        flags[n++] = "cert";
    }
    if (user->id != 0 && call->client->users.mode != KV__AUTH_MODE__AUTH_ON) {
        flags[n++] = "not-enforced";
    }
    return n;
}

static void add_user(const struct kv_redis_call *call, struct text *text, const Kv__User *user)
{
    const char *flags[FLAGS_MAX];
    const size_t n_flags = find_flags(call, user, flags);

    add_word(text, "user");
    add_word(text, user->name);
    for (size_t i = 0; i < n_flags; i++) {
        add_word(text, flags[i]);
    }
    for (size_t i = 0; i < user->n_passwords; i++) {
        add_word(text, "#" HIDDEN_PASSWORD);
    }
    add_grants(text, user, false);
    add_grants(text, user, true);
    add_word(text, rules_of(user));
    for (size_t i = 0; i < user->n_roles; i++) {
        add_word(text, "+role:");
        add(text, user->roles[i]);
    }
}

static void begin_text(struct text *text)
{
    *text = (struct text){0};
    kv_buf_init(&text->buf, KV_USERS_BYTES_MAX);
}

/* Takes the text. */
static void write_text(struct text *text, struct kv_redis_out *out)
{
    out->status = out->status ? out->status : text->status;
    kv_redis_write_bulk(out, kv_slice_of(text->buf.data, text->buf.size));
    kv_buf_deinit(&text->buf);
}

/* ---------------------------------------------------------------- getuser */

static void write_user(struct kv_redis_call *call, const Kv__User *user)
{
    struct kv_redis_out *out = call->out;
    const char *flags[FLAGS_MAX];
    const size_t n_flags = find_flags(call, user, flags);
    struct text text;

    kv_redis_write_map(out, user->n_roles > 0 ? 7 : 6);
    kv_redis_write_string(out, "flags");
    kv_redis_write_set(out, n_flags);
    for (size_t i = 0; i < n_flags; i++) {
        kv_redis_write_string(out, flags[i]);
    }
    kv_redis_write_string(out, "passwords");
    kv_redis_write_array(out, user->n_passwords);
    for (size_t i = 0; i < user->n_passwords; i++) {
        kv_redis_write_string(out, HIDDEN_PASSWORD);
    }
    kv_redis_write_string(out, "commands");
    kv_redis_write_string(out, rules_of(user));
    for (int topics = 0; topics < 2; topics++) {
        kv_redis_write_string(out, topics ? "channels" : "keys");
        begin_text(&text);
        add_grants(&text, user, topics);
        write_text(&text, out);
    }
    kv_redis_write_string(out, "selectors");
    kv_redis_write_array(out, 0);
    if (user->n_roles > 0) {
        kv_redis_write_string(out, "roles");
        kv_redis_write_array(out, user->n_roles);
    }
    for (size_t i = 0; i < user->n_roles; i++) {
        kv_redis_write_string(out, user->roles[i]);
    }
}

/* Until users are on, a client without a login is a `default` that may do everything. */
static bool has_open_default(const struct kv_redis_call *call)
{
    return call->client->users.mode != KV__AUTH_MODE__AUTH_ON;
}

static void write_absent_user(struct kv_redis_call *call)
{
    Kv__KeyRange all = KV__KEY_RANGE__INIT;
    Kv__Grant keys = KV__GRANT__INIT;
    Kv__Grant topics;
    Kv__Grant *grants[] = {&keys, &topics};
    Kv__User user = KV__USER__INIT;

    if (!has_open_default(call) ||
        !kv_slice_equal(call->words[2], kv_slice_str(KV_REDIS_DEFAULT))) {
        kv_redis_write_nil(call->out);
        return;
    }
    all.special = KV__KEY_RANGE__SPECIAL__ALL;
    keys.range = &all;
    keys.read = keys.write = true;
    topics = keys;
    topics.topics = true;
    user.name = (char *)(uintptr_t)KV_REDIS_DEFAULT;
    user.enabled = true;
    user.grants = grants;
    user.n_grants = 2;
    write_user(call, &user);
}

static void after_getuser(struct kv_redis_call *call, const Kv__Reply *reply)
{
    if (reply->code == KV__CODE__OK) {
        write_user(call, reply->user_list->users[0]);
    } else if (reply->code == KV__CODE__NOT_FOUND || reply->code == KV__CODE__INVALID) {
        write_absent_user(call);
    } else {
        kv_redis_write_failure(call, reply, call->out);
    }
}

void kv_redis_translate_acl_getuser(struct kv_redis_call *call)
{
    char *name = kv_redis_string(call, 2);

    if (name && name[0] != '\0' && call->client->users.exist) {
        kv_redis_ask_user(call, name, after_getuser);
    } else if (name) {
        write_absent_user(call);
    }
}

/* ---------------------------------------------------------------- list, users */

/* The elements of the answer are in client->listed. */
struct listing {
    size_t n;
    bool has_default;
    char last[KV_USER_NAME_BYTES_MAX + 1];
};

static bool lists_names(const struct kv_redis_call *call)
{
    return kv_redis_is(call, 1, "users");
}

static void write_listing(struct kv_redis_call *call, const struct listing *listing)
{
    const bool adds_default = !listing->has_default && has_open_default(call);
    const struct kv_buf *listed = &call->client->listed;

    kv_redis_write_array(call->out, listing->n + adds_default);
    if (adds_default) {
        kv_redis_write_string(call->out, lists_names(call) ? KV_REDIS_DEFAULT : OPEN_DEFAULT);
    }
    if (listing->n > 0) {
        kv_redis_write_raw(call->out, kv_slice_of(listed->data, listed->size));
    }
}

static int list_page(struct kv_redis_call *call, const Kv__UserListResult *page)
{
    struct kv_redis_out out = {.to = &call->client->listed, .protocol = call->protocol};
    struct listing *listing = call->memo;

    for (size_t i = 0; i < page->n_users; i++) {
        const Kv__User *user = page->users[i];
        struct text text;

        begin_text(&text);
        if (lists_names(call)) {
            add(&text, user->name);
        } else {
            add_user(call, &text, user);
        }
        write_text(&text, &out);
        listing->n++;
        listing->has_default |= strcmp(user->name, KV_REDIS_DEFAULT) == 0;
        snprintf(listing->last, sizeof listing->last, "%s", user->name);
    }
    return out.status;
}

static void after_page(struct kv_redis_call *call, const Kv__Reply *reply);

static void ask_page(struct kv_redis_call *call)
{
    Kv__UserList *list = kv_redis_ask_step(
        call, KV__REQUEST__COMMAND_USER_LIST, &kv__user_list__descriptor, after_page);

    if (list) {
        list->cursor = ((struct listing *)call->memo)->last;
        list->limit = KV_REDIS_USERS_PAGE;
    }
}

static void after_page(struct kv_redis_call *call, const Kv__Reply *reply)
{
    if (reply->code != KV__CODE__OK) {
        kv_redis_write_failure(call, reply, call->out);
    } else if (list_page(call, reply->user_list) != 0) {
        kv_redis_write_error(call->out, "ERR the list is too long: use ACL USERS and ACL GETUSER");
    } else if (reply->user_list->more) {
        ask_page(call);
        return;
    } else {
        write_listing(call, call->memo);
    }
    kv_buf_deinit(&call->client->listed);
}

/* acl|list, acl|users */
void kv_redis_translate_acl_list(struct kv_redis_call *call)
{
    struct listing *listing = kv_redis_alloc(call, sizeof *listing);

    if (!listing) {
        return;
    }
    *listing = (struct listing){0};
    call->memo = listing;
    kv_buf_clear(&call->client->listed);
    if (call->client->users.exist) {
        ask_page(call);
    } else {
        write_listing(call, listing);
    }
}

/* ---------------------------------------------------------------- deluser */

/* call->options counts the deleted users. */
struct deletion {
    uint32_t next; /* word */
};

static void answer_deleted(struct kv_redis_call *call, const Kv__Reply *reply)
{
    (void)reply;
    kv_redis_write_integer(call->out, call->options);
}

static void after_deletion(struct kv_redis_call *call, const Kv__Reply *reply);

static void delete_next(struct kv_redis_call *call)
{
    struct deletion *deletion = call->memo;
    Kv__UserDelete *command = kv_redis_ask_step(
        call, KV__REQUEST__COMMAND_USER_DELETE, &kv__user_delete__descriptor, after_deletion);

    if (command) {
        command->name = kv_redis_string(call, deletion->next++);
    }
}

static void after_deletion(struct kv_redis_call *call, const Kv__Reply *reply)
{
    const struct deletion *deletion = call->memo;

    call->options += reply->code == KV__CODE__OK;
    if (reply->code != KV__CODE__OK && reply->code != KV__CODE__NOT_FOUND &&
        reply->code != KV__CODE__INVALID) {
        kv_redis_write_failure(call, reply, call->out);
    } else if (deletion->next < call->n_words) {
        delete_next(call);
    } else {
        kv_redis_await_users(call, answer_deleted);
    }
}

void kv_redis_translate_acl_deluser(struct kv_redis_call *call)
{
    struct deletion *deletion;

    for (uint32_t i = 2; i < call->n_words; i++) {
        if (kv_slice_equal(call->words[i], kv_slice_str(KV_REDIS_DEFAULT))) {
            kv_redis_write_error(call->out, "ERR The 'default' user cannot be removed");
            return;
        }
    }
    if (call->n_words - 2 > KV_USERS_MAX) {
        kv_redis_write_error(call->out, "ERR name at most %u users", KV_USERS_MAX);
        return;
    }
    deletion = kv_redis_alloc(call, sizeof *deletion);
    if (deletion) {
        deletion->next = 2;
        call->memo = deletion;
        delete_next(call);
    }
}

/* ---------------------------------------------------------------- short ones */

void kv_redis_translate_acl_whoami(struct kv_redis_call *call)
{
    kv_redis_write_string(call->out, call->client->user_name);
}

void kv_redis_translate_acl_load(struct kv_redis_call *call)
{
    kv_redis_write_error(call->out,
                         "ERR kvd keeps its users with the data, and has no ACL file: send the "
                         "lines of the file as ACL SETUSER");
}

void kv_redis_translate_acl_genpass(struct kv_redis_call *call)
{
    uint8_t digits[KV_REDIS_GENPASS_BITS_MAX / 4];
    int64_t bits = 256;
    size_t n;

    if (call->n_words > 3) {
        kv_redis_acl_arity_error(call);
        return;
    }
    if (call->n_words == 3 && !kv_redis_integer(call, 2, &bits)) {
        return;
    }
    if (bits < 1 || bits > KV_REDIS_GENPASS_BITS_MAX) {
        kv_redis_write_error(call->out,
                             "ERR ACL GENPASS argument must be the number of bits for the output "
                             "password, a positive number up to %d",
                             KV_REDIS_GENPASS_BITS_MAX);
        return;
    }
    n = (size_t)(bits + 3) / 4;
    if (!call->host->random(digits, n)) {
        kv_redis_write_error(call->out, "ERR the system gives no random bytes");
        return;
    }
    for (size_t i = 0; i < n; i++) {
        digits[i] = (uint8_t) "0123456789abcdef"[digits[i] % 16];
    }
    kv_redis_write_bulk(call->out, kv_slice_of(digits, n));
}
