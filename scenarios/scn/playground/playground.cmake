# Included by page.cmake to build the playground. Adds the editor, the scn program (PROGRAM) and the example scenarios.
set(playground_dir ${CMAKE_CURRENT_LIST_DIR})
set(title "Disque playground")
set(policy " 'wasm-unsafe-eval' blob:; worker-src blob:; connect-src data:")
list(APPEND scripts ${playground_dir}/playground.js)
file(READ ${playground_dir}/playground.css text)
string(APPEND style "${text}")

# Embeds a file in the page as plain text that the browser neither executes nor displays.
function(embed_file attributes file)
    file(READ ${file} text)
    if(text MATCHES "</script|<!--")
        message(FATAL_ERROR "cannot embed ${file}: ${CMAKE_MATCH_0} would close the script element or open an HTML comment")
    endif()
    set(controls "${controls}<script type=\"text/plain\" ${attributes}>${text}</script>\n" PARENT_SCOPE)
endfunction()

file(READ ${playground_dir}/playground.html controls)
embed_file("id=\"program\"" ${PROGRAM})
file(GLOB_RECURSE examples RELATIVE ${playground_dir}/../.. ${playground_dir}/../../*.scn)
list(FILTER examples EXCLUDE REGEX "^(conformance|scn)/")
foreach(example ${examples})
    embed_file("class=\"example\" data-path=\"${example}\"" ${playground_dir}/../../${example})
endforeach()
