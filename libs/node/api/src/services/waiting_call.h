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

/// A call with one request and one answer that waits for its turn in a queue of keys. It must hear
/// when its client leaves, so its connection serves it as a stream.
///
/// Lives on: the watch executor; StreamHandler's callbacks only post.
class WaitingCall : public net::StreamHandler, public std::enable_shared_from_this<WaitingCall> {
 public:
  void on_message(SharedBytes message) final;
  void on_half_close() final;
  /// Whoever calls it may do so twice.
  void on_done(const Error& why) final;

 protected:
  WaitingCall(const Context& context, const MethodTable& methods, const CallInfo& info,
              std::shared_ptr<StreamPort> port)
      : context_(context), calls_(context, methods, info), port_(std::move(port)) {}

  virtual void begin(ByteView request) = 0;
  /// No key of the queue is older than ours.
  virtual void first() = 0;
  /// The client left, or the wait failed: nothing of ours may stay in the queue.
  virtual void withdraw() = 0;

  /// Calls another service; what comes back after the call's end is dropped, but for `always`.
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
  /// `then(lease)` with a lease for the session: the client's, or a new one of a minute.
  template <class Then>
  void with_lease(std::int64_t lease, Then then) {
    if (lease != 0) return then(lease);
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(kSessionSeconds);
    ask<etcdserverpb::LeaseGrantResponse>(
        "/etcdserverpb.Lease/LeaseGrant", request,
        [then = std::move(then)](const auto& granted) mutable { then(granted.id()); });
  }
  /// first() once every key for `name` that was made up to `revision` is gone.
  void wait_in_line(const std::string& name, std::int64_t revision);

  void answer(const google::protobuf::Message& response);
  void refuse(Error error);
  /// The client has left or has its answer.
  bool over() const { return over_; }

 private:
  static constexpr std::int64_t kSessionSeconds = 60;

  void watch(const std::string& name, std::int64_t revision, const std::string& key,
             std::int64_t from);

  const Context& context_;
  const LocalCalls calls_;
  const std::shared_ptr<StreamPort> port_;
  std::shared_ptr<KeyWatch> watch_;
  bool begun_ = false;
  bool over_ = false;
};

}  // namespace truss::api
