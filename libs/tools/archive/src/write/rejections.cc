#include "write/rejections.h"

#include <algorithm>

namespace truss::archive {

void Rejections::add(const Connection& connection, const Error& error, bool for_good) {
  Rejection& known = rejections_[connection.address];
  // An empty cluster's snapshot is cheap, and the operator is probably about to restore it.
  const Duration previous = connection.position.revision == 1 ? Duration() : known.backoff;
  const Duration backoff =
      std::min<Duration>(std::max(2 * previous, context_.options.every), std::chrono::minutes(5));
  const MonoTime until = for_good ? MonoTime::max() : context_.now() + backoff;
  known = {connection.position, end_.timeline_uid(), error, backoff, until};
}

Result<> Rejections::check(const Connection& connection) {
  const auto found = rejections_.find(connection.address);
  if (found == rejections_.end()) return {};
  const Rejection& known = found->second;
  const Position& now = connection.position;
  // A rejection applies only to the same cluster and timeline. If the cluster now continues the
  // timeline, only a configuration error still applies.
  const bool same = (!connection.stream || known.error.code == Code::kInvalidArgument) &&
                    end_.timeline_uid() == known.timeline_uid &&
                    now.cluster_id == known.position.cluster_id &&
                    now.revision >= known.position.revision;
  if (same && context_.now() < known.until) return Unexpected(known.error);
  if (!same) rejections_.erase(found);
  return {};
}

}  // namespace truss::archive
