/* A line of text to the words of a command: the quoting of `kvctl shell` and of transactions. */
#include "client/kvctl/cli/cli.h"
#include "common/text/text.h"

#include <ctype.h>
#include <string.h>

/* What reads a line and writes words; out never overtakes the text that it came from. */
struct splitter {
    const char *p;
    char *out;
    struct kv_error *error;
};

static int hex(char c)
{
    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    c = (char)tolower((unsigned char)c);
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Behind the backslash. Outside of quotes C:\temp is more often a path than a tab. */
static int take_escape(struct splitter *splitter, bool quoted)
{
    static const char from[] = "nt\\\"' #";
    static const char to[] = "\n\t\\\"' #";
    char c = *splitter->p;
    const char *at = c ? strchr(from, c) : NULL;

    if (!quoted && c && strchr("ntx", c)) {
        return kv_error_set(splitter->error,
                            KV_INVALID,
                            "\\%c must be quoted: in double quotes it is %s, in single quotes a "
                            "backslash and a letter",
                            c,
                            c == 'n'   ? "a newline"
                            : c == 't' ? "a tab"
                                       : "a byte");
    }
    if (at) {
        *splitter->out++ = to[at - from];
        splitter->p++;
        return 0;
    }
    if (c == 'x' && hex(splitter->p[1]) >= 0 && hex(splitter->p[2]) >= 0) {
        int byte = hex(splitter->p[1]) * 16 + hex(splitter->p[2]);

        if (byte == 0) {
            return kv_error_set(
                splitter->error,
                KV_INVALID,
                "a word cannot hold a zero byte: read the value from a file (@FILE)");
        }
        *splitter->out++ = (char)byte;
        splitter->p += 3;
        return 0;
    }
    return kv_error_set(
        splitter->error,
        KV_INVALID,
        "\\%c is not an escape: use \\n \\t \\\\ \\\" \\' \\# \\xNN or a backslash before a "
        "space",
        c ? c : ' ');
}

static int take_quoted(struct splitter *splitter, char quote)
{
    splitter->p++;
    while (*splitter->p != quote) {
        if (*splitter->p == '\0') {
            return kv_error_set(splitter->error,
                                KV_INVALID,
                                "the closing %c is missing at the end of the line",
                                quote);
        }
        if (*splitter->p == '\\' && quote == '"') {
            splitter->p++;
            if (take_escape(splitter, true) < 0) {
                return KV_INVALID;
            }
        } else {
            *splitter->out++ = *splitter->p++;
        }
    }
    splitter->p++;
    return 0;
}

/* A quote within a word, as in {"debug":true}, is part of it, and so is what it holds: that ends in
 * the same word. */
static int take_inner_quote(struct splitter *splitter)
{
    const char *start = splitter->p;
    size_t size = 1;

    while (start[size] && start[size] != *start && !strchr(" \t\r\n", start[size])) {
        size += start[size] == '\\' && start[size + 1] == *start ? 2 : 1;
    }
    if (start[size] != *start) {
        return kv_error_set(splitter->error,
                            KV_INVALID,
                            "the quote in %.40s... does not end before the next space: put quotes "
                            "around the whole value",
                            start);
    }
    memcpy(splitter->out, start, size + 1);
    splitter->out += size + 1;
    splitter->p += size + 1;
    return 0;
}

/* A quote that begins a word, or an option's value (--prefix="a b"), is none of its bytes. */
static int take_word(struct splitter *splitter)
{
    const char *start = splitter->p;
    bool quotes = *start == '\'' || *start == '"';
    int status = 0;

    while (status == 0 && *splitter->p && !strchr(" \t\r\n", *splitter->p)) {
        char c = *splitter->p;

        if (c == '\'' || c == '"') {
            status = quotes ? take_quoted(splitter, c) : take_inner_quote(splitter);
        } else if (c == '\\') {
            splitter->p++;
            status = take_escape(splitter, false);
        } else {
            *splitter->out++ = *splitter->p++;
            quotes = quotes || (c == '=' && start[0] == '-' && start[1] == '-' &&
                                strcspn(start, "=") == (size_t)(splitter->p - start) - 1 &&
                                (*splitter->p == '\'' || *splitter->p == '"'));
        }
    }
    *splitter->out++ = '\0';
    return status;
}

/* A file whose lines end with \r alone is one line: a comment at its top would hide the commands.
 */
static bool hides_text(const char *comment)
{
    const char *end = strchr(comment, '\r');

    return end && end[strspn(end, "\r\n")] != '\0';
}

int kvctl_split(struct kv_arena *arena,
                const char *line,
                struct kvctl_line *ret_line,
                struct kv_error *ret_error)
{
    size_t size = strlen(line);
    /* A word of one byte and a space; its copy is no longer, with its end. */
    const char **words = kv_arena_alloc(arena, (size / 2 + 2) * sizeof *words);
    char *text = kv_arena_alloc(arena, size + 2);
    struct splitter splitter = {line, text, ret_error};
    size_t n = 0;

    if (!words || !text) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory for the line");
    }
    for (;;) {
        splitter.p += strspn(splitter.p, " \t\r\n");
        if (*splitter.p == '#' && hides_text(splitter.p)) {
            return kv_error_set(
                ret_error,
                KV_INVALID,
                "a carriage return is in this comment: end lines with a newline, or "
                "the text after it is ignored");
        }
        if (*splitter.p == '\0' || *splitter.p == '#') {
            break;
        }
        words[n++] = splitter.out;
        if (take_word(&splitter) < 0) {
            return KV_INVALID;
        }
    }
    *ret_line = (struct kvctl_line){words, n};
    return 0;
}

void kvctl_quote(FILE *file, const char *word)
{
    const char *end = word + strlen(word);
    size_t n_escaped = 0; /* bytes of a control character that are still to come */

    if (*word && word[strcspn(word, " \"'\\#")] == '\0' && !kvctl_has_control(kv_bytes_str(word))) {
        fputs(word, file);
        return;
    }
    fputc('"', file);
    for (const char *p = word; *p; p++) {
        switch (*p) {
        case '\n':
            fputs("\\n", file);
            break;
        case '\t':
            fputs("\\t", file);
            break;
        case '"':
        case '\\':
            fprintf(file, "\\%c", *p);
            break;
        default:
            n_escaped =
                n_escaped ? n_escaped : kv_utf8_control((const uint8_t *)p, (size_t)(end - p));
            if (n_escaped > 0) {
                n_escaped--;
                fprintf(file, "\\x%02x", (unsigned char)*p);
            } else {
                fputc(*p, file);
            }
        }
    }
    fputc('"', file);
}

static bool is_plain_for_bash(uint8_t c)
{
    return (c < 0x80 && isalnum(c)) || (c != '\0' && strchr("%+,-./:=@_", c));
}

void kvctl_quote_for_bash(FILE *file, struct kv_bytes word)
{
    const uint8_t *bytes = word.data;
    bool is_plain = word.size > 0;
    bool is_printable = true;

    for (size_t i = 0; i < word.size; i++) {
        is_plain = is_plain && is_plain_for_bash(bytes[i]);
        is_printable = is_printable && bytes[i] >= ' ' && bytes[i] <= '~' && bytes[i] != '\'';
    }
    fputs(is_plain ? "" : is_printable ? "'" : "$'", file);
    for (size_t i = 0; i < word.size; i++) {
        const bool stays = bytes[i] >= ' ' && bytes[i] <= '~' && !strchr("'\\", bytes[i]);

        fprintf(file, is_printable || stays ? "%c" : "\\x%02x", bytes[i]);
    }
    fputs(is_plain ? "" : "'", file);
}
