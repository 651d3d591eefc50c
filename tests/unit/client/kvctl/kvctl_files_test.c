/* Files that people have: what is read of each notation, and what is said of their mistakes. */
#include "client/kvctl/formats/document.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
/* cmocka wants the four above first */
#include <cmocka.h>

static struct kv_arena arena;
static struct kvctl_document document;
static struct kvctl_reading reading;

static int set_up(void **state)
{
    (void)state;
    kv_arena_init(&arena, (size_t)256 * 1024 * 1024);
    reading = (struct kvctl_reading){.notation = KVCTL_ANY_NOTATION};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    kv_arena_deinit(&arena);
    return 0;
}

static int read_file(const char *file, const char *text, struct kv_error *error)
{
    document = (struct kvctl_document){.arena = &arena};
    reading.file = file;
    return kvctl_document_read(&document, &reading, kv_bytes_str(text), error);
}

/* The keys of the file as JSON on one line. */
static void expect(const char *file, const char *text, const char *json)
{
    struct kv_error error;
    char *got = NULL;
    size_t size;
    size_t n = 0;
    FILE *out = open_memstream(&got, &size);

    if (read_file(file, text, &error) < 0) {
        fail_msg("%s: %s", text, error.message);
    }
    assert_int_equal(kvctl_document_write(&document, KVCTL_JSON_TEXT, out, &error), 0);
    fclose(out);
    for (size_t i = 0; i < size; i++) {
        if (got[i] != '\n' && !(got[i] == ' ' && i > 1 && got[i - 1] == '\n') &&
            !(got[i] == ' ' && i > 2 && got[i - 2] == '\n')) {
            got[n++] = got[i];
        }
    }
    got[n] = '\0';
    if (strcmp(got, json) != 0) {
        fail_msg("%s of\n%s\ngives %s\nnot   %s", file, text, got, json);
    }
    free(got);
}

/* Each mistake, in order, with a | between them. */
static void expect_mistakes(const char *file, const char *text, const char *messages)
{
    char all[4096] = "";
    struct kv_error error;
    int status = read_file(file, text, &error);

    for (size_t i = 0; i < document.n_mistakes; i++) {
        size_t size = strlen(all);

        snprintf(all + size,
                 sizeof all - size,
                 "%s%s%s",
                 i ? "|" : "",
                 document.mistakes[i].note ? "note: " : "",
                 document.mistakes[i].text);
    }
    if (strcmp(all, messages) != 0) {
        fail_msg("%s\ngives %s\nnot   %s", text, all, messages);
    }
    assert_int_equal(status, document.n_wrong ? KV_INVALID : 0);
}

/* ---------------------------------------------------------------- numbers and nulls */

static void test_numbers_stay_as_written(void **state)
{
    (void)state;
    expect(
        "f.json",
        "{\"api\": {\"version\": 1.10, \"level\": 1.0, \"price\": 19.90, \"id\": "
        "12345678901234567.0, \"e\": 1E+5, \"zero\": -0, \"big\": 123456789012345678901}}",
        "{\"api/big\": \"123456789012345678901\",\"api/e\": \"1E+5\",\"api/id\": "
        "\"12345678901234567.0\",\"api/level\": \"1.0\",\"api/price\": \"19.90\",\"api/version\": "
        "\"1.10\",\"api/zero\": \"-0\"}");
    expect("f.yaml",
           "a: 1.10\nb: 0x1F\nc: 1_000\nd: 1e3\ne: 010\nf: yes\ng: 2024-01-02\nh: 12:30\n",
           "{\"a\": \"1.10\",\"b\": \"0x1F\",\"c\": \"1_000\",\"d\": \"1e3\",\"e\": \"010\",\"f\": "
           "\"yes\",\"g\": \"2024-01-02\",\"h\": \"12:30\"}");
    expect("f.toml",
           "a = 1.10\nb = 1_000\nc = 0x1F\n",
           "{\"a\": \"1.10\",\"b\": \"1000\",\"c\": \"0x1F\"}");
    expect("f.json",
           "{\"a\": {\"$counter\": 5.0}, \"b\": {\"$counter\": 2e3}}",
           "{\"a\": {\"$counter\": 5},\"b\": {\"$counter\": 2000}}");
    expect_mistakes("f.json",
                    "{\"a\": {\"$counter\": 5.5},\n\"b\": {\"$counter\": 1e300}}",
                    "f.json line 1: $counter must be a whole number, not \"5.5\"|f.json line 2: "
                    "$counter must be a whole number, not \"1e300\"");
}

