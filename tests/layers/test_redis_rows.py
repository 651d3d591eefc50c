"""The functions of Redis commands tell commands apart by the columns of their row."""

import os
import pathlib
import re

ROOT = pathlib.Path(os.environ.get("KVD_SOURCE_DIR", pathlib.Path(__file__).parents[2]))
MESSAGE = re.compile(r"kv_redis_write_error\(.*?\);", re.S)
SPELLING = re.compile(r"->command->(?:name|group|translate|render)\b|\bcall, 0, \"")


def spellings(source):
    return SPELLING.findall(MESSAGE.sub("", source))


def test_a_name_appears_only_in_messages():
    sources = sorted((ROOT / "proto" / "redis" / "data").glob("*.[ch]"))
    found = {path.name: spellings(path.read_text()) for path in sources}
    assert len(found) > 20
    assert {name: uses for name, uses in found.items() if uses} == {}, \
        "give the row a variant in proto/redis/table.h"


def test_a_spelling_is_seen():
    assert spellings("x = call->command->name[5] == 'x';")
    assert spellings('if (kv_redis_is(call, 0, "sort_ro")) {')
    assert not spellings('kv_redis_write_error(out,\n "ERR %s", call->command->name);')
