#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/net/channel.h"

namespace truss::client {

struct ClientOptions {
  Duration timeout = std::chrono::seconds(5);  ///< of one unary call; streams have none
  std::string token;                           ///< gRPC metadata `token`, if not empty
  net::ChannelOptions channel;
};

/// What every answer's header says of the member that gave it.
struct Header {
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;
  std::int64_t revision = 0;
  std::uint64_t raft_term = 0;
};

struct KeyValue {
  std::string key;
  std::string value;
  std::int64_t create_revision = 0;
  std::int64_t mod_revision = 0;
  std::int64_t version = 0;
  std::int64_t lease = 0;
};

struct RangeResult {
  Header header;
  std::vector<KeyValue> kvs;
  std::int64_t count = 0;  ///< of all keys in the range, whatever the limit
  bool more = false;
};

struct Status {
  Header header;
  std::string version;
  std::string storage_version;  ///< empty before 3.6
  std::int64_t db_size_bytes = 0;
  std::int64_t db_size_in_use_bytes = 0;
  std::uint64_t leader = 0;
  std::uint64_t raft_index = 0;
  std::uint64_t raft_applied_index = 0;
  bool is_learner = false;
  std::vector<std::string> errors;
};

struct HashKv {
  Header header;
  std::uint32_t hash = 0;
  std::int64_t compact_revision = 0;
  std::int64_t hash_revision = 0;  ///< 0 before 3.6
};

struct Member {
  std::uint64_t id = 0;
  std::string name;
  std::vector<std::string> peer_urls;
  std::vector<std::string> client_urls;
  bool is_learner = false;
};

/// A blocking client of Truss or etcd. txn.h, watch.h, lease.h, lock.h and election.h build on it,
/// and docs/guides/cpp-client.md introduces them. The clock must outlive the client.
///
/// Errors of every method: the status that the server sent, with its code and text; kUnavailable
/// when the member can't be reached or isn't trusted (`channel.tls`); kDeadlineExceeded; kInternal
/// for an answer that doesn't decode. Thread: any; a method blocks its caller until the answer is
/// there. Inside a callback of open() or snapshot(), blocking methods fail with
/// kFailedPrecondition. So they do in a forked child, where destructors leave the parent's
/// connections, leases and locks alone.
class Client {
 public:
  /// Makes a client of one member, whose methods never retry. It connects on first use.
  /// `endpoint` is `127.0.0.1:2379`, `http://…`, `https://…`, `unix:/path` or `unixs:/path`.
  /// `options.channel.tls` enables TLS for any endpoint. Without it, `https` and `unixs` trust the
  /// system's CAs. With a comma-separated list, the client fails over as one from connect() does.
  /// If the process has no free descriptors now, all calls fail with kResourceExhausted.
  Client(Clock& clock, std::string endpoint, ClientOptions options = {});

  /// Makes a client that fails over between `endpoints`, and waits until one of them responds.
  /// Its calls retry until `options.timeout`, but a write is sent again only if it certainly had no
  /// effect. It uses only members of the cluster `cluster_id`; 0 stands for the first cluster that
  /// responds. `http` endpoints never use TLS, and a `channel.keepalive` of zero means 6 seconds.
  /// Each string may be a comma-separated list.
  /// Errors: kInvalidArgument; kUnavailable, with the reason for each endpoint;
  /// kResourceExhausted without free descriptors.
  [[nodiscard]] static Result<Client> connect(Clock& clock,
                                              const std::vector<std::string>& endpoints,
                                              const ClientOptions& options = {},
                                              std::uint64_t cluster_id = 0);

  /// Ends all streams and watches, and stops renewing leases and locks. Their objects stay safe to
  /// use. If a callback destroys the client, the streams end after that callback has returned.
  ~Client();
  Client(Client&&) noexcept = default;
  Client& operator=(Client&& other) noexcept;
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  /// Returns the constructor's endpoint, or the one that connect() chose. It never changes.
  /// status(), hash_kv() and defragment() always go to this endpoint.
  const std::string& endpoint() const;

  /// Returns whether a write that failed with `error` may have been applied, or may still be.
  static bool outcome_unknown(const Error& error);

  /// Logs in; later calls carry the token, and a new one when the member says that it isn't valid
  /// any more. A member without authentication is fine, as for etcdctl. Before any other call.
  [[nodiscard]] Result<void> authenticate(const std::string& user, const std::string& password);

  [[nodiscard]] Result<Header> put(ByteView key, ByteView value, std::int64_t lease = 0);
  /// One key; nullopt if it isn't there.
  [[nodiscard]] Result<std::optional<KeyValue>> get(ByteView key, bool serializable = false);
  /// Keys of [key, range_end); `limit` 0: all; `revision` 0: the latest.
  [[nodiscard]] Result<RangeResult> range(ByteView key, ByteView range_end, std::int64_t limit = 0,
                                          std::int64_t revision = 0, bool serializable = false);
  /// Returns: how many keys were deleted. `range_end` empty: one key.
  [[nodiscard]] Result<std::int64_t> remove(ByteView key, ByteView range_end = {});
  [[nodiscard]] Result<Header> compact(std::int64_t revision, bool physical);
  /// Returns: the lease's id.
  [[nodiscard]] Result<std::int64_t> grant_lease(std::int64_t ttl_seconds);
  [[nodiscard]] Result<void> revoke_lease(std::int64_t id);

  [[nodiscard]] Result<Status> status();
  [[nodiscard]] Result<HashKv> hash_kv(std::int64_t revision = 0);
  [[nodiscard]] Result<std::vector<Member>> members();
  /// Returns: the new member's id.
  [[nodiscard]] Result<std::uint64_t> add_member(const std::vector<std::string>& peer_urls,
                                                 bool learner);
  [[nodiscard]] Result<void> remove_member(std::uint64_t id);
  /// Makes a voter of a learner that has caught up.
  [[nodiscard]] Result<void> promote_member(std::uint64_t id);
  [[nodiscard]] Result<void> defragment();

  /// One piece of a snapshot, in order; the last ends with 32 bytes of SHA-256 of all before.
  struct SnapshotPiece {
    ByteView bytes;
    std::uint64_t remaining_bytes = 0;
    std::string_view version;  ///< of the server's storage, from 3.6
  };
  /// Streams the member's database to `sink`, called on the net thread; the server waits while it
  /// writes. An error of the sink ends the call with it. After the first piece, the call never
  /// switches members.
  /// Returns: bytes in all pieces.
  [[nodiscard]] Result<std::uint64_t> snapshot(
      std::function<Result<void>(const SnapshotPiece&)> sink);

  enum class Token : bool { kLeftOut, kSent };
  /// Any other unary call, from encoded request to encoded response.
  /// \param path  `/etcdserverpb.Lease/LeaseLeases`
  [[nodiscard]] Result<SharedBytes> call(std::string_view path, ByteView request,
                                         Token token = Token::kSent);
  /// Opens any call as a stream on this client's connection, with its present token and no
  /// deadline. `path` must outlive the call, as literals do. Doesn't block, fail over or log in.
  net::ClientStream open(std::string_view path, std::shared_ptr<net::ClientStreamHandler> handler);

 private:
  friend class Router;
  struct Impl;
  explicit Client(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
  std::shared_ptr<Impl> impl_;
};

}  // namespace truss::client
