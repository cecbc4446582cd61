#include "truss/peertool/doctor.h"

#include <doctest/doctest.h>

#include "member_watch.h"

using namespace truss;
using namespace truss::peertool;
using namespace std::chrono_literals;

namespace {

measure::Histogram all(Duration value, int n = 200) {
  measure::Histogram out;
  out.add(value.count(), static_cast<std::uint64_t>(n));
  return out;
}

/// A quick disk, a near peer and a free processor.
Findings good() {
  Findings out;
  out.disk = DiskFindings{.file_system = "ext4", .syncs = all(300us), .free_bytes = 1u << 30};
  out.peers.push_back({.url = "http://a:2380",
                       .round_trips = all(400us),
                       .sent = 200,
                       .clock_ahead = 200us,
                       .clock_error = 200us});
  out.peers[0].outbound = out.peers[0].inbound = {.passed_bytes = 1u << 17,
                                                  .offered_bytes_per_second = 1e8,
                                                  .total_bytes = 8u << 20,
                                                  .packets = 1000};
  out.processor = {.stolen = 0.01, .wake_up = all(100us)};
  return out;
}

const Check& check_of(const Diagnosis& diagnosis, const std::string& name) {
  for (const Check& check : diagnosis.checks) {
    if (check.name == name) return check;
  }
  FAIL(name);
  return diagnosis.checks.front();
}

}  // namespace

TEST_CASE("a good machine passes, and keeps etcd's default intervals") {
  const Diagnosis found = diagnose(good());
  CHECK(worst(found) == Verdict::kPass);
  CHECK(found.bottleneck == "none");
  CHECK(found.flags == "--heartbeat-interval=100 --election-timeout=1000");
  CHECK(found.checks.size() == 4);
  for (const Check& check : found.checks) CHECK(check.advice.empty());
}

TEST_CASE("a slow disk is named, and warns before it fails") {
  Findings findings = good();
  findings.disk->syncs = all(20ms);
  Diagnosis found = diagnose(findings);
  CHECK(found.bottleneck == "disk");
  CHECK(check_of(found, "disk").verdict == Verdict::kWarn);
  findings.disk->syncs = all(80ms);
  found = diagnose(findings);
  CHECK(check_of(found, "disk").verdict == Verdict::kFail);
  CHECK(found.checks[0].value.find("80") != std::string::npos);
  CHECK(found.checks[0].limit.find("fail above 50 ms") != std::string::npos);
}

TEST_CASE("a lossy link is named") {
  Findings findings = good();
  findings.peers[0].round_trips.add(Duration(220ms).count(), 10);
  Diagnosis found = diagnose(findings);
  CHECK(found.bottleneck == "network http://a:2380");
  findings.peers[0].failed = 40;
  CHECK(check_of(diagnose(findings), "network http://a:2380").verdict == Verdict::kFail);
}

TEST_CASE("a processor that others take is named, not what it makes look slow") {
  Findings findings = good();
  findings.processor = {.stolen = 0.5, .wake_up = all(12ms)};
  findings.disk->syncs = all(15ms);
  findings.peers[0].round_trips = all(60ms);
  CHECK(diagnose(findings).bottleneck == "processor");
  findings.disk->syncs = all(400ms);  // too slow to be explained by that
  CHECK(diagnose(findings).bottleneck == "disk");
}

TEST_CASE("apply and channels of a member are judged, and named if no cause is found") {
  Findings findings = good();
  findings.members.push_back({.name = "s1",
                              .seconds = 10,
                              .not_applied = 900,
                              .applied = 1000,
                              .sync = {.count = 500, .p99_ms = 2},
                              .commit = {.count = 500, .p99_ms = 4}});
  findings.members.push_back({.name = "s2", .error = "https is not spoken"});
  Diagnosis found = diagnose(findings);
  CHECK(check_of(found, "apply of s1").verdict == Verdict::kWarn);
  CHECK(check_of(found, "channels of s1").verdict == Verdict::kPass);
  CHECK(check_of(found, "disk of s1").verdict == Verdict::kPass);
  CHECK(found.bottleneck == "apply of s1");
  REQUIRE(found.notes.size() == 1);
  CHECK(found.notes[0].find("s2 were not checked: https") != std::string::npos);
  findings.members[0].sync.p99_ms = 12;
  CHECK(diagnose(findings).bottleneck == "disk of s1");
  findings = good();
  findings.members.push_back({.name = "s3", .seconds = 10, .late_heartbeats = 30});
  CHECK(diagnose(findings).bottleneck == "channels of s3");
}

