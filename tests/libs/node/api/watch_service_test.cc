#include <deque>

#include "api_fixture.h"
#include "endpoints/metrics.h"
#include "truss/mvcc/txn.h"

using namespace truss;
using namespace truss::api;
using enum server::CompatLevel;

namespace {

CallInfo info_of(bool is_cache) {
  CallInfo info;
  info.from_watch_cache = is_cache;
  return info;
}

struct Watcher {
  explicit Watcher(SimApi& a, bool is_cache = false) : Watcher(a, info_of(is_cache)) {}
  Watcher(SimApi& a, const CallInfo& info) : api(a), port(std::make_shared<FakePort>()) {
    handler = api.open("/etcdserverpb.Watch/Watch", port, info);
    REQUIRE(handler);
  }
  void send(const etcdpb::WatchRequest& request) {
    handler->on_message(serialize(request));
    api.settle();
  }
  /// Does not let any time pass.
  void request_progress() {
    etcdpb::WatchRequest request;
    request.mutable_progress_request();
    handler->on_message(serialize(request));
  }
  etcdpb::WatchResponse next() {
    auto got = port->take<etcdpb::WatchResponse>();
    REQUIRE(got);
    return *got;
  }
  bool quiet() const { return port->sent.empty(); }

  SimApi& api;
  std::shared_ptr<FakePort> port;
  std::shared_ptr<net::StreamHandler> handler;
};

etcdpb::WatchRequest create(const std::string& key, std::int64_t start = 0) {
  etcdpb::WatchRequest request;
  request.mutable_create_request()->set_key(key);
  request.mutable_create_request()->set_start_revision(start);
  return request;
}

}  // namespace

TEST_CASE("watch: created, events live and from the past, cancel") {
  SimApi api;
  REQUIRE(api.put("k", "1"));
  Watcher w(api);
  w.send(create("k"));
  const auto created = w.next();
  CHECK(created.created());
  CHECK(created.watch_id() == 0);
  CHECK(created.header().revision() == 2);
  CHECK(created.header().cluster_id() == api.server->cluster_id().value());
  w.send(create("k", 1));
  CHECK(w.next().watch_id() == 1);
  const auto past = w.next();
  CHECK(past.watch_id() == 1);
  CHECK(past.events(0).kv().value() == "1");
  REQUIRE(api.put("k", "2"));
  api.settle();
  for (int i = 0; i < 2; ++i) {
    const auto live = w.next();
    CHECK(live.header().revision() == 3);
    CHECK(live.events(0).kv().value() == "2");
  }
  etcdpb::WatchRequest cancel;
  cancel.mutable_cancel_request()->set_watch_id(9);
  w.send(cancel);
  CHECK(w.quiet());
  cancel.mutable_cancel_request()->set_watch_id(0);
  w.send(cancel);
  const auto canceled = w.next();
  CHECK(canceled.canceled());
  CHECK(canceled.watch_id() == 0);
}

TEST_CASE("watch: revisions give the same messages and usage, whether or not they come together") {
  const auto observe = [](bool together) {
    SimApi api;
    std::deque<Watcher> watchers;
    for (const std::int64_t id : {0, 7, 300}) {
      etcdpb::WatchRequest request = create("/");
      request.mutable_create_request()->set_range_end("0");
      request.mutable_create_request()->set_watch_id(id);
      request.mutable_create_request()->set_prev_kv(id != 300);
      watchers.emplace_back(api).send(request);
    }
    mvcc::Store& store = api.server->store();
    store.gather_events(together);
    for (const ByteView key : {"/a/1", "/a/2", "/b/1", "/a/1"})
      REQUIRE(mvcc::apply_put(store, {.key = key, .value = key}));
    REQUIRE(mvcc::apply_delete_range(store, {.key = "/a/", .range_end = "/a0"}));
    REQUIRE(mvcc::apply_put(store, {.key = "/b/1", .value = "last"}));
    store.gather_events(false);
    api.settle();
    std::vector<std::string> seen;
    for (const Watcher& watcher : watchers) {
      CHECK(watcher.port->sent.size() == 7);
      for (const SharedBytes& message : watcher.port->sent) seen.emplace_back(message.view());
    }
    const auto report = api.services->dispatcher.usage().report();
    for (const auto& prefix : report.last_minute.prefixes)
      seen.push_back(std::to_string(prefix.usage.events) + " " +
                     std::to_string(prefix.usage.bytes_out));
    std::sort(seen.end() - std::ssize(report.last_minute.prefixes), seen.end());
    return seen;
  };
  CHECK((observe(true) == observe(false)));
}

