# libkv from a git repository: cmake -B build -DKVD_URL=...
cmake_minimum_required(VERSION 4.4)
project(visits LANGUAGES C)

set(KVD_URL "" CACHE STRING "Git URL of kvd")
set(KVD_TAG main CACHE STRING "Commit, tag or branch of kvd; a commit keeps the build repeatable")
if(NOT KVD_URL)
    message(FATAL_ERROR "Name the git repository of kvd: -DKVD_URL=...")
endif()

include(FetchContent)
FetchContent_Declare(kvd GIT_REPOSITORY ${KVD_URL} GIT_TAG ${KVD_TAG})
FetchContent_MakeAvailable(kvd)

add_executable(visits visits.c)
target_link_libraries(visits PRIVATE kvd::kv)
