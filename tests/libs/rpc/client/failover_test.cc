// Failover, resumption and lease timing, against scripted members.
#include <filesystem>

#include "scripted_member.h"
#include "truss/test_support/temp_dir.h"

namespace truss::client {
namespace {

/// A client that uses `first`, however slow the machine is, until `second` is enabled.
struct TwoMembers {
  Client connect() {
    second.fail_with("KV/Txn", "starting");
    return must(Client::connect(first.clock, {first.address, second.address}, patient_options()));
  }
  /// Enables `second` when `first` gets the request, and then runs `script`.
  void on_first(const std::string& method, const ScriptedMember::Script& script) {
    first.on(method, [=, this](ByteView request, net::ServerStream& to) {
      second.on("KV/Txn", nullptr);
      script(request, to);
    });
  }
  void first_fails(const std::string& method, const std::string& message) {
    on_first(method, [=](ByteView, net::ServerStream& to) {
      to.finish({Code::kUnavailable, message});
    });
  }

  ScriptedMember second;
  ScriptedMember first;
  Client client = connect();
};

TEST_CASE_FIXTURE(TwoMembers, "a write with an unknown outcome is reported and not repeated") {
  first_fails("KV/Put", "etcdserver: request timed out");
  const auto put = client.put("k", "v");
  REQUIRE_FALSE(put);
  CHECK(Client::outcome_unknown(put.error()));
  CHECK(first.calls("KV/Put") + second.calls("KV/Put") == 1);
}

TEST_CASE("a transaction with a nested write is not repeated") {
  std::atomic<int> writes = 0;
  ScriptedMember member;
  member.on("KV/Txn", [&](ByteView request, net::ServerStream& to) {
    if (!request.empty() && ++writes == 1) return to.finish({Code::kUnavailable, "lost"});
    member.send(to, etcdserverpb::TxnResponse());
    to.finish({Code::kOk, {}});
  });
  Client client = must(Client::connect(member.clock, {member.address}, patient_options()));
  CHECK(code_of(commit(client, {.then = {Txn{.otherwise = {Remove{"k"}}}}})) == Code::kUnavailable);
  CHECK(writes == 1);
}

TEST_CASE_FIXTURE(TwoMembers, "a write that was rejected before its proposal fails over") {
  SUBCASE("no leader") { first_fails("KV/Put", "etcdserver: no leader"); }
  SUBCASE("a local fault") {
    first_fails("KV/Put", "this member is not serving clients: catching up; use another member");
  }
  CHECK(client.put("k", "v"));
  CHECK(second.calls("KV/Put") == 1);
}

TEST_CASE_FIXTURE(TwoMembers, "a read leaves a member that has become silent") {
  first.ignore("KV/Range");
  first.ignore("KV/Txn");
  second.on("KV/Txn", nullptr);
  CHECK(client.get("k"));
}

TEST_CASE_FIXTURE(TwoMembers, "maintenance calls stay with their member") {
  first.stop();
  second.on("KV/Txn", nullptr);
  CHECK(client.get("k"));
  CHECK(client.endpoint() == first.address);
  CHECK(code_of(client.status()) == Code::kUnavailable);
  CHECK(code_of(client.hash_kv()) == Code::kUnavailable);
  CHECK(code_of(client.defragment()) == Code::kUnavailable);
  CHECK(client.snapshot([](const auto&) { return Result<>(); }));
}

TEST_CASE_FIXTURE(TwoMembers, "a begun snapshot does not switch members") {
  on_first("Maintenance/Snapshot", [this](ByteView, net::ServerStream& to) {
    first.send(to, etcdserverpb::SnapshotResponse());
    to.finish({Code::kUnavailable, "stopping"});
  });
  CHECK(code_of(client.snapshot([](const auto&) { return Result<>(); })) == Code::kUnavailable);
  CHECK(first.calls("Maintenance/Snapshot") + second.calls("Maintenance/Snapshot") == 1);
}

TEST_CASE("another cluster gets no request, even at the address of a former member") {
  const test_support::TempDir directory;
  const std::string address = "unix:" + directory.path() + "/socket";
  SystemClock clock;
  std::optional<ScriptedMember> member(std::in_place, 1, net::ListenAddress{address});
  Client client = must(Client::connect(clock, {address}, patient_options()));
  CHECK(code_of(Client::connect(clock, {address}, patient_options(), 2)) == Code::kUnavailable);
  member.emplace(2, net::ListenAddress{address});
  std::thread reader([&] { CHECK(client.get("k")); });
  eventually([&] { return member->calls("KV/Txn") >= 2; });
  CHECK(member->calls("KV/Range") == 0);
  member.emplace(1, net::ListenAddress{address});
  reader.join();
}

TEST_CASE("another cluster gets no write after the server has asked for a new connection") {
  const test_support::TempDir directory;
  const std::string path = directory.path() + "/socket";
  const net::ListenAddress at{"unix:" + path};
  ScriptedMember former(1, at);
  Client client = must(Client::connect(former.clock, {at.address}, patient_options()));
  std::filesystem::remove(path);
  std::optional<ScriptedMember> member(std::in_place, 2, at);
  std::atomic<bool> done = false;
  std::thread writer([&] {
    while (!done) (void)client.put("k", "v");  // The shutdown may interrupt a write.
  });
  former.shut_down();
  eventually([&] { return member->calls("KV/Txn") >= 2; });
  CHECK(member->calls("KV/Put") == 0);
  done = true;
  member.emplace(1, at);
  writer.join();
}

/// Each stream sends two revisions of a history that ends at `last`, and then breaks.
void serve_history(ScriptedMember& member, std::int64_t last, std::int64_t compacted = 0) {
  member.on("Watch/Watch", [=, &member](ByteView bytes, net::ServerStream& to) {
    etcdserverpb::WatchRequest request;
    CHECK(request.ParseFromString(std::string(bytes)));
    const std::int64_t start = request.create_request().start_revision();
    etcdserverpb::WatchResponse response;
    response.set_created(true);
    member.send(to, response);
    response.Clear();
    if (start < compacted) response.set_compact_revision(compacted);
    for (auto at = start; start >= compacted && at <= std::min(start + 1, last); ++at)
      response.add_events()->mutable_kv()->set_mod_revision(at);
    if (response.ByteSizeLong() > 0) member.send(to, response);
    to.finish({Code::kUnavailable, "broken"});
  });
}

TEST_CASE_FIXTURE(TwoMembers, "a watch resumes exactly, and reports a lost history") {
  serve_history(first, 8);
  Watch watch = must(Watch::start(client, "k", {.start_revision = 5}));
  for (std::int64_t expected = 5; expected <= 8;) {
    for (const Event& event : must(watch.next(kPatience)))
      CHECK(event.kv.mod_revision == expected++);
  }
  SUBCASE("a compaction at the next revision, whose deletions an old etcd drops") {
    etcdserverpb::StatusResponse status;
    status.set_version("3.5.17");
    first.respond("Maintenance/Status", status);
    serve_history(first, 8, 9);
    CHECK(code_of(watch.next(kPatience)) == Code::kOutOfRange);
    CHECK(watch.compact_revision() == 9);
  }
  SUBCASE("the same compaction on a server that keeps those deletions") {
    etcdserverpb::StatusResponse status;
    status.set_version("3.5.18");
    first.respond("Maintenance/Status", status);
    serve_history(first, 9, 9);
    CHECK(must(watch.next(kPatience)).at(0).kv.mod_revision == 9);
  }
  SUBCASE("a restore") {
    first.revision = 3;
    CHECK(code_of(watch.next(kPatience)) == Code::kDataLoss);
  }
}

TEST_CASE_FIXTURE(TwoMembers, "a watch reports a later compaction at its start revision") {
  serve_history(first, 0);
  Watch watch = must(Watch::start(client, "k", {.start_revision = 11}));
  serve_history(first, 0, 11);
  CHECK(code_of(watch.next(kPatience)) == Code::kOutOfRange);
}

TEST_CASE_FIXTURE(TwoMembers, "a mirror reads all keys again after an interruption") {
  etcdserverpb::RangeResponse listing;
  listing.add_kvs()->set_key("old");
  first.respond("KV/Range", listing);
  serve_history(first, 0);
  Mirror mirror = must(Mirror::start(client, Keys::prefix("")));
  CHECK(must(mirror.next()).at(0).key == "old");
  listing.mutable_kvs(0)->set_key("new");
  first.respond("KV/Range", listing);
  first.revision = 20;
  SUBCASE("a compaction") { serve_history(first, 0, 20); }
  SUBCASE("a restored cluster that has passed the old revision") {}
  const auto keys = must(mirror.next(kPatience));
  REQUIRE(keys.size() == 1);
  CHECK(keys[0].key == "new");
}

struct SteppedClock final : Clock {
  MonoTime now() const override { return MonoTime(time.load()); }
  WallTime wall() const override { return {}; }
  std::atomic<Duration> time{};
};

TEST_CASE("a failed revocation is repeated in the background") {
  SteppedClock clock;
  ScriptedMember member;
  etcdserverpb::LeaseGrantResponse response;
  response.set_ttl(1);
  member.respond("Lease/LeaseGrant", response);
  member.fail_with("Lease/LeaseRevoke", "etcdserver: no leader");
  Client client(clock, member.address, patient_options());
  REQUIRE_FALSE(must(Lease::grant(client, 1s)).release());
  clock.time = 2s;  // This ends the retries of release() itself.
  REQUIRE(client.status());
  const int attempts = member.calls("Lease/LeaseRevoke");
  eventually([&] {
    clock.time = clock.time.load() + 2ms;
    return member.calls("Lease/LeaseRevoke") > attempts + 2;
  });
}

TEST_CASE("a lease lasts no longer than its renewal has promised") {
  SteppedClock clock;
  ScriptedMember member;
  etcdserverpb::LeaseGrantResponse response;
  response.set_ttl(2);
  member.respond("Lease/LeaseGrant", response);
  response.set_ttl(1);
  member.respond("Lease/LeaseKeepAlive", response);
  Client client(clock, member.address, patient_options());
  const Lease lease = must(Lease::grant(client, 2s));
  REQUIRE(client.status());  // After a round trip, the client has set its timer.
  clock.time = 900ms;
  eventually([&] { return member.calls("Lease/LeaseKeepAlive") > 0; });
  for (int i = 0; i < 2; ++i) REQUIRE(client.status());
  clock.time = 1900ms;
  CHECK_FALSE(lease.held());
}

TEST_CASE("a lock counts from the sending of its last renewal that the current leader has seen") {
  SteppedClock clock;
  ScriptedMember member;
  etcdserverpb::LeaseGrantResponse lease;  // A renewal's response has the same fields.
  lease.set_ttl(1);
  lease.mutable_header()->set_raft_term(2);
  member.respond("Lease/LeaseGrant", lease);
  member.on("Lease/LeaseKeepAlive", [&, lease](ByteView, net::ServerStream& to) {
    if (clock.time.load() != 400ms) return;
    clock.time = 450ms;
    member.send(to, lease);
  });
  etcdserverpb::TxnResponse won;
  won.set_succeeded(true);
  won.add_responses();
  member.respond("KV/Txn", won);
  etcdserverpb::RangeResponse key;
  key.add_kvs()->set_create_revision(member.revision);
  Duration end = 900ms;
  SUBCASE("a replaced leader") { key.mutable_header()->set_raft_term(3); }
  SUBCASE("the same leader") {
    key.mutable_header()->set_raft_term(2);
    end += 400ms;
  }
  member.respond("KV/Range", key);

  Client client(clock, member.address, patient_options());
  const Lock lock = must(Lock::acquire(client, "l", {.ttl = 1s}));
  clock.time = 400ms;
  eventually([&] { return member.calls("KV/Range") == 1; });
  // After two round trips, the client has handled the earlier response.
  for (int i = 0; i < 2; ++i) REQUIRE(client.status());
  clock.time = end - 1ms;
  CHECK(lock.held());
  clock.time = end;
  CHECK_FALSE(lock.held());
  CHECK(lock.wait_until_lost());
}

}  // namespace
}  // namespace truss::client
