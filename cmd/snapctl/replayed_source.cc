#include "replayed_source.h"

#include <algorithm>
#include <ostream>

#include "sources.h"
#include "truss/common/space_claims.h"
#include "truss/common/visible_text.h"
#include "truss/snap/snap_file.h"
#include "truss/snaptool/temporary_name.h"
#include "truss/tool/given.h"
#include "truss/tool/next.h"

namespace truss::snapctl {

bool names_data_dir(const Session& session, const std::string& name) {
  // Looking at piped input would copy it.
  return !tool::names_piped_input(name) && !is_stream(name) &&
         session.files.stat(name).value_or(FileInfo()).directory &&
         !archive::names_archive(session.files, name);
}

Error about_scratch(const Session& session, Error error, const std::string& path) {
  if (error.message.find(path) == std::string::npos && !is_out_of_space(error)) return error;
  const std::string name = "a temporary file in " + parent_path(path);
  error = snaptool::without_temporary_name(session.files, std::move(error), path + ".part", name);
  error = snaptool::without_temporary_name(session.files, std::move(error), path, name);
  if (error.sys_errno != 0)
    error.message += "; give --scratch a writable directory with enough free space";
  return error;
}

ReplayedSource::ReplayedSource(Session& session, std::string name, tool::Console& console)
    : session_(session),
      console_(console),
      name_(std::move(name)),
      is_directory_(names_data_dir(session, name_)) {}

Result<> ReplayedSource::plan(const std::string& wal_dir) {
  if (!is_directory_) return {};
  FileSystem& fs = session_.files;
  if (!wal_dir.empty()) {
    const auto segments = waltool::segments_of(fs, wal_dir);
    if (!segments) return fail("--wal-dir must name the member's WAL", segments.error());
  }
  TRUSS_ASSIGN(const snaptool::DbFile own, snaptool::DbFile::open(fs, name_));
  auto tail = own.if_unchanged(waltool::read_tail(fs, name_, wal_dir));
  if (!tail && tail.error().code == Code::kUnavailable) return Unexpected(tail.error());
  if (!tail && tail.error().code == Code::kNotFound) {
    const std::string remedy = tool::given_command() == "restore"
                                   ? "restore the result of `snapctl cut --wal-dir`"
                                   : "pass --wal-dir";
    return incomplete(Code::kFailedPrecondition,
                      "the directory has no WAL (if the WAL is elsewhere, " + remedy + ")",
                      own.path());
  }
  if (!tail) {
    return incomplete(tail.error().code, tail.error().message, own.path(),
                      Suggestion(tool::next_after(tail.error())));
  }
  TRUSS_TRY(check_complete(*tail));
  tail_ = *std::move(tail);
  return {};
}

Unexpected ReplayedSource::incomplete(Code code, const std::string& reason, const std::string& db,
                                      Suggestion next) const {
  return fail(code,
              name_ + ": cannot apply the WAL, so acknowledged writes may be missing: " + reason +
                  "; to use the database alone, name " + db,
              std::move(next));
}

Result<> ReplayedSource::check_complete(const waltool::WalTail& tail) const {
  const waltool::DataDir& dir = tail.evidence.paths;
  if (!tail.plan.problem.empty()) {
    std::vector<std::string> fsck = {"walctl", "fsck", name_};
    if (dir.has_separate_wal()) fsck.insert(fsck.end(), {"--wal-dir", dir.wal});
    return incomplete(Code::kCorruption, tail.plan.problem, dir.db, tool::suggest(fsck));
  }
  for (const raft::Index index : tail.evidence.received_dbs) {
    if (index <= tail.plan.last) continue;
    return incomplete(Code::kFailedPrecondition,
                      "a newer database from the leader has not been installed yet",
                      join_path(dir.snap, snap::snap_db_file_name(index)) +
                          " or, for the older state, " + dir.db);
  }
  return {};
}

Result<> ReplayedSource::copy_to_scratch(const ArchiveOptions& place) {
  const snaptool::Replay entries = replay();
  if (!entries) return {};
  Bar bar(session_, console_, "replaying the WAL");
  TRUSS_ASSIGN(snaptool::DbFile original, open());
  const std::string scratch = place.host(session_).scratch_path();
  auto made = snaptool::ScratchDatabase::create(session_.files, original, scratch,
                                                snaptool::ScratchDatabase::Use::kTemporary, entries,
                                                bar.sink());
  if (!made)
    return fail(name_ + ": cannot apply the WAL", about_scratch(session_, made.error(), scratch));
  copy_ = *std::move(made);
  return {};
}

snaptool::Replay ReplayedSource::replay() const {
  if (!tail_ || copy_ || tail_->plan.entries() == 0) return nullptr;
  return [this](FileSystem& files, const std::string& copy) {
    return waltool::apply_entries(files, copy, tail_->entries(session_.files));
  };
}

Result<> ReplayedSource::check_last_commit() const {
  const std::string lost = tail_ ? "" : snaptool::lost_meta_page(session_.files, name_);
  if (lost.empty()) return {};
  const std::string db = snaptool::db_path_of(session_.files, name_).value_or(name_);
  return fail(Code::kCorruption, lost + "; to use that transaction, salvage the file",
              tool::suggest({"boltctl", "salvage", db, "--to", tool::beside(name_, ".salvaged")}));
}

FileSystem& ReplayedSource::files() const { return copy_ ? *copy_ : session_.files; }

const std::string& ReplayedSource::path() const { return tail_ ? tail_->evidence.paths.db : name_; }

Result<snaptool::DbFile> ReplayedSource::open() const {
  return copy_ ? snaptool::DbFile::open(copy_, path())
               : snaptool::DbFile::open(session_.files, path());
}

bool ReplayedSource::is_leaders_database() const {
  return tail_ && !snaptool::is_members_own(session_.files, path());
}

std::string ReplayedSource::wal_fingerprint() const {
  return std::to_string(tail_->plan.last.value()) + "-" +
         std::to_string(tail_->evidence.segments.back().end_crc);
}

void ReplayedSource::warn() const {
  if (const std::string lost = snaptool::lost_meta_page(session_.files, name_); !lost.empty()) {
    console_.err << "snapctl: " << lost << "\n";
    session_.damage = lost;
  }
  if (!tail_) return warn_of_newer_entries(session_, console_, name_);
  const std::string start = "snapctl: warning: " + visible_text(name_) + ": ";
  if (tail_->evidence.holds_lost_writes()) {
    console_.err << start
                 << "this member holds writes that its cluster has lost, and lacks the cluster's "
                    "later writes; compare both sides before you restore either\n";
  }
  if (tail_->evidence.examination.doubt == waltool::Examination::Doubt::kNoCommonWrite) {
    console_.err << start
                 << "the database has none of the WAL's writes, so it may come from another "
                    "history; the WAL was applied, as a restart of the member would apply it\n";
  }
  if (const std::uint64_t undecided = tail_->plan.undecided; undecided > 0) {
    console_.err << "snapctl: " << visible_text(name_) << ": kept " << undecided
                 << (undecided == 1 ? " WAL entry" : " WAL entries") << ", from index "
                 << tail_->plan.last.value() + 1 - undecided
                 << " on, that the cluster may or may not have committed\n";
  }
}

void ReplayedSource::add_to(tool::Record& record) const {
  if (!tail_) return;
  record.add("replayed entries", "replayedEntries", tail_->plan.entries())
      .add(tail_->plan.undecided == 0 ? "" : "undecided entries", "undecidedEntries",
           tail_->plan.undecided);
}

}  // namespace truss::snapctl
