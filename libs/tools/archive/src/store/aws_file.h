#pragma once

#include <map>
#include <optional>
#include <string>

#include "truss/common/error.h"

namespace truss::archive {

/// The settings of one section, with lower-case keys. A setting that is indented under `s3 =` has
/// a key such as `s3.addressing_style`.
using AwsSection = std::map<std::string, std::string>;

/// Returns the value of `key`, or "" if the section lacks it.
std::string setting_in(const AwsSection& section, const std::string& key);

/// A file in the format of ~/.aws/config and ~/.aws/credentials.
class AwsFile {
 public:
  /// Parses the result of read_text_file(). Of repeated settings, the last one applies.
  /// *Errors:* kInvalidArgument, with the line's number but not its text, which may be a secret.
  static Result<AwsFile> parse(const std::string& text);

  /// Returns the section `[name]`, including the settings that it inherits from `[DEFAULT]`.
  std::optional<AwsSection> section(const std::string& name) const;
  /// Returns `[profile name]`. If `[default]` comes after `[profile default]`, it replaces that.
  std::optional<AwsSection> profile(const std::string& name) const;

 private:
  std::map<std::string, AwsSection> sections_;
  std::string default_profile_ = "default";
};

}  // namespace truss::archive
