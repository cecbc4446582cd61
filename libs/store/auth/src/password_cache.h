#pragma once

#include <array>
#include <mutex>
#include <string>
#include <string_view>

#include "text_map.h"
#include "truss/common/clock.h"

namespace truss::auth {

/// Caches successful password checks for a short time, without storing the passwords.
/// Thread: not thread-safe, unless stated otherwise.
class PasswordCache {
 public:
  explicit PasswordCache(Duration remembered) : remembered_(remembered) {}
  ~PasswordCache();
  PasswordCache(const PasswordCache&) = delete;
  PasswordCache& operator=(const PasswordCache&) = delete;

  /// Returns the HMAC-SHA-256 of the arguments, under a key private to this object. Thread: any.
  std::string mac(std::string_view user, std::string_view hash, std::string_view password) const;
  void add(const std::string& mac, MonoTime now);
  /// Whether `mac` is cached. A hit renews the entry. Otherwise, a busy machine on which hashing
  /// all passwords takes longer than the cache lifetime would never catch up.
  bool holds(const std::string& mac, MonoTime now);

 private:
  const Duration remembered_;
  mutable std::once_flag key_made_;
  mutable std::array<unsigned char, 32> key_{};
  TextMap<MonoTime> until_;
};

}  // namespace truss::auth
