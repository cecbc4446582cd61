#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/measure/histogram.h"
#include "truss/net/tls.h"
#include "truss/peertool/channels.h"
#include "truss/peertool/report.h"

namespace truss::peertool {

struct DoctorOptions {
  std::string data_dir{};                        ///< empty: no test of the disk
  std::vector<std::string> peers{};              ///< peer URLs, `http://10.0.0.2:2380`
  Duration duration = std::chrono::seconds(5);   ///< of each test
  Duration timeout = std::chrono::seconds(2);    ///< of one request to a peer
  std::shared_ptr<const net::TlsContext> tls{};  ///< for https
};

/// What the tests saw; zero counts: not tested.
struct DiskFindings {
  std::string file_system{};   ///< `ext4`
  measure::Histogram syncs{};  ///< fdatasync of an append, without what we waited for a processor
  std::uint64_t free_bytes = 0;
};
/// Fewer packets say nothing about loss.
inline constexpr std::uint64_t kMinPacketsForLoss = 100;
/// One direction of the path to a peer.
struct PathFindings {
  std::uint64_t passed_bytes = 0;   ///< the largest burst that arrived
  std::uint64_t blocked_bytes = 0;  ///< a size that never arrived although small ones did, or 0
  /// What consecutive bursts carried after the link had slowed them down, or 0 if it never did.
  /// This is the only rate that a report may show as the sustained bandwidth.
  double bytes_per_second = 0;
  /// The rate within the quickest of the last bursts. A rate limiter can make it far too high.
  double burst_bytes_per_second = 0;
  /// The same rate with the round trip included. No higher load was put on the link.
  double offered_bytes_per_second = 0;
  std::uint64_t total_bytes = 0;  ///< of the bursts of the last size
  Duration total_time{};
  std::uint64_t packets = 0;
  std::uint64_t lost_packets = 0;
};
struct PeerFindings {
  std::string url{};
  measure::Histogram round_trips{};  ///< on an established connection
  std::uint64_t sent = 0;
  std::uint64_t failed = 0;
  std::optional<Duration> clock_ahead{};  ///< its clock minus ours, from the quickest probe
  Duration clock_error{};                 ///< half that probe's round trip
  Error error{};  ///< the last failure; kNotFound if the server is not a peer port
  PathFindings outbound{};
  PathFindings inbound{};
  bool handshake_stalls = false;  ///< the port responds to small packets, but TLS never completes
};
struct ProcessorFindings {
  double stolen = 0;             ///< share of busy time that we wanted and others had
  measure::Histogram wake_up{};  ///< how late a sleeping thread runs
  /// share of the machine's time that the host took (steal); unknown without /proc/stat
  std::optional<double> hypervisor = 0;
};
/// A distribution that a member keeps of itself.
struct SelfReported {
  std::uint64_t count = 0;  ///< 0: too few to tell
  double p99_ms = 0;
  bool since_start = false;  ///< there were too few while we looked
};
/// What a member's counters say, from the start of the tests to their end.
struct MemberFindings {
  std::string name{};
  std::string url{};  ///< a client URL
  double seconds = 0;
  double not_applied = 0;  ///< entries committed and not applied, the greater of both readings
  double applied = 0;      ///< entries meanwhile
  double slow_applies = 0;
  double dropped = 0;  ///< messages to peers
  double late_heartbeats = 0;
  double leader_changes = 0;
  SelfReported sync{};     ///< of its WAL
  SelfReported commit{};   ///< of its backend
  bool has_leader = true;  ///< false if neither reading had one
  std::string error{};     ///< why nothing is known
};
/// The peers that belong to one cluster.
struct ClusterFindings {
  std::string id{};
  std::vector<std::uint64_t> member_ids{};
  std::vector<std::string> peers{};  ///< URLs of DoctorOptions::peers
};
struct Findings {
  std::optional<DiskFindings> disk{};
  std::vector<PeerFindings> peers{};
  ProcessorFindings processor{};
  std::vector<MemberFindings> members{};
  std::vector<ClusterFindings> clusters{};
};

enum class Verdict : std::uint8_t { kPass, kWarn, kFail };
std::string verdict_name(Verdict verdict);

/// One measure of a check: above `warn` a warning, above `fail` a failure.
struct Measure {
  std::string name{};  ///< `fdatasync p99`
  double value = 0;
  std::string unit{};  ///< `us`, `%`, `/s`, `s/MB`, `blocked`; empty for a count
  double warn = 0;
  double fail = 0;
};

enum class CheckKind : std::uint8_t {
  kCluster,
  kProcessor,
  kLocalDisk,
  kNetwork,
  kTls,
  kClock,
  kMemberDisk,
  kApply,
  kChannels,
};

struct Check {
  CheckKind kind = CheckKind::kCluster;
  std::string url{};  ///< of the peer or the member that was checked, if any
  /// `disk`, `network URL`, `clock URL`, `processor`; of each member that shows its metrics
  /// `disk of NAME`, `apply of NAME`, `channels of NAME`. `membership` and `quorum` appear only if
  /// they fail.
  std::string name{};
  Verdict verdict = Verdict::kPass;
  std::string value{};   ///< `fdatasync p99 0.8 ms`
  std::string limit{};   ///< `warn above 10 ms, fail above 50 ms`
  std::string advice{};  ///< empty if it passes
  double severity = 0;   ///< value over the limit for a warning: above 1 is not good
  std::vector<Measure> measures{};
  /// For a network check, any of `large packets dropped`, `packet loss` and `low bandwidth`.
  std::vector<std::string> faults{};
  /// The parts of `value` that decide the verdict, for the text format.
  std::vector<std::string> summary{};
};

struct Diagnosis {
  std::string schema = kSchema;
  std::string kind = "doctor";
  std::string machine{};
  std::string date{};
  std::vector<Check> checks{};
  std::string bottleneck{};  ///< name of the check that holds the cluster back; `none`
  /// Both are 0, and `flags` is empty, if neither a round trip nor the disk was measured.
  std::uint64_t heartbeat_interval_ms = 0;
  std::uint64_t election_timeout_ms = 0;
  std::string flags{};               ///< `--heartbeat-interval=100 --election-timeout=1000`
  std::string reason{};              ///< of these
  std::vector<std::string> notes{};  ///< what was not tested, and why
  std::string next{};                ///< the command that looks closer; empty if all is well
};

/// Runs the tests, the disk's in a file without a name in that directory: nothing of it changes.
/// Members are only asked (probing, members, metrics).
/// Errors: kNotFound for no such directory, kCanceled if told to stop, I/O.
Result<Findings> examine(Runtime& runtime, const DoctorOptions& options, const Tick& tick);

/// What the findings mean. Pure.
Diagnosis diagnose(const Findings& findings);

/// The command to type next: it looks closer at what holds the cluster back, or else at what
/// failed. Empty if all is well. Pure.
/// \param data_dir  of a member, or empty
std::string next_after(const Diagnosis& diagnosis, const Findings& findings,
                       const std::string& data_dir);

Verdict worst(const Diagnosis& diagnosis);
std::string render(const Diagnosis& diagnosis, tool::Format format);

}  // namespace truss::peertool
