"""What programs compiled with libkv's headers know of it: sizes and fields of structs, numbers of
enums, by the debug information that the compiler writes for the headers."""

import pathlib
import re
import subprocess
import sys
import tempfile

# Of the present SOVERSION, which is its first line.
KEPT = pathlib.Path(__file__).parents[2] / "fixtures" / "libkv-layouts"
SOURCE = (
    "#include <kv/kv.h>\n#include <kv/async.h>\n#include <kv/kv.pb-c.h>\n#include <kv/status.h>\n"
)
ENTRY = re.compile(r"^ <(\w+)><(\w+)>: Abbrev Number: \d+(?: \((\w+)\))?")
ATTRIBUTE = re.compile(
    r"^    <\w+> +(DW_AT_\w+) *: (?:\(indirect[^)]*\): |\(indexed[^)]*\): )?(.*?)\s*$"
)


class Entry:
    def __init__(self, depth, tag):
        self.depth = depth
        self.tag = tag[7:]
        self.attributes = {}
        self.children = []

    def number(self, name, default=0):
        return int(self.attributes.get("DW_AT_" + name, str(default)).split()[0], 0)


def read_entries(text):
    """By their offsets; each has its children."""
    entries, parents = {}, []
    entry = None
    for line in text.splitlines():
        if found := ENTRY.match(line):
            depth, offset, tag = int(found[1], 16), found[2], found[3]
            del parents[depth:]
            entry = None
            if tag:
                entry = entries[offset] = Entry(depth, tag)
                if parents:
                    parents[-1].children.append(entry)
                parents.append(entry)
        elif entry and (found := ATTRIBUTE.match(line)):
            entry.attributes[found[1]] = found[2]
    return entries


class Types:
    def __init__(self, entries):
        self.entries = entries

    def of(self, entry):
        reference = entry.attributes.get("DW_AT_type")
        return self.entries[reference.strip("<>").removeprefix("0x")] if reference else None

    def size(self, entry):
        if entry.tag == "array_type":
            for part in entry.children:
                return (part.number("upper_bound", -1) + 1) * self.size(self.of(entry))
        if "DW_AT_byte_size" in entry.attributes:
            return entry.number("byte_size")
        return self.size(self.of(entry))

    def name(self, entry):
        if entry is None:
            return "void"
        own = entry.attributes.get("DW_AT_name")
        if entry.tag == "pointer_type":
            return self.name(self.of(entry)) + " *"
        if entry.tag == "const_type":
            return "const " + self.name(self.of(entry))
        if entry.tag == "array_type":
            return self.name(self.of(entry)) + "".join(
                f"[{part.number('upper_bound', -1) + 1}]" for part in entry.children
            )
        if entry.tag == "subroutine_type":
            parameters = [self.name(self.of(part)) for part in entry.children]
            return f"{self.name(self.of(entry))}({', '.join(parameters)})"
        kind = {
            "structure_type": "struct ",
            "union_type": "union ",
            "enumeration_type": "enum ",
        }.get(entry.tag, "")
        return kind + (own or "{}")

    def fields(self, entry, base=0, prefix=""):
        """(offset, size, name, type); those of parts without a type name one by one."""
        for part in entry.children:
            kind = self.of(part)
            offset = base + part.number("data_member_location")
            name = prefix + part.attributes.get("DW_AT_name", "")
            if kind.tag in ("structure_type", "union_type") and "DW_AT_name" not in kind.attributes:
                yield from self.fields(kind, offset, name + "." if name else "")
            elif "DW_AT_bit_size" in part.attributes:
                bit = part.number("data_bit_offset", part.number("bit_offset"))
                yield offset, f"bit {bit}", name, f"{self.name(kind)}:{part.number('bit_size')}"
            else:
                yield offset, self.size(kind), name, self.name(kind)


def is_ours(entry):
    return entry.attributes.get("DW_AT_name", "").lower().lstrip("_").startswith("kv_")


def read_layouts(includes):
    """{"struct x": (size, [fields])}, {"enum x": {name: number}} of the headers in these
    folders."""
    with tempfile.TemporaryDirectory() as directory:
        directory = pathlib.Path(directory)
        (directory / "headers.c").write_text(SOURCE)
        subprocess.run(
            [
                "cc",
                "-std=c11",
                "-g",
                "-gdwarf-4",
                "-fno-eliminate-unused-debug-types",
                "-c",
                "headers.c",
                *[f"-I{path}" for path in includes],
            ],
            cwd=directory,
            check=True,
        )
        text = subprocess.run(
            ["readelf", "--debug-dump=info", "headers.o"],
            cwd=directory,
            check=True,
            capture_output=True,
            text=True,
        ).stdout
    entries = read_entries(text)
    types = Types(entries)
    structs, enums = {}, {}
    for entry in entries.values():
        if entry.depth != 1 or not is_ours(entry) or "DW_AT_declaration" in entry.attributes:
            continue
        if entry.tag in ("structure_type", "union_type"):
            structs[types.name(entry)] = (types.size(entry), list(types.fields(entry)))
        elif entry.tag == "enumeration_type":
            enums[types.name(entry)] = {
                part.attributes["DW_AT_name"]: part.number("const_value") for part in entry.children
            }
    return structs, enums


