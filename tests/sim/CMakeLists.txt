# What judges a recorded history; the simulator and the fault tests link it.
file(GLOB check_sources CONFIGURE_DEPENDS check/linear/*.c)
list(FILTER check_sources EXCLUDE REGEX "/check_history[.]c$")
add_library(kv_sim_check STATIC ${check_sources})
target_link_libraries(kv_sim_check PUBLIC kvproto PRIVATE PkgConfig::XXHASH)

# Judges what the tests of real processes recorded.
add_executable(kv_check_history check/linear/check_history.c)
target_link_libraries(kv_check_history PRIVATE kv_sim_check)

# The simulator: kvsim runs seeds.
file(GLOB kvsim_sources CONFIGURE_DEPENDS world/*.c load/*.c check/*.c check/dynamodb/*.c shards/*.c)
add_library(kvsim_core STATIC ${kvsim_sources})
target_link_libraries(kvsim_core PUBLIC kv_sim_check kv_test_support kvnet kvnode kvraft kvmachine kv
                                        PRIVATE PkgConfig::XXHASH PkgConfig::PROTOBUF_C Kv::Raft)
add_executable(kvsim kvsim.c)
target_compile_definitions(kvsim PRIVATE KVSIM_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
target_link_libraries(kvsim PRIVATE kvsim_core Kv::Raft PkgConfig::PROTOBUF_C)

foreach(name checkers oracle follow topics lives access)
    add_executable(sim_${name}_test check/controls/${name}_test.c)
    target_compile_options(sim_${name}_test PRIVATE ${unoptimized})
    target_link_libraries(sim_${name}_test PRIVATE kvsim_core PkgConfig::CMOCKA PkgConfig::PROTOBUF_C)
    add_test(NAME sim/${name} COMMAND sim_${name}_test)
    kv_describe_test(sim/${name} sim 600 check/controls/${name}_test.c sim_${name}_test)
endforeach()
add_test(NAME sim/determinism COMMAND ${CMAKE_COMMAND} -DKVSIM=$<TARGET_FILE:kvsim>
                                      -P ${CMAKE_CURRENT_SOURCE_DIR}/determinism.cmake)
kv_describe_test(sim/determinism sim 600 determinism.cmake kvsim)

# A fixed range of seeds on each change; .ci/nightly runs new ones. The arguments are those of kvsim.
function(kv_add_seeds name)
    add_test(NAME sim/${name} COMMAND kvsim ${ARGN})
    kv_describe_test(sim/${name} sim 1200 kvsim.c kvsim)
endfunction()
kv_add_seeds(seeds --seeds 50)
kv_add_seeds(more-seeds --from 51 --seeds 150)
set_tests_properties(sim/seeds sim/more-seeds PROPERTIES COST 100) # they are long, so they start first
# Members that come and go.
kv_add_seeds(members --profile members --seeds 30)
# Users whose rights change.
kv_add_seeds(users --profile users --seeds 20)
# Clients of etcd's API.
kv_add_seeds(etcd --profile etcd --seeds 10)
# Clients of DynamoDB's API.
kv_add_seeds(dynamodb --profile dynamodb --seeds 6)
# Leader leases, with clocks up to the bound of their drift and beyond it.
kv_add_seeds(leases --profile leases --seeds 200)
kv_add_seeds(drift --profile drift --seeds 2000)
set_tests_properties(sim/drift PROPERTIES PASS_REGULAR_EXPRESSION "seed [0-9]+: stale: ")
# Several clusters, whose slots move.
kv_add_seeds(shards --profile shards --seeds 100)
set_property(TEST sim/more-seeds sim/members sim/users sim/etcd sim/leases sim/drift APPEND PROPERTY LABELS slow)

# KV_LONG (tests/run --long) adds many more, and demands that every listed rare path was taken.
function(kv_add_many_seeds name)
    add_test(NAME sim/many-${name}
             COMMAND sh -c "[ -n \"$KV_LONG\" ] || exit 77; exec \"$@\"" sh $<TARGET_FILE:kvsim> ${ARGN} --from 1000000
                     --probes ${CMAKE_CURRENT_SOURCE_DIR}/probes.txt)
    kv_describe_test(sim/many-${name} sim 600 kvsim.c kvsim)
    set_tests_properties(sim/many-${name} PROPERTIES TIMEOUT 7200 SKIP_RETURN_CODE 77)
endfunction()
kv_add_many_seeds(seeds --seeds 20000)
kv_add_many_seeds(users --profile users --seeds 5000)
kv_add_many_seeds(etcd --profile etcd --seeds 2000)
kv_add_many_seeds(dynamodb --profile dynamodb --seeds 1000)
kv_add_many_seeds(leases --profile leases --seeds 20000)
kv_add_many_seeds(shards --profile shards --seeds 20000)
