# On two cores, tests/run should take at most 13 minutes from a fresh clone. .ci/run should take at
# most 45 with warm caches, and 75 with cold ones.

# A plain tests/run leaves these out. Each takes about ten CPU seconds or more.
set_property(TEST
    fault/cluster_restart fault/full_disk fault/leader_leases fault/leases fault/libkv_failover fault/libkv_follow
    fault/file_systems fault/libkv_secured fault/power_cuts fault/stalled_disks
    fault/stream_readers fault/topic_streams fault/turns fault/watchers integration/alerts
    integration/all_or_nothing integration/answers integration/answers_in_pieces
    integration/apply integration/apply_shards
    integration/backup_folder integration/backup_follow integration/bad_input integration/blocked_log integration/configure
    integration/bench_cloud integration/hot_keys integration/incidents integration/record
    integration/console integration/crash_loop integration/dynamodb_cluster integration/dynamodb_expressions
    integration/dynamodb_http integration/dynamodb_partiql integration/dynamodb_storage integration/dynamodb_users
    integration/etcd_script integration/etcd_snapshot integration/etcd_snapshot_files
    integration/etcd_watch integration/hard_moves integration/http_port integration/inspect integration/keeper_expiry
    integration/kvctl_config integration/kvctl_files integration/kvctl_lock integration/kvctl_routing
    integration/kvctl_streams integration/kvctl_terminal integration/kvctl_users integration/libkv_released
    integration/lines integration/long_work
    integration/login integration/login_files integration/member_refusals integration/memcached_binary
    integration/move integration/move_newest integration/offsite integration/overload integration/peer_strangers
    integration/peer_tls integration/portable integration/projects integration/quiet_ranges
    integration/redis_admin integration/redis_cursors integration/redis_expiry integration/redisson
    integration/restored_revisions
    integration/redis_large integration/redis_long_strings integration/redis_newest integration/redis_one_address
    integration/redis_routing integration/redis_script_sizes integration/redis_drain integration/redis_staged integration/redis_semantics integration/redis_topology
    integration/redis_types integration/redis_users integration/rejoin integration/released integration/repair_from_set
    integration/running_clients integration/second_password integration/second_region integration/shard_backups integration/shard_commands
    integration/shard_links integration/shard_pubsub integration/short_history integration/silent_leader
    integration/snapshots integration/stored integration/timers integration/tls integration/user_work
    integration/vectors integration/work memory/counted
    memory/deletions memory/dynamodb_memory memory/memory memory/resharding memory/sizes memory/soak
    property/machine_expiry_test property/machine_list_test property/machine_packing_test
    property/machine_sessions_random_test property/machine_set_test property/machine_snapshot_damage_test
    property/machine_zset_test property/raft_snapshot_crash_test unit/node_bounds_test unit/node_counts_test
    unit/node_large_write_test unit/node_lease_test unit/node_snapshots_test unit/node_watch_bounds_test
    APPEND PROPERTY LABELS slow)

# .ci/run leaves these to .ci/nightly. They need the most data.
set_property(TEST
    integration/dynamodb_opentofu_clients integration/etcd_large integration/redis_memory_limits integration/redis_rdb
    integration/redis_sizes integration/released_sizes memory/counted_all memory/floods memory/large_commands
    APPEND PROPERTY LABELS slow heavy)
