#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace truss::api {

/// The gRPC metadata in which the proxy names its client. Any client of a member can send it, so it
/// is only logged in addition to the sender's own names, and never affects permissions or fairness.
inline constexpr std::string_view kForwardedForHeader = "truss-forwarded-for-bin";

/// The client of a proxy. Only the certificate name can contain a newline, so it is encoded last.
struct ForwardedFor {
  static constexpr std::size_t kMaxNameBytes = 256;

  std::string_view address;
  std::string_view user_agent;
  std::string_view certificate;

  std::string encode() const {
    std::string out(address);
    out.append(1, '\n').append(
        user_agent.substr(0, std::min(user_agent.find('\n'), kMaxNameBytes)));
    out.append(1, '\n').append(certificate.substr(0, kMaxNameBytes));
    return out;
  }

  /// Accepts any bytes. The result refers to `value`.
  static ForwardedFor decode(std::string_view value) {
    const auto next_line = [&value] {
      const std::string_view line = value.substr(0, value.find('\n'));
      value.remove_prefix(std::min(line.size() + 1, value.size()));
      return line.substr(0, kMaxNameBytes);
    };
    return {next_line(), next_line(), value.substr(0, kMaxNameBytes)};
  }
};

}  // namespace truss::api
