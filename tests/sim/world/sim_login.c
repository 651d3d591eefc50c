/* What server/net does about users, in the profile `users`: logins, the identity of requests, and
 * what a node draws for them. Nothing is hashed. Answers are noted for the checker of rights. */
#include "tests/sim/world/sim.h"

#include "common/assert.h"
#include "server/machine/access/users.h"
#include "tests/support/c/allocate.h"

#include <string.h>

enum {
    SALTS = 100, /* two digits before the password make a verifier */
    SALT_BYTES = 2,
    TOKEN_TTL_MS = 3600000,
    OPEN_LOOK_MS = 300, /* a stream without the rights ends within this time */
};

/* ---------------------------------------------------------------- logins */

/* Returns the identity of the user's newest password that is this one; 0: there is none. */
static uint64_t find_password(const struct kv_user *user, struct kv_slice password)
{
    for (size_t n = user ? user->secrets.n_passwords : 0; n > 0; n--) {
        const struct kv_secrets_password *stored = &user->secrets.passwords[n - 1];

        if (kv_slice_equal(kv_slice_str(stored->verifier + SALT_BYTES), password)) {
            return stored->identity;
        }
    }
    return 0;
}

bool sim_login_works(const struct kv_user *user)
{
    return find_password(user, kv_slice_str(SIM_PASSWORD)) != 0 && user->record->enabled;
}

static uint64_t identity_of(const struct kv_users *users, const Kv__Login *login)
{
    if (login->token.len == SIM_TOKEN_BYTES) {
        return users->has_secret && memcmp(login->token.data + 8, users->secret, 8) == 0
                   ? kv_get_u64(login->token.data)
                   : 0;
    }
    return find_password(kv_users_find(users, login->user),
                         kv_slice_of(login->password.data, login->password.len));
}

/* Two logins stand for what an operator does. Until there is a user root, that name is the node's
 * administrator. Until there is any user, each client is one without a login. */
bool sim_login(const struct sim_node *node, const Kv__Login *login, struct sim_login *ret_login)
{
    const struct kv_users *users = kv_machine_users(kv_node_machine(node->node));
    const uint64_t identity = identity_of(users, login);
    const struct kv_user *user = kv_users_find_identity(users, identity);

    *ret_login = (struct sim_login){.result = KV__LOGIN_RESULT__INIT};
    ret_login->result.user = user ? user->record->name : login->user;
    if (!user && strcmp(login->user, KV_ROLE_ROOT) == 0 && !kv_users_find(users, login->user)) {
        ret_login->identity = KV_IDENTITY_ADMINISTRATOR;
        return true;
    }
    if (!user || !user->record->enabled) {
        return login->token.len == 0 && users->n == 0;
    }
    ret_login->identity = identity;
    if (users->has_secret) {
        kv_put_u64(ret_login->token, ret_login->identity);
        memcpy(ret_login->token + 8, users->secret, 8);
        ret_login->result.token = (ProtobufCBinaryData){SIM_TOKEN_BYTES, ret_login->token};
        ret_login->result.token_ttl_ms = TOKEN_TTL_MS;
    }
    return true;
}

/* ---------------------------------------------------------------- requests */

/* Two tries of a request differ in this. */
static void draw(struct sim *sim, struct kv_arena *arena, Kv__Request *request)
{
    if (request->command_case == KV__REQUEST__COMMAND_AUTH_SET) {
        uint8_t *secret =
            memset(kv_test_alloc(arena, KV_TOKEN_SECRET_BYTES), 0, KV_TOKEN_SECRET_BYTES);

        kv_put_u64(secret, sim_random(sim, SIM_RANDOM_USERS, UINT32_MAX));
        request->auth_set->token_secret = (ProtobufCBinaryData){KV_TOKEN_SECRET_BYTES, secret};
    } else if (kv_command_has_password(request)) {
        Kv__UserSet *set = request->user_set;
        Kv__Password *added = set->n_add_passwords > 0 ? set->add_passwords[0] : NULL;
        const ProtobufCBinaryData password = added ? added->plain : set->password;
        char *verifier = kv_test_alloc(arena, SALT_BYTES + password.len + 1);

        (void)snprintf(verifier,
                       SALT_BYTES + password.len + 1,
                       "%02u%.*s",
                       (unsigned)sim_random(sim, SIM_RANDOM_USERS, SALTS),
                       (int)password.len,
                       (const char *)password.data);
        if (added) {
            added->secret_case = KV__PASSWORD__SECRET_VERIFIER;
            added->verifier = verifier;
        } else {
            set->secret_case = KV__USER_SET__SECRET_VERIFIER;
            set->verifier = verifier;
        }
    }
}

void sim_login_stamp(struct sim_node *node,
                     uint64_t identity,
                     struct kv_arena *arena,
                     struct kv_op *op)
{
    Kv__Request *request = (Kv__Request *)(uintptr_t)op->request;
    uint8_t *bytes;

    if (kv_machine_version(kv_node_machine(node->node)) >= KV_USERS_VERSION) {
        request->identity = identity;
    }
    draw(node->sim, arena, request);
    bytes = kv_test_alloc(arena, kv__request__get_packed_size(request));
    op->bytes = kv_slice_of(bytes, kv__request__pack(request, bytes));
}

