// There are three kinds of requests: a web request for /ui or /top, a peer's request for this
// member's report, and the gRPC call of `peerbench top`. An accept_*() function takes each on a
// network thread, reserves a QueueSlot, and posts it to the `ui` executor. Web requests and calls
// then wait for a survey of the other members (with_peer_reports()).

#include "truss/ui/ui.h"

#include <openssl/sha.h>

#include <atomic>
#include <optional>
#include <utility>

#include "addresses.h"
#include "admission.h"
#include "cluster_view.h"
#include "collector.h"
#include "script.h"
#include "survey.h"
#include "truss/auth/errors.h"
#include "truss/common/base64.h"
#include "truss/common/coding.h"
#include "truss/top/json.h"

namespace truss::ui {
namespace {

constexpr int kMaxWaiting = 16;  // pending requests of one kind; each may need a password hash
/// Requests reuse the result of a survey for this long.
constexpr Duration kSurveyLifetime = std::chrono::milliseconds(500);
constexpr std::size_t kLoggedNameBytes = 128;

enum class View : bool { kPage, kJson };

struct WebRequest {
  View view;
  std::string authorization;
  std::string remote;
  std::string certificate;
  std::string user_agent;
  Visitors visitors;
  bool from_script;  ///< a refresh by the page's script
};

/// A slot in a bounded queue, which is released when the object is destroyed.
using QueueSlot = std::unique_ptr<std::atomic<int>, void (*)(std::atomic<int>*)>;

/// Returns null if kMaxWaiting slots are taken.
QueueSlot take_slot(std::atomic<int>& taken) {
  QueueSlot slot(&taken, [](std::atomic<int>* count) { --*count; });
  if (taken.fetch_add(1) >= kMaxWaiting) slot.reset();
  return slot;
}

constexpr const char* kBusy = "Too many requests for this page are pending; try again in a second.";

const net::Metadata kTextHeaders = {{"Content-Type", "text/plain; charset=utf-8"}};

const net::Metadata kJsonHeaders = {{"Content-Type", "application/json"},
                                    {"X-Content-Type-Options", "nosniff"},
                                    {"Cache-Control", "no-store"}};

/// These headers allow only the page's own script and its requests to this member. They forbid
/// external resources, framing and caching.
net::Metadata page_headers() {
  const std::string_view script = kScript.view();
  std::string hash(SHA256_DIGEST_LENGTH, '\0');
  SHA256(reinterpret_cast<const unsigned char*>(script.data()), script.size(),
         reinterpret_cast<unsigned char*>(hash.data()));
  return {
      {"Content-Type", "text/html; charset=utf-8"},
      {"Content-Security-Policy", "default-src 'none'; script-src 'sha256-" + base64_encode(hash) +
                                      "'; connect-src 'self'; style-src 'unsafe-inline'; base-uri "
                                      "'none'; form-action 'none'; frame-ancestors 'none'"},
      {"X-Content-Type-Options", "nosniff"},
      {"Referrer-Policy", "no-referrer"},
      {"Cache-Control", "no-store"}};
}

/// Redirects `/ui/` to `/ui`. The route receives all paths below `/ui/`.
void install_page_redirect(net::Server& net) {
  net.add_http(
      {.path = "/ui/", .handler = [](const net::HttpRequest& request, net::HttpReply reply) {
         if (request.path != "/ui/") return reply.send(404, kTextHeaders, "404 page not found\n");
         reply.send(302, {{"Location", "../ui"}}, "");
       }});
}

void send_busy(net::HttpReply& reply) {
  reply.send(429, {kTextHeaders.front(), {"Retry-After", "1"}}, std::string(kBusy) + "\n");
}

/// Responds with status 405 and returns false unless the request only reads.
bool accept_read(const net::HttpRequest& request, net::HttpReply& reply) {
  if (request.method == "GET" || request.method == "HEAD") return true;
  reply.send(405, {{"Allow", "GET"}}, "");
  return false;
}

}  // namespace

/// Everything except the constructor, the accept functions and stop() runs on `thread`.
struct Ui::Impl {
  Impl(server::Server& s, Runtime& runtime, net::IoThread& peer_thread, Options o)
      : server(s),
        clock(runtime.clock()),
        options(std::move(o)),
        client(std::make_unique<net::HttpClient>(peer_thread, clock, options.peer_calls)),
        thread(runtime.make_executor("ui")) {
    thread->post([this] { tick(); });
  }

