#pragma once

#include <string>
#include <vector>

#include "archive_options.h"

/// Opens the snapshots, data directories, archives and members that commands read.
namespace truss::snapctl {

/// Applies --scratch, and warns about options that apply to none of the sources. A command calls
/// this before it accesses a source.
void prepare_sources(Session& session, const ArchiveOptions& place,
                     const std::vector<std::string>& names, tool::Console& console);

struct Source {
  std::string name;
  std::string at{};  ///< a time, for an archive
  std::int64_t revision = 0;
  bool skip_hash_check = false;
  bool files_only = false;  ///< the command cannot read from an endpoint
  /// The command also reads the database of a running member, without a lock.
  bool while_running = false;
  snaptool::KeySet keys{};  ///< The keys that the command reads. An archive provides no others.
};

/// Whether the source is the endpoint of a running member. An existing file of that name takes
/// precedence.
bool names_member(const Session& session, const Source& source);
/// Warns that connection options are ignored for a file. Fails for --key without --cert, because
/// the user probably meant --only.
Result<> check_no_connection_options(tool::Console& console);

/// A connection to a running member.
struct Member {
  std::unique_ptr<client::Client> client{};
  snaptool::Endpoint endpoint{};  ///< names only this member
  bool serializable = false;

  snaptool::MemberReader reader() const { return {*client, serializable}; }
};
/// Connects to one member of a list of addresses, to read `keys`. Fails if the addresses belong to
/// different clusters and, without `--consistency s`, if no quorum confirms a read.
Result<Member> connect_to_read(Session& session, const std::string& addresses,
                               const snaptool::KeySet& keys, tool::Console& console);
/// Connects to a member of the cluster that --endpoints names. Fails unless that is one cluster,
/// and the member can commit writes.
Result<Member> connect_to_write(Session& session, const snaptool::KeySet& keys,
                                tool::Console& console);
/// Fetches a snapshot of the member into an unlinked file in --scratch.
Result<snaptool::DbFile> download_database(Session& session, const ArchiveOptions& place,
                                           const Member& member, tool::Console& console);

/// Opens an etcd database and verifies its SHA-256 hash, if it has one. For an archive, builds the
/// database first. For a stopped member's directory, applies the WAL; see ReplayedSource.
Result<snaptool::DbFile> open_source(Session& session, const ArchiveOptions& place,
                                     const Source& source, tool::Console& console);

/// Fails, with advice, if a writer has changed the file since it was opened.
Result<> check_unchanged(const Session& session, const snaptool::DbFile& file);

/// Warns if `path` is a member's database that lacks entries of that member's WAL.
void warn_of_newer_entries(Session& session, tool::Console& console, const std::string& path);

/// Adds Session::damage, the known corruption of a source that was read anyway, to a report.
void add_damage(const Session& session, tool::Record& record);
/// Returns the exit code of a command that has finished its work.
int exit_after_work(const Session& session);
/// Returns the exit code of a search or comparison. In a corrupt source, neither result is certain.
int exit_after_search(const Session& session, bool success);

}  // namespace truss::snapctl
