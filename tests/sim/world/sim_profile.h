/* What a run does: its options, and what its seed has chosen. */
#ifndef KV_TESTS_SIM_PROFILE_H
#define KV_TESTS_SIM_PROFILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { SIM_NODES_MAX = 12 };

enum sim_fault {
    SIM_KILL,          /* kill -9 of a process: its files stay as written */
    SIM_POWER,         /* power loss: what is not synced may be lost, torn, reordered */
    SIM_CUT,           /* power loss, or kill, in the middle of a job or of a recovery */
    SIM_STOP,          /* SIGTERM */
    SIM_PAUSE,         /* SIGSTOP */
    SIM_PARTITION,     /* two groups of nodes that do not hear each other */
    SIM_ONE_WAY,       /* one node does not hear another */
    SIM_SLOW_LINK,     /* few bytes per second and long delays to and from a node */
    SIM_RESET,         /* a connection between nodes is lost */
    SIM_LOSS,          /* messages are lost for a while */
    SIM_CLOCK,         /* the rate of a node's clock changes */
    SIM_SLOW_DISK,     /* syncs take long */
    SIM_STALL,         /* the disk does nothing at all */
    SIM_FULL_DISK,     /* */
    SIM_SYNC_FAILS,    /* the node must end */
    SIM_FLIP,          /* a bit of what was synced long ago changes: must be refused */
    SIM_TRANSFER,      /* an operator moves leadership */
    SIM_CLIENT_RESET,  /* a client's connections are lost */
    SIM_SNAPSHOT,      /* an operator asks for a snapshot */
    SIM_CUT_SNAPSHOT,  /* as SIM_CUT, in a job of the snapshot worker */
    SIM_BEHIND,        /* a follower hears nobody until the log that it needs is released */
    SIM_BAD_SNAPSHOTS, /* calls for snapshots fail: the node goes on without them */
    SIM_BAD_LOG,       /* reads of the log fail: the node may end */
    SIM_DIFFER,        /* a bit flips in memory: the state is not that of the others */
    SIM_WIPE,          /* the disk is replaced by an empty one: the node must not start any more */
    SIM_STRIKE,        /* at a change of the members: a link of the leader, then the leader */
    SIM_FAULTS,
};
extern const char *const sim_fault_names[SIM_FAULTS];

/* What rots, where anything does. */
enum sim_rot {
    SIM_ROT_ANYWHERE,
    SIM_ROT_SERVED,  /* a snapshot while it is sent */
    SIM_ROT_FETCHED, /* one that was received, before it is loaded */
    SIM_ROT_LOG,     /* entries that are read back */
    SIM_ROTS
};

struct sim_options {
    uint64_t seed;
    unsigned n_nodes;      /* 0: the seed chooses */
    uint64_t duration_ms;  /* of load and faults; 0: the seed chooses */
    uint64_t commands_max; /* 0: no bound */
    uint32_t faults_off;   /* bits of enum sim_fault */
    unsigned faults_rarer; /* each fault comes so many times more seldom; 0: as the seed says */
    const char *profile;   /* NULL: a mix by seed; else one of sim_profile_names */
    uint32_t versions[SIM_NODES_MAX + 1]; /* of the machine, that nodes know; 0: the seed chooses */
    bool trace;                           /* print the timeline */
};

