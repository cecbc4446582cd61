#include "write/snapshot.h"

#include <set>

#include "truss/schema/buckets.h"
#include "truss/snaptool/records.h"

namespace truss::archive {
namespace {

constexpr std::size_t kBytesPerStep = 4 << 20;
/// The kernel caches and maps aligned writes of this size much faster than small or unaligned ones.
constexpr std::size_t kWriteBytes = 256 << 10;
constexpr auto kSnapshotIdleTimeout = std::chrono::minutes(10);

/// A file system that gives bolt one file that is already open.
class OneOpenFile final : public FileSystem {
 public:
  OneOpenFile(std::unique_ptr<File> file, std::uint64_t size)
      : file_(std::move(file)), size_(size) {}
  Result<std::unique_ptr<File>> open(const std::string&, OpenOptions) override {
    if (!file_) return unsupported();
    return std::move(file_);
  }
  Result<FileInfo> stat(const std::string&) override { return FileInfo{.size = size_}; }
  Result<std::vector<std::string>> list(const std::string&) override { return unsupported(); }
  Result<> make_dir(const std::string&, std::uint32_t) override { return unsupported(); }
  Result<> rename(const std::string&, const std::string&) override { return unsupported(); }
  Result<> remove(const std::string&) override { return unsupported(); }
  Result<> sync_dir(const std::string&) override { return unsupported(); }

 private:
  static Unexpected unsupported() {
    return fail(Code::kUnimplemented,
                "this operation is not supported on the temporary snapshot file");
  }

