#include <algorithm>
#include <memory>
#include <ostream>

#include "session.h"
#include "truss/common/format.h"
#include "truss/common/join.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/next.h"
#include "truss/tool/report.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/judge.h"
#include "truss/waltool/wal_tail.h"

namespace truss::walctl {
namespace {

using tool::known_if;
using tool::Record;
using waltool::Evidence;

/// A terminal of this width has room for every column of the table of segments.
constexpr std::size_t kWideColumns = 100;

tool::Cell text_if_any(const std::string& text) {
  return known_if(!text.empty(), tool::printable(text));
}

void add_hard_state(Record& out, const Evidence& e) {
  const bool known = e.faults.empty() || !e.last_state.empty();  // A new WAL has no hard state.
  out.add("term", "term", known_if(known, e.last_state.term.value()));
  out.add("vote", "vote", known_if(known, cluster::id_text(e.last_state.vote.value())));
  out.add("commit", "commit", known_if(known, e.last_state.commit.value()));
}

Record summary(const Evidence& e) {
  Record out;
  // JSON omits a name and IDs that are unknown.
  const auto add_known = [&](const char* title, const char* key, const std::string& text) {
    out.add(title, text.empty() ? "" : key, text_if_any(text));
  };
  add_known("name", "name", waltool::known_members(e).self.name);
  add_known("member", "memberId", e.identity ? cluster::id_text(e.identity->node_id.value()) : "");
  add_known("cluster", "clusterId", e.identity ? cluster::id_text(e.identity->cluster_id) : "");
  add_hard_state(out, e);
  const raft::Term last_term = e.term_of(e.entries.last());
  const bool has_entries = !e.entries.runs().empty();
  std::uint64_t bytes = 0;
  for (const waltool::SegmentFacts& segment : e.segments) bytes += segment.file_bytes;
  out.add("first entry", "firstIndex", known_if(has_entries, e.entries.first().value()))
      .add("last entry", "lastIndex", known_if(has_entries, e.entries.last().value()))
      .add("last entry's term", "lastTerm", known_if(last_term != raft::Term(), last_term.value()))
      .add("entry records", "entryRecords", e.entry_records)
      .add("entry bytes", "entryBytes", e.entry_bytes)
      .add("segment bytes", "segmentBytes", bytes)
      .add("faults", "faults", e.faults.size());
  add_unknown(out);
  return out.also("confChangeIndexes", tool::each(e.conf_changes, [](const auto& change) {
                    return change.index.value();
                  }));
}

std::vector<Record> members(const Evidence& e) {
  waltool::KnownMembers known = waltool::known_members(e, waltool::judge(e).former_members);
  if (known.self.id != raft::kNoNode && !known.removed)
    known.peers.insert(known.peers.begin(), known.self);
  return tool::each(known.peers, [](const cluster::Member& member) {
    return Record()
        .add("MEMBER", "id", cluster::id_text(member.id.value()))
        .add("NAME", "name", text_if_any(member.name))
        .add("LEARNER", "isLearner", member.is_learner)
        .add("PEER URLS", "peerURLs", text_if_any(join_words(member.peer_urls, ",")))
        .add("CLIENT URLS", "clientURLs", text_if_any(join_words(member.client_urls, ",")));
  });
}

/// The brief table fits a terminal without breaking the names of the segments.
std::vector<Record> segments(const Evidence& e, bool brief) {
  const auto wide = [brief](const char* title) { return brief ? "" : title; };
  return tool::each(e.segments, [&](const waltool::SegmentFacts& s) {
    return Record()
        .add("SEGMENT", "name", s.name.file_name())
        .add(wide("BYTES"), "fileBytes", s.file_bytes)
        .add("USED", "usedBytes", s.used_bytes)
        .add(wide("RECORDS"), "records", s.records)
        .add("FIRST", "firstIndex", known_if(s.records > 0, s.first_entry.value()))
        .add("LAST", "lastIndex", known_if(s.records > 0, s.last_entry.value()))
        .add(wide("CRC AT END"), "crcAtEnd", known_if(s.records > 0, hex_text(s.end_crc, 8)));
  });
}

Record snapshot_record(const raft::SnapshotMark& mark) {
  return Record()
      .add("SNAPSHOT", "index", mark.index.value())
      .add("TERM", "term", mark.term.value());
}

Record snap_file(const waltool::SnapFacts& snap) {
  return Record()
      .add("FILE", "name", snap.name)
      .add("INDEX", "index", snap.mark.index.value())
      .add("TERM", "term", snap.mark.term.value())
      .add("MEMBERS", "members", known_if(snap.readable && !snap.bare, snap.members.size()))
      .add("STATE", "state", snap.readable ? "readable" : snap.error);
}

Record database(const Evidence& e) {
  Record out;
  if (!e.db) return out.also("error", e.database.error).prose("error: " + e.database.error);
  const schema::Membership& membership = e.db->membership;
  out.add("consistent index", "consistentIndex", e.db->meta.consistent_index)
      .add("revision", "revision", waltool::current_revision(*e.db))
      .add("compacted revision", "compactRevision", e.db->meta.compacted().value_or(0))
      .add("members", "members", membership.members.size())
      .add("cluster version", "clusterVersion",
           known_if(!membership.cluster_version.empty(), membership.cluster_version));
  if (e.db->meta.storage_version)
    out.add("storage version", "storageVersion", *e.db->meta.storage_version);
  const std::uint64_t unapplied = waltool::plan_tail(e).entries();
  out.also("memberIds", id_texts(waltool::member_ids(membership.members)));
  out.add("unapplied entries", "unappliedEntries", unapplied);
  if (unapplied == 0) return out;
  return out.prose(
      "A member applies those WAL entries when it starts. walctl survey and snapctl status show "
      "the revision that it then serves.");
}

Result<int> info(Session& session, const std::string& dir, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, session.locate(dir));
  TRUSS_TRY(waltool::check_reachable(session.files, where));
  session.report_lock_holder(where, console);
  TRUSS_ASSIGN(const auto directory, session.read(dir, waltool::Depth::kFiles, console));
  const Evidence& e = directory.evidence();
  Record out = summary(e);
  out.table("knownMembers", members(e), "\n")
      .table("segments", segments(e, console.columns > 0 && console.columns < kWideColumns), "\n")
      .table("snapshotRecords", tool::each(e.marks, snapshot_record), "\n")
      .table("snapFiles", tool::each(e.snaps, snap_file), "\n");
  if (e.has_db()) out.section("db", database(e), "\ndb\n");
  out.also("releases", release_table(e));
  if (e.has_snap_dir) out.section("", release_table(e), "\n");
  for (const waltool::FullVolume& volume : e.full_volumes) out.prose(volume.text());
  if (e.db) out.prose("This assumes that the keys are intact, which only walctl fsck checks.");
  if (e.is_wal_only())
    out.verbatim("\nOnly the WAL was read, because no data directory was given.\n");
  if (!session.json() && (!waltool::member_drift(e).empty() || !e.full_volumes.empty()))
    out.next(session.fsck_command(dir));
  console.out << out.render(session.format());
  return tool::kFine;
}

Result<int> verify(Session& session, const std::string& dir, tool::Console& console) {
  TRUSS_ASSIGN(const auto where, session.locate(dir));
  session.report_lock_holder(where, console);
  TRUSS_ASSIGN(const auto directory, session.read(dir, waltool::Depth::kFiles, console));
  const Evidence& e = directory.evidence();
  std::uint64_t records = 0;
  for (const auto& segment : e.segments) records += segment.records;
  Record out;
  out.add("sound", "sound", e.faults.empty()).add("records", "records", records);
  add_hard_state(out, e);
  out.add("faults", "faults", e.faults.size());
  if (!e.faults.empty()) {
    const waltool::Fault& fault = e.faults.front();
    out.add("first fault", "firstFault", waltool::fault_name(fault.kind));
    out.add("segment", "segment", e.segments[fault.segment].name.file_name());
    out.add("offset", "offset", fault.begin).add("detail", "detail", fault.detail);
    out.next(session.fsck_command(dir));
  }
  console.out << out.render(session.format());
  return e.faults.empty() ? tool::kFine : tool::kFoundWrong;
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
