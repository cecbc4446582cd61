#include "upkeep/record_repair.h"

#include <algorithm>
#include <utility>

#include "members/peer_poll.h"
#include "truss/schema/revision.h"

namespace truss::server {

void RecordRepair::begin(const Divergence& found, std::function<void()> done) {
  if (busy_ || found.records.empty()) return;
  busy_ = true;
  const raft::NodeId right = found.records.front().right;
  StoredRecords requested;
  for (const WrongRecord& record : found.records) {
    if (record.right != right || requested.records.size() == StoredRecords::kMost) continue;
    const schema::RevisionKey key({record.revision, record.sub});
    requested.records.push_back({std::string(key.view()), {}});
  }
  ask(right, std::move(requested),
      [this, wrong = found.member, done = std::move(done)](Result<StoredRecords> records) {
        records ? give(wrong, *std::move(records), done) : finish(wrong, records, done);
      });
}

void RecordRepair::ask(raft::NodeId member, StoredRecords request,
                       AnswerCallback<StoredRecords> done) {
  auto answer = [this, done = std::move(done)](Result<StoredRecords> records) mutable {
    executor_.post([done = std::move(done), records = std::move(records)]() mutable {
      done(std::move(records));
    });
  };
  if (member == member_.id) return slots_.records(std::move(request), std::move(answer));
  std::vector<Member> asked = member_.other_members();
  std::erase_if(asked, [&](const Member& m) { return m.id != member; });
  if (asked.empty())
    return answer(fail(Code::kNotFound, "the member was removed from the cluster"));
  PeerPoll<StoredRecords>::begin(
      std::move(asked),
      [&queries = member_.env.queries, cluster = member_.cluster, request = std::move(request),
       timeout = member_.config.request_timeout()](const std::string& url, auto reply) {
        queries.stored_records(url, cluster, request, timeout, std::move(reply));
      },
      [answer = std::move(answer)](std::vector<Result<StoredRecords>> answers) mutable {
        answer(std::move(answers.front()));
      });
}

void RecordRepair::give(raft::NodeId member, StoredRecords records,
                        const std::function<void()>& done) {
  ask(member, std::move(records),
      [this, member, done](Result<StoredRecords> taken) { finish(member, taken, done); });
}

void RecordRepair::finish(raft::NodeId member, const Result<StoredRecords>& taken,
                          const std::function<void()>& done) {
  busy_ = false;
  if (!taken) {
    member_.logger().warn(
        "failed to repair a member's records that differ from those on a majority of the members",
        {{"member-id", id_text(member)}, {"error", taken.error().message}});
  } else if (!taken->records.empty()) {
    member_.logger().info(
        "repaired a member's records that differed from those on a majority of the members",
        {{"member-id", id_text(member)}, {"records", taken->records.size()}});
    done();
  }
}

}  // namespace truss::server