TEST_CASE("watch: previous values and filters") {
  SimApi api;
  REQUIRE(api.put("k", "1"));
  Watcher w(api);
  auto request = create("k");
  request.mutable_create_request()->set_prev_kv(true);
  w.send(request);
  CHECK(w.next().created());
  auto deletes_only = create("k");
  deletes_only.mutable_create_request()->add_filters(etcdpb::WatchCreateRequest::NOPUT);
  w.send(deletes_only);
  CHECK(w.next().created());
  REQUIRE(api.put("k", "2"));
  api.settle();
  CHECK(w.next().events(0).prev_kv().value() == "1");
  CHECK(w.quiet());
}

TEST_CASE("watch: refusals") {
  SimApi api;
  Watcher w(api);
  auto empty = create("k");
  empty.mutable_create_request()->set_range_end("a");
  w.send(empty);
  auto refused = w.next();
  CHECK(refused.created());
  CHECK(refused.canceled());
  CHECK(refused.watch_id() == -1);
  CHECK(refused.cancel_reason() == "mvcc: watcher range is empty");
  auto with_id = create("k");
  with_id.mutable_create_request()->set_watch_id(7);
  w.send(with_id);
  CHECK(w.next().watch_id() == 7);
  w.send(with_id);
  refused = w.next();
  CHECK(refused.canceled());
  CHECK(refused.cancel_reason() == "mvcc: duplicate watch ID provided on the WatchStream");
}

TEST_CASE("watch: a negative start is refused") {
  SimApi api;
  Watcher w(api);
  w.send(create("k", -1));
  const auto refused = w.next();
  CHECK(refused.created());
  CHECK(refused.canceled());
  CHECK(refused.watch_id() == -1);
  CHECK(refused.cancel_reason() == "etcdserver: mvcc: required revision has been compacted");
}

TEST_CASE("watch: a start below the compacted revision") {
  SimApi api;
  for (int i = 0; i < 5; ++i) REQUIRE(api.put("k", "v"));
  etcdpb::CompactionRequest compaction;
  compaction.set_revision(4);
  REQUIRE(api.call<etcdpb::CompactionResponse>("/etcdserverpb.KV/Compact", compaction));
  Watcher w(api);
  w.send(create("k", 3));
  CHECK(w.next().created());
  const auto gone = w.next();
  CHECK(gone.canceled());
  CHECK(gone.compact_revision() == 4);
  CHECK(gone.header().revision() == 0);
  CHECK(gone.cancel_reason().empty());
}

TEST_CASE("watch: progress on request and, for quiet watches, by the clock") {
  Options options;
  options.watch_progress_notify_interval = std::chrono::seconds(2);
  SimApi api(k34, options);
  Watcher w(api);
  auto request = create("k");
  request.mutable_create_request()->set_progress_notify(true);
  w.send(request);
  CHECK(w.next().created());
  etcdpb::WatchRequest progress;
  progress.mutable_progress_request();
  w.send(progress);
  CHECK(w.next().watch_id() == -1);
  api.world.run_for(std::chrono::seconds(3));
  const auto report = w.next();
  CHECK(report.watch_id() == 0);
  CHECK(report.events().empty());
  CHECK(report.header().revision() == 1);
}

TEST_CASE("watch: a stream without watches has no progress to report") {
  for (const auto level : {k34, k35}) {
    SimApi api(level);
    Watcher w(api);
    etcdpb::WatchRequest progress;
    progress.mutable_progress_request();
    w.send(progress);
    CHECK(w.quiet());
  }
}

