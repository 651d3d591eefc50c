/* ACL SETUSER is a dialog. It reads the user, because modifiers such as "-get" and ">password"
 * depend on what is there. Then it sends all changes as one UserSet, so a wrong modifier changes
 * nothing. */
#include "proto/bytes.h"
#include "proto/commands.h"
#include "proto/redis/access.h"

#include <stdio.h>
#include <string.h>

enum { SHA256_BYTES = 32, FIRST_MODIFIER = 3 };

#define SYNTAX "Syntax error"
#define NO_SUCH_PASSWORD "The password you are trying to remove from the user does not exist"
#define THIRD_PASSWORD "A user of kvd has at most two passwords. Remove the old one first"
/* Answered already. */
#define NO_MEMORY ""

/* The passwords to add, or to remove. */
struct passwords {
    size_t n;
    uint32_t words[KV_USER_PASSWORDS_MAX]; /* their numbers */
    uint8_t sha256[KV_USER_PASSWORDS_MAX][SHA256_BYTES];
    Kv__Password messages[KV_USER_PASSWORDS_MAX], *list[KV_USER_PASSWORDS_MAX];
};

/* The user as the modifiers so far leave it. */
struct draft {
    struct kv_redis_call *call;
    Kv__UserSet set;
    Kv__GrantChange change;
    Kv__Grant *grants[KV_GRANTS_MAX];
    char *added_roles[KV_USER_ROLES_MAX];
    char *removed_roles[KV_USER_ROLES_MAX];
    bool has_all[2]; /* keys, topics: with both rights */
    bool was_open;   /* `default`, enabled and without a password */
    bool was_enabled;
    bool is_nopass;
    size_t n_stored; /* passwords that the user has */
    size_t n_kept;   /* of those */
    struct passwords added, removed;
    char rules[KV_REDIS_RULES_BYTES_MAX + 1];
};

static bool begins(struct kv_slice word, const char *start)
{
    const size_t size = strlen(start);

    return word.size >= size && kv_redis_word_is(kv_slice_of(word.data, size), start);
}

static bool is_default(const struct draft *draft)
{
    return strcmp(draft->set.name, KV_REDIS_DEFAULT) == 0;
}

/* The functions that apply a modifier return why it is refused; NULL: it is applied. */

/* ---------------------------------------------------------------- passwords */

static bool read_sha256(struct kv_slice digits, uint8_t ret_sha256[SHA256_BYTES])
{
    static const char hex[] = "0123456789abcdef";

    for (size_t i = 0; digits.size == 2UL * SHA256_BYTES && i < digits.size; i++) {
        const char *digit = memchr(hex, digits.data[i], sizeof hex - 1);

        if (!digit) {
            return false;
        }
        ret_sha256[i / 2] = (uint8_t)((i % 2 ? ret_sha256[i / 2] << 4 : 0) | (digit - hex));
    }
    return digits.size == 2UL * SHA256_BYTES;
}

static bool is_hash(struct kv_slice word)
{
    return word.data[0] == '#' || word.data[0] == '!';
}

/* Returns the place of the modifier's password; passwords->n: it is not among them. */
static size_t
find_password(const struct draft *draft, const struct passwords *passwords, struct kv_slice word)
{
    size_t i = 0;

    for (; i < passwords->n; i++) {
        const struct kv_slice other = draft->call->words[passwords->words[i]];

        if (is_hash(word) == is_hash(other) &&
            kv_slice_equal(kv_slice_after(word, 1), kv_slice_after(other, 1))) {
            break;
        }
    }
    return i;
}

/* >password, <password, #sha256, !sha256 */
static const char *change_password(struct draft *draft, uint32_t i)
{
    const struct kv_slice word = draft->call->words[i];
    struct passwords *added = &draft->added, *removed = &draft->removed;
    const size_t at = find_password(draft, added, word);
    uint8_t sha256[SHA256_BYTES];

    if (is_hash(word) && !read_sha256(kv_slice_after(word, 1), sha256)) {
        return "The password hash must be exactly 64 characters and contain only lowercase "
               "hexadecimal characters";
    }
    if (word.size == 1 || word.size - 1 > KV_PASSWORD_BYTES_MAX) {
        return "The password is empty or too long";
    }
    if (word.data[0] == '>' || word.data[0] == '#') {
        if (at == KV_USER_PASSWORDS_MAX) {
            return THIRD_PASSWORD;
        }
        added->words[at] = i;
        added->n += at == added->n;
    } else if (at < added->n) {
        added->words[at] = added->words[--added->n];
    } else if (draft->n_kept > 0 && find_password(draft, removed, word) == removed->n) {
        removed->words[removed->n++] = i;
        draft->n_kept--;
    } else {
        return NO_SUCH_PASSWORD;
    }
    draft->is_nopass = false;
    return NULL;
}

