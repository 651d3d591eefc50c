/* Passwords from a terminal, a file or standard input. They are read without stdio, which would
 * keep a copy, and would take more of standard input than the one line. */
#include "client/kvctl/cli/login.h"
#include "common/text/text.h"
#include "tls/crypto.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/prctl.h>
#include <termios.h>
#include <unistd.h>

struct input {
    char bytes[KV_PASSWORD_FILE_BYTES_MAX + 1];
    size_t size;
};

/* Where a password comes from. */
struct source {
    struct kvctl *kvctl;
    const char *user;
    const char *path;   /* NULL: the terminal */
    const char *option; /* that names a path */
    bool is_new;
};

void kvctl_password_forget(struct kvctl_password *password)
{
    kv_crypto_cleanse(password, sizeof *password);
}

/* ---------------------------------------------------------------- the text */

static int check_text(struct kv_slice text, const char *name, struct kv_error *ret_error)
{
    if (text.size == 0) {
        return kv_error_set(ret_error, KV_INVALID, "%.300s: the password is empty", name);
    }
    if (memchr(text.data, '\0', text.size)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%.300s: the password has a zero byte: save it as text in UTF-8",
                            name);
    }
    if (memchr(text.data, '\n', text.size) || memchr(text.data, '\r', text.size)) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%.300s has more than one line: write the password alone on the first",
                            name);
    }
    if (text.size > KV_PASSWORD_BYTES_MAX) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%.300s: the password has more than %u bytes",
                            name,
                            KV_PASSWORD_BYTES_MAX);
    }
    return 0;
}

int kvctl_password_parse(struct kv_bytes content,
                         const char *name,
                         struct kvctl_password *ret_password,
                         struct kv_error *ret_error)
{
    struct kv_slice text = kv_slice_of(content.data, content.size);
    struct kv_buf scratch;
    int status;

    kv_buf_init(&scratch, 2 * KV_PASSWORD_FILE_BYTES_MAX);
    status = content.size > KV_PASSWORD_FILE_BYTES_MAX
                 ? kv_error_set(ret_error,
                                KV_INVALID,
                                "%.300s is too long: a password has at most %u bytes",
                                name,
                                KV_PASSWORD_BYTES_MAX)
                 : kv_text_password(text, name, &scratch, &text, ret_error);
    status = status ? status : check_text(text, name, ret_error);
    if (status == 0) {
        memcpy(ret_password->text, text.data, text.size);
        ret_password->text[text.size] = '\0';
    }
    kv_crypto_cleanse(scratch.data, scratch.size);
    kv_buf_deinit(&scratch);
    return status;
}

/* ---------------------------------------------------------------- reading */

static bool has_line(const struct input *input)
{
    const struct kv_slice raw = kv_slice_of(input->bytes, input->size);
    size_t mark_size;

    return kv_text_ends_line(raw, kv_text_encoding(raw, &mark_size));
}

/* Reads to the end of the input or of its first line, or until a signal is noted. False: errno says
 * why it has failed. */
static bool read_input(int fd, bool one_line, struct input *input)
{
    while (input->size < sizeof input->bytes && !kvctl_interrupted()) {
        struct pollfd ready = {.fd = fd, .events = POLLIN};
        char *end = input->bytes + input->size;
        ssize_t n;

        if (poll(&ready, 1, KVCTL_LOOK_MS) != 1) {
            continue;
        }
        n = read(fd, end, one_line ? 1 : sizeof input->bytes - input->size);
        if (n < 0 && errno != EINTR && errno != EAGAIN) {
            return false;
        }
        input->size += n > 0 ? (size_t)n : 0;
        if (n == 0 || (n > 0 && one_line && has_line(input))) {
            break;
        }
    }
    return true;
}

static int take_input(const struct source *source,
                      const char *name,
                      struct input *input,
                      struct kvctl_password *ret_password)
{
    struct kv_error error;
    int code = KVCTL_OK;

    if (kvctl_interrupted()) {
        code = kvctl_interrupt_code();
    } else if (kvctl_password_parse(
                   kv_bytes_of(input->bytes, input->size), name, ret_password, &error) < 0) {
        code = kvctl_usage(source->kvctl, "%s", error.message);
    }
    kv_crypto_cleanse(input, sizeof *input);
    return code;
}

static int read_file(const struct source *source, struct kvctl_password *ret_password)
{
    const bool is_input = strcmp(source->path, "-") == 0;
    const char *name = is_input ? "standard input" : source->path;
    const int fd = is_input ? STDIN_FILENO : open(source->path, O_RDONLY | O_CLOEXEC);
    struct input input = {.size = 0};
    const bool is_read = fd >= 0 && read_input(fd, is_input, &input);
    const int number = errno;

    if (fd >= 0 && !is_input) {
        close(fd);
    }
    if (!is_read) {
        /* Without the name of a file that is not there: it may be the password itself. */
        fprintf(source->kvctl->err,
                "kvctl: cannot read %s of --%s: %s\n",
                number == ENOENT ? "the file" : name,
                source->option,
                strerror(number));
        kv_crypto_cleanse(&input, sizeof input);
        return KVCTL_LOCAL;
    }
    return take_input(source, name, &input, ret_password);
}

/* ---------------------------------------------------------------- the terminal */

static int
ask_once(const struct source *source, int fd, const char *what, struct kvctl_password *ret_password)
{
    struct input input = {.size = 0};

    dprintf(fd, "%s of %s: ", what, source->user);
    /* After a failure the input is empty, or ends early: the terminal is gone. */
    if (!read_input(fd, true, &input)) {
        input.size = 0;
    }
    dprintf(fd, "\n");
    return take_input(source, "the terminal", &input, ret_password);
}