TEST_CASE("watch: a big response is split if the watch allows it") {
  SimApi api;
  Watcher w(api);
  auto request = create("a");
  request.mutable_create_request()->set_range_end("b");
  request.mutable_create_request()->set_fragment(true);
  request.mutable_create_request()->set_start_revision(2);
  for (int i = 0; i < 3; ++i)
    REQUIRE(api.put("a" + std::to_string(i), std::string(1'000'000, 'x')));
  w.send(request);
  CHECK(w.next().created());
  std::vector<std::string> keys;
  bool more = true;
  for (int pieces = 0; more; ++pieces) {
    REQUIRE(pieces < 4);
    const auto piece = w.next();
    more = piece.fragment();
    CHECK(piece.ByteSizeLong() < 2097152);
    for (const auto& event : piece.events()) keys.push_back(event.kv().key());
  }
  CHECK(keys == std::vector<std::string>{"a0", "a1", "a2"});
}

TEST_CASE("watch: a full connection holds responses back, none is lost") {
  SimApi api;
  Watcher w(api);
  w.send(create("k"));
  CHECK(w.next().created());
  w.port->queued = 1u << 20;
  for (int i = 0; i < 200; ++i) REQUIRE(api.put("k", std::to_string(i)));
  api.settle();
  CHECK(w.quiet());
  w.port->queued = 0;
  w.handler->on_writable();
  api.settle();
  int next = 0;
  while (!w.quiet()) {
    const auto response = w.next();
    for (const auto& event : response.events()) {
      CHECK(event.kv().value() == std::to_string(next++));
    }
  }
  CHECK(next == 200);
}

TEST_CASE("watch: while memory is short less waits for a slow client, and none is lost") {
  Options options;
  options.memory_limit = 1;  // this process holds more
  SimApi api(server::CompatLevel::k36, options);
  Watcher w(api);
  w.send(create("k"));
  CHECK(w.next().created());
  w.port->queued = kUnsentWhenShort;
  REQUIRE(api.put("k", "late"));
  api.settle();
  CHECK(w.quiet());
  w.port->queued = 0;
  w.handler->on_writable();
  api.settle();
  CHECK(w.next().events(0).kv().value() == "late");
}

TEST_CASE("watch: a change goes to each of many watches alike, however little room there is") {
  SimApi api;
  Watcher w(api);
  for (int i = 0; i < 200; ++i) {
    w.send(create("k"));
    CHECK(w.next().created());
  }
  for (const std::size_t room : {std::size_t{1} << 20, std::size_t{200}, std::size_t{1}}) {
    w.port->queued = (std::size_t{1} << 20) - room;
    REQUIRE(api.put("k", std::to_string(room)));
    api.settle();
    for (int i = 0; i < 200; ++i) {
      const auto response = w.next();
      CHECK(response.watch_id() == i);
      CHECK(response.events(0).kv().value() == std::to_string(room));
    }
    CHECK(w.quiet());
  }
}

TEST_CASE("watch: malformed input ends the stream, not the others") {
  SimApi api;
  Watcher bad(api);
  Watcher good(api);
  good.send(create("k"));
  CHECK(good.next().created());
  bad.handler->on_message(SharedBytes::copy("\x0a\xff"));
  api.settle();
  REQUIRE(bad.port->finished);
  CHECK(bad.port->finished->code == Code::kInternal);
  CHECK(bad.port->finished->message ==
        "grpc: failed to unmarshal the received message unexpected EOF");
  REQUIRE(api.put("k", "v"));
  api.settle();
  CHECK(good.next().events_size() == 1);
}

