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
  int cost = kDefaultBcryptCost;  ///< bcrypt cost for new hashes and for checks of unknown users
  std::size_t threads = 2;
  std::size_t max_waiting = 4096;               ///< maximum queued passwords
  Duration patience = std::chrono::seconds(5);  ///< requests queued for longer than this time out
  /// How long a successful password check stays cached after its last use.
  Duration remembered = std::chrono::minutes(1);
  /// A flood begins when the workers have taken this many passwords without finding the queue
  /// empty, and ends when one finds it empty.
  std::size_t flood_after = 32;
  /// During a flood, every worker but the first hashes on a temporary thread that first runs this
  /// function, so that the owner can lower its priority. A low priority also yields to other
  /// programs, so it is not used otherwise. The first worker always keeps its CPU share, or no
  /// login would succeed on a busy machine, and the clients' retries would keep the machine busy.
  std::function<void()> on_spare_thread = [] {};
};

/// Hashes and checks passwords on dedicated threads. One hash takes about 60 ms, and a thousand
/// concurrent logins must not delay heartbeats or reads.
///
/// A successful check is cached for one minute, so clients that reconnect after a member fails skip
/// bcrypt. The cache stores a MAC of the user, the stored hash and the password, under a random
/// per-process key. An entry therefore stops matching when the password changes, and is useless
/// outside this process. A wrong password or an unknown user always costs a full hash. Concurrent
/// identical checks share one hash.
///
/// Client addresses take turns, and so do the users at one address. When the queue is full, the
/// newest request of the address with the most requests is rejected.
///
/// Thread: any. Each callback runs once, on a worker thread or inside the call, and must not block.
/// Errors: `etcdserver: too many requests`, `etcdserver: request timed out`, `etcdserver: server
/// stopped`.
class PasswordWorkers {
 public:
  using HashDone = absl::AnyInvocable<void(Result<std::string>)>;
  using CheckDone = absl::AnyInvocable<void(Result<bool>)>;

  PasswordWorkers(Runtime& runtime, PasswordOptions options);
  ~PasswordWorkers();  ///< calls stop()
  PasswordWorkers(const PasswordWorkers&) = delete;
  PasswordWorkers& operator=(const PasswordWorkers&) = delete;

  /// Runs hash_password() on a worker thread. Unless `work` is null, the time that hashing took is
  /// added to it before `done` runs.
  void hash(std::string password, HashDone done, Duration* work = nullptr);
  /// Checks `password` against the stored `hash`. Pass an empty `hash` if the user does not exist
  /// or has no password. The check then takes the usual time and returns false.
  /// `host` is the client's address without the port. Unless `work` is null, this check's share of
  /// the hashing time is added to it before `done` runs.
  void check(std::string_view user, std::string_view hash, std::string password, CheckDone done,
             std::string_view host = {}, Duration* work = nullptr);
  /// Stops the threads and fails all queued requests. Idempotent. Do not call it from a callback.
  void stop();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace truss::auth
