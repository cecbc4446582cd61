#include "write/segment_writer.h"

#include <utility>

#include "format/crypto.h"
#include "truss/common/check.h"

namespace truss::archive {
namespace {

constexpr std::size_t kWitnesses = 16;
constexpr std::size_t kFullSegmentBytes = 2 << 20;

}  // namespace

SegmentWriter::SegmentWriter(Key key, Head last, std::string digest)
    : key_(std::move(key)), last_(std::move(last)) {
  open_next(std::move(digest));
}

void SegmentWriter::open_next(std::string digest) {
  head_ = last_;
  ++head_.id.number;
  head_.revision_before = last_.revision;
  head_.previous = std::move(digest);
  stamped_ = {};
  block_bytes_ = 0;
}

Result<> SegmentWriter::add(const Change& change) {
  TRUSS_CHECK(change.revision == head_.revision + 1, "a timeline lacks no revision");
  stamp(change.seen);
  note(Tag::kRevision, 0);
  records_ += change.records;
  head_.revision = change.revision;
  head_.changed_bytes += change.records.size();
  if (head_.witnesses.size() >= kWitnesses * kShortDigestBytes)
    head_.witnesses.erase(0, kShortDigestBytes);
  head_.witnesses += short_digest(key_, change.records);
  return records_.size() >= kBlockBytes ? close_block() : Result<>();
}

void SegmentWriter::stamp(Time time) {
  if (std::exchange(stamped_, time) != time) note(Tag::kTime, time.time_since_epoch().count());
}

bool SegmentWriter::full() const { return block_bytes_ >= kFullSegmentBytes; }

Result<> SegmentWriter::close_block() {
  TRUSS_ASSIGN(blocks_.emplace_back(), compress_block(records_));
  block_bytes_ += blocks_.back().size();
  records_.clear();
  if (records_.capacity() > 4 * kBlockBytes) records_.shrink_to_fit();
  return {};
}

Result<std::string> SegmentWriter::close() {
  if (!records_.empty()) TRUSS_TRY(close_block());
  ObjectEncoder encoder;
  TRUSS_ASSIGN(std::string bytes, encoder.begin(head_, key_));
  bytes.reserve(bytes.size() + block_bytes_ + (blocks_.size() + 1) * 2 * kDigestBytes);
  for (const std::string& block : std::exchange(blocks_, {})) bytes += encoder.block(block);
  bytes += encoder.end();
  last_ = head_;
  open_next(encoder.digest());
  return bytes;
}

}  // namespace truss::archive
