/* A stream with a group: each order goes to one worker, and a dead worker's order is claimed. */
#include <kv/kv.h>
#include <stdio.h>

#define ORDERS kv_bytes_str("orders")
#define PACKERS kv_bytes_str("packers")
enum { WAIT_MS = 100 };

static int add_orders(struct kv_client *client, struct kv_error *ret_error)
{
    static const char *const items[] = {"book", "lamp", "chair"};
    const struct kv_xgroup_options group = {.create_stream = true};
    const struct kv_xadd_options add = {.trim = {.keep = KV_XKEEP_LENGTH, .max_length = 10000}};
    int status = kv_xgroup_create(client, ORDERS, PACKERS, &group, ret_error);

    status = status == KV_EXISTS ? 0 : status;
    for (size_t i = 0; i < sizeof items / sizeof items[0] && status == 0; i++) {
        const struct kv_xfield field = {kv_bytes_str("item"), kv_bytes_str(items[i])};

        status = kv_xadd(client, ORDERS, &field, 1, &add, NULL, ret_error);
    }
    return status;
}

static void say(const char *what, const struct kv_xentry *entry)
{
    const struct kv_bytes item = entry->fields[0].value;

    printf("%s %.*s\n", what, (int)item.size, (const char *)item.data);
}

/* This worker dies before it acknowledges. */
static int take_and_die(struct kv_client *client, struct kv_error *ret_error)
{
    const struct kv_xconsumer ada = {PACKERS, kv_bytes_str("ada")};
    const struct kv_xposition position = {.key = ORDERS, .is_new = true};
    const struct kv_xread_options one = {.limit = 1};
    struct kv_xentries taken;
    int status = kv_xreadgroup(client, &ada, &position, 1, &one, &taken, ret_error);

    if (status == 0) {
        for (size_t i = 0; i < taken.n_entries; i++) {
            say("ada takes", &taken.entries[i]);
        }
        kv_xentries_free(&taken);
    }
    return status;
}

/* What others have left, or else new orders. KV_DEADLINE: none came. */
static int take(struct kv_client *client, struct kv_xentries *ret_taken, struct kv_error *ret_error)
{
    const struct kv_xconsumer bob = {PACKERS, kv_bytes_str("bob")};
    const struct kv_xposition position = {.key = ORDERS, .is_new = true};
    /* A real worker leaves the others a minute or so. */
    const struct kv_xclaim_options claim = {.min_idle_ms = 0};
    const struct kv_xread_options read = {.limit = 10, .block_ms = WAIT_MS};
    int status = kv_xautoclaim(client, ORDERS, &bob, &claim, ret_taken, ret_error);

    if (status != 0 || ret_taken->n_entries > 0) {
        return status;
    }
    kv_xentries_free(ret_taken);
    return kv_xreadgroup(client, &bob, &position, 1, &read, ret_taken, ret_error);
}

/* A real worker goes on after KV_DEADLINE. */
static int work(struct kv_client *client, struct kv_error *ret_error)
{
    struct kv_xentries taken;
    int status = 0;

    while (status == 0 && (status = take(client, &taken, ret_error)) == 0) {
        for (size_t i = 0; i < taken.n_entries && status == 0; i++) {
            say("bob packs", &taken.entries[i]);
            status =
                kv_xack(client, ORDERS, PACKERS, &taken.entries[i].id, 1, NULL, NULL, ret_error);
        }
        kv_xentries_free(&taken);
    }
    return status == KV_DEADLINE ? 0 : status;
}

static int run(struct kv_client *client, struct kv_error *ret_error)
{
    struct kv_xstream_info info;
    int status = add_orders(client, ret_error);

    status = status ? status : take_and_die(client, ret_error);
    status = status ? status : work(client, ret_error);
    status = status ? status : kv_xinfo(client, ORDERS, NULL, &info, ret_error);
    if (status == 0) {
        printf("%llu pending\n", (unsigned long long)info.groups[0].n_pending);
        kv_xstream_info_free(&info);
    }
    return status;
}

int main(int argc, char **argv)
{
    struct kv_client_options options = {.endpoints = argc > 1 ? argv[1] : "127.0.0.1:4700"};
    struct kv_client *client = NULL;
    struct kv_error error = {0};
    int status = kv_client_open(&options, &client, &error);

    if (status == 0) {
        status = run(client, &error);
        kv_client_close(client);
    }
    if (status < 0) {
        fprintf(stderr, "%s: %s\n", kv_status_name(status), error.message);
    }
    return status < 0;
}
