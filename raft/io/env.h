/* The outside world of a node: disk, worker, network, clock, randomness. The core of the node
 * (raft/, machine, server/node) reaches all five through these tables only, so that the simulator
 * runs the very same code.
 *
 * Everything runs on the core's thread except the run() of a kv_job or kv_task. */
#ifndef KV_RAFT_IO_ENV_H
#define KV_RAFT_IO_ENV_H

#include "common/bytes.h"
#include "common/limits.h"
#include "common/status.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* ------------------------------------------------------------------ disk
 * Synchronous file calls, made at start on the core's thread and later only inside kv_job.run. All
 * paths are relative to the node's data directory ("wal/0000...", "meta"). Every function returns 0
 * (or a count) or a negative errno, the one place where these cross a module border. */
struct kv_file;

#define KV_DISK_BLOCK_BYTES 4096u

struct kv_disk_ops {
    /* KV_DISK_* flags below. */
    int (*open)(void *disk, const char *path, unsigned flags, struct kv_file **ret_file);
    /* Opens a file for direct writes. Each pwrite() to it bypasses the page cache and is durable
     * when it returns, and several may run at once. Its memory, size and offset are multiples of
     * KV_DISK_BLOCK_BYTES. NULL, as result or here: the disk has no such writes. */
    struct kv_file *(*open_direct)(void *disk, const char *path);
    void (*close)(void *disk, struct kv_file *file);
    /* Whole or error; at end of file a short count. */
    int64_t (*pread)(void *disk, struct kv_file *file, void *data, size_t size, uint64_t offset);
    int (*pwrite)(void *disk, struct kv_file *file, const void *data, size_t size, uint64_t offset);
    int (*datasync)(void *disk, struct kv_file *file);
    int (*sync)(void *disk, struct kv_file *file); /* metadata too */
    /* No sync: kv_write_out() of common/write_out.h. */
    int (*write_out)(void *disk, struct kv_file *file, uint64_t offset, uint64_t size);
    int (*truncate)(void *disk, struct kv_file *file, uint64_t size);
    int64_t (*size)(void *disk, struct kv_file *file);
    int (*rename)(void *disk, const char *from, const char *to);
    int (*unlink)(void *disk, const char *path);
    /* kv_unlink_slowly() of common/write_out.h. NULL: unlink delays no other file. */
    int (*unlink_slowly)(void *disk, const char *path);
    int (*mkdir)(void *disk, const char *path); /* 0 if it is there */
    int (*sync_dir)(void *disk, const char *path);
    /* From now on new files of the directory are overwritten in place, also where the file system
     * copies on write otherwise. -EOPNOTSUPP: that cannot be had for all that it holds. NULL: every
     * file is. */
    int (*overwrite_in_place)(void *disk, const char *path);
    /* Calls fn for each name in the directory, in no order; "." and ".." left out. */
    int (*list)(void *disk, const char *path, void (*fn)(void *arg, const char *name), void *arg);
    /* Free bytes of the file system. */
    int64_t (*free_bytes)(void *disk);
    /* Exclusive lock on a file, held until the disk is closed: -EWOULDBLOCK if another process has
     * it. */
    int (*lock)(void *disk, const char *path);
    /* These bytes are on disk and will not be read soon: memory need not hold them. NULL: it may
     * as well. */
    void (*forget)(void *disk, struct kv_file *file, uint64_t offset, uint64_t size);
    /* Whether a new start would not find this open file at its path: it was deleted or replaced, or
     * a directory above it was. False in doubt. NULL: no file is ever gone. */
    bool (*is_gone)(void *disk, struct kv_file *file, const char *path);
    /* Monotonic, to measure the disk. NULL: no call takes time. */
    uint64_t (*now_ns)(void *disk);
};
enum {
    KV_DISK_READ = 0,
    KV_DISK_WRITE = 1,
    KV_DISK_CREATE = 2,
    KV_DISK_EXCLUSIVE = 4,
    /* The file is large, and is read or written from front to back: through the window of
     * common/write_out.h. */
    KV_DISK_BULK = 8,
    /* With that, for a reader that seldom runs beside a log: the kernel may read ahead instead. */
    KV_DISK_EAGER = 16,
    /* The file is opened for each piece, and the next pieces follow: the disk reads them ahead. */
    KV_DISK_PIECE = 32,
};

struct kv_disk {
    const struct kv_disk_ops *ops;
    void *disk;
    const char *name;   /* for messages: the data directory's path */
    size_t block_bytes; /* 0: KV_DISK_BLOCK_BYTES; the disks of tests have a part of that */
};

