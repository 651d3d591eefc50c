/* A machine with users, for tests: requests as text, sent as a user. */
#ifndef KV_TESTS_SUPPORT_ACCESS_RIG_H
#define KV_TESTS_SUPPORT_ACCESS_RIG_H

#include "server/machine/state/internal.h"
#include "tests/support/c/machine/machine_rig.h"
#include "tests/support/c/machine/request_text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define ADMIN ((uint64_t)KV_IDENTITY_ADMINISTRATOR)
#define NOBODY ((uint64_t)KV_IDENTITY_NOBODY)
/* A grant of a prefix; the rights are fields of Grant, such as "read: 1". */
#define GRANT(prefix, rights) "grant { range { start: '" prefix "' special: 1 } " rights " } "

struct access_rig {
    struct machine_rig rig;
    Kv__Reply *reply; /* the newest */
};

static inline uint64_t identity_of(const struct access_rig *rig, const char *name)
{
    const struct kv_user *user = kv_users_find(&rig->rig.machine->users, name);

    assert_non_null(user);
    return user->record->identity;
}

/* Takes the request. A command that the node answers only has its rights checked. */
static inline Kv__Code send_as(struct access_rig *rig, uint64_t identity, Kv__Request *request)
{
    const enum kv_command_class cls = kv_command_classify(request);
    struct kv_error error;
    Kv__Code code;

    request->identity = identity;
    if (cls == KV_COMMAND_WRITE || cls == KV_COMMAND_READ) {
        kv__reply__free_unpacked(rig->reply, NULL);
        rig->reply = cls == KV_COMMAND_WRITE ? machine_rig_write(&rig->rig, request)
                                             : machine_rig_read(&rig->rig, request);
        code = rig->reply->code;
    } else {
        code = (Kv__Code)-kv_machine_check_request(rig->rig.machine, request, &error);
    }
    kv__request__free_unpacked(request, NULL);
    return code;
}

#define EXPECT(rig, identity, expected, ...) \
    assert_int_equal(send_as(rig, identity, request_of(__VA_ARGS__)), KV__CODE__##expected)

/* With the user root, and users on. */
static inline void access_rig_open(struct access_rig *rig, uint64_t seed)
{
    machine_rig_open(&rig->rig, seed);
    rig->rig.is_still = true;
    rig->reply = NULL;
    EXPECT(rig, NOBODY, OK, "user_set { name: 'root' verifier: 'v' add_roles: 'root' }");
    EXPECT(rig, identity_of(rig, "root"), OK, "auth_set { mode: 2 }");
}

static inline void access_rig_close(struct access_rig *rig)
{
    kv__reply__free_unpacked(rig->reply, NULL);
    machine_rig_close(&rig->rig);
}

/* Returns the identity of a new user with these fields of a GrantChange. */
static inline uint64_t add_user(struct access_rig *rig, const char *name, const char *grants)
{
    EXPECT(rig, ADMIN, OK, "user_set { name: '%s' verifier: 'v' grants { %s } }", name, grants);
    return identity_of(rig, name);
}

#endif
