# The `archive` target creates build/archives/truss-VERSION-linux-ARCH.tar.gz. In a static preset, it packs that
# preset's programs. In any other preset, it builds and packs both static presets.
if(TRUSS_STATIC)
  add_custom_target(archive
    COMMAND ${PROJECT_SOURCE_DIR}/packaging/pack-archive ${CMAKE_BINARY_DIR}
      ${PROJECT_SOURCE_DIR}/build/archives/truss-${PROJECT_VERSION}-linux-${TRUSS_ARCH}.tar.gz
    DEPENDS programs VERBATIM)
else()
  add_custom_target(archive COMMAND ${PROJECT_SOURCE_DIR}/scripts/archive amd64 arm64 USES_TERMINAL VERBATIM)
endif()

if(TRUSS_STATIC)
  execute_process(COMMAND ${PROJECT_SOURCE_DIR}/packaging/bill-of-materials ${PROJECT_VERSION} ${TRUSS_STATIC_ROOT}/sources
    ${CMAKE_CXX_COMPILER_VERSION} OUTPUT_FILE ${TRUSS_STATIC_ROOT}/licences/truss.cdx.json COMMAND_ERROR_IS_FATAL ANY)
  configure_file(packaging/gcc-runtime.in ${TRUSS_STATIC_ROOT}/licences/gcc-runtime @ONLY)
  install(DIRECTORY ${TRUSS_STATIC_ROOT}/licences DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT libraries)
endif()
