# An installed libkv, from C++.
cmake_minimum_required(VERSION 3.16)
project(visits LANGUAGES CXX)

find_package(kvd 0.9 REQUIRED)

add_executable(visits visits.cpp)
target_link_libraries(visits PRIVATE kvd::kv)

add_executable(visits-static visits.cpp)
target_link_libraries(visits-static PRIVATE kvd::kv_static)
