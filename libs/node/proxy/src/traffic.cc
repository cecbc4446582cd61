#include "traffic.h"

#include <algorithm>
#include <utility>

namespace truss::proxy {

Traffic::Counts& Traffic::counts_of(const std::string& path, std::string_view type) {
  const std::size_t slash = path.find('/', 1);
  Counts& counts = counts_[path];
  counts.service = path.substr(1, slash - 1);
  counts.method = path.substr(slash + 1);
  counts.type = type;
  return counts;
}

void Traffic::handled(Counts& counts, Code code) {
  const auto index = std::min(static_cast<std::size_t>(code), counts.handled.size() - 1);
  ++counts.handled[index];
  if (!log_calls_) return;
  logger_.info("finished call", {{"grpc.service", std::string_view(counts.service)},
                                 {"grpc.method", std::string_view(counts.method)},
                                 {"grpc.code", code_name(code)}});
}

void Traffic::serve(net::Server& server, const std::string& path, Unary method) {
  Counts& counts = counts_of(path, "unary");
  server.add_unary(
      path, [this, &counts, method = std::move(method)](
                const net::CallContext& call, SharedBytes request, net::UnaryReply reply) {
        ++counts.started;
        ++counts.received;
        method(call, std::move(request),
               [this, &counts, reply = std::move(reply)](Result<SharedBytes> answer) mutable {
                 if (answer) ++counts.sent;
                 handled(counts, answer ? Code::kOk : answer.error().code);
                 reply.finish(std::move(answer));
               });
      });
}

void Traffic::serve(net::Server& server, const std::string& path, std::string_view type,
                    Stream method) {
  Counts& counts = counts_of(path, type);
  server.add_stream(path, [this, &counts, method = std::move(method)](const net::CallContext& call,
                                                                      net::ServerStream stream) {
    ++counts.started;
    return method(call, Port(*this, counts, std::move(stream)));
  });
}

std::size_t Traffic::Port::send(SharedBytes message) {
  ++counts_->sent;
  return stream_.send(std::move(message));
}

std::size_t Traffic::Port::send(net::MessageSeries messages) {
  counts_->sent += messages.count();
  return stream_.send(std::move(messages));
}

void Traffic::Port::finish(Error status, net::Metadata trailers) {
  ended(status.code);
  stream_.finish(std::move(status), std::move(trailers));
}

void Traffic::Port::ended(Code code) {
  if (!std::exchange(ended_, true)) traffic_->handled(*counts_, code);
}

void Traffic::show(MetricsText& out) const {
  const auto num = [](std::uint64_t v) { return static_cast<double>(v); };
  for (const auto& [path, counts] : counts_) {
    if (counts.started == 0) continue;
    const MetricsText::Labels labels = {{"grpc_method", counts.method},
                                        {"grpc_service", counts.service},
                                        {"grpc_type", counts.type}};
    out.counter("grpc_server_started_total", "Total number of RPCs started on the server.",
                num(counts.started), labels);
    out.counter("grpc_server_msg_received_total",
                "Total number of RPC stream messages received on the server.", num(counts.received),
                labels);
    out.counter("grpc_server_msg_sent_total",
                "Total number of gRPC stream messages sent by the server.", num(counts.sent),
                labels);
    for (std::size_t code = 0; code < counts.handled.size(); ++code) {
      if (counts.handled[code] == 0) continue;
      out.counter("grpc_server_handled_total",
                  "Total number of RPCs completed on the server, regardless of success or failure.",
                  num(counts.handled[code]),
                  {{"grpc_code", code_name(static_cast<Code>(code))},
                   {"grpc_method", counts.method},
                   {"grpc_service", counts.service},
                   {"grpc_type", counts.type}});
    }
  }
}

}  // namespace truss::proxy
