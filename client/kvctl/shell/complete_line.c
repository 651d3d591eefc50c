/* Completion for bash, zsh and fish. Their scripts (completion.*) only pass the line on. */
#include "client/kvctl/cli/login.h"
#include "client/kvctl/shell/complete.h"
#include "common/limits.h"

#include <glob.h>
#include <stdlib.h>
#include <string.h>

enum {
    OFFERS_MAX = 200, /* keys: more do not fit a screen */
    PAGE_KEYS = 64,   /* of one request; most of them may be in one folder, which is skipped */
};

enum shell { BASH, ZSH, FISH, N_SHELLS };

struct line {
    char *text;         /* owned: the words, with a zero after each */
    const char **words; /* owned; the last one is at the cursor, and may be empty */
    size_t n_words;
    char quote; /* that is open at the cursor; 0: none */
};

struct completion {
    struct kvctl_offers offers; /* first: add() gets it */
    enum shell shell;
    FILE *out;
    struct line line;
    size_t kept; /* bytes of the word that bash does not replace */
};

/* ---------------------------------------------------------------- the line */

/* Splits by the quotes of sh, and expands nothing. The caller frees the line, also after a failure.
 */
static bool split(const char *text, size_t size, struct line *line)
{
    bool in_word = false;
    char *to = line->text = calloc(size + 1, 1);

    line->words = calloc(size + 1, sizeof *line->words);
    if (!line->text || !line->words) {
        return false;
    }
    line->words[line->n_words++] = to;
    for (size_t i = 0; i < size; i++) {
        const char c = text[i];
        const bool is_gap = !line->quote && strchr(" \t\n", c);

        if (is_gap && in_word) {
            line->words[line->n_words++] = ++to;
        } else if (c == '\\' && line->quote != '\'' &&
                   (!line->quote || (i + 1 < size && strchr("\"\\$`", text[i + 1])))) {
            if (++i < size) {
                *to++ = text[i];
            }
        } else if (line->quote ? c == line->quote : c == '"' || c == '\'') {
            line->quote = (char)(line->quote ? '\0' : c);
        } else if (!is_gap) {
            *to++ = c;
        }
        in_word = !is_gap;
    }
    return true;
}

static void free_line(struct line *line)
{
    free(line->text);
    free(line->words);
}

/* Bash replaces only what follows an open quote, a colon or an equals sign. */
static size_t count_kept(const char *text, const char *tail)
{
    const size_t size = strlen(text);
    struct line head = {0};
    size_t kept = 0;

    if (strlen(tail) <= size && split(text, size - strlen(tail), &head)) {
        kept = strlen(head.words[head.n_words - 1]);
    }
    free_line(&head);
    return kept;
}

/* ---------------------------------------------------------------- words */

/* Bash inserts the text as it is. A key is the data of others, and must not become a command. */
static void print_for_bash(FILE *out, const char *text, char quote)
{
    const char *special = quote == '\'' ? "'" : quote ? "\"\\$`!" : " !\"#$&'()*;<>?[\\]^`{|}~";

    for (const char *p = text; *p; p++) {
        if (!strchr(special, *p)) {
            fputc(*p, out);
        } else if (!quote) {
            fprintf(out, "\\%c", *p);
        } else {
            /* Bash takes a quote at the start for the opening one, and at the end for the closing
             * one. */
            fprintf(out, "%.*s%c\\%c%c%.*s", p == text, &quote, quote, *p, quote, !p[1], &quote);
        }
    }
}

/* Control characters would act on the terminal, or begin another line of this output. */
static bool is_printable(struct kv_bytes text)
{
    return !kvctl_has_control(text) && kvctl_is_text(text);
}

static void add(struct kvctl_offers *offers, const char *text, const char *help)
{
    const struct completion *completion = (const struct completion *)offers;
    char word[2 * KV_KEY_BYTES_MAX];
    const int size = snprintf(word, sizeof word, "%.*s%s", (int)offers->lead, offers->word, text);

    if ((size_t)size >= sizeof word || (size_t)size < completion->kept ||
        !is_printable(kv_bytes_str(word))) {
        return;
    }
    if (completion->shell == BASH) {
        print_for_bash(completion->out, word + completion->kept, completion->line.quote);
    } else {
        fprintf(completion->out, "%s%s%s", word, help[0] ? "\t" : "", help);
    }
    fputc('\n', completion->out);
}