TEST_CASE("a stream that its client ends is counted as handled, once") {
  SimApi api;
  const auto handled = [&](const char* path, Code code) {
    const auto& counters = api.services->methods.find(path)->counters;
    return counters.handled[static_cast<std::size_t>(code)].load();
  };
  constexpr auto kWatch = "/etcdserverpb.Watch/Watch";
  constexpr auto kKeepAlive = "/etcdserverpb.Lease/LeaseKeepAlive";
  const auto left = api.open(kWatch, std::make_shared<FakePort>());
  const auto late = api.open(kWatch, std::make_shared<FakePort>());
  const auto renewed = api.open(kKeepAlive, std::make_shared<FakePort>());
  CHECK(handled(kWatch, Code::kCanceled) == 0);
  left->on_done({Code::kCanceled, "context canceled"});
  late->on_done({Code::kDeadlineExceeded, "context deadline exceeded"});
  CHECK(handled(kWatch, Code::kCanceled) == 1);
  CHECK(handled(kWatch, Code::kDeadlineExceeded) == 1);
  renewed->on_half_close();
  renewed->on_done({Code::kOk, ""});
  CHECK(handled(kKeepAlive, Code::kOk) == 1);
  api.handlers.clear();
}

TEST_CASE("a stream counts as failed only if a message cannot be received or sent") {
  SimApi api;
  const auto exports = [&](const std::string& sample) {
    const HealthCounters health;
    return metrics_scrape(api.services->context, api.services->dispatcher, health)
               .find("etcd_network_server_stream_failures_total" + sample) != std::string::npos;
  };
  constexpr auto kWatch = "/etcdserverpb.Watch/Watch";
  const auto port = std::make_shared<FakePort>();
  api.open(kWatch, port)->on_done({Code::kCanceled, "context canceled"});
  CHECK_FALSE(exports(""));
  api.open(kWatch, port)->on_done({Code::kResourceExhausted, "the request is too large"});
  CHECK(exports(R"({API="watch",Type="receive"} 1)"));
  const auto unread = api.open(kWatch, port);
  port->queued = 1;
  unread->on_done({Code::kResourceExhausted, "the client is not reading its responses"});
  CHECK(exports(R"({API="watch",Type="send"} 1)"));
  api.handlers.clear();
  api.open("/etcdserverpb.Lease/LeaseKeepAlive", std::make_shared<FakePort>())
      ->on_message(SharedBytes::copy("\x0a\xff"));
  CHECK(exports(R"({API="lease-keepalive",Type="receive"} 1)"));
}

TEST_CASE("watch: a client that does not read is not read, and gets every response later") {
  SimApi api;
  Watcher w(api);
  w.port->queued = 1u << 20;
  int requests = 0;
  for (; !w.port->paused && requests < 5000; ++requests) {
    w.handler->on_message(serialize(create("k")));
    api.world.run_until_idle();
  }
  CHECK(w.port->paused);
  CHECK(api.server->store().watch_stats().watchers <= 256);
  w.port->queued = 0;
  w.handler->on_writable();
  api.settle();
  CHECK_FALSE(w.port->paused);
  for (int i = 0; i < requests; ++i) REQUIRE(w.next().watch_id() == i);
}

