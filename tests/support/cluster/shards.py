"""A sharded cluster of real processes. It is set up by the protocol alone, so that a test can stop
a move at any step."""

import binascii
import contextlib
import itertools
import os
import pathlib

from kvcluster import HOST, Cluster, Node, kv, run_kvctl, wait_until
from kvctl_process import Staying
from ports import free_ports

SLOTS = 16384
HOMES = [b"home/", b"flags/", b"memcached/", b"dynamodb/", b"\xff\xffkvd\0d"]


def slot_of(name):
    """Of a name without a home prefix."""
    name = name.encode() if isinstance(name, str) else name
    tag, closed, _ = name.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag if tag and closed else name, 0) % SLOTS


def slot_set(slots):
    return sum(1 << slot for slot in set(slots)).to_bytes(SLOTS // 8 + 1, "little")


class ShardNode(Node):
    """Keeps its Redis port through restarts, because the map names it."""

    def __init__(self, cluster, number):
        super().__init__(cluster, number)
        self.redis_address = f"{HOST}:{free_ports(1)[0]}"

    def command(self, *options):
        return super().command(f"--redis-listen={self.redis_address}", *options)

    def links(self):
        with contextlib.closing(self.admin()) as client:
            reply = client.call(link_report=kv.LinkReport())
        assert reply.code == kv.OK, reply
        return reply.link_report.links


class Shard(Cluster):
    node_class = ShardNode

    def call(self, **fields):
        """Returns the leader's reply to the administrator."""
        with contextlib.closing(self.leader().admin()) as client:
            return client.call(**fields)

    def must(self, **fields):
        """The same, once it is not BUSY. It must be OK."""
        def ask():
            reply = self.call(**fields)
            return reply.code != kv.BUSY and [reply]

        reply, = wait_until(ask, f"the shard takes {list(fields)}")
        assert reply.code == kv.OK, reply
        return reply

    def state(self, with_counts=False):
        return self.must(shard_get=kv.ShardGet(with_counts=with_counts)).shard_get


class Move:
    """Begun and accepted. finish() does what is left of copy, fence, copy and end."""

    def __init__(self, shards, slots, source, target):
        self.source, self.target = shards[source], shards[target]
        self.id = kv.MoveId(sharded_id=self.source.state().sharded_id, source=source, target=target)
        self.position = b""
        self.is_fenced = self.is_taken = False
        self.id.number = self.step(self.source, begin=slot_set(slots)).number
        self.step(self.target, accept=slot_set(slots))

    def step(self, shard, **step):
        return shard.must(move_step=kv.MoveStep(id=self.id, **step)).move_step

    def copy(self):
        """Until it has caught up. After the fence this is the takeover."""
        while not self.is_taken:
            read = kv.MoveRead(id=self.id, position=self.position)
            piece = self.source.must(move_read=read).move_read
            written = self.target.must(move_write=kv.MoveWrite(id=self.id, piece=piece)).move_write
            self.is_taken = written.outcome == kv.MOVE_TAKEN
            # The target begins another pass if the TTLs of this one are late.
            self.position = self.target.state().move.position
            if piece.caught_up and not piece.is_final and self.position == piece.next_position:
                break

    def fence(self):
        self.step(self.source, fence=True)
        self.is_fenced = True

    def finish(self):
        if not self.is_fenced:
            self.copy()
            self.fence()
        self.copy()
        self.step(self.source, end=kv.MOVE_TAKEN)

    def cancel(self):
        self.step(self.source, end=self.step(self.target, refuse=True).outcome)


class Shards(dict):
    """with Shards(folder, 3) as shards: shards[2].leader()

    The first `serving` shards, or all, divide the slots evenly in their order. With joined=False
    the clusters only run, for `kvctl shard init` and `add`. It also is a `kind` of the fixture
    `cluster`."""

    shard_class = Shard

    def __init__(self, directory, count=2, nodes=1, options=(), serving=None, joined=True):
        self.directory = pathlib.Path(directory)
        self.serving = serving or count
        self.joined = joined
        self.stack = contextlib.ExitStack()
        for number in range(1, count + 1):
            (self.directory / f"shard{number}").mkdir(parents=True, exist_ok=True)
            self[number] = self.shard_class(self.directory / f"shard{number}", nodes, options)

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            for shard in self.values():
                stack.push(shard)
                for node in shard.nodes.values():
                    node.start()
            self.heal()
            if self.joined:
                self.join()
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *failure):
        self.stack.__exit__(*failure)

    def heal(self):
        for shard in self.values():
            shard.heal()

    def join(self):
        sharded_id = self[1].state().self.cluster_id
        homes = kv.HomePrefixes(prefixes=HOMES)

        def change(number, **fields):
            self[number].must(shard_set=kv.ShardSet(sharded_id=sharded_id, shard=number, **fields))

        change(1, init=homes)
        wait_until(lambda: not self[1].state().counting, "the keys are counted")
        change(1, mode=kv.SHARDS_ON)
        for number in list(self)[1:]:
            change(number, join=homes)
            change(1, add=self[number].state().self)
        self.tell()
        for number in range(2, self.serving + 1):
            first, end = (SLOTS * n // self.serving for n in (number - 1, number))
            self.move(range(first, end), number)

    def link(self):
        """Links the shards with a new secret, and returns it. All running nodes then have it."""
        secret = os.urandom(32)
        sharded_id = self[1].state().sharded_id
        for change in {"link_offer": secret}, {"link_keep": secret}, {"link_on": True}:
            for number, shard in self.items():
                shard.must(shard_set=kv.ShardSet(sharded_id=sharded_id, shard=number, **change))
            for shard in self.values():
                for node in filter(Node.is_running, shard.nodes.values()):
                    wait_until(lambda: all(link.is_reached for link in node.links()),
                               "the links work")
        return secret

    def owners(self):
        """Returns the shard that serves each slot, or 0."""
        owners = bytearray(SLOTS)
        for number, shard in self.items():
            for slot, state in enumerate(shard.state().states[:SLOTS]):
                if state in (kv.SLOT_OWNED, kv.SLOT_LEAVING):
                    assert not owners[slot], f"shards {owners[slot]} and {number} serve slot {slot}"
                    owners[slot] = number
        return bytes(owners)

    def tell(self):
        """Writes fresh hints, as a controller does."""
        states = [shard.state() for shard in self.values()]
        hints = kv.ShardMap(owners=self.owners(), shards=[state.self for state in states])
        for number, shard in self.items():
            shard.must(
                shard_set=kv.ShardSet(sharded_id=states[0].sharded_id, shard=number, hints=hints))

    def begin_move(self, slots, target):
        """The slots have one owner."""
        return Move(self, slots, self.owners()[min(slots)], target)

    def move(self, slots, target):
        self.begin_move(slots, target).finish()
        self.tell()

    def key_on(self, number, prefix="key"):
        """Returns a name that this shard serves."""
        owners = self.owners()
        assert number in owners
        names = (f"{prefix}{n}" for n in itertools.count())
        return next(name for name in names if owners[slot_of(name)] == number)

    def endpoints(self):
        return self[1].endpoints()

    def kvctl(self, *words):
        return run_kvctl(self.endpoints(), *words)

    def controller(self, *login):
        """Starts one, which ends with the shards."""
        return self.stack.enter_context(
            Staying(self.endpoints(), self.directory, *login, "shard", "controller"))
