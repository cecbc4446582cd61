#include "truss/net/memory_account.h"

#include <doctest/doctest.h>

#include <deque>

#include "grpc_session_support.h"
#include "http1_session_support.h"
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
    bool is_upload = false;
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
    one.is_resumable = purpose >= Purpose::kReplay;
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
                     .is_upload = one.is_upload,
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

TEST_CASE_FIXTURE(AccountLab,
                  "memory: socket buffers count once they exceed the container's rest") {
  std::uint64_t socket_mib = 5;
  const auto contained = std::make_shared<MemoryAccount>(
      MemoryAccount::Dependencies{.limit = 512 * kMebibyte,
                                  .hard_limit = {},
                                  .used = [] { return 20 * kMebibyte; },
                                  .buffers = [] { return std::uint64_t{0}; },
                                  .clock = world.clock(),
                                  .executor = *executor,
                                  .sockets = [&] { return socket_mib * kMebibyte; },
                                  .beyond_limit = 10 * kMebibyte});
  contained->note(1);
  CHECK(contained->used() == 20 * kMebibyte);
  socket_mib = 40;
  run_for(2);
  contained->note(1);
  CHECK(contained->used() == 50 * kMebibyte);
  CHECK(contained->receive_buffer_bytes() == 32 * kMebibyte);
}

TEST_CASE_FIXTURE(AccountLab, "memory: the kernel's memory counts against a cgroup's hard limit") {
  const auto contained = std::make_shared<MemoryAccount>(
      MemoryAccount::Dependencies{.limit = 512 * kMebibyte,
                                  .hard_limit = [this] { return hard_mib << 20; },
                                  .used = [] { return 20 * kMebibyte; },
                                  .buffers = [] { return std::uint64_t{0}; },
                                  .clock = world.clock(),
                                  .executor = *executor,
                                  .counts_kernel_memory = true});
  const auto measure = [&] {
    run_for(2);
    contained->note(1);
    return contained->used();
  };
  CHECK(measure() == 22 * kMebibyte);
  for (int i = 0; i < 1024; ++i) {
    MemoryAccount::Charge& charge = charges.emplace_back(contained, Kind::kConnections, "a:1");
    REQUIRE((charge.grow_to(20 << 10) && charge.grow_to(40 << 10)));
  }
  CHECK(measure() == 26 * kMebibyte);
  charges.clear();
  CHECK(measure() == 22 * kMebibyte);
  hard_mib = 0;
  CHECK(measure() == 20 * kMebibyte);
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

TEST_CASE_FIXTURE(AccountLab, "memory: a read waits for as long as the one before it is read") {
  Response& slow = respond(300);
  slow.is_read = true;
  const Response& waiting = respond(200);
  run_for(70);
  CHECK_FALSE((waiting.outcome || slow.is_dropped));
  slow.call.reset();
  run_for(1);
  CHECK(waiting.outcome == Code::kOk);
}

TEST_CASE_FIXTURE(AccountLab, "memory: no purpose waits for the queue of another") {
  for (const Purpose purpose : {Purpose::kRead, Purpose::kReplay, Purpose::kEvent}) {
    CHECK(respond(4, purpose).outcome == Code::kOk);
    for (int i = 0; i < 200; ++i) respond(4, purpose);
    CHECK_FALSE(responses.back().outcome);
  }
  CHECK(peak <= 496 * kMebibyte);
}

TEST_CASE_FIXTURE(AccountLab, "memory: a client passes the queue of a greedy one") {
  for (int i = 0; i < 100; ++i) respond(40, Purpose::kRead, "10.0.0.1:1");
  const Response& modest = respond(40);
  for (const std::size_t i : {0U, 1U}) responses[i].call.reset();
  run_for(1);
  CHECK(modest.outcome == Code::kOk);
  CHECK(peak <= 384 * kMebibyte);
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
  CHECK(leaked >= 375 * kMebibyte);
  CHECK(rejected == std::vector<std::string>{"streams 10.0.0.1:1"});
  CHECK(fill(Kind::kWatches, "10.0.0.1:2", 8 * kMebibyte) == 8 * kMebibyte);
  CHECK(fill(Kind::kCalls, "10.0.0.1:1", 8 * kMebibyte) == 8 * kMebibyte);
  for (int i = 3; i < 40; ++i) fill(Kind::kStreams, "10.0.0.1:" + std::to_string(i));
  CHECK(fill(Kind::kConnections, "10.0.0.1:99") == 0);
  CHECK(charges.emplace_back(account, Kind::kStreams, "10.0.0.1:100").grow_to(24 << 10));
  CHECK(fill(Kind::kWatches, "10.0.0.2:1", 4 * kMebibyte) == 4 * kMebibyte);
  CHECK(used() < 480 * kMebibyte);
}

TEST_CASE_FIXTURE(AccountLab, "memory: another client's response rejects no watch") {
  fill(Kind::kWatches, "10.0.0.1:1", 60 * kMebibyte);
  respond(390).is_read = true;
  run_for(20);
  CHECK(fill(Kind::kWatches, "10.0.0.1:1", kMebibyte) == kMebibyte);
}

TEST_CASE_FIXTURE(AccountLab, "memory: growth beside a large response spares half of the reserve") {
  respond(450).is_read = true;
  SUBCASE("connections") { fill(Kind::kConnections, "10.0.0.1:1"); }
  SUBCASE("calls") { fill(Kind::kCalls, "10.0.0.1:1"); }
  SUBCASE("many hosts") {
    for (int i = 0; i < 200; ++i) fill(Kind::kStreams, "10.0.0." + std::to_string(i) + ":1");
  }
  CHECK(used() >= 480 * kMebibyte);
  CHECK(used() <= 496 * kMebibyte);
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
  CHECK(streams.size() == 342);  // They hold a twenty-fourth of the limit.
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
    CHECK(net.held.size() > 155);
    CHECK(net.held.size() < 175);
    for (auto& reply : net.held) reply.finish(SharedBytes::copy("r"));
    net.held.clear();
    net.pump();
  }
}

