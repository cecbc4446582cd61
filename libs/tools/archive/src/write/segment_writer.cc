#include "write/segment_writer.h"

#include <utility>

#include "format/crypto.h"
#include "truss/common/check.h"

// Builds segments, the archive's files of changes. Each also carries three kinds of evidence by
// which a later archiver recognizes the cluster:
// - The revision digests cover the contents of the last revisions. The metadata digests cover only
//   their sizes and counters.
// - The state checkpoint is a HashKV value and a running digest of the revisions since then.
// - The fingerprint samples the first keys and puts of the timeline (the archived history).
namespace truss::archive {
namespace {

constexpr std::size_t kMaxRevisionDigests = 16;
constexpr std::size_t kSegmentSamples = 8;
constexpr std::size_t kFullSegmentBytes = 2 << 20;

void push_digest(std::string& digests, const std::string& digest) {
  if (digests.size() >= kMaxRevisionDigests * kShortDigestBytes)
    digests.erase(0, kShortDigestBytes);
  digests += digest;
}

}  // namespace

SegmentWriter::SegmentWriter(Key key, ObjectHeader last, std::string digest)
    : key_(std::move(key)),
      last_(std::move(last)),
      fingerprint_(decode_fingerprint(last_.fingerprint).value_or(Fingerprint())) {
  last_.key_id = key_.id();
  // A timeline of release 0.3 has no samples yet.
  if (last_.fingerprint.empty())
    fingerprint_ = {{.from = last_.revision + 1}, {.from = last_.revision + 1}};
  open_next(std::move(digest));
}

void SegmentWriter::open_next(std::string digest) {
  header_ = last_;
  ++header_.id.number;
  header_.revision_before = last_.revision;
  header_.previous = std::move(digest);
  stamped_ = {};
  block_bytes_ = 0;
}

void SegmentWriter::add_revision_digest(ByteView records) {
  push_digest(revision_digests_, revision_digest(records, Detail::kContent));
  if (!header_.key_id.empty())
    push_digest(metadata_digests_, revision_digest(records, Detail::kMetadata));
}

void SegmentWriter::sample(const Change& change) {
  const auto is_open = [&](const DigestWindow& window) {
    return window.size() < kSegmentSamples || window.to == change.revision;
  };
  for (FieldReader in(change.records);
       (is_open(fingerprint_.oldest_keys) || is_open(fingerprint_.oldest_puts)) && in.next();) {
    if (static_cast<Tag>(in.field()) != Tag::kPut) continue;
    schema::KeyValueView kv = schema::decode_key_value(in.bytes()).value_or(schema::KeyValueView{});
    kv.mod_revision = change.revision;
    const Detail detail = detail_of(header_);
    if (is_open(fingerprint_.oldest_puts))
      fingerprint_.oldest_puts.add(change.revision, put_digest(kv, detail), kSegmentSamples);
    if (kv.version == 1)
      fingerprint_.oldest_keys.add(change.revision, key_digest(kv, detail), kSegmentSamples);
  }
}

Result<> SegmentWriter::add(const Change& change, Time seen) {
  TRUSS_CHECK(change.revision == header_.revision + 1, "a timeline must not skip a revision");
  stamp(seen);
  note(Tag::kRevision, 0);
  records_ += change.records;
  header_.revision = change.revision;
  header_.changed_bytes += change.records.size();
  add_revision_digest(change.records);
  const ByteView digest =
      ByteView(revision_digests_).substr(revision_digests_.size() - kShortDigestBytes);
  if (state_checkpoint_) state_checkpoint_->extend(digest);
  if (next_state_checkpoint_) next_state_checkpoint_->extend(digest);
  sample(change);
  return records_.size() >= kBlockBytes ? close_block() : Result<>();
}

void SegmentWriter::note_hash(const ClusterHash& hash) {
  note(Tag::kHash, encode_cluster_hash(hash));
  if (next_state_checkpoint_) next_state_checkpoint_->hash = hash;
}

void SegmentWriter::stamp(Time time) {
  if (std::exchange(stamped_, time) != time) note(Tag::kTime, time.time_since_epoch().count());
}

bool SegmentWriter::full() const { return block_bytes_ >= kFullSegmentBytes; }

Result<> SegmentWriter::close_block() {
  TRUSS_ASSIGN(blocks_.emplace_back(), compressor_.compress(records_));
  block_bytes_ += blocks_.back().size();
  records_.clear();
  if (records_.capacity() > 4 * kBlockBytes) records_.shrink_to_fit();
  return {};
}

Result<std::string> SegmentWriter::close() {
  // A header is never encrypted, so an encrypted archive keeps content digests only in its blocks.
  const bool encrypted = !header_.key_id.empty();
  if (encrypted && header_.revision > header_.revision_before)
    note(Tag::kRevisionDigests, ByteView(revision_digests_));
  header_.revision_digests = encrypted ? "" : revision_digests_;
  header_.metadata_digests = metadata_digests_;
  // The next state checkpoint takes effect once its hash has arrived and this segment includes its
  // revision.
  if (next_state_checkpoint_ &&
      next_state_checkpoint_->after <= next_state_checkpoint_->hash.revision &&
      next_state_checkpoint_->hash.revision <= header_.revision)
    state_checkpoint_ = std::exchange(next_state_checkpoint_, std::nullopt);
  header_.state_checkpoint =
      encrypted || !state_checkpoint_ ? "" : encode_state_checkpoint(*state_checkpoint_);
  header_.fingerprint = encode_fingerprint(fingerprint_);
  if (!records_.empty()) TRUSS_TRY(close_block());
  ObjectEncoder encoder;
  TRUSS_ASSIGN(std::string bytes, encoder.begin(header_, key_));
  bytes.reserve(bytes.size() + block_bytes_ + (blocks_.size() + 1) * 2 * kDigestBytes);
  for (const std::string& block : std::exchange(blocks_, {})) bytes += encoder.block(block);
  bytes += encoder.end();
  last_ = header_;
  open_next(encoder.digest());
  return bytes;
}

}  // namespace truss::archive
