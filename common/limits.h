/* Every bound of kvd, each with its reason, related by static assertions in limits.c. Sizes are in
 * bytes, times in milliseconds. */
#ifndef KV_COMMON_LIMITS_H
#define KV_COMMON_LIMITS_H

#define KV_KIB 1024ULL
#define KV_MIB (1024ULL * 1024ULL)

/* --- data model (docs/guide) --- */
/* Of a topic, a prefix or a pattern, and the least setting key-limit: it fits a page. */
#define KV_KEY_BYTES_MAX 4096u
/* The highest key-limit: 32 KiB after the prefix of a Redis database. */
#define KV_LONG_KEY_BYTES_MAX 32776u
/* A field or member may always have so many bytes; from version 11 on as many as a value. */
#define KV_ELEMENT_NAME_BYTES_MAX 65519u
/* Of a field's name and value together: they fit a reply, an event and an item of a snapshot. */
#define KV_ELEMENT_BYTES_MAX (KV_VALUE_BYTES_MAX + KV_ELEMENT_NAME_BYTES_MAX)
/* Of a page of fields or members: a longer name is cut, and followed by its hash. */
#define KV_ELEMENT_CURSOR_BYTES_MAX (KV_ELEMENT_NAME_BYTES_MAX + 8)
#define KV_VALUE_BYTES_DEFAULT (1 * KV_MIB) /* setting value-limit, until the log sets it */
#define KV_VALUE_BYTES_NEW (1536 * KV_KIB)  /* as much as etcd takes */
#define KV_VALUE_BYTES_MAX (8 * KV_MIB)     /* highest setting: two fit one request frame */
#define KV_STRING_BYTES_MAX (512 * KV_MIB)  /* that edits make of a string, as in redis */
#define KV_WORK_ELEMENTS_DEFAULT 100000u    /* setting work-limit: about 10 ms of one core */
#define KV_WORK_ELEMENTS_MAX 1000000u       /* its highest value before version 11, and of a page */
/* From then on: a write walks five million elements, and removes or stores as many. */
#define KV_LONG_WORK_ELEMENTS_MAX 16000000u
#define KV_REPLY_BYTES_DEFAULT (16 * KV_MIB) /* setting reply-limit: one frame */
#define KV_REVISION_FIRST 1                  /* of the empty store */
/* Of Compact.raises. A restore continues at its time in microseconds, which must be higher. */
#define KV_RAISED_REVISION_MAX (INT64_C(1) << 50)
#define KV_RESTORED_US_MAX \
    (1ULL << 52)                    /* time of a restore, a revision: exact in JSON until 2112 */
#define KV_HISTORY_MARKS_MAX 65536u /* where history can end: 100 ms apart for 109 minutes */
#define KV_DATA_BYTES_MIN_AUTO (64 * KV_MIB) /* of a new cluster that nobody gave one */
#define KV_DATA_BYTES_BESIDE \
    (128 * KV_MIB) /* a node's own buffers: most of the log's, and answers under way */
#define KV_DATA_BYTES_MAX (1024 * 1024 * KV_MIB) /* setting data-limit: no memory holds more */
#define KV_INLINE_ELEMENTS_MAX                                                                 \
    128u                          /* of a small collection: looking through takes about 0.3 us \
                                   */
#define KV_INLINE_BYTES_MAX 2048u /* and all of it is copied by each change */
#define KV_COMMAND_WRITTEN_BYTES_MAX \
    (64 * KV_MIB) /* of versions that one makes: appends to a large value copy it each time */
/* Within an entry, history may exceed the data limit by what one command writes. After that only
 * small writes go on: a whole entry of them makes 32 MiB. */
#define KV_FLOOD_WRITE_BYTES (16 * KV_KIB)
#define KV_VERSIONS_PER_ELEMENT \
    64u /* passed over by a read of the past: a look, where an element is a search */
/* In place of work-limit and reply-limit, for a read whose client cannot ask for pages. */
#define KV_WHOLE_ELEMENTS_MAX 4000000u
#define KV_WHOLE_BYTES_MAX (128 * KV_MIB)
#define KV_TXN_DEPTH_MAX 4u /* of transactions within each other: the handler calls itself */
#define KV_TXN_OPERATIONS_MAX 4096u /* of all branches at all depths, before version 11 */
/* From then on: the operations of a full MULTI, whose commands may be small transactions. */
#define KV_LONG_TXN_OPERATIONS_MAX 1000000u
#define KV_HISTORY_AGE_NEW_MS 86400000u /* a quiet watch of etcd resumes after a day */
#define KV_HISTORY_DATA_SHARE 8u        /* of data-limit, until history-bytes is set */
#define KV_SORT_PATTERNS_MAX 64u        /* of Sort.get: each is checked against the rights */
#define KV_REPLY_MEMORY_BYTES_MAX (1024 * KV_MIB)  /* of one reply being built, as structs */
#define KV_SNAPSHOT_ITEM_BYTES_MAX (9 * KV_MIB)    /* the largest record with its head */
#define KV_WAITERS_MAX 16384u                      /* pops that wait */
#define KV_WAITERS_BYTES_MAX (128 * KV_MIB)        /* of them all, with what they ask for */
#define KV_WAITER_REQUEST_BYTES_MAX (256 * KV_KIB) /* of one that waits for several keys */
#define KV_POP_KEYS_MAX                                                       \
    10000u /* of one pop: looked up before it is known whether it waits: 1 ms \
            */
#define KV_WAIT_MS_MAX (3650 * 86400000ULL) /* ten years are as good as without an end */
#define KV_WAITER_PARKED_MS 5000            /* without its client, which may ask another node */
#define KV_WAITERS_SERVED_MAX 256u   /* served by one command, or the end of one entry: 0.3 ms */
#define KV_WAITERS_EXPIRE_MAX 10000u /* ended by their deadline in one entry */
#define KV_BLOCKS_KEPT_MAX 16u    /* of 2 MiB, free: what a burst frees is there for the next one */
#define KV_BLOCKS_AHEAD 4u        /* ready before they are needed: 100 ms of writes at full speed */
#define KV_BLOCKS_UNFREED_MAX 16u /* large buffers that wait for the thread that frees them */
#define KV_RECLAIM_PER_ENTRY 512u /* pieces of memory freed after one entry: about 1 ms */

