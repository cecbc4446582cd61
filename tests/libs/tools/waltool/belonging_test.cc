// Combines the databases, WALs and .snap files of different cluster histories at random.
#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <map>

#include "../../cli/shared_export.h"
#include "tools.h"
#include "truss/cluster/member_json.h"
#include "truss/common/coding.h"
#include "truss/common/random.h"
#include "truss/raft/codec.h"
#include "truss/schema/buckets.h"
#include "truss/schema/key_value.h"
#include "truss/schema/membership.h"
#include "truss/schema/records.h"
#include "truss/schema/revision.h"
#include "truss/test_support/soak.h"
#include "truss/waltool/repair.h"
#include "truss/waltool/revisions.h"
#include "truss/waltool/wal_tail.h"

using namespace truss;

namespace {

std::string nested(std::uint32_t field, const std::string& bytes) {
  std::string out;
  PbWriter(out).put_bytes(field, bytes);
  return out;
}
std::string counted(std::uint32_t field, std::size_t number) {
  std::string out;
  PbWriter(out).put_varint(field, number);
  return out;
}

/// A model of a two-member cluster: its entries and the revisions that they create.
struct History {
  struct Write {
    std::string key, value;  ///< an empty value means a delete
    std::size_t entry = 0;   ///< 0 if the write came from a backup
    bool operator==(const Write& other) const { return key == other.key && value == other.value; }
  };
  std::uint64_t first_id = 1;
  bool restored = false;
  std::vector<std::string> requests = {"", ""};  ///< at index - 1; the first two add the members
  std::vector<Write> writes{};                   ///< at revision - 2
  /// For each entry that step() created, a test of whether it would change a cluster's keys.
  std::map<std::size_t, std::function<bool(const History&)>> would_write{};

  /// A foreign database is undetectable if none of the entries in (after, through] would change it.
  bool leaves_alone(const History& db, std::size_t after, std::size_t through) const {
    return std::ranges::none_of(would_write, [&](const auto& one) {
      return one.first > after && one.first <= through && one.second(db);
    });
  }

  std::size_t changed_at(const std::string& key) const {
    for (std::size_t i = writes.size(); i-- > 0;)
      if (writes[i].key == key) return writes[i].value.empty() ? 0 : i + 2;
    return 0;
  }
  /// Appends a put, a delete or a conditional transaction; only transactions if `guarded` is set.
  void step(Random& random, bool guarded) {
    const std::string key = "k" + std::to_string(random.below(3)),
                      value = std::to_string(random.next());
    const std::string put = nested(1, key) + nested(2, value);
    const std::uint64_t kind = guarded ? 2 + random.below(3) : random.below(5);
    const std::string compare =
        counted(2, 2) + nested(3, key) + counted(6, kind == 2 ? 1 : changed_at(key));
    requests.push_back(kind == 0   ? nested(4, put)
                       : kind == 1 ? nested(5, nested(1, key))
                                   : nested(6, nested(1, compare) + nested(2, nested(2, put))));
    would_write[requests.size()] = [kind, key, at = changed_at(key)](const History& on) {
      return kind == 0 || (kind == 1 && on.changed_at(key) != 0) ||
             (kind > 2 && on.changed_at(key) == at);
    };
    if (kind == 2 || (kind == 1 && changed_at(key) == 0)) return;
    writes.push_back({key, kind == 1 ? "" : value, requests.size()});
  }
  History went_on(Random& random, int steps, bool guarded = false) const {
    History out = *this;
    for (int i = 0; i < steps; ++i) out.step(random, guarded);
    return out;
  }
  std::vector<Write> state_at(std::size_t entry) const {
    std::vector<Write> out = writes;
    std::erase_if(out, [&](const Write& write) { return write.entry > entry; });
    return out;
  }
  History restored_from(std::size_t entry) const {
    History out{.first_id = first_id, .restored = true, .writes = state_at(entry)};
    for (Write& write : out.writes) write.entry = 0;
    return out;
  }
  snap::V2Membership membership() const {
    snap::V2Membership out;
    for (const std::uint64_t id : {first_id, first_id + 1})
      out.members.push_back({raft::NodeId(id), {"http://m:" + std::to_string(id)}});
    return out;
  }
  raft::Entry entry(std::size_t index) const {
    const raft::ConfChange add{
        0, raft::ConfChangeType::kAddNode, raft::NodeId(first_id + index - 1), {}};
    return {raft::Term(1), raft::Index(index),
            index <= 2 ? raft::EntryType::kConfChange : raft::EntryType::kNormal,
            SharedBytes::copy(index <= 2 ? raft::encoded(add) : requests[index - 1])};
  }
};

/// Creates data directories on a simulated disk and runs walctl on them.
struct Site : walctl_test::Tools {
  static datadir::DataDir place(const std::string& dir) { return datadir::DataDir::in_member(dir); }

