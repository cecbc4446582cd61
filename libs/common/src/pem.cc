#include "truss/common/pem.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "truss/common/base64.h"

namespace truss {
namespace {

/// Decodes a file line by line. A block is a BEGIN line, optional `Name: value` header lines,
/// base64 lines and an END line.
class PemDecoder {
 public:
  void add_line(std::string_view raw) {
    ++line_;
    const std::string_view line = trimmed(raw);
    if (line.starts_with(kBegin)) {
      begin(line.substr(kBegin.size()));
    } else if (!open_) {
      check_text_outside(raw);
    } else if (line.starts_with(kEnd)) {
      end(line.substr(kEnd.size()));
    } else {
      add_content(line);
    }
  }

  PemFile finish() && {
    if (open_) skip(open_->line, "the block has no END line");
    return std::move(file_);
  }

 private:
  static constexpr std::string_view kBegin = "-----BEGIN ";
  static constexpr std::string_view kEnd = "-----END ";
  static constexpr std::string_view kDashes = "-----";

  static std::string_view trimmed(std::string_view line) {
    const auto is_visible = [](unsigned char c) { return c > ' ' && c < 0x7f; };
    if (line.starts_with("\xef\xbb\xbf")) line.remove_prefix(3);  // a UTF-8 byte-order mark
    while (!line.empty() && !is_visible(line.back())) line.remove_suffix(1);
    return line;
  }

  void begin(std::string_view rest) {
    if (open_) skip(open_->line, "the block has no END line");
    open_.reset();
    if (!rest.ends_with(kDashes)) return skip(line_, "the BEGIN line is malformed");
    rest.remove_suffix(kDashes.size());
    open_ = PemBlock{.label = std::string(rest), .bytes = {}, .line = line_};
    base64_.clear();
    in_headers_ = true;
  }

  void add_content(std::string_view line) {
    in_headers_ = in_headers_ && line.find(':') != std::string_view::npos;
    if (in_headers_) return;
    for (const char c : line) {
      if (c != ' ' && c != '\t') base64_ += c;
    }
  }

  void end(std::string_view rest) {
    PemBlock block = *std::exchange(open_, std::nullopt);
    if (rest != block.label + std::string(kDashes)) {
      return skip(line_, "the END line does not match the BEGIN line, or other text follows it");
    }
    auto bytes = base64_decode(base64_);
    if (!bytes) return skip(block.line, "the block is not valid base64");
    block.bytes = *std::move(bytes);
    file_.blocks.push_back(std::move(block));
  }

  void check_text_outside(std::string_view line) {
    const auto has = [&](std::string_view part) { return line.find(part) != line.npos; };
    if (std::ranges::any_of(line, [](unsigned char c) { return c < '\b'; })) {
      skip(line_, "the data is binary, not PEM text in UTF-8");
    } else if (!line.starts_with('#') && (has("--BEGIN") || has("--END"))) {
      skip(line_, "the block does not start with -----BEGIN at the beginning of a line");
    }
  }

  void skip(std::size_t line, const char* why) {
    if (file_.skipped.empty()) file_.skipped = "line " + std::to_string(line) + ": " + why;
  }

  PemFile file_;
  std::size_t line_ = 0;
  std::optional<PemBlock> open_;  ///< the block whose END line has not been reached
  std::string base64_;
  bool in_headers_ = false;
};

}  // namespace

PemFile decode_pem(std::string_view text) {
  // Some programs write the terminator of a C string to the file.
  while (text.ends_with('\0')) text.remove_suffix(1);
  PemDecoder decoder;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    decoder.add_line(line);
    text.remove_prefix(std::min(line.size() + 1, text.size()));
  }
  return std::move(decoder).finish();
}

}  // namespace truss
