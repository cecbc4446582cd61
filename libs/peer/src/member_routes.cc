#include <string>

#include "routes.h"
#include "truss/cluster/member_json.h"
#include "truss/cluster/release.h"
#include "truss/peer/bodies.h"
#include "truss/peer/text.h"

// What members ask each other outside of raft. Source: etcd etcdhttp/peer.go, leasehttp/http.go,
// corrupt.go, version handler.
namespace truss::peer {
namespace {

constexpr std::size_t kMaxLeaseBytes = 64u << 10;
constexpr std::string_view kPromotePrefix = "/members/promote/";

/// Runs `body(local)` on the transport's thread, or answers 503.
template <class Body>
void ask(const ImplPtr& impl, net::HttpReply reply, Body body) {
  impl->run_or_post([reply, body = std::move(body)](Transport::Impl& i) mutable {
    if (i.context->stopped) return refuse(std::move(reply), 503, "the member is stopping");
    body(i, *i.context->local, std::move(reply));
  });
}

net::Metadata json_headers(const Identity& who) {
  net::Metadata headers = cluster_header(who);
  headers.emplace_back("Content-Type", "application/json");
  return headers;
}

void get_members(const ImplPtr& impl, const net::HttpRequest& request, net::HttpReply reply) {
  if (!check_method(request, reply, "GET")) return;
  ask(impl, reply, [](Transport::Impl& i, LocalMember& local, net::HttpReply r) {
    r.send(200, json_headers(i.context->identity), cluster::members_json(local.members()) + "\n");
  });
}

void get_version(const ImplPtr& impl, const net::HttpRequest& request, net::HttpReply reply) {
  if (!check_method(request, reply, "GET")) return;
  // Only Truss members ask for the health fields, so everyone else gets etcd's response.
  const bool with_health = !request.header("x-truss-health").empty();
  ask(impl, reply, [with_health](Transport::Impl&, LocalMember& local, net::HttpReply r) {
    PeerVersions versions = local.versions();
    if (!with_health) {
      versions.condition = cluster::Condition::kHealthy;
      versions.delay = {};
    }
    r.send(200, {{"Content-Type", "application/json"}}, versions_json(versions));
  });
}

/// Go's leases handler leaves out `Allow`.
bool is_whole_post(const net::HttpRequest& request, net::HttpReply& reply) {
  if (request.method != "POST") {
    refuse(reply, 405, "Method Not Allowed");
  } else if (request.oversized) {
    refuse(reply, 413, "request body too large");
  } else if (request.stalled) {
    refuse(reply, 400, "error reading body");
  } else {
    return true;
  }
  return false;
}

int lease_status(const Error& error) {
  if (error.code == Code::kNotFound) return 404;
  return error.code == Code::kDeadlineExceeded ? 408 : 400;
}

void post_leases(const ImplPtr& impl, const net::HttpRequest& request, net::HttpReply reply) {
  if (!is_whole_post(request, reply)) return;
  const auto id = parse_renew_request(request.body);
  if (!id) return refuse(std::move(reply), 400, "error unmarshalling request");
  ask(impl, reply, [id = *id](Transport::Impl&, LocalMember& local, net::HttpReply r) {
    local.renew_lease(id, [id, r](Result<std::int64_t> ttl) mutable {
      if (!ttl) return refuse(r, lease_status(ttl.error()), ttl.error().message);
      r.send(200, {{"Content-Type", "application/protobuf"}}, renew_response(id, *ttl));
    });
  });
}

void post_leases_internal(const ImplPtr& impl, const net::HttpRequest& request,
                          net::HttpReply reply) {
  if (!is_whole_post(request, reply)) return;
  const auto asked = parse_time_to_live_request(request.body);
  if (!asked) return refuse(std::move(reply), 400, "error unmarshalling request");
  ask(impl, reply, [asked = *asked](Transport::Impl&, LocalMember& local, net::HttpReply r) {
    local.lease_time_to_live(asked.id, asked.keys, [r](Result<PeerLease> lease) mutable {
      if (!lease) return refuse(r, lease_status(lease.error()), lease.error().message);
      r.send(200, {{"Content-Type", "application/protobuf"}}, time_to_live_response(*lease));
    });
  });
}

void refuse_promotion(net::HttpReply& reply, const Identity& who, const Error& why) {
  if (why.code == Code::kNotFound) {
    return refuse(reply, 404, why.message, cluster_header(who));
  }
  if (why.code == Code::kFailedPrecondition) {
    return refuse(reply, 412, why.message, cluster_header(who));
  }
  reply.send(500, json_headers(who), R"({"message":"Internal Server Error"})");
}

void post_promote(const ImplPtr& impl, const net::HttpRequest& request, net::HttpReply reply) {
  if (!check_method(request, reply, "POST")) return;
  const std::string text = request.path.substr(kPromotePrefix.size());
  const auto id = parse_decimal(text);
  if (!id) {
    return refuse(std::move(reply), 404, "member " + text + " not found in cluster",
                  cluster_header(impl->context->identity));
  }
  ask(impl, reply,
      [id = raft::NodeId(*id)](Transport::Impl& i, LocalMember& local, net::HttpReply r) {
        local.promote(id,
                      [who = i.context->identity, r](Result<std::vector<Member>> members) mutable {
                        if (!members) return refuse_promotion(r, who, members.error());
                        r.send(200, json_headers(who), cluster::members_json(*members) + "\n");
                      });
      });
}

bool names_cluster(const ImplPtr& impl, const net::HttpRequest& request, net::HttpReply& reply) {
  if (request.header("x-etcd-cluster-id") == id_text(impl->context->identity.cluster.value()))
    return true;
  refuse(reply, 412, "cluster ID mismatch");
  return false;
}

/// For what etcd asks, too: its older releases name no cluster.
bool is_of_cluster(const ImplPtr& impl, const net::HttpRequest& request, net::HttpReply& reply) {
  return request.header("x-etcd-cluster-id").empty() || names_cluster(impl, request, reply);
}

int hash_status(const Error& error) { return error.code == Code::kOutOfRange ? 400 : 500; }

void get_hash_kv(const ImplPtr& impl, const net::HttpRequest& request, net::HttpReply reply) {
  if (!check_method(request, reply, "GET") || !is_of_cluster(impl, request, reply)) return;
  if (request.stalled) return refuse(std::move(reply), 400, "error reading body");
  const auto revision = parse_hash_kv_request(request.body);
  if (!revision) return refuse(std::move(reply), 400, "error unmarshalling request");
  ask(impl, reply,
      [revision = *revision](Transport::Impl& i, LocalMember& local, net::HttpReply r) {
        const bool with_hash_revision = i.context->identity.form == raft::MessageForm::k36;
        local.hash_kv(revision, [r, who = i.context->identity,
                                 with_hash_revision](Result<PeerHashKv> hash) mutable {
          if (hash) return r.send(200, json_headers(who), hash_kv_json(*hash, with_hash_revision));
          refuse(r, hash_status(hash.error()), hash.error().message);
        });
      });
}

/// Of our members alone: where their data differ.
void post_slots(const ImplPtr& impl, const net::HttpRequest& request, net::HttpReply reply) {
  if (!is_whole_post(request, reply) || !names_cluster(impl, request, reply)) return;
  const auto revision = parse_slot_hashes_request(request.body);
  if (!revision) return refuse(std::move(reply), 400, "error unmarshalling request");
  ask(impl, reply, [revision = *revision](Transport::Impl&, LocalMember& local, net::HttpReply r) {
    local.slot_hashes(revision, [r](Result<SlotHashes> hashes) mutable {
      if (!hashes) return refuse(r, hash_status(hashes.error()), hashes.error().message);
      r.send(200, {{"Content-Type", "application/protobuf"}}, slot_hashes_response(*hashes));
    });
  });
}

void post_slot_keys(const ImplPtr& impl, const net::HttpRequest& request, net::HttpReply reply) {
  if (!is_whole_post(request, reply) || !names_cluster(impl, request, reply)) return;
  const auto asked = parse_slot_keys_request(request.body);
  if (!asked) return refuse(std::move(reply), 400, "error unmarshalling request");
  ask(impl, reply, [asked = *asked](Transport::Impl&, LocalMember& local, net::HttpReply r) {
    local.slot_keys(asked, [r](Result<SlotKeys> keys) mutable {
      if (!keys) return refuse(r, hash_status(keys.error()), keys.error().message);
      r.send(200, {{"Content-Type", "application/protobuf"}}, slot_keys_response(*keys));
    });
  });
}

void get_downgrade_enabled(const ImplPtr& impl, const net::HttpRequest& request,
                           net::HttpReply reply) {
  const Identity& who = impl->context->identity;
  const auto version = cluster::parse_version(who.server_version);
  if (version && *version < cluster::Version{3, 5, 0}) {
    return refuse(std::move(reply), 404, "404 page not found");
  }
  if (!check_method(request, reply, "GET")) return;
  ask(impl, reply, [](Transport::Impl& i, LocalMember& local, net::HttpReply r) {
    local.downgrade_enabled(
        [r, headers = cluster_header(i.context->identity)](Result<bool> enabled) mutable {
          if (!enabled) {
            return refuse(r, 500, "failed linearized read: " + enabled.error().message, headers);
          }
          headers.emplace_back("Content-Type", "text/plain; charset=utf-8");
          r.send(200, headers, *enabled ? "true" : "false");
        });
  });
}

}  // namespace

void install_member_routes(net::Server& server, const ImplPtr& impl) {
  const auto add = [&](std::string path, ServedHandler handler, std::size_t max_body = 64u << 10) {
    add_route(server, impl, {.path = std::move(path), .handler = {}, .max_body_bytes = max_body},
              std::move(handler));
  };
  add("/members", get_members);
  add("/version", get_version);
  add("/leases", post_leases, kMaxLeaseBytes);
  add("/leases/internal", post_leases_internal, kMaxLeaseBytes);
  add(std::string(kPromotePrefix), post_promote);
  add("/members/hashkv", get_hash_kv);
  add("/members/slots", post_slots);
  add("/members/slots/keys", post_slot_keys);
  add("/downgrade/enabled", get_downgrade_enabled);
}

}  // namespace truss::peer
