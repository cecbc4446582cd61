#pragma once

#include <memory>
#include <string>

#include "calls/local_calls.h"
#include "services/key_watch.h"
#include "truss/net/call.h"
#include "truss/proto/election.pb.h"

namespace truss::api {

/// One Election.Observe call. It reports each leader and each proclaimed value in order. It may
/// skip some in a rapid sequence of changes, but always reports the latest.
/// Lives on: the watch executor. The StreamHandler callbacks only post tasks to it.
class ObserveCall final : public net::StreamHandler,
                          public std::enable_shared_from_this<ObserveCall> {
 public:
  ObserveCall(const Context& context, const MethodTable& methods, const CallInfo& info,
              std::shared_ptr<StreamPort> port)
      : context_(context), calls_(context, methods, info), port_(std::move(port)) {}

  void on_message(SharedBytes message) override;
  void on_half_close() override {}
  void on_writable() override;
  void on_done(const Error& why) override;

 private:
  void find_leader();
  void await_leader(std::int64_t from);
  void follow(const std::string& key, std::int64_t from);
  void tell(const etcdserverpb::ResponseHeader& header, const mvccpb::KeyValue& leader);
  void watch(const mvcc::WatchRequest& request, void (ObserveCall::*look)(const mvcc::Event&));
  void elected(const mvcc::Event& event);
  void changed(const mvcc::Event& event);

  const Context& context_;
  const LocalCalls calls_;
  const std::shared_ptr<StreamPort> port_;
  std::string name_;
  std::shared_ptr<KeyWatch> watch_;
  bool has_request_ = false;  ///< used only on the connection's thread
  bool over_ = false;         ///< the client has left
};

}  // namespace truss::api
