/* Counts a visit and prints the new count. Usage: visits [ENDPOINTS] */
#include <inttypes.h>
#include <kv/kv.h>
#include <stdio.h>

int main(int argc, char **argv)
{
    struct kv_client_options options = {.endpoints = argc > 1 ? argv[1] : "127.0.0.1:4700"};
    struct kv_client *client = NULL;
    struct kv_error error;
    int64_t count = 0;
    int status = kv_client_open(&options, &client, &error);

    if (status == 0) {
        status = kv_counter_add(client, kv_bytes_str("visits"), 1, NULL, &count, &error);
        kv_client_close(client);
    }
    if (status < 0) {
        fprintf(stderr, "%s: %s\n", kv_status_name(status), error.message);
        return 1;
    }
    printf("visit %" PRId64 "\n", count);
    return 0;
}
