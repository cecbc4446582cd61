# Installs the whole manual, in the layout of the source tree so that its relative links work. Every package depends on
# the component that holds it.
install(FILES CONTRIBUTING.md SECURITY.md DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT libraries)
install(DIRECTORY docs examples DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT libraries)
set(public_libraries raft wal replica peer bolt rpc/client)
foreach(library IN LISTS public_libraries)
  install(FILES libs/${library}/README.md DESTINATION ${CMAKE_INSTALL_DOCDIR}/libs/${library} COMPONENT libraries)
endforeach()

# The source code is not installed, so a link to it becomes text that names the file. The prefix ./ exempts those READMEs.
list(JOIN public_libraries | installed)
install(CODE "set(installed \"libs/(${installed})/README\")" COMPONENT libraries)
install(CODE "set(manual \"${CMAKE_INSTALL_DOCDIR}\")" COMPONENT libraries)
install(CODE [=[
  cmake_path(ABSOLUTE_PATH manual BASE_DIRECTORY "${CMAKE_INSTALL_PREFIX}/")
  file(GLOB_RECURSE pages "$ENV{DESTDIR}${manual}/*.md")
  foreach(page IN LISTS pages)
    file(READ "${page}" text)
    string(REGEX REPLACE "]\\(([./]*${installed})" "](./\\1" text "${text}")
    string(REGEX REPLACE [[\[([^][]*)\]\((\.\./)*((\.github|cmake|cmd|libs|packaging|scripts|tests)(/[^)#]*)?)(#[^)]*)?\)]]
      [[\1 (`\3` in the source tree)]] text "${text}")
    file(WRITE "${page}" "${text}")
  endforeach()
]=] COMPONENT libraries)
