#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "truss/common/error.h"
#include "truss/top/report.h"

/// The JSON form of the reports. Writing and parsing both pass every string through visible_text().
/// The parsers ignore unknown fields and fields of the wrong type.
namespace truss::top {

/// The gRPC method that returns a Report. Its request is empty, and field 1 of its response is the
/// JSON text.
inline constexpr std::string_view kReportMethod = "/truss.Status/Top";

inline constexpr std::size_t kMaxJsonBytes = 1 << 20;

/// Returns one line, without a line ending.
std::string to_json(Report report);
std::string to_json(MemberReport report);

/// Errors: kCorruption if `json` is not a JSON object or is longer than kMaxJsonBytes, or exceeds
/// the limits on its depth and its number of values.
Result<Report> parse_report(std::string_view json);
Result<MemberReport> parse_member_report(std::string_view json);

}  // namespace truss::top
