#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "session.h"
#include "truss/archive/restore.h"
#include "truss/archive/retention.h"
#include "truss/tool/report.h"

namespace truss::snapctl {

/// The options of all commands that read or write an archive, which is a continuous backup.
struct ArchiveOptions {
  std::string scratch;  ///< the directory for temporary files
  std::string wal_dir;  ///< the separate WAL of a source that is a data directory
  std::vector<std::string> key_files;
  std::uint64_t timeline = 0;        ///< selects one unbroken run of revisions; 0 if not given
  bool allow_outdated_auth = false;  ///< see archive::RestoreOptions
  /// How long a request to an overloaded or interrupted S3 server is retried.
  Duration retry_for = std::chrono::minutes(10);

  tool::Option scratch_option();
  tool::Option wal_dir_option();
  /// Returns the option --allow-outdated-auth of `restore`.
  tool::Option outdated_auth_option();
  void add_keys_to(tool::Command& command);
  /// Adds --timeline, --decrypt-with, --scratch and --retry-for.
  void add_to(tool::Command& command);

  /// Returns the services that the archive library needs: files, clock and environment variables.
  archive::Host host(const Session& session) const;
  /// Opens an archive and reads its catalog. Warnings go to `console`.
  /// *Errors:* kNotFound if there is no archive; errors of the store and of the key files.
  Result<archive::Archive> open(const Session& session, const std::string& address,
                                tool::Console& console) const;
  /// Returns the state to read, selected by the time `at` (--at, which may be empty) or by
  /// `revision`. *Errors:* kInvalidArgument.
  Result<archive::Point> point(const Session& session, const std::string& at,
                               std::int64_t revision) const;
  /// Builds the database of the state that `at` or `revision` selects, with only `keys`.
  Result<snaptool::DbFile> open_db(const Session& session, const std::string& address,
                                   const std::string& at, std::int64_t revision,
                                   tool::Console& console, const snaptool::KeySet& keys = {}) const;
};

/// Returns whether `address` names an archive. *Errors:* kInvalidArgument if it does not but `at`
/// is set.
Result<bool> is_archive(const Session& session, const std::string& address, const std::string& at);

inline constexpr const char* kAtHelp =
    "use the backup archive's state at this time, such as 2026-03-17T14:05:00Z, "
    "'2026-03-17 14:05' (local time) or '10m ago'";
inline constexpr const char* kArchiveHelp = "backup archive: a directory or s3://BUCKET/PREFIX";

/// Adds an option that takes a period such as `5s` or `7d`. \param shown  the default, for the help
void add_period(tool::Command& command, const std::string& name, const std::string& help,
                Duration* to, const std::string& shown);
/// Adds --keep and --keep-bases. The strings describe their defaults in the help.
void add_retention(tool::Command& command, archive::RetentionFlags* to,
                   const std::string& default_keep, const std::string& default_base_backups);
/// Adds a retention to the output of a command.
void add_retention(tool::Record& record, const archive::Retention& retention);

/// Runs `status` on an archive and returns the exit code. \param max_age  zero for no limit
int archive_status(const Session& session, const std::string& address, Duration max_age,
                   tool::Console& console);
/// Runs `verify` on an archive and returns the exit code.
int archive_verify(const Session& session, const std::string& address, tool::Console& console);

/// Adds the commands `prune` and `base-backup`.
Holder add_retention_commands(tool::Command& root, Session& session);

}  // namespace truss::snapctl
