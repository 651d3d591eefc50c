# The two steps of a profile-guided build. deploy/pgo runs them, and the training between them.
set(KV_PROFILE "" CACHE STRING "generate or use")
if(KV_PROFILE AND NOT CMAKE_C_COMPILER_ID STREQUAL "GNU")
    message(FATAL_ERROR "a profile-guided build needs gcc")
elseif(KV_PROFILE STREQUAL "generate")
    add_library(kv_profile_exit OBJECT ${CMAKE_CURRENT_LIST_DIR}/profile_exit.c)
    set_target_properties(kv_profile_exit PROPERTIES INTERPROCEDURAL_OPTIMIZATION OFF)
    add_compile_options(-fprofile-generate -g0)
    add_link_options(-fprofile-generate -g0)
elseif(KV_PROFILE STREQUAL "use")
    # Without partial training, gcc optimizes the code that did not run for size. Threads race for the counters, so
    # these need correction.
    set(kv_profile -fprofile-use -fprofile-partial-training -fprofile-correction -Wno-missing-profile)
    add_compile_options(${kv_profile})
    add_link_options(${kv_profile})
elseif(KV_PROFILE)
    message(FATAL_ERROR "KV_PROFILE=${KV_PROFILE}: want generate or use")
endif()
