#include "grpc/status_fields.h"

#include <algorithm>

#include "truss/common/base64.h"
#include "truss/net/grpc_text.h"

namespace truss::net {
namespace {

/// A message can quote a long header of the request, but nghttp2 sends at most 64 KiB of fields.
std::string bounded_grpc_message(const std::string& message) {
  constexpr std::size_t kMaxBytes = 60u << 10;
  std::string encoded = encode_grpc_message(message);
  if (encoded.size() <= kMaxBytes) return encoded;
  // Do not cut a `%XX` escape in two.
  const std::size_t split_escape = encoded.find('%', kMaxBytes - 2);
  encoded.resize(std::min(split_escape, kMaxBytes));
  return encoded + "...";
}

}  // namespace

/// kCorruption is Truss's own code and not one of gRPC's, so clients get UNAVAILABLE instead.
StatusFields::StatusFields(const Error& status, const Metadata& metadata)
    : code_(std::to_string(
          static_cast<int>(status.code == Code::kCorruption ? Code::kUnavailable : status.code))),
      message_(bounded_grpc_message(status.message)),
      metadata_(&metadata) {
  encoded_.reserve(metadata.size());
  for (const auto& [name, value] : metadata) {
    encoded_.push_back(name.ends_with("-bin") ? base64_encode_unpadded(value) : value);
  }
}

}  // namespace truss::net
