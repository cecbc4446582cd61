// The steps that all calls share.
// A unary call: call() converts the request to its canonical encoding, admit() checks the learner
// and leader requirements, the method runs, and finish() records metrics, usage and logs.
// A stream: open() runs admit() and wraps both directions. CheckedStream validates each request,
// and CountingPort records each response and the end of the stream.
// The canonical encoding is what etcd's encoder would write: ascending fields, no default values
// and no unknown fields.

#include "calls/dispatcher.h"

#include <google/protobuf/message.h>

#include "admission/request_cost.h"
#include "calls/api_errors.h"
#include "calls/call_record.h"
#include "calls/rejection_log.h"
#include "calls/stream_record.h"
#include "calls/tracer.h"
#include "codec/kv_rewrite.h"
#include "codec/proto_bytes.h"
#include "truss/api/forwarded_for.h"
#include "truss/common/text.h"

namespace truss::api {
namespace {

/// Limits the distinct client versions in the metrics. Further ones are counted as "other".
constexpr std::size_t kMaxClientVersions = 256;

/// Whether `text` looks like `3.6`, `3.6.1` or `3.7.0-rc.1`.
bool is_version(std::string_view text) {
  constexpr std::size_t kLongest = 24;
  constexpr auto kNone = std::string_view::npos;
  const std::string_view numbers = text.substr(0, text.find('-'));
  return text.size() <= kLongest && !numbers.empty() && numbers.front() != '.' &&
         numbers.find_first_not_of("0123456789.") == kNone &&
         text.find_first_not_of("0123456789.-abcdefghijklmnopqrstuvwxyz") == kNone;
}

std::string version_label(const std::string& reported) {
  if (reported.empty()) return "unknown";
  return is_version(reported) ? reported : "other";
}

Unexpected refuse(Error error) { return Unexpected(std::move(error)); }

/// Measures the duration of a call if extensive metrics are enabled.
class Stopwatch {
 public:
  explicit Stopwatch(const Context& context)
      : clock_(context.options.extensive_metrics ? &context.clock : nullptr),
        start_(clock_ != nullptr ? clock_->now() : MonoTime{}) {}
  void stop(HandlingTimes& times) const {
    if (clock_ != nullptr) times.add(clock_->now() - start_);
  }

 private:
  Clock* clock_;
  MonoTime start_;
};

/// The span of a streaming call, from its opening to its end.
class StreamSpan {
 public:
  StreamSpan(const Context& context, const CallInfo& info)
      : context_(context),
        parent_(info.call ? info.call->metadata("traceparent") : ""),
        start_(context.clock.now()) {}
  void end(const Method& method, const Error& status) const {
    const Duration took = context_.clock.now() - start_;
    context_.tracer->add(method.service, method.name, parent_, context_.clock.wall() - took, took,
                         status.code, status.message);
  }

 private:
  const Context& context_;
  std::string parent_;
  MonoTime start_;
};

/// Records the responses and the end of a stream in the metrics, the trace and the StreamRecord.
class CountingPort final : public StreamPort {
 public:
  CountingPort(const Context& context, UsageMeter& meter, const Method& method,
               const CallInfo& info, std::shared_ptr<StreamPort> inner)
      : method_(method),
        inner_(std::move(inner)),
        stopwatch_(context),
        span_(context.tracer != nullptr ? std::make_unique<StreamSpan>(context, info) : nullptr),
        record_(context, meter, method, info) {}
  StreamRecord& record() { return record_; }
  std::size_t send(SharedBytes message) override {
    method_.counters.count_sent(message.size());
    record_.sent(message.view(), 1, message.size());
    return inner_->send(std::move(message));
  }
  std::size_t send_series(const net::MessageSeries& messages) override {
    method_.counters.count_sent(messages.size_bytes(), messages.count());
    record_.sent(messages);
    return inner_->send_series(messages);
  }
  std::size_t queued_bytes() const override { return inner_->queued_bytes(); }
  void finish(Error status) override {
    ended(status);
    inner_->finish(std::move(status));
  }
  // Records the end of the stream once: when its method finishes it or its client disconnects.
  void ended(const Error& status) {
    if (finished_.exchange(true)) return;
    method_.counters.count_handled(status.code);
    if (span_ != nullptr) span_->end(method_, status);
    stopwatch_.stop(method_.counters.times);
    record_.ended(status);
  }
  void pause_receiving(bool paused) override { inner_->pause_receiving(paused); }
  bool cancelled() const override { return inner_->cancelled(); }
  void add_work(Duration time) override { record_.add_work(time); }

 private:
  const Method& method_;
  std::shared_ptr<StreamPort> inner_;
  const Stopwatch stopwatch_;
  const std::unique_ptr<StreamSpan> span_;  // null: tracing is off
  StreamRecord record_;
  std::atomic<bool> finished_{false};
};

// Validates and counts incoming messages before it passes them to the service's handler.
class CheckedStream final : public net::StreamHandler {
 public:
  CheckedStream(const Context& context, const CallInfo& info, std::shared_ptr<CountingPort> port,
                std::shared_ptr<net::StreamHandler> inner)
      : method_(*info.method),
        port_(std::move(port)),
        inner_(std::move(inner)),
        memory_(context.memory, net::MemoryAccount::Kind::kStreams, info.caller.address) {}

