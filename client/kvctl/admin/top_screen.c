/* A terminal's screen by the escape sequences that all of them know (ECMA-48, and xterm's other
 * screen), and the same numbers as lines and as JSON. */
#include "client/kvctl/admin/top.h"
#include "client/lib/bytes.h"
#include "common/format.h"

#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

enum {
    ROWS_DEFAULT = 24,
    COLUMNS_DEFAULT = 80,
    PREFIXES_IN_LINE = 5,
    USAGE_ROWS_MIN = 3, /* of a table on the screen; a higher screen gives each a sixth */
    NAME_WIDTH_MIN = 8,
    NAME_WIDTH_MAX = 48,
    NUMBER_WIDTH = 11, /* with the space before it */
    TEXT_BYTES = 32,
    MOVE_BYTES = 120,
    SHARD_ROWS_MIN = 3, /* on the screen; a higher screen gives them a third */
    SLOWEST_BYTES = 200
};
#define ENTER "\033[?1049h\033[?25l"
#define LEAVE "\033[?25h\033[?1049l"
#define HOME "\033[H"
#define CLEAR_LINE "\033[K"
#define CLEAR_BELOW "\033[J"
#define BOLD "\033[1m"
#define PLAIN "\033[0m"

static struct termios before;
static bool is_raw;
static bool has_quit;

/* ---------------------------------------------------------------- the terminal */

bool kvctl_top_screen_begin(FILE *out)
{
    struct termios raw;

    has_quit = false;
    if (!isatty(fileno(out))) {
        return false;
    }
    /* Signals stay: ctrl-C is one. */
    if (isatty(STDIN_FILENO) && tcgetattr(STDIN_FILENO, &before) == 0) {
        raw = before;
        raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
        is_raw = tcsetattr(STDIN_FILENO, TCSANOW, &raw) == 0;
    }
    fputs(ENTER, out);
    return true;
}

void kvctl_top_screen_end(FILE *out)
{
    if (is_raw) {
        (void)tcsetattr(STDIN_FILENO, TCSANOW, &before);
        is_raw = false;
    }
    fputs(LEAVE, out);
    fflush(out);
}

bool kvctl_top_screen_quit(void)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    char c;

    while (is_raw && !has_quit && poll(&input, 1, 0) == 1) {
        ssize_t n = read(STDIN_FILENO, &c, 1);

        has_quit = n <= 0 || c == 'q' || c == 'Q';
    }
    return has_quit;
}

/* ---------------------------------------------------------------- numbers */

static const char *count_text(uint64_t count, char text[TEXT_BYTES])
{
    snprintf(text, TEXT_BYTES, "%" PRIu64, count);
    return text;
}

static const char *rate_text(double rate, char text[TEXT_BYTES])
{
    if (rate < 0) {
        return "-";
    }
    snprintf(text, TEXT_BYTES, rate < 10 ? "%.1f" : "%.0f", rate);
    return text;
}

static const char *latency_text(uint64_t us, uint64_t count, char text[TEXT_BYTES])
{
    if (count == 0) {
        return "-";
    }
    if (us == UINT64_MAX) {
        return ">5s";
    }
    snprintf(text, TEXT_BYTES, "<%gms", (double)us / 1000);
    return text;
}

static const char *bytes_text(uint64_t bytes, char text[TEXT_BYTES])
{
    static const char units[] = "BKMGT";
    double value = (double)bytes;
    size_t unit = 0;

    while (value >= 1024 && units[unit + 1]) {
        value /= 1024;
        unit++;
    }
    snprintf(text, TEXT_BYTES, unit && value < 10 ? "%.1f%c" : "%.0f%c", value, units[unit]);
    return text;
}

/* The longest turn of a core: nobody else is served while it lasts. False: there was no long one.
 */
static bool slowest_text(const struct kvctl_top_sample *sample, char text[SLOWEST_BYTES])
{
    const struct kvctl_top_node *node = kvctl_top_slowest(sample);
    const Kv__StatusResult *status = node ? kvctl_top_status(node) : NULL;

    if (!status) {
        return false;
    }
    snprintf(text,
             SLOWEST_BYTES,
             "longest turn: %" PRIu64 " ms, for %.40s, on node %" PRIu64 "; it had %" PRIu64
             " over 20 ms",
             status->slowest_turn_us / 1000,
             status->slowest_turn_cause,
             status->node_id,
             status->slow_turns);
    return true;
}

