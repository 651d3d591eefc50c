/* Every command against every right. The table of what each command needs is written here a second
 * time, as samples: a key is called by the right that it needs. 'r' needs read, 'w' write and 'b'
 * both; the topics 'R' and 'W' likewise. */
#include "tests/support/c/machine/access_rig.h"

enum level { KEYS, DATABASES, LOGIN, OPERATE, ROOT, LINK, NOTHING };
enum { SAMPLES_MAX = 7, TEXT_BYTES = 1024 };

struct row {
    enum level level;
    const char *samples[SAMPLES_MAX]; /* fields of the command */
};

#define R "key: 'r' "
#define W "key: 'w' "
#define B "key: 'b' "
#define PREFIX(name) "{ start: '" name "' special: 1 } "
#define SPAN "span { ranks { last: 1 } } "
#define CASE(tag, ...)               \
    case KV__REQUEST__COMMAND_##tag: \
        return (struct row)          \
        {                            \
            KEYS,                    \
            {                        \
                __VA_ARGS__          \
            }                        \
        }
#define LEVEL(tag, level, sample)    \
    case KV__REQUEST__COMMAND_##tag: \
        return (struct row)          \
        {                            \
            level,                   \
            {                        \
                sample               \
            }                        \
        }

/* NOLINTBEGIN(bugprone-branch-clone): rows of a table */
/* The switches have a row for each command: the test fails without one. */
static struct row row_of_keys(unsigned command)
{
    switch (command) {
        CASE(PUT,
             W,
             W "if_absent: 1",
             W "keep_value: 1",
             B "return_previous: 1",
             B "if_value: 'v'",
             B "if_value: ''",
             B "if_mod_revision: 0");
        CASE(GET, R, R "at_revision: 1");
        CASE(APPEND, W);
        CASE(STAGE, W "size: 1");
        CASE(GETSET, B);
        CASE(GETDEL, B);
        CASE(STRLEN, R);
        CASE(GET_RANGE, R);
        CASE(SET_RANGE, W "value: 'v'");
        CASE(GET_MANY, "keys: 'r' keys: 'r'");
        CASE(PUT_MANY, "pairs { key: 'w' } pairs { key: 'w' }");
        CASE(JSON_READ, R "paths: '$'");
        CASE(JSON_EDIT, B "path: '$' values: '1'", B "operation: 5 path: '$'");
        CASE(DELETE,
             "keys: 'w' keys: 'w' ranges " PREFIX("w") "ranges { start: 'w' }",
             "keys: 'b' ranges " PREFIX("b") "return_previous: 1");
        CASE(EXISTS, "keys: 'r' keys: 'r'");
        CASE(COUNT, "range " PREFIX("r"));
        CASE(RANGE,
             "range " PREFIX("r"),
             "range " PREFIX("r") "keys_only: 1",
             "range " PREFIX("r") "count_only: 1",
             "range " PREFIX("r") "with_total: 1 order_by: 4",
             "range " PREFIX("r") "stream: 1");
        CASE(TYPE, R);
        CASE(RENAME, B "to: 'w'");
        CASE(COPY, R "to: 'w'");
        CASE(TOUCH, "keys: 'w'");
        CASE(EXPIRE, W "ttl_ms: 1000", B "ttl_ms: 1000 return_value: 1");
        CASE(PERSIST, W);
        CASE(TTL, R);
        CASE(KEY_SIZE, R);
        CASE(DUMP, R);
        CASE(RESTORE, W "content { type: 1 }", W "content { type: 5 elements: 'a' } if_absent: 1");
        CASE(KEY_RANDOM, "ranges " PREFIX("r") "ranges " PREFIX("r"));
        CASE(BITS, B "fields { action: 1 }");
        CASE(BITS_GET, R "fields { }");
        CASE(BIT_COUNT, R);
        CASE(BIT_FIND, R);
        CASE(BIT_COMBINE, "keys: 'r' keys: 'r' store: 'w'");
        CASE(COUNTER_ADD, B);
        CASE(COUNTER_GET, R);
        CASE(COUNTER_SET, W);
        CASE(DECIMAL_ADD, B "delta: '1'");
        CASE(LIMITER_ACQUIRE, W "rate: 1 period_ms: 1 burst: 1");
        CASE(KEY_HISTORY, R);
        CASE(DIGEST, "range " PREFIX("r"), "range { start: 'r' }");
        CASE(TXN,
             "compares { range { start: 'r' } exists: 1 } compares { range " PREFIX(
                 "r") "version: 1 }");
        CASE(WATCH, "range " PREFIX("r"), "range { start: 'r' }");
        CASE(PUBLISH, "topic: 'W'");
        CASE(SUBSCRIBE, "topic: 'R'", "topic: 'R' pattern: 1");
        CASE(TOPIC_LIST, "prefix: 'R'");
    default:
        return (struct row){0};
    }
}