  /// \param purged  the number of entries that only a snapshot covers
  std::unique_ptr<wal::Wal> write_log(const std::string& dir, const History& past,
                                      std::uint64_t nth = 0, std::size_t purged = 0) {
    REQUIRE(make_dirs(disk, place(dir).snap));
    wal::Options options{.sync_record = false};
    options.segment_bytes = 16 << 10;
    auto log =
        wal::Wal::create(disk, process, place(dir).wal,
                         wal::encode_identity({raft::NodeId(past.first_id + nth), past.first_id}),
                         options)
            .value();
    for (std::size_t i = 1; i <= past.requests.size(); ++i) {
      if (i > purged) append(*log, past, i);
      if (i != (purged > 0 ? purged : past.restored ? 2 : 0)) continue;
      const raft::ConfState conf = write_snap(dir, past, i);
      log->save_snapshot({raft::Index(i), raft::Term(1)}, &conf);
    }
    return log;
  }
  static void append(wal::Wal& log, const History& past, std::size_t index) {
    log.save({raft::Term(1), raft::kNoNode, raft::Index(index)}, std::vector{past.entry(index)});
  }
  raft::ConfState write_snap(const std::string& dir, const History& past, std::size_t index) {
    return waltool::save_snapshot({disk, names, process}, place(dir),
                                  {raft::Index(index), raft::Term(1)}, past.membership())
        .value();
  }
  void write_db(const std::string& dir, const History& past, std::size_t applied,
                bool served = false) {
    const auto db =
        bolt::DB::open(
            disk, place(dir).db,
            {.page_size = 1024, .no_sync = true, .no_grow_sync = true, .page_checksums = checksums})
            .value();
    bolt::Tx tx = db->begin_write().value();
    REQUIRE(schema::create_buckets(tx));
    walctl_test::put(tx, "meta", schema::kConsistentIndexKey, schema::encode_u64(applied));
    walctl_test::put(tx, "meta", schema::kTermKey, schema::encode_u64(1));
    snap::V2Membership all = past.membership();
    if (served) all.members[0].client_urls = {"http://m:2379"};
    for (const auto& member : all.members)
      walctl_test::put(tx, "members", schema::member_key(member.id), cluster::member_json(member));
    std::int64_t revision = 1;
    std::map<std::string, schema::KeyValueView> records;
    for (const History::Write& write : past.state_at(applied)) {
      schema::KeyValueView& kv = records[write.key];
      kv.mod_revision = ++revision;
      if (kv.version++ == 0) kv.create_revision = revision;
      if (write.value.empty()) kv = {};
      kv.key = write.key;
      kv.value = write.value;
      walctl_test::put(tx, "key", schema::RevisionKey({revision, 0}, write.value.empty()).view(),
                       std::string(schema::encode_key_value(kv).view()));
    }
    REQUIRE(tx.commit());
  }
  int type(const std::string& line, bool with_locks = false) {
    FileSystem& files = with_locks ? static_cast<FileSystem&>(disk) : nfs;
    const walctl_test::Output output = walctl_test::run_on(files, names, nfs, "walctl " + line);
    said = output.err + output.out;
    return output.code;
  }
  bool says(const std::string& part) const { return said.find(part) != std::string::npos; }

  tool_test::SharedExport nfs{disk};
  SystemProcess process;
  std::string said;
  bool checksums = false;  ///< whether databases look as if Truss had written them
};

/// One cluster, a fork of it, two restores of its backups, a restore of a restore, and an
/// unrelated cluster.
std::vector<History> related_pasts(Random& random) {
  const bool guarded = random.below(2) == 0;
  const History trunk = History().went_on(random, 8, guarded);
  const History main = trunk.went_on(random, 12, guarded);
  const History again = main.restored_from(12).went_on(random, 20, guarded);
  return {main,
          trunk.went_on(random, 12, guarded),
          again,
          main.restored_from(22).went_on(random, 20, guarded),
          again.restored_from(15).went_on(random, 20, guarded),
          History{.first_id = 11}.went_on(random, 20, guarded)};
}

}  // namespace

