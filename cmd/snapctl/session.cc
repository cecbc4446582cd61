#include "session.h"

#include <array>
#include <cmath>
#include <cstdio>
#include <ostream>

#include "truss/client/error_kind.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/next.h"
#include "truss/waltool/advice.h"
#include "truss/waltool/input_kind.h"

namespace truss::snapctl {

Error about_file(FileSystem& files, Error error, const std::string& path) {
  if (!path.empty()) error = waltool::with_input_kind(files, path, std::move(error));
  const bool in_use = error.code == Code::kUnavailable && !path.empty();
  if (in_use) {
    error.message += tool::held_by(path);
    tool::add_suggestion(error, tool::suggest(tool::copy_in_use_command(path)));
  }
  const bool damaged = tool::exit_code_of(error) == tool::kCorruptInput && !path.empty();
  if (damaged && tool::next_after(error).empty())
    waltool::advice_for_corrupt_file(files, path).add_to(error);
  return error;
}

int report(tool::Console& console, const Error& error) {
  if (client::kind_of(error) != client::ErrorKind::kNoUser)
    return tool::report_error(console, "snapctl", error);
  Error advised = error;
  advised.message += "; the cluster requires authentication, so give --user, or --cert and --key";
  return tool::report_error(console, "snapctl", advised);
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
  command
      .option("--prefix", "PREFIX", "select the keys that start with PREFIX; can be repeated",
              &prefixes)
      .option("--only", "KEY", "select exactly this key; can be repeated", &keys);
}

void RangeOptions::add_with_argument_to(tool::Command& command) {
  add_to(command.arguments("KEY", "select this key, like --only", &arguments, 0));
}

std::vector<snaptool::KeyRange> RangeOptions::ranges() const {
  std::vector<snaptool::KeyRange> out;
  for (const std::string& prefix : prefixes) out.push_back(snaptool::prefix_range(prefix));
  for (const auto* list : {&keys, &arguments}) {
    for (const std::string& key : *list) out.push_back(snaptool::single_key(key));
  }
  return out;
}

Result<snaptool::KeySet> RangeOptions::range() const {
  auto selected = ranges();
  return selected.empty() ? snaptool::KeySet() : snaptool::KeySet::of(std::move(selected));
}

void UnmatchedSelectors::see(ByteView key) {
  std::erase_if(prefixes_, [&](const std::string& prefix) { return key.starts_with(prefix); });
  if (const auto found = keys_.find(key); found != keys_.end()) keys_.erase(found);
}

std::vector<std::string> UnmatchedSelectors::messages() const {
  std::vector<std::string> out;
  out.reserve(prefixes_.size() + keys_.size());
  for (const std::string& prefix : prefixes_)
    out.push_back("found no key with the prefix " + tool::printable(prefix));
  for (const std::string& key : keys_)
    out.push_back("did not find the key " + tool::printable(key));
  return out;
}

void UnmatchedSelectors::warn(tool::Console& console) const {
  for (const std::string& message : messages())
    console.err << "snapctl: warning: " << message << "\n";
}

void write_key_value(tool::JsonWriter& json, const schema::KeyValueView& kv, tool::Values values) {
  tool::write_value(json, "value", kv.value, values);
  write_revisions(json, kv);
}

void write_revisions(tool::JsonWriter& json, const schema::KeyValueView& kv) {
  json.field("createRevision", kv.create_revision)
      .field("modRevision", kv.mod_revision)
      .field("version", kv.version)
      .field("lease", kv.lease);
}

tool::Cell compaction_cell(std::int64_t revision) {
  return revision < 0 ? tool::shown_as(revision, "never") : revision;
}

}  // namespace truss::snapctl
