"""A client of etcd's v3 API over gRPC, made from proto/etcd.proto, and an etcd to compare with."""

import contextlib
import os
import queue
import shutil
import signal
import subprocess

import grpc

from kvcluster import HOST, PATIENCE_S, generated, wait_until
from ports import free_ports

# Another etcd to compare with, such as a newer release.
ETCD = os.environ.get("KV_ETCD_BIN", "etcd")
pb = generated("etcd")

SERVICES = {
    "etcdserverpb.KV": "Range RangeStream Put DeleteRange Txn Compact",
    "etcdserverpb.Watch": "Watch",
    "etcdserverpb.Lease": "LeaseGrant LeaseRevoke LeaseKeepAlive LeaseTimeToLive LeaseLeases",
    "etcdserverpb.Cluster": "MemberAdd MemberRemove MemberUpdate MemberList MemberPromote",
    "etcdserverpb.Maintenance": "Alarm Status Defragment Hash HashKV Snapshot MoveLeader Downgrade",
    "etcdserverpb.Auth": "AuthEnable AuthDisable AuthStatus Authenticate UserAdd UserGet "
    "UserList UserDelete UserChangePassword UserGrantRole UserRevokeRole RoleAdd RoleGet RoleList "
    "RoleDelete RoleGrantPermission RoleRevokePermission",
    "v3lockpb.Lock": "Lock Unlock",
    "v3electionpb.Election": "Campaign Proclaim Leader Observe Resign",
    "grpc.health.v1.Health": "Check",
}
PATHS = {
    name: f"/{service}/{name}" for service, names in SERVICES.items() for name in names.split()
}
PATHS["HealthWatch"] = "/grpc.health.v1.Health/Watch"
GIVE_STREAMS = {"RangeStream", "Snapshot", "Observe", "HealthWatch"}


def types_of(method):
    """The classes of a method's request and response."""
    if method == "RangeStream":
        return pb.RangeRequest, pb.RangeStreamResponse
    stem = {
        "Compact": "Compaction",
        "Observe": "Leader",
        "Check": "HealthCheck",
        "HealthWatch": "HealthCheck",
    }.get(method, method)
    if method.startswith(("User", "Role")):
        stem = "Auth" + method
    return getattr(pb, stem + "Request"), getattr(pb, stem + "Response")


def prefix_end(prefix):
    """The range_end of all keys with a prefix whose last byte is below 0xff."""
    return prefix[:-1] + bytes([prefix[-1] + 1])


def error_of(error):
    """The number of the code and the text of a grpc.RpcError."""
    return error.code().value[0], error.details()


class Stream:
    """A call that streams both ways: Watch or LeaseKeepAlive. It ends with its block."""

    def __init__(self, stub, request_type, options):
        self.request_type = request_type
        self.requests = queue.SimpleQueue()
        self.call = stub(iter(self.requests.get, None), **options)

    def send(self, **fields):
        self.requests.put(self.request_type(**fields))

    def half_close(self):
        self.requests.put(None)

    def receive(self):
        """The next response, or None after the end with OK. Other ends raise grpc.RpcError."""
        return next(self.call, None)

    def cancel(self):
        self.call.cancel()
        self.half_close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.cancel()


class Etcd:
    """One connection. A method is an attribute: client.Put(key=b"a", value=b"1").

    Errors raise grpc.RpcError. RangeStream, Snapshot, Observe and HealthWatch return iterators.
    `metadata` goes with every call, such as {"token": ...} or {"hasleader": "true"}.
    With `waits` a call waits for a connection, which is tried once a second, as by etcd's client.
    """

    def __init__(self, port, credentials=None, metadata=None, timeout_s=PATIENCE_S, waits=False):
        backoff_ms = 1000 if waits else 100
        options = [
            ("grpc.max_receive_message_length", -1),
            ("grpc.enable_http_proxy", 0),
            ("grpc.use_local_subchannel_pool", 1),
            ("grpc.initial_reconnect_backoff_ms", backoff_ms),
            ("grpc.max_reconnect_backoff_ms", backoff_ms),
        ]
        target = f"ipv4:{HOST}:{port}"
        self.channel = (
            grpc.secure_channel(target, credentials, options)
            if credentials
            else grpc.insecure_channel(target, options)
        )
        self.metadata = dict(metadata or {})
        self.timeout_s = timeout_s
        self.waits = waits

    def _stub(self, kind, method):
        request, response = types_of(method)
        return kind(PATHS[method], request.SerializeToString, response.FromString)

    def _options(self):
        return {"timeout": self.timeout_s, "metadata": tuple(self.metadata.items()),
                "wait_for_ready": self.waits}

    def call(self, method, request):
        kind = self.channel.unary_stream if method in GIVE_STREAMS else self.channel.unary_unary
        return self._stub(kind, method)(request, **self._options())

    def begin(self, method, **fields):
        """Starts a unary call, and returns its grpc.Future."""
        return self._stub(self.channel.unary_unary, method).future(
            types_of(method)[0](**fields), **self._options()
        )

    def stream(self, method):
        return Stream(
            self._stub(self.channel.stream_stream, method), types_of(method)[0], self._options()
        )

    def error(self, method, **fields):
        """The code and text of a call that must fail."""
        try:
            response = self.call(method, types_of(method)[0](**fields))
            response = list(response) if method in GIVE_STREAMS else response
        except grpc.RpcError as error:
            return error_of(error)
        raise AssertionError(f"{method} did not fail: {response}")

    def __getattr__(self, method):
        if method not in PATHS:
            raise AttributeError(method)
        return lambda **fields: self.call(method, types_of(method)[0](**fields))

    def close(self):
        self.channel.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


@contextlib.contextmanager
def etcd_server(folder, *options, program=ETCD, ends_by=signal.SIGKILL):
    """Runs an etcd of one member on loopback, and gives its client port once it answers."""
    assert shutil.which(program), "etcd is missing: deploy/deps --test installs it"
    port, peer_port = free_ports(2)
    url, peer_url = f"http://{HOST}:{port}", f"http://{HOST}:{peer_port}"
    log = folder / "etcd.log"
    with open(log, "w") as output:
        process = subprocess.Popen(
            [
                program,
                "--data-dir",
                folder / "etcd",
                "--listen-client-urls",
                url,
                "--advertise-client-urls",
                url,
                "--listen-peer-urls",
                peer_url,
                "--initial-advertise-peer-urls",
                peer_url,
                "--initial-cluster",
                f"default={peer_url}",
                "--unsafe-no-fsync",
                *options,
            ],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )

    def answers():
        assert process.poll() is None, log.read_text()
        with contextlib.suppress(grpc.RpcError), Etcd(port, timeout_s=2) as client:
            return client.Range(key=b"ready")

    try:
        wait_until(answers, "etcd answers")
        yield port
    finally:
        process.send_signal(ends_by)
        process.wait()
