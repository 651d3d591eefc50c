/* Clients of DynamoDB's API. They run the real calls of server/api/dynamodb/operations (sim_rpc.h)
 * on the tables of tables.h. After the load they wait for all jobs, and then delete the tables. */
#include "tests/sim/world/sim_rpc.h"

#include "common/assert.h"
#include "common/math/min_max.h"
#include "common/reached.h"
#include "tests/sim/check/dynamodb/tables.h"
#include "tests/sim/load/sim_dynamodb_server.h"
#include "tests/support/c/allocate.h"

#include <inttypes.h>
#include <stdarg.h>

enum {
    CLIENTS = 2 * SIM_RPC_CLIENTS,
    THINK_MS = 300,
    HURRY_MS = 5, /* instead, while a job runs: writes must meet its steps */
    HURRIED_TURNS = 30,
    HOT_ITEMS = 6,
    EXPIRY_S = 20,
    BODY_BYTES = 4096,
    SEGMENT_BYTES = 256 * KV_KIB, /* an entry may have a step of a job from each client */
    SNAPSHOT_BYTES = 32 * KV_KIB,
    /* With the tables and their history, a snapshot has up to 1.5 MB. */
    SLICE_BYTES = 32 * KV_KIB,
    BULK_BYTES_PER_MS = 100,
};

#define NUMBER "{'N':'%" PRId64 "'}"
#define BIT(error) (1u << KV_DYNAMO_##error)

struct client;

struct action {
    const char *method;
    unsigned weight;
    enum table_id table; /* TABLE_COUNT: any */
    void (*draft)(struct client *client);
    void (*on_success)(struct client *client, struct kv_dynamo_list answer); /* may be NULL */
    unsigned errors; /* that it may get, besides those of faults and of a missing table */
};

struct client {
    struct sim_rpc rpc;
    struct sim *sim;
    unsigned node;
    uint64_t think_order; /* of its next turn */
    int64_t counter;      /* as last read */

    const struct action *action;
    enum table_id table;
    char body[BODY_BYTES];
    size_t body_size;
    int64_t stamps[KV_DYNAMO_BATCH_WRITES_MAX]; /* whose outcome the answer tells */
    size_t n_stamps;
    struct table_query query;
    bool is_repeated;
    enum table_outcome outcome;
};

/* What a table goes through after the load. */
enum stage { AWAITS_INDEXES, AWAITS_TTL, IS_IDLE, AWAITS_DELETION, IS_GONE };

struct sim_dynamodb {
    struct client clients[CLIENTS];
    uint64_t last_ids[SIM_RPC_CLIENTS];
    struct sim_dynamodb_server servers[SIM_NODES_MAX + 1];
    int64_t stock_items;
    int64_t batched_items;  /* since the stock was last missing */
    unsigned hurried_turns; /* that are left */
    bool is_crowding;       /* all writes of the stock go to item 0 */
    bool is_missing[TABLE_COUNT];
    enum stage stages[TABLE_COUNT];
    struct kv_dynamo_work work; /* reads an answer */
    struct table_claims claims;
};

static int64_t pick(const struct client *client, int64_t below)
{
    return (int64_t)sim_random(client->sim, SIM_RANDOM_DYNAMODB, (uint64_t)below);
}

static bool chance(const struct client *client, unsigned percent)
{
    return pick(client, 100) < percent;
}

static void think_later(struct client *client)
{
    struct sim *sim = client->sim;
    const uint64_t pause_ms = sim_random_time(
        sim, SIM_RANDOM_DYNAMODB, sim->dynamodb->hurried_turns > 0 ? HURRY_MS : THINK_MS);
    const struct sim_event event = {.time_ns = sim->now_ns + pause_ms * SIM_MS,
                                    .kind = SIM_EV_CLIENT_THINKS,
                                    .peer = (uint8_t)client->rpc.peer,
                                    .number = client->rpc.endpoint};

    client->think_order = sim_push(sim, event);
}

