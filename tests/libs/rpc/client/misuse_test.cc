// Mistakes and extreme options must give an error or work, and never hang or abort.
#include <future>

#include "scripted_member.h"
#include "truss/net/self_signed.h"
#include "truss/test_support/temp_dir.h"

namespace truss::client {
namespace {

struct Callback final : net::ClientStreamHandler {
  void on_message(SharedBytes) override { body(); }
  void on_done(const Error&, const net::Metadata&) override { ended.set_value(); }
  std::function<void()> body;
  std::promise<void> ended;
};

net::ClientStream run_in_callback(Client& client, std::function<void()> body) {
  const auto callback = std::make_shared<Callback>();
  callback->body = std::move(body);
  const auto ended = callback->ended.get_future();
  net::ClientStream stream = client.open("/etcdserverpb.KV/Range", callback);
  stream.send({});
  ended.wait();
  return stream;
}

TEST_CASE("a callback cannot block, but can destroy anything") {
  ScriptedMember member;
  etcdserverpb::LeaseGrantResponse granted;
  granted.set_ttl(600);
  member.respond("Lease/LeaseGrant", granted);
  auto clock = std::make_unique<SystemClock>();
  auto client = std::make_unique<Client>(*clock, member.address, patient_options());
  std::optional<Lease> lease = must(Lease::grant(*client, 600s));
  run_in_callback(*client, [&] {
    CHECK(code_of(client->get("k")) == Code::kFailedPrecondition);
    CHECK(code_of(Watch::start(*client, "k")) == Code::kFailedPrecondition);
    CHECK_FALSE(lease->wait_until_lost());
    lease.reset();
  });
  eventually([&] { return member.calls("Lease/LeaseRevoke") == 1; });
  run_in_callback(*client, [&] {
    client.reset();
    clock.reset();
  }).cancel();
}

TEST_CASE("an exception in a snapshot's sink becomes an error") {
  ScriptedMember member;
  Client client(member.clock, member.address, patient_options());
  const auto sink = [](const auto&) -> Result<> { throw std::runtime_error("full"); };
  CHECK(code_of(client.snapshot(sink)) == Code::kAborted);
}

TEST_CASE("a stream outlives its client, and a moved client returns errors") {
  ScriptedMember member;
  const auto client = std::make_unique<Client>(member.clock, member.address, patient_options());
  net::ClientStream stream = run_in_callback(*client, [] {});
  CHECK(Client(std::move(*client)).get("k"));
  CHECK(code_of(client->get("k")) == Code::kFailedPrecondition);
  for (net::ClientStream ended : {stream, net::ClientStream()}) {
    CHECK(ended.send({}) == 0);
    ended.half_close();
    ended.cancel();
  }
}

TEST_CASE("a TLS endpoint without TLS options never uses plain text") {
  const test_support::TempDir directory;
  ScriptedMember tcp, local(1, {"unix:" + directory.path() + "/socket"});
  CHECK_FALSE(Client(tcp.clock, "https://" + tcp.address).put("k", "v"));
  CHECK_FALSE(Client(tcp.clock, "unixs://" + directory.path() + "/socket").put("k", "v"));
  CHECK(tcp.calls("KV/Put") + local.calls("KV/Put") == 0);
}

TEST_CASE("each channel option works alone or is rejected") {
  ScriptedMember member;
  etcdserverpb::RangeResponse large;
  large.add_kvs()->set_value(std::string(66'000, 'v'));
  member.respond("KV/Range", large);
  int number = 0;
  const auto check = [&](const net::ChannelOptions& channel, Code expected = Code::kOk) {
    ++number;
    CAPTURE(number);
    const ClientOptions options{Duration::max(), {}, channel};
    CHECK(code_of(Client(member.clock, member.address, options).get("k")) == expected);
    auto client = Client::connect(member.clock, {member.address}, options);
    CHECK((client ? code_of(client->get("k")) : code_of(client)) == expected);
  };
  check({.connect_timeout = Duration::max()});
  check({.setup_timeout = Duration::max()});
  check({.keepalive = Duration::max()});
  check({.keepalive = Duration::min()});
  check({.keepalive_timeout = Duration::max()});
  check({.max_receive_message_bytes = SIZE_MAX});
  check({.max_receive_message_bytes = 100}, Code::kResourceExhausted);
  check({.max_calls_per_connection = 1});
  check({.stream_high_water = 0});
  check({.stream_low_water = 0});
  check({.user_agent = ""});
  check({.user_agent = "a\nb"}, Code::kInvalidArgument);
  for (const std::uint32_t value : {0u, 500u, UINT32_MAX}) {
    const Code expected = value == 0 ? Code::kInvalidArgument : Code::kOk;
    check({.stream_window_bytes = value}, expected);
    check({.connection_window_bytes = value}, expected);
    check({.max_calls_per_connection = value}, expected);
  }
  CHECK(code_of(Client::connect(member.clock, {})) == Code::kInvalidArgument);
}

TEST_CASE("each TLS option takes effect or is rejected") {
  net::TlsFiles files = net::self_signed({"127.0.0.1"}, 1);
  files.authorities = files.certificate;
  const auto context = must(net::TlsContext::make(files, {.cert_file = "c", .key_file = "k"}));
  ScriptedMember member(1, {.address = "127.0.0.1:0", .tls = net::always(context)});
  const auto get = [&](net::TlsOptions tls) {
    if (!tls.skip_verify) tls.ca_file = "ca";
    const auto made = net::TlsContext::make(files, tls);
    if (!made) return code_of(made);
    ClientOptions options = patient_options();
    options.channel.tls = *made;
    return code_of(Client(member.clock, member.address, options).get("k"));
  };
  CHECK(get({.skip_verify = true}) == Code::kOk);
  CHECK(get({.demand_certificate = true}) == Code::kOk);
  CHECK(get({.http1_only = true}) == Code::kOk);
  CHECK(get({.least = net::TlsVersion::k13}) == Code::kOk);
  CHECK(get({.greatest = net::TlsVersion::k12}) == Code::kOk);
  CHECK(get({.server_name = "other"}) == Code::kUnavailable);
  CHECK(get({.allowed_common_names = {"other"}}) == Code::kUnavailable);
  CHECK(get({.allowed_hosts = {"other"}}) == Code::kUnavailable);
  CHECK(get({.cert_file = "c"}) == Code::kInvalidArgument);
  CHECK(get({.key_file = "k"}) == Code::kInvalidArgument);
  CHECK(get({.crl_file = "empty"}) == Code::kInvalidArgument);
  CHECK(get({.cipher_suites = {"unknown"}}) == Code::kInvalidArgument);
}

}  // namespace
}  // namespace truss::client