static struct row row_of_streams(unsigned command)
{
    switch (command) {
        CASE(STREAM_ADD,
             W "pairs: 'n' pairs: 'v'",
             W "pairs: 'n' pairs: 'v' trim { max_length: 1 }");
        CASE(STREAM_TRIM, W "trim { max_length: 1 }");
        CASE(STREAM_DELETE, W);
        CASE(STREAM_LEN, R);
        CASE(STREAM_RANGE, R);
        CASE(STREAM_READ, "keys: 'r' keys: 'r'");
        CASE(STREAM_SET, W);
        CASE(STREAM_INFO, R);
        CASE(STREAM_DUMP, R);
        CASE(STREAM_LOAD, W "content { }");
        CASE(GROUP_SET, W);
        CASE(GROUP_CONSUMER, W);
        CASE(GROUP_READ, "keys: 'b' keys: 'b'");
        CASE(GROUP_ACK, W);
        CASE(GROUP_CLAIM, B);
        CASE(GROUP_PENDING, R);
    default:
        return row_of_keys(command);
    }
}

static struct row row_of_collections(unsigned command)
{
    switch (command) {
        CASE(HASH_SET, W "fields { name: 'v' }");
        CASE(HASH_GET, R "fields: 'v'");
        CASE(HASH_GET_ALL, R);
        CASE(HASH_DELETE, W "fields: 'v'");
        CASE(HASH_EXISTS, R "fields: 'v'");
        CASE(HASH_LEN, R);
        CASE(HASH_ADD, B "field: 'v'");
        CASE(HASH_SCAN, R);
        CASE(HASH_NAMES, R);
        CASE(HASH_RANDOM, R);
        CASE(HASH_EXPIRE, W "fields: 'v' ttl_ms: 1000");
        CASE(HASH_TTL, R "fields: 'v'");
        CASE(LIST_PUSH, W "elements: 'v'");
        CASE(LIST_POP, B, "keys: 'b' keys: 'b'");
        CASE(LIST_RANGE, R);
        CASE(LIST_INDEX, R);
        CASE(LIST_SET, W);
        CASE(LIST_LEN, R);
        CASE(LIST_INSERT, W);
        CASE(LIST_REMOVE, W);
        CASE(LIST_TRIM, W);
        CASE(LIST_MOVE, B "to: 'w'");
        CASE(SET_ADD, W "members: 'v'");
        CASE(SET_REMOVE, W "members: 'v'");
        CASE(SET_HAS, R "members: 'v'");
        CASE(SET_MEMBERS, R);
        CASE(SET_LEN, R);
        CASE(SET_POP, B);
        CASE(SET_RANDOM, R);
        CASE(SET_COMBINE, "keys: 'r' keys: 'r'", "keys: 'r' store: 'w'");
        CASE(SORT, R, R "by: 'r*' get: '#' get: 'r*->v'", R "get: 'r*' store: 'w'");
        CASE(ZSET_ADD, W "members { member: 'v' }", B "members { member: 'v' } increment: 1");
        CASE(ZSET_REMOVE, W "members: 'v'");
        CASE(ZSET_SCORE, R "members: 'v'");
        CASE(ZSET_RANK, R);
        CASE(ZSET_RANGE, R SPAN, R SPAN "store: 'w'");
        CASE(ZSET_COUNT, R);
        CASE(ZSET_POP, B, "keys: 'b' keys: 'b'");
        CASE(ZSET_REMOVE_RANGE, W SPAN);
        CASE(ZSET_COMBINE, "keys: 'r' keys: 'r'", "keys: 'r' store: 'w'");
        CASE(ZSET_RANDOM, R);
        CASE(HLL_ADD, W "elements: 'v'");
        CASE(HLL_COUNT, "keys: 'r' keys: 'r'");
        CASE(HLL_MERGE, B "sources: 'r' sources: 'r'");
        CASE(GEO_ADD, W "places { member: 'v' }");
        CASE(GEO_GET, R "members: 'v'");
        CASE(GEO_SEARCH, R, R "store: 'w'");
    default:
        return row_of_streams(command);
    }
}

