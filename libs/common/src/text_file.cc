#include "truss/common/text_file.h"

#include <absl/strings/str_replace.h>

#include <algorithm>

#include "truss/common/text.h"

namespace truss {

Result<std::string> plain_text(std::string_view bytes) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  if (bytes.starts_with(kByteOrderMark)) bytes.remove_prefix(kByteOrderMark.size());
  std::string text = absl::StrReplaceAll({bytes.data(), bytes.size()}, {{"\r\n", "\n"}});
  std::string_view rest = text;
  for (std::size_t number = 1; !rest.empty(); ++number) {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    if (!valid_utf8(line) || line.find('\0') != line.npos || line.find('\r') != line.npos) {
      return fail(
          Code::kInvalidArgument,
          "line " + std::to_string(number) +
              " is not plain UTF-8 text; save the file as UTF-8 with LF or CRLF line endings");
    }
    rest.remove_prefix(std::min(line.size() + 1, rest.size()));
  }
  return text;
}

Result<std::string> read_text_file(FileSystem& files, const std::string& path,
                                   std::uint64_t limit_bytes) {
  TRUSS_ASSIGN(const std::string bytes, read_file(files, path, limit_bytes));
  auto text = plain_text(bytes);
  if (!text) return fail(path, text.error());
  return text;
}

}  // namespace truss
