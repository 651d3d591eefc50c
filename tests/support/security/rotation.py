"""What the tests of a rotation share."""


def replace_file(path, text):
    """Changes a file in one step, as Kubernetes changes a Secret."""
    draft = path.with_suffix(".draft")
    draft.write_text(text + "\n")
    draft.replace(path)


def access_key_in(output):
    """Returns the id and the secret that `kvctl user access-key` has printed."""
    variables = dict(line.removeprefix("export ").split("=", 1) for line in output.splitlines())
    return variables["AWS_ACCESS_KEY_ID"], variables["AWS_SECRET_ACCESS_KEY"]
