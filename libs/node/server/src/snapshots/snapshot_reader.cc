#include "snapshots/snapshot_reader.h"

#include <algorithm>
#include <memory>
#include <mutex>
#include <string>

#include "truss/bolt/image_verifier.h"
#include "truss/bolt/meta.h"
#include "truss/bolt/unused_space.h"
#include "truss/mvcc/snapshot_transfers.h"
#include "truss/schema/meta.h"

namespace truss::server {
namespace {

Unexpected transfer_aborted() {
  return fail(Code::kAborted,
              "snapshot: the transfer stalled while the member needed its disk space; save the "
              "snapshot again");
}

}  // namespace

struct FileSnapshotReader::Image {
  Image(mvcc::Backend::Snapshot pinned, std::string meta_pages, bolt::UnusedPages unused_pages)
      : view(std::move(pinned)),
        verifier(view.tx()),
        head(std::move(meta_pages)),
        unused(std::move(unused_pages)) {}

  /// The image begins with `head`, which holds meta pages that point at this view. The rest comes
  /// from the file. Unused pages are zeroed, and the others are verified.
  Result<> read(std::uint64_t offset, std::span<char> into) {
    const std::size_t from_head =
        offset < head.size() ? head.copy(into.data(), into.size(), offset) : 0;
    const std::span<char> rest = into.subspan(from_head);
    TRUSS_ASSIGN(const std::size_t got, view.readers().cached->pread(rest, offset + from_head));
    // The tail of the last pages may lie past the end of a sparse file: those bytes are zeros.
    std::fill(rest.begin() + static_cast<std::ptrdiff_t>(got), rest.end(), '\0');
    unused.blank(offset, into);
    return verifier.check(offset, ByteView(into.data(), into.size()));
  }

  mvcc::Backend::Snapshot view;
  bolt::ImageVerifier verifier;
  const std::string head;
  const bolt::UnusedPages unused;
};

struct FileSnapshotReader::Transfer final : mvcc::SnapshotTransfer {
  std::uint64_t progress() const override {
    const std::lock_guard lock(mutex);
    const std::uint64_t unsent = unsent_bytes ? unsent_bytes() : 0;
    return read_bytes - std::min(read_bytes, unsent);
  }
  void abort() override {
    const std::lock_guard lock(mutex);
    image.reset();
    unsent_bytes = nullptr;
  }
  /// Returns null after abort(). The caller reads without the mutex, so that a hung disk does not
  /// block the thread that polls and aborts transfers.
  std::shared_ptr<Image> pin() const {
    const std::lock_guard lock(mutex);
    return image;
  }

  mutable std::mutex mutex;  ///< guards the following fields
  std::shared_ptr<Image> image;
  std::uint64_t read_bytes = 0;
  std::function<std::size_t()> unsent_bytes;
};

Result<std::unique_ptr<FileSnapshotReader>> FileSnapshotReader::open(mvcc::Backend& backend) {
  TRUSS_ASSIGN(auto view, backend.snapshot());
  TRUSS_ASSIGN(std::string head, bolt::image_head(view.tx()));
  TRUSS_ASSIGN(auto unused, bolt::UnusedPages::of_newest(view.db()));
  const std::uint64_t size = view.size_bytes();
  auto transfer = std::make_shared<Transfer>();
  transfer->image = std::make_shared<Image>(std::move(view), std::move(head), std::move(unused));
  backend.transfers().add(transfer);
  return std::unique_ptr<FileSnapshotReader>(new FileSnapshotReader(std::move(transfer), size));
}

/// The pages are released here even if another thread is just polling the transfer.
FileSnapshotReader::~FileSnapshotReader() { transfer_->abort(); }

Result<std::uint64_t> FileSnapshotReader::consistent_index() {
  const std::shared_ptr<Image> image = transfer_->pin();
  if (!image) return transfer_aborted();
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(image->view.tx()));
  return meta.consistent_index;
}

Result<std::size_t> FileSnapshotReader::read_at(std::uint64_t offset, std::span<char> into) {
  if (offset >= size_) return 0;
  into = into.first(std::min<std::uint64_t>(into.size(), size_ - offset));
  const std::shared_ptr<Image> image = transfer_->pin();
  if (!image) return transfer_aborted();
  if (read_ahead_) read_ahead_->prepare(*image->view.readers().cached, offset + into.size(), size_);
  TRUSS_TRY(image->read(offset, into));
  const std::lock_guard lock(transfer_->mutex);
  transfer_->read_bytes += into.size();
  return into.size();
}

void FileSnapshotReader::track_unsent(std::function<std::size_t()> unsent_bytes) {
  const std::lock_guard lock(transfer_->mutex);
  transfer_->unsent_bytes = std::move(unsent_bytes);
}

}  // namespace truss::server