/* The shells list files only for a whole word, not after @ or --ca=. */
static void add_files(struct completion *completion, bool only_directories)
{
    const char *typed = completion->offers.word + completion->offers.lead;
    char pattern[KV_KEY_BYTES_MAX];
    glob_t found;

    snprintf(pattern, sizeof pattern, "%s*%s", typed, only_directories ? "/" : "");
    if (glob(pattern, GLOB_MARK, NULL, &found) == 0) {
        for (size_t i = 0; i < found.gl_pathc; i++) {
            add(&completion->offers, found.gl_pathv[i], "");
        }
    }
    globfree(&found);
}

/* ---------------------------------------------------------------- keys */

/* Keys are offered as files are: up to the next slash or colon. */
struct walk {
    struct completion *completion;
    struct kv_client *client;
    struct kv_bytes typed;
    struct kv_range_options options;
    char last[KV_KEY_BYTES_MAX + 2]; /* the offer before */
    size_t last_size;
    size_t n_offers;
};

static bool is_separator(char c)
{
    return c == '/' || c == ':';
}

/* Returns false for a key that does not begin with the typed text. */
static bool add_key(struct walk *walk, struct kv_bytes key)
{
    const char *text = key.data;
    size_t size = walk->typed.size;

    if (key.size < size || key.size > KV_KEY_BYTES_MAX ||
        memcmp(text, walk->typed.data, size) != 0) {
        return false;
    }
    while (size < key.size && !is_separator(text[size++])) {
    }
    if (size != walk->last_size || memcmp(text, walk->last, size) != 0) {
        memcpy(walk->last, text, size);
        walk->last[size] = '\0';
        walk->last_size = size;
        walk->n_offers++;
        if (strlen(walk->last) == size) {
            add(&walk->completion->offers, walk->last, "");
        }
    }
    return true;
}

/* Returns 1 if more keys may follow, 0 at their end, or an error. */
static int read_page(struct walk *walk, const struct kv_range_spec *spec)
{
    struct kv_range_iterator *iterator;
    struct kv_pair pair;
    size_t n = 0;
    int status = kv_range(walk->client, spec, &walk->options, &iterator, NULL);

    if (status < 0) {
        return status;
    }
    while ((status = kv_range_next(iterator, &pair, NULL)) == 1 && add_key(walk, pair.key)) {
        n++;
    }
    kv_range_close(iterator);
    return status < 0 ? status : n == walk->options.limit;
}

/* Returns the least key after the last offer, and after all keys in it if it is a folder. */
static struct kv_bytes next_start(const struct walk *walk, char *room)
{
    const size_t size = walk->last_size;

    memcpy(room, walk->last, size + 1);
    if (size > walk->typed.size && is_separator(room[size - 1])) {
        room[size - 1]++;
        return kv_bytes_of(room, size);
    }
    return kv_bytes_of(room, size + 1);
}

static void walk_keys(struct walk *walk)
{
    const int64_t until_ms = kvctl_now_ms() + KVCTL_COMPLETE_MS;
    const struct kv_range_spec all = {.kind = walk->typed.size ? KV_RANGE_PREFIX : KV_RANGE_ALL,
                                      .start = walk->typed};
    char room[sizeof walk->last];
    int status = read_page(walk, &all);

    /* A Tab must not count as a refusal, so only an older cluster is asked for all keys. */
    if (status == KV_UNSUPPORTED) {
        walk->options.permitted_only = false;
        status = read_page(walk, &all);
    }
    while (status == 1 && walk->n_offers < OFFERS_MAX && kvctl_now_ms() < until_ms) {
        const struct kv_range_spec rest = {.kind = KV_RANGE_FROM, .start = next_start(walk, room)};

        status = read_page(walk, &rest);
    }
    /* A shell inserts what all offers begin with. With the last key that is true of all keys. */
    if (status != 0 && walk->n_offers > 0) {
        walk->options.descending = true;
        walk->options.limit = 1;
        (void)read_page(walk, &all);
    }
}

