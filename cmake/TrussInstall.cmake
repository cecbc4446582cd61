# cmake --install: the programs, the layers' shared libraries in a folder of their own, the manual,
# completions and licence; and what other projects link by find_package(Truss).
# Each file belongs to the component whose Debian package has it (TrussPackaging.cmake).
include(GNUInstallDirs)
set(TRUSS_INSTALL_LIBDIR ${CMAKE_INSTALL_LIBDIR}/truss)
file(RELATIVE_PATH truss_libs_from_bin /${CMAKE_INSTALL_BINDIR} /${TRUSS_INSTALL_LIBDIR})

# Every shared library of the house, by the folders they were made in.
function(truss_shared_libraries out folder)
  get_property(targets DIRECTORY ${folder} PROPERTY BUILDSYSTEM_TARGETS)
  get_property(below DIRECTORY ${folder} PROPERTY SUBDIRECTORIES)
  set(found)
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    if(type STREQUAL "SHARED_LIBRARY" AND NOT target MATCHES "testing")
      list(APPEND found ${target})
    endif()
  endforeach()
  foreach(sub IN LISTS below)
    truss_shared_libraries(more ${sub})
    list(APPEND found ${more})
  endforeach()
  set(${out} ${found} PARENT_SCOPE)
endfunction()

# All that is installed: `cmake --build build/release --target programs` before `cmake --install`.
add_custom_target(programs)

# The layers that only tools link
set(TRUSS_TOOL_LIBS tools/display tools/waltool tools/snaptool tools/archive tools/bolttool tools/measure tools/peertool)

set(installed ${TRUSS_LIBS})
foreach(lib IN LISTS installed)
  set(component libraries)
  if(lib IN_LIST TRUSS_TOOL_LIBS)
    set(component tools)
  endif()
  set(export)
  if(lib IN_LIST TRUSS_PROMISED_CLOSURE)
    set(export EXPORT Truss)
  endif()
  if(EXISTS ${PROJECT_SOURCE_DIR}/libs/${lib}/CMakeLists.txt)
    truss_shared_libraries(libraries ${PROJECT_SOURCE_DIR}/libs/${lib})
    if(libraries)
      set_target_properties(${libraries} PROPERTIES INSTALL_RPATH "$ORIGIN;${CMAKE_INSTALL_RPATH}" INSTALL_RPATH_USE_LINK_PATH ON)
      # A run path that CMake must edit later has empty entries, for which the loader searches the working directory.
      if(NOT CMAKE_SKIP_INSTALL_RPATH)
        set_target_properties(${libraries} PROPERTIES BUILD_WITH_INSTALL_RPATH ON)
      endif()
      add_dependencies(programs ${libraries})
      install(TARGETS ${libraries} ${export}
        LIBRARY DESTINATION ${TRUSS_INSTALL_LIBDIR} COMPONENT ${component})
    endif()
  endif()
endforeach()

include(TrussPrograms)
foreach(command IN LISTS TRUSS_COMMANDS)
  if(TARGET ${command})
    set(component tools)
    if(command STREQUAL "member")
      set(component member)
    endif()
    set_target_properties(${command} PROPERTIES
      INSTALL_RPATH "$ORIGIN/${truss_libs_from_bin};${CMAKE_INSTALL_RPATH}" INSTALL_RPATH_USE_LINK_PATH ON)
    add_dependencies(programs ${command})
    truss_install_program(${command} ${component})
  endif()
endforeach()
truss_install_short_names()
install(FILES packaging/monitoring/truss-alerts.yml packaging/monitoring/truss-dashboard.json
  DESTINATION ${CMAKE_INSTALL_DATADIR}/truss/monitoring COMPONENT member)
install(FILES README.md CHANGELOG.md LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT libraries)

# For other projects: find_package(Truss), then truss::raft, truss::wal, truss::bolt, truss::client
if(BUILD_SHARED_LIBS)
  include(CMakePackageConfigHelpers)
  set(truss_config_dir lib/cmake/Truss)
  foreach(lib IN LISTS TRUSS_PROMISED_CLOSURE)
    if(EXISTS ${PROJECT_SOURCE_DIR}/libs/${lib}/include)
      install(DIRECTORY libs/${lib}/include/ DESTINATION include COMPONENT development)
    endif()
  endforeach()
  # An application generates the messages for Client::call() from these files.
  foreach(name auth election kv lock rpc)
    install(FILES libs/rpc/proto/truss/proto/${name}.proto DESTINATION include/truss/proto COMPONENT development)
  endforeach()
  install(EXPORT Truss FILE TrussTargets.cmake NAMESPACE truss::
    DESTINATION ${truss_config_dir} COMPONENT development)
  configure_package_config_file(cmake/TrussConfig.cmake.in ${CMAKE_BINARY_DIR}/TrussConfig.cmake
    INSTALL_DESTINATION ${truss_config_dir})
  write_basic_package_version_file(${CMAKE_BINARY_DIR}/TrussConfigVersion.cmake
    COMPATIBILITY AnyNewerVersion)
  install(FILES ${CMAKE_BINARY_DIR}/TrussConfig.cmake ${CMAKE_BINARY_DIR}/TrussConfigVersion.cmake
    DESTINATION ${truss_config_dir} COMPONENT development)
endif()
