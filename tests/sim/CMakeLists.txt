# What judges a recorded history; the simulator and the fault tests link it.
add_library(kv_sim_check STATIC
    check.c
    describe.c
    history.c
    linear.c
    linear_search.c
    model.c
    replay.c
    replay_gaps.c
    touch.c)
target_link_libraries(kv_sim_check PUBLIC kvproto PRIVATE PkgConfig::XXHASH)

# Judges what the tests of real processes recorded.
add_executable(kv_check_history check_history.c)
target_link_libraries(kv_check_history PRIVATE kv_sim_check PkgConfig::JANSSON)

# The simulator: kvsim runs seeds.
set(kvsim_sources
    access.c amounts.c calls.c checkers.c differ.c follow.c follow_topics.c lives.c locks.c oracle.c policy.c queues.c
    ranges.c real_time.c resume.c shape.c sim.c sim_client.c sim_copies.c sim_disk.c sim_fault.c sim_follow.c sim_large.c
    sim_lives.c sim_load.c sim_locks.c sim_login.c sim_members.c sim_net.c sim_node.c sim_profile.c sim_queue.c
    sim_resume.c sim_scripts.c sim_server.c sim_settings.c sim_snapshots.c sim_split.c sim_spoil.c sim_strikes.c
    sim_streams.c sim_topics.c sim_types.c sim_users.c sim_versions.c sim_watch.c truth.c
    sim_bits.c etcd_claims.c sim_etcd.c sim_etcd_host.c)
add_library(kvsim_core STATIC ${kvsim_sources})
target_link_libraries(kvsim_core PUBLIC kv_sim_check kv_test_support kvnet kvnode kvraft kvmachine kv
                                        PRIVATE PkgConfig::XXHASH PkgConfig::PROTOBUF_C Kv::Raft)
add_executable(kvsim kvsim.c)
target_compile_definitions(kvsim PRIVATE KVSIM_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
target_link_libraries(kvsim PRIVATE kvsim_core Kv::Raft PkgConfig::PROTOBUF_C)

add_executable(sim_checkers_test checkers_test.c)
target_link_libraries(sim_checkers_test PRIVATE kvsim_core PkgConfig::CMOCKA PkgConfig::PROTOBUF_C)
add_test(NAME sim/checkers COMMAND sim_checkers_test)
foreach(name oracle follow topics lives access)
    add_executable(sim_${name}_test ${name}_test.c)
    target_link_libraries(sim_${name}_test PRIVATE kvsim_core PkgConfig::CMOCKA PkgConfig::PROTOBUF_C)
    add_test(NAME sim/${name} COMMAND sim_${name}_test)
endforeach()
add_test(NAME sim/determinism COMMAND ${CMAKE_COMMAND} -DKVSIM=$<TARGET_FILE:kvsim>
                                      -P ${CMAKE_CURRENT_SOURCE_DIR}/determinism.cmake)
# Members that come and go.
add_test(NAME sim/members COMMAND kvsim --profile members --seeds 60)
# Users whose rights change.
add_test(NAME sim/users COMMAND kvsim --profile users --seeds 40)
# Clients of etcd's API.
add_test(NAME sim/etcd COMMAND kvsim --profile etcd --seeds 20)
# A fixed range of seeds on each change; KV_LONG (tests/run --long) adds many more, and demands that every
# listed rare path was taken.
add_test(NAME sim/seeds COMMAND kvsim --seeds 500)
add_test(NAME sim/many-seeds COMMAND sh -c "[ -n \"$KV_LONG\" ] || exit 77; exec \"$1\" --from 1000000 --seeds 20000 --probes \"$2\""
                                     sh $<TARGET_FILE:kvsim> ${CMAKE_CURRENT_SOURCE_DIR}/probes.txt)
add_test(NAME sim/many-users COMMAND sh -c "[ -n \"$KV_LONG\" ] || exit 77; exec \"$1\" --profile users --from 1000000 --seeds 5000 --probes \"$2\""
                                     sh $<TARGET_FILE:kvsim> ${CMAKE_CURRENT_SOURCE_DIR}/probes.txt)
add_test(NAME sim/many-etcd COMMAND sh -c "[ -n \"$KV_LONG\" ] || exit 77; exec \"$1\" --profile etcd --from 1000000 --seeds 2000 --probes \"$2\""
                                    sh $<TARGET_FILE:kvsim> ${CMAKE_CURRENT_SOURCE_DIR}/probes.txt)
set_tests_properties(sim/checkers sim/oracle sim/follow sim/topics sim/lives sim/access sim/determinism sim/seeds sim/members sim/users sim/etcd PROPERTIES LABELS sim TIMEOUT 600)
set_tests_properties(sim/many-seeds sim/many-users sim/many-etcd PROPERTIES LABELS sim TIMEOUT 7200 SKIP_RETURN_CODE 77)