TEST_CASE("watch: a live event passes another stream's large response, which keeps its order") {
  SimApi api;
  Watcher heavy(api);
  Watcher light(api);
  for (int i = 0; i < 8; ++i) REQUIRE(api.put("large", std::string(100'000, 'v')));
  light.send(create("k"));
  CHECK(light.next().created());
  api.threads.thread("api-events-0").hang(true);
  heavy.send(create("large", 1));
  CHECK(heavy.next().created());
  REQUIRE(api.put("large", "later"));
  REQUIRE(api.put("k", "v"));
  api.settle();
  CHECK(light.next().events_size() == 1);
  CHECK(heavy.quiet());
  api.threads.thread("api-events-0").hang(false);
  api.settle();
  CHECK(heavy.next().events_size() == 8);
  CHECK(heavy.next().events(0).kv().value() == "later");
}

TEST_CASE("watch: only a watch cache is told of the revisions that follow its progress request") {
  using std::chrono::milliseconds;
  for (const bool is_cache : {true, false}) {
    SimApi api;
    Watcher w(api, is_cache);
    w.send(create("quiet"));
    CHECK(w.next().created());
    w.request_progress();
    api.world.run_for(milliseconds(100));
    CHECK(w.next().header().revision() == 1);
    CHECK(w.quiet());
    REQUIRE(api.put("other", "v"));
    api.world.run_for(milliseconds(6));
    if (is_cache) {
      const auto report = w.next();
      CHECK(report.watch_id() == -1);
      CHECK(report.header().revision() == 2);
    }
    api.world.run_for(milliseconds(50));
    REQUIRE(api.put("other", "v"));
    api.settle();
    CHECK(w.quiet());
  }
}

TEST_CASE("watch: a current watch cache is recognized by its options and by Kubernetes' keys") {
  struct Signs {
    bool require_leader;
    bool progress_notify;
    std::string watched;
    std::string stored;
    bool is_cache;
  };
  for (const Signs& signs : {Signs{true, true, "/registry/pods/", "other", true},
                             Signs{true, true, "/custom/pods/", "compact_rev_key", true},
                             Signs{true, true, "/app/config", "/registry/pods/a", false},
                             Signs{false, true, "/registry/pods/", "compact_rev_key", false},
                             Signs{true, false, "/registry/pods/", "compact_rev_key", false}}) {
    SimApi api;
    REQUIRE(api.put(signs.stored, "v"));
    CallInfo info;
    info.require_leader = signs.require_leader;
    Watcher w(api, info);
    auto request = create(signs.watched);
    request.mutable_create_request()->set_progress_notify(signs.progress_notify);
    w.send(request);
    CHECK(w.next().created());
    w.request_progress();
    api.world.run_for(std::chrono::milliseconds(10));
    CHECK(w.next().header().revision() == 2);
    REQUIRE(api.put("other", "v"));
    api.world.run_for(std::chrono::milliseconds(6));
    CHECK(w.quiet() != signs.is_cache);
  }
}

TEST_CASE("watch: progress for a watch cache has a bounded rate, and never passes an event") {
  SimApi api;
  Watcher w(api, true);
  w.send(create("k"));
  CHECK(w.next().created());
  const MonoTime start = api.world.clock().now();
  constexpr int kPuts = 600;
  constexpr int kRequests = 10;
  for (int i = 0; i < kPuts; ++i) {
    if (i % (kPuts / kRequests) == 0) w.request_progress();
    // The first watch overflows its queue while the connection is full. The second one starts late.
    if (i == 100 || i == 400) w.port->queued = i == 100 ? 1 << 20 : 0;
    if (i == 400) w.handler->on_writable();
    if (i == 450) w.handler->on_message(serialize(create("k", 2)));
    REQUIRE(api.put("k", "v"));
    api.world.run_for(std::chrono::microseconds(500));
  }
  const Duration took = api.world.clock().now() - start;
  api.settle();
  std::vector<std::int64_t> seen = {1};
  int reports = 0;
  while (!w.quiet()) {
    const auto response = w.next();
    if (response.created()) seen.push_back(1);
    for (const auto& event : response.events())
      REQUIRE(event.kv().mod_revision() ==
              ++seen.at(static_cast<std::size_t>(response.watch_id())));
    if (response.watch_id() != -1) continue;
    REQUIRE(response.header().revision() <= std::ranges::min(seen));
    ++reports;
  }
  CHECK(seen == std::vector<std::int64_t>(2, kPuts + 1));
  CHECK(reports > kRequests);
  CHECK(reports <= kRequests + took / std::chrono::milliseconds(5));
}

TEST_CASE(
    "watch: streams share the encoding of an event, also if they replay it at different times") {
  struct SeriesPort final : StreamPort {
    std::size_t send(SharedBytes) override { return 0; }
    std::size_t send_series(const net::MessageSeries& messages) override {
      sent.push_back(messages);
      return 0;
    }
    std::size_t queued_bytes() const override { return queued; }
    void finish(Error) override {}
    void pause_receiving(bool) override {}
    bool cancelled() const override { return false; }
    std::vector<net::MessageSeries> sent;
    std::size_t queued = 0;
  };
  SimApi api;
  const Method& watch = *api.services->methods.find("/etcdserverpb.Watch/Watch");
  std::vector<std::shared_ptr<SeriesPort>> ports(128);
  for (auto& port : ports) {
    port = std::make_shared<SeriesPort>();
    api.handlers.push_back(api.services->dispatcher.open(watch, {}, port));
    api.handlers.back()->on_message(serialize(create("k")));
  }
  api.settle();
  REQUIRE(api.put("k", std::string(4000, 'v')));
  api.settle();
  for (const auto& port : ports) {
    REQUIRE(port->sent.size() == 1);
    REQUIRE((port->sent[0].tail().data() == ports[0]->sent[0].tail().data()));
  }
  REQUIRE(api.put("large", std::string(100'000, 'v')));
  for (const std::size_t i : {0U, 1U}) {
    ports[i]->queued = 100'000;
    api.handlers[i]->on_message(serialize(create("large", 1)));
    api.settle();
    REQUIRE(ports[i]->sent.size() == 2);
  }
  CHECK((ports[0]->sent[1].tail().data() == ports[1]->sent[1].tail().data()));
}

TEST_CASE("watch: only a shortage of memory makes a replay's responses smaller") {
  for (const std::uint64_t used_mib : {10U, 50U, 70U}) {
    CAPTURE(used_mib);
    Options options;
    options.memory_limit = 64 << 20;
    options.memory_used = [used_mib] { return used_mib << 20; };
    SimApi api(k36, options);
    for (int i = 0; i < 100; ++i) REQUIRE(api.put("k", std::string(4000, 'v')));
    std::deque<Watcher> watchers;
    for (int i = 0; i < 300; ++i) watchers.emplace_back(api);
    watchers.front().send(create("k", 2));
    CHECK(watchers.front().next().created());
    int events = 0;
    while (!watchers.front().quiet()) {
      const int size = watchers.front().next().events_size();
      CHECK((used_mib < 32 ? size == 100 : size < 10));
      events += size;
    }
    CHECK(events == 100);
  }
}

TEST_CASE("watch: a client's watches may still grow a little after others have filled the memory") {
  std::uint64_t used = 10 << 20;
  Options options;
  options.memory_limit = 64 << 20;
  options.memory_used = [&used] { return used; };
  SimApi api(k36, options);
  Watcher proxy(api);
  int count = 0;
  const auto adds = [&](int watches) {
    bool is_accepted = true;
    for (int i = 0; i < watches; ++i) {
      proxy.send(create(std::to_string(count++) + std::string(2'000, 'k')));
      is_accepted = !proxy.next().canceled() && is_accepted;
    }
    return is_accepted;
  };
  REQUIRE(adds(200));
  used = 80 << 20;
  api.world.run_for(std::chrono::seconds(7));
  std::deque<net::MemoryAccount::Charge> others;
  for (int i = 0; i < 400; ++i) {
    others.emplace_back(api.services->context.memory, net::MemoryAccount::Kind::kStreams,
                        "10.0.0.9:" + std::to_string(i));
    REQUIRE(others.back().grow_to(24 << 10));
  }
  CHECK(adds(4));
  CHECK_FALSE(adds(10));
}

TEST_CASE("watch: no watch waits while a large response fills the memory") {
  std::uint64_t used = 10 << 20;
  Options options;
  options.memory_limit = 64 << 20;
  options.memory_used = [&used] { return used; };
  SimApi api(k36, options);
  REQUIRE(api.put("k", std::string(60'000, 'v')));
  const std::size_t room = 45'438'294;  // Five sixths of the limit are usable.
  const std::size_t bytes = room - (1 << 20);
  auto list = api.services->context.memory->try_claim({.bytes = bytes});
  REQUIRE(list);
  used += bytes;
  list->allocated(bytes);
  Watcher replaying(api);
  Watcher live(api);
  replaying.send(create("k", 2));
  live.send(create("k"));
  REQUIRE(api.put("k", "new"));
  api.settle();
  CHECK(live.port->sent.size() == 2);
  CHECK(replaying.next().created());
  CHECK(replaying.next().events(0).kv().value().size() == 60'000);
  CHECK(api.services->context.memory->counts().waiting == 0);
}
