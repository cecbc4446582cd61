#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "calls/local_calls.h"
#include "codec/proto_bytes.h"
#include "services/granted_keys.h"
#include "services/key_watch.h"
#include "truss/net/call.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {

/// A unary call that waits for its turn in a queue of keys. It must notice when its client
/// disconnects, so it is served as a stream.
///
/// A call succeeds only if the key that it queued still exists and is the oldest. Calls with the
/// same lease share one key, for example when a client retries on another member. A call that fails
/// never deletes a key that has been granted to another call.
///
/// Lives on: the watch executor. The StreamHandler callbacks only post tasks to it.
class WaitingCall : public net::StreamHandler, public std::enable_shared_from_this<WaitingCall> {
 public:
  void on_message(SharedBytes message) final;
  void on_half_close() final;
  /// May be called more than once.
  void on_done(const Error& why) final;

 protected:
  /// This call's place in the queue.
  struct Place {
    std::string name;
    std::string key;
    std::int64_t lease = 0;
    std::int64_t create_revision = 0;     ///< 0 until the key is in the queue
    etcdserverpb::ResponseHeader header;  ///< of the transaction that queued the key
  };

  /// `lost_message` is the error for a call whose key is deleted while it waits.
  WaitingCall(const Context& context, const MethodTable& methods, const CallInfo& info,
              std::shared_ptr<StreamPort> port, GrantedKeys& granted, const char* lost_message)
      : context_(context),
        client_(client_key(info)),
        calls_(context, methods, info),
        port_(std::move(port)),
        granted_(granted),
        lost_message_(lost_message) {}

  /// Must call queue_up().
  virtual void begin(ByteView request) = 0;
  /// Returns the response for a call whose key was the oldest at the revision in `header`.
  virtual SharedBytes response(const Place& place,
                               const etcdserverpb::ResponseHeader& header) const = 0;

  /// Joins the queue for `name`, with a new 60-second lease if `lease` is 0. If the lease already
  /// has a key there, the key keeps its place and gets `value`, if one is given.
  void queue_up(std::string name, std::int64_t lease, std::optional<std::string> value);

 private:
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
  /// Executes `op` and calls `then` if this call's key still exists. Otherwise, fails the call.
  void if_queued(etcdserverpb::RequestOp op,
                 std::function<void(const etcdserverpb::TxnResponse&)> then);

  void start(ByteView request);
  void put_key(std::int64_t lease);
  void queued(const etcdserverpb::TxnResponse& response);
  void wait_in_line();
  void watch(const std::string& key, std::int64_t from);
  void first(const etcdserverpb::ResponseHeader& header);
  void answer(const etcdserverpb::ResponseHeader& header);
  void refuse(Error error);
  void withdraw();

  const Context& context_;
  const std::string client_;
  ClientQuota::Share share_;  ///< of Context::waiting_requests
  LocalCalls calls_;
  const std::shared_ptr<StreamPort> port_;
  GrantedKeys& granted_;
  const char* const lost_message_;
  Place place_;
  std::optional<std::string> value_;
  std::shared_ptr<KeyWatch> watch_;
  bool created_ = false;   ///< this call created the key
  bool modified_ = false;  ///< the key is known to have been written after its creation
  bool begun_ = false;     ///< the request has arrived
  bool over_ = false;      ///< the client has left or has received its response
};

}  // namespace truss::api
