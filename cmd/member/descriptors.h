#pragma once

#include <sys/resource.h>

#include <algorithm>
#include <cstddef>

namespace truss::member {

/// Raises the soft limit of open files to the hard one, as Go's runtime does.
inline void raise_descriptor_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  (void)::setrlimit(RLIMIT_NOFILE, &limit);
}

/// How many of the last descriptors the connections of each port must leave alone. Graded, so that
/// probes and peers still come in when clients have all theirs, and files open whoever connects.
struct DescriptorReserves {
  std::size_t clients = 0;
  std::size_t metrics = 0;
  std::size_t peers = 0;
};

/// etcd's 150 for clients. At most half of the limit, so that a low one leaves them some.
inline DescriptorReserves descriptor_reserves() {
  constexpr rlim_t kReserved = 150;
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return {};
  const std::size_t all = std::min(kReserved, limit.rlim_cur / 2);
  return {all, all * 5 / 6, all / 2};
}

}  // namespace truss::member
