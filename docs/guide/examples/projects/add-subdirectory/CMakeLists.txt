# libkv from a clone or a submodule in the directory kvd, from C++.
cmake_minimum_required(VERSION 4.4)
project(visits LANGUAGES CXX)

add_subdirectory(kvd)

add_executable(visits visits.cpp)
target_link_libraries(visits PRIVATE kvd::kv)
