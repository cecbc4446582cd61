#include "truss/peertool/report.h"

#include <algorithm>
#include <array>
#include <cereal/archives/json.hpp>
#include <cereal/types/string.hpp>
#include <cereal/types/vector.hpp>
#include <cstdlib>
#include <sstream>

#include "field_loader.h"
#include "one_line.h"
#include "truss/common/log_text.h"
#include "truss/measure/resampling.h"
#include "truss/measure/steadiness.h"

namespace truss::peertool {

template <class Archive>
void serialize(Archive& archive, Figures& f) {
  archive(cereal::make_nvp("count", f.count), cereal::make_nvp("mean_us", f.mean_us),
          cereal::make_nvp("p50_us", f.p50_us), cereal::make_nvp("p90_us", f.p90_us),
          cereal::make_nvp("p99_us", f.p99_us), cereal::make_nvp("p999_us", f.p999_us),
          cereal::make_nvp("p9999_us", f.p9999_us), cereal::make_nvp("max_us", f.max_us));
}

template <class Archive>
void serialize(Archive& archive, Range& r) {
  archive(cereal::make_nvp("low", r.low), cereal::make_nvp("high", r.high));
}

template <class Archive>
void serialize(Archive& archive, Batch& b) {
  archive(cereal::make_nvp("low_ns", b.low_ns), cereal::make_nvp("counts", b.counts));
}

template <class Archive>
void serialize(Archive& archive, Series& s) {
  archive(cereal::make_nvp("name", s.name), cereal::make_nvp("what", s.what),
          cereal::make_nvp("latency", s.latency), cereal::make_nvp("p50_us_95", s.p50_us_95),
          cereal::make_nvp("p99_us_95", s.p99_us_95),
          cereal::make_nvp("closed_loop", s.closed_loop), cereal::make_nvp("steady", s.steady),
          cereal::make_nvp("batches_still_warming", s.batches_still_warming),
          cereal::make_nvp("drift", s.drift), cereal::make_nvp("batches", s.batches));
}

template <class Archive>
void serialize(Archive& archive, ChannelReport& c) {
  archive(cereal::make_nvp("channel", c.channel), cereal::make_nvp("driven", c.driven),
          cereal::make_nvp("note", c.note), cereal::make_nvp("message_bytes", c.message_bytes),
          cereal::make_nvp("asked_per_second", c.asked_per_second),
          cereal::make_nvp("messages_per_second", c.messages_per_second),
          cereal::make_nvp("mb_per_second", c.mb_per_second),
          cereal::make_nvp("most_messages_per_second", c.most_messages_per_second),
          cereal::make_nvp("most_mb_per_second", c.most_mb_per_second),
          cereal::make_nvp("sent", c.sent), cereal::make_nvp("answered", c.answered),
          cereal::make_nvp("unfinished", c.unfinished), cereal::make_nvp("dropped", c.dropped),
          cereal::make_nvp("queue_wait", c.queue_wait),
          cereal::make_nvp("head_of_line", c.head_of_line),
          cereal::make_nvp("generator_lag", c.generator_lag));
  added_fields(archive, cereal::make_nvp("payload_bytes", c.payload_bytes));
  // Unknown values are left out, unless an earlier release always wrote them.
  constexpr bool kLoading = !Archive::is_saving::value;
  if (kLoading || c.latency.count > 0 || !c.direction.empty())
    added_fields(archive, cereal::make_nvp("latency", c.latency));
  if (kLoading || c.rate_seconds > 0) {
    added_fields(archive, cereal::make_nvp("rate_from_unix_us", c.rate_from_unix_us),
                 cereal::make_nvp("rate_seconds", c.rate_seconds));
  }
  if (!kLoading && c.direction.empty()) return;
  std::string limit = c.limit.name();
  added_fields(archive, cereal::make_nvp("direction", c.direction),
               cereal::make_nvp("packets", c.packets),
               cereal::make_nvp("retransmitted", c.retransmitted), cereal::make_nvp("limit", limit),
               cereal::make_nvp("may_be_burst", c.may_be_burst));
  c.limit = RateLimit::named(limit);
}

template <class Archive>
void serialize(Archive& archive, HeartbeatWait& w) {
  archive(cereal::make_nvp("channel", w.channel),
          cereal::make_nvp("payload_bytes", w.payload_bytes), cereal::make_nvp("alone", w.alone),
          cereal::make_nvp("behind", w.behind));
}

template <class Archive>
void serialize(Archive& archive, DirectionReport& d) {
  std::string limit = d.bulk_limit.name();
  archive(cereal::make_nvp("direction", d.direction), cereal::make_nvp("idle", d.idle),
          cereal::make_nvp("during_snapshot", d.during_snapshot),
          cereal::make_nvp("gap_max_ms", d.gap_max_ms),
          cereal::make_nvp("bulk_mb_per_second", d.bulk_mb_per_second),
          cereal::make_nvp("bulk_limit", limit),
          cereal::make_nvp("transfer_seconds", d.transfer_seconds),
          cereal::make_nvp("write_bytes", d.write_bytes),
          cereal::make_nvp("writes_per_second", d.writes_per_second));
  added_fields(archive, cereal::make_nvp("writes_may_be_burst", d.writes_may_be_burst));
  d.bulk_limit = RateLimit::named(limit);
}

template <class Archive>
void serialize(Archive& archive, LinkReport& l) {
  archive(cereal::make_nvp("directions", l.directions),
          cereal::make_nvp("heartbeat_interval_ms", l.heartbeat_interval_ms),
          cereal::make_nvp("election_timeout_ms", l.election_timeout_ms),
          cereal::make_nvp("flags", l.flags), cereal::make_nvp("write_bytes", l.write_bytes),
          cereal::make_nvp("writes_per_second", l.writes_per_second),
          cereal::make_nvp("database_bytes", l.database_bytes),
          cereal::make_nvp("transfer_seconds", l.transfer_seconds));
}

namespace {

template <class Archive>
void serialize_heartbeat(Archive& archive, HeartbeatReport& h) {
  std::string verdict = verdict_name(h.verdict);
  archive(
      cereal::make_nvp("interval_ms", h.interval_ms), cereal::make_nvp("gaps", h.gaps),
      cereal::make_nvp("gap_p50_ms", h.gap_p50_ms), cereal::make_nvp("gap_p99_ms", h.gap_p99_ms),
      cereal::make_nvp("gap_p999_ms", h.gap_p999_ms), cereal::make_nvp("gap_max_ms", h.gap_max_ms),
      cereal::make_nvp("verdict", verdict), cereal::make_nvp("explanation", h.explanation),
      cereal::make_nvp("snapshot_bytes", h.snapshot_bytes),
      cereal::make_nvp("transfers", h.transfers),
      cereal::make_nvp("snapshot_mb_per_second", h.snapshot_mb_per_second),
      cereal::make_nvp("quiet_gap_p999_ms", h.quiet_gap_p999_ms),
      cereal::make_nvp("quiet_gap_max_ms", h.quiet_gap_max_ms),
      cereal::make_nvp("shared_gap_p999_ms", h.shared_gap_p999_ms),
      cereal::make_nvp("shared_gap_max_ms", h.shared_gap_max_ms));
  added_fields(archive, cereal::make_nvp("snapshot_may_be_burst", h.snapshot_may_be_burst));
  using enum HeartbeatVerdict;
  for (const HeartbeatVerdict each : {kUnaffected, kDelayed, kAtRisk}) {
    if (verdict == verdict_name(each)) h.verdict = each;
  }
}

template <class Archive>
void serialize_limits(Archive& archive, LimitsReport& l) {
  archive(cereal::make_nvp("encode_1k_gb_per_second", l.encode_1k_gb_per_second),
          cereal::make_nvp("decode_1k_gb_per_second", l.decode_1k_gb_per_second),
          cereal::make_nvp("encode_empty_per_second", l.encode_empty_per_second),
          cereal::make_nvp("decode_empty_per_second", l.decode_empty_per_second),
          cereal::make_nvp("plain_copy_mb_per_second", l.plain_copy_mb_per_second),
          cereal::make_nvp("snapshot_channel_mb_per_second", l.snapshot_channel_mb_per_second),
          cereal::make_nvp("plain_over_snapshot", l.plain_over_snapshot));
}

template <class Archive>
void serialize_report(Archive& archive, Report& r) {
  archive(cereal::make_nvp("schema", r.schema), cereal::make_nvp("kind", r.kind),
          cereal::make_nvp("subject", r.subject), cereal::make_nvp("command", r.command),
          cereal::make_nvp("machine", r.machine), cereal::make_nvp("date", r.date),
          cereal::make_nvp("notes", r.notes));
  if (r.kind == "heartbeat") serialize_heartbeat(archive, r.heartbeat);
  if (r.kind == "limits") serialize_limits(archive, r.limits);
  archive(cereal::make_nvp("channels", r.channels), cereal::make_nvp("series", r.series));
  // Earlier releases didn't write it.
  if constexpr (Archive::is_saving::value) archive(cereal::make_nvp("next", r.next));
  added_fields(archive, cereal::make_nvp("problems", r.problems));
  if (r.kind == "channels") {
    added_fields(archive, cereal::make_nvp("sizes", r.sizes),
                 cereal::make_nvp("heartbeat_waits", r.heartbeat_waits));
  }
  if (!Archive::is_saving::value || r.is_remote())
    added_fields(archive, cereal::make_nvp("link", r.link));
}

Range in_microseconds(const measure::Interval& interval) {
  return {interval.low / 1e3, interval.high / 1e3};
}

}  // namespace

std::string RateLimit::name() const {
  constexpr std::array kNames = {
      "",         "link",     "--snapshot-rate", "sender CPU",  "receiver CPU",   " in flight",
      "tcp_rmem", "tcp_wmem", "headers",         "TCP backoff", "short transfer", "unknown"};
  return (kind == kInFlight ? std::to_string(in_flight) : "") + kNames.at(kind);
}

RateLimit RateLimit::named(const std::string& name) {
  RateLimit out{kNotMeasured, std::strtoull(name.c_str(), nullptr, 10)};
  while (out.kind != kUnknown && out.name() != name) out.kind = static_cast<Kind>(out.kind + 1);
  return out;
}

std::string verdict_name(HeartbeatVerdict verdict) {
  constexpr std::array kNames = {"unknown", "unaffected", "delayed", "at risk"};
  return kNames.at(static_cast<std::size_t>(verdict));
}

Figures figures(const measure::Histogram& h) {
  return {.count = h.count(),
          .mean_us = h.mean() / 1e3,
          .p50_us = h.quantile(0.5) / 1e3,
          .p90_us = h.quantile(0.9) / 1e3,
          .p99_us = h.quantile(0.99) / 1e3,
          .p999_us = h.quantile(0.999) / 1e3,
          .p9999_us = h.quantile(0.9999) / 1e3,
          .max_us = static_cast<double>(h.greatest()) / 1e3};
}

Series series(std::string name, std::string what, std::span<const measure::Histogram> batches,
              const measure::Histogram* closed_loop) {
  Series out{.name = std::move(name), .what = std::move(what)};
  measure::Histogram all;
  for (const measure::Histogram& batch : batches) {
    all.merge(batch);
    Batch& b = out.batches.emplace_back();
    for (const auto& bucket : batch.buckets()) {
      b.low_ns.push_back(bucket.low_ns);
      b.counts.push_back(bucket.count);
    }
  }
  out.latency = figures(all);
  out.p50_us_95 = in_microseconds(measure::quantile_interval(batches, 0.5));
  out.p99_us_95 = in_microseconds(measure::quantile_interval(batches, 0.99));
  if (closed_loop != nullptr) out.closed_loop = figures(*closed_loop);
  const measure::Steadiness steadiness = measure::judge_steadiness(batches);
  out.steady = steadiness.steady;
  out.batches_still_warming = steadiness.still_warming;
  out.drift = steadiness.drift;
  return out;
}

std::vector<measure::Histogram> histograms(const Series& series) {
  std::vector<measure::Histogram> out;
  for (const Batch& batch : series.batches) {
    std::vector<measure::Histogram::Bucket> buckets;
    const std::size_t size = std::min(batch.low_ns.size(), batch.counts.size());
    for (std::size_t i = 0; i < size; ++i) {
      buckets.push_back({batch.low_ns[i], batch.low_ns[i], batch.counts[i]});
    }
    out.push_back(measure::Histogram::from_buckets(buckets));
  }
  return out;
}

std::string row_name(const ChannelReport& row) {
  if (row.direction.empty()) return row.channel;
  const std::uint64_t bytes = row.payload_bytes;
  return row.direction + " " + row.channel + " " +
         (bytes % 1024 == 0 ? binary_size_text(bytes) : std::to_string(bytes) + " B");
}

std::uint64_t ChannelReport::lost() const {
  // A message that a full queue has dropped can also count as unanswered.
  return std::max({dropped, unfinished, sent - answered});
}

void note_lost_messages(Report& report) {
  const auto note = [&](const std::string& name, const ChannelReport& row) {
    if (row.lost() == 0) return;
    report.problems.push_back(name + ": " + std::to_string(row.lost()) +
                              " messages failed, were dropped or did not arrive in time");
  };
  for (const ChannelReport& row : report.channels) note(row_name(row), row);
  for (const ChannelReport& row : report.sizes)
    note(row.channel + " " + binary_size_text(row.payload_bytes), row);
}

void note_interruption(Report& report) {
  report.interrupted = true;
  report.problems.insert(report.problems.begin(), "the run was interrupted before it finished");
  HeartbeatReport& heartbeat = report.heartbeat;
  if (heartbeat.verdict == HeartbeatVerdict::kAtRisk) return;
  heartbeat.verdict = HeartbeatVerdict::kUnknown;
  heartbeat.explanation = "the run ended early";
}

Report new_report(std::string kind, std::string subject, Clock& clock) {
  Report out;
  out.kind = std::move(kind);
  out.subject = std::move(subject);
  out.machine = machine_text();
  out.date = utc_text(clock.wall());
  return out;
}

std::string to_json(const Report& report) {
  std::ostringstream out;
  {
    cereal::JSONOutputArchive archive(out, cereal::JSONOutputArchive::Options::NoIndent());
    Report copy = report;  // Cereal's archives take their input by reference
    serialize_report(archive, copy);
  }
  return on_one_line(out.str());
}

namespace {

// Far above what any run of peerbench writes; a file that claims more is none of its.
constexpr std::size_t kMostSeries = 1000;
constexpr std::size_t kMostChannels = 1000;
constexpr std::size_t kMostBatches = 10'000;
constexpr std::uint64_t kMostCount = std::uint64_t{1} << 40;

Result<> check(const Report& report) {
  if (report.channels.size() + report.sizes.size() > kMostChannels ||
      report.link.directions.size() > 2)
    return fail(Code::kCorruption,
                "the report has too many `channels`, `sizes` or `link.directions`");
  if (report.series.size() > kMostSeries)
    return fail(
        Code::kCorruption,
        "the report has too many latency distributions in its `series` field (the limit is 1000)");
  for (const Series& s : report.series) {
    if (s.batches.size() > kMostBatches) {
      return fail(Code::kCorruption, "latency distribution `" + s.name +
                                         "` has too many batches of samples (the limit is 10000)");
    }
    std::uint64_t sum = 0;
    for (const Batch& batch : s.batches) {
      bool good = batch.low_ns.size() == batch.counts.size();
      for (const std::uint64_t count : batch.counts) {
        good = good && count <= kMostCount - sum;
        sum += good ? count : 0;
      }
      if (!good)
        return fail(Code::kCorruption, "latency distribution `" + s.name +
                                           "` has a batch with invalid histogram data");
    }
  }
  return {};
}

}  // namespace

Result<Report> from_json(const std::string& saved, const std::string& path) {
  Report out;
  const std::string error =
      FieldLoader::run(saved, [&](FieldLoader& loader) { serialize_report(loader, out); });
  if (out.schema != kSchema) {
    return fail(Code::kCorruption, path + ": unsupported report schema " +
                                       truss::quoted(out.schema) + ", expected " + kSchema);
  }
  if (out.kind == "doctor" || out.kind == "comparison") {
    return fail(Code::kFailedPrecondition, path + ": a report of kind `" + out.kind +
                                               "` has no latency distributions to compare");
  }
  if (!error.empty())
    return fail(Code::kCorruption, path + ": not a valid peerbench report: " + error);
  if (const auto good = check(out); !good) {
    return fail(Code::kCorruption, path + ": " + good.error().message);
  }
  return out;
}

}  // namespace truss::peertool
