apiVersion: v2
name: kvd
description: A replicated, consistent key-value store for clients of Redis, etcd, Memcached and DynamoDB
type: application
# Both are the version of project() in CMakeLists.txt.
version: 0.13.0
appVersion: 0.13.0
keywords: [key-value, raft, redis, etcd, memcached, dynamodb]
