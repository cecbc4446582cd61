#pragma once

#include <cerrno>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/common/file_system.h"

/// Continuous backups. See docs/guides/continuous-backup.md and docs/internals/backup-format.md.
namespace truss::archive {

/// An object that is being written. Destroying it before commit() leaves nothing in the store.
/// *Thread:* one.
class Upload {
 public:
  virtual ~Upload() = default;
  /// Announces the approximate size of a large object, before the first append(). The object may
  /// be smaller, or up to a quarter larger.
  virtual void expect_size(std::uint64_t /*bytes*/) {}
  virtual Result<> append(ByteView bytes) = 0;
  /// Publishes the object under its name. *Errors:* kAlreadyExists. After any other error, the
  /// object may or may not exist. *Durability:* the object is stored when this returns.
  virtual Result<> commit() = 0;
};

/// The storage of an archive. Objects are named `DIRECTORY/NAME`, appear atomically and never
/// change. *Errors:* kDeadlineExceeded if the store is unreachable or overloaded. *Thread:* any.
class Store {
 public:
  using NameSink = std::function<void(const std::string& name)>;

  virtual ~Store() = default;
  /// Returns the address as the user gave it.
  virtual const std::string& address() const = 0;
  /// Returns whether each request costs a network round trip.
  virtual bool remote() const = 0;
  /// Passes the names directly in `directory` to `sink`, usually in ascending order. "" is the top
  /// level. A directory that does not exist is treated as empty.
  virtual Result<> list(const std::string& directory, const NameSink& sink) = 0;
  /// Like list(), but may leave out the objects up to `start`, which is an object's full name.
  virtual Result<> list_after(const std::string& directory, const std::string& /*start*/,
                              const NameSink& sink) {
    return list(directory, sink);
  }
  /// Reads `size` > 0 bytes at `offset`, or fewer at the end of the object.
  /// *Errors:* kNotFound; kUnavailable if the object is in cold storage.
  virtual Result<std::string> read(const std::string& name, std::uint64_t offset,
                                   std::uint64_t size) = 0;
  /// *Errors:* kAlreadyExists, here or from commit(); kUnavailable if another process has locked
  /// the object's unfinished file.
  virtual Result<std::unique_ptr<Upload>> create(const std::string& name) = 0;
  /// Deletes an object. Succeeds if the object does not exist. A link or a directory with the
  /// object's name stays, because the store did not create it.
  virtual Result<> remove(const std::string& name) = 0;
  /// Tests whether create() is atomic between processes, which keeps out a second archiver.
  /// \param name, bytes  an existing object and its content, which the test may store again
  virtual Result<bool> test_exclusive_create(const std::string& name, ByteView bytes) = 0;
};

/// The `sys_errno` of the kInvalidArgument error for a bucket that does not exist.
inline constexpr int kNoBucketErrno = ENXIO;

/// The suffix of a file that is still being written.
inline constexpr ByteView kUnfinishedSuffix = ".part";

/// An object named after the newest base backup, with this suffix, asks the archiver for another.
inline constexpr ByteView kRequestSuffix = ".request";

/// Returns the store in a directory, which is created with the first object. `fs` is borrowed.
std::unique_ptr<Store> directory_store(FileSystem& fs, std::string path);

/// Stores an object. The call is idempotent: it succeeds if the object exists with the same bytes.
/// *Errors:* kAlreadyExists if the object exists with other bytes; the store's errors.
Result<> put_object(Store& store, const std::string& name, ByteView bytes);

}  // namespace truss::archive
