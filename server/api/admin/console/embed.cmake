# Writes the files of page/ as the table of files.h: cmake -DOUTPUT=FILE.c -P embed.cmake
set(type.html "text/html; charset=utf-8")
set(type.css "text/css; charset=utf-8")
set(type.js "text/javascript; charset=utf-8")
set(type.svg "image/svg+xml")

set(page ${CMAKE_CURRENT_LIST_DIR}/page)
file(GLOB names RELATIVE ${page} ${page}/*.html ${page}/*.css ${page}/*.js ${page}/*.svg)
foreach(name ${names})
    get_filename_component(extension ${name} LAST_EXT)
    string(MAKE_C_IDENTIFIER ${name} array)
    string(APPEND arrays "static const unsigned char ${array}[] = {\n#embed \"${page}/${name}\"\n};\n")
    string(APPEND rows "    {\"${name}\", \"${type${extension}}\", ${array}, sizeof ${array}},\n")
endforeach()
file(WRITE ${OUTPUT} "#include \"server/api/admin/console/files.h\"\n\n${arrays}\n"
                     "const struct kv_console_file kv_console_files[] = {\n${rows}    {NULL, NULL, NULL, 0},\n};\n")