static void test_nulls(void **state)
{
    static const char text[] = "db:\n  password: NULL\n  user: Null\n  x:\n  y: 'null'\n";

    (void)state;
    expect_mistakes("f.yaml",
                    text,
                    "f.yaml line 2: null is not a value: write \"\" for an empty one, or import "
                    "with --null empty or --null skip|f.yaml line 3: null is not a value: write "
                    "\"\" for an empty one, or import with --null empty or --null skip");
    reading.nulls = KVCTL_NULLS_EMPTY;
    expect("f.yaml",
           text,
           "{\"db/password\": \"\",\"db/user\": \"\",\"db/x\": \"\",\"db/y\": \"null\"}");
    expect("f.json", "{\"a\": null}", "{\"a\": \"\"}");
    reading.nulls = KVCTL_NULLS_SKIPPED;
    expect("f.yaml", text, "{\"db/x\": \"\",\"db/y\": \"null\"}");
    expect("f.json",
           "{\"a\": null, \"b\": [null, 1], \"c\": [null]}",
           "{\"b\": {\"$list\": [\"1\"]}}");
}

/* ---------------------------------------------------------------- YAML */

static void test_yaml(void **state)
{
    (void)state;
    expect("f.yml",
           "default: &default\n  adapter: pg\n  pool: 5\ndev:\n  <<: *default\n  pool: 1\n"
           "both:\n  <<: [{pool: 7}, *default]\n",
           "{\"both/adapter\": \"pg\",\"both/pool\": \"7\",\"default/adapter\": \"pg\","
           "\"default/pool\": \"5\",\"dev/adapter\": \"pg\",\"dev/pool\": \"1\"}");
    expect("f.yaml",
           "a: b\n---\n---\nc: &x d\n--- {e: f}\n",
           "{\"a\": \"b\",\"c\": \"d\",\"e\": \"f\"}");
    expect("f.yaml", "'<<': a\n", "{\"<<\": \"a\"}");
    expect("f.yaml", "<<: a\n", "{\"<<\": \"a\"}");
    expect("f.yaml",
           "a: &x [1, {b: c}]\nd: *x\n",
           "{\"a\": {\"$list\": [\"1\", \"{\\\"b\\\": \\\"c\\\"}\"]},\"d\": {\"$list\": [\"1\", "
           "\"{\\\"b\\\": \\\"c\\\"}\"]}}");
    expect("base64.yaml",
           "k:\n  $base64: |\n    AAEC\n    AwQF\nb: !!binary /wA=\n",
           "{\"b\": {\"$base64\": \"/wA=\"},\"k\": {\"$base64\": \"AAECAwQF\"}}");
    expect("f.yaml", "a: !!int 5\nb: !!str 1.10\n", "{\"a\": \"5\",\"b\": \"1.10\"}");
    expect("f.yaml", "{a: b}\n", "{\"a\": \"b\"}");
    expect("f.yaml", "a: [{}, [], x]\n", "{\"a\": {\"$list\": [\"{}\", \"[]\", \"x\"]}}");
    expect_mistakes("f.yaml",
                    "a: b\n---\na: c\n",
                    "f.yaml line 3: the key \"a\" appears twice, on lines 1 and 3");
    expect_mistakes(
        "f.yaml",
        "a: !include x.yaml\nb: *none\nc: &c [*c]\n",
        "f.yaml line 1: unknown tag !include: use !string !counter !hash !list !set "
        "!zset !stream or !base64|f.yaml line 2: the alias *none has no anchor &none before "
        "it|f.yaml line 3: the alias *c is inside of its own anchor");
    expect_mistakes("f.yaml",
                    "a:\n\tb: x\n",
                    "f.yaml line 2: this line is indented with a tab: use spaces in YAML");
    expect_mistakes(
        "f.yaml", "a: 'b\nc: d\n", "f.yaml line 1: the closing quote of this text is missing");
    expect_mistakes("f.yaml",
                    "volumes: {}\nplugins: []\na: b\n",
                    "note: f.yaml line 1: \"volumes\" is left out: an empty mapping has no "
                    "key|note: f.yaml line 2: \"plugins\" is left out: an empty list has no key");
}