  void stop() {
    thread->stop();
    client.reset();
    after_survey.clear();
  }

  void tick() {
    const Duration pause = collector.tick();
    thread->post_at(clock.now() + pause, [this] { tick(); });
  }

  void accept_web_request(View view, Visitors visitors, const net::HttpRequest& request,
                          net::HttpReply reply) {
    if (!accept_read(request, reply)) return;
    QueueSlot slot = take_slot(waiting_web_requests);
    if (!slot) return send_busy(reply);
    WebRequest web_request{view,
                           std::string(request.header("authorization")),
                           request.peer,
                           request.certificate_name,
                           std::string(request.header("user-agent")),
                           visitors,
                           !request.header("x-requested-with").empty()};
    thread->post(
        [this, reply, web_request = std::move(web_request), slot = std::move(slot)]() mutable {
          reply.closed() ? reply.abort() : answer_web_request(web_request, reply, std::move(slot));
        });
  }

  void answer_web_request(const WebRequest& web_request, net::HttpReply reply, QueueSlot slot) {
    const Admission permission =
        admission(server.auth_store(), web_request.authorization, server.config().bcrypt_cost);
    report_login(web_request, permission);
    if (permission.status != 200) return reject(web_request, permission, reply);
    // On a metrics listener (kAnybody), client names and key prefixes require a login.
    const bool hidden = web_request.visitors == Visitors::kAnybody && permission.user.empty();
    with_peer_reports([this, reply, web_request, hidden, slot = std::move(slot)]() mutable {
      Overview now = overview(hidden ? top::Names::kHidden : top::Names::kShown);
      if (web_request.view == View::kJson)
        return reply.send(200, kJsonHeaders, top::to_json(report_of(now)) + "\n");
      link_members(now, web_request.visitors == Visitors::kClients);
      reply.send(200, page_headers(), page(now));
    });
  }

  // Passes the result of a login to `on_login`. A request with neither a user name nor a reason for
  // its rejection was not a login attempt.
  void report_login(const WebRequest& web_request, const Admission& permission) const {
    if (!options.on_login || (permission.user.empty() && permission.refusal.empty())) return;
    const Code rejection =
        permission.status == 403 ? Code::kPermissionDenied : Code::kUnauthenticated;
    options.on_login({.path = web_request.view == View::kPage ? "/ui" : "/top",
                      .user = permission.user,
                      .certificate = web_request.certificate,
                      .address = web_request.remote,
                      .user_agent = web_request.user_agent,
                      .result = permission.status == 200 ? Code::kOk : rejection,
                      .error = permission.refusal});
  }

  void reject(const WebRequest& web_request, const Admission& permission,
              net::HttpReply& reply) const {
    if (options.logger != nullptr && !permission.refusal.empty()) {
      options.logger->warn(
          web_request.view == View::kPage ? "rejected a login to /ui" : "rejected a login to /top",
          {{"user", std::string_view(permission.user).substr(0, kLoggedNameBytes)},
           {"remote-addr", web_request.remote},
           {"error", permission.refusal}});
    }
    // A browser asks for another login only after status 401. A refresh would wait for that prompt.
    const int page_status = web_request.from_script ? 403 : 401;
    const int status = web_request.view == View::kPage ? page_status : permission.status;
    net::Metadata headers = kTextHeaders;
    if (status == 401)
      headers.emplace_back("WWW-Authenticate", "Basic realm=\"etcd\", charset=\"UTF-8\"");
    reply.send(status, headers,
               "To see this page, log in as a user with permission to read every key.\n");
  }

  void accept_call(const net::CallContext& call, net::UnaryReply reply) {
    const auto certificate = options.common_names ? call.common_name() : std::nullopt;
    // Calls need no password hash, so they are checked before they take a place in the queue.
    if (auto status = admit_call(server.auth_store(), call.metadata("token"), certificate); !status)
      return reply.finish(Unexpected(status.error()));
    QueueSlot slot = take_slot(waiting_calls);
    if (!slot) return reply.finish(fail(Code::kUnavailable, kBusy));
    Task answer = [this, reply = std::move(reply), slot = std::move(slot)]() mutable {
      std::string response;
      PbWriter(response).put_bytes(1, top::to_json(report_of(overview(top::Names::kShown))));
      reply.finish(SharedBytes::copy(response));
    };
    thread->post(
        [this, answer = std::move(answer)]() mutable { with_peer_reports(std::move(answer)); });
  }

