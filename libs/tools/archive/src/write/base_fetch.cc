#include "write/base_fetch.h"

namespace truss::archive {
namespace {

constexpr std::size_t kBytesPerStep = 4 << 20;
constexpr auto kCallPatience = std::chrono::minutes(10);

Result<ByteView> blob_in(ByteView snapshot_response) {
  ByteView blob;
  FieldReader in(snapshot_response);
  while (in.next()) {
    if (in.field() == 3) blob = in.bytes();
  }
  if (!in.ok()) return undecodable_answer();
  return blob;
}

}  // namespace

void BaseFetch::on_stored() {
  if (snapshot_call_ || hash_call_) return;
  const Head& end = writer_.last();
  if (copy_) {
    if (end.id.number < head_.id.number ||
        end.revision < std::max(head_.revision, hashed_revision_))
      return;
    keeper_.store(std::move(copy_), head_);
  } else if (std::string reason = keeper_.reason_for_base(end); !reason.empty()) {
    if (const auto begun = begin_download(std::move(reason)); !begun) keeper_.failed(begun.error());
  } else if (context_.now() >= next_hash_) {
    ask_hash();
  }
}

bool BaseFetch::step() {
  if (snapshot_call_) {
    if (const auto taken = take_pieces(); !taken) {
      give_up_download();
      keeper_.failed(taken.error());
    }
  }
  if (!hash_call_) return false;
  const auto answered = take_hash();
  if (answered && !*answered) return false;
  if (!answered) context_.complain("no hash for drills was taken: " + answered.error().message);
  next_hash_ =
      context_.now() + (answered ? context_.options.hash_every : context_.options.hash_every / 10);
  hash_call_.reset();
  return copy_ != nullptr;
}

void BaseFetch::give_up_download() {
  if (!snapshot_call_) return;
  snapshot_call_.reset();
  copy_.reset();
}

Result<> BaseFetch::begin_download(std::string reason) {
  context_.say("taking a base: " + reason);
  TRUSS_ASSIGN(auto file, context_.host.scratch_file());
  const Head& end = writer_.last();
  head_ = {.id = {end.id.timeline, end.id.number + 1, ObjectKind::kBase},
           .timeline_mark = end.timeline_mark,
           .cluster_id = end.cluster_id,
           .revision = end.revision,
           .access = end.access,
           .changed_bytes = end.changed_bytes,
           .reason = std::move(reason)};
  copy_ = std::make_unique<SnapshotCopy>(std::move(file));
  snapshot_call_ = std::make_unique<Inbox>(context_.host.clock, source_.member(),
                                           "/etcdserverpb.Maintenance/Snapshot", "");
  last_heard_ = context_.now();
  return {};
}

Result<> BaseFetch::take_pieces() {
  for (std::size_t taken = 0; taken < kBytesPerStep;) {
    TRUSS_ASSIGN(const auto message, snapshot_call_->take());
    if (!message) break;
    if (head_.time == Time()) head_.time = message->arrived;
    TRUSS_ASSIGN(const ByteView blob, blob_in(message->bytes.view()));
    TRUSS_TRY(copy_->append(blob));
    taken += message->bytes.size();
    last_heard_ = context_.now();
  }
  if (snapshot_call_->finished()) return finish_download();
  if (context_.now() < last_heard_ + kCallPatience) return {};
  return fail(Code::kDeadlineExceeded, "the member's snapshot stands still");
}

Result<> BaseFetch::finish_download() {
  TRUSS_TRY(feed_.check_unbroken());
  const std::int64_t archived = head_.revision;
  TRUSS_TRY(copy_->finish(head_));
  if (head_.revision < archived)
    return fail(Code::kAborted, "the member's snapshot is older than what its watch told");
  snapshot_call_.reset();
  ask_hash();
  return {};
}

void BaseFetch::ask_hash() {
  hash_call_ = std::make_unique<Inbox>(context_.host.clock, source_.member(),
                                       "/etcdserverpb.Maintenance/HashKV", "");
  last_heard_ = context_.now();
}

Result<bool> BaseFetch::take_hash() {
  TRUSS_ASSIGN(const auto message, hash_call_->take());
  if (!message && context_.now() < last_heard_ + kCallPatience) return false;
  if (!message) return fail(Code::kDeadlineExceeded, "the member doesn't answer");
  TRUSS_TRY(feed_.check_unbroken());
  TRUSS_ASSIGN(const ClusterHash hash, hash_in(message->bytes.view()));
  writer_.note(Tag::kHash, encode_cluster_hash(hash));
  hashed_revision_ = hash.revision;
  return true;
}

}  // namespace truss::archive