/* The name of a user or the prefix of a quota, cut, in printable ASCII. */
static const char *
name_text(const Kv__Usage *row, const char *of_none, char text[KV_BUSY_PREFIX_BYTES])
{
    size_t size = 0;

    for (; size < row->name.len && size < KV_BUSY_PREFIX_BYTES - 1; size++) {
        const uint8_t c = row->name.data[size];

        text[size] = (char)(c >= ' ' && c <= '~' ? c : '?');
    }
    text[size] = '\0';
    return size > 0 ? text : of_none;
}

static const char *leader_text(const struct kvctl_top_shard *shard)
{
    return shard->is_replaced      ? "was replaced"
           : shard->needs_repair   ? "needs shard repair"
           : shard->self.leader_id ? shard->leader
                                   : "none";
}

/* Returns what the shard with this number says, if it is in the same move as `of`; else NULL. */
static const Kv__Shard *
party(const struct kvctl_top_shards *all, unsigned number, const Kv__Shard *of)
{
    const struct kvctl_top_shard *shard =
        number >= 1 && number <= KV_SHARDS_MAX ? &all->rows[number - 1] : NULL;

    if (!shard || !shard->is_listed || !shard->answers ||
        shard->self.move_source != of->move_source || shard->self.move_target != of->move_target) {
        return NULL;
    }
    return &shard->self;
}

/* Describes a move for its source, or else for its target. False: nothing is to be said. */
static bool move_text(const struct kvctl_top_shard *shard, char text[MOVE_BYTES])
{
    const Kv__Shard *self = &shard->self;
    const Kv__Shard *source = party(shard->all, self->move_source, self);
    const Kv__Shard *target = party(shard->all, self->move_target, self);
    char numbers[2][TEXT_BYTES];

    if (self != (source ? source : target)) {
        return false;
    }
    snprintf(text,
             MOVE_BYTES,
             "moving %u slot%s from shard %u to shard %u: %.20s of %.20s keys",
             self->move_slots,
             self->move_slots == 1 ? "" : "s",
             self->move_source,
             self->move_target,
             target ? count_text(target->move_keys, numbers[0]) : "?",
             source ? count_text(source->move_keys, numbers[1]) : "?");
    return true;
}

/* ---------------------------------------------------------------- a screen */

/* Lines that fit. */
struct screen {
    FILE *out;
    int rows;
    int columns;
    int row;
};

static void line(struct screen *screen, bool bold, const char *format, ...) KV_PRINTF(3, 4);
static void line(struct screen *screen, bool bold, const char *format, ...)
{
    char text[512];
    va_list arguments;

    if (screen->row >= screen->rows) {
        return;
    }
    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    /* No newline behind the last: the screen would move. */
    fprintf(screen->out,
            "%s%s%.*s%s" CLEAR_LINE,
            screen->row ? "\r\n" : HOME,
            bold ? BOLD : "",
            screen->columns,
            text,
            bold ? PLAIN : "");
    screen->row++;
}

#define SHARD_ROW "%5s %7s %9s %5s %11s %6s %5s  %s"

static void show_shard(struct screen *screen, const struct kvctl_top_shard *shard)
{
    char numbers[7][TEXT_BYTES];

    if (!shard->answers) {
        line(screen, false, "%5u does not answer: %s", shard->number, shard->error);
        return;
    }
    snprintf(numbers[6], TEXT_BYTES, "%u/%zu", shard->n_reachable, shard->self.n_members);
    line(screen,
         false,
         SHARD_ROW,
         count_text(shard->number, numbers[0]),
         rate_text(shard->requests_per_s, numbers[1]),
         rate_text(shard->changes_per_s, numbers[2]),
         count_text(shard->n_slots, numbers[3]),
         count_text(shard->self.keys, numbers[4]),
         bytes_text(shard->self.bytes, numbers[5]),
         numbers[6],
         leader_text(shard));
}

