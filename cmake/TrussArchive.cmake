# Target archive: build/archives/truss-VERSION-linux-ARCH.tar.gz. A static preset packs its own programs; any other builds
# both static presets.
if(TRUSS_STATIC)
  add_custom_target(archive
    COMMAND ${PROJECT_SOURCE_DIR}/packaging/pack-archive ${CMAKE_BINARY_DIR}
      ${PROJECT_SOURCE_DIR}/build/archives/truss-${PROJECT_VERSION}-linux-${TRUSS_ARCH}.tar.gz
    DEPENDS programs VERBATIM)
else()
  add_custom_target(archive COMMAND ${PROJECT_SOURCE_DIR}/scripts/archive amd64 arm64 USES_TERMINAL VERBATIM)
endif()

if(TRUSS_STATIC)
  install(DIRECTORY ${TRUSS_STATIC_ROOT}/licences DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT libraries)
endif()
