#include "truss/discovery/register.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "registry.h"
#include "v2_registry.h"
#include "v3_registry.h"

namespace truss::discovery {
namespace {

constexpr Duration kFirstPause = std::chrono::seconds(1);
constexpr Duration kLongestPause = std::chrono::seconds(30);
constexpr Duration kBetweenLooks = std::chrono::milliseconds(200);

/// Nothing that time mends.
bool is_refusal(const Error& error) {
  return error.code == Code::kPermissionDenied || error.code == Code::kUnauthenticated ||
         error.code == Code::kInvalidArgument;
}

Unexpected stopped() { return fail(Code::kCanceled, "discovery: told to stop while waiting"); }

/// One founder's way into a registry.
class Joining {
 public:
  Joining(Registry& registry, const InitialMember& founder, Logger& logger, const Pause& pause)
      : registry_(registry), founder_(founder), logger_(logger), pause_(pause) {}

  Result<std::string> run() {
    TRUSS_TRY(learn_size());
    TRUSS_ASSIGN(auto entries, look());
    TRUSS_TRY(check_place(entries));
    if (!is_among(entries)) {
      TRUSS_TRY(persist([&] { return registry_.enter(founder_.id, founder_.urls); }));
      logger_.info("registered with the discovery service",
                   {{"member-id", std::string_view(founder_.id)},
                    {"member", std::string_view(founder_.urls)}});
      TRUSS_ASSIGN(entries, look());
      TRUSS_TRY(check_place(entries));
    }
    return wait_for_others(std::move(entries));
  }

 private:
  /// Does it until it works: founders start in any order, the registry last perhaps.
  template <class Work>
  auto persist(Work work) -> decltype(work()) {
    for (Duration rest = kFirstPause;; rest = std::min(2 * rest, kLongestPause)) {
      auto done = work();
      if (done || is_refusal(done.error())) return done;
      logger_.warn("no answer from the discovery service; trying again",
                   {{"error", std::string_view(done.error().message)}});
      if (!pause_(rest)) return stopped();
    }
  }

  Result<> learn_size() {
    TRUSS_ASSIGN(const auto text, persist([&] { return registry_.size(); }));
    if (!text) {
      return fail(Code::kNotFound,
                  "discovery: size key not found: say in the registry how many members there will "
                  "be");
    }
    const auto end = std::from_chars(text->data(), text->data() + text->size(), size_);
    if (end.ptr == text->data() + text->size() && size_ > 0) return {};
    return fail(Code::kInvalidArgument, "discovery: size key is bad: " + truss::quoted(*text));
  }

  /// The first to come are the members.
  Result<std::vector<Registry::Entry>> look() {
    TRUSS_ASSIGN(auto entries, persist([&] { return registry_.entries(); }));
    std::stable_sort(entries.begin(), entries.end(),
                     [](const auto& a, const auto& b) { return a.created < b.created; });
    if (entries.size() > size_) entries.resize(size_);
    return entries;
  }

  bool is_among(const std::vector<Registry::Entry>& entries) const {
    return std::any_of(entries.begin(), entries.end(),
                       [&](const auto& entry) { return entry.id == founder_.id; });
  }
  Result<> check_place(const std::vector<Registry::Entry>& entries) const {
    if (entries.size() < size_ || is_among(entries)) return {};
    return fail(Code::kFailedPrecondition,
                "discovery: cluster is full: " + std::to_string(size_) +
                    " members have registered before; use a new token for a new cluster");
  }

  Result<std::string> wait_for_others(std::vector<Registry::Entry> entries) {
    for (std::size_t seen = 0; entries.size() < size_;) {
      if (std::exchange(seen, entries.size()) != entries.size()) {
        logger_.info("waiting for peers from discovery service",
                     {{"cluster-size", std::uint64_t{size_}},
                      {"found-peers", std::uint64_t{entries.size()}}});
      }
      if (!pause_(kBetweenLooks)) return stopped();
      TRUSS_ASSIGN(entries, look());
    }
    std::string out;
    for (const auto& entry : entries) out += (out.empty() ? "" : ",") + entry.urls;
    logger_.info("discovery joined cluster successfully", {{"cluster", std::string_view(out)}});
    return out;
  }

  Registry& registry_;
  const InitialMember& founder_;
  Logger& logger_;
  const Pause& pause_;
  std::size_t size_ = 0;
};

}  // namespace

Result<std::string> join_by_cluster(const RegistryCluster& where, const InitialMember& founder,
                                    Clock& clock, Logger& logger, const Pause& pause) {
  V3Registry registry(where, clock);
  return Joining(registry, founder, logger, pause).run();
}

Result<std::string> join_by_url(const std::string& url, const std::string& proxy,
                                const InitialMember& founder, Clock& clock, Logger& logger,
                                const Pause& pause) {
  V2Registry registry(url, proxy, clock);
  return Joining(registry, founder, logger, pause).run();
}

}  // namespace truss::discovery