  void on_message(SharedBytes message) override {
    const std::size_t bytes = message.size();
    method_.counters.count_received(bytes);
    // A call with a single request, such as Lock, keeps it and a decoded copy until the call ends.
    if (!method_.client_streaming && !memory_.grow_to(2 * bytes))
      return port_->finish(memory_.rejection());
    auto canonical = canonical_request(method_, std::move(message));
    port_->record().received(canonical.value_or(SharedBytes()), bytes);
    if (canonical) return inner_->on_message(*std::move(canonical));
    Error error = std::move(canonical).error();
    error.message.insert(0, "grpc: failed to unmarshal the received message ");
    ++method_.counters.receive_failures;
    port_->finish(std::move(error));
  }
  void on_half_close() override { inner_->on_half_close(); }
  void on_writable() override {
    port_->record().settle();
    inner_->on_writable();
  }
  void on_done(const Error& why) override {
    const std::size_t unsent = port_->queued_bytes();
    port_->record().settle(unsent);
    // These two codes are the transport's own errors. The transport reports a bad request only
    // after it has sent all responses, so unsent bytes mean that sending failed.
    if (why.code == Code::kInternal || why.code == Code::kResourceExhausted) {
      ++(unsent > 0 ? method_.counters.send_failures : method_.counters.receive_failures);
    }
    inner_->on_done(why);
    port_->ended(why);
  }

 private:
  const Method& method_;
  std::shared_ptr<CountingPort> port_;
  std::shared_ptr<net::StreamHandler> inner_;
  net::MemoryAccount::Charge memory_;
};

}  // namespace

Result<SharedBytes> canonical_request(const Method& method, SharedBytes bytes,
                                      server::CompatLevel level) {
  TRUSS_ASSIGN(const bool canonical, method.schema->scan(bytes.view()));
  if (canonical) return bytes;
  const auto message = new_message(*method.request);
  if (!parse_into(*message, bytes.view())) {
    return fail(Code::kInternal, "proto: cannot parse invalid wire-format data");
  }
  message->DiscardUnknownFields();
  if (level == server::CompatLevel::k34) open_empty_range_ends(*message, bytes.view());
  return serialize(*message);
}

std::string_view bare_token(std::string_view field, server::CompatLevel level) {
  return level >= server::CompatLevel::k35 && field.starts_with("Bearer ") ? field.substr(7)
                                                                           : field;
}

CallInfo call_info(const net::CallContext& call, server::CompatLevel level) {
  CallInfo info;
  info.call = call;
  info.requester = {call.cancelled_flag(), call.deadline().value_or(MonoTime::max())};
  info.caller = {call.peer(),         call.certificate_name(), call.metadata("user-agent"),
                 info.requester.gone, call.opens_connection(), call.metadata(kForwardedForHeader)};
  const std::string_view field = call.has_metadata("token") ? "token" : "authorization";
  if (call.has_metadata(field)) info.token = bare_token(call.metadata(field), level);
  info.client_api_version = call.metadata("client-api-version");
  info.require_leader = call.metadata("hasleader") == "true";
  return info;
}

Dispatcher::Dispatcher(Context& context, const MethodTable& methods)
    : context_(context),
      methods_(methods),
      audit_(AuditLog::start(context.server, context.options, context.clock)) {
  context.server.on_leader_lost([this] { context_.watches.post([this] { leader_lost(); }); });
}

/// Remembers a stream that requires a leader, so that leader_lost() can end it.
void Dispatcher::keep_for_leader(const std::shared_ptr<StreamPort>& port) {
  const std::lock_guard lock(mutex_);
  if (need_leader_.size() >= prune_at_) {
    std::erase_if(need_leader_, [](const auto& weak) { return weak.expired(); });
    prune_at_ = std::max<std::size_t>(64, 2 * need_leader_.size());
  }
  need_leader_.push_back(port);
}

void Dispatcher::leader_lost() {
  std::vector<std::weak_ptr<StreamPort>> ports;
  {
    const std::lock_guard lock(mutex_);
    ports.swap(need_leader_);
  }
  for (const auto& weak : ports) {
    if (const auto port = weak.lock()) port->finish(server::errors::no_leader());
  }
}

Result<> Dispatcher::admit(const Method& method, const CallInfo& info) {
  if (!valid_utf8(info.client_api_version) && context_.level() >= server::CompatLevel::k36) {
    return refuse(errors::invalid_client_api_version());
  }
  count_client(method, info);
  if (!method.for_learner && context_.is_learner()) {
    return refuse(learner_refusal(context_));
  }
  if (info.require_leader) {
    const server::Status status = context_.server.maintenance().status();
    if (status.leader == raft::kNoNode && !status.is_transferring)
      return refuse(errors::no_leader());
  }
  return {};
}

/// `last_clients_` caches the last counter for unary and for streaming calls, to save a lookup.
void Dispatcher::count_client(const Method& method, const CallInfo& info) {
  const std::lock_guard lock(mutex_);
  LastClient& last = last_clients_[method.streaming() ? 1 : 0];
  if (last.count == nullptr || last.version != info.client_api_version) {
    last = {info.client_api_version, &client_count(method, info)};
  }
  ++*last.count;
}

std::uint64_t& Dispatcher::client_count(const Method& method, const CallInfo& info) {
  const char* type = method.streaming() ? "stream" : "unary";
  const std::string version = version_label(info.client_api_version);
  const auto it = clients_.find({type, version});
  if (it != clients_.end()) return it->second;
  // The client chooses the version string, so the number of entries must be bounded.
  return clients_[{type, clients_.size() < kMaxClientVersions ? version : "other"}];
}

/// Everything that the dispatcher keeps for a unary call, in one allocation.
struct Dispatcher::UnaryCall final : CallRecord {
  using CallRecord::CallRecord;

