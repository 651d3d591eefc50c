/* Configuration: where values come from, and every kind of bad input with what it must say. */
#include "server/config/config.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
/* after the above, as it wants */
#include <cmocka.h>

enum { ARGUMENTS_MAX = 16 };

static struct kv_config config;
static struct kv_error error;
static enum kv_config_action action;

/* Arguments and environment as they come: NULL-terminated lists. */
static int load(const char *const *arguments, const char *const *environment)
{
    const char *argv[ARGUMENTS_MAX + 1] = {"kvd"};
    int argc = 1;

    for (; arguments && *arguments; arguments++) {
        assert_true(argc < ARGUMENTS_MAX);
        argv[argc++] = *arguments;
    }
    memset(&error, 0, sizeof error);
    return kv_config_load(argc,
                          (char *const *)(uintptr_t)argv,
                          (char *const *)(uintptr_t)environment,
                          &config,
                          &action,
                          &error);
}

#define ARGS(...)         \
    (const char *const[]) \
    {                     \
        __VA_ARGS__, NULL \
    }

static void write_file(char path[64], const char *text)
{
    int fd;

    snprintf(path, 64, "/tmp/kvd-config-test-XXXXXX");
    fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    close(fd);
}

static int load_file(const char *text)
{
    char path[64];
    const char *arguments[] = {"--config", path, NULL};
    int status;

    write_file(path, text);
    status = load(arguments, NULL);
    unlink(path);
    return status;
}

static void expect_message(int status, const char *text)
{
    if (status != KV_INVALID || !strstr(error.message, text)) {
        fail_msg("status %d, message \"%s\", wanted \"%s\"", status, error.message, text);
    }
}

/* ---------------------------------------------------------------- what is right */

static void test_defaults_are_a_node_alone(void **state)
{
    (void)state;
    assert_int_equal(load(NULL, NULL), 0);
    assert_int_equal(action, KV_CONFIG_RUN);
    assert_int_equal(config.node_id, 1);
    assert_int_equal(config.n_members, 1);
    assert_int_equal(config.members[0].id, 1);
    assert_string_equal(config.listen_client, "127.0.0.1:4700");
    assert_int_equal(config.max_connections, KV_CONNECTIONS_MAX);
    assert_int_equal(config.election_timeout_ms, KV_ELECTION_TIMEOUT_MS);
    assert_int_equal(config.heartbeat_ms, KV_HEARTBEAT_TIMEOUT_MS);
    assert_int_equal(config.wal_segment_bytes, KV_WAL_SEGMENT_BYTES);
    assert_true(config.peer_compression);
    assert_true(config.cluster_id != 0);
}

static void test_flags_beat_environment_beats_file(void **state)
{
    char path[64];
    const char *arguments[] = {"--node-id=7", "--config", path, NULL};
    const char *environment[] = {
        "PATH=/bin", "KVD_NODE_ID=6", "KVD_DATA_DIR=/from/environment", NULL};

    (void)state;
    write_file(path,
               "# comment\nnode-id: 5\ndata-dir: /from/file\nlog-level: \"debug\"\n"
               "wal-segment-size: 32MiB\npeer-compression: false\n");
    assert_int_equal(load(arguments, environment), 0);
    unlink(path);
    assert_int_equal(config.node_id, 7);
    assert_string_equal(config.data_dir, "/from/environment");
    assert_int_equal(config.level, KV_LOG_DEBUG);
    assert_int_equal(config.wal_segment_bytes, 32 * KV_MIB);
    assert_false(config.peer_compression);
}

static void test_file_named_by_environment(void **state)
{
    char path[64];
    char variable[80];
    const char *environment[] = {variable, NULL};

    (void)state;
    write_file(path, "node-id: 9\n");
    snprintf(variable, sizeof variable, "KVD_CONFIG=%s", path);
    assert_int_equal(load(NULL, environment), 0);
    unlink(path);
    assert_int_equal(config.node_id, 9);
    assert_int_equal(load_file(""), 0);
    assert_int_equal(load_file("# nothing but a comment\n"), 0);
    assert_int_equal(load_file("{}\n"), 0);
}

