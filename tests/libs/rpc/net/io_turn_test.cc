#include <doctest/doctest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "io/io_thread_impl.h"
#include "io/run_and_wait.h"
#include "io/socket.h"

/// How an IoThread's threads handle sockets, and the work that follows from them.
namespace truss::net {
namespace {

/// A socket pair. Each byte that is sent calls `on_byte` on the loop.
class ByteSource final : public std::enable_shared_from_this<ByteSource> {
 public:
  ByteSource(IoThread::Impl& loop, std::function<void()> on_byte)
      : socket_(loop.executor()), on_byte_(std::move(on_byte)) {
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends_.data()) == 0);
    socket_.assign({AF_UNIX, 0}, ends_[0]);
  }
  ~ByteSource() { ::close(ends_[1]); }
  ByteSource(const ByteSource&) = delete;
  ByteSource& operator=(const ByteSource&) = delete;

  void await() {
    socket_.async_wait(Socket::wait_read,
                       [self = shared_from_this()](std::error_code) { self->receive(); });
  }
  void send() { REQUIRE(::write(ends_[1], "x", 1) == 1); }

 private:
  void receive() {
    for (char byte = 0; ::read(ends_[0], &byte, 1) == 1;) on_byte_();
    await();
  }

  Socket socket_;
  std::function<void()> on_byte_;
  std::array<int, 2> ends_{};
};

std::shared_ptr<ByteSource> source_on(IoThread& thread, std::function<void()> on_byte) {
  auto source = std::make_shared<ByteSource>(thread.impl(), std::move(on_byte));
  run_and_wait(thread.impl(), [&] { source->await(); });
  return source;
}

/// The output of all events of a turn. It notes how many events there were.
class Output final : public Flushable, public std::enable_shared_from_this<Output> {
 public:
  explicit Output(int expected) : left_(expected) {}
  void add(IoThread::Impl& loop) {
    if (events_++ == 0) loop.flush_later(shared_from_this());
  }
  void flush() override {
    turns_.push_back(events_);
    left_ -= std::exchange(events_, 0);
    if (left_ == 0) all_.set_value(turns_);
  }
  std::vector<int> turns() { return all_.get_future().get(); }

 private:
  int left_;
  int events_ = 0;
  std::vector<int> turns_;
  std::promise<std::vector<int>> all_;
};

/// Returns the events of each turn if this many sockets become readable at once.
std::vector<int> turns_of(int sockets) {
  SystemClock clock;
  IoThread thread("turns", clock);
  const auto output = std::make_shared<Output>(sockets);
  std::vector<std::shared_ptr<ByteSource>> sources(static_cast<std::size_t>(sockets));
  for (auto& source : sources) source = source_on(thread, [&] { output->add(thread.impl()); });
  run_and_wait(thread.impl(), [&] {
    for (const auto& source : sources) source->send();
  });
  return output->turns();
}

/// A loop on which each byte dispatches `work` to an executor that may block.
struct DiskLoop {
  /// Repeats until the thread that has read the byte also runs `inline_work`. The pause keeps the
  /// attempts from saturating the loop.
  void run_inline(const std::function<void()>& inline_work) {
    for (bool ran_inline = false; !ran_inline;) {
      const auto outcome = std::make_shared<std::promise<bool>>();
      run_and_wait(thread.impl(), [&] {
        work = [outcome, inline_work](bool on_poller) {
          outcome->set_value(on_poller);
          if (on_poller) inline_work();
        };
      });
      source->send();
      ran_inline = outcome->get_future().get();
      if (!ran_inline) std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
  }

  ThreadRuntime runtime;
  std::unique_ptr<Executor> disk = runtime.make_relay("disk", Lent::kNo);
  std::function<void(bool on_poller)> work;
  IoThread thread{"loop", runtime.clock(), &runtime.turns()};
  std::shared_ptr<ByteSource> source = source_on(thread, [this] {
    disk->dispatch([task = work, poller = std::this_thread::get_id()] {
      task(poller == std::this_thread::get_id());
    });
  });
};

}  // namespace

TEST_CASE("events that are ready together make one turn, with one write at its end") {
  CHECK(turns_of(1) == std::vector<int>{1});
  CHECK(turns_of(5) == std::vector<int>{5});
}

TEST_CASE("output waits for no more than 32 events") {
  CHECK(turns_of(80) == std::vector<int>{32, 32, 16});
}

