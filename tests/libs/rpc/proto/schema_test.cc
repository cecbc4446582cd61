#include <doctest/doctest.h>

#include <random>

#include "truss/common/coding.h"
#include "truss/common/crc32c.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/common/testing/sim_runtime.h"
#include "truss/extensions/commit_check.h"
#include "truss/extensions/database.h"
#include "truss/extensions/divergence.h"
#include "truss/extensions/lost_commit.h"
#include "truss/proto/extensions.pb.h"
#include "truss/proto/raft.pb.h"
#include "truss/proto/snap.pb.h"
#include "truss/proto/wal.pb.h"
#include "truss/raft/codec.h"
#include "truss/snap/snap_file.h"
#include "truss/wal/wal.h"

/// Compares the handwritten codecs with the code that protoc generates from their schemas.
namespace truss {
namespace {

constexpr int kRounds = 300;

/// Each fill() gives one of Truss's structs and a generated message the same random contents.
struct RandomMessages {
  std::mt19937_64 random{1};
  std::uint64_t least = 0;  ///< The extensions omit zeros, so their tests draw none.

  /// Each draw() assigns a random value to `field`, and returns it for the generated message.
  template <class Number>
  std::uint64_t draw(Number& field) {
    const std::uint64_t shift = random() % 70;
    const std::uint64_t value = std::max(least, shift < 64 ? random() >> shift : 0);
    field = Number(value);
    return value;
  }
  bool draw(bool& field) { return field = random() % 2 == 0; }
  std::string draw(SharedBytes& field) {
    std::string bytes(1 + random() % 300, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random());
    field = SharedBytes::copy(bytes);
    return bytes;
  }
  template <class Enum, class Generated>
  Generated draw(Enum& field, Generated last) {
    field = static_cast<Enum>(random() % (last + 1));
    return static_cast<Generated>(field);
  }
  bool often() { return random() % 3 != 0; }