/* Aliases of aliases: a file of a few lines that would fill the memory. */
static void test_aliases_are_bounded(void **state)
{
    char text[1024] = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n";
    struct kv_error error;

    (void)state;
    for (int i = 1; i < 10; i++) {
        size_t size = strlen(text);

        snprintf(text + size, sizeof text - size, "a%d: &a%d [", i, i);
        for (int k = 0; k < 10; k++) {
            size = strlen(text);
            snprintf(text + size, sizeof text - size, "%s*a%d", k ? ", " : "", i - 1);
        }
        size = strlen(text);
        snprintf(text + size, sizeof text - size, "]\n");
    }
    assert_int_equal(read_file("f.yaml", text, &error), KV_INVALID);
    assert_non_null(strstr(error.message, "aliases make more than 1000000 values"));
}

/* ---------------------------------------------------------------- plain lists */

static void test_lists(void **state)
{
    static const char text[] = "a: [x, 1.10, {b: true, c: [null, 'n']}]\nb: [p, q]\n";
    static const char texts[] = "b: [p, q]\ne: []\n";

    (void)state;
    expect("f.yaml",
           text,
           "{\"a\": {\"$list\": [\"x\", \"1.10\", \"{\\\"b\\\": true, \\\"c\\\": [null, "
           "\\\"n\\\"]}\"]},\"b\": {\"$list\": [\"p\", \"q\"]}}");
    reading.lists = KVCTL_LISTS_JSON;
    expect("f.yaml", texts, "{\"b\": \"[\\\"p\\\", \\\"q\\\"]\",\"e\": \"[]\"}");
    reading.lists = KVCTL_LISTS_COMMA;
    expect("f.yaml", texts, "{\"b\": \"p,q\",\"e\": \"\"}");
    expect_mistakes("f.yaml",
                    "a: ['x,y']\n",
                    "f.yaml line 1: an element has a comma: use --lists json instead of comma");
    reading.lists = KVCTL_LISTS_SET;
    expect("f.yaml", "b: [q, p]\n", "{\"b\": {\"$set\": [\"p\", \"q\"]}}");
    reading.lists = KVCTL_LISTS_PATHS;
    expect("f.yaml",
           "a: [x, {b: 2, c: [3]}]\n",
           "{\"a/0\": \"x\",\"a/1/b\": \"2\",\"a/1/c/0\": \"3\"}");
}

/* ---------------------------------------------------------------- JSON */

static void test_json(void **state)
{
    static const struct {
        const char *text;
        const char *message;
    } cases[] = {
        {"// settings\n{\"a\": \"x\"}", "line 1: JSON has no comments: remove this one"},
        {"{\"a\": \"x\", # b\n}", "line 1: JSON has no comments: remove this one"},
        {"{\"a\": 1,\n}", "line 2: JSON has no comma before }: remove it"},
        {"{\"a\": 'b'}", "line 1: JSON strings have double quotes, not single ones"},
        {"{\"a\": 1 \"b\": 2}", "line 1: expected a comma or }, found \"\"\""},
        {"{\"a\": True}", "line 1: True is not a JSON value: put strings in double quotes"},
        {"{\"a\": 007}", "line 1: 007 is not a JSON value: put strings in double quotes"},
        {"{\"a\": .5}", "line 1: .5 is not a JSON value: put strings in double quotes"},
        {"{\"a\": \"b\nc\"}",
         "line 1: the closing \" of a string is missing at the end of the line"},
        {"{\"a\": \"\\d\"}", "line 1: \\d is not an escape of JSON: write \\\\ for a backslash"},
        {"{\"a\": \"\\ud83d\"}",
         "line 1: \\ud83d is not a character: \\u needs four hexadecimal digits, and two of them "
         "make a character above FFFF"},
        {"{\"a\": [1, 2", "line 1: expected a comma or ], found the end of the file"},
        {"{\"a\": 1} {\"b\": 2}", "line 1: expected the end of the file, found \"{\""},
        {"{a: 1}", "line 1: expected a name in double quotes, found \"a\""},
    };
    char message[256];

    (void)state;
    expect("f.json",
           "{\"app\": {\"note\": \"open \\ud83d\\ude42\", \"e\": \"\\u00e9\\n\\/\"}}",
           "{\"app/e\": \"\xc3\xa9\\n/\",\"app/note\": \"open \xf0\x9f\x99\x82\"}");
    expect("standard input", "\xef\xbb\xbf {\"a\": \"b\"}", "{\"a\": \"b\"}");
    expect("f.json", "", "{}");
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        snprintf(message, sizeof message, "f.json %s", cases[i].message);
        expect_mistakes("f.json", cases[i].text, message);
    }
}

