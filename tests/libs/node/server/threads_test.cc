#include <doctest/doctest.h>

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <vector>

#include "truss/common/coding.h"
#include "truss/common/forwarding_files.h"
#include "truss/common/testing/memory_logger.h"
#include "truss/server/server.h"
#include "truss/test_support/temp_dir.h"

using namespace truss;
using namespace truss::server;

namespace {

/// Counts things down and lets a thread wait for the last.
class Latch {
 public:
  explicit Latch(int count) : count_(count) {}
  void down() {
    std::lock_guard lock(mutex_);
    if (--count_ == 0) zero_.notify_all();
  }
  void wait() {
    std::unique_lock lock(mutex_);
    zero_.wait(lock, [this] { return count_ <= 0; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable zero_;
  int count_;
};

/// Delays the data syncs of one thread.
struct SlowSyncs final : ForwardingFileSystem {
  struct SlowFile final : ForwardingFile {
    SlowFile(std::unique_ptr<File> file, SlowSyncs& files)
        : ForwardingFile(std::move(file)), owner(files) {}
    Result<> sync_data() override {
      if (owner.thread.load() == std::this_thread::get_id())
        std::this_thread::sleep_for(std::chrono::milliseconds(100));
      return file_->sync_data();
    }
    SlowSyncs& owner;
  };

  explicit SlowSyncs(FileSystem& files) : ForwardingFileSystem(files) {}
  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override {
    TRUSS_ASSIGN(auto file, files_.open(path, options));
    return std::make_unique<SlowFile>(std::move(file), *this);
  }

  std::atomic<std::thread::id> thread;
};

/// A member on real threads and a real disk.
struct RealMember {
  explicit RealMember(const std::string& dir, Duration batch_interval = {}) {
    Config config;
    config.backend_batch_interval = batch_interval;
    config.name = "m1";
    config.data_dir = dir + "/data";
    config.wal_segment_bytes = 1 << 20;
    config.snapshot_count = 500;
    config.snapshot_catchup_entries = 50;
    config.backend_initial_mmap_bytes = 16 << 20;
    config.map_populate = false;
    config.processors = 2;
    auto started = Server::start(config, {runtime, files, random, logger, process, transport});
    REQUIRE_MESSAGE(started, (started ? "" : started.error().message));
    server = *std::move(started);
    Latch ready(1);
    server->on_ready([&] { ready.down(); });
    ready.wait();
  }

  ThreadRuntime runtime;
  PosixFileSystem disk;
  SlowSyncs files{disk};
  SeededRandom random{1};
  truss::testing::MemoryLogger logger{LogLevel::kInfo};
  SystemProcess process;
  NullTransport transport;
  std::unique_ptr<Server> server;
};

std::string put_body(const std::string& key, const std::string& value) {
  std::string body;
  PbWriter out(body);
  out.field_bytes(1, key);
  out.field_bytes(2, value);
  return body;
}

}  // namespace

TEST_CASE("many threads put and read at once; a restart finds all of it") {
  constexpr int kThreads = 4;
  constexpr int kPuts = 400;
  const test_support::TempDir dir;
  {
    RealMember member(dir.path());
    std::atomic<int> failed{0};
    Latch answers(kThreads * kPuts);
    {
      std::vector<Thread> threads;
      for (int t = 0; t < kThreads; ++t) {
        threads.emplace_back("client", [&, t] {
          for (int i = 0; i < kPuts; ++i) {
            const std::string key = std::to_string(t) + "/" + std::to_string(i);
            member.server->kv().propose(Op::kPut, put_body(key, key), [&](Result<ApplyResponse> r) {
              if (!r) ++failed;
              answers.down();
            });
            if (i % 10 == 0) {
              mvcc::RangeRequest all;
              const std::string first(1, '\0');
              all.key = all.range_end = first;
              all.count_only = true;
              if (!member.server->store().range(all)) ++failed;
              (void)member.server->maintenance().status();
            }
          }
        });
      }
    }
    answers.wait();
    CHECK(failed == 0);
    CHECK(member.server->store().current_revision() == 1 + kThreads * kPuts);
    Latch read(1);
    member.server->kv().linearizable_read_notify([&](Result<> r) {
      if (!r) ++failed;
      read.down();
    });
    read.wait();
    CHECK(failed == 0);
    member.server->stop();
    CHECK(member.server->maintenance().counters().proposals_applied > kThreads * kPuts);
  }
  RealMember again(dir.path());
  CHECK(again.server->store().current_revision() == 1 + kThreads * kPuts);
  mvcc::RangeRequest one;
  one.key = "3/399";
  const auto found = again.server->store().range(one);
  REQUIRE(found);
  REQUIRE(found->kvs.size() == 1);
  CHECK(found->kvs.front()->value == "3/399");
  again.server->stop();
}

TEST_CASE("the status can be read while the membership changes") {
  const test_support::TempDir dir;
  RealMember member(dir.path());
  std::atomic<bool> done{false};
  std::atomic<int> wrong{0};
  {
    Thread reader("reader", [&] {
      while (!done) wrong += member.server->maintenance().status().is_learner ? 1 : 0;
    });
    for (int port = 1; port <= 100; ++port) {
      Latch updated(1);
      member.server->cluster().update(member.server->member_id(),
                                      {"http://127.0.0.1:" + std::to_string(port)},
                                      [&](const Result<ApplyResponse>& response) {
                                        wrong += response ? 0 : 1;
                                        updated.down();
                                      });
      updated.wait();
    }
    done = true;
  }
  CHECK(wrong == 0);
  member.server->stop();
}

TEST_CASE("a stop in the middle of traffic answers every request once") {
  const test_support::TempDir dir;
  RealMember member(dir.path());
  constexpr int kPuts = 2000;
  std::vector<std::atomic<int>> answers(kPuts);
  Thread client("client", [&] {
    for (int i = 0; i < kPuts; ++i) {
      const auto n = static_cast<std::size_t>(i);
      member.server->kv().propose(Op::kPut, put_body("k", std::to_string(i)),
                                  [&answers, n](const Result<ApplyResponse>&) { ++answers[n]; });
    }
  });
  member.server->stop();
  client.join();
  for (const auto& count : answers) CHECK(count == 1);
}

TEST_CASE("a database commit that starts during a stop waits for the last sync of the WAL") {
  const test_support::TempDir dir;
  RealMember member(dir.path(), std::chrono::milliseconds(50));
  Latch written(1);
  member.server->kv().propose(Op::kPut, put_body("k", "v"),
                              [&](const Result<ApplyResponse>& response) {
                                CHECK(response);
                                written.down();
                              });
  written.wait();
  member.files.thread = std::this_thread::get_id();
  member.server->stop();  // The backend asserts that it is not ahead of the WAL.
}
