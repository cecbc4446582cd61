truss_fuzz(database_repair
  SOURCES database_repair_fuzz.cc
  LINK server schema
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
target_include_directories(fuzz-database_repair PRIVATE ${CMAKE_SOURCE_DIR}/libs/node/server/src)

truss_fuzz(extensions
  SOURCES extensions_fuzz.cc
  LINK extensions
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/extensions_corpus)