/* By default the memory gives a new cluster its limit, but room to work in any case. */
static void test_data_limit(void **state)
{
    char text[64] = {0};
    FILE *out;

    (void)state;
    assert_int_equal(load(ARGS("--node-id=1"), NULL), 0);
    assert_int_equal(kv_config_data_limit(&config, 10000 * KV_MIB), (7000 - 128) * KV_MIB);
    assert_int_equal(kv_config_data_limit(&config, 512 * KV_MIB), 288 * KV_MIB);
    assert_int_equal(kv_config_data_limit(&config, 384 * KV_MIB), 160 * KV_MIB);
    assert_int_equal(kv_config_data_limit(&config, 256 * KV_MIB), 64 * KV_MIB);
    assert_int_equal(kv_config_data_limit(&config, 100 * KV_MIB), 64 * KV_MIB);
    assert_int_equal(kv_config_data_limit(&config, UINT64_MAX), KV_DATA_BYTES_MAX);
    assert_int_equal(kv_config_data_limit(&config, 0), 0);
    /* Three nodes of a machine have its memory together, and those of others have their own. */
    assert_int_equal(
        load(ARGS("--node-id=2", "--members=1=127.0.0.1:1,2=127.0.0.1:2,3=127.0.0.1:3"), NULL), 0);
    assert_int_equal(kv_config_data_limit(&config, 30000 * KV_MIB), (7000 - 128) * KV_MIB);
    assert_int_equal(load(ARGS("--node-id=2", "--members=1=a:1,2=b:1,3=c:1"), NULL), 0);
    assert_int_equal(kv_config_data_limit(&config, 10000 * KV_MIB), (7000 - 128) * KV_MIB);
    assert_int_equal(load(ARGS("--max-data-bytes=0B"), NULL), 0);
    assert_int_equal(kv_config_data_limit(&config, 10000 * KV_MIB), 0);
    assert_int_equal(load(ARGS("--max-data-bytes=3GiB"), NULL), 0);
    assert_int_equal(kv_config_data_limit(&config, 100 * KV_MIB), 3072 * KV_MIB);
    assert_int_equal(load(ARGS("--max-data-bytes=auto"), NULL), 0);
    assert_int_equal(config.max_data_bytes, KV_CONFIG_AUTO);
    /* What --check-config prints can be read again. */
    out = tmpfile();
    assert_non_null(out);
    kv_config_print(&config, out);
    rewind(out);
    while (fgets(text, sizeof text, out) && strncmp(text, "max-data-bytes", 14) != 0) {
    }
    fclose(out);
    assert_string_equal(text, "max-data-bytes: auto\n");
    assert_int_equal(load(ARGS("--snapshot-log-size=auto"), NULL), KV_INVALID);
}

static void test_units(void **state)
{
    (void)state;
    assert_int_equal(load(ARGS("--election-timeout", "2s", "--wal-segment-size", "1GiB"), NULL), 0);
    assert_int_equal(config.election_timeout_ms, 2000);
    assert_int_equal(config.wal_segment_bytes, 1024 * KV_MIB);
    assert_int_equal(load(ARGS("--election-timeout=1m", "--wal-segment-size=33554432B"), NULL), 0);
    assert_int_equal(config.election_timeout_ms, 60000);
    assert_int_equal(config.wal_segment_bytes, 32 * KV_MIB);
    assert_int_equal(
        load(ARGS("--election-timeout=1.5 s", "--wal-segment-size=64MB", "--max-data-bytes=1.5G"),
             ARGS("KVD_PEER_COMPRESSION=No", "KVD_LOG_LEVEL=WARNING", "KVD_NODE_ID=1\r")),
        0);
    assert_int_equal(config.election_timeout_ms, 1500);
    assert_int_equal(config.wal_segment_bytes, 64 * KV_MIB);
    assert_int_equal(config.max_data_bytes, 1536 * KV_MIB);
    assert_false(config.peer_compression);
    assert_int_equal(config.level, KV_LOG_WARN);
}