  Dispatcher* dispatcher = nullptr;
  Done done;
  std::string trace_parent;
};

void Dispatcher::call(const Method& method, CallInfo info, SharedBytes request, Done done) {
  const MonoTime start = context_.clock.now();
  const std::size_t bytes = request.size();
  ++method.counters.started;
  method.counters.count_received(bytes);
  auto canonical = canonical_request(method, std::move(request), context_.level());
  info.method = &method;
  info.audit = audit_.get();
  auto record =
      std::make_shared<UnaryCall>(method, info, canonical.value_or(SharedBytes()), bytes, start);
  record->dispatcher = this;
  record->done = std::move(done);
  if (context_.tracer != nullptr && info.call)
    record->trace_parent = info.call->metadata("traceparent");
  if (!canonical) {
    Error error = std::move(canonical).error();
    error.message.insert(0, "grpc: error unmarshalling request: ");
    return finish(*record, refuse(std::move(error)));
  }
  if (auto admitted = admit(method, info); !admitted) {
    return finish(*record, refuse(std::move(admitted).error()));
  }
  CallRecord::attach(record, info);
  charge_to_client(context_, info);
  // The closure is small enough to need no allocation.
  method.unary(info, *std::move(canonical),
               [record = std::move(record)](Result<SharedBytes> answer) {
                 record->dispatcher->finish(*record, std::move(answer));
               });
}

void Dispatcher::finish(UnaryCall& call, Result<SharedBytes> answer) {
  const MonoTime now = context_.clock.now();
  const FinishedCall finished = call.finished(answer, now);
  count_answer(finished, call.trace_parent);
  count_usage(call, finished, now);
  slow_calls_.note(finished);
  log_if_denied_write(context_, finished);
  call.close(finished);
  std::exchange(call.done, nullptr)(std::move(answer));
}

void Dispatcher::count_answer(const FinishedCall& call, std::string_view trace_parent) {
  MethodCounters& counters = call.method.counters;
  const bool succeeded = call.error == nullptr;
  const Code code = succeeded ? Code::kOk : call.error->code;
  if (succeeded) counters.count_sent(call.bytes_out);
  counters.count_handled(code);
  (succeeded ? counters.good : counters.failed).add(call.took);
  if (context_.options.extensive_metrics) counters.times.add(call.took);
  if (context_.tracer == nullptr) return;
  context_.tracer->add(call.method.service, call.method.name, trace_parent,
                       context_.clock.wall() - call.took, call.took, code,
                       succeeded ? std::string_view() : std::string_view(call.error->message));
}

void Dispatcher::count_usage(const UnaryCall& record, const FinishedCall& call, MonoTime now) {
  Usage usage = usage_of_request(call.kind, call.bytes_in);
  usage.failed = call.error != nullptr;
  usage.bytes_out = call.bytes_out;
  usage.keys_scanned = static_cast<std::uint64_t>(record.cost().keys_scanned);
  usage.leases = call.method.profile.shape == RpcShape::kLeaseGrant && call.error == nullptr;
  usage.connections = call.caller.opens_connection;
  usage.server_time = call.took;
  usage.work = record.work(now);
  usage.throttled = record.cost().throttled;
  usage_.add(now, UsageClient(call.caller, call.user), record.first_key(), usage, true);
}

std::shared_ptr<net::StreamHandler> Dispatcher::open(const Method& method, CallInfo info,
                                                     std::shared_ptr<StreamPort> port) {
  ++method.counters.started;
  info.method = &method;
  info.audit = audit_.get();
  auto counting = std::make_shared<CountingPort>(context_, usage_, method, info, std::move(port));
  if (auto admitted = admit(method, info); !admitted) {
    counting->finish(std::move(admitted).error());
    return nullptr;
  }
  // Lock and Campaign are unary calls. As in etcd, they require a leader only to begin.
  if (info.require_leader && method.streaming()) keep_for_leader(counting);
  charge_to_client(context_, info);
  auto inner = method.stream(info, counting);
  if (inner == nullptr) return nullptr;
  return std::make_shared<CheckedStream>(context_, info, counting, std::move(inner));
}

std::map<std::pair<std::string, std::string>, std::uint64_t> Dispatcher::client_requests() const {
  const std::lock_guard lock(mutex_);
  return clients_;
}

}  // namespace truss::api
