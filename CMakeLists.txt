cmake_minimum_required(VERSION 4.4)
project(kvd VERSION 0.13.0 LANGUAGES C DESCRIPTION "Replicated, strongly consistent in-memory key-value store")

# deploy/toolchain says why a cross compiler may be older.
set(least_version.GNU 16)
if(CMAKE_CROSSCOMPILING)
    set(least_version.GNU 15)
endif()
set(least_version.Clang 22)
if(CMAKE_C_COMPILER_VERSION VERSION_LESS "${least_version.${CMAKE_C_COMPILER_ID}}")
    message(FATAL_ERROR "${CMAKE_C_COMPILER} has version ${CMAKE_C_COMPILER_VERSION}, and kvd needs GCC 16 or clang 22: "
                        "see deploy/toolchain --help. Then configure with --fresh.")
endif()

list(PREPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)
set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)

# As a part of another project (add_subdirectory, FetchContent), kvd is only libkv.
option(KV_PROGRAMS "Build kvd, kvctl and kvbench, not only libkv" ${PROJECT_IS_TOP_LEVEL})
option(KV_INSTALL "Add the files of kvd to cmake --install" ${PROJECT_IS_TOP_LEVEL})
option(KV_PACKAGE "Configure for Debian packages, as deploy/package does" OFF)

# These choices are the top project's.
if(PROJECT_IS_TOP_LEVEL)
    set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
    if(NOT CMAKE_BUILD_TYPE)
        set(CMAKE_BUILD_TYPE RelWithDebInfo)
    endif()
    include(CMakeDependentOption)
    cmake_dependent_option(BUILD_TESTING "Build the tests too" ON KV_PROGRAMS OFF)
    # ccache where it is; -DCMAKE_C_COMPILER_LAUNCHER= turns it off.
    find_program(KV_CCACHE ccache)
    if(KV_CCACHE AND NOT DEFINED CMAKE_C_COMPILER_LAUNCHER)
        set(CMAKE_C_COMPILER_LAUNCHER ${KV_CCACHE})
    endif()

    # Without tests the linker optimises across files; with them it would do so for each test program.
    if(NOT BUILD_TESTING AND NOT DEFINED CMAKE_INTERPROCEDURAL_OPTIMIZATION)
        include(CheckIPOSupported)
        check_ipo_supported(RESULT CMAKE_INTERPROCEDURAL_OPTIMIZATION)
    endif()
    # gcc clears a struct of some hundred bytes with `rep stos`, which starts far slower than memset.
    if(CMAKE_INTERPROCEDURAL_OPTIMIZATION AND CMAKE_C_COMPILER_ID STREQUAL "GNU")
        include(CheckCCompilerFlag)
        check_c_compiler_flag(-mstringop-strategy=libcall KV_HAS_STRINGOP_STRATEGY)
        if(KV_HAS_STRINGOP_STRATEGY)
            add_compile_options(-mstringop-strategy=libcall)
        endif()
        # A request passes many small functions, so they are inlined as far as -O3 would.
        add_compile_options(-fno-plt --param=max-inline-insns-auto=30 --param=max-inline-insns-single=200
                            --param=early-inlining-insns=14 --param=inline-min-speedup=15
                            --param=inline-heuristics-hint-percent=600)
    endif()
endif()

if(KV_INSTALL)
    include(KvInstall)
endif()
include(KvWarnings)
include(KvSanitizers)
include(KvProfile)
include(KvDependencies)

# Another project builds only the targets that it links, unless it installs them.
if(PROJECT_IS_TOP_LEVEL OR KV_INSTALL OR KV_PROGRAMS)
    set(on_demand "")
else()
    set(on_demand EXCLUDE_FROM_ALL)
endif()
foreach(folder common tls proto client)
    add_subdirectory(${folder} ${on_demand})
endforeach()
if(KV_PROGRAMS)
    add_subdirectory(raft)
    add_subdirectory(server)
endif()
if(PROJECT_IS_TOP_LEVEL AND BUILD_TESTING)
    enable_testing()
    add_subdirectory(tests)
endif()

if(KV_INSTALL)
    add_subdirectory(deploy)
endif()
if(KV_PACKAGE)
    include(KvPackage)
endif()
