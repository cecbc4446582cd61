# `member gateway` and `member grpc-proxy`: what their flags mean apart from the rest, so that tests can link it.
add_library(truss_member_proxy_options STATIC options.cc)
target_link_libraries(truss_member_proxy_options
  PUBLIC truss_member_options truss_discovery truss_proxy truss_net PRIVATE truss_flags)

target_sources(member PRIVATE run.cc)
target_link_libraries(member PRIVATE truss_member_proxy_options truss_proxy)
