# Makes the rows of proto/gates.c of the comments "since N" in kv.proto: cmake -DPROTO=... -DOUT=... -P gates.cmake
file(STRINGS ${PROTO} lines REGEX "^(message|enum) |// since [0-9]+")
set(rows "")
foreach(line IN LISTS lines)
    if(line MATCHES "^(message|enum) ([A-Za-z0-9]+)")
        set(kind ${CMAKE_MATCH_1})
        # As protobuf-c names them: ZSetAdd is zset_add.
        string(REGEX REPLACE "([^A-Z])([A-Z])" "\\1_\\2" name ${CMAKE_MATCH_2})
        string(TOLOWER ${name} name)
    elseif(line MATCHES "([A-Za-z0-9_]+) = ([0-9]+);.*// since ([0-9]+)")
        string(TOUPPER ${kind} macro)
        list(APPEND rows
            "${CMAKE_MATCH_2} KV_GATE_${macro}(${name}, \"${CMAKE_MATCH_1}\", ${CMAKE_MATCH_2}, ${CMAKE_MATCH_3})\n")
    else()
        message(FATAL_ERROR "${PROTO}: \"since\" belongs behind a field or a value: ${line}")
    endif()
endforeach()
# gates.c searches the rows by their numbers.
list(SORT rows COMPARE NATURAL)
list(TRANSFORM rows REPLACE "^[0-9]+ (.*)$" "\\1")
list(JOIN rows "" rows)
file(WRITE ${OUT} "${rows}")