/* ---------------------------------------------------------------- requests */

/* Appends to the request. An apostrophe stands for a quotation mark. */
static KV_PRINTF(2, 3) void add(struct client *client, const char *format, ...)
{
    char *text = client->body + client->body_size;
    va_list arguments;

    va_start(arguments, format);
    client->body_size += (size_t)vsnprintf(text, BODY_BYTES - client->body_size, format, arguments);
    va_end(arguments);
    KV_ASSERT(client->body_size < BODY_BYTES);
    while ((text = strchr(text, '\'')) != NULL) {
        *text = '"';
    }
}

static void add_table(struct client *client)
{
    add(client, "'TableName':'%s'", table_names[client->table]);
}

static void add_key(struct client *client, int64_t id)
{
    add_table(client);
    add(client, ",'Key':{'id':" NUMBER "}", id);
}

static int64_t new_stamp(struct client *client, int64_t id)
{
    struct table_claims *claims = &client->sim->dynamodb->claims;

    claims->outcomes = kv_test_grow(
        claims->outcomes, &claims->stamps_capacity, claims->n_stamps, sizeof *claims->outcomes);
    claims->outcomes[claims->n_stamps++] = TABLE_UNKNOWN;
    /* A write whose expiry has passed leaves no trace. */
    if (!table_may_expire(client->table, id)) {
        client->stamps[client->n_stamps++] = (int64_t)claims->n_stamps;
    }
    return (int64_t)claims->n_stamps;
}

static int64_t some_item(const struct client *client)
{
    if (client->sim->dynamodb->is_crowding) {
        return 0;
    }
    return pick(client, chance(client, 30) ? HOT_ITEMS : client->sim->dynamodb->stock_items);
}

static char some_indexed(const struct client *client)
{
    return (char)('a' + pick(client, TABLE_INDEXES));
}

/* The setting epoch is 0, so Unix time is cluster time. Some of these times have passed. */
static int64_t some_expiry(const struct client *client)
{
    const int64_t now_s = (int64_t)((client->sim->now_ns - client->sim->start_ns) / SIM_MS / 1000);

    return 1 + now_s * 3 / 4 + pick(client, EXPIRY_S);
}

static void add_item(struct client *client, int64_t id)
{
    add(client, "'Item':{'id':" NUMBER ",'w':" NUMBER, id, new_stamp(client, id));
    for (int i = 0; i < TABLE_INDEXES; i++) {
        if (chance(client, 70)) {
            add(client, ",'%c':" NUMBER, 'a' + i, 1 + pick(client, TABLE_VALUES));
        }
    }
    if (table_may_expire(client->table, id) && chance(client, 80)) {
        add(client, ",'e':" NUMBER, some_expiry(client));
    }
    add(client, "}");
}

/* Adds an update that sets the stamp and an attribute. `more` continues the expression. The object
 * of values stays open. */
static void add_update(struct client *client, int64_t id, const char *more)
{
    const bool sets_expiry = table_may_expire(client->table, id) && chance(client, 50);

    add_key(client, id);
    add(client,
        ",'UpdateExpression':'SET w = :w, %c = :v%s'",
        sets_expiry ? 'e' : some_indexed(client),
        more);
    add(client, ",'ExpressionAttributeValues':{':w':" NUMBER, new_stamp(client, id));
    add(client,
        ",':v':" NUMBER,
        sets_expiry ? some_expiry(client) : 1 + pick(client, TABLE_VALUES));
}

static void draft_transfer(struct client *client)
{
    const int64_t from = pick(client, TABLE_ACCOUNTS);
    const int64_t to = (from + 1 + pick(client, TABLE_ACCOUNTS - 1)) % TABLE_ACCOUNTS;
    const int64_t amount = 1 + pick(client, 50);

    add(client, "'TransactItems':[{'Update':{'ConditionExpression':'NOT n < :debt',");
    add_update(client, from, " ADD n :n");
    add(client, ",':debt':{'N':'-50'},':n':" NUMBER "}}},{'Update':{", -amount);
    add_update(client, to, " ADD n :n");
    add(client,
        ",':n':" NUMBER "}}}],'ClientRequestToken':'%" PRId64 "'",
        amount,
        client->stamps[0]);
}