/* --- the memory of a node (docs/internals/memory.md). A share divides memory-limit --- */
#define KV_BUDGET_BYTES_MIN (128 * KV_MIB) /* a start reads a whole segment of the log */
/* Not for the store: the program, the log's buffers, a committed command, clients. */
#define KV_BUDGET_BESIDE_BYTES (192 * KV_MIB)
#define KV_BUDGET_BESIDE_SHARE 8u
/* Kept free for a committed command: its allowance, and the entry that carries it. */
#define KV_BUDGET_COMMAND_BYTES (32 * KV_MIB)
#define KV_BUDGET_COMMAND_SHARE 10u
#define KV_BUDGET_COMMAND_BYTES_MAX (1024 * KV_MIB)
#define KV_BUDGET_CLIENT_BYTES_MIN (32 * KV_MIB)   /* two of the largest frames */
#define KV_BUDGET_CLIENT_BYTES_MAX (1024 * KV_MIB) /* more only hides clients that do not read */
#define KV_BUDGET_CLIENT_SHARE 6u                  /* at most: the store may grow meanwhile */
#define KV_BUDGET_FEW_SHARE 16u    /* of the clients' share: one client may always hold so much */
#define KV_BUDGET_BUFFER_SHARE 32u /* for each cache or queue that has a bound of its own */
#define KV_BUDGET_SUBSCRIPTIONS_SHARE 16u /* for subscriptions, and for the pushes of a turn */
#define KV_SUBSCRIPTION_BYTES KV_KIB      /* about what one takes */
#define KV_PUSH_BYTES 64ULL               /* of one on its way to a thread */
#define KV_REQUEST_COPIES 6u /* of a write: entry, log record, two peers, decoded again, stored */
#define KV_CONNECTION_KEEP_BYTES (128 * KV_KIB)  /* an empty buffer that is larger is freed */
#define KV_CONNECTION_SHORT_BYTES (256 * KV_KIB) /* one that holds less is never slowed */
#define KV_CONNECTION_SPARED_BYTES (64 * KV_KIB) /* one that holds less is never closed */
#define KV_SOCKET_UNSENT_BYTES_MAX (4 * KV_MIB)  /* in the kernel: Linux's default */
#define KV_SOCKET_UNSENT_SHARE 8192u /* so the default max-connections get half of the memory */
#define KV_RELIEF_CLOSES_MAX 64u     /* in one turn: each looks at all connections of the thread */
#define KV_DATA_ROOM_STEPS 64u       /* the setting data-room follows the memory in such parts */
#define KV_DATA_ROOM_BYTES_MIN (4 * KV_MIB)      /* a full store can still replace a value */
#define KV_DROPPED_STATE_BYTES_MIN (16 * KV_MIB) /* a smaller state is kept during a fetch */
#define KV_DEFRAG_SLACK_SHARE 8u               /* of the slabs' content: more slack is given back */
#define KV_DEFRAG_SLACK_BYTES_MIN (8 * KV_MIB) /* about what one open slab of each size leaves */
#define KV_DEFRAG_BLOCKS_MAX 4096u             /* looked at for one defragmentation: about 2 ms */
#define KV_DEFRAG_WORK 100000u                 /* of one turn, in looks at a pointer: about 1 ms */

/* --- topics --- */
#define KV_TOPICS_DEFAULT 10000u            /* setting topic-limit */
#define KV_TOPICS_MAX 100000u               /* their names: 400 MiB at most */
#define KV_TOPIC_MESSAGES_DEFAULT 1024u     /* setting topic-messages */
#define KV_TOPIC_MESSAGES_MAX 1000000u      /* their array of 8 MiB is copied when it grows: 1 ms */
#define KV_TOPIC_BYTES_DEFAULT (4 * KV_MIB) /* setting topic-bytes */
#define KV_TOPIC_BYTES_MAX (1024 * KV_MIB)
#define KV_TOPIC_AGE_DEFAULT_MS 600000ULL /* setting topic-age-ms */
#define KV_TOPIC_AGE_MIN_MS 1000ULL       /* one step */
#define KV_TOPIC_AGE_MAX_MS (30 * 86400000ULL)
#define KV_TOPIC_AGE_STEP_MS 1000 /* messages end by age all that are due at once so often */
#define KV_TOPIC_DROPS_PER_PUBLISH \
    2u /* by count and bytes, always: one more than comes, so that what is too much ends */
#define KV_TOPIC_DROPS_PER_ENTRY \
    4096u /* and so many more, when a setting was lowered or a large message came: about 2 ms */
#define KV_TOPIC_EXPIRE_MAX 4096u /* messages that one entry ends by age: about 2 ms */
#define KV_TOPIC_LOOKS_MAX 4096u  /* messages that one read for a subscriber looks at: 0.2 ms */
#define KV_TOPIC_LAST_MAX KV_TOPIC_MESSAGES_MAX /* of Subscribe */
#define KV_TOPIC_LIST_MAX 1024u /* topics of one reply: each is held against all patterns here */
#define KV_NODE_PATTERNS_MAX                                            \
    1024u /* different ones on a node: each message is held against all \
           */
#define KV_GLOB_WORK_MAX \
    1000000u /* steps of matching between looks at the clock: about 1 ms (glob.h) */
#define KV_NODE_MATCH_WORK_MAX                                                                  \
    (8 * KV_GLOB_WORK_MAX) /* of publications in a turn: patterns beyond it read by themselves, \
                              which costs more altogether */
#define KV_TOPIC_ITEM_BYTES_MAX \
    (9 * KV_MIB)                    /* of a stream: a piece, and a largest message with its name */
#define KV_CHANNEL_BYTES_MAX 65536u /* a name: each pattern of the node is matched against it */
#define KV_CHANNEL_PATTERN_BYTES_MAX (1024 * KV_MIB) /* of a node, compiled: 1 to 9 KiB each */
#define KV_CHANNEL_MATCH_WORK_MAX \
    (64 * KV_GLOB_WORK_MAX) /* for one command; subscribers of untried patterns are closed */
#define KV_CHANNEL_UNREAD_BYTES_MAX (32 * KV_MIB) /* then a subscriber is closed, as in redis */
#define KV_CHANNEL_PUSHES_MAX 4194304u       /* in a turn: 256 MiB on their way to the threads */
#define KV_CHANNEL_DIRECT_PUSHES_MAX 65536u  /* in a turn; later messages go through the log */
#define KV_TRACKING_KEYS_MAX 16384u          /* of a connection; then its oldest is invalidated */
#define KV_TRACKING_READ_KEYS_MAX 32768u     /* of a request; one with more invalidates all */
#define KV_TRACKING_BYTES_MAX (128 * KV_MIB) /* of a node's tracked keys: a million short ones */
#define KV_TRACKING_PREFIXES_MAX 256u      /* of a connection: each new one is compared with all */
#define KV_TRACKING_PREFIX_BYTES_MAX 256u  /* a changed key is looked up once for each size */
#define KV_REDIS_MATCH_STEPS_MAX 10000000u /* for the count of PUBLISH: 10 ms at most */
#define KV_TRACKING_STAMPS 8u       /* sessions that NOLOOP remembers; older writes are reported */
#define KV_TRACKING_LEADER_MS 5000u /* without a leader; then clients must drop their caches */
#define KV_GLOB_BYTES_MAX 1024u     /* a pattern with sets */
#define KV_GLOB_PLACES_MAX 255u     /* four words of bits: 10 us for the longest name */

/* --- exactly-once sessions --- */
#define KV_SESSION_WINDOW                                                  \
    1024u /* sequences not yet acknowledged: as many as a connection sends \
           */
#define KV_SESSION_SEQUENCE_MAX INT64_MAX /* so that none overflows */
#define KV_SESSION_REPLY_BYTES_MAX \
    (1 * KV_MIB) /* answers kept of one; beyond it only that it was done */
/* From version 11 on, with popped elements: nothing else has them. It fits an item of a snapshot.
 */
#define KV_SESSION_POPPED_BYTES_MAX (KV_VALUE_BYTES_MAX + 896 * KV_KIB)
#define KV_SESSIONS_REPLY_BYTES_MAX \
    (64 * KV_MIB) /* and of all: a snapshot begins with a copy of them, about 10 ms */
#define KV_SESSIONS_DEFAULT 65536u /* setting session-limit: 10 MiB of idle ones */
#define KV_SESSIONS_MAX 1000000u
#define KV_SESSION_TTL_DEFAULT_MS 60000 /* of a session that names none */
#define KV_SESSION_TTL_MIN_MS 1000      /* setting session-ttl-min: several renewals in it */
#define KV_SESSION_TTL_MAX_MS 86400000  /* setting session-ttl-max */
#define KV_SESSION_EXPIRE_PIECES 10000u /* sessions and answers freed by one entry: about 1 ms */

