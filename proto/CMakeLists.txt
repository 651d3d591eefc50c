set(generated ${PROJECT_BINARY_DIR}/proto)
set(kvproto_generated)
foreach(name kv log peer)
    add_custom_command(
        OUTPUT ${generated}/${name}.pb-c.c ${generated}/${name}.pb-c.h
        COMMAND ${KV_PROTOC_C} --proto_path=${CMAKE_CURRENT_SOURCE_DIR} --c_out=${generated} ${name}.proto
        DEPENDS ${name}.proto
        VERBATIM)
    list(APPEND kvproto_generated ${generated}/${name}.pb-c.c)
endforeach()

add_custom_command(
    OUTPUT ${generated}/gates.inc ${generated}/gate_ends.inc
    COMMAND ${CMAKE_COMMAND} -DPROTO=${CMAKE_CURRENT_SOURCE_DIR}/kv.proto -DOUT=${generated}/gates.inc
            -DOUT_ENDS=${generated}/gate_ends.inc -P ${CMAKE_CURRENT_SOURCE_DIR}/gates.cmake
    DEPENDS kv.proto gates.cmake
    VERBATIM)

add_custom_target(kvproto_generate DEPENDS ${kvproto_generated} ${generated}/gates.inc)

# Generated code is not held to our warnings. Its objects are part of libkv.a too (client/CMakeLists.txt).
add_library(kvproto_messages OBJECT ${kvproto_generated})
add_dependencies(kvproto_messages kvproto_generate)
set_target_properties(kvproto_messages PROPERTIES POSITION_INDEPENDENT_CODE ON INTERPROCEDURAL_OPTIMIZATION OFF)
target_include_directories(kvproto_messages PUBLIC ${PROJECT_BINARY_DIR})
target_link_libraries(kvproto_messages PUBLIC PkgConfig::PROTOBUF_C)
if(CMAKE_INTERPROCEDURAL_OPTIMIZATION)
    # A second compilation shows the descriptors to the linker's optimizer, for pack.c.
    add_library(kvproto_generated STATIC ${kvproto_generated})
    add_dependencies(kvproto_generated kvproto_generate)
    set_target_properties(kvproto_generated PROPERTIES POSITION_INDEPENDENT_CODE ON)
    target_compile_options(kvproto_generated PRIVATE -fno-strict-aliasing -ffp-contract=off)
    target_include_directories(kvproto_generated PUBLIC ${PROJECT_BINARY_DIR})
    target_link_libraries(kvproto_generated PUBLIC PkgConfig::PROTOBUF_C)
else()
    add_library(kvproto_generated STATIC)
    target_link_libraries(kvproto_generated PUBLIC kvproto_messages)
endif()

file(GLOB kvproto_sources CONFIGURE_DEPENDS *.c shards/*.c)
list(FILTER kvproto_sources EXCLUDE REGEX "/(json|log_copy)[.]c$")
add_library(kvproto STATIC ${kvproto_sources} ${generated}/gates.inc)
set_target_properties(kvproto PROPERTIES POSITION_INDEPENDENT_CODE ON)
target_link_libraries(kvproto PUBLIC kvcommon kvproto_generated PRIVATE PkgConfig::LZ4)
set_target_properties(kvproto PROPERTIES KV_LIBKV_SOURCES "${kvproto_sources}")

if(KV_PROGRAMS)
    # libkv does without these files, and so without what they need.
    target_sources(kvproto PRIVATE activity/join.c json.c log_copy.c names/key_name.c)
    target_link_libraries(kvproto PRIVATE m)
    target_include_directories(kvproto PRIVATE ${XXHASH_INCLUDE_DIRS})
    # Commands, payloads and files of Redis; pure.
    file(GLOB_RECURSE kvredis_sources CONFIGURE_DEPENDS redis/*.c)
    add_library(kvredis STATIC ${kvredis_sources})
    target_link_libraries(kvredis PUBLIC kvproto PRIVATE PkgConfig::ISAL m)
endif()

# The messages of etcd's API, for server/api/etcd/services and kvctl.
add_custom_command(
    OUTPUT ${generated}/etcd.pb-c.c ${generated}/etcd.pb-c.h
    COMMAND ${KV_PROTOC_C} --proto_path=${CMAKE_CURRENT_SOURCE_DIR} --c_out=${generated} etcd.proto
    DEPENDS etcd.proto
    VERBATIM)
add_library(kvproto_etcd STATIC ${generated}/etcd.pb-c.c)
target_include_directories(kvproto_etcd PUBLIC ${PROJECT_BINARY_DIR})
target_link_libraries(kvproto_etcd PUBLIC PkgConfig::PROTOBUF_C)
