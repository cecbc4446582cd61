#include "doctor_text.h"

#include <algorithm>
#include <map>

#include "truss/common/join.h"
#include "truss/common/visible_text.h"
#include "truss/peertool/screen.h"
#include "truss/tool/report.h"

namespace truss::peertool {
namespace {

constexpr std::size_t kVerdictColumns = 6;

std::string timeouts_text(const Diagnosis& diagnosis) {
  if (diagnosis.flags.empty())
    return "timeouts: unknown, because neither a round trip nor the disk was measured\n";
  return "set: " + diagnosis.flags + "\n" + wrapped("     calculated from " + diagnosis.reason, 5);
}

/// Breaks lines between the measures if possible.
std::string check_lines(const Check& check) {
  std::string out;
  std::string line = verdict_name(check.verdict) + "  " + visible_text(check.name) + ":";
  for (const std::string& measure : check.summary) {
    const std::string part = visible_text(measure) + (&measure == &check.summary.back() ? "" : ",");
    if (line.size() + 1 + part.size() > kScreenColumns &&
        kVerdictColumns + part.size() <= kScreenColumns) {
      out += wrapped(line, kVerdictColumns);
      line.assign(kVerdictColumns - 1, ' ');
    }
    line += " " + part;
  }
  return out + wrapped(line, kVerdictColumns);
}

/// Lists the failures and then the warnings. Checks with the same advice share it.
std::string findings_text(std::vector<Check> checks) {
  std::erase_if(checks, [](const Check& check) { return check.verdict == Verdict::kPass; });
  std::ranges::stable_sort(checks, std::ranges::greater(), &Check::verdict);
  std::string out;
  while (!checks.empty()) {
    const std::string advice = checks.front().advice;
    const auto shares_advice = [&](const Check& check) { return check.advice == advice; };
    for (const Check& check : checks) {
      if (shares_advice(check)) out += check_lines(check);
    }
    out += wrapped("   -> " + visible_text(advice), kVerdictColumns);
    std::erase_if(checks, shares_advice);
  }
  return out;
}

/// Shows the measures of this machine and its links, and only counts the other checks.
std::string passed_text(const std::vector<Check>& checks) {
  const std::map<CheckKind, std::string> counted_kinds = {{CheckKind::kClock, "clocks"},
                                                          {CheckKind::kMemberDisk, "member disks"},
                                                          {CheckKind::kApply, "apply"},
                                                          {CheckKind::kChannels, "channels"}};
  std::string out;
  std::map<CheckKind, int> counts;
  for (const Check& check : checks) {
    if (check.verdict != Verdict::kPass) continue;
    if (counted_kinds.contains(check.kind)) {
      ++counts[check.kind];
    } else {
      out += check_lines(check);
    }
  }
  std::vector<std::string> parts;
  parts.reserve(counts.size());
  for (const auto& [kind, count] : counts)
    parts.push_back(counted_kinds.at(kind) + " (" + std::to_string(count) + ")");
  return parts.empty() ? out : out + "pass  " + join_words(parts, ", ") + "\n";
}

std::string checks_table(const Diagnosis& diagnosis) {
  tool::Table table({{"", "verdict"}, {"check", "name"}, {"measured, and limit", "value"}});
  std::string advice;
  for (const Check& check : diagnosis.checks) {
    table.add({verdict_name(check.verdict), check.name, check.value + " [" + check.limit + "]"});
    if (!check.advice.empty()) advice += wrapped(visible_text(check.name + ": " + check.advice));
  }
  return wrapped(visible_text(diagnosis.machine)) + table.box() + advice;
}

}  // namespace

std::string doctor_text(const Diagnosis& diagnosis, tool::Format format) {
  const bool summary = format == tool::Format::kText;
  std::string out = "bottleneck: " + visible_text(diagnosis.bottleneck) + "\n" +
                    timeouts_text(diagnosis) + "\n" +
                    (summary ? findings_text(diagnosis.checks) + passed_text(diagnosis.checks)
                             : checks_table(diagnosis));
  for (const std::string& note : diagnosis.notes) out += wrapped(visible_text(note));
  if (std::ranges::count(diagnosis.checks, CheckKind::kClock, &Check::kind) > 0)
    out += "`peerbench link` measures the sustained bandwidth of a link that no cluster uses\n";
  if (summary) out += "-o table shows every measure and limit\n";
  return diagnosis.next.empty() ? out : out + "next: " + diagnosis.next + "\n";
}

}  // namespace truss::peertool
