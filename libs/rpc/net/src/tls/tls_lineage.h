#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "truss/net/tls.h"

namespace truss::net {

/// The rules by which a certificate is checked now.
struct CurrentTrust {
  std::shared_ptr<const TlsContext> context;
  /// The error of the CA file or the revocation list, if it makes every certificate unacceptable.
  std::string unusable;
};

/// What a context shares with the contexts that a TlsReloader makes to replace it. Connections and
/// channels keep the context that they began with, and find the newest one here.
///
/// Thread: any.
class TlsLineage {
 public:
  /// An open connection that must close if one of `serials` is revoked.
  struct Watch {
    std::vector<std::string> serials;
    /// Runs on any thread, possibly several times, and possibly just after unwatch().
    std::function<void(const std::string& serial)> revoked;
  };

  /// Returns the newest context, or `own` if the files have not changed.
  CurrentTrust current(const std::shared_ptr<const TlsContext>& own) const;
  /// Replaces the current rules, and notifies the watches whose serial numbers they revoke. The
  /// caller keeps the context alive.
  void publish(const CurrentTrust& trust);

  /// Also notifies `watch` if a context that was published earlier revokes it. The caller must call
  /// unwatch() before it destroys `watch`.
  void watch(const Watch& watch);
  void unwatch(const Watch& watch);

 private:
  mutable std::mutex mutex_;  ///< guards the members below
  std::weak_ptr<const TlsContext> newest_;
  std::string unusable_;
  std::set<const Watch*> watches_;
};

}  // namespace truss::net
