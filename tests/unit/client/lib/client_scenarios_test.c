/* Plays the scenarios of tests/scenarios against the session core of libkv, in simulated time.
 * Their README.md has the language. */
#include "tests/support/c/client/follow_play.h"
#include "tests/support/c/request.h"

#include <glob.h>

enum { TRIES = 200, TRY_MS = 20, WORDS_MAX = 32, LINE_BYTES = 256, REQUESTS_MAX = 16 };

/* A request that a server has taken. */
struct taken {
    Kv__Request__CommandCase command; /* NOT_SET: none */
    uint64_t id;
    uint64_t session;
    uint64_t sequence;
    uint64_t acknowledged;
    const char *secret; /* of a login */
    bool is_answered;
};

struct scene {
    struct play *play;
    struct end ends[REQUESTS_MAX]; /* of the program's requests */
    unsigned n_ends;
    unsigned n_results; /* that were looked at */
    struct taken taken[KV_CLIENT_ENDPOINTS_MAX][REQUESTS_MAX];
    unsigned n_taken[KV_CLIENT_ENDPOINTS_MAX];
    struct heard heard;
    uint64_t stream[KV_CLIENT_ENDPOINTS_MAX]; /* its id at each server */
    struct asked asked;                       /* the last that a server was asked */
    char place[LINE_BYTES];                   /* file, line and text, for failures */
    char *words[WORDS_MAX];
    unsigned n_words;
    bool has_rotated; /* the program has the new password */
};

/* ---------------------------------------------------------------- words */

/* The number behind NAME= in the line; absent: it has none. */
static int64_t option(const struct scene *scene, const char *name, int64_t absent)
{
    size_t size = strlen(name);

    for (unsigned i = 0; i < scene->n_words; i++) {
        if (strncmp(scene->words[i], name, size) == 0 && scene->words[i][size] == '=') {
            return strtoll(scene->words[i] + size + 1, NULL, 10);
        }
    }
    return absent;
}

/* The words from the i-th on that are no options, with spaces between them. */
static void join(const struct scene *scene, unsigned i, char text[LINE_BYTES])
{
    size_t used = 0;

    text[0] = '\0';
    for (; i < scene->n_words; i++) {
        if (!strchr(scene->words[i], '=')) {
            used += (size_t)snprintf(
                text + used, LINE_BYTES - used, "%s%s", used ? " " : "", scene->words[i]);
            assert_true(used < LINE_BYTES);
        }
    }
}

/* A name of kv.proto, or the number of a code that it does not have yet. */
static Kv__Code code_of(const struct scene *scene, const char *name)
{
    const ProtobufCEnumValue *value =
        protobuf_c_enum_descriptor_get_value_by_name(&kv__code__descriptor, name);

    if (!value && atoi(name) > 0) {
        return (Kv__Code)atoi(name);
    }
    if (!value) {
        fail_msg("%s: kv.proto has no code %s", scene->place, name);
    }
    return value ? (Kv__Code)value->value : KV__CODE__OK;
}

/* ---------------------------------------------------------------- logins */

#define TEXT(string) ((ProtobufCBinaryData){sizeof(string) - 1, (uint8_t *)(uintptr_t)(string)})

static bool is_text(ProtobufCBinaryData bytes, const char *text)
{
    return kv_slice_equal(kv_slice_of(bytes.data, bytes.len), kv_slice_str(text));
}

/* Returns the word of README.md for what the login presents. */
static const char *secret_of(const Kv__Login *login)
{
    if (!login) {
        return "nothing";
    }
    if (is_text(login->token, "ticket") && login->password.len == 0) {
        return "token";
    }
    assert_string_equal(login->user, "ci");
    assert_true(is_text(login->password, "old") || is_text(login->password, "new"));
    return is_text(login->password, "old") ? "password" : "new-password";
}

static void check_secret(const struct scene *scene, unsigned word, const char *secret)
{
    if (scene->n_words <= word || strcmp(scene->words[word], secret) != 0) {
        fail_msg("%s: but with %s", scene->place, secret);
    }
}

static void fill_login(const struct scene *scene, Kv__LoginResult *result)
{
    kv__login_result__init(result);
    result->user = (char *)(uintptr_t) "ci";
    if (option(scene, "token", 1) != 0) {
        result->token = TEXT("ticket");
        result->token_ttl_ms = (uint64_t)option(scene, "ttl", KV_TOKEN_TTL_MS);
    }
}

