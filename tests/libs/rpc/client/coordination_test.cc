// Transactions, watches, leases, locks and elections against etcd.
#include <future>

#include "real_etcd.h"
#include "scripted_member.h"

namespace truss::client {
namespace {

Client connect_to_etcd(Clock& clock) {
  return must(Client::connect(clock, {real_etcd()->address()}, patient_options()));
}

TEST_CASE("a prefix ends after its last byte that can be incremented") {
  CHECK(Keys::prefix("a\xff").range_end == "b");
  CHECK(Keys::prefix("\xff").range_end == std::string(1, '\0'));
  CHECK(Keys::prefix("").key == std::string(1, '\0'));
}

TEST_CASE("a transaction compares, branches and nests") {
  if (real_etcd() == nullptr) return;
  SystemClock clock;
  Client client = connect_to_etcd(clock);
  const Keys all = Keys::prefix("t/");
  const Txn create{{Compare::absent(all)},
                   {Put{"t/a", "2"}, Put{"t/b", "1"}},
                   {Get{.keys = all, .limit = 1, .sort_by = SortBy::kValue}}};
  const std::int64_t revision = must(commit(client, create)).header.revision;
  const OpResult read = must(commit(client, create)).results.at(0);
  CHECK((read.kvs.at(0).key == "t/b" && read.more && read.count == 2));

  Txn nested{
      {Compare::value("t/a", Is::kGreater, "1"), Compare::exists("t/b"),
       Compare::mod_revision(all, Is::kLess, revision + 1), Compare::lease(all, Is::kNotEqual, 7)},
      {Put{.key = "t/a", .previous = true}, Remove{.keys = "t/b", .previous = true}}};
  const OpResult inner = must(commit(client, {.then = {nested}})).results.at(0);
  CHECK(inner.succeeded);
  CHECK(inner.results.at(0).kvs.at(0).value == "2");
  CHECK(inner.results.at(1).kvs.at(0).value == "1");
  const TxnResult tested = must(commit(client, {.when = {Compare::exists("t/b")}}));
  CHECK((!tested.succeeded && tested.results.empty()));
  for (int level = 0; level < 33; ++level) nested = Txn{.then = {nested}};
  CHECK(code_of(commit(client, nested)) == Code::kInvalidArgument);
}

TEST_CASE("a watch that is not read loses nothing") {
  if (real_etcd() == nullptr) return;
  SystemClock clock;
  ClientOptions options = patient_options();
  options.channel.stream_window_bytes = 65'535;
  Client client(clock, real_etcd()->address(), options);
  Watch watch = must(Watch::start(client, "w", {.previous = true}));
  CHECK(code_of(watch.next(0s)) == Code::kDeadlineExceeded);
  for (int i = 0; i < 8; ++i) REQUIRE(client.put("w", std::string(200'000, 'v')));
  for (std::int64_t version = 0; version < 8;) {
    for (const Event& event : must(watch.next(kPatience))) {
      CHECK(event.previous.value_or(KeyValue()).version == version);
      CHECK(event.kv.version == ++version);
    }
  }
  auto waiting = std::async(std::launch::async, [&] { return code_of(watch.next()); });
  watch.cancel();
  CHECK(waiting.get() == Code::kCanceled);
}

TEST_CASE("candidates lead in turn, and a former leader is fenced") {
  if (real_etcd() == nullptr) return;
  SystemClock clock;
  Client client = connect_to_etcd(clock);
  Mirror observer = must(Leader::observe(client, "e"));
  CHECK(must(observer.next()).empty());
  Leader first = must(Leader::campaign(client, "e", "one", {.ttl = 600s}));
  CHECK(must(observer.next(kPatience)).at(0).value == "one");
  CHECK(code_of(Lock::acquire(client, "e", {600s, 0s})) == Code::kDeadlineExceeded);
  CHECK(code_of(Lock::acquire(client, "e", {600s, 1h, [] { return true; }})) == Code::kCanceled);
  CHECK(must(client.range("e/", "e0")).count == 1);

  auto rival = std::async(std::launch::async,
                          [&] { return Leader::campaign(client, "e", "two", {.ttl = 600s}); });
  eventually([&] { return must(client.range("e/", "e0")).count == 2; });
  CHECK(first.proclaim("still one"));
  CHECK(must(observer.next(kPatience)).at(0).value == "still one");
  CHECK(must(Leader::current(client, "e"))->key == first.key());
  CHECK(client.remove(first.key()));
  const Leader second = must(rival.get());
  CHECK(second.revision() > first.revision());
  CHECK(must(observer.next(kPatience)).at(0).value == "two");
  CHECK_FALSE(must(commit(client, {{first.fence()}, {Put{"fenced"}}})).succeeded);
  CHECK(code_of(first.proclaim("late")) == Code::kAborted);
  CHECK_FALSE(first.held());
}

TEST_CASE("watches and locks outlive their client and its clock") {
  if (real_etcd() == nullptr) return;
  auto clock = std::make_unique<SystemClock>();
  std::optional<Client> client = connect_to_etcd(*clock);
  Watch watch = must(Watch::start(*client, "quiet"));
  Lock lock = must(Lock::acquire(*client, "orphan", {.ttl = 600s}));
  auto watching = std::async(std::launch::async, [&] { return code_of(watch.next()); });
  auto holding = std::async(std::launch::async, [&] { return lock.wait_until_lost(); });
  client.reset();
  clock.reset();
  CHECK(watching.get() == Code::kCanceled);
  CHECK(holding.get());
  CHECK(code_of(lock.release()) == Code::kCanceled);
}

}  // namespace
}  // namespace truss::client
