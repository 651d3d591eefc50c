"""Loads the files of DynamoDB's "export to S3" into an existing table of kvd.

An item replaces the item with the same key, so a load that has stopped can be repeated.
"""

import argparse
import base64
import gzip
import hashlib
import json
import os
import sys
import zlib
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError, NoCredentialsError, ParamValidationError

SUMMARY = "manifest-summary.json"
BATCH_ITEMS = 25
# With JSON's escapes, a batch still stays below the 16 MiB of a request.
BATCH_BYTES = 1 << 20
LINE_BYTES_MAX = 8 << 20
COPY_AGAIN = "copy the export again, with `aws s3 sync`"
EXPORT_AGAIN = "make a full export in the format DynamoDB JSON"


class Failure(Exception):
    """Its message says where, what, and what to do."""


class Line(NamedTuple):
    place: str  # FILE:NUMBER
    size: int
    fields: dict[str, Any]


def decode_binaries(value: dict[str, Any]) -> dict[str, Any]:
    """boto3 wants bytes. An attribute with the name B or BS holds an object, and stays as it is."""
    if isinstance(value.get("B"), str):
        value["B"] = base64.b64decode(value["B"], validate=True)
    if isinstance(value.get("BS"), list):
        value["BS"] = [base64.b64decode(text, validate=True) for text in value["BS"]]
    return value


def parse(text: bytes, place: str) -> dict[str, Any]:
    if text.startswith(b"$ion"):
        raise Failure(f"{place}: this is Amazon Ion; {EXPORT_AGAIN}")
    try:
        fields = json.loads(text.decode("utf-8-sig"), object_hook=decode_binaries)
    except UnicodeError:
        raise Failure(f"{place}: this is not UTF-8; convert the file, or {COPY_AGAIN}")
    except (json.JSONDecodeError, RecursionError) as error:
        raise Failure(f"{place}: bad JSON ({getattr(error, 'msg', 'too deep')}); write one whole "
                      f"object a line and nothing else, or {COPY_AGAIN}")
    except (ValueError, TypeError):
        raise Failure(f"{place}: a binary value is not base64; {COPY_AGAIN}")
    if not isinstance(fields, dict):
        raise Failure(f"{place}: this is no JSON object; {COPY_AGAIN}")
    return fields


def read_lines(path: Path) -> Iterator[Line]:
    """Reads JSON lines, gzipped or not: some browsers unpack a download and keep its name."""
    number = 1
    with path.open("rb") as raw:
        file: Any = gzip.open(raw) if raw.peek().startswith(b"\x1f\x8b") else raw
        try:
            while text := file.readline(LINE_BYTES_MAX + 1):
                place = f"{path}:{number}"
                if len(text) > LINE_BYTES_MAX:
                    raise Failure(f"{place}: this is too long for an item; write one item a line")
                if text.strip():
                    yield Line(place, len(text), parse(text, place))
                number += 1
        except (EOFError, gzip.BadGzipFile, zlib.error) as error:
            raise Failure(f"{path}:{number}: bad gzip data ({error}); {COPY_AGAIN}")


def read_items(path: Path, expected: int | None) -> Iterator[Line]:
    count = 0
    for count, line in enumerate(read_lines(path), 1):
        if not isinstance(line.fields.get("Item"), dict):
            raise Failure(f'{line.place}: a line must be {{"Item": {{...}}}}; {EXPORT_AGAIN}')
        yield line
    if expected not in (None, count):
        raise Failure(f"{path}: {count} items, but the manifest says {expected}; {COPY_AGAIN}")


def check_file(path: Path, checksum: str) -> None:
    with path.open("rb") as file:
        digest = hashlib.file_digest(file, lambda: hashlib.md5(usedforsecurity=False)).digest()
    if base64.b64encode(digest).decode() != checksum:
        raise Failure(f"{path}: its MD5 checksum is not that of the manifest; {COPY_AGAIN}, "
                      "or name the data files to load them unchecked")


