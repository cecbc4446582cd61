#include "truss/peertool/compare.h"

#include <algorithm>
#include <array>
#include <cereal/archives/json.hpp>
#include <cereal/types/string.hpp>
#include <cereal/types/vector.hpp>
#include <cmath>
#include <map>
#include <sstream>
#include <tuple>

#include "one_line.h"
#include "truss/common/json_writer.h"
#include "truss/common/visible_text.h"
#include "truss/measure/resampling.h"
#include "truss/peertool/screen.h"
#include "truss/tool/report.h"
#include "words.h"

namespace truss::peertool {

template <class Archive>
void serialize(Archive& archive, Difference& d) {
  const std::string verdict = verdict_name(d.verdict);
  archive(cereal::make_nvp("name", d.name), cereal::make_nvp("quantile", d.quantile),
          cereal::make_nvp("earlier_us", d.earlier_us), cereal::make_nvp("later_us", d.later_us),
          cereal::make_nvp("ratio", d.ratio), cereal::make_nvp("ratio_low_95", d.ratio_95.low),
          cereal::make_nvp("ratio_high_95", d.ratio_95.high), cereal::make_nvp("verdict", verdict));
}

namespace {

constexpr double kWorthTelling = 0.05;
constexpr std::size_t kFewestBatches = 4;
/// On a busy machine, unsteady runs of the same program differ by up to about 2.5 times.
constexpr double kBeyondDrift = 3;
constexpr double kBeyondDoubt = 10;
/// A throughput is a single figure without a confidence interval.
constexpr double kSameThroughput = 1.15;
constexpr double kOtherThroughput = 1.5;

struct Quantile {
  const char* name;
  double share;
  double Figures::*field;
};
constexpr std::array<Quantile, 3> kQuantiles = {{{"p50", 0.5, &Figures::p50_us},
                                                 {"p99", 0.99, &Figures::p99_us},
                                                 {"p99.9", 0.999, &Figures::p999_us}}};

Change verdict_of(const Difference& d) {
  const bool clear = d.ratio_95.low > 1 || d.ratio_95.high < 1;
  if (!clear || std::abs(d.ratio - 1) <= kWorthTelling) return Change::kSame;
  return d.ratio > 1 ? Change::kSlower : Change::kFaster;
}

bool differs_by(double ratio, double factor) {
  return ratio >= factor || (ratio > 0 && ratio <= 1 / factor);
}

Change direction_of(const Difference& d) { return d.ratio > 1 ? Change::kSlower : Change::kFaster; }

Difference difference(const Series& earlier, const Series& later, const Quantile& quantile) {
  Difference out{.name = earlier.name, .quantile = quantile.name};
  out.earlier_us = earlier.latency.*quantile.field;
  out.later_us = later.latency.*quantile.field;
  out.ratio = out.earlier_us > 0 ? out.later_us / out.earlier_us : 0;
  if (earlier.batches.size() < kFewestBatches || later.batches.size() < kFewestBatches) {
    out.verdict = differs_by(out.ratio, kBeyondDoubt) ? direction_of(out) : Change::kTooFew;
    return out;
  }
  const auto interval =
      measure::ratio_interval(histograms(earlier), histograms(later), quantile.share);
  out.ratio_95 = {interval.low, interval.high};
  out.verdict = verdict_of(out);
  const bool obvious = differs_by(out.ratio, kBeyondDoubt) || interval.low >= kBeyondDrift ||
                       interval.high <= 1 / kBeyondDrift;
  // One stall can move a high quantile by any factor, but not the median.
  if (obvious && quantile.share == 0.5) out.verdict = direction_of(out);
  if (out.verdict != Change::kSame && !obvious && !(earlier.steady && later.steady))
    out.verdict = Change::kUncertain;
  if (out.verdict == Change::kSame && differs_by(out.ratio, kBeyondDrift))
    out.verdict = Change::kUncertain;
  return out;
}

/// A link has dozens of short series, and the slowest few samples of some always differ.
bool has_tail(const Series& series, const Quantile& quantile) {
  return quantile.share == 0.5 ||
         static_cast<double>(series.latency.count) * (1 - quantile.share) >= 10;
}

bool is_comparable(const Report& report, const Series& series, const Quantile& quantile) {
  if (!report.is_remote()) return true;
  // Delayed heartbeats arrive in bunches, so a worse link has a lower median gap.
  if (report.kind == "heartbeat" && quantile.share <= 0.99) return quantile.share > 0.5;
  return has_tail(series, quantile);
}

/// Returns the throughputs of a link in MB/s, by name.
std::map<std::string, double> throughputs(const Report& report) {
  std::map<std::string, double> out;
  for (const DirectionReport& way : report.link.directions)
    out[way.direction + " snapshot"] = way.bulk_mb_per_second;
  for (const ChannelReport& row : report.channels) {
    if (report.is_remote() && row.channel != "snapshot")
      out[row_name(row)] = row.most_mb_per_second;
  }
  return out;
}

void compare_throughputs(const Report& earlier, const Report& later, Comparison& out) {
  auto after = throughputs(later);
  for (const auto& [name, before] : throughputs(earlier)) {
    if (!(before > 0 && after[name] > 0)) continue;
    Difference d{name + " time", "per MB", 1e6 / before, 1e6 / after[name], before / after[name]};
    d.verdict = differs_by(d.ratio, kSameThroughput) ? Change::kUncertain : Change::kSame;
    if (differs_by(d.ratio, kOtherThroughput)) d.verdict = direction_of(d);
    out.differences.push_back(std::move(d));
  }
}

/// An uncertain difference hides an improvement only if it could be a regression.
Change overall(const std::vector<Difference>& differences) {
  const auto any = [&](Change verdict, double least_ratio = 0) {
    return std::ranges::any_of(
        differences, [&](const auto& d) { return d.verdict == verdict && d.ratio >= least_ratio; });
  };
  if (any(Change::kSlower)) return Change::kSlower;
  if (any(Change::kFaster) && !any(Change::kUncertain, 1)) return Change::kFaster;
  return any(Change::kUncertain) || !any(Change::kSame) ? Change::kUncertain : Change::kSame;
}

std::string json(Comparison comparison) {
  const std::string verdict = verdict_name(comparison.verdict);
  std::ostringstream out;
  {
    cereal::JSONOutputArchive archive(out, cereal::JSONOutputArchive::Options::NoIndent());
    archive(
        cereal::make_nvp("schema", comparison.schema), cereal::make_nvp("kind", comparison.kind),
        cereal::make_nvp("earlier", comparison.earlier),
        cereal::make_nvp("later", comparison.later), cereal::make_nvp("notes", comparison.notes),
        cereal::make_nvp("differences", comparison.differences),
        cereal::make_nvp("verdict", verdict), cereal::make_nvp("next", comparison.next));
  }
  return on_one_line(out.str());
}

std::string ratio_text(double ratio) { return text(ratio < 100 ? "%.2f" : "%.0f", ratio); }

/// Omits the confidence intervals if the names leave no space for them.
std::string difference_table(const std::vector<Difference>& differences, tool::Format format) {
  constexpr std::size_t kLongName = 30;
  const auto name_of = [](const Difference& d) { return d.name + " " + d.quantile; };
  const bool narrow =
      format == tool::Format::kText && std::ranges::any_of(differences, [&](const auto& d) {
        return name_of(d).size() > kLongName;
      });
  const auto fitted = [narrow](auto cells) {
    if (narrow) cells.erase(cells.begin() + 4);
    return cells;
  };
  tool::Table table(fitted(std::vector<tool::Column>{{"distribution", "name"},
                                                     {"earlier", "earlier"},
                                                     {"later", "later"},
                                                     {"ratio", "ratio"},
                                                     {"95% CI", "interval"},
                                                     {"verdict", "verdict"}}));
  for (const Difference& d : differences) {
    const std::string interval =
        d.ratio_95.high > 0 ? ratio_text(d.ratio_95.low) + "-" + ratio_text(d.ratio_95.high) : "-";
    table.add(fitted(std::vector<tool::Cell>{
        name_of(d), time_text(d.earlier_us), time_text(d.later_us),
        d.ratio > 0 ? ratio_text(d.ratio) : "-", interval, verdict_name(d.verdict)}));
  }
  return table.render(format);
}

/// Shows the first `rows` differences and `notes` notes, and counts the others.
std::string comparison_text(Comparison comparison, std::size_t rows, std::size_t notes,
                            tool::Format format) {
  const std::size_t more_rows = comparison.differences.size() - rows;
  const std::size_t more_notes = comparison.notes.size() - notes;
  comparison.differences.resize(rows);
  comparison.notes.resize(notes);
  std::string out = verdict_name(comparison.verdict) + "\n\n" +
                    wrapped("earlier: " + visible_text(comparison.earlier)) +
                    wrapped("later:   " + visible_text(comparison.later)) + "\n" +
                    difference_table(comparison.differences, format);
  for (const std::string& note : comparison.notes) out += wrapped(visible_text(note));
  if (more_rows + more_notes > 0)
    out +=
        text("omitted rows: %zu, omitted notes: %zu; -o table shows them\n", more_rows, more_notes);
  return comparison.next.empty() ? out : out + "next: " + visible_text(comparison.next) + "\n";
}

/// Leaves out the least serious differences and the later notes until the text fits a screen.
std::string comparison_summary(Comparison comparison) {
  std::size_t rows = comparison.differences.size();
  std::size_t notes = comparison.notes.size();
  std::string out = comparison_text(comparison, rows, notes, tool::Format::kText);
  if (line_count(out) <= kScreenLines) return out;
  std::ranges::stable_sort(comparison.differences, {}, [](const Difference& d) {
    return std::tuple(d.verdict != Change::kSlower, d.verdict != Change::kFaster,
                      d.verdict != Change::kUncertain);
  });
  notes = std::min<std::size_t>(notes, 2);
  for (rows = std::min(rows, kScreenLines);; --rows) {
    out = comparison_text(comparison, rows, notes, tool::Format::kText);
    if (rows <= 1 || line_count(out) <= kScreenLines) return out;
  }
}

}  // namespace

std::string verdict_name(Change verdict) {
  constexpr std::array kNames = {"same", "faster", "slower", "too few", "can't tell"};
  return kNames.at(static_cast<std::size_t>(verdict));
}

Result<Comparison> compare(const Report& earlier, const Report& later) {
  if (earlier.kind != later.kind) {
    return fail(Code::kFailedPrecondition, "cannot compare a `" + earlier.kind +
                                               "` report with a `" + later.kind +
                                               "` report: both must be of the same kind");
  }
  Comparison out;
  out.earlier = earlier.subject + ", " + earlier.date;
  out.later = later.subject + ", " + later.date;
  if (earlier.machine != later.machine)
    out.notes.push_back("the reports come from different machines");
  for (const Series& before : earlier.series) {
    const auto after = std::find_if(later.series.begin(), later.series.end(),
                                    [&](const Series& s) { return s.name == before.name; });
    if (after == later.series.end() || before.latency.count == 0) continue;
    if (after->latency.count == 0) {
      out.notes.push_back(before.name + ": the later run has no samples");
      out.incomplete = true;
      continue;
    }
    if (!before.steady || !after->steady) {
      out.notes.push_back(before.name +
                          ": latency was not stable in at least one of the two runs; measure for "
                          "longer, or on a less busy machine");
    }
    for (const Quantile& q : kQuantiles) {
      if (is_comparable(earlier, before, q) && is_comparable(later, *after, q))
        out.differences.push_back(difference(before, *after, q));
    }
  }
  compare_throughputs(earlier, later, out);
  for (const std::string& problem : earlier.problems)
    out.notes.push_back("the earlier run had a problem: " + printable(problem));
  for (const std::string& problem : later.problems)
    out.notes.push_back("the later run had a problem: " + printable(problem));
  if (out.differences.empty()) {
    return fail(Code::kFailedPrecondition,
                "cannot compare the reports: they have no latency measurement in common");
  }
  out.verdict = overall(out.differences);
  if (later.problems.size() > earlier.problems.size()) out.incomplete = true;
  if (out.verdict != Change::kSlower && out.incomplete) out.verdict = Change::kUncertain;
  if (out.verdict == Change::kUncertain || out.verdict == Change::kSlower) out.next = later.command;
  return out;
}

bool any_slower(const Comparison& comparison) {
  return std::any_of(comparison.differences.begin(), comparison.differences.end(),
                     [](const Difference& d) { return d.verdict == Change::kSlower; });
}

std::string render(const Comparison& comparison, tool::Format format) {
  if (format == tool::Format::kJson) return json(comparison);
  if (format == tool::Format::kText) return comparison_summary(comparison);
  return comparison_text(comparison, comparison.differences.size(), comparison.notes.size(),
                         format);
}

}  // namespace truss::peertool
