# cmake --build build/release --target package: Debian packages, in build/release/packages.
#   truss-libs     the layers' shared libraries, for the two others
#   truss-member   the member, its systemd unit and settings
#   truss-tools    walctl, snapctl, boltctl, peerbench
#   truss-dev      headers and CMake files of the libraries that other projects may link
set(TRUSS_PACKAGE_VERSION ${PROJECT_VERSION})

# What only packages have: a plain `cmake --install` starts no service.
set(packaging ${PROJECT_SOURCE_DIR}/packaging)
install(FILES ${packaging}/truss-member.service DESTINATION lib/systemd/system
  COMPONENT member EXCLUDE_FROM_ALL)
install(FILES ${packaging}/etcd-by-truss.conf DESTINATION ${CMAKE_INSTALL_DATADIR}/truss
  COMPONENT member EXCLUDE_FROM_ALL)
install(FILES ${packaging}/truss-member.default DESTINATION /etc/default RENAME truss-member
  PERMISSIONS OWNER_READ OWNER_WRITE
  COMPONENT member EXCLUDE_FROM_ALL)
install(FILES docs/quick-starts.md DESTINATION ${CMAKE_INSTALL_DOCDIR}/docs COMPONENT member EXCLUDE_FROM_ALL)
install(FILES ${packaging}/truss-archive.service ${packaging}/truss-drill.service ${packaging}/truss-drill.timer
  DESTINATION lib/systemd/system COMPONENT tools EXCLUDE_FROM_ALL)
install(FILES ${packaging}/truss-archive.default DESTINATION /etc/default RENAME truss-archive
  PERMISSIONS OWNER_READ OWNER_WRITE COMPONENT tools EXCLUDE_FROM_ALL)  # passwords go there
install(FILES docs/backups.md DESTINATION ${CMAKE_INSTALL_DOCDIR}/docs COMPONENT tools EXCLUDE_FROM_ALL)
foreach(component_package libraries:libs member:member tools:tools development:dev)
  string(REPLACE ":" ";" both ${component_package})
  list(GET both 0 component)
  list(GET both 1 package)
  install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/truss-${package} RENAME copyright
    COMPONENT ${component} EXCLUDE_FROM_ALL)
endforeach()

set(CPACK_GENERATOR DEB)
set(CPACK_COMPONENTS_ALL libraries member tools development)
set(CPACK_PACKAGE_NAME truss)
set(CPACK_PACKAGE_CONTACT "The Truss developers")
set(CPACK_PACKAGE_DIRECTORY ${CMAKE_BINARY_DIR}/packages)
set(CPACK_SET_DESTDIR ON)  # for /etc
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
set(CPACK_COMPONENT_LIBRARIES_DESCRIPTION "libraries of Truss
What truss-member and truss-tools share.")

set(same_libraries "truss-libs (= ${TRUSS_PACKAGE_VERSION})")
set(CPACK_DEBIAN_MEMBER_PACKAGE_NAME truss-member)
set(CPACK_DEBIAN_MEMBER_PACKAGE_SECTION net)
set(CPACK_DEBIAN_MEMBER_PACKAGE_DEPENDS "${same_libraries}, adduser")
set(CPACK_DEBIAN_MEMBER_PACKAGE_RECOMMENDS etcd-client)
set(CPACK_DEBIAN_MEMBER_PACKAGE_SUGGESTS truss-tools)
set(CPACK_DEBIAN_MEMBER_PACKAGE_CONTROL_EXTRA
  ${packaging}/debian/postinst ${packaging}/debian/prerm ${packaging}/debian/postrm
  ${packaging}/debian/conffiles)
set(CPACK_COMPONENT_MEMBER_DESCRIPTION "member of an etcd cluster
Serves etcd's v3 API on etcd's data directory, alone or in a cluster with
members of etcd 3.4 to 3.7.")

set(CPACK_DEBIAN_TOOLS_PACKAGE_NAME truss-tools)
set(CPACK_DEBIAN_TOOLS_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_TOOLS_PACKAGE_DEPENDS "${same_libraries}")
if(NOT TRUSS_STATIC)  # loaded when a bucket is named, so dpkg-shlibdeps doesn't see it
  string(APPEND CPACK_DEBIAN_TOOLS_PACKAGE_DEPENDS ", libcurl4")
endif()
set(CPACK_DEBIAN_TOOLS_PACKAGE_CONTROL_EXTRA
  ${packaging}/debian/tools/postinst ${packaging}/debian/tools/prerm ${packaging}/debian/tools/postrm
  ${packaging}/debian/tools/conffiles)
set(CPACK_COMPONENT_TOOLS_DESCRIPTION "tools for the logs, databases and snapshots of etcd
walctl, boltctl, snapctl and peerbench look into the files and channels of a
member, judge and mend them, and measure what holds a cluster back.")

set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME truss-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS "${same_libraries}, libabsl-dev, libexpected-dev")
set(CPACK_COMPONENT_DEVELOPMENT_DESCRIPTION "raft, write-ahead log, bolt file and client of Truss for C++
Headers and CMake files: find_package(Truss).")

if(TRUSS_STATIC)  # also for another processor; truss-libs then has the licences alone
  set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE ${TRUSS_ARCH})
  set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS OFF)
  list(REMOVE_ITEM CPACK_COMPONENTS_ALL development)
endif()

# CPack's own target of this name would build every test first.
set(CPACK_OUTPUT_CONFIG_FILE ${CMAKE_BINARY_DIR}/packaging.cmake)
set(CPACK_SOURCE_OUTPUT_CONFIG_FILE ${CMAKE_BINARY_DIR}/packaging-source.cmake)
include(CPack)
find_program(TRUSS_SHLIBDEPS dpkg-shlibdeps)
find_program(TRUSS_FILE file)
if(TRUSS_SHLIBDEPS AND TRUSS_FILE)
  add_custom_target(package
    COMMAND ${CMAKE_CPACK_COMMAND} --config ${CPACK_OUTPUT_CONFIG_FILE} -B ${CPACK_PACKAGE_DIRECTORY}
    DEPENDS programs USES_TERMINAL VERBATIM)
else()  # CPack would leave the dependencies out without a word
  add_custom_target(package
    COMMAND ${CMAKE_COMMAND} -E echo "packages need Debian's dpkg-dev and file: install them, then run cmake again"
    COMMAND ${CMAKE_COMMAND} -E false VERBATIM)
endif()

include(TrussArchive)