/* Sessions and leases have owners besides: see machine_access_test.c. */
static struct row row_of(unsigned command)
{
    switch (command) {
        LEVEL(CONFIG_LIST, LOGIN, "");
        LEVEL(CONFIG_GET, LOGIN, "name: 'voters'");
        LEVEL(STATUS, LOGIN, "");
        LEVEL(MEMBER_LIST, LOGIN, "");
        LEVEL(WHO_AM_I, LOGIN, "");
        LEVEL(SESSION_OPEN, LOGIN, "");
        LEVEL(SESSION_RENEW, LOGIN, "session_id: 1");
        LEVEL(SESSION_CLOSE, LOGIN, "session_id: 1");
        LEVEL(SESSION_CANCEL, LOGIN, "session_id: 1");
        LEVEL(LEASE_GRANT, LOGIN, "ttl_ms: 1000");
        LEVEL(LEASE_REVOKE, LOGIN, "lease_id: 7");
        LEVEL(LEASE_KEEP_ALIVE, LOGIN, "lease_ids: 7");
        LEVEL(LEASE_INFO, LOGIN, "lease_id: 7");
        LEVEL(LEASE_LIST, LOGIN, "");
        LEVEL(SCRIPT, LOGIN, "text: '' keys: 'x'");
        LEVEL(SCRIPT_READ, LOGIN, "text: ''");
        LEVEL(SCRIPT_LOAD, LOGIN, "text: ''");
        LEVEL(SCRIPT_EXISTS, LOGIN, "");
        LEVEL(LIBRARY_LIST, LOGIN, "");
        LEVEL(SCRIPT_FLUSH, OPERATE, "");
        LEVEL(LIBRARY_LOAD, ROOT, "");
        LEVEL(LIBRARY_DELETE, ROOT, "all: 1");
        LEVEL(CONFIG_SET, OPERATE, "name: 'voters' value: 5");
        LEVEL(COMPACT, OPERATE, "revision: 1");
        LEVEL(LEADER_TRANSFER, OPERATE, "");
        LEVEL(CLUSTER_UPGRADE, OPERATE, "");
        LEVEL(UPGRADE_WITHOUT, OPERATE, "");
        LEVEL(MEMBER_ADD, OPERATE, "");
        LEVEL(MEMBER_REMOVE, OPERATE, "");
        LEVEL(MEMBER_PROMOTE, OPERATE, "");
        LEVEL(MEMBER_UPDATE, OPERATE, "");
        LEVEL(SNAPSHOT_NOW, OPERATE, "");
        LEVEL(QUOTA_SET, OPERATE, "quota { prefix: 'v' }");
        LEVEL(QUOTA_LIST, OPERATE, "");
        LEVEL(PROTECT, OPERATE, "prefix: 'v'");
        LEVEL(PROTECT_LIST, OPERATE, "");
        LEVEL(USAGE_REPORT, OPERATE, "");
        LEVEL(ACTIVITY, OPERATE, "");
        LEVEL(DATABASE_SWAP, DATABASES, "first: 1 second: 2");
        LEVEL(BACKUP, ROOT, "");
        LEVEL(BACKUP_RESUME, ROOT, "");
        LEVEL(LOG_READ, ROOT, "");
        LEVEL(AUTH_SET, ROOT, "mode: 2");
        LEVEL(AUTH_REPORT, ROOT, "");
        LEVEL(USER_SET, ROOT, "name: 'other' verifier: 'v'");
        LEVEL(USER_DELETE, ROOT, "name: 'other'");
        LEVEL(USER_LIST, ROOT, "");
        LEVEL(ROLE_SET, ROOT, "name: 'other'");
        LEVEL(ROLE_DELETE, ROOT, "name: 'other'");
        LEVEL(ROLE_LIST, ROOT, "");
        LEVEL(SHARD_GET, LOGIN, "");
        LEVEL(SHARD_SET, ROOT, "at_bootstrap: 1");
        LEVEL(SHARD_REPORT, ROOT, "");
        LEVEL(MOVE_STEP, ROOT, "id { sharded_id: 1 source: 1 target: 2 number: 1 } fence: 1");
        LEVEL(MOVE_READ, ROOT, "id { sharded_id: 1 source: 1 target: 2 number: 1 }");
        LEVEL(MOVE_WRITE,
              ROOT,
              "id { sharded_id: 1 source: 1 target: 2 number: 1 } piece { next_position: 'p' }");
        LEVEL(LINK_PUBLISH, LINK, "");
        LEVEL(LINK_READ, LINK, "");
        LEVEL(LINK_HELLO, LINK, "");
        LEVEL(LINK_REPORT, LOGIN, "");
        LEVEL(LOGIN, NOTHING, "");
        LEVEL(SESSION_PARK, NOTHING, "");
        LEVEL(CACHE_USE, NOTHING, "");
        LEVEL(HISTORY_HOLD, NOTHING, "");
        LEVEL(SUBSCRIBERS_SET, NOTHING, "node_id: 1 stamp: 1");
        LEVEL(SUBSCRIBERS, LOGIN, "");
        LEVEL(REVISION_AT, LOGIN, "");
        LEVEL(RESTORED, NOTHING, "");
    default:
        return row_of_collections(command);
    }
}
/* NOLINTEND(bugprone-branch-clone) */

