/* mg and me.
 *
 * An mg may change its item: T sets the expiry, N creates it, and one client wins the right to fill
 * an item that is new, stale or about to expire. Without T an mg begins as a read, so that a plain
 * hit costs no write. If the read shows that there is something to change, a claim follows: one
 * transaction that checks the item again, changes it and reads it. */
#include "server/api/memcached/commands/meta.h"

/* The operations of a read are the first two of a claim. */
enum { GET, TTL, WIN, TOUCH };
enum { CLAIM_PARTS = 11 };

static const Kv__Reply *reply_of(const Kv__Reply *reply, size_t operation)
{
    return reply->result_case == KV__REPLY__RESULT_TXN ? reply->txn->replies[operation] : reply;
}

/* ---------------------------------------------------------------- answers */

static void write_miss(struct kv_memcached_call *call, struct kv_memcached_out *out)
{
    call->finds[KV_MEMCACHED_MISS]++;
    if (!kv_memcached_has(call->meta, 'q')) {
        kv_memcached_write_text(out, "EN");
        kv_memcached_write_flags(call->meta, "Ok", NULL, out);
        kv_memcached_write_text(out, "\r\n");
    }
}

static void write_hit(struct kv_memcached_call *call,
                      const struct kv_memcached_item *item,
                      const uint8_t *value,
                      bool has_won,
                      struct kv_memcached_out *out)
{
    const bool has_value = kv_memcached_has(call->meta, 'v');

    call->finds[KV_MEMCACHED_HIT]++;
    kv_memcached_write_text(out, has_value ? "VA " : "HD");
    if (has_value) {
        kv_memcached_write_number(out, item->size);
    }
    kv_memcached_write_flags(call->meta, "Okcfsthl", item, out);
    if (item->flags & KV_MEMCACHED_WON) {
        kv_memcached_write_text(out, " Z");
    }
    if (item->flags & KV_MEMCACHED_STALE) {
        kv_memcached_write_text(out, " X");
    }
    kv_memcached_write_text(out, has_won ? " W\r\n" : "\r\n");
    if (has_value) {
        kv_memcached_write(out, kv_slice_of(value, item->size));
        kv_memcached_write_text(out, "\r\n");
    }
}

/* Of a reply whose Get has found the item. */
static struct kv_memcached_item item_of(const Kv__Reply *reply)
{
    const Kv__KeyValue *kv = reply_of(reply, GET)->get->kv;
    const bool has_ttl = reply->result_case == KV__REPLY__RESULT_TXN;

    return (struct kv_memcached_item){
        .cas = (uint64_t)kv->mod_revision,
        .flags = kv->flags,
        .size = kv->value.len,
        .ttl_s = has_ttl ? kv_memcached_seconds_of(reply_of(reply, TTL)) : -1};
}

/* ---------------------------------------------------------------- the claim */

static void
render_claim(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    struct kv_memcached_item item;
    bool has_won;
    bool is_changed;

    if (reply->code == KV__CODE__OK && !reply->txn->succeeded && reply->txn->n_replies > 0) {
        item = (struct kv_memcached_item){
            .cas = (uint64_t)reply->revision, .ttl_s = -1, .is_created = true};
        write_hit(call, &item, NULL, true, out);
        return;
    }
    if (reply->code != KV__CODE__OK || !reply->txn->succeeded) {
        write_miss(call, out);
        return;
    }
    item = item_of(reply);
    has_won = reply_of(reply, WIN)->txn->succeeded;
    is_changed = has_won || (reply->txn->n_replies > TOUCH && reply_of(reply, TOUCH)->expire->done);
    item.cas = is_changed ? (uint64_t)reply->revision : item.cas;
    write_hit(call, &item, reply_of(reply, GET)->get->kv->value.data, has_won, out);
}

