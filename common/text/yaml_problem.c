#include "common/text/yaml_problem.h"

#include <string.h>

/* Whether the line, counted from 0, is indented with a tab. */
static bool has_tab(struct kv_slice text, size_t line)
{
    size_t i = 0;

    for (; line > 0 && i < text.size; i++) {
        line -= text.data[i] == '\n';
    }
    while (i < text.size && text.data[i] == ' ') {
        i++;
    }
    return i < text.size && text.data[i] == '\t';
}

const char *kv_yaml_problem(struct kv_slice text,
                            const char *problem,
                            size_t problem_line,
                            size_t context_line,
                            size_t *ret_line)
{
    static const struct {
        const char *problem;
        const char *words;
    } rows[] = {
        {"mapping values are not allowed",
         "this line has a second colon, or is indented more than the line before: quote the value, "
         "or correct the indentation"},
        {"cannot start any token", "a text that begins with this character must be quoted"},
        {"could not find expected ':'", "a colon is missing: KEY: VALUE"},
        {"expected <document start>", "expected lines of KEY: VALUE, found something else"},
        {"control characters are not allowed",
         "this line has a control character: write it as \\xNN in double quotes, such as "
         "\"\\x1b\""},
        {"did not find expected key",
         "this line does not fit the lines before it: check the indentation and the quotes"},
        {"did not find expected '-' indicator",
         "this line does not fit the lines before it: check the indentation and the quotes"},
    };

    *ret_line = problem_line + 1;
    if (has_tab(text, problem_line)) {
        return "this line is indented with a tab: use spaces in YAML";
    }
    if (!problem) {
        return "this is not YAML";
    }
    if (strstr(problem, "unexpected end of stream") && context_line < problem_line) {
        *ret_line = context_line + 1;
        return "the closing quote of this text is missing";
    }
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (strstr(problem, rows[i].problem)) {
            return rows[i].words;
        }
    }
    return problem;
}