TEST_CASE("a saturated loop adds the input that arrives during a turn to that turn") {
  SystemClock clock;
  IoThread thread("turns", clock);
  std::shared_ptr<Output> output;
  const auto second = source_on(thread, [&] { output->add(thread.impl()); });
  const auto first = source_on(thread, [&] {
    output->add(thread.impl());
    std::this_thread::sleep_for(std::chrono::milliseconds(1));  // This stands for slow work.
    second->send();
  });
  const auto turns = [&] {
    run_and_wait(thread.impl(), [&] { output = std::make_shared<Output>(2); });
    first->send();
    return output->turns().size();
  };
  CHECK(turns() == 2);
  const MonoTime deadline = clock.now() + std::chrono::minutes(1);
  while (turns() != 1) REQUIRE(clock.now() < deadline);
}

TEST_CASE("a loop leaves blocking work to the executor's thread for as long as it is saturated") {
  DiskLoop loop;
  loop.run_inline([] {});
  std::shared_ptr<std::promise<bool>> on_poller;
  const auto slow = source_on(loop.thread, [&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));  // This stands for slow work.
    loop.disk->dispatch([outcome = on_poller, poller = std::this_thread::get_id()] {
      outcome->set_value(poller == std::this_thread::get_id());
    });
  });
  const MonoTime deadline = loop.runtime.clock().now() + std::chrono::minutes(1);
  for (int in_a_row = 0; in_a_row < 20;) {
    REQUIRE(loop.runtime.clock().now() < deadline);
    run_and_wait(loop.thread.impl(), [&] { on_poller = std::make_shared<std::promise<bool>>(); });
    slow->send();
    in_a_row = on_poller->get_future().get() ? 0 : in_a_row + 1;
  }
  loop.run_inline([] {});
}

TEST_CASE("a poller runs blocking work itself, as that executor and without the loop's turn") {
  DiskLoop loop;
  std::promise<std::pair<bool, bool>> current;
  loop.run_inline([&] { current.set_value({loop.disk->is_current(), loop.thread.is_current()}); });
  CHECK(current.get_future().get() == std::pair(true, false));
}

TEST_CASE("a loop serves its sockets, and can be stopped, while a poller waits for a hung disk") {
  DiskLoop loop;
  std::promise<void> recovered;
  loop.run_inline([hang = recovered.get_future().share()] { hang.wait(); });
  for (int i = 0; i < 10; ++i) {
    const auto served = std::make_shared<std::promise<void>>();
    source_on(loop.thread, [served] { served->set_value(); })->send();
    CHECK(served->get_future().wait_for(std::chrono::minutes(1)) == std::future_status::ready);
  }
  loop.thread.stop();
  recovered.set_value();
}

TEST_CASE("a loop's two threads replace each other each time that the disk hangs") {
  DiskLoop loop;
  const auto serving_thread = [&] {
    std::thread::id id;
    run_and_wait(loop.thread.impl(), [&] { id = std::this_thread::get_id(); });
    return id;
  };
  for (int hang = 0; hang < 4; ++hang) {
    const auto blocked = std::make_shared<std::promise<std::thread::id>>();
    std::promise<void> recovered;
    loop.run_inline([blocked, recovery = recovered.get_future().share()] {
      blocked->set_value(std::this_thread::get_id());
      recovery.wait();
    });
    const std::thread::id blocked_thread = blocked->get_future().get();
    CHECK(serving_thread() != blocked_thread);
    recovered.set_value();
  }
}

TEST_CASE("no event is lost when blocking work and several senders run at once") {
  constexpr int kSenders = 4;
  constexpr int kBytesEach = 500;
  DiskLoop loop;
  loop.run_inline([] {});
  std::array<std::atomic<int>, kSenders> received{};
  std::vector<std::thread> senders;
  senders.reserve(kSenders);
  for (std::atomic<int>& count : received) {
    const auto source = source_on(loop.thread, [&loop, &count] {
      loop.disk->dispatch([&count] {
        ++count;
        count.notify_one();
      });
    });
    senders.emplace_back([source, &count] {
      for (int sent = 1; sent <= kBytesEach; ++sent) {
        source->send();
        count.wait(sent - 1);
      }
    });
  }
  for (std::thread& sender : senders) sender.join();
  loop.disk->stop();
  for (const std::atomic<int>& count : received) CHECK(count == kBytesEach);
}

}  // namespace truss::net
