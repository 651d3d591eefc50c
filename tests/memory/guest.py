"""The first process of the virtual machine that tests/memory/cgroup starts."""

import collections
import contextlib
import os
import pathlib
import re
import resource
import socket
import subprocess
import time
import traceback

import writers

MIB = 1 << 20
ADDRESS = (b"127.0.0.1", 6379)  # a string would load a codec that the machine lacks
GROUPS = pathlib.Path("/sys/fs/cgroup")
CONNECTIONS, REPLIES = 3000, 1000
PATIENCE_S = 600


def set_up():
    for command in ("mount -t proc proc /proc", "mount -t sysfs sysfs /sys",
                    "mount -t devtmpfs dev /dev", f"mount -t cgroup2 groups {GROUPS}",
                    "mount -t ext4 /dev/nvme0n1 /data", "ip link set lo up"):
        subprocess.run(["/bin/busybox", *command.split()], check=True)
    resource.setrlimit(resource.RLIMIT_NOFILE, (20000, 20000))
    # As on a large host, where TCP's own limit is far above that of a group.
    pathlib.Path("/proc/sys/net/ipv4/tcp_mem").write_text("1000000 1000000 1000000")


def make_group(path, limits):
    group = GROUPS / path
    (group.parent / "cgroup.subtree_control").write_text("+memory")
    group.mkdir()
    for name, mib in limits.items():
        (group / name).write_text(str(mib * MIB))
    return group


def number(path, name):
    return int(re.search(rf"^{name} (\d+)", path.read_text(), re.M)[1])


class Node:
    """Runs with default settings in a group."""

    def __init__(self, group):
        self.group = group
        self.process = subprocess.Popen(
            ["/bin/kvd", f"--data-dir=/data/{group.name}", b"--redis-listen=%b:%d" % ADDRESS,
             "--log-level=error"],
            preexec_fn=lambda: (group / "cgroup.procs").write_text("0"))
        end = time.monotonic() + PATIENCE_S
        while not self.serves():
            assert self.process.poll() is None and time.monotonic() < end, "kvd does not start"
            time.sleep(0.2)

    def serves(self):
        with contextlib.suppress(ConnectionError):
            self.connection = socket.create_connection(ADDRESS, PATIENCE_S)
            self.replies = self.connection.makefile("rb")
            return self.call(b"SET first 1\r\n") == b"+OK\r\n"

    def call(self, command):
        self.connection.sendall(command)
        line = self.replies.readline()
        return self.replies.read(int(line[1:]) + 2) if line.startswith(b"$") else line

    def info(self, name):
        text = self.call(b"INFO memory\r\n").decode()
        assert text, "the node was killed"
        return int(re.search(rf"^{name}:(\d+)", text, re.M)[1])

    def close(self):
        self.process.kill()
        self.process.wait()


def memory_high_of_a_parent_is_a_limit():
    make_group("parent", {"memory.high": 256})
    with contextlib.closing(Node(make_group("parent/child", {"memory.max": 1024}))) as node:
        assert node.info("maxmemory") == 64 * MIB, node.info("maxmemory")


def socket_buffers_are_counted_and_bounded():
    def look():
        most["kernel"] = max(most["kernel"], number(node.group / "memory.stat", "sock"))
        most["counted"] = max(most["counted"], node.info("kvd_memory_sockets"))

    most = collections.Counter()
    with contextlib.closing(Node(make_group("crowd", {"memory.max": 512}))) as node:
        value = os.urandom(1000000)
        for i in range(190):
            assert node.call(writers.set_command(b"%d" % i, value)) == b"+OK\r\n"
        try:
            replies = writers.write(ADDRESS, CONNECTIONS, REPLIES, PATIENCE_S, look)
        finally:
            print("most MiB of sockets:", {name: size // MIB for name, size in most.items()},
                  "of the group:", int((node.group / "memory.peak").read_text()) // MIB,
                  "kills:", number(node.group / "memory.events", "oom_kill"))
        print("replies:", dict(replies))
        assert node.process.poll() is None, "the node was killed"
        assert replies[b"+OK"] >= REPLIES / 2  # on a slow host, writes pass their deadline
        assert 8 * MIB < most["kernel"] <= 512 * MIB // 8
        assert most["counted"] >= most["kernel"] * 0.9


def main():
    set_up()
    for check in memory_high_of_a_parent_is_a_limit, socket_buffers_are_counted_and_bounded:
        try:
            check()
            print("check passed:", check.__name__)
        except Exception:
            traceback.print_exc()
            print("check failed:", check.__name__)
    print("all checks have run")


if __name__ == "__main__":
    try:
        main()
    except Exception:
        traceback.print_exc()
    subprocess.run(["/bin/busybox", "poweroff", "-f", "-n"])
