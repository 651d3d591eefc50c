foreach(folder backups config machine node offline net api)
    file(GLOB_RECURSE ${folder}_sources CONFIGURE_DEPENDS ${folder}/*.c)
endforeach()
# The pure parts of APIs are libraries of their own: tests/layers checks their symbols.
file(GLOB etcd_sources CONFIGURE_DEPENDS api/etcd/services/*.c)
set(call_sources ${CMAKE_CURRENT_SOURCE_DIR}/net/calls/call.c)
file(GLOB memcached_sources CONFIGURE_DEPENDS api/memcached/commands/*.c)
list(APPEND net_sources ${api_sources} apis.c)
list(REMOVE_ITEM net_sources ${call_sources} ${etcd_sources} ${memcached_sources})
foreach(name backups config machine node offline net call etcd memcached)
    add_library(kv${name} STATIC ${${name}_sources})
endforeach()
# The console's page is part of the program.
set(console ${CMAKE_CURRENT_SOURCE_DIR}/api/admin/console)
file(GLOB console_page CONFIGURE_DEPENDS ${console}/page/*)
add_custom_command(OUTPUT console_files.c COMMAND ${CMAKE_COMMAND} -DOUTPUT=console_files.c -P ${console}/embed.cmake
                   DEPENDS ${console}/embed.cmake ${console_page} VERBATIM)
target_sources(kvnet PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/console_files.c)
target_link_libraries(kvcall PUBLIC kvproto)
target_link_libraries(kvetcd PUBLIC kvcall kvproto_etcd PRIVATE m)
target_link_libraries(kvmemcached PUBLIC kvproto PRIVATE m)
target_include_directories(kvmachine SYSTEM PUBLIC ${LUA_INCLUDE_DIRS})
# A copy of Lua that calls back into the machine (machine/script/lua/imports.h).
set(lua_copy ${CMAKE_CURRENT_BINARY_DIR}/libkvlua.a)
add_custom_command(OUTPUT ${lua_copy}
                   COMMAND ${CMAKE_COMMAND} -DINPUT=${KV_LUA_ARCHIVE} -DOUTPUT=${lua_copy} -DAR=${CMAKE_AR} -DNM=${CMAKE_NM}
                           -DOBJCOPY=${CMAKE_OBJCOPY} -P ${CMAKE_CURRENT_SOURCE_DIR}/machine/script/lua/imports.cmake
                   DEPENDS ${KV_LUA_ARCHIVE} machine/script/lua/imports.cmake machine/script/lua/imports.txt VERBATIM)
add_custom_target(kvlua_copy DEPENDS ${lua_copy})
add_library(Kv::Lua STATIC IMPORTED GLOBAL)
set_target_properties(Kv::Lua PROPERTIES IMPORTED_LOCATION ${lua_copy} INTERFACE_LINK_LIBRARIES "kvmachine;m")
add_dependencies(Kv::Lua kvlua_copy)
target_link_libraries(kvmachine PRIVATE Kv::Lua)
# A command that touches more than its rule names aborts (machine/store/cover.h).
if(KV_REACHED OR KV_SANITIZE STREQUAL "fuzz")
    target_compile_definitions(kvmachine PRIVATE KV_COVER_ENABLED)
endif()
target_link_libraries(kvmachine PUBLIC kvproto kvredis PRIVATE PkgConfig::XXHASH)
target_link_libraries(kvbackups PUBLIC kvproto PRIVATE kvraft)
target_link_libraries(kvconfig PUBLIC kvraft PRIVATE PkgConfig::YAML)
target_link_libraries(kvnode PUBLIC kvraft kvmachine PRIVATE PkgConfig::XXHASH)
target_link_libraries(kvoffline PUBLIC kvnode kvbackups kvconfig PRIVATE PkgConfig::XXHASH)
target_link_libraries(kvnet PUBLIC kvnode kvconfig kvredis kvetcd kvmemcached PRIVATE PkgConfig::ARGON2 PkgConfig::NGHTTP2 PkgConfig::UV Threads::Threads)

# Defaults of --data-dir and of the host in --client-listen, --peer-listen and --http-listen, where others fit better.
set(KV_DATA_DIR_DEFAULT "" CACHE STRING "Data directory when none is given")
set(KV_LISTEN_HOST_DEFAULT "" CACHE STRING "Address to listen on when none is given")
foreach(name KV_DATA_DIR_DEFAULT KV_LISTEN_HOST_DEFAULT)
    if(NOT "${${name}}" STREQUAL "")
        target_compile_definitions(kvconfig PRIVATE ${name}="${${name}}")
    endif()
endforeach()

add_executable(kvd main.c addresses.c member.c memory.c notify.c ports.c process.c security.c turn_cpu.c users.c warnings.c)
target_compile_definitions(kvd PRIVATE KVD_VERSION="${PROJECT_VERSION}")
target_link_libraries(kvd PRIVATE kvnet kvoffline PkgConfig::UV PkgConfig::SYSTEMD Threads::Threads)
if(KV_INSTALL)
    install(TARGETS kvd)
endif()
