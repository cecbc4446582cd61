#include "truss/recovery/peer_rpc_service.h"

#include <future>
#include <utility>

#include "truss/common/await.h"
#include "truss/recovery/peer_poll.h"

namespace truss::recovery {

PeerRpcService::PeerRpcService(const Services& environment)
    : env_(environment), executor_(environment.runtime.make_executor("repair")) {}

void PeerRpcService::handle(const std::string& name, Handler handler) {
  const std::lock_guard lock(mutex_);
  handlers_[name] = std::move(handler);
}

Result<PeerRpcService::Handler> PeerRpcService::handler_for(const ExtensionRequest& request) {
  const std::lock_guard lock(mutex_);
  if (cluster_ != request.cluster) return fail(Code::kFailedPrecondition, "cluster ID mismatch");
  const auto found = handlers_.find(request.name);
  if (found == handlers_.end()) {
    return fail(Code::kUnavailable, "this member does not serve this kind of request");
  }
  return found->second;
}

void PeerRpcService::answer(ExtensionRequest request, Reply reply) {
  executor_->post([this, request = std::move(request), reply = std::move(reply)]() mutable {
    const auto handler = handler_for(request);
    if (!handler) return reply(Unexpected(handler.error()));
    (*handler)(std::move(request.body), std::move(reply));
  });
}

Result<> PeerRpcService::open_early(ClusterId cluster) {
  {
    const std::lock_guard lock(mutex_);
    cluster_ = cluster;
  }
  if (env_.extension_port == nullptr || std::exchange(port_open_, true)) return {};
  return env_.extension_port->open([this](ExtensionRequest request, Reply reply) {
    answer(std::move(request), std::move(reply));
  });
}

Result<> PeerRpcService::member_starts(ClusterId cluster) {
  {
    const std::lock_guard lock(mutex_);
    cluster_ = cluster;
  }
  return close_port();
}

Result<> PeerRpcService::close_port() {
  return std::exchange(port_open_, false) ? env_.extension_port->close() : Result<>();
}

void PeerRpcService::stop() {
  (void)close_port();
  executor_->stop();
}

void PeerRpcService::ask(const Member& peer, ExtensionRequest request, Duration timeout,
                         Reply done) {
  PeerPoll<std::string>::begin(
      {peer},
      [this, request = std::move(request), timeout](const std::string& url, auto reply) {
        env_.queries.call_extension(url, request, timeout, std::move(reply));
      },
      [this, done = std::move(done)](std::vector<Result<std::string>> answers) mutable {
        if (answers.front()) counts_.fetched_bytes += answers.front()->size();
        done(std::move(answers.front()));
      });
}

Result<std::string> PeerRpcService::ask(const Member& peer, ExtensionRequest request,
                                        Duration timeout) {
  std::promise<Result<std::string>> promise;
  auto future = promise.get_future();
  ask(peer, std::move(request), timeout,
      [promise = std::move(promise)](Result<std::string> response) mutable {
        promise.set_value(std::move(response));
      });
  return await(*executor_, std::move(future));
}

void PeerRpcService::sleep(Duration time) {
  std::promise<void> promise;
  auto future = promise.get_future();
  executor_->post_at(env_.runtime.clock().now() + time,
                     [promise = std::move(promise)]() mutable { promise.set_value(); });
  await(*executor_, std::move(future));
}

}  // namespace truss::recovery
