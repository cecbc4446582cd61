#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

namespace truss::api {

/// Limits the amount of a resource, such as bytes or calls, that each client holds in long calls.
///
/// Thread: any.
class ClientQuota {
 public:
  /// Counts toward its client's limit until the last copy is destroyed. It may outlive the quota.
  using Share = std::shared_ptr<const void>;

  explicit ClientQuota(std::size_t limit) : limit_(limit) {}

  /// Returns null if `client` would exceed the limit. `amount` must be positive.
  Share take(std::string_view client, std::size_t amount) const {
    if (amount > limit_) return nullptr;
    const std::lock_guard lock(accounts_->mutex);
    const auto account = accounts_->held.try_emplace(std::string(client), 0).first;
    if (account->second > limit_ - amount) return nullptr;
    account->second += amount;
    return {accounts_.get(), [accounts = accounts_, account, amount](const void*) {
              const std::lock_guard releasing(accounts->mutex);
              account->second -= amount;
              if (account->second == 0) accounts->held.erase(account);
            }};
  }

 private:
  struct Accounts {
    std::mutex mutex;
    std::map<std::string, std::size_t> held;
  };

  const std::size_t limit_;
  const std::shared_ptr<Accounts> accounts_ = std::make_shared<Accounts>();
};

}  // namespace truss::api
