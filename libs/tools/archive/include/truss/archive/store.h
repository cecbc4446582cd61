#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/common/file_system.h"

/// Continuous backups: docs/backups.md, and docs/archive-format.md for the bytes.
namespace truss::archive {

/// An object on its way into a store. Dropped before commit(), it leaves nothing. *Thread:* one.
class Upload {
 public:
  virtual ~Upload() = default;
  virtual Result<> append(ByteView bytes) = 0;
  /// Gives the object its name. *Errors:* kAlreadyExists; after any other it may be there or not.
  /// *Durability:* it is stored when this returns.
  virtual Result<> commit() = 0;
};

/// Where an archive lies: objects named `FOLDER/NAME`, which appear whole and are never replaced.
/// *Errors:* kDeadlineExceeded if the store doesn't answer. *Thread:* any.
class Store {
 public:
  using NameSink = std::function<void(const std::string& name)>;

  virtual ~Store() = default;
  /// As the user named it.
  virtual const std::string& address() const = 0;
  /// Each request takes a trip over the network.
  virtual bool remote() const = 0;
  /// Shows the names directly in `folder`, ascending; "" is the top. An absent folder is empty.
  virtual Result<> list(const std::string& folder, const NameSink& sink) = 0;
  /// Up to `size` > 0 bytes from `offset`; fewer only at the end. *Errors:* kNotFound.
  virtual Result<std::string> read(const std::string& name, std::uint64_t offset,
                                   std::uint64_t size) = 0;
  /// *Errors:* kAlreadyExists, here or from commit().
  virtual Result<std::unique_ptr<Upload>> create(const std::string& name) = 0;
  /// Absent is fine.
  virtual Result<> remove(const std::string& name) = 0;
};

/// Behind the name of a file that is still being written.
inline constexpr ByteView kUnfinishedEnding = ".part";

/// A folder, made with its first object. `fs` is borrowed.
std::unique_ptr<Store> folder_store(FileSystem& fs, std::string path);

/// Stores a whole object. May be repeated: the same bytes under that name count as success.
/// *Errors:* kAlreadyExists if it is there with other bytes; those of the store.
Result<> put_object(Store& store, const std::string& name, ByteView bytes);

}  // namespace truss::archive
