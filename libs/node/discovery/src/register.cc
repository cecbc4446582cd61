#include "truss/discovery/register.h"

#include <algorithm>
#include <utility>

#include "registry.h"
#include "truss/common/join.h"
#include "truss/common/parse_number.h"
#include "v2_registry.h"
#include "v3_registry.h"

namespace truss::discovery {
namespace {

constexpr Duration kInitialBackoff = std::chrono::seconds(1);
constexpr Duration kMaxBackoff = std::chrono::seconds(30);
constexpr Duration kPollInterval = std::chrono::milliseconds(200);

/// Whether retrying cannot fix the error.
bool is_permanent(const Error& error) {
  return error.code == Code::kPermissionDenied || error.code == Code::kUnauthenticated ||
         error.code == Code::kInvalidArgument;
}

Unexpected stopped() {
  return fail(Code::kCanceled, "discovery: the member was stopped before discovery finished");
}

/// The procedure by which one initial member registers and waits for the others.
class Registration {
 public:
  Registration(Registry& registry, const InitialMember& self, Logger& logger, const Pause& pause)
      : registry_(registry), self_(self), logger_(logger), pause_(pause) {}

  Result<std::string> run() {
    TRUSS_TRY(read_size());
    TRUSS_ASSIGN(auto entries, read_members());
    TRUSS_TRY(check_not_full(entries));
    if (!is_registered(entries)) {
      TRUSS_TRY(retry([&] { return registry_.register_member(self_.id, self_.urls); }));
      logger_.info(
          "registered with the discovery service",
          {{"member-id", std::string_view(self_.id)}, {"member", std::string_view(self_.urls)}});
      TRUSS_ASSIGN(entries, read_members());
      TRUSS_TRY(check_not_full(entries));
    }
    return wait_for_others(std::move(entries));
  }

 private:
  /// Retries `work` with exponential backoff until it succeeds or fails permanently. The initial
  /// members and the registry may start in any order.
  template <class Work>
  auto retry(Work work) -> decltype(work()) {
    for (Duration backoff = kInitialBackoff;; backoff = std::min(2 * backoff, kMaxBackoff)) {
      auto done = work();
      if (done || is_permanent(done.error())) return done;
      logger_.warn("request to the discovery service failed; retrying",
                   {{"error", std::string_view(done.error().message)}});
      if (!pause_(backoff)) return stopped();
    }
  }

  Result<> read_size() {
    TRUSS_ASSIGN(const auto text, retry([&] { return registry_.size(); }));
    if (!text) {
      return fail(Code::kNotFound,
                  "discovery: size key not found: set _config/size for this token to the number of "
                  "initial members (see docs/guides/discovery.md)");
    }
    size_ = parse_number<std::size_t>(*text).value_or(0);
    if (size_ > 0) return {};
    return fail(Code::kInvalidArgument,
                "discovery: size key is bad: " + truss::quoted(*text) +
                    "; set _config/size for this token to a positive integer");
  }

  /// Returns the first `size_` registrations. Only these become members of the cluster.
  Result<std::vector<Registry::Entry>> read_members() {
    TRUSS_ASSIGN(auto entries, retry([&] { return registry_.entries(); }));
    std::stable_sort(entries.begin(), entries.end(),
                     [](const auto& a, const auto& b) { return a.created < b.created; });
    if (entries.size() > size_) entries.resize(size_);
    return entries;
  }

  bool is_registered(const std::vector<Registry::Entry>& entries) const {
    return std::any_of(entries.begin(), entries.end(),
                       [&](const auto& entry) { return entry.id == self_.id; });
  }
  Result<> check_not_full(const std::vector<Registry::Entry>& entries) const {
    if (entries.size() < size_ || is_registered(entries)) return {};
    return fail(
        Code::kFailedPrecondition,
        "discovery: cluster is full: " + std::to_string(size_) +
            " members have already registered with this token; use a new token for a new cluster");
  }

  Result<std::string> wait_for_others(std::vector<Registry::Entry> entries) {
    for (std::size_t seen = 0; entries.size() < size_;) {
      if (std::exchange(seen, entries.size()) != entries.size()) {
        logger_.info("waiting for peers from discovery service",
                     {{"cluster-size", std::uint64_t{size_}},
                      {"found-peers", std::uint64_t{entries.size()}}});
      }
      if (!pause_(kPollInterval)) return stopped();
      TRUSS_ASSIGN(entries, read_members());
    }
    std::string out = join_words(entries, ",", [](const auto& entry) { return entry.urls; });
    logger_.info("discovery joined cluster successfully", {{"cluster", std::string_view(out)}});
    return out;
  }

  Registry& registry_;
  const InitialMember& self_;
  Logger& logger_;
  const Pause& pause_;
  std::size_t size_ = 0;
};

}  // namespace

Result<std::string> join_by_cluster(const RegistryCluster& where, const InitialMember& self,
                                    Clock& clock, Logger& logger, const Pause& pause) {
  V3Registry registry(where, clock);
  return Registration(registry, self, logger, pause).run();
}

Result<std::string> join_by_url(const std::string& url, const std::string& proxy,
                                const InitialMember& self, Clock& clock, Logger& logger,
                                const Pause& pause) {
  V2Registry registry(url, proxy, clock);
  return Registration(registry, self, logger, pause).run();
}

}  // namespace truss::discovery
