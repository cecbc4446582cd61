# The default build leaves these programs out. The target `benches` builds all of them.
add_custom_target(benches)
add_subdirectory(million)

add_library(truss_bench_load STATIC
  group.cc load.cc open_load.cc requests.cc subject.cc users.cc wire.cc)
target_link_libraries(truss_bench_load PUBLIC truss_client truss_measure truss_net truss_test_channels truss_test_servers truss_flags)

add_executable(truss_bench main.cc report.cc)
target_link_libraries(truss_bench PRIVATE truss_bench_load truss_cereal truss_rapidjson CLI11::CLI11)
target_compile_definitions(truss_bench PRIVATE RAPIDJSON_NAMESPACE=truss_cereal_json)

# Creates the large databases of the long tests in tests/e2e/repair.
add_executable(truss_make_db make_db.cc)
target_link_libraries(truss_make_db PRIVATE truss_bolt truss_schema truss_common truss_flags)

add_executable(truss_replica_bench replica/service.cc)
target_link_libraries(truss_replica_bench PRIVATE truss_replica truss_bolt truss_flags)

add_dependencies(benches truss_replica_bench truss_bench truss_make_db)
