# Generates the load of a large Kubernetes cluster. The script ./run starts this program.
add_executable(truss_million api_server.cc kubelets.cc main.cc objects.cc)
target_link_libraries(truss_million PRIVATE truss_measure truss_net truss_flags)
add_dependencies(benches truss_million)
