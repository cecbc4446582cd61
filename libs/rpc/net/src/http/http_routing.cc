#include "http/http_routing.h"

#include <algorithm>
#include <array>
#include <ctime>

#include "http/redirect.h"
#include "truss/common/format.h"
#include "truss/common/spelling.h"
#include "truss/net/http_text.h"

namespace truss::net {
namespace {

void not_found(HttpReply reply) {
  reply.send(404,
             {{"Content-Type", "text/plain; charset=utf-8"}, {"X-Content-Type-Options", "nosniff"}},
             "404 page not found\n");
}

void moved(HttpReply reply, const HttpRequest& request, std::string_view path, int status) {
  const std::string location = location_of(path, request.query);
  Metadata fields = {{"Location", location}};
  const bool shows = request.method == "GET" || request.method == "HEAD";
  if (shows) fields.insert(fields.begin(), {"Content-Type", "text/html; charset=utf-8"});
  reply.send(status, std::move(fields), shows ? moved_page(location, status) : std::string());
}

}  // namespace

HttpTarget find_target(const ServiceTable& table, const HttpRequest& request) {
  HttpTarget target;
  if (request.method != "CONNECT") target.moved_to = table.moved_path(request.path);
  if (target.moved_to.empty()) target.route = table.find_route(request.path);
  return target;
}

void dispatch(const ServiceTable& table, const HttpTarget& target, HttpRequest request,
              HttpReply reply, Metadata& extra_headers) {
  const HttpFilter& filter = table.filter();
  if (filter && filter(request, reply, extra_headers)) return;
  if (!target.moved_to.empty()) {
    return moved(reply, request, target.moved_to, table.redirect_status());
  }
  if (target.route == nullptr) return not_found(reply);
  target.route->handler(std::move(request), reply);
}

std::string http_date(WallTime now) { return format_utc(now, "%a, %d %b %Y %H:%M:%S GMT"); }

bool has_no_body(int status) { return status < 200 || status == 204 || status == 304; }

bool has_field(const Metadata& fields, std::string_view name) {
  return std::any_of(fields.begin(), fields.end(),
                     [&](const auto& field) { return equals_ignoring_case(field.first, name); });
}

}  // namespace truss::net