/* ------------------------------------------------------------------ worker
 * Runs jobs one after the other away from the core (the log thread); done() is called on the core.
 */
struct kv_job {
    void (*run)(struct kv_job *job);  /* on the worker: may use the disk, nothing of the core's */
    void (*done)(struct kv_job *job); /* on the core */
    struct kv_job *next;              /* the worker's */
};

struct kv_worker_ops {
    void (*submit)(void *worker, struct kv_job *job); /* borrows until done() */
};
struct kv_worker {
    const struct kv_worker_ops *ops;
    void *worker;
};

/* One of two parts of the start that share no memory. Both may use the disk. */
struct kv_task {
    void (*run)(void *arg);
    void *arg;
};

/* ------------------------------------------------------------------ network
 * Whole messages to peers, in order per peer and connection, or not at all. The receiving side is a
 * struct kv_net_handler that the node hands over at start. */
enum kv_net_class {
    KV_NET_ORDERED, /* AppendEntries, forwarded commands: in order */
    KV_NET_URGENT,  /* votes, confirms, read-index: may pass between fragments of ordered ones */
    KV_NET_BULK,    /* pieces of snapshots: on a connection of their own, throttled, in order among
                       themselves; each may be lost without the others */
};

/* What a node says of its cluster at each hello (raft/members/identity.h). */
struct kv_net_identity {
    uint64_t cluster_id; /* 0: it is being founded */
    uint64_t number;     /* of the node's directory */
    uint64_t name_id;
    uint64_t members[KV_MEMBERS_MAX]; /* by id; none: a release that does not say them */
    uint64_t numbers[KV_MEMBERS_MAX]; /* of these, if it has them */
    size_t n_members;
    bool has_numbers;
    bool has_begun;                           /* a log, by which it votes */
    char peer_address[KV_PEER_ADDRESS_BYTES]; /* where others reach it; "": it does not say */
    bool is_address_given;                    /* by its options: the log may have another one */
    uint64_t leader_id;                       /* in answers: whom it follows; 0: nobody */
    char leader_address[KV_PEER_ADDRESS_BYTES];
    char name[KV_NAME_BYTES_MAX + 1]; /* "": it does not say */
};
enum kv_net_verdict {
    KV_NET_ACCEPT,
    KV_NET_WAIT,    /* not yet: ask again soon, quietly */
    KV_NET_REFUSE,  /* for a reason that is logged */
    KV_NET_REMOVED, /* it was a member, and is none any more: it is told so */
};

/* A node that is no member yet asks to become one. */
struct kv_net_join {
    uint64_t nonce; /* of its directory */
    uint64_t name_id;
    uint64_t machine_version;
    const char *peer_address;
    uint64_t replaces; /* 0: no other member */
    bool stays;        /* it never votes */
    bool rejoins;      /* it takes the place of the member that has its address */
};
struct kv_net_join_answer {
    uint64_t cluster_id;
    uint64_t node_id; /* 0: it is no member yet, ... */
    int status;       /* ... and cannot become one; 0: it is to ask again */
    char leader_address[KV_PEER_ADDRESS_BYTES]; /* there; "": anywhere */
    struct kv_error reason;
};

/* What a peer says of itself in its hello. The addresses are borrowed; "": none. */
struct kv_peer_info {
    const char *client_address;
    const char *redis_address;
    uint64_t machine_version; /* the newest that it knows */
    uint16_t sentinel_port;   /* at the host of redis_address; 0: none */
};

struct kv_net_handler {
    void *arg;
    /* What our next hello says. NULL, as the next one: the network's own cluster id counts. */
    void (*identity)(void *arg, struct kv_net_identity *ret_ours);
    /* What a peer has said: may it send to us, or we to it? is_answer: it was dialed by us. Without
     * KV_NET_ACCEPT ret_reason says why. The peer may be unknown to the network: when it is
     * accepted, add_peer has been called for it. */
    enum kv_net_verdict (*judge)(void *arg,
                                 uint64_t peer_id,
                                 const struct kv_net_identity *theirs,
                                 bool is_answer,
                                 struct kv_error *ret_reason);
    /* Another node than the peer that we dialed is at this address. NULL: nobody wants to know. */
    void (*met)(void *arg,
                uint64_t node_id,
                const char *address,
                const struct kv_net_identity *theirs);
    /* A peer that we dialed has judged KV_NET_REMOVED of this node. */
    void (*removed)(void *arg, uint64_t peer_id);
    /* NULL: no node can join by this one. */
    void (*join)(void *arg, const struct kv_net_join *join, struct kv_net_join_answer *ret_answer);
    /* message is borrowed for the call. */
    void (*receive)(void *arg, uint64_t from_id, const uint8_t *message, size_t size);
    /* The outgoing connection to a peer is usable, or was lost (everything not delivered is gone).
     * refused: nobody listens there or the peer closed it, as when its process ended; a hint, never
     * a proof. */
    void (*connected)(void *arg, uint64_t peer_id);
    void (*disconnected)(void *arg, uint64_t peer_id, bool reset);
    /* At each new connection to or from the peer, except a bulk one. */
    void (*peer_info)(void *arg, uint64_t peer_id, const struct kv_peer_info *info);
};

