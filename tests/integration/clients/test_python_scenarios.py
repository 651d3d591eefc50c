"""Plays the scenarios of tests/scenarios against the core of the Python client, in simulated time.

Their README.md has the language.
"""

import collections

import pytest

from pythoncase import ROOT, kvd

from kvd import kv_pb2 as pb
from kvd.core import limits
from kvd.core import link as frames
from kvd.core.follow import Follow
from kvd.core.session import Options, Session

PATIENCE_MS = 4000
STEP_MS = 20
SEEDS = range(5)
ADDRESSES = {"A": "a:4700", "B": "b:4700", "C": "c:4700"}
SENT = {
    frames.HELLO: pb.Hello,
    frames.REQUEST: pb.Request,
    frames.CANCEL: pb.Cancel,
    frames.CREDIT: pb.Credit,
}


def scenarios():
    found = []
    for path in sorted((ROOT / "tests" / "scenarios").glob("*.txt")):
        if path.name == "shards.txt":
            continue
        for number, line in enumerate(path.read_text().splitlines(), 1):
            if line.startswith("scenario "):
                found.append(pytest.param([], id=f"{path.stem}: {line[9:]}"))
            elif line.strip() and not line.startswith("#"):
                found[-1].values[0].append((f"{path.name}:{number}", line))
    assert found
    return found


def code_of(word):
    return int(word) if word.isdigit() else pb.Code.Value(word)


def secret_of(login):
    if login.token:
        assert login == pb.Login(token=b"ticket")
        return "token"
    assert login.user == ("ci" if login.password else "")
    return {b"": "nothing", b"old": "password", b"new": "new-password"}[login.password]


def login_result(token=1, ttl=limits.TOKEN_TTL_MS):
    return pb.LoginResult(user="ci", token=b"ticket" if token else b"", token_ttl_ms=ttl)


def address_of(leader):
    return ["", *ADDRESSES.values()][leader]


class Server:
    """The steps of a server are its methods. An unknown option is a TypeError."""

    def __init__(self, program, name):
        self.program = program
        self.node_id = list(ADDRESSES).index(name) + 1
        self.address = ADDRESSES[name]
        self.is_called = False
        self.received = collections.deque()
        self.unanswered = []
        self.stream = None

    @property
    def link(self):
        return next(k for k in self.program.session.router.links if k.address == self.address)

    def _send(self, kind, message):
        body = message.SerializeToString()
        data = frames.HEADER.pack(len(body), kind, 0, 0) + body
        for part in data[:5], data[5:-1], data[-1:]:
            self.program.session.on_bytes(self.link, part)
        self.program.drive()

    def _take_request(self, passes_probes=False):
        while self.received:
            message = self.received.popleft()
            assert not isinstance(message, pb.Hello), "a hello came"
            if isinstance(message, pb.Request):
                if not (passes_probes and message.HasField("status")):
                    return message
        return None

    def connects(self):
        assert self.is_called, "the client does not connect"
        self.is_called, self.unanswered = False, []
        self.received.clear()
        self.program.session.on_connected(self.link)
        self.program.drive()

    def greeted(self, secret=None, within=PATIENCE_MS):
        for _ in range(0, within, STEP_MS):
            if self.is_called or self.received and isinstance(self.received[0], pb.Hello):
                break
            self.program.passes(STEP_MS)
        if self.is_called:
            self.connects()
        hello = self.received.popleft()
        assert isinstance(hello, pb.Hello)
        assert secret in (None, secret_of(hello.login))

    def admits(self, leader=0, ids=1, login=1, cluster=99, copy=0, restored=0, **result):
        hello = pb.HelloReply(login=login_result(**result) if login else None)
        if ids:
            hello.cluster_id, hello.node_id = cluster + (copy << 32), self.node_id
            hello.restored_revision = restored
            hello.leader_id, hello.leader_address = leader, address_of(leader)
        self._send(frames.HELLO_REPLY, hello)

    def denies(self, code):
        self._send(frames.HELLO_REPLY, pb.HelloReply(code=code_of(code)))

    def distrusted(self):
        assert self.is_called
        self.program.session.on_refused(self.link, "its certificate has expired")

    def uncalled(self):
        assert not self.is_called

    def asked(self, name, secret=None, within=PATIENCE_MS, **wanted):
        is_stream = name in ("watch", "subscribe")
        for _ in range(0, within + 1, STEP_MS):
            if self.is_called:
                self.greeted()
                self.admits(login=0)
            if request := self._take_request(passes_probes=is_stream):
                break
            self.program.passes(STEP_MS)
        assert request and request.WhichOneof("command") == name
        command = getattr(request, name)
        if is_stream:
            self.stream = request
            assert (request.deadline_ms, command.credit) == (0, limits.STREAM_CREDIT_BYTES)
            found = {
                "start": command.start_revision,
                "last": request.subscribe.last,
                "progress": command.progress_ms,
            }
        else:
            self.unanswered.append(request)
            found = {
                "session": request.session.session_id,
                "sequence": request.session.sequence,
                "acknowledged": request.session.acknowledged_through,
            }
        assert {key: found[key] for key in wanted} == wanted
        assert secret == (secret_of(command) if name == "login" else None)

    def answers(self, code, sequence=None, leader=0, after=0, session=1, newest=0, **result):
        requests = self.unanswered[-1:] if newest else self.unanswered
        request = next(r for r in requests if sequence in (None, r.session.sequence))
        self.unanswered.remove(request)
        hint = pb.Hint(leader_address=address_of(leader), retry_after_ms=after)
        reply = pb.Reply(id=request.id, code=code_of(code), hint=hint)
        if code == "OK" and request.HasField("login"):
            reply.login.CopyFrom(login_result(**result))
        if code == "OK" and request.HasField("session_open"):
            reply.session_open.session_id, reply.session_open.ttl_ms = session, 60000
        if code == "OK" and request.HasField("config_list"):
            reply.config_list.SetInParent()
        if code == "OK" and request.HasField("status"):
            reply.status.leader_id = leader
        self._send(frames.REPLY, reply)

    def idle(self):
        assert self._take_request() is None

    def sends(self, revision, *events, bytes=0, gap_from=0, gap_to=0):
        item = pb.StreamItem(id=self.stream.id, more_fragments=revision.endswith("+"))
        pairs = [(name.encode(), int(at)) for name, at in (event.split("@") for event in events)]
        upto, value = int(revision.rstrip("+")), b"\0" * bytes
        if self.stream.HasField("watch"):
            item.watch.revision = upto
            for key, at in pairs:
                item.watch.events.add(kv=pb.KeyValue(key=key, value=value, mod_revision=at))
        else:
            item.topic.revision, item.topic.gap_from, item.topic.gap_to = upto, gap_from, gap_to
            for topic, at in pairs:
                item.topic.messages.add(topic=topic, payload=value, revision=at)
        self._send(frames.STREAM_ITEM, item)

    def ends(self, code, oldest=0, after=0):
        hint = pb.Hint(oldest_revision=oldest, retry_after_ms=after)
        item = pb.StreamItem(id=self.stream.id, end=True, code=code_of(code), hint=hint)
        self._send(frames.STREAM_ITEM, item)

    def lost(self):
        self.program.session.on_closed(self.link, "reset")

    def leaves(self, leader=0, certificate=0):
        code = pb.UNAUTHENTICATED if certificate else pb.SHUTTING_DOWN
        self._send(frames.GOODBYE, pb.Goodbye(code=code, leader_address=address_of(leader)))

    def refuses(self):
        assert self.is_called
        self.program.session.on_closed(self.link, "refused")

    def cancelled(self):
        cancels = [message for message in self.received if isinstance(message, pb.Cancel)]
        assert cancels == [pb.Cancel(id=self.stream.id)]
        self.received.clear()