/* ---------------------------------------------------------------- the users */

struct users {
    struct access_rig rig;
    uint64_t exact, reader, writer, both, operator, root, none;
};

#define ALL(rights)                                                                                \
    "grant { range { special: 3 } " rights " } grant { range { special: 3 } topics: 1 " rights " " \
    "}"

static int open_users(void **state)
{
    static struct users users;
    struct access_rig *rig = &users.rig;

    access_rig_open(rig, 1);
    rig->rig.checks = false;
    users.exact =
        add_user(rig,
                 "exact",
                 GRANT("r", "read: 1") GRANT("w", "write: 1") GRANT("b", "read: 1 write: 1")
                     GRANT("R", "topics: 1 read: 1") GRANT("W", "topics: 1 write: 1"));
    users.reader = add_user(rig, "reader", ALL("read: 1"));
    users.writer = add_user(rig, "writer", ALL("write: 1"));
    users.both = add_user(rig, "both", ALL("read: 1 write: 1"));
    users.none = add_user(rig, "none", "");
    users.operator= add_user(rig, "operator", "");
    users.root = identity_of(rig, "root");
    EXPECT(rig, ADMIN, OK, "role_set { name: 'ops' operate: 1 }");
    EXPECT(rig, ADMIN, OK, "user_set { name: 'operator' add_roles: 'ops' }");
    *state = &users;
    return 0;
}

static int close_users(void **state)
{
    access_rig_close(&((struct users *)*state)->rig);
    return 0;
}

/* ---------------------------------------------------------------- the matrix */

/* Alone, then in each branch at each depth: a transaction without compares runs `then` only. */
static const char *const places[][2] = {
    {"", ""},
    {"txn { then {", "} }"},
    {"txn { otherwise {", "} }"},
    {"txn { each_alone: 1 then { get { key: 'b' } } then {", "} }"},
    {"txn { then { txn { otherwise {", "} } } }"},
    {"txn { otherwise { txn { then { txn { otherwise {", "} } } } } }"},
};
enum { N_PLACES = sizeof places / sizeof places[0] };

struct sample {
    const ProtobufCFieldDescriptor *command;
    const char *fields;
    size_t place;
};

static Kv__Request *request_of_sample(const struct sample *sample)
{
    return request_of("%s %s { %s } %s",
                      places[sample->place][0],
                      sample->command->name,
                      sample->fields,
                      places[sample->place][1]);
}