static int ask_twice(const struct source *source, int fd, struct kvctl_password *ret_password)
{
    struct kvctl_password again;
    int code = ask_once(source, fd, "New password", ret_password);

    if (code == KVCTL_OK) {
        code = ask_once(source, fd, "Repeat the new password", &again);
    }
    if (code == KVCTL_OK && strcmp(again.text, ret_password->text) != 0) {
        code = kvctl_usage(source->kvctl, "the two passwords differ: nothing was changed");
    }
    kvctl_password_forget(&again);
    return code;
}

static int ask_silently(const struct source *source,
                        int fd,
                        const struct termios *before,
                        struct kvctl_password *ret_password)
{
    struct termios silent = *before;
    int code;

    silent.c_lflag = (silent.c_lflag | ICANON | ISIG) & ~(tcflag_t)(ECHO | ECHONL);
    /* After ctrl-Z and fg the echo would be on again. */
    silent.c_cc[VSUSP] = _POSIX_VDISABLE;
    /* A signal must not leave the terminal without echo. */
    kvctl_interrupts_begin();
    if (tcsetattr(fd, TCSAFLUSH, &silent) != 0) {
        fprintf(source->kvctl->err, "kvctl: cannot turn off the echo: %s\n", strerror(errno));
        code = KVCTL_LOCAL;
    } else {
        code = source->is_new ? ask_twice(source, fd, ret_password)
                              : ask_once(source, fd, "Password", ret_password);
        (void)tcsetattr(fd, TCSAFLUSH, before);
    }
    kvctl_interrupts_end();
    return code;
}

static int ask(const struct source *source, struct kvctl_password *ret_password)
{
    const int fd = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY);
    struct termios before;
    int code;

    if (fd >= 0 && tcgetattr(fd, &before) == 0) {
        code = ask_silently(source, fd, &before, ret_password);
    } else {
        code = kvctl_usage(source->kvctl,
                           "there is no terminal to ask for the %spassword of %s: use --%s FILE "
                           "(- for standard input)",
                           source->is_new ? "new " : "",
                           source->user,
                           source->option);
    }
    if (fd >= 0) {
        close(fd);
    }
    return code;
}

/* ---------------------------------------------------------------- either */

static int read_password(const struct source *source, struct kvctl_password *ret_password)
{
    const bool is_input = source->path && strcmp(source->path, "-") == 0;

    /* No core file has the password. A command that kvctl starts is not affected. */
    (void)prctl(PR_SET_DUMPABLE, 0);
    if (!source->path || (is_input && isatty(STDIN_FILENO))) {
        return ask(source, ret_password);
    }
    if (is_input && source->kvctl->in_shell) {
        return kvctl_usage(source->kvctl,
                           "a shell cannot read a password from standard input (-): name a file");
    }
    return read_file(source, ret_password);
}

int kvctl_password_read(struct kvctl *kvctl,
                        const char *user,
                        const char *path,
                        struct kvctl_password *ret_password)
{
    return read_password(&(struct source){kvctl, user, path, "password-file", false}, ret_password);
}

int kvctl_password_read_old(struct kvctl *kvctl,
                            const char *user,
                            const char *path,
                            struct kvctl_password *ret_password)
{
    return read_password(&(struct source){kvctl, user, path, "new-password-file", false},
                         ret_password);
}

bool kvctl_password_read_again(const char *path, struct kvctl_password *ret_password)
{
    /* A pipe may have taken the file's place, and the client's thread must not wait. */
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    char bytes[KV_PASSWORD_FILE_BYTES_MAX + 1];
    const ssize_t size = fd >= 0 ? pread(fd, bytes, sizeof bytes, 0) : -1;
    struct kv_error error;
    const bool is_read =
        size > 0 &&
        kvctl_password_parse(kv_bytes_of(bytes, (size_t)size), path, ret_password, &error) == 0;

    if (fd >= 0) {
        close(fd);
    }
    kv_crypto_cleanse(bytes, sizeof bytes);
    return is_read;
}

int kvctl_password_read_source(struct kvctl *kvctl,
                               const char *user,
                               const char *path,
                               struct kvctl_password *ret_password)
{
    return read_password(&(struct source){kvctl, user, path, "source-password-file", false},
                         ret_password);
}

const char *kvctl_password_oddity(const struct kvctl_password *password)
{
    const char *text = password->text;
    size_t line;

    if (strchr(" \t", text[0]) || strchr(" \t", text[strlen(text) - 1])) {
        return "a space or tab at its beginning or end";
    }
    for (const char *p = text; *p; p++) {
        if ((unsigned char)*p < ' ' || *p == '\x7f') {
            return "a control character";
        }
    }
    if (!kvctl_is_text(kv_bytes_str(text))) {
        return "bytes that are not UTF-8";
    }
    return kv_text_hidden(kv_slice_str(text), 1, &line);
}

int kvctl_password_read_new(struct kvctl *kvctl,
                            const char *user,
                            const char *path,
                            struct kvctl_password *ret_password)
{
    const int code =
        read_password(&(struct source){kvctl, user, path, "new-password-file", true}, ret_password);
    const char *oddity = code == KVCTL_OK ? kvctl_password_oddity(ret_password) : NULL;

    return oddity ? kvctl_usage(kvctl,
                                "%.300s%sthe new password has %s: nothing was changed",
                                path ? path : "",
                                path ? ": " : "",
                                oddity)
                  : code;
}
