// A state machine that keeps keys and values in a bolt file. key_value.cc serves it.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "truss/bolt/bolt.h"
#include "truss/replica/state_machine.h"

// A command is `KEY VALUE`, and its result is the key's previous value.
class KeyValueState final : public truss::replica::StateMachine {
  template <class T = void>
  using Result = truss::Result<T>;

 public:
  explicit KeyValueState(std::string path) : path_(std::move(path)) {}

  [[nodiscard]] Result<> open() {
    TRUSS_ASSIGN(db_, truss::bolt::DB::open(files_, path_, {}));
    return {};
  }

  [[nodiscard]] Result<std::string> get(truss::ByteView key) { return lookup("data", key); }

  // One transaction stores the whole batch together with its last index.
  Result<> apply(std::span<truss::replica::Command> batch) override {
    TRUSS_ASSIGN(auto tx, db_->begin_write());
    TRUSS_ASSIGN(auto data, tx.create_bucket_if_absent("data"));
    for (truss::replica::Command& command : batch) {
      const std::size_t space = command.data.find(' ');
      // An error would stop every node, and again after each restart.
      if (space == 0 || space > kMaxKeyBytes) {
        command.result = "(invalid command)";
        continue;
      }
      TRUSS_ASSIGN(const auto previous, data.get(command.data.substr(0, space)));
      command.result = previous.value_or("");
      TRUSS_TRY(data.put(command.data.substr(0, space), command.data.substr(space + 1)));
    }
    TRUSS_ASSIGN(auto meta, tx.create_bucket_if_absent("meta"));
    TRUSS_TRY(meta.put("index", std::to_string(batch.back().index.value())));
    return tx.commit();
  }

  Result<truss::raft::Index> durable_index() override {
    TRUSS_ASSIGN(const std::string index, lookup("meta", "index"));
    return truss::raft::Index(index.empty() ? 0 : std::stoull(index));
  }

  // A read transaction keeps its view while later batches are committed.
  Result<truss::replica::SnapshotWriter> snapshot() override {
    TRUSS_ASSIGN(auto tx, db_->begin_read());
    return [tx = std::move(tx)](const auto& sink) mutable { return tx.write_to(sink); };
  }

  // The snapshot is a bolt file that includes its index. A rename replaces the state atomically.
  Result<> restore(const truss::replica::Source& source, truss::raft::Index) override {
    const std::string temporary = path_ + ".tmp";
    TRUSS_ASSIGN(auto file,
                 files_.open(temporary, {.write = true, .create = true, .truncate = true}));
    for (std::uint64_t offset = 0;;) {
      TRUSS_ASSIGN(const truss::ByteView piece, source());
      if (piece.empty()) break;
      TRUSS_TRY(file->pwrite(piece, offset));
      // One large sync at the end would delay the syncs of the log.
      TRUSS_TRY(file->begin_write_back(offset, piece.size()));
      offset += piece.size();
    }
    TRUSS_TRY(file->sync());
    db_.reset();
    TRUSS_TRY(files_.rename(temporary, path_));
    TRUSS_TRY(files_.sync_dir(truss::parent_path(path_)));
    return open();
  }

 private:
  static constexpr std::size_t kMaxKeyBytes = 32768;

  Result<std::string> lookup(truss::ByteView bucket_name, truss::ByteView key) {
    TRUSS_ASSIGN(auto tx, db_->begin_read());
    TRUSS_ASSIGN(const auto bucket, tx.bucket(bucket_name));
    if (!bucket) return std::string();
    TRUSS_ASSIGN(const auto value, bucket->get(key));
    return std::string(value.value_or(""));
  }

  const std::string path_;
  truss::PosixFileSystem files_;
  std::unique_ptr<truss::bolt::DB> db_;
};
