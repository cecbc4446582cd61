#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "truss/cluster/peer_metrics.h"
#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/common/executor.h"
#include "truss/common/log.h"
#include "truss/net/io_thread.h"
#include "truss/net/server.h"
#include "truss/peer/link_counts.h"
#include "truss/peer/observer.h"
#include "truss/peer/types.h"
#include "truss/peer/url_choice.h"
#include "truss/snap/db_receiver.h"

namespace truss::peer {

/// Times and bounds; the defaults are etcd's.
struct Options {
  Duration dial_timeout = std::chrono::seconds(2);  ///< 1 s and the election time-out
  Duration dial_interval = std::chrono::milliseconds(100);
  Duration read_timeout = std::chrono::seconds(5);
  Duration write_timeout = std::chrono::seconds(5);
  Duration link_heartbeat = std::chrono::microseconds(1'666'667);
  Duration probe_interval = std::chrono::seconds(4);
  Duration pipeline_timeout = std::chrono::seconds(5);  ///< one POST /raft
  std::size_t stream_queue = 4096;                      ///< messages
  std::size_t pipeline_queue = 64;
  std::size_t pipeline_workers = 4;
  /// Bytes of queued messages a peer: beyond, appends are dropped.
  std::size_t queue_bytes = 64u << 20;
  /// Encoded bytes of a stream that may wait for the kernel: what a heartbeat may stand behind.
  std::size_t unsent_bytes = 64u << 10;
  std::uint64_t max_message_bytes = 512u << 20;  ///< on a stream
  std::uint64_t max_post_bytes = 128u << 20;     ///< on POST /raft
  std::uint64_t max_snapshot_envelope_bytes = 64u << 20;
  std::uint64_t snapshot_bytes_per_second = 0;  ///< 0: no limit
  /// A receiver that takes nothing for so long has failed.
  Duration snapshot_stall_timeout = std::chrono::seconds(30);
  /// From the last byte of a snapshot to the answer: the receiver syncs it meanwhile.
  Duration snapshot_answer_timeout = std::chrono::minutes(10);
  /// How long a snapshot to a member of ours may break off without getting any further.
  Duration snapshot_patience = std::chrono::minutes(2);
  /// How long what came of a snapshot waits for the rest of it.
  Duration snapshot_keep = std::chrono::minutes(4);
  /// Returns the snapshot transfer that an earlier process has left, or null. It is called once,
  /// after start(), on a thread that may block. May be null.
  std::function<std::unique_ptr<snap::DbReceiver>()> resume_snapshot{};
  net::TlsProvider tls = nullptr;  ///< for peers with https URLs
  std::string local_address = {};  ///< to call peers from; empty: the kernel chooses
  /// Our advertised peer URLs: how members that don't know us yet may answer.
  std::vector<std::string> peer_urls = {};
};

/// Adapts the options of the peer port to its transport. Unsent data is bounded, so that it delays
/// no heartbeat.
net::ServerOptions port_options(net::ServerOptions port, const Options& transport);

/// Counters since start, for metrics and tests.
struct Counters {
  std::uint64_t sent_messages = 0;
  std::uint64_t received_messages = 0;
  std::uint64_t dropped_messages = 0;
  std::uint64_t stream_dials = 0;
  std::uint64_t streams_attached = 0;
  std::uint64_t snapshots_sent = 0;
  std::uint64_t snapshots_received = 0;
};

/// All connections of a member with its peers, both ways: etcd's rafthttp.
///
/// Life: construct, answer_by(), install() on the server of the peer port, identify(), start(), …,
/// stop().
/// Thread: methods from any. Everything inside lives on `thread` (which should also be the peer
/// port's), but databases are sent on `bulk`, so that no heartbeat stands behind them, and files
/// are read and written on an executor of its own.
class Transport final : public cluster::Transport {
 public:
  Transport(net::IoThread& thread, net::IoThread& bulk, Runtime& runtime, Logger& logger,
            Options options = {});
  /// Databases are sent on `thread` too.
  Transport(net::IoThread& thread, Runtime& runtime, Logger& logger, Options options = {})
      : Transport(thread, thread, runtime, logger, options) {}
  ~Transport() override;  ///< stop()
  Transport(const Transport&) = delete;
  Transport& operator=(const Transport&) = delete;

  /// Adds the routes of the peer port. Before `server` starts. Requests before start() get 503.
  void install(net::Server& server);
  /// Who we are; before add_peer.
  void identify(const cluster::TransportIdentity& who) override;
  /// The same for who measures: with any version and form.
  void identify(Identity identity);
  /// What peers ask is asked of `local`, which must outlive stop(). Before start().
  /// The default is a DefaultMember.
  void answer_by(LocalMember& local) override;
  /// Shows what is sent to `observer`, which must outlive stop(). Before start().
  void observe(Observer& observer);
  /// Dials peers and hands over what they send. `sink` must outlive stop().
  void start(TransportSink& sink) override;
  /// Closes everything; no call of sink or local starts after it returns. Idempotent.
  /// In a callback it does not wait, and `local` must then outlive the transport.
  void stop() override;

  /// Queues each message to its `to`: streams, else pipeline, else dropped. Never blocks; what does
  /// not fit is dropped and reported unreachable. Messages to nobody are left out.
  void send(std::vector<raft::Message> messages) override;
  /// Streams `message` (MsgSnap) and the database to its `to`. The outcome comes by
  /// report_snapshot. `db` is null if the message holds the whole snapshot.
  void send_snapshot(raft::Message message, std::unique_ptr<SnapshotSource> db) override;

  /// A member of the applied configuration. Known ones get new URLs.
  void add_peer(raft::NodeId id, const std::vector<std::string>& peer_urls) override;
  /// Closes its streams; a stream that it dials later is refused.
  void remove_peer(raft::NodeId id) override;
  void update_peer(raft::NodeId id, const std::vector<std::string>& peer_urls) override;
  /// A member of the cluster that is being joined: outbound only.
  void add_remote(raft::NodeId id, std::vector<std::string> peer_urls);
  /// Since when the peer has been reachable; MonoTime{} if it is not.
  MonoTime active_since(raft::NodeId id) const override;
  /// For the Queries of the same member.
  UrlChoice url_choice() const;
  Counters counters() const;
  /// Of every peer, ascending by id.
  std::vector<cluster::PeerMetrics> peer_metrics() const;

  struct Impl;

 private:
  std::shared_ptr<Impl> impl_;
};

}  // namespace truss::peer