  std::unique_ptr<File> file_;
  std::uint64_t size_;
};

Result<ByteView> blob_in(ByteView snapshot_response) {
  constexpr auto kBlobLayout = [](auto& blob, auto& field) { field(3, blob); };
  return decode_response<ByteView>(snapshot_response, kBlobLayout);
}

/// Returns checkpoints (a key's digest at a revision) that a read can verify: a few live keys at
/// `revision`, or else one deleted key. It reads the records from newest to oldest, so the first
/// record of each key is its current state.
Result<std::vector<Checkpoint>> newest_checkpoints(bolt::DB& db, std::int64_t revision) {
  constexpr std::size_t kLiveKeys = 4, kMaxRecords = 10'000;
  TRUSS_ASSIGN(bolt::Tx tx, db.begin_read());
  TRUSS_ASSIGN(const auto bucket, tx.bucket(schema::bucket_name(schema::BucketId::kKey)));
  std::vector<Checkpoint> live, superseded;
  if (!bucket) return live;
  ResidentLimit limit(tx);
  std::set<std::size_t> seen;
  bolt::Cursor cursor = bucket->cursor();
  TRUSS_ASSIGN(auto pair, cursor.last());
  for (std::size_t count = 0; pair && count < kMaxRecords && live.size() < kLiveKeys; ++count) {
    limit.touched(pair->key.data());
    TRUSS_ASSIGN(const schema::KeyValueView kv, schema::decode_key_value(pair->value));
    const bool newest = seen.insert(std::hash<ByteView>()(kv.key)).second;
    if (kv.version > 0 && (newest || superseded.empty())) {
      (newest ? live : superseded)
          .push_back({newest ? revision : kv.mod_revision, std::string(kv.key),
                      put_digest(kv, Detail::kContent)});
    }
    TRUSS_ASSIGN(pair, cursor.prev());
  }
  return live.empty() ? superseded : live;
}

}  // namespace

Result<> Snapshot::append(ByteView bytes) {
  unwritten_ += bytes;
  return write_multiple_of(kWriteBytes);
}

/// The stream ends with a SHA-256, so the last bytes stay in `unwritten_` until more arrive.
Result<> Snapshot::write_multiple_of(std::size_t unit) {
  if (unwritten_.size() < unit + snap::kImageHashBytes) return {};
  const ByteView image(unwritten_.data(),
                       (unwritten_.size() - snap::kImageHashBytes) / unit * unit);
  hasher_.update(image);
  TRUSS_TRY(file_->pwrite(image, size_));
  size_ += image.size();
  unwritten_.erase(0, image.size());
  return {};
}

Result<> Snapshot::finish() {
  TRUSS_TRY(write_multiple_of(1));
  const snap::ImageHash hash = hasher_.finish();
  if (ByteView(hash.data(), hash.size()) != unwritten_)
    return fail(Code::kCorruption,
                "the member's snapshot is corrupt: it has a wrong SHA-256 checksum");
  opener_ = std::make_unique<OneOpenFile>(std::move(file_), size_);
  TRUSS_ASSIGN(db_, bolt::DB::open(*opener_, "snapshot", {.read_only = true, .low_memory = true}));
  TRUSS_ASSIGN(bolt::Tx tx, db_->begin_read());
  TRUSS_ASSIGN(const snaptool::Revisions revisions, snaptool::read_revisions(tx));
  revision_ = revisions.current;
  compact_revision_ = std::max<std::int64_t>(revisions.compact, 0);
  TRUSS_ASSIGN(const auto meta, tx.bucket(schema::bucket_name(schema::BucketId::kMeta)));
  if (!meta) return {};
  TRUSS_ASSIGN(const auto marker, meta->get(kRestoreMarkerKey));
  marker_ = decode_restore_marker(marker.value_or(""));
  return {};
}

void Snapshot::describe(ObjectHeader& header) const {
  header.revision = base_backup_revision();
  header.compact_revision = compact_revision_;
  header.db_bytes = size_;
  header.origin = marker_ ? marker_->timeline_uid : "";
}

/// Checks that `source` serves the snapshot's keys. Returns false if no key could be compared.
Result<bool> Snapshot::check_key_space(Source& source) {
  TRUSS_ASSIGN(const auto checkpoints, newest_checkpoints(*db_, revision_));
  bool compared = false;
  for (const Checkpoint& checkpoint : checkpoints) {
    const auto confirmed = source.confirm(checkpoint);
    if (!confirmed && confirmed.error().code == Code::kDataLoss) {
      return fail(Code::kInvalidArgument,
                  source.member().endpoint() +
                      " serves keys that do not match its snapshot, so it may be a proxy that runs "
                      "with --namespace; set --endpoints to the members' own addresses");
    }
    if (!confirmed) return confirmed;
    compared = compared || *confirmed;
  }
  return compared;
}

SnapshotDownload::SnapshotDownload(Context& context, Source& source, std::unique_ptr<File> file)
    : context_(context),
      snapshot_(std::make_unique<Snapshot>(std::move(file))),
      call_(context.host.clock, source.member(), "/etcdserverpb.Maintenance/Snapshot", ""),
      last_heard_(context.now()) {}

Result<std::unique_ptr<SnapshotDownload>> SnapshotDownload::begin(Context& context,
                                                                  Source& source) {
  TRUSS_ASSIGN(auto file, context.host.scratch_file());
  return std::unique_ptr<SnapshotDownload>(new SnapshotDownload(context, source, std::move(file)));
}

Result<std::unique_ptr<Snapshot>> SnapshotDownload::run(Context& context, Source& source) {
  TRUSS_ASSIGN(const auto download, begin(context, source));
  while (!context.options.stop()) {
    download->wait(std::chrono::milliseconds(50));
    TRUSS_ASSIGN(auto snapshot, download->step());
    if (snapshot) return snapshot;
  }
  return fail(Code::kCanceled, "the archiver was stopped");
}

Result<std::unique_ptr<Snapshot>> SnapshotDownload::step() {
  for (std::size_t taken = 0; taken < kBytesPerStep;) {
    TRUSS_ASSIGN(const auto message, call_.take());
    if (!message) break;
    if (snapshot_->taken == MonoTime()) snapshot_->taken = message->arrived;
    TRUSS_ASSIGN(const ByteView blob, blob_in(message->bytes.view()));
    TRUSS_TRY(snapshot_->append(blob));
    taken += message->bytes.size();
    last_heard_ = context_.now();
  }
  if (call_.finished()) {
    TRUSS_TRY(snapshot_->finish());
    return std::move(snapshot_);
  }
  if (context_.now() < last_heard_ + kSnapshotIdleTimeout) return nullptr;
  return fail(Code::kDeadlineExceeded, "the member has stopped sending its snapshot");
}

Result<> for_each_put(bolt::DB& db, const std::function<void(const schema::KeyValueView&)>& visit,
                      std::int64_t first_revision) {
  TRUSS_ASSIGN(bolt::Tx tx, db.begin_read());
  ResidentLimit limit(tx);
  return snaptool::for_each_record(
      tx, {first_revision, 0}, [&](const snaptool::Record& record) -> Result<bool> {
        limit.touched(record.key.data());
        if (record.tombstone || record.value.empty()) return true;
        TRUSS_ASSIGN(const schema::KeyValueView kv, snaptool::decode(record));
        visit(kv);
        return true;
      });
}

}  // namespace truss::archive
