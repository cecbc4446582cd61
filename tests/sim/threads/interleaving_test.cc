#include <doctest/doctest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "io/io_thread_impl.h"
#include "io/socket.h"
#include "seeded_threads.h"
#include "truss/common/random.h"

/// The thread pool, its executors and the event loops, under many interleavings. Only one thread
/// runs at a time, so the tests need no locks.
namespace truss::seeded_threads {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kMinWorkers = 4;

std::uint64_t number_from(const char* variable, std::uint64_t otherwise) {
  const char* const text = std::getenv(variable);
  return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
}

void for_each_seed(std::uint64_t rounds, const std::function<void(std::uint64_t seed)>& scenario) {
  const std::uint64_t first = number_from("TRUSS_SIM_SEED", 1);
  const std::uint64_t end = first + number_from("TRUSS_SIM_ROUNDS", rounds);
  for (std::uint64_t seed = first; seed < end; ++seed) {
    run(seed, [&] {
      CAPTURE(seed);
      scenario(seed);
    });
  }
}

/// An event loop with one connection, over which it receives tasks.
class Port {
 public:
  Port(ThreadRuntime& runtime, const std::string& name)
      : loop_(name, runtime.clock(), &runtime.turns()) {
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends_.data()) == 0);
    socket_.assign({AF_UNIX, 0}, ends_[0]);
    loop_.post([this] { receive(); });
  }
  ~Port() {
    loop_.stop();
    ::close(ends_[1]);
  }

  Executor& loop() { return loop_; }
  void send(Task task) {
    in_flight_.push_back(std::move(task));
    CHECK(::write(ends_[1], "x", 1) == 1);
  }

 private:
  void receive() {
    for (char byte = 0; ::read(ends_[0], &byte, 1) == 1;) {
      Task task = std::move(in_flight_.front());
      in_flight_.pop_front();
      task();
    }
    socket_.async_wait(net::Socket::wait_read, [this](std::error_code) { receive(); });
  }

  std::array<int, 2> ends_{};
  std::deque<Task> in_flight_;
  net::IoThread loop_;
  net::Socket socket_{loop_.impl().executor()};
};

/// Executors of every kind that a member has. Messages travel between them at random, and every
/// task checks the guarantees of Executor.
class Traffic {
 public:
  explicit Traffic(std::uint64_t seed) : random_(seed), work_time_(seed % 3 == 0 ? 900us : 0us) {}
  ~Traffic() {
    disk_recovered_ = true;
    stop();
  }

  void start(int messages, int hops) {
    for (int i = 0; i < messages; ++i) {
      ++travelling_;
      forward(kStages, hops);
    }
  }
  bool all_arrive() {
    return wait_for([this] { return travelling_ == 0; }, 1s);
  }
  /// The disk executor's task with this number hangs.
  void hang_disk_at(int task) { disk_tasks_until_hang_ = task; }
  bool disk_recovers() {
    disk_recovered_ = true;
    return wait_for([this] { return disk_tasks_queued_ == 0; }, 20ms);
  }
  void stop() {
    const std::size_t first = random_.below(kStages);
    for (std::size_t i = 0; i < kStages; ++i) {
      Stage& stage = stages_[(first + i) % kStages];
      if (stage.stopped) continue;
      const std::uint64_t queued_before = stage.queued;
      stage.executor.stop();
      CHECK_FALSE(stage.running);
      CHECK(stage.finished >= queued_before);
      stage.stopped = true;
    }
    disk_->stop();
  }

 private:
  static constexpr std::size_t kStages = 5;
  struct Stage {
    Executor& executor;
    Port* port = nullptr;
    bool running = false;
    bool stopped = false;
    std::uint64_t queued = 0;    ///< posted or dispatched
    std::uint64_t finished = 0;  ///< of those
    std::array<std::uint64_t, kStages + 1> sent_by{};
    std::array<std::uint64_t, kStages + 1> received_from{};
  };

