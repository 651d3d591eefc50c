file(GLOB kvraft_sources CONFIGURE_DEPENDS *.c wal/*.c snapshot/*.c io/*.c)
if(NOT kvraft_sources)
    return()
endif()
add_library(kvraft STATIC ${kvraft_sources})
target_link_libraries(kvraft PUBLIC kvproto kvtls PRIVATE Kv::Raft PkgConfig::UV PkgConfig::LZ4 PkgConfig::XXHASH
                             Threads::Threads)