/* ---------------------------------------------------------------- answers */

/* A command that is paused counts as not begun. */
static uint64_t place_of(const struct sim_node *node)
{
    const struct kv_applying *applying = &node->node->applying;

    if (applying->index == 0) {
        return access_place(kv_machine_applied_index(node->node->machine), ACCESS_WHOLE_ENTRY);
    }
    return access_place(applying->index,
                        applying->slot - (applying->slot > 0 && kv_node_is_paused(node->node)));
}

static bool is_linearizable(const struct kv_op *op)
{
    const Kv__Request *request = op->request;

    if (op->cls == KV_COMMAND_SUBSCRIBE) {
        return (request->command_case == KV__REQUEST__COMMAND_WATCH
                    ? request->watch->start_revision
                    : request->subscribe->start_revision) == 0;
    }
    return op->cls != KV_COMMAND_NODE && !request->serializable;
}

void sim_login_asked(struct sim_node *node, const struct kv_op *op, struct sim_asked *ret_asked)
{
    struct sim *sim = node->sim;

    if (op->cls == KV_COMMAND_WRITE || op->request->command_case == KV__REQUEST__COMMAND_LOGIN) {
        return;
    }
    if (op->cls == KV_COMMAND_READ) {
        history_identify(&sim->history, op->request->id, op->request->identity);
    }
    ret_asked->request = access_keep(sim->history.access, &op->request->base);
    /* An entry that any node has begun to apply is committed. */
    ret_asked->from = is_linearizable(op) ? access_place(sim->lives.n_applied, ACCESS_WHOLE_ENTRY)
                                          : place_of(node);
}

static struct access_answer answer_of(const struct sim_node *node,
                                      const struct sim_asked *asked,
                                      enum access_answer_kind kind,
                                      Kv__Code code)
{
    return (struct access_answer){
        .kind = kind,
        .request = asked->request,
        .node = node->id,
        .from = asked->has_items ? place_of(node) : asked->from,
        .to = place_of(node),
        .status = -(int)code,
    };
}

static bool is_permitted_only(const Kv__Request *request)
{
    return request->command_case == KV__REQUEST__COMMAND_COUNT
               ? request->count->permitted_only
               : request->command_case == KV__REQUEST__COMMAND_RANGE &&
                     request->range->permitted_only;
}

static bool is_noted(const struct sim_node *node, const struct sim_asked *asked)
{
    return asked->request && !node->is_closing;
}

void sim_login_reply(struct sim_node *node, const struct sim_asked *asked, const Kv__Reply *reply)
{
    struct access *access = node->sim->history.access;
    Kv__RangeResult counted = KV__RANGE_RESULT__INIT;
    struct access_answer answer;

    if (!is_noted(node, asked)) {
        return;
    }
    answer = answer_of(node, asked, ACCESS_REPLY, reply->code);
    answer.revision = kv_command_classify(asked->request) == KV_COMMAND_READ ? reply->revision : 0;
    if (reply->code == KV__CODE__OK && is_permitted_only(asked->request)) {
        const bool is_count = reply->result_case == KV__REPLY__RESULT_COUNT;

        counted.count = is_count ? reply->count->count : 0;
        answer.found = access_keep(access, is_count ? &counted.base : &reply->range->base);
    }
    access_note(access, &answer);
}

void sim_login_packed(struct sim_node *node, const struct sim_asked *asked, struct kv_slice reply)
{
    Kv__Reply *unpacked = asked->request ? kv__reply__unpack(NULL, reply.size, reply.data) : NULL;

    if (unpacked) {
        sim_login_reply(node, asked, unpacked);
        kv__reply__free_unpacked(unpacked, NULL);
    }
}

void sim_login_item(struct sim_node *node, struct sim_asked *asked, const Kv__StreamItem *item)
{
    struct access *access = node->sim->history.access;
    struct access_answer answer;

    if (!is_noted(node, asked)) {
        return;
    }
    if (!item || item->code == KV__CODE__OK) {
        asked->has_items = true;
    }
    answer = answer_of(node, asked, ACCESS_ITEM, item ? item->code : KV__CODE__OK);
    if (item && item->item_case == KV__STREAM_ITEM__ITEM_RANGE &&
        is_permitted_only(asked->request)) {
        answer.found = access_keep(access, &item->range->base);
        answer.cursor = asked->cursor;
        asked->cursor = answer.found->cursor;
    }
    access_note(access, &answer);
}

void sim_login_open(struct sim_node *node, struct sim_asked *asked)
{
    const uint64_t now_ns = node->sim->now_ns;
    struct access_answer answer;

    /* A node serves no streams during a command, or with a state that differs. */
    if (!asked->has_items || kv_node_is_paused(node->node) || node->node->unfit_index != 0 ||
        now_ns < asked->seen_ns + OPEN_LOOK_MS * SIM_MS) {
        return;
    }
    answer = answer_of(node, asked, ACCESS_OPEN, KV__CODE__OK);
    answer.from = asked->seen;
    if (asked->seen_ns > 0) {
        access_note(node->sim->history.access, &answer);
    }
    asked->seen = answer.to;
    asked->seen_ns = now_ns;
}
