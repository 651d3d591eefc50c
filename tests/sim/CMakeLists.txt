# What judges a recorded history; the simulator and the fault tests link it.
file(GLOB check_sources CONFIGURE_DEPENDS check/linear/*.c)
list(FILTER check_sources EXCLUDE REGEX "/check_history[.]c$")
add_library(kv_sim_check STATIC ${check_sources})
target_link_libraries(kv_sim_check PUBLIC kvproto PRIVATE PkgConfig::XXHASH)

# Judges what the tests of real processes recorded.
add_executable(kv_check_history check/linear/check_history.c)
target_link_libraries(kv_check_history PRIVATE kv_sim_check PkgConfig::JANSSON)

# The simulator: kvsim runs seeds.
file(GLOB kvsim_sources CONFIGURE_DEPENDS world/*.c load/*.c check/*.c)
add_library(kvsim_core STATIC ${kvsim_sources})
target_link_libraries(kvsim_core PUBLIC kv_sim_check kv_test_support kvnet kvnode kvraft kvmachine kv
                                        PRIVATE PkgConfig::XXHASH PkgConfig::PROTOBUF_C Kv::Raft)
add_executable(kvsim kvsim.c)
target_compile_definitions(kvsim PRIVATE KVSIM_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
target_link_libraries(kvsim PRIVATE kvsim_core Kv::Raft PkgConfig::PROTOBUF_C)

foreach(name checkers oracle follow topics lives access)
    add_executable(sim_${name}_test check/controls/${name}_test.c)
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