static void test_truth_needs_no_value(void **state)
{
    (void)state;
    assert_int_equal(load(ARGS("--join=a:1", "--peer-address=b:1", "--stay"), NULL), 0);
    assert_true(config.stay);
    assert_int_equal(load(ARGS("--stay", "--join=a:1", "--peer-address=b:1"), NULL), 0);
    assert_true(config.stay);
    assert_int_equal(load(ARGS("--stay", "no", "--join=a:1", "--peer-address=b:1"), NULL), 0);
    assert_false(config.stay);
}

/* A list over several lines, in each of YAML's ways. */
static void test_members_on_several_lines(void **state)
{
    static const char *const files[] = {
        "members: >\n  1=node1.example:4701,\n  2=node2.example:4701,\n  3=node3.example:4701\n",
        "members: |\n  1=node1.example:4701\n  2=node2.example:4701\n  3=node3.example:4701\n",
        "members: 1=node1.example:4701,\n  2=node2.example:4701,\n  3=node3.example:4701,\n",
        "members:\n  - 1=node1.example:4701\n  - 2=node2.example:4701\n  - 3=node3.example:4701\n",
        "members: [1=node1.example:4701, 2=node2.example:4701, '3=node3.example:4701']\n",
        "members:\n  1: node1.example:4701\n  2: node2.example:4701\n  3: node3.example:4701\n",
    };

    (void)state;
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        char text[512];

        snprintf(text, sizeof text, "%sclient-address: node1.example:4700\n", files[i]);
        if (load_file(text) != 0) {
            fail_msg("%s%s", text, error.message);
        }
        assert_string_equal(config.members_text,
                            "1=node1.example:4701,2=node2.example:4701,3=node3.example:4701");
        assert_string_equal(config.advertise_client, "node1.example:4700");
    }
    expect_message(load_file("members:\n  - [1]\n"), "line 2: members needs");
    expect_message(load_file("cluster: [a]\n"), "line 1: cluster must be one value");
}

