#include "archive_options.h"

#include <ostream>
#include <set>

namespace truss::snapctl {

void ArchiveOptions::add_scratch_to(tool::Command& command) {
  command.option("--scratch", "DIR",
                 "for an archive: room for a copy of the db; without: $TMPDIR or /var/tmp",
                 &scratch, tool::Hint::kFolder);
}

void ArchiveOptions::add_keys_to(tool::Command& command) {
  command.option("--decrypt-with", "FILE", "secret key of an encrypted archive; may be repeated",
                 &key_files, tool::Hint::kFile);
}

void ArchiveOptions::add_to(tool::Command& command) {
  command.option("--timeline", "N", "of an archive: only this one, as `snapctl status` lists them",
                 &timeline);
  add_keys_to(command);
  add_scratch_to(command);
}

archive::Host ArchiveOptions::host(const Session& session) const {
  archive::Host out{session.files, session.clock, session.wait, session.variables, scratch};
  if (!out.variable) out.variable = [](const std::string&) { return std::string(); };
  if (out.scratch.empty()) out.scratch = out.variable("TMPDIR");
  // /tmp is often in memory, but a container may have no other.
  if (out.scratch.empty()) out.scratch = exists(session.files, "/var/tmp") ? "/var/tmp" : "/tmp";
  return out;
}

Result<archive::Archive> ArchiveOptions::open(const Session& session, const std::string& address,
                                              tool::Console& console) const {
  auto warn = [&console, told = std::set<std::string>()](const std::string& what) mutable {
    if (told.insert(what).second) console.err << "snapctl: warning: " << what << "\n";
  };
  archive::Archive out{host(session), nullptr, {}, {}, warn};
  for (const std::string& path : key_files) {
    TRUSS_ASSIGN(out.keys.emplace_back(), archive::read_key_file(session.files, path));
    if (out.keys.back().secret_half.empty())
      return fail(Code::kInvalidArgument,
                  path + " is the public half of a key: reading needs the secret one");
  }
  TRUSS_ASSIGN(out.store, archive::open_store(out.host, address));
  TRUSS_ASSIGN(out.catalog, archive::read_catalog(*out.store));
  if (out.catalog.timelines.empty())
    return fail(Code::kNotFound, address + ": no archive is there");
  return out;
}

Result<archive::Point> ArchiveOptions::point(const Session& session, const std::string& at,
                                             std::int64_t revision) const {
  archive::Point out{.revision = revision, .timeline = timeline};
  if (revision < 0)
    return fail(Code::kInvalidArgument,
                "revision " + std::to_string(revision) + ": want one above 0");
  if (at.empty()) return out;
  if (revision != 0) return fail(Code::kInvalidArgument, "give a time or a revision, not both");
  TRUSS_ASSIGN(out.time, archive::parse_time(at, archive::time_now(session.clock)));
  return out;
}

Result<snaptool::DbFile> ArchiveOptions::open_db(const Session& session, const std::string& address,
                                                 const std::string& at, std::int64_t revision,
                                                 tool::Console& console) const {
  TRUSS_ASSIGN(const archive::Point when, point(session, at, revision));
  TRUSS_ASSIGN(const archive::Archive from, open(session, address, console));
  Bar bar(session, console, "reading " + address);
  return archive::open_db(from, when, bar.sink());
}

Result<bool> is_archive(const Session& session, const std::string& address, const std::string& at) {
  if (archive::names_archive(session.files, address)) return true;
  if (at.empty()) return false;
  return fail(Code::kInvalidArgument, address + " is no archive, and only an archive knows times");
}

void add_period(tool::Command& command, const std::string& name, const std::string& help,
                Duration* to, const std::string& shown) {
  const auto parse = [to](const std::string& text) -> Result<> {
    TRUSS_ASSIGN(*to, archive::parse_period(text));
    return {};
  };
  command.parsed(name, "PERIOD", help, parse, shown);
}

}  // namespace truss::snapctl
