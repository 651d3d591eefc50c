file(GLOB_RECURSE kvcommon_sources CONFIGURE_DEPENDS *.c)
# libkv does without these files, and so without their libraries.
set(for_programs "/(crc32c|dial|geohash|json[_/][a-z]+|names|portable_math|prefixes|region|sha1|yaml_problem)[.]c$")
set(kvcommon_libkv_sources ${kvcommon_sources})
list(FILTER kvcommon_libkv_sources EXCLUDE REGEX ${for_programs})
list(FILTER kvcommon_sources INCLUDE REGEX ${for_programs})

add_library(kvcommon STATIC ${kvcommon_libkv_sources})
set_target_properties(kvcommon PROPERTIES POSITION_INDEPENDENT_CODE ON KV_LIBKV_SOURCES "${kvcommon_libkv_sources}")
target_link_libraries(kvcommon PUBLIC kv_flags PRIVATE PkgConfig::PROTOBUF_C Threads::Threads)
if(KV_PROGRAMS)
    target_sources(kvcommon PRIVATE ${kvcommon_sources})
    target_link_libraries(kvcommon PRIVATE PkgConfig::ISAL m)
endif()
if(KV_SANITIZE STREQUAL "thread")
    target_sources(kvcommon PRIVATE ${PROJECT_SOURCE_DIR}/cmake/tsan_syscall.c)
    # Otherwise the linker leaves it in the archive: only libuv calls it.
    target_link_options(kvcommon INTERFACE LINKER:--undefined=syscall)
endif()
