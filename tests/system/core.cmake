# Checks that the core library uses only libc's memory, string and numeric functions. It must not open files or sockets,
# start threads, or read the system's clock or random source. It may write to stderr to report mistakes in a test.
set(pure "abort|bsearch|calloc|free|malloc|realloc|qsort|str[a-z]+|mem[a-z]+|v?snprintf|reg(comp|error|exec|free)|\
inet_(ntop|pton)|fnmatch|fprintf|fwrite|stderr|__[a-z0-9_]+|_GLOBAL_OFFSET_TABLE_|__popcountdi2|mockd_[a-z_]+")

include(${SOURCE}/tests/support/run.cmake)

set(dir ${BINARY}/only_mockd)
file(GLOB_RECURSE objects ${dir}/mockd/CMakeFiles/mockd.dir/*.o)
list(FILTER objects INCLUDE REGEX "/mockd\\.dir/(base/|model/|real/protocol|real/engine/|harness/)")
set(library ${dir}/libcore.a)
file(REMOVE ${library})
run("cannot archive the core" ${AR} qcs ${library} ${objects})

execute_process(COMMAND ${NM} --undefined-only ${library} OUTPUT_VARIABLE undefined COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND ${NM} --defined-only ${library} OUTPUT_VARIABLE defined COMMAND_ERROR_IS_FATAL ANY)
string(REGEX MATCHALL " U [^\n]+" symbols "${undefined}")
list(REMOVE_DUPLICATES symbols)
list(LENGTH symbols count)
if(count LESS 100)
    message(FATAL_ERROR "only ${count} undefined symbols were found")
endif()
foreach(symbol ${symbols})
    string(REPLACE " U " "" symbol "${symbol}")
    string(REGEX REPLACE "^__(.+)_chk$" "\\1" symbol "${symbol}") # _FORTIFY_SOURCE turns read into __read_chk
    string(REGEX REPLACE "^__isoc[0-9]+_" "" symbol "${symbol}") # glibc turns scanf into __isoc99_scanf
    if(NOT defined MATCHES " ${symbol}\n" AND NOT symbol MATCHES "^(${pure})$")
        message(SEND_ERROR "the core library references the forbidden symbol ${symbol}")
    endif()

    # test_locale cannot detect strcasecmp under AddressSanitizer, which replaces it with an ASCII version.
    if(symbol MATCHES "strn?case|ctype_to(low|upp)er")
        message(SEND_ERROR "the core library references ${symbol}, which depends on the locale; use ascii_tolower")
    endif()
endforeach()

separate_arguments(cc UNIX_COMMAND $ENV{CC})
run("the core needs more than libc" ${cc} -std=gnu23 -I${SOURCE} -I${SOURCE}/mockd/include -o ${dir}/core
    ${SOURCE}/tests/system/outside/core.c ${library} -nodefaultlibs -lc -lgcc)
run("the program failed" ${dir}/core)
if(NOT output MATCHES "hello")
    message(SEND_ERROR "the program did not receive its job: ${output}")
endif()
