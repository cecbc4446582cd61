#include "truss/client/watch.h"

#include <algorithm>
#include <map>

#include "watcher.h"

namespace truss::client {
namespace {

bool same_versions(const std::vector<KeyValue>& left, const std::vector<KeyValue>& right) {
  return std::ranges::equal(left, right, [](const KeyValue& a, const KeyValue& b) {
    return a.mod_revision == b.mod_revision && a.key == b.key && a.value == b.value;
  });
}

}  // namespace

struct Watch::Impl {
  static Result<Watch> start(Client& client, Keys keys, WatchOptions options, bool lists) {
    TRUSS_ASSIGN(auto shared, Router::of(client));
    auto impl = std::make_shared<Impl>();
    impl->watcher = std::make_shared<Watcher>(*shared, std::move(keys), options, lists);
    impl->router = std::move(shared);
    impl->watcher->start();
    TRUSS_TRY(impl->watcher->wait_until_created());
    return Watch(std::move(impl));
  }
  ~Impl() {
    watcher->cancel();
    if (!router->loop().is_inherited()) return;
    abandon(std::move(watcher));
    abandon(std::move(router));
  }

  std::shared_ptr<Router> router;
  std::shared_ptr<Watcher> watcher;
};

Result<Watch> Watch::start(Client& client, Keys keys, WatchOptions options) {
  if (options.start_revision < 0)
    return fail(Code::kInvalidArgument, "WatchOptions::start_revision must not be negative");
  return Impl::start(client, std::move(keys), options, false);
}

Result<std::vector<Event>> Watch::next(Duration timeout) {
  if (impl_ == nullptr) return moved_from();
  TRUSS_ASSIGN(Watcher::Batch batch, impl_->watcher->take(timeout));
  return std::move(batch.events);
}

std::int64_t Watch::compact_revision() const {
  return impl_ == nullptr ? 0 : impl_->watcher->compact_revision();
}

void Watch::cancel() {
  if (impl_ != nullptr) impl_->watcher->cancel();
}

struct Mirror::Copy {
  void apply(const Watcher::Batch& batch) {
    if (batch.is_listing) keys.clear();
    for (const Event& event : batch.events) {
      if (event.deleted) {
        keys.erase(event.kv.key);
      } else {
        keys[event.kv.key] = event.kv;
      }
    }
  }

  std::vector<KeyValue> list(bool oldest_only) const {
    std::vector<KeyValue> all;
    for (const auto& entry : keys) all.push_back(entry.second);
    if (!oldest_only || all.empty()) return all;
    return {*std::ranges::min_element(all, {}, &KeyValue::create_revision)};
  }

  std::map<std::string, KeyValue> keys;
  std::optional<std::vector<KeyValue>> returned;
};

Result<Mirror> Mirror::start(Client& client, Keys keys) {
  TRUSS_ASSIGN(Watch watch, Watch::Impl::start(client, std::move(keys), {}, true));
  return Mirror(std::move(watch), std::make_shared<Copy>());
}

Result<std::vector<KeyValue>> Mirror::next(Duration timeout) {
  constexpr int kMaxMergedBatches = 100'000;
  if (copy_ == nullptr) return moved_from();
  const Loop& loop = watch_.impl_->router->loop();
  TRUSS_TRY(loop.check_has_thread());
  Watcher& watcher = *watch_.impl_->watcher;
  for (const MonoTime deadline = loop.now() + bounded(timeout);;) {
    TRUSS_ASSIGN(const Watcher::Batch first, watcher.take(deadline - loop.now()));
    copy_->apply(first);
    for (int merged = 0; merged < kMaxMergedBatches; ++merged) {
      const auto queued = watcher.take(Duration::zero());
      if (!queued) break;
      copy_->apply(*queued);
    }
    std::vector<KeyValue> state = copy_->list(oldest_only_);
    if (copy_->returned && same_versions(*copy_->returned, state)) continue;
    copy_->returned = state;
    return state;
  }
}

}  // namespace truss::client
