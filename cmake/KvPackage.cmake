# The Debian packages, one for each install component. deploy/package builds them; their own files are in deploy/debian.
if(NOT CMAKE_INSTALL_PREFIX STREQUAL "/usr" OR NOT KV_PROGRAMS OR NOT KV_INSTALL)
    message(FATAL_ERROR "KV_PACKAGE needs the prefix /usr, KV_PROGRAMS and KV_INSTALL: run deploy/package")
endif()
set(KV_PACKAGE_REVISION 1 CACHE STRING "Debian revision of the packages")
set(KV_PACKAGE_MAINTAINER "kvd maintainers <maintainers@kvd.example>" CACHE STRING "Maintainer of the packages")
set(debian ${PROJECT_SOURCE_DIR}/deploy/debian)

# Debian names a library's package by its SONAME, so that two of them can be installed at once.
get_target_property(soversion kv_shared SOVERSION)
set(CPACK_DEBIAN_KVD_PACKAGE_NAME kvd)
set(CPACK_DEBIAN_LIBKV_PACKAGE_NAME libkv${soversion})
set(CPACK_DEBIAN_LIBKV-DEV_PACKAGE_NAME libkv-dev)
set(CPACK_COMPONENTS_ALL kvd libkv libkv-dev)

# Only the package has files in /etc: dpkg keeps the changes of an operator, and cmake --install would not.
install(FILES ${debian}/kvd.yaml DESTINATION /etc/kvd)
install(FILES ${debian}/needrestart.conf DESTINATION /etc/needrestart/conf.d RENAME kvd.conf)
# The units name this directory as their documentation.
install(CODE [[set(DESTINATION "$ENV{DESTDIR}/usr/share/doc/kvd")]] SCRIPT ${debian}/docs.cmake)

string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC)
configure_file(${debian}/changelog.in debian/changelog.Debian @ONLY)
foreach(component IN LISTS CPACK_COMPONENTS_ALL)
    string(TOUPPER ${component} key)
    install(FILES ${debian}/copyright ${PROJECT_BINARY_DIR}/debian/changelog.Debian
            DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/${CPACK_DEBIAN_${key}_PACKAGE_NAME} COMPONENT ${component})
endforeach()

set(CPACK_GENERATOR DEB)
set(CPACK_DEB_COMPONENT_INSTALL ON)
# With DESTDIR the templates see the prefix /usr, and not the directory in which CPack collects the files.
set(CPACK_SET_DESTDIR ON)
set(CPACK_STRIP_FILES ON)
set(CPACK_KV_STRIP ${CMAKE_STRIP})
set(CPACK_PRE_BUILD_SCRIPTS ${debian}/finish.cmake)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
set(CPACK_DEBIAN_PACKAGE_RELEASE ${KV_PACKAGE_REVISION})
set(CPACK_DEBIAN_PACKAGE_MAINTAINER "${KV_PACKAGE_MAINTAINER}")
set(CPACK_DEBIAN_PACKAGE_SOURCE kvd)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# Else it would be the first line of each description.
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "")

set(about "kvd is a replicated in-memory key-value store. A write is acknowledged when a
majority of the nodes has it on disk.")

set(CPACK_DEBIAN_KVD_PACKAGE_SECTION database)
set(CPACK_DEBIAN_KVD_DESCRIPTION "replicated, strongly consistent in-memory key-value store\n${about}\n
This package contains the server, its systemd units, the client kvctl and the
load generator kvbench.")
# systemd provides systemd-sysusers. A container gets the small package in its place.
set(CPACK_DEBIAN_KVD_PACKAGE_DEPENDS "systemd-standalone-sysusers | systemd-sysusers")
set(CPACK_DEBIAN_KVD_PACKAGE_SUGGESTS "age, ca-certificates, rclone")
# Not for libkv: CPack would make its triggers executable.
set(CPACK_DEBIAN_KVD_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_KVD_PACKAGE_CONTROL_EXTRA
    ${debian}/kvd/conffiles ${debian}/kvd/postinst ${debian}/kvd/prerm ${debian}/kvd/postrm)

set(CPACK_DEBIAN_LIBKV_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_LIBKV_DESCRIPTION "client library of the key-value store kvd\n${about}\n
This package contains the shared library.")
file(WRITE ${PROJECT_BINARY_DIR}/debian/triggers "activate-noawait ldconfig\n")
# A program needs at least the release that it was built with: releases add functions under the same SONAME.
file(WRITE ${PROJECT_BINARY_DIR}/debian/shlibs "libkv ${soversion} libkv${soversion} (>= ${PROJECT_VERSION})\n")
set(CPACK_DEBIAN_LIBKV_PACKAGE_CONTROL_EXTRA ${PROJECT_BINARY_DIR}/debian/shlibs ${PROJECT_BINARY_DIR}/debian/triggers)

set(CPACK_DEBIAN_LIBKV-DEV_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_LIBKV-DEV_DESCRIPTION "client library of the key-value store kvd - development files\n${about}\n
This package contains the headers, the static library, kv.proto, and the files
for pkg-config and CMake.")
set(CPACK_DEBIAN_LIBKV-DEV_PACKAGE_DEPENDS "libkv${soversion} (= ${PROJECT_VERSION}-${KV_PACKAGE_REVISION}), \
libprotobuf-c-dev, libuv1-dev, liblz4-dev, libssl-dev, pkgconf")

set(CPACK_VERBATIM_VARIABLES ON)
include(CPack)
