#include "write/feed.h"

#include <algorithm>

#include "format/crypto.h"

// resume() starts the watch at the oldest revision that has a digest and that the cluster has not
// compacted, and compares each delivered revision with its digest. The same watch then continues
// with the new revisions.
//
// The sentinel is a separate call that stays open and ends whenever the member restarts. Responses
// that arrive after its end may come from a restored cluster, so they are rejected.
namespace truss::archive {
namespace {

constexpr auto kShortWait = std::chrono::milliseconds(5);
constexpr auto kLongestSilence = std::chrono::minutes(1);

std::int64_t digest_count(ByteView revision_digests) {
  return static_cast<std::int64_t>(revision_digests.size() / kShortDigestBytes);
}

/// Returns the digests whose revisions the cluster has not compacted. The last n digests belong to
/// the revisions (end.revision - n, end.revision], so end.revision - n must be readable.
Result<ByteView> usable_digests(Source& source, const ObjectHeader& end, ByteView all) {
  for (ByteView left = all; !left.empty(); left.remove_prefix(kShortDigestBytes)) {
    if (digest_count(left) >= end.revision) continue;
    TRUSS_ASSIGN(const bool retained, source.has(end.revision - digest_count(left)));
    if (retained) return left;
  }
  if (end.revision == 1) return ByteView();  // All histories begin with the same empty state.
  if (all.empty())
    return fail(Code::kOutOfRange,
                "the archive has no recent revision to compare with the cluster");
  return fail(Code::kOutOfRange, "the cluster has compacted revision " +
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

Result<std::unique_ptr<Feed>> Feed::resume(const Clock& clock, Source& source,
                                           const ResumePoint& last_segment, const Key& key,
                                           const OverlapSink& sink) {
  const ObjectHeader& end = last_segment.header;
  // `end` is the header of the last archived file. The strongest digests are used:
  // 1. `last_segment.revision_digests`: content digests, in memory if this process wrote the file.
  // 2. `end.revision_digests`: content digests, which an encrypted archive omits from its headers.
  // 3. `end.metadata_digests`: digests of only the sizes and counters of the changes.
  const bool in_memory = !last_segment.revision_digests.empty(),
             metadata_only = !in_memory && end.revision_digests.empty();
  // Release 0.3 salted the content digests of an encrypted archive with the public key.
  const bool salted = !in_memory && !metadata_only && !end.key_id.empty();
  if (salted && end.key_id != key.id())
    return fail(Code::kOutOfRange, "the encryption key has changed");
  TRUSS_ASSIGN(ByteView revision_digests, usable_digests(source, end,
                                                         in_memory ? last_segment.revision_digests
                                                         : metadata_only ? end.metadata_digests
                                                                         : end.revision_digests));
  TRUSS_ASSIGN(auto feed, begin(clock, source, end.revision + 1 - digest_count(revision_digests)));
  for (; !revision_digests.empty(); revision_digests.remove_prefix(kShortDigestBytes)) {
    TRUSS_ASSIGN(const Change change, feed->await_next());
    const std::string digest =
        salted
            ? short_digest(key, change.records)
            : revision_digest(change.records, metadata_only ? Detail::kMetadata : Detail::kContent);
    if (!revision_digests.starts_with(digest)) return differs_at(change.revision);
    sink(change);
  }
  return feed;
}

Result<Change> Feed::await_next() {
  for (;; wait(kShortWait)) {
    TRUSS_ASSIGN(auto change, next());
    if (change) return *std::move(change);
    TRUSS_TRY(check_moving({}));
  }
}

Result<> Feed::decode_waiting() {
  while (ready_.empty()) {
    TRUSS_ASSIGN(const auto message, inbox_.take());
    if (!message) return inbox_.finished() ? check_unbroken() : source_.sentinel().check();
    TRUSS_TRY(source_.sentinel().check(message->arrived));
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

/// Older etcd releases drop the deletions of the revision at which they compact. Fails if the watch
/// began to catch up at exactly that revision.
Result<> Feed::check_deletions_kept(const Change& change) {
  if (!change.from_history || !source_.compaction_loses_deletions()) return {};
  TRUSS_ASSIGN(const bool has_before, source_.has(change.revision - 1));
  if (has_before) return {};
  TRUSS_ASSIGN(const bool compacted_here, source_.has(change.revision));
  // A compaction beyond this revision came later, because otherwise the watch would have ended.
  if (!compacted_here) return {};
  return fail(Code::kOutOfRange,
              "the cluster has compacted revision " + std::to_string(change.revision) +
                  ", and this etcd release may have dropped that revision's deletions");
}

Result<> Feed::check_unbroken() const {
  const auto status = inbox_.status();
  if (!status) return source_.sentinel().check();
  return fail(Code::kUnavailable, "the archiver's watch on the cluster has ended" +
                                      (status->message.empty() ? "" : ": " + status->message));
}

Result<> Feed::check_moving(MonoTime due) const {
  if (clock_.now() < std::max(due, last_heard_) + kLongestSilence) return {};
  return fail(Code::kDeadlineExceeded,
              "the archiver's watch has received nothing from the member for a minute");
}

}  // namespace truss::archive
