#pragma once

#include <array>
#include <mutex>
#include <string>
#include <string_view>

#include "text_map.h"
#include "truss/common/clock.h"

namespace truss::auth {

/// Remembers for a short while that a password was right, without keeping it.
/// Thread: one at a time.
class ProvedPasswords {
 public:
  explicit ProvedPasswords(Duration remembered) : remembered_(remembered) {}
  ~ProvedPasswords();
  ProvedPasswords(const ProvedPasswords&) = delete;
  ProvedPasswords& operator=(const ProvedPasswords&) = delete;

  /// HMAC-SHA-256 of the three under a key that only this object has.
  /// Thread: any.
  std::string mac(std::string_view user, std::string_view hash, std::string_view password) const;
  void add(const std::string& mac, MonoTime now);
  /// Each time that it does, it is remembered anew: else a busy machine that needs longer to hash
  /// all passwords than they are remembered would never be done.
  bool holds(const std::string& mac, MonoTime now);

 private:
  const Duration remembered_;
  mutable std::once_flag key_made_;
  mutable std::array<unsigned char, 32> key_{};
  TextMap<MonoTime> until_;
};

}  // namespace truss::auth