TEST_CASE("what was not tested is said") {
  Findings findings;
  findings.processor = good().processor;
  const Diagnosis found = diagnose(findings);
  CHECK(found.checks.size() == 1);
  CHECK(found.notes.size() == 2);
  CHECK(found.reason.find("round trip p99 not measured") == 0);
}

TEST_CASE("doctor: timeouts are recommended only from measurements") {
  Findings findings = good();
  findings.peers[0] = {.url = "http://b:2380", .sent = 100, .failed = 100};
  CHECK(diagnose(findings).reason.ends_with("what was not measured may need higher values"));
  findings.disk.reset();
  const Diagnosis found = diagnose(findings);
  CHECK(found.flags.empty());
  CHECK(found.election_timeout_ms == 0);
  CHECK(render(found, tool::Format::kText).find("\ntimeouts: unknown") != std::string::npos);
}

TEST_CASE("clocks apart are told by peer") {
  Findings findings = good();
  findings.peers[0].clock_ahead = -1500ms;
  const Diagnosis found = diagnose(findings);
  CHECK(check_of(found, "clock http://a:2380").verdict == Verdict::kFail);
  CHECK(found.bottleneck == "none");  // nothing is slower for it
}

TEST_CASE("a peer that never answers fails, and its clock is not judged") {
  Findings findings = good();
  findings.peers[0] = {
      .url = "http://b:2380", .sent = 100, .failed = 100, .error = {.message = "refused"}};
  const Diagnosis found = diagnose(findings);
  CHECK(check_of(found, "network http://b:2380").verdict == Verdict::kFail);
  CHECK(check_of(found, "network http://b:2380").advice.find("refused") != std::string::npos);
  CHECK(check_of(found, "network http://b:2380").value == "lost 100 %");
  CHECK(found.checks.size() == 3);
  CHECK(found.reason.find("round trip p99 not measured") == 0);
}

