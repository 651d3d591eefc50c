#define _GNU_SOURCE /* strptime */
#include "server/api/dynamodb/signature.h"

#include "common/format.h"
#include "server/api/dynamodb/documents/work.h"
#include "server/net/auth/access_key.h"
#include "server/net/auth/directory.h"
#include "server/net/auth/token.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define ALGORITHM "AWS4-HMAC-SHA256"
#define SCOPE_END "dynamodb/aws4_request"
#define TIME_FORM "00000000T000000Z"
#define TIME_FORMAT "%Y%m%dT%H%M%SZ"

enum { DATE_BYTES = 8, HEX_BYTES = 2 * KV_SHA256_BYTES };

struct kv_dynamo_signature {
    struct kv_crypto_digest *request; /* the canonical one, which ends with the hash of the body */
    struct kv_crypto_digest *body;
    int status; /* the first failure of these */
    time_t arrived;
    char time[sizeof TIME_FORM];
    char scope[KV_DYNAMO_SCOPE_BYTES];
    char claimed[HEX_BYTES];
};

static bool is(struct kv_slice text, const char *word)
{
    return text.size == strlen(word) && memcmp(text.data, word, text.size) == 0;
}

static int lack_memory(struct kv_error *ret_error)
{
    return kv_error_set(ret_error, KV_NO_MEMORY, "The node has no memory to check a signature");
}

/* ---------------------------------------------------------------- Authorization */

static struct kv_slice region_of(struct kv_slice scope)
{
    struct kv_slice region;

    (void)kv_http_take_item(&scope, '/');
    region = kv_http_take_item(&scope, '/');
    for (size_t i = 0; i < region.size; i++) {
        const uint8_t c = region.data[i];

        if (!isalnum(c) && c != '-' && c != '_' && c != '.') {
            return kv_slice_of(NULL, 0);
        }
    }
    return region;
}

struct kv_dynamo_authorization kv_dynamo_authorization_of(struct kv_slice value)
{
    const bool is_known = is(kv_http_take_item(&value, ' '), ALGORITHM);
    struct kv_dynamo_authorization parts = {0};

    while (is_known && value.size > 0) {
        struct kv_slice part = kv_http_take_item(&value, ',');
        const struct kv_slice name = kv_http_take_item(&part, '=');

        if (is(name, "Credential")) {
            parts.key_id = kv_http_take_item(&part, '/');
            parts.scope = part;
            parts.region = region_of(part);
        } else if (is(name, "SignedHeaders")) {
            parts.signed_fields = part;
        } else if (is(name, "Signature")) {
            parts.signature = part;
        }
    }
    return parts;
}

static bool is_signed(struct kv_slice names, const char *name)
{
    while (names.size > 0) {
        if (is(kv_http_take_item(&names, ';'), name)) {
            return true;
        }
    }
    return false;
}

static bool is_time(struct kv_slice text)
{
    bool fits = text.size == strlen(TIME_FORM);

    for (size_t i = 0; fits && i < text.size; i++) {
        fits = TIME_FORM[i] == (isdigit(text.data[i]) ? '0' : (char)text.data[i]);
    }
    return fits;
}

/* Returns a date of HTTP in TIME_FORM, in `room`, and any other text as it is. botocore writes the
 * zone as -0000. */
static struct kv_slice convert_date(struct kv_slice date, char room[sizeof TIME_FORM])
{
    char text[2 * sizeof "Sun, 06 Nov 1994 08:49:37 GMT"];
    struct tm tm = {0};
    const char *zone;

    kv_format(text, sizeof text, "%.*s", KV_DYNAMO_SHOW(date));
    zone = strptime(text, "%a, %d %b %Y %H:%M:%S ", &tm);
    if (zone &&
        (strcmp(zone, "GMT") == 0 || strcmp(zone, "-0000") == 0 || strcmp(zone, "+0000") == 0)) {
        return kv_slice_of(room, strftime(room, sizeof TIME_FORM, TIME_FORMAT, &tm));
    }
    return date;
}

/* Returns the time of X-Amz-Date, or else of Date. Only a signed field counts. */
static struct kv_slice
time_of(struct kv_slice fields, struct kv_slice names, char room[sizeof TIME_FORM])
{
    struct kv_slice time = kv_slice_str("");

    if (is_signed(names, "x-amz-date")) {
        (void)kv_http_take_field(&fields, kv_slice_str("x-amz-date"), &time);
    } else if (is_signed(names, "date") &&
               kv_http_take_field(&fields, kv_slice_str("date"), &time)) {
        time = convert_date(time, room);
    }
    return time;
}