TEST_CASE_FIXTURE(FullAccountLab, "memory: unanswered calls and unread responses count") {
  testing::Echo net({}, 0);  // The client's window lets no response pass.
  net.table.set_memory_account(account);
  for (int i = 0; i < 500; ++i) net.client.call(testing::kHold, "x");
  net.pump();
  REQUIRE(net.held.size() == 500);
  CHECK(rejected.empty());
  for (std::size_t i = 0; i < 100; ++i)
    net.held[i].finish(SharedBytes::copy(std::string(63 << 10, 'r')));
  net.pump();
  CHECK(rejected.size() > 65);
  CHECK(rejected.size() < 80);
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

TEST_CASE("memory: a stalled upload gives way to calls, but a paused reader does not") {
  AccountLab lab;
  lab.hard_mib = 64;
  lab.run_for(2);
  const auto& paused = lab.respond(3);
  auto& upload = lab.respond(3);
  upload.is_upload = true;
  for (int client = 0; client < 14; ++client)
    lab.fill(AccountLab::Kind::kCalls, "10.0.0.1:" + std::to_string(client), kMebibyte);
  REQUIRE(lab.account->delays_input());
  lab.run_for(9);
  CHECK_FALSE(upload.is_dropped);
  lab.run_for(60);
  CHECK(upload.is_dropped);
  CHECK(paused.is_unsent());
}

TEST_CASE("memory: a request on a watch stream may pause as long as any other") {
  AccountLab lab;
  auto& upload = lab.respond(30);
  upload.is_upload = upload.is_resumable = true;
  lab.base_mib = 440;
  lab.respond(30);
  lab.run_for(9);
  CHECK_FALSE(upload.is_dropped);
  lab.run_for(3);
  CHECK(upload.is_dropped);
}

TEST_CASE("memory: an upgraded connection is a backlog only while a message is unfinished") {
  testing::Web web;
  const std::string early(30'000, ' ');
  web.say("GET /hold HTTP/1.1\r\nHost: x\r\n\r\n" + early);
  web.held.begin(101, {});
  web.held.holds(1);  // The gateway keeps the line break after a message.
  web.hear();
  CHECK(web.server().backlogs(web.clock.now()).empty());
  web.held.holds(early.size());
  web.say(early);
  CHECK(web.server().backlogs(web.clock.now()).size() == 1);
}

}  // namespace
}  // namespace truss::net
