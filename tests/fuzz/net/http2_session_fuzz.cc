// Arbitrary bytes against the gRPC server session: nothing may crash, hang or leak, output stays in
// proportion and within the windows that the client gave, no handler sees more header than allowed,
// and cutting the input differently must not change what is said.
#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "../../libs/rpc/net/support.h"
#include "truss/common/check.h"

namespace {

using namespace truss;       // NOLINT: one file
using namespace truss::net;  // NOLINT

constexpr std::size_t kMostHeaderBytes = 3000;
constexpr std::size_t kLongAnswer = 200'000;  // more than the windows that a client begins with

class EchoStream final : public StreamHandler {
 public:
  explicit EchoStream(ServerStream stream) : stream_(std::move(stream)) {}
  void on_message(SharedBytes message) override { stream_.send(std::move(message)); }
  void on_half_close() override { stream_.finish({Code::kOk, {}}); }

 private:
  ServerStream stream_;
};

class EchoServer {
 public:
  explicit EchoServer(GrpcDialect dialect) {
    options_.grpc_dialect = dialect;
    options_.max_receive_message_bytes = 1000;
    options_.max_concurrent_streams = 50;
    options_.max_header_list_bytes = kMostHeaderBytes;
    add("/test.Echo/Unary", [](const SharedBytes& request) { return request; });
    add("/test.Echo/Long",
        [](const SharedBytes&) { return SharedBytes::copy(std::string(kLongAnswer, 'x')); });
    table_.add_method("/test.Echo/Stream",
                      {nullptr, [](CallContext, ServerStream stream) {
                         return std::make_shared<EchoStream>(std::move(stream));
                       }});
  }

  bool take(ByteView bytes) { return session_.receive(bytes).has_value(); }
  std::string answer() {
    std::string out;
    mailbox_->run_all();
    session_.pull(out, 16u << 20);
    return out;
  }
  std::string last_words() {
    std::string out = answer();
    clock_.advance(std::chrono::hours(3));
    session_.on_time(clock_.now());
    out += answer();
    session_.lost({Code::kCanceled, "over"});
    mailbox_->run_all();
    return out;
  }
  bool finished() const { return session_.finished(); }

 private:
  using Echo = SharedBytes (*)(const SharedBytes&);
  void add(const char* path, Echo echo) {
    const auto serve = [echo](const CallContext& call, const SharedBytes& request,
                              UnaryReply reply) {
      std::size_t seen = call.path().size();
      for (const auto value : call.all_metadata("x")) seen += value.size();
      TRUSS_CHECK(seen <= kMostHeaderBytes, "too long a header got by");
      reply.finish(echo(request));
    };
    table_.add_method(path, {serve, nullptr});
  }

  testing::ManualClock clock_;
  std::shared_ptr<testing::QueueMailbox> mailbox_ = std::make_shared<testing::QueueMailbox>();
  testing::NoOwner owner_;
  ServiceTable table_;
  ServerOptions options_;
  GrpcServerSession session_{table_, options_, clock_, mailbox_, RemoteEnd{"p"}, owner_};
};

/// Bytes by stream; 0 is the connection.
using ByStream = std::map<std::uint32_t, std::uint64_t>;

std::uint32_t number_at(ByteView bytes, std::size_t at, std::size_t size = 4) {
  std::uint32_t out = 0;
  for (const char c : bytes.substr(at, size)) out = out << 8 | static_cast<unsigned char>(c);
  return out;
}

/// Calls see(type, stream, payload) for each whole frame.
template <class See>
void for_each_frame(ByteView bytes, See see) {
  while (bytes.size() >= 9 && bytes.size() - 9 >= number_at(bytes, 0, 3)) {
    const std::uint32_t size = number_at(bytes, 0, 3);
    see(bytes[3], number_at(bytes, 5) & 0x7fffffff, bytes.substr(9, size));
    bytes.remove_prefix(9 + size);
  }
}

/// The most that a client with this input may be sent in DATA frames.
struct Windows {
  explicit Windows(ByteView input) {
    constexpr std::size_t kPrefaceBytes = 24;
    for_each_frame(input.substr(std::min(input.size(), kPrefaceBytes)),
                   [&](char type, std::uint32_t stream, ByteView payload) {
                     if (type == 8 && payload.size() == 4) {
                       more[stream] += number_at(payload, 0) & 0x7fffffff;
                     }
                     for (std::size_t at = 0; type == 4 && at + 6 <= payload.size(); at += 6) {
                       if (payload[at] == 0 && payload[at + 1] == 4) {
                         first = std::max<std::uint64_t>(first, number_at(payload, at + 2));
                       }
                     }
                   });
  }
  std::uint64_t of(std::uint32_t stream) { return (stream == 0 ? kDefault : first) + more[stream]; }

  static constexpr std::uint64_t kDefault = 65535;
  std::uint64_t first = kDefault;  ///< of a stream
  ByStream more;
};

ByStream data_sent(ByteView output) {
  ByStream out;
  for_each_frame(output, [&](char type, std::uint32_t stream, ByteView payload) {
    if (type != 0) return;
    out[stream] += payload.size();
    out[0] += payload.size();
  });
  return out;
}

std::string serve(ByteView first, ByteView second, GrpcDialect dialect) {
  EchoServer server(dialect);
  if (server.take(first)) (void)server.take(second);
  return server.last_words();
}

/// Nobody reads on then: say, a client's GOAWAY with no call open.
bool ends_connection(ByteView bytes, GrpcDialect dialect) {
  EchoServer server(dialect);
  const bool open = server.take(bytes);
  (void)server.answer();
  const bool over = !open || server.finished();
  (void)server.last_words();
  return over;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView bytes(reinterpret_cast<const char*>(data), size);
  const GrpcDialect dialect = size % 2 == 0 ? GrpcDialect::kCurrent : GrpcDialect::kGo126;
  const std::string whole = serve(bytes, {}, dialect);
  ByStream sent = data_sent(whole);
  TRUSS_CHECK(whole.size() - sent[0] <= 1000 + 200 * size, "output out of proportion");
  Windows windows(bytes);
  for (const auto& [stream, count] : sent) {
    TRUSS_CHECK(count <= windows.of(stream), "more than the client's window");
  }
  const ByteView half = bytes.substr(0, size / 2);
  if (serve(half, bytes.substr(size / 2), dialect) == whole) return 0;
  TRUSS_CHECK(ends_connection(half, dialect), "the cut shows in the output");
  return 0;
}
