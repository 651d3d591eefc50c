"""The routers of the three libraries behind one interface, without sockets and in simulated time.

A driver takes an order, and returns lines. Messages and bytes are hexadecimal.

    open ENDPOINTS SESSIONS SEED; close     a client, which logs in with a password
    call NUMBER DEADLINE_MS REQUEST         gives "end NUMBER OK REPLY" or "end NUMBER CODE MESSAGE"
    cancel NUMBER
    flood REQUEST                           submits it until the client refuses it
    watch PREFIX                            gives "heard TEXT"
    slot REQUEST                            gives "slot SLOT", which may be none, every or refused
    connected LINK; received LINK BYTES; lost LINK
    time MS

Any order may give "connect LINK ADDRESS", "disconnect LINK ADDRESS" and "write LINK BYTES". The
last line is "wake MS".
"""

import contextlib
import random
import subprocess

from kvcluster import PATIENCE_S
from pythoncase import kvd

from kvd import kv_pb2 as pb
from kvd.core import limits
from kvd.core.call import NEVER
from kvd.core.session import Options
from kvd.shards import slots
from kvd.shards.cluster import Cluster
from kvd.shards.streams import Streams


@contextlib.contextmanager
def process_driver(*command):
    def drive(*order):
        print(*order, file=process.stdin, flush=True)
        lines = []
        while not lines or not lines[-1].startswith("wake "):
            lines.append(process.stdout.readline().rstrip("\n"))
            assert lines[-1], f"{command} has ended"
        return lines

    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as process:
        try:
            yield drive
            process.communicate(timeout=PATIENCE_S)
            assert process.returncode == 0
        finally:
            process.kill()


class PythonDriver:
    def __init__(self):
        self.now, self.cluster, self.sessions = 0, None, []

    def __call__(self, order, *words):
        self.lines = []
        getattr(self, order)(*words)
        while due := [s for s in self.sessions if s.changed or s.wake_at <= self.now]:
            for session in due:
                self.advance(session)
        return [*self.lines, f"wake {min([NEVER, *(s.wake_at for s in self.sessions)])}"]

    def say(self, *words):
        self.lines.append(" ".join(map(str, words)))

    def advance(self, session):
        session._random = random
        session.advance()
        if session.is_closed:
            self.sessions.remove(session)
        for link in session.router.links:
            self.links[id(link)] = session, link
            if link.close_wanted or session.is_closed:
                self.say("disconnect", id(link), link.address)
            if link.connect_wanted and not session.is_closed:
                self.say("connect", id(link), link.address)
            if link.output and not session.is_closed:
                self.say("write", id(link), link.take_output().hex())
            link.close_wanted = link.connect_wanted = False

    def open(self, endpoints, sessions, seed):
        random.seed(seed)
        self.cluster = Cluster(
            Options(endpoints.split(","), exactly_once=sessions, user="ci", password=b"sesame"))
        self.sessions, self.links, self.calls = self.cluster.sessions, {}, {}
        self.time(self.now)

    def close(self):
        if self.cluster:
            self.cluster.close()

    def call(self, number, deadline, packed):
        def on_end(outcome):
            if isinstance(outcome, kvd.Error):
                self.say("end", number, outcome.name, outcome.message)
            else:
                self.say("end", number, "OK", outcome.SerializeToString().hex())

        request = pb.Request.FromString(bytes.fromhex(packed))
        self.calls[number] = self.cluster.submit(request, on_end, deadline)

    def flood(self, packed):
        request = pb.Request.FromString(bytes.fromhex(packed))
        with contextlib.suppress(kvd.Busy):
            while True:
                self.cluster.submit(request, lambda outcome: None, limits.DEADLINE_DEFAULT_MS)

    def cancel(self, number):
        self.cluster.abort(self.calls[number], False)

    def watch(self, prefix):
        keys = pb.KeyRange(start=prefix.encode(), special=pb.KeyRange.PREFIX)
        Streams(self.cluster, pb.Request(watch=pb.Watch(range=keys)), self, limits.QUEUE_BYTES)

    def slot(self, packed):
        slot = self.cluster.slot_of(pb.Request.FromString(bytes.fromhex(packed)))
        self.say("slot", {slots.NONE: "none", slots.EVERY: "every"}.get(slot, slot))

    def on_link(self, number, event, *values):
        session, link = self.links[number]
        session.changed = True
        getattr(session, event)(link, *values)

    def connected(self, number):
        self.on_link(number, "on_connected")

    def received(self, number, data):
        self.on_link(number, "on_bytes", bytes.fromhex(data))

    def lost(self, number):
        self.on_link(number, "on_closed", "reset")

    def time(self, ms):
        self.now = ms
        for session in self.sessions:
            session.now = ms

    def on_started(self, revision):
        self.say("heard", f"<{revision}>")

    def on_piece(self, piece):
        for event in piece.entries:
            self.say("heard", event.kv.key.decode())

    def on_progress(self, revision, is_wanted):
        pass

    def on_trouble(self, error, goes_on):
        self.say("heard", "!?"[goes_on] + error.name)