/* Marks the item as won, if no client has won it yet. */
static Kv__Request *win(struct kv_memcached_step *step)
{
    const struct kv_memcached_meta *meta = step->call->meta;
    Kv__Request *txn = kv_memcached_txn(step);

    if (meta->due_cas != 0) {
        kv_memcached_if_cas(step, txn, KV__COMPARISON__COMPARE_EQUAL, (uint64_t)meta->due_cas);
    } else {
        kv_memcached_if_flags(step, txn, KV__COMPARISON__COMPARE_GREATER_EQUAL, KV_MEMCACHED_STALE);
        kv_memcached_if_flags(step, txn, KV__COMPARISON__COMPARE_LESS, KV_MEMCACHED_WON);
    }
    kv_memcached_then(txn, kv_memcached_mark(step, UINT64_MAX, KV_MEMCACHED_WON, NULL));
    return txn;
}

static void ask_to_claim(struct kv_memcached_step *step)
{
    const struct kv_memcached_meta *meta = step->call->meta;
    const struct kv_slice key = step->call->key;
    Kv__Request *txn;

    if (!kv_memcached_reserve(step, CLAIM_PARTS)) {
        return;
    }
    txn = kv_memcached_txn(step);
    kv_memcached_if_exists(step, txn, true);
    kv_memcached_then(txn, kv_memcached_get(step, key));
    kv_memcached_then(txn, kv_memcached_ttl(step, key));
    kv_memcached_then(txn, win(step));
    if (kv_memcached_has(meta, 'T')) {
        kv_memcached_then(txn, kv_memcached_expire(step, key, &meta->life));
    }
    if (kv_memcached_has(meta, 'N')) {
        kv_memcached_otherwise(
            txn,
            kv_memcached_put(step, kv_slice_of(NULL, 0), KV_MEMCACHED_WON, &meta->created_life));
    }
    kv_memcached_ask(step, txn, render_claim);
}

void kv_memcached_continue_mg(struct kv_memcached_step *step,
                              const struct kv_memcached_call *former)
{
    if (kv_memcached_keep_meta(step, former->meta)) {
        step->call->meta->read = NULL;
        ask_to_claim(step);
    }
}

/* ---------------------------------------------------------------- the read */

/* An R looks at the time that a T before it has set. */
static bool is_due(const struct kv_memcached_meta *meta, const struct kv_memcached_item *item)
{
    struct kv_slice flags = meta->flags;
    int64_t ttl_s = item->ttl_s;
    uint8_t letter;

    if (!kv_memcached_has(meta, 'R')) {
        return false;
    }
    while ((letter = kv_memcached_next_word(&flags).data[0]) != 'R') {
        ttl_s = letter == 'T' ? meta->life.seconds : ttl_s;
    }
    return ttl_s >= 0 && ttl_s < meta->recache.seconds;
}

static void
render_read(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    struct kv_memcached_meta *meta = call->meta;
    const Kv__Reply *get = reply_of(reply, GET);
    struct kv_memcached_item item;
    bool is_free;

    if (get->code == KV__CODE__NOT_FOUND && kv_memcached_has(meta, 'N')) {
        call->outcome = KV_MEMCACHED_GOES_ON;
        return;
    }
    if (get->code != KV__CODE__OK) {
        write_miss(call, out);
        return;
    }
    item = item_of(reply);
    is_free = !(item.flags & KV_MEMCACHED_WON);
    if (is_free && !(item.flags & KV_MEMCACHED_STALE) && is_due(meta, &item)) {
        meta->due_cas = (int64_t)item.cas;
    }
    if (meta->due_cas != 0 || (is_free && (item.flags & KV_MEMCACHED_STALE)) ||
        kv_memcached_has(meta, 'T')) {
        call->outcome = KV_MEMCACHED_GOES_ON;
        return;
    }
    write_hit(call, &item, get->get->kv->value.data, false, out);
}

/* NULL: no memory. */
static Kv__Request *read_item(struct kv_memcached_step *step, bool with_ttl)
{
    const struct kv_slice key = step->call->key;
    Kv__Request *txn;

    if (!kv_memcached_reserve(step, with_ttl ? 3 : 1)) {
        return NULL;
    }
    if (!with_ttl) {
        return kv_memcached_get(step, key);
    }
    txn = kv_memcached_txn(step);
    txn->txn->each_alone = true;
    kv_memcached_then(txn, kv_memcached_get(step, key));
    kv_memcached_then(txn, kv_memcached_ttl(step, key));
    return txn;
}