static void draft_audit(struct client *client)
{
    add(client, "'TransactItems':[");
    for (int64_t id = 0; id < TABLE_ACCOUNTS; id++) {
        add(client, "%s{'Get':{", id > 0 ? "," : "");
        add_key(client, id);
        add(client, "}}");
    }
    add(client, "]");
}

static int64_t counter_of(const struct client *client)
{
    return TABLE_ACCOUNTS + client->rpc.endpoint % TABLE_COUNTERS;
}

static void draft_get(struct client *client)
{
    add_key(client, counter_of(client));
}

static void draft_count(struct client *client)
{
    if (chance(client, 30)) {
        add_update(client, counter_of(client), " ADD n :n");
        add(client, ",':n':{'N':'1'}}");
        return;
    }
    add(client, "'ConditionExpression':'n = :old',");
    add_update(client, counter_of(client), ", n = :new");
    add(client, ",':old':" NUMBER ",':new':" NUMBER "}", client->counter, client->counter + 1);
}

static void draft_put(struct client *client)
{
    add_table(client);
    add(client,
        "%s,",
        chance(client, 20) ? ",'ConditionExpression':'attribute_not_exists(a)'" : "");
    add_item(client, some_item(client));
}

static void draft_update(struct client *client)
{
    add_update(client, some_item(client), "");
    add(client, "}");
}

static void draft_delete(struct client *client)
{
    add_key(client, some_item(client));
}

static void draft_batch(struct client *client)
{
    const int64_t items = client->sim->dynamodb->stock_items;
    const int64_t first = client->sim->dynamodb->batched_items % items;

    client->sim->dynamodb->batched_items += KV_DYNAMO_BATCH_WRITES_MAX;
    add(client, "'RequestItems':{'%s':[", table_names[client->table]);
    for (int64_t i = 1; i < KV_DYNAMO_BATCH_WRITES_MAX; i++) {
        add(client, "{'PutRequest':{");
        add_item(client, (first + i) % items);
        add(client, "}},");
    }
    add(client, "{'DeleteRequest':{'Key':{'id':" NUMBER "}}}]}", first);
}

static void draft_query(struct client *client)
{
    const char name = some_indexed(client);

    client->query = (struct table_query){.table = client->table,
                                         .index = (unsigned)(name - 'a'),
                                         .value = 1 + pick(client, TABLE_VALUES),
                                         .first_revision = client->sim->known_revision};
    add_table(client);
    add(client, ",'IndexName':'by-%c','KeyConditionExpression':'%c = :v'", name, name);
    add(client, ",'ExpressionAttributeValues':{':v':" NUMBER "}", client->query.value);
}

static void draft_create(struct client *client)
{
    add_table(client);
    add(client,
        ",'BillingMode':'PAY_PER_REQUEST','KeySchema':[{'AttributeName':'id','KeyType':'HASH'}],"
        "'AttributeDefinitions':[{'AttributeName':'id','AttributeType':'N'}]");
}

static void draft_index(struct client *client)
{
    const char name = some_indexed(client);

    add_table(client);
    if (chance(client, 40)) {
        add(client, ",'GlobalSecondaryIndexUpdates':[{'Delete':{'IndexName':'by-%c'}}]", name);
        return;
    }
    add(client, ",'AttributeDefinitions':[{'AttributeName':'%c','AttributeType':'N'}]", name);
    add(client, ",'GlobalSecondaryIndexUpdates':[{'Create':{'IndexName':'by-%c'", name);
    add(client, ",'KeySchema':[{'AttributeName':'%c','KeyType':'HASH'}]", name);
    add(client, ",'Projection':{'ProjectionType':'ALL'}}}]");
}