static void connects(struct scene *scene, unsigned server)
{
    assert_true(scene->play->connect[server]);
    scene->play->connect[server] = false;
    scene->n_taken[server] = 0;
    kv_session_on_connected(scene->play->session, scene->play->now_ns, server);
    drive(scene->play);
}

static void is_greeted(struct scene *scene, unsigned server)
{
    int64_t left_ms = option(scene, "within", (int64_t)TRIES * TRY_MS);
    struct kv_buf body;
    Kv__Hello *hello;

    for (; left_ms > 0 && !scene->play->connect[server]; left_ms -= TRY_MS) {
        pass(scene->play, TRY_MS);
    }
    pass(scene->play, 0);
    if (scene->play->connect[server]) {
        connects(scene, server);
    }
    kv_buf_init(&body, KV_MIB);
    if (take_frame(scene->play, server, &body) != KV_FRAME_HELLO) {
        fail_msg("%s: no hello came", scene->place);
    }
    hello = kv__hello__unpack(NULL, body.size, body.data);
    check_secret(scene, 2, secret_of(hello->login));
    kv__hello__free_unpacked(hello, NULL);
    kv_buf_deinit(&body);
}

static void answers_hello(struct scene *scene, unsigned server, Kv__Code code)
{
    Kv__HelloReply reply = KV__HELLO_REPLY__INIT;
    Kv__LoginResult result;

    reply.code = code;
    if (code == KV__CODE__OK && option(scene, "ids", 1) != 0) {
        reply.cluster_id =
            (uint64_t)(option(scene, "cluster", 99) + (option(scene, "copy", 0) << 32));
        reply.restored_revision = option(scene, "restored", 0);
        reply.node_id = server + 1;
        reply.leader_id = (uint64_t)option(scene, "leader", 0);
        reply.leader_address = (char *)(uintptr_t)(reply.leader_id == 2 ? "b:4700" : "");
    }
    if (code == KV__CODE__OK && option(scene, "login", 1) != 0) {
        fill_login(scene, &result);
        reply.login = &result;
    }
    answer_frame(scene->play, server, KV_FRAME_HELLO_REPLY, &reply.base);
}

static void is_distrusted(struct scene *scene, unsigned server)
{
    const struct kv_error why = {KV_PERMISSION, "its certificate has expired"};

    assert_true(scene->play->connect[server]);
    scene->play->connect[server] = false;
    kv_session_on_refused(scene->play->session, scene->play->now_ns, server, &why);
    drive(scene->play);
}

/* False: the verb is none of a login. */
static bool serve_login(struct scene *scene, unsigned server, const char *verb)
{
    if (strcmp(verb, "connects") == 0) {
        connects(scene, server);
    } else if (strcmp(verb, "greeted") == 0) {
        is_greeted(scene, server);
    } else if (strcmp(verb, "admits") == 0) {
        answers_hello(scene, server, KV__CODE__OK);
    } else if (strcmp(verb, "denies") == 0 && scene->n_words > 2) {
        answers_hello(scene, server, code_of(scene, scene->words[2]));
    } else if (strcmp(verb, "distrusted") == 0) {
        is_distrusted(scene, server);
    } else if (strcmp(verb, "uncalled") != 0) {
        return false;
    } else if (scene->play->connect[server]) {
        fail_msg("%s: the client connects", scene->place);
    }
    return true;
}

/* ---------------------------------------------------------------- what a server does */

static void check_asked(const struct scene *scene, const char *name, uint64_t is)
{
    int64_t wanted = option(scene, name, (int64_t)is);

    if (wanted != (int64_t)is) {
        fail_msg("%s: asked with %s=%llu", scene->place, name, (unsigned long long)is);
    }
}

/* The client comes, in its time, and asks for the stream. */
static void is_asked_for_stream(struct scene *scene, unsigned server)
{
    scene->asked = (struct asked){0};
    for (int i = 0; i < TRIES && scene->asked.id == 0; i++) {
        if (scene->play->connect[server]) {
            accept_at(scene->play, server);
        }
        scene->asked = take_stream(scene->play, server);
        if (scene->asked.id == 0) {
            pass(scene->play, TRY_MS);
        }
    }
    if (scene->asked.id == 0) {
        fail_msg("%s: nothing was asked", scene->place);
    }
    scene->stream[server] = scene->asked.id;
    check_asked(scene, "start", (uint64_t)scene->asked.start);
    check_asked(scene, "last", scene->asked.last);
    check_asked(scene, "progress", scene->asked.progress_ms);
}