/* --- time: leases and ttl --- */
#define KV_TTL_MAX_MS 315360000000ULL /* setting ttl-max, of keys and fields: ten years */
#define KV_LEASES_MAX 10000000u       /* setting lease-limit: 2 GiB of them */
#define KV_LEASES_DEFAULT 1000000u
#define KV_LEASE_TTL_MIN_MS 1000          /* setting lease-ttl-min: longer than an election */
#define KV_LEASE_TTL_MAX_MS 2678400000ULL /* setting lease-ttl-max before version 10: 31 days */
#define KV_LEASE_TTL_LONGEST_MS 9000000000000ULL /* from then on: as long as etcd grants */
#define KV_LEASE_KEEP_ALIVE_MAX 4096u            /* leases renewed by one request: about 1 ms */
#define KV_EXPIRE_PIECES 250u       /* keys and fields ended by one entry: about 1 ms */
#define KV_EXPIRE_PIECES_BESIDE 25u /* by one with commands: a tenth, many are under way */
#define KV_EXPIRING_ENTRIES_PER_MS \
    4u /* without commands, from the leader: a million keys a second, where the core allows it */
#define KV_EXPIRING_ENTRIES_MAX                                                              \
    16u /* of these, under way at once: the disk syncs them together, and a write that comes \
           behind them waits 6 ms */

/* --- eviction (docs/internals/eviction.md). The first five decide the state: they change only with
 * a new version of the machine --- */
#define KV_CACHE_HISTORY_SHARE 8u   /* the cache leaves an eighth of the data limit to history */
#define KV_EVICT_SAMPLES_MIN 32u    /* keys compared for the first victims: about 10 us */
#define KV_EVICT_SAMPLES_MAX 512u   /* compared at once: 8 KiB of stack */
#define KV_EVICT_SAMPLES_PER_KEY 8u /* for each victim: it is of the oldest eighth, as a rule */
#define KV_EVICT_KEYS                                                           \
    128u /* evicted after an entry, and two for each change in it: about 0.5 ms \
          */
#define KV_CACHE_PREFIX_BYTES_MAX 63u /* setting cache-prefix: each write copies the settings */
#define KV_CACHE_USES_MAX 4096u       /* keys in a node's report of its reads: 3 ms to apply */
#define KV_CACHE_USES_BYTES_MAX (128 * KV_KIB) /* of these keys */
#define KV_CACHE_REPORT_MS 100u /* between two reports, unless many keys are written meanwhile */

/* --- streams. All of these decide replies or the state: they change only with a machine version
 * --- */
#define KV_STREAM_NAME_BYTES_MAX 1024u /* of a group or consumer: each pending entry repeats it */
#define KV_STREAM_TRIM_STEP 100u       /* of an approximate trim: redis's stream-node-max-entries */
#define KV_STREAM_FREED_MAX 1024u /* elements freed by a trim or a destroy itself: under 1 ms */
#define KV_STREAM_SCAN_FACTOR                                           \
    10u /* pending entries looked at for each one to claim, as in redis \
         */

/* --- bitmaps, HyperLogLogs and places. They decide replies and state: they change only with a new
 * version of the machine --- */
#define KV_BIT_OFFSET_MAX 0xffffffffULL /* as in redis: the last bit of the longest string */
#define KV_FREE_PAGE_BYTES_MAX (4096ull * KV_MIB) /* that a command reads before they are work */
#define KV_BITMAP_ELEMENT_BYTES 1024u /* counted or combined: as much work as an element */
#define KV_HLL_ELEMENT_STEPS 512u     /* likewise registers; a merge fits the least work-limit */
#define KV_HLL_SPARSE_BYTES_MAX 3000u /* redis's default: each change passes half of them */
#define KV_GEO_DISTANCE_ELEMENTS 4u   /* work of a place whose distance is computed */

/* --- scripts in Lua (docs/internals/scripts.md). All but the last two decide the state: they
 * change only with a new version of the machine --- */
#define KV_LUA_TEXT_BYTES_MAX (1 * KV_MIB)    /* of a script or library: about 20 ms to compile */
#define KV_LUA_STORED_MAX 10000u              /* scripts and libraries: a change copies the table */
#define KV_LUA_STORED_BYTES_MAX (64 * KV_MIB) /* of their texts */
#define KV_LUA_FUNCTIONS_MAX 10000u           /* of all libraries: likewise */
#define KV_LUA_NAME_BYTES_MAX 255u            /* of a library or a function */
#define KV_LUA_MEMORY_BYTES (64 * KV_MIB)     /* of a run: several copies of the largest value */
#define KV_LUA_STEPS_PER_ELEMENT 200u         /* instructions for an element of work: about 1 us */
#define KV_LUA_STEPS_DEFAULT 20000000u        /* setting script-steps: about 100 ms */
#define KV_LUA_LOAD_STEPS_MAX                                                                  \
    4000000u                        /* to compile a text and run a library's body: about 30 ms \
                                     */
#define KV_LUA_REPLY_DEPTH_MAX 128u /* tables within each other: clients read them recursively */
#define KV_LUA_NESTING_MAX 1000     /* of JSON and MessagePack: redis's default for JSON */
#define KV_LUA_PATTERN_CHOICES_MAX 200u /* repeated items of a pattern, as in Lua 5.2 */
#define KV_LUA_CURSORS_MAX 1024u        /* of SCAN and its kin, which later runs can continue */
#define KV_LUA_OPEN_CURSORS_MAX 8u      /* that one run stores: most scripts leave one walk open */
#define KV_LUA_FREE_TEXTS_MAX 8u /* of a command, whose compiling is no work: mostly it is done */
#define KV_LUA_IMAGES_MAX 256u   /* compiled scripts that a thread keeps */
#define KV_LUA_IMAGES_BYTES_MAX (64 * KV_MIB) /* of them: most take less than 128 KiB */

/* --- rate limiters: their products are below 2^63, sums of two below 2^64 --- */
#define KV_LIMITER_RATE_MAX 1000000000ULL      /* permits a period: bytes of a fast link */
#define KV_LIMITER_BURST_MAX 1000000000ULL     /* as many at once */
#define KV_LIMITER_PERIOD_MS_MAX 2678400000ULL /* 31 days */
#define KV_LIMITER_FULL_MS_MAX \
    8640000000ULL                /* an empty bucket is full after so long at most: 100 days */
#define KV_LIMITER_REST_MS 1000u /* a full bucket's key ends no sooner after its last permit */

/* --- users, roles and quotas --- */
#define KV_USERS_VERSION 9u /* of the machine: from it on there are users */
#define KV_USERS_MAX 10000u
#define KV_ROLES_MAX 1000u
#define KV_USER_ROLES_MAX 32u
#define KV_GRANTS_MAX 256u /* of a user or a role: all of a user are merged in about 2 ms */
#define KV_USER_NAME_BYTES_MAX 128u /* also of a role; the CN of a certificate has at most 64 */
#define KV_PASSWORD_BYTES_MAX 1024u
#define KV_USER_PASSWORDS_MAX 2u
#define KV_USER_ACCESS_KEYS_MAX 2u /* stored ones */
/* The sizes of Amazon's keys, which some tools check. A stored secret may have another. */
#define KV_ACCESS_KEY_ID_BYTES 20u
#define KV_ACCESS_KEY_SECRET_BYTES 40u
#define KV_ACCESS_KEY_SECRET_BYTES_MIN 32u
#define KV_ACCESS_KEY_SECRET_BYTES_MAX 64u
#define KV_VERIFIER_BYTES_MAX 159u /* argon2id in PHC form takes 97 */
#define KV_TOKEN_SECRET_BYTES 32u
#define KV_REDIS_RULES_BYTES_MAX 8192u   /* names every command of the Redis port */
#define KV_USERS_BYTES_MAX (16 * KV_MIB) /* with roles, packed: a snapshot begins with a copy */
#define KV_RIGHTS_CACHE_BYTES_MAX                                                        \
    (64 * KV_MIB)                       /* merged grants; beyond it all are merged again \
                                         */
