#include "tls/tls_lineage.h"

#include <utility>

#include "tls/tls_context.h"

namespace truss::net {

CurrentTrust TlsLineage::current(const std::shared_ptr<const TlsContext>& own) const {
  const std::lock_guard lock(mutex_);
  const auto newest = newest_.lock();
  return {newest != nullptr ? newest : own, unusable_};
}

void TlsLineage::publish(const CurrentTrust& trust) {
  std::vector<std::function<void()>> notifications;
  {
    const std::lock_guard lock(mutex_);
    newest_ = trust.context;
    unusable_ = trust.unusable;
    for (const Watch* const watch : watches_) {
      if (const auto serial = trust.context->impl().first_revoked(watch->serials))
        notifications.emplace_back([revoked = watch->revoked, text = *serial] { revoked(text); });
    }
  }
  // A notification takes the lock of an event loop, which may be destroying a connection.
  for (const auto& notify : notifications) notify();
}

void TlsLineage::watch(const Watch& watch) {
  std::shared_ptr<const TlsContext> newest;
  {
    const std::lock_guard lock(mutex_);
    watches_.insert(&watch);
    newest = newest_.lock();
  }
  if (newest == nullptr) return;
  if (const auto serial = newest->impl().first_revoked(watch.serials)) watch.revoked(*serial);
}

void TlsLineage::unwatch(const Watch& watch) {
  const std::lock_guard lock(mutex_);
  watches_.erase(&watch);
}

}  // namespace truss::net
