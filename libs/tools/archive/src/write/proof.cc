#include "write/proof.h"

#include <algorithm>

#include "write/schedule.h"

// Proves that the cluster's state is the archived one. The StateCheckpoint `archived_` has a HashKV
// value, and a chain: a running digest of the revisions from `after` + 1 to the archive's last
// segment. First, read_chain() recomputes the chain from a watch. Then request_hash() sets
// `hash_call_`, and compare_hash() checks its response. Revision 1 is the empty store, which needs
// no proof.
namespace truss::archive {
namespace {

constexpr int kRevisionsPerStep = 4096;
constexpr Duration kProofWait = std::chrono::milliseconds(5);
constexpr const char* kCompactedSinceHash = "the cluster was compacted after the last hash";

Unexpected unproven(const std::string& reason) {
  return fail(Code::kOutOfRange, "continuity cannot be proven, because " + reason);
}

}  // namespace

Result<std::unique_ptr<Proof>> Proof::begin(const Clock& clock, Source& source,
                                            const StateCheckpoint& archived, std::int64_t end) {
  if (end - archived.after > kMaxChainedRevisions) return unproven("the last hash is too old");
  TRUSS_ASSIGN(const bool retained, source.has(archived.after));
  if (!retained) return unproven(kCompactedSinceHash);
  std::unique_ptr<Proof> proof(new Proof(clock, source, archived, end));
  TRUSS_ASSIGN(proof->feed_, Feed::begin(clock, source, archived.after + 1));
  return proof;
}

Result<std::unique_ptr<Feed>> Proof::run(Context& context, Source& source,
                                         const ResumePoint& last_segment) {
  if (last_segment.header.revision == 1) return Feed::begin(context.host.clock, source, 2);
  if (!last_segment.state_checkpoint) {
    return unproven(last_segment.header.key_id.empty()
                        ? "the archive's end has no hash"
                        : "the hashes in an encrypted archive need the private key");
  }
  TRUSS_ASSIGN(const auto proof, begin(context.host.clock, source, *last_segment.state_checkpoint,
                                       last_segment.header.revision));
  while (!context.options.stop()) {
    TRUSS_ASSIGN(const bool complete, proof->step());
    if (complete) return std::move(proof->feed_);
    proof->hash_call_ ? proof->hash_call_->wait(kProofWait) : proof->feed_->wait(kProofWait);
  }
  return fail(Code::kCanceled, "the archiver was stopped");
}

Result<bool> Proof::step() {
  if (hash_call_) return compare_hash();
  TRUSS_ASSIGN(const bool complete, read_chain());
  if (!complete) return false;
  TRUSS_TRY(feed_->check_unbroken());
  if (found_.chain != archived_.chain) return refute(end_);
  if (archived_.hash.revision == 1) return true;
  TRUSS_TRY(request_hash());
  return false;
}

Result<bool> Proof::read_chain() {
  for (int count = 0; reached_ < end_ && count < kRevisionsPerStep; ++count, ++reached_) {
    TRUSS_ASSIGN(const auto change, feed_->next());
    if (!change) return feed_->check_moving({}).transform([] { return false; });
    found_.extend(revision_digest(change->records, Detail::kContent));
  }
  return reached_ >= end_;
}

Result<> Proof::request_hash() {
  // A later compaction changes the hash, so the request would scan the database in vain. The
  // exception is a compaction at exactly the hashed revision, for which the member may have kept
  // the earlier hash.
  const ClusterHash& hash = archived_.hash;
  TRUSS_ASSIGN(const bool unchanged, source_.has(std::max<std::int64_t>(hash.compact_revision, 1)));
  TRUSS_ASSIGN(const bool compacted_earlier,
               unchanged ? Result<bool>(false) : source_.has(hash.revision - 1));
  if (compacted_earlier) return unproven(kCompactedSinceHash);
  // etcd hashes the compacted revision only if it is the current one and the request omits it.
  TRUSS_ASSIGN(const Position now, source_.revision());
  hashes_current_ = hash.revision == hash.compact_revision && hash.revision == now.revision;
  const std::string request = hashes_current_ ? "" : encode_proto(hash.revision, kSingleField);
  hash_call_ = std::make_unique<Inbox>(clock_, source_.member(), "/etcdserverpb.Maintenance/HashKV",
                                       request);
  hash_requested_ = clock_.now();
  return {};
}

Result<bool> Proof::compare_hash() {
  const auto message = hash_call_->take();
  TRUSS_TRY(feed_->check_unbroken());
  if (!message && message.error().code == Code::kUnavailable) return Unexpected(message.error());
  if (!message) return unproven("HashKV failed: " + message.error().message);
  if (!*message) {
    if (clock_.now() < hash_requested_ + kHashTimeout) return false;
    return unproven("the member did not respond to a HashKV request");
  }
  TRUSS_ASSIGN(const ClusterHash found, hash_in((*message)->bytes.view()));
  if (hashes_current_ && found.revision != archived_.hash.revision)
    return fail(Code::kUnavailable, "the cluster changed while it was compared with the archive");
  if (found.compact_revision != archived_.hash.compact_revision)
    return unproven(kCompactedSinceHash);
  if (found.hash != archived_.hash.hash) return refute(archived_.hash.revision);
  return true;
}

Unexpected Proof::refute(std::int64_t revision) {
  refuted_ = true;
  return fail(Code::kDataLoss, "the cluster was restored or replaced: its history up to revision " +
                                   std::to_string(revision) + " is not the one archived");
}

}  // namespace truss::archive
