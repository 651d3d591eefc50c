/* What an unknown word may have meant. Meaning counts before spelling. */
#include "client/kvctl/cli/foreign.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#define COUNT_OF(array) (sizeof(array) / sizeof(array)[0])

enum {
    NAME_BYTES_MAX = 64,
    EDITS_MAX = 3,
    WORD_BYTES_MIN = 3, /* of an abbreviation, or a word without its plural s */
    SUGGESTIONS_MAX = 3,
};

/* Words for a task that are not in the name of its command. */
static const struct {
    const char *command;
    const char *words;
} command_synonyms[] = {
    {"put", "write store add create insert update cas"},
    {"get", "read show cat fetch print"},
    {"del", "remove erase clear purge drop flush"},
    {"ls", "dir tree"},
    {"keys", "find search grep"},
    {"usage", "du bigkeys memkeys biggest largest space memory"},
    {"incr", "increment"},
    {"decr", "decrement"},
    {"limit", "throttle ratelimit"},
    {"rpush", "push enqueue queue"},
    {"blpop", "pop dequeue queue"},
    {"zadd", "leaderboard"},
    {"history", "log versions revisions"},
    {"rollback", "undo revert"},
    {"import", "load migrate"},
    {"txn", "transaction begin"},
    {"watch", "tail follow listen"},
    {"publish", "pub send pubsub"},
    {"subscribe", "sub pubsub"},
    {"topics", "channels"},
    {"lock", "mutex semaphore"},
    {"elect", "election campaign"},
    {"config list", "settings"},
    {"status", "stat stats state uptime memory"},
    {"health", "ready healthcheck"},
    {"member list", "node nodes peers replicas voters"},
    {"top", "metrics latency"},
    {"clients", "connections kill"},
    {"log-level", "loglevel verbosity"},
    {"snapshot save", "backup"},
    {"snapshot list", "backups"},
    {"leader transfer", "failover stepdown"},
    {"shell", "repl interactive connect"},
    {"user passwd", "password"},
    {"role grant", "permission permissions acl"},
    {"cert ca", "tls ssl"},
};

static const struct {
    enum kvctl_option_id option;
    const char *words;
} option_synonyms[] = {
    {KVCTL_TTL, "expire expires expiry ex px lifetime"},
    {KVCTL_YES, "force confirm"},
    {KVCTL_PREFIX, "recursive recurse"},
    {KVCTL_IS_PREFIX, "recursive recurse"},
    {KVCTL_LIMIT, "count max top first"},
    {KVCTL_COUNT, "limit max once"},
    {KVCTL_DESC, "reverse"},
    {KVCTL_REV, "reverse desc"},
    {KVCTL_AT, "revision"},
    {KVCTL_START_REVISION, "revision since"},
    {KVCTL_IF_ABSENT, "nx create"},
    {KVCTL_IF_PRESENT, "xx"},
    {KVCTL_SORT, "sort"},
    {KVCTL_ORDER, "sort-by order"},
    {KVCTL_NODE_ID, "node"},
    {KVCTL_TRY, "no-wait nowait nonblock"},
    {KVCTL_REMOVED, "without gone"},
    {KVCTL_ENDPOINTS, "server address addr url"},
    {KVCTL_OUTPUT, "format"},
    {KVCTL_TIMEOUT, "deadline wait"},
    {KVCTL_SERIALIZABLE, "stale"},
    {KVCTL_TLS, "ssl"},
    {KVCTL_USER, "username login"},
};

/* ---------------------------------------------------------------- spelling */

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

static bool is_same(char a, char b)
{
    return tolower((unsigned char)a) == tolower((unsigned char)b);
}

/* Counts the typing errors that make the text of the first n bytes of the name. Two swapped letters
 * are one error (optimal string alignment). SIZE_MAX: more than one in three letters. */
static size_t count_typos(const char *text, const char *name, size_t n)
{
    size_t rows[3][NAME_BYTES_MAX + 1] = {{0}};
    const size_t size = strlen(text);

    if (n > NAME_BYTES_MAX || size > NAME_BYTES_MAX) {
        return SIZE_MAX;
    }
    for (size_t j = 0; j <= n; j++) {
        rows[0][j] = j;
    }
    for (size_t i = 1; i <= size; i++) {
        const size_t *above = rows[(i - 1) % 3];
        size_t *row = rows[i % 3];

        row[0] = i;
        for (size_t j = 1; j <= n; j++) {
            row[j] = least(above[j - 1] + !is_same(text[i - 1], name[j - 1]),
                           least(above[j], row[j - 1]) + 1);
            if (i > 1 && j > 1 && is_same(text[i - 1], name[j - 2]) &&
                is_same(text[i - 2], name[j - 1])) {
                row[j] = least(row[j], rows[(i - 2) % 3][j - 2] + 1);
            }
        }
    }
    return rows[size % 3][n] <= least((size + 1) / 3, EDITS_MAX) ? rows[size % 3][n] : SIZE_MAX;
}