  void fill(raft::Entry& own, raftpb::Entry& pb) {
    pb.set_type(draw(own.type, raftpb::EntryType_MAX));
    pb.set_term(draw(own.term));
    pb.set_index(draw(own.index));
    if (often()) pb.set_data(draw(own.data));
  }
  void fill(raft::HardState& own, raftpb::HardState& pb) {
    pb.set_term(draw(own.term));
    pb.set_vote(draw(own.vote));
    pb.set_commit(draw(own.commit));
  }
  void fill(raft::ConfState& own, raftpb::ConfState& pb) {
    do pb.add_voters(draw(own.voters.emplace_back()));
    while (often());
    while (often()) pb.add_learners(draw(own.learners.emplace_back()));
    while (often()) pb.add_voters_outgoing(draw(own.voters_outgoing.emplace_back()));
    while (often()) pb.add_learners_next(draw(own.learners_next.emplace_back()));
    pb.set_auto_leave(draw(own.auto_leave));
  }
  void fill(raft::Snapshot& own, raftpb::Snapshot& pb) {
    if (often()) pb.set_data(draw(own.data));
    fill(own.metadata.conf_state, *pb.mutable_metadata()->mutable_conf_state());
    pb.mutable_metadata()->set_index(draw(own.metadata.index));
    pb.mutable_metadata()->set_term(draw(own.metadata.term));
  }
  void fill(raft::ConfChange& own, raftpb::ConfChange& pb) {
    pb.set_id(draw(own.id));
    pb.set_type(draw(own.type, raftpb::ConfChangeType_MAX));
    pb.set_node_id(draw(own.node_id));
    if (often()) pb.set_context(draw(own.context));
  }
  void fill(raft::ConfChangeV2& own, raftpb::ConfChangeV2& pb) {
    pb.set_transition(draw(own.transition, raftpb::ConfChangeTransition_MAX));
    while (often()) {
      raftpb::ConfChangeSingle& change = *pb.add_changes();
      change.set_type(draw(own.changes.emplace_back().type, raftpb::ConfChangeType_MAX));
      change.set_node_id(draw(own.changes.back().node_id));
    }
    if (often()) pb.set_context(draw(own.context));
  }
  void fill(raft::Message& own, raftpb::Message& pb, bool is_response = false) {
    pb.set_type(draw(own.type, raftpb::MessageType_MAX));
    pb.set_to(draw(own.to));
    pb.set_from(draw(own.from));
    pb.set_term(draw(own.term));
    pb.set_logterm(draw(own.log_term));
    pb.set_index(draw(own.index));
    while (often()) fill(own.entries.emplace_back(), *pb.add_entries());
    pb.set_commit(draw(own.commit));
    if (draw(own.has_snapshot)) fill(own.snapshot, *pb.mutable_snapshot());
    pb.set_reject(draw(own.reject));
    pb.set_rejecthint(draw(own.reject_hint));
    if (often()) pb.set_context(draw(own.context));
    pb.set_vote(draw(own.vote));
    while (!is_response && often()) fill(own.responses.emplace_back(), *pb.add_responses(), true);
  }
  void fill(wal::SnapshotRecord& own, walpb::Snapshot& pb) {
    pb.set_index(draw(own.mark.index));
    pb.set_term(draw(own.mark.term));
    if (often()) fill(own.conf_state.emplace(), *pb.mutable_conf_state());
  }
  void fill(raft::Snapshot& own, snappb::Snapshot& pb) {
    raftpb::Snapshot snapshot;
    fill(own, snapshot);
    pb.set_data(snapshot.SerializeAsString());
    pb.set_crc(crc32c(pb.data()));
  }
  void fill(extensions::CommitCheckRequest& own, trusspb::CommitCheckRequest& pb) {
    pb.set_from(draw(own.from));
    pb.set_leader(draw(own.leader));
    pb.set_term(draw(own.term));
    pb.set_index(draw(own.index));
  }
  void fill(extensions::CommitCheckResponse& own, trusspb::CommitCheckResponse& pb) {
    if (const auto origin = draw(own.origin, trusspb::CommitCheckResponse::Origin_MAX))
      pb.set_origin(origin);
    if (draw(own.leads)) pb.set_leads(true);
    pb.set_last_index(draw(own.last_index));
    pb.set_commit_index(draw(own.commit.index));
    pb.set_commit_term(draw(own.commit.term));
    pb.set_term(draw(own.term));
    if (often()) pb.set_checksum(static_cast<std::uint32_t>(draw(own.checksum.emplace())));
    pb.set_leader(draw(own.leader));
    pb.set_leader_term(draw(own.leader_term));
  }
  void fill(extensions::DataReport& own, trusspb::DataReport& pb) {
    pb.set_member(draw(own.member));
    pb.set_serial(draw(own.serial));
    if (draw(own.is_isolated)) pb.set_is_isolated(true);
    pb.set_applied(draw(own.applied));
    pb.set_revision(static_cast<std::int64_t>(draw(own.revision)));
  }
  void fill(extensions::DataVerdict& own, trusspb::DataVerdict& pb) {
    pb.set_leader(draw(own.leader));
    pb.set_serial(draw(own.serial));
    if (draw(own.differs)) pb.set_differs(true);
    pb.set_revision(static_cast<std::int64_t>(draw(own.revision)));
  }
  void fill(extensions::LostCommit& own, trusspb::LostCommit& pb) {
    pb.set_member(draw(own.member));
    pb.set_cluster(draw(own.cluster));
    pb.set_commit(draw(own.commit));
    pb.set_leader(draw(own.leader));
    pb.set_leader_term(draw(own.leader_term));
    pb.set_conflict(draw(own.conflict));
    while (often()) {
      trusspb::LostCommit::Peer& peer = *pb.add_peers();
      peer.set_id(draw(own.peers.emplace_back().id));
      while (often()) peer.add_peer_urls(own.peers.back().peer_urls.emplace_back("http://a:1"));
    }
  }

