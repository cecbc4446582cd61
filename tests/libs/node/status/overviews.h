#pragma once

#include <string>

#include "truss/top/noisy.h"
#include "truss/ui/overview.h"

/// Sample clusters for the page, healthy and unhealthy. Some names and keys look like HTML.
namespace truss::ui::testing {

inline const std::string kEvilName = "<script>alert(1)</script>\x01\xFF\xE2\x80\xAE evil";
inline const std::string kEvilKey = "\"><img src=x onerror=alert(1)>&amp;'/";

/// An hour of the traffic of a Kubernetes cluster.
inline top::Load calm_load() {
  const auto usage = [](std::uint64_t reads, std::uint64_t writes) {
    top::Usage out{.requests = reads + writes, .reads = reads, .writes = writes};
    out.bytes_in = 1900 * writes + 70 * reads;
    out.bytes_out = 2100 * out.requests;
    out.keys_scanned = 3 * reads;
    out.events = writes;
    out.server_time_us = 1700 * out.requests;
    out.load = 70'000 * out.requests;
    return out;
  };
  const auto window = [&](std::uint64_t seconds) {
    const auto of = [&](std::uint64_t reads, std::uint64_t writes) {
      return usage(reads * seconds, writes * seconds);
    };
    return top::Window{static_cast<double>(seconds),
                       of(500, 900),
                       {{{"", "kube-apiserver", "10.0.1.1", "grpc-go/1.68.1"}, of(280, 510)},
                        {{"", "kube-apiserver", "10.0.1.2", "grpc-go/1.68.1"}, of(220, 390)}},
                       {{"/registry/leases/", of(310, 500)}, {"/registry/pods/", of(190, 400)}}};
  };
  top::Load out{window(15), window(65), window(3600)};
  for (int i = 0; i < 60; ++i)
    out.minutes.push_back(
        {1300.0 + i % 13 * 14 + i % 5 * 20, 1.7e6, 2.9e6, 0.0016, 0.005 + i % 7 * 0.0002});
  return out;
}

inline Overview calm() {
  using std::chrono::milliseconds;
  Overview out;
  out.self = "s1";
  out.cluster = "cdf818194e3a8c32";
  out.release = "3.6.14";
  out.time = "10:33:12";
  out.point_interval = std::chrono::seconds(10);
  for (int i = 0; i < 180; ++i) {
    const double wave = (i % 60 < 30 ? i % 60 : 60 - i % 60) * 60.0;
    out.points.push_back({4000 + wave + i % 7 * 120, 900.0 + i, 0.002, 1'000'000'000});
  }
  out.term = 7;
  out.members = {
      {.id = "8e9e05c52164694d",
       .name = "s1",
       .clients = {"http://10.0.0.1:2379"},
       .self = true,
       .leader = true,
       .lag = 0,
       .round_trips = {{"91bc3c398fb3c146", 0.0004}, {"fd422379fda50e48", 0.0006}}},
      {.id = "91bc3c398fb3c146",
       .name = "s2",
       .clients = {"http://10.0.0.2:2379"},
       .lag = 3,
       .round_trips = {{"fd422379fda50e48", 0.0005}}},
      {.id = "fd422379fda50e48", .name = "s3", .clients = {"http://10.0.0.3:2379"}, .lag = 0}};
  out.log_sync = {10000, 0.0011, 0.0042};
  out.commit = {200, 0.006, 0.015};
  out.heartbeat_interval = milliseconds(100);
  out.election_timeout = milliseconds(1000);
  out.space = {1'400'000'000, 1'150'000'000, 2'147'483'648, 812'345, 5'123'456, 4'900'000, true};
  out.data_dir = "/var/lib/truss/default";
  out.watches = 1234;
  out.watch_streams = 87;
  out.leases = 402;
  for (Member& m : out.members)
    m.status = {"truss",       "0.5.0", "3.6.14", "serving", "",
                1'400'000'000, 700,     0.006,    {},        2'147'483'648};
  out.members[2].status = {"etcd", "", "3.6.14", "running", "", 1'460'000'000};
  out.load = calm_load();
  out.traffic = {1400, 1.7e6, 2.9e6};
  out.events = {{1'798'365'912, "election", "s1 became the leader in term 7."},
                {1'798'365'911, "fault", "s2 has a local fault: slow WAL sync (took 1.2s)."},
                {1'798'362'160, "membership", "s3 was promoted to a voting member."}};
  return out;
}

/// A client has been listing all pods for a minute.
inline Overview loaded() {
  Overview out = calm();
  const top::Usage lists{.requests = 112,
                         .reads = 112,
                         .bytes_in = 4480,
                         .bytes_out = 2'900'000'000,
                         .keys_scanned = 5'600'000,
                         .server_time_us = 41'000'000,
                         .throttled_us = 23'000'000,
                         .load = 6'900'000'000};
  const top::Window minute{65,
                           lists,
                           {{{"", "backup-job", "10.0.4.17", "grpc-go/1.71.0"}, lists}},
                           {{"/registry/pods/", lists}}};
  out.load = top::combine({out.load, {{}, minute, minute, {{2, 70, 4.5e7, 0.002, 0.021}}}});
  out.noisy = top::find_noisy(out.load);
  return out;
}

inline Overview troubled() {
  Overview out = calm();
  out.members[2].status = {.state = "unreachable", .down = top::Outage{1'798'367'000, true}};
  out.load.last_minute.clients[0].identity.user_agent = kEvilName;
  out.events[0].text = kEvilName + " was removed.";
  out.members[2].connected = false;
  out.members[2].name = kEvilName;
  out.members[1].lag = 18'234;
  out.members[1].lag_reason = "As many messages are in flight as allowed.";
  out.alarms = {{AlarmKind::kNoSpace, "s2"}};
  out.log_sync = {1000, 0.012, 0.083};
  out.load.last_minute.prefixes[0].prefix = kEvilKey;
  out.slow_watches = 3;
  out.pending_events = 18'000;
  return out;
}

/// A single member that started a minute ago and has received no writes.
inline Overview alone() {
  Overview out = calm();
  out.points.resize(6);
  for (ChartPoint& point : out.points) point = {0, 0, 0, 24'576};
  out.members.resize(1);
  out.log_sync = {};
  out.commit = {};
  out.space = {24'576, 20'480, 2'147'483'648, 0, 1, -1, false};
  out.watches = out.watch_streams = out.leases = 0;
  return out;
}

/// Five members with long cloud-style names, as seen by a follower. Two are unreachable, there is
/// no leader, and the disk is nearly full.
inline Overview stuck() {
  Overview out = calm();
  const std::string name = "etcd-main-0.etcd-main-peer.shoot--garden--production-eu-west-1.svc";
  for (int i = 3; i < 5; ++i) {
    out.members.push_back({.id = "91bc3c398fb3c14" + std::to_string(i)});
    out.members.back().clients = {"https://" + name + ".cluster.local:2379",
                                  "https://10.0.0.9:2379"};
  }
  for (std::size_t i = 0; i < out.members.size(); ++i) {
    out.members[i].name = name + "-" + std::to_string(i);
    out.members[i].leader = false;
    out.members[i].lag.reset();
  }
  out.self = out.members[0].name;
  out.members[1].connected = out.members[2].connected = out.members[4].connected = false;
  out.members[4].name.clear();
  out.members[4].learner = true;
  out.no_leader_reason = "It asked for votes and has 2 of 3.";
  out.leader_changes = 12;
  out.late_heartbeats = 1'040;
  out.space.file_bytes = 2'100'000'000;
  out.members[0].status.database_bytes = out.space.file_bytes;
  out.load.last_minute.prefixes[0].prefix = name + "/" + name;
  return out;
}

}  // namespace truss::ui::testing
