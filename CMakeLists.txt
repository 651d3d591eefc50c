cmake_minimum_required(VERSION 3.25)
project(kvd VERSION 0.8.0 LANGUAGES C DESCRIPTION "Replicated, strongly consistent in-memory key-value store")

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
set(CMAKE_C_STANDARD 11)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()
option(BUILD_TESTING "Build the tests too" ON)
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

include(GNUInstallDirs)
include(KvWarnings)
include(KvSanitizers)
include(KvDependencies)

foreach(folder common proto raft server client)
    add_subdirectory(${folder})
endforeach()
if(BUILD_TESTING)
    enable_testing()
    add_subdirectory(tests)
endif()

# The unit names the program where this prefix puts it; systemd looks for units under /usr and /usr/local.
configure_file(deploy/kvd.service.in kvd.service @ONLY)
install(FILES ${CMAKE_BINARY_DIR}/kvd.service DESTINATION lib/systemd/system)
configure_file(deploy/kvd-backup.service.in kvd-backup.service @ONLY)
install(FILES ${CMAKE_BINARY_DIR}/kvd-backup.service deploy/kvd-backup.timer
        DESTINATION lib/systemd/system)
install(PROGRAMS deploy/kvd-backup DESTINATION ${CMAKE_INSTALL_LIBEXECDIR})
install(FILES deploy/kvd.yaml deploy/backup.conf deploy/prometheus/kvd.rules.yml
              deploy/grafana/kvd.json
        DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/kvd/examples)
