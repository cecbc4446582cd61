#pragma once

#include <memory>
#include <optional>
#include <string>

#include "truss/client/client.h"
#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/net/tls.h"

namespace truss::snaptool {

/// How to reach a cluster, as etcdctl's flags say it.
struct Endpoint {
  /// `host:port`, `http://host:port`, `https://host:port` or `unix:/path`; several by commas.
  std::string address = "127.0.0.1:2379";
  std::string user = {};  ///< empty: without logging in
  std::string password = {};
  Duration dial_timeout = std::chrono::seconds(2);     ///< TCP, TLS and HTTP/2 together
  Duration command_timeout = std::chrono::seconds(5);  ///< of one call; streams have none
  net::TlsOptions tls = {};
  /// Of `host:port` with nothing in `tls`: plain.
  bool insecure_transport = true;
  /// If set, connect() accepts only a member that serves a linearizable read of this key, and thus
  /// has every acknowledged write. The user must be allowed to read the key, which need not exist.
  std::optional<std::string> quorum_key = {};
};

/// True for what names a member rather than a file: a URL, or host:port.
bool names_endpoint(const std::string& text);

/// Returns a client of the first voter that has a leader, or else of the first member that
/// responds. The client is logged in if `endpoint` names a user. *Errors:* kDeadlineExceeded if
/// none can be reached or passes the test of `quorum_key`, with what each said; kUnauthenticated
/// for a refused login; kInvalidArgument and those of reading for the files of `tls`.
Result<std::unique_ptr<client::Client>> connect(FileSystem& files, Clock& clock,
                                                const Endpoint& endpoint);

/// Returns the cluster's current revision, from a linearizable read of `key`, which may be empty.
/// Waits for an election for as long as the client's timeout allows.
/// *Errors:* kDeadlineExceeded, naming `--consistency s`, if no quorum confirms the read; the
/// rejection of the user.
Result<std::int64_t> confirmed_revision(client::Client& member, ByteView key);

}  // namespace truss::snaptool
