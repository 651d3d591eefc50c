/* Checks AWS Signature Version 4 in the field Authorization. One thread. The source is "Create a
 * signed AWS API request" in Amazon's IAM User Guide. */
#ifndef KV_DYNAMO_SIGNATURE_H
#define KV_DYNAMO_SIGNATURE_H

#include "server/net/http/http_parse.h"
#include "tls/crypto.h"

#include <time.h>

struct kv_directory;

enum {
    KV_DYNAMO_SCOPE_BYTES = 96,       /* fits a region of 63 characters */
    KV_DYNAMO_SIGNING_KEYS = 32,      /* cached on a thread: each saves five HMACs a request */
    KV_DYNAMO_SIGNED_FIELDS_MAX = 32, /* each costs a search of the head; SDKs sign about ten */
    KV_DYNAMO_SKEW_MINUTES_MAX = 15,
};

/* The parts of a value of Authorization, which they borrow. A missing part is empty. */
struct kv_dynamo_authorization {
    struct kv_slice key_id;
    struct kv_slice scope;  /* DATE/REGION/dynamodb/aws4_request */
    struct kv_slice region; /* of the characters [a-zA-Z0-9_.-] */
    struct kv_slice signed_fields;
    struct kv_slice signature;
};

/* A cache. Zero at first. */
struct kv_dynamo_signing_keys {
    struct kv_dynamo_signing_key {
        uint64_t directory_number; /* 0: the place is free */
        uint64_t identity;
        char scope[KV_DYNAMO_SCOPE_BYTES];
        uint8_t bytes[KV_SHA256_BYTES];
    } places[KV_DYNAMO_SIGNING_KEYS];
};

/* The signature of a request whose body is arriving. */
struct kv_dynamo_signature;

struct kv_dynamo_authorization kv_dynamo_authorization_of(struct kv_slice value);

/* Hashes the head, and borrows nothing. now: the time of its arrival. KV_INVALID: a part of the
 * signature is missing or malformed. KV_NO_MEMORY. */
int kv_dynamo_signature_open(const struct kv_http_request *head,
                             const struct kv_dynamo_authorization *parts,
                             time_t now,
                             struct kv_dynamo_signature **ret_signature,
                             struct kv_error *ret_error) KV_MUST_CHECK;
/* Hashes the next part of the body. */
void kv_dynamo_signature_add(struct kv_dynamo_signature *signature, struct kv_slice data);
/* Checks, once, that the access key of this identity has signed the whole request.
 * KV_UNAUTHENTICATED: it has not, or for another time or service. KV_NO_MEMORY. */
int kv_dynamo_signature_verify(struct kv_dynamo_signature *signature,
                               struct kv_dynamo_signing_keys *keys,
                               const struct kv_directory *directory,
                               uint64_t identity,
                               struct kv_error *ret_error) KV_MUST_CHECK;
/* Takes NULL. */
void kv_dynamo_signature_close(struct kv_dynamo_signature *signature);

#endif
