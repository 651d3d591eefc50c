"""The vector loops give the bytes of the portable ones. qemu plays each kind of processor."""

import pathlib
import subprocess

import pytest

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
LOOPS = ROOT / "server" / "machine" / "types" / "vectors"


def compare(tmp_path, architecture, processor, portable=LOOPS / "portable.c"):
    program = tmp_path / "equal_bytes"
    subprocess.run([f"{architecture}-linux-gnu-gcc", "-std=c2x", "-O2", "-static", f"-I{ROOT}",
                    HERE / "equal_bytes.c", LOOPS / "avx2.c", LOOPS / "neon.c", portable,
                    "-o", program], check=True)
    return subprocess.run([f"qemu-{architecture}", "-cpu", processor, program], text=True,
                          stdout=subprocess.PIPE).stdout


@pytest.mark.parametrize("architecture, processor, chosen", [
    ("x86_64", "max", "vectors"), ("x86_64", "qemu64", "portable"),
    ("aarch64", "cortex-a53", "vectors")])
def test_the_chosen_loops_give_equal_bytes(tmp_path, architecture, processor, chosen):
    assert compare(tmp_path, architecture, processor) == f"{chosen}\n"


def test_a_wrong_loop_is_found(tmp_path):
    wrong = tmp_path / "wrong.c"
    wrong.write_text((LOOPS / "portable.c").read_text().replace("3] << 2", "3] << 3"))
    assert "pack differs" in compare(tmp_path, "aarch64", "cortex-a53", wrong)
