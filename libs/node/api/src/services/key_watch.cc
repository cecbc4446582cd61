#include "services/key_watch.h"

#include <utility>

namespace truss::api {

std::shared_ptr<KeyWatch> KeyWatch::start(const Context& context, const mvcc::WatchRequest& request,
                                          OnResponse on_response, HasCapacity has_room) {
  std::shared_ptr<KeyWatch> watch(new KeyWatch(std::move(on_response)));
  watch->has_capacity_ = std::move(has_room);
  watch->queue_ = std::make_shared<mvcc::WatchQueue>(
      [weak = std::weak_ptr(watch), &executor = context.watches](std::size_t) {
        executor.post([weak] {
          if (const auto live = weak.lock()) live->drain();
        });
      });
  watch->watches_ = context.server.store().watch_stream(watch->queue_);
  watch->watches_->create(request);
  return watch;
}

void KeyWatch::drain() {
  const auto self = shared_from_this();  // the callback may release the last owner
  while (on_response_ && (!has_capacity_ || has_capacity_())) {
    auto response = queue_->take();
    if (!response) return;
    mvcc::apply_selection(*response);
    if (response->created && !response->canceled) continue;
    const OnResponse tell = on_response_;  // copied because stop() clears it
    tell(*response);
  }
}

void KeyWatch::stop() {
  on_response_ = nullptr;
  watches_.reset();
}

}  // namespace truss::api