/* Returns what the signature lacks, or NULL. */
static const char *lack_of(const struct kv_dynamo_authorization *parts, struct kv_slice time)
{
    const struct kv_slice names = parts->signed_fields;

    if (parts->key_id.size == 0 || parts->region.size == 0 ||
        parts->scope.size >= KV_DYNAMO_SCOPE_BYTES) {
        return "Authorization: " ALGORITHM " Credential=ID/DATE/REGION/" SCOPE_END;
    }
    if (parts->signature.size != HEX_BYTES) {
        return "a Signature of 64 hexadecimal digits";
    }
    if (!(is_signed(names, "host") || is_signed(names, ":authority")) ||
        !is_signed(names, "x-amz-target")) {
        return "host and x-amz-target among its SignedHeaders";
    }
    return is_time(time)
               ? NULL
               : "a signed header X-Amz-Date of the form YYYYMMDDTHHMMSSZ, or Date in GMT";
}

/* ---------------------------------------------------------------- the canonical request */

static void add(struct kv_dynamo_signature *signature, struct kv_slice text, const char *end)
{
    int status = signature->status;

    status = status ? status : kv_crypto_digest_add(signature->request, text);
    status = status ? status : kv_crypto_digest_add(signature->request, kv_slice_str(end));
    signature->status = status;
}

/* Each run of white space becomes one space. The value has none at its ends. */
static void add_value(struct kv_dynamo_signature *signature, struct kv_slice value, const char *end)
{
    size_t start = 0;

    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] == ' ' || value.data[i] == '\t') {
            if (i > start) {
                add(signature, kv_slice_of(value.data + start, i - start), " ");
            }
            start = i + 1;
        }
    }
    add(signature, kv_slice_after(value, start), end);
}

/* Adds the values of all fields with this name. False: there is none. */
static bool
add_values(struct kv_dynamo_signature *signature, struct kv_slice fields, struct kv_slice name)
{
    struct kv_slice value;
    struct kv_slice next;

    if (!kv_http_take_field(&fields, name, &value)) {
        return false;
    }
    for (; kv_http_take_field(&fields, name, &next); value = next) {
        add_value(signature, value, ",");
    }
    add_value(signature, value, "\n");
    return true;
}

/* The API has no parameters in the query, so a query counts as it was sent. */
static int add_head(struct kv_dynamo_signature *signature,
                    const struct kv_http_request *head,
                    struct kv_slice names,
                    struct kv_error *ret_error)
{
    struct kv_slice previous = {0};
    struct kv_slice rest = names;

    add(signature, head->method, "\n");
    add(signature, head->path, "\n");
    add(signature, head->query, "\n");
    for (unsigned count = 0; rest.size > 0; count++) {
        const struct kv_slice name = kv_http_take_item(&rest, ';');

        if (count == KV_DYNAMO_SIGNED_FIELDS_MAX || kv_slice_compare(previous, name) >= 0) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "SignedHeaders must be at most %d names in ascending order",
                                KV_DYNAMO_SIGNED_FIELDS_MAX);
        }
        add(signature, name, ":");
        /* HTTP/2 sends the host as :authority. */
        if (!add_values(signature, head->fields, name) &&
            !(is(name, "host") &&
              add_values(signature, head->fields, kv_slice_str(":authority")))) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "The request lacks the signed header %.*s",
                                KV_DYNAMO_SHOW(name));
        }
        previous = name;
    }
    add(signature, kv_slice_str(""), "\n");
    add(signature, names, "\n");
    return 0;
}

int kv_dynamo_signature_open(const struct kv_http_request *head,
                             const struct kv_dynamo_authorization *parts,
                             time_t now,
                             struct kv_dynamo_signature **ret_signature,
                             struct kv_error *ret_error)
{
    char room[sizeof TIME_FORM];
    const struct kv_slice time = time_of(head->fields, parts->signed_fields, room);
    const char *lack = lack_of(parts, time);
    struct kv_dynamo_signature *signature;
    int status;

    if (lack) {
        return kv_error_set(ret_error, KV_INVALID, "A signed request needs %s", lack);
    }
    signature = calloc(1, sizeof *signature);
    if (!signature) {
        return lack_memory(ret_error);
    }
    signature->request = kv_crypto_digest_new();
    signature->body = kv_crypto_digest_new();
    signature->arrived = now;
    memcpy(signature->time, time.data, time.size);
    memcpy(signature->scope, parts->scope.data, parts->scope.size);
    memcpy(signature->claimed, parts->signature.data, HEX_BYTES);
    status = signature->request && signature->body
                 ? add_head(signature, head, parts->signed_fields, ret_error)
                 : lack_memory(ret_error);
    if (status != 0) {
        kv_dynamo_signature_close(signature);
        return status;
    }
    *ret_signature = signature;
    return 0;
}

void kv_dynamo_signature_add(struct kv_dynamo_signature *signature, struct kv_slice data)
{
    if (signature->status == 0) {
        signature->status = kv_crypto_digest_add(signature->body, data);
    }
}

void kv_dynamo_signature_close(struct kv_dynamo_signature *signature)
{
    if (signature) {
        kv_crypto_digest_free(signature->request);
        kv_crypto_digest_free(signature->body);
        free(signature);
    }
}

/* ---------------------------------------------------------------- the verdict */

/* The texts of times have the order of the times. SDKs know the first words of the message, and
 * correct their clocks by the answer's Date. */