static void draft_ttl(struct client *client)
{
    add_table(client);
    add(client,
        ",'TimeToLiveSpecification':{'AttributeName':'e','Enabled':%s}",
        chance(client, 60) ? "true" : "false");
}

static void draft_stream(struct client *client)
{
    add_table(client);
    add(client,
        ",'StreamSpecification':{'StreamEnabled':%s}",
        chance(client, 60) ? "true,'StreamViewType':'NEW_AND_OLD_IMAGES'" : "false");
}

/* ---------------------------------------------------------------- answers */

static struct kv_dynamo_list open_object(const struct client *client,
                                         const struct kv_dynamo_json *json)
{
    return kv_dynamo_object(&client->sim->dynamodb->work, json);
}

static struct kv_dynamo_list
open_array(const struct client *client, struct kv_dynamo_list answer, const char *name)
{
    struct kv_dynamo_work *work = &client->sim->dynamodb->work;

    return kv_dynamo_array(work, kv_dynamo_need(work, answer, name), KV_DYNAMO_ANY);
}

static struct table_item item_of(const struct client *client, const struct kv_dynamo_json *json)
{
    return table_item_read(&client->sim->dynamodb->work, open_object(client, json));
}

static void on_accounts(struct client *client, struct kv_dynamo_list answer)
{
    const bool is_scan = client->action->draft != draft_audit;
    const struct kv_dynamo_list list = open_array(client, answer, is_scan ? "Items" : "Responses");
    int64_t sum = 0;

    for (size_t i = 0; i < list.count; i++) {
        const struct kv_dynamo_json *json = &list.at[i];
        const struct table_item item =
            item_of(client, is_scan ? json : kv_dynamo_find(open_object(client, json), "Item"));

        sum += item.id < TABLE_ACCOUNTS ? item.amount : 0;
    }
    if (sum != 0 && !kv_dynamo_find(answer, "LastEvaluatedKey")) {
        sim_fail(
            client->sim, "%s shows accounts with the sum %" PRId64, client->action->method, sum);
    }
}

static void on_get(struct client *client, struct kv_dynamo_list answer)
{
    const int64_t counter = item_of(client, kv_dynamo_find(answer, "Item")).amount;

    if (counter < client->counter) {
        sim_fail(client->sim, "GetItem shows a counter that went back to %" PRId64, counter);
    }
    client->counter = counter;
}

static void on_count(struct client *client, struct kv_dynamo_list answer)
{
    (void)answer;
    client->counter++;
}

static void on_query(struct client *client, struct kv_dynamo_list answer)
{
    struct table_claims *claims = &client->sim->dynamodb->claims;
    const struct kv_dynamo_list items = open_array(client, answer, "Items");

    if (kv_dynamo_find(answer, "LastEvaluatedKey")) {
        return;
    }
    for (size_t i = 0; i < items.count; i++) {
        const struct table_item item = item_of(client, &items.at[i]);

        client->query.stamp_sum += table_may_expire(client->table, item.id) ? 0 : item.stamp;
    }
    KV_REACHED("dynamodb-index-read");
    client->query.last_revision = client->rpc.revision;
    claims->queries = kv_test_grow(
        claims->queries, &claims->queries_capacity, claims->n_queries, sizeof *claims->queries);
    claims->queries[claims->n_queries++] = client->query;
}

static void on_job(struct client *client, struct kv_dynamo_list answer)
{
    struct sim_dynamodb *dynamodb = client->sim->dynamodb;

    (void)answer;
    if (client->table == TABLE_STOCK) {
        dynamodb->hurried_turns = HURRIED_TURNS;
        for (size_t i = 0; i < CLIENTS; i++) {
            think_later(&dynamodb->clients[i]);
        }
    }
}

static void on_stage_done(struct client *client, struct kv_dynamo_list answer)
{
    (void)answer;
    client->sim->dynamodb->stages[client->table]++;
}

