#include "truss/peertool/doctor.h"

#include <algorithm>
#include <cereal/archives/json.hpp>
#include <cereal/types/string.hpp>
#include <cereal/types/vector.hpp>
#include <cmath>
#include <sstream>

#include "advice.h"
#include "doctor_text.h"
#include "one_line.h"
#include "path_verdict.h"
#include "timeouts.h"
#include "truss/common/join.h"
#include "truss/common/log_text.h"
#include "truss/net/connection_failure.h"
#include "truss/tool/next.h"
#include "words.h"

namespace truss::peertool {

template <class Archive>
void serialize(Archive& archive, Measure& m) {
  archive(cereal::make_nvp("name", m.name), cereal::make_nvp("value", m.value),
          cereal::make_nvp("unit", m.unit), cereal::make_nvp("warn", m.warn),
          cereal::make_nvp("fail", m.fail));
}

template <class Archive>
void serialize(Archive& archive, Check& c) {
  const std::string verdict = verdict_name(c.verdict);
  archive(cereal::make_nvp("name", c.name), cereal::make_nvp("verdict", verdict),
          cereal::make_nvp("value", c.value), cereal::make_nvp("limit", c.limit),
          cereal::make_nvp("advice", c.advice), cereal::make_nvp("severity", c.severity),
          cereal::make_nvp("measures", c.measures), cereal::make_nvp("faults", c.faults));
}

namespace {

/// Bounds of one measure: above `warn` a warning, above `fail` a failure.
struct Limit {
  double warn;
  double fail;
};
constexpr double kMs = 1000;  // measures are in microseconds
// etcd's own advice: 99 % of WAL syncs below 10 ms, of backend commits below 25 ms.
constexpr Limit kSync{10 * kMs, 50 * kMs};
constexpr Limit kCommit{25 * kMs, 250 * kMs};
// etcd's tuning guide asks for an election timeout of ten round trips, and a heartbeat interval of
// at least half a round trip. The defaults are 1000 ms and 100 ms. Jitter matters once it makes a
// heartbeat miss its interval.
constexpr Limit kUsualRoundTrip{100 * kMs, 500 * kMs};
constexpr Limit kRoundTrip{200 * kMs, 500 * kMs};
constexpr Limit kJitter{100 * kMs, 200 * kMs};
constexpr Limit kLossPercent{0.5, 5};
// TCP hides lost packets, so even one failed request is serious.
constexpr Limit kFailedPercent{0.5, 0};
// etcd logs "high clock drift" above 1 s; leases and certificates rest on clocks.
constexpr Limit kClock{100 * kMs, 1000 * kMs};
constexpr Limit kStolenPercent{15, 40};
constexpr Limit kWakeUp{5 * kMs, 50 * kMs};
constexpr Limit kHypervisorPercent{5, 20};
// etcd refuses requests when 5000 committed entries wait to be applied.
constexpr Limit kNotApplied{500, 5000};
constexpr Limit kSlowAppliesPercent{1, 10};
constexpr Limit kDroppedPerSecond{1, 20};
constexpr Limit kLateHeartbeatsPerSecond{0.1, 2};
constexpr Limit kLeaderChanges{0.5, 2.5};

/// A starved processor makes everything else look slow: others must be worse by this to be named.
constexpr double kStarvedFactor = 5;

double us(double ns) { return ns / 1e3; }
double us(Duration d) { return static_cast<double>(d.count()) / 1e3; }
double in_ms(double ns) { return ns / 1e6; }

Measure measure_of(std::string name, double value, std::string unit, Limit limit) {
  return {std::move(name), value, std::move(unit), limit.warn, limit.fail};
}

std::string amount(double value, const std::string& unit) {
  if (unit == "us") return time_text(value);
  if (unit == "s/MB") return text(value < 0.08 ? "%.0f Mbit/s" : "%.3g Mbit/s", 8 / value);
  if (unit == "blocked") return value > 0 ? "are dropped" : "arrive";
  if (unit.empty()) return text("%.0f", value);
  return text("%.3g", value) + (unit == "%" ? " %" : unit);
}

std::string bound(double value, const std::string& unit) {
  return unit == "us" ? text("%.4g ms", value / kMs) : amount(value, unit);
}

/// Returns the label of a measure in the text output. The names in JSON are part of the interface.
std::string label(const Measure& measure) {
  if (measure.name == "wanted and not got") return "time waiting for a CPU";
  if (measure.name == "taken by the host") return "hypervisor steal time";
  if (measure.name == "slow") return "slow applies";
  return measure.name;
}

std::string limit_text(const Measure& m) {
  if (m.unit == "blocked") return m.name + ": fail if dropped";
  if (m.fail == 0) return m.name + ": fail if any request fails";
  const std::string beyond = m.unit == "s/MB" ? " below " : " above ";
  return (m.unit == "s/MB" ? "bandwidth" : label(m)) + ": warn" + beyond + bound(m.warn, m.unit) +
         ", fail" + beyond + bound(m.fail, m.unit);
}

/// Returns the measures that exceed a limit, each with that limit, or all measures of a passed
/// check.
std::vector<std::string> summary_of(const std::vector<Measure>& measures, Verdict verdict) {
  std::vector<std::string> out;
  for (const Measure& m : measures) {
    std::string part = label(m) + " " + amount(m.value, m.unit);
    const bool fails = m.value > m.fail;
    if (verdict != Verdict::kPass && !fails && m.value <= m.warn) continue;
    if (verdict != Verdict::kPass && m.unit != "blocked" && m.fail > 0)
      part += " (limit " + bound(fails ? m.fail : m.warn, m.unit) + ")";
    out.push_back(std::move(part));
  }
  return out;
}

/// The check's limit is that of the measure that is worst.
Check judge(CheckKind kind, std::string url, std::string name, std::vector<Measure> measures,
            const std::string& advice) {
  const auto severity = [](const Measure& m) {
    return std::max(m.value / m.warn, m.value > m.fail ? 2.0 : 0.0);
  };
  const auto rank = [&](const Measure& m) { return std::pair(m.value > m.fail, severity(m)); };
  Check out{.kind = kind, .url = std::move(url), .name = std::move(name)};
  const Measure* worst = &measures.front();
  for (const Measure& m : measures) {
    if (rank(m) > rank(*worst)) worst = &m;
    out.severity = std::max(out.severity, severity(m));
    out.value += (out.value.empty() ? "" : ", ") + label(m) + " " + amount(m.value, m.unit);
  }
  out.limit = limit_text(*worst);
  out.verdict = worst->value > worst->fail   ? Verdict::kFail
                : worst->value > worst->warn ? Verdict::kWarn
                                             : Verdict::kPass;
  if (out.verdict != Verdict::kPass) out.advice = advice;
  out.summary = summary_of(measures, out.verdict);
  out.measures = std::move(measures);
  return out;
}

constexpr const char* kDiskAdvice =
    "every write waits for a WAL sync: put the WAL on a dedicated or faster disk";

Check judge_disk(const DiskFindings& disk) {
  Check out =
      judge(CheckKind::kLocalDisk, "", "disk",
            {measure_of("fdatasync p99", us(disk.syncs.quantile(0.99)), "us", kSync)}, kDiskAdvice);
  out.value += ", p50 " + time_text(us(disk.syncs.quantile(0.5))) + ", longest " +
               time_text(us(static_cast<double>(disk.syncs.greatest()))) + ", on " +
               disk.file_system + ", " + binary_size_text(disk.free_bytes) +
               " free; the times exclude waiting for a CPU";
  return out;
}

using net::ConnectionFailure;

bool failed_with(const PeerFindings& peer, ConnectionFailure failure) {
  return net::connection_failure_of(peer.error) == failure;
}

/// The peer was reached, and no handshake went through.
bool fails_at_tls(const PeerFindings& peer) {
  if (!peer.round_trips.empty() || peer.handshake_stalls) return false;
  // A port that speaks TLS hangs up on plain HTTP.
  return peer.url.starts_with("http://")
             ? failed_with(peer, ConnectionFailure::kClosed)
             : net::is_tls_failure(net::connection_failure_of(peer.error));
}

Check judge_tls(const PeerFindings& peer) {
  const char* advice =
      failed_with(peer, ConnectionFailure::kServerWithoutTls)
          ? "use an http:// URL; "
          : "the peer is reachable, but the TLS handshake failed: use an https:// URL, give the "
            "CA certificate with --cacert, and give a client certificate that the peer trusts "
            "with --cert and --key; ";
  return judge(CheckKind::kTls, peer.url, "tls " + peer.url,
               {measure_of("handshakes failed", 100, "%", kLossPercent)},
               advice + peer.error.message);
}

/// The same command with what the handshake lacked; the files are for the user to name.
std::vector<std::string> with_certificates(const std::string& url, const Findings& findings) {
  const PeerFindings& peer = *std::ranges::find(findings.peers, url, &PeerFindings::url);
  const std::string address = url.substr(url.find("://"));
  if (failed_with(peer, ConnectionFailure::kServerWithoutTls))
    return {"peerbench", "doctor", "--peers", "http" + address};
  std::vector<std::string> out = {"peerbench", "doctor", "--peers", "https" + address};
  if (url.starts_with("http://") && tool::was_given("--cacert")) return with_tls_flags(out);
  if (!failed_with(peer, ConnectionFailure::kClientCertificate)) {
    out.insert(out.end(), {"--cacert", "CA.pem"});
    return tool::with_typed(out, "--cert,--key");
  }
  out.insert(out.end(), {"--cert", "PEER.pem", "--key", "PEER-KEY.pem"});
  return tool::with_typed(out, "--cacert,--insecure-skip-tls-verify");
}

/// Returns advice if the host responded but no member did, and otherwise an empty string.
std::string wrong_port_advice(const PeerFindings& peer) {
  if (failed_with(peer, ConnectionFailure::kRefused))
    return "nothing listens on this port: check the URL, the firewall, and that the member runs";
  if (peer.error.code == Code::kNotFound)
    return "use the member's peer port, which is 2380 by default";
  return "";
}

Check judge_network(const PeerFindings& peer) {
  const double p50 = us(peer.round_trips.quantile(0.5));
  const double p99 = us(peer.round_trips.quantile(0.99));
  const double lost = peer.sent == 0
                          ? 100
                          : 100 * static_cast<double>(peer.failed) / static_cast<double>(peer.sent);
  std::vector<Measure> measures = {measure_of("lost", lost, "%", kFailedPercent)};
  if (!peer.round_trips.empty()) {
    measures.push_back(measure_of("round trip p99", p99, "us", kRoundTrip));
    measures.push_back(measure_of("jitter p99-p50", p99 - p50, "us", kJitter));
  }
  PathVerdict path = judge_path(peer);
  measures.insert(measures.end(), path.measures.begin(), path.measures.end());
  if (!peer.round_trips.empty())
    measures.push_back(measure_of("round trip p50", p50, "us", kUsualRoundTrip));
  Check out = judge(CheckKind::kNetwork, peer.url, "network " + peer.url, std::move(measures),
                    "heartbeats and appends use this link: check it for packet loss, saturation or "
                    "long distance");
  if (out.verdict == Verdict::kWarn && p99 - p50 <= kJitter.warn)
    out.advice =
        "no fault was found, but every write waits for its round trip: use the recommended "
        "timeouts";
  if (std::string advice = wrong_port_advice(peer); !advice.empty()) out.advice = std::move(advice);
  if (!peer.error.message.empty())
    out.advice += (out.advice.empty() ? "" : "; ") + peer.error.message;
  if (!path.advice.empty()) out.advice = join_words(path.advice, "; ");
  out.faults = std::move(path.faults);
  if (path.carried) out.measures.push_back(*path.carried);
  if (!path.bursts.empty()) {
    out.value += "; bursts carried " + join_words(path.bursts, " and ") +
                 ", which does not show the sustained bandwidth";
  }
  if (out.verdict == Verdict::kPass)
    out.summary = {"round trip p50 " + time_text(p50), "p99 " + time_text(p99)};
  if (!peer.round_trips.empty() && !path.unmeasured.empty()) {
    out.value += "; not measured: " + join_words(path.unmeasured, ", ");
    out.summary.push_back("not measured: " + join_words(path.unmeasured, ", "));
    if (out.verdict == Verdict::kPass) {
      out.verdict = Verdict::kWarn;
      out.advice =
          "bursts that are small enough for a running cluster could not measure everything; this "
          "is normal above a round trip of about 10 ms";
    }
  }
  return out;
}

Check judge_clock(const PeerFindings& peer) {
  return judge(CheckKind::kClock, peer.url, "clock " + peer.url,
               {measure_of("difference", std::abs(us(*peer.clock_ahead)), "us", kClock)},
               "synchronize both machines' clocks with NTP");
}

Check judge_processor(const ProcessorFindings& processor) {
  std::vector<Measure> measures = {
      measure_of("wanted and not got", processor.stolen * 100, "%", kStolenPercent),
      measure_of("wake-up p99", us(processor.wake_up.quantile(0.99)), "us", kWakeUp)};
  if (processor.hypervisor)
    measures.push_back(
        measure_of("taken by the host", *processor.hypervisor * 100, "%", kHypervisorPercent));
  return judge(CheckKind::kProcessor, "", "processor", std::move(measures),
               "other workloads compete for the CPU: give the member dedicated cores");
}

/// What a member says of its own disk, of what it applies and of what it sends.
void judge_member(const MemberFindings& member, Diagnosis& out) {
  const auto add = [&](Check check, const SelfReported& from) {
    if (from.count > 0) check.value += ", estimated from its histogram";
    if (from.count > 0 && from.since_start) {
      check.value += " (since the member started)";
      check.summary.emplace_back("since its start");
    }
    out.checks.push_back(std::move(check));
  };
  const double seconds = std::max(member.seconds, 1e-3);
  if (member.sync.count > 0) {
    add(judge(CheckKind::kMemberDisk, member.url, "disk of " + member.name,
              {measure_of("WAL sync p99", member.sync.p99_ms * kMs, "us", kSync)}, kDiskAdvice),
        member.sync);
  }
  // One of five that was slow is no share.
  std::vector<Measure> apply = {
      measure_of("committed, not applied", member.not_applied, "", kNotApplied)};
  if (member.applied >= 100) {
    const double slow = 100 * member.slow_applies / member.applied;
    apply.push_back(measure_of("slow", slow, "%", kSlowAppliesPercent));
  }
  if (member.commit.count > 0) {
    apply.push_back(measure_of("backend commit p99", member.commit.p99_ms * kMs, "us", kCommit));
  }
  add(judge(CheckKind::kApply, member.url, "apply of " + member.name, std::move(apply),
            "committed entries are applied slowly: check for large range requests or transactions, "
            "a large database, or a slow database disk"),
      member.commit);
  add(judge(CheckKind::kChannels, member.url, "channels of " + member.name,
            {measure_of("dropped", member.dropped / seconds, "/s", kDroppedPerSecond),
             measure_of("late heartbeats", member.late_heartbeats / seconds, "/s",
                        kLateHeartbeatsPerSecond),
             measure_of("leader changes", member.leader_changes, "", kLeaderChanges)},
            "the member's messages to its peers are late or dropped: a peer is down, or the member "
            "is overloaded"),
      {});
}

/// Returns a failed check of a condition that has no measure.
Check cluster_failure(std::string name, const std::string& value, std::string advice) {
  return {.name = std::move(name),
          .verdict = Verdict::kFail,
          .value = value,
          .limit = "always fails",
          .advice = std::move(advice),
          .severity = 2,
          .summary = {value}};
}

void judge_cluster(const Findings& findings, Diagnosis& out) {
  std::vector<std::string> clusters;
  for (const ClusterFindings& cluster : findings.clusters) {
    clusters.push_back(join_words(cluster.peers, ", ") + " in cluster " + cluster.id + " of size " +
                       std::to_string(cluster.member_ids.size()));
  }
  if (clusters.size() > 1) {
    out.checks.push_back(cluster_failure(
        "membership", "the peers belong to different clusters: " + join_words(clusters, "; "),
        "these members do not share their data: keep one cluster, and add the other hosts to it as "
        "new members"));
  }
  std::vector<std::string> leaderless;
  for (const MemberFindings& member : findings.members) {
    if (member.error.empty() && !member.has_leader) leaderless.push_back(member.name);
  }
  if (leaderless.empty()) return;
  out.checks.push_back(cluster_failure("quorum", "no leader on " + join_words(leaderless, ", "),
                                       "a member without a leader rejects writes: start or "
                                       "reconnect a majority of the voting members"));
}

bool is_cause(const Check& check) {
  return check.kind == CheckKind::kProcessor || check.kind == CheckKind::kLocalDisk ||
         check.kind == CheckKind::kMemberDisk || check.kind == CheckKind::kNetwork;
}

/// The worst cause. Apply and channels suffer from those, so they are named only if none is found;
/// clocks hold nothing back, nor do certificates that this command lacks.
const Check* bottleneck_of(const std::vector<Check>& checks) {
  const Check* cause = nullptr;
  const Check* sufferer = nullptr;
  const Check* processor = nullptr;
  for (const Check& check : checks) {
    if (check.kind == CheckKind::kCluster) return &check;
    if (check.kind == CheckKind::kProcessor) processor = &check;
    if (check.severity <= 1 || check.kind == CheckKind::kClock || check.kind == CheckKind::kTls)
      continue;
    const Check*& worst = is_cause(check) ? cause : sufferer;
    if (worst == nullptr || check.severity > worst->severity) worst = &check;
  }
  if (cause == nullptr) return sufferer;
  const bool starved = processor != nullptr && processor->verdict != Verdict::kPass;
  const Measure& first = cause->measures.front();
  const bool only_slow = cause->faults.empty() && !(first.name == "lost" && first.value > 0);
  if (starved && only_slow && cause->severity < processor->severity * kStarvedFactor)
    return processor;
  return cause;
}

void set_intervals(const Findings& findings, Diagnosis& out) {
  double round_trip = 0;
  double slowest = 0;
  for (const PeerFindings& peer : findings.peers) {
    round_trip = std::max(round_trip, in_ms(peer.round_trips.quantile(0.5)));
    slowest = std::max(slowest, in_ms(peer.round_trips.quantile(0.99)));
  }
  const double sync = findings.disk ? in_ms(findings.disk->syncs.quantile(0.999)) : 0;
  const auto shown = [](bool known, double value) {
    return known ? time_text(value * kMs) : std::string("not measured");
  };
  out.reason = "round trip " + (round_trip > 0 ? "p50 " + shown(true, round_trip) + ", " : "") +
               "p99 " + shown(slowest > 0, slowest) + ", fdatasync p99.9 " +
               shown(findings.disk.has_value(), sync);
  if (slowest == 0 && !findings.disk) return;
  const Timeouts timeouts = recommend_timeouts(round_trip, sync, slowest);
  out.election_timeout_ms = timeouts.election_ms;
  out.heartbeat_interval_ms = timeouts.heartbeat_ms;
  out.flags = timeouts.flags();
  const bool complete =
      findings.disk && slowest > 0 && std::ranges::none_of(findings.peers, [](const auto& peer) {
        return peer.round_trips.empty();
      });
  if (timeouts.election_ms == kMaxElectionMs) out.reason += "; limited to etcd's maximum";
  out.reason += complete ? "; use the same values on every member"
                         : "; what was not measured may need higher values";
}

std::vector<std::string> left_out(const Findings& findings) {
  std::vector<std::string> out;
  if (!findings.disk)
    out.push_back(
        "the disk was not tested: set --data-dir to a directory on the disk that holds the WAL");
  if (findings.peers.empty()) {
    out.push_back(
        "the network, clocks, apply latency and peer channels were not checked: use --peers to "
        "list the other members");
  } else if (findings.members.empty()) {
    out.push_back(
        "apply latency and peer channels were not checked: no peer returned the member list");
  }
  for (const MemberFindings& member : findings.members) {
    if (member.error.empty()) continue;
    out.push_back("apply latency and peer channels of " + member.name +
                  " were not checked: " + member.error);
  }
  return out;
}

std::string json(Diagnosis diagnosis) {
  std::ostringstream out;
  {
    cereal::JSONOutputArchive archive(out, cereal::JSONOutputArchive::Options::NoIndent());
    archive(cereal::make_nvp("schema", diagnosis.schema), cereal::make_nvp("kind", diagnosis.kind),
            cereal::make_nvp("machine", diagnosis.machine),
            cereal::make_nvp("date", diagnosis.date), cereal::make_nvp("checks", diagnosis.checks),
            cereal::make_nvp("bottleneck", diagnosis.bottleneck),
            cereal::make_nvp("heartbeat_interval_ms", diagnosis.heartbeat_interval_ms),
            cereal::make_nvp("election_timeout_ms", diagnosis.election_timeout_ms),
            cereal::make_nvp("flags", diagnosis.flags),
            cereal::make_nvp("reason", diagnosis.reason),
            cereal::make_nvp("notes", diagnosis.notes), cereal::make_nvp("next", diagnosis.next));
  }
  return on_one_line(out.str());
}

}  // namespace

std::string verdict_name(Verdict verdict) {
  return verdict == Verdict::kPass ? "pass" : verdict == Verdict::kWarn ? "warn" : "fail";
}

Diagnosis diagnose(const Findings& findings) {
  Diagnosis out;
  judge_cluster(findings, out);
  if (findings.disk) out.checks.push_back(judge_disk(*findings.disk));
  for (const PeerFindings& peer : findings.peers) {
    out.checks.push_back(fails_at_tls(peer) ? judge_tls(peer) : judge_network(peer));
    if (peer.clock_ahead) out.checks.push_back(judge_clock(peer));
  }
  out.checks.push_back(judge_processor(findings.processor));
  for (const MemberFindings& member : findings.members) {
    if (member.error.empty()) judge_member(member, out);
  }
  out.notes = left_out(findings);
  const Check* const bottleneck = bottleneck_of(out.checks);
  out.bottleneck = bottleneck == nullptr ? "none" : bottleneck->name;
  set_intervals(findings, out);
  return out;
}

Verdict worst(const Diagnosis& diagnosis) {
  Verdict out = Verdict::kPass;
  for (const Check& check : diagnosis.checks) out = std::max(out, check.verdict);
  return out;
}

namespace {

/// What the next look is at: the bottleneck, or the worst check if nothing holds the cluster back.
const Check* subject_of(const Diagnosis& diagnosis) {
  for (const Check& check : diagnosis.checks)
    if (check.kind == CheckKind::kTls) return &check;  // before all: it keeps the rest unknown
  if (const Check* const bottleneck = bottleneck_of(diagnosis.checks)) return bottleneck;
  const auto worst_first = [](const Check& a, const Check& b) { return a.severity < b.severity; };
  const auto worst = std::ranges::max_element(diagnosis.checks, worst_first);
  return worst == diagnosis.checks.end() || worst->severity <= 1 ? nullptr : &*worst;
}

std::vector<std::string> look_at_link(const std::string& url, const Findings& findings) {
  for (const PeerFindings& peer : findings.peers) {
    if (peer.url == url &&
        (peer.handshake_stalls || peer.outbound.blocked_bytes + peer.inbound.blocked_bytes > 0))
      return {"tracepath", host_of(url)};
    if (peer.url == url && !wrong_port_advice(peer).empty()) return {"etcdctl", "member", "list"};
    if (peer.url == url && (peer.round_trips.empty() || peer.failed > 0))
      return {"ping", "-c", "4", host_of(url)};
  }
  return with_tls_flags({"peerbench", "channels", "--target", url});
}

std::vector<std::string> look_at_cluster(const Findings& findings) {
  std::vector<std::string> urls;
  for (const MemberFindings& member : findings.members) urls.push_back(member.url);
  std::erase(urls, "");
  return with_tls_flags(
      {"etcdctl", "endpoint", "status", "-w", "table", "--endpoints", join_words(urls, ",")});
}

}  // namespace

std::string next_after(const Diagnosis& diagnosis, const Findings& findings,
                       const std::string& data_dir) {
  const Check* const check = subject_of(diagnosis);
  if (check == nullptr) return {};
  switch (check->kind) {
    case CheckKind::kCluster:
      return tool::command_line(look_at_cluster(findings));
    case CheckKind::kProcessor:
      return "ps -eo pcpu,pid,args --sort=-pcpu";
    case CheckKind::kLocalDisk:
      if (data_dir.empty()) return "df -h";
      return tool::command_line({"walctl", "top", "--duration", "5s", data_dir});
    case CheckKind::kNetwork:
      return tool::command_line(look_at_link(check->url, findings));
    case CheckKind::kTls:
      return tool::command_line(with_certificates(check->url, findings));
    case CheckKind::kClock:
      return "timedatectl";
    default:
      return tool::command_line(with_tls_flags({"peerbench", "channels", "--target", check->url}));
  }
}

std::string render(const Diagnosis& diagnosis, tool::Format format) {
  if (format == tool::Format::kJson) return json(diagnosis);
  return doctor_text(diagnosis, format);
}

}  // namespace truss::peertool
