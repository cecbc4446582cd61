// Runs random histories through the gRPC proxy. The seed determines the steps, but not their
// timing, so every check must hold however the messages interleave.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <future>
#include <thread>

#include "model_clients.h"
#include "truss/proxy/grpc_proxy.h"
#include "truss/test_support/soak.h"

namespace truss::proxy::model {
namespace {

constexpr int kSteps = 400;
constexpr std::size_t kMembers = 3;
constexpr std::size_t kWatchStreams = 4;
constexpr std::size_t kRenewalStreams =
    10;  // more than the proxy's streams, so that some share one
constexpr auto kPatience = std::chrono::seconds(60);

/// A proxy, its cluster and its clients, all on one thread. The test's thread takes the steps.
class Scenario {
 public:
  explicit Scenario(std::uint64_t seed) : random_(seed), delays_(seed), proxy_random_(seed) {
    GrpcProxyOptions options;
    options.cluster.failover_timeout = std::chrono::milliseconds(40);
    for (std::uint64_t id = 1; id <= kMembers; ++id) {
      members_.push_back(std::make_unique<Member>(id, store_, thread_, clock_, delays_));
      options.cluster.endpoints.push_back({members_.back()->address()});
    }
    proxy_ = std::make_unique<GrpcProxy>(options, thread_, clock_, proxy_random_, logger_);
    proxy_->install(server_);
    const std::string address = server_.listen({.address = "127.0.0.1:0"}).value();
    server_.start();
    proxy_->start();
    channel_ = std::make_unique<net::Channel>(thread_, clock_, address);
  }

  ~Scenario() {
    channel_.reset();
    server_.stop();
    proxy_->stop();
    for (const auto& member : members_) member->stop();
    on_thread([&] { members_.clear(); });
  }

  /// Returns the first failure, or an empty string.
  std::string run() {
    std::string failure;
    for (int step = 1; step <= kSteps && failure.empty(); ++step) {
      on_thread([&] { take_step(); });
      if (step == kSteps || one_in(25)) {
        settle();
      } else if (one_in(2)) {
        await("a call never completes", [&] { return all_.pending_calls == 0; });
      }
      on_thread([&] { failure = all_.failure; });
    }
    return failure;
  }

  std::size_t events() {
    std::size_t count = 0;
    on_thread([&] { count = all_.events; });
    return count;
  }

 private:
  void on_thread(const std::function<void()>& work) {
    const auto done = std::make_shared<std::promise<void>>();
    thread_.post([&work, done] {
      work();
      done->set_value();
    });
    done->get_future().wait();
  }

  void await(const char* failure, const std::function<bool()>& ready) {
    const MonoTime deadline = clock_.now() + kPatience;
    for (bool done = false;; std::this_thread::sleep_for(std::chrono::microseconds(200))) {
      on_thread([&] {
        if (all_.failure.empty() && clock_.now() > deadline) all_.failure = failure;
        done = !all_.failure.empty() || ready();
      });
      if (done) return;
    }
  }

  /// Waits until the clients have received everything that a member would have sent them.
  void settle() {
    const auto up_to_date = [](const auto& client) { return !client || client->up_to_date(); };
    await("a client never receives a response or an event", [&] {
      return all_.pending_calls == 0 && std::ranges::all_of(watches_, up_to_date) &&
             std::ranges::all_of(renewals_, up_to_date);
    });
    const auto& client = watches_[random_.below(kWatchStreams)];
    int polls = 0;
    await("a progress request never gets a response", [&] {
      if (!client || !client->lacks_progress()) return true;
      if (polls++ % 20 == 0) client->request_progress();
      return false;
    });
  }

  bool one_in(std::uint64_t n) { return random_.below(n) == 0; }
  std::string key() { return std::string(1, "aabs"[random_.below(4)]); }
  std::string token() { return one_in(3) ? "guest" : kRootToken; }
  std::string value() { return std::to_string(++values_); }
  /// Returns a revision that is at most `distance` before the current one.
  std::int64_t recent(std::uint64_t distance) {
    const auto back = static_cast<std::int64_t>(random_.below(distance + 1));
    return std::max<std::int64_t>(1, store_.current().revision - back);
  }

