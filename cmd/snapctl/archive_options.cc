#include "archive_options.h"

#include <mutex>
#include <ostream>
#include <set>

#include "truss/common/random.h"
#include "truss/tool/next.h"

namespace truss::snapctl {

tool::Option ArchiveOptions::scratch_option() {
  return {.names = "--scratch",
          .value_name = "DIR",
          .help =
              "directory for temporary files, which a backup archive, piped input and the replay "
              "of a WAL need; these "
              "files include an unencrypted copy of the database (default: $TMPDIR or /var/tmp)",
          .to = tool::Target(&scratch),
          .choices = {},
          .hint = tool::Hint::kFolder,
          .default_text = ""};
}

tool::Option ArchiveOptions::wal_dir_option() {
  return {.names = "--wal-dir",
          .value_name = "DIR",
          .help =
              "if the source is a data directory, apply the WAL in this directory instead of "
              "member/wal",
          .to = tool::Target(&wal_dir),
          .choices = {},
          .hint = tool::Hint::kFolder,
          .default_text = ""};
}

tool::Option ArchiveOptions::outdated_auth_option() {
  return {
      .names = "--allow-outdated-auth",
      .value_name = "",
      .help =
          "restore a state of a backup archive although users, roles, passwords or `auth enable` "
          "changed between that state and its base backup. The restored cluster gets the base "
          "backup's settings. Insecure: it may serve keys to clients that had no access to them",
      .to = &allow_outdated_auth,
      .choices = {},
      .hint = tool::Hint::kNone,
      .default_text = ""};
}

void ArchiveOptions::add_keys_to(tool::Command& command) {
  command.option("--decrypt-with", "FILE",
                 "decrypt the backup archive with the private key in this file; repeat the flag to "
                 "give several keys",
                 &key_files, tool::Hint::kFile);
}

void ArchiveOptions::add_to(tool::Command& command) {
  command.option("--timeline", "N",
                 "use only timeline N of the backup archive. A timeline is an unbroken run of "
                 "revisions; a new one begins when, for example, the cluster is restored. `snapctl "
                 "status` lists the timelines",
                 &timeline);
  add_period(command, "--retry-for",
             "keep retrying an S3 request for this long if the server is throttling or unavailable",
             &retry_for, "10m");
  add_keys_to(command);
  command.add(scratch_option()).advanced("--timeline,--retry-for,--scratch");
}

archive::Host ArchiveOptions::host(const Session& session) const {
  archive::Host out{session.files, session.clock, session.wait, session.variables, scratch};
  if (!out.variable) out.variable = [](const std::string&) { return std::string(); };
  if (out.scratch.empty()) out.scratch = out.variable("TMPDIR");
  // /tmp is often in memory, but a container may have no other temporary directory.
  if (out.scratch.empty()) out.scratch = exists(session.files, "/var/tmp") ? "/var/tmp" : "/tmp";
  return out;
}

Result<archive::Archive> ArchiveOptions::open(const Session& session, const std::string& address,
                                              tool::Console& console) const {
  if (const auto info = session.files.stat(address); info && !info->directory)
    return fail(Code::kInvalidArgument,
                address +
                    " is a file, but this command needs a backup archive, which is a "
                    "directory or an S3 bucket; `snapctl verify` checks a snapshot",
                tool::suggest({"snapctl", "verify", address}));
  // Prints each warning once. It needs a lock, because download threads call it too.
  const auto warn = [&console, mutex = std::make_shared<std::mutex>(),
                     printed = std::make_shared<std::set<std::string>>()](const std::string& what) {
    const std::lock_guard lock(*mutex);
    if (printed->insert(what).second) console.err << "snapctl: warning: " << what << "\n";
  };
  archive::Archive out{host(session), nullptr, {}, {}, warn};
  for (const std::string& path : key_files) {
    TRUSS_ASSIGN(out.keys.emplace_back(), archive::read_key_file(session.files, path));
    if (out.keys.back().private_key.empty())
      return fail(Code::kInvalidArgument,
                  path + " is a public key, but --decrypt-with needs the private key");
  }
  TRUSS_ASSIGN(out.store, archive::open_store(
                              out.host, address,
                              {.keep_trying_for = retry_for, .warn = warn, .random = entropy64}));
  TRUSS_ASSIGN(out.catalog, archive::read_catalog(*out.store));
  if (out.catalog.timelines.empty())
    return fail(Code::kNotFound, address + " holds no backup archive");
  return out;
}

Result<archive::Point> ArchiveOptions::point(const Session& session, const std::string& at,
                                             std::int64_t revision) const {
  archive::Point out{.revision = revision, .timeline = timeline};
  if (revision < 0)
    return fail(Code::kInvalidArgument,
                "invalid revision " + std::to_string(revision) + ": it must be positive");
  if (at.empty()) return out;
  if (revision != 0) return fail(Code::kInvalidArgument, "specify a time or a revision, not both");
  TRUSS_ASSIGN(out.time, archive::parse_time(at, archive::time_now(session.clock),
                                             host(session).variable("TZ")));
  return out;
}

Result<snaptool::DbFile> ArchiveOptions::open_db(const Session& session, const std::string& address,
                                                 const std::string& at, std::int64_t revision,
                                                 tool::Console& console,
                                                 const snaptool::KeySet& keys) const {
  TRUSS_ASSIGN(const archive::Point when, point(session, at, revision));
  TRUSS_ASSIGN(const archive::Archive from, open(session, address, console));
  Bar bar(session, console, "reading " + address);
  return archive::open_db(from, when, keys, bar.sink());
}

Result<bool> is_archive(const Session& session, const std::string& address, const std::string& at) {
  if (archive::names_archive(session.files, address)) return true;
  if (at.empty()) return false;
  return fail(Code::kInvalidArgument,
              "you can select a time only in a backup archive, but " + address + " is not one");
}

void add_period(tool::Command& command, const std::string& name, const std::string& help,
                Duration* to, const std::string& shown) {
  const auto parse = [to](const std::string& text) -> Result<> {
    TRUSS_ASSIGN(*to, archive::parse_period(text));
    return {};
  };
  command.parsed(name, "PERIOD", help, parse, shown);
}

void add_retention(tool::Command& command, archive::RetentionFlags* to,
                   const std::string& default_keep, const std::string& default_base_backups) {
  const auto parse = [to](const std::string& text) -> Result<> {
    TRUSS_ASSIGN(to->keep, archive::parse_period(text));
    return {};
  };
  command.parsed("--keep", "PERIOD",
                 "how far back in time you can restore; older backup data is deleted (default: " +
                     default_keep + ")",
                 parse);
  command.option("--keep-bases", "N",
                 "minimum number of base backups (full copies of the database) to keep, however "
                 "old they are; the changes made after them are kept too (default: " +
                     default_base_backups + ")",
                 &to->keep_base_backups);
}

void add_retention(tool::Record& record, const archive::Retention& retention) {
  record.add("retention", "retention", archive::retention_text(retention))
      .also("keepSeconds", std::chrono::duration<double>(retention.keep).count())
      .also("keepBases", retention.keep_base_backups);
}

}  // namespace truss::snapctl
