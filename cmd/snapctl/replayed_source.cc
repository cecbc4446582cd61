#include "replayed_source.h"

#include <algorithm>
#include <ostream>

#include "sources.h"
#include "truss/common/visible_text.h"
#include "truss/tool/given.h"
#include "truss/tool/next.h"
#include "truss/tool/program_names.h"

namespace truss::snapctl {

bool names_data_dir(const Session& session, const std::string& name) {
  // Looking at piped input would copy it.
  return !tool::names_piped_input(name) && !is_stream(name) &&
         session.files.stat(name).value_or(FileInfo()).directory &&
         !archive::names_archive(session.files, name);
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
  // The command itself reports a database that is unreadable or in use.
  const auto own = snaptool::DbFile::open(fs, name_);
  auto tail =
      own ? own->if_unchanged(waltool::read_tail(fs, name_, wal_dir)) : Unexpected(own.error());
  if (!tail) {
    skip_replay(
        tail.error().code != Code::kNotFound ? tool::message_of(tail.error())
        : tool::given_command() == "restore"
            ? "it is not in the data directory; restore the result of `snapctl cut --wal-dir`"
            : "it is not in the data directory; pass --wal-dir");
    return {};
  }
  tail_ = *std::move(tail);
  follows_plan_ = true;
  problem_ = tail_->plan.problem;
  if (problem_.empty() && has_newer_database())
    problem_ = "a newer database from the leader has not been installed yet";
  if (!problem_.empty()) problem_ += "; `walctl fsck` shows the details";
  return {};
}

void ReplayedSource::copy_to_scratch(const ArchiveOptions& place) {
  const snaptool::Replay entries = replay();
  if (!entries) return;
  Bar bar(session_, console_, "replaying the WAL");
  auto made = open().and_then([&](snaptool::DbFile original) {
    return snaptool::ScratchDatabase::create(
        session_.files, original, place.host(session_).scratch_path(),
        snaptool::ScratchDatabase::Use::kTemporary, entries, bar.sink());
  });
  if (made) {
    copy_ = *std::move(made);
    return;
  }
  if (made.error().sys_errno != 0)
    made.error().message += "; give --scratch a writable directory with enough free space";
  skip_replay(tool::message_of(made.error()));
}

snaptool::Replay ReplayedSource::replay() {
  if (!follows_plan_ || copy_ || tail_->plan.entries() == 0) return nullptr;
  return [this](FileSystem& files, const std::string& copy) {
    Result<> applied = waltool::apply_tail(session_.files, *tail_, files, copy);
    replay_failed_ = !applied;
    return applied;
  };
}

bool ReplayedSource::give_up_after(const Error& error) {
  if (!replay() || !(replay_failed_ || error.code == Code::kCorruption || is_out_of_space(error)))
    return false;
  skip_replay(tool::message_of(error));
  return true;
}

void ReplayedSource::skip_replay(const std::string& reason) {
  if (!is_directory_) return;
  follows_plan_ = false;
  problem_ = "the WAL was not replayed: " + reason;
}

FileSystem& ReplayedSource::files() const { return copy_ ? *copy_ : session_.files; }

const std::string& ReplayedSource::path() const { return follows_plan_ ? tail_->dir.db : name_; }

Result<snaptool::DbFile> ReplayedSource::open() const {
  return copy_ ? snaptool::DbFile::open(copy_, path())
               : snaptool::DbFile::open(session_.files, path());
}

bool ReplayedSource::is_leaders_database() const {
  return follows_plan_ && !snaptool::is_members_own(session_.files, path());
}

bool ReplayedSource::has_newer_database() const {
  return follows_plan_ && std::ranges::any_of(tail_->evidence.received_dbs, [&](raft::Index index) {
           return index > tail_->plan.last;
         });
}

bool ReplayedSource::lacks_committed() const {
  return tail_ && tail_->plan.committed > (follows_plan_ ? tail_->plan.last : tail_->plan.applied);
}

void ReplayedSource::warn() const {
  const std::string start = "snapctl: warning: " + visible_text(name_) + ": ";
  if (tail_ && tail_->evidence.holds_lost_writes()) {
    console_.err << start
                 << "this member holds writes that its cluster has lost, and lacks the cluster's "
                    "later writes; compare both sides before you restore either\n";
  }
  if (!problem_.empty()) {
    console_.err << start << "acknowledged writes may be missing: "
                 << tool::program_names().in_message(visible_text(problem_)) << "\n";
  }
  if (const std::string lost = snaptool::lost_meta_page(session_.files, name_); !lost.empty()) {
    console_.err << "snapctl: " << lost << "\n";
    session_.damage = lost;
  }
  if (!tail_) return warn_of_newer_entries(session_, console_, name_);
  if (!follows_plan_ || tail_->plan.undecided == 0) return;
  const std::string first = std::to_string(tail_->plan.last.value() + 1);
  std::vector<std::string> dump = {"walctl", "dump", name_, "--from-index", first};
  if (tail_->dir.has_separate_wal()) dump.insert(dump.end(), {"--wal-dir", tail_->dir.wal});
  console_.err << start << "left out " << tail_->plan.undecided
               << (tail_->plan.undecided == 1 ? " WAL entry" : " WAL entries")
               << " of unknown fate, from index " << first
               << " on, which may be acknowledged writes: only other members know whether they "
                  "were committed; `walctl reset-members` would keep them"
               << "\nnext: " << tool::command_line(dump) << "\n";
}

void ReplayedSource::add_to(tool::Record& record) const {
  if (follows_plan_) {
    record.add("replayed entries", "replayedEntries", tail_->plan.entries())
        .add(tail_->plan.undecided == 0 ? "" : "entries of unknown fate", "undecidedEntries",
             tail_->plan.undecided);
  }
  if (!problem_.empty()) record.also("walWarning", problem_);
}

}  // namespace truss::snapctl