TEST_CASE("fsck: files of one history are CLEAN, and detectably mixed histories are not") {
  int caught = 0;
  for (std::uint64_t seed : test_support::rotated_seeds(20 + test_support::usual_share(400), 0)) {
    SeededRandom random(seed);
    const std::vector<History> pasts = related_pasts(random);
    const History& log = pasts[random.below(pasts.size())];
    const History& db = random.below(3) == 0 ? log : pasts[random.below(pasts.size())];
    const History& snap = random.below(2) == 0 ? log : pasts[random.below(pasts.size())];
    const std::size_t purged = random.below(3) == 0 ? 4 : 0;
    const std::size_t applied = purged == 0 && random.below(3) == 0 ? 2 : 14 + random.below(9);
    Site site;
    site.write_log("/m", log, 0, purged)->close();
    site.write_db("/m", db, applied);
    site.write_snap("/m", snap, purged == 0 ? 2 : purged);
    const int code = site.type("fsck /m");
    INFO("seed ", seed, ": ", site.said);
    const bool one_cluster = db.first_id == log.first_id && snap.first_id == log.first_id;
    // A WAL does not record which backup its cluster was restored from.
    const bool undecidable = log.restored && applied == 2;
    if (!undecidable && one_cluster && db.state_at(applied) == log.state_at(applied)) {
      CHECK(code == 0);
    } else if (code == 0 && one_cluster && applied > 2) {
      CHECK(log.leaves_alone(db.restored_from(applied), purged, applied));
      CHECK(site.says("may come from a different cluster history"));
    } else {
      ++caught;
      CHECK(code != 0);
    }
  }
  CHECK(caught > 0);
}

TEST_CASE("fsck: detects a restored database combined with the old WAL on a separate disk") {
  SeededRandom random(1);
  for (const History& old : related_pasts(random)) {
    Site site;
    site.write_log("/old", old)->close();
    site.write_log("/m", old.restored_from(15))->close();
    site.write_db("/m", old.restored_from(15), 2);
    CHECK(site.type("fsck --wal-dir /old/wal /m") == 13);
    CHECK_MESSAGE(site.says("snapctl restore"), site.said);
    CHECK(site.type("repair --wal-dir /old/wal /m", true) == 5);
    CHECK(site.type("fsck /m") == 0);
  }
}

TEST_CASE("repair: accepts the backups of its own history, and changes nothing for other ones") {
  int accepted = 0;
  int rejected = 0;
  for (std::uint64_t seed = 0; seed < 60; ++seed) {
    SeededRandom random(seed);
    const std::vector<History> pasts = related_pasts(random);
    const History& log = pasts[random.below(pasts.size())];
    const History& source = random.below(2) == 0 ? log : pasts[random.below(pasts.size())];
    constexpr std::size_t kPurged = 6;
    const std::size_t applied = 3 + random.below(22);
    Site site;
    site.write_log("/m", log, 0, kPurged)->close();
    REQUIRE(make_dirs(site.disk, "/b/snap"));
    site.write_db("/b", source.went_on(random, 3), applied);
    const int code = site.type("repair --backup /b/snap/db /m", true);
    INFO("seed ", seed, ": ", site.said);
    const bool in_range = applied >= kPurged && applied <= log.requests.size();
    if (code != 0) {
      ++rejected;
      CHECK((code == 5 && !exists(site.disk, "/m/snap/db")));
      CHECK((&source != &log || !in_range || site.says("none of the WAL's writes")));
      continue;
    }
    ++accepted;
    CHECK((in_range && source.first_id == log.first_id));
    if (source.state_at(applied) != log.state_at(applied))
      CHECK(site.says("would be accepted too"));
    CHECK(site.type("fsck /m") == 0);
  }
  CHECK((accepted > 10 && rejected > 10));
}

