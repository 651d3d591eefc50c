# What proto/gates.cmake makes of comments "since N": cmake -DSOURCE=... -DBINARY=... -P gates_test.cmake
set(proto ${BINARY}/gates_test.proto)
set(out ${BINARY}/gates_test.inc)
set(expected [[
KV_GATE_ENUM(list_end, "LIST_MIDDLE", 2, 2)
KV_GATE_MESSAGE(zset_pop, "wish", 4, 3)
KV_GATE_MESSAGE(request, "zset_pop", 182, 2)
]])

function(run text)
    file(WRITE ${proto} "${text}")
    execute_process(COMMAND ${CMAKE_COMMAND} -DPROTO=${proto} -DOUT=${out} -P ${SOURCE}/proto/gates.cmake
                    RESULT_VARIABLE result ERROR_VARIABLE error)
    set(result ${result} PARENT_SCOPE)
    set(error "${error}" PARENT_SCOPE)
endfunction()

run([[
message Request {
  oneof command {
    ZSetPop zset_pop = 182;  // since 2
  }
}
// A since of 4 that is no gate.
message ZSetPop {
  bytes key = 1;
  repeated bytes wish = 4;   // what to do; // since 3
}
enum ListEnd {
  LIST_LEFT = 0;
  LIST_MIDDLE = 2;           // since 2: of three
}
]])
file(READ ${out} rows)
if(NOT result EQUAL 0 OR NOT rows STREQUAL expected)
    message(FATAL_ERROR "made:\n${rows}\nwanted:\n${expected}${error}")
endif()

run("message ZSetPop {\n  // since 2\n  bytes key = 1;\n}\n")
if(result EQUAL 0 OR NOT error MATCHES "\"since\" belongs")
    message(FATAL_ERROR "a comment on a line of its own was taken: ${error}")
endif()
