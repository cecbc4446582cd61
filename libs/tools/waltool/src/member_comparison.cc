#include <algorithm>
#include <ranges>
#include <set>

#include "history/matching.h"
#include "number.h"
#include "truss/bolt/meta_pages.h"
#include "truss/common/crc32c.h"
#include "truss/raft/codec.h"
#include "truss/waltool/survey.h"

// Compares the WALs and the databases of several members in pairs, for `walctl survey`. Two
// databases match if their common revisions have equal records, and if the entries that only one of
// them has applied can explain its additional revisions.
namespace truss::waltool {
namespace {

/// Holds a checksum for each entry of a WAL. The checksum of a missing entry is 0.
struct EntrySums {
  Index first{};
  std::vector<std::uint32_t> sums;

  void add(const LogEntry& entry) {
    if (sums.empty()) first = entry.index;
    const char type = entry.type == raft::EntryType::kNormal ? 0 : 1;
    const std::string head = std::to_string(entry.term.value()) + type;
    sums.resize(entry.index.value() - first.value());  // fills a gap with zeros
    sums.push_back(std::max(crc32c(entry.data, crc32c(head)), 1U));
  }
  Index end() const { return first + sums.size(); }
  std::uint32_t at(Index index) const { return sums[index.value() - first.value()]; }
};

std::optional<Index> first_difference(const EntrySums& a, const EntrySums& b) {
  for (Index i = std::max(a.first, b.first); i < std::min(a.end(), b.end()); ++i)
    if (a.at(i) != 0 && b.at(i) != 0 && a.at(i) != b.at(i)) return i;
  return std::nullopt;
}

bool is_forced_removal(const LogEntry& entry) {
  if (entry.type != raft::EntryType::kConfChange) return false;
  const auto change = raft::decode_conf_change(entry.data);
  return change && is_forced(*change);
}

Result<> read_divergent_entries(FileSystem& fs, const DataDir& dir, Divergence& divergence) {
  std::set<std::string, std::less<>> keys;
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    if (entry.index < divergence.first) return true;
    divergence.last = entry.index;
    divergence.alone |= is_forced_removal(entry);
    for (const Touch& touch : decode_operation(entry.type, entry.data).touches)
      if (touch.kind != OperationKind::kRange && !keys.contains(touch.key)) keys.emplace(touch.key);
    return true;
  }));
  divergence.wrote.count = keys.size();
  divergence.wrote.keys.assign_range(keys | std::views::take(WrittenKeys::kMaxListed));
  return {};
}

struct ComparedDb {
  const DataDir& dir;
  OpenDb db{};
  std::optional<bolt::Bucket> keys{};
  raft::Index applied{};
  std::int64_t compacted = 0;
  std::int64_t revision = 1;

  Result<> open(FileSystem& fs) {
    TRUSS_ASSIGN(db, OpenDb::read(fs, dir.db));
    TRUSS_ASSIGN(keys, db.find(BucketId::kKey));
    TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(db.tx));
    applied = raft::Index(meta.consistent_index);
    compacted = meta.compacted().value_or(0);
    TRUSS_ASSIGN(revision, schema::current_revision(db.tx));
    return {};
  }
};

/// Compares at most `count` records, newest first, among the revisions that both databases have
/// reached. Returns a revision that differs, or 0. Ignores records that compaction may have removed
/// from one database.
Result<std::int64_t> differing_revision(ComparedDb& a, ComparedDb& b, std::uint64_t count) {
  bolt::Cursor in_a = a.keys->cursor(), in_b = b.keys->cursor();
  TRUSS_ASSIGN(auto x, in_a.last());
  TRUSS_ASSIGN(auto y, in_b.last());
  while (x && y && count > 0) {
    const int order = x->key.compare(y->key);
    TRUSS_ASSIGN(const auto at, schema::decode_revision(order > 0 ? x->key : y->key));
    const ComparedDb& without = order > 0 ? b : a;
    const std::int64_t main = at.revision.main;
    // A record differs if its values differ, or if the database `without` lacks it although that
    // database has reached its revision and has not compacted it.
    if (order == 0 ? !at.tombstone && x->value != y->value
                   : main > without.compacted && main <= without.revision)
      return main;
    count -= order == 0 ? 1 : 0;
    if (order >= 0) {
      TRUSS_ASSIGN(x, in_a.prev());
    }
    if (order <= 0) {
      TRUSS_ASSIGN(y, in_b.prev());
    }
  }
  return 0;
}

/// Returns true if the entries that only `ahead` has applied can explain its additional revisions.
Result<bool> entries_bridge(FileSystem& fs, const ComparedDb& behind, const ComparedDb& ahead) {
  const std::int64_t more = ahead.revision - behind.revision;
  if (more < 0 || static_cast<std::uint64_t>(more) > ahead.applied.value() - behind.applied.value())
    return false;
  if (ahead.applied == behind.applied) return true;
  const auto past = history::read_history(fs, ahead.dir, behind.applied);
  if (!past && past.error().code == Code::kCorruption) return Unexpected(past.error());
  if (!past || past->after != behind.applied || past->applied != ahead.applied)
    return true;  // The WAL lacks some of the entries, so it cannot show a difference.
  const history::Requests log = past->readable;
  if (more < std::ranges::count_if(log, history::must_write) || more > std::ssize(log))
    return false;
  const auto first = past->records_of(behind.revision + 1);
  return first.empty() || std::ranges::any_of(log, [&](const history::Request& request) {
           return may_have_written(*past, request, first.front());
         });
}

