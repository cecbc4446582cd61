#include "truss/apply/alarms.h"

#include "truss/schema/buckets.h"
#include "truss/schema/records.h"

namespace truss::apply {
namespace {

/// The value of an alarm that a full disk caused. etcd writes an empty value and never reads it.
constexpr ByteView kDiskFullCause = "disk-full";

std::string key_of(const AlarmMember& alarm) {
  return schema::encode_alarm(
      {alarm.member.value(), schema::AlarmType{static_cast<std::int32_t>(alarm.alarm)}});
}

}  // namespace

std::string alarm_text(const AlarmMember& alarm) {
  std::string out;
  if (alarm.member != raft::kNoNode) {
    out += "memberID:" + std::to_string(alarm.member.value()) + " ";
  }
  switch (alarm.alarm) {
    case AlarmType::kNone:
      break;
    case AlarmType::kNoSpace:
      out += "alarm:NOSPACE ";
      break;
    case AlarmType::kCorrupt:
      out += "alarm:CORRUPT ";
      break;
    default:
      out += "alarm:" + std::to_string(static_cast<int>(alarm.alarm)) + " ";
      break;
  }
  return out;
}

Result<> Alarms::load(mvcc::Backend& backend) {
  backend_ = &backend;
  std::lock_guard lock(mutex_);
  on_.clear();
  disk_full_.clear();
  TRUSS_TRY(
      backend.for_each(schema::BucketId::kAlarm, [&](ByteView key, ByteView cause) -> Result<> {
        TRUSS_ASSIGN(const schema::Alarm alarm, schema::decode_alarm(key));
        const AlarmMember stored{raft::NodeId(alarm.member_id),
                                 AlarmType{static_cast<std::int32_t>(alarm.type)}};
        on_.insert(stored);
        if (cause == kDiskFullCause) disk_full_.insert(stored);
        return {};
      }));
  count();
  return {};
}

std::vector<AlarmMember> Alarms::activate(const AlarmMember& alarm, bool disk_full) {
  if (alarm.alarm == AlarmType::kNone) return {};
  std::lock_guard lock(mutex_);
  if (on_.insert(alarm).second) {
    if (disk_full) disk_full_.insert(alarm);
    backend_->put(schema::BucketId::kAlarm, key_of(alarm), disk_full ? kDiskFullCause : ByteView());
    count();
  } else if (!disk_full && disk_full_.erase(alarm) > 0) {
    backend_->put(schema::BucketId::kAlarm, key_of(alarm), {});
  }
  return {alarm};
}

std::vector<AlarmMember> Alarms::deactivate(const AlarmMember& alarm) {
  std::lock_guard lock(mutex_);
  if (on_.erase(alarm) == 0) return {};
  disk_full_.erase(alarm);
  backend_->remove(schema::BucketId::kAlarm, key_of(alarm));
  count();
  return {alarm};
}

std::vector<AlarmMember> Alarms::list(AlarmType type) const {
  std::lock_guard lock(mutex_);
  std::vector<AlarmMember> out;
  for (const AlarmMember& alarm : on_) {
    if (type == AlarmType::kNone || alarm.alarm == type) out.push_back(alarm);
  }
  return out;
}

std::vector<raft::NodeId> Alarms::caused_by_full_disk() const {
  std::lock_guard lock(mutex_);
  std::vector<raft::NodeId> out;
  for (const AlarmMember& alarm : disk_full_) {
    if (alarm.alarm == AlarmType::kNoSpace) out.push_back(alarm.member);
  }
  return out;
}

void Alarms::count() {
  for (auto& c : counts_) c.store(0, std::memory_order_relaxed);
  for (const AlarmMember& alarm : on_) {
    const auto type = static_cast<std::size_t>(alarm.alarm);
    if (type < counts_.size()) ++counts_[type];
  }
}

}  // namespace truss::apply
