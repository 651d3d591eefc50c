# Unit and property tests: tests/{unit,property}/**/<library>_<what>_test.c, a program each, linked with kv<library>.
# Integration and fault tests: tests/{integration,fault}/**/test_*.py, one ctest test for each file.
# CONTRIBUTING.md lists the labels.

# Time limits only end what hangs; tests/run --long, which runs more of each, configures longer ones.
set(KV_TEST_PATIENCE 1 CACHE STRING "Factor of the tests' time limits")

# Gives a test its label and time limit, and a line in index.txt. There tests/run finds the tests of a file or folder,
# and the target that builds them.
function(kv_describe_test name label timeout_s file target)
    math(EXPR timeout_s "${timeout_s} * ${KV_TEST_PATIENCE}")
    set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT ${timeout_s})
    file(REAL_PATH ${file} file)
    file(REAL_PATH ${CMAKE_SOURCE_DIR} root)
    file(RELATIVE_PATH file ${root} ${file})
    set_property(GLOBAL APPEND_STRING PROPERTY KV_TEST_INDEX "${file} ${name} ${label} ${target}\n")
endfunction()

# lld links these 250 programs in a third of the time. It cannot optimize the objects of gcc across files.
include(CheckLinkerFlag)
set(lld -fuse-ld=lld -Wl,--threads=1)
check_linker_flag(C "${lld}" KV_HAS_LLD)
if(KV_HAS_LLD AND NOT CMAKE_INTERPROCEDURAL_OPTIMIZATION)
    add_link_options(${lld})
endif()
# For code that runs once: it compiles in a quarter of the time. The libraries keep their flags.
set(unoptimized $<$<CONFIG:RelWithDebInfo>:-O0>)

