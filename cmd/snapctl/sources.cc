#include "sources.h"

#include <algorithm>
#include <ostream>

#include "endpoints.h"
#include "replayed_source.h"
#include "truss/datadir/data_dir.h"
#include "truss/schema/meta.h"
#include "truss/snaptool/save.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"
#include "truss/waltool/wal_tail.h"

// Opens the sources that commands read: snapshots, data directories, backup archives and running
// members. If a source is corrupt but still readable, `session.damage` describes the corruption,
// and the command finishes its work but exits with an error code.
namespace truss::snapctl {
namespace {

Result<snaptool::DbFile> open_checked(Session& session, const ArchiveOptions& place,
                                      const Source& source, tool::Console& console) {
  ReplayedSource replayed(session, source.name, console);
  auto opened = replayed.plan(place.wal_dir)
                    .and_then([&] { return replayed.copy_to_scratch(place); })
                    .and_then([&] { return replayed.open(); });
  if (!opened && opened.error().code == Code::kUnavailable && source.while_running)
    return snaptool::DbFile::open(session.files, source.name, snaptool::DbFile::Lock::kNone);
  TRUSS_ASSIGN(snaptool::DbFile file, std::move(opened));
  Bar bar(session, console, "checking " + source.name);
  if (!source.skip_hash_check)
    TRUSS_TRY(
        file.if_unchanged(snaptool::check_size_and_trailer(replayed.files(), file, bar.sink())));
  TRUSS_TRY(file.if_unchanged(snaptool::check_has_keys(file)));
  replayed.warn();
  return file;
}

Result<Member> connect_to(const Session& session, const snaptool::Endpoint& endpoint) {
  Member out{.endpoint = endpoint};
  TRUSS_ASSIGN(out.client, snaptool::connect(session.files, session.clock, endpoint));
  out.endpoint.address = out.client->endpoint();
  return out;
}

}  // namespace

void prepare_sources(Session& session, const ArchiveOptions& place,
                     const std::vector<std::string>& names, tool::Console& console) {
  session.damage.clear();
  if (session.piped != nullptr) session.piped->use_scratch(place.scratch);
  const bool has_data_dir = std::ranges::any_of(
      names, [&](const std::string& name) { return names_data_dir(session, name); });
  if (!has_data_dir && !place.wal_dir.empty())
    tool::warn_of_ignored(console, "--wal-dir", "without a data directory");
  const auto archived = [&](const std::string& name) {
    return archive::names_archive(session.files, name);
  };
  if (std::ranges::none_of(names, [](const std::string& name) { return name.starts_with("s3:"); }))
    tool::warn_of_ignored(console, "--retry-for", "without a backup archive in S3");
  if (std::ranges::all_of(names, archived))
    tool::warn_of_ignored(console, "--skip-hash-check,--check-hash,--timeout",
                          "on a backup archive");
  if (std::ranges::any_of(names, archived)) return;
  tool::warn_of_ignored(console, "--timeline,--decrypt-with,--allow-outdated-auth",
                        "without a backup archive");
  if (!has_data_dir && std::ranges::none_of(names, tool::names_piped_input))
    tool::warn_of_ignored(console, "--scratch", "without a backup archive or piped input");
}

bool names_member(const Session& session, const Source& source) {
  return source.at.empty() && snaptool::names_endpoint(source.name) &&
         !exists(session.files, source.name);
}

Result<> check_no_connection_options(tool::Console& console) {
  if (tool::was_given("--key") && !tool::was_given("--cert"))
    return fail(Code::kInvalidArgument,
                "--key names a TLS private key; to select a key, use --only KEY");
  tool::warn_of_ignored(console, snaptool::kConnectionOptions, "without an endpoint");
  return {};
}

Result<Member> connect_to_read(Session& session, const std::string& addresses,
                               const snaptool::KeySet& keys, tool::Console&) {
  TRUSS_ASSIGN(const snaptool::Endpoint given, session.member.endpoint(addresses));
  TRUSS_ASSIGN(const auto checked, endpoint_to_read(session, given, keys.bounds().first));
  TRUSS_ASSIGN(Member member, connect_to(session, checked));
  member.serializable = session.member.serializable();
  return member;
}

Result<Member> connect_to_write(Session& session, const snaptool::KeySet& keys,
                                tool::Console& console) {
  TRUSS_ASSIGN(const auto given, session.member.endpoint(session.member.endpoints()));
  TRUSS_ASSIGN(const auto chosen, cluster_to_write(session, given, warnings_to(console)));
  TRUSS_ASSIGN(Member member, connect_to(session, chosen));
  // A linearizable read tests for a quorum, and waits for an election. If only a
  // serializable read succeeds, the member is reachable but cannot commit writes.
  const auto linearizable_read = snaptool::current_header(member.reader(), keys);
  if (linearizable_read) return member;
  if (!snaptool::current_header({*member.client, true}, keys))
    return Unexpected(linearizable_read.error());
  return fail(Code::kDeadlineExceeded,
              member.endpoint.address +
                  " accepts no writes, because it is a learner or has no quorum (" +
                  linearizable_read.error().message +
                  "); give --endpoints a voter of a cluster with a quorum");
}

Result<snaptool::DbFile> download_database(Session& session, const ArchiveOptions& place,
                                           const Member& member, tool::Console& console) {
  const std::string path = place.host(session).scratch_path();
  const tool::Unfinished unfinished(path);
  Bar bar(session, console, "reading " + member.endpoint.address);
  auto file =
      snaptool::save(session.files, session.clock, {member.endpoint, path}, bar.sink())
          .and_then([&](const auto&) { return snaptool::DbFile::open(session.files, path); });
  (void)session.files.remove(path);
  if (file) return file;
  return Unexpected(about_scratch(session, file.error(), path));
}

Result<snaptool::DbFile> open_source(Session& session, const ArchiveOptions& place,
                                     const Source& source, tool::Console& console) {
  TRUSS_ASSIGN(const bool archived, is_archive(session, source.name, source.at));
  if (archived)
    return place.open_db(session, source.name, source.at, source.revision, console, source.keys);
  auto file = open_checked(session, place, source, console);
  if (file) return file;
  Error error = about_file(session.files, file.error(),
                           snaptool::db_path_of(session.files, source.name).value_or(source.name));
  if (error.code == Code::kUnavailable && !source.files_only)
    error.message +=
        "; pass the member's endpoint (HOST:PORT) in place of the path, or read a copy";
  return Unexpected(error);
}

Result<> check_unchanged(const Session& session, const snaptool::DbFile& file) {
  return file.unchanged().transform_error(
      [&](const Error& error) { return about_file(session.files, error, file.path()); });
}

void warn_of_newer_entries(Session& session, tool::Console& console, const std::string& path) {
  if (!snaptool::is_members_own(session.files, path)) return;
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

void add_damage(const Session& session, tool::Record& record) {
  if (!session.damage.empty()) record.add("damage", "damage", session.damage);
}

int exit_after_work(const Session& session) {
  return session.damage.empty() ? tool::kFine : tool::kFoundWrong;
}

int exit_after_search(const Session& session, bool success) {
  if (!session.damage.empty()) return tool::kCorruptInput;
  return success ? tool::kFine : tool::kFoundWrong;
}

}  // namespace truss::snapctl
