file(GLOB kvtls_sources CONFIGURE_DEPENDS *.c)
add_library(kvtls STATIC ${kvtls_sources})
set_target_properties(kvtls PROPERTIES POSITION_INDEPENDENT_CODE ON)
target_link_libraries(kvtls PUBLIC kvcommon PRIVATE PkgConfig::OPENSSL)
