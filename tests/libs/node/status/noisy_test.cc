#include "truss/top/noisy.h"

#include <doctest/doctest.h>

#include <algorithm>

namespace {

using truss::top::find_noisy;
using truss::top::Identity;
using truss::top::Usage;

/// What a client uses in one second under one prefix.
struct Workload {
  const char* name;
  const char* prefix;
  Usage usage;
};

constexpr std::uint64_t kMB = 1'000'000;

// The lowest rates that these clients reached against three members on two cores.
const Workload kNoises[] = {
    {"lists", "/stored/", {.requests = 10, .bytes_out = 260 * kMB, .keys_scanned = 500'000}},
    {"sorted reads", "/stored/", {.requests = 44, .bytes_out = 25'000, .keys_scanned = 2'200'000}},
    {"reads in writes", "/stored/", {.requests = 46, .keys_scanned = 2'300'000}},
    {"large puts", "/noisy/", {.requests = 44, .bytes_in = 46 * kMB}},
    {"many puts", "/noisy/", {.requests = 14'000, .bytes_in = 14 * kMB}},
    {"watch replays",
     "/stored/",
     {.requests = 56, .bytes_out = 56 * kMB, .watches = 56, .events = 112'000}},
    {"many watchers",
     "/ordinary/",
     {.requests = 5000, .watches = 5000, .open_watches = 50'000, .events = 2'500'000}},
    {"idle watchers", "/ordinary/", {.requests = 500, .watches = 500, .open_watches = 5000}},
    {"reconnects", "", {.requests = 245, .connections = 245}},
    {"lease storm", "", {.requests = 12'000, .leases = 12'000}},
};

// One API server of a cluster with 5,000 nodes.
const Workload kKubernetes[] = {
    {"leases",
     "/registry/leases/",
     {.requests = 1000,
      .bytes_in = kMB,
      .bytes_out = 2 * kMB,
      .keys_scanned = 1000,
      .open_watches = 900,
      .events = 500}},
    {"pods",
     "/registry/pods/",
     {.requests = 600,
      .bytes_in = 3 * kMB,
      .bytes_out = 8 * kMB,
      .keys_scanned = 30'000,
      .events = 400}},
    {"events",
     "/registry/events/",
     {.requests = 300, .bytes_in = kMB, .leases = 1, .connections = 1}},
};

const Workload kQuiet = {"quiet",
                         "/quiet/",
                         {.requests = 2,
                          .bytes_in = 300,
                          .bytes_out = 300,
                          .keys_scanned = 1,
                          .open_watches = 1,
                          .events = 1}};

/// Builds the load that a member would report.
class Traffic {
 public:
  /// The recent window is 10 to 20 seconds long.
  explicit Traffic(std::uint64_t recent_seconds) {
    load_.recent.seconds = static_cast<double>(recent_seconds);
    load_.last_minute.seconds = load_.recent.seconds + 50;
  }

  /// Adds a workload that began `seconds` ago.
  void add(const Identity& who, const Workload& workload, std::uint64_t seconds = 3600) {
    for (truss::top::Window* window : {&load_.recent, &load_.last_minute}) {
      Usage usage = workload.usage;
      for (const auto& field : truss::top::kUsageFields)
        usage.*field.value *= std::min(seconds, static_cast<std::uint64_t>(window->seconds));
      usage.open_watches = workload.usage.open_watches;
      usage.load = usage.requests;
      add_to(window->total, usage);
      if (window->clients.empty() || window->clients.back().identity != who) {
        if (window->clients.size() == truss::top::kMaxEntries) window->clients.pop_back();
        window->clients.push_back({who});
      }
      add_to(window->clients.back().usage, usage);
      if (*workload.prefix == 0) continue;
      if (window->prefixes.empty() || window->prefixes.back().prefix != workload.prefix)
        window->prefixes.push_back({workload.prefix});
      add_to(window->prefixes.back().usage, usage);
    }
  }
  void add_quiet_clients(int count) {
    for (int i = 0; i < count; ++i) add({.certificate = "quiet" + std::to_string(i)}, kQuiet);
  }
  void add_kubernetes(const Identity& who) {
    for (const Workload& workload : kKubernetes) add(who, workload);
  }
  const truss::top::Load& load() const { return load_; }

 private:
  static void add_to(Usage& sum, const Usage& part) {
    for (const auto& field : truss::top::kUsageFields) sum.*field.value += part.*field.value;
  }

  truss::top::Load load_;
};

const Identity kCulprit{"", "noisy", "10.0.0.7", "grpc-go/1.71.0"};
const Identity kApiServer{"", "kube-apiserver", "10.0.0.1", "grpc-go/1.68.1"};

}  // namespace

TEST_CASE("each noisy client is named within ten seconds among 1,000 quiet ones") {
  for (const Workload& noise : kNoises) {
    for (std::uint64_t window = 10; window <= 20; window += 2) {
      CAPTURE(std::string(noise.name));
      CAPTURE(window);
      Traffic traffic(window);
      traffic.add_quiet_clients(1000);
      CHECK(find_noisy(traffic.load()).empty());
      traffic.add(kCulprit, noise, 10);
      const auto found = find_noisy(traffic.load());
      REQUIRE(found.size() == 1);
      CHECK(found[0].client.identity == kCulprit);
      CHECK(found[0].client.usage.bytes_out == 10 * noise.usage.bytes_out);
    }
  }
}

TEST_CASE("under one identity, the prefix of each noise is named within ten seconds") {
  for (const Workload& noise : kNoises) {
    for (std::uint64_t window = 10; window <= 20; window += 2) {
      CAPTURE(std::string(noise.name));
      CAPTURE(window);
      Traffic traffic(window);
      traffic.add_kubernetes(kApiServer);
      traffic.add(kApiServer, noise, 10);
      const auto found = find_noisy(traffic.load());
      REQUIRE(found.size() == 1);
      CHECK(found[0].prefix == noise.prefix);
      CHECK(found[0].summary.ends_with(noise.prefix));
    }
  }
}

TEST_CASE("the only or the busiest client of a calm cluster is not noisy") {
  CHECK(find_noisy({}).empty());
  for (const int api_servers : {1, 3}) {
    for (const int probes : {0, 1, 5}) {
      Traffic traffic(10);
      for (int i = 0; i < api_servers; ++i) traffic.add_kubernetes({.address = std::to_string(i)});
      traffic.add_quiet_clients(probes);
      CHECK(find_noisy(traffic.load()).empty());
    }
  }
}

TEST_CASE("a client that only waits for a slow disk is not noisy") {
  Traffic traffic(15);
  traffic.add(kApiServer,
              {"writes",
               "/registry/leases/",
               {.requests = 900, .server_time_us = 900'000'000, .throttled_us = 500'000'000}});
  CHECK(find_noisy(traffic.load()).empty());
}

TEST_CASE("clients that share a heavy load evenly are not noisy") {
  Traffic traffic(15);
  for (int i = 0; i < 20; ++i) traffic.add({.address = std::to_string(i)}, kNoises[4]);
  CHECK(find_noisy(traffic.load()).empty());
}

TEST_CASE("a prefix that only other clients use is not blamed") {
  Traffic traffic(15);
  traffic.add_kubernetes(kApiServer);
  traffic.add(kCulprit, {"many prefixes", "", {.bytes_out = 22 * kMB}});
  REQUIRE(find_noisy(traffic.load()).size() == 1);
  CHECK(find_noisy(traffic.load())[0].prefix.empty());
}

TEST_CASE("the prefix of watches is named long after they were created") {
  const Usage held{.open_watches = 5000};
  const Usage created{.watches = 5000, .open_watches = 5000};
  const truss::top::Window idle{15, held, {{kCulprit, held}}};
  const truss::top::Window hour{3600, created, {{kCulprit, created}}, {{"/held/", created}}};
  CHECK(find_noisy({idle, idle, hour}).at(0).prefix == "/held/");
}

TEST_CASE("several noisy clients are named, the worst first, or all without names") {
  Traffic traffic(15);
  traffic.add({.user = "watcher"}, kNoises[7], 10);
  traffic.add(kCulprit, kNoises[0]);
  const auto found = find_noisy(traffic.load());
  REQUIRE(found.size() == 2);
  CHECK(found[0].measure == "bytesOut");
  CHECK(found[1].summary == "user watcher holds 5,000 watches, mostly for /ordinary/");
  const auto hidden = find_noisy(traffic.load(), truss::top::Names::kHidden).at(1);
  CHECK(hidden.summary == "a client holds 5,000 watches");
  CHECK(hidden.client.identity == Identity{});
  CHECK(hidden.prefix.empty());
}
