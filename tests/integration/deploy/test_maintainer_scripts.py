"""No step of dpkg deletes data. test_packages_debian.py shows the same with the real packages."""

import os
import subprocess

import pytest

from debian import ROOT

DIRECTORIES = ("var/lib/kvd", "var/lib/kvd-backup", "var/lib/kvd-standby", "var/log/kvd")
STEPS = ["prerm upgrade 2", "postrm upgrade 2", "postinst configure 1", "postinst abort-upgrade 2",
         "prerm remove", "postrm remove", "postrm purge"]


@pytest.mark.parametrize("step", STEPS)
def test_data_is_kept(tmp_path, step):
    root, stand_ins = tmp_path / "root", tmp_path / "bin"
    for directory in DIRECTORIES:
        (root / directory).mkdir(parents=True)
        (root / directory / "file").write_text("data")
    stand_ins.mkdir()
    for name in ("systemd-sysusers", "systemctl", "deb-systemd-helper", "deb-systemd-invoke"):
        (stand_ins / name).symlink_to("/bin/true")
    script, *arguments = step.split()
    subprocess.run([ROOT / "deploy/debian/kvd" / script, *arguments], check=True,
                   env={"DPKG_ROOT": root, "PATH": f"{stand_ins}:{os.environ['PATH']}"})
    kept = [(root / directory / "file").read_text() for directory in DIRECTORIES]
    assert kept == ["data"] * len(DIRECTORIES)