/* The seed's own mix. Mean times between two faults of a kind; 0: never. */
struct sim_profile {
    const char *name;
    unsigned n_nodes, n_clients;
    uint64_t duration_ms;
    uint64_t fault_every_ms[SIM_FAULTS];
    unsigned fault_times; /* faults end so many times sooner */
    uint64_t segment_bytes;
    uint64_t snapshot_log_bytes, snapshot_slice_bytes;
    unsigned snapshot_job_times; /* slower than other jobs */
    uint64_t bulk_bytes_per_ms;
    unsigned bulk_loss_permille;
    unsigned delay_min_us, delay_spread_us;
    unsigned spike_permille, spike_max_ms; /* of messages, and how late they may be */
    unsigned job_min_us, job_spread_us;
    unsigned drift_ppm;
    unsigned think_ms, pipeline; /* of each client */
    unsigned n_keys, value_max;
    unsigned write_percent, hot_percent, rare_permille;
    unsigned deadline_ms;
    unsigned n_readers;      /* the first so many clients only read, and stay where they are */
    unsigned leader_percent; /* of faults of one node: they strike the leader */
    unsigned slow_percent;   /* of partitions: a leader that is cut off has a slow clock */
    unsigned restart_ms;     /* mean time until a process starts again */
    enum sim_rot rot;
    unsigned full_times;         /* disks are full so many times longer */
    uint64_t snapshot_pin_bytes; /* 0: as usual */
    bool slow_log_alone;         /* slow and stalled disks: other jobs than the log's go on */
    size_t entry_cache_bytes;
    uint64_t state_hash_entries;
    bool stay, compress;
    unsigned session_ttl_ms; /* 0: writes are not exactly-once */
    unsigned
        types_percent; /* of commands: on keys of all types, which the log judges; 0: strings */
    unsigned counters_percent;    /* of the others: on counters, which the search judges */
    unsigned txn_percent;         /* of those of all types: transactions */
    unsigned type_keys;           /* of each type */
    unsigned elements;            /* that collections choose from */
    unsigned element_bytes;       /* so much longer than a number are they all */
    unsigned session_open_weight; /* among commands of all types */
    bool crowds;                  /* lists with many insertions at one place */
    bool is_tight;                /* settings are mostly as low as can be */
    unsigned spoil_percent;       /* of those of all types, and of lives: no client should ask so */
    char types[16];               /* a letter for each that is in the mix */
    unsigned queue_percent;       /* of commands: pushes and pops, also such that wait; 0: none */
    unsigned queues;              /* lists that they are on */
    bool has_data_limit;          /* it is set now and then */
    unsigned lives_percent;       /* of commands: on keys that end by themselves, and leases */
    bool leases_are_full;         /* some have many keys */
    unsigned topics_percent;      /* of commands: publications */
    unsigned n_followers;         /* clients that watch */
    unsigned locks_percent;       /* of commands: about locks */
    unsigned room_bytes;          /* that a connection takes of streams in a turn; 0: all */
    unsigned n_resumers;          /* clients that watch through libkv */
    unsigned slow_follow_percent; /* of their streams: they give little credit */
    unsigned crowd;               /* so many streams has the first follower; 0: as the others */
    unsigned little_credit;    /* bytes that readers of streams give at first, at most; 0: much */
    unsigned large_percent;    /* of commands: more at a revision than an item of a stream */
    unsigned many_percent;     /* of those on keys that end: on many that end at once */
    unsigned look_us;          /* of a node, from one look at its clock to the next; 0: none */
    unsigned first_data_limit; /* that a new cluster is told to begin with; 0: none */
    const char *cache_prefix;  /* likewise; NULL: none */
    bool is_upgraded;          /* nodes begin with an older program, and get the newer one by one */
    bool repeats;              /* some puts may be done twice; what the search allows is once */
    unsigned n_first;          /* members change, and these found the cluster; 0: all, for ever */
    unsigned strike_percent;   /* of the changes of members */
    bool is_split;             /* sim_split.c strikes, and no other fault */
    unsigned change_percent;   /* of the commands of root: changes of rights; 0: no users */
    unsigned quota_percent;    /* of these: of quotas */
    bool has_first_root;       /* the cluster begins with users on */
    bool has_leader_leases, has_bounded_drift;
    unsigned n_shards;     /* 0: the run has one cluster */
    unsigned piece_bytes;  /* of a staged write; 0: none is staged */
    unsigned short_bytes;  /* the budget of short history; 0: only DynamoDB's writes are short */
    unsigned move_records; /* that a piece looks at */
};
extern const char *const sim_profile_names[];

#endif
