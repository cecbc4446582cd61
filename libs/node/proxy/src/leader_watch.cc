#include "leader_watch.h"

namespace truss::proxy {
namespace {

constexpr Duration kBetweenLooks = std::chrono::seconds(1);
/// Where users are asked for, nobody may watch without a token: a stream opened from time to time
/// tells of a lost leader, too.
constexpr Duration kAfterRefusal = std::chrono::seconds(5);

}  // namespace

class LeaderWatch::Watch final : public Watcher {
 public:
  explicit Watch(LeaderWatch& owner) : owner_(owner) {
    terms.key = "__lostleader";  // etcd's
    terms.needs_leader = true;
  }
  const net::Metadata& metadata() const override { return metadata_; }
  bool tell(const WatchNews& news) override {
    if (news.canceled) owner_.look_after(kAfterRefusal);
    return true;
  }
  /// Upstream has heard it first, and moves on.
  void lost(const Error&) override { owner_.look_after(kBetweenLooks); }

 private:
  LeaderWatch& owner_;
  const net::Metadata metadata_{{"hasleader", "true"}};
};

void LeaderWatch::start() { shared_watches_.add(std::make_shared<Watch>(*this)); }

void LeaderWatch::look_after(Duration pause) {
  thread_.post_at(clock_.now() + pause, [this, alive = std::weak_ptr(alive_)] {
    if (!alive.expired()) start();
  });
}

}  // namespace truss::proxy