/// Describes how two members' databases differ, or returns an empty string if they match.
/// \param all  compare all records instead of only the newest
Result<std::string> difference_of(FileSystem& fs, const DataDir& one, const DataDir& other,
                                  bool all) {
  constexpr std::uint64_t kNewest = 4096;
  ComparedDb a{one}, b{other};
  TRUSS_TRY(a.open(fs));
  TRUSS_TRY(b.open(fs));
  if (!a.keys || !b.keys || std::min(a.applied, b.applied) == raft::Index(0)) return "";
  TRUSS_ASSIGN(const std::int64_t differing, differing_revision(a, b, all ? UINT64_MAX : kNewest));
  if (differing != 0)
    return "revision " + std::to_string(differing) + " differs between the two databases";
  TRUSS_ASSIGN(const bool bridged,
               a.applied < b.applied ? entries_bridge(fs, a, b) : entries_bridge(fs, b, a));
  if (bridged) return "";
  return "one database is at revision " + std::to_string(a.revision) + " after entry " +
         number(a.applied) + " and the other at revision " + std::to_string(b.revision) +
         " after entry " + number(b.applied);
}

/// Calls difference_of() on databases that may be in use. A commit during the comparison can cause
/// a false difference or error, so the comparison is then repeated.
Result<std::string> settled_difference(FileSystem& fs, const DataDir& one, const DataDir& other,
                                       bool all) {
  constexpr int kReadings = 5;
  TRUSS_ASSIGN(const auto file_a, fs.open(one.db, {}));
  TRUSS_ASSIGN(const auto file_b, fs.open(other.db, {}));
  for (int i = 0; i < kReadings; ++i) {
    TRUSS_ASSIGN(const auto a, bolt::CommitWatch::begin(*file_a));
    TRUSS_ASSIGN(const auto b, bolt::CommitWatch::begin(*file_b));
    auto found = difference_of(fs, one, other, all);
    if ((found && found->empty()) || (!a.moved_on() && !b.moved_on())) return found;
  }
  return fail(Code::kUnavailable,
              one.db + " or " + other.db +
                  " changed during every attempt to read it: stop the members and try again");
}

/// Returns true if the member's database has applied entries that diverge from another member's.
/// The WAL comparison already reports that case.
bool has_diverged(const Survivor& s) {
  return s.divergence.first > raft::Index(0) && s.divergence.first <= s.files.applied();
}

}  // namespace

Result<> compare_histories(FileSystem& fs, std::vector<Survivor>& survivors) {
  if (survivors.size() < 2) return {};
  std::vector<EntrySums> sums(survivors.size());
  for (std::size_t i = 0; i < survivors.size(); ++i) {
    TRUSS_TRY(each_entry(fs, survivors[i].files.paths, [&](const LogEntry& entry) {
      sums[i].add(entry);
      return true;
    }));
  }
  std::vector<std::vector<std::size_t>> others(survivors.size());
  for (std::size_t i = 0; i < survivors.size(); ++i) {
    Divergence& out = survivors[i].divergence;
    for (std::size_t n = 0; n < survivors.size(); ++n) {
      const auto differs = n == i ? std::nullopt : first_difference(sums[i], sums[n]);
      if (!differs) continue;
      others[i].push_back(n);
      out.first = out.first == Index(0) ? *differs : std::min(out.first, *differs);
    }
    if (others[i].empty()) continue;
    out.committed = survivors[i].commit >= out.first;
    TRUSS_TRY(read_divergent_entries(fs, survivors[i].files.paths, out));
    // If two members committed different entries at one index, only one can have had a majority.
    out.majority = out.committed && !out.alone;
  }
  // Ranks the cost of discarding divergent entries. Entries committed by a majority rank highest.
  const auto weight = [&](std::size_t n) {
    const Divergence& other = survivors[n].divergence;
    return std::tuple(other.majority, other.committed, other.last);
  };
  for (std::size_t i = 0; i < survivors.size(); ++i) {
    if (others[i].empty()) continue;
    Divergence& out = survivors[i].divergence;
    out.other = std::ranges::max(others[i], {}, weight);
    out.lacks = survivors[out.other].divergence.wrote;
  }
  return {};
}

Result<> compare_dbs(FileSystem& fs, std::vector<Survivor>& survivors) {
  for (std::size_t i = 0; i < survivors.size(); ++i) {
    for (std::size_t n = 0; n < i; ++n) {
      Survivor& a = survivors[n];
      Survivor& b = survivors[i];
      if (!a.files.has_usable_db() || !b.files.has_usable_db() ||
          (has_diverged(a) && has_diverged(b)))
        continue;
      // Compare all records if a cluster was restored from a snapshot.
      const bool all = std::max(founded_through(a.files), founded_through(b.files)) > Index(0);
      TRUSS_ASSIGN(const std::string how,
                   settled_difference(fs, a.files.paths, b.files.paths, all));
      if (how.empty()) continue;
      a.other_db = b.dir;
      b.other_db = a.dir;
      a.db_difference = b.db_difference = how;
    }
  }
  return {};
}

}  // namespace truss::waltool
