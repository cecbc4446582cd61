#include "usage/usage_names.h"

#include <absl/hash/hash.h>

#include <algorithm>

namespace truss::api {
namespace {

constexpr std::size_t kMaxUsageNameBytes = 64;
constexpr std::size_t kMaxUsagePrefixBytes = 128;

}  // namespace

UsageClient::UsageClient(const Caller& caller, std::string_view user)
    : names_{user.substr(0, kMaxUsageNameBytes), caller.certificate.substr(0, kMaxUsageNameBytes),
             caller.host().substr(0, kMaxUsageNameBytes),
             caller.user_agent.substr(0, kMaxUsageNameBytes)},
      hash_(absl::HashOf(hashable(names_[0]), hashable(names_[1]), hashable(names_[2]),
                         hashable(names_[3]))) {}

// Each name is preceded by its length in one byte, which kMaxUsageNameBytes allows.
void UsageClient::encode(std::string& out) const {
  out.clear();
  for (const std::string_view name : names_) {
    out += static_cast<char>(name.size());
    out += name;
  }
}

ClientUsage UsageClient::decode(std::string_view encoded, const Usage& usage) {
  const auto next = [&encoded] {
    std::string name(encoded.substr(1, static_cast<unsigned char>(encoded.front())));
    encoded.remove_prefix(1 + name.size());
    return name;
  };
  return {next(), next(), next(), next(), usage};
}

/// Returns the first two directories of `key`, or three if the second has a dot, as a Kubernetes
/// API group does. A key without a directory is cut before its first digit.
ByteView usage_prefix(ByteView key) {
  key = key.substr(0, kMaxUsagePrefixBytes);
  std::size_t end = 0;
  int directories = 0;
  int wanted = 2;
  for (std::size_t i = 1; i < key.size() && directories < wanted; ++i) {
    if (key[i] == '.' && directories == 1) wanted = 3;
    if (key[i] != '/' && key[i] != ':') continue;
    end = i + 1;
    ++directories;
  }
  if (end == 0) end = std::max<std::size_t>(key.find_first_of("0123456789"), 1);
  return key.substr(0, end);
}

}  // namespace truss::api
