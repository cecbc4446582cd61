#include <absl/strings/ascii.h>

#include <sstream>

#include "store/aws.h"
#include "truss/common/text_encoding.h"

namespace truss::archive {
namespace {

std::string stripped(std::string text) {
  absl::StripAsciiWhitespace(&text);
  return text;
}

}  // namespace

std::string uri_encoded(ByteView text, ByteView plain) {
  std::string out;
  for (const char c : text) {
    const bool stays = absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
                       ByteView("-._~").find(c) != ByteView::npos ||
                       plain.find(c) != ByteView::npos;
    out += stays ? std::string(1, c) : "%" + absl::AsciiStrToUpper(to_hex({&c, 1}));
  }
  return out;
}

Result<AwsSettings> AwsSettings::read(const Host& host) {
  const std::string named = host.variable("AWS_PROFILE");
  const std::string name = named.empty() ? "default" : named;
  AwsSettings out(host);
  TRUSS_TRY(
      out.read_section("AWS_CONFIG_FILE", "config", name == "default" ? name : "profile " + name));
  TRUSS_TRY(out.read_section("AWS_SHARED_CREDENTIALS_FILE", "credentials", name));
  if (name == "default" || !out.profile_.empty()) return out;
  return fail(Code::kInvalidArgument,
              "AWS_PROFILE=" + name + ": no such profile in ~/.aws/config or ~/.aws/credentials");
}

Result<> AwsSettings::read_section(const std::string& variable, const std::string& file,
                                   const std::string& section) {
  std::string path = host_->variable(variable);
  if (path.empty()) path = host_->variable("HOME") + "/.aws/" + file;
  if (!exists(host_->files, path)) return {};
  TRUSS_ASSIGN(std::string text, read_file(host_->files, path, 1 << 20));
  std::istringstream lines(decode_text_file(std::move(text)));
  bool inside = false;
  for (std::string line; std::getline(lines, line);) {
    line = stripped(line);
    if (line.starts_with('[')) inside = stripped(line.substr(1, line.find(']') - 1)) == section;
    const std::size_t equals = line.find('=');
    if (!inside || equals == std::string::npos || line[0] == '#' || line[0] == ';') continue;
    profile_[absl::AsciiStrToLower(stripped(line.substr(0, equals)))] =
        stripped(line.substr(equals + 1));
  }
  return {};
}

std::string AwsSettings::of_profile(const std::string& key) const {
  const auto found = profile_.find(key);
  return found == profile_.end() ? "" : found->second;
}

std::string AwsSettings::get(const std::string& variable, const std::string& key) const {
  const std::string value = host_->variable(variable);
  return value.empty() ? of_profile(key) : value;
}

std::string AwsSettings::region() const {
  std::string name = host_->variable("AWS_REGION");
  if (name.empty()) name = get("AWS_DEFAULT_REGION", "region");
  return name.empty() ? "us-east-1" : name;
}

std::string AwsSettings::endpoint(const std::string& service) const {
  std::string url = host_->variable("AWS_ENDPOINT_URL_" + service);
  if (url.empty()) url = get("AWS_ENDPOINT_URL", "endpoint_url");
  while (url.ends_with('/')) url.pop_back();
  return url;
}

std::string amazon_domain(const std::string& region) {
  return region + (region.starts_with("cn-") ? ".amazonaws.com.cn" : ".amazonaws.com");
}

}  // namespace truss::archive