static void test_exports_of_other_stores(void **state)
{
    (void)state;
    expect("consul.json",
           "[{\"key\": \"redis/config/minconns\", \"flags\": 0, \"value\": \"MQ==\"},\n"
           "{\"key\": \"redis/\", \"flags\": 0, \"value\": \"\"}]",
           "{\"redis/\": \"\",\"redis/config/minconns\": \"1\"}");
    reading.into = kv_bytes_str("old/");
    expect("-",
           "{\"header\":{\"cluster_id\":1,\"revision\":5},\"kvs\":[{\"key\":\"Zm9v\","
           "\"mod_revision\":5,\"value\":\"YmFy\"}],\"count\":1}",
           "{\"old/foo\": \"bar\"}");
    reading.into = kv_bytes_of(NULL, 0);
    expect("-", "{\"header\":{\"cluster_id\":1,\"revision\":5}}", "{}");
    expect_mistakes("-",
                    "{\"header\":{\"cluster_id\":1},\"kvs\":[{\"key\":\"Zm9v\",\"lease\":7}],\n"
                    "\"more\":true,\"count\":9}",
                    "note: - line 1: keys with a lease in etcd: 1; here they do not expire|note: - "
                    "line 2: the file has only a part of the 9 keys: etcdctl was run with --limit");
    expect_mistakes("f.json",
                    "[{\"key\": \"a\"},\n{\"key\": \"b\", \"value\": \"?\"}]",
                    "f.json line 1: expected an object with key and value, as consul kv export "
                    "writes it|f.json line 2: this is not base64");
}

/* Settings would be made of what tells about keys. */
static void test_answers_are_no_settings(void **state)
{
    static const char *const answers[] = {
        "{\"key\":\"a\",\"value\":\"b\",\"type\":\"string\",\"mod_revision\":4,\"version\":1}",
        "{\"kvs\":[{\"key\":\"a\",\"type\":\"hash\",\"elements\":2,\"mod_revision\":4}],\"count\":"
        "1}",
    };

    (void)state;
    for (size_t i = 0; i < sizeof answers / sizeof answers[0]; i++) {
        reading.notation = KVCTL_ANY_NOTATION;
        expect_mistakes("f",
                        answers[i],
                        "f line 1: this is the output of get or range: import the output of kvctl "
                        "export (or add --format json to import this text as it is)");
        reading.notation = KVCTL_JSON_TEXT;
        expect_mistakes("f", answers[i], "");
    }
    /* Lists that are none of consul's. */
    reading.notation = KVCTL_ANY_NOTATION;
    expect_mistakes("f.json",
                    "[{\"host\": \"a\"}, {\"host\": \"b\"}]",
                    "f.json line 1: expected a mapping of keys to values (KEY: VALUE); "
                    "for other files use --format env, ini, toml, ...");
}

/* ---------------------------------------------------------------- what nobody sees */

