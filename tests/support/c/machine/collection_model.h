/* The driver of the property tests of hashes, lists, sets and sorted sets. A test supplies random
 * commands and a model of one key. The driver keeps the models of every revision, and has one of
 * them checked after each step. Meanwhile it reloads the machine from snapshots, and lets history
 * expire. */
#ifndef KV_TESTS_SUPPORT_COLLECTION_MODEL_H
#define KV_TESTS_SUPPORT_COLLECTION_MODEL_H

#include "tests/support/c/machine/machine_rig.h"

#define MODEL_KEYS_MAX 4
/* This key holds a string in every run. */
#define MODEL_STRING_KEY "string"

struct model_type {
    unsigned n_keys;
    unsigned n_steps;   /* of one seed; a step makes one revision at most */
    size_t state_bytes; /* of the model of one key; all zero: the key is absent */
    void (*begin)(uint64_t seed);
    void (*step)(void);
    void (*check)(unsigned key, int64_t at);
};

extern struct machine_rig model_rig;
/* The revision that the machine must have. */
extern int64_t model_revision;

/* Runs the seeds (seeds.h). */
void model_run(const struct model_type *type);
/* Has all keys checked at a revision. */
void model_check(int64_t at);

unsigned model_choose(unsigned below);
/* Chooses a revision that can still be read. */
int64_t model_choose_revision(void);
ProtobufCBinaryData model_key(unsigned key);
void *model_at(int64_t at, unsigned key);
/* Copies the present models to the next revision, and returns that of the key. */
void *model_next(unsigned key);

/* These take a command such as a Kv__HashSet, and assert the code of its reply. The reply is
 * borrowed until the next of these calls returns. */

/* Also asserts that the revision rises if the write `changes`, and that otherwise nothing does. */
const Kv__Reply *model_write(void *command, Kv__Code code, bool changes);
/* `at` is the revision that the command reads, or 0. If that has expired, asserts COMPACTED and
 * returns NULL. */
const Kv__Reply *model_read(void *command, int64_t at, Kv__Code code);
/* Deletes the key and its model. */
void model_delete(unsigned key, bool exists);

#endif
