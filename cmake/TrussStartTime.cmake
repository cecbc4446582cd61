# Shortens the start of the programs with link options (docs/decisions/0001). The top-level CMakeLists.txt includes this file
# after it has defined all libraries and programs.
if(NOT BUILD_SHARED_LIBS OR TRUSS_SANITIZE)
  return()
endif()

# Abseil's targets name many libraries that Truss does not use. Not every compiler passes this option by default.
target_link_options(truss_flags INTERFACE LINKER:--as-needed)

set(private_symbols ${PROJECT_SOURCE_DIR}/cmake/private-symbols.map)
foreach(library truss_common truss_tool)
  target_link_options(${library} PRIVATE "LINKER:--version-script=${private_symbols}")
  set_property(TARGET ${library} APPEND PROPERTY LINK_DEPENDS ${private_symbols})
endforeach()

# For each symbol, the loader searches the libraries in the order in which it has loaded them. Most symbols are in these
# libraries, which every tool loads anyway, so they come first. `member` is left out, because jemalloc must precede libstdc++.
set(runtime ${CMAKE_CXX_IMPLICIT_LINK_LIBRARIES})
list(FILTER runtime INCLUDE REGEX "^stdc\\+\\+$")
list(TRANSFORM runtime PREPEND -l)
foreach(tool IN LISTS TRUSS_COMMANDS)
  if(TARGET ${tool} AND NOT tool STREQUAL "member")
    target_link_options(${tool} PRIVATE LINKER:--push-state,--no-as-needed
      $<TARGET_LINKER_FILE:OpenSSL::Crypto> $<TARGET_LINKER_FILE:protobuf::libprotobuf> ${runtime} LINKER:--pop-state)
    # CMake derives the run path from these.
    target_link_libraries(${tool} PRIVATE $<LINK_ONLY:OpenSSL::Crypto> $<LINK_ONLY:protobuf::libprotobuf>)
  endif()
endforeach()