class Program:
    """The steps of the program are its methods. It also reads the followed stream."""

    def __init__(self, seed):
        self.seed = seed
        self.results = collections.deque()
        self.heard = ""
        self.follow = None
        self.client()

    def play(self, line):
        words = [word for word in line.split() if "=" not in word]
        pairs = (word.split("=") for word in line.split() if "=" in word)
        options = {name.replace("-", "_"): int(value) for name, value in pairs}
        actor = self.servers[words.pop(0)] if words[0] in self.servers else self
        getattr(actor, words[0])(*words[1:], **options)
        self.drive()

    def drive(self):
        self.session.advance()
        for link in self.session.router.links:
            server = next(s for s in self.servers.values() if s.address == link.address)
            server.is_called = link.connect_wanted or (server.is_called and not link.close_wanted)
            link.connect_wanted = link.close_wanted = False
            for kind, body in frames.Link("").frames(link.take_output()):
                server.received.append(SENT[kind].FromString(body))

    def client(self, servers=2, sessions=0, user=0, reads=0, certificate=0):
        self.password = b"old"
        options = Options(
            list(ADDRESSES.values())[:servers],
            exactly_once=bool(sessions),
            user="ci" if user else "",
            password=b"old" if user else b"",
            read_password=(lambda: self.password) if reads else None,
            has_certificate=bool(certificate),
        )
        self.session = Session(options, self.seed)
        self.session.now = 1000
        self.servers = {name: Server(self, name) for name in ADDRESSES}

    def passes(self, ms):
        session = self.session
        until = session.now + int(ms)
        while session.wake_at <= until:
            session.now = max(session.wake_at, session.now)
            self.drive()
        session.now = until

    def _request(self, request, deadline=limits.DEADLINE_DEFAULT_MS, repeatable=0):
        self.results.append([])
        self.session.submit(request, self.results[-1].append, deadline, bool(repeatable))
        self.drive()

    def put(self, **options):
        self._request(pb.Request(put=pb.Put(key=b"key")), **options)

    def get(self, **options):
        self._request(pb.Request(get=pb.Get(key=b"key")), **options)

    def pop(self):
        self._request(pb.Request(list_pop=pb.ListPop(block_ms=4000)))

    def renew(self):
        self._request(pb.Request(lease_keep_alive=pb.LeaseKeepAlive()))

    def snapshot(self, **options):
        self._request(pb.Request(snapshot_now=pb.SnapshotNow()), **options)

    def passwd(self):
        self._request(pb.Request(user_set=pb.UserSet(name="ci", password=b"new")))

    def rotates(self):
        self.password = b"new"

    def result(self, code):
        if code == "none":
            assert self.results[0] == []
            return
        (outcome,) = self.results.popleft()
        assert outcome.code == (-1 if code == "CLOSED" else code_of(code))
        assert isinstance(outcome, kvd.Error) == (code != "OK")
        assert isinstance(outcome, kvd.OutcomeUnknown) or code != "OUTCOME_UNKNOWN"

    def watch(self, start=0, progress=0, leader=0, queue=limits.QUEUE_BYTES):
        watch = pb.Watch(start_revision=start, progress_ms=progress, require_leader_ms=leader)
        self.follow = Follow(self.session, pb.Request(watch=watch), self, queue)

    def subscribe(self, start=0, last=0):
        subscribe = pb.Subscribe(topic=b"t*", pattern=True, start_revision=start, last=last)
        self.follow = Follow(self.session, pb.Request(subscribe=subscribe), self, 0)

    def hears(self, *words):
        assert (self.heard or "nothing") == " ".join(words)
        self.heard = ""

    def position(self, revision):
        assert self.follow.base == int(revision)

    def closes(self):
        self.follow.close()

    def on_started(self, revision):
        self.heard += f"<{revision}>"

    def on_piece(self, piece):
        words = ["gap {}-{}".format(*piece.gap)] if piece.gap else []
        for entry in piece.entries:
            if hasattr(entry, "kv"):
                words.append(f"{entry.kv.key.decode()}@{entry.kv.mod_revision}")
            else:
                words.append(f"{entry.topic.decode()}@{entry.revision}")
        self.heard += f"[{' '.join(words)}|{piece.revision}{'+' * piece.fragment}]"

    def on_progress(self, revision, is_wanted):
        self.heard += f"({revision})" * is_wanted

    def on_trouble(self, error, goes_on):
        oldest = error.hint.oldest_revision
        self.heard += "!?"[goes_on] + error.name + (f":{oldest}" if oldest else "")


