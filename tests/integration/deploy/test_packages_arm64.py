"""The state machine for arm64 gives the pinned results of JSON commands. qemu runs it."""

import concurrent.futures
import os

from debian import ROOT
from projects import run

# Debian's gcc for arm64 does not know C23.
COMPILER = ["clang-22", "--target=aarch64-linux-gnu", "--no-default-config"]
PACKAGES = ["libcmocka0", "libisal2", "liblua5.1-0-dev", "liblz4-1", "libprotobuf-c1",
            "libxxhash0"]
TESTS = ROOT / "tests" / "unit" / "server" / "machine" / "commands"
SUPPORT = ROOT / "tests" / "support" / "c" / "machine"


def unpack_libraries(folder):
    """Returns their folder. The packages and the package lists of this machine stay as they are."""
    (folder / "lists" / "partial").mkdir(parents=True)
    apt = ["apt-get", "-q", "-oAPT::Architecture=arm64", "-oAPT::Architectures=arm64",
           f"-oDir::State::Lists={folder}/lists", f"-oDir::Cache={folder}",
           "-oDir::State::Status=/dev/null"]
    run(*apt, "update")
    run(*apt, "download", *PACKAGES, cwd=folder)
    for package in folder.glob("*.deb"):
        run("dpkg-deb", "--extract", package, folder)
    return folder / "usr" / "lib" / "aarch64-linux-gnu"


def generate_messages(folder):
    proto = ROOT / "proto"
    folder.mkdir()
    run("protoc-c", f"--c_out={folder}", "kv.proto", "log.proto", "peer.proto", cwd=proto)
    run("cmake", "-DPROTO=kv.proto", f"-DOUT={folder}/gates.inc",
        f"-DOUT_ENDS={folder}/gate_ends.inc", "-P", "gates.cmake", cwd=proto)
    return list(folder.glob("*.c"))


def compile_source(source, folder):
    """Optimizes only the code under test. Other headers than Lua's are those of this machine."""
    name = "_".join(source.parts[-4:])
    run(*COMPILER, "-std=c23", "-D_POSIX_C_SOURCE=200809L", "-fno-strict-aliasing",
        "-ffp-contract=off", "-O2" if "json" in name or "decimal" in name else "-O0",
        f"-I{ROOT}", f"-I{folder}", f"-I{folder}/usr/include/lua5.1",
        f"-I{folder}/usr/include/aarch64-linux-gnu", "-idirafter", "/usr/include",
        "-c", source, "-o", folder / f"{name}.o")
    return folder / f"{name}.o"


def test_json_commands_give_the_same_results(tmp_path):
    libraries = unpack_libraries(tmp_path)
    sources = [*generate_messages(tmp_path / "proto"), SUPPORT / "machine_rig.c",
               SUPPORT / "request_text.c"]
    for folder in ("common", "proto", "server/machine"):
        sources += (ROOT / folder).rglob("*.c")
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        objects = list(pool.map(lambda source: compile_source(source, tmp_path), sources))
    run("aarch64-linux-gnu-ar", "rcs", tmp_path / "machine.a", *objects)
    for name in ("machine_json_test", "machine_json_pinned_test"):
        run(*COMPILER, compile_source(TESTS / f"{name}.c", tmp_path), tmp_path / "machine.a",
            libraries / "liblua5.1.a", *libraries.glob("*.so.?"), "-lm", "-o", tmp_path / name)
        assert "PASSED" in run("qemu-aarch64", "-L", "/usr/aarch64-linux-gnu",
                               "-E", f"LD_LIBRARY_PATH={libraries}", tmp_path / name)
