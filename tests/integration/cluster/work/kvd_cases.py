"""The largest and slowest arguments for each command of kv.proto, of etcd and of Memcached.

A function gets the length of the requests' lists. Keys are those that test_work.py fills."""

from typing import Any

BIG = b"v" * (1536 << 10)
KEY = b"k" * 4096
READER = b"return #redis.call('zrange', KEYS[1], 0, -1, 'withscores')"
# About 1 MB, which compiles within the limit.
LONG_SCRIPT = b"local a = 0 " + b"a = a + 1 " * 20000 + b"--" + b"c" * 800000
LIBRARY = (
    b"#!lua name=other\nfor i = 1, 1000 do redis.register_function('g' .. i, function() end) end"
)
# Matches nothing, and only at its last byte.
SLOW = b"*" + b"k" * 1000 + b"y"
SET = b"*[" + b"ab" * (4 << 20) + b"]x"

Case = tuple[str, dict[str, Any]]


def kvd(n: int) -> list[Case]:
    text = "t" * (39 * n)
    keys = [b"k%d" % i for i in range(n)]
    names = [b"m%d" % i for i in range(n)]
    ids = [{"ms": 1, "sequence": i + 1} for i in range(n)]
    some = {"start": b"k", "special": "PREFIX"}
    ranges = [{"start": key, "end": key + b"0"} for key in keys[: n // 2]]
    members = [{"member": name, "score": 0.1} for name in names[: n // 2]]
    bits = [{"offset": i, "width": 8} for i in range(n)]
    span = {"ranks": {"last": -1}}
    grants = {"grant": [{"range": each, "read": True} for each in ranges]}
    entries = [{"id": each, "pairs": [b"f", b"v"]} for each in ids[: n // 2]]
    group = {"key": b"stream", "group": b"g"}
    script = {"text": READER, "keys": [b"zset"], "arguments": names}
    read_all = {"zset_range": {"key": b"zset", "span": span}}
    write = {"put": {"key": b"new"}}
    simple = {
        "": "config_list status member_list leader_transfer cluster_upgrade restored snapshot_now "
        "session_open session_renew session_close session_cancel lease_list topic_list "
        "log_read who_am_i auth_set user_list role_list quota_list auth_report usage_report "
        "activity shard_get shard_set shard_report move_step move_read move_write "
        "link_publish link_read link_hello link_report "
        "protect protect_list script_flush member_remove member_promote",
        "string": "get getdel strlen type persist ttl counter_get counter_set counter_add "
        "bit_count key_history",
        "hash": "hash_get_all hash_len hash_scan hash_names",
        "list": "list_len list_index",
        "set": "set_members set_len",
        "zset": "key_size dump",
        "stream": "stream_len stream_range stream_dump dump",
    }
    return [
        *(
            (name, {"key": key.encode()} if key else {})
            for key, commands in simple.items()
            for name in commands.split()
        ),
        *((name, {"key": b"string", "value": BIG}) for name in ("put", "getset", "set_range")),
        *((name, {"keys": keys}) for name in ("get_many", "exists", "touch", "cache_use")),
        *((name, {"name": text}) for name in ("config_get", "user_delete", "role_delete")),
        *((name, {"peer_address": text}) for name in ("member_add", "member_update")),
        *(
            (name, {"key": b"hash", "fields": names})
            for name in ("hash_get", "hash_delete", "hash_exists", "hash_ttl")
        ),
        ("append", {"key": b"new", "value": BIG}),
        ("get_range", {"key": b"string", "last": -1}),
        ("put_many", {"pairs": [{"key": b"n" + key} for key in keys]}),
        ("delete", {"ranges": ranges}),
        ("delete", {"ranges": [some], "return_previous": True}),
        ("count", {"range": some}),
        ("range", {"range": some, "order_by": "ORDER_VALUE"}),
        ("range", {"range": some, "stream": True, "credit": 1 << 40}),
        ("rename", {"key": b"zset", "to": b"new"}),
        ("json_read", {"key": b"json", "paths": [b"$..*"] * n}),
        ("json_edit", {"key": b"json", "path": b"$..n", "values": [b"2"]}),
        ("database_swap", {"second": 1}),
        ("copy", {"key": b"zset", "to": b"new"}),
        ("expire", {"key": b"zset", "until_ms": 1}),
        ("key_random", {"ranges": ranges}),
        ("config_set", {"name": "cache-prefix", "text": BIG}),
        ("upgrade_without", {"node_ids": range(2, n)}),
        ("decimal_add", {"key": b"new", "delta": b"1e4000"}),
        ("hash_set", {"key": b"new", "fields": [{"name": name} for name in names]}),
        ("hash_add", {"key": b"hash", "field": b"m0"}),
        ("hash_random", {"key": b"hash", "count": 99000, "repeats": True}),
        ("hash_expire", {"key": b"hash", "fields": names, "ttl_ms": 1000000}),
        ("list_push", {"key": b"new", "elements": names}),
        ("list_push", {"key": b"new", "elements": [b""] * (7 * n)}),
        ("list_pop", {"key": b"list", "count": 99000}),
        ("list_pop", {"keys": [*keys[:9999], b"list"], "count": 99000}),
        ("list_range", {"key": b"list", "last": -1}),
        ("list_set", {"key": b"list", "element": BIG}),
        ("list_insert", {"key": b"list", "pivot": b"none", "element": BIG}),
        ("list_remove", {"key": b"list", "element": b"m1"}),
        ("list_trim", {"key": b"list", "first": 1, "last": 1}),
        ("list_move", {"key": b"list", "to": b"new"}),
        ("set_add", {"key": b"new", "members": names}),
        ("set_remove", {"key": b"set", "members": names}),
        ("set_has", {"key": b"set", "members": names}),
        ("set_pop", {"key": b"set", "count": 9000}),
        ("set_random", {"key": b"set", "count": 99000, "repeats": True}),
        ("set_combine", {"keys": [b"set"] * n, "store": b"new"}),
        ("zset_add", {"key": b"new", "members": members}),
        ("zset_remove", {"key": b"zset", "members": names}),
        ("zset_score", {"key": b"zset", "members": names}),
        ("zset_rank", {"key": b"zset", "member": b"m0"}),
        ("zset_range", {"key": b"zset", "span": span, "store": b"new"}),
        ("zset_count", {"key": b"zset", "span": span}),
        ("zset_pop", {"key": b"zset", "count": 99000}),
        ("zset_remove_range", {"key": b"zset", "span": span}),
        ("zset_combine", {"keys": [b"zset"] * n, "store": b"new"}),
        ("zset_random", {"key": b"zset", "count": 99000, "repeats": True}),
        ("sort", {"key": b"list", "alpha": True, "store": b"new"}),
        ("stream_add", {"key": b"new", "pairs": names}),
        ("stream_trim", {"key": b"stream", "trim": {"max_length": 1}}),
        ("stream_delete", {"key": b"stream", "ids": ids}),
        ("stream_read", {"keys": [b"stream"] * 9999, "positions": [{"id": {}}] * 9999}),
        ("stream_set", {"key": b"stream", "last_id": {"ms": 9}}),
        ("stream_info", {"key": b"stream", "detail": "INFO_FULL"}),
        ("stream_load", {"key": b"new", "content": {"last_id": {"ms": 2}, "entries": entries}}),
        ("group_set", {**group, "action": "GROUP_DESTROY"}),
        ("group_consumer", {**group, "consumer": b"c", "remove": True}),
        (
            "group_read",
            {"keys": [b"stream"], "positions": [{"id": {}}], "group": b"g", "consumer": b"c"},
        ),
        ("group_ack", {**group, "ids": ids}),
        ("group_claim", {**group, "consumer": b"other", "ids": ids}),
        ("group_pending", {**group, "limit": 99000}),
        ("bits", {"key": b"string", "fields": [{**each, "action": "BIT_ADD"} for each in bits]}),
        ("bits_get", {"key": b"string", "fields": bits}),
        ("bit_find", {"key": b"zeros", "bit": True, "last": -1}),
        ("bit_combine", {"keys": [b"string"] * n, "store": b"new"}),
        ("hll_add", {"key": b"new", "elements": names}),
        ("hll_count", {"keys": [b"hll"] * n}),
        ("hll_merge", {"key": b"new", "sources": [b"hll"] * n}),
        ("geo_add", {"key": b"new", "places": [{"member": name} for name in names]}),
        ("geo_get", {"key": b"geo", "members": names}),
        ("geo_search", {"key": b"geo", "radius": 9e5, "unit_m": 1, "store": b"new"}),
        ("restore", {"key": b"new", "content": {"type": "TYPE_ZSET", "members": members}}),
        ("limiter_acquire", {"key": b"new", "rate": 1, "period_ms": 1, "burst": 1, "n": 1}),
        ("txn", {"compares": [{"range": {"start": key}, "exists": True} for key in keys]}),
        ("txn", {"then": [read_all] * 1000 + [write], "each_alone": True}),
        ("txn", {"then": [read_all] * 1000 + [{"ttl": {"key": b"zset"}}], "each_alone": True}),
        ("compact", {"revision": 2}),
        ("history_hold", {"revision": 2}),
        ("stage", {"size": 1}),
        ("subscribers", {"names": names}),
        ("subscribers_set", {"node_id": 1, "stamp": 1}),
        ("revision_at", {"unix_ms": 1}),
        ("digest", {"range": {"special": "ALL"}}),
        ("script", script),
        ("script_read", script),
        ("script_load", {"text": LONG_SCRIPT}),
        ("script_exists", {"sha1s": [bytes(20)] * (n // 2)}),
        ("library_load", {"texts": [LIBRARY], "replace": True}),
        ("library_list", {"pattern": SET}),
        ("library_delete", {"name": b"other"}),
        ("session_park", {"waits": [{"session_id": 1, "sequence": 1}] * n}),
        ("lease_grant", {"lease_id": 7, "ttl_ms": 1000000}),
        ("lease_keep_alive", {"lease_ids": [7] * n}),
        ("lease_info", {"lease_id": 7, "with_keys": True}),
        ("lease_revoke", {"lease_id": 7}),
        ("watch", {"range": some, "start_revision": 2, "kinds": [0] * n, "credit": 1 << 30}),
        ("publish", {"topic": KEY, "payload": BIG}),
        ("subscribe", {"topic": b"*" + b"k" * 255, "pattern": True, "last": 1, "credit": 1 << 30}),
        ("backup", {"credit": 1 << 30}),
        ("backup_resume", {"head": BIG, "credit": 1 << 30}),
        ("login", {"user": "u", "password": BIG}),
        ("user_set", {"name": "u", "grants": grants}),
        ("user_set", {"name": "u", "add_roles": [name.decode() for name in names]}),
        ("role_set", {"name": "r", "grants": grants}),
        ("quota_set", {"quota": {"prefix": b"k", "keys": 1 << 40}}),
        ("quota_set", {"quota": {"prefix": b"k"}, "remove": True}),
    ]


def etcd(n: int) -> list[Case]:
    text = "t" * (39 * n)
    some = {"key": b"k", "range_end": b"l"}
    keys = [b"k%d" % i for i in range(n)]
    urls = ["no address"] * (n // 2)
    leader = {"name": b"e", "key": KEY, "rev": 1}
    puts = [{"request_put": {"key": b"n" + key}} for key in keys]
    simple = (
        "Compact LeaseRevoke LeaseKeepAlive LeaseLeases MemberRemove MemberList MemberPromote "
        "Alarm Status Defragment Hash HashKV Snapshot MoveLeader AuthEnable AuthDisable AuthStatus "
        "UserList RoleList HealthWatch"
    )
    named = "Authenticate UserAdd UserGet UserDelete UserChangePassword UserRevokeRole RoleAdd"
    return [
        *((name, {}) for name in simple.split()),
        *((name, {"name": text}) for name in named.split()),
        *((name, {"role": text}) for name in ("UserGrantRole", "RoleGet", "RoleDelete")),
        ("Range", some),
        ("Range", {**some, "sort_target": "VALUE", "sort_order": "DESCEND"}),
        ("Range", {**some, "sort_target": "VALUE", "limit": n}),
        ("Range", {"key": b"string", "range_end": b"strinh"}),
        ("RangeStream", some),
        ("Put", {"key": b"string", "value": BIG, "prev_kv": True}),
        ("DeleteRange", {**some, "prev_kv": True}),
        ("Txn", {"compare": [{"key": key} for key in keys]}),
        ("Txn", {"success": puts[:4096]}),
        ("Txn", {"success": puts[: n // 2]}),
        ("Txn", {"success": [{"request_range": some}] * 4096}),
        ("Txn", {"success": [{"request_range": some}, puts[0]]}),
        ("Txn", {"success": [{"request_range": {**some, "sort_target": "VALUE", "limit": n}}]}),
        ("Watch", {"create_request": {**some, "start_revision": 2, "filters": [1] * n}}),
        ("LeaseGrant", {"ID": 7, "TTL": 1000}),
        ("LeaseTimeToLive", {"ID": 7, "keys": True}),
        ("MemberAdd", {"peerURLs": urls}),
        ("MemberUpdate", {"peerURLs": urls}),
        ("Downgrade", {"version": text}),
        ("RoleGrantPermission", {"name": "r", "perm": {"key": BIG}}),
        ("RoleRevokePermission", {"role": "r", "key": BIG}),
        ("Lock", {"name": KEY[:4000]}),
        ("Unlock", {"key": KEY}),
        ("Campaign", {"name": b"e", "value": BIG}),
        ("Proclaim", {"leader": leader, "value": BIG}),
        ("Leader", {"name": b"e"}),
        ("Observe", {"name": b"e"}),
        ("Resign", {"leader": leader}),
        ("Check", {"service": text}),
    ]


def memcached(n: int) -> list[bytes]:
    key = b"k" * 250
    value = b"v" * 1000000
    keys = b" ".join(b"%d" % i for i in range(min(n, 500000)))
    block = b"\r\n" + value
    return [
        *(
            verb + b" %b 0 0 %d" % (key, len(value)) + block
            for verb in (b"add", b"append", b"prepend", b"replace", b"set")
        ),
        *(
            verb + b" " + names
            for verb in (b"get", b"gets", b"gat 1000", b"gats 1000")
            for names in (keys, b" ".join([key] * 20))
        ),
        b"cas %b 0 0 %d 1" % (key, len(value)) + block,
        b"ms %b %d" % (key, len(value)) + block,
        b"mg %b v k f t c T1000" % key,
        *(verb + b" %b 1" % key for verb in (b"incr", b"decr", b"touch")),
        *(verb + b" " + key for verb in (b"ma", b"me", b"md", b"delete")),
        *(b"lru_crawler metadump all", b"lru_crawler mgdump all", b"stats cachedump 1 0"),
        *(b"mn", b"version", b"stats", b"verbosity 1", b"flush_all", b"quit"),
    ]