/* Each status of a job ends in ING. */
static void on_polled(struct client *client, struct kv_dynamo_list answer)
{
    KV_ASSERT(answer.count == 1);
    for (struct kv_slice rest = answer.at->text; rest.size > 0; rest = kv_slice_after(rest, 1)) {
        if (kv_slice_has_prefix(rest, kv_slice_str("ING\""))) {
            return;
        }
    }
    on_stage_done(client, answer);
}

enum {
    UNSURE = BIT(INTERNAL) | BIT(UNAVAILABLE),
    OF_FAULTS = UNSURE | BIT(THROTTLING) | BIT(NO_SPACE),
    OF_JOBS = BIT(VALIDATION) | BIT(IN_USE),
};

/* The weights add up to 1,000. The first action fills the stock, and may exceed work-limit. */
static const struct action actions[] = {
    {"BatchWriteItem", 20, TABLE_STOCK, draft_batch, NULL, BIT(VALIDATION)},
    {"TransactWriteItems", 130, TABLE_BANK, draft_transfer, NULL, BIT(CANCELED)},
    {"TransactGetItems", 30, TABLE_BANK, draft_audit, on_accounts, 0},
    {"Scan", 30, TABLE_BANK, add_table, on_accounts, 0},
    {"GetItem", 90, TABLE_BANK, draft_get, on_get, 0},
    {"UpdateItem", 130, TABLE_BANK, draft_count, on_count, BIT(CONDITION)},
    {"PutItem", 150, TABLE_STOCK, draft_put, NULL, BIT(CONDITION)},
    {"UpdateItem", 150, TABLE_STOCK, draft_update, NULL, 0},
    {"DeleteItem", 70, TABLE_STOCK, draft_delete, NULL, 0},
    {"Query", 60, TABLE_COUNT, draft_query, on_query, BIT(VALIDATION)},
    {"DescribeTable", 18, TABLE_COUNT, add_table, NULL, 0},
    {"UpdateTable", 45, TABLE_COUNT, draft_index, on_job, OF_JOBS},
    {"UpdateTable", 30, TABLE_COUNT, draft_stream, on_job, OF_JOBS},
    {"Keeper", 30, TABLE_COUNT, add_table, NULL, 0}, /* each takes its node for the leader */
    {"UpdateTimeToLive", 15, TABLE_STOCK, draft_ttl, on_job, OF_JOBS},
    {"DeleteTable", 2, TABLE_STOCK, add_table, on_job, BIT(IN_USE)},
};
static const struct action creation = {
    "CreateTable", 0, TABLE_COUNT, draft_create, NULL, BIT(IN_USE)};
static const struct action of_stage[IS_GONE] = {
    [AWAITS_INDEXES] = {"DescribeTable", 0, TABLE_COUNT, add_table, on_polled, 0},
    [AWAITS_TTL] = {"DescribeTimeToLive", 0, TABLE_COUNT, add_table, on_polled, 0},
    [IS_IDLE] = {"DeleteTable", 0, TABLE_COUNT, add_table, on_stage_done, BIT(IN_USE)},
    [AWAITS_DELETION] = {"DescribeTable", 0, TABLE_COUNT, add_table, NULL, 0},
};

static void note_outcome(struct client *client, enum kv_dynamo_error error)
{
    if (client->outcome == TABLE_DONE && error == KV_DYNAMO_CANCELED) {
        sim_fail(client->sim, "a transfer that was done is cancelled when it is repeated");
    }
    if (error == KV_DYNAMO_OK) {
        client->outcome = TABLE_DONE;
    } else if (!(1u << error & UNSURE) && !client->is_repeated) {
        client->outcome = TABLE_REFUSED;
    }
    for (size_t i = 0; i < client->n_stamps; i++) {
        client->sim->dynamodb->claims.outcomes[client->stamps[i] - 1] = client->outcome;
    }
}