void kv_memcached_translate_mg(struct kv_memcached_step *step)
{
    struct kv_memcached_call *call = step->call;
    struct kv_memcached_meta meta;
    const char *error;
    bool has_r;

    if (step->words[1].size > KV_MEMCACHED_KEY_BYTES_MAX) {
        error = KV_MEMCACHED_BAD_FORMAT;
    } else if (step->n_words > KV_MEMCACHED_WORDS_MAX) {
        error = "CLIENT_ERROR options flags are too long\r\n";
    } else {
        error = kv_memcached_read_flags(step, 2, &meta);
    }
    if (error) {
        kv_memcached_answer(step, error);
        return;
    }
    if (!kv_memcached_keep_meta(step, &meta)) {
        return;
    }
    has_r = kv_memcached_has(&meta, 'R');
    call->kind = kv_memcached_has(&meta, 'T') ? KV_MEMCACHED_TOUCH : KV_MEMCACHED_GET;
    if (call->kind == KV_MEMCACHED_TOUCH && !has_r) {
        ask_to_claim(step);
        return;
    }
    /* No comparison looks at the time that remains, so R needs a read before the claim. */
    call->is_alone = call->kind == KV_MEMCACHED_TOUCH;
    call->claim_terms =
        (has_r ? (uint64_t)(meta.recache.seconds + 2) << 1 : 0) | kv_memcached_has(&meta, 'N');
    call->meta->read = read_item(step, has_r || kv_memcached_has(&meta, 't'));
    kv_memcached_ask(step, call->meta->read, render_read);
}

/* ---------------------------------------------------------------- in a group */

bool kv_memcached_needs_read(const struct kv_memcached_call *call)
{
    return call->render == render_read && kv_memcached_has(call->meta, 'R');
}

void kv_memcached_claim_at_once(struct kv_memcached_step *step)
{
    if (step->call->render == render_read) {
        ask_to_claim(step);
    }
}

void kv_memcached_read_first(struct kv_memcached_call *call)
{
    if (call->render == render_claim && call->meta->read) {
        call->request = call->meta->read;
        call->render = render_read;
    }
}

/* ---------------------------------------------------------------- me */

static void
render_me(struct kv_memcached_call *call, const Kv__Reply *reply, struct kv_memcached_out *out)
{
    struct kv_memcached_item item;

    if (reply_of(reply, GET)->code != KV__CODE__OK) {
        kv_memcached_write_text(out, "EN\r\n");
        return;
    }
    item = item_of(reply);
    kv_memcached_write_text(out, "ME ");
    kv_memcached_write(out, call->meta->key_word);
    kv_memcached_write_text(out, item.ttl_s < 0 ? " exp=-" : " exp=");
    kv_memcached_write_number(out, item.ttl_s < 0 ? 1 : (uint64_t)item.ttl_s);
    kv_memcached_write_text(out, " la=0 cas=");
    kv_memcached_write_number(out, item.cas);
    kv_memcached_write_text(out, " fetch=no cls=1 size=");
    kv_memcached_write_number(out, call->key.size + item.size);
    kv_memcached_write_text(out, "\r\n");
}

void kv_memcached_translate_me(struct kv_memcached_step *step)
{
    struct kv_memcached_meta meta;

    if (step->n_words > 2) {
        /* Its only flag is b. */
        step->n_words = kv_memcached_word_is(step->words[2], "b") ? 3 : 2;
    }
    if (step->n_words < 2 || step->words[1].size > KV_MEMCACHED_KEY_BYTES_MAX ||
        kv_memcached_read_flags(step, 2, &meta)) {
        kv_memcached_answer(step, KV_MEMCACHED_BAD_FORMAT);
    } else if (kv_memcached_keep_meta(step, &meta)) {
        kv_memcached_ask(step, read_item(step, true), render_me);
    }
}
