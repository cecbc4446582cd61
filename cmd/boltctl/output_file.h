#pragma once

#include <functional>
#include <optional>
#include <string>

#include "session.h"
#include "truss/bolttool/replace.h"

namespace truss::boltctl {

/// Where a command that writes puts its result: `--to FILE`, or `--in-place`.
struct OutputFile {
  std::string to;
  bool in_place = false;
  bool discard = false;  ///< with in_place: don't keep the original
  bool dry_run = false;
  bool force = false;  ///< with to: replace a file that is there

  void add_to(tool::Command& command);
};

/// Fills the empty temporary file of a result from the file at `path`. It may be run again.
using Write = std::function<Result<>(const std::string& path, Replacement& result)>;

/// Runs `write(source, file, path)` with the source locked against writers and the temporary file
/// of the result, then moves that to its name. In place the original is kept as FILE.original
/// unless told otherwise.
/// Errors: kFailedPrecondition without --to or --in-place, or if the result's name is taken;
/// kUnavailable if somebody uses the file that is to be replaced, or commits during each try.
struct Written {
  std::string path;      ///< the result
  std::string original;  ///< where the old file went to, "" if nowhere
};
Result<Written> write_output(Session& session, tool::Console& console, const std::string& source,
                             const OutputFile& out, const Write& write);

/// Rejects the destination as write_output() would, for --dry-run, which needs none. Takes no lock.
Result<> check_destination(Session& session, const std::string& source, const OutputFile& out);

/// Checks that a copy of `image` has all writes of the `source` that the user has named. The copy
/// of a database lacks those that are only in the WAL, so the user must then name the database
/// itself, and gets a warning. Errors: kFailedPrecondition.
Result<> check_copy_is_current(Session& session, tool::Console& console, const std::string& source,
                               const Image& image, const OutputFile& out);

/// The same work for --dry-run: the result goes with what is returned.
Result<Replacement> write_scratch(Session& session, tool::Console& console,
                                  const std::string& source, const OutputFile& out,
                                  const Write& write);

}  // namespace truss::boltctl