#define KV_LEASE_KEYS_CHECKED_MAX 1024u /* a lease with more keys is for its owner alone */
#define KV_RECHECKS_PER_TURN 4096u /* idle subscriptions after a change of rights: about 0.5 ms */
#define KV_TRIAL_ROWS_MAX 1024u    /* of kvctl auth report, on one node */
#define KV_TRIAL_NAME_BYTES 64u    /* of a key in such a row */
#define KV_QUOTAS_MAX 1024u
#define KV_QUOTA_COUNT_KEYS 4096u    /* counted for new quotas by one entry: about 0.3 ms */
#define KV_RATE_MAX 1000000000000ULL /* requests or bytes a second: more than a node can take */
#define KV_TOKEN_TTL_MS 3600000u     /* of cluster time */
#define KV_LOGINS_WAITING_MAX 128u   /* for their hash or their refusal, on a node: BUSY beyond */
#define KV_LOGIN_REFUSAL_MS 1000u    /* a wrong password is answered so late */
#define KV_USAGE_ROWS_MAX 100u       /* users, and prefixes, in metrics and kvctl top */
#define KV_AUDIT_RING_BYTES (4 * KV_MIB) /* of lines that wait for the disk; more are lost */
#define KV_AUDIT_KEY_BYTES 64u           /* of a key in such a line */
#define KV_AUDIT_TEXT_BYTES_MAX 1920u /* of its fields: a range and a reason, all bytes escaped */
#define KV_AUDIT_LINE_BYTES_MAX 3600u /* as JSON, with time and counts; a pipe takes 4096 whole */
#define KV_AUDIT_ROWS_MAX 100u        /* different refusals that get their own line in a second */
#define KV_AUDIT_NAMES_MAX 256u       /* lines for the keys of one request */
#define KV_AUDIT_CLOSE_MS 2000u       /* a node that stops waits so long for the file */
#define KV_RATE_DEBT_S_MAX 3600u      /* one huge answer holds its user back no longer */
#define KV_RATE_RETRY_MS_MIN 5u       /* between two tries of connections that wait for permits */
#define KV_RATE_RETRY_MS_MAX 200u     /* so they notice a limit that was lifted */

/* --- files that are read as a whole --- */
#define KV_CONFIG_FILE_BYTES_MAX (1 * KV_MIB) /* kvd.yaml: two dozen lines and their comments */

/* --- client protocol --- */
#define KV_FRAME_HEADER_BYTES 8u
#define KV_REQUEST_BYTES_MAX (16 * KV_MIB) /* one request frame */
#define KV_REPLY_FRAME_BYTES_MAX (16 * KV_MIB)
#define KV_NESTING_DEPTH_MAX 16u                  /* a restored stream, four transactions deep */
#define KV_EXPANDED_BYTES_MAX (64 * KV_MIB)       /* of a compressed transaction, packed */
#define KV_MULTI_MEMORY_BYTES_MAX (1024 * KV_MIB) /* of the structs of the largest MULTI */
#define KV_DECODED_BYTES_MAX (64 * KV_MIB)        /* memory of one unpacked request */
#define KV_STREAM_PIECE_BYTES (64 * KV_KIB)       /* one item of a streamed range */
#define KV_STREAM_CREDIT_MAX (16 * KV_MIB)        /* of a range: with more it waits for room, too */
#define KV_LZ4_MIN_BYTES 1024u                    /* below, compression costs more than it saves */
#define KV_PEER_HELLO_BYTES_MAX 4096              /* with the numbers of all members: under 1 KiB */
#define KV_HELLO_TIMEOUT_MS 5000                  /* strangers that stay silent are closed */
#define KV_CONNECTIONS_MAX 4096                /* default of max-connections, which is made of it */
#define KV_CLIENT_ADDRESSES_MAX 8u             /* of client-listen: a socket in each thread */
#define KV_CONNECTION_REQUESTS_MAX 1024u       /* not yet answered, per connection */
#define KV_CONNECTION_SUBSCRIPTIONS_MAX 16384u /* watches and topics: 16 MiB of a node's memory */
#define KV_CONNECTION_STREAM_BYTES_MAX \
    (256 * KV_KIB) /* of their items not yet taken by the socket: more only when it has room */
#define KV_CONNECTION_OUT_BYTES_MAX \
    (32 * KV_MIB) /* answers not yet read by the client: then no further requests are */
#define KV_NAME_BYTES_MAX 255u                   /* client names, host names */
#define KV_CONTROL_FRAME_BYTES_MAX (64 * KV_KIB) /* of a hello, cancel or credit */
#define KV_FRAME_TIMEOUT_MS 30000 /* half a frame and silence: its buffer is wanted back */
#define KV_LINGER_MS 200 /* after a last word, until the client closes: else it may not be read */
#define KV_NET_ANSWER_BYTES_MAX \
    (256 * KV_MIB) /* large answers that clients have not taken: BUSY beyond */
#define KV_NET_ANSWER_BYTES_READS                                                                \
    (192 * KV_MIB) /* of these, shared by reads: who has much has to take it before it gets more \
                    */
#define KV_NET_LARGE_BYTES (16 * KV_KIB)       /* an answer with memory of its own */
#define KV_NET_LARGE_SPARE_BYTES (64 * KV_MIB) /* of such memory, kept for the next */
#define KV_NET_TURN_BYTES (1 * KV_MIB)    /* of answers in one turn of the core: about 0.3 ms */
#define KV_NET_WRITE_BYTES (256 * KV_KIB) /* to one connection at a time: about 0.1 ms */
#define KV_NET_WRITE_TURN_BYTES (1280 * KV_KIB) /* and to all of a thread in one turn */
#define KV_NET_READ_TURN_BYTES (256 * KV_KIB)   /* read by a thread in a turn: 2 ms of decoding */
/* A request counts for so much more in that budget: a turn has about 2,000 small ones. */
#define KV_NET_REQUEST_COST_BYTES 96u
#define KV_COPY_BYTES_MAX (4 * KV_MIB) /* into fresh pages without a pause: 4 to 16 ms */
#define KV_NET_SLICE_NS 2000000u /* of decoding for one connection, or of rendering, in a turn */
#define KV_NET_RENDER_BYTES (64 * KV_KIB) /* a reply that is rendered at once: 10 ms of numbers */
#define KV_NET_BATCH_BYTES (1 * KV_MIB)   /* a batch of requests; then the next is begun */

/* --- connections without ids of requests (server/net/pipeline/pipeline.h) --- */
#define KV_PIPELINE_GROUP_MAX 128u            /* commands in one transaction: about 0.1 ms */
#define KV_PIPELINE_GROUP_BYTES (16 * KV_KIB) /* of their words: fewer than a request may have */
#define KV_PIPELINE_GROUP_REPLY_BYTES (128 * KV_KIB) /* their replies wait for no room */
#define KV_PIPELINE_SESSION_LISTS 64u /* idle sessions of a thread, by user: lists stay short */

