#pragma once

#include <memory>
#include <optional>
#include <string>

#include "archive_options.h"
#include "session.h"
#include "sources.h"
#include "truss/display/display_options.h"
#include "truss/snaptool/key_source.h"

/// How `diff` and `get` read the keys of a file or of a running member.
namespace truss::snapctl {

/// The options that both commands have.
struct ReadArguments {
  RangeOptions range;
  std::int64_t revision = 0;
  bool skip_hash_check = false;
  ArchiveOptions place;
  bool redact = false;
  display::DisplayOptions forms{"snapctl"};
};

inline constexpr const char* kSkipHelp =
    "do not verify the SHA-256 checksum at the end of snapshot files; corruption may go undetected";

/// One side of a diff, or the source of `get`. Either `file` or `member` is set.
struct Side {
  std::optional<snaptool::DbFile> file;
  std::optional<Member> member;
  std::unique_ptr<snaptool::KeySource> keys;
};

/// Opens the source `name`. Errors: those of connect_to_read() and open_source().
Result<Side> open_side(Session& session, const ReadArguments& args, const std::string& name,
                       const std::string& at, std::int64_t revision, tool::Console& console,
                       bool while_running = false);

/// Sets `side.keys` to the keys in `range` at `revision`, where 0 means the newest revision.
Result<> open_keys(Side& side, const snaptool::KeySet& range, std::int64_t revision,
                   snaptool::Fields fields = snaptool::Fields::kAll);

/// Adds the command that examines the side's file, if `error` reports corruption and that file has
/// an unreadable record.
Error with_advice(const Session& session, const Error& error, Side& side);

/// Returns a value as the text output shows it, with any decoded object.
std::string value_text(const display::ValueDisplay& shown, const schema::KeyValueView& kv);

}  // namespace truss::snapctl
