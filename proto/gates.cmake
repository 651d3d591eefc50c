# Makes the rows of proto/gates.c of the comments "since N" in kv.proto:
# cmake -DPROTO=... -DOUT=... -DOUT_ENDS=... -P gates.cmake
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
list(SORT rows COMPARE NATURAL)

# The index of gates.c: for each number, the count of the rows up to its last one.
set(ends "")
set(count 0)
foreach(row IN LISTS rows)
    string(REGEX MATCH "^[0-9]+" number "${row}")
    math(EXPR count "${count} + 1")
    list(FILTER ends EXCLUDE REGEX "^.${number}[^0-9]")
    list(APPEND ends "[${number}] = ${count},\n")
endforeach()
list(JOIN ends "" ends)
file(WRITE ${OUT_ENDS} "${ends}")

list(TRANSFORM rows REPLACE "^[0-9]+ (.*)$" "\\1")
list(JOIN rows "" rows)
file(WRITE ${OUT} "${rows}")