namespace {

/// A follower at `/m`. It has committed and applied entry 9, and has further entries of term 1.
struct StaleFollower : Site {
  explicit StaleFollower(std::size_t last) {
    SeededRandom random(1);
    const History committed = History().went_on(random, 7);
    past = committed.went_on(random, 11);
    checksums = true;
    log = write_log("/m", committed);
    log->record_syncs();
    write_db("/m", past, 9);
    save({raft::Term(1), raft::kNoNode, raft::Index(9)}, last);
  }
  /// Writes the entries from 10 to `last` in the term of `state`.
  void save(const raft::HardState& state, std::size_t last) const {
    std::vector<raft::Entry> entries;
    for (std::size_t i = 10; i <= last; ++i) entries.emplace_back(past.entry(i)).term = state.term;
    log->save(state, entries);
  }
  waltool::Evidence evidence() { return waltool::Directory(disk, place("/m")).read().value(); }
  std::unique_ptr<File> segment() {
    return disk.open(evidence().segments.back().path, {.write = true}).value();
  }
  void corrupt_applied_entry() {
    const std::string bytes = read_file(disk, evidence().segments.back().path).value();
    REQUIRE(segment()->pwrite("!", bytes.find(past.requests[4]) + past.requests[4].size() - 1));
  }

  History past;
  std::unique_ptr<wal::Wal> log;
};

}  // namespace

TEST_CASE("repair: the sync record does not commit entries that the lost end had replaced") {
  for (const std::size_t last : {12U, 15U, 20U}) {
    for (const std::uint64_t torn_bytes : {0U, 12U}) {
      StaleFollower site(last);
      const std::uint64_t end = site.evidence().segments.back().used_bytes;
      const raft::HardState synced{raft::Term(2), raft::NodeId(2), raft::Index(15)};
      site.save(synced, 15);
      site.log->close();
      REQUIRE(site.segment()->truncate(end + torn_bytes));
      INFO("last ", last, ", torn bytes ", torn_bytes);
      const waltool::Evidence evidence = site.evidence();
      CHECK(evidence.state == synced);
      CHECK(evidence.ends_before_sync);
      CHECK(waltool::judge(evidence).lost ==
            std::vector<wal::IndexRange>{{raft::Index(10), raft::Index(15)}});
      CHECK(waltool::plan_tail(evidence).entries() == 0);
      CHECK_MESSAGE(site.type("repair /m", true) == 5, site.said);
    }
  }
}

TEST_CASE("repair: a leader's snapshot does not commit the entries that it contradicts") {
  const raft::SnapshotMark mark{raft::Index(15), raft::Term(2)};
  StaleFollower site(20);
  const raft::ConfState conf =
      waltool::save_snapshot({site.disk, site.names, site.process}, Site::place("/m"), mark,
                             site.past.membership())
          .value();
  bool committed = false;
  SUBCASE("only the .snap file was saved") {}
  SUBCASE("the WAL records the snapshot") { site.log->save_snapshot(mark, &conf); }
  SUBCASE("the snapshot is committed, but its database is lost") {
    site.log->save_snapshot(mark, &conf);
    site.log->save({mark.term, raft::kNoNode, mark.index}, {});
    committed = true;
  }
  site.log->close();
  if (!committed) CHECK_MESSAGE(site.type("fsck /m") == 0, site.said);
  site.corrupt_applied_entry();
  CHECK_MESSAGE(site.type("repair /m", true) == (committed ? 5 : 0), site.said);
  if (!committed) CHECK(site.evidence().state.commit == raft::Index(9));
}

TEST_CASE("repair: a backup without a term does not commit the entries of a follower") {
  for (const std::size_t applied : {9U, 15U}) {
    StaleFollower site(20);
    site.log->close();
    REQUIRE(site.disk.remove("/m/snap/db"));
    REQUIRE(make_dirs(site.disk, "/b/snap"));
    site.write_db("/b", site.past, applied);
    const int code = site.type("repair --backup /b/snap/db /m", true);
    CHECK_MESSAGE(code == (applied == 9 ? 0 : 5), site.said);
    CHECK(site.says("records no term") == (applied == 15));
  }
}

