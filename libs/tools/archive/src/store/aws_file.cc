#include "store/aws_file.h"

#include <absl/strings/ascii.h>

#include <sstream>

namespace truss::archive {
namespace {

std::string stripped(std::string text) {
  absl::StripAsciiWhitespace(&text);
  return text;
}

/// Turns `profile  "my backup"` into `profile my backup`.
std::string aws_section_name(const std::string& header) {
  const std::string kind = header.substr(0, header.find_first_of(" \t"));
  if (kind == header || (kind != "profile" && kind != "services")) return header;
  const std::string name = stripped(header.substr(kind.size()));
  const bool in_quotes =
      name.size() > 1 && (name[0] == '"' || name[0] == '\'') && name.back() == name[0];
  return kind + " " + (in_quotes ? name.substr(1, name.size() - 2) : name);
}

/// Adds the lines after a header to its section.
class AwsSectionReader {
 public:
  explicit AwsSectionReader(AwsSection* section = nullptr) : section_(section) {}

  /// Returns whether the line is valid.
  bool add(std::size_t indent, const std::string& line) {
    constexpr std::size_t kMaxKeyBytes = 128;  // Every nested key holds a copy of its parent's.
    if (section_ == nullptr) return false;
    const bool indented = !parent_.empty() && indent > parent_indent_;
    const bool nested = indented && (*section_)[parent_].empty();
    const std::size_t separator = line.find_first_of(indented ? "=" : "=:");
    if (separator == std::string::npos && indented && !nested) {
      (*section_)[parent_] += "\n" + line;
      return true;
    }
    if (separator == 0 || separator > kMaxKeyBytes) return false;
    const std::string key = absl::AsciiStrToLower(stripped(line.substr(0, separator)));
    (*section_)[nested ? parent_ + "." + key : key] = stripped(line.substr(separator + 1));
    if (!nested) {
      parent_ = key;
      parent_indent_ = indent;
    }
    return true;
  }

 private:
  AwsSection* section_;
  std::string parent_;  ///< The last key that was not nested.
  std::size_t parent_indent_ = 0;
};

}  // namespace

std::string setting_in(const AwsSection& section, const std::string& key) {
  const auto found = section.find(key);
  return found == section.end() ? "" : found->second;
}

Result<AwsFile> AwsFile::parse(const std::string& text) {
  std::istringstream lines(text);
  AwsFile out;
  AwsSectionReader reader;
  std::string raw;
  for (std::size_t number = 1; std::getline(lines, raw); ++number) {
    const std::string line = stripped(raw);
    if (line.empty() || line[0] == '#' || line[0] == ';') continue;
    // As part of a name, such a character would make the setting or its section be ignored.
    if (line.find("\xc2\xa0") != line.npos || line.find("\xef\xbb\xbf") != line.npos) {
      return fail(Code::kInvalidArgument,
                  "line " + std::to_string(number) +
                      " contains a no-break space or a byte-order mark; type the line again");
    }
    if (const std::size_t end = line.find(']'); line[0] == '[' && end != std::string::npos) {
      const std::string name = aws_section_name(stripped(line.substr(1, end - 1)));
      if (name == "default" || name == "profile default") out.default_profile_ = name;
      reader = AwsSectionReader(&out.sections_[name]);
    } else if (line[0] == '[' || !reader.add(raw.find(line[0]), line)) {
      return fail(Code::kInvalidArgument,
                  "line " + std::to_string(number) +
                      ": expected a header such as [default], or `key = value` after a header");
    }
  }
  return out;
}

std::optional<AwsSection> AwsFile::section(const std::string& name) const {
  const auto found = sections_.find(name);
  if (found == sections_.end()) return std::nullopt;
  AwsSection out = found->second;
  if (const auto shared = sections_.find("DEFAULT"); shared != sections_.end())
    out.insert(shared->second.begin(), shared->second.end());
  return out;
}

std::optional<AwsSection> AwsFile::profile(const std::string& name) const {
  return section(name == "default" ? default_profile_ : "profile " + name);
}

}  // namespace truss::archive
