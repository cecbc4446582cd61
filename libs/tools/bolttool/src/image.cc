#include "truss/bolttool/image.h"

#include <algorithm>

#include "truss/common/coding.h"
#include "truss/tool/member_files.h"

namespace truss::bolttool {
namespace {

/// The page size at which the most pages name themselves, for a file without a sound meta page.
std::uint32_t guess_page_size(const char* base, std::uint64_t bytes) {
  std::uint32_t best = bolt::kDefaultPageSize;
  std::uint64_t most = 0;
  for (std::uint32_t size = bolt::kMinPageSize; size <= bolt::kMaxReadPageSize; size *= 2) {
    std::uint64_t named = 0;
    for (std::uint64_t id = bolt::kFirstDataPage; (id + 1) * size <= bytes; ++id) {
      named += load_le<std::uint64_t>(base + id * size) == id ? 1U : 0U;
    }
    if (named * size > most) {
      most = named * size;
      best = size;
    }
  }
  return best;
}

}  // namespace

std::string db_path(FileSystem& fs, const std::string& path) {
  return tool::db_of(fs, path).value_or(path);
}

Result<> Image::read_metas(const Options& options) {
  TRUSS_ASSIGN(const std::string head, bolt::read_head(*file_));
  auto choice = bolt::choose_meta(head, *path_);
  if (choice) {
    view_.page_size = choice->meta.page_size;
    slot_ = choice->slot;
  } else if (!options.pages_only) {
    return Unexpected(std::move(choice).error());
  } else {
    view_.page_size = options.page_size;
  }
  if (view_.page_size == 0) view_.page_size = guess_page_size(view_.base, file_bytes_);
  meta_faults_ = bolt::check_meta_pages(head, view_.page_size);
  for (const bolt::MetaFault& fault : meta_faults_)
    metas_[static_cast<std::size_t>(fault.slot)].fault = fault.what;
  for (std::size_t i = 0; i < metas_.size() && i * view_.page_size < head.size(); ++i) {
    const auto meta = bolt::decode_tree_meta(ByteView(head).substr(i * view_.page_size));
    if (meta && meta->page_size == view_.page_size) metas_[i].meta = *meta;
  }
  return {};
}

Result<> Image::choose(const Options& options) {
  if (options.slot > 1) return fail(Code::kInvalidArgument, "--state must be 0 or 1");
  older_ = options.slot >= 0 && options.slot != slot_;
  if (options.slot >= 0) slot_ = options.slot;
  const MetaPage& page = metas_[static_cast<std::size_t>(slot_)];
  if (page.meta) {
    meta_ = *page.meta;
  } else if (!options.pages_only) {
    return fail(Code::kCorruption, "bolt " + *path_ + ": meta page " + std::to_string(slot_) +
                                       " at offset " + std::to_string(slot_ * view_.page_size) +
                                       ": " + page.fault);
  }
  const std::uint64_t limit = page.meta ? meta_.high_water : file_pages();
  view_.page_limit = std::min(limit, file_pages());
  return {};
}

bool Image::has_writer() const {
  const auto locked = file_->try_lock(LockKind::kFlock, false);
  return !locked && locked.error().code == Code::kUnavailable;
}

Result<Image> Image::open(FileSystem& fs, const std::string& path, const Options& options) {
  const auto info = fs.stat(path);
  TRUSS_ASSIGN(std::string db, info && info->directory ? tool::db_of(fs, path)
                                                       : Result<std::string>(db_path(fs, path)));
  Image image;
  image.path_ = std::make_unique<std::string>(std::move(db));
  image.view_.path = image.path_.get();
  TRUSS_ASSIGN(image.file_, fs.open(*image.path_, {}));
  auto locked = image.file_->try_lock(LockKind::kFlock, false);
  image.live_ = !locked && locked.error().code == Code::kUnavailable;
  if (!image.live_ && !locked && !bolt::has_no_locks(locked.error()))
    return Unexpected(locked.error());
  TRUSS_ASSIGN(image.watch_, bolt::CommitWatch::begin(*image.file_));
  TRUSS_ASSIGN(image.file_bytes_, image.file_->size());
  TRUSS_ASSIGN(auto map, image.file_->map(std::max<std::uint64_t>(image.file_bytes_, 1), {}));
  image.view_.map = std::move(map);
  image.view_.base = image.view_.map->data();
  TRUSS_TRY(image.read_metas(options));
  TRUSS_TRY(image.choose(options));
  image.raw_ = options.raw || options.pages_only;
  image.tx_ = std::make_unique<bolt::Tx>(bolt::read_mapped_state(image.view_, image.meta_));
  return image;
}

}  // namespace truss::bolttool
