# Without this, GCC's {0} clears only the first member of a union. The code of protoc-c needs all of it cleared.
add_compile_options($<$<C_COMPILER_ID:GNU>:-fzero-init-padding-bits=unions>)

# Flags that all of our own targets share.
add_library(kv_flags INTERFACE)
target_compile_definitions(kv_flags INTERFACE _POSIX_C_SOURCE=200809L)
# Within another project, its own -Werror would turn these warnings into errors.
if(PROJECT_IS_TOP_LEVEL)
    target_compile_options(kv_flags INTERFACE
        -Wall -Wextra -Wshadow -Wpointer-arith -Wstrict-prototypes -Wmissing-prototypes -Wvla -Wundef
        -Wwrite-strings -Wformat=2 -Wconversion -Wno-sign-conversion)
endif()
target_compile_options(kv_flags INTERFACE -fno-strict-aliasing -fno-common -ffp-contract=off)
target_include_directories(kv_flags INTERFACE ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
# Each compiler version brings new warnings: they never end a build but where the project's own tests ask for it, with
# the compiler that this code is known to pass.
set(KV_KNOWN_GCC 16)
option(KV_WERROR "Warnings of gcc ${KV_KNOWN_GCC} are errors" OFF)
if(KV_WERROR AND CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION MATCHES "^${KV_KNOWN_GCC}[.]")
    target_compile_options(kv_flags INTERFACE -Werror)
elseif(KV_WERROR)
    message(STATUS "Warnings are no errors with ${CMAKE_C_COMPILER_ID} ${CMAKE_C_COMPILER_VERSION}")
endif()
# Counts how often rare paths are taken (common/reached.h): for the simulator.
option(KV_REACHED "Count rare paths" OFF)
if(KV_REACHED)
    target_compile_definitions(kv_flags INTERFACE KV_REACHED_ENABLED)
endif()
