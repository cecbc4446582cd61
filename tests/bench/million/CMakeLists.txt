# What a large Kubernetes cluster asks of its store. Started by ./run.
add_executable(truss_million api_server.cc kubelets.cc main.cc objects.cc)
target_link_libraries(truss_million PRIVATE truss_measure truss_net truss_flags)
add_dependencies(benches truss_million)
