#include "truss/bolt/sequential_verifier.h"

#include <algorithm>
#include <memory>

#include "checksum_scan.h"
#include "truss/common/crc32c.h"

/// Verifies a file in small steps, mostly with sequential reads, in three phases:
/// 1. kList walks the branches and stores each page's expected checksum in `unverified_`.
/// 2. kCompare reads the file in order and clears the entries that match.
/// 3. kRecheck verifies the remaining "suspects" that are still in the tree. Others were reused.
/// The options of scan() are a byte budget, a file, and a callback that returns whether a leaf must
/// be read. A budget of 0 advances by one branch of leaves. `cached` and `disk` are two descriptors
/// of the file: the first is for walking the tree, and the second for verifying.
namespace truss::bolt {
namespace {

constexpr std::uint64_t kSequentialReadBytes = 256 << 10;
/// A step of a walk reads one new branch and its first leaf. The pages above it stay in the cache.
constexpr std::uint64_t kReadsPerBranch = 2;

struct alignas(kDirectAlign) AlignedBlock {
  char bytes[kDirectAlign];
};

}  // namespace

SequentialVerifier::Step SequentialVerifier::step(const Tx& tx, File& cached, File& disk) {
  if (phase_ == Phase::kList) return list(tx, cached);
  if (phase_ == Phase::kCompare) return compare(view_of(tx).page_size, disk);
  return phase_ == Phase::kRecheck ? recheck(tx, cached, disk) : Step();
}

SequentialVerifier::Step SequentialVerifier::list(const Tx& tx, File& cached) {
  unverified_.resize(std::max<std::uint64_t>(unverified_.size(), view_of(tx).page_limit));
  std::uint64_t reads = kReadsPerBranch;
  const auto note = [&](std::uint64_t id, PageChecksum checksum) {
    if (checksum && id < unverified_.size()) {
      unverified_[id] = checksum;
      return false;
    }
    ++reads;  // Only the walk itself can check this page.
    return true;
  };
  Verified walked = scan(view_of(tx), meta_of(tx), position_, {0, &cached, note});
  if (position_.done) phase_ = Phase::kCompare;
  return {std::move(walked.corrupt), reads, walked.bytes};
}

std::uint64_t SequentialVerifier::first_unverified(std::uint64_t from) const {
  while (from < unverified_.size() && !unverified_[from]) ++from;
  return from;
}

SequentialVerifier::Step SequentialVerifier::compare(std::uint64_t page_size, File& disk) {
  const std::uint64_t first = open_ ? next_page_ : first_unverified(next_page_);
  if (first >= unverified_.size()) {
    position_ = {};
    phase_ = first_unverified(0) < unverified_.size() ? Phase::kRecheck : Phase::kDone;
    return {};
  }
  const std::uint64_t pages =
      std::clamp<std::uint64_t>(kSequentialReadBytes / page_size, 1, unverified_.size() - first);
  const std::uint64_t bytes = pages * page_size;
  const auto blocks = std::make_unique_for_overwrite<AlignedBlock[]>(bytes / kDirectAlign + 1);
  char* const buffer = reinterpret_cast<char*>(blocks.get());
  // The pages of a failed read stay unverified, so the second walk reads them one by one.
  const std::uint64_t got = disk.pread({buffer, bytes}, first * page_size).value_or(0);
  for (std::uint64_t i = 0; i < got / page_size; ++i) {
    compare_page(first + i, {buffer + i * page_size, page_size});
  }
  if (got < bytes) open_.reset();
  next_page_ = first + pages;
  return {{}, 1, bytes};
}

/// Adds one page of the file to the checksum of the tree page that it starts or continues.
/// `open_` is the tree page whose overflow pages are still being read.
void SequentialVerifier::compare_page(std::uint64_t id, ByteView bytes) {
  if (unverified_[id]) open_ = OpenPage{id, id + PageRef{bytes.data()}.overflow()};
  if (!open_) return;
  open_->crc = crc32c(bytes, open_->crc);
  if (id < open_->last) return;
  if (unverified_[open_->id] == open_->crc) unverified_[open_->id].reset();
  open_.reset();
}

/// Counts the suspects below one branch from the cache. If there are any, repeats that part of the
/// walk from the disk.
SequentialVerifier::Step SequentialVerifier::recheck(const Tx& tx, File& cached, File& disk) {
  const auto is_suspect = [this](std::uint64_t id, PageChecksum checksum) {
    return checksum && id < unverified_.size() && unverified_[id] == checksum;
  };
  std::uint64_t suspects = 0;
  const auto count = [&](std::uint64_t id, PageChecksum checksum) {
    suspects += is_suspect(id, checksum) ? 1 : 0;
    return false;
  };
  const VerifyPosition start = position_;
  Verified walked = scan(view_of(tx), meta_of(tx), position_, {0, &cached, count});
  if (suspects > 0) {
    position_ = start;
    walked = scan(view_of(tx), meta_of(tx), position_, {0, &disk, is_suspect});
  }
  if (position_.done) phase_ = Phase::kDone;
  return {std::move(walked.corrupt), kReadsPerBranch + suspects, walked.bytes};
}

}  // namespace truss::bolt
