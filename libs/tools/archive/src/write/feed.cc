#include "write/feed.h"

#include <algorithm>

#include "format/crypto.h"

namespace truss::archive {
namespace {

constexpr auto kShortWait = std::chrono::milliseconds(5);
constexpr auto kLongestSilence = std::chrono::minutes(1);

/// A restore with the same names and token gives the same cluster id, but starts the log anew.
Result<> check_same_cluster(const Head& end, const Position& now) {
  const auto went_back = [](const std::string& what, auto from, auto to) {
    return fail(Code::kDataLoss, "the cluster was restored: its " + what + " went back from " +
                                     std::to_string(from) + " to " + std::to_string(to));
  };
  if (now.cluster_id != end.cluster_id)
    return fail(Code::kDataLoss, "the cluster was restored or replaced: it has another id");
  if (now.revision < end.revision) return went_back("revision", end.revision, now.revision);
  if (now.raft_term < end.raft_term) return went_back("raft term", end.raft_term, now.raft_term);
  if (now.committed_index < end.raft_index)
    return went_back("raft index", end.raft_index, now.committed_index);
  return {};
}

std::int64_t witness_count(ByteView witnesses) {
  return static_cast<std::int64_t>(witnesses.size() / kShortDigestBytes);
}

/// Those whose revisions lie above the last compaction.
Result<ByteView> usable_witnesses(Source& source, const Head& end) {
  for (ByteView left = end.witnesses; !left.empty(); left.remove_prefix(kShortDigestBytes)) {
    TRUSS_ASSIGN(const bool there, source.has(end.revision - witness_count(left)));
    if (there) return left;
  }
  if (end.revision == 1) return ByteView();  // all histories begin alike
  if (end.witnesses.empty())
    return fail(Code::kDataLoss, "no change was archived by which to recognise the cluster");
  return fail(Code::kDataLoss, "the cluster has compacted revision " +
                                   std::to_string(end.revision) + ", the last one archived");
}

}  // namespace

Feed::Feed(const Clock& clock, Source& source, std::int64_t first_revision)
    : clock_(clock),
      source_(source),
      inbox_(clock, source.member(), "/etcdserverpb.Watch/Watch", watch_request(first_revision),
             true),
      decoder_(first_revision),
      last_heard_(clock.now()) {}

Result<std::unique_ptr<Feed>> Feed::begin(const Clock& clock, Source& source,
                                          std::int64_t first_revision) {
  std::unique_ptr<Feed> feed(new Feed(clock, source, first_revision));
  while (!feed->decoder_.created()) {
    TRUSS_TRY(feed->check_moving({}));
    feed->wait(kShortWait);
    TRUSS_TRY(feed->decode_waiting());
  }
  return feed;
}

Result<std::unique_ptr<Feed>> Feed::resume(const Clock& clock, Source& source, const Head& end,
                                           const Key& key) {
  TRUSS_ASSIGN(const Position now, source.position());
  TRUSS_TRY(check_same_cluster(end, now));
  TRUSS_ASSIGN(const ByteView witnesses, usable_witnesses(source, end));
  TRUSS_ASSIGN(auto feed, begin(clock, source, end.revision + 1 - witness_count(witnesses)));
  TRUSS_TRY(feed->compare(witnesses, key));
  return feed;
}

Result<> Feed::compare(ByteView witnesses, const Key& key) {
  while (!witnesses.empty()) {
    TRUSS_ASSIGN(const auto change, next());
    if (!change) {
      TRUSS_TRY(check_moving({}));
      wait(kShortWait);
    } else if (witnesses.starts_with(short_digest(key, change->records))) {
      witnesses.remove_prefix(kShortDigestBytes);
    } else {
      return fail(Code::kDataLoss, "the cluster was restored: its revision " +
                                       std::to_string(change->revision) +
                                       " is not the one archived");
    }
  }
  return {};
}

Result<> Feed::decode_waiting() {
  while (ready_.empty()) {
    TRUSS_ASSIGN(const auto message, inbox_.take());
    if (!message) return inbox_.finished() ? check_unbroken() : Result<>();
    last_heard_ = clock_.now();
    TRUSS_TRY(decoder_.take(message->bytes.view(), message->arrived, ready_));
  }
  return {};
}

Result<std::optional<Change>> Feed::next() {
  TRUSS_TRY(decode_waiting());
  if (ready_.empty()) return std::nullopt;
  TRUSS_TRY(check_deletions_kept(ready_.front()));
  Change change = std::move(ready_.front());
  ready_.pop_front();
  return change;
}

Result<> Feed::check_deletions_kept(const Change& change) {
  if (!change.from_history || !source_.compaction_loses_deletions()) return {};
  TRUSS_ASSIGN(const bool has_before, source_.has(change.revision - 1));
  if (has_before) return {};
  TRUSS_ASSIGN(const bool compacted_here, source_.has(change.revision));
  if (!compacted_here)
    return {};  // a compaction beyond it came later, or the watch would have ended
  return fail(Code::kDataLoss, "the cluster has compacted revision " +
                                   std::to_string(change.revision) +
                                   ", and its release may have dropped deletions of it");
}

Result<> Feed::check_unbroken() const {
  const auto status = inbox_.status();
  if (!status) return {};
  return fail(Code::kUnavailable,
              "the watch has ended" + (status->message.empty() ? "" : ": " + status->message));
}

Result<> Feed::check_moving(MonoTime due) const {
  if (clock_.now() < std::max(due, last_heard_) + kLongestSilence) return {};
  return fail(Code::kDeadlineExceeded, "the watch has stood still for a minute");
}

}  // namespace truss::archive
