#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "truss/snap/image.h"
#include "truss/snaptool/db_file.h"
#include "truss/snaptool/endpoint.h"

namespace truss::snaptool {

struct SaveOptions {
  Endpoint from;
  std::string path;           ///< of the snapshot file; an older one there is replaced
  std::uint64_t retries = 0;  ///< of a transfer that broke off
  unsigned threads = 1;       ///< 1: hash and write where the bytes come in
  /// Told before each further try, with those left then; may wait, so that a member comes back.
  std::function<void(const Error& why, std::uint64_t left)> before_retry = {};
  /// Write the db anew if a quarter of it, and a MiB, is free pages. Where that fails, as for lack
  /// of room, the snapshot stays as it came.
  bool drop_free_pages = false;
  /// Creates an unnamed temporary file. save_to_stream() requires it for `drop_free_pages`.
  std::function<Result<std::unique_ptr<File>>()> scratch_file = {};
};

struct Saved {
  std::string from;  ///< the end point that was reached
  std::uint64_t image_bytes = 0;
  snap::ImageHash hash{};
  std::string version;              ///< of the member's storage, from 3.6 on
  std::uint64_t broken = 0;         ///< transfers that broke off before
  std::uint64_t dropped_bytes = 0;  ///< by which the file is smaller than what came
};

/// Streams a member's db into a snapshot file. The SHA-256 is computed as the bytes come and
/// compared with the one that the member sends last; only then the file gets its name. A transfer
/// that broke off leaves nothing; it starts over, at the first end point that answers then, since
/// the protocol knows no offset: whatever is kept of the first try would come again.
/// With `from.quorum_key`, the snapshot has every write that was acknowledged before the call.
/// *Errors:* those of the member; kCorruption if the SHA-256 differs or is missing; I/O.
/// *Durability:* file and name are on disk when it returns.
/// *Source:* etcd clientv3/snapshot/v3_snapshot.go Save.
Result<Saved> save(FileSystem& fs, Clock& clock, const SaveOptions& options,
                   const Progress& progress = {});

/// Passes a member's snapshot to `sink`. With `drop_free_pages`, a snapshot from etcd goes through
/// a scratch file, because only the whole tree shows which pages are free. The trailer is passed on
/// only after it has been verified and, with `from.quorum_key`, only if the snapshot is current. A
/// transfer is retried only if `sink` has received nothing yet. `sink` may run on the connection's
/// thread. *Errors:* as for save(), and those of `sink`.
Result<Saved> save_to_stream(FileSystem& fs, Clock& clock, const SaveOptions& options,
                             const ByteSink& sink, const Progress& progress = {});

}  // namespace truss::snaptool
