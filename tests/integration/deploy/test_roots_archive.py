"""deploy/deps in a new root of Debian 12, after the mirror has dropped the backports."""

import http.server
import threading

import pytest

from debian import new_root, own_mirror


class Mirrors(http.server.BaseHTTPRequestHandler):
    """Redirects /NAME/PATH to this machine's mirror. Only /archive has the backports."""

    def do_GET(self):
        _, name, path = self.path.split("/", 2)
        is_dropped = "-backports/" in path and name != "archive"
        self.send_response(404 if is_dropped else 302)
        self.send_header("Location", f"{self.server.mirror}/{path}")
        self.send_header("Content-Length", "0")
        self.end_headers()


@pytest.fixture
def mirrors():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Mirrors) as server:
        server.mirror = own_mirror()
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_libraft_comes_from_the_archive(mirrors, tmp_path):
    with new_root(tmp_path / "root", "bookworm") as root:
        root.copy_sources()
        with pytest.raises(AssertionError, match="the PATH lacks GCC 16, CMake 4.4: install"):
            root.run("deploy/deps")
        root.install_toolchain()
        (root.folder / "etc/apt/sources.list").write_text(f"deb {mirrors}/mirror bookworm main\n")

        with pytest.raises(AssertionError, match="set KVD_DEBIAN_ARCHIVE"):
            root.run(f"KVD_DEBIAN_ARCHIVE={mirrors}/empty deploy/deps", with_network=True)
        assert not any((root.folder / "etc/apt/sources.list.d").iterdir())

        root.run(f"KVD_DEBIAN_ARCHIVE={mirrors}/archive deploy/deps", with_network=True)
        root.run("apt-get update --error-on=any", with_network=True)
        assert root.run("pkg-config --modversion raft") == "0.22.1\n"
