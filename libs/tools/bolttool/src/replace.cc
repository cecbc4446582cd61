#include "truss/bolttool/replace.h"

#include "truss/bolt/meta_pages.h"
#include "truss/common/own_files.h"

namespace truss::bolttool {

Replacement::Replacement(FileSystem& fs, std::string target)
    : fs_(&fs),
      target_(std::move(target)),
      temporary_(target_ + ".boltctl-tmp"),
      unfinished_(temporary_) {}

Result<Replacement> Replacement::begin(FileSystem& fs, const std::string& target) {
  TRUSS_TRY(check_replaceable(fs, target));
  Replacement out(fs, target);
  TRUSS_TRY(remove_link(fs, out.temporary_));
  TRUSS_ASSIGN(auto file, fs.open(out.temporary_, {.write = true, .create = true}));
  if (auto locked = file->try_lock(LockKind::kFlock, true);
      !locked && !bolt::has_no_locks(locked.error())) {
    return fail(out.temporary_ + ": the temporary file is in use by another process",
                std::move(locked).error());
  }
  TRUSS_TRY(file->truncate(0));
  out.file_ = std::move(file);
  return out;
}

Replacement::~Replacement() {
  if (file_) static_cast<void>(fs_->remove(temporary_));
}

Result<> Replacement::lend(const std::function<Result<>(const std::string&)>& borrower) {
  file_.reset();
  Result<> done = borrower(temporary_);
  auto file = fs_->open(temporary_, {.write = true});
  if (!file) {
    static_cast<void>(fs_->remove(temporary_));
    return Unexpected(done ? std::move(file).error() : std::move(done).error());
  }
  file_ = *std::move(file);
  return done;
}

Result<> Replacement::commit(const std::string& like, const KeepOwner& keep_owner) {
  if (keep_owner) TRUSS_TRY(keep_owner(like, temporary_));
  TRUSS_TRY(commit_file(*fs_, *file_, temporary_, target_));
  file_.reset();
  return {};
}

}  // namespace truss::bolttool