/* The next request at the server; what ends others, or gives credit, is passed over. */
static struct taken take_any(struct play *play, unsigned server)
{
    struct taken taken = {0};
    struct kv_buf body;
    uint8_t kind;

    kv_buf_init(&body, KV_REQUEST_BYTES_MAX);
    while (taken.command == 0 && (kind = take_frame(play, server, &body)) != 0) {
        Kv__Request *request =
            kind == KV_FRAME_REQUEST ? kv__request__unpack(NULL, body.size, body.data) : NULL;

        if (request) {
            taken.command = request->command_case;
            taken.id = request->id;
            taken.session = request->session ? request->session->session_id : 0;
            taken.sequence = request->session ? request->session->sequence : 0;
            taken.acknowledged = request->session ? request->session->acknowledged_through : 0;
            taken.secret =
                secret_of(taken.command == KV__REQUEST__COMMAND_LOGIN ? request->login : NULL);
            kv__request__free_unpacked(request, NULL);
        }
    }
    kv_buf_deinit(&body);
    return taken;
}

static void is_asked(struct scene *scene, unsigned server)
{
    const char *name = scene->n_words > 2 ? scene->words[2] : "";
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(&kv__request__descriptor, name);
    const int64_t within_ms = option(scene, "within", (int64_t)TRIES * TRY_MS);
    struct taken taken = {0};

    if (strcmp(name, "watch") == 0 || strcmp(name, "subscribe") == 0) {
        is_asked_for_stream(scene, server);
        return;
    }
    for (int64_t ms = 0; ms <= within_ms && taken.command == 0; ms += TRY_MS) {
        if (scene->play->connect[server]) {
            accept_at(scene->play, server);
        }
        taken = take_any(scene->play, server);
        if (taken.command == 0) {
            pass(scene->play, TRY_MS);
        }
    }
    if (!field || taken.command != (Kv__Request__CommandCase)field->id) {
        fail_msg("%s: but asked for command %d", scene->place, (int)taken.command);
    }
    if (taken.command == KV__REQUEST__COMMAND_LOGIN) {
        check_secret(scene, 3, taken.secret);
    }
    check_asked(scene, "session", taken.session);
    check_asked(scene, "sequence", taken.sequence);
    check_asked(scene, "acknowledged", taken.acknowledged);
    assert_true(scene->n_taken[server] < REQUESTS_MAX);
    scene->taken[server][scene->n_taken[server]++] = taken;
}

/* The oldest request that has no answer, the newest, or the one with the sequence. */
static struct taken *find_taken(struct scene *scene, unsigned server)
{
    const uint64_t sequence = (uint64_t)option(scene, "sequence", 0);
    const unsigned first = option(scene, "newest", 0) ? scene->n_taken[server] - 1 : 0;

    for (unsigned i = first; i < scene->n_taken[server]; i++) {
        struct taken *taken = &scene->taken[server][i];

        if (!taken->is_answered && (sequence == 0 || taken->sequence == sequence)) {
            taken->is_answered = true;
            return taken;
        }
    }
    fail_msg("%s: there is no such request", scene->place);
    return NULL;
}

static void answers(struct scene *scene, unsigned server)
{
    const struct taken *taken = find_taken(scene, server);
    Kv__Reply reply = KV__REPLY__INIT;
    Kv__Hint hint = KV__HINT__INIT;
    Kv__SessionOpenResult opened = KV__SESSION_OPEN_RESULT__INIT;
    Kv__LoginResult login;
    Kv__ConfigListResult settings = KV__CONFIG_LIST_RESULT__INIT;
    Kv__StatusResult status = KV__STATUS_RESULT__INIT;

    assert_true(taken && scene->n_words > 2);
    reply.id = taken->id;
    reply.code = code_of(scene, scene->words[2]);
    if (option(scene, "leader", 0) != 0) {
        hint.leader_address =
            (char *)(uintptr_t)(option(scene, "leader", 0) == 1 ? "a:4700" : "b:4700");
        reply.hint = &hint;
    }
    if (option(scene, "after", 0) != 0) {
        hint.retry_after_ms = (uint64_t)option(scene, "after", 0);
        reply.hint = &hint;
    }
    if (taken->command == KV__REQUEST__COMMAND_LOGIN && reply.code == KV__CODE__OK) {
        fill_login(scene, &login);
        reply.result_case = KV__REPLY__RESULT_LOGIN;
        reply.login = &login;
    }
    if (taken->command == KV__REQUEST__COMMAND_SESSION_OPEN && reply.code == KV__CODE__OK) {
        opened.session_id = (uint64_t)option(scene, "session", 1);
        opened.ttl_ms = 60000;
        reply.result_case = KV__REPLY__RESULT_SESSION_OPEN;
        reply.session_open = &opened;
    }
    if (taken->command == KV__REQUEST__COMMAND_CONFIG_LIST && reply.code == KV__CODE__OK) {
        reply.result_case = KV__REPLY__RESULT_CONFIG_LIST;
        reply.config_list = &settings;
    }
    if (taken->command == KV__REQUEST__COMMAND_STATUS && reply.code == KV__CODE__OK) {
        status.leader_id = (uint64_t)option(scene, "leader", 0);
        reply.result_case = KV__REPLY__RESULT_STATUS;
        reply.status = &status;
    }
    answer_frame(scene->play, server, KV_FRAME_REPLY, &reply.base);
}