static void test_hidden_characters(void **state)
{
    (void)state;
    expect_mistakes("f.yaml",
                    "a: b\nport:\xc2\xa0"
                    "8080\nc: d\n",
                    "f.yaml line 2: this line has a no-break space: remove it|f.yaml line 3: a "
                    "colon is missing: KEY: VALUE");
    expect_mistakes("f.json",
                    "```json\n{}\n```\n",
                    "f.json line 1: ```json is not a JSON value: put strings in double "
                    "quotes|f.json line 1: this line has a ``` of Markdown: remove it");
    expect("f.ini", "a =\xc2\xa0x\xc2\xa0\n", "{\"a\": \"x\"}");
    expect("f.env", "A=\xc2\xa0'x'\n", "{\"A\": \"x\"}");
    /* For editors, and no setting. */
    expect("f.json",
           "{\"$schema\": \"https://a\", \"b\": {\"$counter\": 1}}",
           "{\"b\": {\"$counter\": 1}}");
    expect_mistakes("f.json",
                    "{\"$schema\": \"shop.schema.json\", \"port\": 80}",
                    "note: f.json line 1: \"$schema\" is left out: it is for editors; write a key "
                    "of this name as $base64:JHNjaGVtYQ==");
    expect("f.json", "{\"$base64:JHNjaGVtYQ==\": \"a\"}", "{\"$base64:JHNjaGVtYQ==\": \"a\"}");
    /* Names of other programs. */
    expect("f.json", "{\"shop\": {\"$ref\": \"base.json\"}}", "{\"shop/$ref\": \"base.json\"}");
    expect("f.yaml",
           "$id: a\nb: {$defs: {c: d}, $comment: e}\nf: [{$ref: g}]\n",
           "{\"$base64:JGlk\": \"a\",\"b/$comment\": \"e\",\"b/$defs/c\": \"d\",\"f\": {\"$list\": "
           "[\"{\\\"$ref\\\": \\\"g\\\"}\"]}}");
}

/* ---------------------------------------------------------------- files of lines */

static void test_env(void **state)
{
    (void)state;
    expect("service.env",
           "# service\nDB_HOST=db.example\nDB_PASSWORD=\"a b\"\nexport DEBUG=true\n"
           "EMPTY=\nSPACES = x y  # comment\nHASH=a#b\nRAW='a\\n\"b\" # c' # d\n"
           "KEY=\"-----BEGIN\nabc\n-----END\"\nESC=\"a\\nb\\\\c\\\"d\\e\"\nJSON={\"a\": 1}\n",
           "{\"DB_HOST\": \"db.example\",\"DB_PASSWORD\": \"a b\",\"DEBUG\": \"true\",\"EMPTY\": "
           "\"\",\"ESC\": \"a\\nb\\\\c\\\"d\\\\e\",\"HASH\": \"a#b\",\"JSON\": \"{\\\"a\\\": "
           "1}\",\"KEY\": \"-----BEGIN\\nabc\\n-----END\",\"RAW\": \"a\\\\n\\\"b\\\" # "
           "c\",\"SPACES\": \"x y\"}");
    expect(".env",
           "A=#s3cret\nB= # comment\nC=#a #b\n",
           "{\"A\": \"#s3cret\",\"B\": \"\",\"C\": \"#a\"}");
    expect_mistakes(".env",
                    "A= # comment\nCOLOR = #fff\n",
                    "note: .env line 2: the value is empty: a # after a blank begins a comment, "
                    "except in quotes");
    expect(".env.production", "A=b", "{\"A\": \"b\"}");
    reading.into = kv_bytes_str("app/");
    expect("dir/.env", "A=b\r\n", "{\"app/A\": \"b\"}");
    reading.into = kv_bytes_of(NULL, 0);
    expect_mistakes(
        ".env",
        "A\nB=1\nsource x\nC='a' b\nURL=http://$HOST/\nD=\"\n",
        ".env line 1: expected NAME=value, found \"A\"|.env line 3: expected NAME=value, found "
        "\"source x\"|.env line 4: \"b\" follows the closing quote: quote the whole value|note: "
        ".env line 5: \"$HOST/\" is stored as it is written: variables are not replaced|.env line "
        "6: the closing \" of this value is missing");
    /* What is cut ends with a whole character. */
    expect_mistakes(".env",
                    "a\xc3\xa4\xc3\xa4\xc3\xa4\xc3\xa4\xc3\xa4\xc3\xa4\xc3\xa4\xc3\xa4"
                    "123456789 123456789 123456789 123456789 12\xc3\xa4\xc3\xa4\n",
                    ".env line 1: expected NAME=value, found "
                    "\"a\xc3\xa4\xc3\xa4\xc3\xa4\xc3\xa4\xc3\xa4\xc3\xa4\xc3\xa4\xc3\xa4"
                    "123456789 123456789 123456789 123456789 12\"");
}

