#include "truss/net/memory_account.h"

#include <doctest/doctest.h>

#include <deque>

#include "grpc_session_support.h"
#include "http1_session_support.h"
#include "memory/peak_bytes.h"
#include "truss/common/testing/sim_runtime.h"

namespace truss::net {
namespace {

constexpr std::uint64_t kMebibyte = 1 << 20;

/// A process with a limit of 512 MiB. Its memory is its base, the charges and the unsent responses.
struct AccountLab {
  using Kind = MemoryAccount::Kind;
  struct Response {
    std::uint64_t mib;
    std::string address;
    bool is_read = false;  ///< its client takes it, but slowly
    bool is_resumable = false;
    std::shared_ptr<std::atomic<bool>> call = std::make_shared<std::atomic<bool>>(false);
    std::optional<Code> outcome{};
    MonoTime since{};
    bool is_dropped = false;
    bool is_unsent() const { return outcome == Code::kOk && call != nullptr; }
  };

  AccountLab() {
    account->add_backlog_source(
        [this](const MemoryAccount::BacklogSink& sink) { sink(backlogs()); });
  }
  ~AccountLab() {
    account->stop();
    executor->stop();
  }

  /// Each response has a connection of its own, unless `address` is given.
  Response& respond(std::uint64_t mib, Purpose purpose = Purpose::kRead, std::string address = "") {
    if (address.empty()) address = "10.0.0.9:" + std::to_string(responses.size());
    Response& one = responses.emplace_back(Response{mib, address});
    one.is_resumable = purpose >= Purpose::kNewStream;
    const MemoryAccount::Claim claim{purpose, mib << 20, MemoryAccount::connection_of(address),
                                     one.call};
    const auto finish = [this, &one](Result<MemoryAccount::Grant> grant) {
      one.outcome = grant ? Code::kOk : grant.error().code;
      one.since = world.clock().now();
      peak = std::max(peak, used());
      if (!grant) return;
      grant->allocated(one.mib << 20);
      std::move(*grant).keep_for(one.call);
    };
    auto grant = account->try_claim(claim);
    grant ? finish(*std::move(grant)) : account->wait(claim, finish);
    return one;
  }
  std::vector<Backlog> backlogs() {
    std::vector<Backlog> all;
    for (Response& one : responses) {
      if (!one.is_unsent()) continue;
      const auto drop = [&one] {
        one.is_dropped = true;
        one.call.reset();
      };
      all.push_back({.address = one.address,
                     .bytes = one.mib << 20,
                     .idle = one.is_read ? Duration() : world.clock().now() - one.since,
                     .is_resumable = one.is_resumable,
                     .drop = drop});
    }
    return all;
  }
  /// Grows a new charge until it is rejected or holds `max_bytes`. Returns what it holds.
  std::size_t fill(Kind kind, std::string_view address, std::size_t max_bytes = SIZE_MAX) {
    constexpr std::size_t kStep = 64 << 10;
    MemoryAccount::Charge& charge = charges.emplace_back(account, kind, address);
    std::size_t held = 0;
    for (; held < max_bytes && charge.grow_to(held + kStep); held += kStep) charged += kStep;
    return held;
  }
  std::uint64_t unsent() const {
    std::uint64_t total = 0;
    for (const Response& one : responses) total += one.is_unsent() ? one.mib << 20 : 0;
    return total;
  }
  std::uint64_t used() const { return (base_mib << 20) + charged + unsent(); }
  void run_for(int seconds) { world.run_for(std::chrono::seconds(seconds)); }

