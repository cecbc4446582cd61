# `cmake --build build/release --target package` creates these Debian packages in build/release/packages:
#   truss-libs     the manual, and the shared libraries that the other packages depend on
#   truss-member   the member, with its systemd unit and settings
#   truss-tools    walctl, snapctl, boltctl and peerbench
#   truss-dev      headers and CMake files for the libraries that other projects can link
# A static build has no truss-dev, and also creates one RPM with the contents of the other three.
set(TRUSS_PACKAGE_VERSION ${PROJECT_VERSION})

include(TrussManual)

# These files are installed only by the packages. A plain `cmake --install` does not set up any service.
set(packaging ${PROJECT_SOURCE_DIR}/packaging)
install(FILES ${packaging}/truss-member.service DESTINATION lib/systemd/system
  COMPONENT member EXCLUDE_FROM_ALL)
install(FILES ${packaging}/etcd-by-truss.conf DESTINATION ${CMAKE_INSTALL_DATADIR}/truss
  COMPONENT member EXCLUDE_FROM_ALL)
install(FILES ${packaging}/truss-member.default DESTINATION /etc/default RENAME truss-member
  PERMISSIONS OWNER_READ OWNER_WRITE
  COMPONENT member EXCLUDE_FROM_ALL)
install(PROGRAMS ${packaging}/container-entrypoint DESTINATION ${CMAKE_INSTALL_DATADIR}/truss
  COMPONENT member EXCLUDE_FROM_ALL)
install(FILES ${packaging}/truss-archive.service ${packaging}/truss-drill.service ${packaging}/truss-drill.timer
  DESTINATION lib/systemd/system COMPONENT tools EXCLUDE_FROM_ALL)
install(FILES ${packaging}/truss-archive.default DESTINATION /etc/default RENAME truss-archive
  PERMISSIONS OWNER_READ OWNER_WRITE COMPONENT tools EXCLUDE_FROM_ALL)  # The file may contain passwords.
foreach(component_package libraries:libs member:member tools:tools development:dev)
  string(REPLACE ":" ";" both ${component_package})
  list(GET both 0 component)
  list(GET both 1 package)
  install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/truss-${package} RENAME copyright
    COMPONENT ${component} EXCLUDE_FROM_ALL)
endforeach()

# The runtime libraries of a compiler that the distribution did not provide are newer than those on the target machine.
if(BUILD_SHARED_LIBS)
  foreach(name libstdc++.so.6 libgcc_s.so.1)
    execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=${name} OUTPUT_VARIABLE path OUTPUT_STRIP_TRAILING_WHITESPACE)
    file(REAL_PATH "${path}" path)
    if(EXISTS "${path}" AND NOT path MATCHES "^(/usr)?/lib")
      install(FILES ${path} DESTINATION ${TRUSS_INSTALL_LIBDIR} RENAME ${name} COMPONENT libraries EXCLUDE_FROM_ALL)
      configure_file(${packaging}/gcc-runtime.in gcc-runtime @ONLY)
      install(FILES ${CMAKE_BINARY_DIR}/gcc-runtime DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/truss-libs
        COMPONENT libraries EXCLUDE_FROM_ALL)
    endif()
  endforeach()
endif()

set(CPACK_GENERATOR DEB)
set(CPACK_COMPONENTS_ALL libraries member tools development)
set(CPACK_PACKAGE_NAME truss)
set(CPACK_PACKAGE_CONTACT "The Truss developers")
set(CPACK_PACKAGE_DIRECTORY ${CMAKE_BINARY_DIR}/packages)
set(CPACK_SET_DESTDIR ON)  # Required to install files under /etc.
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
  OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)