/* The server shuts down; what it has begun it may still send. */
static void leaves(struct scene *scene, unsigned server)
{
    Kv__Goodbye goodbye = KV__GOODBYE__INIT;

    goodbye.code =
        option(scene, "certificate", 0) ? KV__CODE__UNAUTHENTICATED : KV__CODE__SHUTTING_DOWN;
    goodbye.message = (char *)(uintptr_t) "bye";
    if (option(scene, "leader", 0) != 0) {
        goodbye.leader_address =
            (char *)(uintptr_t)(option(scene, "leader", 0) == 1 ? "a:4700" : "b:4700");
    }
    answer_frame(scene->play, server, KV_FRAME_GOODBYE, &goodbye.base);
}

static void is_idle(struct scene *scene, unsigned server)
{
    const struct kv_buf *sent = &scene->play->sent[server];
    struct taken taken;
    struct kv_frame frame;

    if (kv_frame_peek(kv_slice_of(sent->data, sent->size), KV_MIB, &frame, NULL) > 0 &&
        frame.kind == KV_FRAME_HELLO) {
        fail_msg("%s: a hello came", scene->place);
    }
    taken = take_any(scene->play, server);
    if (taken.command != 0) {
        fail_msg("%s: asked for command %d", scene->place, (int)taken.command);
    }
}

static void sends(struct scene *scene, unsigned server)
{
    char events[LINE_BYTES];
    struct played_item item = {
        .value_bytes = (size_t)option(scene, "bytes", 0),
        .gap_from = option(scene, "gap-from", 0),
        .gap_to = option(scene, "gap-to", 0),
        .events = events,
    };
    char *end;

    assert_true(scene->n_words > 2);
    item.revision = strtoll(scene->words[2], &end, 10);
    item.more = *end == '+';
    join(scene, 3, events);
    send_item(scene->play, server, scene->stream[server], scene->heard.is_topic, item);
}

static void ends(struct scene *scene, unsigned server)
{
    Kv__StreamItem item = KV__STREAM_ITEM__INIT;
    Kv__Hint hint = KV__HINT__INIT;

    item.id = scene->stream[server];
    item.end = true;
    item.code = code_of(scene, scene->words[2]);
    item.hint = &hint;
    hint.oldest_revision = option(scene, "oldest", 0);
    hint.retry_after_ms = (uint64_t)option(scene, "after", 0);
    answer_frame(scene->play, server, KV_FRAME_STREAM_ITEM, &item.base);
}

static void is_cancelled(struct scene *scene, unsigned server)
{
    if (take_stream(scene->play, server).cancels != 1) {
        fail_msg("%s: the stream was not cancelled", scene->place);
    }
}

static void serve(struct scene *scene, unsigned server)
{
    const char *verb = scene->n_words > 1 ? scene->words[1] : "";

    if (strcmp(verb, "asked") == 0) {
        is_asked(scene, server);
    } else if (strcmp(verb, "answers") == 0) {
        answers(scene, server);
    } else if (strcmp(verb, "idle") == 0) {
        is_idle(scene, server);
    } else if (strcmp(verb, "sends") == 0) {
        sends(scene, server);
    } else if (strcmp(verb, "ends") == 0 && scene->n_words > 2) {
        ends(scene, server);
    } else if (strcmp(verb, "lost") == 0) {
        scene->n_taken[server] = 0;
        lose(scene->play, server, "reset");
    } else if (strcmp(verb, "leaves") == 0) {
        leaves(scene, server);
    } else if (strcmp(verb, "refuses") == 0) {
        refuse(scene->play, server, "refused");
    } else if (strcmp(verb, "cancelled") == 0) {
        is_cancelled(scene, server);
    } else if (!serve_login(scene, server, verb)) {
        fail_msg("%s: a server does no such thing", scene->place);
    }
}