  /// Checks that both sides write the same bytes, and that each reads them without a loss.
  template <class Own, class Generated, class Encode, class Decode>
  void compare(Encode encode, Decode decode) {
    for (int round = 0; round < kRounds; ++round) {
      Own own;
      Generated pb, parsed;
      fill(own, pb);
      const std::string bytes = std::invoke(encode, own);
      REQUIRE(to_hex(bytes) == to_hex(pb.SerializeAsString()));
      REQUIRE(std::invoke(encode, decode(bytes).value()) == bytes);
      REQUIRE(parsed.ParseFromString(bytes));
      REQUIRE(parsed.SerializeAsString() == bytes);
    }
  }
};

TEST_CASE_FIXTURE(RandomMessages, "raft's codec agrees with raft.proto") {
  const auto encode = [](const auto& value) { return raft::encoded(value); };
  compare<raft::Entry, raftpb::Entry>(encode, raft::decode_entry);
  compare<raft::HardState, raftpb::HardState>(encode, raft::decode_hard_state);
  compare<raft::Snapshot, raftpb::Snapshot>(encode, raft::decode_snapshot);
  compare<raft::ConfChange, raftpb::ConfChange>(encode, raft::decode_conf_change);
  compare<raft::ConfChangeV2, raftpb::ConfChangeV2>(encode, raft::decode_conf_change_v2);
  compare<raft::Message, raftpb::Message>(
      [](const raft::Message& m) { return raft::encoded(m, raft::MessageForm::k36); },
      raft::decode_message);
}

TEST_CASE_FIXTURE(RandomMessages, "the records and files of snapshots agree with their schemas") {
  compare<wal::SnapshotRecord, walpb::Snapshot>(wal::encode_snapshot_record,
                                                wal::decode_snapshot_record);
  compare<raft::Snapshot, snappb::Snapshot>(snap::encode_snap_file, snap::decode_snap_file);
}

TEST_CASE_FIXTURE(RandomMessages, "the WAL writes and reads the records of wal.proto") {
  std::vector<raft::Entry> entries;
  std::vector<std::string> expected, found;
  for (std::uint64_t index = 1; index <= kRounds; ++index) {
    raftpb::Entry pb;
    fill(entries.emplace_back(), pb);
    pb.set_index((entries.back().index = raft::Index(index)).value());
    pb.set_term((entries.back().term = raft::Term(2)).value());
    expected.push_back(pb.SerializeAsString());
  }
  testing::SimFileSystem disk;
  testing::SimProcess process;
  wal::Options options{.sync_record = false};
  options.segment_bytes = 1 << 20;
  const auto log =
      wal::Wal::create(disk, process, "/wal", wal::encode_identity({}), options).value();
  log->save({raft::Term(2)}, entries);
  log->close();
  const std::string file = read_file(disk, "/wal/0000000000000000-0000000000000000.wal").value();
  for (ByteView rest = file; !rest.empty() && load_le<std::uint64_t>(rest.data()) != 0;) {
    const wal::FrameLength length = wal::parse_frame_length(load_le<std::uint64_t>(rest.data()));
    const std::string bytes(rest.substr(wal::kFrameHeaderBytes, length.record_bytes));
    rest.remove_prefix(length.frame_bytes());
    walpb::Record pb;
    REQUIRE(pb.ParseFromString(bytes));
    CHECK(pb.SerializeAsString() == bytes);
    const wal::Record own = wal::decode_record(bytes).value();
    CHECK((own.type == wal::RecordType(pb.type()) && own.crc == pb.crc() && own.data == pb.data()));
    if (own.type == wal::RecordType::kEntry) found.emplace_back(pb.data());
  }
  CHECK(found == expected);
}

TEST_CASE_FIXTURE(RandomMessages, "the messages about lost commits agree with extensions.proto") {
  using namespace extensions;
  least = 1;
  compare<CommitCheckRequest, trusspb::CommitCheckRequest>(&CommitCheckRequest::encode,
                                                           CommitCheckRequest::decode);
  compare<CommitCheckResponse, trusspb::CommitCheckResponse>(&CommitCheckResponse::encode,
                                                             CommitCheckResponse::decode);
  compare<LostCommit, trusspb::LostCommit>(&LostCommit::encode, LostCommit::decode);
}

TEST_CASE_FIXTURE(RandomMessages, "the messages of a comparison agree with extensions.proto") {
  using namespace extensions;
  least = 1;
  compare<DataReport, trusspb::DataReport>(&DataReport::encode, DataReport::decode);
  compare<DataVerdict, trusspb::DataVerdict>(&DataVerdict::encode, DataVerdict::decode);
}

TEST_CASE("the messages of a database repair agree with extensions.proto") {
  using namespace extensions;
  const auto with_crc = [](const auto& pb) {
    std::string crc(4, '\0');
    store_le(crc.data(), crc32c(pb.SerializeAsString()));
    return pb.SerializeAsString() + crc;
  };
  const DatabaseState state{1, 2, 3, 4, 5};
  trusspb::DatabaseRequest request;
  request.mutable_target()->set_index(state.index);
  request.mutable_target()->set_term(state.term);
  request.mutable_target()->set_revision(state.revision);
  request.mutable_target()->set_compacted(state.compacted);
  request.mutable_target()->set_size_bytes(state.size_bytes);
  request.set_kind(trusspb::DatabaseRequest::RELEASE);
  request.set_requester(6);
  request.set_bucket(static_cast<std::uint64_t>(schema::BucketId::kMeta));
  request.set_from("a");
  request.set_end("z");
  request.set_checksums(true);
  const RecordQuery query{state, schema::BucketId::kMeta, {false, "a"}, {false, "z"}, true};
  CHECK(encode(DatabaseRequest{DatabaseRequest::Kind::kRelease, 6, query}) == with_crc(request));
  for (const bool unavailable : {false, true}) {
    trusspb::DatabaseResponse response;
    *response.mutable_state() = request.target();
    response.set_unavailable(unavailable);
    response.set_checksums(!unavailable);
    response.set_next("n");
    response.add_keys("k");
    response.add_values("v");
    const RecordChunk chunk{unavailable, {false, "n"}, {{"k", "v"}}, !unavailable};
    CHECK(decode_database_response(with_crc(response)).value() == DatabaseResponse{state, chunk});
  }
}

}  // namespace
}  // namespace truss
