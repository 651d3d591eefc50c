# What all install rules share. A component is a Debian package (KvPackage.cmake).
include(GNUInstallDirs)
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME kvd)

# Calls a function of KvInstallTime.cmake during the installation: only then is the prefix known (--prefix).
function(kv_install_call call component)
    set(code "block(PROPAGATE CMAKE_INSTALL_MANIFEST_FILES)\n")
    foreach(name PROJECT_VERSION KV_PROGRAMS CMAKE_INSTALL_BINDIR CMAKE_INSTALL_DATADIR CMAKE_INSTALL_INCLUDEDIR
                 CMAKE_INSTALL_LIBDIR CMAKE_INSTALL_LIBEXECDIR)
        string(APPEND code "set(${name} [[${${name}}]])\n")
    endforeach()
    string(APPEND code "include([[${CMAKE_CURRENT_FUNCTION_LIST_DIR}/KvInstallTime.cmake]])\n${call}\nendblock()")
    install(CODE "${code}" COMPONENT ${component})
endfunction()

# Installs NAME.in as NAME, with the paths of the installation in it.
function(kv_install_template template destination component)
    cmake_path(ABSOLUTE_PATH template)
    kv_install_call("kv_write_template([[${template}]] [[${destination}]])" ${component})
endfunction()
