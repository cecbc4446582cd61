# A standalone project that links Truss. To build it against the installed packages:
#   cmake -S examples -B build/examples
# To build Truss from source as part of this project:
#   cmake -S examples -B build/examples -DTRUSS_GIT=file:///path/to/truss -DTRUSS_TAG=main
cmake_minimum_required(VERSION 4.4)
project(truss_examples LANGUAGES CXX)

if(TRUSS_GIT)
  include(FetchContent)
  FetchContent_Declare(truss GIT_REPOSITORY ${TRUSS_GIT} GIT_TAG ${TRUSS_TAG})
  FetchContent_MakeAvailable(truss)
else()
  find_package(Truss REQUIRED)
endif()

foreach(name raft wal bolt client)
  if(TARGET truss::${name})  # truss::client does not exist with TRUSS_CLIENT=OFF.
    add_executable(example-${name} ${name}.cc)
    target_link_libraries(example-${name} PRIVATE truss::${name})
  endif()
endforeach()

if(TARGET truss::peer)  # truss::peer needs RapidJSON and the client's dependencies.
  add_executable(example-job-queue job_queue.cc)
  target_link_libraries(example-job-queue PRIVATE truss::replica)
  add_executable(example-key-value key_value.cc)
  target_link_libraries(example-key-value PRIVATE truss::replica truss::bolt)
  add_executable(example-counter counter.cc)
  target_link_libraries(example-counter PRIVATE truss::replica truss::peer)
  add_executable(example-durable-counter durable_counter.cc)
  target_link_libraries(example-durable-counter PRIVATE truss::replica truss::peer truss::bolt)
endif()

if(TARGET truss::client)
  add_executable(example-registry registry.cc)
  target_link_libraries(example-registry PRIVATE truss::client)
endif()
