"""The client without I/O: bytes, connection events and the time go in; bytes and answers come out.

The rules are those of libkv (docs/internals/client.md), and tests/scenarios holds both to them.
Times are milliseconds of one monotonic clock. Nothing here is thread-safe, or public.
"""
