#pragma once

#include <functional>
#include <memory>

#include "calls/context.h"
#include "truss/mvcc/store.h"
#include "truss/mvcc/watch.h"

namespace truss::api {

/// Watches keys on behalf of an internal service, like a client stream with a single watch.
///
/// Lives on: the watch executor. The watch ends when stop() is called or the object is destroyed.
class KeyWatch final : public std::enable_shared_from_this<KeyWatch> {
 public:
  /// Receives every response except the `created` acknowledgement. It may call stop().
  using OnResponse = std::function<void(const mvcc::WatchResponse&)>;

  /// While this returns false, responses stay queued until drain() is called.
  using HasCapacity = std::function<bool()>;

  static std::shared_ptr<KeyWatch> start(const Context& context, const mvcc::WatchRequest& request,
                                         OnResponse on_response, HasCapacity has_room = nullptr);
  void drain();
  void stop();

 private:
  explicit KeyWatch(OnResponse on_response) : on_response_(std::move(on_response)) {}

  OnResponse on_response_;  ///< null after stop()
  HasCapacity has_capacity_;
  std::shared_ptr<mvcc::WatchQueue> queue_;
  std::unique_ptr<mvcc::WatchStream> watches_;
};

}  // namespace truss::api
