#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "truss/common/file_system.h"

/// Truss removes and replaces only files that Truss or etcd has created. It recognizes them by
/// their exact names, and it never overwrites one through a link. Thread: any.
namespace truss {

/// The kinds of files that Truss and etcd create in a data directory.
enum class OwnFile {
  kNone,             ///< a file of another program or of the operator
  kWal,              ///< a segment, a torn segment, a preallocated segment or the sync record
  kCorruptSegment,   ///< a segment that a repair has replaced
  kState,            ///< a database or a `.snap` file
  kTemporary,        ///< a database that was being written when its process ended
  kRepairProgress,   ///< data that an unfinished repair has fetched from other members
  kPartialSnapshot,  ///< a database from the leader whose transfer can be resumed
  kRepairRecord,     ///< the corrupt bytes that one repair has replaced
  kRollbackRecord,   ///< the time at which a database transaction was rolled back
};

/// Classifies a file name, which has no directory part.
OwnFile own_file_kind(std::string_view name);
/// Whether `name` is that of any file that Truss or etcd creates in a WAL directory.
bool is_wal_file(std::string_view name);

/// Removes the files of one kind that are directly in `dir`. A missing directory has none.
/// Errors: I/O. Durability: none before a sync of `dir`.
Result<> remove_own_files(FileSystem& fs, const std::string& dir, OwnFile kind);

/// Removes a temporary data directory or WAL directory, if it exists.
/// Errors: kFailedPrecondition, without any change, if it holds anything but the files and
/// directories that Truss creates; I/O. Durability: none before a sync of the parent.
Result<> remove_own_directory(FileSystem& fs, const std::string& dir);

/// Creates an empty file for writing. An existing file is unlinked instead of truncated, so the
/// target of a symbolic link and the other names of a hard link keep their contents.
/// Errors: kFailedPrecondition if `path` is a directory; I/O. Durability: none.
Result<std::unique_ptr<File>> create_anew(FileSystem& fs, const std::string& path,
                                          OpenOptions options = {});

/// Unlinks `path` if it is a symbolic link or one of several hard links. This protects a temporary
/// name that must be locked before it is emptied. Only a PosixFileSystem shows links. Errors: I/O.
Result<> remove_link(FileSystem& fs, const std::string& path);

/// Checks an output path that the user has named, before a new file is renamed to it.
/// Errors: kFailedPrecondition if it is a device, a pipe or a socket of a PosixFileSystem.
Result<> check_replaceable(FileSystem& fs, const std::string& path);

}  // namespace truss
