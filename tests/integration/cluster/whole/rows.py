"""For each row of the manual's tables of limits: the cases that exceed that limit.

A value is "GROUP: LIMIT". GROUP is a test of test_all_or_nothing.py, which fails if it sends no
case of LIMIT. The other values say why no case can exceed the limit with a request of its own."""

import re

from kvcluster import ROOT

OF_CONNECTIONS = "it bounds connections, subscriptions or waiting requests, which change no key"
OF_TIME = "it takes a slow client or node; the write is then done or not, or UNCERTAIN says so"
OF_NODES = "it takes further nodes or shards"
OF_USERS = "it takes a login, and the clients of this test have none"
OF_RETENTION = "it refuses nothing: the oldest history or the oldest kept reply goes"
OF_READS = "only a call that changes nothing can meet it"

ROWS = {
    "reference/limits.md": {
        "all data, including history": "lowered: data-limit",
        "key": "redis: key",
        "string, hash value, list element, stream entry, message": "large: value",
        "string that edits have grown, or a Redis client has set": "large: edited string",
        "hash field, member of a set or sorted set": "large: member",
        "hash field and its value together": "large: field and value",
        "name of a consumer group or consumer": "redis: consumer",
        "history": OF_RETENTION,
        "TTL of a key or hash field": "lowered: ttl-max",
        "rate limiter": "redis: limiter",
        "request": "large: request",
        "reply": "lowered: reply-limit",
        "keys or elements touched": "lowered: work-limit",
        "keys of one page; half as many elements": "lowered: work-limit",
        "memory (`command-memory` in the error)": "large: memory",
        "more memory for a write": "large: memory",
        "more memory for a read": "large: whole reply",
        "new versions and messages (`written-bytes` in the error)": "large: written",
        "operations of a transaction": "large: multi",
        "nesting of transactions": "kvd: nesting",
        "keys of one blocking pop": "redis: keys of a pop",
        "deadline": OF_TIME,
        "instructions": "lowered: script-steps",
        "Lua memory of a run": "large: script memory",
        "nesting of tables in a result": "redis: script depth",
        "source of a script or library": "redis: script source",
        "stored scripts and libraries": "cluster: stored scripts",
        "scripts that one user other than root loads": OF_USERS,
        "watches and subscriptions of a node": OF_CONNECTIONS,
        "those of a connection": OF_CONNECTIONS,
        "their ranges, topic names and patterns": OF_CONNECTIONS,
        "subscription [patterns](patterns.md)": OF_CONNECTIONS,
        "name of a topic": "kvd: topic",
        "name of a Redis channel": "redis: channel",
        "topics and their retention": "cluster: topics",
        "connections per node": OF_CONNECTIONS,
        "pipelined requests per connection": OF_CONNECTIONS,
        "requests in progress per node": OF_CONNECTIONS,
        "blocked pops and stream reads per cluster": OF_CONNECTIONS,
        "leases; sessions": "cluster: leases",
        "replies cached for retries": OF_RETENTION,
        "popped elements among them": OF_RETENTION,
        "members, including standbys": OF_NODES,
        "shards": OF_NODES,
        "home prefixes, including the default ones": OF_NODES,
        "users; roles": "cluster: users",
        "roles per user": "cluster: roles of a user",
        "grants per user or role": "cluster: grants",
        "name of a user or role; password": "cluster: name of a user",
        "quotas": "cluster: quotas",
        "prefix of a grant or quota": "cluster: prefix of a grant",
        "protected prefixes": "cluster: protected prefixes",
    },
    "guide/redis.md": {
        "a command": "large: request",
        "commands of a MULTI": "large: multi",
        "their bytes": "large: multi",
        "a pipeline that is sent before any answer is read": OF_TIME,
        "value, member or field name": "large: value",
        "key": "redis: key",
        "keys of WATCH": "large: watch",
        "reply of a read, except KEYS, strings, or one collection": "large: whole reply",
        "the wait of a write for its turn, also in a pipeline": OF_TIME,
        "the wait of a committed write for long scripts or MULTIs": OF_TIME,
        "reply of a write, also of a MULTI or script": "large: reply",
        "elements that one command touches": "lowered: work-limit",
        "memory of one write": "large: memory",
        "HSETEX of 8 MiB with an expiry": "large: hsetex",
        "[scripts](scripts.md#errors-and-limits)": "lowered: script-steps",
        "connections of a node": OF_CONNECTIONS,
        "blocked clients; keys of one": "redis: keys of a pop",
        "subscriptions of a connection": OF_CONNECTIONS,
        "different patterns of PSUBSCRIBE": OF_CONNECTIONS,
        "any pattern": "redis: pattern",
        "name of a consumer or its group": "redis: consumer",
        "GET patterns of SORT": "redis: sort",
        "arguments of COMMAND INFO and DOCS, CONFIG, CLIENT LIST and KILL": "redis: names",
    },
    "guide/json.md": {
        "a document": "lowered: value-limit",
        "a path": "redis: json path",
        "the matches of a path": "redis: json matches",
        "the work of a command": "large: json work",
        "a result": "large: json result",
    },
    "guide/etcd.md": {
        "a key": "etcd: key",
        "a value": "etcd: value",
        "a request": "large etcd: request",
        "the head of an HTTP request": OF_CONNECTIONS,
        "the response of Range": OF_READS,
        "the same with a limit and a sort target, but no sort order": OF_READS,
        "the response of Txn or DeleteRange": "large etcd: response",
        "keys in one range of a Txn": "large etcd: keys",
        "keys that one call deletes or sorts": "etcd: work-limit",
        "events of one revision in a watch": OF_READS,
        "watches of a connection; its calls at once": OF_CONNECTIONS,
        "operations of a transaction": "etcd: operations",
        "all data": "etcd: data-limit",
    },
    "guide/memcached.md": {
        "a key": "memcached: key",
        "a value": "memcached: value",
        "an exptime": "memcached: ttl-max",
        "the line of a `get` or `gat`": OF_CONNECTIONS,
        "another line": OF_CONNECTIONS,
        "the values of 1,024 keys of one text `gat`": "large memcached: gat",
        "a pause within a command, or in reading a reply": OF_TIME,
        "connections of a node": OF_CONNECTIONS,
        "all items": "memcached: data-limit",
    },
    "guide/dynamodb.md": {
        "an item": "dynamodb: item",
        "a partition key; a sort key": "dynamodb: key",
        "a number": "dynamodb: number",
        "indexes of a table": "dynamodb: indexes",
        "a request": "dynamodb: request",
        "a parameter such as `Expected` or `AttributesToGet`": "dynamodb: parameter",
        "an expression": "dynamodb: expression",
        "a statement": "dynamodb: statement",
        "a batch": "dynamodb: batch",
        "a transaction": "dynamodb: transaction",
        "a page of Query, Scan or SELECT": OF_READS,
        "memory of a request": "dynamodb: request",
        "requests in progress on a node": OF_CONNECTIONS,
    },
    # These pages name their limits in prose, and reference/limits.md has the rows.
    "guide/scripts.md": {},
    "guide/streams.md": {},
}


def rows_of(page: str) -> set[str]:
    """Returns the first cells of the page's tables of limits."""
    text = (ROOT / "docs" / page).read_text()
    if page.startswith("guide"):
        (text,) = re.findall(r"^## [\w ]*[Ll]imits\n(.*?)(?=^## |\Z)", text, re.M | re.S)
    tables = re.findall(r"^\| what \|.*\n\|---.*\n((?:\|.*\n)+)", text, re.M)
    return {line.split("|")[1].strip() for table in tables for line in table.splitlines()}


def limits_of(group: str) -> set[str]:
    values = (value.partition(": ") for rows in ROWS.values() for value in rows.values())
    return {limit for name, _, limit in values if name == group}
