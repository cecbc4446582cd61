#include "consensus/proposals/disk_admission.h"

#include <algorithm>

#include "truss/apply/log_request.h"
#include "truss/mvcc/txn.h"
#include "truss/server/vocabulary.h"

namespace truss::server {
namespace {

/// After this many election timeouts, uncommitted entries that no majority can store are given up.
constexpr int kBlockedTimeouts = 3;
/// The number of election timeouts for which a blocked member then ignores the leader.
constexpr int kIgnoredTimeouts = 10;

enum class SpaceUse : std::uint8_t {
  kAddsData,
  kLogOnly,    ///< deletes data or leaves it as it is
  kEssential,  ///< needed to start a member, or to stop the puts
};

std::int64_t logged_size(ByteView data) {
  constexpr std::int64_t kOverheadBytes = 64;
  return static_cast<std::int64_t>(data.size()) + kOverheadBytes;
}

struct SpaceUseOf {
  SpaceUse operator()(const mvcc::PutRequest&) const { return SpaceUse::kAddsData; }
  SpaceUse operator()(const LeaseGrantRequest&) const { return SpaceUse::kAddsData; }
  SpaceUse operator()(const DeepTxn&) const { return SpaceUse::kAddsData; }
  SpaceUse operator()(const mvcc::TxnRequest& txn) const {
    return mvcc::txn_cost(txn, /*nested=*/true) > 0 ? SpaceUse::kAddsData : SpaceUse::kLogOnly;
  }
  SpaceUse operator()(const AlarmRequest& alarm) const {
    return alarm.action == AlarmAction::kGet ? SpaceUse::kLogOnly : SpaceUse::kEssential;
  }
  SpaceUse operator()(const MemberAttributesSet&) const { return SpaceUse::kEssential; }
  SpaceUse operator()(const ClusterVersionSet&) const { return SpaceUse::kEssential; }
  SpaceUse operator()(const LegacyRequest& request) const {
    // Up to etcd 3.5, member attributes and the cluster version are v2 requests under `/0/`.
    return request.path.starts_with("/0/") ? SpaceUse::kEssential : SpaceUse::kLogOnly;
  }
  SpaceUse operator()(const auto&) const { return SpaceUse::kLogOnly; }
};

SpaceUse space_use(ByteView data) {
  const auto request = decode_log_request(data);
  return request ? std::visit(SpaceUseOf(), request->op) : SpaceUse::kLogOnly;
}

bool holds_request(const raft::Entry& entry) {
  return entry.type == raft::EntryType::kNormal && !entry.data.empty();
}

}  // namespace

/// Adopts a new measurement of the disks, which gives budgets in bytes. `total_bytes_` is the
/// running size of all appended entries, and `marks_` holds its value after each append.
/// `stored_bytes_` and `applied_bytes_` are its values at the last stored and the last applied
/// entry. Entries after the former count against the budget for puts, and those after the latter
/// against the one for deletions. If `remeasure_` is not set, the checks are disabled.
void DiskAdmission::allow(const Allowance& allowance) {
  allowance_ = allowance;
  measurement_requested_ = false;
  stored_bytes_ = total_at(allowance.stored);
  applied_bytes_ = total_at(allowance.applied);
  measured_bytes_ = total_bytes_;
  while (!marks_.empty() && marks_.front().index <= allowance.stored) marks_.pop_front();
  unstored_bytes_ = static_cast<std::uint64_t>(total_bytes_ - stored_bytes_);
}

std::int64_t DiskAdmission::total_at(raft::Index index) const {
  const auto after = std::ranges::upper_bound(marks_, index, std::less<>(), &Mark::index);
  return after == marks_.begin() ? stored_bytes_ : std::prev(after)->total_bytes;
}

void DiskAdmission::appended(std::span<const raft::Entry> entries) {
  if (!remeasure_ || entries.empty()) return;
  // A new leader may overwrite the end of the log.
  while (!marks_.empty() && marks_.back().index >= entries.front().index) marks_.pop_back();
  total_bytes_ = marks_.empty() ? stored_bytes_ : marks_.back().total_bytes;
  std::int64_t bytes = 0;
  for (const raft::Entry& entry : entries) bytes += logged_size(entry.data.view());
  total_bytes_ += bytes;
  marks_.push_back({entries.back().index, total_bytes_});
  admitted_bytes_ -= std::min(admitted_bytes_, bytes);
  blocked_at_ = {};
  unstored_bytes_.store(static_cast<std::uint64_t>(total_bytes_ - stored_bytes_),
                        std::memory_order_relaxed);
  appended_.store(true, std::memory_order_relaxed);
  if (total_bytes_ - measured_bytes_ > static_cast<std::int64_t>(allowance_.remeasure_bytes)) {
    request_measurement();
  }
}

void DiskAdmission::request_measurement() {
  if (!std::exchange(measurement_requested_, true)) remeasure_();
}

DiskAdmission::Activity DiskAdmission::take_activity() {
  return {appended_.exchange(false), refused_.exchange(false), refused_append_.exchange(false)};
}

/// Returns whether the entry fits, and counts it if it does. The entry is decoded only if it would
/// not fit as a put.
bool DiskAdmission::admit(ByteView data, bool is_request, std::int64_t put_budget) {
  const std::int64_t total = total_bytes_ + admitted_bytes_ + logged_size(data);
  if (is_request && total - stored_bytes_ > put_budget) {
    const SpaceUse use = space_use(data);
    const bool fits =
        use == SpaceUse::kEssential ||
        (use == SpaceUse::kLogOnly && total - applied_bytes_ <= allowance_.budget.deletions);
    if (!fits) {
      if (!refused_.exchange(true)) request_measurement();
      return false;
    }
  }
  admitted_bytes_ += logged_size(data);
  return true;
}

bool DiskAdmission::admit_proposal(ByteView data) {
  return !remeasure_ || admit(data, true, allowance_.budget.own_puts);
}

bool DiskAdmission::admit_as_replicated(ByteView data) {
  return !remeasure_ || admit(data, true, allowance_.budget.replicated_puts);
}

std::vector<raft::Entry> DiskAdmission::remove_refused(std::vector<raft::Entry>& entries) {
  std::vector<raft::Entry> refused;
  if (!remeasure_) return refused;
  std::erase_if(entries, [&](const raft::Entry& entry) {
    if (admit(entry.data.view(), holds_request(entry), allowance_.budget.replicated_puts)) {
      return false;
    }
    refused.push_back(entry);
    return true;
  });
  return refused;
}

/// Raft may be given any prefix of an append, because the leader sends the rest again.
bool DiskAdmission::admit_append(raft::Message& message) {
  if (!remeasure_) return true;
  const auto refused = std::ranges::find_if(message.entries, [this](const raft::Entry& entry) {
    return !admit(entry.data.view(), holds_request(entry), allowance_.budget.replicated_puts);
  });
  if (refused == message.entries.end()) return true;
  refused_append_ = true;
  record_blocked(message, refused->index);
  message.entries.erase(refused, message.entries.end());
  return !message.entries.empty();
}

/// A leader with a larger disk can append puts that no majority has space for. No deletion behind
/// them could ever commit. The full members therefore stop listening to that leader and elect one
/// of themselves, which discards those puts. To raft, this is merely a network partition.
void DiskAdmission::record_blocked(const raft::Message& message, raft::Index refused) {
  const MonoTime now = clock_.now();
  if (std::exchange(blocked_at_, refused) != refused) blocked_since_ = now;
  // The leader is ignored only if the full voters form a majority, this member has space for 64 KiB
  // of deletions, and the rejected entry is uncommitted.
  const bool takes_deletions =
      total_bytes_ - applied_bytes_ + (64 << 10) < allowance_.budget.deletions;
  if (!allowance_.full_majority || !takes_deletions || refused <= message.commit) return;
  if (now - blocked_since_ < kBlockedTimeouts * election_timeout_) return;
  ignored_ = message.from;
  must_campaign_ = true;
  blocked_since_ = ignored_until_ = now + kIgnoredTimeouts * election_timeout_;
}

bool DiskAdmission::ignores(const raft::Message& message, raft::NodeId leader) {
  using enum raft::MessageType;
  const bool campaigns = message.type == kPreVote || message.type == kVote;
  if (ignored_ == raft::kNoNode) {
    // A blocked member also starts to ignore the leader when another member campaigns. A vote
    // request with a context belongs to a leadership transfer, and does not count.
    if (campaigns && allowance_.full_majority && blocked_at_ != raft::Index{} &&
        message.from != leader && message.context.empty()) {
      ignored_ = leader;
      ignored_until_ = clock_.now() + kIgnoredTimeouts * election_timeout_;
    }
    return false;
  }
  const bool replaced = leader != raft::kNoNode && leader != ignored_;
  if (replaced || !allowance_.full_majority || clock_.now() >= ignored_until_) {
    ignored_ = raft::kNoNode;
    must_campaign_ = false;
    return false;
  }
  return message.from == ignored_ &&
         (campaigns || message.type == kApp || message.type == kHeartbeat);
}

}  // namespace truss::server
