#include "jwt_claims.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include "truss/common/base64.h"
#include "truss/common/json_writer.h"
#include "truss/common/text.h"
#include "truss/json/json.h"

namespace truss::auth {
namespace {

// 2^53; a double represents all smaller integers exactly.
constexpr double kMaxNumber = 9007199254740992.0;

std::string base64_url(std::string_view bytes) {
  std::string out = base64_encode_unpadded(bytes);
  std::replace(out.begin(), out.end(), '+', '-');
  std::replace(out.begin(), out.end(), '/', '_');
  return out;
}

std::optional<std::string> from_base64_url(std::string_view text) {
  if (text.find_first_of("+/=\r\n") != text.npos) return std::nullopt;
  std::string standard(text);
  std::replace(standard.begin(), standard.end(), '-', '+');
  std::replace(standard.begin(), standard.end(), '_', '/');
  auto bytes = base64_decode_unpadded(standard);
  if (!bytes) return std::nullopt;
  return *std::move(bytes);
}

Json parse_part(std::string_view part) { return Json::parse(from_base64_url(part).value_or("")); }

/// A time claim must be absent or a number, and 0 is treated as absent. Any other value makes the
/// token invalid.
struct TimeClaim {
  bool good = true;
  std::optional<double> seconds;
};
TimeClaim time_of(const Json& value) {
  if (value.exists() && !value.number()) return {false, {}};
  const double seconds = value.number().value_or(0);
  if (seconds == 0) return {};
  return {true, std::clamp(seconds, -kMaxNumber, kMaxNumber)};
}

double seconds_of(WallTime now) {
  return std::chrono::duration<double>(now.time_since_epoch()).count();
}

/// Splits a token into header, claims and signature. Returns nullopt unless it has three parts.
std::optional<std::array<std::string_view, 3>> split(std::string_view token) {
  const std::size_t first = token.find('.');
  const std::size_t last = token.rfind('.');
  if (first == token.npos || last == first) return std::nullopt;
  if (token.substr(first + 1, last - first - 1).find('.') != token.npos) return std::nullopt;
  return std::array{token.substr(0, first), token.substr(first + 1, last - first - 1),
                    token.substr(last + 1)};
}

std::string seconds_text(double seconds) { return std::to_string(std::llround(seconds)) + " s"; }

}  // namespace

Error expired_jwt(std::int64_t expires, WallTime now) {
  return {
      Code::kDeadlineExceeded,
      "the token expired " + seconds_text(seconds_of(now) - static_cast<double>(expires)) +
          " ago; the client must log in again. If the token is new, compare the members' clocks"};
}

Result<std::string> make_jwt(const JwtKey& key, const AuthInfo& who, std::int64_t expires) {
  const std::string claims = json_object([&](JsonWriter& json) {
    json.field("exp", expires).field("revision", who.revision).field("username", who.user);
  });
  const std::string header = json_object(
      [&](JsonWriter& json) { json.field("alg", key.method().name).field("typ", "JWT"); });
  std::string token = base64_url(header) + '.' + base64_url(claims);
  TRUSS_ASSIGN(const std::string signature, key.sign(token));
  return token + '.' + base64_url(signature);
}

Result<JwtClaims> read_jwt(const JwtKey& key, std::string_view token, WallTime now) {
  const auto parts = split(token);
  const auto method = parts ? parse_part((*parts)[0])["alg"].text() : std::nullopt;
  if (!parts || !method) {
    return fail(Code::kInvalidArgument,
                "the token is not a JWT; check that all members have the same --auth-token");
  }
  if (*method != key.method().name) {
    return fail(Code::kUnimplemented,
                "the token's signing method is not " + std::string(key.method().name) +
                    "; check that all members have the same sign-method in --auth-token");
  }
  const auto signature = from_base64_url((*parts)[2]);
  const std::string_view signed_part = token.substr(0, token.rfind('.'));
  if (!signature || !key.verify(signed_part, *signature)) {
    return fail(Code::kUnauthenticated,
                "the token's signature does not match this member's key; check that all "
                "members have the same keys in --auth-token");
  }

  const Json claims = parse_part((*parts)[1]);
  const auto user = claims["username"].text();
  const auto revision = claims["revision"].number();
  const TimeClaim expires = time_of(claims["exp"]);
  const TimeClaim not_before = time_of(claims["nbf"]);
  if (!user || !revision || !expires.good || !not_before.good) {
    return fail(Code::kFailedPrecondition,
                "the token needs a string in the claim username, and numbers in revision and "
                "in any exp or nbf; correct the program that issued it");
  }
  if (expires.seconds && seconds_of(now) >= *expires.seconds)
    return Unexpected(expired_jwt(static_cast<std::int64_t>(*expires.seconds), now));
  if (not_before.seconds && seconds_of(now) < *not_before.seconds) {
    return fail(Code::kOutOfRange,
                "the token becomes valid only in " +
                    seconds_text(*not_before.seconds - seconds_of(now)) +
                    "; compare the clocks of this member and the token's issuer");
  }
  JwtClaims out;
  // Clamp the revision to at least 1, because 0 would mean the current revision. No member issues a
  // token with revision 0.
  out.who = {*user, static_cast<std::uint64_t>(std::clamp(*revision, 1.0, kMaxNumber))};
  if (expires.seconds) out.expires = static_cast<std::int64_t>(*expires.seconds);
  return out;
}

}  // namespace truss::auth