/* The same for the nearest word of a list with spaces. */
static size_t count_typos_among(const char *text, const char *words)
{
    size_t typos = SIZE_MAX;

    while (*words) {
        const size_t size = strcspn(words, " ,;");

        typos = least(typos, count_typos(text, words, size));
        words += size + strspn(words + size, " ,;");
    }
    return typos;
}

static bool abbreviates(const char *text, const char *name)
{
    return strlen(text) >= WORD_BYTES_MIN && strncasecmp(text, name, strlen(text)) == 0;
}

/* Returns the size of the word without a plural s. */
static size_t singular_size(const char *word)
{
    const size_t size = strlen(word);

    return size - (size > WORD_BYTES_MIN && is_same(word[size - 1], 's'));
}

const char *kvctl_nearest(const char *text, const char *(*name_of)(size_t i), size_t n_names)
{
    const char *nearest = NULL;
    size_t fewest = SIZE_MAX;

    for (size_t i = 0; i < n_names; i++) {
        const size_t typos = count_typos(text, name_of(i), strlen(name_of(i)));

        if (typos < fewest) {
            fewest = typos;
            nearest = name_of(i);
        }
    }
    return nearest;
}

const char *kvctl_nearest_in(const char *text, const char *const *names, size_t n_names)
{
    const char *nearest = NULL;
    size_t fewest = SIZE_MAX;

    for (size_t i = 0; i < n_names; i++) {
        const size_t typos = count_typos(text, names[i], strlen(names[i]));

        nearest = typos < fewest ? names[i] : nearest;
        fewest = typos < fewest ? typos : fewest;
    }
    return nearest;
}

/* ---------------------------------------------------------------- options */

static bool takes(const struct kvctl_command *command, size_t id)
{
    return !command || kvctl_is_global_option(id) || kvctl_has_option(command, id);
}

const char *kvctl_option_synonym(const struct kvctl_command *command, const char *name)
{
    for (size_t i = 0; i < COUNT_OF(option_synonyms); i++) {
        const enum kvctl_option_id id = option_synonyms[i].option;

        if (takes(command, id) && count_typos_among(name, option_synonyms[i].words) == 0) {
            return kvctl_options[id].name;
        }
    }
    return NULL;
}

const char *kvctl_suggest_option(const struct kvctl_command *command, const char *name)
{
    const char *found = kvctl_option_synonym(command, name);
    size_t lowest = found ? 0 : SIZE_MAX;

    for (size_t i = 0; i < kvctl_n_options; i++) {
        const struct kvctl_option *option = &kvctl_options[i];
        const size_t typos = least(count_typos_among(name, option->name),
                                   abbreviates(name, option->name) ? 1 : SIZE_MAX);

        /* Of two that are as near, the command's own option is the likelier. */
        if (typos != SIZE_MAX && takes(command, i) &&
            2 * typos + kvctl_is_global_option(i) < lowest) {
            lowest = 2 * typos + kvctl_is_global_option(i);
            found = option->name;
        }
    }
    return found;
}

/* ---------------------------------------------------------------- commands */

static const char *synonyms_of(const struct kvctl_command *command)
{
    for (size_t i = 0; i < COUNT_OF(command_synonyms); i++) {
        if (strcmp(command_synonyms[i].command, command->name) == 0) {
            return command_synonyms[i].words;
        }
    }
    return "";
}

static bool mentions(const char *text, const char *word)
{
    const size_t size = singular_size(word);

    for (size_t i = 0; text && text[i]; i++) {
        if ((i == 0 || !isalpha((unsigned char)text[i - 1])) &&
            strncasecmp(text + i, word, size) == 0) {
            return true;
        }
    }
    return false;
}

bool kvctl_command_mentions(const struct kvctl_command *command, const char *text, bool deeply)
{
    const struct kvctl_alias *alias = kvctl_find_alias(text);

    for (size_t i = 0; deeply && i < kvctl_n_options; i++) {
        if (kvctl_has_option(command, i) &&
            mentions(kvctl_options[i].name, text + strspn(text, "-"))) {
            return true;
        }
    }
    return strstr(command->name, text) || mentions(command->name, text) ||
           mentions(command->summary, text) || mentions(synonyms_of(command), text) ||
           (alias && strcmp(alias->command, command->name) == 0) ||
           (deeply && mentions(command->details, text));
}

/* How the typed words fit a command, the best first. */
enum fit {
    FIT_TWO_WORDS, /* add user, users add */
    FIT_MEANING,   /* backup, members */
    FIT_NAME_PART, /* upgrade, locks */
    FIT_TYPO,      /* gte */
    FIT_LOOSELY,   /* bakup, snap */
    FIT_SUMMARY,   /* intersection */
    FIT_TWO_TYPOS,
    FIT_NONE,
};