static void test_ini(void **state)
{
    (void)state;
    expect("f.ini",
           "; comment\ntop = 1\n[db]\nhost = db.example ; the first\npass = a;b#c\n"
           "name: \"a ; b\" ; x\nempty =\nskip-networking\ndeps =\n  a>=1\n  b\n"
           "[a/b]\n\tbare = false\n\tx = 'y'\n",
           "{\"a/b/bare\": \"false\",\"a/b/x\": \"y\",\"db/deps\": \"a>=1\\nb\",\"db/empty\": "
           "\"\",\"db/host\": \"db.example\",\"db/name\": \"a ; b\",\"db/pass\": "
           "\"a;b#c\",\"db/skip-networking\": \"\",\"top\": \"1\"}");
    expect_mistakes(
        "f.ini",
        "[db\na = 1\n  b = 2\nwhat is this\na = 3\n",
        "f.ini line 1: write a section as [NAME] on a line of its own|f.ini line 3: \"b = 2\" is "
        "indented: remove the blanks if it is a new name, or quote the whole value on the line "
        "above|f.ini line 4: expected NAME = value, found \"what is this\"");
}

/* Files whose names say nothing, such as app.conf: by their first line. */
static void test_notation_by_text(void **state)
{
    (void)state;
    expect("app.conf",
           "# x\n\nurl = http://a:1 ; b\nx = 'c'\n",
           "{\"url\": \"http://a:1\",\"x\": \"c\"}");
    expect("-", "URL=http://a:1\nB=\"c\\nd\"\n", "{\"B\": \"c\\nd\",\"URL\": \"http://a:1\"}");
    expect("-", "export A=\"b\"\n", "{\"A\": \"b\"}");
    expect("-", "[a]\nb=c\n", "{\"a/b\": \"c\"}");
    expect_mistakes("-",
                    "title = \"x\"\n[a]\nports = [1, 2]\n",
                    "- line 3: this may be INI or TOML: choose with --format ini or --format toml");
    expect_mistakes("-",
                    "# x\n[a]\nb=1\n[[c]]\n",
                    "- line 4: this may be INI or TOML: choose with --format ini or --format toml");
    /* YAML. */
    expect("-", "a=b: c\n", "{\"a=b\": \"c\"}");
    expect("-", "a:\n  b=c\n", "{\"a\": \"b=c\"}");
}

static void test_properties(void **state)
{
    (void)state;
    expect("f.properties",
           "# c\n! d\ndb.host=db.example\ndb.port : 5432\npath=C:\\\\temp\nname value here\n"
           "key\\ with\\=x = y \nlong = a,\\\n   b\ne=\\u00e9\\ud83d\\ude42\nempty\n",
           "{\"db.host\": \"db.example\",\"db.port\": \"5432\",\"e\": "
           "\"\xc3\xa9\xf0\x9f\x99\x82\",\"empty\": \"\",\"key with=x\": \"y \",\"long\": "
           "\"a,b\",\"name\": \"value here\",\"path\": \"C:\\\\temp\"}");
    expect_mistakes("f.properties",
                    "a=\\uZZ\nb=1\nb=2\nc=\\ud83d\n",
                    "f.properties line 1: \\uZZ is not a character: \\u needs four hexadecimal "
                    "digits|f.properties line 4: \\ud83d is not a character: \\u needs four "
                    "hexadecimal digits");
}

