#include <algorithm>
#include <memory>
#include <ostream>

#include "session.h"
#include "truss/common/format.h"
#include "truss/common/join.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"
#include "truss/waltool/judge.h"
#include "truss/waltool/unread_input.h"

namespace truss::walctl {
namespace {

using tool::Format;
using waltool::Evidence;

/// A terminal of this width has room for every column of the table of segments.
constexpr std::size_t kWideColumns = 100;

/// A WAL without faults may really have no hard state yet.
bool knows_state(const Evidence& e) { return e.faults.empty() || !e.last_state.empty(); }

raft::Term last_term(const Evidence& e) {
  const auto* last = e.entries.find(e.entries.last());
  if (last != nullptr && last->term != raft::Term()) return last->term;
  const auto mark = std::ranges::find(e.marks, e.entries.last(), &raft::SnapshotMark::index);
  return mark != e.marks.end() ? mark->term : raft::Term();
}

std::vector<std::string> unknown_fields(const Evidence& e) {
  std::vector<std::string> out;
  if (!knows_state(e)) out = {"term", "vote", "commit"};
  if (e.entries.runs().empty()) out.insert(out.end(), {"firstIndex", "lastIndex"});
  if (last_term(e) == raft::Term()) out.emplace_back("lastTerm");
  return out;
}

tool::Cell text_if_any(const std::string& text, Format format) {
  return cell_if(!text.empty(), tool::printable(text), format);
}

tool::Record summary(const Evidence& e, Format format) {
  tool::Record out;
  const std::vector<std::string> unknown = unknown_fields(e);
  const auto add = [&](const char* title, const char* key, tool::Cell cell) {
    out.add(title, key, cell_if(std::ranges::count(unknown, key) == 0, std::move(cell), format));
  };
  const cluster::Member self = waltool::known_members(e).self;
  if (!self.name.empty() || format != Format::kJson)
    add("name", "name", text_if_any(self.name, format));
  if (e.identity) {
    add("member", "memberId", cluster::id_text(e.identity->node_id.value()));
    add("cluster", "clusterId", cluster::id_text(e.identity->cluster_id));
  } else if (format != Format::kJson) {
    add("member", "memberId", text_if_any("", format));
    add("cluster", "clusterId", text_if_any("", format));
  }
  add("term", "term", e.last_state.term.value());
  add("vote", "vote", cluster::id_text(e.last_state.vote.value()));
  add("commit", "commit", e.last_state.commit.value());
  add("first entry", "firstIndex", e.entries.first().value());
  add("last entry", "lastIndex", e.entries.last().value());
  add("last entry's term", "lastTerm", last_term(e).value());
  out.add("entry records", "entryRecords", e.entry_records);
  out.add("entry bytes", "entryBytes", e.entry_bytes);
  out.add("segment bytes", "segmentBytes", e.bytes());
  out.add("faults", "faults", std::uint64_t{e.faults.size()});
  return out;
}

tool::Table members(const Evidence& e, Format format) {
  tool::Table table({{"MEMBER", "id"},
                     {"NAME", "name"},
                     {"LEARNER", "isLearner"},
                     {"PEER URLS", "peerURLs"},
                     {"CLIENT URLS", "clientURLs"}});
  waltool::KnownMembers known = waltool::known_members(e, waltool::judge(e).former_members);
  if (known.self.id != raft::kNoNode && !known.removed)
    known.peers.insert(known.peers.begin(), known.self);
  for (const cluster::Member& member : known.peers) {
    table.add({cluster::id_text(member.id.value()), text_if_any(member.name, format),
               member.is_learner, text_if_any(join_words(member.peer_urls, ","), format),
               text_if_any(join_words(member.client_urls, ","), format)});
  }
  return table;
}

/// The brief table fits a terminal without breaking the names of the segments.
tool::Table segments(const Evidence& e, Format format, bool brief = false) {
  std::vector<tool::Column> columns = {{"SEGMENT", "name"},       {"BYTES", "fileBytes"},
                                       {"USED", "usedBytes"},     {"RECORDS", "records"},
                                       {"FIRST", "firstIndex"},   {"LAST", "lastIndex"},
                                       {"CRC AT END", "crcAtEnd"}};
  const auto shown = [brief](auto all) {
    return brief ? decltype(all){all[0], all[2], all[4], all[5]} : all;
  };
  tool::Table table(shown(std::move(columns)));
  for (const waltool::SegmentFacts& s : e.segments) {
    const bool read = s.records > 0;
    table.add(shown(std::vector<tool::Cell>{s.name.file_name(), s.file_bytes, s.used_bytes,
                                            s.records, cell_if(read, s.first_entry.value(), format),
                                            cell_if(read, s.last_entry.value(), format),
                                            cell_if(read, hex_text(s.end_crc, 8), format)}));
  }
  return table;
}

tool::Table snapshots(const Evidence& e) {
  tool::Table table({{"SNAPSHOT", "index"}, {"TERM", "term"}});
  for (const auto& mark : e.marks) table.add({mark.index.value(), mark.term.value()});
  return table;
}

tool::Table snap_files(const Evidence& e, Format format) {
  tool::Table table({{"FILE", "name"},
                     {"INDEX", "index"},
                     {"TERM", "term"},
                     {"MEMBERS", "members"},
                     {"STATE", "state"}});
  for (const auto& snap : e.snaps) {
    table.add({snap.name, snap.mark.index.value(), snap.mark.term.value(),
               cell_if(snap.readable && !snap.bare, std::uint64_t{snap.members.size()}, format),
               snap.readable ? "readable" : snap.error});
  }
  return table;
}

tool::Record database(const Evidence& e, Format format) {
  tool::Record out;
  if (!e.db) return out.add("error", "error", e.database.error);
  out.add("consistent index", "consistentIndex", e.db->meta.consistent_index);
  out.add("revision", "revision", waltool::current_revision(*e.db));
  out.add("compacted revision", "compactRevision", e.db->meta.compacted().value_or(0));
  out.add("members", "members", std::uint64_t{e.db->membership.members.size()});
  out.add(
      "cluster version", "clusterVersion",
      cell_if(!e.db->membership.cluster_version.empty(), e.db->membership.cluster_version, format));
  if (e.db->meta.storage_version)
    out.add("storage version", "storageVersion", *e.db->meta.storage_version);
  return out;
}

void print_json(std::ostream& out, const Evidence& e) {
  std::string text;
  tool::JsonWriter json(text);
  json.begin_object();
  summary(e, Format::kJson).write_fields(json);
  write_unknown(json, unknown_fields(e));
  json.key("confChangeIndexes").begin_array();
  for (const auto& change : e.conf_changes) json.value(change.index.value());
  json.end_array().key("segments");
  segments(e, Format::kJson).write_json(json);
  json.key("snapshotRecords");
  snapshots(e).write_json(json);
  json.key("snapFiles");
  snap_files(e, Format::kJson).write_json(json);
  members(e, Format::kJson).write_json(json.key("knownMembers"));
  release_table(e).write_json(json.key("releases"));
  if (e.has_db()) {
    json.key("db").begin_object();
    database(e, Format::kJson).write_fields(json);
    if (e.db) write_ids(json, waltool::member_ids(e.db->membership.members));
    json.end_object();
  }
  json.end_object();
  out << text << "\n";
}

void print_text(tool::Console& console, const Evidence& e, Format format) {
  std::ostream& out = console.out;
  out << summary(e, format).render(format);
  if (const tool::Table table = members(e, format); table.rows() > 0)
    out << "\n" << table.render(format);
  const bool narrow = console.columns > 0 && console.columns < kWideColumns;
  out << "\n" << segments(e, format, narrow).render(format);
  if (!e.marks.empty()) out << "\n" << snapshots(e).render(format);
  if (!e.snaps.empty()) out << "\n" << snap_files(e, format).render(format);
  if (e.has_db()) out << "\ndb\n";
  if (e.has_db() && !e.db && format == Format::kText) {
    print_line(console, "error: " + e.database.error);
  } else if (e.has_db()) {
    out << database(e, format).render(format);
  }
  if (e.has_snap_dir) out << "\n" << release_table(e).render(format);
  for (const waltool::FullVolume& volume : e.full_volumes) print_line(console, volume.text());
  if (e.db)
    print_line(console, "This assumes that the keys are intact, which only walctl fsck checks.");
  if (e.is_wal_only()) out << "\nOnly the WAL was read, because no data directory was given.\n";
}

Result<int> info(Session& session, const std::string& dir, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, session.locate(dir));
  TRUSS_TRY(waltool::check_reachable(session.files, where));
  TRUSS_ASSIGN(const Evidence evidence, session.look(dir, console));
  if (session.format() == tool::Format::kJson) {
    print_json(console.out, evidence);
  } else {
    print_text(console, evidence, session.format());
    if (!waltool::member_drift(evidence).empty() || !evidence.full_volumes.empty())
      print_next(console, session.fsck_command(dir));
  }
  return tool::kFine;
}

/// As etcd's readers see the log: good up to its end, a torn tail allowed.
Result<int> verify(Session& session, const std::string& dir, tool::Console& console) {
  TRUSS_ASSIGN(const Evidence e, session.look(dir, console));
  std::uint64_t records = 0;
  for (const auto& segment : e.segments) records += segment.records;
  tool::Record out;
  out.add("sound", "sound", e.faults.empty()).add("records", "records", records);
  const auto state = [&](tool::Cell cell) {
    return cell_if(knows_state(e), std::move(cell), session.format());
  };
  out.add("term", "term", state(e.last_state.term.value()))
      .add("vote", "vote", state(cluster::id_text(e.last_state.vote.value())))
      .add("commit", "commit", state(e.last_state.commit.value()));
  out.add("faults", "faults", std::uint64_t{e.faults.size()});
  if (!e.faults.empty()) {
    const waltool::Fault& fault = e.faults.front();
    out.add("first fault", "firstFault", waltool::fault_name(fault.kind));
    out.add("segment", "segment", e.segments[fault.segment].name.file_name());
    out.add("offset", "offset", fault.begin).add("detail", "detail", fault.detail);
  }
  if (e.faults.empty()) {
    console.out << out.render(session.format());
    return tool::kFine;
  }
  const std::string next = session.fsck_command(dir);
  console.out << out.also("next", next).render(session.format());
  if (!session.json()) print_next(console, next);
  return tool::kFoundWrong;
}

}  // namespace

void add_info(tool::Command& root, Session& session) {
  auto dir = std::make_shared<std::string>();
  root.command("info",
               "summarize a member's name, peers, Raft state, WAL segments, snapshots and database")
      .argument("DIR", "data directory, member directory or WAL directory", dir.get(),
                tool::Hint::kFolder)
      .example("Summarize a data directory:", "walctl info /var/lib/etcd/default")
      .run([&session, dir](tool::Console& console) {
        return session.run(console, [&] { return info(session, *dir, console); });
      });
  auto where = std::make_shared<std::string>();
  root.command("verify",
               "check only the WAL, and exit with code 1 if a record is corrupt; fsck checks more")
      .argument("DIR", "data directory, member directory or WAL directory", where.get(),
                tool::Hint::kFolder)
      .example("Run the full check only if the WAL is corrupt:",
               "walctl verify /var/lib/etcd/default || walctl fsck /var/lib/etcd/default")
      .run([&session, where](tool::Console& console) {
        return session.run(console, [&] { return verify(session, *where, console); });
      });
}

}  // namespace truss::walctl
