#include "replayed_source.h"

#include <algorithm>
#include <ostream>

#include "sources.h"
#include "truss/common/visible_text.h"
#include "truss/tool/next.h"
#include "truss/tool/program_names.h"

namespace truss::snapctl {
namespace {

constexpr const char* kScratchAdvice = "; give --scratch a directory with more free space";

}  // namespace

ReplayedSource::ReplayedSource(Session& session, const ArchiveOptions& place, std::string name,
                               tool::Console& console)
    : session_(session),
      place_(place),
      console_(console),
      name_(std::move(name)),
      database_(name_) {
  // Looking at piped input would copy it, before --scratch has been applied.
  is_directory_ = !tool::names_piped_input(name_) && !is_stream(name_) &&
                  session.files.stat(name_).value_or(FileInfo()).directory &&
                  !archive::names_archive(session.files, name_);
  if (!is_directory_) {
    prepare_sources(session, place, {name_}, console);
    return;
  }
  // Unlike the other commands, these two need --scratch for a data directory.
  session.damage.clear();
  tool::warn_of_ignored(console, "--retry-for,--timeline,--decrypt-with,--keep-revisions",
                        "without a backup archive");
}

void ReplayedSource::replay() {
  if (!is_directory_) return;
  const Result<waltool::DataDir> dir = waltool::locate(session_.files, name_);
  holds_lost_writes_ = dir && !waltool::check_no_lost_commit(session_.files, *dir);
  if (const Result<> replayed = try_replay(); !replayed)
    skip_replay(tool::message_of(replayed.error()));
}

Result<> ReplayedSource::try_replay() {
  FileSystem& fs = session_.files;
  TRUSS_ASSIGN(const snaptool::DbFile own, snaptool::DbFile::open(fs, name_));
  auto tail = waltool::read_tail(fs, name_);
  if (!tail && tail.error().code == Code::kNotFound) {
    return fail(Code::kNotFound,
                "it is not in the data directory; `boltctl salvage --wal-dir` replays a WAL from "
                "another directory");
  }
  if (!tail) return Unexpected(tail.error());
  database_ = tail->dir.db;
  is_leaders_database_ = database_ != own.path();
  if (tail->plan.entries() > 0) {
    TRUSS_ASSIGN(snaptool::DbFile original, snaptool::DbFile::open(fs, tail->dir.db));
    Bar bar(session_, console_, "replaying the WAL");
    const auto make_copy = [&]() -> Result<> {
      TRUSS_ASSIGN(copy_, snaptool::ScratchDatabase::copy_of(
                              fs, original, place_.host(session_).scratch_path(), bar.sink()));
      return waltool::apply_tail(fs, *tail, *copy_, copy_->path());
    };
    Result<> made = make_copy();
    if (!made && made.error().sys_errno != 0) made.error().message += kScratchAdvice;
    TRUSS_TRY(own.if_unchanged(made));
  }
  plan_ = tail->plan;
  problem_ = plan_->problem;
  newer_received_ = std::ranges::any_of(tail->evidence.received_dbs,
                                        [&](raft::Index index) { return index > plan_->last; });
  if (newer_received_ && problem_.empty())
    problem_ = "a newer database from the leader has not been installed yet";
  if (!problem_.empty()) problem_ += "; `walctl fsck` shows the details";
  return {};
}

void ReplayedSource::skip_replay(const std::string& reason) {
  if (!is_directory_) return;
  copy_.reset();
  plan_.reset();
  database_ = name_;
  problem_ = "the WAL was not replayed: " + reason;
}

bool ReplayedSource::release_space(const Error& error) {
  if (!copy_ || !is_out_of_space(error)) return false;
  skip_replay(std::string("the output did not fit next to the temporary copy") + kScratchAdvice);
  return true;
}

FileSystem& ReplayedSource::files() const { return copy_ ? *copy_ : session_.files; }

const std::string& ReplayedSource::path() const {
  if (copy_) return copy_->path();
  return is_leaders_database_ ? database_ : name_;
}

const std::string& ReplayedSource::path_to_cut() const {
  if (newer_received_) return name_;
  return copy_ ? copy_->path() : database_;
}

void ReplayedSource::warn() const {
  const std::string start = "snapctl: warning: " + visible_text(name_) + ": ";
  if (holds_lost_writes_) {
    console_.err << start
                 << "this member holds writes that its cluster has lost, and lacks the cluster's "
                    "later writes; compare both sides before you restore either\n";
  }
  if (!problem_.empty()) {
    console_.err << start << "acknowledged writes may be missing: "
                 << tool::program_names().in_message(visible_text(problem_)) << "\n";
  }
  if (!plan_) return warn_of_missing_writes(session_, console_, name_);
  session_.damage = snaptool::lost_meta_page(session_.files, name_);
  if (!session_.damage.empty()) console_.err << "snapctl: " << session_.damage << "\n";
  if (plan_->undecided == 0) return;
  const std::string first = std::to_string(plan_->last.value() + 1);
  console_.err << start << "left out " << plan_->undecided
               << (plan_->undecided == 1 ? " WAL entry" : " WAL entries")
               << " of unknown fate, from index " << first
               << " on, which may be acknowledged writes: only other members know whether they "
                  "were committed; `walctl reset-members` would keep them"
               << "\nnext: " << tool::command_line({"walctl", "dump", name_, "--from-index", first})
               << "\n";
}

void ReplayedSource::add_to(tool::Record& record) const {
  if (plan_) {
    record.add("replayed entries", "replayedEntries", plan_->entries())
        .add(plan_->undecided == 0 ? "" : "entries of unknown fate", "undecidedEntries",
             plan_->undecided);
  }
  if (!problem_.empty()) record.also("walWarning", problem_);
}

}  // namespace truss::snapctl
