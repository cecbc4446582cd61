#pragma once

#include <optional>
#include <string>

#include "truss/client/lock.h"
#include "truss/client/watch.h"

namespace truss::client {

/// The winner of an election: a Lock that publishes a value, such as the leader's address. The
/// election interoperates with `etcdctl elect` and Go's concurrency.Election. To resign, call
/// release() or destroy the object. Thread: any.
class Leader : public Lock {
 public:
  /// Waits until this candidate leads the election `name`. Errors: those of Lock::acquire().
  [[nodiscard]] static Result<Leader> campaign(Client& client, const std::string& name,
                                               const std::string& value,
                                               const LockOptions& options = {});
  /// Returns the leader's key and value, or nullopt if there is none. Errors: those of Client.
  [[nodiscard]] static Result<std::optional<KeyValue>> current(Client& client,
                                                               const std::string& name);
  /// Returns a mirror that holds only the leader's key, and is empty while there is no leader.
  [[nodiscard]] static Result<Mirror> observe(Client& client, const std::string& name);

  /// Publishes a new value. Errors: those of Client; kAborted if this object no longer leads.
  [[nodiscard]] Result<> proclaim(const std::string& value) { return set_value(value); }

 private:
  explicit Leader(Lock lock) : Lock(std::move(lock)) {}
};

}  // namespace truss::client
