# libkv: static for our own programs and tests, shared for others; kvctl and kvbench beside it.
file(GLOB kv_sources CONFIGURE_DEPENDS *.c)

# The public headers <kv/status.h> and <kv/kv.pb-c.h> are made elsewhere in the tree.
set(kv_headers ${CMAKE_CURRENT_BINARY_DIR}/include)
configure_file(${CMAKE_SOURCE_DIR}/common/status.h ${kv_headers}/kv/status.h COPYONLY)

add_library(kv STATIC ${kv_sources})
set_target_properties(kv PROPERTIES POSITION_INDEPENDENT_CODE ON)
target_include_directories(kv PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/include ${kv_headers})
target_link_libraries(kv PUBLIC kvproto PRIVATE PkgConfig::UV PkgConfig::LZ4 Threads::Threads)

# Rises with each change of a struct that programs know (tests/integration/test_libkv_released.py compares). It begins the
# file's name, so that an installation leaves the library of older programs where it is.
set(kv_soversion 6)
# Only what an installed header declares, or libkv.map names, is exported.
file(GLOB kv_public_headers CONFIGURE_DEPENDS include/kv/*.h)
list(APPEND kv_public_headers ${CMAKE_SOURCE_DIR}/common/status.h)
set(kv_exports ${CMAKE_CURRENT_BINARY_DIR}/libkv.map)
add_custom_command(
    OUTPUT ${kv_exports}
    COMMAND ${CMAKE_COMMAND} -DMAP=${CMAKE_CURRENT_SOURCE_DIR}/libkv.map -DOUT=${kv_exports} "-DHEADERS=${kv_public_headers}"
            -P ${CMAKE_CURRENT_SOURCE_DIR}/exports.cmake
    DEPENDS libkv.map exports.cmake ${kv_public_headers}
    VERBATIM)
add_library(kv_shared SHARED ${kv_sources} ${kv_exports})
set_target_properties(kv_shared PROPERTIES
    OUTPUT_NAME kv VERSION ${kv_soversion}.${PROJECT_VERSION} SOVERSION ${kv_soversion} C_VISIBILITY_PRESET default
    LINK_DEPENDS ${kv_exports})
target_include_directories(kv_shared PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/include ${kv_headers})
target_link_libraries(kv_shared PRIVATE kvproto PkgConfig::UV PkgConfig::LZ4 Threads::Threads)
target_link_options(kv_shared PRIVATE -Wl,--version-script=${kv_exports})
configure_file(libkv.pc.in libkv.pc @ONLY)
install(TARGETS kv_shared)
install(DIRECTORY include/kv DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} FILES_MATCHING PATTERN *.h)
install(FILES ${kv_headers}/kv/status.h ${CMAKE_BINARY_DIR}/proto/kv.pb-c.h
        DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/kv)
install(FILES ${CMAKE_SOURCE_DIR}/proto/kv.proto DESTINATION ${CMAKE_INSTALL_DATADIR}/kvd)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/libkv.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)

# kvctl's parts are a library, so that tests/unit/kvctl_*_test.c reach them.
file(GLOB kvctl_sources CONFIGURE_DEPENDS kvctl/*.c)
list(FILTER kvctl_sources EXCLUDE REGEX "/main\\.c$")
if(kvctl_sources)
    add_library(kvkvctl STATIC ${kvctl_sources})
    target_link_libraries(kvkvctl PUBLIC kv PRIVATE PkgConfig::JANSSON PkgConfig::YAML PkgConfig::EDIT
                                           PkgConfig::UV PkgConfig::XXHASH m)
    set_source_files_properties(kvctl/run.c PROPERTIES COMPILE_DEFINITIONS KVCTL_VERSION_TEXT="${PROJECT_VERSION}")
    add_executable(kvctl kvctl/main.c)
    target_link_libraries(kvctl PRIVATE kvkvctl PkgConfig::UV Threads::Threads)
    install(TARGETS kvctl)
    install(FILES kvctl/completion.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions
            RENAME kvctl)
endif()

# The load generator. It loads etcd as well when nghttp2 is there (deploy/deps --bench).
file(GLOB kvbench_sources CONFIGURE_DEPENDS kvbench/*.c)
if(NOT NGHTTP2_FOUND)
    list(FILTER kvbench_sources EXCLUDE REGEX target_etcd)
endif()
add_executable(kvbench ${kvbench_sources})
target_link_libraries(kvbench PRIVATE kvproto)
if(NGHTTP2_FOUND)
    target_compile_definitions(kvbench PRIVATE KVBENCH_ETCD)
    target_link_libraries(kvbench PRIVATE PkgConfig::NGHTTP2)
endif()
install(TARGETS kvbench)
