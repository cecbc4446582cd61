#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

/// The report of a cluster's members, load and events. Times are seconds since the Unix epoch.
namespace truss::top {

/// What a client, or the requests for a prefix, used during a period. The fields mean the same as
/// those of api::Usage.
struct Usage {
  std::uint64_t requests = 0;  ///< the sum of the next five fields
  std::uint64_t reads = 0;
  std::uint64_t writes = 0;
  std::uint64_t watch_requests = 0;
  std::uint64_t lease_requests = 0;
  std::uint64_t other_requests = 0;
  std::uint64_t failed = 0;
  std::uint64_t bytes_in = 0;
  std::uint64_t bytes_out = 0;
  std::uint64_t keys_scanned = 0;
  std::uint64_t watches = 0;
  std::uint64_t open_watches = 0;
  std::uint64_t events = 0;
  std::uint64_t leases = 0;
  std::uint64_t connections = 0;
  std::uint64_t server_time_us = 0;
  std::uint64_t throttled_us = 0;
  std::uint64_t load = 0;  ///< the estimated cost, by which entries are ranked
};

/// One field of Usage, with its name in JSON.
struct UsageField {
  const char* name;
  std::uint64_t Usage::*value;
};

inline constexpr UsageField kUsageFields[] = {{"requests", &Usage::requests},
                                              {"reads", &Usage::reads},
                                              {"writes", &Usage::writes},
                                              {"watchRequests", &Usage::watch_requests},
                                              {"leaseRequests", &Usage::lease_requests},
                                              {"otherRequests", &Usage::other_requests},
                                              {"failed", &Usage::failed},
                                              {"bytesIn", &Usage::bytes_in},
                                              {"bytesOut", &Usage::bytes_out},
                                              {"keysScanned", &Usage::keys_scanned},
                                              {"watches", &Usage::watches},
                                              {"openWatches", &Usage::open_watches},
                                              {"events", &Usage::events},
                                              {"leases", &Usage::leases},
                                              {"connections", &Usage::connections},
                                              {"serverTimeMicros", &Usage::server_time_us},
                                              {"throttledMicros", &Usage::throttled_us},
                                              {"load", &Usage::load}};

/// The names of a client. A name is empty if it is unknown or hidden.
struct Identity {
  std::string user{};
  std::string certificate{};  ///< the common name of the client certificate, or its first SAN
  std::string address{};
  std::string user_agent{};

  friend bool operator==(const Identity&, const Identity&) = default;
};

struct Client {
  Identity identity{};
  Usage usage{};
};

struct Prefix {
  std::string prefix{};
  Usage usage{};
};

/// The most entries that a list of a Window has.
inline constexpr std::size_t kMaxEntries = 20;

/// The heaviest clients and prefixes of a period that ends now, by descending load.
struct Window {
  double seconds = 0;
  Usage total{};  ///< including the clients that are not listed
  std::vector<Client> clients{};
  std::vector<Prefix> prefixes{};
};

/// The traffic and latency of one minute. For a cluster, the latencies are those of the member with
/// the highest ones.
struct Minute {
  double requests_per_second = 0;
  double bytes_in_per_second = 0;
  double bytes_out_per_second = 0;
  double p50_seconds = 0;
  double p99_seconds = 0;
};

/// The load of a member or of a cluster.
struct Load {
  /// The last 10 to 20 seconds. For a cluster, only the rates of this window are meaningful.
  Window recent{};
  Window last_minute{};
  Window last_hour{};
  std::vector<Minute> minutes{};  ///< of the last hour, from the oldest to the current one
};

/// Returns at most `most` entries by descending load. A prefix that is too light to be among them
/// is added to the entry of its first directory, which competes for a place like any other entry.
std::vector<Prefix> fit_prefixes(std::vector<Prefix> prefixes, std::size_t most);

/// Returns the sum of the members' loads. A client or prefix that several members list becomes one
/// entry.
Load combine(const std::vector<Load>& loads);

/// Returns the higher p99 latency of the current and the previous minute, in seconds. The current
/// minute alone may have just begun.
double recent_p99(const std::vector<Minute>& minutes);

/// Returns `amount` divided by the length of `window`, which counts as at least one second.
double per_second(std::uint64_t amount, const Window& window);

struct Event {
  std::int64_t time = 0;
  /// `start`, `fault` and `repair` concern the member that reports them. `election`, `alarm`,
  /// `membership` and `connection` concern the cluster.
  std::string kind{};
  std::string text{};  ///< one sentence
};

/// Since when a member has been unreachable.
struct Outage {
  std::int64_t since = 0;
  bool exact = false;  ///< false if the member was already unreachable when the observation began
};

/// What is known about one member. Empty strings and optionals are unknown.
struct MemberStatus {
  std::string software{};  ///< `truss` or `etcd`
  std::string truss_version{};
  std::string etcd_version{};
  /// `serving`, `degraded`, `not_serving`, `no_leader` if the member is healthy but has no leader,
  /// `running` if the member responds but does not report a serving state, `not_responding` if it
  /// is connected but does not respond, or `unreachable`.
  std::string state{};
  std::string faults{};
  std::optional<std::uint64_t> database_bytes{};
  std::optional<double> requests_per_second{};  ///< set if the member reports its load
  std::optional<double> p99_seconds{};
  std::optional<Outage> down{};
  std::optional<std::uint64_t> quota_bytes{};  ///< 0 if the member has no quota
};

/// What a member knows about one of its peers.
struct PeerView {
  std::string id{};
  std::optional<std::uint64_t> lag{};  ///< in raft entries; only the leader knows it
  std::string lag_reason{};
  std::optional<Outage> down{};
  std::optional<double> round_trip_seconds{};  ///< of the latest probe
};

/// What one member reports to another.
struct MemberReport {
  std::string id{};  ///< hexadecimal
  MemberStatus status{};
  std::int64_t started = 0;
  std::uint64_t committed = 0;             ///< raft index
  std::optional<std::uint64_t> applied{};  ///< raft index
  /// The client URLs and the metrics URLs that serve /ui. A host may be a wildcard address.
  std::vector<std::string> client_pages{};
  std::vector<std::string> metrics_pages{};
  std::vector<PeerView> peers{};
  std::vector<Event> events{};  ///< oldest first
  Load load{};
};

/// A client that uses much more of one resource than a calm client does.
struct Noisy {
  Client client{};        ///< with its usage in the last minute
  std::string measure{};  ///< the JSON name of the Usage field that is too high
  double share = 0;       ///< the client's part of that field's total, from 0 to 1
  std::string prefix{};   ///< the prefix that accounts for most of it; may be empty
  std::string summary{};  ///< one line that names the client, the amount and the prefix
};

struct Member {
  std::string id{};
  std::string name{};
  std::string role{};                  ///< `leader`, `follower`, `learner` or `unknown`
  std::optional<std::uint64_t> lag{};  ///< in raft entries
  MemberStatus status{};
};

/// The cluster as one member sees it.
struct Report {
  std::string cluster{};  ///< the cluster ID
  std::string reported_by{};
  std::int64_t time = 0;
  std::vector<Noisy> noisy{};  ///< the worst first
  std::vector<Member> members{};
  /// If the reader may not see clients and prefixes, this says how to see them. Otherwise empty.
  std::string names_hidden{};
  Load load{};
  std::vector<Event> events{};  ///< newest first
};

}  // namespace truss::top
