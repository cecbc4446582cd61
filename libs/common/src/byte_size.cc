#include "truss/common/byte_size.h"

#include <cstdlib>
#include <optional>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/spelling.h"

namespace truss {
namespace {

/// \param unit  in lower case
std::optional<std::uint64_t> bytes_per_unit(std::string_view unit) {
  if (unit.empty() || unit == "b") return 1;
  const std::size_t prefix = std::string_view("kmgt").find(unit.front());
  const std::string_view rest = unit.substr(1);
  const bool decimal = rest == "b";
  const bool binary = rest.empty() || rest == "i" || rest == "ib";
  if (prefix == std::string_view::npos || !(decimal || binary)) return std::nullopt;
  std::uint64_t bytes = 1;
  for (std::size_t i = 0; i <= prefix; ++i) bytes *= decimal ? 1000 : 1024;
  return bytes;
}

}  // namespace

Result<std::uint64_t> parse_byte_size(std::string_view text) {
  // Decimal fractions are inexact in binary. Without this margin, 4.1GB could lose a byte.
  constexpr long double kRoundingMargin = 1e-6L;
  const std::string lower = ascii_lower(text);
  char* end = nullptr;
  const long double number = std::strtold(lower.c_str(), &end);
  const auto digits = static_cast<std::size_t>(end - lower.c_str());
  std::string_view unit = std::string_view(lower).substr(digits);
  if (unit.size() > 1 && unit.starts_with(' ')) unit.remove_prefix(1);
  if (const auto factor = bytes_per_unit(unit); factor && digits > 0 && number >= 0) {
    const long double bytes = number * static_cast<long double>(*factor) + kRoundingMargin;
    if (bytes < 0x1p64L) return static_cast<std::uint64_t>(bytes);
  }
  return fail(Code::kInvalidArgument,
              "invalid size " + truss::quoted(text) + " (examples: 4096, 64MiB, 2Gi, 8GB)");
}

}  // namespace truss
