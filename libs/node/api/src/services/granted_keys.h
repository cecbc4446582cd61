#pragma once

#include <cstddef>
#include <cstdint>
#include <set>

namespace truss::api {

/// The lock and election keys that this member recently granted to the calls that created them.
/// Those calls have ended, so they can no longer withdraw their keys. Forgetting a key is safe.
///
/// Lives on: the watch executor.
class GrantedKeys {
 public:
  void add(std::int64_t create_revision) {
    revisions_.insert(create_revision);
    if (revisions_.size() > kLimit) revisions_.erase(revisions_.begin());
  }
  bool contains(std::int64_t create_revision) const { return revisions_.contains(create_revision); }

 private:
  static constexpr std::size_t kLimit = 4096;

  std::set<std::int64_t> revisions_;
};

}  // namespace truss::api
