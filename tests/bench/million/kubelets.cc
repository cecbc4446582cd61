#include "kubelets.h"

#include <algorithm>
#include <numeric>
#include <random>

namespace truss::million {
namespace {

constexpr std::size_t kMostInFlight = 4000;  // a store refuses more than 5000
// A kubelet renews every 10 s and reports every 5 minutes. That a pod changes, with an event, every
// 10 minutes is an assumption.
constexpr std::uint64_t kRenewalsPerStatus = 30;
constexpr std::uint64_t kRenewalsPerPodChange = 60;

}  // namespace

Kubelets::Kubelets(std::vector<Line>& lines, Executor& thread, Clock& clock, Revisions listed)
    : lines_(lines),
      thread_(thread),
      clock_(clock),
      revisions_(std::move(listed)),
      order_(revisions_.size()) {
  std::iota(order_.begin(), order_.end(), std::size_t{0});
  std::shuffle(order_.begin(), order_.end(), std::mt19937_64(1));
  thread_.post([this] { tick(); });
}

void Kubelets::set_rate(std::uint64_t per_second, bool churn) {
  gap_ = Duration(per_second == 0 ? 0 : 1'000'000'000 / per_second);
  due_ = clock_.now();
  churn_ = churn;
}

void Kubelets::tick() {
  const MonoTime now = clock_.now();
  for (; gap_ > Duration{} && due_ <= now && in_flight_ < kMostInFlight; due_ += gap_) {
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
  net::Channel& channel = line_of(node).channel();
  ++in_flight_;
  channel.unary("/etcdserverpb.KV/Txn", renewal(node, revisions_[node]),
                [this, node, due, &channel](Result<SharedBytes> answer) {
                  --in_flight_;
                  if (!answer) {
                    ++tally_.failed;
                    return line_of(node).failed(channel);
                  }
                  tally_.times.add(clock_.now() - due);
                  renewed(node, answer->view());
                });
}

/// The compare fails after a renewal that took place though its answer never came.
void Kubelets::renewed(std::size_t node, ByteView answer) {
  const bool succeeded = number_at(answer, 2) != 0;
  const std::uint64_t now = succeeded ? number_at(bytes_at(answer, 1), 3)
                                      : revision_of(bytes_at(bytes_at(bytes_at(answer, 3), 1), 2));
  if (now < std::exchange(revisions_[node], now)) ++lost_;
}

void Kubelets::change(const Kind& kind, std::size_t node) {
  line_of(node).channel().unary("/etcdserverpb.KV/Put", put(kind, node),
                                [this](const Result<SharedBytes>& answer) {
                                  if (!answer) ++tally_.failed;
                                });
}

}  // namespace truss::million