static void reset_password(struct draft *draft)
{
    draft->is_nopass = draft->was_open = false;
    draft->n_kept = draft->added.n = 0;
}

static Kv__Password **list_passwords(const struct draft *draft, struct passwords *passwords)
{
    for (size_t i = 0; i < passwords->n; i++) {
        const struct kv_slice word = draft->call->words[passwords->words[i]];
        Kv__Password *password = passwords->list[i] = &passwords->messages[i];

        kv__password__init(password);
        if (is_hash(word)) {
            (void)read_sha256(kv_slice_after(word, 1), passwords->sha256[i]);
            password->secret_case = KV__PASSWORD__SECRET_SHA256;
            password->sha256 = (ProtobufCBinaryData){SHA256_BYTES, passwords->sha256[i]};
        } else {
            password->secret_case = KV__PASSWORD__SECRET_PLAIN;
            password->plain = kv_proto_of_slice(kv_slice_after(word, 1));
        }
    }
    return passwords->list;
}

/* The store keeps the logins of a password that goes and comes again. */
static void set_passwords(struct draft *draft)
{
    Kv__UserSet *set = &draft->set;

    set->remove_passwords = list_passwords(draft, &draft->removed);
    set->n_remove_passwords = draft->removed.n;
    set->add_passwords = list_passwords(draft, &draft->added);
    set->n_add_passwords = draft->added.n;
    if (draft->n_kept == 0 && draft->added.n == 1 && draft->removed.n == 0) {
        /* One password is `secret`, as for the other ports and their audit lines. */
        const Kv__Password *only = set->add_passwords[--set->n_add_passwords];

        set->secret_case = only->secret_case == KV__PASSWORD__SECRET_PLAIN
                               ? KV__USER_SET__SECRET_PASSWORD
                               : KV__USER_SET__SECRET_PASSWORD_SHA256;
        set->password = only->plain;
    } else if (draft->n_kept == 0 &&
               draft->n_stored > (draft->added.n > 0 ? draft->removed.n : 0)) {
        set->secret_case = KV__USER_SET__SECRET_NO_PASSWORD;
        set->no_password = true;
    }
}

/* In redis a user without a password lets no client in, and in kvd `default` lets all in. */
static bool opens_by_mistake(const struct draft *draft)
{
    const bool is_enabled = draft->set.set_enabled_case ? draft->set.enabled : draft->was_enabled;

    return is_default(draft) && is_enabled && draft->n_kept + draft->added.n == 0 &&
           !draft->is_nopass && !draft->was_open;
}

/* ---------------------------------------------------------------- keys and channels */

static void reset_grants(struct draft *draft, bool topics)
{
    size_t n = 0;

    for (size_t i = 0; i < draft->change.n_grant; i++) {
        if ((bool)draft->grants[i]->topics != topics) {
            draft->grants[n++] = draft->grants[i];
        }
    }
    draft->change.n_grant = n;
    *(topics ? &draft->change.clear_topics : &draft->change.clear_keys) = true;
    draft->has_all[topics] = false;
}

/* Reads a name, or a prefix with a "*" after it, into a range of database 0. */
static const char *read_pattern(struct draft *draft, struct kv_slice pattern, Kv__KeyRange *range)
{
    uint8_t *name;
    size_t i = 0;

    if (pattern.size == 0 || pattern.size > 2 * KV_KEY_BYTES_MAX ||
        memchr(pattern.data, ' ', pattern.size)) {
        return SYNTAX;
    }
    name = range->start.data = kv_redis_alloc(draft->call, pattern.size);
    if (!name) {
        return NO_MEMORY;
    }
    for (; i < pattern.size && !(pattern.data[i] && strchr("*?[", pattern.data[i])); i++) {
        i += pattern.data[i] == '\\' && i + 1 < pattern.size;
        name[range->start.len++] = pattern.data[i];
    }
    for (; i < pattern.size && pattern.data[i] == '*'; i++) {
        range->special =
            range->start.len > 0 ? KV__KEY_RANGE__SPECIAL__PREFIX : KV__KEY_RANGE__SPECIAL__ALL;
    }
    return i == pattern.size ? NULL
                             : "kvd grants ranges of names: a pattern is a name, or a prefix and "
                               "a '*' at its end";
}

