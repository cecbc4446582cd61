# The two stages of profile-guided optimization, which scripts/archive runs in one build directory. The profile of each
# object file is the .gcda file next to it. See docs/decisions/0020-static-archive.md.
set(TRUSS_PROFILE off CACHE STRING "Stage of profile-guided optimization: off, generate or use")

if(TRUSS_PROFILE STREQUAL "generate")
  set(profile_options -fprofile-generate -fprofile-update=atomic)
  target_sources(truss_any_linux PRIVATE packaging/write_profile.cc)
  target_link_options(truss_any_linux INTERFACE -Wl,--wrap=raise)
  # An interrupted training leaves the build directory in this stage.
  install(CODE [[message(FATAL_ERROR "These programs are instrumented for training; run scripts/archive first")]] ALL_COMPONENTS)
elseif(TRUSS_PROFILE STREQUAL "use")
  # A function that the training did not reach, or that has changed since, is optimized as usual. The parameter keeps
  # the long loops of the training from making the request path look cold.
  set(profile_options -fprofile-use -fprofile-partial-training -fprofile-correction
    --param=hot-bb-count-ws-permille=999 -Wno-missing-profile -Wno-coverage-mismatch)
elseif(TRUSS_PROFILE STREQUAL "off")
  return()
else()
  message(FATAL_ERROR "TRUSS_PROFILE is \"${TRUSS_PROFILE}\"; use off, generate or use")
endif()
add_compile_options(${profile_options})
add_link_options(${profile_options})
set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
