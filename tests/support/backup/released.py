"""What the programs of the releases stored, asked and answered: tests/fixtures/COMMIT."""

import collections
import pathlib
import subprocess
import tarfile

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

FIXTURES = pathlib.Path(__file__).parents[2] / "fixtures"
Release = collections.namedtuple("Release", "name commit machine_version")
FIRST = Release("0.1.0", "a35bb3f", 1)
TENTH = Release("0.10.0", "1e0d0cec", 10)
ELEVENTH = Release("0.11.0", "7a33d8d1", 11)
TWELFTH = Release("0.12.0", "2c9bc3db", 12)
ALL = [FIRST, TENTH, ELEVENTH, TWELFTH]


def name_of(release):
    """In the name of a test."""
    return release.name


def unpack(directory, release=FIRST):
    """Directories, recordings and protocol files; segments stay sparse."""
    with tarfile.open(FIXTURES / release.commit / "nodes.tar.xz") as archive:
        archive.extractall(directory)
    return directory


def read_proto(path):
    """Its descriptor."""
    output = path.with_suffix(".descriptor")
    subprocess.run(
        ["protoc", f"--proto_path={path.parent}", f"--descriptor_set_out={output}", path.name],
        check=True,
    )
    return descriptor_pb2.FileDescriptorSet.FromString(output.read_bytes()).file[0]


class Messages:
    """Those of a protocol file as attributes, whatever else the process knows under the same
    names."""

    def __init__(self, path):
        self.file = read_proto(path)
        self.pool = descriptor_pool.DescriptorPool()
        self.pool.Add(self.file)

    def __getattr__(self, name):
        """Keeps the class: older versions of protobuf make it again on each call, with the classes
        of all its fields."""
        setattr(self, name, self.make_class(name))
        return getattr(self, name)

    def make_class(self, name):
        descriptor = self.pool.FindMessageTypeByName(f"{self.file.package}.{name}")
        if hasattr(message_factory, "GetMessageClass"):
            return message_factory.GetMessageClass(descriptor)
        return message_factory.MessageFactory(self.pool).GetPrototype(descriptor)


def read_as_then(message_class, data):
    """As a program of then reads it: it knows nothing of later fields."""
    message = message_class.FromString(data)
    message.DiscardUnknownFields()
    return message
