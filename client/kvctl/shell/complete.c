#include "client/kvctl/shell/complete.h"
#include "client/kvctl/activity/activity.h"
#include "client/kvctl/kvctl.h"

#include <string.h>

enum { NAME_BYTES = 64 };

/* What the words before the cursor say. */
struct place {
    const char *names[2]; /* the first words that are no options */
    size_t n_words;       /* all such words */
    const struct kvctl_command *command;
    size_t n_name_words;
    const struct kvctl_option *option; /* that waits for its value */
    bool options_ended;
    const struct kvctl_command *help; /* if the words began with that command */
};

static struct place find_place(const struct kvctl_line *before)
{
    struct place place = {.command = NULL};

    for (size_t i = 0; i < before->n_words; i++) {
        const char *word = before->words[i];
        const struct kvctl_option *option =
            place.options_ended ? NULL : kvctl_word_option(place.command, word);

        if (place.option) {
            place.option = NULL;
        } else if (option) {
            place.option = option->type == KVCTL_FLAG || strchr(word, '=') ? NULL : option;
        } else if (!place.options_ended && strcmp(word, "--") == 0) {
            place.options_ended = true;
        } else if (!place.command && place.n_words < 2) {
            place.names[place.n_words++] = word;
            place.command = kvctl_words_command(place.names, place.n_words, &place.n_name_words);
            if (place.command && place.command->run == kvctl_run_help) {
                /* Its arguments are the name of a command. */
                place = (struct place){.help = place.command};
            }
        } else {
            place.n_words++;
        }
    }
    return place;
}

static void offer(struct kvctl_offers *offers, const char *text, size_t size, const char *help)
{
    const char *typed = offers->word + offers->lead;
    char word[NAME_BYTES];

    snprintf(word, sizeof word, "%.*s", (int)size, text);
    if (strncmp(word, typed, strlen(typed)) == 0) {
        offers->add(offers, word, help);
    }
}

/* ---------------------------------------------------------------- commands and options */

static void offer_first_words(struct kvctl_offers *offers)
{
    const struct kvctl_command *command;

    for (size_t i = 0; (command = kvctl_command_at(i)) != NULL; i++) {
        const size_t size = strcspn(command->name, " ");

        /* The commands with the same first word follow each other. */
        if (i == 0 || strncmp(kvctl_command_at(i - 1)->name, command->name, size + 1) != 0) {
            offer(offers, command->name, size, command->name[size] ? "" : command->summary);
        }
    }
}

static void offer_groups(struct kvctl_offers *offers)
{
    for (size_t g = 0; g < kvctl_n_groups; g++) {
        const struct kvctl_group *group = kvctl_groups[g];
        const size_t size = strlen(group->name);
        bool is_first_word = false;

        for (size_t i = 0; i < group->n_commands; i++) {
            is_first_word |= strncmp(group->commands[i].name, group->name, size) == 0;
        }
        if (!is_first_word) {
            offer(offers, group->name, size, group->title);
        }
    }
}

static void offer_second_words(struct kvctl_offers *offers, const char *first)
{
    const size_t size = strlen(first);
    const struct kvctl_command *command;

    for (size_t i = 0; (command = kvctl_command_at(i)) != NULL; i++) {
        if (strncmp(command->name, first, size) == 0 && command->name[size] == ' ') {
            const char *second = command->name + size + 1;

            offer(offers, second, strlen(second), command->summary);
        }
    }
}

static void offer_options(struct kvctl_offers *offers, const struct kvctl_command *command)
{
    for (size_t i = 0; i < kvctl_n_options; i++) {
        const bool is_own = command ? kvctl_has_option(command, i) : i == KVCTL_VERSION;
        char name[NAME_BYTES];

        if ((is_own || kvctl_is_global_option(i)) && !kvctl_options_have(offers->hidden, i)) {
            snprintf(name, sizeof name, "--%s", kvctl_options[i].name);
            offer(offers, name, strlen(name), kvctl_options[i].help);
        }
    }
}

/* ---------------------------------------------------------------- values */

static bool is_name(const char *text, size_t size, const char *name)
{
    return size == strlen(name) && memcmp(text, name, size) == 0;
}

/* `form` is how the help names a value, up to a space or the end: TOKEY, [FILE], left|right. */
static enum kvctl_wanted offer_form(struct kvctl_offers *offers, const char *form)
{
    const char *name = form + (form[0] == '[');
    const size_t size = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ-");
    const char *typed = offers->word + offers->lead;