static size_t count_typos_in_name(const char *text, const struct kvctl_command *command)
{
    size_t typos = count_typos(text, command->name, strlen(command->name));
    const struct kvctl_alias *alias;

    for (size_t i = 0; (alias = kvctl_alias_at(i)) != NULL; i++) {
        if (strcmp(alias->command, command->name) == 0) {
            typos = least(typos, count_typos(text, alias->name, strlen(alias->name)));
        }
    }
    return typos;
}

static bool is_near_pair(const struct kvctl_command *command, const char *first, const char *second)
{
    char text[2 * NAME_BYTES_MAX];

    snprintf(text, sizeof text, "%.60s %.60s", first, second);
    return strchr(command->name, ' ') && count_typos_in_name(text, command) <= 1;
}

static enum fit fit_of(const struct kvctl_command *command, const char *word, const char *next)
{
    const size_t typos = count_typos_in_name(word, command);
    const size_t synonym_typos = count_typos_among(word, synonyms_of(command));
    const size_t part_typos = count_typos_among(word, command->name);
    const bool is_long = strlen(word) > WORD_BYTES_MIN + 1;
    char singular[NAME_BYTES_MAX];

    snprintf(singular, sizeof singular, "%.*s", (int)least(singular_size(word), 60), word);
    if (next && (is_near_pair(command, word, next) || is_near_pair(command, next, word))) {
        return FIT_TWO_WORDS;
    }
    if (synonym_typos == 0 || (is_long && is_near_pair(command, singular, "list"))) {
        return FIT_MEANING;
    }
    if (part_typos == 0 || count_typos_among(singular, command->name) == 0) {
        return FIT_NAME_PART;
    }
    if (typos == 1) {
        return FIT_TYPO;
    }
    if ((is_long && least(synonym_typos, part_typos) == 1) || abbreviates(word, command->name)) {
        return FIT_LOOSELY;
    }
    if (is_long && mentions(command->summary, word)) {
        return FIT_SUMMARY;
    }
    /* Two errors make many other words of a short one. */
    return typos == 2 && strlen(word) > (size_t)2 * WORD_BYTES_MIN ? FIT_TWO_TYPOS : FIT_NONE;
}

/* Writes the names of the commands that fit best, or the help of a group; "": none fits. */
static void list_fitting(const char *word, const char *next, char *ret_text, size_t size)
{
    const struct kvctl_command *command;
    enum fit best = FIT_TWO_TYPOS;
    size_t used = 0;
    size_t n = 0;

    ret_text[0] = '\0';
    for (size_t i = 0; (command = kvctl_command_at(i)) != NULL; i++) {
        const enum fit fit = fit_of(command, word, next);

        if (fit < best) {
            best = fit;
            used = n = 0;
        }
        if (fit == best && n++ < SUGGESTIONS_MAX && used < size) {
            used += (size_t)snprintf(
                ret_text + used, size - used, "%s\"%s\"", used ? " or " : "", command->name);
        }
    }
    for (size_t g = 0; g < kvctl_n_groups && best > FIT_TYPO; g++) {
        if (abbreviates(word, kvctl_groups[g]->name)) {
            snprintf(ret_text, size, "\"help %s\"", kvctl_groups[g]->name);
        }
    }
}

/* "config list, config get and config set" for config; "": no command has two words of which it is
 * the first. */
static void list_commands(const char *first, char *ret_text, size_t size)
{
    size_t length = strlen(first);
    size_t used = 0;

    ret_text[0] = '\0';
    for (size_t i = 0; i < kvctl_n_commands() && used < size; i++) {
        const char *name = kvctl_command_at(i)->name;

        if (strncasecmp(name, first, length) == 0 && name[length] == ' ') {
            used += (size_t)snprintf(ret_text + used, size - used, "%s%s", used ? ", " : "", name);
        }
    }
}

void kvctl_unknown_command(const char *const *words, size_t n_words, struct kv_error *ret_error)
{
    /* Redis has AUTH PASSWORD. */
    const bool has_second = n_words > 1 && strcasecmp(words[0], "auth") != 0;
    const char *name;
    const char *hint = kvctl_command_hint(words, n_words, &name);
    char commands[256];

    if (hint) {
        kv_error_set(ret_error, KV_INVALID, "unknown command \"%s\": %s", name, hint);
        return;
    }
    list_commands(words[0], commands, sizeof commands);
    if (commands[0]) {
        kv_error_set(ret_error,
                     KV_INVALID,
                     "unknown command \"%.60s%s%.60s\", there are: %s",
                     words[0],
                     has_second ? " " : "",
                     has_second ? words[1] : "",
                     commands);
        return;
    }
    list_fitting(words[0], n_words > 1 ? words[1] : NULL, commands, sizeof commands);
    kv_error_set(ret_error,
                 KV_INVALID,
                 "unknown command \"%.100s\"%s%s%s",
                 words[0],
                 commands[0] ? ", did you mean " : "; see kvctl help, or kvctl help --search WORD",
                 commands,
                 commands[0] ? "?" : "");
}
