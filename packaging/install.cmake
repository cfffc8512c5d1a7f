# What `cmake --install` puts where: headers under their library's name, each library shared and static, both with
# nothing but the API visible, and what find_package and pkg-config look for. Projects that embed this one with
# add_subdirectory or FetchContent get the same targets and headers from the build directory.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

set(packaging ${CMAKE_CURRENT_LIST_DIR})
set(installed ${PROJECT_BINARY_DIR}/installed)

# Create the manifest now, so that `sudo cmake --install` does not leave a file owned by root in the build directory.
if(PROJECT_IS_TOP_LEVEL AND NOT EXISTS ${PROJECT_BINARY_DIR}/install_manifest.txt)
    file(TOUCH ${PROJECT_BINARY_DIR}/install_manifest.txt)
endif()

file(MAKE_DIRECTORY ${installed})
file(CREATE_LINK mockd ${installed}/disque-server SYMBOLIC)
install(FILES ${installed}/disque-server DESTINATION ${CMAKE_INSTALL_BINDIR})
install(TARGETS mockd-server RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES mockd/mockd.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
if(TESTTUBE_ONLY_MOCKD)
    return()
endif()
install(TARGETS scn RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES scenarios/scn/runner/scn.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(DIRECTORY docs/ DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/mockd MESSAGE_NEVER)
install(DIRECTORY scenarios/ DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/mockd/examples MESSAGE_NEVER
        FILES_MATCHING PATTERN *.scn PATTERN scn EXCLUDE) # the program

# In this tree headers are included by their path from its root, in others by that of the installed ones.
function(install_source source folder)
    cmake_path(GET source FILENAME name)
    file(READ ${PROJECT_SOURCE_DIR}/${source} text)
    string(REPLACE "\"client/disq.h\"" "<disq/disq.h>" text "${text}")
    string(REPLACE "\"client/adapters/" "\"disq/" text "${text}")
    string(REGEX REPLACE "\"(mockd/[a-z]+.h)\"" "<\\1>" text "${text}")
    file(WRITE ${installed}/staged "${text}")
    file(MAKE_DIRECTORY ${installed}/${folder})
    file(COPY_FILE ${installed}/staged ${installed}/${folder}/${name} ONLY_IF_DIFFERENT) # avoids needless rebuilds
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/${source})
    install(FILES ${installed}/${folder}/${name} DESTINATION ${folder})
endfunction()

add_custom_target(libraries) # all that is installed

# The shared library of the same objects, as NAME_shared, exported as PACKAGE::NAME; what follows is linked.
function(add_shared library name package)
    add_library(${library}_shared SHARED $<TARGET_OBJECTS:${library}>)
    set_target_properties(${library}_shared PROPERTIES OUTPUT_NAME ${name} EXPORT_NAME ${library}
                          VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR})
    target_link_libraries(${library}_shared PRIVATE $<BUILD_INTERFACE:project_options> ${ARGN})
    target_link_options(${library}_shared PRIVATE ${whole_program} LINKER:--as-needed)
    target_include_directories(${library}_shared INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>
                               $<BUILD_INTERFACE:${installed}/${CMAKE_INSTALL_INCLUDEDIR}>)
    add_library(${package}::${library} ALIAS ${library}_shared)
    install(TARGETS ${library}_shared EXPORT ${package}Targets LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR})
    add_dependencies(libraries ${library}_shared)
endfunction()

