"""The shards and the program of tests/scenarios/shards.txt. Their public methods are its steps."""

import collections
import dataclasses

from pythoncase import kvd
from shards import HOMES, SLOTS, slot_of

from kvd.core import link as frames

pb = kvd.kv_pb2
PATIENCE_MS = 20000
TURNS_MAX = 20000  # of a scenario: more show a client that spins
THIRDS = bytes(1 + slot * 3 // SLOTS for slot in range(SLOTS))
ALL_KEYS = pb.KeyRange(special=pb.KeyRange.ALL)


@dataclasses.dataclass(eq=False)
class Link:
    number: int
    node: "Node"
    watches: dict = dataclasses.field(default_factory=dict)


def slots_in(keys):
    return int.from_bytes(keys.slots, "little")


def has(keys, key):
    return key.startswith(keys.start) and (not keys.slots or slots_in(keys) >> slot_of(key) & 1)


class Node:
    """The only node of a cluster. Its cluster id is also its token, and its sessions' id."""

    def __init__(self, scene, name, cluster_id, number):
        self.scene, self.name, self.id, self.number = scene, name, cluster_id, number
        self.sharded_id = 77 if number else 0
        self.state = "serves"
        self.needs_repair, self.is_listed = False, True
        self.hints = None  # a stale map
        self.snapshot = pb.ShardState(self=self._entry(0))
        self.held, self.log, self.kept, self.events = [], [], {}, []
        self.connections = 0

    # Steps

    def serves(self):
        self.state = "serves"
        while self.held:
            self.answers()

    def holds(self):
        self.state = "holds"

    def answers(self, code=None):
        link, request = self.held.pop(0)
        self._reply(link, request, pb.Reply(code=code) if code else self._run_once(link, request))

    def drops(self):
        self._run_once(*self.held.pop(0))
        self.lost()

    def lost(self):
        self.held = []
        self.scene.inputs += [(link, "lost") for link in self._links()]

    def fails(self, state):
        assert state in ("down", "silent", "leaderless", "starting")
        self.state = state
        if state in ("down", "starting"):
            self.lost()

    def saves(self):
        self.snapshot = self._state()

    def lags(self):
        self.hints = self._state().map

    def becomes(self, number, sharded=77):
        self.number, self.sharded_id = int(number), sharded

    def replaces(self, name):
        old = self.scene.nodes[name]
        self.becomes(old.number)
        old.fences()
        old.is_listed = False

    def fences(self):
        self.needs_repair = True

    def got(self, *words):
        assert (self.log or ["nothing"]) == list(words), self.log
        self.log = []

    def tries(self, least, most):
        assert least <= len(self.log) <= most, len(self.log)

    def accepted(self, count):
        assert self.connections == int(count), self.connections

    def unused(self):
        assert not self._links()

    # What the node knows

    def _links(self):
        return [link for link in self.scene.links.values() if link.node is self]

    def _entry(self, number):
        member = pb.ShardMember(node_id=1, client_address=f"{self.name.lower()}:1")
        return pb.Shard(number=number, cluster_id=self.id, members=[member])

    def _has_leader(self):
        return self.state not in ("leaderless", "starting")

    def _state(self):
        scene = self.scene
        state = pb.ShardState(self=self._entry(0))
        if self.state == "starting":
            state.CopyFrom(self.snapshot)
        elif scene.shard_mode != pb.SHARDS_OFF:
            state.mode, state.sharded_id = scene.shard_mode, self.sharded_id
            state.self.number, state.needs_repair = self.number, self.needs_repair
            state.home_prefixes.extend(HOMES)
            if self.sharded_id:
                state.map.CopyFrom(self._map())
        state.self.leader_id = int(self._has_leader())
        return state

    def _map(self):
        owners = self.scene.owners
        if not self.hints:
            listed = [n for n in self.scene.nodes.values() if n.number and n.is_listed]
            return pb.ShardMap(owners=bytes(owners), shards=[n._entry(n.number) for n in listed])
        pairs = zip(owners, self.hints.owners)
        owners = bytes(true if self.number in (true, old) else old for true, old in pairs)
        return pb.ShardMap(owners=owners, shards=self.hints.shards)

    def _refusal(self, slots):
        """Returns MOVED unless the shard serves this set of slots."""
        digits = (b"0" * self.number + b"1").ljust(256, b"0")
        served = int((self.scene.owners + b"\1").translate(digits)[::-1], 2)
        if away := slots if self.needs_repair else slots & ~served:
            slot = (away & -away).bit_length() - 1
            owner = 0 if self.needs_repair else (self._map().owners + b"\1")[slot]
            return pb.Reply(code=pb.MOVED, message="moved", hint=pb.Hint(slot=slot, shard=owner))
        return None

    def _refusal_of_range(self, keys, *others):
        if keys.slots or (b"}" in keys.start and not others):
            return self._refusal(slots_in(keys) or 1 << slot_of(keys.start))
        return pb.Reply(code=pb.SPREAD) if self.scene.shard_mode == pb.SHARDS_ON else None

    # Frames

    def _send(self, link, kind, message):
        body = message.SerializeToString()
        data = frames.HEADER.pack(len(body), kind, 0, 0) + body
        self.scene.inputs.append((link, "received", data.hex()))

    def _reply(self, link, request, reply):
        if reply is not None:
            reply.id = request.id
            self._send(link, frames.REPLY, reply)

    def _on_frame(self, link, kind, body):
        if self.state == "silent":
            return
        if kind == frames.HELLO:
            self._on_hello(link, pb.Hello.FromString(body))
        elif kind == frames.REQUEST:
            self._on_request(link, pb.Request.FromString(body))
        elif kind == frames.CANCEL:
            cancelled = pb.Cancel.FromString(body).id
            link.watches.pop(cancelled, None)
            for held in [h for h in self.held if (h[0], h[1].id) == (link, cancelled)]:
                self.held.remove(held)
                self._reply(*held, pb.Reply(code=pb.DEADLINE))

    def _on_hello(self, link, hello):
        state, token = self._state(), b"%d" % self.id
        assert hello.routes
        assert hello.login.token in (b"", token), f"RT1: {self.name} got another shard's token"
        self._send(link, frames.HELLO_REPLY, pb.HelloReply(
            cluster_id=self.id, node_id=1, leader_id=state.self.leader_id, machine_version=11,
            shard_mode=state.mode, shard=state.self.number, sharded_id=state.sharded_id,
            login=pb.LoginResult(user="ci", token=token, token_ttl_ms=3600000)))

    def _on_request(self, link, request):
        name = request.WhichOneof("command")
        is_own = name.startswith(("session_", "shard_", "status", "member_", "config_list"))
        assert request.session.session_id in (0, self.id), f"RT1: {self.name} got a foreign stamp"
        if not is_own:
            key = getattr(getattr(request, name), "key", b"").decode()
            wait = f"@{round(request.list_pop.block_ms, -1)}" if name == "list_pop" else ""
            self.log.append((key or name) + wait)
        needs_leader = not request.serializable and name != "status"
        if (self.state == "holds" and not is_own) or (needs_leader and not self._has_leader()):
            self.held.append((link, request))
        else:
            self._reply(link, request, self._run_once(link, request))

    # Commands

    def _run_once(self, link, request):
        sequence = request.session.sequence
        if not sequence or sequence not in self.kept:
            self.kept[sequence] = self._run(link, request)
        return self.kept[sequence]

    def _run(self, link, request):
        name, values = request.WhichOneof("command"), self.scene.values
        command, reply = getattr(request, name), pb.Reply()
        ranges = [command.range] if hasattr(command, "range") else getattr(command, "ranges", [])
        if refusal := ranges and self._refusal_of_range(*ranges):
            return refusal
        if refusal := hasattr(command, "key") and self._refusal(1 << slot_of(command.key)):
            return refusal
        if name == "watch":
            return self._watch(link, request)
        if hasattr(reply, name):
            getattr(reply, name).SetInParent()
        found = sorted(key for key in values for keys in ranges if has(keys, key))
        if name == "shard_get":
            reply.shard_get.CopyFrom(self._state())
        elif name == "session_open":
            reply.session_open.session_id, reply.session_open.ttl_ms = self.id, 3600000
        elif name == "counter_add":
            reply.counter_add.value = self._add(command.key)
        elif name == "range":
            reply.range.CopyFrom(self._page(command, found))
        elif name == "delete":
            for key in found[:command.limit or None]:
                del values[key]
                reply.delete.deleted += 1
        return reply

    def _page(self, read, found):
        page = pb.RangeResult(revision=self._revision(), total=len(found) * read.with_total)
        if read.descending:
            found = [key for key in found[::-1] if not read.cursor or key < read.cursor]
        else:
            found = [key for key in found if key > read.cursor]
        page.count = min(len(found), read.limit or len(found))
        if not read.count_only:
            page.kvs.extend(pb.KeyValue(key=key) for key in found[:page.count])
            if page.count < len(found):
                page.more, page.cursor = True, page.kvs[-1].key
        return page

    def _revision(self):
        return 100 * self.id + len(self.events)

    def _add(self, key):
        self.scene.values[key] += 1
        self.events.append(pb.KeyValue(key=key, mod_revision=self._revision() + 1))
        for link in self._links():
            for request in link.watches.values():
                self._send_events(link, request, self._revision())
        return self.scene.values[key]

    def _watch(self, link, request):
        start = request.watch.start_revision or self._revision() + 1
        link.watches[request.id] = request
        self._send(link, frames.STREAM_ITEM,
                   pb.StreamItem(id=request.id, watch=pb.WatchEvents(revision=start - 1)))
        self._send_events(link, request, start)

    def _send_events(self, link, request, start):
        for kv in self.events:
            if kv.mod_revision >= start and has(request.watch.range, kv.key):
                events = pb.WatchEvents(revision=kv.mod_revision, events=[{"kv": kv}])
                self._send(link, frames.STREAM_ITEM, pb.StreamItem(id=request.id, watch=events))

    def _end_moved_watches(self):
        for link in self._links():
            for number, request in list(link.watches.items()):
                if refusal := self._refusal_of_range(request.watch.range):
                    del link.watches[number]
                    self._send(link, frames.STREAM_ITEM, pb.StreamItem(
                        id=number, end=True, code=refusal.code, hint=refusal.hint))


class Scene:
    def __init__(self, library, driver, seed=0):
        self.library, self.driver, self.seed = library, driver, seed
        self.nodes = {name: Node(self, name, n, n % 4) for n, name in enumerate("ABCD", 1)}
        self.balanced = self.nodes["A"]
        self.shard_mode = pb.SHARDS_ON
        self.owners = bytearray(THIRDS)
        self.values = collections.Counter()
        self.links, self.inputs = {}, collections.deque()
        self.calls, self.ends, self.heard = [], {}, []
        self.looked_at, self.cursor = 0, b""
        self.now, self.wake_at, self.turns = 1000, 0, 0
        for name in "ABC":
            self.move(name.lower(), name)
        self.client("A")

    def play(self, line):
        libraries, _, step = line.rpartition(": ")
        assert set(libraries.split()) <= {"libkv", "python", "node"}
        if libraries and self.library not in libraries.split():
            return
        words = [word for word in step.split() if "=" not in word]
        pairs = (word.split("=") for word in step.split() if "=" in word)
        actor = self.nodes[words.pop(0)] if words[0] in self.nodes else self
        getattr(actor, words[0])(*words[1:], **{name: int(value) for name, value in pairs})
        self.passes(0)

    # The driver

    def _order(self, *order):
        self.turns += 1
        assert self.turns < TURNS_MAX, "the client spins"
        for line in self.driver(*order):
            event, *words = line.split(" ", 3)
            getattr(self, f"_on_{event}")(*words)

    def _on_connect(self, number, address):
        node = self.nodes.get(address[0].upper(), self.balanced)
        link = self.links[int(number)] = Link(int(number), node)
        node.connections += node.state != "down"
        self.inputs.append((link, "lost" if node.state == "down" else "connected"))

    def _on_disconnect(self, number, _):
        self.links.pop(int(number), None)

    def _on_write(self, number, data):
        link = self.links[int(number)]
        for kind, body in frames.Link("").frames(bytes.fromhex(data)):
            link.node._on_frame(link, kind, body)

    def _on_end(self, number, code, rest):
        assert int(number) not in self.ends, "a request has ended twice"
        self.ends[int(number)] = code, rest

    def _on_heard(self, text):
        self.heard.append(text)

    def _on_wake(self, ms):
        self.wake_at = int(ms)

    def passes(self, ms, is_done=lambda: False):
        until = self.now + int(ms)
        while self.inputs or self.wake_at <= self.now or (self.now < until and not is_done()):
            if not self.inputs:
                self.now = max(self.now, min(self.wake_at, until))
                self._order("time", self.now)
                continue
            link, event, *data = self.inputs.popleft()
            if self.links.get(link.number) is link:
                if event == "lost":
                    del self.links[link.number]
                self._order(event, link.number, *data)

    # The cluster

    def move(self, what, target):
        number = self.nodes[target].number
        if what in self.nodes:
            self.owners = self.owners.replace(bytes([self.nodes[what].number]), bytes([number]))
        else:
            self.owners[slot_of(what)] = number
        for node in self.nodes.values():
            node._end_moved_watches()

    def mode(self, name):
        self.shard_mode = pb.ShardMode.Value(f"SHARDS_{name.upper()}")

    def balancer(self, name):
        self.balanced = self.nodes[name]

    def keys(self, prefix, count):
        self.values.update(f"{prefix}{n:04}".encode() for n in range(int(count)))

    def written(self, key):
        owner, = (node for node in self.nodes.values() if node.number == self.owners[slot_of(key)])
        owner._add(key.encode())

    # The program

    def client(self, *names, sessions=1):
        self.driver("close")
        self.links = {}
        for node in self.nodes.values():
            node.kept, node.held = {}, []
        self._order("time", self.now)
        self._order("open", ",".join(f"{name.lower()}:1" for name in names), sessions, self.seed)

    def closes(self):
        self._order("close")

    def _call(self, deadline=5000, **fields):
        self.calls.append(pb.Request(**fields))
        self._order("call", len(self.calls), deadline, self.calls[-1].SerializeToString().hex())

    def add(self, key, **options):
        self._call(counter_add=pb.CounterAdd(key=key.encode(), delta=1), **options)

    def get(self, key, **options):
        self._call(get=pb.Get(key=key.encode()), **options)

    def put(self, key, size):
        self._call(put=pb.Put(key=key.encode(), value=bytes(size)))

    def floods(self, key, size):
        request = pb.Request(put=pb.Put(key=key.encode(), value=bytes(size)))
        self._order("flood", request.SerializeToString().hex())

    def pop(self, key):
        self._call(list_pop=pb.ListPop(key=key.encode(), block_ms=3000))

    def range(self, **fields):
        self._call(range=pb.Range(range=ALL_KEYS, cursor=self.cursor, with_total=True, **fields))

    def delete(self, *prefixes, limit=0):
        ranges = [pb.KeyRange(start=prefix.encode(), special="PREFIX") for prefix in prefixes]
        self._call(delete=pb.Delete(ranges=ranges or [ALL_KEYS], limit=limit))

    def publish(self, topic):
        self._call(publish=pb.Publish(topic=topic.encode(), transient=True))

    def send(self, command):
        self._call(**{command: {}})

    def cancels(self):
        self._order("cancel", self.looked_at + 1)

    def watch(self, prefix):
        self._order("watch", prefix)

    def hears(self, *words):
        self.passes(PATIENCE_MS, lambda: len(self.heard) >= len(words))
        assert self.heard == list(words), self.heard
        self.heard = []

    def result(self, code, *words, within=PATIENCE_MS, **fields):
        number = self.looked_at + 1
        if code == "none":
            assert number <= len(self.calls) and number not in self.ends, self.ends.get(number)
            return
        self.passes(within, lambda: number in self.ends)
        self.looked_at, (found, rest) = number, self.ends.get(number, ("no end", ""))
        assert found == code and " ".join(words) in rest, f"{found} {rest:.300}"
        request = self.calls[number - 1]
        if fields:
            reply = pb.Reply.FromString(bytes.fromhex(rest))
            result = getattr(reply, request.WhichOneof("command"))
            found = {name: getattr(result, name) for name in fields}
            assert found == fields, found
            if request.HasField("range"):
                self._check_page(request.range, result)

    def _check_page(self, read, page):
        """It must be the page of a cluster without shards (RT3)."""
        wanted = self.nodes["A"]._page(read, sorted(self.values))
        assert [kv.key for kv in page.kvs] == [kv.key for kv in wanted.kvs], "other keys"
        assert (page.total, page.more, page.cursor) == (wanted.total, wanted.more, wanted.cursor)
        self.cursor = page.cursor