/* ---------------------------------------------------------------- what the program does */

static void hears(struct scene *scene)
{
    char wanted[LINE_BYTES];

    join(scene, 1, wanted);
    if (strcmp(scene->heard.text, strcmp(wanted, "nothing") == 0 ? "" : wanted) != 0) {
        fail_msg("%s: but heard %s", scene->place, scene->heard.text);
    }
    scene->heard.text[0] = '\0';
}

/* Of the program's requests in their order: `result none`: the next one has not ended yet. */
static void result(struct scene *scene)
{
    const char *wanted = scene->n_words > 1 ? scene->words[1] : "";
    const struct end *end = &scene->ends[scene->n_results];

    assert_true(scene->n_results < scene->n_ends);
    if (strcmp(wanted, "none") == 0) {
        assert_int_equal(end->calls, 0);
        return;
    }
    scene->n_results++;
    if (end->calls != 1 || (strcmp(kv_status_name(end->status), wanted) != 0 &&
                            (atoi(wanted) == 0 || end->status != -atoi(wanted)))) {
        fail_msg("%s: but %d ends, status %d", scene->place, end->calls, end->status);
    }
}

static void request(struct scene *scene, Kv__Request__CommandCase command)
{
    struct kv_call_options options = {
        .deadline_ms = (unsigned)option(scene, "deadline", 0),
        .repeatable = option(scene, "repeatable", 0) != 0,
    };

    assert_true(scene->n_ends < REQUESTS_MAX);
    submit_with(scene->play, command, options, &scene->ends[scene->n_ends++]);
}

static void submit_command(struct scene *scene, Kv__Request request)
{
    struct play *play = scene->play;

    assert_true(scene->n_ends < REQUESTS_MAX);
    assert_int_equal(kv_session_submit(play->session,
                                       play->now_ns,
                                       &request,
                                       NULL,
                                       NULL,
                                       on_end,
                                       &scene->ends[scene->n_ends++],
                                       NULL),
                     0);
    drive(play);
}

static void change_password(struct scene *scene)
{
    Kv__UserSet set = KV__USER_SET__INIT;

    set.name = (char *)(uintptr_t) "ci";
    set.secret_case = KV__USER_SET__SECRET_PASSWORD;
    set.password = TEXT("new");
    submit_command(scene, request_for(&set));
}

static bool read_password(void *arg, char *ret_password, size_t size)
{
    const struct scene *scene = arg;

    return snprintf(ret_password, size, "%s", scene->has_rotated ? "new" : "old") > 0;
}

static void open_client(struct scene *scene)
{
    const struct kv_tls_options tls = {.cert = "ci.crt"};
    const int64_t servers = option(scene, "servers", 2);
    const bool has_user = option(scene, "user", 0) != 0;

    play_close(scene->play);
    scene->has_rotated = false;
    scene->play = play_open_with((struct kv_client_options){
        .endpoints = servers == 1   ? "a"
                     : servers == 2 ? "a,b"
                                    : "a,b,c",
        .name = "test",
        .no_session = option(scene, "sessions", 0) == 0,
        .tls = option(scene, "certificate", 0) != 0 ? &tls : NULL,
        .user = has_user ? "ci" : NULL,
        .password = has_user ? "old" : NULL,
        .read_password = option(scene, "reads", 0) != 0 ? read_password : NULL,
        .read_password_arg = scene,
    });
}

