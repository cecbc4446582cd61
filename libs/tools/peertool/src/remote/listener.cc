// Implements `peerbench serve`, which confirms the messages that arrive and sends those that the
// client requests. control.h describes the protocol. A session has these steps:
// 1. The client's GET opens the session. Its response carries the records to the client.
// 2. call_back() checks whether the listener can connect to the client's port.
// 3. The client's POST delivers records, which obey() executes.
// 4. close() ends the session when either connection ends.
#include "drive.h"
#include "link_rig.h"
#include "remote/link_end.h"
#include "truss/common/url.h"
#include "truss/net/http_client.h"
#include "truss/peer/text.h"
#include "truss/peertool/remote.h"

namespace truss::peertool {
namespace {

std::string source_host(const net::HttpRequest& request) {
  constexpr std::string_view kMappedV4 = "::ffff:";
  std::string_view host = split_host_port(request.peer).host;
  if (host.starts_with(kMappedV4)) host.remove_prefix(kMappedV4.size());
  return std::string(host);
}

/// Returns the options for connections to the client's port. That port has a self-signed
/// certificate, and proves its identity by knowing the session's ID.
peer::Options call_back_options(const ListenerOptions& options) {
  const UrlParts url = split_url(options.url);
  peer::Options out = transport_options(
      {.snapshot_bytes_per_second = options.snapshot_bytes_per_second, .tls = url.is_tls()});
  if (const std::string host(url.host_port().host); is_single_address(host))
    out.local_address = host;
  return out;
}

/// Thread: that of `end_`, except for start() and the destructor.
class LinkListener final : public RemoteListener {
 public:
  LinkListener(Runtime& runtime, const ListenerOptions& options, const peer::Options& transport)
      : clock_(runtime.clock()),
        options_(options),
        scheme_(std::string(split_url(options.url).scheme) + "://"),
        end_(runtime, transport,
             {[this](const raft::Message& message) {
                tell(control::Kind::kArrived, LinkEnd::number(message));
              },
              [this](bool delivered) { tell(control::Kind::kSnapshotSent, delivered ? 1 : 0); }}),
        http_(std::make_unique<net::HttpClient>(
            end_.thread(), clock_,
            net::HttpClientOptions{.max_idle_per_host = 0,
                                   .tls = transport.tls,
                                   .local_address = transport.local_address})) {}

  ~LinkListener() override {
    end_.server().stop();
    on_executor(end_.thread(), [this] { client_.reset(); });
    http_.reset();
    end_.stop();
  }

  Result<> start() {
    const auto greet = [](const net::HttpRequest& request, net::HttpReply reply) {
      reply.send(200, {}, std::string(control::kGreeting) + source_host(request));
    };
    const auto session = [this](const net::HttpRequest& request, net::HttpReply reply) {
      serve(request, reply);
    };
    end_.server().add_http({.path = control::kHelloPath, .handler = greet});
    end_.server().add_http(
        {.path = control::kSessionPath, .handler = session, .stream_body = true});
    const UrlParts parts = split_url(options_.url);
    TRUSS_ASSIGN(const std::string address,
                 end_.listen(std::string(parts.authority),
                             net::always(parts.is_tls() ? options_.tls : nullptr)));
    url_ = scheme_ + address;
    end_.start(LinkEnd::identity(control::kListenerId), nullptr);
    return {};
  }

  const std::string& url() const override { return url_; }

 private:
  struct Client {
    std::uint64_t id = 0;
    std::string host{};
    net::HttpReply output{};                ///< the response to the GET
    std::optional<net::HttpReply> input{};  ///< the POST
    net::HttpExchange call_back{};
    TimerId deadline{};  ///< ends a session whose `input` never comes
    control::Reader reader{};
    std::string unsent{};
  };

  bool serves(std::uint64_t id) const { return client_ && client_->id == id; }

  void serve(const net::HttpRequest& request, net::HttpReply& reply) {
    const std::uint64_t id = peer::parse_id(request.query_value("id")).value_or(0);
    const auto port = parse_port(request.query_value("port"));
    if (request.method == "POST" && serves(id) && !client_->input) return read_records(id, reply);
    reply.on_body([](ByteView, bool) {});
    if (request.method != "GET" || id <= control::kListenerId.value() || !port)
      return reply.send(400, {}, "invalid session request\n");
    if (client_) return reply.send(control::kBusyStatus, {}, client_->host);
    open(id, source_host(request), reply);
    if (serves(id)) call_back(id, *port);
  }