static const char *add_grant(struct draft *draft, const Kv__Grant *like, uint8_t database)
{
    const ProtobufCBinaryData name = like->range->start;
    struct {
        Kv__Grant grant;
        Kv__KeyRange range;
    } * one;

    if (draft->change.n_grant == KV_GRANTS_MAX) {
        return "A user has at most 256 grants, and a pattern of keys takes one for each of the 16 "
               "databases. Put more into a role (kvctl role grant)";
    }
    one = kv_redis_alloc(draft->call, sizeof *one);
    if (!one) {
        return NO_MEMORY;
    }
    one->grant = *like;
    one->grant.range = &one->range;
    one->range = *like->range;
    one->range.start = kv_redis_key_in(draft->call, database, kv_slice_of_proto(name));
    draft->grants[draft->change.n_grant++] = &one->grant;
    return one->range.start.data ? NULL : NO_MEMORY;
}
_Static_assert(KV_GRANTS_MAX == 256 && KV_REDIS_DATABASES == 16, "as the message says");

/* A pattern of keys holds in every database, as in redis. rights: enum kv_right. */
static const char *grant(struct draft *draft, struct kv_slice pattern, unsigned rights, bool topics)
{
    Kv__KeyRange range = KV__KEY_RANGE__INIT;
    Kv__Grant like = KV__GRANT__INIT;
    const char *fault = read_pattern(draft, pattern, &range);
    const bool is_all = range.special == KV__KEY_RANGE__SPECIAL__ALL;

    like.range = &range;
    like.topics = topics;
    like.read = (rights & KV_RIGHT_READ) != 0;
    like.write = (rights & KV_RIGHT_WRITE) != 0;
    if (fault) {
        return fault;
    }
    if (is_all && like.read && like.write) {
        reset_grants(draft, topics);
        draft->has_all[topics] = true;
    } else if (draft->has_all[topics]) {
        return topics ? "Adding a pattern after the * pattern (or the 'allchannels' flag) is not "
                        "valid and does not have any effect. Try 'resetchannels' to start with an "
                        "empty list of channels"
                      : "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid "
                        "and does not have any effect. Try 'resetkeys' to start with an empty list "
                        "of patterns";
    }
    if (topics || is_all) {
        return add_grant(draft, &like, 0);
    }
    if (kv_redis_reaches_databases(kv_slice_of_proto(range.start))) {
        return "kvd keeps the keys of other databases under this prefix";
    }
    for (uint8_t database = 0; database < KV_REDIS_DATABASES && !fault; database++) {
        fault = add_grant(draft, &like, database);
    }
    return fault;
}

/* %R~pattern, %W~pattern, %RW~pattern */
static const char *grant_rights(struct draft *draft, struct kv_slice word)
{
    unsigned rights = 0;
    size_t i = 1;

    for (; i < word.size && word.data[i] && strchr("RrWw", word.data[i]); i++) {
        rights |= strchr("Rr", word.data[i]) ? KV_RIGHT_READ : KV_RIGHT_WRITE;
    }
    return rights && i < word.size && word.data[i] == '~'
               ? grant(draft, kv_slice_after(word, i + 1), rights, false)
               : SYNTAX;
}

/* ---------------------------------------------------------------- commands and roles */

static const char *add_rule(struct draft *draft, struct kv_slice rule)
{
    const int status = kv_redis_rules_add(draft->rules, rule);

    draft->set.set_redis_rules_case = KV__USER_SET__SET_REDIS_RULES_REDIS_RULES;
    return status == 0              ? NULL
           : status == KV_NOT_FOUND ? "Unknown command or category name in ACL"
                                    : "The rules are too long: use categories such as +@read";
}

static void drop_role(char **roles, size_t *n, const char *role)
{
    for (size_t i = 0; i < *n; i++) {
        if (strcmp(roles[i], role) == 0) {
            roles[i] = roles[--*n];
        }
    }
}

