# Adds coverage instrumentation to mockd_flags. A target that cannot use the rest of those links to mockd_coverage_flags.
add_library(mockd_coverage_flags INTERFACE)
target_link_libraries(mockd_flags INTERFACE mockd_coverage_flags)

# These follow CFLAGS and the build type's flags. gcc would omit lines that it optimizes away, and uncalled inline functions.
target_compile_options(mockd_coverage_flags INTERFACE -O0 -UNDEBUG -fkeep-inline-functions --coverage -fprofile-abs-path
                                                      -fprofile-update=atomic)
target_link_options(mockd_coverage_flags INTERFACE --coverage)

# An uncalled inline function may refer to a library that the program does not link, so let the linker drop its code.
target_compile_options(mockd_coverage_flags INTERFACE -ffunction-sections)
target_link_options(mockd_coverage_flags INTERFACE LINKER:--gc-sections)

# Programs also save their counters in _exit and on a fatal signal.
add_library(mockd_save_counters OBJECT ${CMAKE_CURRENT_LIST_DIR}/save_counters.c)
set_target_properties(mockd_save_counters PROPERTIES POSITION_INDEPENDENT_CODE ON C_VISIBILITY_PRESET default)
target_sources(mockd_coverage_flags INTERFACE
               "$<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:$<TARGET_OBJECTS:mockd_save_counters>>")
target_link_libraries(mockd_coverage_flags INTERFACE ${CMAKE_DL_LIBS})
target_link_options(mockd_coverage_flags INTERFACE
                    "$<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:LINKER:--wrap=__gcov_dump,--wrap=__gcov_reset>")
