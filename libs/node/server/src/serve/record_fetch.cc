#include "serve/record_fetch.h"

#include <algorithm>
#include <string>
#include <utility>

#include "members/peer_poll.h"
#include "truss/common/text.h"
#include "truss/schema/key_value.h"

namespace truss::server {
namespace {

bool has_record(const StoredRecords& all, const StoredRecord& record) {
  return std::find(all.records.begin(), all.records.end(), record) != all.records.end();
}

/// Returns the records that a majority of the cluster stores identically.
/// \param answers  one response from each other member
StoredRecords majority_records(const std::vector<Result<StoredRecords>>& answers) {
  const std::size_t cluster_size = answers.size() + 1;
  StoredRecords out;
  for (const auto& answer : answers) {
    if (!answer) continue;
    for (const StoredRecord& record : answer->records) {
      const auto holders = std::count_if(answers.begin(), answers.end(), [&](const auto& other) {
        return other && has_record(*other, record);
      });
      const bool most = 2 * static_cast<std::size_t>(holders) > cluster_size;
      if (most && !has_record(out, record)) out.records.push_back(record);
    }
  }
  return out;
}

void log_replacement(Logger& logger, const StoredRecord& record) {
  const auto kv = schema::decode_key_value(record.value);
  if (!kv) return;  // the store never accepts an undecodable record
  std::string key;
  append_printable(key, kv->key.substr(0, cluster::StoredKey::kShownBytes));
  logger.warn(
      "repaired a stored value by replacing it with the value held by a majority of the members",
      {{"key", key}, {"revision", kv->mod_revision}});
}

}  // namespace

void RecordFetch::begin(StoredRecords suspect, AnswerCallback<StoredRecords> done) {
  if (done_) return done(fail(Code::kUnavailable, "another record repair is in progress"));
  done_ = std::move(done);
  for (StoredRecord& record : suspect.records) record.value.clear();
  // Wait half as long as the leader does, so that it gets the result even if a member is
  // unresponsive.
  const Duration timeout = member_.config.request_timeout() / 2;
  PeerPoll<StoredRecords>::begin(
      member_.other_members(),
      [this, timeout, requested = std::move(suspect)](const std::string& url, auto reply) {
        member_.env.queries.stored_records(url, member_.cluster, requested, timeout,
                                           std::move(reply));
      },
      [this](std::vector<Result<StoredRecords>> answers) {
        executor_.post([this, all = std::move(answers)] { take(all); });
      });
}

void RecordFetch::take(const std::vector<Result<StoredRecords>>& answers) {
  const StoredRecords agreed = majority_records(answers);
  if (agreed.records.empty()) return finish(agreed, StoredRecords{});
  store_.replace_records(agreed, [this, agreed](Result<StoredRecords> taken) {
    executor_.post([this, agreed, outcome = std::move(taken)] { finish(agreed, outcome); });
  });
}

void RecordFetch::finish(const StoredRecords& agreed, Result<StoredRecords> taken) {
  if (taken && taken->records.empty()) {
    member_.logger().warn(
        "a peer reported that some of this member's records are wrong, but no majority of the "
        "members agrees on other values, so the records were left unchanged",
        {});
  }
  for (const StoredRecord& record : agreed.records) {
    if (taken && has_record(*taken, {record.key, {}})) log_replacement(member_.logger(), record);
  }
  std::exchange(done_, nullptr)(std::move(taken));
}

}  // namespace truss::server
