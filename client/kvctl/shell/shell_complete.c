/* How a half line of kvctl shell may go on. */
#include "client/kvctl/shell/complete.h"
#include "client/kvctl/shell/shell.h"
#include "common/limits.h"

#include <stdlib.h>
#include <string.h>

/* The words before the one that is being typed, and that one. */
struct half {
    struct kvctl_line before;
    const char *word; /* "": a new one begins */
    size_t start;     /* of it in the text */
};

/* Where the last word begins, and which quote is open in it (0: none). */
static size_t find_last_word(const char *text, char *ret_quote)
{
    size_t start = strlen(text);
    bool in_word = false;
    char quote = '\0';

    for (size_t i = 0; text[i]; i++) {
        if (!in_word && !strchr(" \t", text[i])) {
            in_word = true;
            start = i;
        }
        if (text[i] == '\\' && quote != '\'' && text[i + 1]) {
            i++;
        } else if (quote) {
            quote = text[i] == quote ? '\0' : quote;
        } else if (text[i] == '"' || text[i] == '\'') {
            quote = text[i];
        } else if (strchr(" \t", text[i])) {
            in_word = false;
            start = strlen(text);
        }
    }
    *ret_quote = quote;
    return start;
}

static bool take_half(struct kv_arena *arena, const char *text, struct half *ret_half)
{
    size_t size = strlen(text);
    char *before = kv_arena_alloc(arena, size + 1);
    char *last = kv_arena_alloc(arena, size + 2);
    struct kvctl_line word;
    struct kv_error error;
    char quote;

    if (!before || !last) {
        return false;
    }
    ret_half->start = find_last_word(text, &quote);
    snprintf(before, size + 1, "%.*s", (int)ret_half->start, text);
    snprintf(last, size + 2, "%s%.1s", text + ret_half->start, quote ? &quote : "");
    if (kvctl_split(arena, before, &ret_half->before, &error) < 0 ||
        kvctl_split(arena, last, &word, &error) < 0) {
        return false;
    }
    ret_half->word = word.n_words ? word.words[0] : "";
    return true;
}

static void add(struct kvctl_completion *completion, const char *prefix, const char *word)
{
    if (strncmp(word, prefix, strlen(prefix)) != 0) {
        return;
    }
    for (size_t i = 0; i < completion->n; i++) {
        if (strcmp(completion->list[i], word) == 0) {
            return;
        }
    }
    if (completion->n == KVCTL_COMPLETIONS_MAX) {
        completion->more = true;
        return;
    }
    completion->list[completion->n] = strdup(word);
    completion->n += completion->list[completion->n] != NULL;
}

/* ---------------------------------------------------------------- keys */

static int add_range(struct kvctl_shell *shell,
                     struct kvctl_completion *completion,
                     const char *prefix,
                     bool permitted_only)
{
    struct kv_range_spec spec = {
        .kind = prefix[0] ? KV_RANGE_PREFIX : KV_RANGE_ALL,
        .start = kv_bytes_str(prefix),
    };
    /* From what the node has: it is only a help to type. */
    struct kv_range_options options = {
        .limit = KVCTL_COMPLETIONS_MAX + 1,
        .page_keys = KVCTL_COMPLETIONS_MAX + 1,
        .keys_only = true,
        .call = {.deadline_ms = KVCTL_COMPLETE_MS, .serializable = true},
        .permitted_only = permitted_only,
    };
    struct kv_range_iterator *iterator;
    struct kv_pair pair;
    int status = kv_range(shell->kvctl->client, &spec, &options, &iterator, NULL);

    if (status < 0) {
        return status;
    }
    while ((status = kv_range_next(iterator, &pair, NULL)) == 1) {
        char *key = strndup(pair.key.data, pair.key.size);

        /* One with a zero byte cannot be typed. */
        if (key && strlen(key) == pair.key.size) {
            add(completion, prefix, key);
        }
        free(key);
    }
    kv_range_close(iterator);
    return status;
}

/* A Tab must not count as a refusal, so only a cluster of an older version is asked for all keys.
 */
static void
add_keys(struct kvctl_shell *shell, struct kvctl_completion *completion, const char *prefix)
{
    if (add_range(shell, completion, prefix, true) == KV_UNSUPPORTED) {
        (void)add_range(shell, completion, prefix, false);
    }
}

struct shell_offers {
    struct kvctl_offers offers; /* first: add_offer gets it */
    struct kvctl_completion *completion;
};

static void add_offer(struct kvctl_offers *offers, const char *text, const char *help)
{
    (void)help;
    if (offers->lead == 0) {
        add(((struct shell_offers *)offers)->completion, offers->word, text);
    }
}

static void
complete_half(struct kvctl_shell *shell, const struct half *half, struct kvctl_completion *ret)
{
    struct shell_offers own = {
        .offers = {.word = half->word, .hidden = kvctl_connection_options, .add = add_offer},
        .completion = ret,
    };

    ret->start = half->start;
    if (kvctl_offer(&half->before, &own.offers) == KVCTL_WANTS_KEY && own.offers.lead == 0) {
        add_keys(shell, ret, half->word);
    }
    if (half->before.n_words == 0) {
        add(ret, half->word, "exit");
        add(ret, half->word, "timing");
    }
}

void kvctl_complete(struct kvctl_shell *shell,
                    const char *text,
                    struct kvctl_completion *ret_completion)
{
    struct kv_arena arena;
    struct half half;

    *ret_completion = (struct kvctl_completion){0};
    kv_arena_init(&arena, 4 * KV_MIB);
    if (take_half(&arena, text, &half)) {
        complete_half(shell, &half, ret_completion);
    }
    kv_arena_deinit(&arena);
}

void kvctl_completion_free(struct kvctl_completion *completion)
{
    for (size_t i = 0; i < completion->n; i++) {
        free(completion->list[i]);
    }
    *completion = (struct kvctl_completion){0};
}

const char *kvctl_hint(const char *text)
{
    const struct kvctl_command *command = NULL;
    struct kv_arena arena;
    struct half half;
    size_t used;

    kv_arena_init(&arena, 4 * KV_MIB);
    if (take_half(&arena, text, &half)) {
        command = kvctl_words_command(half.before.words, half.before.n_words, &used);
    }
    kv_arena_deinit(&arena);
    return command ? command->arguments : "";
}
