#pragma once

#include <absl/strings/string_view.h>

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "calls/caller.h"
#include "truss/api/usage.h"
#include "truss/common/bytes.h"

/// The names under which usage is counted. Their sizes are bounded.
namespace truss::api {

/// Abseil hashes its own view type inline, but calls the slower std::hash for the standard one.
inline absl::string_view hashable(std::string_view name) { return {name.data(), name.size()}; }

/// Identifies a client. It refers to the bytes of its arguments, and allocates nothing.
class UsageClient {
 public:
  UsageClient(const Caller& caller, std::string_view user);

  std::uint64_t hash() const { return hash_; }
  /// Replaces `out` with one string that holds all names.
  void encode(std::string& out) const;
  static ClientUsage decode(std::string_view encoded, const Usage& usage);

 private:
  std::array<std::string_view, 4> names_;
  std::uint64_t hash_;
};

/// Returns the start of `key` under which it is counted: its first two directories, which are the
/// resource in Kubernetes, or three if the second is an API group such as `cert-manager.io`. A
/// directory ends with `/` or `:`. A key outside of any directory counts up to its first digit.
ByteView usage_prefix(ByteView key);

}  // namespace truss::api
