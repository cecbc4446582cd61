#pragma once

#include <string>

#include "http/service_table.h"
#include "truss/common/clock.h"
#include "truss/net/http.h"

namespace truss::net {

/// Where a request goes, whatever version of HTTP it came by.
struct HttpTarget {
  const HttpRoute* route = nullptr;  ///< null: 404, unless it has moved
  std::string moved_to;              ///< the path that the client should have asked for

  std::size_t max_body_bytes() const { return route != nullptr ? route->max_body_bytes : 0; }
  bool streams_body() const { return route != nullptr && route->stream_body; }
};

HttpTarget find_target(const ServiceTable& table, const HttpRequest& request);

/// Lets the filter, the route or nobody answer. `extra_headers` are the filter's, for any answer.
void dispatch(const ServiceTable& table, const HttpTarget& target, HttpRequest request,
              HttpReply reply, Metadata& extra_headers);

/// For the field Date.
std::string http_date(WallTime now);
bool has_no_body(int status);
/// `name` in any case.
bool has_field(const Metadata& fields, std::string_view name);

}  // namespace truss::net