TEST_CASE("tail: a fault of the database is a problem, but a doubt is not") {
  StaleFollower site(20);
  site.log->save({raft::Term(1), raft::kNoNode, raft::Index(20)}, {});
  site.log->close();
  const auto reports = [](const waltool::Evidence& evidence, const std::string& part) {
    const waltool::TailPlan plan = waltool::plan_tail(evidence);
    return plan.entries() == 11 && plan.problem.find(part) != std::string::npos;
  };
  waltool::Evidence evidence = site.evidence();
  CHECK(waltool::plan_tail(evidence).problem.empty());
  evidence.examination.doubt = waltool::Examination::Doubt::kNoCommonWrite;
  CHECK(waltool::plan_tail(evidence).problem.empty());  // A restart would apply the entries too.
  using enum waltool::DatabaseCondition;
  for (const auto condition : {kMissingRevisions, kWrongValues}) {
    evidence.database = {condition, "revision 3"};
    CHECK(reports(evidence, "revision 3"));
  }
}

TEST_CASE("survey: reports no loss only if the members were restored from the same backup") {
  for (std::uint64_t seed : test_support::rotated_seeds(10 + test_support::usual_share(100), 0)) {
    SeededRandom random(seed);
    const std::vector<History> pasts = related_pasts(random);
    const auto backup = [&] {
      const History& of = pasts[random.below(2)];
      return of.restored_from(10 + 6 * random.below(3));
    };
    std::vector<History> members = {backup(), backup()};
    const bool same = members[0].writes == members[1].writes;
    Site site;
    for (std::size_t n = 0; n < 2; ++n) {
      for (const char* value : {"x", "y", "z"}) {
        members[n].requests.push_back(nested(4, nested(1, "new") + nested(2, value)));
        members[n].writes.push_back({"new", value, members[n].requests.size()});
      }
      site.write_log("/m" + std::to_string(n), members[n], n)->close();
      site.write_db("/m" + std::to_string(n), members[n], 2 + random.below(4), true);
    }
    REQUIRE(site.type("survey /m0 /m1") == 0);
    CHECK_MESSAGE(site.says("no entry that is known to be committed") == same, "seed ", seed, ": ",
                  site.said);
  }
}

TEST_CASE("fsck: concurrent writes by a running member are not reported as corruption") {
  for (std::uint64_t seed : test_support::rotated_seeds(2 + test_support::usual_share(20), 0)) {
    SeededRandom random(seed);
    History past = History().went_on(random, 10);
    Site site;
    const auto log = site.write_log("/m", past);
    site.write_db("/m", past, 12);
    site.nfs.meanwhile = [&] {
      if (random.below(8) != 0) return;
      past.step(random, false);
      Site::append(*log, past, past.requests.size());
      site.write_db("/m", past, past.requests.size());
    };
    CHECK_MESSAGE(site.type("fsck /m") == 0, site.said);
  }
}

TEST_CASE("stale members in the database are reported for each release and removed") {
  for (const char* mend : {"repair /m", "migrate --target-version 3.5 /m"}) {
    SeededRandom random(1);
    const History past = History().went_on(random, 10);
    Site site;
    site.write_log("/m", past, 0, 4)->close();
    site.write_db("/m", History{.first_id = 2}, 2);
    site.write_db("/m", past, 12);
    for (const char* command : {"fsck /m", "info /m"}) {
      site.type(command);
      CHECK_MESSAGE(site.says("3.6.18         reads the wrong member list from the database, which "
                              "still lists member 3"),
                    site.said);
    }
    CHECK_MESSAGE(site.type(mend, true) == 0, site.said);
    CHECK(waltool::member_ids(waltool::read_db(site.disk, "/m/snap/db")->membership.members) ==
          waltool::MemberIds{{1, false}, {2, false}});
    CHECK(site.type("fsck /m") == 0);
    CHECK_FALSE(site.says("next:"));
  }
}

TEST_CASE("fsck: unreadable files and another program's WAL are not reported as corrupt") {
  Site site;
  site.write_log("/m", History().restored_from(0))->close();
  site.write_db("/m", History(), 2);
  for (const char* closed : {"/m", "/m/wal", "/m/snap", "/m/snap/db",
                             "/m/snap/0000000000000001-0000000000000002.snap"}) {
    site.nfs.closed = closed;
    CHECK(site.type("fsck /m") == 3);
    CHECK_MESSAGE(site.says("ermission"), site.said);
  }
  wal::Options options{.sync_record = false};
  options.segment_bytes = 4096;
  REQUIRE(make_dirs(site.disk, "/raft"));
  wal::Wal::create(site.disk, site.process, "/raft/wal-v3-encrypted", nested(2, "a node"), options)
      .value()
      ->close();
  CHECK(site.type("fsck /raft") == 0);
  CHECK(site.says("belongs to another program"));
}
