"""Runs the command of a unit under the filter of system calls that systemd 239 makes of its lines.

As a program, this file loads that filter and runs a command: ERROR CALL,CALL,... COMMAND...
"""

import contextlib
import ctypes
import errno
import os
import pathlib
import re
import subprocess
import sys

import yaml

KNOWN = {name: set(words.split()) for name, words in
         yaml.safe_load(pathlib.Path(__file__).with_suffix(".yaml").read_text()).items()}
# The actions of seccomp.h.
KILL_PROCESS, ERRNO, ALLOW = 0x80000000, 0x00050000, 0x7FFF0000


class Unit:
    """`places` maps folders that the unit names to those of the test."""

    def __init__(self, path, places, log):
        self.places, self.log = places, log
        self.lines = {}
        for name, value in re.findall(r"^(\w+)=(.*)", path.read_text(), re.M):
            self.lines.setdefault(name, []).append(value)

    def place(self, text):
        return re.sub("|".join(self.places), lambda match: str(self.places[match[0]]), text)

    def allowed_calls(self):
        calls = set()
        for line in self.lines["SystemCallFilter"]:
            named = {call for word in line.removeprefix("~").split()
                     for call in (KNOWN[word] if word.startswith("@") else [word])}
            calls = calls - named if line.startswith("~") else calls | named
        return calls

    def environment(self):
        lines = [self.place(line) for line in self.lines.get("Environment", [])]
        for name in self.lines.get("EnvironmentFile", []):
            lines += pathlib.Path(self.place(name.removeprefix("-"))).read_text().splitlines()
        return {"PATH": "/usr/bin:/bin", **dict(line.split("=", 1) for line in lines)}

    @contextlib.contextmanager
    def running(self, **variables):
        (line,) = self.lines["ExecStart"]
        command = [self.place(word) for word in line.split()]
        if "SystemCallFilter" in self.lines:
            error = "".join(self.lines.get("SystemCallErrorNumber", []))
            command = [sys.executable, __file__, error, ",".join(self.allowed_calls()), *command]
        with open(self.log, "a") as log, subprocess.Popen(
                command, env=self.environment() | variables, cwd=self.log.parent,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log) as process:
            try:
                yield process
            finally:
                process.kill()


def confine(error, calls):
    library = ctypes.CDLL("libseccomp.so.2")
    library.seccomp_init.restype = ctypes.c_void_p
    refusal = ERRNO | getattr(errno, error) if error else KILL_PROCESS
    context = ctypes.c_void_p(library.seccomp_init(ctypes.c_uint32(refusal)))
    for call in calls:
        # A negative number is a call that this architecture lacks.
        if (number := library.seccomp_syscall_resolve_name(call.encode())) >= 0:
            assert library.seccomp_rule_add(context, ALLOW, number, 0) == 0
    assert library.seccomp_load(context) == 0


if __name__ == "__main__":
    confine(sys.argv[1], sys.argv[2].split(","))
    os.execv(sys.argv[3], sys.argv[3:])