def table(includes):
    """As text, for a file that is kept."""
    structs, enums = read_layouts(includes)
    lines = []
    for name, (size, fields) in sorted(structs.items()):
        lines.append(f"{name}: {size}")
        lines += [f"  {offset} {length} {field} {kind}" for offset, length, field, kind in fields]
    for name, numbers in sorted(enums.items()):
        lines.append(f"{name}:")
        lines += [f"  {field} {number}" for field, number in numbers.items()]
    return "\n".join(lines) + "\n"


def declarations(include):
    """Of all functions and objects in the headers kv/*.h of a folder: C that compiles behind
    headers that still have them."""
    found = []
    for header in sorted((pathlib.Path(include) / "kv").glob("*.h")):
        text = re.sub(r"/\*.*?\*/|//[^\n]*", "", header.read_text(), flags=re.DOTALL)
        text = re.sub(r"^#(.*\\\n)*.*$", "", text, flags=re.MULTILINE)
        text = re.sub(r'extern "C" \{|PROTOBUF_C__\w+_DECLS', "", text)
        while "{" in text:  # bodies, from the innermost
            text = re.sub(r"\{[^{}]*\}", "\0", text)
        for statement in re.split(r";|(?<=\0)\s*\n", text):
            statement = " ".join(statement.split())
            if "\0" not in statement and re.match(r"extern |(?!typedef|static)\w.*\(", statement):
                found.append(statement + ";")
    return "\n".join(found) + "\n"


def exports(library):
    """Names that a program can link to."""
    text = subprocess.run(
        ["nm", "-D", "--defined-only", library], check=True, capture_output=True, text=True
    ).stdout
    names = {line.split()[-1].split("@")[0] for line in text.splitlines()}
    return sorted(name for name in names if not name.startswith("LIBKV_"))


def soversion(library):
    text = subprocess.run(
        ["objdump", "-p", library], check=True, capture_output=True, text=True
    ).stdout
    return int(re.search(r"SONAME +libkv\.so\.(\d+)$", text, re.MULTILINE)[1])


def read_table(text):
    """{"struct x" or "enum x": its lines}"""
    return {part.split(":")[0]: part.splitlines() for part in re.split(r"\n(?=\S)", text)}


def changed(was, now):
    """Structs of one table that are others, or gone, in the other: compiled programs know them."""
    now = read_table(now)
    return [
        name
        for name, lines in read_table(was).items()
        if name.startswith(("struct", "union")) and not is_same(lines, now.get(name, []))
    ]


def is_same(was, now):
    """A further member of a union, such as a new command's in Request, moves and widens nothing."""
    place = re.compile(r"  \d+ (?:bit )?\d+ ")
    places = {place.match(line)[0] for line in was[1:]}
    return (
        was[:1] == now[:1]
        and set(was) <= set(now)
        and all(place.match(line)[0] in places for line in now[1:])
    )


def kept():
    """SOVERSION and table."""
    first, text = KEPT.read_text().split("\n", 1)
    return int(first.removeprefix("SOVERSION ")), text


def keep(prefix, library):
    number, now = soversion(library), table([prefix / "include"])
    kept_number, was = kept()
    if number <= kept_number and (others := changed(was, now)):
        sys.exit(f"raise kv_soversion in client/CMakeLists.txt first: other layout of {others}")
    KEPT.write_text(f"SOVERSION {number}\n{now}")


def main():
    """Of the libkv that is installed in PREFIX: keeps its layouts, for the tests; or, with a
    DIRECTORY, writes there layouts, declarations and exports."""
    prefix = pathlib.Path(sys.argv[1])
    (library,) = prefix.glob("lib*/**/libkv.so")
    if len(sys.argv) == 2:
        keep(prefix, library)
        return
    directory = pathlib.Path(sys.argv[2])
    (directory / "layouts").write_text(table([prefix / "include"]))
    (directory / "declarations").write_text(declarations(prefix / "include"))
    (directory / "exports").write_text("\n".join(exports(library)) + "\n")


if __name__ == "__main__":
    main()