/* --- what the state machine shares with proto/redis --- */
#define KV_REDIS_DATABASES 16            /* as in redis, where nobody has set more */
#define KV_REDIS_PATTERN_BYTES_MAX 1024u /* of MATCH and KEYS: each key is compared with it */

/* --- HTTP/2 and calls (docs/internals/etcd.md) --- */
#define KV_HTTP2_STREAMS_MAX 16384u /* of a connection: jetcd opens one for each watch */
#define KV_HTTP2_STREAM_WINDOW_BYTES (1 * KV_MIB) /* most requests need no round trip for more */
#define KV_HTTP2_WINDOW_BYTES (16 * KV_MIB)       /* of a connection: one largest request */
#define KV_HTTP2_HEAD_BYTES_MAX (32 * KV_KIB)     /* the fields of one request, inflated */
#define KV_HTTP2_CONTINUATIONS_MAX 8u             /* of one head: it fits two frames */
#define KV_HTTP2_RESETS_BURST 100000u     /* a client may cancel all its streams several times */
#define KV_HTTP2_RESETS_PER_S 10000u      /* a busy client whose calls all time out */
#define KV_HTTP2_FRAMES_QUEUED_MAX 65536u /* unsent: head, trailer and reset of every stream */
#define KV_HTTP2_HALF_BYTES_MAX (64 * KV_MIB)    /* incomplete messages of a connection */
#define KV_HTTP2_STRANGER_BYTES_MAX (1 * KV_MIB) /* all memory of a connection without a login */
#define KV_CALL_DEADLINE_MS 7000u  /* of a command whose call has no timeout, as in etcd */
#define KV_CALL_COMMANDS_MAX 1000u /* in progress on a connection; then messages wait */
#define KV_CALL_INBOX_BYTES_MAX (16 * KV_MIB)       /* of waiting messages; then reading stops */
#define KV_CALL_STREAM_INBOX_BYTES_MAX (4 * KV_MIB) /* of these, of one stream that is not read */
#define KV_CALL_ROOMS_BYTES_MAX \
    (16 * KV_MIB) /* unsent events of a connection; then one item each */
#define KV_CALL_UNSENT_BYTES_MAX                                                      \
    (128 * KV_MIB)                  /* all unsent responses of it: two of the largest \
                                     */
#define KV_CALL_TOKENS_CACHED 64u   /* on a thread: other tokens cost one HMAC, about 2 us */
#define KV_CALL_LEADERLESS_MS 3000u /* then `hasleader` ends a stream, as with etcd's defaults */
/* A unary call may always queue a response of this size, which tells the outcome of a write. */
#define KV_CALL_SMALL_RESPONSE_BYTES KV_KIB
#define KV_CALL_KEPT_BYTES_MAX (256 * KV_MIB) /* of one call: the largest response, as structs */
#define KV_CALL_KEEP_ALIVES_MAX 4096u         /* unanswered on one stream: each takes up to 0.5 s */
/* Members tell their version when they connect. A new cluster waits so long for a silent member. */
#define KV_FIRST_VERSION_WAIT_MS (3 * KV_ELECTION_TIMEOUT_MS)

/* --- TLS --- */
#define KV_TLS_RECORD_BYTES (16 * KV_KIB) /* plain bytes of one record: RFC 8446, 5.1 */
#define KV_TLS_RECORD_EXTRA_BYTES 64u     /* header, nonce and tag of one record, rounded up */
#define KV_TLS_CHAIN_BYTES_MAX                                                       \
    (32 * KV_KIB)                /* the other side's certificates: they fit a ticket \
                                  */
#define KV_TLS_CHAIN_DEPTH_MAX 8 /* public CAs need three */
#define KV_TLS_HANDSHAKE_BYTES_MAX (128 * KV_KIB) /* records of a handshake, in each direction */
#define KV_TLS_PENDING_BYTES_MAX 1024u     /* alerts that wait for the next write: a few dozen */
#define KV_TLS_FILE_BYTES_MAX (4 * KV_MIB) /* certificates or a key; Debian's CAs have 220 KiB */
#define KV_TLS_CRL_BYTES_MAX (64 * KV_MIB) /* about a million revoked certificates */
#define KV_TLS_HANDSHAKES_MAX 1024u   /* in progress on the client ports: 1 s of a crypto thread */
#define KV_TLS_TICKET_LIFETIME_S 3600 /* a stolen ticket is useful for so long */
#define KV_TLS_FILES_CHECK_MS 60000u  /* renewed files are noticed without a signal */
#define KV_TLS_CHECKS_MAX 64u /* open connections of a thread that are verified again at a time */
#define KV_TLS_SECURE_HEAP_BYTES KV_MIB     /* private keys and random generators ... */
#define KV_TLS_SECURE_CONNECTION_BYTES 128u /* ... and the ephemeral key of each connection */
#define KV_CRYPTO_THREADS_MAX 4u            /* about 10,000 handshakes a second */

/* --- http --- */
#define KV_HTTP_CONNECTIONS_MAX 1024u /* at once: idle ones have gone before a probe gives up */
#define KV_HTTP_TIMEOUT_S 2           /* silence, or a client that does not read */
#define KV_HTTP_CONNECTION_BYTES (32 * KV_KIB)  /* of a request's header; 32 MiB for all */
#define KV_HTTP_CHUNK_LINE_BYTES_MAX 1024u      /* the size of a chunk with extensions; a trailer */
#define KV_HTTP_BODY_BYTES_MAX (24 * KV_MIB)    /* the largest request, with base64 */
#define KV_HTTP_SKIPPED_BYTES_MAX (64 * KV_KIB) /* of a refused body; more ends its connection */
#define KV_HTTP_ANSWER_BYTES_MAX (96 * KV_MIB)  /* the largest response, with base64 */

/* --- a round of commands in kvctl shell and kvctl pipe --- */
#define KV_SCRIPT_ENTRIES_MAX 500u /* followers of older releases forward at most 511 at once */
#define KV_SCRIPT_BYTES_MAX (1 * KV_MIB)       /* of the commands; the last one may exceed it */
#define KV_SCRIPT_REPLY_BYTES_MAX (4 * KV_MIB) /* of the reads; reads beyond it are sent again */

/* --- payloads and files of redis (proto/redis/rdb) --- */
#define KV_RDB_PACK_BYTES_MAX (64 * KV_MIB)    /* of a listpack, held whole; usually 8 KiB */
#define KV_RDB_GROUP_BYTES_MAX (1024 * KV_MIB) /* of one group, held whole: 19 million pending */
/* To decode the payloads of one EXEC: twice what the largest write of plain elements takes. */
#define KV_RDB_EXEC_STEPS_MAX (8 * (uint64_t)KV_REQUEST_BYTES_MAX)

/* --- kvctl import from redis and etcd (docs/guide/migration.md) --- */
#define KV_ETCD_LEASE_TTL_S_MAX 9000000000LL    /* as in etcd */
#define KV_MOVE_PIECE_ELEMENTS 2048u            /* of one write: about 1 ms of the core */
#define KV_MOVE_PIECE_BYTES (256 * KV_KIB)      /* of one write; its last element may exceed it */
#define KV_MOVE_ROUND_BYTES_MAX (1024 * KV_MIB) /* of the writes of a round, as structs */
#define KV_MOVE_PAGE_KEYS 1000u /* of one pipeline or page: the source is busy for about 2 ms */
#define KV_MOVE_REPLY_BYTES_MAX (2048 * KV_MIB)  /* of the source, held whole: one DUMP or page */
#define KV_MOVE_KEYS_MAX 1000000000u             /* in the journal: 80 GiB of kvctl's memory */
#define KV_MOVE_CHANGED_BYTES_MAX (256 * KV_MIB) /* names that wait; beyond, a pass finds them */
#define KV_MOVE_NOTIFICATIONS_MAX 100000u        /* taken before keys are read again */
#define KV_MOVE_NAMED_MAX 100u     /* keys that are listed as different; refused ones all are */
#define KV_MOVE_SILENCE_MS 120000  /* of the source: DUMP of a huge key takes many seconds */
#define KV_MOVE_FOLLOW_MS 100      /* between two rounds of changes: a hot key is copied once */
#define KV_MOVE_RECONNECTS_MAX 30u /* a second apart, while it follows the source */