static void test_toml(void **state)
{
    (void)state;
    expect("f.toml",
           "title = \"a\\tb\" # c\nat = 1979-05-27 07:32:00\n[db]\nports = [\n  8000, # x\n  "
           "8001,\n]\n"
           "point = { x = 1, y.z = 'q' }\n[db.\"a b\"]\nc.d = true\ntext = \"\"\"\na\n  b\\\n   "
           "c\"\"\"\n"
           "raw = '''C:\\x'''\n[[fruit]]\nname = \"apple\"\n[[fruit]]\nname = \"pear\"\n"
           "[fruit.kind]\nx = +1.5e3\n",
           "{\"at\": \"1979-05-27 07:32:00\",\"db/a b/c/d\": \"true\",\"db/a b/raw\": "
           "\"C:\\\\x\",\"db/a b/text\": \"a\\n  bc\",\"db/point/x\": \"1\",\"db/point/y/z\": "
           "\"q\",\"db/ports\": {\"$list\": [\"8000\", \"8001\"]},\"fruit\": {\"$list\": "
           "[\"{\\\"name\\\": \\\"apple\\\"}\", \"{\\\"name\\\": \\\"pear\\\", \\\"kind\\\": "
           "{\\\"x\\\": \\\"+1.5e3\\\"}}\"]},\"title\": \"a\\tb\"}");
    /* New in TOML 1.1. */
    expect("f.toml",
           "server = {\n  host = \"db\", # a\n  tls = {\n on = true, },\n}\n"
           "at = 2010-02-03 14:15\ntext = \"\\e\\x41\\xe9\"\n",
           "{\"at\": \"2010-02-03 14:15\",\"server/host\": \"db\",\"server/tls/on\": "
           "\"true\",\"text\": \"\\u001BA\xc3\xa9\"}");
    expect_mistakes("f.toml", "a = {\nb = 1\nc = 2 }\n", "f.toml line 3: expected a comma or }");
    expect_mistakes("f.toml",
                    "a = 1\nb = x\n",
                    "f.toml line 2: put strings in quotes: \"x\" is not a value of TOML");
    expect_mistakes(
        "f.toml", "a = \"b\n", "f.toml line 1: the closing quote of this string is missing");
    expect_mistakes(
        "f.toml", "a = 1\n[a]\n", "f.toml line 2: \"a\" already has a value, on line 1");
    expect_mistakes(
        "f.toml", "[a\nb = 1\n", "f.toml line 1: the ] after the name of this table is missing");
    expect_mistakes("f.toml", "a 1\n", "f.toml line 1: expected NAME = VALUE: the = is missing");
    expect_mistakes("f.toml",
                    "a = \"C:\\dir\"\n",
                    "f.toml line 1: this is not an escape of TOML: write \\\\ for a backslash, or "
                    "put the string in single quotes");
    expect_mistakes("f.toml",
                    "a = 1 b = 2\n",
                    "f.toml line 1: expected the end of the line: put strings in quotes");
}

/* Cut at each byte, and with each byte another: an answer, and memory in order (preset asan). */
static void test_hostile(void **state)
{
    static const struct {
        const char *file;
        const char *text;
    } samples[] = {
        {"f.env", "A=\"b\\nc\" # d\nexport E='f'\nG=h $I\n"},
        {"f.ini", "[a]\nb = \"c\" ; d\ne =\n  f\n  g\n"},
        {"f.properties", "a\\ b=\\u00e9\\\n  c\\ud83d\\ude42\n"},
        {"f.toml", "[a.b]\nc = [1, { d = 'e' }]\n[[f]]\ng = \"\"\"h\\\n i\"\"\"\n"},
        {"f.json", "{\"a\": [1.5e3, {\"b\": \"\\ud83d\\ude42\"}], \"c\": null}"},
        {"f.yaml", "a: &a {b: c}\nd: {<<: [*a], e: !list [f]}\n--- {g: !!binary aGk=}\n"},
        {"-", "{\"header\":{\"cluster_id\":1},\"kvs\":[{\"key\":\"Zm9v\",\"value\":\"YmFy\"}]}"},
    };
    struct kv_error error;
    char text[256];

    (void)state;
    for (size_t i = 0; i < sizeof samples / sizeof samples[0]; i++) {
        for (size_t at = 0; at < strlen(samples[i].text); at++) {
            for (unsigned byte = 0; byte < 128; byte += 3) {
                snprintf(text, sizeof text, "%s", samples[i].text);
                text[at] = (char)byte;
                kv_arena_reset(&arena);
                error.message[0] = '\0';
                if (read_file(samples[i].file, text, &error) < 0) {
                    assert_true(error.message[0] != '\0');
                }
            }
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_numbers_stay_as_written, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_nulls, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_yaml, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_aliases_are_bounded, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_lists, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_json, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_exports_of_other_stores, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_answers_are_no_settings, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_hidden_characters, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_env, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_ini, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_notation_by_text, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_properties, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_toml, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_hostile, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
