"""Programs of tests/fault that use libkv's public headers alone."""

import functools
import json
import pathlib
import subprocess
import tempfile

from ended import SANITIZE
from kvcluster import BUILD, PATIENCE_S, ROOT, wait_for_count

FLAGS = {"": [], "address": ["-fsanitize=address,undefined"], "thread": ["-fsanitize=thread"]}
FOLDER = tempfile.TemporaryDirectory(prefix="kvd-programs-")


@functools.cache
def compiled(name):
    """Returns the path of tests/fault/NAME.c as a program, with the sanitizer of the build."""
    program = pathlib.Path(FOLDER.name, name)
    subprocess.run(["cc", "-O2", "-std=c23", "-Wall", "-Wextra", "-Werror",
                    "-D_POSIX_C_SOURCE=200809L", "-D_DEFAULT_SOURCE", *FLAGS[SANITIZE],
                    ROOT / "tests" / "fault" / f"{name}.c", "-o", program,
                    f"-I{ROOT}/client/include", f"-I{BUILD}/client/include", f"-L{BUILD}/client",
                    f"-Wl,-rpath,{BUILD}/client", "-lkv", "-lpthread"], check=True)
    return program


class Program:
    """Works until its input ends, and then prints its result as JSON."""

    def __init__(self, *command):
        self.process = subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def says(self, line):
        said = self.process.stdout.readline()
        assert said == f"{line}\n", said

    def result(self, last_input=""):
        output, _ = self.process.communicate(last_input, timeout=4 * PATIENCE_S)
        assert self.process.returncode == 0
        print(output)
        return json.loads(output)


class LibkvLoad(Program):
    """A program that writes to a cluster: libkv_load with so many threads, or another one."""

    def __init__(self, cluster, *arguments, program=None, endpoints=None):
        super().__init__(program or compiled("libkv_load"), endpoints or cluster.endpoints(),
                         *arguments or [16])
        self.cluster = cluster

    def __enter__(self):
        self.goes_on()
        return self

    def writes(self):
        return self.cluster.leader().ask_status().revision

    def goes_on(self, writes=500):
        """Waits for a leader, and for so many further writes."""
        wait_for_count(self.writes, self.writes() + writes + 1, "the load goes on")

    def finish(self, appends_min=200):
        """No request has failed, no read has missed a write, and each append is there once."""
        result = self.result()
        assert result["failed"] == result["lost"] == result["wrong"] == 0, result
        assert result["appended"] > appends_min, result
        return result
