#include "raft/members/members.h"

#include "common/format.h"
#include "common/text/spelling.h"
#include "common/text/text.h"

#include <inttypes.h>
#include <raft.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

_Static_assert(KV_MEMBERS_MAX *(KV_MEMBER_TEXT_BYTES + 10) + 9 < KV_CONFIGURATION_BYTES_MAX,
               "all members fit a configuration");

/* ---------------------------------------------------------------- one member */

static const char name_word[] = " name=";

bool kv_member_is_name(const char *text)
{
    const uint8_t *bytes = (const uint8_t *)text;
    const size_t size = strlen(text);

    for (size_t at = 0, length; at < size; at += length) {
        length = kv_utf8_length(bytes + at, size - at);
        if (length == 0 || kv_utf8_control(bytes + at, size - at) != 0) {
            return false;
        }
    }
    return size > 0 && size <= KV_NAME_BYTES_MAX;
}

static int parse_word(const char *word, struct kv_raft_member *member, uint64_t *last_id)
{
    if (strcmp(word, "stay") == 0) {
        member->stays = true;
    } else if (strncmp(word, "for=", 4) == 0) {
        member->replaces = strtoull(word + 4, NULL, 10);
    } else if (strncmp(word, "join=", 5) == 0) {
        member->nonce = strtoull(word + 5, NULL, 16);
    } else if (strncmp(word, "last=", 5) == 0) {
        *last_id = strtoull(word + 5, NULL, 10);
    } else {
        return KV_CORRUPT;
    }
    return 0;
}

int kv_member_parse(const char *text, struct kv_raft_member *ret_member, uint64_t *ret_last_id)
{
    struct kv_raft_member member = {0};
    char copy[KV_MEMBER_TEXT_BYTES];
    char printed[KV_MEMBER_TEXT_BYTES];
    uint64_t last_id = 0;
    size_t size = strcspn(text, " ");
    char *rest = NULL, *name;

    if (size == 0 || size >= sizeof member.address || strlen(text) >= sizeof copy) {
        return KV_CORRUPT;
    }
    memcpy(member.address, text, size);
    memcpy(copy, text, strlen(text) + 1);
    name = strstr(copy, name_word);
    if (name) {
        *name = '\0';
        name += strlen(name_word);
        if (strlen(name) >= sizeof member.name) {
            return KV_CORRUPT;
        }
        memcpy(member.name, name, strlen(name));
    }
    for (char *word = strtok_r(copy + size, " ", &rest); word; word = strtok_r(NULL, " ", &rest)) {
        if (parse_word(word, &member, &last_id) != 0) {
            return KV_CORRUPT;
        }
    }
    /* There is one way to write each text: so no number or space is another one. */
    kv_member_print(&member, last_id, printed);
    if (strcmp(printed, text) != 0) {
        return KV_CORRUPT;
    }
    *ret_member = member;
    *ret_last_id = last_id;
    return 0;
}

void kv_member_print(const struct kv_raft_member *member,
                     uint64_t last_id,
                     char ret_text[KV_MEMBER_TEXT_BYTES])
{
    char replaces[32] = "";
    char nonce[32] = "";
    char last[32] = "";

    if (member->replaces) {
        snprintf(replaces, sizeof replaces, " for=%" PRIu64, member->replaces);
    }
    if (member->nonce) {
        snprintf(nonce, sizeof nonce, " join=%016" PRIx64, member->nonce);
    }
    if (last_id) {
        snprintf(last, sizeof last, " last=%" PRIu64, last_id);
    }
    snprintf(ret_text,
             KV_MEMBER_TEXT_BYTES,
             "%s%s%s%s%s%s%s",
             member->address,
             replaces,
             member->stays ? " stay" : "",
             nonce,
             last,
             member->name[0] ? name_word : "",
             member->name);
}

/* ---------------------------------------------------------------- all members */

