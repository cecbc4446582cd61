#include "kubelets.h"

#include <algorithm>
#include <numeric>
#include <random>

namespace truss::million {
namespace {

// A server rejects requests when more than 5000 entries are waiting to be applied.
constexpr std::size_t kMaxInFlight = 4000;
// A kubelet renews its lease every 10 s and reports its status every 5 minutes. The benchmark
// assumes that each node also changes a pod and writes an event every 10 minutes.
constexpr std::uint64_t kRenewalsPerStatus = 30;
constexpr std::uint64_t kRenewalsPerPodChange = 60;

}  // namespace

Kubelets::Kubelets(std::vector<FailoverChannel>& connections, Executor& thread, Clock& clock,
                   Revisions listed)
    : connections_(connections),
      thread_(thread),
      clock_(clock),
      revisions_(std::move(listed)),
      order_(revisions_.size()) {
  std::iota(order_.begin(), order_.end(), std::size_t{0});
  std::shuffle(order_.begin(), order_.end(), std::mt19937_64(1));
  thread_.post([this] { tick(); });
}

void Kubelets::set_rate(std::uint64_t per_second, bool churn) {
  interval_ = Duration(per_second == 0 ? 0 : 1'000'000'000 / per_second);
  due_ = clock_.now();
  churn_ = churn;
}

void Kubelets::tick() {
  const MonoTime now = clock_.now();
  for (; interval_ > Duration{} && due_ <= now && in_flight_ < kMaxInFlight; due_ += interval_) {
    const std::size_t node = order_[sent_++ % order_.size()];
    renew(node, due_);
    if (churn_ && sent_ % kRenewalsPerStatus == 0) change(kNode, node);
    if (!churn_ || sent_ % kRenewalsPerPodChange != 0) continue;
    change(kPod, node);
    change(kEvent, node);
  }
  thread_.post_at(now + std::chrono::milliseconds(1), [this] { tick(); });
}

void Kubelets::renew(std::size_t node, MonoTime due) {
  net::Channel& channel = connection_of(node).channel();
  ++in_flight_;
  channel.unary("/etcdserverpb.KV/Txn", renewal(node, revisions_[node]),
                [this, node, due, &channel](Result<SharedBytes> response) {
                  --in_flight_;
                  if (!response) {
                    ++stats_.failed;
                    return connection_of(node).failed(channel);
                  }
                  stats_.times.add(clock_.now() - due);
                  renewed(node, response->view());
                });
}

/// Records the lease's new revision. The comparison fails if an earlier renewal was applied but its
/// response was lost; the revision then comes from the transaction's read.
void Kubelets::renewed(std::size_t node, ByteView response) {
  const bool succeeded = number_at(response, 2) != 0;
  const std::uint64_t now = succeeded
                                ? number_at(bytes_at(response, 1), 3)
                                : revision_of(bytes_at(bytes_at(bytes_at(response, 3), 1), 2));
  if (now < std::exchange(revisions_[node], now)) ++lost_;
}

void Kubelets::change(const Kind& kind, std::size_t node) {
  connection_of(node).channel().unary("/etcdserverpb.KV/Put", put(kind, node),
                                      [this](const Result<SharedBytes>& response) {
                                        if (!response) ++stats_.failed;
                                      });
}

}  // namespace truss::million
