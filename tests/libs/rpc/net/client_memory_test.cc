#include "truss/net/client_memory.h"

#include <doctest/doctest.h>

#include <deque>

#include "grpc_session_support.h"

namespace truss::net {
namespace {

/// A process with a limit of 64 MiB, in which the accounts are all that grows.
struct ClientMemoryLab {
  static constexpr std::size_t kStep = 64 << 10;

  /// Grows a new account until it is rejected or holds `max_bytes`. Returns what it holds.
  std::size_t fill(ClientMemory::Kind kind, std::string_view address,
                   std::size_t max_bytes = 64 << 20) {
    ClientMemory::Account& account = accounts.emplace_back(memory, kind, address);
    std::size_t held = 0;
    for (; held < max_bytes && account.grow_to(held + kStep); held += kStep)
      free -= std::min<std::uint64_t>(free, kStep);
    return held;
  }

  std::uint64_t limit = 64 << 20;
  std::uint64_t free = 48 << 20;
  std::vector<std::string> rejected;
  std::shared_ptr<ClientMemory> memory = std::make_shared<ClientMemory>(ClientMemory::Dependencies{
      [this] { return limit; },
      [this](std::size_t bytes) { return free - std::min<std::uint64_t>(free, bytes); },
      [this](std::string_view kind, std::string_view address, const ClientMemory::Holdings&) {
        rejected.push_back(std::string(kind) + " " + std::string(address));
      }});
  std::deque<ClientMemory::Account> accounts;
};

TEST_CASE_FIXTURE(ClientMemoryLab, "client memory: a leak stops while smaller holders have room") {
  constexpr auto kStreams = ClientMemory::Kind::kStreams;
  CHECK(fill(kStreams, "10.0.0.1:1") == 32 << 20);
  CHECK(rejected == std::vector<std::string>{"streams 10.0.0.1:1"});
  CHECK(fill(kStreams, "10.0.0.1:2", 4 << 20) == 4 << 20);
  for (int i = 0; i < 100; ++i) fill(kStreams, "10.0.0.1:3", 1 << 20);
  CHECK(free >= 9 << 20);
  CHECK(fill(kStreams, "10.0.0.1:4") == 0);
  CHECK(fill(kStreams, "10.0.0.2:1", 5 << 20) == 5 << 20);
  CHECK(fill(ClientMemory::Kind::kCalls, "10.0.0.1:1", 2 << 20) == 2 << 20);
}

TEST_CASE_FIXTURE(ClientMemoryLab, "client memory: a shortage with other causes rejects no one") {
  constexpr auto kWatches = ClientMemory::Kind::kWatches;
  free = 0;
  CHECK(fill(kWatches, "10.0.0.1:1") == limit / 16);
  CHECK(fill(kWatches, "10.0.0.2:1") == 256 << 10);
  accounts.clear();
  CHECK(fill(kWatches, "10.0.0.2:1") == limit / 16);
  limit = 0;
  CHECK(fill(kWatches, "10.0.0.2:1") == 64 << 20);
}

TEST_CASE_FIXTURE(ClientMemoryLab, "client memory: a connection's streams count until they end") {
  free = 0;
  testing::Echo net;
  net.table.set_client_memory(memory);
  const auto open = [&]() -> testing::Answer& {
    testing::Answer& answer = net.client.call(testing::kStream, "x", {}, false);
    net.pump();
    return answer;
  };
  testing::Answer& first = open();
  int streams = 1;
  while (streams < 1'000 && !open().status().starts_with("8 ")) ++streams;
  CHECK(streams == 519);  // a sixteenth of the limit, and the part of a step

  const testing::Answer& unary = net.client.call(testing::kEcho, "x");
  net.client.session.reset(first, Http2Code::kCancel);
  net.pump();
  CHECK(unary.status() == "0 ");
  CHECK_FALSE(open().status().starts_with("8 "));
}

TEST_CASE_FIXTURE(ClientMemoryLab, "client memory: a client that reads gets every response") {
  free = UINT32_MAX;
  testing::Echo net({}, 0);
  net.table.set_client_memory(memory);
  for (int i = 0; i < 1'000; ++i) net.client.call(testing::kHold, "x");
  net.pump();
  ClientMemory::Account neighbor(memory, ClientMemory::Kind::kCalls, "192.0.2.1:1");
  REQUIRE(neighbor.grow_to(32 << 20));
  free = 0;
  for (std::size_t i = 0; i < 10; ++i)
    net.held[i].finish(SharedBytes::copy(std::string(63 << 10, 'r')));
  net.pump();
  CHECK(rejected.empty());
}

TEST_CASE_FIXTURE(ClientMemoryLab, "client memory: requests count until their calls end") {
  free = 0;
  testing::Echo net;
  net.table.set_client_memory(memory);
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 100; ++i) {
      net.client.call(testing::kHold, std::string(15'000, 'x'));
      net.pump();
    }
    // A sixteenth of the limit is always accepted, and each request counts four times.
    CHECK(net.held.size() > 60);
    CHECK(net.held.size() < 75);
    for (auto& reply : net.held) reply.finish(SharedBytes::copy("r"));
    net.held.clear();
    net.pump();
  }
}

TEST_CASE_FIXTURE(ClientMemoryLab, "client memory: unanswered calls and unread responses count") {
  free = 0;
  testing::Echo net({}, 0);  // The client's window lets no response pass.
  net.table.set_client_memory(memory);
  for (int i = 0; i < 1'000; ++i) net.client.call(testing::kHold, "x");
  net.pump();
  REQUIRE(net.held.size() == 1'000);
  CHECK(rejected.empty());
  for (std::size_t i = 0; i < 100; ++i)
    net.held[i].finish(SharedBytes::copy(std::string(63 << 10, 'r')));
  net.pump();
  CHECK(rejected.size() > 60);
  CHECK(rejected.size() < 70);
  for (int i = 0; i < 1'000; ++i) net.client.call(testing::kHold, "x");
  net.pump();
  CHECK(net.held.size() < 1'200);
}

}  // namespace
}  // namespace truss::net
