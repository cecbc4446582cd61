#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/error.h"

namespace truss::discovery {

/// Where the members of a cluster to be write themselves down. Calls block.
class Registry {
 public:
  virtual ~Registry() = default;
  /// How many members there are to be, as text; nullopt: nobody has said.
  virtual Result<std::optional<std::string>> size() = 0;
  struct Entry {
    std::string id;
    std::string urls;  ///< `name=url,…`
    std::int64_t created = 0;
  };
  virtual Result<std::vector<Entry>> entries() = 0;
  virtual Result<> enter(const std::string& id, const std::string& urls) = 0;
};

}  // namespace truss::discovery
