"""Drives a client library of Redis Cluster in a process of its own, the player.

A player reads lines "NUMBER CLIENT VERB WORD...", and runs them concurrently. It answers
"NUMBER ok RESULT" or "NUMBER error TEXT", and prints "CLIENT heard CHANNEL TEXT" for a message.
Its password is in REDISCLI_AUTH, if that is set.

    open PORT...    incr KEY    subscribe CHANNEL...    publish CHANNEL TEXT
    close           scan        psubscribe PATTERN      script KEY CHANNEL TEXT
"""

import collections
import itertools
import os
import queue
import subprocess
import sys
import threading
from concurrent.futures import Future, wait

import newest
from kvcluster import PATIENCE_S, ROOT
from node_package import pinned_modules

PROGRAMS = ROOT / "tests/integration/shards/redis_clients"


def command_of(library, folder):
    if library == "redis-py":
        return [sys.executable, PROGRAMS / "player.py"]
    if library == "newest redis-py":
        return [newest.program("redis-py", "python", "7.4"), "-I", PROGRAMS / "player.py"]
    if library == "go-redis":
        subprocess.run(["go", "build", "-ldflags=-s -w", "-o", folder, PROGRAMS / "player.go"],
                       env={**os.environ, "GO111MODULE": "off", "GOPATH": "/usr/share/gocode"},
                       check=True)
        return [folder / "player"]
    modules = pinned_modules(PROGRAMS / "package.json")
    return ["env", f"NODE_PATH={modules}", "node", PROGRAMS / "player.js", library]


class Player:
    def __init__(self, library, folder):
        self.library = library
        self.numbers, self.answers = itertools.count(), {}
        self.heard = collections.defaultdict(queue.SimpleQueue)
        self.process = subprocess.Popen(command_of(library, folder), stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, bufsize=1)
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def close(self):
        with self.process:
            self.process.kill()
            self.reader.join()

    def read(self):
        for line in self.process.stdout:
            name, kind, text = line.rstrip("\n").split(" ", 2)
            if kind == "heard":
                self.heard[name].put(text)
            elif kind == "ok":
                self.answers.pop(name).set_result(text)
            else:
                self.answers.pop(name).set_exception(RuntimeError(f"{self.library}: {text}"))

    def send(self, *words):
        """Returns a future of the result."""
        number = str(next(self.numbers))
        answer = self.answers[number] = Future()
        self.process.stdin.write(" ".join(map(str, (number, *words))) + "\n")
        return answer

    def call(self, *words):
        answer = self.send(*words)
        assert wait([answer], PATIENCE_S).done, f"{self.library} does not answer {words}"
        return answer.result()

    def hear(self, client, count):
        """Returns the client's next messages, sorted. They are fewer after a timeout."""
        messages = []
        try:
            while len(messages) < count:
                messages.append(self.heard[client].get(timeout=PATIENCE_S))
        except queue.Empty:
            pass
        return sorted(messages)
