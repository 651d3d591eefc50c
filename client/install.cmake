# Installs libkv: the component libkv for running programs, libkv-dev for building them.
set_target_properties(kv_shared PROPERTIES EXPORT_NAME kv)
install(TARGETS kv_shared kv_static EXPORT kvdTargets
        LIBRARY COMPONENT libkv NAMELINK_COMPONENT libkv-dev
        ARCHIVE COMPONENT libkv-dev
        INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(DIRECTORY include/kv ${kv_headers}/kv DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT libkv-dev
        FILES_MATCHING PATTERN *.h)
install(FILES ${PROJECT_SOURCE_DIR}/proto/kv.proto DESTINATION ${CMAKE_INSTALL_DATADIR}/kvd COMPONENT libkv-dev)
kv_install_template(libkv.pc.in ${CMAKE_INSTALL_LIBDIR}/pkgconfig libkv-dev)

include(CMakePackageConfigHelpers)
set(config_dir ${CMAKE_INSTALL_LIBDIR}/cmake/kvd)
configure_package_config_file(kvdConfig.cmake.in kvdConfig.cmake INSTALL_DESTINATION ${config_dir}
                              NO_SET_AND_CHECK_MACRO)
# The source of a program for an earlier release compiles with each later one.
write_basic_package_version_file(kvdConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/kvdConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/kvdConfigVersion.cmake
        DESTINATION ${config_dir} COMPONENT libkv-dev)
install(EXPORT kvdTargets NAMESPACE kvd:: DESTINATION ${config_dir} COMPONENT libkv-dev)
