#pragma once

#include <functional>
#include <memory>
#include <ostream>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "truss/snaptool/db_file.h"
#include "truss/snaptool/key_source.h"
#include "truss/snaptool/member_options.h"
#include "truss/tool/command.h"
#include "truss/tool/names.h"
#include "truss/tool/piped_input.h"
#include "truss/tool/progress.h"
#include "truss/tool/report.h"
#include "truss/tool/session.h"
#include "truss/tool/values.h"

namespace truss::snapctl {

/// What the commands share.
struct Session : tool::Session {
  unsigned processors;                 ///< threads for walks over whole files
  std::function<void(Duration)> wait;  ///< returns that much later
  snaptool::MemberOptions member{};
  snaptool::Variables variables{};  ///< null: there are none
  tool::Names* names = nullptr;
  tool::PipedInput* piped = nullptr;
  std::string damage{};  ///< known damage of a source that the command has read nevertheless
};

/// The error with what to do about `path`, the db or snapshot that was read; of a file in use, with
/// the process that holds it.
Error about_file(FileSystem& files, Error error, const std::string& path);

/// Prints the error. Returns the exit code.
int report(tool::Console& console, const Error& error);

/// A progress bar that takes its total from the first report. Reports may come from another thread,
/// one at a time.
class Bar {
 public:
  Bar(const Session& session, tool::Console& console, std::string what);
  snaptool::Progress sink();
  /// Wipes the line: what is reported next begins anew.
  void reset() { progress_.reset(); }

 private:
  const Session& session_;
  tool::Console& console_;
  std::string what_;
  std::unique_ptr<tool::Progress> progress_;
};

/// The argument KEY, `--prefix` and `--only`. All that are given add up.
struct RangeOptions {
  std::vector<std::string> prefixes;
  std::vector<std::string> keys;
  std::vector<std::string> arguments;
  void add_to(tool::Command& command);
  /// Also adds KEY. Call it after the command's other arguments are added.
  void add_with_argument_to(tool::Command& command);
  /// Returns one range for each selector.
  std::vector<snaptool::KeyRange> ranges() const;
  /// Returns all keys if there is no selector.
  Result<snaptool::KeySet> range() const;
};

/// Finds the selectors that match no key, which are usually mistyped.
class UnmatchedSelectors {
 public:
  explicit UnmatchedSelectors(const RangeOptions& options)
      : prefixes_(options.prefixes), keys_(options.keys.begin(), options.keys.end()) {
    keys_.insert(options.arguments.begin(), options.arguments.end());
  }
  /// Records that the source has `key`.
  void see(ByteView key);
  /// Returns one sentence for each selector that has matched nothing.
  std::vector<std::string> messages() const;
  /// Prints one warning for each selector that has matched nothing.
  void warn(tool::Console& console) const;

 private:
  std::vector<std::string> prefixes_;
  std::set<std::string, std::less<>> keys_;
};

/// The fields of a key, inside an object that the caller opens.
void write_key_value(tool::JsonWriter& json, const schema::KeyValueView& kv, tool::Values values);

/// Writes the same fields, except the value.
void write_revisions(tool::JsonWriter& json, const schema::KeyValueView& kv);

/// Returns the revision of the last compaction. Text shows a negative number as `never`.
tool::Cell compaction_cell(std::int64_t revision);

/// Prints each item of a long listing with one write, from a buffer that it reuses.
class ItemWriter {
 public:
  explicit ItemWriter(std::ostream& out) : out_(out) {}
  /// Prints the text that `fill(std::string&)` appends, and a line ending.
  template <class Fill>
  void text(const Fill& fill) {
    buffer_.clear();
    fill(buffer_);
    out_ << (buffer_ += '\n');
  }
  /// Prints a line with the object whose fields `fill(JsonWriter&)` writes.
  template <class Fill>
  void json(const Fill& fill) {
    text([&](std::string& line) {
      tool::JsonWriter writer(line);
      fill(writer.begin_object());
      writer.end_object();
    });
  }

 private:
  std::ostream& out_;
  std::string buffer_;
};

// Each adds one group of commands to the root. Their variables live as long as what they return.
using Holder = std::shared_ptr<void>;
Holder add_inspect_commands(tool::Command& root, Session& session);
Holder add_restore_command(tool::Command& root, Session& session);
Holder add_transfer_commands(tool::Command& root, Session& session);
Holder add_diff_command(tool::Command& root, Session& session);
Holder add_get_command(tool::Command& root, Session& session);
Holder add_undelete_command(tool::Command& root, Session& session);
Holder add_archive_commands(tool::Command& root, Session& session);
Holder add_drill_command(tool::Command& root, Session& session);
Holder add_history_command(tool::Command& root, Session& session);

}  // namespace truss::snapctl
