#include "remote/control.h"

#include "truss/common/coding.h"

namespace truss::peertool::control {
namespace {

bool is_valid(const Record& record) {
  if (record.kind > Kind::kCalledBack || record.channel > Channel::kSnapshot) return false;
  if (record.kind == Kind::kCounter) return record.size < kCounterCount;
  if (record.channel != Channel::kSnapshot) return record.size <= kMaxPayloadBytes;
  return record.size > 0 && record.size <= kMaxSnapshotBytes;
}

}  // namespace

void append(const Record& record, std::string& out) {
  std::array<char, kRecordBytes> bytes{};
  store_be64(bytes.data(), record.size);
  bytes[0] = static_cast<char>(record.kind);
  bytes[1] = static_cast<char>(record.channel);
  store_be64(bytes.data() + 8, record.number);
  out.append(bytes.data(), bytes.size());
}

Result<std::vector<Record>> Reader::read(ByteView bytes) {
  constexpr std::uint64_t kSizeMask = (1ULL << 48) - 1;
  partial_.append(bytes);
  std::vector<Record> out;
  for (ByteView rest = partial_; rest.size() >= kRecordBytes; rest.remove_prefix(kRecordBytes)) {
    out.push_back({static_cast<Kind>(rest[0]), static_cast<Channel>(rest[1]),
                   load_be64(rest.data()) & kSizeMask, load_be64(rest.data() + 8)});
    if (!is_valid(out.back())) return fail(Code::kCorruption, "a control record is invalid");
  }
  partial_.erase(0, out.size() * kRecordBytes);
  return out;
}

}  // namespace truss::peertool::control
