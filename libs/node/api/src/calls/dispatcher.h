#pragma once

#include <array>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "audit/audit_log.h"
#include "calls/context.h"
#include "calls/method.h"
#include "calls/slow_calls.h"
#include "usage/usage_meter.h"

namespace truss::api {

/// Stands before every method: learner and leader gates, the strict scan of the request, counters,
/// accounting and the audit log.
/// Source: server/etcdserver/api/v3rpc/interceptor.go.
///
/// Thread: any.
class Dispatcher {
 public:
  Dispatcher(Context& context, const MethodTable& methods);

  /// Answers one unary call. `request` is what the client sent.
  void call(const Method& method, CallInfo info, SharedBytes request, Done done);
  /// Opens one streaming call. Null: refused, and `port` was finished.
  std::shared_ptr<net::StreamHandler> open(const Method& method, CallInfo info,
                                           std::shared_ptr<StreamPort> port);

  /// Requests seen, by {`unary` or `stream`, client API version}.
  std::map<std::pair<std::string, std::string>, std::uint64_t> client_requests() const;
  const MethodTable& methods() const { return methods_; }
  UsageMeter& usage() { return usage_; }
  const SlowCalls& slow_calls() const { return slow_calls_; }
  /// Returns null if the audit log is off.
  AuditLog* audit() const { return audit_.get(); }
  /// Ends every stream whose client wants to know when there is no leader. The server calls it.
  void leader_lost();

 private:
  struct UnaryCall;

  Result<> admit(const Method& method, const CallInfo& info);
  void count_client(const Method& method, const CallInfo& info);
  std::uint64_t& client_count(const Method& method, const CallInfo& info);
  void finish(UnaryCall& call, Result<SharedBytes> answer);
  void count_answer(const FinishedCall& call, std::string_view trace_parent);
  void count_usage(const UnaryCall& record, const FinishedCall& call, MonoTime now);
  void keep_for_leader(const std::shared_ptr<StreamPort>& port);

  Context& context_;
  const MethodTable& methods_;
  UsageMeter usage_{context_.clock};
  SlowCalls slow_calls_{context_};
  const std::shared_ptr<AuditLog> audit_;
  /// The client version that was counted last, as the next one most often is.
  struct LastClient {
    std::string version;
    std::uint64_t* count = nullptr;  ///< in clients_
  };

  mutable std::mutex mutex_;
  std::map<std::pair<std::string, std::string>, std::uint64_t> clients_;
  std::array<LastClient, 2> last_clients_;  ///< of unary calls, of streams
  std::vector<std::weak_ptr<StreamPort>> need_leader_;
  std::size_t prune_at_ = 64;  // of need_leader_
};

/// The canonical encoding of a request: `bytes` themselves where they already are, else decoded and
/// encoded again without unknown fields. `level` matters to Range and Txn alone.
/// Errors: kInternal with the decoder's text alone.
Result<SharedBytes> canonical_request(const Method& method, SharedBytes bytes,
                                      server::CompatLevel level = cluster::kNewestLevel);

/// The token in the value of a field `token` or `authorization`.
std::string_view bare_token(std::string_view field, server::CompatLevel level);

/// What etcd's gRPC layer makes of metadata.
CallInfo call_info(const net::CallContext& call, server::CompatLevel level);

}  // namespace truss::api
