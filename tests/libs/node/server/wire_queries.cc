#include "wire_queries.h"

#include <cerrno>

#include "truss/server/errors.h"

namespace truss::server::testing {
namespace {

constexpr Duration kAnswerDelay = std::chrono::milliseconds(1);

Duration one_way_delay(const Wire& wire, const std::string& from, const std::string& to) {
  return kAnswerDelay + (wire.query_delay ? wire.query_delay(from, to) : Duration());
}

Unexpected unreachable(const std::string& url) {
  return Unexpected(
      Error{Code::kUnavailable, "dial tcp " + url + ": connection refused", ECONNREFUSED});
}

}  // namespace

/// A question under way: answered once, by whoever is first.
template <class T>
struct WireQueries::Open {
  Callback<T> done;
  void settle(Result<T> answer) {
    if (done) std::exchange(done, nullptr)(std::move(answer));
  }
};

template <class T>
void WireQueries::ask(const std::string& url, Duration timeout, Callback<T> done,
                      Handler<T> handler, std::function<Result<T>(const FakePeer&)> fake) {
  ++wire_.questions;
  if (stopped_) return done(fail(Code::kCanceled, "stopped"));
  auto open = std::make_shared<Open<T>>(Open<T>{std::move(done)});
  cancels_.push_back([open] { open->settle(fail(Code::kCanceled, "stopped")); });
  wire_.after(timeout, [open, url] { open->settle(unreachable(url)); });
  const Duration delay = one_way_delay(wire_, self_, url);
  wire_.after(delay, [&wire = wire_, delay, self = self_, url, open, handler = std::move(handler),
                      fake = std::move(fake)] {
    if (wire.connects && !wire.connects(self, url, false)) return;
    Server* server = wire.reach(self, url);
    if (server != nullptr) {
      return handler(*server, [&wire, delay, open](Result<T> answer) {
        wire.after(delay, [open, answer = std::move(answer)]() mutable {
          open->settle(std::move(answer));
        });
      });
    }
    const FakePeer* peer = wire.reach_fake(self, url);
    open->settle(peer != nullptr && fake ? fake(*peer) : unreachable(url));
  });
}

void WireQueries::members(const std::string& url, Duration timeout, Callback<PeerMembers> done) {
  ask<PeerMembers>(
      url, timeout, std::move(done),
      [](Server& s, auto answer) {
        answer(PeerMembers{s.cluster_id(), *s.members()});
      },
      [](const FakePeer& fake) { return fake.members; });
}

void WireQueries::version(const std::string& url, Duration timeout, Callback<PeerVersions> done) {
  ask<PeerVersions>(
      url, timeout, std::move(done),
      [](Server& s, auto answer) { answer(s.for_peers().versions()); },
      [](const FakePeer& fake) { return fake.version; });
}

void WireQueries::downgrade_enabled(const std::string& url, Duration timeout, Callback<bool> done) {
  ask<bool>(
      url, timeout, std::move(done),
      [](Server& s, auto answer) {
        if (s.level() == CompatLevel::k34) return answer(fail(Code::kNotFound, "404"));
        s.for_peers().downgrade_enabled(std::move(answer));
      },
      [](const FakePeer& fake) { return fake.downgrade_enabled; });
}

void WireQueries::lease_renew(const std::string& url, std::int64_t id, Duration timeout,
                              Callback<std::int64_t> done) {
  ask<std::int64_t>(url, timeout, std::move(done), [id](Server& s, auto answer) {
    s.for_peers().renew_lease(id, std::move(answer));
  });
}

void WireQueries::lease_time_to_live(const std::string& url, std::int64_t id, bool keys,
                                     Duration timeout, Callback<cluster::PeerLease> done) {
  ask<cluster::PeerLease>(url, timeout, std::move(done), [id, keys](Server& s, auto answer) {
    s.for_peers().lease_time_to_live(id, keys, std::move(answer));
  });
}

void WireQueries::promote(const std::string& url, raft::NodeId id, Duration timeout,
                          Callback<std::vector<Member>> done) {
  ask<std::vector<Member>>(url, timeout, std::move(done), [id](Server& s, auto answer) {
    s.for_peers().promote(id, std::move(answer));
  });
}

void WireQueries::hash_kv(const std::string& url, ClusterId, std::int64_t revision,
                          Duration timeout, Callback<PeerHashKv> done) {
  ask<PeerHashKv>(url, timeout, std::move(done), [revision](Server& s, auto answer) {
    s.for_peers().hash_kv(revision, std::move(answer));
  });
}

void WireQueries::slot_hashes(const std::string& url, ClusterId, std::int64_t revision,
                              Duration timeout, Callback<SlotHashes> done) {
  ask<SlotHashes>(url, timeout, std::move(done), [revision](Server& s, auto answer) {
    s.for_peers().slot_hashes(revision, std::move(answer));
  });
}

void WireQueries::slot_keys(const std::string& url, ClusterId, const SlotKeysRequest& request,
                            Duration timeout, Callback<SlotKeys> done) {
  ask<SlotKeys>(url, timeout, std::move(done), [request](Server& s, auto answer) {
    s.for_peers().slot_keys(request, std::move(answer));
  });
}

void WireQueries::call_extension(const std::string& url, const cluster::ExtensionRequest& request,
                                 Duration timeout, Callback<std::string> done) {
  if (stopped_) return done(fail(Code::kCanceled, "stopped"));
  auto open = std::make_shared<Open<std::string>>(Open<std::string>{std::move(done)});
  cancels_.push_back([open] { open->settle(fail(Code::kCanceled, "stopped")); });
  wire_.after(timeout, [open, url] { open->settle(unreachable(url)); });
  const Duration delay = one_way_delay(wire_, self_, url);
  wire_.after(delay, [&wire = wire_, delay, self = self_, url, open, request] {
    if (wire.connects && !wire.connects(self, url, false)) return;
    if (wire.reach_fake(self, url) != nullptr) return open->settle(fail(Code::kNotFound, "404"));
    const cluster::ExtensionService service = wire.reach_extensions(self, url);
    if (!service) return open->settle(unreachable(url));
    service(request, [&wire, delay, open](Result<std::string> answer) {
      if (!answer) answer.error().code = Code::kInternal;
      wire.after(delay,
                 [open, answer = std::move(answer)]() mutable { open->settle(std::move(answer)); });
    });
  });
}

void WireQueries::resolve(const std::string& url, Duration, Callback<std::string> done) {
  done(wire_.resolve(url));
}

void WireQueries::stop() {
  stopped_ = true;
  for (auto& cancel : std::exchange(cancels_, {})) cancel();
}

}  // namespace truss::server::testing
