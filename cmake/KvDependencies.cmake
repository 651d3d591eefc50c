# Every library that kvd links, as an imported target; the Debian packages are installed by deploy/deps.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

# Those of libkv. libkv.pc.in and kvdConfig.cmake.in in client/ name them for its users.
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv>=1.44)
pkg_check_modules(LZ4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(PROTOBUF_C REQUIRED IMPORTED_TARGET libprotobuf-c>=1.4)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl>=3.0)
find_program(KV_PROTOC_C protoc-c REQUIRED)
if(NOT KV_PROGRAMS)
    return()
endif()

# libraft is linked statically, and is exactly this version: kvd reads fields of its structures, and another
# version may free memory differently under the same soname.
set(KV_RAFT_VERSION 0.22.1)
pkg_check_modules(RAFT raft)
if(NOT RAFT_FOUND)
    message(FATAL_ERROR "libraft is not installed: run deploy/deps")
endif()
if(RAFT_VERSION VERSION_LESS KV_RAFT_VERSION)
    message(FATAL_ERROR "libraft ${RAFT_VERSION} is too old, kvd needs ${KV_RAFT_VERSION}: older ones (Debian 12's own "
                        "0.15 among them) can lose acknowledged writes and lack the raft_step() core that kvd drives. "
                        "Run deploy/deps: it installs the right one from the backports of your own mirror.")
elseif(NOT RAFT_VERSION VERSION_EQUAL KV_RAFT_VERSION)
    message(FATAL_ERROR "libraft ${RAFT_VERSION} is too new, kvd needs ${KV_RAFT_VERSION}: a newer one owns and frees "
                        "memory by other rules. Run deploy/deps: it installs the right one.")
endif()
find_library(KV_RAFT_ARCHIVE libraft.a HINTS ${RAFT_LIBDIR} ${RAFT_LIBRARY_DIRS})
if(NOT KV_RAFT_ARCHIVE)
    message(FATAL_ERROR "libraft.a is not beside libraft ${RAFT_VERSION}: run deploy/deps, or build libraft with "
                        "--enable-static")
endif()

# Lua is a part of the state machine. So it is linked statically, and is exactly this version, the last of 5.1.
pkg_check_modules(LUA REQUIRED lua5.1=5.1.5)
find_library(KV_LUA_ARCHIVE liblua5.1.a HINTS ${LUA_LIBDIR} ${LUA_LIBRARY_DIRS} REQUIRED)

pkg_check_modules(ISAL REQUIRED IMPORTED_TARGET libisal)
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
pkg_check_modules(EDIT REQUIRED IMPORTED_TARGET libedit)
pkg_check_modules(SYSTEMD REQUIRED IMPORTED_TARGET libsystemd)
pkg_check_modules(ARGON2 REQUIRED IMPORTED_TARGET libargon2)
pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2>=1.52)
pkg_check_modules(CMOCKA IMPORTED_TARGET cmocka)
add_library(Kv::Raft STATIC IMPORTED GLOBAL)
set_target_properties(Kv::Raft PROPERTIES
    IMPORTED_LOCATION ${KV_RAFT_ARCHIVE}
    INTERFACE_INCLUDE_DIRECTORIES "${RAFT_INCLUDE_DIRS}"
    INTERFACE_LINK_LIBRARIES "PkgConfig::UV;PkgConfig::LZ4")
