#pragma once

#include <memory>
#include <string>
#include <utility>

#include "calls/local_calls.h"
#include "codec/proto_bytes.h"
#include "services/key_watch.h"
#include "truss/net/call.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {

/// A unary call that waits for its turn in a queue of keys. It must notice when its client
/// disconnects, so it is served as a stream.
///
/// Lives on: the watch executor. The StreamHandler callbacks only post tasks to it.
class WaitingCall : public net::StreamHandler, public std::enable_shared_from_this<WaitingCall> {
 public:
  void on_message(SharedBytes message) final;
  void on_half_close() final;
  /// May be called more than once.
  void on_done(const Error& why) final;

 protected:
  WaitingCall(const Context& context, const MethodTable& methods, const CallInfo& info,
              std::shared_ptr<StreamPort> port)
      : context_(context), calls_(context, methods, info), port_(std::move(port)) {}

  virtual void begin(ByteView request) = 0;
  /// Called when no key in the queue is older than this call's key.
  virtual void first() = 0;
  /// Called when the client has left or the wait has failed. Must remove this call's key.
  virtual void withdraw() = 0;

  /// Calls another service. A response that arrives after this call has ended is dropped, unless
  /// `always` is true.
  template <class Response, class Request, class Then>
  void ask(std::string_view path, const Request& request, Then then, bool always = false) {
    calls_.call<Response>(path, request,
                          [self = shared_from_this(), then = std::move(then),
                           always](Result<Response> answer) mutable {
                            if (self->over_ && !always) return;
                            if (answer) return then(*answer);
                            self->refuse(std::move(answer).error());
                          });
  }
  /// Calls `then(lease)` with the client's lease, or with a new 60-second lease if `lease` is 0.
  template <class Then>
  void with_lease(std::int64_t lease, Then then) {
    if (lease != 0) return then(lease);
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(kSessionSeconds);
    ask<etcdserverpb::LeaseGrantResponse>(
        "/etcdserverpb.Lease/LeaseGrant", request,
        [then = std::move(then)](const auto& granted) mutable { then(granted.id()); });
  }
  /// Calls first() once every key for `name` that was created at or before `revision` is deleted.
  void wait_in_line(const std::string& name, std::int64_t revision);

  void answer(const google::protobuf::Message& response);
  void refuse(Error error);
  /// Whether the client has left or has received its response.
  bool over() const { return over_; }

 private:
  static constexpr std::int64_t kSessionSeconds = 60;

  void watch(const std::string& name, std::int64_t revision, const std::string& key,
             std::int64_t from);

  const Context& context_;
  LocalCalls calls_;
  const std::shared_ptr<StreamPort> port_;
  std::shared_ptr<KeyWatch> watch_;
  bool begun_ = false;
  bool over_ = false;
};

}  // namespace truss::api