/* Copies the options of the connection from the line. */
static void take_connection(const struct line *line, struct kvctl_args *args)
{
    for (size_t i = 1; i + 1 < line->n_words && strcmp(line->words[i], "--") != 0; i++) {
        const struct kvctl_option *option = kvctl_word_option(NULL, line->words[i]);
        const char *equals = strchr(line->words[i], '=');

        if (option && kvctl_options_have(kvctl_connection_options, option->id)) {
            args->set[option->id] = true;
            if (option->type != KVCTL_FLAG) {
                args->strings[option->id] = equals ? equals + 1 : line->words[++i];
            }
        }
    }
}

static void add_keys(struct completion *completion)
{
    struct kvctl_login login = {.asks_nothing = true};
    struct kvctl kvctl = {.login = &login, .err = fopen("/dev/null", "we")};
    struct walk walk = {
        .completion = completion,
        .typed = kv_bytes_str(completion->offers.word + completion->offers.lead),
        .options = {.limit = PAGE_KEYS,
                    .page_keys = PAGE_KEYS,
                    .keys_only = true,
                    .call = {.deadline_ms = KVCTL_COMPLETE_MS, .serializable = true},
                    .permitted_only = true},
    };

    if (!kvctl.err) {
        return;
    }
    kvctl.out = kvctl.err;
    kvctl.args.command = kvctl_find_command("ls");
    take_connection(&completion->line, &kvctl.args);
    if (kvctl_database_choose(&kvctl) == KVCTL_OK && kvctl_login_prepare(&kvctl) == KVCTL_OK &&
        kvctl_open(&kvctl, kvctl.endpoints, &walk.client) == KVCTL_OK) {
        kvctl.client = walk.client;
        kvctl_database_enter(&kvctl, kvctl_database_for(&kvctl));
        walk_keys(&walk);
        kv_client_close(walk.client);
    }
    kvctl_login_forget(&login);
    fclose(kvctl.err);
}

/* ---------------------------------------------------------------- the command */

static void complete(struct completion *completion)
{
    static const char *const kinds[] = {
        [KVCTL_WANTS_FILE] = "files",
        [KVCTL_WANTS_DIRECTORY] = "directories",
        [KVCTL_WANTS_PROGRAM] = "programs",
    };
    const struct line *line = &completion->line;
    const struct kvctl_line before = {line->words + 1, line->n_words - 2};
    const char *kind = "words";
    enum kvctl_wanted wanted;

    completion->offers = (struct kvctl_offers){.word = line->words[line->n_words - 1], .add = add};
    wanted = kvctl_offer(&before, &completion->offers);
    if (wanted == KVCTL_WANTS_KEY) {
        add_keys(completion);
    } else if (wanted != KVCTL_WANTS_NO_MORE && completion->offers.lead == 0) {
        kind = kinds[wanted];
    } else if (wanted == KVCTL_WANTS_FILE || wanted == KVCTL_WANTS_DIRECTORY) {
        add_files(completion, wanted == KVCTL_WANTS_DIRECTORY);
    }
    fprintf(completion->out, "%s\n", kind);
}

int kvctl_complete_line(int argc, const char *const *argv, FILE *out)
{
    static const char *const shells[] = {[BASH] = "bash", [ZSH] = "zsh", [FISH] = "fish"};
    struct completion completion = {.out = out};

    while (argc > 0 && completion.shell < N_SHELLS &&
           strcmp(argv[0], shells[completion.shell]) != 0) {
        completion.shell++;
    }
    if (completion.shell == N_SHELLS || argc != (completion.shell == BASH ? 3 : 2)) {
        return KVCTL_USAGE;
    }
    completion.kept = completion.shell == BASH ? count_kept(argv[1], argv[2]) : 0;
    if (split(argv[1], strlen(argv[1]), &completion.line) && completion.line.n_words > 1) {
        complete(&completion);
    }
    free_line(&completion.line);
    return KVCTL_OK;
}
