#pragma once

#include <map>
#include <memory>
#include <string>

#include "write/archive_end.h"
#include "write/follower.h"

namespace truss::archive {

/// An endpoint that responds, and how its cluster relates to the archive's end.
struct Connection {
  std::string address;
  std::unique_ptr<Source> source;
  Position position;
  std::unique_ptr<Stream> stream{};  ///< Not null if the cluster continues the archive's end.
  std::string obstacle{};            ///< Otherwise, why the cluster cannot continue it.
  bool diverged = false;             ///< The cluster contradicts the archive's end.
  bool reproduces_end = false;       ///< The cluster has the last archived revisions.
};

/// Connects to endpoints, and compares their clusters with the archive's end.
/// All arguments are borrowed. *Thread:* the archiver's.
class Connector {
 public:
  Connector(Context& context, const ArchiveEnd& end, const Appender& appender, Standby& standby)
      : context_(context), end_(end), appender_(appender), standby_(standby) {}

  /// *Errors:* those of an endpoint that cannot be reached or cannot serve the archiver.
  Result<Connection> connect(const std::string& address);
  /// Records the error that ended a watch.
  void record_break(const Error& error);

 private:
  /// A proof compares the cluster's whole state with the archive, which puts load on the member. A
  /// failed proof is therefore not repeated before `until`, and its error is returned instead.
  struct FailedProof {
    std::string timeline_uid;
    Error error;
    MonoTime until;
  };

  Result<> resume(Connection& connection);
  Result<> prove(Connection& connection, Stream& stream);

  Context& context_;
  const ArchiveEnd& end_;
  const Appender& appender_;
  Standby& standby_;
  std::map<std::string, FailedProof> failed_proofs_;  ///< By endpoint.
  std::string last_break_;  ///< The message of the last error that record_break() recorded.
  /// Set if that error occurred twice; the next resume() returns it.
  std::optional<Error> repeated_break_;
};

}  // namespace truss::archive