static int urgency_of(const struct kvctl_top_shard *shard)
{
    if (!shard->answers || !shard->self.leader_id || shard->needs_repair) {
        return 2;
    }
    return shard->n_reachable < shard->self.n_members || shard->self.move_source;
}

/* Counts the shards that deserve a row more: those in trouble or in a move, then the busiest. */
static int rank_of(const struct kvctl_top_shard *shard)
{
    int rank = 0;

    for (size_t i = 0; i < KV_SHARDS_MAX; i++) {
        const struct kvctl_top_shard *other = &shard->all->rows[i];
        const int urgency = urgency_of(other) - urgency_of(shard);
        const double lead = urgency ? urgency : other->requests_per_s - shard->requests_per_s;

        rank += other->is_listed && (other < shard ? lead >= 0 : lead > 0);
    }
    return rank;
}

static void show_shards(struct screen *screen, const struct kvctl_top_shards *all)
{
    const int most = screen->rows / 3 > SHARD_ROWS_MIN ? screen->rows / 3 : SHARD_ROWS_MIN;
    char numbers[2][TEXT_BYTES], move[MOVE_BYTES];
    uint64_t keys = 0, bytes = 0;
    int n_listed = 0, n_answering = 0;
    double rate = 0;

    line(screen,
         true,
         SHARD_ROW,
         "shard",
         "req/s",
         "changes/s",
         "slots",
         "keys",
         "data",
         "up",
         "leader");
    for (size_t i = 0; i < KV_SHARDS_MAX; i++) {
        const struct kvctl_top_shard *shard = &all->rows[i];

        n_listed += shard->is_listed;
        if (shard->is_listed && shard->answers) {
            n_answering++;
            keys += shard->self.keys;
            bytes += shard->self.bytes;
            rate += shard->requests_per_s > 0 ? shard->requests_per_s : 0;
        }
        if (shard->is_listed && rank_of(shard) < most) {
            show_shard(screen, shard);
        }
    }
    if (n_listed > most) {
        line(screen, false, "and %d more: --json has all", n_listed - most);
    }
    line(screen,
         false,
         "%d of %d shards answer: %s req/s  keys %" PRIu64 "  data %s",
         n_answering,
         n_listed,
         rate_text(rate, numbers[0]),
         keys,
         bytes_text(bytes, numbers[1]));
    for (size_t i = 0; i < KV_SHARDS_MAX; i++) {
        if (move_text(&all->rows[i], move)) {
            line(screen, false, "%s", move);
        }
    }
    line(screen, false, "%s", "");
    line(screen, true, "shard %u (--shard N shows another)", all->shown);
}

static void show_cluster(struct screen *screen, const struct kvctl_top_sample *sample)
{
    const struct kv_node_info *newest = kvctl_top_newest(sample);
    char numbers[4][TEXT_BYTES];

    if (!newest) {
        line(screen, true, "no node answers");
        return;
    }
    line(screen,
         true,
         "cluster %016" PRIx64 "  term %" PRIu64 "  leader %" PRIu64 " (%s)",
         newest->cluster_id,
         newest->term,
         newest->leader_id,
         newest->leader_address[0] ? newest->leader_address : "unknown");
    line(screen,
         false,
         "revision %" PRId64 " (%s/s)  log index %" PRIu64 " (%s/s)",
         newest->revision,
         rate_text(sample->changes_per_s, numbers[0]),
         newest->commit_index,
         rate_text(sample->entries_per_s, numbers[1]));
    line(screen,
         false,
         "keys %" PRIu64 "  data %s  history %s  sessions %" PRIu64,
         newest->keys,
         bytes_text(newest->data_bytes, numbers[2]),
         bytes_text(newest->history_bytes, numbers[3]),
         newest->sessions);
}