# Stand-ins for disk, network and clock, for the tests of the layers that reach the outside through
# raft/io/env.h.
file(GLOB_RECURSE support_sources CONFIGURE_DEPENDS support/c/*.c)
add_library(kv_test_support STATIC ${support_sources})
target_link_libraries(kv_test_support PUBLIC kvraft PRIVATE PkgConfig::CMOCKA Kv::Raft PkgConfig::UV)

add_subdirectory(sim)

function(kv_add_cmocka_test kind source)
    get_filename_component(name ${source} NAME_WE)
    string(REGEX MATCH "^[a-z]+" library ${name})
    set(target kv${library})
    if(library STREQUAL "client")
        set(target kv)
    elseif(library STREQUAL "sim")
        set(target kv_sim_check)
    elseif(library STREQUAL "node")
        set(target kvoffline)
    endif()
    if(NOT TARGET ${target})
        message(FATAL_ERROR "${source}: the name of a test begins with its library, and there is no ${target}")
    endif()
    add_executable(${name} ${source})
    if(kind STREQUAL "unit")
        target_compile_options(${name} PRIVATE ${unoptimized})
    endif()
    if(library MATCHES "^(machine|raft|node|net)$")
        target_link_libraries(${name} PRIVATE kv_test_support)
    elseif(library STREQUAL "etcd")
        target_link_libraries(${name} PRIVATE kv_test_support kvnode)
    elseif(library MATCHES "^(sim|memcached)$")
        target_link_libraries(${name} PRIVATE kvmachine)
    endif()
    target_link_libraries(${name} PRIVATE ${target} PkgConfig::CMOCKA PkgConfig::PROTOBUF_C PkgConfig::UV
                                          Kv::Raft m)
    add_test(NAME ${kind}/${name} COMMAND ${name})
    kv_describe_test(${kind}/${name} ${kind} 300 ${source} ${name})
endfunction()

foreach(kind unit property)
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${kind}/*_test.c)
    if(sources AND NOT CMOCKA_FOUND)
        message(FATAL_ERROR "cmocka is not installed: run deploy/deps --test, or configure with -DBUILD_TESTING=OFF")
    endif()
    foreach(source ${sources})
        kv_add_cmocka_test(${kind} ${source})
    endforeach()
endforeach()
add_test(NAME unit/gates COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DBINARY=${CMAKE_CURRENT_BINARY_DIR}
                                 -P ${CMAKE_CURRENT_SOURCE_DIR}/unit/proto/gates_test.cmake)
add_test(NAME unit/commands COMMAND ${CMAKE_COMMAND} -DCC=${CMAKE_C_COMPILER} -DSOURCE=${CMAKE_SOURCE_DIR}
                                    -DBINARY=${CMAKE_BINARY_DIR} -P ${CMAKE_CURRENT_SOURCE_DIR}/unit/proto/commands_test.cmake)
foreach(name gates commands)
    kv_describe_test(unit/${name} unit 300 unit/proto/${name}_test.cmake kvproto_generate)
endforeach()
# They compare pages of docs/ with the tables of options, and of commands of redis.
target_compile_definitions(node_config_test PRIVATE KV_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
target_compile_definitions(redis_docs_test PRIVATE KV_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
target_sources(client_script_test PRIVATE support/c/machine/request_text.c)
# It reads tests/scenarios.
target_compile_definitions(client_scenarios_test PRIVATE KV_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
# Logs of the releases, and what their machines made of them.
foreach(commit a35bb3f 1e0d0cec 7a33d8d1 2c9bc3db)
    set(released ${CMAKE_CURRENT_SOURCE_DIR}/fixtures/${commit}/machine.tar.xz)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${released})
    file(ARCHIVE_EXTRACT INPUT ${released} DESTINATION ${CMAKE_CURRENT_BINARY_DIR}/fixtures/${commit})
endforeach()
target_compile_definitions(machine_released_test PRIVATE KV_RELEASED_DIR="${CMAKE_CURRENT_BINARY_DIR}/fixtures")
target_compile_definitions(machine_history_test PRIVATE KV_FIXTURES_DIR="${CMAKE_CURRENT_SOURCE_DIR}/fixtures")
target_compile_definitions(machine_streams_test PRIVATE KV_FIXTURES_DIR="${CMAKE_CURRENT_SOURCE_DIR}/fixtures")
# Their allocations fail when they want them to.
foreach(test machine_memory_test raft_files_memory_test)
    target_link_options(${test} PRIVATE -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc)
endforeach()
target_link_options(common_names_test PRIVATE -Wl,--wrap=calloc)
target_link_options(net_http_test PRIVATE -Wl,--wrap=kv_login_of,--wrap=kv_login_begin)

# A raft/ whose memory the test gives, but for what queues writes for the log: without memory for that it asserts.
file(GLOB_RECURSE scarce_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/raft/*.c)
list(FILTER scarce_sources EXCLUDE REGEX "/raft/(io/|transport/|offline/inspect|wal/(wal|commit|segments)[.])[^/]*$")
target_sources(raft_memory_test PRIVATE ${scarce_sources})
target_compile_definitions(raft_memory_test PRIVATE malloc=scarce_malloc calloc=scarce_calloc realloc=scarce_realloc
                                                    raft_malloc=scarce_malloc)
get_target_property(scarce_libraries kvraft LINK_LIBRARIES)
target_link_libraries(raft_memory_test PRIVATE ${scarce_libraries})

# Its node is compiled anew, so that whatever gives it memory can refuse (node_memory_test.c).
if(TARGET node_memory_test)
    file(GLOB_RECURSE node_sources ${CMAKE_SOURCE_DIR}/server/node/*.c)
    target_sources(node_memory_test PRIVATE ${node_sources})
    target_link_libraries(node_memory_test PRIVATE PkgConfig::XXHASH)
    set_source_files_properties(${node_sources} PROPERTIES COMPILE_DEFINITIONS
        "malloc=scarce_malloc;calloc=scarce_calloc;realloc=scarce_realloc;raft_malloc=scarce_raft_malloc;\
kv_arena_alloc=scarce_arena_alloc;kv_buf_reserve=scarce_buf_reserve;kv_shared_new=scarce_shared_new;\
kv_machine_open=scarce_machine_open;kv_machine_view_open=scarce_view_open;kv_machine_loader_open=scarce_loader_open")
endif()

target_sources(node_idle_test PRIVATE ${CMAKE_SOURCE_DIR}/server/memory.c)

# A program of libkv's locks, barriers, elections and flags that the integration tests direct.
add_executable(kv_coordination_play integration/clients/coordination_play.c)
target_link_libraries(kv_coordination_play PRIVATE kv)

# Many clients of libkv that overload a node.
add_executable(kv_crowd integration/cluster/crowd.c)
target_link_libraries(kv_crowd PRIVATE kv PkgConfig::UV)

# The client of libkv in tests/lifecycle.
add_executable(kv_lifecycle_client lifecycle/clients/library.c)
target_link_libraries(kv_lifecycle_client PRIVATE kv)

# libkv's router in the scenarios of shards.
add_executable(kv_router_driver integration/shards/router_driver.c)
target_link_libraries(kv_router_driver PRIVATE kv)

# A state machine that measures the memory of each command.
add_executable(kv_counted_probe memory/counted_probe.c)
target_link_libraries(kv_counted_probe PRIVATE kvmachine PkgConfig::PROTOBUF_C PkgConfig::XXHASH)
target_link_options(kv_counted_probe PRIVATE -Wl,--wrap=kv_held_check,--wrap=kv_store_work,--wrap=kv_store_restore
                                             -Wl,--wrap=kv_arena_reset,--wrap=kv_pack_extract,--wrap=kv_redis_render)

# What the pytest files run or install. tests/break/run builds only this for them.
add_custom_target(pytest_programs)
add_dependencies(pytest_programs kvd kvctl kvbench kv_shared kv_static kv_coordination_play kv_crowd kv_check_history
                                 kv_lifecycle_client kv_router_driver kv_counted_probe)

# One ctest test for a pytest file; its single cases are counted by tests/run from the XML report.
# Debian's Python, since the modules come from Debian packages. Further arguments: test properties.
function(kv_add_pytest label file timeout_s)
    file(RELATIVE_PATH path ${CMAKE_CURRENT_SOURCE_DIR} ${file})
    string(REGEX REPLACE "^([a-z]+).*/test_(.*)\\.py$" "\\1/\\2" name ${path})
    string(REPLACE "/" "." report ${name})
    add_test(NAME ${name}
             COMMAND /usr/bin/python3 -m pytest -q -p no:cacheprovider -ra
                     --junitxml=${CMAKE_BINARY_DIR}/pytest/${report}.xml ${file}
             WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
    set(environment
        KVD_SOURCE_DIR=${CMAKE_SOURCE_DIR}
        KVD_BUILD_DIR=${CMAKE_BINARY_DIR}
        KVD_SANITIZE=${KV_SANITIZE}
        KVD_BIN=${CMAKE_BINARY_DIR}/server/kvd
        KVCTL_BIN=${CMAKE_BINARY_DIR}/client/kvctl
        KVBENCH_BIN=${CMAKE_BINARY_DIR}/client/kvbench
        KV_COORDINATION_PLAY_BIN=${CMAKE_BINARY_DIR}/tests/kv_coordination_play
        KV_CROWD_BIN=${CMAKE_BINARY_DIR}/tests/kv_crowd
        KV_CHECK_HISTORY_BIN=${CMAKE_BINARY_DIR}/tests/sim/kv_check_history
        PYTHONDONTWRITEBYTECODE=1)
    kv_describe_test(${name} ${label} ${timeout_s} ${file} pytest_programs)
    set_tests_properties(${name} PROPERTIES ${ARGN} ENVIRONMENT "${environment}")
    if(PROCESSORS IN_LIST ARGN)
        set_property(TEST ${name} APPEND PROPERTY LABELS alone)
    elseif(label MATCHES "^(unit|docs)$")
        set_property(TEST ${name} APPEND PROPERTY LABELS quick) # for tests/run --quick
    endif()
endfunction()

# More than there are: no other test runs meanwhile. tests/run finds these tests by their second label, alone.
set(alone PROCESSORS 1000)
# Long tests start first, so that no core is idle at the end.
set(early COST 100)
file(GLOB_RECURSE pytest_files CONFIGURE_DEPENDS layers/test_*.py integration/test_*.py fault/test_*.py fuzz/test_*.py memory/test_*.py
     lifecycle/test_*.py)
foreach(file ${pytest_files})
    if(file MATCHES "/layers/|/test_ledgers")
        kv_add_pytest(unit ${file} 60)
    elseif(file MATCHES "/test_compose")
        # After the clients: the background jobs of tests/run do not yield to docker, which has its own cgroups.
        kv_add_pytest(container ${file} 3000 ${alone} COST 1)
    elseif(file MATCHES "/test_roots")
        kv_add_pytest(roots ${file} 3000 ${alone} ${early})
    elseif(file MATCHES "/test_packages_")
        kv_add_pytest(packages ${file} 3000 ${alone})
    elseif(file MATCHES "/test_etcd_apiserver_migration")
        # It starts a control plane for each etcd, and installs those once.
        kv_add_pytest(clients ${file} 900 ${alone} ${early})
    elseif(file MATCHES "/test_(redis_clients|redis_programs|memcached_clients|node_(core|calls|throwaway)|etcd_apiserver|django_batches|lock_queue|sidekiq|languages)")
        kv_add_pytest(clients ${file} 300 ${alone} ${early})
    elseif(file MATCHES "/test_long_work")
        kv_add_pytest(integration ${file} 400)
    elseif(file MATCHES "/test_(resharding|power_cuts)")
        kv_add_pytest(fault ${file} 3000 ${early})
    elseif(file MATCHES "/test_(chart|dynamodb_opentofu)")
        kv_add_pytest(clients ${file} 1200 ${early})
    elseif(file MATCHES "/test_(console_page|rotation_clients|package_routers|router_(scenarios|outages)|dynamodb_.*(clients|dynalite))")
        kv_add_pytest(clients ${file} 600 ${early})
    elseif(file MATCHES "/test_(released|lifecycle)")
        # It builds the releases, once.
        kv_add_pytest(released ${file} 1800 ${early})
    elseif(file MATCHES "/test_(up|replace|docs_tour)[.]py$")
        # They call deploy/up, which builds the release.
        kv_add_pytest(up ${file} 300 RESOURCE_LOCK release)
    elseif(file MATCHES "/test_instructions")
        kv_add_pytest(up ${file} 1800 RESOURCE_LOCK release ${early})
    elseif(file MATCHES "/test_docs")
        kv_add_pytest(docs ${file} 300)
    elseif(file MATCHES "/test_(work|snapshots)[.]py$")
        kv_add_pytest(integration ${file} 1200 ${early})
    elseif(file MATCHES "/test_redis_sizes")
        # Three nodes must apply its largest commands within the 5 s that a Redis write may take.
        kv_add_pytest(integration ${file} 300 ${alone})
    elseif(file MATCHES "/test_redis_long_strings" AND KV_SANITIZE STREQUAL "thread")
        # Under tsan, a write of 6 MiB blocks a node for 150 ms.
        # Beside another test, that pause can exceed the election timeout.
        kv_add_pytest(integration ${file} 600 ${alone})
    elseif(file MATCHES "/test_redis_memory_limits")
        # It fills two cores for two minutes, and its leader has the default election timeout.
        kv_add_pytest(integration ${file} 600 ${alone})
    elseif(file MATCHES "/test_counted_all")
        # Three nodes for each write command, whose leader has the default election timeout.
        kv_add_pytest(fault ${file} 10800 ${alone})
    elseif(file MATCHES "/test_counted")
        kv_add_pytest(fault ${file} 600 ${alone})
    elseif(file MATCHES "/test_soak")
        # Its loads fill two cores, and a follower must still answer a read within 5 s.
        kv_add_pytest(fault ${file} 600 ${alone})
    elseif(file MATCHES "/integration/")
        kv_add_pytest(integration ${file} 600)
    elseif(file MATCHES "/fuzz/")
        kv_add_pytest(fuzz ${file} 120)
    else()
        kv_add_pytest(fault ${file} 600 ${early})
    endif()
endforeach()

add_subdirectory(fuzz)

include(slow.cmake)

get_property(index GLOBAL PROPERTY KV_TEST_INDEX)
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/index.txt "${index}")

# Not built: tests/lint takes the flags of these files from compile_commands.json.
file(GLOB project_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/docs/guide/examples/projects/*/*.c)
add_library(kv_example_projects OBJECT EXCLUDE_FROM_ALL ${project_sources})
target_link_libraries(kv_example_projects PRIVATE kvd::kv)

# For people, run by hand; not tests. bench/replace compiles steady_load anew, with the release's libkv.
foreach(bench machine_bench large_bench pack_bench wait_bench)
    add_executable(${bench} bench/programs/${bench}.c)
    target_link_libraries(${bench} PRIVATE kvmachine)
endforeach()
target_link_libraries(pack_bench PRIVATE PkgConfig::LZ4)
add_executable(access_bench bench/programs/access_bench.c support/c/machine/request_text.c)
target_link_libraries(access_bench PRIVATE kvmachine)
add_executable(sockets_bench bench/programs/sockets_bench.c)
target_link_libraries(sockets_bench PRIVATE kvcommon Threads::Threads)
add_executable(steady_load bench/programs/steady_load.c)
target_link_libraries(steady_load PRIVATE kv PkgConfig::UV)
foreach(program floor_server delay_relay cache_load) # for tests/lint; the benchmarks compile them
    add_library(${program} OBJECT EXCLUDE_FROM_ALL bench/programs/${program}.c)
    target_link_libraries(${program} PRIVATE kv_flags)
endforeach()
add_library(stepped_clock OBJECT EXCLUDE_FROM_ALL bench/programs/stepped_clock.c) # for tests/lint
target_link_libraries(stepped_clock PRIVATE kv_flags)
