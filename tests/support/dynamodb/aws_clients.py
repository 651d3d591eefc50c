"""Amazon's clients and dynalite, on loopback only.

A client without an endpoint would call Amazon, with the credentials of whoever runs the tests. So
all tests get their clients here. An `endpoint` is a port of loopback, or a URL with that host.

Only boto3 is among the packages of `deploy/deps --test`. A file that uses awscli, Node.js or
dynalite needs the label `clients`: its name contains `clients` or `dynalite`.
"""

import contextlib
import os
import re
import subprocess
from pathlib import Path

from dynamo import REGION
from kvcluster import HOST, PATIENCE_S
from node_package import pinned_modules

DUMMY_KEYS = ("dummy", "dummy")


def url(endpoint):
    """Returns the URL. Raises ValueError for any host but loopback."""
    text = f"http://{HOST}:{endpoint}" if isinstance(endpoint, int) else endpoint
    if not re.fullmatch(r"https?://(127\.0\.0\.1|localhost):\d+/?", text):
        raise ValueError(f"not an endpoint on loopback: {endpoint}")
    return text


def environment(endpoint, keys=DUMMY_KEYS):
    """Returns the environment of a client, without this host's settings for AWS and its proxies.

    The program must pass DYNAMODB_ENDPOINT to its SDK: older ones ignore AWS_ENDPOINT_URL."""
    kept = {name: value for name, value in os.environ.items()
            if not re.fullmatch("aws_.*|.*_proxy", name.lower())}
    return {**kept, "DYNAMODB_ENDPOINT": url(endpoint), "AWS_ENDPOINT_URL": url(endpoint),
            "AWS_ACCESS_KEY_ID": keys[0], "AWS_SECRET_ACCESS_KEY": keys[1],
            "AWS_REGION": REGION, "AWS_DEFAULT_REGION": REGION, "AWS_PAGER": "",
            "AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull, "BOTO_CONFIG": os.devnull}


def boto(endpoint, keys=DUMMY_KEYS, resource=False, verify=None, service="dynamodb", **config):
    """Returns a client of boto3, or a resource. config: for botocore's Config."""
    from unittest import mock  # these are slow to import

    import boto3
    from botocore.config import Config

    def check_host(request, **_):
        url(request.url)

    with mock.patch.dict(os.environ, environment(endpoint, keys), clear=True):
        session = boto3.Session(*keys)
        session.events.register("before-send", check_host)
        make = session.resource if resource else session.client
        return make(service, endpoint_url=url(endpoint), verify=verify, config=Config(**config))


def run(endpoint, *command, keys=DUMMY_KEYS):
    """Runs a program in the environment of a client. Returns the CompletedProcess."""
    return subprocess.run(command, env=environment(endpoint, keys), text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=4 * PATIENCE_S)


def awscli(endpoint, *words, keys=DUMMY_KEYS):
    """Runs Debian's `aws dynamodb WORDS`. Returns the CompletedProcess."""
    return run(endpoint, "/usr/bin/aws", "dynamodb", *words, "--endpoint-url", url(endpoint),
               keys=keys)


def node_modules():
    return pinned_modules(Path(__file__).with_name("package.json"))


def nodejs(endpoint, script, *arguments, keys=DUMMY_KEYS):
    """Runs a script that can `require` the packages. It must succeed. Returns its output."""
    result = run(endpoint, "env", f"NODE_PATH={node_modules()}", "node", script, *arguments,
                 keys=keys)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@contextlib.contextmanager
def dynalite():
    """Yields the port of a dynalite that keeps its tables in memory."""
    script = f"""
        const dynalite = require('dynalite');
        const server = dynalite({{createTableMs: 0, deleteTableMs: 0, updateTableMs: 0}});
        server.keepAliveTimeout = 0;
        server.listen(0, '{HOST}', () => console.log(`${{server.address().port}}`));
        process.stdin.on('end', process.exit).resume();"""
    with subprocess.Popen(["node", "-e", script], cwd=node_modules().parent,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield int(process.stdout.readline())
        finally:
            process.kill()