/* What is kept is HOST:PORT, and no host for every address. */
static void test_addresses(void **state)
{
    static const struct {
        const char *given;
        const char *kept;
    } cases[] = {
        {"0.0.0.0:4800", "0.0.0.0:4800"},
        {"*:4800", ":4800"},
        {"http://0.0.0.0:4800/", "0.0.0.0:4800"},
        {" [::]:4800 ", "[::]:4800"},
        {"localhost", "localhost:4700"},
        {"*", ":4700"},
        {"[::1]", "[::1]:4700"},
        {"10.0.0.1", "10.0.0.1:4700"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(load(ARGS("--client-listen", cases[i].given), NULL), 0);
        assert_string_equal(config.listen_client, cases[i].kept);
    }
    assert_int_equal(load(ARGS("--client-address=http://node1:4700/", "--http-listen="), NULL), 0);
    assert_string_equal(config.advertise_client, "node1:4700");
    assert_string_equal(config.listen_http, "");
}

static void test_several_client_addresses(void **state)
{
    (void)state;
    assert_int_equal(load_file("client-listen: [localhost, '*:2379', ':4703']\n"), 0);
    assert_string_equal(config.listen_client, "localhost:4700,:2379,:4703");
    assert_int_equal(config.n_client_listeners, 3);
    assert_string_equal(config.client_listeners[1], ":2379");
    assert_string_equal(config.listen_redis, "");
    expect_message(load(ARGS("--client-listen="), NULL), "\"\" is not an address");
    expect_message(load(ARGS("--client-listen=:1,,:2"), NULL), "\"\" is not an address");
    expect_message(load(ARGS("--client-listen=:1,a:1"), NULL), ":1 and a:1 are the same port");
    expect_message(load(ARGS("--client-listen=:1,:4701"), NULL), "and peer-listen cannot both");
    expect_message(load(ARGS("--client-listen=:1,:2,:3,:4,:5,:6,:7,:8,:9"), NULL), "limit is 8");
    assert_int_equal(load_file("http-listen: [localhost, '10.0.0.1:2381']\n"), 0);
    assert_string_equal(config.listen_http, "localhost:4702,10.0.0.1:2381");
    assert_true(kv_config_listens_beyond_loopback(&config));
    expect_message(load(ARGS("--http-listen=:1,a:1"), NULL),
                   "http-listen: :1 and a:1 are the same");
    expect_message(load(ARGS("--http-listen=:1,:4701"), NULL), "and http-listen cannot both");
}

static void test_protocols(void **state)
{
    (void)state;
    assert_int_equal(load_file("protocols: [memcached, kvd]\n"), 0);
    assert_true(config.speaks_memcached && !config.speaks_etcd);
    expect_message(load(ARGS("--protocols=etcd"), NULL), "must include kvd");
    expect_message(load(ARGS("--protocols=kvd,redis"), NULL), "redis has its own port");
    expect_message(load(ARGS("--etcd-version=3.5"), NULL), "must be three numbers");
    expect_message(load(ARGS("--etcd-member-names=a=b:1,c"), NULL), "\"c\" is not NAME=HOST:PORT");
    expect_message(load(ARGS("--etcd-name=a\xff"), NULL), "etcd-name");
    expect_message(load(ARGS("--memcached-prefix="), NULL), "memcached-prefix is empty");
}

static void test_members(void **state)
{
    uint64_t id;

    (void)state;
    assert_int_equal(
        load(ARGS("--node-id", "2", "--members", "1=a.test:1,2=[::1]:2,30=10.0.0.3:3"), NULL), 0);
    assert_int_equal(config.n_members, 3);
    assert_string_equal(config.members[1].address, "[::1]:2");
    assert_int_equal(config.members[2].id, 30);
    assert_int_equal(load(ARGS("--members", " 1 = http://a.test:1/,\n 2=[::1]:2, "), NULL), 0);
    assert_string_equal(config.members_text, "1=a.test:1,2=[::1]:2");
    assert_string_equal(config.members[0].address, "a.test:1");
    assert_int_equal(load(ARGS("--members", "1=a:1\n2=b:2\n 3=c:3\n"), NULL), 0);
    assert_string_equal(config.members_text, "1=a:1,2=b:2,3=c:3");
    /* The cluster's number comes of its name, unless it is given. */
    id = config.cluster_id;
    assert_int_equal(load(ARGS("--cluster", "other"), NULL), 0);
    assert_true(config.cluster_id != id);
    assert_int_equal(load(ARGS("--cluster-id", "42"), NULL), 0);
    assert_int_equal(config.cluster_id, 42);
}

static void test_actions(void **state)
{
    (void)state;
    assert_int_equal(load(ARGS("--help", "--no-such-flag"), NULL), KV_INVALID);
    assert_int_equal(load(ARGS("--help"), NULL), 0);
    assert_int_equal(action, KV_CONFIG_HELP);
    assert_int_equal(load(ARGS("--version"), NULL), 0);
    assert_int_equal(action, KV_CONFIG_VERSION);
    assert_int_equal(load(ARGS("--check-config", "--node-id=2"), NULL), 0);
    assert_int_equal(action, KV_CONFIG_CHECK);
    expect_message(load(ARGS("--check-config", "--node-id=0"), NULL), "node-id");
}

/* What --check-config prints is a file that gives the same. */
static void test_printed_values_read_back(void **state)
{
    struct kv_config first;
    char text[16384];
    FILE *out = fmemopen(text, sizeof text, "w");

    (void)state;
    assert_int_equal(
        load(ARGS("--data-dir", "/a \"quoted\" \\ p\xc3\xa4th", "--election-timeout=7s"), NULL), 0);
    first = config;
    kv_config_print(&config, out);
    fclose(out);
    assert_int_equal(load_file(text), 0);
    assert_memory_equal(&first, &config, sizeof config);
}

/* As editors on Windows save it; null is the empty value in each of its spellings. */
static void test_files_as_people_save_them(void **state)
{
    static const char *const nulls[] = {"", "~", "null", "Null", "NULL", "''"};
    char text[64];

    (void)state;
    assert_int_equal(load_file("\xef\xbb\xbfnode-id: 3\r\ncluster: c\r\n"), 0);
    assert_int_equal(config.node_id, 3);
    assert_string_equal(config.cluster, "c");
    for (size_t i = 0; i < sizeof nulls / sizeof nulls[0]; i++) {
        snprintf(text, sizeof text, "http-listen: %s\n", nulls[i]);
        assert_int_equal(load_file(text), 0);
        assert_string_equal(config.listen_http, "");
    }
    assert_int_equal(load_file("cluster: 'null'\n"), 0);
    assert_string_equal(config.cluster, "null");
}

/* ---------------------------------------------------------------- what is wrong */

static void test_bad_flags(void **state)
{
    static const struct {
        const char *arguments[4];
        const char *message;
    } cases[] = {
        {{"--data-dri", "x"}, "unknown flag --data-dri: did you mean --data-dir?"},
        {{"--nodeid=1"}, "unknown flag --nodeid: did you mean --node-id?"},
        {{"--heartbeat", "5ms"}, "did you mean --heartbeat-interval?"},
        {{"--port", "4700"}, "unknown flag --port: did you mean --client-listen?"},
        {{"--xyzzy", "1"}, "unknown flag --xyzzy; see kvd --help"},
        {{"start"}, "unexpected argument \"start\""},
        {{"-x"}, "unexpected argument \"-x\""},
        {{"--node-id"}, "--node-id needs a value"},
        {{"--config"}, "--config needs a value"},
        {{"--node-id", "one"}, "flag --node-id: node-id must be a number, not \"one\""},
        {{"--node-id", "-1"}, "must be a number"},
        {{"--node-id", "1x"}, "must be a number"},
        {{"--node-id", "1 2"}, "must be a number"},
        {{"--node-id", "0"}, "node-id must be 1 to"},
        {{"--node-id", "99999999999999999999999"}, "node-id must be 1 to"},
        {{"--net-threads", "65"}, "net-threads must be 0 to 64"},
        {{"--election-timeout", "5"},
         "election-timeout must be a time with its unit, such as 500ms, 90s, 5m, 1h30m or 2d, not "
         "\"5\""},
        {{"--election-timeout", "5x"}, "must be a time with its unit"},
        {{"--election-timeout", "10ms"}, "election-timeout must be 50ms to 1m, not \"10ms\""},
        {{"--wal-segment-size", "67108864"},
         "wal-segment-size must be a size with its unit, such as 512KiB, 64MB or 1.5GiB"},
        {{"--wal-segment-size", "1KiB"}, "wal-segment-size must be 20MiB to 1GiB, not \"1KiB\""},
        {{"--peer-compression", "maybe"}, "true or false (yes or no, on or off), not \"maybe\""},
        {{"--cluster", "a\nb"}, "flag --cluster: cluster has control characters, or is not UTF-8"},
        {{"--data-dir", "/a\xff"}, "data-dir has control characters, or is not UTF-8"},
        {{"--data-dir", "/a\xc1\x81"}, "data-dir has control characters, or is not UTF-8"},
        {{"--data-dir", "/a\xe2\x80\xa8"}, "data-dir has control characters, or is not UTF-8"},
        {{"--log-format", "xml"}, "log-format must be text or json, not \"xml\""},
        {{"--log-level", "loud"},
         "log-level must be debug, info, warn, error or off, not \"loud\""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        expect_message(load(cases[i].arguments, NULL), cases[i].message);
    }
}

static void test_bad_environment(void **state)
{
    (void)state;
    expect_message(load(NULL, ARGS("KVD_NODE_ID=x")), "KVD_NODE_ID: node-id must be a number");
    expect_message(load(NULL, ARGS("KVD_NODE_IDS=1")),
                   "unknown environment variable KVD_NODE_IDS: did you mean KVD_NODE_ID?");
    expect_message(load(NULL, ARGS("KVD_CONFIG=/no/such/file")), "/no/such/file");
    /* Wrappers have their own. */
    assert_int_equal(load(NULL, ARGS("KVD_BUILD_DIRECTORY=x", "KVDX=1", "KVD_")), 0);
}

static void test_bad_files(void **state)
{
    static const struct {
        const char *text;
        const char *message;
    } cases[] = {
        {"node-id: 1\n\ndata_dir: x\n",
         "line 3: unknown key \"data_dir\": did you mean \"data-dir\"?"},
        {"node-id: 1\nelection-timeout: 5\n",
         "line 2: election-timeout must be a time with its unit"},
        {"node-id: [1, 2]\n", "line 1: node-id must be one value"},
        {"node-id: 1\ncluster:\n  1: a:1\n", "line 3: cluster must be one value"},
        {"db: x\n", "line 1: unknown key \"db\"; kvd --help lists the keys"},
        {"\"\\e[1m\\x9b\": x\n", "line 1: unknown key \"?[1m?\?\""},
        {"- node-id\n", "line 1: expected lines of \"option: value\""},
        {"node-id\n", "line 1: expected lines of \"option: value\""},
        {"node-id: 1\nnode-id: 2\n", "line 2: node-id appears twice, first on line 1"},
        {"data-dir: |\n  x\n", "line 1: data-dir has control characters"},
        {"data-dir: \"/a\\0b\"\n", "line 1: data-dir has a zero byte"},
        {"\"node-id\\0b\": 1\n", "line 1: a key has a zero byte"},
        {"cluster: &x node-id\n*x : 1\n", "line 2: expected lines of \"option: value\""},
        {"node-id: 1\n  data-dir: 'x\n", "line"},
        {"node-id: \"1\n", "line"},
        {"\x01\x02", "line"},
        {"node-id: 1\n# a\n# Z\xfcrich\n",
         "line 3: the byte 0xFC is not UTF-8: save the file as UTF-8"},
        {"node-id: ~\n", "line 1: node-id must be a number, not \"\""},
        {"node-id: 1\n\tcluster: x\n", "line 2: this line is indented with a tab"},
        {"node-id: 1\ndata-dir: !include x.yaml\n", "line 2: unknown tag !include"},
        {"node-id: 1\ncluster: \"x\n# end\n", "line 2: the closing quote of this text is missing"},
        {"node-id: 1\ncluster: a: b\n", "line 2: this line has a second colon"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        expect_message(load_file(cases[i].text), cases[i].message);
    }
    expect_message(load(ARGS("--config", "/no/such/file"), NULL),
                   "cannot read the configuration file /no/such/file: No such file or directory");
    expect_message(load(ARGS("--config", "/tmp"), NULL), "configuration file /tmp: Is a directory");
}

/* Each with its line; the last ones are counted when there are too many for one message. */
static void test_all_mistakes_of_a_file(void **state)
{
    (void)state;
    expect_message(load_file("log-level: loud\nnope: [1, {a: b}]\nclient-address: x y\n"
                             "members: [1=a:1, {2: b}]\nnode-id: 1\nhttp-listen: 12\n"),
                   "line 1: log-level must be debug");
    for (size_t line = 1; line <= 6; line++) {
        char text[16];

        snprintf(text, sizeof text, "line %zu:", line);
        assert_int_equal(strstr(error.message, text) != NULL, line != 5);
    }
    expect_message(load_file("a: 1\nb: 1\nc: 1\nd: 1\ne: 1\nf: 1\ng: 1\nh: 1\ni: 1\nj: 1\nk: 1\n"
                             "l: 1\nm: 1\n"),
                   " more");
    /* What nobody sees. */
    expect_message(load_file("cluster: x\nnode-id:\xc2\xa0"
                             "1\n"),
                   "there is a no-break space on line 2");
    expect_message(load_file("```yaml\nnode-id: 1\n```\n"), "there is a ``` of Markdown on line 1");
}

static void test_impossible_combinations(void **state)
{
    static const struct {
        const char *arguments[8];
        const char *message;
    } cases[] = {
        {{"--node-id=4", "--members=1=a:1,2=b:2,3=c:3"}, "node-id 4 is not among the members"},
        {{"--members=1=a:1,1=b:2"}, "node 1 appears twice"},
        {{"--tls=on"}, "tls must be off, allow or require, not \"on\""},
        {{"--open-to=all"}, "open-to must be loopback, private, any or auto"},
        {{"--tls-min-version=1.1"}, "must be 1.2 or 1.3"},
        {{"--tls=allow"}, "tls needs tls-cert"},
        {{"--tls-key=k"}, "tls-key needs tls-cert"},
        {{"--tls-crl=l"}, "tls-crl needs tls-ca"},
        {{"--tls-client-cert=require"}, "require needs tls-ca"},
        {{"--tls-client-cert=require", "--tls-ca=a"}, "require needs tls:"},
        {{"--peer-tls=allow", "--tls-ca=a"}, "peer-tls needs peer-tls-cert or tls-cert"},
        {{"--peer-tls=allow", "--tls-cert=c"}, "peer-tls needs peer-tls-ca or tls-ca"},
        {{"--peer-tls-key=k", "--tls-cert=c"}, "peer-tls-key needs peer-tls-cert"},
        {{"--members=1=a:1,2=a:1"}, "nodes 1 and 2 have the same address, a:1"},
        {{"--members=1"}, "\"1\" is not a member: use ID=HOST:PORT"},
        {{"--members=0=a:1"}, "is not a member"},
        {{"--members=+1=a:1"}, "is not a member"},
        {{"--members=1=a"}, "members: \"a\" is not an address"},
        {{"--members=1=a:0"}, "no node can connect to port 0"},
        {{"--members=1=a:65536"}, "is not an address"},
        {{"--members=1=0.0.0.0:1"},
         "\"0.0.0.0:1\" means every address: name the one to connect to"},
        {{"--members=1=a:1,,2=b:2"}, "is not a member"},
        {{"--heartbeat-interval=101ms"}, "heartbeat-interval 101ms is more than a third"},
        {{"--client-listen=4700"},
         "client-listen: \"4700\" is not an address: use HOST:PORT or [IPV6]:PORT; :PORT is every"},
        {{"--client-listen=::1:4700"}, "is not an address"},
        {{"--client-listen=a\"b:1"}, "is not an address"},
        {{"--peer-listen=:x"}, "peer-listen"},
        {{"--http-listen=nope"}, "http-listen"},
        {{"--peer-listen=127.0.0.1:4700"}, "client-listen and peer-listen cannot both be"},
        {{"--http-listen=0.0.0.0:4701"}, "peer-listen and http-listen cannot both be"},
        {{"--client-address=0.0.0.0:4700"}, "means every address"},
        {{"--client-address=[::]:4700"}, "means every address"},
        {{"--client-address=host:0"}, "client-address: no node can connect to port 0"},
        {{"--members=1=a:1,2=b:2,3=c:3", "--client-listen=0.0.0.0:4700"},
         "client-address is missing"},
        {{"--data-dir="}, "data-dir is empty"},
        {{"--cluster="}, "cluster is empty"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        expect_message(load(cases[i].arguments, NULL), cases[i].message);
    }
    /* One more than can be. */
    {
        char text[512] = "--members=";

        for (unsigned id = 1; id <= KV_MEMBERS_MAX + 1; id++) {
            snprintf(text + strlen(text), sizeof text - strlen(text), "%u=h:%u,", id, id);
        }
        expect_message(load(ARGS(text), NULL), "the limit is 15 members");
    }
    /* What looks alike and is possible. */
    assert_int_equal(load(ARGS("--client-listen=a:0", "--peer-listen=a:0", "--http-listen="), NULL),
                     0);
    assert_int_equal(load(ARGS("--client-listen=0.0.0.0:4700"), NULL), 0);
}

static void gather(void *arg, const char *warning)
{
    strncat(arg, warning, 500);
}

static void test_warnings(void **state)
{
    char text[1024] = "";

    (void)state;
    assert_int_equal(load(NULL, NULL), 0);
    kv_config_warn(&config, gather, text);
    assert_string_equal(text, "");
    assert_int_equal(load(ARGS("--members=1=a:4701,2=b:2"), NULL), 0);
    kv_config_warn(&config, gather, text);
    assert_non_null(
        strstr(text, "a cluster of 2 nodes tolerates no more failed nodes than one of 1"));
    assert_null(strstr(text, "dial"));
    text[0] = '\0';
    assert_int_equal(load(ARGS("--members=1=a:1,2=b:2,3=c:3"), NULL), 0);
    kv_config_warn(&config, gather, text);
    assert_string_equal(
        text, "the other nodes connect to this node at a:1, but peer-listen is 127.0.0.1:4701");
}

static void test_warnings_about_tls(void **state)
{
    static const struct {
        const char *arguments[8];
        const char *warning;
    } cases[] = {
        {{"--client-listen=[::1]:1", "--http-listen=localhost:2", "--redis-listen="}, ""},
        {{"--http-listen=:2", "--tls=allow", "--tls-cert=c"}, ""},
        {{"--http-listen=:2"}, "clients can connect from beyond loopback"},
        {{"--redis-listen=10.0.0.1:2"}, "clients can connect from beyond loopback"},
        {{"--peer-listen=host:2"}, "nodes can connect from beyond loopback"},
        {{"--tls-cert=c"}, "the certificate is not used"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[1024] = "";

        assert_int_equal(load(cases[i].arguments, NULL), 0);
        kv_config_warn(&config, gather, text);
        assert_int_equal(text[0], cases[i].warning[0]);
        assert_non_null(strstr(text, cases[i].warning));
    }
}

static void test_peers_take_the_files_of_clients_in_pairs(void **state)
{
    char text[64];

    (void)state;
    for (int has_own = 0; has_own < 2; has_own++) {
        assert_int_equal(load(ARGS("--tls-cert=c",
                                   "--tls-key=k",
                                   "--tls-ca=a",
                                   "--tls-crl=l",
                                   has_own ? "--peer-tls-cert=C" : "--peer-tls=off",
                                   has_own ? "--peer-tls-ca=A" : "--peer-tls=off"),
                              NULL),
                         0);
        const struct kv_tls_context_options files = kv_config_peer_tls(&config);

        snprintf(text,
                 sizeof text,
                 "%s,%s,%s,%s",
                 files.cert_file,
                 files.key_file,
                 files.ca_file,
                 files.crl_file);
        assert_string_equal(text, has_own ? "C,,A," : "c,k,a,l");
    }
}

/* ---------------------------------------------------------------- what is written about it */

/* The table of docs/operations/configuration.md is the one that the options give. */
static void test_documentation_has_the_table(void **state)
{
    static const char path[] = KV_SOURCE_DIR "/docs/operations/configuration.md";
    static char page[65536];
    static char table[32768];
    FILE *file = fmemopen(table, sizeof table, "w");

    (void)state;
    kv_config_print_markdown(file);
    fclose(file);
    file = fopen(path, "r");
    assert_non_null(file);
    assert_true(fread(page, 1, sizeof page - 1, file) > 0);
    fclose(file);
    if (!strstr(page, table)) {
        fail_msg("%s lacks this table:\n%s", path, table);
    }
}

static void test_help_names_each_option(void **state)
{
    static char text[16384];
    FILE *file = fmemopen(text, sizeof text, "w");

    (void)state;
    kv_config_print_help(file);
    fclose(file);
    assert_non_null(strstr(text, "--node-id"));
    assert_non_null(strstr(text, "--config FILE"));
    assert_non_null(strstr(text, "--check-config"));
    assert_non_null(strstr(text, "Exit codes: 0 "));
    /* No line is wider than a terminal. */
    for (char *line = strtok(text, "\n"); line; line = strtok(NULL, "\n")) {
        assert_true(strlen(line) <= 120);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_defaults_are_a_node_alone),
        cmocka_unit_test(test_flags_beat_environment_beats_file),
        cmocka_unit_test(test_file_named_by_environment),
        cmocka_unit_test(test_units),
        cmocka_unit_test(test_truth_needs_no_value),
        cmocka_unit_test(test_data_limit),
        cmocka_unit_test(test_members_on_several_lines),
        cmocka_unit_test(test_addresses),
        cmocka_unit_test(test_several_client_addresses),
        cmocka_unit_test(test_protocols),
        cmocka_unit_test(test_members),
        cmocka_unit_test(test_actions),
        cmocka_unit_test(test_printed_values_read_back),
        cmocka_unit_test(test_files_as_people_save_them),
        cmocka_unit_test(test_bad_flags),
        cmocka_unit_test(test_bad_environment),
        cmocka_unit_test(test_bad_files),
        cmocka_unit_test(test_all_mistakes_of_a_file),
        cmocka_unit_test(test_impossible_combinations),
        cmocka_unit_test(test_warnings),
        cmocka_unit_test(test_warnings_about_tls),
        cmocka_unit_test(test_peers_take_the_files_of_clients_in_pairs),
        cmocka_unit_test(test_documentation_has_the_table),
        cmocka_unit_test(test_help_names_each_option),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
