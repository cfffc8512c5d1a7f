# Runs a command and stores its output in ${output}. On failure, aborts with ${description} and the output.
function(run description)
    execute_process(COMMAND ${ARGN} OUTPUT_VARIABLE output ERROR_VARIABLE output RESULT_VARIABLE result)
    if(NOT result EQUAL 0)
        message(FATAL_ERROR "${description}:\n${output}")
    endif()
    set(output "${output}" PARENT_SCOPE)
endfunction()