  std::uint64_t base_mib = 20;
  std::uint64_t hard_mib = 512;
  std::uint64_t charged = 0;
  std::uint64_t peak = 0;
  std::deque<Response> responses;
  std::vector<std::string> rejected;
  truss::testing::SimRuntime world{1};
  std::unique_ptr<Executor> executor = world.make_executor("calls");
  std::shared_ptr<MemoryAccount> account =
      std::make_shared<MemoryAccount>(MemoryAccount::Dependencies{
          .limit = 512 * kMebibyte,
          .hard_limit = [this] { return hard_mib << 20; },
          .used = [this] { return used(); },
          .buffers = [this] { return unsent(); },
          .clock = world.clock(),
          .executor = *executor,
          .on_reject =
              [this](std::string_view what, std::string_view address, std::uint64_t) {
                rejected.push_back(std::string(what) + " " + std::string(address));
              }});
  std::deque<MemoryAccount::Charge> charges;
};

TEST_CASE("memory: with half of the limit free, whatever fits is granted and held") {
  constexpr std::uint64_t kLimit = 64 * kMebibyte;
  for (std::uint64_t used = 0; used <= kLimit / 2; used += kMebibyte) {
    const MemoryUse use{kLimit, kLimit, used, used, used};
    CHECK(stream_allowance(use) >= kMebibyte);
    CHECK(may_hold({kLimit, 0, used, used}));
    for (const Purpose purpose : {Purpose::kWrite, Purpose::kRead, Purpose::kNewStream}) {
      for (std::uint64_t bytes = 1; use.fits(used + peak_bytes({purpose, bytes}));
           bytes += kMebibyte)
        REQUIRE(may_grant(use, {purpose, bytes, used, {}, false}));
    }
  }
}

TEST_CASE("memory: no client is rejected while a larger one may grow") {
  constexpr std::uint64_t kLimit = 64 * kMebibyte;
  for (std::uint64_t others = 0; others < 2 * kLimit; others += 5 * kMebibyte) {
    for (std::uint64_t all = kMebibyte; all < kLimit; all += kMebibyte) {
      for (std::uint64_t client = 1024; 2 * client <= all; client *= 2) {
        const bool accepts = may_hold({kLimit, others, all, client});
        REQUIRE(accepts >= may_hold({kLimit, others, all, 2 * client}));
        REQUIRE(accepts <= may_hold({kLimit, others, all, client, false}));
      }
    }
  }
}

TEST_CASE("memory: a backlog that many streams share counts once") {
  const int shared = 0;
  const Duration idle = std::chrono::minutes(1);
  std::vector<Backlog> backlogs = {{.address = "own", .bytes = kMebibyte, .idle = idle}};
  for (int i = 0; i < 10; ++i)
    backlogs.push_back(
        {.address = std::to_string(i), .bytes = 2 * kMebibyte, .idle = idle, .buffer = &shared});
  CHECK(choose_backlogs(backlogs, {.bytes = kMebibyte}) == std::vector<std::size_t>{0});
}

TEST_CASE("memory: an urgent shortage cuts off no small client that reads") {
  const std::vector<Backlog> backlogs = {
      {.address = "small", .bytes = kMebibyte, .idle = std::chrono::seconds(1)},
      {.address = "large", .bytes = 8 * kMebibyte}};
  CHECK(choose_backlogs(backlogs, {64 * kMebibyte, 4 * kMebibyte, true}) ==
        std::vector<std::size_t>{1});
}

TEST_CASE("memory: when the memory is full, small writes wait only for their own connection") {
  const MemoryUse full{64 * kMebibyte, 64 * kMebibyte, 63 * kMebibyte, kMebibyte};
  CHECK(may_grant(full, {Purpose::kSmallWrite, 60'000, 100'000}));
  CHECK_FALSE(may_grant(full, {Purpose::kSmallWrite, 60'000, 2 * kMebibyte}));
}

TEST_CASE_FIXTURE(AccountLab, "memory: large reads are served in order, below three quarters") {
  for (int i = 0; i < 16; ++i) respond(50).is_read = true;
  CHECK(account->counts().waiting == 9);
  CHECK(respond(1).outcome == Code::kOk);
  for (Response& one : responses) {
    world.run_for(std::chrono::milliseconds(500));
    CHECK(one.outcome == Code::kOk);
    one.call.reset();
  }
  CHECK(peak <= 384 * kMebibyte);
  CHECK(account->counts().rejected == 0);
  CHECK(world.run_until_idle());
}

TEST_CASE_FIXTURE(AccountLab, "memory: a read may use almost the whole limit, but not more") {
  respond(450).is_read = true;
  CHECK(respond(2, Purpose::kWrite).outcome == Code::kOk);
  const Response& huge = respond(481);
  run_for(1);
  CHECK(huge.outcome == Code::kResourceExhausted);
  CHECK_FALSE(responses.front().is_dropped);
}

TEST_CASE_FIXTURE(AccountLab, "memory: a read that cannot fit next to the data displaces nobody") {
  base_mib = 400;
  respond(2);
  CHECK(respond(50).outcome == Code::kOk);
  run_for(20);
  const Response& hopeless = respond(100);
  run_for(2);
  CHECK(hopeless.outcome == Code::kResourceExhausted);
  CHECK(rejected.empty());
}

TEST_CASE_FIXTURE(AccountLab,
                  "memory: the largest stalled client gives way, and a reading one stays") {
  Response& reading = respond(120);
  reading.is_read = true;
  const Response& small = respond(60);
  const Response& large = respond(110);
  const Response& blocked = respond(150);
  Response& impatient = respond(200);
  *impatient.call = true;
  run_for(9);
  CHECK(impatient.outcome == Code::kCanceled);
  CHECK_FALSE(blocked.outcome);
  run_for(2);
  CHECK(blocked.outcome == Code::kOk);
  CHECK(large.is_dropped);
  CHECK_FALSE((small.is_dropped || reading.is_dropped));
}

TEST_CASE_FIXTURE(AccountLab, "memory: behind a slow reader, the larger of the two is rejected") {
  for (const std::uint64_t mib : {200U, 300U}) {
    Response& slow = respond(500 - mib);
    slow.is_read = true;
    Response& waiting = respond(mib);
    run_for(59);
    CHECK_FALSE(waiting.outcome);
    run_for(3);
    CHECK(slow.is_dropped == (mib == 200));
    CHECK(waiting.outcome == (mib == 200 ? Code::kOk : Code::kResourceExhausted));
    slow.call.reset();
    waiting.call.reset();
    run_for(1);
  }
}

TEST_CASE_FIXTURE(AccountLab, "memory: a client passes the queue of a greedy one") {
  for (int i = 0; i < 100; ++i) respond(40, Purpose::kRead, "10.0.0.1:1");
  const Response& modest = respond(40);
  run_for(3);
  CHECK(modest.outcome == Code::kOk);
  CHECK(peak <= 384 * kMebibyte);
}

TEST_CASE_FIXTURE(AccountLab, "memory: stalled streams hold back no reading stream for long") {
  for (int i = 0; i < 600; ++i) respond(4, Purpose::kNewStream);
  CHECK(respond(4, Purpose::kReadingStream).outcome == Code::kOk);
  const Response& newest = respond(4, Purpose::kNewStream);
  run_for(3);
  CHECK(newest.outcome == Code::kOk);
  CHECK(peak <= 400 * kMebibyte);
}

TEST_CASE_FIXTURE(AccountLab,
                  "memory: live events pass stalled replays, in a part of the reserve") {
  for (int i = 0; i < 200; ++i) respond(4, Purpose::kNewStream);
  for (int i = 0; i < 4; ++i) CHECK(respond(4, Purpose::kLiveStream).outcome == Code::kOk);
  CHECK_FALSE(respond(4, Purpose::kLiveStream).outcome);
  CHECK(respond(4, Purpose::kReadingStream).outcome == Code::kOk);
}

TEST_CASE_FIXTURE(AccountLab, "memory: smaller reads that overlap do not starve a large one") {
  base_mib = 260;
  std::deque<Response*> smaller = {&respond(40), &respond(40)};
  const Response& large = respond(200);
  for (int second = 0; second < 15 && !large.outcome; ++second) {
    smaller.push_back(&respond(40));
    run_for(1);
    smaller.front()->call.reset();
    smaller.pop_front();
  }
  CHECK(large.outcome == Code::kOk);
}

TEST_CASE_FIXTURE(AccountLab, "memory: a small write does not wait for its connection's list") {
  respond(400, Purpose::kRead, "10.0.0.1:1");
  CHECK_FALSE(respond(60).outcome);
  CHECK(
      account->try_claim({Purpose::kSmallWrite, 4000, MemoryAccount::connection_of("10.0.0.1:1")}));
}

TEST_CASE_FIXTURE(AccountLab, "memory: a paused download stays if the data fills the memory") {
  base_mib = 500;
  responses.push_back({.mib = 1, .address = "10.0.0.1:1", .outcome = Code::kOk});
  run_for(3);
  account->note(0);
  run_for(1);
  CHECK_FALSE(responses.front().is_dropped);
}

TEST_CASE_FIXTURE(AccountLab, "memory: a soft limit delays reads but rejects nothing") {
  hard_mib = 0;
  for (int i = 0; i < 5; ++i) respond(600);
  CHECK(account->counts().waiting == 4);
  CHECK(fill(Kind::kWatches, "10.0.0.1:1", 8 * kMebibyte) == 8 * kMebibyte);
  run_for(20);
  for (const Response& one : responses) CHECK(one.is_unsent());
}

TEST_CASE_FIXTURE(AccountLab, "memory: the limit follows the container up and down") {
  for (const std::uint64_t mib : {48U, 1024U}) {
    hard_mib = mib;
    run_for(2);
    CHECK(account->refresh_limit() == mib << 20);
  }
  CHECK(respond(600).outcome == Code::kOk);
}

TEST_CASE_FIXTURE(AccountLab, "memory: a leak stops while smaller holders have room") {
  const std::size_t leaked = fill(Kind::kStreams, "10.0.0.1:1");
  CHECK(leaked >= 235 * kMebibyte);
  CHECK(rejected == std::vector<std::string>{"streams 10.0.0.1:1"});
  CHECK(fill(Kind::kWatches, "10.0.0.1:2", 8 * kMebibyte) == 8 * kMebibyte);
  CHECK(fill(Kind::kCalls, "10.0.0.1:1", 8 * kMebibyte) == 8 * kMebibyte);
  for (int i = 3; i < 40; ++i) fill(Kind::kStreams, "10.0.0.1:" + std::to_string(i));
  CHECK(fill(Kind::kConnections, "10.0.0.1:99") == 0);
  CHECK(fill(Kind::kStreams, "10.0.0.1:100", 64 << 10) == 64 << 10);
  CHECK(fill(Kind::kWatches, "10.0.0.2:1", 4 * kMebibyte) == 4 * kMebibyte);
  CHECK(used() < 400 * kMebibyte);
}

TEST_CASE_FIXTURE(AccountLab, "memory: another client's response or burst rejects no watch") {
  fill(Kind::kWatches, "10.0.0.1:1", 60 * kMebibyte);
  SUBCASE("a response") {
    respond(390).is_read = true;
    run_for(20);
  }
  SUBCASE("a burst") {
    base_mib = 410;
    run_for(1);
  }
  CHECK(fill(Kind::kWatches, "10.0.0.1:1", kMebibyte) == kMebibyte);
}

TEST_CASE_FIXTURE(AccountLab, "memory: momentary use delays a large holder, and never rejects it") {
  const std::size_t holder = MemoryAccount::connection_of("10.0.0.1:1");
  for (const Kind kind : {Kind::kWatches, Kind::kStreams, Kind::kCalls})
    fill(kind, "10.0.0.1:1", 40 * kMebibyte);
  respond(40).is_read = true;
  for (const Kind kind : {Kind::kWatches, Kind::kStreams, Kind::kCalls}) {
    base_mib = 340;
    world.run_for(std::chrono::milliseconds(200));
    CHECK(fill(kind, "10.0.0.1:1", kMebibyte) == kMebibyte);
    CHECK(fill(kind, "10.0.0.1:2", kMebibyte) == kMebibyte);
    CHECK(account->delays_input(holder));
    CHECK_FALSE(account->delays_input(MemoryAccount::connection_of("10.0.0.1:2")));
    base_mib = 20;
    world.run_for(std::chrono::milliseconds(200));
    CHECK_FALSE(account->delays_input(holder));
  }
}

TEST_CASE_FIXTURE(AccountLab,
                  "memory: a crowd of small holders waits until stalled clients yield") {
  Kind kind = Kind::kCalls;
  SUBCASE("calls") {}
  SUBCASE("streams") { kind = Kind::kStreams; }
  const Response& stalled = respond(400, Purpose::kNewStream);
  std::size_t last = 0;
  for (int i = 0; i < 200; ++i) {
    const std::string address = "10.0.0.1:" + std::to_string(i);
    last = MemoryAccount::connection_of(address);
    MemoryAccount::Charge& charge = charges.emplace_back(account, kind, address);
    for (std::size_t held = 0; held < kMebibyte && !account->delays_input(last);) {
      REQUIRE(charge.grow_to(held += 64 << 10));
      charged += 64 << 10;
    }
  }
  CHECK(used() < 480 * kMebibyte);
  CHECK(account->delays_input(last));
  world.run_for(std::chrono::milliseconds(2500));
  CHECK(stalled.is_dropped);
  CHECK_FALSE(account->delays_input(last));
}

TEST_CASE_FIXTURE(AccountLab, "memory: a few large holders make no crowd of a small one") {
  respond(380).is_read = true;
  for (const char* address : {"10.0.0.1:1", "10.0.0.1:2"})
    fill(Kind::kCalls, address, 30 * kMebibyte);
  CHECK(fill(Kind::kCalls, "10.0.0.1:3", kMebibyte) == kMebibyte);
  CHECK_FALSE(account->delays_input(MemoryAccount::connection_of("10.0.0.1:3")));
}

TEST_CASE_FIXTURE(AccountLab, "memory: a crowd does not wait for the data or for itself") {
  base_mib = 440;
  for (int i = 0; i < 100; ++i) {
    const std::string address = "10.0.0.1:" + std::to_string(i);
    CHECK(fill(Kind::kCalls, address, 256 << 10) == 256 << 10);
    REQUIRE_FALSE(account->delays_input(MemoryAccount::connection_of(address)));
  }
}

TEST_CASE_FIXTURE(AccountLab, "memory: a host's many connections stay out of the reserve") {
  respond(450).is_read = true;
  CHECK(fill(Kind::kConnections, "10.0.0.1:1") <= 16 * kMebibyte);
}

TEST_CASE_FIXTURE(AccountLab, "memory: large unfinished requests leave room for a small one") {
  ServerOptions options;
  options.max_unfinished_request_bytes = 8 * kMebibyte;
  ServiceTable table;
  table.set_memory_account(account);
  RequestAccount large(options, table, "10.0.0.1:1");
  RequestAccount small(options, table, "10.0.0.1:2");
  std::size_t large_share = 0;
  std::size_t small_share = 0;
  REQUIRE(large.hold(large_share, 8 * kMebibyte));
  CHECK_FALSE(large.hold(large_share, 8 * kMebibyte + 100'000));
  CHECK(small.hold(small_share, 300'000));
  CHECK_FALSE(small.hold(small_share, kMebibyte));
  large.release(large_share);
  small.release(small_share);
}

TEST_CASE_FIXTURE(AccountLab, "memory: an HTTP connection does not keep the loop's buffer") {
  testing::Web web;
  web.table.set_memory_account(account);
  REQUIRE(web.server().receive("GET /whole HTTP/1.1\r\nHost: a\r\n\r\n"));
  web.mailbox->run_all();
  std::string out;
  out.reserve(kMebibyte);
  web.server().pull(out, kMebibyte);
  CHECK(out.starts_with("HTTP/1.1 200"));
  CHECK(out.capacity() >= kMebibyte);
}

TEST_CASE_FIXTURE(AccountLab,
                  "memory: a large holder does not delay a Unix socket's other clients") {
  respond(40).is_read = true;
  base_mib = 440;
  world.run_for(std::chrono::milliseconds(200));
  fill(Kind::kCalls, "@", 40 * kMebibyte);
  CHECK_FALSE(account->delays_input(MemoryAccount::connection_of("@")));
}

TEST_CASE_FIXTURE(AccountLab,
                  "memory: calls that grow although their input is delayed are stopped") {
  respond(440).is_read = true;
  run_for(1);
  CHECK(fill(Kind::kCalls, "10.0.0.1:1") < 50 * kMebibyte);
}

TEST_CASE_FIXTURE(AccountLab,
                  "memory: a client that may not grow may still replace what it holds") {
  const std::size_t held = fill(Kind::kWatches, "10.0.0.1:1");
  fill(Kind::kWatches, "10.0.0.2:1");
  charges.front().shrink_to(held - kMebibyte);
  CHECK(charges.front().grow_to(held));
  CHECK_FALSE(charges.front().grow_to(held + kMebibyte));
}

/// The data fills the memory, so clients may hold only a few megabytes.
struct FullAccountLab : AccountLab {
  FullAccountLab() {
    hard_mib = 64;
    base_mib = 64;
  }
};

TEST_CASE_FIXTURE(FullAccountLab, "memory: a connection's streams count until they end") {
  testing::Echo net;
  net.table.set_memory_account(account);
  std::vector<testing::Answer*> streams;
  const auto opens = [&] {
    streams.push_back(&net.client.call(testing::kStream, "x", {}, false));
    net.pump();
    return !streams.back()->status().starts_with("8 ");
  };
  while (streams.size() < 1'000 && opens()) {
  }
  CHECK(streams.size() == 513);  // They hold a sixteenth of the limit.
  const testing::Answer& unary = net.client.call(testing::kEcho, "x");
  net.client.session.reset(*streams.front(), Http2Code::kCancel);
  net.pump();
  CHECK(unary.status() == "0 ");
  CHECK(opens());
}

TEST_CASE_FIXTURE(FullAccountLab, "memory: requests count until their calls end") {
  testing::Echo net;
  net.table.set_memory_account(account);
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 200; ++i) {
      net.client.call(testing::kHold, std::string(15'000, 'x'));
      net.pump();
    }
    CHECK(net.held.size() > 120);
    CHECK(net.held.size() < 140);
    for (auto& reply : net.held) reply.finish(SharedBytes::copy("r"));
    net.held.clear();
    net.pump();
  }
}

TEST_CASE_FIXTURE(FullAccountLab, "memory: unanswered calls and unread responses count") {
  testing::Echo net({}, 0);  // The client's window lets no response pass.
  net.table.set_memory_account(account);
  for (int i = 0; i < 1'000; ++i) net.client.call(testing::kHold, "x");
  net.pump();
  REQUIRE(net.held.size() == 1'000);
  CHECK(rejected.empty());
  for (std::size_t i = 0; i < 100; ++i)
    net.held[i].finish(SharedBytes::copy(std::string(63 << 10, 'r')));
  net.pump();
  CHECK(rejected.size() > 60);
  CHECK(rejected.size() < 70);
}

TEST_CASE_FIXTURE(FullAccountLab, "memory: dropping a backlog ends only its stream") {
  testing::Echo net({}, 0);
  net.table.set_memory_account(account);
  net.client.call(testing::kEcho, "unread");
  net.client.call(testing::kHold, "x");
  net.pump();
  const std::vector<Backlog> found = net.server->backlogs(net.clock.now());
  REQUIRE(found.size() == 1);
  found.front().drop();
  net.pump();
  CHECK(net.server->backlogs(net.clock.now()).empty());
  CHECK(net.server->has_short_request());
}

}  // namespace
}  // namespace truss::net