/* A narrow screen leaves out whole columns, and keeps the rates. */
enum { N_NODE_COLUMNS = 11, STATE_SCREEN_MIN = 100 };
static const struct {
    const char *title;
    int width;      /* negative: a text, which is aligned left and cut */
    int screen_min; /* the least width of a screen that has the column */
} node_columns[N_NODE_COLUMNS] = {
    {"node", -22, 73},
    {"id", 4, 0},
    {"role", -10, 0},
    {"state", -10, STATE_SCREEN_MIN},
    {"applied", 10, 111},
    {"conns", 6, 80},
    {"watchers", 8, 89},
    {"req/s", 7, 0},
    {"median", 8, 42},
    {"p99", 8, 0},
    {"lag", 7, 50},
};

/* cells NULL: the titles. */
static void show_node_cells(struct screen *screen, const char *const *cells)
{
    char text[N_NODE_COLUMNS * (TEXT_BYTES + 1)] = "";
    size_t used = 0;

    for (size_t i = 0; i < N_NODE_COLUMNS; i++) {
        const int width = node_columns[i].width;

        if (screen->columns >= node_columns[i].screen_min) {
            used += (size_t)snprintf(text + used,
                                     sizeof text - used,
                                     "%s%*.*s",
                                     used ? " " : "",
                                     width,
                                     width < 0 ? -width : TEXT_BYTES,
                                     cells ? cells[i] : node_columns[i].title);
        }
    }
    line(screen, !cells, "%s", text);
}

static void show_node(struct screen *screen, const struct kvctl_top_node *node)
{
    const struct kv_node_info *info = &node->info;
    const bool hides_trouble =
        screen->columns < STATE_SCREEN_MIN && strcmp(info->state, "serving") != 0;
    char numbers[8][TEXT_BYTES];
    const char *const cells[N_NODE_COLUMNS] = {
        node->address,
        count_text(info->node_id, numbers[0]),
        hides_trouble ? info->state : info->role,
        info->state,
        count_text(info->applied_index, numbers[1]),
        count_text(info->connections, numbers[2]),
        count_text(info->watches + info->subscriptions, numbers[3]),
        rate_text(node->requests_per_s, numbers[4]),
        latency_text(node->latency.median_us, node->latency.count, numbers[5]),
        latency_text(node->latency.p99_us, node->latency.count, numbers[6]),
        node->has_lag ? count_text(node->lag, numbers[7]) : "-",
    };

    show_node_cells(screen, cells);
}

/* Returns the room for a name before so many numbers. The last column of the screen stays empty:
 * CLEAR_LINE would erase it. */
static int name_width(const struct screen *screen, int n_numbers)
{
    const int room = screen->columns - 1 - n_numbers * NUMBER_WIDTH;

    return room < NAME_WIDTH_MIN ? NAME_WIDTH_MIN : room > NAME_WIDTH_MAX ? NAME_WIDTH_MAX : room;
}

static void show_usage(struct screen *screen,
                       const struct kvctl_top_usage *table,
                       bool of_users,
                       double seconds)
{
    const int width = name_width(screen, 4);
    const size_t most =
        screen->rows / 6 > USAGE_ROWS_MIN ? (size_t)screen->rows / 6 : USAGE_ROWS_MIN;

    if (table->n_rows == 0) {
        return;
    }
    line(screen, false, "%s", "");
    line(screen,
         true,
         "%-*.*s %10s %10s %10s %10s",
         width,
         width,
         of_users ? "users" : "prefixes with a quota",
         "req/s",
         "limited/s",
         "refused/s",
         of_users ? "bytes/s" : "");
    for (size_t i = 0; i < table->n_rows && i < most; i++) {
        const Kv__Usage *row = &table->rows[i];
        char name[KV_BUSY_PREFIX_BYTES];
        char numbers[4][TEXT_BYTES];

        line(screen,
             false,
             "%-*.*s %10s %10s %10s %10s",
             width,
             width,
             name_text(row, of_users ? "(no login)" : "(all keys)", name),
             rate_text((double)row->requests / seconds, numbers[0]),
             rate_text((double)row->rate_limited / seconds, numbers[1]),
             rate_text((double)row->refused / seconds, numbers[2]),
             of_users ? bytes_text((uint64_t)((double)row->bytes / seconds), numbers[3]) : "");
    }
}

