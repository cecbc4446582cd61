#pragma once

#include <map>
#include <string>

#include "write/connection.h"

namespace truss::archive {

/// Remembers the endpoints whose attempts failed during or after the download of a snapshot.
/// Snapshots put load on the cluster, so check() returns the same error for a while instead of
/// allowing another attempt. All arguments are borrowed. *Thread:* the archiver's.
class Rejections {
 public:
  Rejections(const Context& context, const ArchiveEnd& end) : context_(context), end_(end) {}

  /// \param for_good  the rejection lasts until the cluster or the timeline is replaced
  void add(const Connection& connection, const Error& error, bool for_good);
  void remove(const Connection& connection) { rejections_.erase(connection.address); }
  /// Repeats the error of a rejection that still applies.
  Result<> check(const Connection& connection);

 private:
  struct Rejection {
    Position position;
    std::string timeline_uid;
    Error error;
    Duration backoff{};
    MonoTime until;
  };

  const Context& context_;
  const ArchiveEnd& end_;
  std::map<std::string, Rejection> rejections_;  ///< By endpoint.
};

}  // namespace truss::archive
