#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/raft/types.h"
#include "truss/snap/db_receiver.h"

/// The snapshot of a replica::Node has two parts. Its `.snap` file holds a StateHeader. Its state
/// file, `%016x.snap.db`, holds the application's bytes, followed by the snapshot's index in 8
/// bytes and the CRC-32C of both in 4 bytes, little-endian. Thread: one that may block.
namespace truss::snap {

struct StateHeader {
  /// The last command that the snapshot includes. A state that has it needs no restore.
  raft::Index last_command{};
  /// The application had stored that command durably, so the state file may be absent.
  bool durable = false;
  std::string members{};  ///< encoded by the replica library

  friend bool operator==(const StateHeader&, const StateHeader&) = default;
};

std::string encode_state_header(const StateHeader& header);
/// Returns nullopt for the data of any other snapshot.
std::optional<StateHeader> decode_state_header(ByteView data);

std::string state_file_path(const std::string& dir, raft::Index index);
/// The file that keeps a replica::Node from opening, after a peer has stopped it.
std::string dismissal_path(const std::string& dir);

/// Writes a state file. Without finish(), the destructor removes what has been written.
class StateWriter {
 public:
  /// Errors, as for all methods: I/O.
  static Result<StateWriter> create(FileSystem& fs, const std::string& dir, raft::Index index);
  Result<> write(ByteView piece);
  std::uint64_t size_bytes() const { return file_->size_bytes(); }
  /// Durability: the file and its name are on disk.
  Result<> finish();

 private:
  StateWriter(std::unique_ptr<DbReceiver> file, raft::Index index)
      : file_(std::move(file)), index_(index) {}

  std::unique_ptr<DbReceiver> file_;
  raft::Index index_;
  std::uint32_t crc_ = 0;
};

/// Reads a state file, which may be removed meanwhile.
class StateReader {
 public:
  /// Errors: kNotFound; kCorruption; I/O.
  static Result<StateReader> open(FileSystem& fs, const std::string& dir, raft::Index index);
  /// Returns the next piece, which is valid until the next call, or an empty piece at the end.
  /// Errors: kCorruption, instead of the last piece at the latest; I/O.
  Result<ByteView> next();

 private:
  StateReader() = default;

  std::unique_ptr<File> file_;
  std::string path_;
  std::string trailer_;
  std::string buffer_;
  std::uint64_t offset_ = 0;
  std::uint64_t size_ = 0;
  std::uint32_t crc_ = 0;
};

/// Reads a whole state file. Errors: those of StateReader; kCanceled once `cancel` is set.
Result<> verify_state_file(FileSystem& fs, const std::string& dir, raft::Index index,
                           const std::atomic<bool>* cancel = nullptr);

}  // namespace truss::snap
