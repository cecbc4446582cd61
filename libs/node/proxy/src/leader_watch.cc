#include "leader_watch.h"

namespace truss::proxy {
namespace {

constexpr Duration kRestartDelay = std::chrono::seconds(1);
/// Retry delay after the watch is rejected. With authentication enabled, a watch without a token is
/// always rejected, but opening a stream periodically still detects a lost leader.
constexpr Duration kAfterRejection = std::chrono::seconds(5);

}  // namespace

class LeaderWatch::Watch final : public Watcher {
 public:
  explicit Watch(LeaderWatch& owner) : owner_(owner) {
    terms.key = "__lostleader";  // the key that etcd's proxy uses
    terms.needs_leader = true;
  }
  const net::Metadata& metadata() const override { return metadata_; }
  bool deliver(const WatchUpdate& update) override {
    if (update.canceled) owner_.restart_after(kAfterRejection);
    return true;
  }
  /// Upstream has already seen the error and switches to another member.
  void lost(const Error&) override { owner_.restart_after(kRestartDelay); }

 private:
  LeaderWatch& owner_;
  const net::Metadata metadata_{{"hasleader", "true"}};
};

void LeaderWatch::start() { shared_watches_.add(std::make_shared<Watch>(*this)); }

void LeaderWatch::restart_after(Duration pause) {
  thread_.post_at(clock_.now() + pause, [this, alive = std::weak_ptr(alive_)] {
    if (!alive.expired()) start();
  });
}

}  // namespace truss::proxy