/* expected: OK stands for every code but the two refusals. */
static void
expect(struct access_rig *rig, const struct sample *sample, uint64_t identity, Kv__Code expected)
{
    const uint64_t hash = kv_machine_state_hash(rig->rig.machine);
    const Kv__Code code = send_as(rig, identity, request_of_sample(sample));
    const bool is_refused = code == KV__CODE__PERMISSION || code == KV__CODE__UNAUTHENTICATED;

    if (expected == KV__CODE__OK ? is_refused : code != expected) {
        fail_msg("%s { %s } in place %zu by identity %d: code %d, not %d",
                 sample->command->name,
                 sample->fields,
                 sample->place,
                 (int)identity,
                 code,
                 expected);
    }
    if (is_refused) {
        assert_int_equal(kv_machine_state_hash(rig->rig.machine), hash);
    }
}

static Kv__Code code_if(bool is_allowed)
{
    return is_allowed ? KV__CODE__OK : KV__CODE__PERMISSION;
}

/* Each key in turn becomes one to which the user has a right less, or the right of a topic. */
static void expect_each_name_to_count(struct users *users, const struct sample *sample)
{
    static const char *const lesser[] = {"rwRx", "wrWx", "brwx", "RWrx", "WRwx"};
    char fields[TEXT_BYTES];
    struct sample changed = {sample->command, fields, sample->place};

    for (const char *p = sample->fields; (p = strchr(p, '\'')); p = strchr(p + 1, '\'') + 1) {
        for (size_t i = 0; i < sizeof lesser / sizeof lesser[0]; i++) {
            for (const char *name = lesser[i] + 1; p[1] == lesser[i][0] && *name; name++) {
                (void)snprintf(fields, sizeof fields, "%s", sample->fields);
                fields[p + 1 - sample->fields] = *name;
                expect(&users->rig, &changed, users->exact, KV__CODE__PERMISSION);
            }
        }
    }
}

static void expect_row(struct users *users, const struct sample *sample, enum level level)
{
    struct access_rig *rig = &users->rig;
    const char *fields = sample->fields;
    const bool is_beside_get = strstr(places[sample->place][0], "get") != NULL;
    const bool reads = strstr(fields, "'r'") || strstr(fields, "'b'") || strstr(fields, "'R'");
    const bool writes = strstr(fields, "'w'") || strstr(fields, "'b'") || strstr(fields, "'W'");
    const bool is_open = level == LOGIN || level == NOTHING;
    const Kv__Code of_strangers = level == NOTHING ? KV__CODE__OK
                                  : level == LINK  ? KV__CODE__PERMISSION
                                                   : KV__CODE__UNAUTHENTICATED;

    if (level != KEYS && is_beside_get) {
        return; /* the get has its own need */
    }
    expect(rig, sample, NOBODY, of_strangers);
    expect(rig, sample, 1000000, of_strangers);
    expect(rig, sample, users->none, code_if(is_open));
    expect(rig, sample, users->reader, code_if(is_open || (level == KEYS && !writes)));
    expect(rig,
           sample,
           users->writer,
           code_if(is_open || (level == KEYS && !reads && !is_beside_get)));
    expect(rig, sample, users->both, code_if(is_open || level == KEYS || level == DATABASES));
    expect(rig, sample, users->exact, code_if(is_open || level == KEYS));
    expect(rig, sample, users->operator, code_if(is_open || level == OPERATE));
    expect(rig, sample, users->root, code_if(level != LINK));
    expect(rig, sample, ADMIN, code_if(level != LINK));
    expect(rig, sample, KV_IDENTITY_LINK, code_if(level == LINK));
    expect_each_name_to_count(users, sample);
}

static bool is_command(const ProtobufCFieldDescriptor *field)
{
    return field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF;
}

static bool is_valid(const struct sample *sample)
{
    Kv__Request *request = request_of_sample(sample);
    struct kv_error error;
    const int status = kv_command_validate(request, kv_machine_settings_loosest(), &error);

    kv__request__free_unpacked(request, NULL);
    return status == 0;
}

