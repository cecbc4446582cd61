#pragma once

#include <absl/functional/any_invocable.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "calls/caller.h"
#include "calls/rpc_needs.h"
#include "calls/rpc_profile.h"
#include "codec/wire_scan.h"
#include "truss/auth/auth_info.h"
#include "truss/common/bytes.h"
#include "truss/common/duration_counts.h"
#include "truss/common/error.h"
#include "truss/common/handling_times.h"
#include "truss/net/call.h"
#include "truss/server/requester.h"

namespace truss::api {

class AuditLog;
struct Method;

/// What the layers below the dispatcher learn about one unary call, for accounting and logs.
/// Thread: the one that currently works on the call.
struct CallCost {
  std::int64_t keys_scanned = 0;
  Duration throttled{0};  ///< the time that the call waited for admission
  std::string user = {};  ///< the authenticated user who is charged; the guard sets it
  Duration work{0};       ///< see Usage::work
  /// The start of work that lasts until the response.
  std::optional<MonoTime> working_since = std::nullopt;
};

/// What a service may know of a call, whether it came as gRPC or through the gateway.
struct CallInfo {
  std::optional<std::string> token;  ///< of the auth service; an empty one is a wrong one
  std::string client_api_version;    ///< of the client, for metrics; empty: not given
  std::optional<net::CallContext> call = std::nullopt;  ///< for the log; the gateway's have none
  bool require_leader = false;
  bool from_gateway = false;
  /// The stream has the metadata `source: cache`, as the watch cache of Kubernetes sends it.
  bool from_watch_cache = false;
  /// Of the verified certificate of a gRPC client, if users may be known by that.
  std::optional<std::string> common_name = std::nullopt;
  /// The user for whom the member itself makes this call. It replaces the token and the name above.
  std::optional<std::string> verified_user = std::nullopt;
  /// If set, the logs and the usage report name this user instead of the one whose rights apply.
  std::optional<std::string> recorded_user = std::nullopt;
  auth::AuthInfo by = {};  ///< who it is, as far as that is known
  /// Why he may not; code kOk: he may. Only methods with RpcNeeds::service_tells see others.
  Error refusal = {Code::kOk, ""};
  server::Requester requester = {};  ///< tells the server when the client has left
  Caller caller = {};
  /// Where to add the call's cost. It is null for streams, and valid until the call's Done runs.
  CallCost* cost = nullptr;
  const Method* method = nullptr;  ///< the method that the client called; set by the dispatcher
  AuditLog* audit = nullptr;       ///< set by the dispatcher, unless the audit log is off
};

/// Returns the name by which a client's share of the member is measured: its user, else its
/// certificate name, else its address without the port. The view lives as long as `info`.
inline std::string_view client_key(const CallInfo& info) {
  if (!info.by.user.empty()) return info.by.user;
  return info.caller.certificate.empty() ? info.caller.host() : info.caller.certificate;
}

/// Charges the call for the time from now until its response or end_work(). `cost` may be null.
inline void begin_work(CallCost* cost, const Clock& clock) {
  if (cost != nullptr) cost->working_since = clock.now();
}

/// Stops charging a call that has to wait again.
inline void end_work(CallCost* cost, const Clock& clock) {
  if (cost == nullptr || !cost->working_since) return;
  cost->work += clock.now() - *cost->working_since;
  cost->working_since.reset();
}

/// The refusal, where a method looks at the request itself first.
inline Result<> admitted(const CallInfo& info) {
  if (info.refusal.code == Code::kOk) return {};
  return Unexpected(info.refusal);
}

/// Takes the encoded response or the error; runs once, on any thread.
using Done = absl::AnyInvocable<void(Result<SharedBytes>)>;

/// The sending side of a streaming call: a gRPC stream, or JSON lines of the gateway.
/// Thread: any; messages of one thread keep their order.
class StreamPort {
 public:
  virtual ~StreamPort() = default;
  /// Queues a message; returns the bytes not yet handed to the kernel.
  virtual std::size_t send(SharedBytes message) = 0;
  /// Likewise with several.
  virtual std::size_t send_series(const net::MessageSeries& messages) {
    std::size_t queued = 0;
    messages.for_each([&](SharedBytes message) { queued = send(std::move(message)); });
    return queued;
  }
  virtual std::size_t queued_bytes() const = 0;
  /// Ends the stream; code kOk is success. The first call counts.
  virtual void finish(Error status) = 0;
  virtual void pause_receiving(bool paused) = 0;
  virtual bool cancelled() const = 0;
  /// Charges the stream's client for measured work; see Usage::work.
  virtual void add_work(Duration /*time*/) {}
};

/// A unary method. `request` is the canonical encoding of the request message.
using UnaryMethod = std::function<void(const CallInfo&, SharedBytes request, Done)>;
/// A streaming method: makes the handler of one call, whose on_message gets canonical encodings.
using StreamMethod = std::function<std::shared_ptr<net::StreamHandler>(
    const CallInfo&, std::shared_ptr<StreamPort>)>;

/// Counts of one method, as go-grpc-prometheus keeps them. Thread: any.
struct MethodCounters {
  std::atomic<std::uint64_t> started{0};
  std::atomic<std::uint64_t> received{0};
  std::atomic<std::uint64_t> sent{0};
  std::atomic<std::uint64_t> received_bytes{0};  // of messages, without their framing
  std::atomic<std::uint64_t> sent_bytes{0};
  std::atomic<std::uint64_t> receive_failures{0};  // streams that an unreadable request has ended
  std::atomic<std::uint64_t> send_failures{0};     // streams that a response could not be sent on
  std::array<std::atomic<std::uint64_t>, 17> handled{};  // by gRPC code
  HandlingTimes times;                                   // only with --metrics=extensive
  DurationCounts good;                                   // unary calls that succeeded,
  DurationCounts failed;                                 // ... and the others