/* --- busy prefixes, in the console and in kvctl top --- */
#define KV_BUSY_PREFIXES_MAX 512u /* counted at a time; the rest is one sum */
#define KV_BUSY_PREFIX_BYTES 48u  /* of a counted prefix, with the terminator: a column */

/* --- overload (docs/internals/overload.md) --- */
/* A backlog that stays too long for a whole window is overload. Shorter bursts are queued. */
#define KV_OVERLOAD_WINDOW_MS 100u
/* A backlog is too long if the node needs longer for it, and if it has more requests. */
#define KV_OVERLOAD_WAIT_MS 50u
#define KV_OVERLOAD_BACKLOG_MIN (16u * KV_CONNECTION_REQUESTS_MAX)
/* Of one connection, never refused: all connections together then fill the node's queue. */
#define KV_OVERLOAD_SHARE_MIN 16u
/* Read in a turn beyond a connection's share, to be refused: about 0.1 ms. */
#define KV_OVERLOAD_READ_BYTES (128 * KV_KIB)
/* Budgets for writing in one turn: room for the core's answers, and as much for refusals. */
#define KV_OVERLOAD_WRITE_TURNS 4u

/* --- admission on one node --- */
#define KV_NODE_REQUESTS_MAX 65536u /* all that wait or are under way: BUSY beyond */
#define KV_NODE_REQUEST_BYTES_MAX (256 * KV_MIB)
#define KV_NODE_STREAMS_MAX 1024u
#define KV_COUNT_PIECE_KEYS 10000u   /* looked at in one turn for one count: about 1 ms */
#define KV_READ_ELEMENTS 1024u       /* touched by a read on the core; a longer one is lent */
#define KV_READ_BYTES (256 * KV_KIB) /* packed there for a read of many elements */
#define KV_READS_TURN_NS 5000000u    /* of reads on the core; the others wait for the next turn */
#define KV_READS_AT_ONCE 2u          /* on the read worker: a slow one, and one beside it */
#define KV_READ_SLICE_STEPS 16384u   /* of one, then the other has its turn: about 5 ms */
#define KV_READ_SLICES_MAX 8u        /* a read that needs more is slow */
#define KV_PROGRESS_MIN_MS 100u      /* of a subscription: ten items a second say enough */
#define KV_PROGRESS_MAX_MS 86400000u /* a day */
#define KV_GAP_RECORDS_MAX 20000u    /* that a watch looks at to resume before the history */
#define KV_CATCH_UP_BYTES (64 * KV_KIB)    /* one item of the past */
#define KV_CATCH_UP_RECORDS 4096u          /* looked at for it: about 0.2 ms */
#define KV_CATCH_UP_TURN_NS 100000u        /* of a turn for all that are behind */
#define KV_CATCH_UP_STEPS 64u              /* and items */
#define KV_NODE_SUBSCRIPTIONS_MAX 1048576u /* watches and topics: about 1 KiB each */
#define KV_NODE_SUBSCRIPTION_BYTES_MAX \
    (64 * KV_MIB) /* of their ranges, topics and patterns: 256 for each, 8192 of the longest */
#define KV_NODE_LIVE_BYTES_MAX \
    (64 * KV_MIB) /* packed in one turn for those that are live; who is beyond reads the past */
#define KV_DEADLINE_DEFAULT_MS 5000 /* of a request that names none */
#define KV_DEADLINE_MAX_MS 600000
/* Of a command with KV_LASTS: it ends only after KV_DEADLINE_MAX_MS without progress. */
#define KV_DEADLINE_OPEN_MS UINT32_MAX

#define KV_LONG_TURN_CPU_NS 5000000u /* of the core: counted */
#define KV_SLOW_TURN_NS 20000000u    /* of the core: logged with its cause */
#define KV_SLOW_CAUSES_MAX 24u       /* told apart */

/* --- proposals and log --- */
#define KV_BATCH_BYTES_MAX (1 * KV_MIB)  /* one entry of many commands */
#define KV_ENTRY_BYTES_MAX (17 * KV_MIB) /* one entry of one largest command with its header */
#define KV_BATCH_COMMANDS_MAX 2048u      /* commands of one entry: about 2 ms of one core */
#define KV_LARGE_WRITE_ELEMENTS 256u /* a write that touches more waits with others of its kind */
#define KV_BATCH_ELEMENTS_MAX 4096u  /* of the writes of one entry, or one larger write: 2 ms */
#define KV_APPLY_STEPS 256u          /* of one request between two looks at the clock: 0.2 ms */
#define KV_FIBER_STACK_BYTES (8 * KV_MIB) /* as of a thread; only what is used takes memory */
#define KV_APPLY_SLICE_NS 2000000         /* into a turn: a longer entry goes on in the next one */
#define KV_TIME_LOG_MS 1000   /* while there are deadlines: a failover loses no more of them */
#define KV_EPOCH_DRIFT_MS 100 /* of the Unix time, until the leader logs it: expiry is no finer */
#define KV_RENEWAL_HOLD_MS                                                                    \
    10 /* the time of an entry stands back by that for what the next one has, not by more: it \
          is what a lease that the entry renews loses */
#define KV_RENEWAL_BYTES_MAX \
    (8 * KV_MIB) /* of renewals in one entry, which go in together: 800,000 leases */
#define KV_RENEWAL_REQUEST_BYTES_MAX \
    (64 * KV_KIB)                   /* of one that is gathered: the ids of a largest one take 45 */
#define KV_INFLIGHT_ENTRIES_MAX 16u /* guard 18: proposed, not committed */
#define KV_INFLIGHT_BYTES_MAX (32 * KV_MIB)
#define KV_APPEND_BYTES_MAX (4 * KV_MIB) /* entries of one AppendEntries, or one larger entry */
#define KV_APPEND_ENTRIES_MAX 64u        /* and their number */
/* On their way to a member that is behind, and not confirmed: what it syncs at a time. A window of
 * 64 entries took six times as long as the snapshot before it. */
#define KV_WINDOW_ENTRIES_MAX 1024u
#define KV_WINDOW_BYTES_MAX (4 * KV_MIB) /* copied and compressed on the leader's core at once */
#define KV_ENTRY_CACHE_BYTES_MIN \
    (4 * KV_MIB) /* kept although no member lacks them: for a new leader */
#define KV_ENTRY_CACHE_BYTES_MAX (64 * KV_MIB) /* beyond it entries are read back from the log */
#define KV_WAL_SEGMENT_BYTES (64 * KV_MIB)
#define KV_WAL_SEGMENT_BYTES_MAX \
    (1024 * KV_MIB)                          /* read whole at start; a larger file is no segment */
