#pragma once

#include <absl/functional/any_invocable.h>

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "truss/auth/password.h"
#include "truss/common/error.h"
#include "truss/common/executor.h"

namespace truss::auth {

struct PasswordOptions {
  int cost = kDefaultBcryptCost;  ///< of new hashes, and of the work for users that don't exist
  std::size_t threads = 2;
  std::size_t max_waiting = 4096;  ///< passwords that wait for a thread; what comes then is refused
  Duration patience = std::chrono::seconds(5);  ///< whoever waited longer is gone
  /// For how long after its last use a password that was proved need not be hashed again.
  Duration remembered = std::chrono::minutes(1);
  /// Runs first on each thread but one: the owner gives way to others there. That one keeps the
  /// share of a processor that everybody has: without it nobody would log in on a busy machine, and
  /// those who try again would keep it busy.
  std::function<void()> on_spare_thread = [] {};
};

/// Hashes and checks passwords on threads of its own: one takes some 60 ms, and a thousand clients
/// that log in at once must not keep a heartbeat or a read waiting.
///
/// Clients that come again within a minute, as after the loss of a member, are let in without
/// hashing. What is remembered is a MAC of user, stored hash and password under a random key of
/// this process, so it ends with the password and tells nothing outside. A wrong password and an
/// unknown user always cost a whole hash; the same one asked by several at once costs one.
///
/// Thread: any. A callback runs once, on a thread of these or inside the call; it must not block.
/// *Errors* of all: `etcdserver: too many requests`, `etcdserver: request timed out`,
/// `etcdserver: server stopped`.
class PasswordWorkers {
 public:
  using HashDone = absl::AnyInvocable<void(Result<std::string>)>;
  using CheckDone = absl::AnyInvocable<void(Result<bool>)>;

  PasswordWorkers(Runtime& runtime, PasswordOptions options);
  ~PasswordWorkers();  ///< stop()
  PasswordWorkers(const PasswordWorkers&) = delete;
  PasswordWorkers& operator=(const PasswordWorkers&) = delete;

  /// As hash_password().
  void hash(std::string password, HashDone done);
  /// Whether it is the password that `hash`, as the store has it, was made from. `hash` empty:
  /// there is no such user, or none with a password; takes as long, and answers false.
  void check(std::string_view user, std::string_view hash, std::string password, CheckDone done);
  /// Ends the threads; what waits is answered with an error. Idempotent. Not from a callback.
  void stop();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::auth