# The static one: all objects in one, in which what is hidden is local. What compilers leave for optimizing whole
# programs is for single objects only. Defines PACKAGE::LIBRARY_static, which links the remaining arguments.
function(add_static library name package)
    set(object ${installed}/${name}.o)
    set(archive ${installed}/lib${name}.a)
    add_custom_command(OUTPUT ${archive}
        COMMAND ${CMAKE_LINKER} -r --whole-archive -o ${object} $<TARGET_FILE:${library}>
        COMMAND ${CMAKE_OBJCOPY} --localize-hidden --wildcard --remove-section=.gnu.lto_*
                --remove-section=.gnu.debuglto_* ${object}
        COMMAND ${CMAKE_COMMAND} -E rm -f ${archive}
        COMMAND ${CMAKE_AR} qcs ${archive} ${object}
        DEPENDS ${library}
        VERBATIM)
    add_custom_target(${library}_static ALL DEPENDS ${archive})
    install(FILES ${archive} DESTINATION ${CMAKE_INSTALL_LIBDIR})
    add_dependencies(libraries ${library}_static)

    set(target ${package}::${library}_static)
    add_library(${target} STATIC IMPORTED GLOBAL)
    set_target_properties(${target} PROPERTIES IMPORTED_LOCATION ${archive})
    target_include_directories(${target} INTERFACE ${installed}/${CMAKE_INSTALL_INCLUDEDIR})
    target_link_libraries(${target} INTERFACE ${ARGN})
    add_dependencies(${target} ${library}_static)
endfunction()

function(install_package package)
    set(folder ${CMAKE_INSTALL_LIBDIR}/cmake/${package})
    configure_package_config_file(${packaging}/${package}Config.cmake.in ${installed}/${package}Config.cmake
                                  INSTALL_DESTINATION ${folder} PATH_VARS CMAKE_INSTALL_LIBDIR
                                  CMAKE_INSTALL_INCLUDEDIR)
    write_basic_package_version_file(${installed}/${package}ConfigVersion.cmake
                                     COMPATIBILITY SameMinorVersion)
    install(FILES ${installed}/${package}Config.cmake ${installed}/${package}ConfigVersion.cmake
            DESTINATION ${folder})
    install(EXPORT ${package}Targets NAMESPACE ${package}:: DESTINATION ${folder})
endfunction()

# The prefix is where the file is: what is installed can be moved.
function(install_pkgconfig name)
    file(RELATIVE_PATH up /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
    string(REGEX REPLACE "/$" "" up "${up}")
    configure_file(${packaging}/${name}.pc.in ${installed}/${name}.pc @ONLY)
    install(FILES ${installed}/${name}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
endfunction()

add_shared(disq disq disq PkgConfig::HIREDIS)
add_static(disq disq disq PkgConfig::HIREDIS)
install_source(client/disq.h ${CMAKE_INSTALL_INCLUDEDIR}/disq)
install_source(client/adapters/libevent.h ${CMAKE_INSTALL_INCLUDEDIR}/disq)
foreach(example hello producer worker events test_shop)
    install_source(client/examples/${example}.c ${CMAKE_INSTALL_DATAROOTDIR}/doc/disq/examples)
endforeach()
install_package(disq)
install_pkgconfig(disq)

add_shared(mockd mockd mockd PkgConfig::EVENT Threads::Threads)
add_shared(lab mockd-lab mockd)
target_link_libraries(lab_shared PUBLIC mockd_shared disq_shared)
set_target_properties(lab_shared PROPERTIES INSTALL_RPATH "$ORIGIN") # it finds the other two beside it
add_shared(clock mockd-clock mockd)
target_link_libraries(clock_shared INTERFACE mockd_shared)
add_static(mockd mockd mockd PkgConfig::EVENT Threads::Threads)
add_static(lab mockd-lab mockd mockd::mockd_static disq::disq_static)
add_static(clock mockd-clock mockd mockd::mockd_static)
install_source(mockd/mockd.h ${CMAKE_INSTALL_INCLUDEDIR}/mockd)
install_source(mockd/serve.h ${CMAKE_INSTALL_INCLUDEDIR}/mockd)
install_source(mockd/clock.h ${CMAKE_INSTALL_INCLUDEDIR}/mockd)
install_source(client/lab/lab.h ${CMAKE_INSTALL_INCLUDEDIR}/mockd)
install_package(mockd)
install_pkgconfig(mockd)
install_pkgconfig(mockd-lab)
install_pkgconfig(mockd-clock)