    if (name[0] >= 'a' && name[0] <= 'z') {
        for (size_t n = 0; name[0] && name[0] != ' ' && name[0] != ']';
             name += n + (name[n] == '|' || name[n] == ',')) {
            n = strcspn(name, "|, ]");
            offer(offers, name, n, "");
        }
    } else if ((size >= 3 && is_name(name + size - 3, 3, "KEY")) || is_name(name, size, "PREFIX")) {
        return KVCTL_WANTS_KEY;
    } else if (is_name(name, size, "FILE") || is_name(name, size, "TEMPLATE")) {
        return KVCTL_WANTS_FILE;
    } else if (is_name(name, size, "DIR") || is_name(name, size, "DATA-DIR")) {
        return KVCTL_WANTS_DIRECTORY;
    } else if (is_name(name, size, "CMD")) {
        return KVCTL_WANTS_PROGRAM;
    } else if (offers->lead == 0 && typed[0] == '@' && typed[1] != '@') {
        offers->lead = 1;
        return KVCTL_WANTS_FILE;
    }
    return KVCTL_WANTS_NO_MORE;
}

static const char *form_of_option(const struct place *place)
{
    switch (place->option->id) {
    case KVCTL_OUTPUT:
        return "text|json|value|table";
    case KVCTL_NOTATION:
        return place->command && place->command->writes
                   ? "yaml|json|env|ini|properties|toml|consul|etcd"
                   : "yaml|json";
    case KVCTL_LISTS:
        return "list|set|json|comma|paths";
    case KVCTL_NULLS:
        return "error|empty|skip";
    case KVCTL_ON_CHANGE:
        return "restart|signal:HUP|none";
    case KVCTL_ORDER:
        return kvctl_activity_orders(place->command);
    case KVCTL_PROTOCOL:
        return KVCTL_PROTOCOLS;
    default:
        return place->option->argument ? place->option->argument : "KEY";
    }
}

/* Returns the form of the i-th argument in "KEY FIELD...", or in "KEY VALUE [KEY VALUE]...". */
static const char *form_of_argument(const struct kvctl_command *command, size_t i)
{
    const size_t min = kvctl_arity_of(command).min;
    const char *form = command->arguments;

    if (strstr(form, "]...") && i >= min) {
        i = min - 2 + (i - min) % 2;
    }
    for (;;) {
        const size_t size = strcspn(form, " ");

        if (size == 0 || form[0] == '|' || form[form[0] == '['] == '-') {
            return "";
        }
        if (i == 0 || (size > 3 && is_name(form + size - 3, 3, "..."))) {
            return form;
        }
        i--;
        form += size + (form[size] == ' ');
    }
}

static enum kvctl_wanted offer_argument(struct kvctl_offers *offers,
                                        const struct kvctl_line *before,
                                        const struct place *place)
{
    /* The words after -- are those of another program. */
    if (place->options_ended && strstr(place->command->arguments, "COMMAND")) {
        return strcmp(before->words[before->n_words - 1], "--") == 0 ? KVCTL_WANTS_PROGRAM
                                                                     : KVCTL_WANTS_FILE;
    }
    return offer_form(offers,
                      form_of_argument(place->command, place->n_words - place->n_name_words));
}

enum kvctl_wanted kvctl_offer(const struct kvctl_line *before, struct kvctl_offers *offers)
{
    struct place place = find_place(before);
    const char *equals = strchr(offers->word, '=');

    offers->lead = 0;
    if (!place.option && !place.options_ended && offers->word[0] == '-') {
        place.option = equals ? kvctl_word_option(place.command, offers->word) : NULL;
        if (!place.option ||
            (place.option->type == KVCTL_FLAG && place.option->id != KVCTL_IS_PREFIX)) {
            offer_options(offers, place.command ? place.command : place.help);
            return KVCTL_WANTS_NO_MORE;
        }
        offers->lead = (size_t)(equals + 1 - offers->word);
    }
    if (place.option) {
        return offer_form(offers, form_of_option(&place));
    }
    if (place.command) {
        return offer_argument(offers, before, &place);
    }
    if (place.n_words == 0) {
        offer_first_words(offers);
        if (place.help) {
            offer_groups(offers);
        }
    } else if (place.n_words == 1) {
        offer_second_words(offers, place.names[0]);
    }
    return KVCTL_WANTS_NO_MORE;
}