#define KV_WAL_QUEUE_BYTES_MAX (64 * KV_MIB) /* handed to the log thread, not yet synced */
/* At once, on a slow disk. A write then waits for an eighth of a sync on average. */
#define KV_WAL_WRITES_MAX 4u
/* A larger batch goes through the page cache, which needs no aligned copy. */
#define KV_WAL_DIRECT_BYTES_MAX (256 * KV_KIB)
#define KV_WAL_SLICE_BYTES \
    (256 * KV_KIB) /* zero-filled in one job: reads of the log pass between */
#define KV_WAL_SEQUENCE_SKIP \
    (1ULL << 24) /* record numbers left out at a start: lost ones had them */
#define KV_DISK_RESERVE_BYTES                                                                  \
    (64 * KV_MIB) /* kept free: below it what grows gets NO_SPACE; below half of it a follower \
                     takes no entries */
#define KV_FULL_DISK_PATIENCE_ELECTIONS \
    4u /* election timeouts that a full node leaves to those with room before it campaigns */

/* --- snapshots --- */
#define KV_ROOM_HISTORY_BYTES (1 * KV_MIB) /* history that takes less is kept on a short disk */
#define KV_SNAPSHOT_LOG_BYTES \
    (64 * KV_MIB) /* applied since the last one, or half of the state if that is more */
#define KV_SNAPSHOT_SLICE_BYTES \
    (4 *                        \
     KV_MIB) /* written or loaded in one job; then others have the worker, and it may be ended */
#define KV_SNAPSHOT_PIECES_AHEAD 2u /* received and not yet written */
#define KV_PIN_BYTES_MAX \
    (512 * KV_MIB) /* of replaced versions that a snapshot under way keeps; then it is given up */
/* Or this part of the memory, the data or its limit, if that is more. */
#define KV_PIN_DATA_SHARE 4u
#define KV_SNAPSHOTS_MAX 8u                   /* kept: two, and those that somebody still fetches */
#define KV_SNAPSHOT_FETCH_TIMEOUT_MS 1000     /* a piece that does not come is asked for again */
#define KV_SNAPSHOT_FETCH_TIMEOUT_MAX_MS 8000 /* where the network is slow */
#define KV_SNAPSHOT_FETCH_IDLE_MS \
    10000 /* nothing heard: the fetch is given up, its file is kept no longer for it */
#define KV_SNAPSHOT_OFFER_MS 1000  /* then a leader offers its newest snapshot instead */
#define KV_SNAPSHOT_RETRY_MS 10000 /* after a snapshot that could not be written or fetched */
/* How snapshots give way to writes (docs/internals/snapshots.md). */
#define KV_SNAPSHOT_BUSY_MS 20      /* after an entry: rarer writes seldom meet a step */
#define KV_SNAPSHOT_TAKE_REST_MS 4  /* 64 MB/s: most syncs of the log meet no block */
#define KV_SNAPSHOT_SERVE_REST_MS 2 /* 128 MB/s: the cluster lacks a member meanwhile */
#define KV_SNAPSHOT_RESTS_MS 60000  /* then it rests no more: a backup waits for it */
#define KV_SNAPSHOT_LOG_TIMES 4     /* a snapshot goes at least so much faster than the log */
/* Applied during a snapshot: then it rests no more. */
#define KV_SNAPSHOT_REST_LOG_BYTES (KV_PIN_BYTES_MAX / 4)
#define KV_SNAPSHOT_BLOCK_BYTES (256 * KV_KIB) /* raw: large enough for lz4, small in memory */
#define KV_SNAPSHOT_LZ4_HASTE 32               /* acceleration of lz4: more saves little time */
#define KV_SNAPSHOT_STIFF_BLOCKS                                                                 \
    16u /* the first of so many that do not shrink is looked at closely: a few MiB may be missed \
         */
#define KV_SNAPSHOT_BLOCK_BYTES_MAX KV_ENTRY_BYTES_MAX /* a block of one largest item */
#define KV_SNAPSHOT_PIECE_BYTES (1 * KV_MIB)           /* of a transfer */
#define KV_SNAPSHOT_PIECE_BYTES_MIN \
    (64 * KV_KIB) /* asked for where the network is slow: 8 s at 64 kbit/s */
/* The window of a large file (common/write_out.h). A sync of the log waits for the requests ahead
 * of it. The least window takes 13 ms at 20 MB/s; the largest allows 800 MB/s at 10 ms. */
#define KV_IO_STEP_BYTES (128 * KV_KIB)
#define KV_IO_STEPS_MIN 2u
#define KV_IO_STEPS_MAX 64u
#define KV_IO_WINDOW_BYTES_MAX (KV_IO_STEPS_MAX * KV_IO_STEP_BYTES)
#define KV_WRITE_OUT_BYTES (KV_IO_STEPS_MIN * KV_IO_STEP_BYTES) /* between two calls */
#define KV_SHRINK_REST_US 5000 /* five times as long as a step: most syncs of the log meet none */
#define KV_SHRINK_BYTES                                                                       \
    (1 * KV_MIB)                 /* of a deleted file freed at a time: about 1 ms of the disk \
                                  */
#define KV_SHRINK_STEPS_MAX 2048 /* a larger file has larger steps */
#define KV_SHRINK_MS 3000        /* then the rest is freed at once: the worker has other jobs */
#define KV_SNAPSHOT_PART_SYNC_BYTES (1 * KV_MIB) /* received between two syncs, or more: */
#define KV_SNAPSHOT_PART_SYNCS 64u /* of a large part: a restart repeats so much of it at most */
#define KV_SNAPSHOT_PART_SYNC_SHARE 16u /* the syncs take about this part of the time at most */
#define KV_SNAPSHOT_BYTES_MAX \
    (1024 * 1024 * KV_MIB)        /* no memory holds the state: a descriptor that says so lies */
#define KV_SNAPSHOT_FILES_MAX 64u /* looked at in snap/ at a time; two and a part are normal */
#define KV_BACKUPS_MAX                                                        \
    4u /* streamed by a node at a time: each reads its disk and holds a piece \
        */
#define KV_CONFIGURATION_BYTES_MAX (16 * KV_KIB) /* encoded: all members with longest addresses */

/* --- the same state everywhere --- */
#define KV_STATE_HASH_ENTRIES 4096u /* between two comparisons: some seconds under load */
#define KV_STATE_HASH_NOTES 16u     /* kept: a member that is further behind is compared later */

/* --- peers --- */
#define KV_MEMBERS_MAX 15u
#define KV_MEMBERS_VERSION 5u /* of the machine: from it on the members may change */
#define KV_PEERS_MAX 30u      /* members, and others that are about to be members or have been */
#define KV_UNIX_TIME_MAX 253402300799ULL /* in seconds: the end of the year 9999 */
#define KV_VOTERS_DEFAULT \
    5u /* more members vote only when an operator says so: writes wait for three */
#define KV_PEER_ADDRESS_BYTES 280u /* a host name, a port, and some to spare */
#define KV_PEER_FRAGMENT_BYTES (64 * KV_KIB)
#define KV_PEER_MESSAGE_BYTES_MAX \
    (20 * KV_MIB) /* one entry at its largest with the rest of the message */
#define KV_PEER_QUEUE_BYTES_MAX \
    (64 * KV_MIB) /* per peer; beyond it messages are dropped, raft retries */
#define KV_PEER_QUEUE_MESSAGES_MAX 4096u /* small ones: raft sends a few per heartbeat and peer */
#define KV_PEER_BULK_QUEUE_BYTES_MAX \
    (8 * KV_MIB) /* per peer: a few pieces of snapshots ahead of the throttle */
#define KV_PEER_BULK_BYTES_PER_S_DEFAULT \
    (256 * KV_MIB) /* to each peer: leaves most of a 10 Gbit/s network to the log */