static void on_answer(struct sim_rpc *rpc, const struct kv_buf *response)
{
    struct client *client = rpc->arg;
    struct sim *sim = client->sim;
    struct sim_dynamodb *dynamodb = sim->dynamodb;
    const struct action *action = client->action;
    const enum kv_dynamo_error error = response->data[0];
    const struct kv_slice text = kv_call_after_headroom(response);
    const struct kv_dynamo_list answer = kv_dynamo_json_parse(&dynamodb->work, text);
    enum stage *stage = &dynamodb->stages[client->table];

    if (sim->options.trace) {
        sim_note(sim,
                 client->node,
                 "dynamodb client %u at revision %" PRId64 ": %s %s",
                 rpc->endpoint,
                 rpc->revision,
                 action->method,
                 kv_dynamo_error_name(error));
    }
    sim->known_revision = rpc->revision > sim->known_revision ? rpc->revision : sim->known_revision;
    note_outcome(client, error);
    dynamodb->is_missing[client->table] = error == KV_DYNAMO_NOT_FOUND;
    if (error == KV_DYNAMO_OK && action->on_success) {
        action->on_success(client, answer);
    } else if (error == KV_DYNAMO_NOT_FOUND && action == &of_stage[*stage]) {
        *stage = IS_GONE;
    }
    if (!kv_dynamo_ok(&dynamodb->work) ||
        !(1u << error & (BIT(OK) | BIT(NOT_FOUND) | OF_FAULTS | action->errors))) {
        sim_fail(sim, "%s got the answer %.*s", action->method, KV_DYNAMO_SHOW(text));
    }
    kv_arena_reset(&dynamodb->work.arena);
}

/* ---------------------------------------------------------------- nodes */

/* Drops the calls and the services of nodes that have ended. */
static void check_nodes(struct sim_dynamodb *dynamodb)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        sim_rpc_check_node(&dynamodb->clients[i].rpc);
    }
    for (size_t i = 1; i <= SIM_NODES_MAX; i++) {
        if (sim_dynamodb_server_has_ended(&dynamodb->servers[i])) {
            sim_dynamodb_server_close(&dynamodb->servers[i]);
        }
    }
}

static void send_request(struct client *client)
{
    const struct kv_machine_settings *settings =
        kv_machine_settings_of(client->sim->nodes[client->node].node->machine);
    const struct kv_call_method *method = &kv_dynamo_keeper_method;
    struct kv_dynamo_origin *origin =
        sim_dynamodb_server_open(&client->sim->dynamodb->servers[client->node],
                                 &client->sim->nodes[client->node],
                                 CLIENTS - 1);
    struct sim_rpc *rpc = &client->rpc;

    for (size_t i = 0; strcmp(method->name, client->action->method) != 0; i++) {
        KV_ASSERT(i < KV_DYNAMO_METHOD_COUNT);
        method = &kv_dynamo_methods[i];
    }
    if (chance(client, 2)) {
        kv_dynamo_service_trim(origin->service);
    }
    if (client->sim->options.trace) {
        sim_note(
            client->sim, client->node, "dynamodb client %u asks %s", rpc->endpoint, method->name);
        puts(client->body);
    }
    rpc->api_context = origin;
    rpc->reads_stale = method == &kv_dynamo_keeper_method;
    rpc->context.machine_version = settings->version;
    rpc->context.key_bytes = settings->key_bytes;
    rpc->context.work_elements = settings->work_elements;
    rpc->context.ttl_max_ms = settings->ttl_max_ms;
    KV_ASSERT(sim_rpc_begin(rpc, method, client->node));
    sim_rpc_body(rpc, kv_slice_of(client->body, client->body_size));
}

/* ---------------------------------------------------------------- life */

static void act(struct client *client, const struct action *action, enum table_id table)
{
    client->action = action;
    client->table = table;
    client->body_size = client->n_stamps = 0;
    client->is_repeated = false;
    client->outcome = TABLE_UNKNOWN;
    add(client, "{");
    action->draft(client);
    add(client, "}");
    send_request(client);
}

