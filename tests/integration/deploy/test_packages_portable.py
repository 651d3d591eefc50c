"""The portable archives that users make: by Docker, and by a cross compiler. qemu runs the second.

test_packages_release.py has the optimized one of deploy/release."""

import platform

import pytest

from debian import ROOT, own_mirror
from foreign import Foreign, obstacle
from projects import run
from test_compose import docker, make_base_image  # noqa: F401
from test_portable import TestAnyArchitecture  # noqa: F401


def build_by_docker(docker, folder):  # noqa: F811
    """In a clone such as git makes on Windows."""
    make_base_image(docker)
    run("git", "-c", "core.autocrlf=true", "clone", "--quiet", ROOT, folder)
    docker("docker", "build", "-f", "deploy/portable/Dockerfile", "--output", "build",
           "--build-arg", f"DEBIAN_MIRROR={own_mirror()}", "--build-arg", "DEB_BUILD_OPTIONS=noopt",
           ".", cwd=folder)
    return folder.glob("build/*")


@pytest.fixture(scope="module", params=["docker", "cross"])
def host(request, tmp_path_factory):
    if obstacle():
        pytest.skip(obstacle())
    folder, root = tmp_path_factory.mktemp("archive"), tmp_path_factory.mktemp("root")
    if request.param == "docker":
        return Foreign(root, *build_by_docker(request.getfixturevalue("docker"), folder))
    arch, cpu = ("arm64", "aarch64") if platform.machine() == "x86_64" else ("amd64", "x86_64")
    run(ROOT / "deploy/package", "--no-install", "--portable", "--arch", arch, "--output", folder,
        DEB_BUILD_OPTIONS="noopt")
    emulated = Foreign(root, *folder.glob(f"*-linux-{arch}.tar.gz"))
    emulated.emulate(f"qemu-{cpu}")
    return emulated
