// An application of the client library, which prints what it sees until it is killed.
// Usage: client_driver watch|write|lock|lead|crowd|lag|member|idle ENDPOINT...
#include <algorithm>
#include <iostream>
#include <thread>

#include "truss/client/election.h"

namespace {

using namespace truss;
using namespace truss::client;
using namespace std::chrono_literals;

template <class... Words>
void print(const Words&... words) {
  ((std::cout << words << ' '), ...) << std::endl;
}

Result<> watch_everything(Client& client) {
  TRUSS_ASSIGN(Watch watch, Watch::start(client, Keys::prefix(""), {.start_revision = 1}));
  for (;;) {
    TRUSS_ASSIGN(const auto events, watch.next());
    for (const auto& [deleted, kv, previous] : events)
      print(kv.mod_revision, deleted ? "DELETE" : "PUT", kv.key, kv.value);
  }
}

[[noreturn]] void write_numbers(Client& client) {
  for (int number = 0;; ++number, std::this_thread::sleep_for(30ms)) {
    const std::string value = std::to_string(number);
    const auto done = commit(client, {.then = {Put{"number", value}, Put{"copy", value}}});
    print(done                                    ? "applied"
          : Client::outcome_unknown(done.error()) ? "unknown"
                                                  : "rejected",
          value, done ? "" : done.error().message);
  }
}

/// Writes without looking at held(), so that only the fence protects the key.
[[noreturn]] void write_under_lock(Client& client) {
  for (;; std::this_thread::sleep_for(30ms)) {
    const auto lock = Lock::acquire(client, "lock", {.ttl = 3s});
    if (!lock) print("failed", lock.error().message);
    for (int i = 0; lock && i < 4; ++i, std::this_thread::sleep_for(30ms)) {
      const auto done = commit(client, {{lock->fence()}, {Put{"fenced/library", lock->key()}}});
      if (done) print(done->succeeded ? "applied" : lock->held() ? "surprised" : "fenced");
    }
  }
}

Result<> lead(Client& client) {
  TRUSS_ASSIGN(const Leader leader, Leader::campaign(client, "election", "library", {.ttl = 60s}));
  print("elected");
  std::cin.get();
  return {};
}

/// Holds a lock, 300 watches and 300 leases until the input ends, and then checks all of them.
Result<> crowd(Client& client) {
  TRUSS_ASSIGN(const Lock lock, Lock::acquire(client, "lock"));
  std::vector<Watch> watches;
  std::vector<Lease> leases;
  while (watches.size() < 300) {
    TRUSS_ASSIGN(Watch watch, Watch::start(client, "key"));
    TRUSS_ASSIGN(Lease lease, Lease::grant(client, 10s));
    watches.push_back(std::move(watch));
    leases.push_back(std::move(lease));
  }
  print("ready");
  std::cin.get();
  TRUSS_TRY(client.put("key", "value"));
  for (Watch& watch : watches) TRUSS_TRY(watch.next());
  print("lock", lock.held(), "leases", std::ranges::count_if(leases, &Lease::held));
  return {};
}

/// Reads one watch after each write, and another only after 40 MB.
Result<> lag(Client& client) {
  TRUSS_ASSIGN(Watch unread, Watch::start(client, "large"));
  TRUSS_ASSIGN(Watch prompt, Watch::start(client, "large"));
  for (int i = 0; i < 80; ++i) {
    TRUSS_TRY(client.put("large", std::string(500'000, 'v')));
    TRUSS_TRY(prompt.next());
  }
  for (std::int64_t version = 0; version < 80;) {
    TRUSS_ASSIGN(const auto events, unread.next());
    for (const Event& event : events) print(version = event.kv.version);
  }
  return {};
}

/// Prints which member serves reads, for as long as a lock is held.
Result<> follow_member(Client& client) {
  TRUSS_ASSIGN(const Lock lock, Lock::acquire(client, "lock", {.ttl = 30s}));
  while (!lock.wait_until_lost(100ms)) {
    if (const auto read = client.range("key", {})) print("member", read->header.member_id);
  }
  return fail(Code::kAborted, "the lock was lost");
}

Result<> idle() {
  print("ready");
  std::cin.get();
  return {};
}

Result<> run(const std::string& role, const std::vector<std::string>& endpoints) {
  SystemClock clock;
  auto client = Client::connect(clock, endpoints);
  while (!client || !client->authenticate("root", "secret")) {
    std::this_thread::sleep_for(100ms);
    client = Client::connect(clock, endpoints);
  }
  if (role == "write") write_numbers(*client);
  if (role == "lock") write_under_lock(*client);
  if (role == "crowd") return crowd(*client);
  if (role == "idle") return idle();
  if (role == "lag") return lag(*client);
  if (role == "member") return follow_member(*client);
  return role == "lead" ? lead(*client) : watch_everything(*client);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 3) return 2;
  const Result<> status = run(argv[1], {argv + 2, argv + argc});
  if (!status) print("error", status.error().message);
  return status ? 0 : 1;
}