static void show_busy(struct screen *screen, const struct kvctl_top_busy *busy, double seconds)
{
    const int width = name_width(screen, 1);

    line(screen, false, "%s", "");
    line(screen, true, "%-*.*s %10s", width, width, "busiest prefixes", "changes/s");
    if (!busy->watch) {
        line(screen, false, "not known: %s", busy->error);
    }
    for (size_t i = 0; i < busy->counts.n_prefixes && screen->row < screen->rows; i++) {
        char number[TEXT_BYTES];

        line(screen,
             false,
             "%-*.*s %10s",
             width,
             width,
             busy->counts.prefixes[i].text,
             rate_text((double)busy->counts.prefixes[i].changes / seconds, number));
    }
}

void kvctl_top_show_screen(FILE *out,
                           const struct kvctl_top_sample *sample,
                           const struct kvctl_top_busy *busy,
                           double seconds)
{
    struct screen screen = {.out = out, .rows = ROWS_DEFAULT, .columns = COLUMNS_DEFAULT};
    char slowest[SLOWEST_BYTES];
    struct winsize size;

    if (ioctl(fileno(out), TIOCGWINSZ, &size) == 0 && size.ws_row > 0 && size.ws_col > 0) {
        screen.rows = size.ws_row;
        screen.columns = size.ws_col;
    }
    if (sample->shards.client) {
        show_shards(&screen, &sample->shards);
    }
    show_cluster(&screen, sample);
    line(&screen, false, "%s", "");
    show_node_cells(&screen, NULL);
    for (size_t i = 0; i < sample->n_nodes; i++) {
        const struct kvctl_top_node *node = &sample->nodes[i];

        if (node->answers) {
            show_node(&screen, node);
        } else {
            line(&screen, false, "%-22.22s does not answer: %s", node->address, node->error);
        }
    }
    if (slowest_text(sample, slowest)) {
        line(&screen, false, "%s", slowest);
    }
    show_usage(&screen, &sample->users, true, seconds);
    show_usage(&screen, &sample->quotas, false, seconds);
    show_busy(&screen, busy, seconds);
    fputs(CLEAR_BELOW, out);
    fflush(out);
}

/* ---------------------------------------------------------------- lines */

static void
show_usage_line(FILE *out, const struct kvctl_top_usage *table, bool of_users, double seconds)
{
    for (size_t i = 0; i < table->n_rows && i < PREFIXES_IN_LINE; i++) {
        const Kv__Usage *row = &table->rows[i];
        char name[KV_BUSY_PREFIX_BYTES];
        char numbers[2][TEXT_BYTES];

        fprintf(out,
                "%s %s %s/s",
                i          ? ","
                : of_users ? "users:"
                           : "quotas:",
                name_text(row, of_users ? "(no login)" : "(all keys)", name),
                rate_text((double)row->requests / seconds, numbers[0]));
        if (row->rate_limited > 0 || row->refused > 0) {
            fprintf(out,
                    " (%s/s limited, %s/s refused)",
                    rate_text((double)row->rate_limited / seconds, numbers[0]),
                    rate_text((double)row->refused / seconds, numbers[1]));
        }
    }
    fputs(table->n_rows > 0 ? "\n" : "", out);
}

static void show_shard_lines(FILE *out, const struct kvctl_top_shards *all)
{
    char numbers[3][TEXT_BYTES], move[MOVE_BYTES];

    for (size_t i = 0; i < KV_SHARDS_MAX; i++) {
        const struct kvctl_top_shard *shard = &all->rows[i];

        if (shard->is_listed && !shard->answers) {
            fprintf(out, "shard %u: does not answer: %s\n", shard->number, shard->error);
        } else if (shard->is_listed) {
            fprintf(out,
                    "shard %u: leader %s, %u of %zu members up, %u slots, %" PRIu64
                    " keys, %s, %s requests/s, %s changes/s\n",
                    shard->number,
                    leader_text(shard),
                    shard->n_reachable,
                    shard->self.n_members,
                    shard->n_slots,
                    shard->self.keys,
                    bytes_text(shard->self.bytes, numbers[0]),
                    rate_text(shard->requests_per_s, numbers[1]),
                    rate_text(shard->changes_per_s, numbers[2]));
        }
        if (move_text(shard, move)) {
            fprintf(out, "%s\n", move);
        }
    }
    fprintf(out, "nodes of shard %u:\n", all->shown);
}