  void take_step() {
    const std::uint64_t choice = random_.below(100);
    if (choice < 25) return use_watches();
    if (choice < 55) return read_key();
    if (choice < 65) return write_through_proxy();
    if (choice < 78) return write_directly();
    if (choice < 90) return renew_lease();
    if (choice < 93) return members_[random_.below(kMembers)]->notify_progress();
    if (choice < 96) return compact();
    inject_fault();
  }

  void use_watches() {
    auto& client = watches_[random_.below(kWatchStreams)];
    const std::string user = token();
    if (!client || client->ended()) client = Watches::open(all_, *channel_, user);
    const std::uint64_t choice = random_.below(20);
    if (choice == 0) return client->close();
    if (choice < 4) return client->request_progress();
    if (choice < 11) return client->cancel(random_.next());
    do {
      client->create(watch_request());
    } while (one_in(3));
  }

  /// Most watches have the same few parameters, so that the proxy can share them.
  pb::WatchCreateRequest watch_request() {
    pb::WatchCreateRequest request;
    request.set_key(key());
    if (one_in(4)) request.set_range_end("c");
    if (one_in(10)) request.set_prev_kv(true);
    if (one_in(10)) request.set_fragment(true);
    if (one_in(10)) request.add_filters(one_in(2) ? request.NOPUT : request.NODELETE);
    request.set_progress_notify(one_in(2));
    if (one_in(2)) request.set_start_revision(recent(12) + (one_in(2) ? 0 : 6));
    return request;
  }

  void read_key() {
    pb::RangeRequest request;
    request.set_key(key());
    request.set_serializable(!one_in(4));
    if (one_in(4)) request.set_revision(std::max<std::int64_t>(1, recent(0) / 8 * 8));
    const std::string user = token();
    if (request.revision() > 0) last_past_read_ = {request, user};
    read(all_, *channel_, request, user);
  }

  void write_through_proxy() {
    if (one_in(3)) return revoke_lease(all_, *channel_);
    pb::PutRequest request;
    request.set_key(key());
    request.set_value(value());
    put(all_, *channel_, request);
  }

  void write_directly() {
    const std::vector keys = one_in(3) ? std::vector<std::string>{"a", "b"} : std::vector{key()};
    store_.write(keys, one_in(4) ? "" : value());
  }

  void renew_lease() {
    do {
      auto& client = renewals_[random_.below(kRenewalStreams)];
      const auto lease = static_cast<std::int64_t>(1 + random_.below(2));
      if (!client || client->ended()) client = Renewals::open(all_, *channel_);
      client->renew(one_in(15) ? kForbiddenLease : lease);
    } while (!one_in(3));
  }

  /// Also repeats a read that the proxy may have cached, although it must now fail.
  void compact() {
    store_.current().compacted = std::max(store_.current().compacted, recent(4));
    const auto& [request, user] = last_past_read_;
    if (request.revision() > 0) read(all_, *channel_, request, user);
  }

  /// At most one member is frozen, and it stays frozen until the next fault.
  void inject_fault() {
    for (const auto& member : members_) member->freeze(false);
    Member& member = *members_[random_.below(kMembers)];
    const std::uint64_t choice = random_.below(3);
    if (choice == 0) return member.freeze(true);
    if (choice == 1) return member.break_watch_streams();
    store_.restore(recent(15));
  }

  SystemClock clock_;
  NullLogger logger_;
  SeededRandom random_;
  SeededRandom delays_;
  SeededRandom proxy_random_;
  Store store_;
  Observations all_{store_};
  net::IoThread thread_{"model", clock_};
  std::vector<std::unique_ptr<Member>> members_;
  net::Server server_{{}, thread_, clock_, logger_};
  std::unique_ptr<GrpcProxy> proxy_;
  std::unique_ptr<net::Channel> channel_;
  std::array<std::shared_ptr<Watches>, kWatchStreams> watches_;
  std::array<std::shared_ptr<Renewals>, kRenewalStreams> renewals_;
  std::pair<pb::RangeRequest, std::string> last_past_read_;
  int values_ = 0;
};

TEST_CASE("the proxy gives the same results as a member") {
  std::size_t events = 0;
  for (std::uint64_t seed : test_support::rotated_seeds(test_support::usual_share(400))) {
    CAPTURE(seed);
    Scenario scenario(seed);
    REQUIRE(scenario.run() == "");
    events += scenario.events();
  }
  CHECK(events > 1000);
}

}  // namespace
}  // namespace truss::proxy::model
