# A command of kv.proto without a row in proto/commands.h does not compile, and a row without its functions in
# server/machine does not link: cmake -DCC=... -DSOURCE=... -DBINARY=... -P commands_test.cmake
set(folder ${BINARY}/tests/commands_test)
file(READ ${SOURCE}/proto/commands.h table)

# Compiles a file with another table; sets `result` and `output`, and `needed`: what other files must define.
function(compile file text)
    file(WRITE ${folder}/proto/commands.h "${text}")
    execute_process(COMMAND ${CC} -std=gnu23 -I${folder} -I${SOURCE} -I${BINARY} -c ${SOURCE}/${file} -o ${folder}/out.o
                    RESULT_VARIABLE result ERROR_VARIABLE output)
    set(needed "")
    if(result EQUAL 0)
        execute_process(COMMAND nm -u ${folder}/out.o OUTPUT_VARIABLE needed COMMAND_ERROR_IS_FATAL ANY)
    endif()
    set(result ${result} PARENT_SCOPE)
    set(output "${output}" PARENT_SCOPE)
    set(needed "${needed}" PARENT_SCOPE)
endfunction()

compile(proto/commands.c "${table}")
if(NOT result EQUAL 0)
    message(FATAL_ERROR "the table as it is does not compile:\n${output}")
endif()
string(REGEX REPLACE "\n    X\\(hash_len, [^\n]*" "" without "${table}")
compile(proto/commands.c "${without}")
if(result EQUAL 0 OR NOT output MATCHES "KV__REQUEST__COMMAND_HASH_LEN")
    message(FATAL_ERROR "a command without a row was taken:\n${output}")
endif()

string(REPLACE "X(hash_len, " "X(hash_newcomer, " renamed "${table}")
compile(server/machine/commands/command.c "${renamed}")
if(NOT needed MATCHES "kv_run_hash_newcomer" OR NOT needed MATCHES "kv_validate_hash_newcomer")
    message(FATAL_ERROR "a row without functions would link:\n${output}${needed}")
endif()
