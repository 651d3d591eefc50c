# Runs within cmake --install (KvInstall.cmake). Sets the variables of the templates.
cmake_policy(VERSION 3.25)

# The install script has made "" of the prefix /.
if(CMAKE_INSTALL_PREFIX STREQUAL "")
    set(prefix "")
else()
    get_filename_component(prefix "${CMAKE_INSTALL_PREFIX}" ABSOLUTE)
endif()

string(REPLACE " " "\\ " KV_PC_PREFIX "${prefix}")
foreach(name BINDIR DATADIR INCLUDEDIR LIBDIR LIBEXECDIR)
    set(path "${CMAKE_INSTALL_${name}}")
    if(IS_ABSOLUTE "${path}")
        set(CMAKE_INSTALL_FULL_${name} "${path}")
        set(KV_PC_${name} "${path}")
    else()
        set(CMAKE_INSTALL_FULL_${name} "${prefix}/${path}")
        set(KV_PC_${name} "\${prefix}/${path}")
    endif()
endforeach()

# Elsewhere the loader finds libkv only after ldconfig, or not at all.
if(prefix MATCHES "^(/usr)?$")
    set(KV_PC_RPATH "")
else()
    set(KV_PC_RPATH " -Wl,-rpath,\${libdir}")
endif()

# Writes to the destination itself: the build directory may be read-only, or serve two installations at once.
function(kv_write_template template destination)
    if(NOT IS_ABSOLUTE "${destination}")
        set(destination "${prefix}/${destination}")
    endif()
    cmake_path(GET template STEM LAST_ONLY name)
    message(STATUS "Installing: $ENV{DESTDIR}${destination}/${name}")
    configure_file("${template}" "$ENV{DESTDIR}${destination}/${name}" @ONLY NO_SOURCE_PERMISSIONS)
    set(CMAKE_INSTALL_MANIFEST_FILES ${CMAKE_INSTALL_MANIFEST_FILES} "${destination}/${name}" PARENT_SCOPE)
endfunction()

# Prints the commands that make a prefix known to the programs that do not search it.
function(kv_print_prefix_hints)
    if(prefix MATCHES "^(/usr|/usr/local)?$")
        return()
    endif()
    set(data "${CMAKE_INSTALL_FULL_DATADIR}")
    set(text "The system does not search ${prefix}. To build programs with libkv:
    export PKG_CONFIG_PATH=\"${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig\" CMAKE_PREFIX_PATH=\"${prefix}\"")
    if(KV_PROGRAMS)
        string(APPEND text "
   For the programs, their man pages, and completion in bash and fish:
    export PATH=\"${CMAKE_INSTALL_FULL_BINDIR}:$PATH\"
    export XDG_DATA_DIRS=\"${data}:\${XDG_DATA_DIRS:-/usr/local/share:/usr/share}\"
   For completion in zsh, before compinit:
    fpath+=(\"${data}/zsh/site-functions\")
   For the service, as root:
    systemd-sysusers \"${prefix}/lib/sysusers.d/kvd.conf\"
    systemctl link \"${prefix}\"/lib/systemd/system/kvd*")
    endif()
    message(STATUS "${text}")
endfunction()
