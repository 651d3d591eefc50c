file(GLOB_RECURSE kvraft_sources CONFIGURE_DEPENDS *.c)
add_library(kvraft STATIC ${kvraft_sources})
target_link_libraries(kvraft PUBLIC kvproto kvtls PRIVATE Kv::Raft PkgConfig::UV PkgConfig::LZ4 PkgConfig::XXHASH
                             Threads::Threads)
