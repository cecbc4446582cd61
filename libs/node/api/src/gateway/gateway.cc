// add_route() sends each HTTP request down one of three paths:
// - unary(): the body is one JSON request, and the response is one JSON object. A method that
//   blocks, such as Lock, is a stream internally, whose only response SingleResponse collects.
// - stream(): requests are parsed as the body arrives, and each response is a line of JSON.
// - web_socket(): like stream(), but over WebSocket messages, and for any method.
// All paths convert JSON to protobuf and then use the Dispatcher, like a gRPC call.
// The last argument of reply_error() is true if the error counts as the gRPC method's, and false if
// it is the gateway's own, such as a decoding error.

#include "gateway/gateway.h"

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "admission/request_cost.h"
#include "gateway/gateway_json.h"
#include "gateway/gateway_socket.h"
#include "gateway/gateway_stream.h"
#include "gateway/gateway_timeout.h"
#include "gateway/json_pieces.h"
#include "gateway/large_response.h"
#include "truss/api/http_text.h"

namespace truss::api {
namespace {

/// Maps a path below /v3/ to a gRPC method, from the compatibility level `since` on.
struct Binding {
  const char* path;
  const char* method;
  server::CompatLevel since = server::CompatLevel::k34;
};

using server::CompatLevel;

/// Larger requests and responses are converted in a read pool, so that they do not delay small
/// calls.
constexpr std::size_t kSmallJsonBytes = 8 << 10;

/// The size limit for a message as JSON, which base64, quotes and field names make about 50%
/// larger.
constexpr std::size_t json_limit(std::size_t message_bytes) { return 2 * message_bytes; }

Error deadline_exceeded() { return {Code::kDeadlineExceeded, "context deadline exceeded"}; }

// If two bindings share a path, the first one that is served wins.
constexpr Binding kBindings[] = {
    {"kv/range", "/etcdserverpb.KV/Range"},
    {"kv/put", "/etcdserverpb.KV/Put"},
    {"kv/deleterange", "/etcdserverpb.KV/DeleteRange"},
    {"kv/txn", "/etcdserverpb.KV/Txn"},
    {"kv/compaction", "/etcdserverpb.KV/Compact"},
    {"watch", "/etcdserverpb.Watch/Watch"},
    {"lease/grant", "/etcdserverpb.Lease/LeaseGrant"},
    {"lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive"},
    {"lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"cluster/member/add", "/etcdserverpb.Cluster/MemberAdd"},
    {"cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove"},
    {"cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate"},
    {"cluster/member/list", "/etcdserverpb.Cluster/MemberList"},
    {"cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote"},
    {"maintenance/alarm", "/etcdserverpb.Maintenance/Alarm"},
    {"maintenance/status", "/etcdserverpb.Maintenance/Status"},
    {"maintenance/defragment", "/etcdserverpb.Maintenance/Defragment"},
    {"maintenance/hash", "/etcdserverpb.Maintenance/Hash"},
    {"maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV", CompatLevel::k35},
    {"maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot"},
    {"maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader"},
    {"maintenance/downgrade", "/etcdserverpb.Maintenance/Downgrade", CompatLevel::k35},
    {"lock/lock", "/v3lockpb.Lock/Lock"},
    {"lock/unlock", "/v3lockpb.Lock/Unlock"},
    {"election/campaign", "/v3electionpb.Election/Campaign"},
    {"election/proclaim", "/v3electionpb.Election/Proclaim"},
    {"election/leader", "/v3electionpb.Election/Leader"},
    {"election/observe", "/v3electionpb.Election/Observe"},
    {"election/resign", "/v3electionpb.Election/Resign"},
    {"auth/enable", "/etcdserverpb.Auth/AuthEnable"},
    {"auth/disable", "/etcdserverpb.Auth/AuthDisable"},
    {"auth/status", "/etcdserverpb.Auth/AuthStatus", CompatLevel::k35},
    {"auth/authenticate", "/etcdserverpb.Auth/Authenticate"},
    {"auth/user/add", "/etcdserverpb.Auth/UserAdd"},
    {"auth/user/get", "/etcdserverpb.Auth/UserGet"},
    {"auth/user/list", "/etcdserverpb.Auth/UserList"},
    {"auth/user/delete", "/etcdserverpb.Auth/UserDelete"},
    {"auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword"},
    {"auth/user/grant", "/etcdserverpb.Auth/UserGrantRole"},
    {"auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole"},
    {"auth/role/add", "/etcdserverpb.Auth/RoleAdd"},
    {"auth/role/get", "/etcdserverpb.Auth/RoleGet"},
    {"auth/role/list", "/etcdserverpb.Auth/RoleList"},
    {"auth/role/delete", "/etcdserverpb.Auth/RoleDelete"},
    {"auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission"},
    {"auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission"},
};

// Collects the single response of a blocking unary call, such as Lock.
class SingleResponse final : public StreamPort {
 public:
  explicit SingleResponse(Done done) : done_(std::move(done)) {}
  std::size_t send(SharedBytes message) override { return answer_ = std::move(message), 0; }
  std::size_t queued_bytes() const override { return 0; }
  void finish(Error status) override {
    if (over_.exchange(true)) return;
    if (status.code == Code::kOk) return done_(std::move(answer_));
    done_(Unexpected(std::move(status)));
  }
  void pause_receiving(bool) override {}
  bool cancelled() const override { return over_; }

 private:
  Done done_;
  SharedBytes answer_;
  std::atomic<bool> over_{false};
};

CallInfo info_of(const net::HttpRequest& request, const net::HttpReply& reply, MonoTime deadline,
                 CompatLevel level) {
  CallInfo info;
  info.requester = {reply.closed_flag(), deadline};
  info.caller =
      Caller::copy_of(request.peer, request.certificate_name, request.header("user-agent"));
  info.caller.opens_connection = request.opens_connection;
  for (const std::string_view field : {"grpc-metadata-token", "authorization"}) {
    for (const auto& [name, value] : request.headers) {
      if (name == field && !info.token) info.token = bare_token(value, level);
    }
  }
  info.client_api_version = request.header("grpc-metadata-client-api-version");
  info.require_leader = request.header("grpc-metadata-hasleader") == "true";
  info.from_gateway = true;
  return info;
}

// Decodes the first JSON value of the body as the request. A blank body is an empty request.
Result<SharedBytes> decode_body(const Method& method, ByteView body, JsonDialect dialect,
                                std::uint64_t max_txn_ops) {
  JsonStep step = read_json(body, true, max_txn_ops);
  switch (step.state) {
    case JsonStep::State::kValue:
      return encode_request(method, step.value, dialect);
    case JsonStep::State::kBad:
      return fail(Code::kInvalidArgument, std::move(step.error));
    case JsonStep::State::kNeedMore:
      break;
  }
  if (step.blank) return SharedBytes();
  return fail(Code::kInvalidArgument, "unexpected EOF");
}

void reject_method(const net::HttpRequest&, net::HttpReply& reply, CompatLevel level) {
  if (dialect_of(level) == JsonDialect::kV1) return http_error(reply, 405, "Method Not Allowed");
  reply_error(reply, {Code::kUnimplemented, "Method Not Allowed"}, level, false);
}

void reject_path(net::HttpReply& reply, CompatLevel level) {
  if (dialect_of(level) == JsonDialect::kV1) return http_error(reply, 404, "Not Found");
  reply_error(reply, {Code::kNotFound, "Not Found"}, level, false);
}

/// Returns the size of the largest message that a client may send.
std::size_t max_message_bytes(const Context& context) {
  constexpr std::size_t kFraming = 512u << 10;
  return context.server.config().max_request_bytes + kFraming;
}

/// Adapts a unary method to the stream handler interface, for calls over a WebSocket. The client's
/// first message is the request.
class SingleCall final : public net::StreamHandler {
 public:
  explicit SingleCall(std::function<void(SharedBytes)> call) : call_(std::move(call)) {}
  void on_message(SharedBytes request) override {
    if (const auto call = std::exchange(call_, nullptr)) call(std::move(request));
  }

 private:
  std::function<void(SharedBytes)> call_;
};

}  // namespace

int http_status(Code code, CompatLevel level) {
  switch (code) {
    case Code::kOk:
      return 200;
    case Code::kCanceled:
      return level >= CompatLevel::k36 ? 499 : 408;
    case Code::kInvalidArgument:
    case Code::kOutOfRange:
    case Code::kFailedPrecondition:
      return 400;
    case Code::kDeadlineExceeded:
      return 504;
    case Code::kNotFound:
      return 404;
    case Code::kAlreadyExists:
    case Code::kAborted:
      return 409;
    case Code::kPermissionDenied:
      return 403;
    case Code::kUnauthenticated:
      return 401;
    case Code::kResourceExhausted:
      return 429;
    case Code::kUnimplemented:
      return 501;
    case Code::kUnavailable:
    case Code::kCorruption:
      return 503;
    default:
      return 500;
  }
}

void Gateway::install(net::Server& net) {
  for (const Binding& binding : kBindings) {
    const Method* method = dispatcher_.methods().find(binding.method);
    if (method == nullptr || context_.level() < binding.since) continue;
    for (const char* prefix : {"/v3/", "/v3beta/"}) {
      add_route(net, prefix + std::string(binding.path), *method);
    }
  }
  for (const char* prefix : {"/v3/", "/v3beta/"}) {
    net.add_http({.path = prefix, .handler = [this](net::HttpRequest, net::HttpReply reply) {
                    reject_path(reply, context_.level());
                  }});
  }
}

void Gateway::add_route(net::Server& net, const std::string& path, const Method& method) {
  net::HttpRoute route;
  route.path = path;
  route.max_body_bytes = json_limit(max_message_bytes(context_));
  route.stream_body = method.streaming();
  route.handler = [this, &method](net::HttpRequest request, net::HttpReply reply) {
    const CompatLevel level = context_.level();
    const bool socket = net::asks_for_websocket(request);
    if (request.method != "POST" && !socket) return reject_method(request, reply, level);
    const auto timeout = gateway_timeout(request.header("grpc-timeout"));
    if (!timeout) return reply_error(reply, timeout.error(), level, false);
    const MonoTime deadline = deadline_after(context_.clock.now(), *timeout);
    if (socket) return web_socket(method, std::move(request), std::move(reply), deadline);
    method.streaming() ? stream(method, request, std::move(reply), deadline)
                       : unary(method, std::move(request), std::move(reply), deadline);
  };
  net.add_http(std::move(route));
}

Error Gateway::too_large(std::size_t bytes) const {
  return {Code::kResourceExhausted, "grpc: received message larger than max (" +
                                        std::to_string(bytes) + " vs. " +
                                        std::to_string(max_message_bytes(context_)) + ")"};
}

void Gateway::unary(const Method& method, net::HttpRequest request, net::HttpReply reply,
                    MonoTime deadline) {
  const CompatLevel level = context_.level();
  if (request.oversized) return reply_error(reply, too_large(request.body.size()), level, true);
  CallInfo info = info_of(request, reply, deadline, level);
  if (!method.unary) {
    // The call's own response also starts on this executor, so the two responses cannot interleave.
    reply.on_interrupt([this, reply, level](const Error& why) {
      context_.calls.post(
          [to = reply, why, level]() mutable { reply_error(to, why, level, false); });
    });
  }
  const std::size_t bytes = request.body.size();
  if (bytes <= kSmallJsonBytes) return call_unary(method, info, request.body, std::move(reply));
  auto charge = std::make_unique<net::MemoryAccount::Charge>(
      context_.memory, net::MemoryAccount::Kind::kCalls, request.peer);
  if (!charge->grow_to(bytes)) return reply_error(reply, charge->rejection(), level, true);
  charge_to_client(context_, info);
  context_.read_admission.run(info.requester, json_cost(bytes), bytes,
                              [this, &method, info, reply, charge = std::move(charge),
                               json = std::move(request.body)](Result<> turn) mutable {
                                if (!turn)
                                  return reply_error(reply, turn.error(), context_.level(), true);
                                call_unary(method, info, json, std::move(reply));
                              });
}

void Gateway::call_unary(const Method& method, const CallInfo& info, ByteView json,
                         net::HttpReply reply) {
  const CompatLevel level = context_.level();
  const MonoTime deadline = info.requester.deadline;
  auto body = decode_body(method, json, dialect_of(level), context_.server.config().max_txn_ops);
  if (!body) return reply_error(reply, body.error(), level, false);
  if (body->size() > max_message_bytes(context_)) {
    return reply_error(reply, too_large(body->size()), level, true);
  }
  if (deadline <= context_.clock.now())
    return reply_error(reply, deadline_exceeded(), level, false);
  const TimerId timer = answer_at(deadline, reply);
  Done done = [this, &method, reply, timer](Result<SharedBytes> answer) mutable {
    context_.calls.cancel(timer);
    // The timer runs on this executor too, so its response cannot begin at the same time.
    context_.calls.post(
        [this, &method, reply, answer = std::move(answer)] { respond(method, reply, answer); });
  };
  if (method.unary) return dispatcher_.call(method, info, *std::move(body), std::move(done));
  const auto handler =
      dispatcher_.open(method, info, std::make_shared<SingleResponse>(std::move(done)));
  if (handler == nullptr) return;
  handler->on_message(*std::move(body));
  end_with(reply, handler);
}

void Gateway::respond(const Method& method, net::HttpReply reply,
                      const Result<SharedBytes>& answer) {
  if (!answer) return reply_error(reply, answer.error(), context_.level(), true);
  net::Metadata headers = {{"Content-Type", "application/json"},
                           {"Grpc-Metadata-Content-Type", "application/grpc"}};
  Executor& writer = json_writer(answer);
  if (answer->size() > kWholeJsonBytes) {
    return send_large_json(context_, writer, method, *answer, std::move(headers), reply);
  }
  auto send = [&method, reply, level = context_.level(), message = *answer,
               fields = std::move(headers)]() mutable {
    auto json = to_json(*method.response, message, dialect_of(level));
    if (!json) return reply_error(reply, json.error(), level, true);
    reply.send(200, std::move(fields), *std::move(json));
  };
  &writer == &context_.calls ? send() : writer.post(std::move(send));
}

/// Chooses the executor that converts a response to JSON. The conversion costs far more than the
/// response itself, so it must not run on the server's threads.
Executor& Gateway::json_writer(const Result<SharedBytes>& answer) {
  if (!answer || answer->size() <= kSmallJsonBytes) return context_.calls;
  return context_.read_admission.executor_of(std::max(json_cost(answer->size()), kMediumRead));
}

/// Works like Dispatcher::open, but also accepts a unary method.
std::shared_ptr<net::StreamHandler> Gateway::open_call(const Method& method, const CallInfo& info,
                                                       const std::shared_ptr<StreamPort>& port) {
  if (!method.unary) return dispatcher_.open(method, info, port);
  const auto send = [this, port](Result<SharedBytes> answer) {
    if (!answer) return port->finish(std::move(answer).error());
    json_writer(answer).post([port, message = *answer] {
      port->send(message);
      port->finish({Code::kOk, {}});
    });
  };
  return std::make_shared<SingleCall>([this, &method, info, send](SharedBytes request) {
    if (request.size() > max_message_bytes(context_)) {
      return send(Unexpected(too_large(request.size())));
    }
    dispatcher_.call(method, info, std::move(request), send);
  });
}

/// Ends a blocking call when the HTTP exchange releases its callbacks. That happens after any
/// response, including a timeout, and when the client disconnects.
void Gateway::end_with(net::HttpReply& reply, const std::shared_ptr<net::StreamHandler>& handler) {
  // `end` exists only for its deleter, which runs when the callback is destroyed.
  const auto cancel_call = [handler](void*) {
    handler->on_done({Code::kCanceled, "context canceled"});
  };
  reply.on_disconnect([end = std::shared_ptr<void>(handler.get(), cancel_call)] {});
}

/// Schedules a timeout response. Only the first response is sent, so the call may still complete
/// afterwards.
TimerId Gateway::answer_at(MonoTime deadline, net::HttpReply reply) {
  if (deadline == MonoTime::max()) return TimerId::kNone;
  return context_.calls.post_at(deadline, [this, reply = std::move(reply)]() mutable {
    reply_error(reply, deadline_exceeded(), context_.level(), false);
  });
}

void Gateway::stream(const Method& method, const net::HttpRequest& request, net::HttpReply reply,
                     MonoTime deadline) {
  const auto call =
      open_stream(method, request, reply, std::make_shared<HttpLines>(reply), deadline);
  if (call == nullptr) return;
  reply.on_body([call, reply](ByteView chunk, bool last) mutable {
    call->feed(chunk, last);
    reply.holds(call->held_bytes());
  });
}

void Gateway::web_socket(const Method& method, net::HttpRequest request, net::HttpReply reply,
                         MonoTime deadline) {
  auto fields = net::accept_websocket(request);
  if (!fields) return http_error(reply, 400, "Bad Request", {{"Sec-Websocket-Version", "13"}});
  if (request.header("sec-websocket-protocol").starts_with("Bearer")) {
    fields->emplace_back("Sec-WebSocket-Protocol", "Bearer");
  }
  if (std::string credentials = socket_authorization(request); !credentials.empty()) {
    request.headers.insert(request.headers.begin(), {"authorization", std::move(credentials)});
  }
  reply.begin(101, *std::move(fields));
  const auto socket =
      std::make_shared<GatewaySocket>(reply, json_limit(max_message_bytes(context_)));
  const auto call = open_stream(method, request, reply, socket, deadline);
  if (call == nullptr) return;
  reply.on_body([socket, call](ByteView chunk, bool last) {
    // The end of the HTTP request does not end the socket.
    if (!last) socket->receive(chunk, *call);
  });
}

/// Returns null if the call was rejected. The error response has then been sent.
std::shared_ptr<GatewayStream> Gateway::open_stream(const Method& method,
                                                    const net::HttpRequest& request,
                                                    net::HttpReply& reply,
                                                    std::shared_ptr<LineSink> sink,
                                                    MonoTime deadline) {
  const CompatLevel level = context_.level();
  if (deadline <= context_.clock.now()) return sink->refuse(deadline_exceeded(), level), nullptr;
  auto port = std::make_shared<JsonLines>(method, std::move(sink), level);
  auto handler = open_call(method, info_of(request, reply, deadline, level), port);
  if (handler == nullptr) return nullptr;
  auto call = std::make_shared<GatewayStream>(
      method, port, std::move(handler),
      GatewayStream::Rules{level, json_limit(max_message_bytes(context_)),
                           context_.server.config().max_txn_ops});
  call->end_at(deadline, context_.calls);
  reply.on_interrupt([port](const Error& why) { port->finish(why); });
  reply.on_disconnect([call] { call->gone(); });
  reply.on_writable([weak = std::weak_ptr(call)] {
    if (const auto live = weak.lock()) live->writable();
  });
  return call;
}

}  // namespace truss::api
