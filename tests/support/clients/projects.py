"""The projects of docs/guide/examples/projects, built outside the checkout."""

import os
import re
import shutil
import subprocess

from kvcluster import KVCTL, PATIENCE_S, ROOT

PROJECTS = ROOT / "docs" / "guide" / "examples" / "projects"
VERSION = re.search(r"^project\(kvd VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text(), re.M)[1]
# What docs/guide/building.md asks for, with the modules that these need in turn.
LIBKV_MODULES = ("libuv", "liblz4", "libprotobuf-c", "libxxhash", "openssl", "libssl", "libcrypto")


def run(*command, cwd=None, **environment):
    """Returns what the command printed; fails with that if the command fails."""
    result = subprocess.run([str(word) for word in command], cwd=cwd, text=True,
                            env={**os.environ, **{k: str(v) for k, v in environment.items()}},
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert result.returncode == 0, result.stdout[-8000:]
    return result.stdout


def copy(name, folder):
    return shutil.copytree(PROJECTS / name, folder / name)


def only_modules_of_libkv(folder):
    """Returns an environment in which pkg-config finds no library of the server or the tests."""
    modules = folder / "modules"
    modules.mkdir()
    for name in LIBKV_MODULES:
        shutil.copy(run("pkg-config", "--path", name).strip(), modules)
    return {"PKG_CONFIG_LIBDIR": modules, "PKG_CONFIG_PATH": ""}


def needs_shared_libkv(program):
    return "[libkv.so" in run("readelf", "--dynamic", program)


def check_visit(program, cluster):
    """Runs the program of a project, and finds its write in the cluster."""
    endpoints = cluster.endpoints()
    result = subprocess.run([program, endpoints], capture_output=True, text=True, env={},
                            timeout=PATIENCE_S)
    assert result.returncode == 0, result.stderr
    assert result.stdout == "visit " + run(KVCTL, "--endpoints", endpoints, "get", "visits")