  /// Sends a message from the stage `from`, or from the test's thread if that is kStages.
  void forward(std::size_t from, int hops_left) {
    const std::size_t to = random_.below(kStages);
    Stage& stage = stages_[to];
    const std::uint64_t way = random_.below(8);
    const Duration delay = way == 0 ? std::chrono::microseconds(random_.below(200)) : 0us;
    const MonoTime due = runtime_.clock().now() + delay;
    Task arrival = [=, this] { arrive(to, due, hops_left); };
    if (way == 0) {
      const TimerId canceled = stage.executor.post_at(due + 10s, [] { FAIL_CHECK("canceled"); });
      stage.executor.post_at(due, std::move(arrival));
      return stage.executor.cancel(canceled);
    }
    if (way > 3 && stage.port != nullptr) return stage.port->send(std::move(arrival));
    Task task = [&stage, from, number = stage.sent_by[from]++, run = std::move(arrival)]() mutable {
      CHECK(number == stage.received_from[from]++);
      run();
      ++stage.finished;
    };
    way == 1 ? stage.executor.post(std::move(task)) : stage.executor.dispatch(std::move(task));
    ++stage.queued;
  }

  void arrive(std::size_t at, MonoTime due, int hops_left) {
    Stage& stage = stages_[at];
    CHECK_FALSE(std::exchange(stage.running, true));
    CHECK_FALSE(stage.stopped);
    CHECK(stage.executor.is_current());
    const Duration delay = runtime_.clock().now() - due;
    CHECK(delay >= 0ms);
    CHECK_MESSAGE(delay < 50ms, "a wake-up was lost");
    pause(work_time_);
    if (random_.below(3) == 0) use_disk();
    hops_left > 0 ? forward(at, hops_left - 1) : void(--travelling_);
    stage.running = false;
  }

  void use_disk() {
    ++disk_tasks_queued_;
    disk_->dispatch([this] {
      if (--disk_tasks_until_hang_ == 0) wait_for([this] { return disk_recovered_; });
      --disk_tasks_queued_;
    });
  }

  SeededRandom random_;
  const Duration work_time_;  ///< if not zero, the event loops become saturated
  int travelling_ = 0;
  int disk_tasks_queued_ = 0;
  int disk_tasks_until_hang_ = 0;
  bool disk_recovered_ = false;

  ThreadRuntime runtime_;
  const std::unique_ptr<Executor> raft_ = runtime_.make_relay("raft", Lent::kYes);
  const std::unique_ptr<Executor> apply_ = runtime_.make_relay("apply", Lent::kNo);
  const std::unique_ptr<Executor> disk_ = runtime_.make_relay("disk", Lent::kNo);
  const std::unique_ptr<Executor> background_ = runtime_.make_executor("background");
  Port peers_{runtime_, "peers"};
  Port clients_{runtime_, "clients"};
  std::array<Stage, kStages> stages_{{{*raft_},
                                      {*apply_},
                                      {*background_},
                                      {peers_.loop(), &peers_},
                                      {clients_.loop(), &clients_}}};
};

/// Executors whose first task hangs until it is released.
struct HungQueues {
  HungQueues(Runtime& runtime, std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
      executors.push_back(runtime.make_executor("hung"));
      executors.back()->post([this, i] {
        ++started;
        wait_for([this, i] { return released > i; });
      });
    }
  }
  ~HungQueues() { released = SIZE_MAX; }

  std::size_t started = 0;
  std::size_t released = 0;
  std::vector<std::unique_ptr<Executor>> executors;
};

/// An executor with a periodic timer.
struct Ticker {
  Ticker(Runtime& runtime, Duration interval)
      : clock(runtime.clock()), period(interval), executor(runtime.make_executor("ticker")) {
    arm();
  }
  ~Ticker() { executor->stop(); }

