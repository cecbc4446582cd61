#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "truss/common/prefix_end.h"

namespace truss::client {

/// Selects one key or a range of keys. A string converts to the selection of exactly that key.
struct Keys {
  Keys(std::string one) : key(std::move(one)) {}
  Keys(std::string_view one) : key(one) {}
  Keys(const char* one) : key(one) {}

  /// Selects the keys from `first` up to, but not including, `end`. An empty bound is no bound.
  static Keys range(std::string_view first, std::string_view end) {
    constexpr std::string_view kUnbounded("\0", 1);
    Keys keys(first.empty() ? kUnbounded : first);
    keys.range_end = end.empty() ? kUnbounded : end;
    return keys;
  }

  /// Selects the keys that start with `start`. An empty prefix selects all keys.
  static Keys prefix(std::string_view start) { return range(start, prefix_end(start)); }

  /// The fields mean the same as in etcd's API and in Client::range().
  std::string key;
  std::string range_end;
};

}  // namespace truss::client
