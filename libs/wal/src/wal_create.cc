#include <cerrno>

#include "truss/common/claim.h"
#include "truss/common/own_files.h"
#include "truss/wal/segment.h"
#include "truss/wal/sync_record.h"
#include "truss/wal/wal.h"
#include "wal_impl.h"

namespace truss::wal {
namespace {

/// The records that every log begins with.
FrameBuffer first_records(ByteView metadata) {
  FrameBuffer frames;
  frames.add_crc();
  frames.add(RecordType::kMetadata, metadata);
  frames.add(RecordType::kSnapshot, encode_snapshot_record({}));
  return frames;
}

/// Creates `dir` unless it exists, and makes its name durable.
Result<> prepare_directory(FileSystem& fs, const std::string& dir, bool sync) {
  const bool existed = exists(fs, dir);
  if (!existed) {
    if (auto made = fs.make_dir(dir, 0700); !made && !exists(fs, dir)) return made;
  }
  // An earlier attempt may have ended before this sync. The parent of a directory that an operator
  // has provided need not be readable, and may be on a read-only file system.
  auto synced = sync ? fs.sync_dir(parent_path(dir)) : Result<>();
  if (synced || !existed) return synced;
  const int error = synced.error().sys_errno;
  return error == EACCES || error == EINVAL || error == EROFS ? Result<>() : synced;
}

/// The sync record of an earlier WAL would make the new one look incomplete.
Result<> remove_sync_record(FileSystem& fs, const std::string& dir, bool sync) {
  const std::string path = join_path(dir, kSyncRecordName);
  if (!exists(fs, path)) return {};
  TRUSS_TRY(fs.remove(path));
  return sync ? fs.sync_dir(dir) : Result<>();
}

/// Writes the locked, preallocated first segment under a temporary name, and renames it to `path`.
Result<std::unique_ptr<File>> make_first_segment(FileSystem& fs, const std::string& path,
                                                 const Options& options, FrameBuffer& frames) {
  std::string current = join_path(parent_path(path), "0.tmp");
  TRUSS_ASSIGN(auto file, create_anew(fs, current));
  const auto publish = [&]() -> Result<> {
    TRUSS_TRY(file->try_lock(LockKind::kOfd, true));
    TRUSS_TRY(file->allocate(options.segment_bytes));
    TRUSS_TRY(frames.write_to(*file, 0));
    if (options.sync) TRUSS_TRY(file->sync_data());
    TRUSS_TRY(fs.rename(current, path));
    current = path;
    return options.sync ? fs.sync_dir(parent_path(path)) : Result<>();
  };
  const Result<> published = publish();
  if (published) return file;
  // A segment whose name may not be on disk must not look like a WAL.
  static_cast<void>(fs.remove(current));
  return Unexpected(published.error());
}

}  // namespace

Result<std::unique_ptr<Wal>> Wal::create(FileSystem& fs, Process& process, std::string dir,
                                         ByteView metadata, const Options& options) {
  TRUSS_TRY(check_options(dir, options));
  while (dir.size() > 1 && dir.back() == '/') dir.pop_back();
  // The directory itself is never replaced: it may be a mount point or a link, or hold other files.
  TRUSS_TRY(prepare_directory(fs, dir, options.sync));
  TRUSS_ASSIGN(const Claim claim, claim_directory(fs, dir));
  if (has_wal(fs, dir)) {
    return fail(Code::kAlreadyExists, "wal " + dir + ": a WAL already exists in this directory");
  }
  TRUSS_TRY(remove_sync_record(fs, dir, options.sync));

  FrameBuffer frames = first_records(metadata);
  const std::uint64_t bytes = frames.bytes();
  const SegmentName name;
  TRUSS_ASSIGN(auto file,
               make_first_segment(fs, join_path(dir, name.file_name()), options, frames));

  auto impl = std::make_unique<Impl>(fs, process, dir, options);
  impl->held.push_back({name, join_path(dir, name.file_name()), std::move(file)});
  impl->metadata = metadata;
  impl->frames = std::move(frames);
  impl->offset = impl->bytes_written = bytes;
  impl->syncs = options.sync ? 1 : 0;
  impl->claim_tail();
  if (options.sync_record) impl->start_recorder();
  impl->next.prepare();
  return std::unique_ptr<Wal>(new Wal(std::move(impl)));
}

}  // namespace truss::wal
