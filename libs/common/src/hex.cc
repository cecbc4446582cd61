#include "truss/common/hex.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include <algorithm>

#include "truss/common/bytes.h"
#include "truss/common/parse_number.h"

namespace truss {

std::string to_hex(ByteView bytes) { return absl::BytesToHexString({bytes.data(), bytes.size()}); }

std::optional<std::string> from_hex(std::string_view text) {
  std::string out;
  for (; !text.empty(); text.remove_prefix(2)) {
    const auto byte = parse_number<std::uint8_t>(text.substr(0, 2), 16);
    if (!byte || text.size() < 2) return std::nullopt;
    out += static_cast<char>(*byte);
  }
  return out;
}

std::optional<std::uint64_t> parse_lower_hex(std::string_view text) {
  if (std::ranges::any_of(text, absl::ascii_isupper)) return std::nullopt;
  return parse_number<std::uint64_t>(text, 16);
}

}  // namespace truss
