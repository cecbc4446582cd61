#pragma once

#include <deque>
#include <memory>
#include <string>

#include "context.h"
#include "truss/net/http_client.h"

namespace truss::peer {

/// The body of one POST that brings a snapshot: what goes before the database, then the database,
/// read ahead a few pieces on the files executor and handed over as the socket (and whoever else
/// needs line or disk) lets them go.
///
/// Lives on: the transport's bulk thread, but for the reading and for what says otherwise.
/// *Source:* etcd rafthttp/snapshot_sender.go.
class SnapshotUpload final : public net::HttpBodySource,
                             public std::enable_shared_from_this<SnapshotUpload> {
 public:
  enum class Form : std::uint8_t {
    kWhole,   ///< the database's bytes
    kChunks,  ///< each piece a chunk, see snapshot_chunks.h
  };
  /// \param source  read from `offset` on
  SnapshotUpload(std::shared_ptr<Context> context, std::shared_ptr<SnapshotSource> source,
                 Form form, SharedBytes before, std::uint64_t offset);
  ~SnapshotUpload() override {
    let_go([] {});
  }

  /// Starts reading. `exchange` learns when there is something to pull. `sent` runs when it has
  /// pulled the last byte, and must only post. Thread: any.
  void start(net::HttpExchange exchange, Task sent);
  Result<Pull> pull(SharedBytes& piece) override;
  /// Lets go of the source, on the files executor as that may take its time, then runs `then`
  /// there. Thread: any.
  void close(Task then);

 private:
  void let_go(Task then);
  void read_ahead();
  void have(Result<SharedBytes> piece);
  /// Whether the rate cap holds the next piece back; body_ready ends the wait.
  bool must_wait();
  Duration rate_cap(std::size_t bytes);

  const std::shared_ptr<Context> context_;
  std::shared_ptr<SnapshotSource> source_;  ///< null: closed
  const std::uint64_t size_;                ///< of the source
  const Form form_;
  net::HttpExchange exchange_;
  Task sent_;
  std::deque<SharedBytes> pieces_;
  std::uint64_t offset_;  ///< of the next piece to read
  Error error_{Code::kOk, {}};
  bool reading_ = false;
  MonoTime next_piece_;  ///< under a rate cap: not before
};

}  // namespace truss::peer
