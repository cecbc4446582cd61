#include "snapshots/snapshot_reader.h"

#include <algorithm>

#include "truss/schema/meta.h"

namespace truss::server {

Result<std::unique_ptr<FileSnapshotReader>> FileSnapshotReader::open(mvcc::Backend& backend) {
  TRUSS_ASSIGN(auto view, backend.snapshot());
  TRUSS_ASSIGN(std::string head, view.tx().image_head());
  TRUSS_ASSIGN(auto unused, bolt::UnusedPages::of_newest(view.db()));
  return std::unique_ptr<FileSnapshotReader>(
      new FileSnapshotReader(std::move(view), std::move(head), std::move(unused)));
}

FileSnapshotReader::FileSnapshotReader(mvcc::Backend::Snapshot view, std::string head,
                                       bolt::UnusedPages unused)
    : view_(std::move(view)),
      verifier_(view_.tx()),
      head_(std::move(head)),
      unused_(std::move(unused)),
      size_(view_.size_bytes()) {}

Result<std::uint64_t> FileSnapshotReader::consistent_index() {
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(view_.tx()));
  return meta.consistent_index;
}

/// The image begins with `head_`, which holds meta pages that point at this view. The rest comes
/// from the file. Unused pages are zeroed, and the others are verified.
Result<std::size_t> FileSnapshotReader::read_at(std::uint64_t offset, std::span<char> into) {
  if (offset >= size_) return 0;
  into = into.first(std::min<std::uint64_t>(into.size(), size_ - offset));
  const std::size_t from_head =
      offset < head_.size() ? head_.copy(into.data(), into.size(), offset) : 0;
  const std::span<char> rest = into.subspan(from_head);
  TRUSS_ASSIGN(const std::size_t got, view_.readers().cached->pread(rest, offset + from_head));
  // The tail of the last pages may lie past the end of a sparse file: those bytes are zeros.
  std::fill(rest.begin() + static_cast<std::ptrdiff_t>(got), rest.end(), '\0');
  unused_.blank(offset, into);
  TRUSS_TRY(verifier_.check(offset, ByteView(into.data(), into.size())));
  return into.size();
}

}  // namespace truss::server
