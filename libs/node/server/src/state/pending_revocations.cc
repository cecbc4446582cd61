#include "state/pending_revocations.h"

#include "truss/apply/proposal.h"
#include "truss/common/coding.h"
#include "truss/server/vocabulary.h"

namespace truss::server {
namespace {

/// The first byte of an entry that revokes a lease, which is the protobuf tag of that operation.
/// Fields are encoded in ascending order, so the operation precedes the request header.
constexpr char kRevocationTag = static_cast<char>(static_cast<int>(Op::kLeaseRevoke) << 3 | 2);

/// Returns 0 if the request has no lease ID.
std::int64_t revoked_lease_id(ByteView data) {
  PbReader request(data);
  if (!request.next()) return 0;
  PbReader revocation(request.bytes());
  if (!revocation.next() || revocation.field() != 1) return 0;
  return static_cast<std::int64_t>(revocation.varint());
}

}  // namespace

void PendingRevocations::clear() {
  const std::lock_guard lock(mutex_);
  latest_.clear();
  in_log_order_.clear();
}

void PendingRevocations::appended(std::span<const raft::Entry> entries, raft::Index applied) {
  for (const raft::Entry& entry : entries) {
    if (entry.type == raft::EntryType::kNormal && entry.data.view().starts_with(kRevocationTag)) {
      add(revoked_lease_id(entry.data.view()), entry.index, applied);
    }
  }
}

void PendingRevocations::add(std::int64_t lease, raft::Index index, raft::Index applied) {
  const std::lock_guard lock(mutex_);
  while (!in_log_order_.empty() && in_log_order_.front().first <= applied) {
    const auto it = latest_.find(in_log_order_.front().second);
    if (it != latest_.end() && it->second <= applied) latest_.erase(it);
    in_log_order_.pop_front();
  }
  latest_.insert_or_assign(lease, index);
  in_log_order_.emplace_back(index, lease);
}

bool PendingRevocations::contains(std::int64_t lease, raft::Index applied) const {
  const std::lock_guard lock(mutex_);
  const auto it = latest_.find(lease);
  return it != latest_.end() && it->second > applied;
}

}  // namespace truss::server
