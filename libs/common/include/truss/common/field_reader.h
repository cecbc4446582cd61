#pragma once

#include <cstdint>

#include "truss/common/coding.h"

namespace truss {

/// The wire types that a field holding a number may have.
enum class Numbers : std::uint8_t { kVarint, kVarintOrFixed };

/// A PbReader that insists on etcd's wire types and reports damage to the message around it.
/// Nesting is bounded by kMaxDepth.
class FieldReader {
 public:
  /// Most that a reader's stack bears. etcd's members take transactions nested 128 deep, two
  /// messages each, or as many as `--max-txn-ops` says.
  static constexpr int kMaxDepth = 1000;

  explicit FieldReader(ByteView bytes, Numbers numbers = Numbers::kVarint)
      : in_(bytes), numbers_(numbers) {}
  /// Reads a message nested in `outer`, which turns bad with it.
  FieldReader(ByteView bytes, FieldReader& outer)
      : in_(bytes), outer_(&outer), depth_(outer.depth_ + 1), numbers_(outer.numbers_) {
    too_deep_ = depth_ > kMaxDepth;
    if (too_deep_) in_.mark_bad();
  }
  FieldReader(const FieldReader&) = delete;
  FieldReader& operator=(const FieldReader&) = delete;
  ~FieldReader() {
    if (outer_ == nullptr || ok()) return;
    outer_->in_.mark_bad();
    outer_->too_deep_ = too_deep_;
  }

  bool next() { return in_.ok() && in_.next(); }
  bool ok() const { return in_.ok(); }
  /// It may be fine, but is nested deeper than can be told.
  bool too_deep() const { return too_deep_; }
  std::uint32_t field() const { return in_.field(); }
  WireType type() const { return in_.type(); }
  std::uint64_t uint64() {
    if (in_.type() != WireType::kVarint && numbers_ == Numbers::kVarint) in_.mark_bad();
    return in_.ok() ? in_.varint() : 0;
  }
  std::int64_t int64() { return static_cast<std::int64_t>(uint64()); }
  std::int32_t int32() { return static_cast<std::int32_t>(uint64()); }
  bool flag() { return uint64() != 0; }
  ByteView bytes() { return in_.bytes(); }
  void mark_bad() { in_.mark_bad(); }

 private:
  PbReader in_;
  FieldReader* outer_ = nullptr;
  int depth_ = 0;
  Numbers numbers_;
  bool too_deep_ = false;
};

}  // namespace truss
