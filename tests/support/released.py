"""What the programs of the first release stored, asked and answered: tests/fixtures/a35bb3f."""

import pathlib
import subprocess
import tarfile

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

FOLDER = pathlib.Path(__file__).parents[1] / "fixtures" / "a35bb3f"


def unpack(directory):
    """Directories, recordings and protocol files; segments stay sparse."""
    with tarfile.open(FOLDER / "nodes.tar.xz") as archive:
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
