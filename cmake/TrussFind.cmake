# Commands that look for one dependency each. They record a missing or outdated one instead of failing, so that
# truss_report_dependencies() can name all of them at once. TrussPackages.cmake lists the dependencies.
set(truss_unmet)
set(truss_library_dirs)

# Records NAME unless the variable FOUND is true and VERSION is at least MINIMUM. An unknown version is accepted.
function(truss_check_dependency name minimum found version)
  string(STRIP "${name} ${minimum}" wanted)
  if(NOT ${found})
    list(APPEND truss_unmet "${wanted} (not found)")
  elseif(NOT version STREQUAL "" AND version VERSION_LESS minimum)
    list(APPEND truss_unmet "${wanted} (found ${version})")
  endif()
  set(truss_unmet "${truss_unmet}" PARENT_SCOPE)
endfunction()

# Finds a CMake package. The version is compared here, because many packages reject requests for an older major version.
macro(truss_find_package name minimum)
  find_package(${name} QUIET ${ARGN})
  truss_check_dependency(${name} ${minimum} ${name}_FOUND "${${name}_VERSION}")
endmacro()

# Finds the pkg-config module MODULE, and defines the target PkgConfig::NAME.
macro(truss_find_module name module minimum)
  if(PKG_CONFIG_FOUND)
    pkg_check_modules(${name} QUIET IMPORTED_TARGET ${module})
    truss_check_dependency(${module} ${minimum} ${name}_FOUND "${${name}_VERSION}")
    list(APPEND truss_library_dirs ${${name}_LIBDIR})
    if("${${name}_VERSION}" VERSION_LESS ${minimum})
      unset(${name}_FOUND CACHE)  # Makes the next run search again.
    endif()
  endif()
endmacro()

# Records WANTED if truss_find_module() has found the module NAME, but that module lacks the function SYMBOL in HEADER.
function(truss_check_function name wanted header symbol)
  if(NOT ${name}_FOUND)
    return()
  endif()
  include(CheckCXXSymbolExists)
  set(CMAKE_REQUIRED_LIBRARIES PkgConfig::${name})
  set(CMAKE_REQUIRED_QUIET ON)
  check_cxx_symbol_exists(${symbol} ${header} truss_has_${symbol})
  if(NOT truss_has_${symbol})
    list(APPEND truss_unmet "${wanted} (found ${${name}_VERSION}, which lacks ${symbol})")
    set(truss_unmet "${truss_unmet}" PARENT_SCOPE)
    unset(truss_has_${symbol} CACHE)  # Makes the next run search again.
    unset(${name}_FOUND CACHE)
  endif()
endfunction()

# Finds a header-only library by HEADER, and defines the target truss_NAME, with NAME in lower case. The remaining arguments
# name the macros in HEADER that hold the version: either its parts, or one number such as 107400 for 1.74.0.
function(truss_find_headers name minimum header)
  string(TOUPPER TRUSS_${name}_INCLUDE directory)
  string(TOLOWER truss_${name} target)
  find_path(${directory} ${header})
  add_library(${target} INTERFACE)
  set(parts)
  if(${directory})
    target_include_directories(${target} SYSTEM INTERFACE ${${directory}})
    foreach(macro IN LISTS ARGN)
      file(STRINGS ${${directory}}/${header} line REGEX "^#define ${macro} +[0-9]" LIMIT_COUNT 1)
      string(REGEX MATCH " ([0-9]+)" match "${line}")
      list(APPEND parts ${CMAKE_MATCH_1})
    endforeach()
  endif()
  if(parts MATCHES "^([0-9]+)([0-9][0-9][0-9])([0-9][0-9])$")
    math(EXPR minor "${CMAKE_MATCH_2}")
    math(EXPR patch "${CMAKE_MATCH_3}")
    set(parts ${CMAKE_MATCH_1} ${minor} ${patch})
  endif()
  list(JOIN parts . version)
  truss_check_dependency(${name} ${minimum} ${directory} "${version}")
  if(version VERSION_LESS minimum)
    unset(${directory} CACHE)  # Makes the next run search again.
  endif()
  set(truss_unmet "${truss_unmet}" PARENT_SCOPE)
endfunction()

function(truss_report_dependencies)
  if(truss_unmet)
    list(JOIN truss_unmet ", " names)
    # The leading space keeps CMake from wrapping the line.
    message(FATAL_ERROR " truss: missing or outdated dependencies: ${names}")
  endif()
endfunction()