  void count_received(std::size_t bytes) {
    received.fetch_add(1, std::memory_order_relaxed);
    received_bytes.fetch_add(bytes, std::memory_order_relaxed);
  }
  void count_sent(std::size_t bytes, std::size_t messages = 1) {
    sent.fetch_add(messages, std::memory_order_relaxed);
    sent_bytes.fetch_add(bytes, std::memory_order_relaxed);
  }
  void count_handled(Code code) {
    const auto i = static_cast<std::size_t>(code);
    ++handled[i < handled.size() ? i : static_cast<std::size_t>(Code::kUnknown)];
  }
};

/// One method of the API.
struct Method {
  std::string service;  ///< `etcdserverpb.KV`
  std::string name;     ///< `Put`
  bool client_streaming = false;
  bool server_streaming = false;
  bool for_learner = false;  ///< a learner serves it, too
  const google::protobuf::Descriptor* request = nullptr;
  const google::protobuf::Descriptor* response = nullptr;
  const WireSchema* schema = nullptr;  ///< of the request
  const RpcNeeds* needs = nullptr;
  RpcProfile profile;
  UnaryMethod unary;    ///< this
  StreamMethod stream;  ///< ... or this
  mutable MethodCounters counters;

  std::string path() const { return "/" + service + "/" + name; }
  bool streaming() const { return client_streaming || server_streaming; }
};

/// Every method served, by path. Filled at start, then constant.
class MethodTable {
 public:
  /// Each is declared in the .proto texts; `rpc` is `"/etcdserverpb.KV/Put"`.
  void add_unary(Rpc rpc, UnaryMethod method);
  void add_stream(Rpc rpc, StreamMethod method);
  /// A unary method that may wait for long: served as a stream, so that it hears when its client
  /// leaves. The handler sends one message, and finishes.
  void add_waiting(Rpc rpc, StreamMethod method);
  /// Marks a method that a learner serves.
  void allow_learner(std::string_view path);
  /// Null if there is no such method.
  const Method* find(std::string_view path) const;
  const std::map<std::string, std::unique_ptr<Method>, std::less<>>& all() const {
    return methods_;
  }

 private:
  Method& add(Rpc rpc);

  WireSchemas schemas_;
  std::map<std::string, std::unique_ptr<Method>, std::less<>> methods_;
};

}  // namespace truss::api