static void load(struct client *client)
{
    static const unsigned repeat_percents[] = {
        [TABLE_UNKNOWN] = 80, [TABLE_DONE] = 10, [TABLE_REFUSED] = 0};
    struct sim_dynamodb *dynamodb = client->sim->dynamodb;
    const bool fills = dynamodb->batched_items < dynamodb->stock_items && chance(client, 50);
    const struct action *action = actions;
    enum table_id table;

    if (client->action && client->action->draft == draft_transfer &&
        chance(client, repeat_percents[client->outcome])) {
        KV_REACHED("dynamodb-transfer-repeated");
        client->is_repeated = true;
        send_request(client);
        return;
    }
    for (int64_t left = fills ? 0 : pick(client, 1000); left >= action->weight; action++) {
        left -= action->weight;
    }
    table = action->table < TABLE_COUNT ? action->table : (enum table_id)pick(client, TABLE_COUNT);
    if (dynamodb->is_missing[TABLE_STOCK]) {
        dynamodb->batched_items = 0;
    }
    act(client, dynamodb->is_missing[table] ? &creation : action, table);
}

static bool writes_one_item(const struct action *action)
{
    return action->draft == draft_count || action->draft == draft_put ||
           action->draft == draft_update || action->draft == draft_delete;
}

/* Makes the idle clients write the same items at once, most of them on one node. So writes queue,
 * rest on predictions, and meet those of other nodes. */
static void crowd(const struct client *first)
{
    struct sim_dynamodb *dynamodb = first->sim->dynamodb;

    dynamodb->is_crowding = true;
    for (struct client *client = dynamodb->clients; client < dynamodb->clients + CLIENTS;
         client++) {
        const struct action *action = actions;

        if (client->rpc.has_call) {
            continue;
        }
        while (!writes_one_item(action) || action->table != first->table) {
            action = &actions[pick(client, sizeof actions / sizeof actions[0])];
        }
        if (!first->sim->nodes[client->node].is_up || chance(client, 70)) {
            client->node = first->node;
        }
        act(client, action, first->table);
    }
    dynamodb->is_crowding = false;
}

static bool has_calls(const struct sim_dynamodb *dynamodb)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        if (dynamodb->clients[i].rpc.has_call) {
            return true;
        }
    }
    return false;
}

/* Gives up a call, or kills the node of a job. Jobs are too short for other faults to meet many. */
static void disturb(struct client *client)
{
    struct sim *sim = client->sim;
    const bool runs_job = client->action->on_success == on_job && client->outcome == TABLE_DONE;

    if (sim->has_healed || !chance(client, runs_job ? 15 : 5)) {
        return;
    }
    if (runs_job && sim->profile.fault_every_ms[SIM_KILL] > 0) {
        KV_REACHED("dynamodb-job-loses-node");
        sim->counts.faults[SIM_KILL]++;
        sim_note(sim, client->node, "is killed in a job");
        sim_node_end(&sim->nodes[client->node], SIM_END_KILLED);
        sim_node_restart_later(&sim->nodes[client->node]);
    } else {
        sim_rpc_abort(&client->rpc);
    }
}

static void think(struct client *client)
{
    struct sim *sim = client->sim;
    struct sim_dynamodb *dynamodb = sim->dynamodb;
    const enum table_id table = client->rpc.endpoint % TABLE_COUNT;

    dynamodb->hurried_turns -= dynamodb->hurried_turns > 0;
    think_later(client);
    if (client->rpc.has_call) {
        disturb(client);
        return;
    }
    if (!sim->nodes[client->node].is_up || chance(client, 20)) {
        client->node = 1 + (unsigned)pick(client, sim->profile.n_nodes);
    }
    /* A member that is lost early can keep version 10 of the machine from becoming active. */
    if (!sim->nodes[client->node].is_up ||
        kv_machine_version(sim->nodes[client->node].node->machine) < 10) {
        return;
    }
    if (!sim->load_ended) {
        dynamodb->stages[TABLE_BANK] = dynamodb->stages[TABLE_STOCK] = AWAITS_INDEXES;
        load(client);
        if (chance(client, 4)) {
            crowd(client);
        }
    } else if (dynamodb->stages[table] != IS_GONE && !has_calls(dynamodb)) {
        act(client, &of_stage[dynamodb->stages[table]], table);
    }
}

