# Usage: cmake -DSOURCE=DIR -DHEADER=FILE -P TrussCommit.cmake
# Writes the git commit of SOURCE into HEADER. HEADER is rewritten only when the commit changes, which avoids rebuilds.
set(commit unknown)
execute_process(COMMAND git -C ${SOURCE} rev-parse --show-toplevel --short=12 HEAD
  OUTPUT_VARIABLE output ERROR_QUIET OUTPUT_STRIP_TRAILING_WHITESPACE RESULT_VARIABLE failed)
file(REAL_PATH ${SOURCE} source)
if(NOT failed AND output MATCHES "^(.*)\n([0-9a-f]+)$" AND CMAKE_MATCH_1 STREQUAL source)
  set(commit ${CMAKE_MATCH_2})
endif()
file(CONFIGURE OUTPUT ${HEADER} CONTENT "#define TRUSS_COMMIT \"${commit}\"\n")
