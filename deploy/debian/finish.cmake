# Runs within CPack, before it packs the files: gives them the form that Debian's policy asks for.
file(GLOB roots LIST_DIRECTORIES true ${CPACK_TEMPORARY_DIRECTORY}/*)
foreach(root IN LISTS roots)
    # Debian's zsh searches only this directory under /usr.
    if(EXISTS ${root}/usr/share/zsh/site-functions)
        file(RENAME ${root}/usr/share/zsh/site-functions ${root}/usr/share/zsh/vendor-completions)
    endif()
    # CPack strips only programs and shared libraries.
    file(GLOB archives ${root}/usr/lib/*/*.a)
    if(archives)
        execute_process(COMMAND ${CPACK_KV_STRIP} --strip-debug --remove-section=.comment ${archives}
                        COMMAND_ERROR_IS_FATAL ANY)
    endif()
    file(GLOB plain ${root}/usr/share/man/man*/* ${root}/usr/share/doc/*/changelog.Debian)
    if(plain)
        execute_process(COMMAND gzip -9 --no-name ${plain} COMMAND_ERROR_IS_FATAL ANY)
    endif()
endforeach()