/* Slices of bulk in one message: the transport lists them on its stack. */
enum { KV_NET_SLICES_MAX = 1024 };

struct kv_net_ops {
    int (*start)(void *net, const struct kv_net_handler *handler);
    /* Declares a peer (id, host:port); the network connects and reconnects by itself. Id 0: asks
     * again and again who is there, and tells handler->met. */
    int (*add_peer)(void *net, uint64_t peer_id, const char *address);
    /* Ends its connections: handler->disconnected is called before this returns, or not at all. */
    void (*remove_peer)(void *net, uint64_t peer_id);
    /* Copies head and bulk (bulk may be empty); bounded: KV_BUSY when the peer's queue is full,
     * KV_CLOSED when not connected. Both mean that the message is gone. KV_TOO_LARGE: more than
     * KV_NET_SLICES_MAX slices. */
    int (*send)(void *net,
                uint64_t peer_id,
                enum kv_net_class cls,
                struct kv_slice head,
                const struct kv_slice *bulk,
                size_t n_bulk);
    /* Makes room for an ordered message of more than KV_COPY_BYTES_MAX, a part in each call.
     * Returns whether it is time to send it. NULL: it always is. */
    bool (*prepare)(void *net, uint64_t peer_id, size_t size);
    /* Within handler->receive: returns the memory from malloc in which a message of more than
     * KV_COPY_BYTES_MAX lies, for the caller to free. NULL, as result or here: it must be copied.
     */
    void *(*take_received)(void *net);
    /* What handler->identity says has changed: whoever is not connected is to hear it soon. NULL:
     * attempts are frequent enough. */
    void (*announce)(void *net);
};
struct kv_net {
    const struct kv_net_ops *ops;
    void *net;
};

/* ------------------------------------------------------------------ clock, timer, randomness */
struct kv_clock_ops {
    uint64_t (*now_ns)(void *clock); /* monotonic, never back */
    /* One timer: the node's kv_node_on_timer() is called at or after deadline_ms (now_ns / 1e6); a
     * new call replaces the former; UINT64_MAX: none. */
    void (*set_timer)(void *clock, uint64_t deadline_ms);
    uint64_t (*random)(void *clock);
    /* As now_ns, but it also counts while the host is suspended. Only for leader leases. */
    uint64_t (*boot_ns)(void *clock);
    /* CPU time of the core's thread, which costs a system call. NULL: now_ns stands for it. */
    uint64_t (*cpu_ns)(void *clock);
};
struct kv_clock {
    const struct kv_clock_ops *ops;
    void *clock;
};

struct kv_env {
    struct kv_disk disk;
    struct kv_worker log_worker; /* group commit: pwrite and datasync */
    /* Runs KV_WAL_WRITES_MAX jobs at once, which end in any order. Without ops no syncs overlap. */
    struct kv_worker overlap_worker;
    struct kv_worker
        file_worker; /* slower things: zero-filling segments, reading old entries back */
    struct kv_worker snapshot_worker; /* writes, reads and loads snapshots */
    struct kv_worker read_worker;     /* reads that take long; without ops the core does them */
    struct kv_net net;
    struct kv_clock clock;
    /* Runs `here` on the calling thread and `beside` on another, and waits for both. May be NULL.
     */
    void (*run_both)(struct kv_task beside, struct kv_task here);
    /* Called before and after a node that opens reads its log and its snapshot. Until the second
     * call it uses no worker, network or timer. May be NULL. */
    void (*on_loading)(void *arg, bool is_loading);
    void *on_loading_arg;
};

static inline void
kv_env_run_both(const struct kv_env *env, struct kv_task beside, struct kv_task here)
{
    if (env->run_both) {
        env->run_both(beside, here);
    } else {
        beside.run(beside.arg);
        here.run(here.arg);
    }
}

#endif