static void act(struct scene *scene)
{
    const char *verb = scene->words[0];

    if (strcmp(verb, "put") == 0) {
        request(scene, KV__REQUEST__COMMAND_PUT);
    } else if (strcmp(verb, "get") == 0) {
        request(scene, KV__REQUEST__COMMAND_GET);
    } else if (strcmp(verb, "snapshot") == 0) {
        request(scene, KV__REQUEST__COMMAND_SNAPSHOT_NOW);
    } else if (strcmp(verb, "pop") == 0) {
        Kv__ListPop pop = KV__LIST_POP__INIT;

        pop.block_ms = 4000;
        submit_command(scene, request_for(&pop));
    } else if (strcmp(verb, "renew") == 0) {
        Kv__LeaseKeepAlive renewal = KV__LEASE_KEEP_ALIVE__INIT;

        submit_command(scene, request_for(&renewal));
    } else if (strcmp(verb, "passwd") == 0) {
        change_password(scene);
    } else if (strcmp(verb, "rotates") == 0) {
        scene->has_rotated = true;
    } else if (strcmp(verb, "result") == 0) {
        result(scene);
    } else if (strcmp(verb, "client") == 0) {
        open_client(scene);
    } else if (strcmp(verb, "watch") == 0) {
        scene->heard = (struct heard){0};
        watch_with(scene->play,
                   (struct kv_watch_options){
                       .start_revision = option(scene, "start", 0),
                       .progress_ms = (unsigned)option(scene, "progress", 0),
                       .require_leader_ms = (unsigned)option(scene, "leader", 0),
                       .queue_bytes = (size_t)option(scene, "queue", 0),
                   },
                   &scene->heard);
    } else if (strcmp(verb, "subscribe") == 0) {
        scene->heard = (struct heard){0};
        subscribe_with(scene->play,
                       (struct kv_subscribe_options){
                           .start_revision = option(scene, "start", 0),
                           .last = (uint64_t)option(scene, "last", 0),
                       },
                       &scene->heard);
    } else if (strcmp(verb, "hears") == 0) {
        hears(scene);
    } else if (strcmp(verb, "position") == 0 && scene->n_words > 1) {
        assert_int_equal(kv_follow_position(scene->heard.follow), atoll(scene->words[1]));
    } else if (strcmp(verb, "closes") == 0) {
        unfollow(&scene->heard);
    } else if (strcmp(verb, "passes") == 0 && scene->n_words > 1) {
        pass(scene->play, (unsigned)atoi(scene->words[1]));
    } else {
        fail_msg("%s: no such step", scene->place);
    }
}

/* ---------------------------------------------------------------- files */

static void end_scene(struct scene *scene)
{
    if (scene->play) {
        if (scene->heard.follow) {
            unfollow(&scene->heard);
        }
        play_close(scene->play);
    }
    *scene = (struct scene){0};
}

/* True: the line begins a scenario. */
static bool play_line(struct scene *scene, char *line)
{
    char *rest = NULL;

    scene->n_words = 0;
    for (char *word = strtok_r(line, " \n", &rest); word; word = strtok_r(NULL, " \n", &rest)) {
        assert_true(scene->n_words < WORDS_MAX);
        scene->words[scene->n_words++] = word;
    }
    if (scene->n_words == 0 || scene->words[0][0] == '#') {
        return false;
    }
    if (strcmp(scene->words[0], "scenario") == 0) {
        end_scene(scene);
        scene->play = play_open("a,b");
        return true;
    }
    if (!scene->play) {
        fail_msg("%s: a scenario begins with its name", scene->place);
    }
    if (strlen(scene->words[0]) == 1 && strchr("ABC", scene->words[0][0])) {
        serve(scene, (unsigned)(scene->words[0][0] - 'A'));
    } else {
        act(scene);
    }
    return false;
}

static unsigned play_file(const char *path)
{
    const char *name = strrchr(path, '/') + 1;
    FILE *file = fopen(path, "r");
    struct scene scene = {0};
    char line[LINE_BYTES];
    unsigned n_scenarios = 0;

    assert_non_null(file);
    for (unsigned number = 1; fgets(line, sizeof line, file); number++) {
        char place[LINE_BYTES];

        snprintf(
            place, sizeof place, "%.40s:%u: %.*s", name, number, (int)strcspn(line, "\n"), line);
        memcpy(scene.place, place, sizeof place);
        n_scenarios += play_line(&scene, line);
    }
    end_scene(&scene);
    fclose(file);
    return n_scenarios;
}

static void test_scenarios(void **state)
{
    glob_t found;
    unsigned n_scenarios = 0;

    (void)state;
    assert_int_equal(glob(KV_SOURCE_DIR "/tests/scenarios/*.txt", 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (!strstr(found.gl_pathv[i], "/shards.txt")) {
            n_scenarios += play_file(found.gl_pathv[i]);
        }
    }
    globfree(&found);
    printf("%u scenarios\n", n_scenarios);
    assert_true(n_scenarios > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_scenarios)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
