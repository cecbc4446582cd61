#include "write/continuity.h"

// Detects a restore behind a proxy by reading back one key (a checkpoint) of selected revisions. A
// restore takes time, so the revisions before each pause in the watch are selected, and the newest.
namespace truss::archive {
namespace {

constexpr std::size_t kRecentCheckpoints = 4;
constexpr std::size_t kMaxSelectedCheckpoints = 64;
constexpr Duration kSuspiciousPause = std::chrono::milliseconds(200);

/// Returns the state of the first key that a revision changed.
Checkpoint checkpoint_of(const Change& change) {
  FieldReader in(change.records);
  in.next();
  if (static_cast<Tag>(in.field()) == Tag::kDelete)
    return {change.revision, std::string(in.bytes()), ""};
  schema::KeyValueView kv = schema::decode_key_value(in.bytes()).value_or(schema::KeyValueView{});
  kv.mod_revision = change.revision;
  return {change.revision, std::string(kv.key), put_digest(kv, Detail::kContent)};
}

}  // namespace

void ContinuityCheck::add(const Change& change) {
  if (change.arrived - last_arrival_ >= kSuspiciousPause) select_recent();
  last_arrival_ = change.arrived;
  if (recent_.size() == kRecentCheckpoints) recent_.pop_front();
  recent_.push_back(checkpoint_of(change));
}

bool ContinuityCheck::overdue() const { return selected_.size() >= kMaxSelectedCheckpoints; }

void ContinuityCheck::select_recent() {
  for (const Checkpoint& checkpoint : recent_) selected_.emplace(checkpoint.revision, checkpoint);
}

Result<> ContinuityCheck::run(Source& source) {
  select_recent();
  for (const auto& entry : selected_) TRUSS_TRY(source.confirm(entry.second));
  selected_.clear();
  return {};
}

}  // namespace truss::archive
