/* A session of HTTP/2, from any bytes after the client's preface. The first byte of the input says
 * in which pieces they come. The node sends whole frames, and the connection leaves nothing behind.
 */
#include "tests/support/c/net/http2_rig.h"

enum { HEADER_BYTES = 9, INPUTS_PER_MACHINE = 256, LAST_TURNS = 8, LAST_TYPE = 9 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Where the node's output is, within its frames. */
struct reader {
    uint8_t header[HEADER_BYTES];
    size_t n_header;
    size_t payload_left;
};

static void check_output(int fd, struct reader *reader)
{
    uint8_t bytes[4096];
    ssize_t size;

    while ((size = recv(fd, bytes, sizeof bytes, MSG_DONTWAIT)) > 0) {
        for (ssize_t i = 0; i < size; i++) {
            const uint8_t *header = reader->header;

            if (reader->payload_left > 0) {
                reader->payload_left--;
                continue;
            }
            reader->header[reader->n_header++] = bytes[i];
            if (reader->n_header == HEADER_BYTES) {
                reader->n_header = 0;
                reader->payload_left = (size_t)header[0] << 16 | (size_t)header[1] << 8 | header[2];
                KV_ASSERT(header[3] <= LAST_TYPE);
                /* Only the client opens streams. */
                KV_ASSERT(header[8] % 2 == 1 || kv_get_u32(header + 5) == 0);
            }
        }
    }
}

static struct kv_node *node;

static void close_node(void)
{
    rig_close(node);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    static unsigned n_inputs;
    const size_t piece = size > 0 ? 16 * (size_t)data[0] + 16 : 0;
    struct reader reader = {0};
    int fd;

    if (n_inputs++ % INPUTS_PER_MACHINE == 0) {
        if (node) {
            close_node();
        } else {
            KV_ASSERT(atexit(close_node) == 0);
        }
        node = rig_open(0);
    }
    fd = rig_dial(node);
    KV_ASSERT(send(fd, preface, sizeof preface - 1, 0) == sizeof preface - 1);
    for (size_t at = 1; at < size; at += piece) {
        (void)send(fd, data + at, size - at < piece ? size - at : piece, MSG_DONTWAIT);
        rig_turn(node);
        check_output(fd, &reader);
    }
    /* With an even first byte, the client goes while its calls are in progress. */
    for (unsigned i = 0; size > 0 && data[0] % 2 == 1 && i < LAST_TURNS; i++) {
        rig_turn(node);
        check_output(fd, &reader);
    }
    rig_hang_up(node, fd);
    return 0;
}