void kvctl_top_show_lines(FILE *out,
                          const struct kvctl_top_sample *sample,
                          const struct kvctl_top_busy *busy,
                          double seconds)
{
    char numbers[3][TEXT_BYTES];
    char slowest[SLOWEST_BYTES];

    if (sample->shards.client) {
        show_shard_lines(out, &sample->shards);
    }
    for (size_t i = 0; i < sample->n_nodes; i++) {
        const struct kvctl_top_node *node = &sample->nodes[i];

        if (!node->answers) {
            fprintf(out, "%s: does not answer: %s\n", node->address, node->error);
            continue;
        }
        fprintf(out,
                "%s: node %" PRIu64 ", %s, %s, applied %" PRIu64 ", %" PRIu64
                " connections, %" PRIu64 " watchers, %s requests/s, median %s, p99 %s\n",
                node->address,
                node->info.node_id,
                node->info.role,
                node->info.state,
                node->info.applied_index,
                node->info.connections,
                node->info.watches + node->info.subscriptions,
                rate_text(node->requests_per_s, numbers[0]),
                latency_text(node->latency.median_us, node->latency.count, numbers[1]),
                latency_text(node->latency.p99_us, node->latency.count, numbers[2]));
    }
    if (slowest_text(sample, slowest)) {
        fprintf(out, "%s\n", slowest);
    }
    show_usage_line(out, &sample->users, true, seconds);
    show_usage_line(out, &sample->quotas, false, seconds);
    fprintf(out, "changes: %s/s", rate_text((double)busy->counts.total / seconds, numbers[0]));
    for (size_t i = 0; i < busy->counts.n_prefixes && i < PREFIXES_IN_LINE; i++) {
        fprintf(out,
                "%s %s %s/s",
                i ? "," : "; busiest:",
                busy->counts.prefixes[i].text,
                rate_text((double)busy->counts.prefixes[i].changes / seconds, numbers[0]));
    }
    fprintf(out, "%s%s\n", busy->watch ? "" : "; not counted: ", busy->watch ? "" : busy->error);
}

static void show_node_json(struct kvctl_out *out, const struct kvctl_top_node *node)
{
    const struct kv_node_info *info = &node->info;
    const Kv__StatusResult *status;

    kvctl_out_string(out, "address", node->address);
    if (node->has_lag) {
        kvctl_out_u64(out, "lag", node->lag);
    }
    if (!node->answers) {
        kvctl_out_string(out, "error", node->error);
        return;
    }
    kvctl_out_u64(out, "node_id", info->node_id);
    kvctl_out_string(out, "role", info->role);
    kvctl_out_string(out, "state", info->state);
    kvctl_out_u64(out, "leader_id", info->leader_id);
    kvctl_out_u64(out, "applied_index", info->applied_index);
    kvctl_out_i64(out, "revision", info->revision);
    kvctl_out_u64(out, "connections", info->connections);
    kvctl_out_u64(out, "watches", info->watches);
    kvctl_out_u64(out, "subscriptions", info->subscriptions);
    kvctl_out_u64(out, "behind", info->watches_behind);
    kvctl_out_u64(out, "requests", info->requests);
    if (node->requests_per_s >= 0) {
        kvctl_out_number(out, "requests_per_s", "%.1f", node->requests_per_s);
    }
    if (node->latency.count > 0 && node->latency.p99_us != UINT64_MAX) {
        kvctl_out_u64(out, "median_us", node->latency.median_us);
        kvctl_out_u64(out, "p99_us", node->latency.p99_us);
    }
    status = kvctl_top_status(node);
    kvctl_out_u64(out, "slow_turns", status->slow_turns);
    if (status->slowest_turn_us > 0) {
        kvctl_out_u64(out, "slowest_turn_us", status->slowest_turn_us);
        kvctl_out_string(out, "slowest_turn_cause", status->slowest_turn_cause);
    }
}

