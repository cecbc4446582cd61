#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <unistd.h>

#include <algorithm>

#include "store/aws.h"
#include "truss/common/input_files.h"
#include "truss/common/percent_encode.h"
#include "truss/common/text_file.h"

namespace truss::archive {
namespace {

Unexpected bad_aws_setting(std::string why) { return fail(Code::kInvalidArgument, std::move(why)); }

/// A system service often has no HOME. A statically linked program cannot call getpwuid().
std::string home_directory(const Host& host) {
  std::string home = host.variable("HOME");
  if (!home.empty() || exists(host.files, "/.aws")) return home;
  const std::string users = read_file(host.files, "/etc/passwd", 16 << 20).value_or("");
  for (const absl::string_view line : absl::StrSplit(users, '\n')) {
    const std::vector<std::string> fields = absl::StrSplit(line, ':');
    if (fields.size() > 5 && fields[2] == std::to_string(::getuid())) return fields[5];
  }
  return {};
}

/// Reads the file that `variable` names, or else ~/.aws/`name`. Sets `to.path` and `to.found`.
Result<AwsFile> read_aws_file(const Host& host, const std::string& variable,
                              const std::string& name, AwsProfile& to) {
  const std::string named = host.variable(variable);
  to.path = named.empty() ? "~/.aws/" + name : named;
  for (const std::string_view home : {"~/", "$HOME/", "${HOME}/"})
    if (to.path.starts_with(home)) to.path = home_directory(host) + to.path.substr(home.size() - 1);
  const auto text = read_text_file(host.files, to.path, 1 << 20);
  if (!text) {
    if (text.error().sys_errno == 0 || exists(host.files, to.path)) return Unexpected(text.error());
    if (!named.empty() && (to.path.starts_with('~') || to.path.find('$') != std::string::npos))
      return bad_aws_setting(variable + ": cannot expand " + to.path + "; give the full path");
    if (!named.empty())
      to.found = bad_aws_setting(variable + ": " + text.error().message +
                                 "; correct the path, or use /dev/null for no file");
    return AwsFile();
  }
  auto file = AwsFile::parse(*text);
  if (!file) return fail(to.path, file.error());
  return file;
}

}  // namespace

std::string uri_encoded(ByteView text, ByteView plain) {
  return percent_encode(text, alphanumeric_or("-._~" + std::string(plain)));
}

Result<AwsSettings> AwsSettings::read(const Host& host) {
  const std::string variable =
      host.variable("AWS_PROFILE").empty() ? "AWS_DEFAULT_PROFILE" : "AWS_PROFILE";
  const std::string named = host.variable(variable);
  const std::string name = named.empty() ? "default" : named;
  AwsSettings out(host);
  TRUSS_ASSIGN(const AwsFile config, read_aws_file(host, "AWS_CONFIG_FILE", "config", out.config_));
  TRUSS_ASSIGN(const AwsFile keys,
               read_aws_file(host, "AWS_SHARED_CREDENTIALS_FILE", "credentials", out.credentials_));
  const auto in_config = config.profile(name), in_keys = keys.section(name);
  if (name != "default" && !in_config && !in_keys) {
    return bad_aws_setting(variable + "=" + name + ": no such profile in " + out.config_.path +
                           " or " + out.credentials_.path);
  }
  out.config_.settings = in_config.value_or(AwsSection());
  out.credentials_.settings = in_keys.value_or(AwsSection());
  out.services_ = config.section("services " + out.of_profile("services"));
  return out;
}

std::string AwsSettings::of_profile(const std::string& key) const {
  return setting_in((credentials_.settings.contains(key) ? credentials_ : config_).settings, key);
}

std::string AwsSettings::get(const std::string& key) const {
  const std::string value = host_->variable("AWS_" + absl::AsciiStrToUpper(key));
  return value.empty() ? of_profile(key) : value;
}

Result<bool> AwsSettings::enabled(const std::string& key) const {
  const std::string value = absl::AsciiStrToLower(get(key));
  if (value == "true") return true;
  for (const char* off : {"", "false", "0", "no", "off"})
    if (value == off) return false;
  // The AWS CLI takes values such as `yes` and `true # comment` for false.
  return bad_aws_setting("invalid AWS setting " + key + " " + truss::quoted(value) +
                         "; expected true or false");
}

std::string AwsSettings::region() const {
  for (const std::string& name :
       {host_->variable("AWS_REGION"), host_->variable("AWS_DEFAULT_REGION"), of_profile("region")})
    if (!name.empty()) return name;
  return "us-east-1";
}

Result<CaBundle> AwsSettings::ca_bundle() const {
  CaBundle out{get("ca_bundle")};
  if (uses_host_paths(host_->files) && is_stream(out.file)) {
    TRUSS_ASSIGN(out.pem, read_file(host_->files, out.file, 16 << 20));
  }
  return out;
}

Result<std::string> AwsSettings::profile_endpoint(const std::string& service) const {
  const std::string key = service + ".endpoint_url";
  if (const std::string name = of_profile("services"); !name.empty()) {
    const std::string section = config_.path + ": the section [services " + name + "] ";
    if (!services_ || services_->empty())
      return bad_aws_setting(section + "is missing or empty, but the profile names it");
    if (std::string url = setting_in(*services_, key); !url.empty()) return url;
    if (services_->contains("endpoint_url") || !setting_in(*services_, service).empty())
      return bad_aws_setting(section + "must have endpoint_url indented under `" + service + " =`");
  }
  // The AWS CLI reads an endpoint that is nested in the profile only with a plugin, but storage
  // providers document that form, and its author never means Amazon.
  const std::string general = of_profile("endpoint_url");
  std::string nested = of_profile(key);
  if (nested.empty() && service == "s3") nested = of_profile("s3api.endpoint_url");
  if (general.empty() || nested.empty() || general == nested)
    return nested.empty() ? general : nested;
  return bad_aws_setting("the AWS profile sets endpoint_url to both " + general + " and " + nested +
                         "; remove one, or use a [services] section");
}

Result<std::string> AwsSettings::endpoint(const std::string& service) const {
  TRUSS_ASSIGN(const bool ignored, enabled("ignore_configured_endpoint_urls"));
  if (ignored) return std::string();
  const std::string name = absl::AsciiStrToUpper(service);
  std::string url = host_->variable("AWS_ENDPOINT_URL_" + name);
  if (url.empty()) url = host_->variable("AWS_ENDPOINT_URL");
  if (url.empty()) {
    TRUSS_ASSIGN(url, profile_endpoint(service));
  }
  if (url.empty()) return url;
  while (url.ends_with('/')) url.pop_back();
  if ((url.starts_with("http://") || url.starts_with("https://")) &&
      url.find_first_of(" \t\r\n#?") == std::string::npos)
    return url;
  return bad_aws_setting("invalid " + name + " endpoint " + truss::quoted(url) +
                         "; expected https://HOST or http://HOST");
}

Result<AmazonHosts> AwsSettings::amazon_hosts(const std::string& service) const {
  TRUSS_TRY(config_.found);
  const std::string name = region();
  const auto plain = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '-'; };
  if (!std::ranges::all_of(name, plain) || name.ends_with("-global") ||
      name.find("fips") != std::string::npos) {
    return bad_aws_setting("unsupported AWS region " + truss::quoted(name) +
                           "; expected a name such as eu-central-1");
  }
  AmazonHosts out;
  TRUSS_ASSIGN(out.fips, enabled("use_fips_endpoint"));
  TRUSS_ASSIGN(out.dual_stack, enabled("use_dualstack_endpoint"));
  if (service != "s3") return out;
  TRUSS_ASSIGN(const bool s3_dual_stack, enabled("s3.use_dualstack_endpoint"));
  out.dual_stack |= s3_dual_stack;
  TRUSS_ASSIGN(out.accelerate, enabled("s3.use_accelerate_endpoint"));
  if (out.fips && (out.accelerate || name.starts_with("cn-")))
    return bad_aws_setting(
        "use_fips_endpoint is not available in China or with use_accelerate_endpoint");
  return out;
}

}  // namespace truss::archive