#define KV_PEER_BULK_BURST_BYTES (1 * KV_MIB)        /* at once: some milliseconds of the network */
#define KV_PEER_BULK_BYTES_PER_S_MAX (1000 * KV_MIB) /* a burst each millisecond */
#define KV_PEER_BULK_IDLE_MS 5000                    /* then its connection is closed */
#define KV_PEER_ACCEPTED_MAX \
    124u /* connections: two of each member, as many that are being replaced, and strangers */
#define KV_PEER_BACKOFF_MIN_MS 20
#define KV_PEER_BACKOFF_MAX_MS 1000
#define KV_MEET_MS 1000       /* a start with --join waits so long: others may be starting, too */
#define KV_FORWARD_MAX 16384u /* forwarded commands that wait for the leader's reply */
#define KV_QUESTIONS_MAX 256u /* of the Redis port that wait for peers: each answer is compared */
#define KV_QUESTION_MS 1000u  /* a member that is silent for so long is left out */
#define KV_ANSWER_BYTES_MAX (16 * KV_MIB) /* of one peer: CLIENT LIST of 50,000 clients */
#define KV_READS_MAX 65536u               /* reads that wait for a confirm round */
#define KV_CONFIRM_TIMEOUT_MS 1000        /* a lost confirm or read-index request is NO_LEADER */
#define KV_ELECTION_TIMEOUT_MS 300
#define KV_HEARTBEAT_TIMEOUT_MS 50
/* Followers apply so much later than they could when no more writes come: well above what passes
 * between two writes of one busy client, too little to be seen by who reads there. */
#define KV_COMMIT_NOTICE_MS 2
/* So long all members have known the next machine version before the cluster goes on to it: until
 * then the older program can be put back, and what an upgrade breaks mostly shows at once. */
#define KV_UPGRADE_WAIT_MS (60 * 60 * 1000)
/* While this key is there the cluster does not go on by itself. A key, since members of every
 * version keep it alike. */
#define KV_UPGRADE_HOLD_KEY "kvd/hold-upgrade"
#define KV_TRANSFER_TIMEOUT_MS 1000 /* SIGTERM waits no longer for a successor */

/* --- libkv --- */
#define KV_CLIENT_ENDPOINTS_MAX 16u     /* given and learned: all members with one to spare */
#define KV_CLIENT_MEMBERS_MS 2000       /* between two member lists: a replacement takes longer */
#define KV_CLIENT_MEMBERS_FIRST_MS 1000 /* programs that end sooner need no others */
#define KV_CLIENT_REQUESTS_MAX 65536u   /* that have no answer yet, of one client: KV_BUSY beyond */
#define KV_CLIENT_BYTES_MAX (256 * KV_MIB) /* their requests together */
#define KV_CLIENT_FIELDS_BYTES 64u         /* of a frame, for what differs between two tries */
#define KV_CLIENT_OUT_BYTES_MAX \
    (32 * KV_MIB) /* packed for one connection and not yet taken; the rest waits its turn */
#define KV_CLIENT_CONNECT_TIMEOUT_MS 2000 /* connection and hello; then it counts as failed */
/* The same after a timeout. A DNS lookup takes 5 s while the first name server is down. */
#define KV_CLIENT_SLOW_CONNECT_TIMEOUT_MS 10000
#define KV_CLIENT_TRY_NEXT_MS 150 /* a connection that takes longer is overtaken by another */
/* A node hashes a password, and refuses a wrong one late. Another node is asked after so long. */
#define KV_CLIENT_LOGIN_MS (2 * KV_LOGIN_REFUSAL_MS)
#define KV_CLIENT_LOGIN_TIMEOUT_MS 10000    /* twice what KV_LOGINS_WAITING_MAX hashes take */
#define KV_CLIENT_BARRED_MIN_MS 2000        /* backoff of a refused password, with jitter */
#define KV_CLIENT_BARRED_MAX_MS 16000       /* a user that is enabled again gets in so soon */
#define KV_CLIENT_ADMIN_KEY_BYTES_MAX 4096u /* of the file admin.key: it has three short lines */
#define KV_CLIENT_STALL_MS 1000 /* requests and no byte for so long: try another endpoint */
/* A request's next try waits twice as long, up to 16 s: longer than a full queue of hashes. */
#define KV_CLIENT_STALL_DOUBLINGS_MAX 4u
/* A node that says that it is not to be trusted is left alone for so long, as the leader too: no
 * request of the usual deadline comes back to it. */
#define KV_CLIENT_SHUN_MS 5000
#define KV_CLIENT_RETRY_MIN_MS 5   /* backoff of one request, with jitter */
#define KV_CLIENT_RETRY_MAX_MS 100 /* an election takes a few hundred */
#define KV_CLIENT_STOP_MS 1000     /* a pop that waits has its end from the cluster so soon */
#define KV_CLIENT_LAST_TRY_MS 50   /* the server's last words come so long before the deadline */
#define KV_CLIENT_RECONNECT_MIN_MS 20
#define KV_CLIENT_RECONNECT_MAX_MS 1000
#define KV_CLIENT_STREAM_CREDIT_BYTES (1 * KV_MIB) /* of one stream ahead of its reader */
#define KV_CLIENT_BACKUP_CREDIT_BYTES (4 * KV_MIB) /* of a backup: some pieces on their way */
#define KV_CLIENT_IDLE_MS 3000  /* streams and no byte for so long: is it alive? */
#define KV_CLIENT_PROBE_MS 3000 /* no byte for so long after the question: it is not */
/* So old may the revision be that a stream without events resumes at: history may be short. */
#define KV_CLIENT_PROGRESS_MS 10000
#define KV_CLIENT_PROGRESS_MIN_MS 100
#define KV_CLIENT_QUEUE_BYTES (4 * KV_MIB) /* of one stream, not yet taken by the program */
#define KV_CLIENT_QUEUE_BYTES_MAX (256 * KV_MIB)
/* What one transaction publishes fits a request, so a revision of messages is always held until it
 * is complete: which of them the last n are cannot be asked again. */
#define KV_CLIENT_MESSAGES_BYTES_MAX (2 * KV_REQUEST_BYTES_MAX)
#define KV_CLIENT_LEASES_MAX 100000u  /* held by one client: what the cluster is measured with */
#define KV_CLIENT_RENEWALS_MAX 4096u  /* leases in one LeaseKeepAlive, as kv.proto says */
#define KV_CLIENT_RENEWAL_LOG_MS 500u /* the cluster answers renewals so late (kv.proto) */
/* Between two renewals, however long the ttl: so late a program hears that its lease was revoked.
 */
#define KV_CLIENT_RENEWAL_MAX_MS 5000u
/* Entries of locks that one client watches: half of what a connection may have of watches. Those
 * beyond are read now and then, and so are those that cannot be watched. */
#define KV_CLIENT_ENTRY_WATCHES_MAX 8192u
#define KV_CLIENT_ENTRY_READ_MS 10000u

/* What the service manager hears of a start (server/notify.h). */
#define KV_NOTIFY_INTERVAL_MS 5000u     /* it is asked for more time so often ... */
#define KV_NOTIFY_EXTENSION_MS 60000u   /* ... and each time for so much: some may come late */
#define KV_NOTIFY_PATIENCE_MS 10000u    /* an election and a reconnect take less */
#define KV_NOTIFY_START_MAX_MS 3600000u /* loading as much as fits into a large machine */
#define KV_NOTIFY_STATUS_MS 1000u       /* a line for people: no more often */

#endif
