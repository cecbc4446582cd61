#pragma once

#include <functional>
#include <memory>

#include "calls/context.h"
#include "truss/mvcc/store.h"
#include "truss/mvcc/watch.h"

namespace truss::api {

/// Watches keys for a service of ours, as a client's stream with one watch would.
///
/// Lives on: the watch executor. Ends with its last owner, or stop().
class KeyWatch final : public std::enable_shared_from_this<KeyWatch> {
 public:
  /// Gets every response but the acknowledgement; may call stop().
  using OnResponse = std::function<void(const mvcc::WatchResponse&)>;

  static std::shared_ptr<KeyWatch> start(const Context& context, const mvcc::WatchRequest& request,
                                         OnResponse on_response);
  void stop();

 private:
  explicit KeyWatch(OnResponse on_response) : on_response_(std::move(on_response)) {}
  void drain();

  OnResponse on_response_;  ///< null: stopped
  std::shared_ptr<mvcc::WatchQueue> queue_;
  std::unique_ptr<mvcc::WatchStream> watches_;
};

}  // namespace truss::api
