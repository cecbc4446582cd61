#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace truss::bolt {

/// A page that is corrupt or cannot be read, and the keys that are lost with it.
struct Corruption {
  std::string path;
  std::uint64_t page = 0;
  /// The top-level bucket that the page belongs to. It is empty if the page belongs to the top
  /// level itself. `first` and `end` are then bucket names, and those buckets are lost entirely.
  std::string bucket;
  /// The affected keys lie in [first, end). The bounds come from intact pages. An empty `first`
  /// stands for the start of the bucket, and an absent `end` for its end.
  std::string first;
  std::optional<std::string> end;
  /// One line that names the file, the page, the fault, the bucket and the keys.
  std::string message;

  friend bool operator==(const Corruption&, const Corruption&) = default;
};

using CorruptionListener = std::function<void(const Corruption&)>;

}  // namespace truss::bolt