static void every_command_against_every_right(void **state)
{
    size_t n_nested = 0;

    for (unsigned i = 0; i < kv__request__descriptor.n_fields; i++) {
        const ProtobufCFieldDescriptor *command = &kv__request__descriptor.fields[i];
        const struct row row = row_of(command->id);

        if (is_command(command) && !row.samples[0]) {
            fail_msg("%s has no row in this test", command->name);
        }
        for (size_t k = 0; k < SAMPLES_MAX && row.samples[k]; k++) {
            struct sample sample = {command, row.samples[k], 0};

            if (!is_valid(&sample)) {
                fail_msg("%s { %s } is not valid", command->name, sample.fields);
            }
            for (; sample.place < N_PLACES && is_valid(&sample); sample.place++) {
                expect_row(*state, &sample, row.level);
                n_nested += sample.place > 0;
            }
        }
    }
    assert_true(n_nested > (size_t)70 * (N_PLACES - 1));
}

/* ---------------------------------------------------------------- no field is forgotten */

/* Fields of bytes that name no key and no topic, by the end of their paths. */
static bool is_data(const char *path)
{
    static const char *const ends[] = {
        ".value",
        ".if_value",
        ".cursor",
        "script.cursors",
        "script_read.cursors",
        ".slots",
        ".field",
        ".fields",
        ".fields.name",
        ".element",
        ".elements",
        ".pivot",
        ".member",
        ".members",
        ".set_member",
        ".delta",
        ".payload",
        "stage.piece",
        ".text",
        ".sha1",
        ".sha1s",
        ".function",
        ".arguments",
        "script.keys", /* each call has its own needs: machine_script_test.c */
        "script_read.keys",
        "library_list.pattern",
        ".pairs",
        "restore.tail",
        "json_read.paths",
        "json_read.indent",
        "json_read.newline",
        "json_read.space",
        "json_edit.path",
        "json_edit.values",
        "txn.compressed",    /* it is refused */
        "subscribers.names", /* the answer is filtered: test_redis_one_address.py */
        "subscribers.prefix",
        "subscribers_set.rows.name",
        ".from_member",
        ".group",
        ".consumer",
        ".groups.name",
        ".consumers.name",
        ".span.members.start",
        ".end", /* of a range: machine_access_test.c */
    };

    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        const size_t size = strlen(ends[i]);

        if (strlen(path) >= size && strcmp(path + strlen(path) - size, ends[i]) == 0) {
            return true;
        }
    }
    return false;
}

static bool has_sample(const struct row *row, const char *outer, const char *field)
{
    char wanted[TEXT_BYTES];

    (void)snprintf(wanted, sizeof wanted, "%s%s%s: '", outer, outer[0] ? " { " : "", field);
    for (size_t k = 0; k < SAMPLES_MAX && row->samples[k]; k++) {
        const char *p = strstr(row->samples[k], wanted);

        if (p && strchr("rwbRW", p[strlen(wanted)])) {
            return true;
        }
    }
    return false;
}

/* Returns the number of fields that name keys or topics. */
static size_t check_fields(const struct row *row,
                           const ProtobufCMessageDescriptor *message,
                           const char *path,
                           const char *outer)
{
    size_t n = 0;

    for (unsigned i = 0; i < message->n_fields && message != &kv__request__descriptor; i++) {
        const ProtobufCFieldDescriptor *field = &message->fields[i];
        char inner[TEXT_BYTES];

        (void)snprintf(inner, sizeof inner, "%s.%s", path, field->name);
        if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
            n += check_fields(row, field->descriptor, inner, field->name);
        } else if (field->type == PROTOBUF_C_TYPE_BYTES && !is_data(inner)) {
            n++;
            if (!has_sample(row, outer, field->name)) {
                fail_msg("%s is neither in a sample as a key or topic, nor listed as data", inner);
            }
        }
    }
    return n;
}

static void every_field_of_bytes_is_a_name_or_data(void **state)
{
    size_t n = 0;

    (void)state;
    for (unsigned i = 0; i < kv__request__descriptor.n_fields; i++) {
        const ProtobufCFieldDescriptor *command = &kv__request__descriptor.fields[i];
        const struct row row = row_of(command->id);

        if (is_command(command) && (row.level == KEYS || row.level == LOGIN)) {
            n += check_fields(&row, command->descriptor, command->name, "");
        }
    }
    assert_true(n > 80);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_command_against_every_right),
        cmocka_unit_test(every_field_of_bytes_is_a_name_or_data),
    };

    return cmocka_run_group_tests(tests, open_users, close_users);
}
