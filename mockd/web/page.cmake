# Inlines the stylesheets and scripts into page.html and lists their hashes in the Content-Security-Policy. Writes the
# result to OUT, as a C array declared in HEADER. Builds the run report by default, the web UI if LIVE is set, or the
# sweep report if NAME is sweep_page.
set(here ${CMAKE_CURRENT_LIST_DIR})
if(NOT NAME)
    set(NAME page)
endif()

# Computes the Base64-encoded SHA-256 hash of `text` in the format that Content-Security-Policy requires.
function(hash text result)
    set(digits ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/)
    string(SHA256 hex "${text}")
    set(base64 "")
    foreach(offset RANGE 0 63 3) # three hex digits convert to two Base64 digits
        string(SUBSTRING "${hex}00" ${offset} 3 group)
        math(EXPR high "0x${group} >> 6")
        math(EXPR low "0x${group} & 63")
        string(SUBSTRING ${digits} ${high} 1 high_digit)
        string(SUBSTRING ${digits} ${low} 1 low_digit)
        string(APPEND base64 ${high_digit}${low_digit})
    endforeach()
    string(REGEX REPLACE "A$" "=" base64 ${base64}) # the last digit is only padding
    set(${result} sha256-${base64} PARENT_SCOPE)
endfunction()

# Sets `result` to the concatenated contents of `files`, whose paths are relative to this directory.
function(read_files files result)
    set(contents "")
    foreach(name IN LISTS files)
        file(READ ${here}/${name} text)
        string(APPEND contents "${text}")
    endforeach()
    set(${result} "${contents}" PARENT_SCOPE)
endfunction()

# Sets `result` to a JavaScript statement that defines ADVICE as the text of the troubleshooting guide.
function(make_advice_script result)
    file(READ ${here}/../../docs/troubleshooting.md advice)
    string(REGEX REPLACE "([\\`$])" "\\\\\\1" advice "${advice}") # escape it for a template literal
    string(REPLACE "<" "\\x3c" advice "${advice}")                # an inline script must not contain HTML comments
    set(${result} "const ADVICE = `${advice}`;\n" PARENT_SCOPE)
endfunction()

set(common_scripts common/element.js common/bidi.js)
set(run_report_scripts
    text.js client_names.js log.js log_parser.js log_facts.js log_feed.js format.js explain.js advice.js
    diagnosis.js svg.js layout.js columns.js labels.js diagram.js pane.js strip.js export.js chart.js
    search.js status_line.js log_file.js compare_menu.js failure.js url.js
    filters.js compared_log.js comparison.js details.js diagnosis_list.js run_summary.js run_view.js run_list.js
    page.js)
list(TRANSFORM run_report_scripts PREPEND report/)

# Choose the parts of the page. Those that a branch does not set stay empty.
if(LIVE)
    set(title "Live cluster")
    set(document report/page.html)
    set(style_files live/live.css)
    set(script_files ${run_report_scripts}
        live/api.js live/steps.js live/nodes.js live/faults.js live/status.js live/live.js)
    make_advice_script(advice_script)
    set(policy "; connect-src 'self'")
    file(READ ${here}/live/live.html controls)
elseif(NAME STREQUAL sweep_page)
    set(title "Fault sweep report")
    set(document sweep/sweep.html)
    set(style_files sweep/map.css sweep/sweep.css)
    set(script_files
        sweep/transcript.js sweep/map.js sweep/sweep.js sweep/sweep_overview.js sweep/sweep_trial.js sweep/sweep_page.js)
else()
    set(title "Cluster events")
    set(document report/page.html)
    set(script_files ${run_report_scripts})
    make_advice_script(advice_script)
endif()

read_files("common/page.css;${style_files}" style)
read_files("${common_scripts};${script_files}" script)
string(PREPEND script "'use strict';\n${advice_script}")
if(script MATCHES "</script|<!--")
    message(FATAL_ERROR "an inline script must not contain ${CMAKE_MATCH_0}")
endif()
hash("${style}" style_hash)
hash("${script}" script_hash)

file(READ ${here}/${document} page)
string(REPLACE "@TITLE@" "${title}" page "${page}")
string(REPLACE "@POLICY@" "${policy}" page "${page}")
string(REPLACE "@STYLE_HASH@" "${style_hash}" page "${page}")
string(REPLACE "@SCRIPT_HASH@" "${script_hash}" page "${page}")
string(REPLACE "@STYLE@" "${style}" page "${page}")
string(REPLACE "@SCRIPT@" "${script}" page "${page}")
string(REPLACE "@CONTROLS@" "${controls}" page "${page}")

set(IN ${OUT}.html)
set(ARRAY ${NAME}_html)
set(SIZE ${NAME}_size)
file(WRITE ${IN} "${page}")
include(${here}/../embed.cmake)
