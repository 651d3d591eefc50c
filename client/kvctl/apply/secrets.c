/* The secrets that a file names. No mistake has the name of a variable or of a missing file,
 * because that may be the secret itself. */
#include "client/kvctl/apply/nodes.h"
#include "client/kvctl/cli/login.h"
#include "common/format.h"
#include "common/text/text.h"
#include "tls/crypto.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct kvctl_secret {
    struct kvctl_secret *next;
    char text[];
};

/* Reads without stdio, which would keep a copy. Returns the size, or -1 with errno. */
static ssize_t read_whole(const char *path, char *bytes, size_t capacity)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    ssize_t n = fd < 0 ? -1 : 1;
    size_t size = 0;
    int number;

    while (n > 0 && size < capacity && (n = read(fd, bytes + size, capacity - size)) > 0) {
        size += (size_t)n;
    }
    number = errno;
    if (fd >= 0) {
        close(fd);
    }
    errno = number;
    return n < 0 ? -1 : (ssize_t)size;
}

/* name is relative to the folder of `beside`. */
static int read_file(struct kvctl_apply *apply,
                     const char *name,
                     const char *beside,
                     struct kvctl_password *ret_secret,
                     struct kv_error *ret_error)
{
    const char *slash = name[0] == '/' ? NULL : strrchr(beside, '/');
    const size_t capacity = strlen(beside) + strlen(name) + 1;
    char *path = kvctl_apply_alloc(apply, capacity);
    char bytes[KV_PASSWORD_FILE_BYTES_MAX + 1];
    ssize_t size;
    int status;

    kv_format(path, capacity, "%.*s%s", slash ? (int)(slash + 1 - beside) : 0, beside, name);
    size = read_whole(path, bytes, sizeof bytes);
    if (size >= 0) {
        status =
            kvctl_password_parse(kv_bytes_of(bytes, (size_t)size), path, ret_secret, ret_error);
    } else if (errno == EACCES || errno == EISDIR) {
        status = kv_error_set(ret_error, KV_IO, "cannot read %.300s: %s", path, strerror(errno));
    } else {
        status = kv_error_set(ret_error,
                              KV_IO,
                              "cannot read the file of this secret: %s%s",
                              strerror(errno),
                              slash ? "; its path begins at this file's folder" : "");
    }
    kv_crypto_cleanse(bytes, sizeof bytes);
    return status;
}

static int
read_variable(const char *name, struct kvctl_password *ret_secret, struct kv_error *ret_error)
{
    const char *value = getenv(name);

    return value ? kvctl_password_parse(kv_bytes_str(value), name, ret_secret, ret_error)
                 : kv_error_set(ret_error, KV_NOT_FOUND, "the variable of this secret is not set");
}

char *kvctl_apply_secret(struct kvctl_apply *apply, const struct kvctl_node *node, const char *path)
{
    const struct kvctl_node *source = node->n_children == 1 ? node->first : NULL;
    const bool is_file = source && kvctl_bytes_equal(source->name, kv_bytes_str("file"));
    struct kvctl_secret *secret = NULL;
    struct kvctl_password read;
    struct kv_error error;
    const char *name;

    if (!is_file && !(source && kvctl_bytes_equal(source->name, kv_bytes_str("env")))) {
        kvctl_wrong(&apply->document,
                    kvctl_line_of(node),
                    "a secret is never written here: name it as {file: PATH} or {env: VARIABLE}");
        return NULL;
    }
    name = kvctl_read_string(apply, source, is_file ? "file" : "env");
    if (!name) {
        return NULL;
    }
    if ((is_file ? read_file(apply, name, path, &read, &error)
                 : read_variable(name, &read, &error)) != 0) {
        kvctl_wrong(&apply->document, source->line, "%s", error.message);
    } else if (kvctl_password_oddity(&read)) {
        kvctl_wrong(
            &apply->document, source->line, "this secret has %s", kvctl_password_oddity(&read));
    } else {
        secret = kvctl_apply_alloc(apply, sizeof *secret + strlen(read.text) + 1);
        memcpy(secret->text, read.text, strlen(read.text) + 1);
        secret->next = apply->secrets;
        apply->secrets = secret;
    }
    kvctl_password_forget(&read);
    return secret ? secret->text : NULL;
}

void kvctl_apply_forget(struct kvctl_apply *apply)
{
    for (struct kvctl_secret *secret = apply->secrets; secret; secret = secret->next) {
        kv_crypto_cleanse(secret->text, strlen(secret->text));
    }
}