/* +role:name, -role:name */
static const char *change_role(struct draft *draft, uint32_t i)
{
    Kv__UserSet *set = &draft->set;
    char *word = kv_redis_string(draft->call, i);
    char *role;

    if (!word || word[0] == '\0') {
        return word ? SYNTAX : NO_MEMORY;
    }
    role = word + strlen("+role:");
    drop_role(set->add_roles, &set->n_add_roles, role);
    drop_role(set->remove_roles, &set->n_remove_roles, role);
    if (set->n_add_roles == KV_USER_ROLES_MAX || set->n_remove_roles == KV_USER_ROLES_MAX) {
        return "The command names too many roles";
    }
    if (word[0] == '+') {
        set->add_roles[set->n_add_roles++] = role;
    } else {
        set->remove_roles[set->n_remove_roles++] = role;
    }
    return NULL;
}

static void reset_roles(struct draft *draft)
{
    draft->set.clear_roles = true;
    draft->set.n_add_roles = 0;
}

/* ---------------------------------------------------------------- modifiers */

static void set_enabled(struct draft *draft, bool is_enabled)
{
    draft->set.set_enabled_case = KV__USER_SET__SET_ENABLED_ENABLED;
    draft->set.enabled = is_enabled;
}

static void set_by_certificate(struct draft *draft, bool by_certificate)
{
    draft->set.set_by_certificate_case = KV__USER_SET__SET_BY_CERTIFICATE_BY_CERTIFICATE;
    draft->set.by_certificate = by_certificate;
}

/* Also what a new user begins with. */
static void reset(struct draft *draft)
{
    set_enabled(draft, false);
    set_by_certificate(draft, false);
    reset_password(draft);
    reset_grants(draft, false);
    reset_grants(draft, true);
    reset_roles(draft);
    (void)add_rule(draft, kv_slice_str("-@all"));
}

static const char *apply_name(struct draft *draft, struct kv_slice word)
{
    if (kv_redis_word_is(word, "on") || kv_redis_word_is(word, "off")) {
        set_enabled(draft, kv_redis_word_is(word, "on"));
    } else if (kv_redis_word_is(word, "cert") || kv_redis_word_is(word, "nocert")) {
        set_by_certificate(draft, kv_redis_word_is(word, "cert"));
    } else if (kv_redis_word_is(word, "nopass") && !is_default(draft)) {
        return "In kvd only the user default can do without a password";
    } else if (kv_redis_word_is(word, "nopass") || kv_redis_word_is(word, "resetpass")) {
        reset_password(draft);
        draft->is_nopass = kv_redis_word_is(word, "nopass");
    } else if (kv_redis_word_is(word, "allkeys") || kv_redis_word_is(word, "allchannels")) {
        return grant(draft,
                     kv_slice_str("*"),
                     KV_RIGHT_READ | KV_RIGHT_WRITE,
                     kv_redis_word_is(word, "allchannels"));
    } else if (kv_redis_word_is(word, "resetkeys") || kv_redis_word_is(word, "resetchannels")) {
        reset_grants(draft, kv_redis_word_is(word, "resetchannels"));
    } else if (kv_redis_word_is(word, "allcommands") || kv_redis_word_is(word, "nocommands")) {
        return add_rule(draft, kv_slice_str(begins(word, "all") ? "+@all" : "-@all"));
    } else if (kv_redis_word_is(word, "resetroles")) {
        reset_roles(draft);
    } else if (kv_redis_word_is(word, "reset")) {
        reset(draft);
    } else if (!kv_redis_word_is(word, "clearselectors") &&
               !kv_redis_word_is(word, "sanitize-payload") &&
               !kv_redis_word_is(word, "skip-sanitize-payload")) {
        /* Those three are of things that kvd does not have. ACL LIST of redis prints the flags. */
        return SYNTAX;
    }
    return NULL;
}

static const char *apply(struct draft *draft, uint32_t i)
{
    const struct kv_slice word = draft->call->words[i];

    switch (word.size > 0 ? word.data[0] : 0) {
    case '>':
    case '<':
    case '#':
    case '!':
        return change_password(draft, i);
    case '~':
    case '&':
        return grant(
            draft, kv_slice_after(word, 1), KV_RIGHT_READ | KV_RIGHT_WRITE, word.data[0] == '&');
    case '%':
        return grant_rights(draft, word);
    case '+':
    case '-':
        return begins(kv_slice_after(word, 1), "role:") ? change_role(draft, i)
                                                        : add_rule(draft, word);
    case '(':
        return "kvd has no selectors: the rules of a user hold for all its keys. Make a second "
               "user";
    default:
        return apply_name(draft, word);
    }
}

