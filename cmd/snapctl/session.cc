#include "session.h"

#include <array>
#include <cmath>
#include <cstdio>

#include "truss/bolt/meta_pages.h"
#include "truss/datadir/data_dir.h"
#include "truss/schema/meta.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/next.h"
#include "truss/waltool/newer_entries.h"

namespace truss::snapctl {

Error about_file(Error error, const std::string& path) {
  const bool in_use = error.code == Code::kUnavailable && !path.empty();
  if (in_use) error.message += tool::held_by(path);
  const bool told = error.message.find("\nnext: ") != std::string::npos;
  const bool damaged = tool::exit_code_of(error) == tool::kCorruptInput && !path.empty();
  if (in_use && !told)
    error.message +=
        tool::next_line({"snapctl", "cut", "--in-use", path, tool::beside(path, ".copy")});
  if (damaged && tool::next_after(error).empty())
    error.message +=
        tool::next_line({"boltctl", "salvage", path, "--to", tool::beside(path, ".salvaged")});
  return error;
}

void warn_of_lost_meta(Session& session, tool::Console& console, const std::string& path) {
  const std::string db = snaptool::db_path_of(session.files, path).value_or(path);
  const auto file = session.files.open(db, {});
  if (!file) return;
  const auto choice = bolt::choose_meta(bolt::read_head(**file).value_or(""), db);
  if (!choice || choice->other_valid) return;
  console.err << "snapctl: " << db << ": meta page " << 1 - choice->slot
              << " is corrupt, so snapctl read transaction " << choice->meta.txid
              << ", which may not be the latest\n";
}

void warn_of_newer_entries(Session& session, tool::Console& console, const std::string& path) {
  if (datadir::find(session.files, path).db.empty()) return;
  auto file = snaptool::DbFile::open(session.files, path, snaptool::DbFile::Lock::kNone);
  if (!file) return;
  const auto meta = schema::read_meta(file->tx());
  if (!meta) return;
  const std::string warning =
      waltool::warning_of_newer_entries(session.files, file->path(), meta->consistent_index);
  if (warning.empty()) return;
  console.err << "snapctl: " << path << ": " << warning
              << "; see \"Create a snapshot from a stopped member\" in docs/guides/snapctl.md\n";
}

int report(tool::Console& console, Error error, const std::string& path) {
  return tool::report_error(console, "snapctl", about_file(std::move(error), path));
}

Bar::Bar(const Session& session, tool::Console& console, std::string what)
    : session_(session), console_(console), what_(std::move(what)) {}

snaptool::Progress Bar::sink() {
  return [this](std::uint64_t done, std::uint64_t total) {
    if (!progress_) {
      progress_ = std::make_unique<tool::Progress>(console_, session_.clock,
                                                   !session_.output.no_progress, what_, total);
    }
    progress_->update(done);
  };
}

void RangeOptions::add_to(tool::Command& command) {
  command.option("--prefix", "PREFIX", "include only keys that start with PREFIX", &prefix)
      .option("--only", "KEY", "include only this key (an exact match)", &key);
}

Result<snaptool::KeyRange> RangeOptions::range() const {
  if (!key.empty() && !prefix.empty()) {
    return fail(Code::kInvalidArgument, "--prefix and --only cannot be used together");
  }
  return key.empty() ? snaptool::prefix_range(prefix) : snaptool::single_key(key);
}

void write_key_value(tool::JsonWriter& json, const schema::KeyValueView& kv) {
  json.bytes("value", kv.value)
      .field("createRevision", kv.create_revision)
      .field("modRevision", kv.mod_revision)
      .field("version", kv.version)
      .field("lease", kv.lease);
}

std::string json_line(const std::function<void(tool::JsonWriter&)>& fill) {
  std::string out;
  tool::JsonWriter json(out);
  json.begin_object();
  fill(json);
  json.end_object();
  return out + "\n";
}

}  // namespace truss::snapctl
