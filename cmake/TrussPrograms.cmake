# Installs the programs with their man pages and completions.
# The packages snapd and bolt also have a snapctl and a boltctl. These two tools are therefore installed as truss-NAME,
# and packaging/short-names links the short names where they are free.
set(truss_shared_names "snapctl|boltctl")

# Installs docs/SOURCE as DESTINATION, with the long names of the tools in its text.
function(truss_install_document source destination component)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS docs/${source})
  file(READ docs/${source} text)
  set(hyphen "-")
  if(source MATCHES "^man/")
    set(hyphen [[\\-]])
  endif()
  string(REGEX REPLACE "([\n `'=(])(${truss_shared_names})([\n `'(])" "\\1truss${hyphen}\\2\\3" text "${text}")
  string(REGEX REPLACE "_(${truss_shared_names})" "_truss_\\1" text "${text}")  # These are the functions for bash.
  file(WRITE ${PROJECT_BINARY_DIR}/documents/${source} "${text}")
  cmake_path(GET destination PARENT_PATH directory)
  cmake_path(GET destination FILENAME name)
  install(FILES ${PROJECT_BINARY_DIR}/documents/${source} DESTINATION ${directory} RENAME ${name} COMPONENT ${component})
endfunction()

function(truss_install_program command component)
  set(name ${command})
  set(data ${CMAKE_INSTALL_DATADIR})
  if(command MATCHES "^(${truss_shared_names})$")
    # install(TARGETS) cannot rename a file, so the build directory has the long name too.
    set(name truss-${command})
    set_target_properties(${command} PROPERTIES OUTPUT_NAME ${name})
    add_custom_target(${command}-link VERBATIM
      COMMAND ${CMAKE_COMMAND} -E make_directory ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}
      COMMAND ln -sf ${name} ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/${command})
    add_dependencies(${command} ${command}-link)
    install(FILES docs/completion/${command}.bash docs/completion/_${command} docs/completion/${command}.fish
      DESTINATION ${data}/truss/completion COMPONENT ${component})
  endif()
  install(TARGETS ${command} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT ${component})
  truss_install_document(man/${command}.1 ${CMAKE_INSTALL_MANDIR}/man1/${name}.1 ${component})
  truss_install_document(completion/${command}.bash ${data}/bash-completion/completions/${name} ${component})
  truss_install_document(completion/_${command} ${data}/zsh/site-functions/_${name} ${component})
  truss_install_document(completion/${command}.fish ${data}/fish/vendor_completions.d/${name}.fish ${component})
endfunction()

# Creates the short names after the programs are installed. A component that is staged in DESTDIR becomes a package,
# which must not own these names.
function(truss_install_short_names)
  install(PROGRAMS packaging/short-names DESTINATION ${CMAKE_INSTALL_DATADIR}/truss COMPONENT tools)
  string(CONFIGURE [[
    if(NOT CMAKE_INSTALL_COMPONENT OR "$ENV{DESTDIR}" STREQUAL "")
      set(directories)
      foreach(directory "@CMAKE_INSTALL_BINDIR@" "@CMAKE_INSTALL_DATADIR@" "@CMAKE_INSTALL_MANDIR@")
        cmake_path(ABSOLUTE_PATH directory BASE_DIRECTORY "${CMAKE_INSTALL_PREFIX}/" NORMALIZE)
        list(APPEND directories "$ENV{DESTDIR}${directory}")
      endforeach()
      execute_process(COMMAND "@PROJECT_SOURCE_DIR@/packaging/short-names" install ${directories} COMMAND_ERROR_IS_FATAL ANY)
    endif()
  ]] code @ONLY)
  install(CODE "${code}" COMPONENT tools)
endfunction()
