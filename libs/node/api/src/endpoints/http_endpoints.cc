// The plain HTTP routes (/health, /livez, /readyz, /metrics, /version, /debug/vars), and the
// filters that run before any route: filter() on the client port, filter_metrics() on the metrics
// port and filter_peers() on the peer port. A filter returns true if it has sent the response
// itself. The filters mainly reject requests that a web page makes its visitor's browser send. Such
// requests are recognized by their Origin header, or by a Host header with the page's own domain,
// which an attacker has pointed at the member's address (DNS rebinding).

#include "endpoints/http_endpoints.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "admission/request_cost.h"
#include "calls/drain_policy.h"
#include "endpoints/probes.h"
#include "endpoints/process_stats.h"
#include "truss/api/http_text.h"
#include "truss/api/web_origin.h"
#include "truss/common/json_writer.h"
#include "truss/common/spelling.h"
#include "truss/mvcc/store.h"
#include "truss/net/gzip.h"
#include "truss/net/http.h"
#include "truss/net/http_text.h"

namespace truss::api {
namespace {

using server::AlarmType;
using server::CompatLevel;

/// Whether a --host-whitelist list contains `name` or allows everything.
bool allows(const std::vector<std::string>& list, std::string_view name) {
  return list.empty() || std::any_of(list.begin(), list.end(), [&](const auto& item) {
           return item == "*" || equals_ignoring_case(item, name);
         });
}

std::string_view alarm_name(AlarmType type) {
  switch (type) {
    case AlarmType::kNoSpace:
      return "NOSPACE";
    case AlarmType::kCorrupt:
      return "CORRUPT";
    case AlarmType::kNone:
      break;
  }
  return "UNKNOWN";
}

/// Whether an Accept-Encoding header such as `deflate, gzip;q=1.0` accepts gzip. A weight of zero
/// means "not acceptable" (RFC 9110, 12.5.3).
bool takes_gzip(std::string_view field) {
  std::string bare = ascii_lower(field);
  std::erase_if(bare, [](char c) { return c == ' ' || c == '\t'; });
  constexpr std::string_view kWeighted = "gzip;q=";
  for (std::string_view rest = bare; !rest.empty();) {
    const std::string_view one = rest.substr(0, rest.find(','));
    rest.remove_prefix(std::min(rest.size(), one.size() + 1));
    if (one.starts_with(kWeighted)) {
      return one.find_first_not_of("0.", kWeighted.size()) != std::string_view::npos;
    }
    if (one == "gzip" || one.starts_with("gzip;")) return true;
  }
  return false;
}

std::string unknown_host_text(std::string_view host) {
  return "\netcd received your request, but the Host header was unrecognized.\n\n"
         "To fix this, choose one of the following options:\n"
         "- Enable TLS, then any HTTPS request will be allowed.\n"
         "- Add the hostname you want to use to the whitelist in settings.\n"
         "  - e.g. etcd --host-whitelist " +
         truss::quoted(host) +
         "\n\n"
         "This requirement has been added to help prevent \"DNS Rebinding\" attacks "
         "(CVE-2018-5702).\n";
}

/// This function and the next return true, as an HTTP filter does after it has sent the response.
bool reject_host(const net::HttpRequest& request, net::HttpReply& reply) {
  http_error(reply, 421, unknown_host_text(host_name(request.header("host"))));
  return true;
}

bool reject_origin(const net::HttpRequest& request, net::HttpReply& reply) {
  http_error(reply, 403,
             "origin " + truss::quoted(request.header("origin")) +
                 " is not allowed; add it to --cors to allow it");
  return true;
}

/// Whether the serving status makes /health fail. A probe that excludes NOSPACE also ignores a full
/// disk as the reason for not serving.
bool fails_health_check(const server::ServingStatus& status,
                        const std::vector<std::string>& excluded) {
  if (!server::is_unhealthy(status)) return false;
  if (std::ranges::find(excluded, "NOSPACE") == excluded.end()) return true;
  return std::ranges::any_of(status.faults, [](const server::ActiveFault& fault) {
    return fault.fault != server::Fault::kDiskFull &&
           fault.condition == server::Condition::kFailing;
  });
}

}  // namespace

/// Any host is accepted over TLS: after DNS rebinding, the browser would reject the certificate.
bool HttpEndpoints::is_listed_host(const net::HttpRequest& request) const {
  return request.secure ||
         allows(context_.options.host_whitelist, host_name(request.header("host")));
}

bool HttpEndpoints::is_peer_host(std::string_view host) const {
  const auto members = context_.server.members();
  return has_host(context_.server.config().advertise_peer_urls, host) ||
         std::any_of(members->begin(), members->end(),
                     [&](const auto& m) { return has_host(m.peer_urls, host); });
}

/// Whether the request comes from a web page that is neither the member's own nor listed in --cors.
bool HttpEndpoints::has_foreign_origin(const net::HttpRequest& request) const {
  const server::Config& config = context_.server.config();
  return is_from_other_origin(request, config.advertise_client_urls) &&
         is_from_other_origin(request, config.advertise_peer_urls) &&
         !lists_origin(context_.options.cors, request.header("origin"));
}

/// Also accepts IP addresses, because probes and scrapers use them and etcd does not require them
/// to be listed.
bool HttpEndpoints::filter_metrics(const net::HttpRequest& request, net::HttpReply& reply) const {
  if (!is_listed_host(request) && !is_ip_or_localhost(host_name(request.header("host")))) {
    return reject_host(request, reply);
  }
  return has_foreign_origin(request) && reject_origin(request, reply);
}

bool HttpEndpoints::filter_peers(const net::HttpRequest& request, net::HttpReply& reply) const {
  if (reject_web_page_at_peer_port(request, reply)) return true;
  const std::string_view host = host_name(request.header("host"));
  if (is_listed_host(request) || is_ip_or_localhost(host) || is_peer_host(host)) return false;
  return reject_host(request, reply);
}

/// The JSON gateway identifies users only by token. A client whose certificate has a common name
/// would expect the call to run as that user, so the request is rejected, as in etcd.
bool HttpEndpoints::would_mistake_user(const net::HttpRequest& request) const {
  const std::string_view path = request.path;
  return request.common_name && !request.common_name->empty() && context_.options.common_names &&
         context_.server.auth_store().enabled() &&
         (path.starts_with("/v3/") || path.starts_with("/v3beta/"));
}

bool HttpEndpoints::filter(const net::HttpRequest& request, net::HttpReply& reply,
                           net::Metadata& extra) {
  if (!is_listed_host(request)) return reject_host(request, reply);
  if (has_foreign_origin(request)) return reject_origin(request, reply);
  if (would_mistake_user(request)) {
    http_error(reply, 400,
               "CommonName of client sending a request against gateway will be ignored and not "
               "used as expected");
    return true;
  }
  const auto& cors = context_.options.cors;
  const std::string origin = lists_origin(cors, "*") ? "*" : std::string(request.header("origin"));
  if (lists_origin(cors, origin)) {
    extra.emplace_back("Access-Control-Allow-Headers", "accept, content-type, authorization");
    extra.emplace_back("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE");
    extra.emplace_back("Access-Control-Allow-Origin", origin);
  }
  if (request.drained) {
    // This member is turning clients away. It aborts the request, because some gateway clients try
    // another member only after a connection error, not after a 503.
    reply.abort();
    return true;
  }
  if (request.method != "OPTIONS") return false;
  reply.send(200, {}, "");
  return true;
}

void HttpEndpoints::install(net::Server& net) {
  net.set_http_filter([this](const net::HttpRequest& request, net::HttpReply& reply,
                             net::Metadata& extra) { return filter(request, reply, extra); });
  net.add_http({.path = "/version", .handler = [this](net::HttpRequest r, net::HttpReply reply) {
                  if (allow_method(r, reply, "GET")) version(reply);
                }});
  net.add_http({.path = "/debug/vars",
                .handler = [this](net::HttpRequest, net::HttpReply reply) { debug_vars(reply); }});
  net.add_http({.path = "/", .handler = [](const net::HttpRequest&, net::HttpReply reply) {
                  http_error(reply, 404, "404 page not found");
                }});
  add_metrics_routes(net);
}

void HttpEndpoints::guard_peer_port(net::Server& net) {
  net.set_http_filter([this](const net::HttpRequest& request, net::HttpReply& reply,
                             net::Metadata&) { return filter_peers(request, reply); });
}

void HttpEndpoints::install_metrics(net::Server& net) {
  net.set_http_filter([this](const net::HttpRequest& request, net::HttpReply& reply,
                             net::Metadata&) { return filter_metrics(request, reply); });
  add_metrics_routes(net);
}

void HttpEndpoints::add_metrics_routes(net::Server& net) {
  net.add_http({.path = "/metrics", .handler = [this](net::HttpRequest r, net::HttpReply reply) {
                  metrics(r, reply);
                }});
  net.add_http({.path = "/health", .handler = [this](net::HttpRequest r, net::HttpReply reply) {
                  if (allow_method(r, reply, "GET")) health(r, std::move(reply));
                }});
  for (const char* path : {"/livez", "/livez/", "/readyz", "/readyz/"}) {
    net.add_http({.path = path, .handler = [this](net::HttpRequest r, net::HttpReply reply) {
                    if (allow_method(r, reply, "GET"))
                      run_probe(context_, health_log_, r, std::move(reply));
                  }});
  }
}

void HttpEndpoints::metrics(const net::HttpRequest& request, net::HttpReply& reply) {
  CallInfo info;
  info.requester.gone = reply.closed_flag();
  info.caller = Caller::copy_of(request.peer, request.certificate_name, "");
  charge_to_client(context_, info);
  const bool gzip = takes_gzip(request.header("accept-encoding"));
  context_.read_admission.run(
      info.requester, kMediumRead, 0,
      [this, reply, gzip](Result<> turn) mutable {
        turn ? send_metrics(reply, gzip) : http_error(reply, 503, turn.error().message);
      },
      ReadAdmission::Placement::kSerialExecutor);
}

void HttpEndpoints::send_metrics(net::HttpReply& reply, bool gzip) {
  std::string type = "text/plain; version=0.0.4; charset=utf-8";
  if (context_.level() >= CompatLevel::k36) type += "; escaping=underscores";
  net::Metadata headers = {{"Content-Type", type}};
  std::string body = metrics_scrape(context_, dispatcher_, health_);
  if (gzip) {
    headers.emplace_back("Content-Encoding", "gzip");
    body = net::gzip(body);
  }
  ++health_.scrapes;
  reply.send(200, std::move(headers), std::move(body));
}

void HttpEndpoints::version(net::HttpReply& reply) {
  const server::Status s = context_.server.maintenance().status();
  const std::string cluster = s.cluster_version.empty() ? "not_decided" : s.cluster_version;
  const std::string body = json_object([&](JsonWriter& json) {
    json.field("etcdserver", s.version).field("etcdcluster", cluster);
    if (context_.level() >= CompatLevel::k36)
      json.field("storage", s.storage_version.empty() ? "unknown" : s.storage_version);
  });
  reply.send(200, {{"Content-Type", "application/json"}}, body);
}

/// Checks, in this order: alarms, the serving state, the leader, and a linearizable read.
/// `?serializable=true` stops after the alarms.
void HttpEndpoints::health(const net::HttpRequest& request, net::HttpReply reply) {
  const auto excluded = request.query_values("exclude");
  auto alarms = context_.server.maintenance().alarms();
  if (context_.server.maintenance().status().disk_space == server::DiskSpace::kFull) {
    alarms.push_back({context_.server.member_id(), AlarmType::kNoSpace});
  }
  for (const auto& alarm : alarms) {
    const auto name = alarm_name(alarm.alarm);
    if (std::find(excluded.begin(), excluded.end(), name) != excluded.end()) continue;
    return answer_health(reply, "ALARM " + std::string(name));
  }
  const bool serializable = request.query_value("serializable") == "true";
  if (serializable) return answer_health(reply, "");
  if (const auto serving = context_.server.maintenance().status().serving;
      fails_health_check(serving, excluded)) {
    return answer_health(reply, "NOT SERVING: " + server::describe(serving));
  }
  if (context_.server.maintenance().status().leader == raft::kNoNode) {
    return answer_health(reply, "RAFT NO LEADER");
  }
  context_.server.kv().linearizable_read_notify([this, reply](Result<> ready) mutable {
    answer_health(reply, ready ? "" : "RANGE ERROR:" + ready.error().message);
  });
}

/// An empty `reason` means that the member is healthy.
void HttpEndpoints::answer_health(net::HttpReply& reply, const std::string& reason) {
  ++(reason.empty() ? health_.successes : health_.failures);
  if (!reason.empty()) health_log_.health_failed(reason);
  const std::string body = json_object([&](JsonWriter& json) {
    json.field("health", reason.empty() ? "true" : "false");
    if (context_.level() > CompatLevel::k34) json.field("reason", reason);
    const server::Status s = context_.server.maintenance().status();
    if (s.disk_space == server::DiskSpace::kAmple) return;
    const std::string state = s.disk_space == server::DiskSpace::kFull ? "full" : "nearly full";
    json.field("warning",
               "the disk is " + state + ": " + std::to_string(s.disk_free_bytes) + " bytes free");
  });
  if (!reason.empty()) return http_error(reply, 503, body);
  reply.send(200, {{"Content-Type", "text/plain; charset=utf-8"}}, body);
}

void HttpEndpoints::debug_vars(net::HttpReply& reply) {
  const server::Status s = context_.server.maintenance().status();
  std::string body = "{\n\"cmdline\": ";  // Go's expvar prints one variable per line.
  JsonWriter(body, JsonStyle::kGo).value(context_.options.command_line);
  body += ",\n\"file_descriptor_limit\": " + std::to_string(read_process_stats().max_fds);
  body += ",\n\"raft.status\": ";
  body += json_object([&](JsonWriter& json) {
    json.field("id", server::id_text(context_.server.member_id())).field("term", s.term.value());
    json.field("commit", s.committed.value()).field("lead", server::id_text(s.leader));
    json.field("raftState", s.is_leader ? "StateLeader" : "StateFollower");
    json.field("applied", s.applied.value());
  });
  body += "\n}\n";
  reply.send(200, {{"Content-Type", "application/json; charset=utf-8"}}, body);
}

}  // namespace truss::api
