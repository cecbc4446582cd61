#include "truss/auth/password_workers.h"

#include <doctest/doctest.h>

#include <optional>
#include <vector>

#include "truss/common/testing/sim_runtime.h"

using namespace truss;
using namespace truss::auth;

namespace {

PasswordOptions cheap() {
  PasswordOptions options;
  options.cost = 4;
  return options;
}

/// Runs a check to completion and counts the tasks that it needed. No task runs on a cache hit.
struct Asker {
  truss::testing::SimRuntime& runtime;
  PasswordWorkers& workers;
  std::uint64_t hashed = 0;

  bool check(std::string_view user, std::string_view hash, const std::string& password) {
    runtime.run_until_idle();
    const std::uint64_t before = runtime.tasks_run();
    std::optional<bool> right;
    workers.check(user, hash, password, [&](Result<bool> result) { right = result.value(); });
    runtime.run_until_idle();
    hashed = runtime.tasks_run() - before;
    return right.value();
  }
};

}  // namespace

TEST_CASE(
    "a correct password is cached until a minute after its last use, and a wrong one is never "
    "cached") {
  truss::testing::SimRuntime runtime(1);
  PasswordWorkers workers(runtime, cheap());
  Asker ask{runtime, workers};
  const std::string hash = hash_password("secret", 4).value();
  CHECK(ask.check("alice", hash, "secret"));
  CHECK(ask.hashed > 0);
  CHECK(ask.check("alice", hash, "secret"));
  CHECK(ask.hashed == 0);
  for (int attempt = 0; attempt < 2; ++attempt) {
    CHECK_FALSE(ask.check("alice", hash, "wrong"));
    CHECK(ask.hashed > 0);
    CHECK_FALSE(ask.check("nobody", "", "secret"));
    CHECK(ask.hashed > 0);
  }
  runtime.run_for(std::chrono::seconds(40));
  CHECK(ask.check("alice", hash, "secret"));
  runtime.run_for(std::chrono::seconds(40));
  CHECK(ask.check("alice", hash, "secret"));
  CHECK(ask.hashed == 0);
  runtime.run_for(std::chrono::seconds(61));
  CHECK(ask.check("alice", hash, "secret"));
  CHECK(ask.hashed > 0);
}

TEST_CASE("a new hash invalidates the cached check") {
  truss::testing::SimRuntime runtime(1);
  PasswordWorkers workers(runtime, cheap());
  Asker ask{runtime, workers};
  CHECK(ask.check("alice", hash_password("secret", 4).value(), "secret"));
  CHECK_FALSE(ask.check("alice", hash_password("changed", 4).value(), "secret"));
}

TEST_CASE("thousands of concurrent checks of one password share one hash") {
  truss::testing::SimRuntime runtime(1);
  PasswordOptions options = cheap();
  options.max_waiting = 1;
  PasswordWorkers workers(runtime, options);
  const std::string hash = hash_password("secret", 4).value();
  int in = 0;
  for (int client = 0; client < 10'000; ++client) {
    workers.check("alice", hash, "secret",
                  [&](Result<bool> right) { in += right.value() ? 1 : 0; });
  }
  runtime.run_until_idle();
  CHECK(in == 10'000);
}

TEST_CASE("requests fail when the queue is full or they have waited too long") {
  truss::testing::SimRuntime runtime(1);
  PasswordOptions options = cheap();
  options.max_waiting = 2;
  PasswordWorkers workers(runtime, options);
  std::vector<std::string> answers;
  const auto note = [&](Result<std::string> hash) {
    answers.push_back(hash ? "hash" : hash.error().message);
  };
  for (int i = 0; i < 3; ++i) workers.hash("x", note);
  CHECK(answers == std::vector<std::string>{"etcdserver: too many requests"});
  runtime.clock().advance(std::chrono::seconds(6));
  runtime.run_until_idle();
  CHECK(answers.back() == "etcdserver: request timed out");
  workers.hash("x", note);
  workers.stop();
  CHECK(answers.back() == "etcdserver: server stopped");
  CHECK(answers.size() == 4);
}

TEST_CASE("a login passes a flood of others, even when the queue is full") {
  truss::testing::SimRuntime runtime(1);
  PasswordOptions options = cheap();
  options.threads = 1;
  options.max_waiting = 8;
  PasswordWorkers workers(runtime, options);
  int checked = 0;
  int rejected = 0;
  const auto note = [&](Result<bool> right) { ++(right ? checked : rejected); };
  SUBCASE("of many users at another address") {
    for (int i = 0; i < 20; ++i) workers.check(std::to_string(i), "", "x", note, "10.0.0.2");
  }
  SUBCASE("of another user at the same address") {
    for (int i = 0; i < 20; ++i) workers.check("bob", "", std::to_string(i), note, "10.0.0.1");
  }
  std::optional<int> checked_before;
  const auto done = [&](Result<bool> right) {
    if (right.value()) checked_before = checked;
  };
  workers.check("alice", hash_password("secret", 4).value(), "secret", done, "10.0.0.1");
  runtime.run_until_idle();
  CHECK(checked_before == 1);
  CHECK(checked == 7);
  CHECK(rejected == 13);
}

TEST_CASE("requests after the stop fail because the server has stopped") {
  truss::testing::SimRuntime runtime(1);
  PasswordWorkers workers(runtime, cheap());
  workers.stop();
  std::vector<std::string> errors;
  const auto note = [&](const auto& result) {
    errors.push_back(result ? "none" : result.error().message);
  };
  workers.hash("x", note);
  workers.check("alice", "", "x", note);
  CHECK(errors == std::vector<std::string>(2, "etcdserver: server stopped"));
}

TEST_CASE("only a flood of logins is hashed at a low priority") {
  truss::testing::SimRuntime runtime(1);
  PasswordOptions options = cheap();
  options.flood_after = 4;
  int yielded = 0;
  options.on_spare_thread = [&] { ++yielded; };
  PasswordWorkers workers(runtime, options);
  const auto log_in_together = [&](int users) {
    yielded = 0;
    for (int i = 0; i < users; ++i) workers.check(std::to_string(i), "", "x", [](Result<bool>) {});
    runtime.run_until_idle();
    return yielded;
  };
  for (int round = 0; round < 4; ++round) CHECK(log_in_together(2) == 0);
  const int during_flood = log_in_together(30);
  CHECK(during_flood > 0);
  CHECK(during_flood < 26);
  CHECK(log_in_together(4) == 0);
}
