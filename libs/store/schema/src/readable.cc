#include "truss/schema/readable.h"

#include <optional>

#include "truss/common/unescape.h"
#include "truss/schema/revision.h"

namespace truss::schema {
namespace {

/// Reverses quoted() for the string that starts at `at`, and moves `at` past the closing quote.
std::optional<std::string> unquote(std::string_view text, std::size_t& at) {
  const std::size_t begin = ++at;
  while (at < text.size() && text[at] != '"') at += text[at] == '\\' ? 2U : 1U;
  if (at++ >= text.size()) return std::nullopt;
  auto bytes = unescape(text.substr(begin, at - 1 - begin));
  return bytes ? std::optional(*std::move(bytes)) : std::nullopt;
}

}  // namespace

std::string with_revisions(const std::string& message) {
  std::string out;
  for (std::size_t at = 0; at < message.size();) {
    const std::size_t begin = at;
    if (message[at] != '"') {
      out += message[at++];
      continue;
    }
    const auto key = unquote(message, at);
    const auto revision =
        key ? decode_revision(*key) : Result<DecodedRevision>(fail(Code::kUnknown, ""));
    if (revision) {
      out += std::to_string(revision->revision.main) + "_" +
             std::to_string(revision->revision.sub) + (revision->tombstone ? "t" : "");
    } else {
      out += message.substr(begin, at - begin);
    }
  }
  return out;
}

}  // namespace truss::schema
