"""The router of a sharded cluster (docs/internals/shards/routers.md).

It stands above the core, with a session for each shard. Like the core it has no I/O, and is neither
thread-safe nor public.
"""