set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_VERSION ${TRUSS_PACKAGE_VERSION})
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS ${CMAKE_LIBRARY_OUTPUT_DIRECTORY})
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_DEBIAN_LIBRARIES_PACKAGE_NAME truss-libs)
set(CPACK_DEBIAN_LIBRARIES_PACKAGE_SECTION libs)
set(CPACK_COMPONENT_LIBRARIES_DESCRIPTION "manual and shared libraries for Truss
The manual, and the libraries that truss-member and truss-tools both use.")

set(same_libraries "truss-libs (= ${TRUSS_PACKAGE_VERSION})")
set(CPACK_DEBIAN_MEMBER_PACKAGE_NAME truss-member)
set(CPACK_DEBIAN_MEMBER_PACKAGE_SECTION net)
set(CPACK_DEBIAN_MEMBER_PACKAGE_DEPENDS "${same_libraries}, adduser")
set(CPACK_DEBIAN_MEMBER_PACKAGE_RECOMMENDS etcd-client)
set(CPACK_DEBIAN_MEMBER_PACKAGE_SUGGESTS truss-tools)
set(CPACK_DEBIAN_MEMBER_PACKAGE_CONTROL_EXTRA
  ${packaging}/debian/preinst ${packaging}/debian/postinst ${packaging}/debian/prerm ${packaging}/debian/postrm
  ${packaging}/debian/conffiles)
set(CPACK_COMPONENT_MEMBER_DESCRIPTION "etcd-compatible server
Serves etcd's v3 API and uses etcd's data directory format. It runs alone or
in a cluster, which may include members that run etcd 3.4 to 3.7.")

set(CPACK_DEBIAN_TOOLS_PACKAGE_NAME truss-tools)
set(CPACK_DEBIAN_TOOLS_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_TOOLS_PACKAGE_DEPENDS "${same_libraries}")
if(NOT TRUSS_STATIC)  # libcurl is loaded at run time for S3 access, so dpkg-shlibdeps does not detect it.
  string(APPEND CPACK_DEBIAN_TOOLS_PACKAGE_DEPENDS ", libcurl4")
endif()
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${packaging}/short-names)
file(READ ${packaging}/short-names TRUSS_SHORT_NAMES)
configure_file(${packaging}/debian/tools/postrm.in debian/tools/postrm @ONLY)
set(CPACK_DEBIAN_TOOLS_PACKAGE_CONTROL_EXTRA
  ${packaging}/debian/tools/postinst ${packaging}/debian/tools/prerm ${CMAKE_BINARY_DIR}/debian/tools/postrm
  ${packaging}/debian/tools/conffiles ${packaging}/debian/tools/triggers)
set(CPACK_COMPONENT_TOOLS_DESCRIPTION "tools for etcd's write-ahead logs, databases and snapshots
walctl, boltctl and snapctl inspect, check and repair a member's files.
peerbench measures the peer channels and finds a cluster's bottleneck.")

set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME truss-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS "${same_libraries}, libabsl-dev")
set(CPACK_COMPONENT_DEVELOPMENT_DESCRIPTION "Truss's raft, write-ahead log, bolt and client libraries for C++
Headers and CMake files for use with find_package(Truss).")

if(TRUSS_STATIC)  # A static build may be cross-compiled. Its truss-libs package contains only the manual and the licences.
  set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE ${TRUSS_ARCH})
  set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS OFF)
  list(REMOVE_ITEM CPACK_COMPONENTS_ALL development)
  set(pack_rpm COMMAND ${packaging}/pack-rpm ${CMAKE_BINARY_DIR} ${TRUSS_ARCH} ${TRUSS_PACKAGE_VERSION} ${CPACK_PACKAGE_DIRECTORY})
endif()

# Define the `package` target here, because CPack's built-in target would build all the tests first.
set(CPACK_OUTPUT_CONFIG_FILE ${CMAKE_BINARY_DIR}/packaging.cmake)
set(CPACK_SOURCE_OUTPUT_CONFIG_FILE ${CMAKE_BINARY_DIR}/packaging-source.cmake)
include(CPack)
find_program(TRUSS_SHLIBDEPS dpkg-shlibdeps)
find_program(TRUSS_FILE file)
if(TRUSS_SHLIBDEPS AND TRUSS_FILE)
  add_custom_target(package
    # The guides install these files by wildcard, so the packages of another version must not remain.
    COMMAND ${CMAKE_COMMAND} -E rm -rf ${CPACK_PACKAGE_DIRECTORY}
    COMMAND ${CMAKE_CPACK_COMMAND} --config ${CPACK_OUTPUT_CONFIG_FILE} -B ${CPACK_PACKAGE_DIRECTORY}
    ${pack_rpm}
    DEPENDS programs USES_TERMINAL VERBATIM)
else()  # Without these tools, CPack would silently omit the package dependencies.
  add_custom_target(package
    COMMAND ${CMAKE_COMMAND} -E echo "building packages requires the Debian packages dpkg-dev and file: install them, then run cmake again"
    COMMAND ${CMAKE_COMMAND} -E false VERBATIM)
endif()

include(TrussArchive)