static void
show_usage_json(struct kvctl_out *out, const struct kvctl_top_usage *table, bool of_users)
{
    kvctl_out_begin_list(out, of_users ? "users" : "quotas");
    for (size_t i = 0; i < table->n_rows; i++) {
        const Kv__Usage *row = &table->rows[i];

        kvctl_out_begin(out, NULL);
        kvctl_out_key(out, of_users ? "user" : "prefix", kv_bytes_of_proto(row->name));
        if (of_users) {
            kvctl_out_u64(out, "bytes", row->bytes);
        }
        kvctl_out_u64(out, "requests", row->requests);
        kvctl_out_u64(out, "rate_limited", row->rate_limited);
        kvctl_out_u64(out, "refused", row->refused);
        kvctl_out_end(out);
    }
    kvctl_out_end_list(out);
}

static void show_shard_json(struct kvctl_out *out, const struct kvctl_top_shard *shard)
{
    kvctl_out_u64(out, "shard", shard->number);
    if (!shard->answers) {
        kvctl_out_string(out, "error", shard->error);
        return;
    }
    kvctl_out_string(out, "leader", shard->self.leader_id ? shard->leader : "");
    kvctl_out_u64(out, "members", shard->self.n_members);
    kvctl_out_u64(out, "reachable", shard->n_reachable);
    kvctl_out_bool(out, "needs_repair", shard->needs_repair);
    kvctl_out_u64(out, "slots", shard->n_slots);
    kvctl_out_u64(out, "keys", shard->self.keys);
    kvctl_out_u64(out, "bytes", shard->self.bytes);
    if (shard->requests_per_s >= 0) {
        kvctl_out_number(out, "requests_per_s", "%.1f", shard->requests_per_s);
        kvctl_out_number(out, "changes_per_s", "%.1f", shard->changes_per_s);
    }
    if (shard->self.move_source) {
        kvctl_out_begin(out, "move");
        kvctl_out_u64(out, "source", shard->self.move_source);
        kvctl_out_u64(out, "target", shard->self.move_target);
        kvctl_out_u64(out, "slots", shard->self.move_slots);
        kvctl_out_u64(out, "keys", shard->self.move_keys);
        kvctl_out_end(out);
    }
}

static void show_shards_json(struct kvctl_out *out, const struct kvctl_top_shards *all)
{
    kvctl_out_begin_list(out, "shards");
    for (size_t i = 0; i < KV_SHARDS_MAX; i++) {
        if (all->rows[i].is_listed) {
            kvctl_out_begin(out, NULL);
            show_shard_json(out, &all->rows[i]);
            kvctl_out_end(out);
        }
    }
    kvctl_out_end_list(out);
    kvctl_out_u64(out, "shard", all->shown);
}

void kvctl_top_show_json(FILE *file,
                         const struct kvctl_top_sample *sample,
                         const struct kvctl_top_busy *busy,
                         double seconds)
{
    struct kvctl_out out = kvctl_out_to(file, KVCTL_JSON);

    kvctl_out_begin(&out, NULL);
    if (sample->shards.client) {
        show_shards_json(&out, &sample->shards);
    }
    kvctl_out_begin_list(&out, "nodes");
    for (size_t i = 0; i < sample->n_nodes; i++) {
        kvctl_out_begin(&out, NULL);
        show_node_json(&out, &sample->nodes[i]);
        kvctl_out_end(&out);
    }
    kvctl_out_end_list(&out);
    kvctl_out_number(&out, "seconds", "%.3f", seconds);
    kvctl_out_u64(&out, "changes", busy->counts.total);
    kvctl_out_begin_list(&out, "prefixes");
    for (size_t i = 0; i < busy->counts.n_prefixes; i++) {
        kvctl_out_begin(&out, NULL);
        kvctl_out_string(&out, "prefix", busy->counts.prefixes[i].text);
        kvctl_out_u64(&out, "changes", busy->counts.prefixes[i].changes);
        kvctl_out_end(&out);
    }
    kvctl_out_end_list(&out);
    if (sample->has_usage) {
        show_usage_json(&out, &sample->users, true);
        show_usage_json(&out, &sample->quotas, false);
    }
    kvctl_out_end(&out);
}
