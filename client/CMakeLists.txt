# libkv: `kv` for our own programs and tests, `kv_shared` and `kv_static` for others; kvctl and kvbench beside it.
file(GLOB_RECURSE kv_sources CONFIGURE_DEPENDS lib/*.c)

# The public headers <kv/status.h> and <kv/kv.pb-c.h> are made elsewhere in the tree.
set(kv_headers ${CMAKE_CURRENT_BINARY_DIR}/include)
configure_file(${PROJECT_SOURCE_DIR}/common/status.h ${kv_headers}/kv/status.h COPYONLY)
add_custom_command(
    OUTPUT ${kv_headers}/kv/kv.pb-c.h
    COMMAND ${CMAKE_COMMAND} -E copy ${PROJECT_BINARY_DIR}/proto/kv.pb-c.h ${kv_headers}/kv
    DEPENDS kvproto_generate ${PROJECT_BINARY_DIR}/proto/kv.pb-c.h
    VERBATIM)
add_custom_target(kv_headers DEPENDS ${kv_headers}/kv/kv.pb-c.h)

add_library(kv STATIC ${kv_sources})
set_target_properties(kv PROPERTIES POSITION_INDEPENDENT_CODE ON)
target_include_directories(kv PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/include ${kv_headers})
target_link_libraries(kv PUBLIC kvproto PRIVATE kvtls PkgConfig::UV PkgConfig::LZ4 Threads::Threads)

# Rises with each change of a struct that programs know (tests/integration/clients/test_libkv_released.py compares). It begins the
# file's name, so that an installation leaves the library of older programs where it is.
set(kv_soversion 13)
# Only what an installed header declares, or libkv.map names, is exported.
file(GLOB kv_public_headers CONFIGURE_DEPENDS include/kv/*.h)
list(APPEND kv_public_headers ${PROJECT_SOURCE_DIR}/common/status.h)
set(kv_exports ${CMAKE_CURRENT_BINARY_DIR}/libkv.map)
add_custom_command(
    OUTPUT ${kv_exports}
    COMMAND ${CMAKE_COMMAND} -DMAP=${CMAKE_CURRENT_SOURCE_DIR}/libkv.map -DOUT=${kv_exports} "-DHEADERS=${kv_public_headers}"
            -P ${CMAKE_CURRENT_SOURCE_DIR}/exports.cmake
    DEPENDS libkv.map exports.cmake ${kv_public_headers}
    VERBATIM)

# The archive holds all layers under libkv.
get_target_property(common_sources kvcommon KV_LIBKV_SOURCES)
get_target_property(tls_sources kvtls SOURCES)
get_target_property(proto_sources kvproto KV_LIBKV_SOURCES)
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_INTERPROCEDURAL_OPTIMIZATION)
    # Both libraries take the objects that the programs use.
    set(names ${common_sources} ${tls_sources} ${proto_sources})
    list(TRANSFORM names REPLACE "^.*/([^/]*)[.]c$" "\\1")
    list(JOIN names | names)
    set(shared_parts $<TARGET_OBJECTS:kv>)
    set(static_parts $<TARGET_OBJECTS:kv>)
    foreach(layer kvcommon kvtls kvproto)
        list(APPEND static_parts "$<FILTER:$<TARGET_OBJECTS:${layer}>,INCLUDE,/(${names})[.]c[.]o$>")
    endforeach()
else()
    # The sources are compiled again, because objects of link-time optimization suit only the compiler that made them.
    set(shared_parts ${kv_sources})
    set(static_parts ${kv_sources} ${common_sources} ${tls_sources} ${proto_sources})
endif()
add_library(kv_shared SHARED ${shared_parts} ${kv_exports})
set_target_properties(kv_shared PROPERTIES
    OUTPUT_NAME kv VERSION ${kv_soversion}.${PROJECT_VERSION} SOVERSION ${kv_soversion} C_VISIBILITY_PRESET default
    LINK_DEPENDS ${kv_exports})
target_link_libraries(kv_shared PRIVATE kvproto kvtls PkgConfig::UV PkgConfig::LZ4 Threads::Threads)
target_link_options(kv_shared PRIVATE -Wl,--version-script=${kv_exports})

add_library(kv_static STATIC ${static_parts} $<TARGET_OBJECTS:kvproto_messages>)
set_target_properties(kv_static PROPERTIES
    OUTPUT_NAME kv ARCHIVE_OUTPUT_DIRECTORY static POSITION_INDEPENDENT_CODE ON INTERPROCEDURAL_OPTIMIZATION OFF)
# An installed libkv gets its libraries from kvdConfig.cmake.in.
target_link_libraries(kv_static PRIVATE
    "$<BUILD_INTERFACE:kv_flags;PkgConfig::UV;PkgConfig::LZ4;PkgConfig::OPENSSL;Threads::Threads>")

foreach(library kv_shared kv_static)
    add_dependencies(${library} kv_headers)
    target_include_directories(${library} PRIVATE ${XXHASH_INCLUDE_DIRS}
                               PUBLIC "$<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include;${kv_headers}>")
    target_link_libraries(${library} PUBLIC $<BUILD_INTERFACE:PkgConfig::PROTOBUF_C>)
endforeach()
add_library(kvd::kv_static ALIAS kv_static)
if(BUILD_SHARED_LIBS)
    add_library(kvd::kv ALIAS kv_shared)
else()
    add_library(kvd::kv ALIAS kv_static)
endif()

if(KV_INSTALL)
    include(install.cmake)
endif()
if(NOT KV_PROGRAMS)
    return()
endif()

# kvctl's parts are a library, so that tests/unit/kvctl_*_test.c reach them.
file(GLOB_RECURSE kvctl_sources CONFIGURE_DEPENDS kvctl/*.c)
list(FILTER kvctl_sources EXCLUDE REGEX "/main\\.c$")
if(kvctl_sources)
    add_library(kvkvctl STATIC ${kvctl_sources})
    target_link_libraries(kvkvctl PUBLIC kv PRIVATE kvoffline kvredis kvtls PkgConfig::YAML PkgConfig::EDIT
                                           PkgConfig::UV PkgConfig::XXHASH PkgConfig::NGHTTP2 kvproto_etcd m)
    set_source_files_properties(kvctl/table.c PROPERTIES COMPILE_DEFINITIONS KVCTL_VERSION_TEXT="${PROJECT_VERSION}")
    add_executable(kvctl kvctl/main.c)
    target_link_libraries(kvctl PRIVATE kvkvctl PkgConfig::UV Threads::Threads)
endif()

# The load generator.
file(GLOB_RECURSE kvbench_sources CONFIGURE_DEPENDS kvbench/*.c)
add_executable(kvbench ${kvbench_sources})
target_link_libraries(kvbench PRIVATE kvproto kvtls PkgConfig::NGHTTP2)

if(KV_INSTALL)
    install(TARGETS kvctl kvbench)
    install(FILES kvctl/completion.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions
            RENAME kvctl)
    install(FILES kvctl/completion.zsh DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/site-functions RENAME _kvctl)
    install(FILES kvctl/completion.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d
            RENAME kvctl.fish)
endif()
