/* The members of a cluster, as the configuration in the log has them, and the single changes that
 * lead to others (guard 6). Pure functions; any thread.
 *
 * libraft keeps one text for each member and only compares it. kvd writes into it HOST:PORT and
 * then words, each after one space:
 *
 *   for=ID      the member takes the place of member ID
 *   stay        the member never votes
 *   join=HEX    random number of the member's directory, 16 digits; a first member has none
 *   last=ID     the highest id that the cluster ever gave; on the member that stands first
 *   name=NAME   the member's name, up to the end of the text; since machine version 13
 *
 * A further word needs a new version of the machine, since older nodes refuse the text. */
#ifndef KV_RAFT_MEMBERS_H
#define KV_RAFT_MEMBERS_H

#include "common/bytes.h"
#include "common/limits.h"
#include "common/status.h"

struct raft_configuration;
struct raft_buffer;

enum { KV_MEMBER_TEXT_BYTES = KV_PEER_ADDRESS_BYTES + KV_NAME_BYTES_MAX + 128 };

struct kv_raft_member {
    uint64_t id;
    char address[KV_PEER_ADDRESS_BYTES]; /* HOST:PORT */
    bool is_voter;
    bool stays;                       /* never votes */
    uint64_t replaces;                /* 0: no other member */
    uint64_t nonce;                   /* 0: a first member */
    char name[KV_NAME_BYTES_MAX + 1]; /* "": none */
};

struct kv_members {
    struct kv_raft_member list[KV_MEMBERS_MAX];
    size_t n;
    uint64_t last_id;     /* the highest that was ever given */
    bool is_unchanged;    /* as they were founded: the addresses are those of one node's options */
    bool stays_unchanged; /* of a change of names alone: it is encoded without last= */
};

/* Tells whether the text can be a member's name: at most 255 bytes of UTF-8, without controls. */
bool kv_member_is_name(const char *text);

/* Reads the text of a member; *ret_last_id is 0 without the word. KV_CORRUPT: kvd writes no such
 * text. */
int kv_member_parse(const char *text,
                    struct kv_raft_member *ret_member,
                    uint64_t *ret_last_id) KV_MUST_CHECK;
/* last_id 0: without the word. */
void kv_member_print(const struct kv_raft_member *member,
                     uint64_t last_id,
                     char ret_text[KV_MEMBER_TEXT_BYTES]);

/* KV_CORRUPT: malformed, or more than KV_MEMBERS_MAX. */
int kv_members_read(const struct raft_configuration *configuration,
                    struct kv_members *ret_members) KV_MUST_CHECK;
/* Encodes them as an entry of the log has them; data is owned (raft_free). KV_NO_MEMORY. */
int kv_members_encode(const struct kv_members *members, struct raft_buffer *ret_data) KV_MUST_CHECK;

/* NULL: none has the id. */
const struct kv_raft_member *kv_members_find(const struct kv_members *members, uint64_t id);
size_t kv_members_count_voters(const struct kv_members *members);
size_t kv_members_list_voters(const struct kv_members *members, uint64_t ret_ids[KV_MEMBERS_MAX]);
/* A node of this id was a member and is none any more. */
bool kv_members_has_removed(const struct kv_members *members, uint64_t id);

/* 6: the change adds, removes or promotes one member, or changes addresses, nonces or names. The
 * others keep their order and roles, and ids are never given again. */
bool kv_guard_6_is_single(const struct kv_members *from, const struct kv_members *to);

/* 22: a node is heard when the newest or the committed configuration has it, or when its id is
 * newer than both know. */
bool kv_guard_22_is_heard(const struct kv_members *newest,
                          const struct kv_members *committed,
                          uint64_t id);

/* What the leader knows of a member. */
struct kv_member_sight {
    bool is_connected; /* of the leader itself: true */
    bool can_vote;     /* its disk has room, and its state is that of the others */
    unsigned n_ready;  /* looks in a row at which it had all that was committed at the one before */
    uint64_t behind_bytes; /* of the log, or of a snapshot; roughly */
    unsigned n_absent;     /* looks in a row at which it had never been connected */
    const char *address;   /* as it says itself; NULL: nothing yet */
    const char *name;      /* likewise; NULL also while the log cannot have names */
};

struct kv_members_view {
    const struct kv_members *members;
    const struct kv_member_sight *sights; /* in the order of the members */
    uint64_t leader_id;                   /* the node that looks */
    size_t voters_max;                    /* by themselves no more members become voters */
};

/* Looks in a row until a standby may become a voter. */
#define KV_MEMBER_READY_LOOKS 3u
/* A standby that was never connected for so many looks, ten minutes, is removed. They are counted
 * since a leader that was stopped meanwhile has not looked. */
#define KV_MEMBER_ABSENT_LOOKS 600u

enum kv_wish_kind { KV_WISH_ADD, KV_WISH_REMOVE, KV_WISH_PROMOTE, KV_WISH_MOVE };

/* What an operator, or a new node, asks for. */
struct kv_member_wish {
    enum kv_wish_kind kind;
    uint64_t id;         /* of all but ADD */
    const char *address; /* of ADD and MOVE */
    uint64_t nonce;      /* these four of ADD */
    uint64_t replaces;
    bool stays;
    bool rejoins; /* it replaces the member that has the address, if there is one */
    bool yes;     /* of REMOVE and PROMOTE: although no voter can be spared afterwards */
};

enum kv_member_step {
    KV_STEP_NONE,      /* nothing is to be done, or all is done */
    KV_STEP_CHANGE,    /* *ret_next is to be committed */
    KV_STEP_HAND_OVER, /* first another node must lead */
    KV_STEP_WAIT,      /* ask again soon */
    KV_STEP_REFUSED,   /* ret_error says why */
};

/* The next step towards a wish. Each wish may be repeated: one that is fulfilled is no error. */
enum kv_member_step kv_members_plan(const struct kv_members_view *view,
                                    const struct kv_member_wish *wish,
                                    struct kv_members *ret_next,
                                    struct kv_error *ret_error);
/* What the leader does by itself: replacements, promotions to an odd number of voters, addresses
 * and names. ret_error->message says what, for the log. */
enum kv_member_step kv_members_plan_next(const struct kv_members_view *view,
                                         struct kv_members *ret_next,
                                         struct kv_error *ret_error);

#endif
