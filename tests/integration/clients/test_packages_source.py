"""Projects that compile libkv themselves, without the libraries of the server and the tests."""

import pytest

import projects
from kvcluster import ROOT
from projects import check_visit, needs_shared_libkv, run


@pytest.fixture(scope="module")
def url(tmp_path_factory):
    """Of a repository with the files of the checkout, also those that are not committed."""
    folder = tmp_path_factory.mktemp("repository")
    run("git", "init", "--quiet", "--bare", "--initial-branch=main", folder)
    git = ["git", f"--git-dir={folder}", f"--work-tree={ROOT}"]
    run(*git, "add", "--all", cwd=ROOT)
    run(*git, "-c", "user.name=test", "-c", "user.email=test@kvd.example", "commit", "--quiet",
        "--no-gpg-sign", "--message=kvd", cwd=ROOT)
    return f"file://{folder}"


def build(project, *options):
    environment = projects.only_modules_of_libkv(project.parent)
    run("cmake", "-B", "build", *options, cwd=project, **environment)
    run("cmake", "--build", "build", "--parallel", "2", cwd=project, **environment)
    return project / "build" / "visits"


def test_fetch_content(url, cluster, tmp_path):
    program = build(projects.copy("fetch-content", tmp_path), "-G", "Unix Makefiles",
                    f"-DKVD_URL={url}")
    assert not needs_shared_libkv(program)
    assert [path.name for path in program.parent.rglob("lib*.[as]*")
            if path.suffix in (".a", ".so")] == ["libkv.a"]
    check_visit(program, cluster)


def test_add_subdirectory_with_a_shared_library(url, cluster, tmp_path):
    project = projects.copy("add-subdirectory", tmp_path)
    run("git", "clone", "--quiet", url, project / "kvd")
    program = build(project, "-G", "Ninja", "-DBUILD_SHARED_LIBS=ON")
    assert needs_shared_libkv(program)
    check_visit(program, cluster)
