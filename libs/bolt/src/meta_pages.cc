#include "truss/bolt/meta_pages.h"

#include <algorithm>
#include <cerrno>

namespace truss::bolt {
namespace {

Result<std::string> read_range(File& file, std::uint64_t offset, std::uint64_t bytes) {
  std::string out(bytes, '\0');
  TRUSS_ASSIGN(const std::size_t read, file.pread(out, offset));
  out.resize(read);
  return out;
}

}  // namespace

bool freelist_out_of_range(const Meta& meta) {
  return meta.freelist != kNoFreelist &&
         (meta.freelist < kFirstDataPage || meta.freelist >= meta.high_water);
}

Result<std::string> read_head(File& file) {
  TRUSS_ASSIGN(std::string head, read_range(file, 0, kDefaultPageSize + kExtendedMetaBytes));
  // The second meta page is at the page size. If that is unknown, read up to the largest size.
  const auto choice = choose_meta(head, "");
  if (choice && choice->meta.page_size <= kDefaultPageSize) return head;
  TRUSS_ASSIGN(const std::uint64_t size, file.size());
  const std::uint64_t second = choice ? choice->meta.page_size : kMaxReadPageSize;
  return read_range(file, 0, std::min(size, second + kExtendedMetaBytes));
}

bool has_no_locks(const Error& error) {
  const int why = error.sys_errno;
  return why == ENOLCK || why == EOPNOTSUPP || why == ENOSYS || why == EINVAL || why == EROFS ||
         why == EBADF;
}

Result<CommitWatch> CommitWatch::begin(File& file) {
  TRUSS_ASSIGN(const std::string head, read_head(file));
  const auto choice = choose_meta(head, "");
  CommitWatch watch(file, choice ? choice->meta.page_size : kDefaultPageSize);
  TRUSS_ASSIGN(watch.before_, watch.stamp());
  return watch;
}

/// Returns a value that changes with every commit.
Result<std::string> CommitWatch::stamp() const {
  TRUSS_ASSIGN(const std::string first, read_range(*file_, 0, kMetaBytes));
  TRUSS_ASSIGN(const std::string second, read_range(*file_, page_size_, kMetaBytes));
  TRUSS_ASSIGN(const std::uint64_t size, file_->size());
  return first + second + std::to_string(size);
}

bool CommitWatch::moved_on() const {
  const auto now = stamp();
  return !now || *now != before_;
}

}  // namespace truss::bolt
