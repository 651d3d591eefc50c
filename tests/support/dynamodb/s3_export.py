"""Writes the files of DynamoDB's export to S3."""

import base64
import gzip
import hashlib
import json

KEY = "AWSDynamoDB/01700000000000-0a1b2c3d"


def write(bucket, *files):
    """Returns the folder of the manifests. files: lists of items in typed JSON."""
    folder = bucket / KEY
    (folder / "data").mkdir(parents=True)
    with open(folder / "manifest-files.json", "w") as manifest:
        for number, items in enumerate(files):
            lines = "".join(json.dumps({"Item": one}, ensure_ascii=False) + "\n" for one in items)
            data = gzip.compress(lines.encode(), 1)
            key = f"{KEY}/data/{number}.json.gz"
            (bucket / key).write_bytes(data)
            checksum = base64.b64encode(hashlib.md5(data).digest()).decode()
            print(json.dumps({"itemCount": len(items), "md5Checksum": checksum,
                              "dataFileS3Key": f"nightly/{key}"}), file=manifest)
    summary = {"version": "2020-06-30", "itemCount": sum(map(len, files)),
               "outputFormat": "DYNAMODB_JSON", "exportType": "FULL_EXPORT"}
    (folder / "manifest-summary.json").write_text(json.dumps(summary))
    return folder
