#include <absl/strings/ascii.h>

#include <algorithm>

#include "truss/archive/catalog.h"

// Decides whether an address means a bucket or a directory. A mistyped URL must never become a
// local directory, because the operator would believe that the backup is off the machine.
namespace truss::archive {
namespace {

bool holds_timeline(FileSystem& fs, const std::string& path) {
  const auto names = fs.list(path);
  return names && std::any_of(names->begin(), names->end(), [](const std::string& name) {
           return parse_timeline_directory(name).has_value();
         });
}

/// Matches `s3:/b`, `S3://b` and `s3//b`, but not the endpoint `s3:2379`.
bool resembles_s3(const std::string& address) {
  std::string text = absl::AsciiStrToLower(address);
  text.erase(0, text.find_first_not_of(" \t\"'"));
  if (text.starts_with("s3//") || text.starts_with("s3;/")) return true;
  return text.starts_with("s3:") && text.find_first_not_of("0123456789", 3) != std::string::npos;
}

/// Matches a scheme, `host:path`, and a `~` that no shell has expanded.
bool resembles_url(const std::string& address) {
  const std::string first = address.substr(0, address.find('/'));
  return first.find(':') != std::string::npos || first == "~" ||
         address.find("://") != std::string::npos;
}

}  // namespace

bool names_archive(FileSystem& fs, const std::string& address) {
  return resembles_s3(address) || holds_timeline(fs, address);
}

Result<std::unique_ptr<Store>> open_store(const Host& host, const std::string& address,
                                          RetryPolicy retries) {
  if (address.starts_with("s3://")) {
    TRUSS_ASSIGN(auto http, curl_http());
    return s3_store(host, std::move(http), address, std::move(retries));
  }
  if (resembles_s3(address) || (resembles_url(address) && !holds_timeline(host.files, address))) {
    return fail(Code::kInvalidArgument, "invalid archive address \"" + address +
                                            "\"; use s3://BUCKET/PREFIX for a bucket, or a path "
                                            "that starts with / or ./ for a directory");
  }
  return directory_store(host.files, address);
}

}  // namespace truss::archive