static int check_time(const struct kv_dynamo_signature *signature, struct kv_error *ret_error)
{
    char limits[2][sizeof TIME_FORM] = {""};
    bool is_old;

    for (int i = 0; i < 2; i++) {
        const time_t limit =
            signature->arrived + (time_t)(i ? 60 : -60) * KV_DYNAMO_SKEW_MINUTES_MAX;
        struct tm tm;

        (void)strftime(limits[i], sizeof limits[i], TIME_FORMAT, gmtime_r(&limit, &tm));
    }
    is_old = strcmp(signature->time, limits[0]) < 0;
    if (!is_old && strcmp(signature->time, limits[1]) <= 0) {
        return 0;
    }
    return kv_error_set(
        ret_error,
        KV_UNAUTHENTICATED,
        "Signature %s: %s is not between %s and %s. Check the clocks of client and node",
        is_old ? "expired" : "not yet current",
        signature->time,
        limits[0],
        limits[1]);
}

static int check_scope(const struct kv_dynamo_signature *signature, struct kv_error *ret_error)
{
    struct kv_slice rest = kv_slice_str(signature->scope);
    const struct kv_slice date = kv_http_take_item(&rest, '/');

    (void)kv_http_take_item(&rest, '/');
    if (kv_slice_equal(date, kv_slice_of(signature->time, DATE_BYTES)) && is(rest, SCOPE_END)) {
        return 0;
    }
    return kv_error_set(ret_error,
                        KV_UNAUTHENTICATED,
                        "The scope of the Credential must be %.*s/REGION/" SCOPE_END,
                        DATE_BYTES,
                        signature->time);
}

/* Computes key->bytes: a chain of HMACs from the secret, with one for each part of the scope. */
static int derive(const struct kv_directory *directory, struct kv_dynamo_signing_key *key)
{
    char text[sizeof "AWS4" + KV_ACCESS_KEY_SECRET_BYTES_MAX] = "AWS4";
    struct kv_slice scope = kv_slice_str(key->scope);
    int status = kv_access_key_write_secret(directory, key->identity, text + strlen(text));

    for (size_t size = strlen(text); status == 0 && scope.size > 0; size = sizeof key->bytes) {
        status =
            kv_crypto_hmac(kv_slice_of(text, size), kv_http_take_item(&scope, '/'), key->bytes);
        memcpy(text, key->bytes, sizeof key->bytes);
    }
    key->directory_number = status == 0 ? directory->number : 0;
    kv_crypto_cleanse(text, sizeof text);
    return status;
}

static int finish(struct kv_crypto_digest *digest, char ret_hex[HEX_BYTES + 1])
{
    uint8_t sum[KV_SHA256_BYTES] = {0};
    const int status = kv_crypto_digest_finish(digest, sum);

    kv_hex_write(sum, sizeof sum, ret_hex);
    return status;
}

static int sign(struct kv_dynamo_signature *signature,
                const struct kv_dynamo_signing_key *key,
                char ret_hex[HEX_BYTES + 1])
{
    char text[sizeof ALGORITHM + sizeof signature->time + sizeof signature->scope + HEX_BYTES + 1];
    uint8_t sum[KV_SHA256_BYTES] = {0};
    char hash[HEX_BYTES + 1];
    int status = finish(signature->body, hash);

    add(signature, kv_slice_str(hash), "");
    status = status ? status : signature->status;
    status = status ? status : finish(signature->request, hash);
    (void)snprintf(
        text, sizeof text, ALGORITHM "\n%s\n%s\n%s", signature->time, signature->scope, hash);
    status =
        status
            ? status
            : kv_crypto_hmac(kv_slice_of(key->bytes, sizeof key->bytes), kv_slice_str(text), sum);
    kv_hex_write(sum, sizeof sum, ret_hex);
    return status;
}

int kv_dynamo_signature_verify(struct kv_dynamo_signature *signature,
                               struct kv_dynamo_signing_keys *keys,
                               const struct kv_directory *directory,
                               uint64_t identity,
                               struct kv_error *ret_error)
{
    struct kv_dynamo_signing_key *key = &keys->places[identity % KV_DYNAMO_SIGNING_KEYS];
    char expected[HEX_BYTES + 1];
    int status = check_time(signature, ret_error);

    status = status ? status : check_scope(signature, ret_error);
    if (status != 0) {
        return status;
    }
    if (key->directory_number != directory->number || key->identity != identity ||
        strcmp(key->scope, signature->scope) != 0) {
        key->identity = identity;
        memcpy(key->scope, signature->scope, sizeof key->scope);
        status = derive(directory, key);
    }
    if (status != 0 || sign(signature, key, expected) != 0) {
        return lack_memory(ret_error);
    }
    if (!kv_crypto_equal(expected, signature->claimed, HEX_BYTES)) {
        return kv_error_set(ret_error,
                            KV_UNAUTHENTICATED,
                            "The signature does not match the request. Check the secret access "
                            "key, and that no proxy changes a signed header, such as Host");
    }
    return 0;
}
