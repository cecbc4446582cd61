// Usage: truss_million NODES ADDRESS...
// The program reads these commands from standard input, and prints one line of JSON for each:
//   fill            Writes a lease, a Node object and a pod for each node.
//   list WATCHERS   Lists the leases in pages, and starts WATCHERS API servers that watch them.
//   rate N CHURN    Sends N renewals per second from now on, with other writes if CHURN is 1.
//                   Prints the statistics since the previous `rate` command.
//   check           Checks that the store, the kubelets and the API servers agree on all leases.
//                   Send `rate 0 0` first.
#include <cstdio>
#include <cstdlib>
#include <future>
#include <iostream>
#include <optional>
#include <thread>

#include "api_server.h"
#include "kubelets.h"
#include "truss/common/check.h"
#include "truss/common/coding.h"

namespace truss::million {
namespace {

class Cluster {
 public:
  Cluster(std::size_t nodes, std::vector<std::string> addresses)
      : nodes_(nodes), addresses_(std::move(addresses)) {
    for (int i = 0; i < kConnections; ++i) connections_.emplace_back(thread_, clock_, addresses_);
  }

  void fill() {
    std::promise<void> filled;
    std::size_t next = 0;
    std::size_t done = 0;
    std::function<void()> put_next = [&] {
      const std::size_t n = next++;
      if (n >= 3 * nodes_) return;
      const Kind kind = n < nodes_ ? kLease : n < 2 * nodes_ ? kNode : kPod;
      connections_[n % kConnections].channel().unary(
          "/etcdserverpb.KV/Put", put(kind, n % nodes_), [&](const Result<SharedBytes>& response) {
            TRUSS_CHECK(response.has_value(), response.error().message);
            ++done == 3 * nodes_ ? filled.set_value() : put_next();
          });
    };
    on_thread([&] {
      for (int i = 0; i < kFillers; ++i) put_next();
    });
    filled.get_future().wait();
    std::printf("{\"keys\": %zu}\n", 3 * nodes_);
  }

  void begin(std::size_t watchers) {
    const Revisions listed = list();
    on_thread([&] {
      while (servers_.size() < watchers) {
        servers_.push_back(std::make_shared<ApiServer>(FailoverChannel(thread_, clock_, addresses_),
                                                       thread_, clock_, listed, listed_at_));
        servers_.back()->watch();
      }
      kubelets_.emplace(connections_, thread_, clock_, listed);
    });
    std::printf("{\"revision\": %lu}\n", listed_at_);
  }

  void set_rate(std::uint64_t rate, bool churn) {
    const auto stats = on_thread([&] {
      kubelets_->set_rate(rate, churn);
      return kubelets_->take_stats();
    });
    std::printf("{\"renewals\": %lu, \"failed\": %lu, \"p50_ms\": %.1f, \"p99_ms\": %.1f}\n",
                stats.times.count(), stats.failed, stats.times.quantile(0.5) / 1e6,
                stats.times.quantile(0.99) / 1e6);
  }

  void check() {
    wait_until([&] { return kubelets_->idle(); });
    const Revisions stored = list();
    std::uint64_t gaps = 0;
    for (const auto& server : servers_) {
      if (!wait_until([&] { return server->cache() == stored; })) ++gaps;
      gaps += on_thread([&] { return server->gaps(); });
    }
    std::uint64_t lost = kubelets_->lost();
    for (std::size_t i = 0; i < nodes_; ++i)
      lost += stored[i] < kubelets_->acknowledged()[i] ? 1 : 0;
    std::printf("{\"lost\": %lu, \"gaps\": %lu}\n", lost, gaps);
  }

 private:
  static constexpr int kConnections = 8;
  static constexpr int kFillers = 512;

  template <class Work>
  std::invoke_result_t<Work> on_thread(Work work) {
    std::packaged_task<std::invoke_result_t<Work>()> task(work);
    auto result = task.get_future();
    thread_.post(std::move(task));
    return result.get();
  }

  template <class Condition>
  bool wait_until(Condition condition) {
    for (int tries = 0; tries < 600; ++tries) {
      if (on_thread(condition)) return true;
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
    return false;
  }

  Revisions list() {
    Revisions out;
    while (out.size() < nodes_) {
      std::promise<Result<SharedBytes>> promise;
      auto response = promise.get_future();
      connections_[0].channel().unary("/etcdserverpb.KV/Range", page_of_leases(out.size()),
                                      [to = std::move(promise)](Result<SharedBytes> got) mutable {
                                        to.set_value(std::move(got));
                                      });
      const Result<SharedBytes> page = response.get();
      TRUSS_CHECK(page.has_value(), page.error().message);
      TRUSS_CHECK(!bytes_at(page->view(), 2).empty(), "the store has fewer leases than nodes");
      listed_at_ = number_at(bytes_at(page->view(), 1), 3);
      for (PbReader in(page->view()); in.next();) {
        if (in.field() == 2) out.push_back(revision_of(in.bytes()));
      }
    }
    return out;
  }

  const std::size_t nodes_;
  const std::vector<std::string> addresses_;
  SystemClock clock_;
  net::IoThread thread_{"load", clock_};
  std::vector<FailoverChannel> connections_;
  std::vector<std::shared_ptr<ApiServer>> servers_;
  std::optional<Kubelets> kubelets_;
  std::uint64_t listed_at_ = 0;
};

}  // namespace
}  // namespace truss::million

int main(int argc, char** argv) {
  if (argc < 3) return std::fputs("usage: truss_million NODES ADDRESS...\n", stderr), 2;
  truss::million::Cluster cluster(std::strtoul(argv[1], nullptr, 10), {argv + 2, argv + argc});
  std::uint64_t number = 0;
  bool churn = false;
  for (std::string word; std::cin >> word; std::fflush(stdout)) {
    if (word == "fill") cluster.fill();
    if (word == "list" && std::cin >> number) cluster.begin(number);
    if (word == "rate" && std::cin >> number >> churn) cluster.set_rate(number, churn);
    if (word == "check") cluster.check();
  }
  std::_Exit(0);  // Destructors must not run, because watches and timers are still active.
}
