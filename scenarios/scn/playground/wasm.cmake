# Builds scn as WebAssembly for `make playground`. Only the hiredis reply parser is needed; it is compiled from HIREDIS_SOURCE.
add_compile_options(-w) # the native build already reports warnings
add_library(PkgConfig::EVENT INTERFACE IMPORTED)

add_library(hiredis_reader STATIC)
foreach(file alloc read sds)
    target_sources(hiredis_reader PRIVATE ${HIREDIS_SOURCE}/hiredis/${file}.c)
endforeach()
target_include_directories(hiredis_reader SYSTEM PUBLIC ${HIREDIS_SOURCE})
add_library(PkgConfig::HIREDIS ALIAS hiredis_reader)

# Socket and process functions are left undefined. Calling one would abort the program, but the playground never does.
# Use -O1 because at -O2 and above, Debian's Emscripten 3.1.6 requires extra packages to minify its JavaScript.
add_link_options(-O1 -sERROR_ON_UNDEFINED_SYMBOLS=0 -sWARN_ON_UNDEFINED_SYMBOLS=0 -sMODULARIZE=1 -sEXPORT_NAME=scn -sSINGLE_FILE=1 -sALLOW_MEMORY_GROWTH=1 -sINVOKE_RUN=0
                 -sENVIRONMENT=worker -sEXPORTED_RUNTIME_METHODS=FS,callMain)

add_custom_target(playground
    COMMAND ${CMAKE_COMMAND} -DOUT=${PROJECT_BINARY_DIR}/../playground/index.html -DPROGRAM=$<TARGET_FILE:scn>
            -DEXTENSION=${CMAKE_CURRENT_LIST_DIR}/playground.cmake
            -P ${PROJECT_SOURCE_DIR}/mockd/html/page.cmake
    DEPENDS scn
    VERBATIM)