int kv_members_read(const struct raft_configuration *configuration, struct kv_members *ret_members)
{
    struct kv_members members = {.n = configuration->n, .is_unchanged = true};

    if (configuration->n > KV_MEMBERS_MAX) {
        return KV_CORRUPT;
    }
    for (size_t i = 0; i < members.n; i++) {
        const struct raft_server *server = &configuration->servers[i];
        uint64_t last_id;

        if (kv_member_parse(server->address, &members.list[i], &last_id) != 0) {
            return KV_CORRUPT;
        }
        members.is_unchanged = members.is_unchanged && last_id == 0;
        members.list[i].id = server->id;
        members.list[i].is_voter = server->role == RAFT_VOTER;
        members.last_id = last_id > members.last_id ? last_id : members.last_id;
        /* The first configuration does not say it. */
        members.last_id = server->id > members.last_id ? server->id : members.last_id;
    }
    *ret_members = members;
    return 0;
}

int kv_members_encode(const struct kv_members *members, struct raft_buffer *ret_data)
{
    struct raft_configuration configuration;
    char text[KV_MEMBER_TEXT_BYTES];
    int rv = 0;

    raft_configuration_init(&configuration);
    for (size_t i = 0; i < members->n && rv == 0; i++) {
        const struct kv_raft_member *member = &members->list[i];

        kv_member_print(member, i == 0 && !members->stays_unchanged ? members->last_id : 0, text);
        rv = raft_configuration_add(
            &configuration, member->id, text, member->is_voter ? RAFT_VOTER : RAFT_STANDBY);
    }
    if (rv == 0) {
        rv = raft_configuration_encode(&configuration, ret_data);
    }
    raft_configuration_close(&configuration);
    return rv == 0 ? 0 : rv == RAFT_NOMEM ? KV_NO_MEMORY : KV_INVALID;
}

static size_t position_of(const struct kv_members *members, uint64_t id)
{
    size_t i = 0;

    while (i < members->n && members->list[i].id != id) {
        i++;
    }
    return i;
}

const struct kv_raft_member *kv_members_find(const struct kv_members *members, uint64_t id)
{
    size_t i = position_of(members, id);

    return i < members->n ? &members->list[i] : NULL;
}

size_t kv_members_list_voters(const struct kv_members *members, uint64_t ret_ids[KV_MEMBERS_MAX])
{
    size_t n = 0;

    for (size_t i = 0; i < members->n; i++) {
        if (members->list[i].is_voter) {
            ret_ids[n++] = members->list[i].id;
        }
    }
    return n;
}

size_t kv_members_count_voters(const struct kv_members *members)
{
    uint64_t ids[KV_MEMBERS_MAX];

    return kv_members_list_voters(members, ids);
}

bool kv_members_has_removed(const struct kv_members *members, uint64_t id)
{
    return id <= members->last_id && !kv_members_find(members, id);
}

/* ---------------------------------------------------------------- guard 6 */

/* The members of both, without the one at `skipped` in the longer one, are the same. */
static bool
are_same(const struct kv_members *shorter, const struct kv_members *longer, size_t skipped)
{
    for (size_t i = 0; i < shorter->n; i++) {
        const struct kv_raft_member *other = &longer->list[i + (i >= skipped)];

        if (shorter->list[i].id != other->id || shorter->list[i].is_voter != other->is_voter) {
            return false;
        }
    }
    return true;
}

bool kv_guard_22_is_heard(const struct kv_members *newest,
                          const struct kv_members *committed,
                          uint64_t id)
{
    return kv_members_find(newest, id) || kv_members_find(committed, id) || id > newest->last_id;
}

bool kv_guard_6_is_single(const struct kv_members *from, const struct kv_members *to)
{
    size_t n_promoted = 0;

    if (to->n == from->n + 1) {
        const struct kv_raft_member *added = &to->list[from->n];

        return are_same(from, to, from->n) && !added->is_voter && added->id == from->last_id + 1 &&
               to->last_id == added->id;
    }
    if (to->last_id != from->last_id || kv_members_count_voters(to) == 0) {
        return false;
    }
    if (to->n + 1 == from->n) {
        size_t at = 0;

        while (at < to->n && to->list[at].id == from->list[at].id) {
            at++;
        }
        return are_same(to, from, at);
    }
    for (size_t i = 0; to->n == from->n && i < to->n; i++) {
        if (to->list[i].id != from->list[i].id ||
            (from->list[i].is_voter && !to->list[i].is_voter)) {
            return false;
        }
        n_promoted += to->list[i].is_voter != from->list[i].is_voter;
    }
    return to->n == from->n && n_promoted <= 1;
}