void sim_dynamodb_choose(struct sim *sim)
{
    struct sim_profile *profile = &sim->profile;

    profile->is_upgraded = false; /* the calls need version 10 of the machine */
    profile->segment_bytes = kv_max_u64(profile->segment_bytes, SEGMENT_BYTES);
    profile->snapshot_log_bytes += SNAPSHOT_BYTES;
    profile->snapshot_slice_bytes += profile->snapshot_slice_bytes > 0 ? SLICE_BYTES : 0;
    profile->bulk_bytes_per_ms = kv_max_u64(profile->bulk_bytes_per_ms, BULK_BYTES_PER_MS);
}

void sim_dynamodb_begin(struct sim *sim)
{
    /* A step of a job fills 100 items, or deletes 1,024 keys. */
    static const int64_t sizes[] = {25, 25, 150, 150, 150, 350, 350, TABLE_ITEMS_MAX};
    struct sim_dynamodb *dynamodb;

    if (strcmp(sim->profile.name, "dynamodb") != 0) {
        return;
    }
    sim->dynamodb = dynamodb = kv_test_calloc(1, sizeof *dynamodb);
    kv_arena_init(&dynamodb->work.arena, SIZE_MAX);
    dynamodb->stages[TABLE_BANK] = dynamodb->stages[TABLE_STOCK] = IS_GONE;
    dynamodb->stock_items =
        sizes[sim_random(sim, SIM_RANDOM_DYNAMODB, sizeof sizes / sizeof sizes[0])];
    for (unsigned i = 0; i < CLIENTS; i++) {
        struct client *client = &dynamodb->clients[i];

        client->sim = sim;
        client->rpc = (struct sim_rpc){.sim = sim,
                                       .peer = SIM_RPC_FIRST + i % SIM_RPC_CLIENTS,
                                       .endpoint = i,
                                       .last_id = &dynamodb->last_ids[i % SIM_RPC_CLIENTS],
                                       .on_packed = on_answer,
                                       .arg = client};
        sim_rpc_init(&client->rpc);
        think_later(client);
    }
}

void sim_dynamodb_on_event(struct sim *sim, const struct sim_event *event)
{
    struct client *clients = sim->dynamodb->clients;

    check_nodes(sim->dynamodb);
    if (event->kind != SIM_EV_CLIENT_THINKS) {
        sim_rpc_on_event(&clients[sim_conn_of(sim, event->number)->endpoint].rpc, event);
    } else if (event->order == clients[event->number].think_order) {
        think(&clients[event->number]);
    }
}

bool sim_dynamodb_is_done(const struct sim *sim)
{
    const struct sim_dynamodb *dynamodb = sim->dynamodb;

    return !dynamodb || (dynamodb->stages[TABLE_BANK] == IS_GONE &&
                         dynamodb->stages[TABLE_STOCK] == IS_GONE && !has_calls(dynamodb));
}

void sim_dynamodb_check(struct sim *sim)
{
    if (sim->dynamodb) {
        tables_judge(&sim->dynamodb->claims, &sim->truth, &sim->checkers);
    }
}

void sim_dynamodb_free(struct sim *sim)
{
    struct sim_dynamodb *dynamodb = sim->dynamodb;

    if (!dynamodb) {
        return;
    }
    for (size_t i = 0; i < CLIENTS; i++) {
        sim_rpc_deinit(&dynamodb->clients[i].rpc);
    }
    for (size_t i = 1; i <= SIM_NODES_MAX; i++) {
        sim_dynamodb_server_close(&dynamodb->servers[i]);
    }
    table_claims_deinit(&dynamodb->claims);
    kv_arena_deinit(&dynamodb->work.arena);
    free(dynamodb);
}