/* Names the modifier by its place, since a wrong one may be a password. */
static void refuse(struct kv_redis_call *call, uint32_t i, const char *fault)
{
    if (fault[0] != '\0') {
        kv_redis_write_error(
            call->out, "ERR Error in ACL SETUSER modifier %u: %s", i - FIRST_MODIFIER + 1, fault);
    }
}

/* ---------------------------------------------------------------- the dialog */

static void answer(struct kv_redis_call *call, const Kv__Reply *reply)
{
    (void)reply;
    kv_redis_write_text(call->out,
                        call->client->users.mode == KV__AUTH_MODE__AUTH_ON
                            ? "OK"
                            : "OK, but not enforced: users are on trial until kvctl auth on");
}

static void after_set(struct kv_redis_call *call, const Kv__Reply *reply)
{
    const struct draft *draft = call->memo;

    if (reply->code == KV__CODE__OK) {
        kv_redis_await_users(call, answer);
    } else if (strcmp(reply->message, KV_NO_SUCH_PASSWORD_TEXT) == 0) {
        refuse(call, draft->removed.words[0], NO_SUCH_PASSWORD);
    } else if (reply->code == KV__CODE__NOT_FOUND || reply->code == KV__CODE__EXISTS) {
        kv_redis_write_error(call->out, "ERR %s", reply->message);
    } else {
        kv_redis_write_failure(call, reply, call->out);
    }
}

static void ask_set(struct kv_redis_call *call)
{
    const struct draft *draft = call->memo;
    Kv__UserSet *set = kv_redis_ask_step(
        call, KV__REQUEST__COMMAND_USER_SET, &kv__user_set__descriptor, after_set);

    if (set) {
        *set = draft->set;
    }
}

static void begin_with(struct draft *draft, const Kv__User *user)
{
    draft->set.if_present = true;
    draft->was_enabled = user->enabled;
    draft->was_open = user->enabled && !user->has_password;
    draft->n_kept = draft->n_stored = user->n_passwords;
    snprintf(draft->rules, sizeof draft->rules, "%s", user->redis_rules);
    for (size_t i = 0; i < user->n_grants; i++) {
        const Kv__Grant *has = user->grants[i];

        draft->has_all[has->topics != 0] |=
            has->range->special == KV__KEY_RANGE__SPECIAL__ALL && has->read && has->write;
    }
}

static void after_read(struct kv_redis_call *call, const Kv__Reply *reply)
{
    struct draft *draft = call->memo;

    if (reply->code == KV__CODE__OK) {
        begin_with(draft, reply->user_list->users[0]);
    } else if (reply->code == KV__CODE__NOT_FOUND) {
        draft->set.if_absent = true;
        reset(draft);
    } else {
        kv_redis_write_failure(call, reply, call->out);
        return;
    }
    for (uint32_t i = FIRST_MODIFIER; i < call->n_words; i++) {
        const char *fault = apply(draft, i);

        if (fault) {
            refuse(call, i, fault);
            return;
        }
    }
    if (opens_by_mistake(draft)) {
        kv_redis_write_error(call->out,
                             "ERR Without a password the user default lets every client in: add "
                             "'nopass' to mean that, or 'off', or a password");
        return;
    }
    set_passwords(draft);
    ask_set(call);
}

void kv_redis_translate_acl_setuser(struct kv_redis_call *call)
{
    struct draft *draft;
    char *name;

    if (call->client->users.mode == KV__AUTH_MODE__AUTH_OFF) {
        kv_redis_write_error(call->out,
                             "ERR users are off, so every client may do everything: run kvctl auth "
                             "trial, make the users, then run kvctl auth on");
        return;
    }
    name = kv_redis_string(call, 2);
    if (name && (name[0] == '\0' || strchr(name, ' '))) {
        kv_redis_write_error(call->out, "ERR Usernames can't contain spaces or null characters");
        return;
    }
    draft = name ? kv_redis_alloc(call, sizeof *draft) : NULL;
    if (!draft) {
        return;
    }
    *draft =
        (struct draft){.call = call, .set = KV__USER_SET__INIT, .change = KV__GRANT_CHANGE__INIT};
    draft->set.name = name;
    draft->set.grants = &draft->change;
    draft->set.add_roles = draft->added_roles;
    draft->set.remove_roles = draft->removed_roles;
    draft->set.redis_rules = draft->rules;
    draft->change.grant = draft->grants;
    call->memo = draft;
    kv_redis_ask_user(call, name, after_read);
}
