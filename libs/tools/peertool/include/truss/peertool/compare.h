#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/peertool/report.h"

namespace truss::peertool {

enum class Change : std::uint8_t {
  kSame,
  kFaster,
  kSlower,
  kTooFew,     ///< a run has too few batches
  kUncertain,  ///< a run was not steady, or had problems
};
/// Returns `same`, `faster`, `slower`, `too few` or `can't tell`.
std::string verdict_name(Change verdict);

/// One quantile of one distribution that both runs have.
struct Difference {
  std::string name{};
  std::string quantile{};  ///< `p50`, `p99`, `p99.9`, or `per MB` for the time at full load
  double earlier_us = 0;
  double later_us = 0;
  double ratio = 0;  ///< later / earlier
  Range ratio_95{};
  Change verdict = Change::kSame;
};

struct Comparison {
  std::string schema = kSchema;
  std::string kind = "comparison";
  std::string earlier{};  ///< subject and date
  std::string later{};
  std::vector<std::string> notes{};
  std::vector<Difference> differences{};
  Change verdict = Change::kSame;  ///< of all differences together; never kTooFew
  std::string next{};              ///< how to measure again, where that would help
  bool incomplete = false;         ///< the later run has lost a measurement, or had more problems
};

/// Distributions of the same name, by resampling their batches. A difference counts if its 95 %
/// interval leaves out 1 and it is more than 5 %. Unsteady and short runs need a much larger
/// difference. Errors: kFailedPrecondition if the reports are
/// of different kinds or share no distribution.
Result<Comparison> compare(const Report& earlier, const Report& later);
/// True if anything got slower.
bool any_slower(const Comparison& comparison);

std::string render(const Comparison& comparison, tool::Format format);

}  // namespace truss::peertool
