#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/net/certificate_validity.h"
#include "truss/top/report.h"

/// The data that the /ui page shows, as plain values. Names and keys come from users and may
/// contain any bytes.
namespace truss::ui {

/// Recent latency of one kind of operation.
struct Latency {
  std::uint64_t count = 0;          ///< number of operations measured
  double p50 = 0;                   ///< median, in seconds
  double p99 = 0;                   ///< 99th percentile, in seconds
  bool p99_is_lower_bound = false;  ///< the percentile is above the histogram's last bucket
};

struct Member {
  std::string id{};                    ///< hexadecimal
  std::string name{};                  ///< empty if the member has never started
  std::vector<std::string> clients{};  ///< client URLs
  bool self = false;
  bool leader = false;
  bool learner = false;
  bool connected = true;  ///< whether the local member is connected to it
  /// Number of raft log entries by which the member is behind the leader.
  std::optional<std::uint64_t> lag{};
  std::string lag_reason{};  ///< one sentence; may be empty
  /// The round-trip times of this member's latest probes, in seconds, by the ID of the peer.
  std::map<std::string, double> round_trips{};
  std::vector<std::string> peers{};  ///< peer URLs
  std::string page{};                ///< URL of the member's /ui page; empty if unknown
  top::MemberStatus status{};
  std::vector<std::string> client_pages{};   ///< see top::MemberReport
  std::vector<std::string> metrics_pages{};  ///< see top::MemberReport
};

enum class AlarmKind : std::uint8_t { kNoSpace, kCorrupt, kOther };
struct Alarm {
  AlarmKind kind = AlarmKind::kOther;
  std::string member{};  ///< name of the affected member, or its ID
};

struct Space {
  std::uint64_t file_bytes = 0;
  std::uint64_t used_bytes = 0;   ///< the rest of the file is free for new data
  std::uint64_t quota_bytes = 0;  ///< 0 if there is no quota
  std::uint64_t keys = 0;
  std::int64_t revision = 0;
  std::int64_t compacted = 0;  ///< revision of the last compaction
  bool auto_compacts = false;
  bool disk_low = false;   ///< the disk is nearly full
  bool disk_full = false;  ///< only the member's disk reserve is left
  std::uint64_t disk_free_bytes = 0;
};

/// One data point of the last 30 minutes.
struct ChartPoint {
  double writes = 0;    ///< per second
  double reads = 0;     ///< per second
  double log_sync = 0;  ///< p99 of the WAL fsync time, in seconds
  std::uint64_t file_bytes = 0;
};

/// The requests and bytes per second in the last minute, as the sum of the members' own rates.
struct TrafficRates {
  double requests = 0;
  double bytes_in = 0;
  double bytes_out = 0;
};

struct Overview {
  std::string self{};     ///< name of this member
  std::string cluster{};  ///< cluster ID
  std::string release{};  ///< the etcd version that the member reports
  std::string time{};     ///< time of day in UTC
  Duration point_interval{};
  std::vector<ChartPoint> points{};  ///< oldest first

  std::uint64_t term = 0;
  std::string no_leader_reason{};  ///< one sentence; empty if there is a leader
  /// Describes the local problems that this member has detected in itself; empty if it has none.
  std::string faults{};  ///< the local faults of this member, with figures; empty if it has none
  /// Whether this member has stopped serving clients.
  bool turns_clients_away = false;
  std::vector<Member> members{};
  std::vector<Alarm> alarms{};

  Latency log_sync{};  ///< WAL fsync time
  Latency commit{};    ///< database commit time
  Duration heartbeat_interval{};
  Duration election_timeout{};
  std::uint64_t late_heartbeats = 0;  ///< in the last 30 minutes
  std::uint64_t leader_changes = 0;   ///< in the last 30 minutes, except for transfers
  std::uint64_t slow_applies = 0;     ///< in the last 30 minutes

  Space space{};
  std::uint64_t watches = 0;
  std::uint64_t watch_streams = 0;
  std::uint64_t slow_watches = 0;
  std::uint64_t pending_events = 0;
  std::uint64_t leases = 0;
  std::uint64_t leases_expired = 0;  ///< in the last 30 minutes

  std::string data_dir{};
  std::string log_dir{};  ///< directory that holds the WAL

  WallTime wall_time{};
  /// The loaded certificates. Within each use, the first to expire comes first.
  std::vector<net::LoadedCertificate> certificates{};

  TrafficRates traffic{};
  top::Load load{};                  ///< the load of all members that report theirs
  std::vector<top::Noisy> noisy{};   ///< unusually heavy clients, the worst first
  std::vector<top::Event> events{};  ///< newest first
  bool names_hidden = false;         ///< the visitor may not see clients and key prefixes
};

inline constexpr const char* kHowToSeeNames =
    "The metrics URLs show clients and key prefixes only to logged-in users. Run peerbench top, or "
    "use a client URL, where /ui needs --enable-ui.";

/// A problem that the operator should know about, with its cause and what to do.
struct Finding {
  enum class Severity : std::uint8_t { kStopped, kDanger, kNotice };
  Severity severity = Severity::kNotice;
  std::string what{};
  std::string why{};
  std::string advice{};                 ///< advice in prose
  std::vector<std::string> commands{};  ///< shell commands to run, in order
};

/// Returns the findings for `now`, the most severe first. Has no side effects.
std::vector<Finding> findings(const Overview& now);

/// Returns what findings() cannot check on the members that respond, as phrases such as `the quota
/// of s3`. Has no side effects.
std::vector<std::string> unknowns(const Overview& now);

/// Renders the whole page as UTF-8 HTML. All user-supplied data is escaped. Has no side effects.
std::string page(const Overview& now);

}  // namespace truss::ui
