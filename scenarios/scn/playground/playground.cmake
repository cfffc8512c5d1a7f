# What page.cmake adds to the page for the playground: the editor, the program in PROGRAM, and the scenarios as examples.
set(playground_folder ${CMAKE_CURRENT_LIST_DIR})
set(title "Disque playground")
set(policy " 'wasm-unsafe-eval' blob:; worker-src blob:; connect-src data:")
list(APPEND scripts ${playground_folder}/playground.js)
file(READ ${playground_folder}/playground.css text)
string(APPEND style "${text}")

# Text that a browser neither runs nor shows.
function(add_text attributes file)
    file(READ ${file} text)
    if(text MATCHES "</script|<!--")
        message(FATAL_ERROR "${file}: ${CMAKE_MATCH_0} would end its element in the page, or begin a comment")
    endif()
    set(controls "${controls}<script type=\"text/plain\" ${attributes}>${text}</script>\n" PARENT_SCOPE)
endfunction()

file(READ ${playground_folder}/playground.html controls)
add_text("id=\"program\"" ${PROGRAM})
file(GLOB_RECURSE examples RELATIVE ${playground_folder}/../.. ${playground_folder}/../../*.scn)
list(FILTER examples EXCLUDE REGEX "^(conformance|scn)/")
foreach(example ${examples})
    add_text("class=\"example\" data-path=\"${example}\"" ${playground_folder}/../../${example})
endforeach()