  void open(std::uint64_t id, const std::string& host, net::HttpReply& reply) {
    client_ = std::make_unique<Client>(Client{.id = id, .host = host, .output = reply});
    client_->deadline =
        end_.thread().post_at(clock_.now() + control::kConnectLimit, [this, id] { close(id); });
    if (options_.log) options_.log(host + " connected");
    end_.connect(raft::NodeId(id), {});
    reply.begin(200, {});
    reply.on_disconnect([this, id] { close_later(id); });
  }

  /// Connects to the client's port only if that port confirms the session's ID. Behind NAT or a
  /// tunnel, the port may belong to another program, and even to a member. Such a program must not
  /// receive any request of the raft protocol.
  void call_back(std::uint64_t id, std::uint16_t port) {
    if (port == 0) return tell(control::Kind::kCalledBack, 0);
    const std::string back = scheme_ + address_with_port(client_->host, std::to_string(port));
    client_->call_back =
        http_->fetch({.url = back + control::kSessionPath + "?id=" + peer::id_text(id),
                      .times = {.connect = control::kConnectLimit, .whole = control::kConnectLimit},
                      .max_response_bytes = 1024},
                     [this, id, back](const Result<net::HttpResponse>& response) {
                       if (!serves(id)) return;
                       const bool reached = response && response->body == control::kGreeting;
                       if (reached) end_.connect(raft::NodeId(id), {back});
                       tell(control::Kind::kCalledBack, reached ? 1 : 0);
                     });
  }

  void read_records(std::uint64_t id, net::HttpReply& reply) {
    client_->input = reply;
    end_.thread().cancel(client_->deadline);
    reply.on_disconnect([this, id] { close_later(id); });
    reply.on_body([this, id](ByteView piece, bool last) {
      if (!serves(id)) return;
      const auto records = client_->reader.read(piece);
      if (!records || last) return close_later(id);
      for (const control::Record& record : *records) obey(record);
    });
  }

  void obey(const control::Record& record) {
    if (record.kind == control::Kind::kSend)
      return end_.send(record.channel, record.number, record.size);
    if (record.kind == control::Kind::kCount) {
      const control::Counters counters = end_.counters();
      for (std::size_t i = 0; i < counters.size(); ++i)
        tell(control::Kind::kCounter, counters[i], i);
    }
    tell(control::Kind::kArrived, record.number);
  }

  /// Queues a record for the client. The records of one event loop iteration are written together.
  void tell(control::Kind kind, std::uint64_t number, std::uint64_t size = 0) {
    if (!client_) return;
    if (client_->unsent.empty()) end_.thread().post([this] { flush(); });
    control::append({.kind = kind, .size = size, .number = number}, client_->unsent);
  }

  void flush() {
    if (!client_ || client_->unsent.empty()) return;
    if (client_->output.write(std::exchange(client_->unsent, {})) > control::kMaxBacklogBytes)
      close(client_->id);
  }

  void close_later(std::uint64_t id) {
    end_.thread().post([this, id] { close(id); });
  }

  void close(std::uint64_t id) {
    if (!serves(id)) return;
    const std::unique_ptr<Client> client = std::move(client_);
    end_.disconnect();
    end_.thread().cancel(client->deadline);
    if (client->call_back) client->call_back.cancel();
    if (client->input) client->input->abort();
    client->output.abort();
    if (options_.log) options_.log(client->host + " disconnected");
  }

  Clock& clock_;
  const ListenerOptions options_;
  const std::string scheme_;
  std::string url_;
  LinkEnd end_;
  std::unique_ptr<net::HttpClient> http_;
  /// The only client, or null. A second client would share the link and distort both results.
  std::unique_ptr<Client> client_;
};

}  // namespace

Result<std::unique_ptr<RemoteListener>> start_listener(Runtime& runtime,
                                                       const ListenerOptions& options) {
  auto listener = std::make_unique<LinkListener>(runtime, options, call_back_options(options));
  TRUSS_TRY(listener->start());
  return listener;
}

}  // namespace truss::peertool
