#pragma once

#include <string>

#include "http/service_table.h"
#include "truss/common/clock.h"
#include "truss/net/drain_policy.h"
#include "truss/net/http.h"

namespace truss::net {

/// The result of routing a request, for any HTTP version.
struct HttpTarget {
  const HttpRoute* route = nullptr;  ///< null for a redirect or a 404
  std::string moved_to;              ///< the path to redirect to, or empty

  std::size_t max_body_bytes() const { return route != nullptr ? route->max_body_bytes : 0; }
  bool streams_body() const { return route != nullptr && route->stream_body; }
  /// Whether `drain_policy` cuts off a request to this target that has already begun.
  bool is_interrupted_by(const DrainPolicy& drain_policy, bool grace_is_over) const {
    return route != nullptr && (grace_is_over || route->stream_body) &&
           drain_policy.covers(route->path);
  }
};

HttpTarget find_target(const ServiceTable& table, const HttpRequest& request);

/// Passes the request to the filter and then to its route, or responds with a redirect or a 404.
/// The filter may fill `extra_headers` with headers to add to any response.
void dispatch(const ServiceTable& table, const HttpTarget& target, HttpRequest request,
              HttpReply reply, Metadata& extra_headers);

/// Formats `now` for the Date header.
std::string http_date(WallTime now);
bool has_no_body(int status);
/// Whether `fields` contains the header `name`, ignoring case.
bool has_field(const Metadata& fields, std::string_view name);

}  // namespace truss::net
