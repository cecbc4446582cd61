#include <algorithm>

#include "ledger.h"
#include "number.h"

namespace truss::waltool {
namespace {

class Explanation {
 public:
  Explanation(const Ledger& ledger, Judgement& out) : e_(ledger.e), from_(ledger), out_(out) {}

  void write(Rule rule) {
    if (rule == Rule::kLostWrites) return explain_lost_writes();
    if (rule == Rule::kMemberRepairs) return explain_repair_by_member();
    if (rule == Rule::kReplica) return explain_replica();
    if (rule == Rule::kMemberObjects) {
      say(e_.has_snap_dir ? "the WAL is intact, but a Truss member cannot start on this directory"
                          : "the WAL is intact, but member/snap and its database are missing");
    }
    for (const std::string& line : from_.findings) say(line);
    explain_files();
    explain_entries();
    explain_repair();
    doubt_wal();
    doubt_database();
  }

 private:
  void say(std::string line) { out_.why.push_back(std::move(line)); }
  void doubt(std::string line) { out_.cannot_exclude.push_back(std::move(line)); }

  void explain_lost_writes() {
    say("the cluster has lost writes that this member had committed");
    explain_files();
    explain_entries();
    if (!e_.member) say(e_.lost_commit);  // Otherwise the forecast has this advice.
  }

  void explain_repair_by_member() {
    say("the files together hold a good copy of everything up to entry " +
        number(out_.repair.last));
    if (e_.db_lost()) say("the database is corrupt: " + e_.database.error);
  }

  void explain_replica() {
    say(std::string("this is ") + kReplicaDirectory);
    say(!out_.refusal.empty() ? "its open() fails: " + out_.refusal
        : e_.faults.empty()   ? "its open() accepts these files"
                              : "its open() accepts these files, and discards any torn write");
    if (!e_.packed_segment.empty()) say(e_.packed_segment);
    for (const std::string& line : e_.replica->corrupt_snaps) say(line);
    explain_entries();
    doubt_wal();
    doubt(
        "the application may reject the snapshot, or may have applied more entries than the WAL "
        "has");
  }

  void explain_files() {
    if (e_.other_programs)
      say("this WAL uses etcd's format but belongs to another program, so only its records were "
          "checked");
    if (!e_.examination.unchecked.empty()) say(e_.examination.unchecked);
    if (e_.db_is(DatabaseCondition::kWrongValues))
      say("the database is corrupt: " + e_.database.error + "; etcd and Truss do not notice that");
    else if (e_.database.goes_unnoticed())
      say(e_.database.error +
          "; etcd and Truss do not notice that. Unless you deleted these records on "
          "purpose, for example with bbolt, the disk has lost a write");
    else if (e_.faults.empty() && !out_.refusal.empty())
      say(std::string("etcd cannot start on this directory") +
          (e_.db && e_.db_lost() ? ", or serves corrupt data: " : ": ") + out_.refusal);
    if (e_.faults.empty() && e_.ends_before_sync)
      say("the WAL is older than its sync record, as in a restored backup; "
          "the member starts without any entries after " +
          number(e_.entries.last()) + ", unless other members still have them");
    for (const SnapFacts& snap : e_.snaps) {
      if (from_.is_usable(snap)) continue;
      say(snap.name + " is unusable: " +
          (snap.readable ? "it is newer than the WAL and the database, as after a rollback to a "
                           "backup, so the member ignores it"
                         : snap.error));
    }
  }

  void explain_entries() {
    if (out_.committed > Index(0))
      say("entries up to " + number(out_.committed) + " are committed, according to the " +
          out_.committed_by);
    if (e_.synced_through > out_.committed)
      say("entries up to " + number(e_.synced_through) +
          " must have been synced to disk, according to the sync record or to a "
          "later write after the corrupt region");
    for (const IndexRange& range : out_.covered)
      say(entry_span(range) +
          ": these changes are missing from the WAL but present in the database, "
          "which has applied entries up to " +
          number(from_.applied));
    if (!out_.purged.empty())
      say("a snapshot has replaced the entries up to " + number(out_.purged.back().last) +
          " in the WAL, which is normal, but the WAL therefore cannot rebuild the files that had "
          "their changes");
    for (const IndexRange& range : out_.lost) say(entry_span(range) + ": lost");
  }

  void explain_repair() {
    if (out_.repair.kind == RepairKind::kRefused && out_.verdict < Verdict::kLost && e_.identity)
      say("cannot repair: a new WAL would have to start after entry " + number(from_.applied) +
          ", but the term of that entry is unknown");
    if (!out_.repair.members.empty()) say("the database " + drift_text(e_, out_.repair.members));
  }

  void doubt_wal() {
    for (const Fault& fault : e_.faults) {
      if (fault.segment + 1 != e_.segments.size() || fault.resumed) continue;
      doubt("the corrupt end of the WAL may have held entries after " + number(e_.entries.last()) +
            ", a vote or a term; if that data had been synced, this " +
            (e_.replica ? "node " : "member ") + "has lost state that it acknowledged");
    }
    if (e_.faults.empty())
      doubt("the WAL may have been truncated exactly at a record boundary, which leaves no trace");
    for (const IndexRange& range : e_.entries.not_good({e_.entries.first(), e_.entries.last()})) {
      if (range.last <= out_.needed) continue;
      doubt(entry_span({std::max(range.first, out_.needed + 1), range.last}) +
            ": this part of the WAL is corrupt and may have been "
            "committed, although no file records such a commit");
    }
  }

  void doubt_database() {
    if (!e_.has_snap_dir)
      doubt("the WAL may not match its database: no database was found to compare it with");
    if (e_.faults.empty() && e_.has_snap_dir && from_.applied > e_.entries.last())
      doubt(
          "this may be an outdated copy of the WAL, because the database is newer: if the member "
          "keeps its WAL in another directory, pass that directory as --wal-dir");
    if (from_.received.index > Index(0))
      doubt("the database that was received with the snapshot at entry " +
            number(from_.received.index) + " may be corrupt: its contents were not checked");
    if (e_.examination.lacks_checksums)
      doubt("a lease, user or role may be corrupt: the database has no checksums");
    if (e_.examination.doubt == Examination::Doubt::kNoCommonWrite)
      doubt(
          "the database may come from a different cluster history: the database contains none of "
          "the WAL's writes");
    if (e_.examination.doubt == Examination::Doubt::kKeptChanging)
      doubt("the database may lack records: it kept changing, so only its pages were checked");
  }

  const Evidence& e_;
  const Ledger& from_;
  Judgement& out_;
};

}  // namespace

std::string entry_span(const IndexRange& range) {
  return range.first == range.last ? "entry " + number(range.first)
                                   : "entries " + number(range.first) + " to " + number(range.last);
}

void explain_judgement(const Ledger& ledger, Rule rule, Judgement& judgement) {
  Explanation(ledger, judgement).write(rule);
}

}  // namespace truss::waltool
