#include <malloc.h>

#include "api_fixture.h"
#include "usage/usage_meter.h"

using namespace truss;
using namespace truss::api;
using namespace std::chrono_literals;

namespace {

CallInfo usage_client(std::string_view address, std::string_view certificate) {
  CallInfo info;
  info.caller = Caller::copy_of(address, certificate, "agent/1");
  return info;
}

/// A meter whose clock the test advances.
struct ClockedMeter {
  void read(const std::string& client, const std::string& key, std::uint64_t bytes,
            Duration took = 1ms) {
    const Caller caller{"10.0.0.1:1000", client, client, nullptr};
    meter.add(clock.now(), UsageClient(caller, client), key,
              {.reads = 1, .bytes_out = bytes, .server_time = took}, true);
  }
  truss::testing::SimClock clock;
  UsageMeter meter{clock};
};

std::size_t allocated_bytes() {
  const auto heap = ::mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

}  // namespace

TEST_CASE("usage: keys are grouped by directory, and by resource in Kubernetes") {
  CHECK(usage_prefix("/registry/pods/default/web") == "/registry/pods/");
  CHECK(usage_prefix("/registry/pods/") == "/registry/pods/");
  CHECK(usage_prefix("/registry/cert-manager.io/orders/ns/a") ==
        "/registry/cert-manager.io/orders/");
  CHECK(usage_prefix("/stored/000001") == "/stored/");
  CHECK(usage_prefix("session:42") == "session:");
  CHECK(usage_prefix("key000123") == "key");
  CHECK(usage_prefix("compact_rev_key") == "compact_rev_key");
  CHECK(usage_prefix("42") == "4");
  CHECK(usage_prefix(std::string(1000, 'x')).size() == 128);
}

TEST_CASE("usage: a noisy client that starts late is found among 1,000 quiet ones") {
  ClockedMeter m;
  for (int second = 0; second < 12; ++second, m.clock.advance(1s)) {
    for (int i = 0; i < 1000; ++i) {
      m.read("quiet" + std::to_string(i), "/q" + std::to_string(i) + "/k", 100);
      if (second >= 8 && i % 20 == 0) m.read("noisy", "/loud/k", 1000);
    }
  }
  const UsageReport report = m.meter.report();
  for (const UsageWindow& window : {report.last_seconds, report.last_minute, report.last_hour}) {
    CHECK(window.span == 12s);
    CHECK(window.total.reads == 12'200);
    REQUIRE(window.clients.size() == kTopUsageEntries);
    CHECK(window.clients[0].certificate == "noisy");
    CHECK(window.clients[0].address == "10.0.0.1");
    CHECK(window.clients[0].usage.bytes_out >= 190'000);
    CHECK(window.clients[0].usage.bytes_out <= 200'000);
    CHECK(window.prefixes.at(0).prefix == "/loud/");
  }
}

TEST_CASE("usage: the prefixes that do not fit in memory add up under their parent") {
  for (const std::uint64_t sessions : {2182U, 20'000U}) {
    for (const auto& [parent, suffix] :
         {std::pair{"/sessions/", "/state"}, {"user:", ":profile"}}) {
      ClockedMeter m;
      for (std::uint64_t i = 0; i < sessions; ++i, m.clock.advance(2ms)) {
        m.read("a", parent + std::to_string(i) + suffix, 100);
        if (i % 10 == 0) m.read("b", "/web/config/1", 100);
      }
      const UsageReport report = m.meter.report();
      for (const UsageWindow& window : {report.last_minute, report.last_hour}) {
        CHECK(window.prefixes.at(0).prefix == parent);
        CHECK(window.prefixes.at(1).prefix == "/web/config/");
        std::uint64_t reads = 0;
        for (const PrefixUsage& one : window.prefixes) reads += one.usage.reads;
        CHECK(reads == window.total.reads);
      }
    }
  }
}

TEST_CASE("usage: requests leave the minute and then the hour, even on an idle member") {
  ClockedMeter m;
  for (int i = 1; i <= 100; ++i) m.read("a", "/k", 1, i * 1ms);
  m.clock.advance(65s);
  CHECK(m.meter.report().last_minute.total.reads == 100);
  CHECK(m.meter.report().last_seconds.total.reads == 0);
  m.clock.advance(5s);
  UsageReport report = m.meter.report();
  CHECK(report.last_minute.clients.empty());
  CHECK(report.last_minute.span == 60s);
  CHECK(report.last_hour.clients.at(0).usage.reads == 100);
  REQUIRE(report.minutes.size() == 2);
  CHECK(report.minutes[0].latency_p50 >= 50ms);
  CHECK(report.minutes[0].latency_p50 <= 63ms);
  CHECK(report.minutes[0].latency_p99 >= 99ms);
  CHECK(report.minutes[1].latency_p99 == 0ms);
  m.clock.advance(1h);
  m.read("b", "/k", 1);
  report = m.meter.report();
  CHECK(report.last_hour.total.reads == 1);
  CHECK(report.minutes.size() == 61);
  CHECK(report.minutes.back().total.reads == 1);
}

TEST_CASE("usage: distinct clients and prefixes with the longest names take bounded memory") {
  const std::size_t before = allocated_bytes();
  ClockedMeter m;
  int number = 0;
  for (int minute = 0; minute < 62; ++minute, m.clock.advance(1min)) {
    for (int i = 0; i < 300; ++i) {
      const std::string name = std::to_string(++number) + std::string(200, 'x');
      m.read(name, "/" + name.substr(0, 120) + "/k", 1);
    }
  }
  CHECK(m.meter.report().last_hour.total.reads == 60 * 300);
  CHECK(allocated_bytes() < before + (8 << 20));  // one of the 16 shards is in use
}

TEST_CASE("usage: the calls of a client's connections are added up by kind") {
  SimApi api;
  etcdpb::PutRequest put;
  put.set_key("/registry/pods/ns/a");
  put.set_value("value");
  CallInfo first = usage_client("10.0.0.7:1000", "kube");
  first.caller.opens_connection = true;
  const auto written = api.call_bytes("/etcdserverpb.KV/Put", serialize(put), first);
  REQUIRE(written);
  const CallInfo second = usage_client("10.0.0.7:2000", "kube");
  etcdpb::TxnRequest read;
  read.add_success()->mutable_request_range()->set_key(put.key());
  const auto found = api.call_bytes("/etcdserverpb.KV/Txn", serialize(read), second);
  REQUIRE(found);
  const UsageWindow window = api.services->dispatcher.usage().report().last_minute;
  REQUIRE(window.clients.size() == 1);
  CHECK(window.clients[0].user_agent == "agent/1");
  const Usage& usage = window.clients[0].usage;
  CHECK(usage.writes == 1);
  CHECK(usage.reads == 1);
  CHECK(usage.connections == 1);
  CHECK(usage.bytes_in == put.ByteSizeLong() + read.ByteSizeLong());
  CHECK(usage.bytes_out == written->size() + found->size());
  CHECK(window.prefixes.at(0).prefix == "/registry/pods/");
  CHECK(window.prefixes.at(0).usage.requests() == 2);

  etcdpb::LeaseGrantRequest grant;
  grant.set_ttl(100);
  REQUIRE(api.call_bytes("/etcdserverpb.Lease/LeaseGrant", serialize(grant), second));
  CHECK_FALSE(api.call_bytes("/etcdserverpb.KV/Put", SharedBytes::copy("\xff"), second));
  const Usage total = api.services->dispatcher.usage().report().last_minute.total;
  CHECK(total.leases == 1);
  CHECK(total.failed == 1);
}

TEST_CASE("usage: watches and events show while their stream is open") {
  SimApi api;
  const auto port = std::make_shared<FakePort>();
  const auto stream = api.open("/etcdserverpb.Watch/Watch", port, usage_client("[::1]:5", "w"));
  const auto watcher = [&] {
    for (const auto& client : api.services->dispatcher.usage().report().last_minute.clients) {
      if (client.address == "[::1]") return client.usage;
    }
    return Usage{};
  };
  etcdpb::WatchRequest request;
  request.mutable_create_request()->set_key("/w/k");
  for (int i = 0; i < 5; ++i) stream->on_message(serialize(request));
  api.settle();
  REQUIRE(api.put("/w/k", "v"));
  api.settle();
  std::uint64_t bytes = 0;
  for (const SharedBytes& message : port->sent) bytes += message.size();
  CHECK(watcher().watches == 5);
  CHECK(watcher().events == 5);
  CHECK(watcher().bytes_out == bytes);
  CHECK(api.services->dispatcher.usage().report().last_minute.prefixes.at(0).usage.events == 5);

  request.mutable_cancel_request()->set_watch_id(1);
  stream->on_message(serialize(request));
  api.world.run_for(80s);
  CHECK(watcher().watches == 0);
  CHECK(watcher().open_watches == 4);
  api.handlers.clear();
  stream->on_done({Code::kCanceled, ""});
  CHECK(watcher().open_watches == 0);
}

TEST_CASE("usage: a large response counts only as far as it was sent") {
  SimApi api;
  const auto port = std::make_shared<FakePort>();
  const auto stream = api.open("/etcdserverpb.Watch/Watch", port, usage_client("[::1]:5", "w"));
  const auto unsent = [&] {
    std::uint64_t bytes = 0;
    for (const SharedBytes& message : port->sent) bytes += message.size();
    for (const auto& client : api.services->dispatcher.usage().report().last_minute.clients) {
      if (client.address == "[::1]") bytes -= client.usage.bytes_out;
    }
    return bytes;
  };
  etcdpb::WatchRequest request;
  request.mutable_create_request()->set_key("k");
  stream->on_message(serialize(request));
  api.settle();
  const std::string value(1 << 20, 'v');
  REQUIRE(api.put("k", value));
  api.settle();
  CHECK(unsent() > value.size());
  stream->on_writable();
  CHECK(unsent() == 0);

  REQUIRE(api.put("k", value));
  api.settle();
  port->queued = 700'000;
  api.handlers.clear();
  stream->on_done({Code::kCanceled, ""});
  CHECK(unsent() == 700'000);
}

TEST_CASE("every message about a slow request names the client") {
  Options options;
  options.slow_call = options.slow_range = Duration(-1);
  SimApi api(server::CompatLevel::k36, options);
  etcdpb::TxnRequest read;
  read.add_success()->mutable_request_range()->set_key("k");
  REQUIRE(
      api.call_bytes("/etcdserverpb.KV/Txn", serialize(read), usage_client("10.0.0.7:1", "cn")));
  const std::string log = api.server.logger().text();
  for (const char* const message : {"request stats", "apply request took too long"}) {
    const std::string rest = log.substr(log.find(message));
    const std::string line = rest.substr(0, rest.find('\n'));
    CHECK(line.find("remote=10.0.0.7:1") != std::string::npos);
    CHECK(line.find("certificate=cn") != std::string::npos);
  }
  CHECK(api.services->dispatcher.slow_calls().slow_reads() == 1);
  CHECK(api.services->dispatcher.slow_calls().slow_calls(RequestKind::kRead) == 1);
}
