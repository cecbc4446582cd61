#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "session.h"
#include "truss/archive/restore.h"

namespace truss::snapctl {

/// What every command takes that reads or writes an archive.
struct ArchiveOptions {
  std::string scratch;
  std::vector<std::string> key_files;
  std::uint64_t timeline = 0;

  void add_scratch_to(tool::Command& command);
  void add_keys_to(tool::Command& command);
  /// Both, and `--timeline`.
  void add_to(tool::Command& command);

  archive::Host host(const Session& session) const;
  /// Warnings go to `console`. *Errors:* kNotFound if there is no archive; those of store and keys.
  Result<archive::Archive> open(const Session& session, const std::string& address,
                                tool::Console& console) const;
  /// \param at  as typed, may be empty. *Errors:* kInvalidArgument.
  Result<archive::Point> point(const Session& session, const std::string& at,
                               std::int64_t revision) const;
  /// The keys of that point, as a db.
  Result<snaptool::DbFile> open_db(const Session& session, const std::string& address,
                                   const std::string& at, std::int64_t revision,
                                   tool::Console& console) const;
};

/// Whether `address` names an archive. *Errors:* kInvalidArgument if not, although a time is given.
Result<bool> is_archive(const Session& session, const std::string& address, const std::string& at);

inline constexpr const char* kAtHelp =
    "of an archive: as of 2026-03-17T14:05:00Z, '2026-03-17 14:05' (local) or '10m ago'";

/// Adds an option that takes `5s` or `7d`. \param shown  the value that `to` has now
void add_period(tool::Command& command, const std::string& name, const std::string& help,
                Duration* to, const std::string& shown);

/// `status` and `verify` of an archive. Both return the exit code.
int archive_status(const Session& session, const std::string& address, tool::Console& console);
int archive_verify(const Session& session, const std::string& address, tool::Console& console);

}  // namespace truss::snapctl
