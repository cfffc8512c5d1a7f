# Adds coverage instrumentation to mockd_flags.
set(coverage_tools ${PROJECT_BINARY_DIR}/coverage-tools)
file(MAKE_DIRECTORY ${coverage_tools}/objects)
foreach(file coverage-wrap counters.ld map_counters.c)
    configure_file(${CMAKE_CURRENT_LIST_DIR}/${file} ${coverage_tools}/${file} COPYONLY)
endforeach()
target_compile_options(mockd_flags INTERFACE -wrapper ${coverage_tools}/coverage-wrap)

# Keeping uncalled inline functions spares the wrapper its extra pass. One may refer to a library that the program does not
# link, so let the linker drop its code.
target_compile_options(mockd_flags INTERFACE -fkeep-inline-functions -ffunction-sections)
target_link_options(mockd_flags INTERFACE LINKER:--gc-sections)
