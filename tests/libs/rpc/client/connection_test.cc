// How the client opens and replaces connections, and reports their failures.
#include <filesystem>
#include <latch>

#include "scripted_member.h"
#include "truss/common/file_writes.h"
#include "truss/net/self_signed.h"
#include "truss/test_support/temp_dir.h"

namespace truss::client {
namespace {

void accept_watches(ScriptedMember& member) {
  member.on("Watch/Watch", [&member](ByteView, net::ServerStream& to) {
    etcdserverpb::WatchResponse response;
    response.set_created(true);
    member.send(to, response);
  });
}

/// A client of one address, at which a test can put another member.
struct OneAddress {
  OneAddress() { accept_watches(*member); }

  test_support::TempDir directory;
  std::string path = directory / "a,socket";
  net::ListenAddress at{"unix:" + path};
  SystemClock clock;
  std::optional<ScriptedMember> member{std::in_place, 1, at};
  Client client = must(Client::connect(clock, {at.address}, patient_options()));
};

TEST_CASE_FIXTURE(OneAddress, "watches and mirrors end when only another cluster responds") {
  Watch watch = must(Watch::start(client, "k"));
  Mirror mirror = must(Mirror::start(client, "k"));
  REQUIRE(mirror.next());
  member.emplace(2, at);
  CHECK(code_of(watch.next(kPatience)) == Code::kDataLoss);
  CHECK(code_of(mirror.next(kPatience)) == Code::kDataLoss);
}

TEST_CASE_FIXTURE(OneAddress, "a watch waits for an endpoint that is down, and says why") {
  ScriptedMember foreign(2);
  client = must(Client::connect(clock, {at.address, foreign.address}, patient_options(), 1));
  Watch watch = must(Watch::start(client, "k"));
  member.reset();
  eventually([&] { return foreign.calls("KV/Txn") > 9; });
  const Error error = watch.next(0s).error();
  CHECK(error.code == Code::kDeadlineExceeded);
  CHECK_MESSAGE(error.message.find("dial " + at.address) != std::string::npos, error.message);
  accept_watches(member.emplace(1, at));
  eventually(
      [&] { return watch.next(0s).error().message == "no change arrived before the timeout"; });
}

TEST_CASE_FIXTURE(OneAddress, "a connection that stays failed or leaderless is replaced") {
  std::string reason = "no healthy upstream";
  SUBCASE("failed") {}
  SUBCASE("leaderless") { reason = "etcdserver: no leader"; }
  member->fail_with("KV/Range", reason);
  // Every second probe asks only for the cluster ID, which a member without a leader knows.
  member->on("KV/Txn", [this, reason, probes = 0](ByteView, net::ServerStream& to) mutable {
    if (++probes % 2 == 1 || !reason.ends_with("leader"))
      return to.finish({Code::kUnavailable, reason});
    member->send(to, etcdserverpb::TxnResponse());
    to.finish({Code::kOk, {}});
  });
  std::filesystem::remove(path);
  const ScriptedMember healthy(1, at);
  CHECK(client.get("k"));
}

TEST_CASE("watches leave streams for other calls") {
  net::ServerOptions options;
  options.max_concurrent_streams = 8;
  ScriptedMember member(1, {"127.0.0.1:0"}, options);
  accept_watches(member);
  Client client = must(Client::connect(member.clock, {member.address}, patient_options()));
  std::vector<Watch> watches;
  for (int round = 0; round < 3; ++round) {
    watches.clear();
    while (watches.size() < 30) watches.push_back(must(Watch::start(client, "k")));
    CHECK(client.get("k"));
  }
  CHECK(member.calls("Watch/Watch") == 90);
}

TEST_CASE("an idle client cancels its stream only if the server has a real limit of streams") {
  net::ServerOptions huge, small;
  huge.max_concurrent_streams = INT32_MAX;
  small.max_concurrent_streams = 100;
  ScriptedMember etcd(1, {"127.0.0.1:0"}, huge), proxy(1, {"127.0.0.1:0"}, small);
  Client first = must(Client::connect(etcd.clock, {etcd.address}, patient_options()));
  REQUIRE(first.get("k"));
  Client second = must(Client::connect(proxy.clock, {proxy.address}, patient_options()));
  REQUIRE(second.get("k"));
  eventually([&] { return proxy.open_streams == 0; });
  CHECK(etcd.open_streams == 1);
}

TEST_CASE("a watch leaves a further connection whose member hangs") {
  const test_support::TempDir directory;
  const std::string path = directory / "socket", aside = directory / "aside";
  net::ServerOptions limits;
  limits.max_concurrent_streams = 4;
  ScriptedMember healthy(1, {"unix:" + path}, limits);
  accept_watches(healthy);
  ClientOptions options = patient_options();
  options.channel.keepalive_timeout = 500ms;
  Client client(healthy.clock, "unix:" + path, options);
  const Watch on_main = must(Watch::start(client, "k"));
  std::filesystem::rename(path, aside);
  std::latch finished(1);
  ScriptedMember hanging(1, {"unix:" + path});
  hanging.on("Watch/Watch", [&](ByteView, net::ServerStream&) {
    std::filesystem::rename(aside, path);
    finished.wait();
  });
  CHECK(Watch::start(client, "k"));
  finished.count_down();
  CHECK(hanging.calls("Watch/Watch") == 1);
}

TEST_CASE("endpoints can be separated by commas") {
  ScriptedMember down, up;
  down.fail_with("KV/Txn", "down");
  down.fail_with("KV/Range", "down");
  for (const std::string& list : {down.address + "," + up.address,
                                  "http://" + down.address + "/, http://" + up.address + "/,",
                                  "unix:/absent,http://user:a,b@" + up.address}) {
    CAPTURE(list);
    CHECK(must(Client::connect(up.clock, {list}, patient_options())).get("k"));
    CHECK(Client(up.clock, list, patient_options()).get("k"));
  }
  CHECK(code_of(Client::connect(up.clock, {","})) == Code::kInvalidArgument);
}

TEST_CASE("a new connection uses the last valid certificate files") {
  const net::TlsFiles trusted = net::self_signed({"127.0.0.1"}, 1);
  const auto context = must(net::TlsContext::make(trusted, {.cert_file = "c", .key_file = "k"}));
  ScriptedMember member(1, {.address = "127.0.0.1:0", .tls = net::always(context)});
  const test_support::TempDir directory;
  const net::TlsOptions tls{.ca_file = directory / "cert",
                            .cert_file = directory / "cert",
                            .key_file = directory / "key"};
  const auto install = [&](const net::TlsFiles& contents) {
    PosixFileSystem files;
    REQUIRE(replace_file(files, tls.cert_file, contents.certificate));
    REQUIRE(replace_file(files, tls.key_file, contents.key));
  };
  install(net::self_signed({"127.0.0.1"}, 1));
  ClientOptions options = patient_options();
  options.channel.tls = must(net::TlsContext::load(*std::make_unique<PosixFileSystem>(), tls));
  Client client(member.clock, member.address, options);
  CHECK_FALSE(client.get("k"));
  install(trusted);
  CHECK(client.get("k"));
  install({});
  CHECK(Client(member.clock, member.address, options).get("k"));
}

}  // namespace
}  // namespace truss::client