def check_export(folder: Path) -> dict[Path, int]:
    """Returns the data files of the one export below the folder, with their numbers of items."""
    found = sorted(folder.rglob(SUMMARY))
    if len(found) != 1:
        raise Failure(f"{folder}: {len(found)} files are named {SUMMARY}; "
                      "name the folder of one complete export, AWSDynamoDB/ID")
    summary = parse(found[0].read_bytes(), str(found[0]))
    for name, wanted in ("outputFormat", "DYNAMODB_JSON"), ("exportType", "FULL_EXPORT"):
        if summary.get(name, wanted) != wanted:
            raise Failure(f"{found[0]}: {name} is {summary[name]}; {EXPORT_AGAIN}")
    manifest = found[0].with_name("manifest-files.json")
    files = {}
    for line in read_lines(manifest):
        key, checksum, count = map(line.fields.get, ("dataFileS3Key", "md5Checksum", "itemCount"))
        if not (isinstance(key, str) and isinstance(checksum, str) and isinstance(count, int)):
            raise Failure(f"{line.place}: dataFileS3Key, md5Checksum or itemCount is missing or "
                          f"has the wrong type; {COPY_AGAIN}")
        path = manifest.parent / "data" / Path(key).name
        check_file(path, checksum)
        files[path] = count
    if sum(files.values()) != summary.get("itemCount"):
        raise Failure(f"{manifest}: {sum(files.values())} items, but itemCount of {SUMMARY} is "
                      f"{summary.get('itemCount')!r}; {COPY_AGAIN}")
    return files


def batches(lines: Iterable[Line]) -> Iterator[list[Line]]:
    batch: list[Line] = []
    for line in lines:
        batch.append(line)
        if len(batch) == BATCH_ITEMS or sum(each.size for each in batch) >= BATCH_BYTES:
            yield batch
            batch = []
    if batch:
        yield batch


def write(client: Any, table: str, batch: list[Line]) -> None:
    puts = [{"PutRequest": {"Item": line.fields["Item"]}} for line in batch]
    refusals = ClientError, ParamValidationError, RecursionError
    try:
        if not client.batch_write_item(RequestItems={table: puts})["UnprocessedItems"]:
            return
    except refusals:
        pass  # The error of a batch does not name the line. Single writes find it.
    for line in batch:
        try:
            client.put_item(TableName=table, Item=line.fields["Item"])
        except refusals as error:
            reason = " ".join(str(error).splitlines())
            raise Failure(f"{line.place}: {reason}; correct this, and repeat the load")


def load(client: Any, table: str, paths: list[Path]) -> None:
    try:
        client.describe_table(TableName=table)
    except client.exceptions.ResourceNotFoundException:
        raise Failure(f"there is no table {table}; create it with the keys of the exported table")
    files: dict[Path, int | None] = {}
    for path in paths:
        if path.name.startswith("manifest-"):
            path = path.parent
        if path.is_dir():
            files.update(check_export(path))
        else:
            files[path] = None
    loaded = 0
    for number, (path, expected) in enumerate(files.items(), 1):
        for batch in batches(read_items(path, expected)):
            write(client, table, batch)
            loaded += len(batch)
        print(f"{number} of {len(files)} files, {loaded} items", flush=True)
    # kvd's count is exact. With too few key attributes, items replace each other without an error.
    count = client.describe_table(TableName=table)["Table"]["ItemCount"]
    if count < loaded:
        raise Failure(f"{loaded} items were written, but {table} has {count}; give it the keys of "
                      "the exported table, and turn on its TTL only after the load")
    print(f"{table} has {count} items")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--endpoint-url", required=True, help="such as http://127.0.0.1:4700")
    parser.add_argument("--table-name", required=True)
    parser.add_argument("paths", metavar="PATH", type=Path, nargs="+",
                        help="the folder of an export, or data files without their manifests")
    options = parser.parse_args()
    if not options.endpoint_url.startswith(("http://", "https://")):
        parser.error("--endpoint-url must begin with http:// or https://")
    # The keys of an EC2 instance are of no use for kvd.
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    try:
        client = boto3.client("dynamodb", "us-east-1", endpoint_url=options.endpoint_url,
                              config=Config(retries={"mode": "legacy", "max_attempts": 7}))
        load(client, options.table_name, options.paths)
    except Failure as error:
        sys.exit(str(error))
    except NoCredentialsError:
        sys.exit("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; any do while kvd has no users")
    except (BotoCoreError, ClientError, ValueError) as error:
        sys.exit(f"{error}; check the endpoint, the table's name and the access key")
    except OSError as error:
        sys.exit(f"{error.filename}: {error.strerror}; check the path, or {COPY_AGAIN}")


if __name__ == "__main__":
    main()
