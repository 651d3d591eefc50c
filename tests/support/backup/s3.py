"""A local S3 server, and keys of age. The server is a newer rclone: Debian 12's cannot serve S3."""

import socket
import subprocess

import newest
from kvcluster import HOST, free_ports, wait_until


def age_key(path):
    """Writes a private key, and returns its public key."""
    subprocess.run(["age-keygen", "-o", path], check=True, capture_output=True)
    return subprocess.check_output(["age-keygen", "-y", path], text=True).strip()


class S3:
    """Has the bucket "backups". `variables` point kvd-backup and kvd-offsite at it."""

    def __init__(self, folder, host=HOST):
        self.program = newest.program("rclone")
        self.root = folder / "s3"
        self.prefix = self.root / "backups" / "orders"
        self.prefix.parent.mkdir(parents=True)
        self.address = host, free_ports(1)[0]
        self.process = None
        self.variables = {
            "KVD_BACKUP_REMOTE": "store:backups/orders",
            "RCLONE_CONFIG_STORE_TYPE": "s3",
            "RCLONE_CONFIG_STORE_PROVIDER": "Other",
            "RCLONE_CONFIG_STORE_ENDPOINT": "http://%s:%d" % self.address,
            "RCLONE_CONFIG_STORE_ACCESS_KEY_ID": "KEY_ID",
            "RCLONE_CONFIG_STORE_SECRET_ACCESS_KEY": "SECRET_KEY",
            "RCLONE_RETRIES": "1",
            "RCLONE_LOW_LEVEL_RETRIES": "1",
            "AWS_EC2_METADATA_DISABLED": "true",
        }

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()

    def start(self, *options):
        self.process = subprocess.Popen(
            [self.program, "serve", "s3", self.root, "--addr=%s:%d" % self.address, "--quiet",
             "--auth-key=KEY_ID,SECRET_KEY", "--config=/dev/null", "--dir-cache-time=0", *options],
            env={"HOME": str(self.root.parent)}, stdin=subprocess.DEVNULL)
        wait_until(self.listens, "the S3 server listens")

    def listens(self):
        assert self.process.poll() is None
        with socket.socket() as probe:
            return probe.connect_ex(self.address) == 0

    def stop(self):
        self.process.kill()
        self.process.wait()

    def objects(self):
        """Returns {name below the remote: its file}, ordered by name. Labels are left out."""
        return {str(path.relative_to(self.prefix)): path
                for path in sorted(self.prefix.rglob("*"))
                if path.is_file() and path.parent.name != "labels"}