def play(steps, seed):
    program = Program(seed)
    for place, line in steps:
        try:
            program.play(line)
        except Exception as error:
            raise AssertionError(f"{place} (seed {seed}): {line}") from error


@pytest.mark.parametrize("steps", scenarios())
def test_scenario(steps):
    for seed in SEEDS:
        play(steps, seed)


@pytest.mark.parametrize(
    "text",
    [
        "put; A asked put; A lost; result OK",
        "put; A asked get",
        "put; A asked put sequence=1",
        "watch; A asked watch; A sends 4; hears nothing",
        "put; A asked put unknown=1",
    ],
)
def test_a_wrong_scenario_fails_at_its_last_step(text):
    steps = list(enumerate(text.split("; ")))
    with pytest.raises(AssertionError, match=rf"^{len(steps) - 1} "):
        play(steps, 0)


def test_the_end_of_a_wait_differs_from_a_missing_answer():
    program = Program(0)
    program.client(sessions=1, servers=1)
    pop = pb.Request(list_pop=pb.ListPop(key=b"jobs", block_ms=100))
    program._request(pop, deadline=1000)
    for line in "A asked session_open", "A answers OK", "A asked list_pop", "A answers DEADLINE":
        program.play(line)
    program._request(pop, deadline=1000)
    for line in "A asked list_pop", "passes 950", "A answers DEADLINE":
        program.play(line)
    assert [type(outcome) for outcome, in program.results] == [kvd.Timeout, kvd.OutcomeUnknown]


@pytest.mark.parametrize(
    "data",
    [
        b"HTTP/1.1 400 Bad Request\r\n",
        frames.HEADER.pack(limits.REPLY_FRAME_BYTES_MAX + 1, frames.REPLY, 0, 0),
        frames.HEADER.pack(2, frames.REPLY, 0, 0) + b"\xff\xff",
        frames.HEADER.pack(2, frames.REPLY, 0, 0) + b"\x08\x63",
        frames.HEADER.pack(0, frames.HELLO_REPLY, 0, 0),
    ],
)
def test_bad_bytes_cost_only_the_connection(data):
    program = Program(0)
    program.play("get")
    program.play("A asked get")
    program.session.on_bytes(program.servers["A"].link, data)
    assert program.servers["A"].link.close_wanted
    for line in "B asked get", "B answers OK", "result OK":
        program.play(line)


def test_requests_in_progress_are_bounded(monkeypatch):
    monkeypatch.setattr(limits, "REQUESTS_MAX", 2)
    program = Program(0)
    program.get()
    program.get()
    with pytest.raises(kvd.Busy):
        program.get()
