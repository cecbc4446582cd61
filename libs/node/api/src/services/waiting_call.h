#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "calls/local_calls.h"
#include "codec/proto_bytes.h"
#include "services/key_watch.h"
#include "services/waiting_calls.h"
#include "services/withdrawal.h"
#include "truss/net/call.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {

/// A unary call that waits for its turn in a queue of keys. It must notice when its client
/// disconnects, so it is served as a stream.
///
/// A call succeeds only if the key that it queued still exists and is the oldest. Calls with the
/// same lease share one key, for example when a client retries on another member. A call that fails
/// withdraws its key, but never one that may have been granted to another call. Once its key is
/// queued, a call outlasts the loss of the leader.
///
/// Lives on: the watch executor. The StreamHandler callbacks only post tasks to it.
class WaitingCall : public net::StreamHandler, public std::enable_shared_from_this<WaitingCall> {
 public:
  void on_message(SharedBytes message) final;
  void on_half_close() final;
  /// May be called more than once.
  void on_done(const Error& why) final;
  /// Fails the call because the member is stopping.
  void shut_down();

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
              std::shared_ptr<StreamPort> port, WaitingCalls& all, const char* lost_message)
      : context_(context),
        client_(client_key(info)),
        calls_(context, methods, info),
        port_(std::move(port)),
        all_(all),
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
  using OnTxn = std::function<void(const etcdserverpb::TxnResponse&)>;
  /// Whether a step is repeated while the cluster is unavailable.
  enum class Retry : std::uint8_t { kNo, kYes };

  void start(ByteView request);
  void put_key(std::int64_t lease);
  void queued(const etcdserverpb::TxnResponse& response);
  void not_queued(Error error);
  /// Executes `op` and calls `then` if this call's key still exists.
  void if_queued(etcdserverpb::RequestOp op, Retry retry, OnTxn then);
  void lost_key();
  void wait_in_line();
  void wait_in_line_after(Duration pause);
  void watch(const std::string& key, std::int64_t from);
  Result<> check_permission();
  void first(const etcdserverpb::ResponseHeader& header);
  void answer(const etcdserverpb::ResponseHeader& header);
  void refuse(Error error);
  void end();
  bool leave_key_to_other_call();
  void withdraw();
  void send_error();

  const Context& context_;
  const std::string client_;
  ClientQuota::Share share_;  ///< of Context::waiting_requests
  LocalCalls calls_;
  const std::shared_ptr<StreamPort> port_;
  WaitingCalls& all_;
  std::uint64_t id_ = 0;  ///< in `all_`
  const char* const lost_message_;
  Place place_;
  std::optional<std::string> value_;
  std::shared_ptr<KeyWatch> watch_;
  std::shared_ptr<Withdrawal> withdrawal_;  ///< null unless the call may have a key
  std::optional<Error> error_;              ///< not yet sent, because the withdrawal comes first
  bool queuing_ = false;                    ///< the transaction of put_key() is in flight
  bool waited_ = false;    ///< that transaction has succeeded before the call ended
  bool created_ = false;   ///< this call created the key, or has taken it over
  bool modified_ = false;  ///< the key is known to have been written after its creation
  bool begun_ = false;     ///< the request has arrived
  bool over_ = false;      ///< the call has succeeded or failed, or the client has left
};

}  // namespace truss::api