  void arm() {
    const MonoTime due = clock.now() + period;
    executor->post_at(due, [this, due] {
      CHECK(clock.now() - due < 5ms);
      ++ticks;
      arm();
    });
  }

  Clock& clock;
  const Duration period;
  std::uint64_t ticks = 0;
  const std::unique_ptr<Executor> executor;
};

void exchange_messages(std::uint64_t seed) {
  Traffic traffic(seed);
  traffic.start(1 + static_cast<int>(seed % 4), 25);
  CHECK(traffic.all_arrive());
}

}  // namespace

TEST_CASE("a seed determines the interleaving") {
  const auto schedule_of = [](std::uint64_t seed) {
    return run(seed, [] { exchange_messages(7); });
  };
  CHECK(schedule_of(1) == schedule_of(1));
  CHECK(schedule_of(1) != schedule_of(2));
}

TEST_CASE("tasks run one at a time and in order, and no wake-up is lost") {
  for_each_seed(100, exchange_messages);
}

TEST_CASE("a hung disk blocks only its own executor") {
  for_each_seed(100, [](std::uint64_t seed) {
    Traffic traffic(seed);
    traffic.hang_disk_at(1 + static_cast<int>(seed % 11));
    traffic.start(1 + static_cast<int>(seed % 2), 50);
    CHECK(traffic.all_arrive());
    CHECK(traffic.disk_recovers());
  });
}

TEST_CASE("stop() under load runs the tasks that were queued, and none afterwards") {
  for_each_seed(100, [](std::uint64_t seed) {
    Traffic traffic(seed);
    traffic.start(4, 1000);
    pause(std::chrono::microseconds(seed * 7 % 500));
    traffic.stop();
    pause(1ms);
  });
}

TEST_CASE("all work continues when no further thread can start") {
  for_each_seed(30, [](std::uint64_t seed) {
    Traffic traffic(seed);
    limit_threads(thread_count());
    traffic.hang_disk_at(2);
    traffic.start(4, 25);
    CHECK(traffic.all_arrive());
    CHECK(traffic.disk_recovers());
  });
}

TEST_CASE("the pool grows for hung queues, keeps its timers, and shrinks afterwards") {
  for_each_seed(30, [](std::uint64_t) {
    ThreadRuntime runtime;
    Ticker ticker(runtime, 700ms);
    for (int occurrence = 0; occurrence < 2; ++occurrence) {
      {
        HungQueues hung(runtime, 10);
        pause(8s);
        CHECK(hung.started == 10);
        CHECK(thread_count() <= 12);
      }
      pause(6s);
      CHECK(thread_count() == kMinWorkers);
    }
    CHECK(ticker.ticks >= 39);
  });
}

TEST_CASE("at the thread limit, a queue waits for the next free worker") {
  for_each_seed(30, [](std::uint64_t) {
    ThreadRuntime runtime;
    limit_threads(kMinWorkers);
    HungQueues hung(runtime, kMinWorkers + 3);
    pause(1s);
    CHECK(hung.started == kMinWorkers);
    hung.released = 1;
    pause(1ms);
    CHECK(hung.started == kMinWorkers + 1);
    limit_threads(SIZE_MAX);
    const HungQueues later(runtime, 1);
    pause(1ms);
    CHECK(hung.started + later.started == kMinWorkers + 4);
  });
}

TEST_CASE("a timer of an idle process costs about one wake-up") {
  for_each_seed(5, [](std::uint64_t) {
    ThreadRuntime runtime;
    const Ticker fast(runtime, 100ms);
    const Ticker medium(runtime, 330ms);
    const Ticker slow(runtime, 1010ms);
    pause(20s);
    const std::uint64_t ticks = fast.ticks + medium.ticks + slow.ticks;
    CHECK(wakeups() < ticks * 5 / 4);
    CHECK(thread_count() == kMinWorkers);
  });
}

}  // namespace truss::seeded_threads
