"""The release. A test compares it with the version in CMakeLists.txt."""

__version__ = "0.13.0"
