#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/error.h"

namespace truss::discovery {

/// The store in which the initial members of a new cluster register. All calls block.
class Registry {
 public:
  virtual ~Registry() = default;
  /// Returns the expected number of members as text, or nullopt if the size key is not set.
  virtual Result<std::optional<std::string>> size() = 0;
  struct Entry {
    std::string id;
    std::string urls;  ///< `name=url,…`
    std::int64_t created = 0;
  };
  virtual Result<std::vector<Entry>> entries() = 0;
  virtual Result<> register_member(const std::string& id, const std::string& urls) = 0;
};

}  // namespace truss::discovery