  void accept_peer(const net::HttpRequest& request, net::HttpReply reply) {
    if (!accept_read(request, reply)) return;
    if (request.header("x-etcd-cluster-id") != server::id_text(server.cluster_id()))
      return reply.send(412, kTextHeaders, "cluster ID mismatch\n");
    QueueSlot slot = take_slot(waiting_peers);
    if (!slot) return send_busy(reply);
    thread->post([this, reply, slot = std::move(slot)]() mutable {
      collector.observe();
      reply.send(200, kJsonHeaders, top::to_json(collector.report()));
    });
  }

  /// Runs `task` when `peers` is current. Concurrent requests share one survey. The thread never
  /// waits for it, because the peers may be surveying this member at the same time.
  void with_peer_reports(Task task) {
    if (surveyed && clock.now() - *surveyed < kSurveyLifetime) return task();
    after_survey.push_back(std::move(task));
    if (after_survey.size() > 1) return;
    std::vector<Survey::Target> targets;
    for (const Member& m : collector.members()) {
      if (!m.self && m.connected) targets.push_back({m.id, m.peers, m.clients});
    }
    const std::uint64_t committed = server.maintenance().status().committed.value();
    survey.run(targets, [this, committed](std::vector<top::MemberReport> reports) {
      peers = {committed, std::move(reports)};
      surveyed = clock.now();
      for (Task& waiting : std::exchange(after_survey, {})) waiting();
    });
  }

  /// Makes a request on the peer thread, and runs `done` on `thread`.
  void fetch(net::HttpCall call, net::HttpClient::Done done) {
    client->fetch(std::move(call),
                  [this, done = std::move(done)](Result<net::HttpResponse> response) mutable {
                    thread->post([done = std::move(done), got = std::move(response)]() mutable {
                      done(std::move(got));
                    });
                  });
  }

  Overview overview(top::Names names) {
    collector.observe();
    Overview now = collector.overview();
    add_cluster(collector.report(), peers, names, now);
    return now;
  }

  server::Server& server;
  Clock& clock;
  const Options options;
  std::atomic<int> waiting_web_requests{0};
  std::atomic<int> waiting_calls{0};
  std::atomic<int> waiting_peers{0};
  Collector collector{server, clock, options};
  std::unique_ptr<net::HttpClient> client;
  Survey survey{clock, server::id_text(server.cluster_id()),
                [this](net::HttpCall call, net::HttpClient::Done done) {
                  fetch(std::move(call), std::move(done));
                }};
  PeerReports peers;
  std::optional<MonoTime> surveyed;  ///< when `peers` was completed
  std::vector<Task> after_survey;    ///< not empty while a survey is running
  std::unique_ptr<Executor> thread;
};

Ui::Ui(server::Server& server, Runtime& runtime, net::IoThread& peer_thread, Options options)
    : impl_(std::make_unique<Impl>(server, runtime, peer_thread, std::move(options))) {}

Ui::~Ui() { stop(); }

void Ui::stop() { impl_->stop(); }

void Ui::install_page(net::Server& net, Visitors visitors) {
  install_page_redirect(net);
  net.add_http(
      {.path = "/ui",
       .handler = std::bind_front(&Impl::accept_web_request, impl_.get(), View::kPage, visitors)});
}

void Ui::install_page_hint(net::Server& net) {
  install_page_redirect(net);
  net.add_http(
      {.path = "/ui", .handler = [](const net::HttpRequest&, net::HttpReply reply) {
         reply.send(404, kTextHeaders,
                    "404 page not found: start the member with --enable-ui, open /ui on one of its "
                    "--listen-metrics-urls, or run peerbench top\n");
       }});
}

void Ui::install_json(net::Server& net, Visitors visitors) {
  net.add_http(
      {.path = "/top",
       .handler = std::bind_front(&Impl::accept_web_request, impl_.get(), View::kJson, visitors)});
}

void Ui::install_grpc(net::Server& net) {
  net.add_unary(
      std::string(top::kReportMethod),
      [impl = impl_.get()](const net::CallContext& call, const SharedBytes&,
                           net::UnaryReply reply) { impl->accept_call(call, std::move(reply)); });
}

void Ui::install_for_peers(net::Server& net) {
  net.add_http({.path = std::string(kMemberReportPath),
                .handler = std::bind_front(&Impl::accept_peer, impl_.get()),
                .max_body_bytes = 1024});
}

}  // namespace truss::ui