TEST_CASE("intervals grow with the round trip and the disk, up to etcd's limit") {
  Findings findings = good();
  findings.peers[0].round_trips = all(150ms);
  Diagnosis found = diagnose(findings);
  CHECK(found.heartbeat_interval_ms >= 220);
  CHECK(found.heartbeat_interval_ms <= 240);
  CHECK(found.election_timeout_ms == 10 * found.heartbeat_interval_ms);
  findings = good();
  findings.disk->syncs = all(300ms);
  found = diagnose(findings);
  CHECK(found.heartbeat_interval_ms == 100);
  CHECK(found.election_timeout_ms >= 3000);
  findings.peers[0].round_trips = all(20s);
  CHECK(diagnose(findings).election_timeout_ms == 50'000);
}

TEST_CASE("the diagnosis as JSON") {
  const std::string json = render(diagnose(good()), tool::Format::kJson);
  for (const char* key :
       {"\"checks\"", "\"bottleneck\": \"none\"", "\"heartbeat_interval_ms\": 100",
        "\"election_timeout_ms\": 1000", "\"verdict\": \"pass\"",
        "\"measures\": [{\"name\": \"fdatasync p99\",\"value\": 300", "\"unit\": \"us\"",
        "\"notes\": ["}) {
    CAPTURE(key);
    CHECK(json.find(key) != std::string::npos);
  }
}

TEST_CASE("a verdict that isn't good names the command that looks closer") {
  const auto next = [](const Findings& findings, const std::string& data_dir) {
    return next_after(diagnose(findings), findings, data_dir);
  };
  CHECK(next(good(), "/data").empty());
  Findings slow_disk = good();
  slow_disk.disk->syncs = all(80ms);
  CHECK(next(slow_disk, "/data") == "walctl top --duration 5s /data");
  CHECK(next(slow_disk, "") == "df -h");
  Findings far = good();
  far.peers[0].round_trips = all(600ms);
  CHECK(next(far, "/data") == "peerbench channels --target http://a:2380");
  Findings gone = good();
  gone.peers[0] = {.url = "http://[::1]:2380", .sent = 200, .failed = 200};
  CHECK(next(gone, "/data") == "ping -c 4 ::1");
  Findings starved = good();
  starved.processor.stolen = 0.9;
  CHECK(next(starved, "/data") == "ps -eo pcpu,pid,args --sort=-pcpu");
  Findings late_clock = good();
  late_clock.peers[0].clock_ahead = 5s;
  CHECK(next(late_clock, "/data") == "timedatectl");
  Findings busy = good();
  busy.members.push_back({.name = "s2", .url = "http://a:2379", .seconds = 5, .not_applied = 9000});
  CHECK(next(busy, "/data") == "peerbench channels --target http://a:2379");
}

TEST_CASE("a handshake that fails is no fault of the network") {
  Findings findings = good();
  findings.peers[0] = {
      .url = "https://a:2380",
      .sent = 200,
      .failed = 200,
      .error = {.message = "the certificate of O=etcd is signed by an untrusted CA: O=x"}};
  const Diagnosis found = diagnose(findings);
  CHECK(found.bottleneck == "none");
  CHECK(worst(found) == Verdict::kFail);
  CHECK(render(found, tool::Format::kText).find("network") == std::string::npos);
  CHECK(next_after(found, findings, "").ends_with("--cacert CA.pem"));
}

TEST_CASE("doctor: CPU measures have descriptive labels in text and keep their names in JSON") {
  const Diagnosis diagnosis = diagnose(Findings{});
  const std::string text = render(diagnosis, tool::Format::kText);
  CHECK(text.find("time waiting for a CPU") != std::string::npos);
  CHECK(text.find("hypervisor steal time") != std::string::npos);
  const std::string json = render(diagnosis, tool::Format::kJson);
  CHECK(json.find("\"name\": \"wanted and not got\"") != std::string::npos);
  CHECK(json.find("\"name\": \"taken by the host\"") != std::string::npos);
}

TEST_CASE("doctor: one failed request fails the network check") {
  Findings findings = good();
  findings.peers[0].sent = 1000;
  findings.peers[0].failed = 1;
  CHECK(worst(diagnose(findings)) == Verdict::kFail);
}

TEST_CASE("doctor: a warning does not hide a failure of the same check") {
  Findings findings = good();
  findings.processor = {.stolen = 0.45, .wake_up = all(40ms)};
  CHECK(worst(diagnose(findings)) == Verdict::kFail);
}

TEST_CASE("doctor: a link that was not fully measured does not pass") {
  Findings findings = good();
  findings.peers[0].inbound = {};
  const Diagnosis found = diagnose(findings);
  CHECK(found.checks[1].verdict == Verdict::kWarn);
  CHECK(found.checks[1].value.find("not measured: inbound") != std::string::npos);
  CHECK(found.bottleneck == "none");
}

TEST_CASE("doctor: delay is reported only if etcd's default timeouts do not cover it") {
  const auto verdict = [](Duration usual, Duration slowest) {
    Findings findings = good();
    findings.peers[0].round_trips = all(usual);
    findings.peers[0].round_trips.add(slowest.count(), 10);
    return worst(diagnose(findings));
  };
  CHECK(verdict(2ms, 45ms) == Verdict::kPass);
  CHECK(verdict(80ms, 125ms) == Verdict::kPass);
  CHECK(verdict(110ms, 110ms) == Verdict::kWarn);
  CHECK(verdict(2ms, 110ms) == Verdict::kWarn);
  CHECK(verdict(2ms, 220ms) == Verdict::kFail);
  CHECK(verdict(600ms, 600ms) == Verdict::kFail);
}

TEST_CASE("doctor: a busy CPU does not explain a member that stopped responding") {
  Findings findings = good();
  findings.processor.stolen = 0.7;
  findings.peers[0].failed = 16;
  CHECK(diagnose(findings).bottleneck == "network http://a:2380");
}

TEST_CASE("doctor: outbound loss is not reported as low inbound bandwidth") {
  Findings findings = good();
  findings.peers[0].outbound.lost_packets = 50;
  findings.peers[0].inbound.bytes_per_second = 2e5;
  CHECK(diagnose(findings).checks[1].faults == std::vector<std::string>{"packet loss"});
}

TEST_CASE("doctor: the advice for a wrong URL concerns the URL") {
  const auto advice = [](const Error& error) {
    Findings findings = good();
    findings.peers[0] = {.url = "https://a:2380", .sent = 9, .failed = 9, .error = error};
    const Diagnosis found = diagnose(findings);
    return found.checks[1].advice + "\n" + next_after(found, findings, "");
  };
  CHECK(advice({Code::kUnavailable, "connect: connection refused", ECONNREFUSED})
            .starts_with("nothing listens"));
  CHECK(advice({Code::kNotFound, "check that this is a peer URL"})
            .ends_with("\netcdctl member list"));
  CHECK(advice({.message = "the remote side responded without TLS"})
            .starts_with("use an http:// URL"));
  CHECK(advice({.message = "the server requires a client certificate"})
            .ends_with("--key PEER-KEY.pem"));
  // A host name does not change the advice.
  CHECK(
      advice({.message = "GET https://certificates:2380/: dial tcp certificates:2380: i/o timeout"})
          .ends_with("\nping -c 4 a"));
}

TEST_CASE("doctor: bursts that the link did not slow down are not shown as a bandwidth") {
  const Check check = check_of(diagnose(good()), "network http://a:2380");
  CHECK(check.value.find("Mbit/s") == std::string::npos);
  CHECK(check.value.ends_with("does not show the sustained bandwidth"));
}

TEST_CASE(
    "doctor: the JSON has the average rate of the bursts as a lower bound, if it is adequate") {
  Findings findings = good();
  const auto last_measure = [&] { return diagnose(findings).checks[1].measures.back(); };
  findings.peers[0].outbound.total_time = 100ms;
  findings.peers[0].inbound.total_time = 1s;
  CHECK(last_measure().name == "bandwidth at least");
  CHECK(last_measure().value == doctest::Approx(1e6 / (8u << 20)));
  SUBCASE("slow bursts") { findings.peers[0].inbound.total_time = 10s; }
  SUBCASE("a limit that set in") { findings.peers[0].inbound.bytes_per_second = 1e6; }
  CHECK(last_measure().name == "round trip p50");
}

TEST_CASE("doctor: one slow probe does not lengthen the heartbeat interval") {
  Findings findings = good();
  findings.peers[0].round_trips = all(150ms, 98);
  findings.peers[0].round_trips.add(Duration(266ms).count(), 2);
  CHECK(diagnose(findings).flags == "--heartbeat-interval=230 --election-timeout=2300");
}

TEST_CASE("doctor: after failed requests, the advice is not a command that leads back to doctor") {
  Findings findings = good();
  findings.peers[0].failed = 3;
  CHECK(next_after(diagnose(findings), findings, "") == "ping -c 4 a");
}

TEST_CASE("doctor: peers are in different clusters if their IDs differ or they share no member") {
  const auto bottleneck = [](const ClusterFindings& second) {
    Findings findings = good();
    add_cluster({"c1", {1, 2}, {"http://a:2380"}}, findings.clusters);
    add_cluster(second, findings.clusters);
    return diagnose(findings).bottleneck;
  };
  CHECK(bottleneck({"c1", {1, 2, 3}}) == "none");
  CHECK(bottleneck({"c2", {1, 2}}) == "membership");
  CHECK(bottleneck({"c1", {3}}) == "membership");
}
