#include "truss/common/text_encoding.h"

#include <string_view>

#include "truss/common/text.h"

namespace truss {
namespace {

constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

/// Converts UTF-16 to UTF-8. Lone surrogates become U+FFFD.
std::string from_utf16(std::string_view bytes, bool little_endian) {
  const auto unit = [&](std::size_t i) {
    const auto first = static_cast<unsigned char>(bytes[i]);
    const auto second = static_cast<unsigned char>(bytes[i + 1]);
    return little_endian ? first | second << 8U : first << 8U | second;
  };
  std::string out;
  for (std::size_t i = 0; i + 1 < bytes.size(); i += 2) {
    unsigned code = unit(i);
    const bool high = (code & 0xFC00U) == 0xD800U && i + 3 < bytes.size();
    if (high && (unit(i + 2) & 0xFC00U) == 0xDC00U) {
      code = 0x10000U + ((code & 0x3FFU) << 10U) + (unit(i + 2) & 0x3FFU);
      i += 2;
    }
    append_utf8(out, (code & 0xFFFFF800U) == 0xD800U ? 0xFFFDU : code);
  }
  return out;
}

}  // namespace

std::string decode_text_file(std::string bytes) {
  const std::string_view all = bytes;
  if (all.starts_with("\xff\xfe")) return from_utf16(all.substr(2), true);
  if (all.starts_with("\xfe\xff")) return from_utf16(all.substr(2), false);
  if (all.starts_with(kByteOrderMark)) bytes.erase(0, kByteOrderMark.size());
  return bytes;
}

}  // namespace truss
