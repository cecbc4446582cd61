#pragma once

#include <string>
#include <string_view>

namespace truss {

/// As the end of a range in etcd's API, a single zero byte means that there is no upper bound.
inline constexpr std::string_view kOpenRangeEnd{"\0", 1};

/// Returns the first key after all keys that start with `prefix`, or kOpenRangeEnd if there is no
/// such key. It follows etcd's clientv3.GetPrefixRangeEnd. Thread: any.
inline std::string prefix_end(std::string_view prefix) {
  std::string end(prefix.substr(0, prefix.find_last_not_of('\xff') + 1));
  if (end.empty()) return std::string(kOpenRangeEnd);
  end.back() = static_cast<char>(end.back() + 1);
  return end;
}

}  // namespace truss
